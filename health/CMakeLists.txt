loyal_waits_more_than_it_computes()

# loyal_status: the parser of a replica's status. The gateway uses it without loyal_health, which needs loyal_faults.
loyal_library(loyal_status
    COLD reported_status.cpp
    PUBLIC loyal_consensus
    PRIVATE Boost::headers nlohmann_json::nlohmann_json)

# loyal_health: the verdict on a whole cluster, from its replicas' status responses.
loyal_library(loyal_health
    COLD agreement.cpp cluster_health.cpp convictions.cpp injected_faults.cpp verdict.cpp
    PUBLIC loyal_status nlohmann_json::nlohmann_json
    PRIVATE loyal_faults)
