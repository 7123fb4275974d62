# loyal_config: reads and writes cluster.toml. It depends on crypto and consensus, because it fills in their types.
# net/ adds its files.
loyal_library(loyal_config
    COLD birth.cpp cluster.cpp cluster_id.cpp epochs.cpp init.cpp log_quota.cpp parse.cpp validate.cpp write.cpp
        description.cpp assemble.cpp data_directory.cpp
        address_overrides.cpp approvers.cpp fault_model_names.cpp policy_settings.cpp
    PUBLIC loyal_consensus loyal_crypto
    PRIVATE tomlplusplus::tomlplusplus Threads::Threads)

if(LOYAL_PROGRAMS)
    # loyal_local: reads a replica's per-host settings file, NAME.local.toml, and starts and stops replicas, on this
    # machine or over SSH.
    loyal_library(loyal_local
        COLD local.cpp processes.cpp cluster_directory.cpp remote_replica.cpp ssh_layout.cpp ssh_shell.cpp
        PUBLIC loyal_config PRIVATE tomlplusplus::tomlplusplus)
endif()
