loyal_test(crypto_test
    SOURCES canonical_test.cpp digest_test.cpp identity_test.cpp key_file_test.cpp keyed_hash_test.cpp link_cipher_test.cpp
            link_handshake_test.cpp checksum_test.cpp sealed_box_test.cpp
            keyring_test.cpp
            stored_key_test.cpp
    LINK loyal_openssl_cipher loyal_crypto loyal_base rapidcheck rapidcheck_gtest
    LABELS unit memory)
