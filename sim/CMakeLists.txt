# loyal_reference_model: a second, simple implementation of the data model. The simulator and the tests compare the
# state machine with it.
loyal_library(loyal_reference_model
    SOURCES checkers/reference_journal.cpp checkers/reference_model.cpp
    PUBLIC loyal_kvstore)

# loyal_protocol_change: the changes that a simulated run can make to the protocol. The lab's scenario parser uses it
# without the simulator.
loyal_library(loyal_protocol_change COLD
    SOURCES rules/protocol_change.cpp rules/rule_sentences.cpp
    PUBLIC loyal_faults loyal_consensus
    PRIVATE fmt::fmt)

# loyal_sim: the deterministic simulator. It runs the production core, node, state machine, log and client session with
# a simulated network, clock, disk and signatures. It does not use the real transport.
loyal_library(loyal_sim
    SOURCES checkers/chain_checker.cpp checkers/change_ledger.cpp checkers/epoch_ledger.cpp
            checkers/lease_checker.cpp checkers/linearizability.cpp checkers/performance.cpp
            checkers/recovery_checker.cpp checkers/signing_ledger.cpp checkers/store_model.cpp
            checkers/store_model_proposals.cpp checkers/traffic_checker.cpp checkers/validity_checker.cpp
            clients/greedy_client.cpp clients/hostile_client.cpp clients/operation_source.cpp clients/sim_client.cpp
            clients/proposal_source.cpp clients/sim_watch.cpp
            devices/bandwidth.cpp devices/network.cpp devices/sim_file_system.cpp devices/sim_signer.cpp
            devices/sim_store.cpp devices/trace.cpp
            adversary.cpp bound_checker.cpp calm_tail.cpp
            connections.cpp describe.cpp disturbances.cpp endurance.cpp fault_mix.cpp host.cpp
            host_faults.cpp latency_checker.cpp planner.cpp random_changes.cpp generator.cpp
            scenario_geography.cpp scenario_leases.cpp shrink.cpp sim_replica.cpp sim_replica_disk.cpp sim_replica_recovery.cpp
            swarm.cpp view_change_checker.cpp witness.cpp world.cpp world_checks.cpp world_cues.cpp world_epochs.cpp
            world_faults.cpp world_messages.cpp world_premises.cpp
            premises/base_choice.cpp premises/epoch_premises.cpp premises/history.cpp premises/read_premises.cpp
            premises/recovery_premises.cpp premises/voting_premises.cpp
            rounds/forger.cpp rounds/guide.cpp rounds/rounds.cpp
            rules/rule_search.cpp rules/rule_table.cpp
    PUBLIC loyal_reference_model loyal_node loyal_faults loyal_client loyal_kvstore loyal_consensus loyal_wire
           loyal_actions loyal_protocol_change
    PRIVATE fmt::fmt)

# loyal_message_log: writes the messages of a run to files.
loyal_library(loyal_message_log COLD
    SOURCES export/message_log.cpp
    PUBLIC loyal_sim
    PRIVATE fmt::fmt nlohmann_json::nlohmann_json)

add_executable(loyal-sim program/main.cpp)
target_link_libraries(loyal-sim PRIVATE loyal_sim loyal_message_log loyal_help fmt::fmt CLI11::CLI11 loyal_flags)
loyal_link_hot_code_first(loyal-sim)
if(mimalloc_FOUND AND NOT LOYAL_SANITIZE)
    target_sources(loyal-sim PRIVATE program/allocation.cpp)
    target_link_options(loyal-sim PRIVATE LINKER:--no-as-needed)
    target_link_libraries(loyal-sim PRIVATE mimalloc)
endif()
target_compile_definitions(loyal-sim PRIVATE LOYAL_VERSION="${PROJECT_VERSION}")
install(TARGETS loyal-sim RUNTIME DESTINATION bin)
