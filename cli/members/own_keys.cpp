#include "cli/members/own_keys.h"

#include <fcntl.h>
#include <sys/file.h>

#include <algorithm>
#include <cerrno>

#include <fmt/format.h>

#include "base/files.h"
#include "base/limits.h"
#include "base/rename.h"
#include "cli/terminal/passphrase_prompt.h"
#include "config/assemble.h"
#include "config/data_directory.h"
#include "crypto/identity.h"
#include "crypto/random.h"
#include "crypto/stored_key.h"
#include "crypto/token_key.h"

namespace loyal::cli {
namespace {

struct PlannedKey {
    std::filesystem::path path;
    crypto::StoredKey file;
    std::shared_ptr<const crypto::Signer> signer;
    bool is_written = false;
};

// The description has this name until all of its keys are written. After an interruption, it tells the next attempt
// which key files belong to the unfinished one.
std::filesystem::path unfinished_description(const KeyFiles& files) {
    return files.description.string() + ".unfinished";
}

bool has_protection(const crypto::StoredKey& key, const KeyProtection& protection) {
    return std::holds_alternative<crypto::EncryptedSeed>(key.secret) == protection.passphrase.has_value() &&
           std::holds_alternative<crypto::TokenReference>(key.secret) == !protection.token.empty();
}

Result<std::shared_ptr<const crypto::Signer>> signer_of(const crypto::StoredKey& key, const std::filesystem::path& path,
                                                        const KeyProtection& protection) {
    if (!protection.token.empty()) {
        return crypto::unlock_client_key(key, path, prompt_for_passphrase);
    }
    crypto::Identity identity =
        TRY(protection.passphrase ? crypto::decrypt_seed(std::get<crypto::EncryptedSeed>(key.secret), key.public_key,
                                                         *protection.passphrase)
                                  : crypto::unlock_identity(key, path, {}));
    return std::make_shared<const crypto::Identity>(std::move(identity));
}

// Takes over the key at `path` if it is `unfinished`, the key of an interrupted attempt. Otherwise generates a key.
Result<PlannedKey> plan_key(const std::filesystem::path& path, const std::string& kind, const std::string& name,
                            const std::optional<crypto::PublicKey>& unfinished, const KeyProtection& protection) {
    auto there = crypto::read_stored_key(path);
    if (there && there->kind == kind && there->name == name && there->public_key == unfinished &&
        has_protection(*there, protection)) {
        auto signer = TRY(signer_of(*there, path, protection));
        return PlannedKey{path, std::move(*there), std::move(signer), true};
    }
    if (there) {  // Fail now, because a key that is generated in a token stays there.
        return fail(Errc::conflict, path.string() + " already exists; key files are never overwritten");
    }
    if (!protection.token.empty()) {
        const crypto::TokenKey key = TRY(crypto::provide_token_key(protection.token, name, prompt_for_passphrase));
        return PlannedKey{path, {kind, name, key.signer->public_key(), crypto::TokenReference{key.uri}}, key.signer};
    }
    crypto::Identity identity = crypto::Identity::generate();
    const crypto::PublicKey public_key = identity.public_key();
    crypto::StoredKey file{kind, name, public_key, std::move(identity)};
    auto signer = TRY(signer_of(file, path, {}));
    if (protection.passphrase) {
        file.secret = TRY(crypto::encrypt_seed(std::get<crypto::Identity>(file.secret), *protection.passphrase));
    }
    return PlannedKey{path, std::move(file), std::move(signer)};
}

// Keeps a concurrent attempt from being taken for an interrupted one. Some network file systems cannot lock a
// directory; they go without this protection.
Result<FileHandle> lock_directory_of(const std::filesystem::path& file) {
    const std::filesystem::path directory = file.has_parent_path() ? file.parent_path() : ".";
    if (const Result<void> made = make_directory(directory, 0700); !made && made.error().code != Errc::conflict) {
        return std::unexpected(made.error());
    }
    FileHandle lock(::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    while (::flock(lock.get(), LOCK_EX) != 0 && errno == EINTR) {
    }
    return lock;
}

Result<void> write_key_files(const std::vector<PlannedKey>& keys, const std::string& description,
                             const KeyFiles& files) {
    const std::filesystem::path unfinished = unfinished_description(files);
    std::vector<std::filesystem::path> written;
    const auto write = [&]() -> Result<void> {
        config::remove_temporary_files_of(unfinished);
        TRY(replace_file(unfinished, view_of(description), 0644));
        for (const PlannedKey& key : keys) {
            if (!key.is_written) {
                config::remove_temporary_files_of(key.path);
                TRY(crypto::write_stored_key(key.path, key.file));
                written.push_back(key.path);
            }
        }
        if (const int error = rename_to_new(unfinished, files.description); error != 0) {
            return fail_errno("cannot create", files.description, error);
        }
        written.insert(written.begin(), files.description);
        return sync_directory_of(files.description);
    };
    Result<void> all = write();
    if (!all) {
        if (std::ranges::none_of(keys, &PlannedKey::is_written)) {
            written.push_back(unfinished);
        }
        std::error_code ignored;
        for (const std::filesystem::path& path : written) {
            std::filesystem::remove(path, ignored);
        }
    }
    return all;
}

}  // namespace

Answer<config::Description> make_keys(const std::string& name, const std::optional<consensus::Address>& address,
                                      const KeyFiles& files, const KeyProtection& protection) {
    if (!crypto::is_valid_key_name(name)) {
        return refuse_input(
            fmt::format("\"{}\" is not a valid name; use 1 to {} letters, digits, dots, dashes and underscores, "
                        "starting with a letter or digit",
                        name, limits::client_name_bytes_max));
    }
    const std::string admin_name = config::admin_name_of(name);
    if (!files.admin_key.empty() && !crypto::is_valid_key_name(admin_name)) {
        return refuse_input(
            fmt::format("the admin key's name, {}, is longer than the limit of {} characters; choose a shorter name",
                        admin_name, limits::client_name_bytes_max));
    }
    const FileHandle lock = TRY(lock_directory_of(files.description).transform_error(input_failure_of));
    const auto interrupted = config::load_description(unfinished_description(files));
    const KeyProtection unprotected;
    PlannedKey own =
        TRY(plan_key(files.key, address ? "replica" : "client", name,
                     interrupted ? std::optional(interrupted->key) : std::nullopt, address ? unprotected : protection)
                .transform_error(input_failure_of));
    config::Description description{name, own.file.public_key, address, std::nullopt};
    crypto::fill_random(description.nonce);
    std::vector<PlannedKey> keys;
    keys.push_back(std::move(own));
    if (!files.admin_key.empty()) {
        PlannedKey admin = TRY(plan_key(files.admin_key, "client", admin_name,
                                        interrupted ? interrupted->admin_key : std::nullopt, protection)
                                   .transform_error(input_failure_of));
        description.admin_key = admin.file.public_key;
        keys.push_back(std::move(admin));
    }
    const std::array<const crypto::Signer*, 2> signers{keys.front().signer.get(), keys.back().signer.get()};
    const std::string text = TRY(config::sign_description(description, signers).transform_error(failure_of));
    TRY(write_key_files(keys, text, files).transform_error(input_failure_of));
    return description;
}

KeyFiles next_key_files(const std::filesystem::path& key) {
    std::filesystem::path stem = key;
    if (stem.extension() == ".key") {
        stem.replace_extension();
    }
    return {key.string() + ".next", stem.string() + ".toml", {}};
}

Answer<config::Description> make_next_key(const std::filesystem::path& key) {
    const crypto::KeyFile now = TRY(crypto::read_key_file(key).transform_error(input_failure_of));
    if (now.kind != "replica") {
        return refuse_input(
            fmt::format("{} is a client key, and only replica keys can be rotated this way; generate a new client key "
                        "with `loyal key new NAME --client`, then register it with `loyal auth add-client`, or with "
                        "`loyal members set approvers=...` for an approver",
                        key.string()));
    }
    const KeyFiles files = next_key_files(key);
    config::Description description{now.name, {}, std::nullopt, std::nullopt, {}, now.identity.public_key()};
    // Keep the address in the description, because `loyald --join` reads it from that file on every start.
    const auto before = config::load_description(files.description);
    if (before && (before->key == description.previous_key || before->previous_key == description.previous_key)) {
        description.address = before->address;
    } else if (before ? !before->previous_key : before.error().code != Errc::not_found) {
        return refuse(Exit::usage, "conflict",
                      fmt::format("{} already exists and does not describe this key; move it elsewhere and try again",
                                  files.description.string()));
    }
    Result<crypto::KeyFile> found = crypto::read_key_file(files.key);
    if (!found && found.error().code == Errc::not_found) {
        found = crypto::KeyFile{now.kind, now.name, crypto::Identity::generate()};
        TRY(crypto::write_key_file(files.key, *found).transform_error(input_failure_of));
    }
    const crypto::KeyFile next = TRY(std::move(found).transform_error(input_failure_of));
    description.key = next.identity.public_key();
    crypto::fill_random(description.nonce);
    const std::array<const crypto::Signer*, 2> signers{&next.identity, &now.identity};
    const std::string text = TRY(config::sign_description(description, signers).transform_error(failure_of));
    TRY(replace_file(files.description, view_of(text), 0644).transform_error(input_failure_of));
    return description;
}

}  // namespace loyal::cli
