#include "cli/terminal/model_arguments.h"

#include <algorithm>
#include <chrono>

#include <fmt/format.h>
#include <toml++/toml.h>

#include "base/duration.h"
#include "base/limits.h"
#include "base/text/numbers.h"
#include "kvstore/operation/long_keys.h"

namespace loyal::cli {

namespace {

std::optional<consensus::Hlc> hlc_of(std::string_view text) {
    const std::size_t dot = text.find('.');
    if (dot == std::string_view::npos) {
        return std::nullopt;
    }
    const auto wall_ms = parse_number<std::uint64_t>(text.substr(0, dot));
    const auto counter = parse_number<std::uint16_t>(text.substr(dot + 1));
    constexpr std::uint64_t wall_ms_max = (std::uint64_t{1} << 48U) - 1;
    if (!wall_ms || !counter || *wall_ms > wall_ms_max) {
        return std::nullopt;
    }
    return consensus::Hlc(*wall_ms, *counter);
}

// Parses an RFC 3339 timestamp with the TOML parser, since TOML uses the same format.
std::optional<toml::date_time> date_time_of(const std::string& text) {
    const bool harmless =
        std::ranges::all_of(text, [](char c) { return std::string_view("0123456789-:.+TtZz ").contains(c); });
    if (!harmless || text.empty()) {
        return std::nullopt;
    }
    try {
        return toml::parse("time = " + text + "\n")["time"].value<toml::date_time>();
    } catch (const toml::parse_error&) {
        return std::nullopt;
    }
}

std::int64_t wall_ms_of(const toml::date_time& time) {
    using namespace std::chrono;
    const sys_days day(year(time.date.year) / month(time.date.month) / std::chrono::day(time.date.day));
    const auto within = hours(time.time.hour) + minutes(time.time.minute) + seconds(time.time.second) +
                        nanoseconds(time.time.nanosecond) - minutes(time.offset->minutes);
    return floor<milliseconds>(day.time_since_epoch() + within).count();
}

}  // namespace

Answer<std::uint64_t> ttl_argument(const std::string& text) {
    const bool number_alone = !text.empty() && std::ranges::all_of(text, [](char c) { return c >= '0' && c <= '9'; });
    const Result<std::uint64_t> ms = parse_duration_ms(number_alone ? text + "s" : text, UINT64_MAX);
    if (!ms) {
        return refuse_input(fmt::format("time to live: {}", ms.error().message));
    }
    if (*ms < limits::lease_ttl_ms_min || *ms > limits::lease_ttl_ms_max) {
        return refuse_input(fmt::format("time to live {} is out of range; it must be from 1s to 366d", text));
    }
    return *ms;
}

Answer<consensus::Hlc> time_argument(const std::string& text) {
    if (const auto hlc = hlc_of(text)) {
        return *hlc;
    }
    const auto time = date_time_of(text);
    if (!time) {
        return refuse_input(
            fmt::format("\"{}\" is not a valid time; use RFC 3339 (2026-03-01T12:00:00Z) or the format of the \"hlc\" "
                        "field in JSON output (1772366400000.0)",
                        text));
    }
    if (!time->offset) {
        return refuse_input(fmt::format("{} has no time zone; add Z for UTC, or an offset such as +01:00", text));
    }
    const std::int64_t ms = wall_ms_of(*time);
    if (ms < 0) {
        return refuse_input(
            fmt::format("{} is before 1970; the earliest supported time is 1970-01-01T00:00:00Z", text));
    }
    // `history` prints the counter as five digits after the milliseconds.
    const std::size_t point = text.find('.');
    const bool has_counter = point != std::string::npos && text.size() == point + 10 && text.back() == 'Z';
    const auto counter = has_counter ? parse_number<std::uint16_t>(text.substr(point + 4, 5)) : std::nullopt;
    return consensus::Hlc(static_cast<std::uint64_t>(ms), counter.value_or(UINT16_MAX));
}

Answer<std::uint64_t> number_argument(const std::string& text, std::string_view what) {
    const auto number = parse_number<std::uint64_t>(text);
    if (!number || *number == 0) {
        return refuse_input(fmt::format("{} must be a positive integer, not \"{}\"", what, text));
    }
    return *number;
}

Answer<std::optional<kvstore::Revision>> optional_revision(const std::string& text) {
    if (text.empty()) {
        return std::nullopt;
    }
    return kvstore::Revision(TRY(number_argument(text, "--rev: a revision")));
}

Answer<void> refuse_etcdctl_lease(const std::string& text) {
    constexpr std::size_t etcdctl_digits = 16;
    const auto id = parse_number<std::uint64_t>(text, 16);
    // `loyal` prints neither leading zeros nor letters.
    if (id && text.size() == etcdctl_digits && (text.starts_with('0') || !parse_number<std::uint64_t>(text))) {
        return refuse_input(fmt::format(
            "{} looks like a hexadecimal lease ID from etcdctl, but `loyal` takes decimal IDs; for that lease, use {}",
            text, *id));
    }
    return {};
}

Answer<kvstore::LeaseId> lease_argument(const std::string& text) {
    TRY(refuse_etcdctl_lease(text));
    return number_argument(text, "a lease ID").transform([](std::uint64_t id) { return kvstore::LeaseId(id); });
}

Answer<kvstore::Fence> fence_argument(const std::string& text) {
    const std::size_t equals = text.rfind('=');
    if (equals == std::string::npos || equals == 0) {
        return refuse_input(fmt::format(
            "--fence {}: expected NAME=TOKEN, where TOKEN is the fencing token printed by `loyal lock NAME`", text));
    }
    if (equals > limits::tree_key_bytes_max) {
        return refuse_input("--fence: " + kvstore::explain_oversized_key("lock name", equals));
    }
    const std::uint64_t token = TRY(number_argument(text.substr(equals + 1), "a fencing token"));
    return kvstore::Fence{bytes_of(text.substr(0, equals)), token};
}

Answer<std::optional<kvstore::Fence>> optional_fence(const std::string& text) {
    if (text.empty()) {
        return std::optional<kvstore::Fence>();
    }
    kvstore::Fence fence = TRY(fence_argument(text));
    return std::optional(std::move(fence));
}

}  // namespace loyal::cli
