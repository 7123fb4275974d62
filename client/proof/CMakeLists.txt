# loyal_proof: files that prove something to a third party, and their check, offline. loyal_proof_collect: how a client gets
# one from the replicas.
loyal_library(loyal_proof
    SOURCES proof_file.cpp verify_proof.cpp
    PUBLIC loyal_config loyal_data loyal_consensus loyal_crypto)
loyal_library(loyal_proof_collect
    SOURCES collect.cpp
    PUBLIC loyal_proof loyal_client
    PRIVATE Threads::Threads)
