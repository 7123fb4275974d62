# Micro-benchmarks for the individual steps of a write. To measure a whole cluster, use `loyal bench` (see README.md).
add_executable(loyal-microbench main.cpp crypto_bench.cpp wire_bench.cpp checkpoint_bench.cpp state_machine_bench.cpp fixture.cpp)
target_link_libraries(loyal-microbench PRIVATE loyal_crypto loyal_consensus loyal_wire loyal_kvstore
    benchmark::benchmark loyal_flags)

# Compares the state formats. A full run takes minutes, so it is not a part of loyal-microbench.
add_executable(loyal-state-bench main.cpp state_format_bench.cpp fixture.cpp)
target_link_libraries(loyal-state-bench PRIVATE loyal_kvstore benchmark::benchmark loyal_flags)
if(mimalloc_FOUND AND NOT LOYAL_SANITIZE)  # as loyald does
    target_link_options(loyal-state-bench PRIVATE LINKER:--no-as-needed)
    target_link_libraries(loyal-state-bench PRIVATE mimalloc)
endif()

# The load generator that script/bench uses for etcd. It has the same workload and report as `loyal bench`.
add_executable(loyal-etcd-load etcd/main.cpp etcd/load.cpp etcd/grpc_connection.cpp etcd/guarded_updates.cpp
    $<TARGET_OBJECTS:loyal_omitted_commands>)
# Link the full Protobuf library first, as loyal-gateway does.
target_link_libraries(loyal-etcd-load PRIVATE protobuf::libprotobuf loyal_etcd_proto loyal_cli_bench CLI11::CLI11 fmt::fmt
    loyal_flags)

# The load generator with etcd's official client. It is built only on request, because it needs Go.
add_custom_target(loyal-etcd-go-load
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/etcd_go/build ${PROJECT_BINARY_DIR}/bin/loyal-etcd-go-load VERBATIM)

# The emulated wide-area network of `script/bench wan`.
add_executable(loyal-wan-relay wan/relay.cpp)
target_link_libraries(loyal-wan-relay PRIVATE loyal_flags)

# loyal-instructions performs writes in a single thread, so that callgrind can count their instructions
# (instructions/compare). It uses the production node, log, state, connection and client code.
find_path(CALLGRIND_HEADER valgrind/callgrind.h)
if(CALLGRIND_HEADER)
    loyal_library(loyal_instructions_main
        HOT instructions/main.cpp instructions/small_maps.cpp instructions/still_cluster.cpp instructions/still_replica.cpp
        PRIVATE loyal_replica loyal_client loyal_lmdb)
    loyal_program(loyal-instructions loyal_instructions_main)
    target_link_options(loyal-instructions PRIVATE LINKER:--wrap=mdb_env_set_mapsize)
else()
    message(STATUS "valgrind is not installed: skipping the target loyal-instructions")
endif()
