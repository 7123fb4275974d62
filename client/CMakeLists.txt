loyal_waits_more_than_it_computes()

# loyal_client: the client library, with proofs and proposals. The session (session.*) and its components do no I/O.
# Only loop/, client_loop.* and replica_link.* include Asio, so it does not appear in the public interface.
loyal_library(loyal_client
    HOT
        client.cpp client_loop.cpp client_signer.cpp cluster_clock.cpp cluster_view.cpp placeholders.cpp read_delays.cpp
        read_quorum.cpp read_replies.cpp read_window.cpp replica_distances.cpp replica_link.cpp sample_copies.cpp
        sent_envelope.cpp session.cpp session_reads.cpp session_resume.cpp session_watches.cpp session_writes.cpp
        value_encryption.cpp watch_table.cpp write_timing.cpp
        encryption/comparisons.cpp encryption/operations.cpp encryption/prefix_reports.cpp
        loop/event_loop.cpp
        proof/proven_journal.cpp proof/verify_proof.cpp
        recipes/answer.cpp recipes/delete_parts.cpp recipes/keys.cpp recipes/page_read.cpp recipes/range_delete.cpp
        recipes/range_pages.cpp recipes/range_reader.cpp recipes/transaction.cpp recipes/whole_range.cpp
        recipes/whole_txn.cpp
    COLD
        proof/boundary_keys.cpp proof/collect_receipt.cpp proof/collect_state.cpp proof/journal_comparison.cpp
        proof/journal_reader.cpp proof/proof_file.cpp proof/proven_values.cpp proof/saved_position.cpp
        proposals/proposal_records.cpp proposals/proposal_steps.cpp
        recipes/lease_keeper.cpp recipes/lock.cpp recipes/prefix_copy.cpp recipes/reencrypt.cpp recipes/stm.cpp
        recipes/watcher.cpp
    PUBLIC loyal_wire loyal_config loyal_consensus loyal_data loyal_crypto
    PRIVATE Boost::headers Threads::Threads)

if(LOYAL_PROGRAMS)
    add_subdirectory(backup)
endif()
add_subdirectory(library)
