loyal_waits_more_than_it_computes()

# loyal: the client and cluster tool. loyal_cli is everything but main, so that its tests can link it. A new command is
# found by itself.
file(GLOB sources CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *.cpp */*.cpp)
list(REMOVE_ITEM sources main.cpp)
loyal_library(loyal_cli
    SOURCES ${sources}
    PUBLIC loyal_client loyal_processes loyal_config loyal_control nlohmann_json::nlohmann_json
    PRIVATE loyal_backup loyal_lab loyal_proof loyal_proof_collect CLI11::CLI11 fmt::fmt tomlplusplus::tomlplusplus Boost::headers protobuf::libprotobuf PkgConfig::sodium PkgConfig::lmdb PkgConfig::edit ${CSV_LIBRARY})
set_source_files_properties(version_command.cpp PROPERTIES COMPILE_DEFINITIONS LOYAL_VERSION="${PROJECT_VERSION}")
# A type of an unnamed namespace within a named one.
set_source_files_properties(bench/engine.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
if(CMAKE_UNITY_BUILD_BATCH_SIZE LESS 12)
    set_target_properties(loyal_cli PROPERTIES UNITY_BUILD_BATCH_SIZE 12)
endif()

add_executable(loyal main.cpp)
include(fast_start.cmake)
target_link_libraries(loyal PRIVATE loyal_cli loyal_flags)
install(TARGETS loyal RUNTIME DESTINATION bin)
