loyal_proto(etcd_storage_proto client/backup/etcd/storage.proto protobuf::libprotobuf-lite)

# loyal_backup: the backup file format, and taking, verifying and restoring backups. It reaches running replicas only
# through an interface, which client_source.cpp implements. etcd/ creates a cluster from an etcd snapshot.
loyal_library(loyal_backup
    HOT
        backup_reader.cpp backup_writer.cpp client_source.cpp encrypted_file.cpp encrypted_scratch.cpp founding.cpp
        packed_file.cpp restore.cpp root_calculator.cpp scratch_store.cpp snapshot_file.cpp spool.cpp take.cpp
        tree_download.cpp tree_sections.cpp tree_stream.cpp verify.cpp
        etcd/bolt_file.cpp etcd/etcd_state.cpp etcd/record_sorter.cpp
    COLD
        backup_directory.cpp check_snapshot.cpp kept_clients.cpp last_block.cpp linked_download.cpp replay.cpp
        reproduction.cpp restore_from_data.cpp restore_parameters.cpp root_finder.cpp stopped_replica.cpp survivors.cpp
        etcd/etcd_member.cpp etcd/etcd_restore.cpp etcd/etcd_users.cpp
    PUBLIC loyal_client loyal_kvstore
    PRIVATE loyal_etcd_storage_proto PkgConfig::sodium PkgConfig::zstd nlohmann_json::nlohmann_json)
