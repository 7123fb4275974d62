#include "replica/node/commit_samples.h"

namespace loyal::replica {
namespace {

constexpr std::size_t commit_samples_per_height = 3;
constexpr std::size_t commit_samples_recent = 16;  // Kept for peers whose messages are still in flight.
constexpr std::size_t commit_sample_bytes_max = 24U << 10U;

}  // namespace

void CommitSamples::persisting(const consensus::Persist& persist) {
    for (const consensus::LogRecord& record : persist.records) {
        const auto* commit = std::get_if<consensus::CommitRecord>(&record);
        if (commit != nullptr && commit->certificate) {
            certificates_.try_emplace(commit->certificate->target.height, *commit->certificate);
        }
    }
    if (certificates_.size() > 2 * commit_samples_recent + commit_samples_per_height * peer_heights_.size()) {
        const std::set<consensus::Height> kept = sampled_heights(commit_samples_recent);
        std::erase_if(certificates_, [&kept](const auto& entry) { return !kept.contains(entry.first); });
    }
}

std::set<consensus::Height> CommitSamples::sampled_heights(std::size_t newest) const {
    std::set<consensus::Height> heights;
    const auto add_before = [&](auto end, std::size_t count) {
        for (; count > 0 && end != certificates_.begin(); --count) {
            heights.insert((--end)->first);
        }
    };
    add_before(certificates_.end(), newest);
    for (const auto& [peer, height] : peer_heights_) {
        const auto above = certificates_.upper_bound(height);
        add_before(above == certificates_.end() ? above : std::next(above), commit_samples_per_height);
    }
    return heights;
}

std::vector<Bytes> CommitSamples::encoded() const {
    const std::set<consensus::Height> heights = sampled_heights(commit_samples_per_height);
    std::vector<Bytes> samples;
    std::size_t bytes = 0;
    for (auto height = heights.rbegin(); height != heights.rend() && bytes < commit_sample_bytes_max; ++height) {
        bytes += samples.emplace_back(consensus::encode_certificate(certificates_.at(*height))).size();
    }
    return samples;
}

}  // namespace loyal::replica
