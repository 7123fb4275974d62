// Searches files for bytes that must have been erased.
#pragma once

#include <filesystem>
#include <fstream>
#include <sstream>
#include <string>

namespace loyal::kvstore::test {

// Returns the names of the files under `directory` that contain `marker`, each followed by a space.
inline std::string files_with(const std::filesystem::path& directory, std::string_view marker) {
    std::string names;
    for (const auto& entry : std::filesystem::recursive_directory_iterator(directory)) {
        std::ostringstream content;
        if (entry.is_regular_file()) {
            content << std::ifstream(entry.path(), std::ios::binary).rdbuf();
        }
        names += content.str().find(marker) == std::string::npos ? "" : entry.path().filename().string() + " ";
    }
    return names;
}

// Returns `marker` repeated to fill `bytes`, so that a search finds any part of the value.
inline std::string filled_with(std::string_view marker, std::size_t bytes) {
    std::string value;
    while (value.size() < bytes) {
        value += marker;
    }
    return value.substr(0, bytes);
}

}  // namespace loyal::kvstore::test
