loyal_waits_more_than_it_computes()

# Tests of the node and its components, without sockets, threads or disk access. Those of watches also cover the
# client's side.
loyal_test(node_test
    SOURCES ../watch/watch_world.cpp ../watch/watch_index_test.cpp ../watch/watch_hub_test.cpp
        ../watch/watch_table_test.cpp ../watch/watch_way_test.cpp node/state_recovery_test.cpp
        ${PROJECT_SOURCE_DIR}/sim/devices/sim_store.cpp node/state_repair_test.cpp node/signing_guard_test.cpp
        node/send_gate_test.cpp node/read_queue_test.cpp node/return_routes_test.cpp node/replies_test.cpp
        node/node_test.cpp node/full_disks_test.cpp node/receipt_cache_test.cpp node/clock_sync_test.cpp
        node/clock_world_test.cpp node/peer_reports_test.cpp node/quorum_first_test.cpp node/reconfiguration_test.cpp
        node/refused_frames_test.cpp node/serve_committed_test.cpp workers/scrub_pace_test.cpp
        ${PROJECT_SOURCE_DIR}/sim/devices/sim_signer.cpp
    LINK loyal_client loyal_node loyal_wire rapidcheck rapidcheck_gtest
    LABELS unit memory
    LONG WatchEndToEndDelivery.no_watch_event_is_lost_* WatchEndToEndDelivery.all_changes_arrive_*
        ClusterClockSkewProperty.* ClusterClockSkewTest.undoing_a_backward_clock_step_*)
# Tests of loyald's components that use sockets (on 127.0.0.1), threads or directories.
loyal_test(replica_test
    SOURCES audit_test.cpp clock_test.cpp health_test.cpp disk/data_directory_test.cpp disk/disk_reserve_test.cpp
        disk/disk_watch_test.cpp links/http_test.cpp old_clients_test.cpp report_test.cpp links/client_links_test.cpp
        links/peer_backpressure_test.cpp links/peer_dialing_test.cpp links/peer_priorities_test.cpp
        links/peer_receiver_test.cpp links/peer_refusals_test.cpp links/send_queue_test.cpp learner_status_test.cpp
        scheduler_test.cpp audit_file_test.cpp disk/key_erasure_test.cpp disk/start_plan_test.cpp
        workers/executor_test.cpp workers/log_writer_test.cpp workers/proof_answers_test.cpp
        workers/signature_cache_test.cpp workers/workers_test.cpp links/peer_bans_test.cpp
        links/descriptor_budget_test.cpp ./faults/experiments_test.cpp ./faults/link_faults_test.cpp
        quota_forecaster_test.cpp slowness_monitor_test.cpp stage_times_test.cpp
    LINK loyal_replica nlohmann_json::nlohmann_json loyal_config rapidcheck rapidcheck_gtest
    LABELS unit memory)

# These tests of code that both state formats share also run on format 2.
include(../both_formats.cmake)
loyal_test_on_format_2(node_test unit StateRecoveryTest.*)
loyal_test_on_format_2(replica_test unit BlockExecutorTest.* DataDirectoryTest.* DataDirectoryStartupTest.*)
