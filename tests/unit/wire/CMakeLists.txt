loyal_waits_more_than_it_computes()

loyal_test(wire_test
    SOURCES arbitrary.cpp codec_client_test.cpp codec_peer_test.cpp codec_replica_test.cpp framing_test.cpp
            hostile_frames_test.cpp keepalive_test.cpp secure_channel_test.cpp vectors_test.cpp
    LINK loyal_wire loyal_wire_proto loyal_crypto rapidcheck rapidcheck_gtest
    LABELS unit memory)
target_compile_definitions(wire_test PRIVATE VECTOR_DIRECTORY="${CMAKE_CURRENT_SOURCE_DIR}/vectors")
