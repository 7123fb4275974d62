// A replica's local file with what it names read in, and everything that is wrong with them: the same for a start, for
// SIGHUP and for --check. Changes nothing.
#pragma once

#include "config/local.h"
#include "replica/disk/data_folder.h"
#include "replica/links/http_access.h"

namespace loyal::replica {

// As the command line says it, which comes before the file.
struct LocalOptions {
    std::filesystem::path file;  // empty: config::local_file_of, which may be missing
    std::string log_level;
    std::filesystem::path log_file;
};

struct LocalSetup {
    std::filesystem::path file;
    bool file_is_there = false;
    config::LocalSettings settings;
    std::shared_ptr<const HttpAccess> http;
    std::vector<StartError> errors;  // with any, the rest is of no use
    std::vector<std::string> warnings;
};

[[nodiscard]] LocalSetup read_local_setup(const LocalOptions& options, const std::filesystem::path& default_file);

// What the replica binds for HTTP; `chosen` is [http] listen.
[[nodiscard]] std::string http_host_of(const config::ReplicaEntry& own, const std::string& chosen);
// Adds what is wrong with serving HTTP there.
void judge_http(LocalSetup& setup, const config::ReplicaEntry& own, const std::string& chosen);

// Seconds since 1970: when the key's file was written, and [key] max_age. Nothing without one of them.
[[nodiscard]] std::optional<std::int64_t> key_expiry(const config::LocalSettings& settings,
                                                     const std::filesystem::path& key);
// Adds a warning if that is near.
void judge_key(LocalSetup& setup, const std::filesystem::path& key);

// "FILE: line 3: TEXT".
[[nodiscard]] std::string problem_text(const std::filesystem::path& file, const config::Problem& problem);

}  // namespace loyal::replica
