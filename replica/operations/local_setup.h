// Loads and validates a replica's per-host settings file (NAME.local.toml) and the files that it refers to. Startup,
// SIGHUP and --check all use these functions, which change nothing on disk.
#pragma once

#include "config/local.h"
#include "replica/disk/data_directory.h"
#include "replica/links/http_access.h"

namespace loyal::replica {

// Per-host settings from the command line. They take precedence over the file.
struct LocalOptions {
    // Path of the per-host settings file, from --local. If it is empty, the default NAME.local.toml is used, which need
    // not exist.
    std::filesystem::path file;
    std::string log_level;
    std::filesystem::path log_file;
};

struct LocalSetup {
    std::filesystem::path file;
    bool file_is_there = false, file_is_toml = false;
    config::LocalSettings settings;
    std::shared_ptr<const HttpAccess> http;
    // Problems that prevent using these settings. If there are any, the other fields are not valid.
    std::vector<StartError> errors;
    std::vector<std::string> warnings;
};

// `future_directory` is a directory that will have been created, with its parents, before the settings are used.
[[nodiscard]] LocalSetup read_local_setup(const LocalOptions& options, const std::filesystem::path& default_file,
                                          const std::filesystem::path& future_directory = {});

// Returns the setup that stays in effect after `refused` had errors. It is `kept`, except that a port which requires a
// login takes its token and client CAs from their current files, so that no other error keeps a revoked one valid.
[[nodiscard]] LocalSetup with_current_credentials(LocalSetup kept, const LocalSetup& refused);

// Returns the address that the HTTP port binds. `chosen` is the `listen` value in the [http] table of the per-host
// settings file, or empty if that is not set.
[[nodiscard]] std::string http_host_of(const config::ReplicaEntry& own, const std::string& chosen);
// Adds an error to `setup` if HTTP would listen on a non-loopback address without both TLS and authentication.
void check_http_security(LocalSetup& setup, const config::ReplicaEntry& own, const std::string& chosen);

// Returns the Unix time in seconds at which the replica's key is due for rotation. That is the key file's modification
// time plus the `max_age` setting of the per-host settings file. Returns nullopt if the setting or the key file is
// missing.
[[nodiscard]] std::optional<std::int64_t> key_expiry(const config::LocalSettings& settings,
                                                     const std::filesystem::path& key);
// Adds a warning to `setup` if the replica's key is due for rotation soon, or overdue.
void check_key_expiry(LocalSetup& setup, const std::filesystem::path& key);

// Formats a problem in a configuration file, for example "FILE: line 3: TEXT".
[[nodiscard]] std::string problem_text(const std::filesystem::path& file, const config::Problem& problem);

}  // namespace loyal::replica
