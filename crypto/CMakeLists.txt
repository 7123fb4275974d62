# loyal_crypto: digests, canonical encoding, keys and signatures, record checksums and connection encryption. libsodium
# is a private dependency.
set(pkcs11_sources p11_kit.cpp pkcs11_session.cpp token_key.cpp)
loyal_library(loyal_crypto
    HOT digest.cpp identity.cpp key_file.cpp key_text.cpp keyed_hash.cpp link.cpp link_cipher.cpp random.cpp checksum.cpp
        sealed_box.cpp
        keyring.cpp keyring_file.cpp encrypted_value.cpp
        passphrase.cpp encrypted_seed.cpp client_key.cpp secret_stream.cpp ${pkcs11_sources}
    PUBLIC loyal_base
    PRIVATE PkgConfig::sodium PkgConfig::xxhash)
# p11-kit is loaded at run time (p11_kit.h), so the build needs only its headers. They define macros with common names,
# so the files that include them come last in the unity unit.
target_include_directories(loyal_crypto SYSTEM PRIVATE ${p11_kit_INCLUDE_DIRS})

if(LOYAL_PROGRAMS)
    # loyal_openssl_cipher: faster encryption of large frames, for the programs that link OpenSSL anyway.
    loyal_library(loyal_openssl_cipher HOT openssl_cipher.cpp PUBLIC loyal_crypto PRIVATE OpenSSL::Crypto)
endif()
