#include "cli/members/key_passphrase.h"

#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>

#include "base/files.h"
#include "cli/terminal/passphrase_prompt.h"
#include "crypto/stored_key.h"

namespace loyal::cli {
namespace {

// Returns the key with its secret as an Identity.
Result<crypto::StoredKey> decrypted_client_key(const std::filesystem::path& path) {
    crypto::StoredKey key = TRY(crypto::read_stored_key(path));
    if (key.kind != "client") {
        return fail(Errc::invalid_argument, path.string() +
                                                " is a replica key, which cannot have a passphrase because a replica "
                                                "must restart unattended; use an encrypted disk instead");
    }
    key.secret = TRY(crypto::unlock_identity(key, path, prompt_for_passphrase));
    return key;
}

Result<void> rewrite_key_file(const std::filesystem::path& path, const crypto::StoredKey& key) {
    std::error_code error;
    const std::filesystem::path target = std::filesystem::canonical(path, error);
    struct stat before{};
    if (error || ::stat(target.c_str(), &before) != 0) {
        return fail_errno("cannot inspect", path, error ? error.value() : errno);
    }
    TRY(crypto::replace_stored_key(target, key));
    if (before.st_uid != ::geteuid() && ::lchown(target.c_str(), before.st_uid, before.st_gid) != 0) {
        return fail_errno("the key was rewritten, but now belongs to you: cannot restore the owner of", target, errno);
    }
    return {};
}

}  // namespace

Answer<void> protect_key_file(const std::filesystem::path& path, const std::string& passphrase_file) {
    crypto::StoredKey key = TRY(decrypted_client_key(path).transform_error(input_failure_of));
    const crypto::Passphrase passphrase =
        TRY(new_passphrase(passphrase_file, path.string()).transform_error(failure_of));
    key.secret =
        TRY(crypto::encrypt_seed(std::get<crypto::Identity>(key.secret), passphrase).transform_error(failure_of));
    return rewrite_key_file(path, key).transform_error(failure_of);
}

Answer<void> unprotect_key_file(const std::filesystem::path& path) {
    const crypto::StoredKey key = TRY(decrypted_client_key(path).transform_error(input_failure_of));
    return rewrite_key_file(path, key).transform_error(failure_of);
}

}  // namespace loyal::cli
