loyal_waits_more_than_it_computes()

# The tests of net/ are part of this program, which saves compiling another one.
loyal_test(config_test
    SOURCES birth_test.cpp cluster_file_test.cpp cluster_id_test.cpp init_test.cpp
            log_quota_test.cpp samples_test.cpp problems_test.cpp description_test.cpp settings_test.cpp
            epochs_test.cpp address_overrides_test.cpp ../net/dialer_test.cpp ../net/ports_test.cpp
    LINK Boost::headers loyal_config loyal_local rapidcheck rapidcheck_gtest
    LABELS unit memory)
target_compile_definitions(config_test PRIVATE LOYAL_SAMPLES="${CMAKE_CURRENT_SOURCE_DIR}/../../../config/samples")
