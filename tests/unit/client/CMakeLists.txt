loyal_waits_more_than_it_computes()

# These tests read pages of several MiB. Unoptimized and under ThreadSanitizer, the loopback cluster needs longer to send
# them than a client waits.
if(NOT LOYAL_SANITIZE STREQUAL "thread")
    set(paging_tests ranges/page_read_test.cpp ranges/page_bisection_test.cpp ranges/range_reader_test.cpp
        ranges/delete_parts_test.cpp)
endif()
loyal_test(client_test
    SOURCES distant_cluster.cpp loopback_cluster.cpp scripted_cluster.cpp
        ${paging_tests} journal/journal_reader_test.cpp value_encryption_test.cpp
        ../kvstore/state/operation_generator.cpp answer_rules_test.cpp session_write_test.cpp session_certainty_test.cpp
        session_read_test.cpp session_read_fallback_test.cpp session_large_read_test.cpp session_watch_test.cpp
        session_liars_test.cpp client_links_test.cpp session_distance_test.cpp session_long_keys_test.cpp
        session_resume_test.cpp signing_failure_test.cpp silent_replica_test.cpp loop/event_loop_test.cpp
        loop/host_program_test.cpp encryption/session_plaintext_test.cpp
    LINK loyal_client loyal_kvstore loyal_reference_model rapidcheck loyal_wire Boost::headers
        Threads::Threads rapidcheck_gtest
    LABELS unit memory
    LONG ClientByzantineReplies.up_to_f_byzantine_replicas_cannot_change_a_result)

# Tests of backups and proofs.
loyal_test(backup_test
    SOURCES proof_test.cpp tree_proof_test.cpp ${PROJECT_SOURCE_DIR}/tests/mutations/proof_mutator.cpp
        ${PROJECT_SOURCE_DIR}/tests/mutations/proof_world.cpp ${PROJECT_SOURCE_DIR}/tests/mutations/tree_proofs.cpp
        ${PROJECT_SOURCE_DIR}/tests/unit/base/no_rename_flags.cpp backup_world.cpp backup_test.cpp restore_test.cpp
        any_epoch_test.cpp last_block_test.cpp encrypted_backup_test.cpp record_sorter_test.cpp
    LINK loyal_client loyal_kvstore loyal_backup
    LABELS unit memory)

# These tests of code that both state formats share also run on format 2.
include(../both_formats.cmake)
if(paging_tests)
    loyal_test_on_format_2(client_test unit ClientDeleteParts.* ClientFullRangeRead.* ClientPageBisection.*
        ClientPagedRead.* ClientPagingOverTombstones.* ClientRangeReader.* */ClientTombstoneBisection.*)
endif()
loyal_test_on_format_2(backup_test unit VerifyAcrossMembershipChanges.*)
