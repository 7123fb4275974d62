#include "cli/cluster/new_client_key.h"

#include <cerrno>
#include <system_error>
#include <utility>

#include <fmt/format.h>

#include "base/files.h"
#include "base/rename.h"
#include "crypto/identity.h"

namespace loyal::cli {

namespace {

// Limits the search for an unused file name, and the retries when another process is adding the same client.
constexpr int names_max = 10'000;

std::filesystem::path with_suffix(std::filesystem::path path, const std::string& suffix) {
    path += suffix;
    return path;
}

// Renames `path` to the first unused name of path.old-1, path.old-2, ... and returns that name. Returns an empty path
// if the file has disappeared.
Answer<std::filesystem::path> move_aside(const std::filesystem::path& path) {
    int error = EEXIST;
    for (int number = 1; error == EEXIST && number <= names_max; ++number) {
        std::filesystem::path aside = with_suffix(path, fmt::format(".old-{}", number));
        error = rename_to_new(path, aside);
        if (error == 0) {
            return aside;
        }
    }
    if (error == ENOENT) {
        return std::filesystem::path();
    }
    return std::unexpected(failure_of(fail_errno("cannot move aside", path, error).error()));
}

}  // namespace

NewClientKey::NewClientKey(std::filesystem::path path, std::filesystem::path waiting, const crypto::PublicKey& key)
    : path_(std::move(path)), waiting_(std::move(waiting)), key_(key) {}

Answer<NewClientKey> NewClientKey::make(const std::filesystem::path& path, const std::string& client) {
    const crypto::KeyFile made{"client", client, crypto::Identity::generate()};
    const crypto::PublicKey key = made.identity.public_key();
    std::filesystem::path waiting = with_suffix(path, ".new-" + to_hex(ByteView(key.bytes).first(4)));
    TRY(crypto::write_key_file(waiting, made).transform_error(input_failure_of));
    return NewClientKey(path, std::move(waiting), key);
}

Answer<std::filesystem::path> NewClientKey::put_in_place() const {
    std::filesystem::path aside;
    int error = rename_to_new(waiting_, path_);
    for (int attempt = 0; error == EEXIST && attempt < names_max; ++attempt) {
        aside = TRY(move_aside(path_));
        error = rename_to_new(waiting_, path_);
    }
    if (error != 0) {
        return std::unexpected(failure_of(fail_errno("cannot create", path_, error).error()));
    }
    TRY(sync_directory_of(path_).transform_error(failure_of));
    return aside;
}

void NewClientKey::discard() const {
    std::error_code ignored;
    std::filesystem::remove(waiting_, ignored);
}

}  // namespace loyal::cli
