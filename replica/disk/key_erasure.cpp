#include "replica/disk/key_erasure.h"

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdio>
#include <string>
#include <string_view>

#include "base/files.h"

namespace loyal::replica {
namespace {

namespace fs = std::filesystem;

// Overwrites an erased key, so that a later start can report the reason even if it needs the key to locate the data
// directory. Existing files contain this text, so it must not change.
constexpr std::string_view erased_note = "loyal-key erased: it is no member of its cluster any more\n";
constexpr std::size_t erased_bytes = 1024;  // more than a key file has
constexpr std::string_view key_file_start = "loyal-key ";

// Checks the content, because a symbolic link may have been redirected since the key was read.
Result<FileHandle> open_to_erase(const fs::path& key) {
    FileHandle file(::open(key.c_str(), O_RDWR | O_NONBLOCK | O_NOCTTY | O_CLOEXEC));
    if (!file.valid()) {
        return fail_errno("cannot write to", key, errno);
    }
    std::array<std::uint8_t, key_file_start.size()> start{};
    if (::pread(file.get(), start.data(), start.size(), 0) < 0 || text_of(start) != key_file_start) {
        return fail(Errc::conflict, key.string() + " is not a key file");
    }
    return file;
}

// Writes in place, so that the secret's blocks are overwritten on file systems that allow it.
Result<void> overwrite_key(const Result<FileHandle>& file, const fs::path& key) {
    if (!file) {
        return tl::unexpected(file.error());
    }
    std::string text(erased_note);
    text.resize(erased_bytes, '\n');
    if (const int error = write_all(file->get(), view_of(text)); error != 0) {
        return fail_errno("cannot write to", key, error);
    }
    return sync_file(file->get(), key);
}

Error not_erased(const fs::path& key, const Error& why) {
    return {why.code, "the key file " + key.string() + " could not be erased (" + why.message +
                          "); erase it manually, or delete the Secret or credential that provides it"};
}

}  // namespace

fs::path next_key_path(const fs::path& key) {
    return key.string() + ".next";
}

Result<void> erase_key(const fs::path& key) {
    return overwrite_key(open_to_erase(key), key).map_error([&](const Error& why) { return not_erased(key, why); });
}

bool is_erased_key(const fs::path& key) {
    std::array<std::uint8_t, erased_bytes> text{};
    return read_file(key, text, Secrecy::open_to_all) && text_of(text).starts_with(erased_note);
}

Result<void> replace_key_by_next(const fs::path& key) {
    const fs::path next = next_key_path(key);
    std::error_code ignored;
    const fs::path target = fs::canonical(key, ignored);
    const bool is_link = fs::is_symlink(key, ignored);
    const Result<FileHandle> old = open_to_erase(key);
    if (std::rename(next.c_str(), key.c_str()) != 0) {
        const Error why = fail_errno("cannot replace", key, errno).value();
        return fail(why.code, why.message + "; store the content of " + next.string() + " as " + key.string() +
                                  ", remove " + next.string() + ", and erase the old key");
    }
    TRY(sync_folder_of(key));
    const Result<void> erased = overwrite_key(old, key);
    if (!erased && is_link) {
        return tl::unexpected(not_erased(target, erased.error()));
    }
    return erased.map_error([](const Error& why) {
        return Error{why.code, "the old key was deleted, but its disk blocks were not overwritten: " + why.message};
    });
}

}  // namespace loyal::replica
