// Reads a replica's local file, NAME.local.toml (docs/reference/local-file.md). It holds the per-host settings that do
// not belong in the shared cluster.toml. Every field is optional, and relative paths are resolved against the file's
// directory.
#pragma once

#include <optional>

#include "config/address_overrides.h"
#include "config/problem.h"

namespace loyal::config {

struct NamedFile {
    std::filesystem::path path;  // Empty if the setting is absent.
    std::uint32_t line = 0;  // Line number at which this path is set in the per-host settings file, for error messages.

    [[nodiscard]] bool is_given() const { return !path.empty(); }
};

struct LocalSettings {
    std::string log_level;  // Empty if the setting is absent.
    NamedFile log_file;
    NamedFile audit_file;
    std::vector<std::string> audit_prefixes;
    std::string http_listen;  // If empty, the address from cluster.toml applies.
    std::uint32_t http_listen_line = 0;
    NamedFile certificate_file, key_file, client_ca_file, token_file;
    std::optional<std::uint64_t> key_max_age_ms;
    AddressOverrides connect_to;
    std::size_t map_bytes = 0;         // 0 if the setting is absent.
    std::size_t verifier_threads = 0;  // 0 if the setting is absent.
};

struct ExaminedLocal {
    std::vector<Problem> problems;  // All validation errors, sorted by line.
    // The parsed settings. A field that failed validation is treated as if it were absent from the file.
    LocalSettings settings;
    bool is_toml = false;  // False if the file cannot be read or has a syntax error. `settings` is then empty.
};
[[nodiscard]] ExaminedLocal examine_local(std::string_view text, const std::filesystem::path& file);
[[nodiscard]] ExaminedLocal examine_local(const std::filesystem::path& file);

// Returns the path of a replica's per-host settings file. If the replica's key file is NAME.key, this is
// NAME.local.toml in the directory of cluster.toml.
[[nodiscard]] std::filesystem::path local_file_of(const Cluster& cluster, const std::filesystem::path& key);

}  // namespace loyal::config
