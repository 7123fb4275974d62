#include "cli/formats/file_names.h"

#include <algorithm>
#include <array>
#include <filesystem>
#include <utility>

#include "cli/formats/header_row.h"

namespace loyal::cli {

namespace {

constexpr std::array<std::pair<const char*, FileFormat>, 6> format_extensions{{{".tsv", FileFormat::tsv},
                                                                               {".csv", FileFormat::csv},
                                                                               {".jsonl", FileFormat::jsonl},
                                                                               {".ndjson", FileFormat::jsonl},
                                                                               {".json", FileFormat::json},
                                                                               {".env", FileFormat::env}}};

constexpr std::array other_extensions{".yaml", ".yml",  ".toml", ".ini", ".properties", ".hcl",    ".xml",     ".html",
                                      ".htm",  ".md",   ".pdf",  ".xls", ".xlsx",       ".xlsm",   ".ods",     ".sql",
                                      ".db",   ".avro", ".gz",   ".tgz", ".zst",        ".sqlite", ".parquet", ".bz2",
                                      ".xz",   ".lz4",  ".zip",  ".7z",  ".tar"};

}  // namespace

std::optional<FileFormat> format_of_name(const std::string& path) {
    const std::string extension = std::filesystem::path(path).extension().string();
    for (const auto& [known, format] : format_extensions) {
        if (is_named(extension, known)) {
            return format;
        }
    }
    const std::string name = std::filesystem::path(path).filename().string();
    const bool is_env = is_named(name, ".env") || is_named(name.substr(0, 5), ".env.");
    return is_env ? std::optional(FileFormat::env) : std::nullopt;
}

std::optional<std::string> unsupported_extension(const std::string& path) {
    const std::string extension = std::filesystem::path(path).extension().string();
    const bool known =
        std::ranges::any_of(other_extensions, [&](const char* other) { return is_named(extension, other); });
    return known ? std::optional(extension) : std::nullopt;
}

}  // namespace loyal::cli
