# loyal_data: the parts that clients need too, namely operations, the format of the state, and state proofs.
file(GLOB data CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} checkpoint/*.cpp operation/*.cpp tables/*.cpp
    tree/*.cpp)
list(APPEND data journal/journal.cpp
    format2/checkpoint_reader.cpp format2/checkpoint_tables.cpp format2/checkpoint_taker.cpp
    format2/linked_checkpoints.cpp format2/linked_table.cpp format2/record_proof.cpp format2/snapshot_taker.cpp
    format2/sorted_runs.cpp format2/state_builder.cpp format2/state_digest.cpp format2/state_scrubber.cpp
    format2/whole_state.cpp)
loyal_library(loyal_data HOT ${data} PUBLIC loyal_base loyal_crypto loyal_consensus
    PRIVATE PkgConfig::xxhash)

# loyal_kvstore: the replicated state, its storage, the consensus log and state transfer. It uses the block, envelope and
# record types of consensus/, but not the protocol logic. Only store/ uses LMDB.
loyal_library(loyal_kvstore
    HOT
        format2/generation_writer.cpp format2/linked_engine.cpp format2/linked_layout.cpp
        log/consensus_log_reading.cpp log/consensus_log_startup.cpp log/consensus_log_writing.cpp
        log/file_log_records.cpp log/frame_format.cpp log/frame_scan.cpp log/log_file.cpp log/log_index.cpp
        log/log_inspection.cpp log/log_takeover.cpp log/record_format.cpp log/record_places.cpp log/record_reader.cpp
        log/store_log_records.cpp log/file_system.cpp
        state/erasure.cpp state/journal_writer.cpp state/reclaimer.cpp
        state/block_budget.cpp state/holdings.cpp state/proposal_executor.cpp state/protection.cpp
        state/block_executor.cpp state/changed_records.cpp state/client_applier.cpp state/key_reader.cpp
        state/live_state.cpp state/locks.cpp state/operation_applier.cpp state/overlay.cpp state/queries.cpp
        state/machine/state_machine.cpp state/machine/state_machine_flush.cpp state/machine/block_schedule.cpp
        state/state_view.cpp state/state_writer.cpp state/txn_applier.cpp state/governor.cpp
        state/key_layout.cpp format3/tree_engine.cpp state/free_locks.cpp
        format3/tree_layout.cpp state/tree_records.cpp state/conversion.cpp state/proposal_rules.cpp
        state/proposal_index.cpp state/journal_shares.cpp state/encryption_records.cpp
        store/data_lock.cpp store/disk_calls.cpp store/free_pages.cpp store/lmdb_environment.cpp store/lmdb_store.cpp
        store/lmdb_transactions.cpp store/map_size.cpp store/page_walk.cpp store/readable_map.cpp
        store/lmdb_version.cpp store/reader_table.cpp store/store_check.cpp store/empty_spans.cpp state/storage_ledger.cpp
        format2/linked_fetch.cpp format2/linked_parts.cpp format2/old_state.cpp format2/state_fetch.cpp format2/target_tree.cpp
        transfer/fetch_peers.cpp transfer/log_release.cpp transfer/serve_queue.cpp transfer/serve_state.cpp
        transfer/state_fetcher.cpp transfer/tree_builder.cpp transfer/tree_fetch.cpp transfer/tree_parts.cpp
        transfer/tree_repair.cpp transfer/tree_sweep.cpp
    PUBLIC loyal_data
    PRIVATE loyal_lmdb PkgConfig::xxhash)
# This file redefines C library functions. In a unity build, the headers of other files could define them inline first.
set_source_files_properties(store/disk_calls.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON SKIP_PRECOMPILE_HEADERS ON)
