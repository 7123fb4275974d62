# loyal_consensus: the consensus protocol. It uses no sockets, files, threads, clocks or random source; script/lint
# checks its includes.
loyal_library(loyal_consensus
    HOT
        timers.cpp envelope.cpp evidence.cpp evidence_check.cpp messages.cpp receipt.cpp verifier.cpp view_change_safety.cpp
        verifier_messages.cpp safety_check.cpp rules.cpp working_quorum.cpp governance.cpp membership.cpp configuration.cpp codec.cpp
        core/accountability.cpp core/amnesia.cpp core/block_tree.cpp core/catch_up.cpp core/chain.cpp
        core/checkpoints.cpp core/dispatcher.cpp core/dispatcher_blocks.cpp core/dispatcher_catch_up.cpp
        core/dispatcher_time.cpp core/dispatcher_views.cpp core/core.cpp core/envelope_pool.cpp core/accused_set.cpp
        core/journal.cpp core/feature_versions.cpp core/pacemaker.cpp core/proposals.cpp core/setup.cpp
        core/suspicion.cpp core/unanimity.cpp core/view_changes.cpp core/vote_set.cpp core/voter.cpp
        core/voting_start.cpp core/distances.cpp core/ranking.cpp
        core/turnaround.cpp core/range_scheduler.cpp core/fetch/block_source.cpp core/fetch/fetched_blocks.cpp
        core/fetch_budget.cpp core/leases/lease_timer.cpp
        any_epoch.cpp policy.cpp
    PUBLIC loyal_base loyal_crypto)
# In an object file of its own, this file is not linked into a test program that defines its only function itself.
set_source_files_properties(safety_check.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON SKIP_PRECOMPILE_HEADERS ON)
