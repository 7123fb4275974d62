loyal_waits_more_than_it_computes()

loyal_test(gateway_test
    SOURCES connection_loss_test.cpp grpc_test.cpp http_test.cpp turns_test.cpp ordering_stall_test.cpp
        authenticator_test.cpp feeds_test.cpp read_cache_test.cpp
    LINK protobuf::libprotobuf loyal_gateway PkgConfig::nghttp2
    LABELS unit memory)
