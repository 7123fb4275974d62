#include "kvstore/transfer/state_fetcher.h"

#include <algorithm>

#include "kvstore/transfer/tree_fetch.h"

namespace loyal::kvstore {

using consensus::ReplicaIndex;

namespace {

// The most time that passes for the transfer between two calls of tick().
constexpr std::uint64_t tick_ms_max = 100;
// The number of samples that a mean remembers.
constexpr double mean_weight_max = 4'096;

}  // namespace

Result<std::unique_ptr<StateFetcher>> StateFetcher::begin(const FetchOptions& options, const StateRoot& target,
                                                          const TransferStores& stores,
                                                          const CheckpointOptions& store_options,
                                                          const TreeBuilderLimits& limits) {
    if (options.formats.at(target.height) == StateFormat::linked_tables) {
        if (options.formats.tree_from) {
            TRY(TreeBuilder::check_has_no_tree(stores.destination));
        }
        return begin_linked_fetch(options, target, stores.destination, store_options, stores.old_checkpoints);
    }
    std::unique_ptr<TreeBuilder> builder;
    if (stores.is_in_place) {
        builder = TreeBuilder::begin_in_place(stores.destination, target, limits);
    } else {
        builder = TRY(TreeBuilder::begin(stores.destination, stores.old, target, limits));
    }
    return std::make_unique<TreeFetch>(options, target, std::move(builder));
}

StateFetcher::StateFetcher(const FetchOptions& options, const StateRoot& target)
    : options_(options), peers_(options.self, options.replicas, options.peers, options.is_linked), target_(target) {}

void StateFetcher::RunningMean::add(std::size_t sum, std::size_t count) {
    const double total = weight + static_cast<double>(count);
    value = (value * weight + static_cast<double>(sum)) / total;
    weight = std::min(total, mean_weight_max);
}

std::size_t StateFetcher::fitting_items(std::size_t bytes, double item_bytes, std::size_t count_max) {
    return std::clamp<std::size_t>(static_cast<std::size_t>(static_cast<double>(bytes) / item_bytes), 1, count_max);
}

void StateFetcher::want(const StateRoot& newer) {
    if (newer.height > (newer_ ? *newer_ : target_).height) {
        newer_ = newer;
    }
}

void StateFetcher::tick(std::uint64_t now_ms) {
    if (now_ms > ticked_ms_ + tick_ms_max) {
        peers_.stalled();
    }
    if (now_ms > ticked_ms_) {
        now_ms_ += std::min(now_ms - std::exchange(ticked_ms_, now_ms), tick_ms_max);
    }
}

void StateFetcher::on_arriving(ReplicaIndex from) {
    if (peers_.known(from)) {
        peers_.arriving(from, now_ms_);
    }
}

bool StateFetcher::stale() const {
    return !failed_ && !finished_ && !newer_ && has_unrequested() && peers_.nobody_has_it();
}

FetchProgress StateFetcher::progress() const {
    FetchProgress result = counts_;
    result.unsolicited = peers_.unsolicited_count();
    result.peers_dropped = peers_.dropped_count();
    return result;
}

// Under load, a newer checkpoint appears during every pass. Peers keep the blocks above a fetched checkpoint for a
// while, so the transfer ends as soon as another pass would not bring it closer to the newest one.
bool StateFetcher::prefers_newer() {
    if (!newer_ || newer_->height.minus(target_.height.value) >= behind_) {
        return false;
    }
    behind_ = newer_->height.minus(target_.height.value);
    return true;
}

bool StateFetcher::succeeds(Result<void> result) {
    if (!result) {
        failed_ = std::move(result.error());
    }
    return !failed_;
}

void StateFetcher::drop_peer(ReplicaIndex peer, const std::string& why) {
    peers_.drop(peer);
    dropped_.push_back({peer, why});
    // Not all peers can be Byzantine, so retry all of them rather than never recovering.
    peers_.forgive_if_all_are_dropped();
}

}  // namespace loyal::kvstore
