loyal_waits_more_than_it_computes()

loyal_test(base_test
    SOURCES duration_test.cpp fast_paths_test.cpp fatal_test.cpp files_test.cpp no_rename_flags.cpp output_file_test.cpp
        connection_estimate_test.cpp text_test.cpp untrusted_text_test.cpp usable_cores_test.cpp
        condition_variable_test.cpp connection_slots_test.cpp log_queue_test.cpp refusal_log_limiter_test.cpp result_test.cpp
    LINK loyal_base loyal_daemon nlohmann_json::nlohmann_json rapidcheck rapidcheck_gtest
    LABELS unit memory)
