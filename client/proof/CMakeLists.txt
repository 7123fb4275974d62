# loyal_proof: the format of proof files for third parties, and their offline verification.
# loyal_proof_collect: the client code that collects a proof from the replicas, or reads a journal.
# loyal_journal_copy: the JSON lines of a journal, and the check of a copy. It is not part of the installed library.
loyal_library(loyal_proof
    SOURCES proof_file.cpp verify_proof.cpp proven_values.cpp proven_journal.cpp boundary_keys.cpp
    PUBLIC loyal_config loyal_data loyal_consensus loyal_crypto)
loyal_library(loyal_proof_collect
    SOURCES collect_receipt.cpp collect_state.cpp journal_reader.cpp journal_comparison.cpp saved_position.cpp
    PUBLIC loyal_proof loyal_client
    PRIVATE Threads::Threads)
if(LOYAL_PROGRAMS)
    loyal_library(loyal_journal_copy
        SOURCES journal_json.cpp journal_copy.cpp
        PUBLIC loyal_proof_collect nlohmann_json::nlohmann_json
        PRIVATE fmt::fmt)
    # loyal_evidence_file: writes and verifies evidence files, which are JSON too.
    loyal_library(loyal_evidence_file COLD
        SOURCES evidence_file.cpp
        PUBLIC loyal_consensus loyal_crypto loyal_base nlohmann_json::nlohmann_json
        PRIVATE fmt::fmt)
endif()
