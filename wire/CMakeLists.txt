# loyal_wire: frames, encrypted channels, and the conversion between typed messages and Protobuf.
loyal_proto(wire_proto wire/loyal.proto protobuf::libprotobuf-lite)

loyal_library(loyal_wire
    HOT fragments.cpp framing.cpp secure_channel.cpp client_messages.cpp codec_support.cpp codec_peer.cpp codec_recovery.cpp codec_client.cpp
        codec_replica.cpp codec_watch.cpp keepalive.cpp message_costs.cpp signed_body.cpp
    PUBLIC loyal_consensus loyal_data loyal_crypto
    PRIVATE loyal_wire_proto)
