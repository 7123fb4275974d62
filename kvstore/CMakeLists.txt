# loyal_data: the parts that clients need too, namely operations, the format of the state, and state proofs.
loyal_library(loyal_data
    HOT
        checkpoint/checkpoints.cpp checkpoint/tree_checkpoints.cpp checkpoint/tree_proof.cpp
        checkpoint/tree_proof_check.cpp checkpoint/tree_prover.cpp
        journal/journal.cpp
        operation/answers.cpp operation/branches.cpp operation/encrypted_prefixes.cpp operation/history.cpp
        operation/long_keys.cpp operation/operation.cpp operation/operation_check.cpp operation/operation_disk_space.cpp
        operation/operation_feature_versions.cpp operation/operation_reading.cpp operation/operation_rights.cpp
        operation/outcome.cpp operation/receipt.cpp operation/result_tree.cpp operation/rights.cpp operation/seal.cpp
        operation/selector.cpp operation/system_keys.cpp
        tables/idle_sessions.cpp tables/kv_tables.cpp tables/leases.cpp tables/sessions.cpp
        tree/garbage.cpp tree/key_tally.cpp tree/read_result.cpp tree/segments.cpp tree/tree_commit.cpp
        tree/tree_entries.cpp tree/tree_loader.cpp tree/tree_merge.cpp tree/tree_node.cpp tree/tree_reader.cpp
        tree/tree_roots.cpp tree/tree_scrubber.cpp tree/tree_writer.cpp tree/version_scan.cpp
    COLD
        checkpoint/extra_checkpoints.cpp checkpoint/snapshot_proof.cpp checkpoint/state_proof.cpp
        format2/checkpoint_reader.cpp format2/checkpoint_tables.cpp format2/checkpoint_taker.cpp
        format2/linked_checkpoints.cpp format2/linked_table.cpp format2/record_proof.cpp format2/snapshot_taker.cpp
        format2/sorted_runs.cpp format2/state_builder.cpp format2/state_digest.cpp format2/state_scrubber.cpp
        format2/whole_state.cpp
        operation/governed_clients.cpp operation/limit_errors.cpp operation/prefix_rules.cpp operation/proposal.cpp
    PUBLIC loyal_base loyal_crypto loyal_consensus
    PRIVATE PkgConfig::xxhash)

# loyal_kvstore: the replicated state, its storage, the consensus log and state transfer. It uses the block, envelope and
# record types of consensus/, but not the protocol logic. Only store/ uses LMDB.
loyal_library(loyal_kvstore
    HOT
        format3/tree_engine.cpp format3/tree_layout.cpp
        log/consensus_log_reading.cpp log/consensus_log_startup.cpp log/consensus_log_writing.cpp
        log/file_log_records.cpp log/file_system.cpp log/frame_format.cpp log/frame_scan.cpp log/log_file.cpp
        log/log_index.cpp log/record_format.cpp log/record_places.cpp log/record_reader.cpp
        state/block_budget.cpp state/block_executor.cpp state/changed_records.cpp state/free_locks.cpp
        state/holdings.cpp state/journal_writer.cpp state/key_layout.cpp state/key_reader.cpp state/live_state.cpp
        state/locks.cpp state/operation_applier.cpp state/overlay.cpp state/protection.cpp state/queries.cpp
        state/reclaimer.cpp state/state_view.cpp state/state_writer.cpp state/storage_ledger.cpp state/tree_records.cpp
        state/txn_applier.cpp
        state/machine/block_schedule.cpp state/machine/state_machine.cpp state/machine/state_machine_flush.cpp
        store/disk_calls.cpp store/empty_spans.cpp store/free_pages.cpp store/lmdb_environment.cpp store/lmdb_store.cpp
        store/lmdb_transactions.cpp store/page_walk.cpp store/readable_map.cpp
        transfer/serve_state.cpp transfer/tree_builder.cpp transfer/tree_parts.cpp transfer/tree_sweep.cpp
    COLD
        format2/generation_writer.cpp format2/linked_engine.cpp format2/linked_fetch.cpp format2/linked_layout.cpp
        format2/linked_parts.cpp format2/old_state.cpp format2/state_fetch.cpp format2/target_tree.cpp
        log/log_inspection.cpp log/log_takeover.cpp log/store_log_records.cpp
        state/client_applier.cpp state/conversion.cpp state/encryption_records.cpp state/erasure.cpp state/governor.cpp
        state/journal_shares.cpp state/proposal_executor.cpp state/proposal_index.cpp state/proposal_rules.cpp
        store/data_lock.cpp store/lmdb_version.cpp store/map_size.cpp store/reader_table.cpp store/store_check.cpp
        transfer/fetch_peers.cpp transfer/log_release.cpp transfer/serve_queue.cpp transfer/state_fetcher.cpp
        transfer/tree_fetch.cpp transfer/tree_repair.cpp
    PUBLIC loyal_data
    PRIVATE loyal_lmdb PkgConfig::xxhash)
# This file redefines C library functions. In a unity build, the headers of other files could define them inline first.
set_source_files_properties(store/disk_calls.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON SKIP_PRECOMPILE_HEADERS ON)
