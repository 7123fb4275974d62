# Tests of code that both state formats share.
loyal_test(kvstore_test
    SOURCES state/block_generator.cpp state/differential_test.cpp state/operation_generator.cpp state/upkeep_test.cpp
        state/changed_records_test.cpp state/crash_test.cpp state/feature_version_test.cpp store/data_lock_test.cpp
        store/lmdb_store_test.cpp state/large_values_test.cpp state/counted_time_test.cpp state/lease_margin_test.cpp
        state/spare_leases_test.cpp state/restored_test.cpp operation/operation_test.cpp operation/result_tree_test.cpp
        operation/rights_test.cpp tables/sessions_test.cpp state/state_machine_test.cpp state/state_model_test.cpp
        state/storage_damage_test.cpp storage_format_test.cpp state/governor_test.cpp state/block_budget_test.cpp
        state/etcd_features_test.cpp state/governed_test.cpp
    LINK loyal_kvstore rapidcheck loyal_reference_model loyal_consensus loyal_crypto loyal_base rapidcheck_gtest
    LABELS unit memory)
target_compile_definitions(kvstore_test PRIVATE
    STORAGE_DOCUMENT="${PROJECT_SOURCE_DIR}/docs/internals/storage.md"
    FORMAT_2_DOCUMENT="${PROJECT_SOURCE_DIR}/kvstore/format2/FORMAT.md")

loyal_test(kvstore_disk_test
    SOURCES store/bad_disk_test.cpp store/other_machine_test.cpp
    LINK loyal_kvstore loyal_consensus loyal_crypto loyal_base
    LABELS unit memory)
if(LOYAL_SANITIZE)
    target_compile_definitions(kvstore_disk_test PRIVATE LOYAL_SANITIZED)
endif()

# Tests of the log, of state transfer, and of code that belongs to one state format.
loyal_test(kvstore_storage_test
    SOURCES format2/checkpoints_test.cpp format2/snapshots_test.cpp format2/linked_table_test.cpp
        format2/state_builder_test.cpp format2/state_digest_test.cpp checkpoint/state_proof_test.cpp
        tree/erasure_test.cpp tree/log_growth_test.cpp log/log_erasure_test.cpp store/unused_space_test.cpp
        log/consensus_log_test.cpp log/log_checkpoint_test.cpp log/log_damage_test.cpp log/log_mending_test.cpp
        log/file_log_records_test.cpp log/log_records_test.cpp log/log_takeover_test.cpp log/log_truncation_test.cpp
        store/page_walk_test.cpp store/store_check_test.cpp transfer/log_release_test.cpp transfer/serve_queue_test.cpp
        format2/state_fetch_test.cpp transfer/fetch_timeouts_test.cpp transfer/wide_area_fetch_test.cpp
        operation/proposal_test.cpp state/prefix_rules_test.cpp state/proposal_executor_test.cpp
        state/proposal_ends_test.cpp state/proposal_rules_test.cpp state/protection_property_test.cpp
        journal/journal_writer_test.cpp state/encryption_records_test.cpp tree/tree_test.cpp tree/tree_state_test.cpp
        tree/conversion_test.cpp tree/tree_checkpoints_test.cpp tree/tree_transfer_test.cpp state/block_generator.cpp
        state/operation_generator.cpp state/compacted_changes_test.cpp state/long_keys_test.cpp tree/live_scans_test.cpp
        tree/read_result_test.cpp
    LINK loyal_kvstore loyal_consensus loyal_crypto loyal_base rapidcheck rapidcheck_gtest
    LABELS unit memory
    LONG LmdbPageIntegrityCheck.a_bit_flip_in_an_lmdb_file_* LmdbPageIntegrityCheck.a_commit_interrupted_*
        ConsensusLogFilesTest.random_crashes_* ConsensusLogFilesTest.files_are_reused_*
        StateTransferFetchTest.the_transfer_can_switch_to_a_newer_checkpoint_at_any_moment)

# These tests of code that both state formats share also run on format 2.
include(../both_formats.cmake)
loyal_test_on_format_2(kvstore_test unit)
