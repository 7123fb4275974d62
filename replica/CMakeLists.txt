loyal_waits_more_than_it_computes()

# loyal_node: the logic of one replica, without sockets, threads or disk access. The simulator links it too.
loyal_library(loyal_node SOURCES node/client_requests.cpp node/clock_sync.cpp state/disk_watch.cpp node/node.cpp node/peer_sender.cpp node/peer_reports.cpp node/quorum_first.cpp node/signing_guard.cpp node/read_queue.cpp node/receipt_cache.cpp node/refused_frames.cpp node/return_routes.cpp node/replies.cpp node/serve_committed.cpp node/slewed_clock.cpp node/watch_hub.cpp node/watch_index.cpp node/epoch_entry.cpp node/reconfiguration.cpp node/message_summary.cpp node/execution_summary.cpp
        node/commit_samples.cpp state/open_state.cpp state/state_driver.cpp state/state_recovery.cpp state/state_upkeep.cpp
    PUBLIC loyal_consensus loyal_kvstore loyal_state_transfer loyal_wire)
if(TARGET loyal_faults)
    target_link_libraries(loyal_node PUBLIC loyal_faults)
endif()

# loyal_actions: records what a Byzantine behavior does. The simulator links it too.
loyal_library(loyal_actions SOURCES activity/action_recorder.cpp activity/message_changes.cpp
    PUBLIC loyal_node
    PRIVATE nlohmann_json::nlohmann_json)

# loyal_replica: connects the node to sockets, threads and the disk.
loyal_library(loyal_replica
    SOURCES
        alarms.cpp clock.cpp evidence_store.cpp health.cpp metrics.cpp quota_forecaster.cpp slowness_monitor.cpp
        replica.cpp admin_requests.cpp old_clients.cpp experiments.cpp transport.cpp replica_inputs.cpp replica_outputs.cpp
        clock_monitor.cpp peer_log.cpp storage_manager.cpp ticker.cpp
        learner_status.cpp replica_report.cpp report.cpp stage_times.cpp workers.cpp
        disk/data_directory.cpp disk/disk_reserve.cpp
        disk/data_recovery.cpp disk/key_erasure.cpp disk/start_plan.cpp disk/state_directory.cpp
        links/client_links.cpp links/descriptor_budget.cpp links/http_server.cpp links/link.cpp
        links/link_set.cpp links/listener.cpp links/peer_receiver.cpp links/peer_transport.cpp links/send_queue.cpp
        shares/cpu_limits.cpp shares/relay_queues.cpp shares/scheduler.cpp
        workers/background.cpp workers/clock_record.cpp workers/executor.cpp workers/log_writer.cpp workers/state_keeper.cpp
        workers/defragment_requests.cpp workers/signature_cache.cpp
        workers/proof_answers.cpp workers/verify_pool.cpp host.cpp epoch_transition.cpp links/epoch_watch.cpp
        operations/audit_entries.cpp operations/audit_file.cpp operations/audit_log.cpp operations/disk_watchdog.cpp operations/local_setup.cpp
        operations/log.cpp operations/host_services.cpp check.cpp disk/directory_formats.cpp upgrade.cpp
        ./faults/bit_rot.cpp ./faults/faulty_clock.cpp ./faults/faulty_links.cpp ./faults/faulty_store.cpp ./faults/lasting_fault.cpp
        ./faults/link_faults.cpp ./faults/message_trace.cpp ./faults/process_faults.cpp
        activity/observation_log.cpp
    PUBLIC loyal_daemon loyal_actions loyal_node loyal_faults loyal_config loyal_local loyal_tls loyal_net loyal_crypto Boost::headers Threads::Threads
    PRIVATE OpenSSL::SSL spdlog::spdlog nlohmann_json::nlohmann_json PkgConfig::prometheus)
target_compile_definitions(loyal_replica PRIVATE LOYAL_VERSION="${PROJECT_VERSION}")

add_executable(loyald allocator.cpp main.cpp)
target_link_libraries(loyald PRIVATE loyal_replica loyal_openssl_cipher loyal_help CLI11::CLI11 spdlog::spdlog loyal_flags)
loyal_link_hot_code_first(loyald)
# Threads pass messages to each other, so memory is often freed by a thread that did not allocate it. That causes lock
# contention in glibc's allocator, so use mimalloc instead. Sanitizer builds have their own allocator.
if(mimalloc_FOUND AND NOT LOYAL_SANITIZE)
    target_link_options(loyald PRIVATE LINKER:--no-as-needed)
    target_link_libraries(loyald PRIVATE mimalloc)
    target_compile_definitions(loyald PRIVATE LOYAL_MIMALLOC)
endif()
target_compile_definitions(loyald PRIVATE LOYAL_VERSION="${PROJECT_VERSION}")
install(TARGETS loyald RUNTIME DESTINATION bin)
