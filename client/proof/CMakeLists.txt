# loyal_proof: the format of proof files for third parties, and their offline verification.
# loyal_proof_collect: the client code that collects a proof from the replicas, or reads a journal.
loyal_library(loyal_proof
    SOURCES proof_file.cpp verify_proof.cpp proven_values.cpp proven_journal.cpp boundary_keys.cpp
    PUBLIC loyal_config loyal_data loyal_consensus loyal_crypto)
loyal_library(loyal_proof_collect
    SOURCES collect_receipt.cpp collect_state.cpp journal_reader.cpp journal_comparison.cpp saved_position.cpp
    PUBLIC loyal_proof loyal_client
    PRIVATE Threads::Threads)
