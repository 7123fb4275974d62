#include "cli/bench/workload.h"

#include <algorithm>
#include <cmath>

#include <fmt/format.h>

#include "base/text/numbers.h"

namespace loyal::cli {

Answer<Mix> parse_mix(const std::string& text) {
    if (text == "write") {
        return Mix{false, 0};
    }
    if (text == "read") {
        return Mix{false, 100};
    }
    if (text == "cas") {
        return Mix{true, 0};
    }
    const auto [reads, rest] = parse_leading_number<unsigned>(text);
    if (reads && *reads <= 100 && rest.starts_with('/') && parse_number<unsigned>(rest.substr(1)) == 100 - *reads) {
        return Mix{false, *reads};
    }
    return refuse_input(fmt::format(
        "invalid --mix {}: use write, read, cas, or READS/WRITES percentages that add up to 100, such as 95/5 or 50/50",
        text));
}

KeyChooser::KeyChooser(std::uint64_t keys, double theta) : keys_(keys) {
    if (theta <= 0.0) {
        return;
    }
    cumulative_.reserve(keys);
    double sum = 0.0;
    for (std::uint64_t rank = 0; rank < keys; ++rank) {
        sum += std::pow(static_cast<double>(rank + 1), -theta);
        cumulative_.push_back(sum);
    }
}

std::uint64_t KeyChooser::at(double position) const {
    if (cumulative_.empty()) {
        return std::min(static_cast<std::uint64_t>(position * static_cast<double>(keys_)), keys_ - 1);
    }
    const auto found = std::ranges::upper_bound(cumulative_, position * cumulative_.back());
    return std::min(static_cast<std::uint64_t>(found - cumulative_.begin()), keys_ - 1);
}

std::string key_text(const WorkloadShape& shape, std::uint64_t index) {
    const std::size_t width = shape.key_bytes > shape.prefix.size() ? shape.key_bytes - shape.prefix.size() : 1;
    return fmt::format("{}{:0>{}}", shape.prefix, index, width);
}

std::string value_text(const WorkloadShape& shape, std::uint64_t caller, std::uint64_t count) {
    std::string value = fmt::format("{:x}.{:x}.", caller, count);
    value.resize(shape.value_bytes, 'x');
    return value;
}

std::string padded_prefix(const WorkloadShape& shape) {
    const std::string last = key_text(shape, shape.keys - 1);
    return last.substr(0, last.size() - std::to_string(shape.keys - 1).size());
}

bool is_bench_record(const WorkloadShape& shape, std::string_view key, std::string_view value) {
    const std::string_view numbers = value.substr(0, value.find_last_not_of('x') + 1);
    const bool is_complete = std::ranges::count(numbers, '.') == 2 && numbers.ends_with('.');
    const bool is_cut_short = value.size() == shape.value_bytes && value.size() < unique_value_bytes_min;
    return key.find_first_not_of("0123456789", shape.prefix.size()) == std::string_view::npos &&
           numbers.find_first_not_of("0123456789abcdef.") == std::string_view::npos && (is_complete || is_cut_short);
}

}  // namespace loyal::cli
