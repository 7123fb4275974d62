loyal_waits_more_than_it_computes()

# `loyal` is the command-line client and cluster tool. The library loyal_cli holds all of it except main(), `loyal lab`,
# `console` and `demo`, so that tests can link it. The glob picks up the source file of a new command automatically.
file(GLOB sources CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *.cpp */*.cpp)
set(lab_sources experiment/lab_command.cpp experiment/lab_text.cpp experiment/live_command.cpp experiment/price_command.cpp
    experiment/sweep_command.cpp console/console_command.cpp console/console_server.cpp
    demo/demo_command.cpp demo/disposable_run.cpp)
list(FILTER sources EXCLUDE REGEX ^console/)
list(REMOVE_ITEM sources main.cpp without_lab.cpp ${lab_sources})
loyal_library(loyal_cli
    SOURCES ${sources}
    PUBLIC loyal_client loyal_proposals loyal_processes loyal_config loyal_control loyal_health nlohmann_json::nlohmann_json
    PRIVATE loyal_backup_source loyal_etcd_restore loyal_faults loyal_help loyal_proof loyal_proof_collect loyal_net CLI11::CLI11 fmt::fmt tomlplusplus::tomlplusplus
        Boost::headers protobuf::libprotobuf PkgConfig::sodium PkgConfig::lmdb PkgConfig::edit ${CSV_LIBRARY})
set_source_files_properties(version_command.cpp experiment/sweep_command.cpp
    PROPERTIES COMPILE_DEFINITIONS LOYAL_VERSION="${PROJECT_VERSION}")
# This file uses a type from an anonymous namespace inside a named type, which GCC warns about in a unity build.
set_source_files_properties(bench/engine.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

add_subdirectory(console)

# loyal_cli_lab is an object library because it and loyal_cli refer to each other's symbols.
add_library(loyal_cli_lab OBJECT ${lab_sources})
target_link_libraries(loyal_cli_lab PUBLIC loyal_cli loyal_console PRIVATE loyal_lab CLI11::CLI11 fmt::fmt loyal_flags)

add_executable(loyal main.cpp)
include(fast_start.cmake)
target_link_libraries(loyal PRIVATE loyal_cli_lab loyal_flags)
install(TARGETS loyal RUNTIME DESTINATION bin)

# The lab and the simulator take a quarter of the build time. script/demo starts with this `loyal`, which contains
# neither, and builds the complete program afterwards.
add_executable(loyal-without-lab EXCLUDE_FROM_ALL main.cpp without_lab.cpp)
target_link_libraries(loyal-without-lab PRIVATE loyal_cli loyal_flags)
set_target_properties(loyal-without-lab PROPERTIES OUTPUT_NAME loyal RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/demo)
