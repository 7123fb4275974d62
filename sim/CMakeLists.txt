# loyal_reference_model: a second, simple implementation of the data model. The simulator and the tests compare the
# state machine with it.
loyal_library(loyal_reference_model
    HOT checkers/reference_journal.cpp checkers/reference_model.cpp
    PUBLIC loyal_kvstore)

# loyal_sim: the deterministic simulator. It runs the production core, node, state machine, log and client session with
# a simulated network, clock, disk and signatures. It does not use the real transport.
loyal_library(loyal_sim
    HOT
        adversary.cpp bound_checker.cpp connections.cpp disturbances.cpp endurance.cpp host.cpp sim_replica.cpp
        sim_replica_disk.cpp sim_replica_recovery.cpp view_change_checker.cpp world.cpp world_checks.cpp
        world_messages.cpp world_premises.cpp
        checkers/chain_checker.cpp checkers/linearizability.cpp checkers/recovery_checker.cpp
        checkers/signing_ledger.cpp checkers/store_model.cpp checkers/validity_checker.cpp
        clients/sim_client.cpp clients/sim_watch.cpp
        devices/bandwidth.cpp devices/network.cpp devices/sim_file_system.cpp devices/sim_signer.cpp
        devices/sim_store.cpp devices/trace.cpp
        premises/history.cpp premises/read_premises.cpp premises/recovery_premises.cpp premises/voting_premises.cpp
    COLD
        calm_tail.cpp describe.cpp fault_mix.cpp generator.cpp host_faults.cpp latency_checker.cpp planner.cpp
        random_changes.cpp scenario_geography.cpp scenario_leases.cpp shrink.cpp swarm.cpp witness.cpp world_cues.cpp
        world_epochs.cpp world_faults.cpp
        checkers/change_ledger.cpp checkers/epoch_ledger.cpp checkers/lease_checker.cpp checkers/performance.cpp
        checkers/store_model_proposals.cpp checkers/traffic_checker.cpp
        clients/greedy_client.cpp clients/hostile_client.cpp clients/operation_source.cpp clients/proposal_source.cpp
        export/message_log.cpp
        premises/base_choice.cpp premises/epoch_premises.cpp
        rounds/forger.cpp rounds/guide.cpp rounds/rounds.cpp
        rules/protocol_change.cpp rules/rule_search.cpp rules/rule_sentences.cpp rules/rule_table.cpp
    PUBLIC loyal_reference_model loyal_node loyal_faults loyal_client loyal_kvstore loyal_consensus loyal_wire loyal_actions
    PRIVATE nlohmann_json::nlohmann_json)

loyal_library(loyal_sim_main COLD program/main.cpp PRIVATE loyal_sim loyal_help CLI11::CLI11)
target_compile_definitions(loyal_sim_main PRIVATE LOYAL_VERSION="${PROJECT_VERSION}")
loyal_program(loyal-sim loyal_sim_main)
if(mimalloc_FOUND AND NOT LOYAL_SANITIZE)
    target_sources(loyal-sim PRIVATE program/allocation.cpp)
    target_link_options(loyal-sim PRIVATE LINKER:--no-as-needed)
    target_link_libraries(loyal-sim PRIVATE mimalloc loyal_flags)
endif()
install(TARGETS loyal-sim RUNTIME DESTINATION bin)
