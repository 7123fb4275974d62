// What is wrong with a file of settings: all of it, for `loyald --check`.
#pragma once

#include <cstdint>
#include <filesystem>
#include <string>
#include <vector>

#include "config/cluster.h"

namespace loyal::config {

struct Problem {
    std::uint32_t line = 0;  // 0: of the file as a whole
    std::string text;        // names the field and the remedy
};

struct ExaminedCluster {
    std::filesystem::path file;
    std::vector<Problem> problems;  // by line; none: load_cluster() takes it
    // With problems: as far as it can be read, with the id that the file states, and no rule holds for it.
    Cluster cluster;
    bool id_mismatch = false;  // every field is valid, but the stated cluster id is not the hash of those fields
};
// `path` is the file or its folder.
[[nodiscard]] ExaminedCluster examine_cluster(const std::filesystem::path& path);
[[nodiscard]] ExaminedCluster examine_cluster(std::string_view text, const std::filesystem::path& file);

}  // namespace loyal::config
