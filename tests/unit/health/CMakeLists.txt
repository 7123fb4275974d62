loyal_waits_more_than_it_computes()

loyal_test(health_test
    SOURCES cluster_health_test.cpp ground_truth_test.cpp reported_status_test.cpp
    LINK loyal_health loyal_replica loyal_sim fmt::fmt
    LABELS unit
    LONG HealthReportAccuracy.the_reported_cluster_health_*)
