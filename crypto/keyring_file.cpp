#include "crypto/keyring_file.h"

#include <fcntl.h>
#include <linux/limits.h>
#include <sodium.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

#include "base/assert.h"
#include "base/files.h"
#include "base/files/output_file.h"
#include "base/text/numbers.h"
#include "crypto/identity_secret.h"
#include "crypto/key_text.h"
#include "crypto/sealed_box.h"

namespace loyal::crypto {

namespace {

constexpr std::string_view keyring_first_line = "loyal-keyring 1\n";
constexpr std::string_view sealed_keyring_first_line = "loyal-sealed-keyring 1";

std::string retired_key_lines(const Keyring& keyring) {
    std::string lines;
    for (const EncryptionKeyId& id : keyring.retired()) {
        lines += "retired: " + id.hex() + "\n";
    }
    return lines;
}

// The text of a keyring file, in locked memory.
class KeyringText {
 public:
    explicit KeyringText(const Keyring& keyring, std::string_view retired_lines = {}) {
        append(keyring_first_line);
        for (const Digest& cluster : keyring.clusters()) {
            append("cluster: " + cluster.hex() + "\n");
        }
        for (const Bytes& prefix : keyring.prefixes()) {
            append("prefix: " + to_base64(prefix) + "\n");
        }
        SecretBytes encoded(sodium_base64_encoded_len(Keyring::secret_bytes, sodium_base64_VARIANT_ORIGINAL));
        for (const Keyring::Key& key : keyring.keys()) {
            append("key: ");
            append(sodium_bin2base64(reinterpret_cast<char*>(encoded.data()), encoded.size(), key.secret->data(),
                                     key.secret->size(), sodium_base64_VARIANT_ORIGINAL));
            append("\n");
        }
        append(retired_lines);
        append("active: " + keyring.active().hex() + "\n");
        append("checksum: " + digest_of("keyring", view()).hex() + "\n");
    }

    [[nodiscard]] ByteView view() const { return {bytes_.data(), size_}; }

 private:
    void append(std::string_view text) {
        LOYAL_ASSERT(text.size() <= bytes_.size() - size_, "a keyring within its limits fits its file");
        std::ranges::copy(text, bytes_.data() + size_);
        size_ += text.size();
    }

