loyal_proto(etcd_storage_proto client/backup/etcd/storage.proto protobuf::libprotobuf-lite)

# loyal_etcd_restore: creates a cluster from an etcd snapshot.
loyal_library(loyal_etcd_restore
    SOURCES bolt_file.cpp etcd_member.cpp etcd_restore.cpp etcd_state.cpp etcd_users.cpp record_sorter.cpp
    PUBLIC loyal_backup
    PRIVATE loyal_etcd_storage_proto PkgConfig::sodium fmt::fmt)
