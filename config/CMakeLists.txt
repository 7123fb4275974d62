# loyal_config: reads and writes cluster.toml. It depends on crypto and consensus, because it fills in their types.
loyal_library(loyal_config COLD
    SOURCES birth.cpp cluster.cpp cluster_id.cpp epochs.cpp init.cpp log_quota.cpp parse.cpp validate.cpp write.cpp
        description.cpp assemble.cpp data_directory.cpp
        address_overrides.cpp approvers.cpp fault_model_names.cpp policy_settings.cpp
    PUBLIC loyal_net loyal_consensus loyal_crypto
    PRIVATE tomlplusplus::tomlplusplus fmt::fmt Threads::Threads)

if(LOYAL_PROGRAMS)
    # loyal_local: reads a replica's per-host settings file, NAME.local.toml, and starts and stops replicas, on this
    # machine or over SSH.
    loyal_library(loyal_local COLD
        SOURCES local.cpp processes.cpp cluster_directory.cpp remote_replica.cpp ssh_layout.cpp ssh_shell.cpp
        PUBLIC loyal_config PRIVATE tomlplusplus::tomlplusplus fmt::fmt)

    # loyal_gateway_users: reads the gateway's file of etcd users.
    loyal_library(loyal_gateway_users COLD SOURCES gateway_users.cpp
        PUBLIC loyal_config PRIVATE loyal_password_hash tomlplusplus::tomlplusplus fmt::fmt)
endif()
