loyal_waits_more_than_it_computes()

loyal_proto(etcd_proto gateway/etcd/etcd.proto protobuf::libprotobuf)

# loyal_gateway_transport: accepts connections and decodes gRPC and JSON requests into calls. It contains no key-value
# logic.
loyal_library(loyal_gateway_transport
    HOT transport/authority.cpp transport/buffers.cpp transport/connection.cpp transport/grpc.cpp
        transport/grpc_call.cpp transport/gzip.cpp transport/http.cpp transport/json_messages.cpp transport/protocol.cpp
        transport/list_memory.cpp transport/request_window.cpp transport/response_encoder.cpp transport/turns.cpp
        transport/local_accounts.cpp transport/server.cpp transport/websocket.cpp
    PUBLIC loyal_daemon protobuf::libprotobuf
    PRIVATE Boost::headers OpenSSL::SSL PkgConfig::nghttp2 PkgConfig::zlib nlohmann_json::nlohmann_json
        spdlog::spdlog)

# loyal_gateway: implements etcd's API methods with the client library.
loyal_library(loyal_gateway
    HOT
        etcd/authenticator.cpp etcd/backend.cpp etcd/cache_policy.cpp etcd/cached_range.cpp etcd/cluster_port.cpp
        etcd/feeds.cpp etcd/kv_service.cpp etcd/lease_service.cpp etcd/read_cache.cpp etcd/routes.cpp
        etcd/translation.cpp etcd/watch_service.cpp
    COLD
        etcd/cluster_service.cpp etcd/election_service.cpp etcd/hash_service.cpp etcd/health.cpp etcd/key_proposals.cpp
        etcd/lock_service.cpp etcd/members.cpp etcd/metrics.cpp etcd/proof_service.cpp etcd/proposal_service.cpp
        etcd/queue_follower.cpp etcd/record_reads.cpp etcd/snapshot_service.cpp
    PUBLIC loyal_gateway_transport loyal_etcd_proto loyal_client
    PRIVATE loyal_backup loyal_status nlohmann_json::nlohmann_json
        PkgConfig::prometheus spdlog::spdlog)

loyal_library(loyal_gateway_main
    COLD main.cpp key_holder.cpp keyring_reloader.cpp password_worker.cpp users.cpp ../config/gateway_users.cpp
        ../crypto/password_hash.cpp
    PRIVATE loyal_gateway loyal_openssl_cipher loyal_help CLI11::CLI11 spdlog::spdlog tomlplusplus::tomlplusplus
        PkgConfig::sodium)
target_compile_definitions(loyal_gateway_main PRIVATE LOYAL_VERSION="${PROJECT_VERSION}")
# Link the full Protobuf library first. It contains all of libprotobuf-lite, which loyal_wire depends on.
loyal_program(loyal-gateway protobuf::libprotobuf loyal_gateway_main)
if(mimalloc_FOUND AND NOT LOYAL_SANITIZE)
    target_link_libraries(loyal_gateway_main PRIVATE mimalloc)  # like loyald, it frees memory that other threads allocated
    target_compile_definitions(loyal_gateway_main PRIVATE LOYAL_MIMALLOC)
endif()
install(TARGETS loyal-gateway RUNTIME DESTINATION bin)
