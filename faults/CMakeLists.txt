loyal_waits_more_than_it_computes()

# loyal_faults: injectable faults, the Byzantine behaviors that intercept a node's messages, and the syntax of the admin
# commands that operators send to a replica. Both loyald and the simulator link it.
file(GLOB traitors CONFIGURE_DEPENDS traitors/*.cpp)
set(mutation mutation/editor.cpp mutation/fields.cpp mutation/mutate.cpp mutation/recording.cpp mutation/repair.cpp
    mutation/names.cpp mutation/script.cpp mutation/script_rules.cpp)
loyal_library(loyal_faults
    COLD control.cpp fault_line.cpp fault_text.cpp geography.cpp order.cpp registry.cpp ${traitors} ${mutation}
        notation.cpp traitor_file.cpp
    PUBLIC loyal_consensus loyal_kvstore
    PRIVATE loyal_wire Boost::headers tomlplusplus::tomlplusplus)
install(DIRECTORY examples/ DESTINATION share/loyalkv/traitors)
