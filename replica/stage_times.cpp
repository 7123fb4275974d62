#include "replica/stage_times.h"

#include <algorithm>
#include <functional>

namespace loyal::replica {

std::string_view name_of(Stage stage) noexcept {
    switch (stage) {
        case Stage::received: return "received";
        case Stage::checked: return "checked";
        case Stage::ordered: return "ordered";
        case Stage::synced: return "synced";
        case Stage::executed: return "executed";
        case Stage::answered: break;
    }
    return "answered";
}

void StageTimes::checked(const crypto::Digest& envelope, Time arrived, Time begun) {
    const Time now = Clock::now();
    add(Stage::received, begun - arrived);
    add(Stage::checked, now - begun);
    const std::size_t hash = std::hash<crypto::Digest>()(envelope);
    checked_[hash % checked_.size()] = {hash, now};
}

void StageTimes::ordered(const consensus::Block& block) {
    const Time now = Clock::now();
    for (const consensus::Envelope& envelope : block.envelopes) {
        const std::size_t hash = std::hash<crypto::Digest>()(envelope.digest);
        Checked& place = checked_[hash % checked_.size()];
        if (place.envelope == hash && place.at != Time()) {
            add(Stage::ordered, now - place.at);
            place = {};
        }
    }
    const std::uint64_t height = block.header.height.value;
    if (!at_executor_.empty() && at_executor_.back().first >= height) {
        at_executor_.clear();  // The state was lost, and these blocks are being executed again.
    }
    at_executor_.emplace_back(height, now);
}

// Records the durations of all entries up to `number`, including any that were abandoned, and removes them.
void StageTimes::finish(Begun& begun, std::uint64_t number, Stage stage, Time now) {
    const auto end = std::ranges::find_if(begun, [&](const auto& one) { return one.first > number; });
    for (auto one = begun.begin(); one != end; ++one) {
        add(stage, now - one->second);
    }
    begun.erase(begun.begin(), end);
}

void StageTimes::persisting(consensus::PersistId id) {
    if (!at_log_.empty() && at_log_.back().first >= id.value) {
        at_log_.clear();  // The core restarted after a state transfer, and its IDs start over.
    }
    at_log_.emplace_back(id.value, Clock::now());
}

void StageTimes::persisted(consensus::PersistId id) {
    finish(at_log_, id.value, Stage::synced, Clock::now());
}

void StageTimes::executed(consensus::Height height) {
    const Time now = Clock::now();
    finish(at_executor_, height.value, Stage::executed, now);
    executed_.push_back(now);
}

void StageTimes::answered() {
    if (executed_.empty()) {
        return;
    }
    const Time now = Clock::now();
    for (const Time at : executed_) {
        add(Stage::answered, now - at);
    }
    executed_.clear();
}

}  // namespace loyal::replica
