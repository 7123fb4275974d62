# Tests of watches: the replica's side (WatchHub), the client's side (WatchTable), and the two together.
loyal_test(watch_test
    SOURCES watch_world.cpp watch_index_test.cpp watch_hub_test.cpp watch_table_test.cpp watch_way_test.cpp
    LINK loyal_client loyal_node loyal_wire
    LABELS unit memory
    LONG WatchEndToEndDelivery.no_watch_event_is_lost_* WatchEndToEndDelivery.all_changes_arrive_*)
