#include "gateway/etcd/cache_policy.h"

#include <algorithm>

namespace loyal::gateway {

namespace {

constexpr std::size_t prefix_bytes_max = 256, fingerprints = 1U << 16U, directories_max = 1'024;
constexpr std::uint64_t pause_ticks_min = 10, pause_ticks_max = 1'280;

std::size_t common_bytes(std::string_view a, std::string_view b) {
    return static_cast<std::size_t>(std::ranges::mismatch(a, b).in1 - a.begin());
}

std::string_view directory_of(std::string_view prefix) {
    const std::size_t slash = prefix.rfind('/');
    return prefix.substr(0, slash == std::string_view::npos ? 0 : slash + 1);
}

}  // namespace

std::string_view prefix_of(const kvstore::Range& range) {
    std::string_view prefix = text_of(range.begin);
    if (range.end) {
        const std::size_t common = common_bytes(prefix, text_of(*range.end));
        const std::string_view longer = prefix.substr(0, common + 1);  // For example, "a/" for the end "a0".
        prefix = kvstore::end_of_prefix(view_of(longer)) == *range.end ? longer : prefix.substr(0, common);
    }
    return prefix.substr(0, prefix_bytes_max);
}

std::optional<std::string> CacheAdmission::note_read(const kvstore::Range& range, const kvstore::RangeResult& result,
                                                     std::int64_t cost) {
    if (result.items.empty()) {
        return std::nullopt;  // Caching saves nothing: the probe would cost as much as this read.
    }
    // A list counts as repeated while its oldest version remains, because the feed resends only what has changed.
    const auto oldest = std::ranges::min_element(result.items, {}, &kvstore::Item::revision);
    const std::uint64_t hash = std::hash<std::string_view>()(text_of(range.begin));
    const auto fingerprint = static_cast<std::uint32_t>((hash >> 32U) + oldest->revision.value);
    seen_.resize(fingerprints);
    if (std::exchange(seen_[hash % fingerprints], fingerprint) != fingerprint) {
        return std::nullopt;
    }
    const std::string_view prefix = prefix_of(range), directory = directory_of(prefix);
    if (const auto pause = pauses_.find(directory); pause != pauses_.end() && ticks_ < pause->second.until) {
        return std::nullopt;
    }
    auto found = candidates_.find(directory);
    if (found == candidates_.end()) {
        if (candidates_.size() == directories_max) {
            return std::nullopt;
        }
        found = candidates_.emplace(directory, Candidate{std::string(prefix)}).first;
    }
    Candidate& candidate = found->second;
    candidate.prefix.resize(common_bytes(candidate.prefix, prefix));
    candidate.savings += cost;
    if (candidate.savings < cache_cost::admission) {
        return std::nullopt;
    }
    return std::move(candidates_.extract(found).mapped().prefix);
}

void CacheAdmission::back_off(std::string_view prefix) {
    if (pauses_.size() == directories_max) {
        pauses_.erase(std::ranges::min_element(
            pauses_, [](const auto& a, const auto& b) { return a.second.until < b.second.until; }));
    }
    Pause& pause = pauses_[std::string(directory_of(prefix))];
    const bool is_recent = ticks_ < pause.until + pause_ticks_max;
    pause.ticks = std::clamp(is_recent ? 2 * pause.ticks : 0, pause_ticks_min, pause_ticks_max);
    pause.until = ticks_ + pause.ticks;
}

void CacheAdmission::tick() {
    ++ticks_;
    for (auto& [directory, candidate] : candidates_) {
        candidate.savings -= cache_cost::tick;
    }
    std::erase_if(candidates_, [](const auto& each) { return each.second.savings <= 0; });
}

}  // namespace loyal::gateway
