loyal_waits_more_than_it_computes()

# The lab libraries parse and run scenarios, check the outcome and write the report. They are the only part of `loyal`
# that links the simulator.
file(GLOB lab_scenarios CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/lab/scenarios/*.toml)
add_custom_command(
    OUTPUT ${CMAKE_CURRENT_BINARY_DIR}/shipped_scenarios.cpp
    COMMAND ${CMAKE_COMMAND} -DFOLDER=${PROJECT_SOURCE_DIR}/lab/scenarios
        -DOUTPUT=${CMAKE_CURRENT_BINARY_DIR}/shipped_scenarios.cpp -P ${CMAKE_CURRENT_SOURCE_DIR}/embed.cmake
    DEPENDS embed.cmake ${lab_scenarios}
    COMMENT "Embedding scenarios")
loyal_generated(lab_scenarios ${CMAKE_CURRENT_BINARY_DIR}/shipped_scenarios.cpp)

loyal_library(loyal_lab_plan COLD
    SOURCES
        plan/cues.cpp plan/edit.cpp plan/exercise_table.cpp plan/expect_table.cpp
        plan/lesson_table.cpp plan/library.cpp plan/scenario.cpp plan/scenario_file.cpp
        plan/steps.cpp plan/toml_fields.cpp plan/traitor_files.cpp plan/traitors.cpp
        ${CMAKE_CURRENT_BINARY_DIR}/shipped_scenarios.cpp
    PUBLIC loyal_config loyal_faults loyal_consensus loyal_protocol_change
    PRIVATE Boost::headers tomlplusplus::tomlplusplus fmt::fmt)

loyal_library(loyal_lab COLD
    SOURCES
        verdict/checks.cpp verdict/evaluate.cpp verdict/verdict_json.cpp
        run/answers.cpp run/cluster_service.cpp run/geography_links.cpp run/injector.cpp run/lab_cluster.cpp run/load.cpp run/lock_service.cpp
        run/attachment.cpp run/placement.cpp run/remote_processes.cpp
        run/matrix.cpp run/naive_store.cpp run/observer.cpp run/runner.cpp run/sim_plan.cpp run/sim_runner.cpp
        run/cost_meter.cpp run/experiment.cpp run/janitor.cpp run/people.cpp run/replacer.cpp run/rule_listing.cpp run/step_facts.cpp
        live/live.cpp live/real_cluster.cpp live/site.cpp live/web_server.cpp
        sweep/figure.cpp sweep/grid.cpp sweep/plot.cpp sweep/sweep.cpp sweep/tables.cpp sweep/timeline.cpp
    PUBLIC loyal_client loyal_local loyal_lab_report loyal_config loyal_faults loyal_consensus nlohmann_json::nlohmann_json
    PRIVATE loyal_health loyal_message_log loyal_sim Boost::headers fmt::fmt)
# Compile the embedded scenarios separately, so that a change to a scenario rebuilds quickly.
set_source_files_properties(${CMAKE_CURRENT_BINARY_DIR}/shipped_scenarios.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
install(DIRECTORY ${PROJECT_SOURCE_DIR}/lab/scenarios DESTINATION share/loyalkv FILES_MATCHING PATTERN "*.toml")
add_subdirectory(report)

loyal_library(loyal_lab_attack COLD
    SOURCES
        attack/attack.cpp attack/attack_page.cpp attack/attack_report.cpp attack/attack_story.cpp attack/harm.cpp
        attack/phrases.cpp attack/search.cpp attack/transcript.cpp
    PRIVATE loyal_lab loyal_message_log loyal_sim fmt::fmt)
