#include "replica/activity/observation_log.h"

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>

namespace loyal::replica {
namespace {

constexpr std::uint64_t observed_heights = 256;  // Above and below the executed height.
constexpr std::size_t contested_heights_max = 256, block_candidates_max = 8, observed_results_max = 512;
constexpr std::size_t reaction_reason_bytes_max = 200;

}  // namespace

// ---- Blocks

ObservationLog::Slot* ObservationLog::slot_of(const consensus::BlockRef& block) {
    const consensus::Height lowest = node_.executed_height().minus(observed_heights);
    while (!recent_.empty() && recent_.begin()->first < lowest) {
        if (auto oldest = recent_.extract(recent_.begin()); oldest.mapped().contested) {
            older_contested_.insert(std::move(oldest));
        }
        if (older_contested_.size() > contested_heights_max) {
            older_contested_.erase(older_contested_.begin());
        }
    }
    if (block.height < lowest || block.height > node_.executed_height().plus(observed_heights)) {
        return nullptr;
    }
    const auto [entry, is_new] = recent_.try_emplace(block.height);
    Slot& slot = entry->second;
    if (is_new) {
        slot.first_seen = block.id;
    }
    slot.contested = slot.contested || slot.first_seen != block.id;
    return &slot;
}

ObservationLog::Candidate* ObservationLog::candidate_of(const consensus::BlockRef& block, consensus::View view) {
    Slot* slot = slot_of(block);
    if (slot == nullptr) {
        return nullptr;
    }
    std::vector<Candidate>& all = slot->candidates;
    if (const auto known = std::ranges::find(all, block.id, &Candidate::id); known != all.end()) {
        return &*known;
    }
    if (all.size() == block_candidates_max) {
        all.erase(std::ranges::min_element(all, {}, &Candidate::voted));  // The oldest, preferably without a vote.
    }
    all.push_back({block.id, {}, view});
    return &all.back();
}

void ObservationLog::learn(const consensus::Block& block) {
    if (Candidate* candidate = candidate_of(block.ref(), block.header.view)) {
        candidate->parent = block.header.parent;
    }
}

// A vote also covers the earlier blocks of its view.
void ObservationLog::voted(consensus::BlockRef block, consensus::View view) {
    while (block.height.value > 0 && block.id != crypto::Digest()) {
        Candidate* candidate = candidate_of(block, view);
        if (candidate == nullptr || candidate->view != view || std::exchange(candidate->voted, true)) {
            return;
        }
        block = {block.height.minus(1), candidate->parent};
    }
}

void ObservationLog::committed(const consensus::Block& block) {
    if (Slot* slot = slot_of(block.ref()); slot != nullptr && slot->committed != block.id) {
        slot->committed = block.id;
        slot->committed_ms = now_ms_();
    }
}

// ---- Messages

void ObservationLog::sent(const consensus::PeerMessage& message) {
    if (const auto* propose = std::get_if<consensus::Propose>(&message)) {
        learn(*propose->block);
        if (node_.state().membership.fault_model == consensus::FaultModel::crash) {
            voted(propose->block->ref(), propose->block->header.view);  // There the proposal is the primary's vote.
        }
    } else if (const auto* vote = std::get_if<consensus::Vote>(&message);
               vote != nullptr && vote->voter == node_.state().self) {
        voted(vote->prep, vote->view);
    } else if (const auto* complaint = std::get_if<consensus::PreVote>(&message)) {
        complained_ = complaint->new_view > view_;
    }
}

void ObservationLog::received(consensus::ReplicaIndex from, const consensus::PeerMessage& message) {
    follow_node();
    const auto* change = std::get_if<consensus::ViewChange>(&message);
    const auto* complaint = std::get_if<consensus::PreVote>(&message);
    if ((change != nullptr && change->new_view > view_) || (complaint != nullptr && complaint->new_view > view_)) {
        view_requesters_.insert(from);
    } else if (const auto* propose = std::get_if<consensus::Propose>(&message)) {
        learn(*propose->block);
    } else if (const auto* vote = std::get_if<consensus::Vote>(&message)) {
        slot_of(vote->prep);
    } else if (const auto* fetched = std::get_if<consensus::Blocks>(&message)) {
        for (const consensus::BlockPtr& block : fetched->blocks) {
            learn(*block);
        }
    }
}

void ObservationLog::answered(ClientResult result) {
    results_.emplace_back(std::move(result), now_ms_());
    if (results_.size() > observed_results_max) {
        results_.pop_front();
    }
}

// ---- Reactions

void ObservationLog::reacted(Reaction reaction, consensus::ReplicaIndex peer, std::string_view reason) {
    if (peer.value >= node_.state().quorum.n) {
        return;
    }
    Reactions& all = reactions_[{peer, reaction}];
    const std::uint64_t now = now_ms_();
    // The first proof of a burst shows the offense, and the others often follow from it.
    constexpr std::uint64_t burst_ms = 1'000;
    if (reaction != Reaction::evidence || now > all.last_ms + burst_ms) {
        all.reason = reason.substr(0, reaction_reason_bytes_max);
    }
    all.last_ms = now;
    if (all.count++ == 0) {
        all.first_ms = all.last_ms;
    }
}

void ObservationLog::follow_node() {
    const consensus::CoreState core = node_.core_state();
    const bool diverged = !core.state_lost.empty() && core.state_loss == consensus::StateLoss::diverged;
    if (!std::exchange(diverged_, diverged) && diverged) {
        reacted(Reaction::diverged, node_.state().self, core.state_lost);
    }
    if (core.entered == view_) {
        return;
    }
    const consensus::Status status = node_.status();
    times_replaced_.resize(status.suspicion.size());
    for (consensus::ReplicaIndex peer; peer.value < times_replaced_.size(); peer = peer.next()) {
        const std::uint64_t times = status.suspicion[peer.value].deposed;
        if (std::exchange(times_replaced_[peer.value], times) < times) {
            const bool timed_out = complained_ && !status.last_time_out.empty();
            reacted(Reaction::replaced, peer,
                    "entered view " + std::to_string(core.entered.value) +
                        (timed_out ? " after the timeout \"" + status.last_time_out + '"' : ""));
        }
    }
    view_ = core.entered;
    view_requesters_.clear();
    complained_ = false;
}

// ---- The report

nlohmann::ordered_json ObservationLog::json() {
    using Document = nlohmann::ordered_json;
    follow_node();
    const consensus::Membership& membership = node_.state().membership;
    const auto id_of = [&](consensus::ReplicaIndex peer) -> std::uint16_t { return membership.id_of(peer); };
    Document heights = Document::array(), results = Document::array(), reactions = Document::array();
    for (const auto* slots : {&older_contested_, &recent_}) {
        for (const auto& [height, slot] : *slots) {
            Document votes = Document::array();
            for (const Candidate& each : slot.candidates) {
                if (each.voted) {
                    votes.push_back(short_id(each.id));
                }
            }
            heights.push_back({{"height", height.value},
                               {"voted", std::move(votes)},
                               {"committed", slot.committed ? short_id(*slot.committed) : ""},
                               {"at_ms", slot.committed_ms}});
        }
    }
    for (const auto& [result, at_ms] : results_) {
        results.push_back({{"request", result.request},
                           {"at_ms", at_ms},
                           {"digest", short_id(result.digest)},
                           {"says", result.excerpt}});
    }
    const auto add = [&](consensus::ReplicaIndex peer, const char* kind, const Reactions& all) {
        reactions.push_back({{"peer", id_of(peer)},
                             {"kind", kind},
                             {"count", all.count},
                             {"first_ms", all.first_ms},
                             {"last_ms", all.last_ms},
                             {"reason", all.reason}});
    };
    for (const auto& [key, all] : reactions_) {
        constexpr std::array names{"rejected", "banned", "evidence", "replaced", "diverged"};
        add(key.first, names.at(static_cast<std::size_t>(key.second)), all);
    }
    const std::uint64_t now = now_ms_();
    const consensus::CoreState core = node_.core_state();
    const ClockView clocks = node_.clock_view();
    for (consensus::ReplicaIndex peer; peer.value < clocks.peers.size(); peer = peer.next()) {
        if (const auto& clock = clocks.peers[peer.value];
            clock && clock->is_apart && clocks.verdict == ClockVerdict::inside) {
            const std::uint64_t at_ms = now - std::min(now, clock->age_ms);
            add(peer, "clock", {1, at_ms, at_ms, "offset " + std::to_string(clock->offset_us / 1'000) + " ms"});
        }
        if (view_requesters_.contains(peer) && !core.in_view_change) {
            add(peer, "stayed", {1, now, now, "still in view " + std::to_string(view_.value)});
        }
    }
    return {{"now_ms", now},
            {"primary", id_of(core.primary)},
            {"pending_writes", core.pending_envelopes},
            {"halted", core.halt_reason},
            {"heights", std::move(heights)},
            {"results", std::move(results)},
            {"reactions", std::move(reactions)}};
}

}  // namespace loyal::replica
