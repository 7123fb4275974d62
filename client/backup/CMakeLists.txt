# loyal_backup: the backup file format, and taking, verifying and restoring backups. It reaches running replicas only
# through an interface for requests.
loyal_library(loyal_backup
    SOURCES backup_reader.cpp backup_writer.cpp check_snapshot.cpp restore.cpp root_calculator.cpp spool.cpp take.cpp verify.cpp
        founding.cpp kept_clients.cpp last_block.cpp replay.cpp restore_from_data.cpp stopped_replica.cpp survivors.cpp
        linked_download.cpp root_finder.cpp scratch_store.cpp tree_download.cpp tree_sections.cpp tree_stream.cpp
        backup_directory.cpp encrypted_file.cpp encrypted_scratch.cpp reproduction.cpp restore_parameters.cpp
        packed_file.cpp snapshot_file.cpp
    PUBLIC loyal_config loyal_wire loyal_kvstore loyal_consensus loyal_crypto
    PRIVATE loyal_state_transfer PkgConfig::sodium PkgConfig::zstd fmt::fmt nlohmann_json::nlohmann_json Threads::Threads)

# loyal_backup_source: implements that interface with the client library.
loyal_library(loyal_backup_source SOURCES client_source.cpp PUBLIC loyal_backup loyal_client PRIVATE fmt::fmt)

add_subdirectory(etcd)
