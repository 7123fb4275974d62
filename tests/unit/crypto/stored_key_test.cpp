// Key files with a passphrase or a token reference. tests/operations/test_keys.py tests real tokens.
#include "crypto/stored_key.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "crypto/client_key.h"
#include "crypto/digest.h"
#include "tests/unit/base/temporary_directory.h"
#include "tests/unit/base/whitespace_variants.h"
#include "tests/unit/crypto/hex.h"

namespace loyal::crypto {
namespace {

class ProtectedPrivateKeyFile : public testing::Test {
 protected:
    void SetUp() override {
        const EncryptedSeed seed = encrypt_seed(identity, Passphrase("open sesame"), {1, 1}).value();
        ASSERT_TRUE(write_stored_key(path, {"client", "alice", identity.public_key(), seed}));
        text = loyal::test::read_text(path);
    }
    static PassphrasePrompt typing(const std::string& typed) {
        return [typed](const std::string&) { return Result<Passphrase>(Passphrase(typed)); };
    }
    // Replaces the text from `from` to the end of the line that contains `to`, and corrects the checksum.
    void forge(const std::string& from, const std::string& to, const std::string& lines) const {
        const std::size_t end = text.find('\n', text.find(to)) + 1;
        const std::string body =
            text.substr(0, text.find(from)) + lines + text.substr(end, text.find("checksum: ") - end);
        loyal::test::write_text(path, body + "checksum: " + digest_of("keyfile", view_of(body)).hex() + "\n");
    }

    const loyal::test::TemporaryDirectory directory;
    const std::filesystem::path path = directory / "alice.key";
    const Identity identity = Identity::from_seed(test::seed_of(7));
    std::string text;
};

TEST_F(ProtectedPrivateKeyFile, signs_only_with_the_right_passphrase) {
    EXPECT_EQ(text.find(to_base64(test::seed_of(7))), std::string::npos);
    EXPECT_EQ(read_stored_key(path).value().public_key, identity.public_key());
    EXPECT_EQ(load_client_key(path, typing("open sesame")).value()->sign(view_of("m")), identity.sign(view_of("m")));
    EXPECT_EQ(load_client_key(path, typing("open sesame ")).error().code, Errc::permission);
    EXPECT_THAT(load_client_key(path).error().message, testing::HasSubstr("LOYAL_PASSPHRASE_FILE"));
    EXPECT_EQ(read_key_file(path).error().code, Errc::invalid_argument);
}

TEST_F(ProtectedPrivateKeyFile, a_truncated_or_modified_key_file_is_reported_as_corrupt) {
    for (std::size_t at = 0; at < text.size(); ++at) {
        std::string changed = text;
        changed[at] = static_cast<char>(changed[at] ^ 1);
        for (const std::string& bad : {changed, text.substr(0, std::min(at, text.size() - 2))}) {
            loyal::test::write_text(path, bad);
            const auto key = read_stored_key(path);
            ASSERT_FALSE(key) << bad;
            EXPECT_EQ(key.error().code, Errc::corrupted);
        }
    }
}

TEST_F(ProtectedPrivateKeyFile, changes_of_whitespace_do_not_matter) {
    for (const std::string& variant : loyal::test::whitespace_variants(text)) {
        loyal::test::write_text(path, variant);
        EXPECT_TRUE(read_stored_key(path)) << variant;
    }
    const std::filesystem::path file = directory / "passphrase";
    std::filesystem::copy_file(path, file);  // For its permissions.
    ::setenv(passphrase_file_variable, file.c_str(), 1);
    for (const char* variant : {"open sesame", "\r\n\nopen sesame\r\n", "\xEF\xBB\xBF open sesame \t\n"}) {
        loyal::test::write_text(file, variant);
        EXPECT_TRUE(load_client_key(path)) << variant;
    }
    ::unsetenv(passphrase_file_variable);
}

TEST_F(ProtectedPrivateKeyFile, a_passphrase_read_from_a_file_keeps_its_leading_and_trailing_spaces) {
    loyal::test::write_text(path, " sesame \r\n");
    EXPECT_EQ(read_passphrase(path).value().text(), " sesame ");
}

TEST_F(ProtectedPrivateKeyFile, invalid_fields_are_rejected_despite_a_valid_checksum) {
    const std::vector<std::array<std::string, 3>> edits = {
        {"argon2id", "argon2id", "argon2id: 0 1\n"},
        {"argon2id", "argon2id", "argon2id: 17 1\n"},
        {"argon2id", "argon2id", "argon2id: 1 1025\n"},
        {"argon2id", "argon2id", "argon2id: 1 99999999999999999999\n"},
        {"argon2id", "argon2id", "argon2id: 1 -1\n"},
        {"argon2id", "argon2id", "argon2id: 1\n"},
        {"argon2id", "argon2id", "argon2id: \n"},
        {"salt: ", "salt: ", "salt: AAAA\n"},
        {"encrypted: ", "encrypted: ", "encrypted: " + std::string(68, 'A') + "\n"},
        {"encrypted: ", "encrypted: ", ""},
        {"kind", "kind", "kind: replica\n"},
        {"loyal-key", "loyal-key", "loyal-key 3\n"},
        {"loyal-key", "loyal-key", "loyal-key 1\n"},
        {"argon2id", "encrypted: ", "token: \n"},
        {"argon2id", "encrypted: ", "token: file:/key\n"},
        {"argon2id", "encrypted: ", "token: pkcs11:object=\x1b\n"},
        {"argon2id", "encrypted: ", "token: pkcs11:object=" + std::string(2048, 'a') + "\n"},
    };
    for (const auto& edit : edits) {
        forge(edit[0], edit[1], edit[2]);
        const auto key = read_stored_key(path);
        ASSERT_FALSE(key) << edit[2];
        EXPECT_EQ(key.error().code, Errc::corrupted) << edit[2];
    }
    forge("argon2id", "encrypted: ", "token: pkcs11:object=a\n");
    EXPECT_EQ(std::get<TokenReference>(read_stored_key(path).value().secret).uri, "pkcs11:object=a");
}

TEST_F(ProtectedPrivateKeyFile, decryption_fails_if_the_public_key_in_the_key_file_was_replaced) {
    const PublicKey other = Identity::from_seed(test::seed_of(8)).public_key();
    forge("public: ", "public: ", "public: " + to_base64(other.bytes) + "\n");
    EXPECT_EQ(load_client_key(path, typing("open sesame")).error().code, Errc::permission);
}

}  // namespace
}  // namespace loyal::crypto
