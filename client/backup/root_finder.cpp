#include "client/backup/root_finder.h"

#include <fmt/format.h>

#include <algorithm>
#include <thread>
#include <utility>

#include "client/backup/check_snapshot.h"
#include "client/backup/file_io.h"
#include "client/backup/mailbox.h"

namespace loyal::backup {
namespace {

using consensus::CheckpointProof;
using consensus::ReplicaId;
using consensus::ReplicaIndex;

constexpr std::uint64_t checkpoint_wait_ms = 3'000;
// How long a poll for a snapshot waits for the remaining replicas after a quorum has responded.
constexpr std::uint64_t straggler_wait_ms = 250;

// Tracks whether the replicas are making progress. One fast or Byzantine replica proves nothing about the others, so
// progress counts only when as many replicas have advanced as must agree on the root.
class Progress {
 public:
    Progress(std::size_t replicas, std::size_t needed) : last_(replicas), needed_(needed) {}

    // `height` is the replica's executed height, capped at the height of the snapshot.
    void note(ReplicaIndex replica, consensus::Height height, std::uint32_t looked_at) {
        const Place place{height, looked_at};
        if (place > std::exchange(last_.at(replica.value), place)) {
            moved_.insert(replica);
        }
        if (moved_.size() >= needed_) {
            moved_.clear();
            since_ms_ = monotonic_ms();
        }
    }
    [[nodiscard]] std::uint64_t none_for_ms() const { return monotonic_ms() - since_ms_; }

