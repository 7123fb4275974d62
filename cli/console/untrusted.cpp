#include "cli/console/untrusted.h"

#include <nlohmann/json.hpp>

#include "base/limits.h"

namespace loyal::cli {
namespace {

std::string shown_start(std::string_view text, std::size_t bytes_max, std::string (*show)(std::string_view)) {
    std::size_t end = 0;
    while (end < std::min(text.size(), bytes_max)) {
        end += std::max<std::size_t>(character_at(text.substr(end)).length, 1);
    }
    return terminal_safe(show(text.substr(0, end)), Lines::kept) + (end < text.size() ? "…" : "");
}

}  // namespace

std::optional<std::uint64_t> exact_count(std::optional<std::uint64_t> count) {
    constexpr std::uint64_t exact_max = std::uint64_t{1} << 53U;
    return count <= exact_max ? count : std::nullopt;
}

Json count_or_null(std::optional<std::uint64_t> count) {
    const auto exact = exact_count(count);
    return exact ? Json(*exact) : Json();
}

Json text_or_null(const std::optional<std::string>& text, std::size_t bytes_max) {
    return text ? Json(display_text(*text, bytes_max)) : Json();
}

std::string display_text(std::string_view text, std::size_t bytes_max) {
    return shown_start(text, bytes_max, [](std::string_view start) { return terminal_safe(start, Lines::escaped); });
}

Json display_lines(const std::vector<std::string>& lines, std::size_t bytes_max) {
    Json shown = Json::array();
    for (const std::string& line : lines) {
        shown.push_back(display_text(line, bytes_max));
    }
    return shown;
}

std::string display_key(ByteView key, std::size_t bytes_max) {
    return key.empty() ? "" : shown_start(text_of(key), bytes_max, shown_key);
}

std::string display_value(ByteView value, std::size_t bytes_max) {
    return shown_start(text_of(value), bytes_max, shown_block);
}

Json key_json(ByteView key) {
    return {{"hex", to_hex(key)}, {"text", display_key(key, limits::tree_key_bytes_max)}};
}

Json failure_json(const Failure& failure) {
    return {{"denied", failure.exit == Exit::not_allowed}, {"message", display_text(failure.message)}};
}

}  // namespace loyal::cli
