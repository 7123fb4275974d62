loyal_waits_more_than_it_computes()

# These tests run the real loyal and loyald programs. Each test has its own cluster, ports and directory, so the tests
# can run in parallel.
loyal_test(system_test
    SOURCES auth_test.cpp backup_test.cpp bad_input_test.cpp cluster.cpp crash_test.cpp data_test.cpp deleted_keys_test.cpp evidence_test.cpp experiments_test.cpp files_test.cpp garbage_test.cpp health_test.cpp
        history.cpp history_test.cpp lab_test.cpp model_test.cpp network_faults_test.cpp price_test.cpp
        process.cpp proof_test.cpp resume_test.cpp scratch.cpp scratch_test.cpp shell_test.cpp state_transfer_test.cpp status_test.cpp terminal.cpp traitor_test.cpp watch_test.cpp
    LINK loyal_config nlohmann_json::nlohmann_json fmt::fmt
    LABELS system)
target_include_directories(system_test PRIVATE ${PROJECT_SOURCE_DIR})
add_dependencies(system_test loyal loyald)

loyal_test(library_test
    SOURCES cluster.cpp process.cpp scratch.cpp with_library/fault_report_test.cpp with_library/library_test.cpp
        with_library/lock_test.cpp with_library/exactly_once_test.cpp ../unit/kvstore/state/operation_generator.cpp
    LINK loyal_client loyal_kvstore nlohmann_json::nlohmann_json fmt::fmt rapidcheck
    LABELS system)
add_dependencies(library_test loyal loyald)
