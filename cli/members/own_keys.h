// Keys that somebody makes for themselves, with the public description that the others get.
#pragma once

#include <filesystem>

#include "cli/terminal/failure.h"
#include "config/description.h"

namespace loyal::cli {

struct KeyFiles {
    std::filesystem::path key, description;
    std::filesystem::path admin_key;  // empty: none
};

// Of a client where there is no address. Replaces nothing, and leaves nothing behind when it fails.
[[nodiscard]] Answer<config::Description> make_keys(const std::string& name,
                                                    const std::optional<consensus::Address>& address,
                                                    const KeyFiles& files);

// Of the replica's key KEYFILE: KEYFILE.next, and the description beside it.
[[nodiscard]] KeyFiles next_key_files(const std::filesystem::path& key);
// A next key that is there already is described again: a change that names it may be under way.
[[nodiscard]] Answer<config::Description> make_next_key(const std::filesystem::path& key);

}  // namespace loyal::cli
