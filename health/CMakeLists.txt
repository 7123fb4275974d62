loyal_waits_more_than_it_computes()

# loyal_health: the verdict on a whole cluster, from its replicas' status responses.
loyal_library(loyal_health COLD
    SOURCES agreement.cpp cluster_health.cpp injected_faults.cpp reports.cpp verdict.cpp
    PUBLIC loyal_consensus nlohmann_json::nlohmann_json
    PRIVATE loyal_faults Boost::headers fmt::fmt)
