// Reads and writes key files, which have this format:
//
//   loyal-key 1
//   kind: replica
//   name: 0
//   public: <base64 of 32 bytes>
//   secret: <base64 of the 32-byte seed>
//   checksum: <hex of H("keyfile", all lines above)>
//
// A client key can instead start with "loyal-key 2", and have one of these in place of the line "secret":
//
//   argon2id: <passes> <memory in MiB>                token: <PKCS#11 URI>
//   salt: <base64 of 16 bytes>
//   encrypted: <base64 of 48 bytes>
//
// The checksum distinguishes a corrupt file from a wrong key. It does not protect against an attacker who can write to
// the file. Changes of whitespace do not matter (crypto/key_text.h).
#include <sodium.h>
#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>

#include "base/files.h"
#include "base/limits.h"
#include "base/text/numbers.h"
#include "base/text/split.h"
#include "crypto/digest.h"
#include "crypto/identity.h"
#include "crypto/identity_secret.h"
#include "crypto/key_text.h"
#include "crypto/stored_key.h"
#include "crypto/token_key.h"

namespace loyal::crypto {
namespace {

constexpr std::size_t key_file_bytes_max = 1024 + TokenReference::uri_bytes_max;
constexpr std::size_t seed_bytes = crypto_sign_SEEDBYTES;
constexpr std::size_t seed_base64_chars = 44;
constexpr std::string_view first_line = "loyal-key 1";
constexpr std::string_view protected_first_line = "loyal-key 2";
constexpr std::string_view checksum_tag = "keyfile";

bool is_valid_kind(std::string_view kind) noexcept {
    return kind == "replica" || kind == "client";
}

bool is_storable_uri(std::string_view uri) {
    return is_token_uri(uri) && uri.size() <= TokenReference::uri_bytes_max &&
           std::ranges::all_of(uri, [](char c) { return c > ' ' && c <= '~'; });
}

// A text buffer in locked memory, so that no copy of a secret is left on the heap.
class SecretText {
 public:
    SecretText() : bytes_(key_file_bytes_max) {}

    // Truncates text that does not fit. That never happens, because the caller limits the size of each field.
    void append(std::string_view text) noexcept {
        const std::size_t count = std::min(text.size(), bytes_.size() - size_);
        std::memcpy(bytes_.data() + size_, text.data(), count);
        size_ += count;
    }
    void append_line(std::string_view label, std::string_view value) noexcept {
        append(label);
        append(": ");
        append(value);
        append("\n");
    }
    [[nodiscard]] ByteView view() const noexcept { return {bytes_.data(), size_}; }

 private:
    SecretBytes bytes_;
    std::size_t size_ = 0;
};

void append_seed(SecretText& text, const Identity& identity) noexcept {
    SecretBytes encoded(seed_base64_chars + 1);
    sodium_bin2base64(reinterpret_cast<char*>(encoded.data()), encoded.size(), KeyFileAccess::seed_of(identity),
                      seed_bytes, sodium_base64_VARIANT_ORIGINAL);
    text.append_line("secret", {reinterpret_cast<const char*>(encoded.data()), seed_base64_chars});
}

Result<void> prepare_directory(const std::filesystem::path& directory) {
    struct stat status{};
    if (::stat(directory.c_str(), &status) != 0) {
        return errno == ENOENT ? make_directory(directory, 0700) : fail_errno("cannot inspect", directory, errno);
    }
    if (!S_ISDIR(status.st_mode)) {
        return fail(Errc::invalid_argument, directory.string() + " is not a directory");
    }
    // Any user with write access to the directory could replace the key. The group is trusted, as it is for reading:
    // Kubernetes (fsGroup) gives a pod access to its volume that way.
    if ((status.st_mode & S_IWOTH) != 0 && (status.st_mode & S_ISVTX) == 0) {
        return fail(Errc::permission, "all users may write to " + directory.string() +
                                          "; keep keys in a private directory: chmod 700 " + directory.string());
    }
    return {};
}

// Reads the lines of a key file in their fixed order.
class KeyFileParser {
 public:
    explicit KeyFileParser(std::string_view text) noexcept : rest_(text) {}

