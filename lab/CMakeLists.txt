loyal_waits_more_than_it_computes()

add_subdirectory(report)

file(GLOB lab_scenarios CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/lab/scenarios/*.toml)
add_custom_command(
    OUTPUT ${CMAKE_CURRENT_BINARY_DIR}/shipped_scenarios.cpp
    COMMAND ${CMAKE_COMMAND} -DFOLDER=${PROJECT_SOURCE_DIR}/lab/scenarios
        -DOUTPUT=${CMAKE_CURRENT_BINARY_DIR}/shipped_scenarios.cpp -P ${CMAKE_CURRENT_SOURCE_DIR}/embed.cmake
    DEPENDS embed.cmake ${lab_scenarios}
    COMMENT "Embedding scenarios")
loyal_generated(lab_scenarios ${CMAKE_CURRENT_BINARY_DIR}/shipped_scenarios.cpp)

# loyal_lab: parses and runs scenarios, checks the outcome and writes the report. It is the only part of `loyal` that
# links the simulator.
file(GLOB sources CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} */*.cpp)
loyal_library(loyal_lab
    COLD ${sources} ${CMAKE_CURRENT_BINARY_DIR}/shipped_scenarios.cpp
    PUBLIC loyal_client loyal_local loyal_sim nlohmann_json::nlohmann_json
    PRIVATE loyal_health loyal_lab_assets Boost::headers tomlplusplus::tomlplusplus PkgConfig::sodium)
# Compile the embedded scenarios separately, so that a change to a scenario rebuilds quickly.
set_source_files_properties(${CMAKE_CURRENT_BINARY_DIR}/shipped_scenarios.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
install(DIRECTORY ${PROJECT_SOURCE_DIR}/lab/scenarios DESTINATION share/loyalkv FILES_MATCHING PATTERN "*.toml")
