# The support library compiles in the simulator's signer, so that the tests need not link the whole simulator.
add_library(consensus_test_support STATIC test_cluster.cpp test_cluster_state.cpp schedules.cpp checkpoint_schedules.cpp adversary.cpp state_trouble.cpp disk_losses.cpp timed_cluster.cpp prosecutor.cpp ${PROJECT_SOURCE_DIR}/sim/devices/sim_signer.cpp)
target_link_libraries(consensus_test_support PUBLIC loyal_consensus GTest::gtest PRIVATE loyal_flags)

loyal_test(consensus_test
    SOURCES
        core/accountability_test.cpp
        core/amnesia_test.cpp
        core/catch_up_test.cpp
        core/checkpoint_test.cpp
        core/due_test.cpp
        core/leases/lease_timer_test.cpp
        core/fast_commit_test.cpp
        checkpoint_grid_test.cpp
        configuration_test.cpp
        encoding_test.cpp
        epoch_certificate_test.cpp
        evidence_test.cpp
        hlc_test.cpp
        skipped_safety_check.cpp
        core/liveness_test.cpp
        core/normal_case_test.cpp
        core/parts_alone_test.cpp
        core/parts_test.cpp
        core/pitfall_10_test.cpp
        core/pitfall_15_test.cpp
        core/pitfall_20_test.cpp
        core/pitfall_23_test.cpp
        core/pitfall_27_test.cpp
        core/pitfalls_crash_mode_test.cpp
        core/pitfalls_restart_test.cpp
        core/pitfalls_time_test.cpp
        core/pitfalls_view_change_test.cpp
        core/pitfalls_votes_test.cpp
        core/random_test.cpp
        core/ranking_test.cpp
        repeated_work_test.cpp
        core/slow_votes_test.cpp
        core/suspicion_test.cpp
        core/tenure_test.cpp
        core/transfer_decision_test.cpp
        core/upgrade_test.cpp
        verifier_recovery_test.cpp
        verifier_test.cpp
        view_change_safety_test.cpp
        core/voter_test.cpp
        core/wide_area_test.cpp
        working_quorum_test.cpp
    LINK consensus_test_support rapidcheck rapidcheck_gtest
    LABELS unit
    LONG RandomConsensusSchedules.* RandomConsensusCheckpoints.* RandomConsensusMutantCheck.* SlowPrimaryPitfall15.*
         PrepareCertificatePitfall16.a_prepare* ConsensusAccountability.no_evidence_can_be_built_*
         RandomConsensusDiskLoss.*)
if(LOYAL_SANITIZE)
    # The part of consensus_test that decodes and verifies what peers send.
    loyal_test(verifier_test
        SOURCES checkpoint_grid_test.cpp configuration_test.cpp encoding_test.cpp epoch_certificate_test.cpp
            skipped_safety_check.cpp verifier_recovery_test.cpp verifier_test.cpp
        LINK consensus_test_support rapidcheck rapidcheck_gtest
        LABELS memory)
endif()