 private:
    using Place = std::pair<consensus::Height, std::uint32_t>;
    std::vector<Place> last_;
    std::size_t needed_;
    std::set<ReplicaIndex> moved_;
    std::uint64_t since_ms_ = monotonic_ms();
};

}  // namespace

bool RootFinder::follow_members() {
    auto later = source_.later_than(membership_.epoch());
    if (later) {
        membership_ = std::move(*later);
        reported_.clear();
    }
    return later.has_value();
}

template <class Send, class Take>
bool RootFinder::query_all(const Send& send_request, const Take& take, std::uint64_t rest_ms) {
    // Each poll has its own mailbox, so that a late response to an earlier one does not count.
    const auto poll = std::make_shared<Mailbox<std::pair<ReplicaIndex, Result<wire::CheckpointAnswer>>>>();
    denials_ = 0;
    for (std::uint16_t id = 0; id < replicas(); ++id) {
        send_request(id_of(ReplicaIndex(id)), [poll, id](const Result<wire::CheckpointAnswer>& answer) {
            poll->put({ReplicaIndex(id), answer});
        });
    }
    std::set<ReplicaIndex> answered;
    std::size_t succeeded = 0;
    std::uint64_t until_ms = monotonic_ms() + checkpoint_wait_ms;
    while (answered.size() < replicas() && monotonic_ms() < until_ms && !options_.stop.stop_requested()) {
        auto answers = poll->take_within(poll_pause);
        if (follow_members()) {
            return false;
        }
        for (auto& [from, answer] : answers) {
            if (!answered.insert(from).second) {
                continue;
            }
            if (!answer) {
                last_error_ = answer.error();
                denials_ += answer.error().code == Errc::permission ? 1U : 0U;
                continue;
            }
            if (++succeeded == membership_.quorum().q) {
                until_ms = std::min(until_ms, monotonic_ms() + rest_ms);
            }
            executed_max_ = std::max(executed_max_, answer->executed);
            if (take(from, *answer)) {
                return true;
            }
        }
    }
    return true;
}

// Returns the highest checkpoint whose certificate verifies.
Result<ProvenRoot> RootFinder::newest_checkpoint() {
    std::optional<CheckpointProof> best;
    const auto take = [&](ReplicaIndex from, const wire::CheckpointAnswer& answer) {
        if (!answer.proof) {
            return false;
        }
        if (auto checked = verifier().check_checkpoint(*answer.proof); !checked) {
            if (reported_.insert(from).second) {
                note_(fmt::format(
                    "replica {} sent a certificate that does not verify ({}); continuing without that replica",
                    id_of(from).value, checked.error().message));
            }
        } else if (!best || best->root().height < answer.proof->root().height) {
            best = answer.proof;
        }
        return false;
    };
    if (!query_all([this](ReplicaId id, Source::OnCheckpoint done) { source_.checkpoint(id, std::move(done)); }, take,
                   checkpoint_wait_ms)) {
        return newest_checkpoint();
    }
    if (!best) {
        return std::unexpected(why_no_checkpoint());
    }
    return ProvenRoot{best->root(), best->block.hlc, SectionKind::proof, consensus::encode_checkpoint_proof(*best),
                      membership_.epoch()};
}

// A replica can drop the older of its checkpoints shortly before its log has the certificate of the next one, and all
// replicas do so at about the same time. This polls again for a while if a checkpoint should already be stable.
Result<ProvenRoot> RootFinder::await_checkpoint() {
    const std::uint64_t until_ms = monotonic_ms() + checkpoint_wait_ms;
    const auto is_due = [this] {
        const std::uint64_t interval = membership_.checkpoint_interval;
        return denials_ == 0 && interval != 0 && executed_max_.value >= 2 * interval;
    };
    auto found = newest_checkpoint();
    while (!found && is_due() && monotonic_ms() < until_ms) {
        std::this_thread::sleep_for(poll_pause);
        found = newest_checkpoint();
    }
    return found;
}

bool RootFinder::is_signed_by(ReplicaIndex from, const kvstore::SnapshotProof& proof) {
    const bool right =
        proof.words.size() == 1 && proof.words.front().replica == from && check_snapshot(verifier(), proof, 1);
    const auto is_of_last_epoch = [&] {
        const consensus::Membership before = membership_.in(membership_.epoch().minus(1));
        return before.epoch() != membership_.epoch() && check_snapshot({before, signatures_}, proof, 1);
    };
    if (!right && !is_of_last_epoch() && reported_.insert(from).second) {
        note_(fmt::format("replica {} sent a signature that does not verify; continuing without that replica",
                          id_of(from).value));
    }
    return right;
}

// Waits until f+1 replicas sign the same root. They compute it in the background, from the changes since their last
// checkpoint.
Result<ProvenRoot> RootFinder::snapshot_from(consensus::Height height, std::uint64_t patience_ms) {
    Progress progress(replicas(), membership_.quorum().w);
    while (progress.none_for_ms() <= patience_ms) {
        TRY(check_not_canceled(options_.stop));
        std::vector<kvstore::SnapshotProof> candidates;  // Each distinct root, with its signatures.
        std::optional<kvstore::SnapshotProof> agreed;
        const auto take = [&](ReplicaIndex from, const wire::CheckpointAnswer& answer) {
            progress.note(from, std::min(answer.executed, height), answer.looked_at);
            if (!answer.snapshot || answer.snapshot->block.height < height || !is_signed_by(from, *answer.snapshot)) {
                return false;
            }
            const kvstore::SnapshotProof& one = *answer.snapshot;
            auto same = std::ranges::find_if(candidates, [&](const kvstore::SnapshotProof& each) {
                return each.root == one.root && each.block == one.block;
            });
            if (same == candidates.end()) {
                same = candidates.insert(same, kvstore::SnapshotProof{one.block, one.root, {}});
            }
            const auto place =
                std::ranges::find_if(same->words, [&](const auto& word) { return !(word.replica < from); });
            if (place == same->words.end() || place->replica != from) {
                same->words.insert(place, one.words.front());
            }
            if (same->words.size() >= membership_.quorum().w) {
                agreed = *same;
            }
            return agreed.has_value();
        };
        const auto send_request = [&](ReplicaId id, Source::OnCheckpoint done) {
            source_.snapshot(id, height, std::move(done));
        };
        if (!query_all(send_request, take, straggler_wait_ms)) {
            // The replicas that retained that snapshot may have been removed.
            return find();
        }
        if (agreed) {
            return ProvenRoot{agreed->state(), agreed->block.hlc, SectionKind::snapshot,
                              kvstore::encode_snapshot_proof(*agreed), membership_.epoch()};
        }
        if (denials_ >= membership_.quorum().w) {
            return std::unexpected(*last_error_);
        }
        std::this_thread::sleep_for(poll_pause);
    }
    return fail(Errc::unavailable,
                fmt::format("fewer than {} replicas agreed on the state after block {} within {} s{}",
                            membership_.quorum().w, height.value, patience_ms / 1000, last_error_text()));
}

Result<ProvenRoot> RootFinder::find() {
    if (options_.checkpoint) {
        return await_checkpoint();
    }
    if (membership_.checkpoint_interval == 0) {
        return std::unexpected(why_no_checkpoint());
    }
    const auto height = TRY(source_.keep_state());
    follow_members();
    is_current_ = height != consensus::Height(0);
    return is_current_ ? snapshot_from(height, options_.patience_ms) : await_checkpoint();
}

// Prefers a snapshot that another backup requested. If two backups each kept requesting a new snapshot, they would
// evict each other's forever.
Result<ProvenRoot> RootFinder::find_newer(consensus::Height height) {
    if (!is_current_) {
        return newest_checkpoint();
    }
    auto other = snapshot_from(height.next(), newer_root_wait_ms);
    return other ? std::move(other) : find();
}

Error RootFinder::why_no_checkpoint() const {
    const std::uint64_t interval = membership_.checkpoint_interval;
    if (denials_ > 0) {
        return *last_error_;
    }
    if (interval == 0) {
        return {Errc::not_found,
                "this cluster takes no checkpoints (checkpoint_interval = 0), so it has no verifiable state to back "
                "up; set checkpoint_interval to the same value in every machine's cluster.toml"};
    }
    if (last_error_ && executed_max_.value == 0) {
        return {Errc::unavailable, "cannot request a checkpoint from any replica: " + last_error_->message};
    }
    const std::uint64_t wanted = 2 * interval;
    if (executed_max_.value > wanted) {
        return {Errc::not_found,
                "no replica has a stable checkpoint at the moment; they may have evicted it to free disk space (see "
                "the alarms in `loyal status`). Run `loyal backup` without --checkpoint"};
    }
    const std::uint64_t missing = std::max<std::uint64_t>(wanted - executed_max_.value, 1);
    return {Errc::not_found,
            fmt::format("no checkpoint is stable yet: the first one becomes stable when block {} is committed, which "
                        "takes {} more blocks (any write creates one; checkpoint_interval in cluster.toml sets the "
                        "interval). Until then, run `loyal backup` without --checkpoint, or `loyal export`. If an "
                        "erasure took an earlier one, the alarms in `loyal status` show whether it was evicted",
                        wanted, missing)};
}

}  // namespace loyal::backup
