loyal_waits_more_than_it_computes()

# `loyal` is the command-line client and cluster tool. Everything but main() is in libraries, so that tests can link it.

# loyal_cli_core: the parser, and the commands that script/demo runs. Like loyal_cli, it also compiles those parts of
# client/ that only `loyal` uses.
file(GLOB core_sources CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} formats/*.cpp terminal/*.cpp)
list(APPEND core_sources command.cpp
    cluster/cluster_command.cpp cluster/cluster_removal.cpp cluster/cluster_reset.cpp cluster/cluster_status.cpp
    cluster/gateway_control.cpp cluster/init_options.cpp cluster/peer_status.cpp cluster/ssh_cluster.cpp
    cluster/policy_text.cpp cluster/replica_control.cpp cluster/share_status.cpp
    cluster/status_command.cpp cluster/status_report.cpp cluster/upgrade_status.cpp
    data/dialect_options.cpp data/export_command.cpp data/export_file.cpp data/export_state.cpp
    data/get_command.cpp data/import_command.cpp
    data/import_state.cpp data/item_text.cpp data/key_range.cpp data/proof_commands.cpp data/replica_responses.cpp
    data/restore_note.cpp data/transfer_progress.cpp data/transfer_settings.cpp
    data/write_commands.cpp data/write_pipeline.cpp
    experiment/fault_command.cpp experiment/fault_warning.cpp experiment/operator.cpp)
loyal_library(loyal_cli_core
    HOT ${core_sources} ../client/proof/journal_copy.cpp ../client/proof/journal_json.cpp
    PUBLIC loyal_client loyal_local loyal_config loyal_faults loyal_health nlohmann_json::nlohmann_json
    PRIVATE loyal_help CLI11::CLI11 tomlplusplus::tomlplusplus Boost::headers
        PkgConfig::sodium Iconv::Iconv)

# loyal_cli_bench: the load generator of `loyal bench`, which loyal-etcd-load shares.
file(GLOB bench_sources CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} bench/*.cpp)
list(REMOVE_ITEM bench_sources bench/bench_command.cpp)
loyal_library(loyal_cli_bench HOT ${bench_sources} PUBLIC loyal_cli_core)

# loyal_cli: all other commands. The glob picks up the source file of a new command automatically.
add_subdirectory(console)
file(GLOB sources CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *.cpp */*.cpp ../client/membership/*.cpp)
list(REMOVE_ITEM sources main.cpp omitted_commands.cpp ${core_sources} ${bench_sources})
loyal_library(loyal_cli
    COLD ${sources} ../client/proof/evidence_file.cpp
    PUBLIC loyal_cli_core loyal_cli_bench
    PRIVATE loyal_backup loyal_console_assets loyal_help loyal_lab CLI11::CLI11 tomlplusplus::tomlplusplus Boost::headers
        protobuf::libprotobuf PkgConfig::sodium loyal_lmdb PkgConfig::edit)
target_compile_definitions(loyal_cli PRIVATE LOYAL_VERSION="${PROJECT_VERSION}")
# The parser in loyal_cli_core refers back to these commands. Unlike LLD, GNU ld does not search an archive twice.
if(NOT LLD)
    target_sources(loyal_cli INTERFACE $<TARGET_OBJECTS:loyal_cli>)
endif()

loyal_library(loyal_main COLD main.cpp PRIVATE loyal_cli_core)
loyal_program(loyal loyal_main loyal_cli)
include(fast_start.cmake)
install(TARGETS loyal RUNTIME DESTINATION bin)

# script/demo starts with this `loyal`, which has only the commands of loyal_cli_core, and builds the complete program
# afterwards. The definitions of loyal_cli_core replace the weak ones of omitted_commands.cpp.
loyal_library(loyal_omitted_commands COLD omitted_commands.cpp PRIVATE loyal_cli_core)
loyal_program(loyal-for-demo loyal_main loyal_omitted_commands)
set_target_properties(loyal-for-demo PROPERTIES EXCLUDE_FROM_ALL ON OUTPUT_NAME loyal
    RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/demo)
