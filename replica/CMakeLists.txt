loyal_waits_more_than_it_computes()

# loyal_node: the logic of one replica, without sockets, threads or disk access. The simulator links it too.
loyal_library(loyal_node HOT node/client_requests.cpp node/clock_sync.cpp state/disk_watch.cpp node/node.cpp node/peer_sender.cpp node/peer_reports.cpp node/quorum_first.cpp node/signing_guard.cpp node/read_queue.cpp node/receipt_cache.cpp node/refused_frames.cpp node/return_routes.cpp node/replies.cpp node/serve_committed.cpp node/slewed_clock.cpp node/watch_hub.cpp node/watch_index.cpp node/epoch_entry.cpp node/reconfiguration.cpp node/message_summary.cpp node/execution_summary.cpp
        node/commit_samples.cpp state/open_state.cpp state/state_driver.cpp state/state_recovery.cpp state/state_upkeep.cpp
    PUBLIC loyal_consensus loyal_kvstore loyal_wire)
if(TARGET loyal_faults)
    target_link_libraries(loyal_node PUBLIC loyal_faults)
endif()

# loyal_actions: records what a Byzantine behavior does. The simulator links it too.
loyal_library(loyal_actions COLD activity/action_recorder.cpp activity/message_changes.cpp
    PUBLIC loyal_node
    PRIVATE nlohmann_json::nlohmann_json)

# loyal_replica: connects the node to sockets, threads and the disk.
loyal_library(loyal_replica
    HOT
        clock.cpp replica.cpp replica_inputs.cpp replica_outputs.cpp stage_times.cpp ticker.cpp transport.cpp workers.cpp
        links/client_links.cpp links/link.cpp links/link_set.cpp links/peer_receiver.cpp links/peer_transport.cpp
        links/send_queue.cpp
        shares/relay_queues.cpp shares/scheduler.cpp
        workers/background.cpp workers/executor.cpp workers/log_writer.cpp workers/state_keeper.cpp
        workers/signature_cache.cpp workers/verify_pool.cpp
        ./faults/faulty_clock.cpp ./faults/faulty_store.cpp
    COLD
        admin_requests.cpp alarms.cpp check.cpp clock_monitor.cpp epoch_transition.cpp evidence_store.cpp experiments.cpp
        health.cpp host.cpp learner_status.cpp metrics.cpp old_clients.cpp peer_log.cpp quota_forecaster.cpp
        replica_report.cpp report.cpp slowness_monitor.cpp storage_manager.cpp upgrade.cpp
        activity/observation_log.cpp
        disk/data_directory.cpp disk/data_recovery.cpp disk/directory_formats.cpp disk/disk_reserve.cpp disk/key_erasure.cpp
        disk/start_plan.cpp disk/state_directory.cpp
        ./faults/bit_rot.cpp ./faults/faulty_links.cpp ./faults/lasting_fault.cpp ./faults/link_faults.cpp
        ./faults/message_trace.cpp ./faults/process_faults.cpp
        links/descriptor_budget.cpp links/epoch_watch.cpp links/http_server.cpp links/listener.cpp
        operations/audit_entries.cpp operations/audit_file.cpp operations/audit_log.cpp operations/disk_watchdog.cpp
        operations/host_services.cpp operations/local_setup.cpp operations/log.cpp
        shares/cpu_limits.cpp workers/clock_record.cpp workers/defragment_requests.cpp workers/proof_answers.cpp
    PUBLIC loyal_daemon loyal_actions loyal_node loyal_faults loyal_config loyal_local loyal_crypto Boost::headers Threads::Threads
    PRIVATE OpenSSL::SSL spdlog::spdlog nlohmann_json::nlohmann_json PkgConfig::prometheus)
target_compile_definitions(loyal_replica_cold PRIVATE LOYAL_VERSION="${PROJECT_VERSION}")

loyal_library(loyald_main COLD allocator.cpp main.cpp
    PRIVATE loyal_replica loyal_openssl_cipher loyal_help CLI11::CLI11 spdlog::spdlog)
loyal_program(loyald loyald_main)
# Threads pass messages to each other, so memory is often freed by a thread that did not allocate it. That causes lock
# contention in glibc's allocator, so use mimalloc instead. Sanitizer builds have their own allocator.
if(mimalloc_FOUND AND NOT LOYAL_SANITIZE)
    target_link_options(loyald PRIVATE LINKER:--no-as-needed)
    target_link_libraries(loyald_main PRIVATE mimalloc)
    target_compile_definitions(loyald_main PRIVATE LOYAL_MIMALLOC)
endif()
target_compile_definitions(loyald_main PRIVATE LOYAL_VERSION="${PROJECT_VERSION}")
install(TARGETS loyald RUNTIME DESTINATION bin)
