# loyal_net: resolves names, finds free ports, connects to a replica, and fetches epoch-change certificates from it.
loyal_library(loyal_net COLD SOURCES dialer.cpp epoch_fetcher.cpp local_hosts.cpp ports.cpp resolver.cpp
    PUBLIC loyal_consensus loyal_crypto PRIVATE Boost::headers Threads::Threads)

if(LOYAL_PROGRAMS)
    # loyal_tls: loads a server's TLS certificate and key from files, and reloads them when they change.
    loyal_library(loyal_tls COLD SOURCES tls.cpp PUBLIC loyal_base PRIVATE OpenSSL::SSL spdlog::spdlog)
endif()
