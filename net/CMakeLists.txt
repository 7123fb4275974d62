# These files resolve names, find free ports, connect to a replica, and fetch epoch-change certificates from it.
target_sources(loyal_config PRIVATE dialer.cpp epoch_fetcher.cpp local_hosts.cpp ports.cpp resolver.cpp)
target_link_libraries(loyal_config PRIVATE Boost::headers)

if(LOYAL_PROGRAMS)
    # This file loads a server's TLS certificate and key, and reloads them when they change.
    target_sources(loyal_daemon PRIVATE tls.cpp)
    target_link_libraries(loyal_daemon PRIVATE OpenSSL::SSL)
endif()
