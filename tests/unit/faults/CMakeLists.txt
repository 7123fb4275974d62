loyal_waits_more_than_it_computes()

loyal_test(faults_test
    SOURCES control_test.cpp equivocate_test.cpp fault_test.cpp order_test.cpp lie_to_clients_test.cpp peers_lied_to_test.cpp primaries_test.cpp
            mutate_test.cpp registry_test.cpp view_changes_and_catch_up_test.cpp watchful_liars_test.cpp script_test.cpp
    LINK loyal_faults loyal_wire loyal_kvstore loyal_consensus loyal_crypto rapidcheck rapidcheck_gtest
    LABELS unit
    LONG MessageFuzzerTest.every_field_of_every_kind_of_message_is_mutated)
