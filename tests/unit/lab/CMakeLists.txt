loyal_waits_more_than_it_computes()

# Tests that run lab scenarios in the simulator. Sanitizer builds omit them, because the swarm covers the same code.
if(NOT LOYAL_SANITIZE)
    loyal_test(lab_sim_test SOURCES matrix_test.cpp sim_runner_test.cpp LINK loyal_lab loyal_sim LABELS unit)
    set_target_properties(lab_sim_test PROPERTIES UNITY_BUILD OFF)  # the simulator and the lab both define a type Timing
endif()
# Tests of scenario files, the verdict checks, the naive store, the parsing of replica responses, and a run's output.
loyal_test(lab_test
    SOURCES price_test.cpp report_test.cpp sample_runs.cpp story_test.cpp answers_test.cpp evaluate_test.cpp
        naive_store_test.cpp scenario_test.cpp
    LINK loyal_lab loyal_status Boost::headers fmt::fmt nlohmann_json::nlohmann_json rapidcheck rapidcheck_gtest
    LABELS unit)
