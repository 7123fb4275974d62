# Tests of the simulator's parts and checkers, of journals, and of each Byzantine behavior in a whole cluster. The
# cluster must withstand up to f Byzantine replicas, and the checkers must detect the violations when there are more.
loyal_test(sim_test
    SOURCES traitors_contained_test.cpp traitors_too_many_test.cpp traitor_files_test.cpp idle_lease_test.cpp
        premises/base_choice_test.cpp premises/premises_test.cpp records/journal_property_test.cpp
        chain_checker_test.cpp endurance_test.cpp linearizability_test.cpp network_test.cpp random_test.cpp
        reference_model_test.cpp fault_mix_test.cpp geography_test.cpp hostile_client_test.cpp scenario_test.cpp
        signing_ledger_test.cpp sim_store_test.cpp swarm_test.cpp timing_test.cpp validity_checker_test.cpp
        recovery_checker_test.cpp sim_file_system_test.cpp view_change_checker_test.cpp world_test.cpp
    LINK loyal_sim loyal_backup loyal_client rapidcheck rapidcheck_gtest
    LABELS unit
    LONG SimulatorRunTest.a_seed_gives_the_same_run_to_the_last_event
        SimulatorRunTest.an_observer_does_not_affect_the_run SimAtMostFByzantineTest.two_byzantine_replicas_of_seven_*
        SimByzantineReplicaTest.the_lease_checker_finds_* SimWanClusterTest.wan_regression_seeds_*)
# Tests that run many seeds: the search for removed rules, the seeds that once found a bug, faults of the hosts and
# disks, membership changes, the liveness checks, and the round-by-round schedules.
loyal_test(sim_search_test
    SOURCES disk_faults_test.cpp erasure_test.cpp members_test.cpp mutants_test.cpp hosts_test.cpp rounds_test.cpp
        liveness/bound_checker_test.cpp liveness/calm_tail_test.cpp liveness/slow_primaries_test.cpp
    LINK loyal_sim
    LABELS sim)
add_test(NAME sim_refuses_an_unknown_rule
    COMMAND sh -c "\"$0\" run --seed 1 --without no-such-rule; test $? = 2" $<TARGET_FILE:loyal-sim>)
set_tests_properties(sim_refuses_an_unknown_rule PROPERTIES LABELS sim)

# These tests of code that both state formats share also run on format 2.
include(../both_formats.cmake)
loyal_test_on_format_2(sim_search_test sim Models/* *Schedule?.* *Schedule??.* SimMemberReplacementUnderLoad.*
    SimMembershipChangeRetry.*)
