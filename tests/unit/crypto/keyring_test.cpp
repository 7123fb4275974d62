// Keyrings, their files, and the values that they encrypt.
#include "crypto/keyring.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#include <cerrno>
#include <fstream>
#include <thread>

#include "base/limits.h"
#include "crypto/encrypted_value.h"
#include "crypto/keyring_file.h"
#include "tests/unit/base/temporary_directory.h"
#include "tests/unit/base/whitespace_variants.h"

namespace loyal::crypto {
namespace {

using testing::HasSubstr;

const Digest first_cluster{{1}}, restored_cluster{{2}};

Keyring keyring_for(std::string_view prefix) {
    Keyring keyring = Keyring::generate(first_cluster);
    EXPECT_TRUE(keyring.add_prefix(view_of(prefix)));
    return keyring;
}

Bytes encrypted(const Keyring& keyring, std::string_view key, std::string_view plain) {
    Bytes value = bytes_of(plain);
    EXPECT_TRUE(encrypt_value(keyring, view_of(key), value));
    return value;
}

// Returns the plaintext, or the error message after checking that the value was left unchanged.
std::string decrypted(const Keyring& keyring, std::string_view key, const Bytes& stored) {
    Bytes value = stored;
    const Result<void> result = decrypt_value(keyring, view_of(key), value);
    EXPECT_TRUE(result || value == stored);
    return result ? string_of(value) : "error: " + result.error().message;
}

std::string with_keyring_checksum(const std::string& body) {
    return body + "checksum: " + digest_of("keyring", view_of(body)).hex() + "\n";
}

// A keyring whose only key consists of 32 zero bytes.
struct KnownKeyring {
    std::string head = "loyal-keyring 1\n";
    std::string cluster = "cluster: " + first_cluster.hex() + "\n";
    std::string prefix = "prefix: cy8=\n";
    std::string key = "key: " + to_base64(Bytes(32)) + "\n";
    std::string active = "active: " + digest_of("value-key-id", Bytes(32)).hex().substr(0, 32) + "\n";
    std::string text = with_keyring_checksum(head + cluster + prefix + key + active);
};

TEST(ValueEncryptionKeyring, reports_whether_a_key_or_range_overlaps_an_encrypted_prefix) {
    Keyring keyring = keyring_for("s/b");
    ASSERT_TRUE(keyring.add_prefix(view_of("s/")));
    ASSERT_TRUE(keyring.add_prefix(view_of("s/c")));
    EXPECT_EQ(keyring.prefixes(), std::vector<Bytes>{bytes_of("s/")});
    EXPECT_TRUE(keyring.covers(view_of("s/")));
    EXPECT_FALSE(keyring.covers(view_of("s")));
    EXPECT_TRUE(keyring.overlaps({}, {}));
    EXPECT_TRUE(keyring.overlaps(view_of("a"), view_of("s/a")));
    EXPECT_TRUE(keyring.overlaps(view_of("s/x"), view_of("s/y")));
    EXPECT_FALSE(keyring.overlaps(view_of("a"), view_of("s/")));
    EXPECT_FALSE(keyring.overlaps(view_of("s0"), {}));
}

TEST(ValueEncryptionKeyring, merging_a_received_keyring_keeps_the_local_encryption_keys_prefixes_and_cluster_id) {
    Keyring own = keyring_for("s/"), received = own;
    ASSERT_TRUE(own.activate(own.add_key().value()));
    ASSERT_TRUE(own.add_prefix(view_of("t/")));
    ASSERT_TRUE(own.adopt(restored_cluster));
    const EncryptionKeyId newest = received.add_key().value();
    ASSERT_TRUE(received.activate(newest));
    ASSERT_TRUE(received.merge(own));
    EXPECT_EQ(received.active(), newest);
    EXPECT_EQ(received.cluster(), restored_cluster);
    EXPECT_EQ(decrypted(received, "t/k", encrypted(own, "t/k", "v")), "v");
    EXPECT_EQ(received.merge(keyring_for("s/")).error().code, Errc::conflict);
    EXPECT_THAT(received.merge(keyring_for("s/")).error().message, HasSubstr("--with-retired"));
}

TEST(ValueEncryptionKeyring, merging_neither_activates_an_older_key_nor_brings_back_a_retired_one) {
    Keyring own = keyring_for("s/");
    const Keyring oldest = own;
    const EncryptionKeyId leaked = own.active(), next = own.add_key().value();
    const Keyring staged = own;
    const auto merged = [](Keyring received, const Keyring& earlier) {
        EXPECT_TRUE(received.merge(earlier));
        return received;
    };
    ASSERT_TRUE(own.activate(next));
    EXPECT_EQ(merged(oldest, own).active(), next);
    EXPECT_EQ(merged(staged, own).active(), next);
    EXPECT_EQ(merged(own, staged).active(), next);

    ASSERT_TRUE(own.remove_key(leaked));
    EXPECT_FALSE(own.add_key(oldest.find(leaked)->secret));
    const Identity recipient = Identity::from_seed({1});
    const std::string sealed = seal_keyring_with_retired(own, recipient.public_key()).value();
    own = open_sealed_keyring(sealed, recipient, keyring_fingerprint_with_retired(own)).value();
    for (const Keyring& partner : {oldest, staged}) {
        EXPECT_EQ(keyring_fingerprint(merged(partner, own)), keyring_fingerprint(own));
        // The partner keeps the key for reading, as its oldest.
        const Keyring updated = merged(own, partner);
        EXPECT_EQ(updated.active(), next);
        EXPECT_EQ(updated.keys().front().id, leaked);
        EXPECT_FALSE(updated.is_retired(leaked));
    }
}

TEST(ValueEncryptionKeyring, merging_ignores_the_retired_key_ids_of_the_received_keyring) {
    Keyring own = keyring_for("s/");
    Keyring received = own;
    const EncryptionKeyId newer = own.add_key().value();
    ASSERT_TRUE(own.activate(newer));
    ASSERT_TRUE(received.add_retired(newer));
    ASSERT_TRUE(received.add_retired(EncryptionKeyId{{1}}));
    ASSERT_TRUE(received.merge(own));
    EXPECT_EQ(received.active(), newer);
    EXPECT_TRUE(received.retired().empty());
}

TEST(EncryptedValue, has_a_fixed_overhead_and_a_new_nonce_each_time) {
    const Keyring keyring = keyring_for("s/");
    for (const std::string plain : {"", "plaintext"}) {
        const Bytes stored = encrypted(keyring, "s/k", plain);
        EXPECT_EQ(stored.size(), plain.size() + encrypted_value_overhead_bytes);
        EXPECT_NE(stored, encrypted(keyring, "s/k", plain));
        EXPECT_EQ(decrypted(keyring, "s/k", stored), plain);
    }
    EXPECT_EQ(encrypted(keyring, "other", "v"), bytes_of("v"));
}

// Stored values outlive releases, so their format must not change.
TEST(EncryptedValue, of_format_1_is_readable) {
    const Keyring keyring = parse_keyring(KnownKeyring().text).value();
    EXPECT_EQ(
        decrypted(
            keyring, "s/k",
            from_base64(
                "iUxLVkVOQwEBAAAAIN2NRU59SigM82D2FZaTXwABAgMEBQYHCAkKCwwNDg8QERITFBUWF9Wyjj6f30CE2Mlwk0bQJknphTdxUw==")
                .value()),
        "hello");
}

TEST(EncryptedValue, does_not_decrypt_under_another_key_name_or_for_an_unknown_cluster) {
    const Keyring keyring = keyring_for("s/");
    EXPECT_THAT(decrypted(keyring, "s/b", encrypted(keyring, "s/a", "v")), HasSubstr("failed authentication"));
    Keyring elsewhere = keyring;
    ASSERT_TRUE(elsewhere.adopt(restored_cluster));
    EXPECT_EQ(decrypted(elsewhere, "s/a", encrypted(keyring, "s/a", "v")), "v");
    EXPECT_THAT(decrypted(keyring, "s/a", encrypted(elsewhere, "s/a", "v")), HasSubstr("encrypted for cluster"));
    // This cluster ID differs from the first one only after the bytes that the header holds.
    ASSERT_TRUE(elsewhere.adopt(Digest{{1, 0, 0, 0, 9}}));
    EXPECT_THAT(decrypted(keyring, "s/a", encrypted(elsewhere, "s/a", "v")), HasSubstr("failed authentication"));
    EXPECT_FALSE(keyring.check_cluster(restored_cluster));
}

TEST(EncryptedValue, ciphertexts_cannot_be_swapped_between_a_key_and_a_distributed_lock_of_the_same_name) {
    const Keyring keyring = keyring_for("s/");
    const ByteView name = view_of("s/k");
    Bytes of_key = encrypted(keyring, "s/k", "v");
    EXPECT_FALSE(decrypt_value(keyring, name, of_key, ValueOf::lock));
    Bytes value(limits::lock_value_bytes_max - encrypted_value_overhead_bytes + 1);
    EXPECT_FALSE(encrypt_value(keyring, name, value, ValueOf::lock));
    value.pop_back();
    EXPECT_FALSE(decrypt_value(keyring, name, value, ValueOf::lock));
    ASSERT_TRUE(encrypt_value(keyring, name, value, ValueOf::lock));
    EXPECT_FALSE(decrypt_value(keyring, name, value));
    EXPECT_TRUE(decrypt_value(keyring, name, value, ValueOf::lock));
    value.clear();
    EXPECT_TRUE(encrypt_value(keyring, name, value, ValueOf::lock));
    EXPECT_TRUE(value.empty());
    EXPECT_TRUE(decrypt_value(keyring, name, value, ValueOf::lock));
}

TEST(EncryptedValue, stays_decryptable_after_a_key_rotation_until_the_old_key_is_removed) {
    Keyring keyring = keyring_for("s/");
    const EncryptionKeyId old_key = keyring.active();
    const Bytes stored = encrypted(keyring, "s/k", "v");
    EXPECT_FALSE(keyring.remove_key(old_key));
    ASSERT_TRUE(keyring.activate(keyring.add_key().value()));
    EXPECT_EQ(decrypted(keyring, "s/k", stored), "v");
    EXPECT_NE(encryption_key_of(encrypted(keyring, "s/k", "v")), old_key);
    ASSERT_TRUE(keyring.remove_key(old_key));
    EXPECT_THAT(decrypted(keyring, "s/k", stored), HasSubstr(old_key.hex() + ", which is not in the keyring"));
    EXPECT_THAT(decrypted(Keyring(), "s/k", stored), HasSubstr("no keyring was given"));
    EXPECT_THAT(decrypted(keyring, "t/k", stored), HasSubstr("does not list its prefix"));
}

TEST(EncryptedValue, rejects_plaintext_every_truncation_and_every_flipped_bit) {
    const Keyring keyring = keyring_for("s/");
    EXPECT_THAT(decrypted(keyring, "s/\x1b", bytes_of("v")), HasSubstr("\"s/\\u{1b}\" is plaintext"));
    const Bytes stored = encrypted(keyring, "s/k", "value");
    for (std::size_t at = 0; at < stored.size(); ++at) {
        EXPECT_THAT(decrypted(keyring, "s/k", Bytes(stored.data(), stored.data() + at)), HasSubstr("error: ")) << at;
        for (unsigned bit = 0; bit < 8; ++bit) {
            Bytes flipped = stored;
            flipped[at] ^= static_cast<std::uint8_t>(1U << bit);
            EXPECT_THAT(decrypted(keyring, "s/k", flipped), HasSubstr("error: ")) << at;
        }
    }
}

TEST(EncryptedValue, oversized_values_and_unencrypted_values_that_look_encrypted_are_rejected) {
    const Keyring keyring = keyring_for("s/");
    Bytes value(limits::value_bytes_max - encrypted_value_overhead_bytes + 1);
    EXPECT_EQ(encrypt_value(keyring, view_of("s/k"), value).error().code, Errc::invalid_argument);
    value.pop_back();
    ASSERT_TRUE(encrypt_value(keyring, view_of("s/k"), value));
    EXPECT_EQ(value.size(), limits::value_bytes_max);
    EXPECT_EQ(encrypt_value(keyring, view_of("other"), value).error().code, Errc::invalid_argument);
    const std::string marker = string_of(encrypted_value_marker);
    EXPECT_EQ(decrypted(keyring, "s/k", encrypted(keyring, "s/k", marker)), marker);
}

TEST(KeyringFile, rejects_every_truncation_and_every_changed_byte) {
    const std::string text = KnownKeyring().text;
    ASSERT_TRUE(parse_keyring(text));
    for (std::size_t at = 0; at < text.size(); ++at) {
        std::string changed = text;
        changed[at] ^= 1;
        EXPECT_FALSE(parse_keyring(changed)) << at;
        EXPECT_EQ(parse_keyring(text.substr(0, at)).has_value(), at + 1 == text.size()) << at;
    }
    EXPECT_FALSE(parse_keyring(text + "x"));
}

TEST(KeyringFile, changes_of_whitespace_do_not_matter) {
    const KnownKeyring k;
    // The line of the empty prefix ends with a space.
    const std::string text = with_keyring_checksum(k.head + k.cluster + "prefix: \n" + k.key + k.active);
    const Keyring keyring = parse_keyring(text).value();
    const std::string fingerprint = keyring_fingerprint(keyring);
    for (const std::string& variant : loyal::test::whitespace_variants(text)) {
        EXPECT_EQ(parse_keyring(variant).transform(keyring_fingerprint).value_or(""), fingerprint) << variant;
    }
    const Identity recipient = Identity::from_seed({1});
    const std::string sealed = seal_keyring(keyring, recipient.public_key()).value();
    for (const std::string& variant : loyal::test::whitespace_variants(sealed)) {
        EXPECT_TRUE(open_sealed_keyring(variant, recipient, fingerprint)) << variant;
    }
}

TEST(KeyringFile, rejects_malformed_fields_despite_a_valid_checksum) {
    const KnownKeyring k;
    std::string many_prefixes;
    for (std::uint8_t i = 0; i <= Keyring::prefixes_max; ++i) {
        many_prefixes += "prefix: " + to_base64(Bytes{i}) + "\n";
    }
    for (const std::string& fields :
         {k.prefix + k.key + k.active, k.cluster + k.prefix + k.active, k.cluster + k.prefix + k.key,
          k.cluster + k.key + k.prefix + k.active, k.cluster + k.prefix + k.key + k.key + k.active,
          "cluster: 01\n" + k.prefix + k.key + k.active, "cluster: " + std::string(64, 'x') + "\n" + k.key + k.active,
          k.cluster + "prefix: *\n" + k.key + k.active, k.cluster + many_prefixes + k.key + k.active,
          k.cluster + "prefix: " + to_base64(Bytes(4097)) + "\n" + k.key + k.active,
          k.cluster + "key: " + to_base64(Bytes(31)) + "\n" + k.active,
          k.cluster + "key: " + to_base64(Bytes(33)) + "\n" + k.active,
          k.cluster + k.key + "active: " + std::string(32, '0') + "\n", k.cluster + k.key + k.active + "extra: 1\n"}) {
        const Result<Keyring> parsed = parse_keyring(with_keyring_checksum(k.head + fields));
        ASSERT_FALSE(parsed) << fields;
        EXPECT_EQ(parsed.error().code, Errc::corrupted);
    }
}

TEST(KeyringFile, a_keyring_with_the_maximum_number_of_keys_and_prefixes_fits_the_file_size_limit) {
    Keyring keyring = Keyring::generate(Digest{});
    for (std::size_t i = 0; i < Keyring::keys_max; ++i) {
        const auto byte = static_cast<std::uint8_t>(i);
        EXPECT_EQ(keyring.add_key().has_value(), i + 1 < Keyring::keys_max);
        EXPECT_TRUE(keyring.adopt(Digest{{byte}}));
        EXPECT_EQ(keyring.add_prefix(Bytes(limits::tree_key_bytes_max, byte)).has_value(),
                  byte < Keyring::prefixes_max);
    }
    for (std::size_t i = 0; i <= Keyring::retired_max; ++i) {
        const EncryptionKeyId id{{static_cast<std::uint8_t>(i >> 8U), static_cast<std::uint8_t>(i)}};
        EXPECT_EQ(keyring.add_retired(id).has_value(), i < Keyring::retired_max);
    }
    EXPECT_FALSE(keyring.adopt(Digest{{1, 1}}));
    const Identity recipient = Identity::from_seed({1});
    const std::string sealed = seal_keyring_with_retired(keyring, recipient.public_key()).value();
    EXPECT_LE(sealed.size(), keyring_file_bytes_max);
    EXPECT_TRUE(open_sealed_keyring(sealed, recipient, keyring_fingerprint_with_retired(keyring)));
}

TEST(KeyringFile, retired_key_ids_are_stored_in_a_separate_file_for_compatibility_with_release_0_3_0) {
    const loyal::test::TemporaryDirectory directory;
    const auto path = directory / "app.keyring", copy = directory / "copy", record = directory / "app.keyring.retired";
    Keyring keyring = keyring_for("s/");
    const EncryptionKeyId old_key = keyring.add_key().value();
    ASSERT_TRUE(write_keyring_file(path, keyring));
    ASSERT_TRUE(update_keyring_file(path, [&](Keyring& each) { return each.remove_key(old_key); }));
    const Keyring updated = read_keyring_file(path).value();
    EXPECT_TRUE(updated.is_retired(old_key));

    std::filesystem::copy_file(path, copy);
    EXPECT_TRUE(read_keyring_file(copy).value().retired().empty());
    const Identity recipient = Identity::from_seed({1});
    const std::string sealed = seal_keyring(updated, recipient.public_key()).value();
    EXPECT_TRUE(open_sealed_keyring(sealed, recipient, keyring_fingerprint(updated)).value().retired().empty());

    // A crash between the two writes leaves the key in the keyring file.
    ASSERT_TRUE(write_keyring_file(directory / "older", keyring));
    std::filesystem::rename(directory / "older", path);
    EXPECT_NE(read_keyring_file(path).value().find(old_key), nullptr);
    std::ofstream(record) << "retired: 1\n";
    EXPECT_EQ(read_keyring_file(path).error().code, Errc::corrupted);
}

TEST(KeyringFile, never_drops_an_id_from_the_record_of_retired_keys) {
    const loyal::test::TemporaryDirectory directory;
    const auto path = directory / "app.keyring";
    Keyring older = keyring_for("s/");
    const EncryptionKeyId leaked = older.add_key().value();
    const EncryptionKeyId senders{{1}};
    Keyring own = older;
    ASSERT_TRUE(own.remove_key(leaked));
    ASSERT_TRUE(write_keyring_file(path, own));

    // The record outlives the keyring file.
    std::filesystem::remove(path);
    EXPECT_EQ(write_keyring_file(path, older).error().code, Errc::conflict);
    EXPECT_FALSE(std::filesystem::exists(path));
    Keyring received = keyring_for("s/");
    ASSERT_TRUE(received.add_retired(senders));
    ASSERT_TRUE(write_keyring_file(path, received));
    EXPECT_THAT(read_retired_ids(path).value(), testing::UnorderedElementsAre(leaked, senders));

    // An older copy brings the key back.
    ASSERT_TRUE(write_keyring_file(directory / "older", older));
    std::filesystem::rename(directory / "older", path);
    ASSERT_TRUE(update_keyring_file(path, [](Keyring& each) { return each.add_prefix(view_of("t/")); }));
    EXPECT_THAT(read_retired_ids(path).value(), testing::UnorderedElementsAre(leaked, senders));
}

TEST(KeyringFile, is_private_and_concurrent_updates_lose_no_key) {
    const loyal::test::TemporaryDirectory directory;
    const auto path = directory / "app.keyring", link = directory / "link";
    ASSERT_TRUE(write_keyring_file(path, keyring_for("s/")));
    EXPECT_EQ(write_keyring_file(path, keyring_for("s/")).error().code, Errc::conflict);
    ASSERT_EQ(::chmod(path.c_str(), 0644), 0);
    EXPECT_EQ(read_keyring_file(path).error().code, Errc::permission);
    ASSERT_EQ(::chmod(path.c_str(), 0640), 0);
    std::filesystem::create_symlink(path, link);
    std::vector<std::thread> updaters;
    for (int i = 0; i < 8; ++i) {
        updaters.emplace_back([&] {
            EXPECT_TRUE(
                update_keyring_file(link, [](Keyring& keyring) { return keyring.add_key().transform([](auto) {}); }));
        });
    }
    for (std::thread& updater : updaters) {
        updater.join();
    }
    EXPECT_EQ(read_keyring_file(path).value().keys().size(), 9U);
    EXPECT_EQ(std::filesystem::status(path).permissions(), std::filesystem::perms(0640));
}

TEST(KeyringFile, keeps_its_acl_in_an_update) {
    const loyal::test::TemporaryDirectory directory;
    const auto path = directory / "app.keyring";
    ASSERT_TRUE(write_keyring_file(path, keyring_for("s/")));
    const char* name = "system.posix_acl_access";
    const Bytes acl{2,  0, 0, 0,                      // version
                    1,  0, 6, 0, 255, 255, 255, 255,  // user::rw-
                    2,  0, 4, 0, 0,   0,   0,   0,    // user:root:r--
                    4,  0, 0, 0, 255, 255, 255, 255,  // group::---
                    16, 0, 4, 0, 255, 255, 255, 255,  // mask::r--
                    32, 0, 0, 0, 255, 255, 255, 255};
    if (::setxattr(path.c_str(), name, acl.data(), acl.size(), 0) != 0) {
        ASSERT_EQ(errno, ENOTSUP);
        GTEST_SKIP() << "the file system has no ACLs";
    }
    ASSERT_TRUE(update_keyring_file(path, [](Keyring& keyring) { return keyring.add_prefix(view_of("t/")); }));
    Bytes kept(acl.size());
    EXPECT_EQ(::getxattr(path.c_str(), name, kept.data(), kept.size()), std::ssize(acl));
    EXPECT_EQ(kept, acl);
}

TEST(KeyringEncryptedForRecipient,
     opens_only_with_the_private_key_of_the_recipient_and_the_expected_keyring_fingerprint) {
    const Keyring keyring = keyring_for("s/");
    const Identity recipient = Identity::from_seed({1});
    const std::string fingerprint = keyring_fingerprint(keyring);
    std::string sealed = seal_keyring(keyring, recipient.public_key()).value();
    sealed.insert(60, "\r\n");
    const Result<Keyring> opened = open_sealed_keyring(sealed, recipient, fingerprint);
    ASSERT_TRUE(opened);
    EXPECT_EQ(decrypted(*opened, "s/k", encrypted(keyring, "s/k", "v")), "v");

    EXPECT_FALSE(open_sealed_keyring(sealed, Identity::from_seed({2}), fingerprint));
    EXPECT_FALSE(open_sealed_keyring(sealed.substr(0, 100), recipient, fingerprint));
    EXPECT_FALSE(open_sealed_keyring("", recipient, fingerprint));
    const std::string impostors = seal_keyring(keyring_for("s/"), recipient.public_key()).value();
    EXPECT_THAT(open_sealed_keyring(impostors, recipient, fingerprint).error().message, HasSubstr("impostor"));
}

TEST(KeyringEncryptedForRecipient, fails_the_fingerprint_check_if_its_list_of_retired_key_ids_was_changed) {
    const Keyring plain = keyring_for("s/");
    Keyring one = plain, other = plain;
    ASSERT_TRUE(one.add_retired(EncryptionKeyId{{1}}));
    ASSERT_TRUE(other.add_retired(EncryptionKeyId{{2}}));
    const Identity recipient = Identity::from_seed({1});
    const auto opens = [&recipient](const Keyring& sent, const std::string& fingerprint) {
        const std::string sealed = seal_keyring_with_retired(sent, recipient.public_key()).value();
        return open_sealed_keyring(sealed, recipient, fingerprint).has_value();
    };
    EXPECT_TRUE(opens(plain, keyring_fingerprint(one)));
    EXPECT_FALSE(opens(one, keyring_fingerprint(one)));
    EXPECT_TRUE(opens(one, keyring_fingerprint_with_retired(one)));
    EXPECT_FALSE(opens(other, keyring_fingerprint_with_retired(one)));
    EXPECT_FALSE(opens(plain, keyring_fingerprint_with_retired(one)));
}

}  // namespace
}  // namespace loyal::crypto
