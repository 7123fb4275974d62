#include "replica/disk/key_erasure.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <string>
#include <string_view>

#include "base/files.h"
#include "crypto/identity.h"
#include "crypto/key_text.h"

namespace loyal::replica {
namespace {

namespace fs = std::filesystem;

// Overwrites an erased key, so that a later start can report the reason even if it needs the key to locate the data
// directory. Existing files contain this text, so it must not change.
constexpr std::string_view erased_note = "loyal-key erased: it is no member of its cluster any more\n";
constexpr std::size_t erased_bytes = 1024;
constexpr std::size_t examined_key_bytes = 4096;  // more than a key file has
constexpr std::string_view key_file_start = "loyal-key ";

// Checks the content of the opened file, because the path may lead to another file than when the key was read. Fails
// with Errc::conflict if it holds none of `keys`.
Result<FileHandle> open_to_erase(const fs::path& key, std::span<const crypto::PublicKey> keys) {
    FileHandle file(::open(key.c_str(), O_RDWR | O_NONBLOCK | O_NOCTTY | O_CLOEXEC));
    if (!file.valid()) {
        return fail_errno("cannot write to", key, errno);
    }
    std::array<std::uint8_t, examined_key_bytes> content{};
    const ssize_t size = ::pread(file.get(), content.data(), content.size(), 0);
    if (size < 0) {
        return fail_errno("cannot read", key, errno);
    }
    const crypto::CanonicalKeyText canonical(text_of(ByteView(content).first(static_cast<std::size_t>(size))));
    const std::string_view text = canonical.text();
    const bool is_expected = text.starts_with(key_file_start) && std::ranges::any_of(keys, [text](const auto& each) {
                                 return text.contains("\npublic: " + crypto::to_base64(each.bytes) + "\n");
                             });
    ::explicit_bzero(content.data(), content.size());
    if (!is_expected) {
        return fail(Errc::conflict, key.string() + " holds something other than the old key, and was not overwritten");
    }
    return file;
}

// Also works on a read-only file, which open_to_erase() cannot examine.
bool holds_another_key(const fs::path& key, std::span<const crypto::PublicKey> keys) {
    const auto there = crypto::read_key_file(key);
    return there && !std::ranges::contains(keys, there->identity.public_key());
}

// Writes in place, so that the secret's blocks are overwritten on file systems that allow it.
Result<void> overwrite_key(const Result<FileHandle>& file, const fs::path& key) {
    if (!file) {
        return std::unexpected(file.error());
    }
    std::string text(erased_note);
    text.resize(examined_key_bytes, '\n');
    if (const int error = write_all(file->get(), view_of(text)); error != 0) {
        return fail_errno("cannot write to", key, error);
    }
    TRY(sync_file(file->get(), key));
    // Release 0.3.0 recognizes only an erased key of this size.
    if (::ftruncate(file->get(), erased_bytes) != 0) {
        return fail_errno("cannot write to", key, errno);
    }
    return {};
}

Error not_erased(const fs::path& key, const Error& why) {
    return {why.code, "the key file " + key.string() + " could not be erased (" + why.message +
                          "); erase it manually, or delete the Secret or credential that provides it"};
}

}  // namespace

fs::path next_key_path(const fs::path& key) {
    return key.string() + ".next";
}

Result<void> erase_key(const fs::path& key, std::span<const crypto::PublicKey> old_keys) {
    if (is_erased_key(key)) {
        return {};
    }
    if (holds_another_key(key, old_keys)) {
        return fail(Errc::conflict, key.string() + " holds another key, and was kept; erase any copy of the old key");
    }
    return overwrite_key(open_to_erase(key, old_keys), key).transform_error([&](const Error& why) {
        return not_erased(key, why);
    });
}

bool is_erased_key(const fs::path& key) {
    std::array<std::uint8_t, examined_key_bytes> text{};
    return read_file(key, text, Secrecy::open_to_all) && text_of(text).starts_with(erased_note);
}

Result<void> replace_key_by_next(const fs::path& key, std::span<const crypto::PublicKey> old_keys) {
    const fs::path next = next_key_path(key);
    std::error_code ignored;
    if (holds_another_key(key, old_keys) || fs::equivalent(key, next, ignored)) {
        return fail(Errc::conflict, key.string() + " was replaced in the meantime, and was kept; make sure that it " +
                                        "holds the new key without a link to " + next.string() +
                                        ", remove that file, and erase any copy of the old key");
    }
    const fs::path target = fs::canonical(key, ignored);
    const bool is_link = fs::is_symlink(key, ignored);
    const Result<FileHandle> old = open_to_erase(key, old_keys);
    if (std::rename(next.c_str(), key.c_str()) != 0) {
        const Error why = fail_errno("cannot replace", key, errno).error();
        return fail(why.code, why.message + "; store the content of " + next.string() + " as " + key.string() +
                                  ", remove " + next.string() + ", and erase the old key");
    }
    TRY(sync_directory_of(key));
    const Result<void> erased = overwrite_key(old, key);
    if (!erased && is_link) {
        return std::unexpected(not_erased(target, erased.error()));
    }
    return erased.transform_error([](const Error& why) {
        return Error{why.code, "the old key was deleted, but its disk blocks were not overwritten: " + why.message};
    });
}

}  // namespace loyal::replica