    // Skips the next line if it is `expected`.
    [[nodiscard]] bool take_line(std::string_view expected) noexcept {
        KeyFileParser ahead = *this;
        const bool matches = ahead.next_line() == expected;
        rest_ = matches ? ahead.rest_ : rest_;
        return matches;
    }
    [[nodiscard]] bool next_is(std::string_view label) const noexcept { return rest_.starts_with(label); }
    // Returns the value of the next line, or an empty string if that line has a different label.
    [[nodiscard]] std::string_view take_value(std::string_view label) noexcept {
        std::string_view line = next_line();
        if (!line.starts_with(label) || !line.substr(label.size()).starts_with(": ")) {
            return {};
        }
        return line.substr(label.size() + 2);
    }
    [[nodiscard]] bool at_end() const noexcept { return rest_.empty(); }
    [[nodiscard]] std::size_t left() const noexcept { return rest_.size(); }

 private:
    [[nodiscard]] std::string_view next_line() noexcept {
        const auto end = rest_.find('\n');
        if (end == std::string_view::npos) {
            rest_ = {};
            return {};
        }
        const auto line = rest_.substr(0, end);
        rest_.remove_prefix(end + 1);
        return line;
    }

    std::string_view rest_;
};

std::unexpected<Error> damaged(const std::filesystem::path& path, const std::string& why) {
    return fail(Errc::corrupted,
                path.string() + " is corrupt or is not a key file: " + why + "; restore it from its backup");
}

// The values of a key file's lines. Those that its form does not have are empty.
struct KeyFileFields {
    bool is_protected = false;
    std::string_view kind, name, public_key, secret, argon2id, salt, encrypted, token;
};

Result<KeyFileFields> split_key_file(const std::filesystem::path& path, std::string_view text) {
    KeyFileParser parser(text);
    KeyFileFields fields;
    fields.is_protected = parser.take_line(protected_first_line);
    if (!fields.is_protected && !parser.take_line(first_line)) {
        return damaged(path, "its first line is not \"" + std::string(first_line) + "\" or \"" +
                                 std::string(protected_first_line) + "\"");
    }
    fields.kind = parser.take_value("kind");
    fields.name = parser.take_value("name");
    fields.public_key = parser.take_value("public");
    if (!fields.is_protected) {
        fields.secret = parser.take_value("secret");
    } else if (parser.next_is("token")) {
        fields.token = parser.take_value("token");
    } else {
        fields.argon2id = parser.take_value("argon2id");
        fields.salt = parser.take_value("salt");
        fields.encrypted = parser.take_value("encrypted");
    }
    const auto body = text.substr(0, text.size() - parser.left());
    const auto checksum = parser.take_value("checksum");
    if (!parser.at_end() || checksum != digest_of(checksum_tag, view_of(body)).hex()) {
        return damaged(path, "its checksum does not match");
    }
    return fields;
}

std::string argon2_text(const Argon2Cost& cost) {
    return std::to_string(cost.passes) + " " + std::to_string(cost.memory_mib);
}

Result<EncryptedSeed> parse_encrypted_seed(const std::filesystem::path& path, const KeyFileFields& fields) {
    EncryptedSeed encrypted;
    if (const std::vector<std::string_view> numbers = split_list(fields.argon2id, ' '); numbers.size() == 2) {
        encrypted.cost.passes = parse_number<std::uint32_t>(numbers[0]).value_or(0);
        encrypted.cost.memory_mib = parse_number<std::uint32_t>(numbers[1]).value_or(0);
    }
    if (fields.argon2id != argon2_text(encrypted.cost) || !encrypted.cost.is_supported()) {
        return damaged(path, "its Argon2id parameters are malformed or out of range");
    }
    if (decode_base64(fields.salt, encrypted.salt) != encrypted.salt.size() ||
        decode_base64(fields.encrypted, encrypted.ciphertext) != encrypted.ciphertext.size()) {
        return damaged(path, "its salt or encrypted key is malformed");
    }
    return encrypted;
}

Result<StoredKey> parse_key_file(const std::filesystem::path& path, std::string_view text) {
    const KeyFileFields fields = TRY(split_key_file(path, text));
    if (!is_valid_kind(fields.kind)) {
        return damaged(path, "kind is neither replica nor client");
    }
    if (!is_valid_key_name(fields.name)) {
        return damaged(path, "its name is not a valid key name");
    }
    SecretBytes seed(seed_bytes);
    PublicKey public_key;
    if ((!fields.is_protected && decode_base64(fields.secret, seed.span()) != seed_bytes) ||
        decode_base64(fields.public_key, public_key.bytes) != sizeof public_key) {
        return damaged(path, "a key is not 32 bytes of base64");
    }
    const auto with = [&](auto secret) {
        return StoredKey{std::string(fields.kind), std::string(fields.name), public_key, std::move(secret)};
    };
    if (!fields.is_protected) {
        Identity identity = KeyFileAccess::from_seed(seed.data());
        if (identity.public_key() != public_key) {
            return damaged(path, "its public key does not belong to its secret");
        }
        return with(std::move(identity));
    }
    if (fields.kind != "client") {
        return damaged(path, "only a client key can have a passphrase or be in a token");
    }
    if (fields.token.empty()) {
        return parse_encrypted_seed(path, fields).transform(with);
    }
    if (!is_storable_uri(fields.token)) {
        return damaged(path, "its token is not a PKCS#11 URI");
    }
    return with(TokenReference{std::string(fields.token)});
}

Result<void> render_key_file(const StoredKey& key, SecretText& text) {
    const auto* identity = std::get_if<Identity>(&key.secret);
    if (!is_valid_kind(key.kind)) {
        return fail(Errc::invalid_argument, "invalid key kind \"" + key.kind + "\"; use replica or client");
    }
    if (identity == nullptr && key.kind != "client") {
        return fail(Errc::invalid_argument, "only a client key can have a passphrase or be in a token");
    }
    if (!is_valid_key_name(key.name)) {
        return fail(
            Errc::invalid_argument,
            "invalid key name \"" + key.name +
                "\"; use 1 to 64 letters, digits, dots, dashes and underscores, starting with a letter or digit");
    }
    text.append(identity != nullptr ? first_line : protected_first_line);
    text.append("\n");
    text.append_line("kind", key.kind);
    text.append_line("name", key.name);
    text.append_line("public", to_base64(key.public_key.bytes));
    if (identity != nullptr) {
        append_seed(text, *identity);
    } else if (const auto* encrypted = std::get_if<EncryptedSeed>(&key.secret)) {
        text.append_line("argon2id", argon2_text(encrypted->cost));
        text.append_line("salt", to_base64(encrypted->salt));
        text.append_line("encrypted", to_base64(encrypted->ciphertext));
    } else if (const std::string& uri = std::get<TokenReference>(key.secret).uri; is_storable_uri(uri)) {
        text.append_line("token", uri);
    } else {
        return fail(Errc::invalid_argument, "the PKCS#11 URI is malformed or longer than " +
                                                std::to_string(TokenReference::uri_bytes_max) + " bytes");
    }
    text.append_line("checksum", digest_of(checksum_tag, text.view()).hex());
    return {};
}

}  // namespace

bool is_valid_key_name(std::string_view name) noexcept {
    const auto is_alphanumeric = [](char c) {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
    };
    return !name.empty() && name.size() <= limits::client_name_bytes_max && is_alphanumeric(name.front()) &&
           std::ranges::all_of(name, [&](char c) { return is_alphanumeric(c) || c == '.' || c == '_' || c == '-'; });
}

Result<void> write_stored_key(const std::filesystem::path& path, const StoredKey& key) {
    SecretText text;
    TRY(render_key_file(key, text));
    const auto directory = path.parent_path();
    TRY(prepare_directory(directory.empty() ? "." : directory));
    auto written = write_new_file(path, text.view(), 0600);
    if (!written && written.error().code == Errc::conflict) {
        return fail(Errc::conflict, path.string() + " already exists; key files are never overwritten");
    }
    return written;
}

Result<void> replace_stored_key(const std::filesystem::path& path, const StoredKey& key) {
    SecretText text;
    TRY(render_key_file(key, text));
    return replace_file(path, text.view(), 0600);
}

Result<StoredKey> read_stored_key(const std::filesystem::path& path) {
    if (is_token_uri(path.native())) {  // The usual error would quote the URI, and with it a PIN.
        return fail(Errc::invalid_argument, "this operation needs a key file, not a PKCS#11 URI");
    }
    SecretBytes buffer(key_file_bytes_max);
    const auto size = TRY(read_file(path, buffer.span(), Secrecy::owner_only));
    return parse_key_file(path, CanonicalKeyText(text_of({buffer.data(), size})).text());
}

Result<void> write_key_file(const std::filesystem::path& path, const KeyFile& key) {
    return write_stored_key(path, {key.kind, key.name, key.identity.public_key(),
                                   KeyFileAccess::from_seed(KeyFileAccess::seed_of(key.identity))});
}

Result<KeyFile> read_key_file(const std::filesystem::path& path) {
    StoredKey key = TRY(read_stored_key(path));
    auto* identity = std::get_if<Identity>(&key.secret);
    if (identity == nullptr) {
        return fail(Errc::invalid_argument,
                    path.string() + " is a client key that has a passphrase or is in a token, and cannot be used here");
    }
    return KeyFile{std::move(key.kind), std::move(key.name), std::move(*identity)};
}

}  // namespace loyal::crypto
