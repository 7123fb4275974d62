loyal_waits_more_than_it_computes()

# loyal_faults: injectable faults, and the Byzantine behaviors that intercept a node's messages. Both loyald and the
# simulator link it.
file(GLOB traitors CONFIGURE_DEPENDS traitors/*.cpp)
set(mutation mutation/editor.cpp mutation/fields.cpp mutation/mutate.cpp mutation/recording.cpp mutation/repair.cpp
    mutation/names.cpp mutation/script.cpp mutation/script_rules.cpp)
set_source_files_properties(mutation/fields.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)  # slow to compile
loyal_library(loyal_faults
    SOURCES fault_line.cpp fault_text.cpp geography.cpp order.cpp registry.cpp ${traitors} ${mutation}
        notation.cpp traitor_file.cpp
    PUBLIC loyal_consensus loyal_kvstore
    PRIVATE loyal_wire Boost::headers fmt::fmt tomlplusplus::tomlplusplus)
install(DIRECTORY examples/ DESTINATION share/loyalkv/traitors)

# loyal_control: the text syntax of the admin commands that operators send to a replica. `loyal`, the lab and loyald
# share it.
loyal_library(loyal_control SOURCES control.cpp PUBLIC loyal_faults)