    SecretBytes bytes_{keyring_file_bytes_max};
    std::size_t size_ = 0;
};

// Removes the next line from `rest` and returns its value, if that line has the given label.
std::optional<std::string_view> take_labeled_line(std::string_view& rest, std::string_view label) {
    const std::size_t end = rest.find('\n');
    if (!rest.starts_with(label) || end == std::string_view::npos) {
        return std::nullopt;
    }
    const std::string_view value = rest.substr(label.size(), end - label.size());
    rest.remove_prefix(end + 1);
    return value;
}

std::unexpected<Error> malformed_keyring(const std::string& why) {
    return fail(Errc::corrupted, why);
}

// Removes the leading "retired" lines from `rest`, and records their IDs. `keyring` still holds such a key
// after an interrupted update, or if the keyring file was replaced with an older copy.
Result<void> take_retired_lines(std::string_view& rest, Keyring& keyring) {
    while (const auto text = take_labeled_line(rest, "retired: ")) {
        EncryptionKeyId id;
        if (!parse_hex(*text, id.bytes)) {
            return malformed_keyring("the ID of a retired key is not 32 hexadecimal digits");
        }
        if (keyring.find(id) == nullptr) {
            TRY(keyring.add_retired(id));
        } else {
            keyring.distrust(id);
        }
    }
    return {};
}

// Returns the path of NAME.retired, which is next to the target if `keyring_path` is a symbolic link.
std::filesystem::path retired_file_of(const std::filesystem::path& keyring_path) {
    std::error_code error;
    const std::filesystem::path target = std::filesystem::canonical(keyring_path, error);
    return (error ? keyring_path : target).string() + ".retired";
}

Result<void> read_retired_file(const std::filesystem::path& keyring_path, Keyring& keyring) {
    initialize();
    const std::filesystem::path path = retired_file_of(keyring_path);
    if (std::error_code ignored; !std::filesystem::exists(path, ignored)) {
        return {};
    }
    Bytes buffer(keyring_file_bytes_max);
    const std::size_t size = TRY(read_file(path, buffer, Secrecy::open_to_all));
    const CanonicalKeyText canonical(text_of({buffer.data(), size}));
    std::string_view rest = canonical.text();
    if (!take_retired_lines(rest, keyring) || !rest.empty()) {
        return malformed_keyring(
            path.string() + " is corrupt; restore it from its backup, or delete it to forget which keys are retired");
    }
    return {};
}

// Returns a keyring without keys, whose retired IDs are the union of those in NAME.retired and those of `keyring`.
Result<Keyring> merged_retired_record(const std::filesystem::path& keyring_path, const Keyring& keyring) {
    Keyring record;
    TRY(read_retired_file(keyring_path, record));
    for (const EncryptionKeyId& id : keyring.retired()) {
        TRY(record.add_retired(id));
    }
    return record;
}

// Key IDs are public. All users may read the file, so that a service needs access only to the keyring file.
Result<void> write_retired_file(const std::filesystem::path& keyring_path, const Keyring& record) {
    if (record.retired().empty()) {
        return {};
    }
    const std::filesystem::path path = retired_file_of(keyring_path);
    const std::string lines = retired_key_lines(record);
    return replace_file(path, view_of(lines), 0644);
}

std::string fingerprint_of_keyring_text(const KeyringText& text) {
    return to_hex(digest_of("keyring-print", text.view()).view().first(16));
}

Result<std::string> seal_keyring_text(const KeyringText& text, const PublicKey& recipient) {
    const Bytes sealed = TRY(seal_box(text.view(), recipient));
    return std::string(sealed_keyring_first_line) + "\n" + to_base64(sealed) + "\n";
}

// Parses the lines between the first line and the checksum.
Result<Keyring> parse_keyring_fields(std::string_view rest) {
    Keyring keyring;
    while (const auto text = take_labeled_line(rest, "cluster: ")) {
        Digest cluster;
        if (!parse_hex(*text, cluster.bytes)) {
            return malformed_keyring("a cluster ID is not 64 hexadecimal digits");
        }
        TRY(keyring.adopt(cluster));
    }
    while (const auto text = take_labeled_line(rest, "prefix: ")) {
        const Bytes prefix = TRY(from_base64(*text));
        TRY(keyring.add_prefix(prefix));
    }
    while (const auto text = take_labeled_line(rest, "key: ")) {
        const auto secret = std::make_shared<SecretBytes>(Keyring::secret_bytes);
        if (decode_base64(*text, secret->span()) != Keyring::secret_bytes) {
            return malformed_keyring("a key is not 32 bytes of base64");
        }
        TRY(keyring.add_key(secret));
    }
    TRY(take_retired_lines(rest, keyring));
    EncryptionKeyId active;
    if (keyring.clusters().empty() || !parse_hex(take_labeled_line(rest, "active: ").value_or(""), active.bytes) ||
        !keyring.activate(active)) {
        return malformed_keyring("it has no cluster or no active key");
    }
    return keyring;
}

// Locks the directory that holds a keyring. The file itself cannot be locked, because an update replaces it.
Result<FileHandle> lock_keyring_directory(const std::filesystem::path& directory) {
    FileHandle handle(::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (!handle.valid() || ::flock(handle.get(), LOCK_EX) != 0) {
        return fail_errno("cannot lock", directory, errno);
    }
    return handle;
}

// Gives the private file `to` the owner, group, ACL and mode of `from`, because a service may read the keyring through
// any of them. If the group cannot be kept, the file stays private, so that another group does not gain access.
Result<void> copy_keyring_access(const std::filesystem::path& from, OutputFile& to) {
    constexpr const char* acl_name = "system.posix_acl_access";
    struct stat status{};
    if (::stat(from.c_str(), &status) != 0) {
        return fail_errno("cannot inspect", from, errno);
    }
    Bytes acl(XATTR_SIZE_MAX);
    const ssize_t acl_bytes = ::getxattr(from.c_str(), acl_name, acl.data(), acl.size());
    if (acl_bytes < 0 && errno != ENODATA && errno != ENOTSUP) {
        return fail_errno("cannot read the ACL of", from, errno);
    }
    if (::fchown(to.descriptor(), status.st_uid, status.st_gid) != 0 &&
        ::fchown(to.descriptor(), static_cast<uid_t>(-1), status.st_gid) != 0) {
        return {};
    }
    // With an ACL, the group bits of the mode are its mask. Copying only the mode would grant them to the file's group.
    if (acl_bytes <= 0) {
        (void)::fremovexattr(to.descriptor(), acl_name);  // The file may have inherited an ACL from its directory.
    } else if (::fsetxattr(to.descriptor(), acl_name, acl.data(), static_cast<std::size_t>(acl_bytes), 0) != 0) {
        return fail_errno("cannot set the ACL of", to.path(), errno);
    }
    return to.set_mode(status.st_mode & 0770U);
}

// Sets the permissions before the rename, so that a service can read the file at all times, even after a crash. The
// caller must hold the directory's lock.
Result<void> replace_keyring_file(const std::filesystem::path& path, const Keyring& keyring) {
    OutputFile output = TRY(OutputFile::replace(path, 0600));
    TRY(output.write(KeyringText(keyring).view()));
    TRY(copy_keyring_access(path, output));
    return output.commit();
}

}  // namespace

Result<Keyring> parse_keyring(std::string_view text) {
    initialize();
    const CanonicalKeyText canonical(text);
    text = canonical.text();
    if (text.starts_with(sealed_keyring_first_line)) {
        return malformed_keyring("it is a sealed keyring, which `loyal keyring accept` opens");
    }
    if (!text.starts_with(keyring_first_line)) {
        return malformed_keyring("its first line is not \"loyal-keyring 1\"");
    }
    Result<Keyring> keyring = parse_keyring_fields(text.substr(keyring_first_line.size()));
    if (!keyring) {
        return malformed_keyring(keyring.error().message);
    }
    // Encoding the keyring again verifies the checksum, and rejects repeated, reordered and additional lines.
    const KeyringText expected(*keyring, retired_key_lines(*keyring));
    if (expected.view().size() != text.size() || sodium_memcmp(expected.view().data(), text.data(), text.size()) != 0) {
        return malformed_keyring("its checksum does not match");
    }
    return keyring;
}

std::string keyring_fingerprint(const Keyring& keyring) {
    return fingerprint_of_keyring_text(KeyringText(keyring));
}

std::string keyring_fingerprint_with_retired(const Keyring& keyring) {
    return fingerprint_of_keyring_text(KeyringText(keyring, retired_key_lines(keyring)));
}

Result<Keyring> read_keyring_file(const std::filesystem::path& path) {
    SecretBytes buffer(keyring_file_bytes_max);
    const std::size_t size = TRY(read_file(path, buffer.span(), Secrecy::owner_only));
    Result<Keyring> keyring = parse_keyring(text_of({buffer.data(), size}));
    if (!keyring) {
        return malformed_keyring(path.string() + " is corrupt or is not a keyring: " + keyring.error().message +
                                 "; restore it from its backup, or have another holder share it again");
    }
    TRY(read_retired_file(path, *keyring));
    std::error_code ignored;
    keyring->set_file(std::filesystem::absolute(path, ignored));
    return keyring;
}

Result<std::vector<EncryptionKeyId>> read_retired_ids(const std::filesystem::path& path) {
    Keyring record;
    TRY(read_retired_file(path, record));
    return record.retired();
}

Result<void> write_keyring_file(const std::filesystem::path& path, const Keyring& keyring) {
    const Keyring record = TRY(merged_retired_record(path, keyring));
    for (const Keyring::Key& key : keyring.keys()) {
        if (record.is_retired(key.id)) {
            return fail(Errc::conflict, retired_file_of(path).string() + " lists key " + key.id.hex() +
                                            " as retired; use a current copy of the keyring");
        }
    }
    Result<void> written = write_new_file(path, KeyringText(keyring).view(), 0600);
    if (!written && written.error().code == Errc::conflict) {
        return fail(Errc::conflict, path.string() + " already exists; choose another file for a new keyring");
    }
    return written ? write_retired_file(path, record) : written;
}

Result<Keyring> update_keyring_file(const std::filesystem::path& path,
                                    const std::function<Result<void>(Keyring&)>& change) {
    std::error_code error;
    const std::filesystem::path target = std::filesystem::canonical(path, error);
    if (error) {
        return fail_errno("cannot open", path, error.value());
    }
    const FileHandle lock = TRY(lock_keyring_directory(target.parent_path()));
    Keyring keyring = TRY(read_keyring_file(path));
    TRY(change(keyring));
    const Keyring record = TRY(merged_retired_record(target, keyring));
    TRY(write_retired_file(target, record));  // First, so that a crash cannot remove a key without recording it.
    TRY(replace_keyring_file(target, keyring));
    return keyring;
}

Result<std::string> seal_keyring(const Keyring& keyring, const PublicKey& recipient) {
    return seal_keyring_text(KeyringText(keyring), recipient);
}

Result<std::string> seal_keyring_with_retired(const Keyring& keyring, const PublicKey& recipient) {
    return seal_keyring_text(KeyringText(keyring, retired_key_lines(keyring)), recipient);
}

Result<Keyring> open_sealed_keyring(std::string_view text, const Identity& recipient, std::string_view fingerprint) {
    const CanonicalKeyText canonical(text);
    text = canonical.text();
    if (!text.starts_with(sealed_keyring_first_line)) {
        return fail(Errc::invalid_argument, "this is not a sealed keyring; create one with `loyal keyring share`");
    }
    std::string encoded(text.substr(sealed_keyring_first_line.size()));
    // Mail and chat programs wrap lines and change their endings.
    std::erase_if(encoded, [](char each) { return each == '\n' || each == ' '; });
    Result<Bytes> plain = from_base64(encoded).and_then([&](const Bytes& box) { return open_box(box, recipient); });
    if (!plain) {
        return fail(Errc::unauthentic, "the keyring is corrupt, or was not sealed to the public key " +
                                           to_hex(recipient.public_key().bytes) +
                                           "; select the recipient's key, or have the keyring shared again");
    }
    Result<Keyring> keyring = parse_keyring(text_of(*plain));
    sodium_memzero(plain->data(), plain->size());
    // parse_keyring() accepts one text per keyring, so this hashes the sealed text, with any "retired" lines in it.
    if (!keyring || keyring_fingerprint_with_retired(*keyring) != fingerprint) {
        return fail(Errc::unauthentic,
                    "the sealed keyring does not have this fingerprint, so it may come from an impostor; confirm the "
                    "fingerprint and the file with the sender");
    }
    return keyring;
}

}  // namespace loyal::crypto
