loyal_waits_more_than_it_computes()

# loyal_client: the client library, with proofs and proposals. The session (session.*) and its components do no I/O.
# Only loop/, client_loop.* and replica_link.* include Asio, so it does not appear in the public interface.
loyal_library(loyal_client
    HOT
        cluster_clock.cpp cluster_view.cpp sent_envelope.cpp read_quorum.cpp read_replies.cpp read_delays.cpp read_window.cpp client.cpp client_loop.cpp replica_link.cpp session.cpp session_reads.cpp session_resume.cpp session_watches.cpp session_writes.cpp watch_table.cpp
        replica_distances.cpp sample_copies.cpp write_timing.cpp
        recipes/answer.cpp recipes/keys.cpp recipes/lease_keeper.cpp recipes/lock.cpp recipes/page_read.cpp
        recipes/range_pages.cpp recipes/range_reader.cpp
        recipes/transaction.cpp recipes/watcher.cpp recipes/whole_range.cpp recipes/whole_txn.cpp
        encryption/comparisons.cpp encryption/operations.cpp encryption/prefix_reports.cpp value_encryption.cpp recipes/reencrypt.cpp
        recipes/delete_parts.cpp recipes/range_delete.cpp recipes/prefix_copy.cpp recipes/stm.cpp placeholders.cpp
        client_signer.cpp loop/event_loop.cpp
        proof/proof_file.cpp proof/verify_proof.cpp proof/proven_values.cpp proof/proven_journal.cpp proof/boundary_keys.cpp
        proof/collect_receipt.cpp proof/collect_state.cpp proof/journal_reader.cpp proof/journal_comparison.cpp
        proof/saved_position.cpp proposals/proposal_records.cpp proposals/proposal_steps.cpp
    PUBLIC loyal_wire loyal_config loyal_consensus loyal_data loyal_crypto
    PRIVATE Boost::headers Threads::Threads)

if(LOYAL_PROGRAMS)
    add_subdirectory(backup)
endif()
add_subdirectory(library)
