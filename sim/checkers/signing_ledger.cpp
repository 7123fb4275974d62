#include "sim/checkers/signing_ledger.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace loyal::sim {

using consensus::BlockRef;
using consensus::LockView;
using consensus::Vote;

namespace {

crypto::Digest content_of(const consensus::ViewChange& message) {
    return crypto::digest_of("sim-vc", consensus::view_change_content(message));
}
crypto::Digest content_of(const consensus::NewView& message) {
    return crypto::digest_of("sim-nv", consensus::new_view_content(message));
}
std::string text(const BlockRef& block) {
    return fmt::format("{}@{}", block.id.short_hex(), block.height.value);
}

}  // namespace

bool HeaderTree::comparable(const BlockRef& a, const BlockRef& b) const {
    const BlockRef& low = a.height <= b.height ? a : b;
    const BlockRef& high = a.height <= b.height ? b : a;
    crypto::Digest at = high.id;
    for (std::uint64_t height = high.height.value; height > low.height.value; --height) {
        const auto found = parents_.find(at);
        if (found == parents_.end() || found->second.height != height) {
            return true;  // The ancestry is unknown, so a fork cannot be proved.
        }
        at = found->second.parent;
    }
    return at == low.id;
}

void SigningLedger::durable(const std::vector<consensus::LogRecord>& records) {
    for (const consensus::LogRecord& record : records) {
        if (const auto* voting = std::get_if<consensus::VotingState>(&record)) {
            voting_ = *voting;
            lost_ = false;
        } else if (const auto* change = std::get_if<consensus::ViewChangeRecord>(&record)) {
            durable_view_changes_[change->message.new_view] = content_of(change->message);
        } else if (const auto* view = std::get_if<consensus::NewViewRecord>(&record)) {
            durable_new_views_[view->message.view] = content_of(view->message);
        }
    }
}

void SigningLedger::disk_lost() {
    disk_rolled_back({});
    lost_ = true;
}

void SigningLedger::disk_rolled_back(const std::vector<consensus::LogRecord>& records) {
    voting_.reset();
    durable_view_changes_.clear();
    durable_new_views_.clear();
    lost_ = false;
    durable(records);
}

namespace {

std::string not_durable(std::string_view record) {
    return fmt::format("{} is not durable yet, so after a crash it could forget the message and contradict it", record);
}

}  // namespace

Finding SigningLedger::recovered(const consensus::Recovered& recovered) {
    if (std::exchange(put_back_, false) || (disk_lies_ && recovered.voting.amnesiac)) {
        voting_ = recovered.fresh ? std::nullopt : std::optional(recovered.voting);
        lost_ = false;
        return {};
    }
    if (lost_) {
        const bool knows = recovered.voting.amnesiac || !recovered.votes_lost.empty();
        return knows ? Finding() : Finding("the replica lost its disk but started as a new replica (A1)");
    }
    if (!voting_) {
        // Evidence may be on disk before the first voting state is.
        const consensus::VotingState& read = recovered.voting;
        const bool at_genesis = read.promised.value == 0 && read.leading == -1 && read.lock.view.is_genesis() &&
                                read.prep.block.height.value == 0;
        const bool initial = recovered.fresh || at_genesis;
        return initial ? Finding() : Finding("a voting state was read back that was never written");
    }
    if (recovered.fresh) {
        return "the voting state was lost";
    }
    if (recovered.voting != *voting_) {
        return fmt::format(
            "the voting state read back (promised {}, prep {}) differs from the durable state (promised {}, prep {})",
            recovered.voting.promised.value, text(recovered.voting.prep.block), voting_->promised.value,
            text(voting_->prep.block));
    }
    return {};
}

Finding SigningLedger::sent(const consensus::PeerMessage& message) {
    Finding finding;
    if (voting_ ? voting_->amnesiac : lost_) {
        finding = by_amnesiac(message);
    } else if (const auto* propose = std::get_if<consensus::Propose>(&message)) {
        finding = on_propose(*propose);
    } else if (const auto* vote = std::get_if<Vote>(&message)) {
        finding = on_vote(*vote);
    } else if (const auto* change = std::get_if<consensus::ViewChange>(&message)) {
        finding = on_view_change(*change);
    } else if (const auto* view = std::get_if<consensus::NewView>(&message)) {
        finding = on_new_view(*view);
    }
    if (finding) {
        finding = fmt::format("replica {} sent a {}: {}", self_.value, consensus::name_of(message), *finding);
    }
    return finding;
}

// An amnesiac replica must not send new votes, proposals or view changes (A2). It may resend earlier ones.
Finding SigningLedger::by_amnesiac(const consensus::PeerMessage& message) const {
    bool is_new_statement = std::holds_alternative<consensus::PreVoteGrant>(message);
    if (const auto* vote = std::get_if<Vote>(&message)) {
        is_new_statement = last_vote_ != *vote;
    } else if (const auto* change = std::get_if<consensus::ViewChange>(&message)) {
        const auto recorded = view_changes_.find(change->new_view);
        is_new_statement = recorded == view_changes_.end() || recorded->second != content_of(*change);
    } else if (const auto* view = std::get_if<consensus::NewView>(&message); view && view->leader == self_) {
        const auto recorded = new_views_.find(view->view);
        is_new_statement = recorded == new_views_.end() || recorded->second != content_of(*view);
    } else if (const auto* propose = std::get_if<consensus::Propose>(&message)) {
        const consensus::Header& header = propose->block->header;
        const auto recorded = proposed_.find({header.view, header.height});
        const bool own = consensus::primary_of(header.view, membership_.replicas.size()) == self_;
        is_new_statement = own && (recorded == proposed_.end() || recorded->second != propose->block->id);
    }
    return is_new_statement ? Finding("it may have lost votes, which a new consensus message could contradict (A2)")
                            : Finding();
}

// A primary proposes one block per view and height (E1), and only after it has durably recorded that it leads the view.
Finding SigningLedger::on_propose(const consensus::Propose& message) {
    const consensus::Header& header = message.block->header;
    if (consensus::primary_of(header.view, membership_.replicas.size()) != self_) {
        return {};  // The replica is relaying another primary's proposal.
    }
    const auto [recorded, first] = proposed_.try_emplace({header.view, header.height}, message.block->id);
    if (recorded->second != message.block->id) {
        return fmt::format("E1: it proposed two blocks in view {} at height {}", header.view.value,
                           header.height.value);
    }
    if (first && (!voting_ || voting_->leading < static_cast<std::int64_t>(header.view.value))) {
        return not_durable(fmt::format("the record that it is leading view {}", header.view.value));
    }
    return {};
}

Finding SigningLedger::vote_is_durable(const Vote& vote) const {
    if (!voting_) {
        return not_durable("its vote");
    }
    if (voting_->entered < vote.view || voting_->promised < vote.view) {
        return not_durable(fmt::format("its entry into view {}", vote.view.value));
    }
    if (voting_->prep.view < vote.view ||
        (voting_->prep.view == vote.view && voting_->prep.block.height < vote.prep.height)) {
        return not_durable(fmt::format("its prepare vote for {}", text(vote.prep)));
    }
    const std::pair<std::int64_t, std::uint64_t> rank{LockView(vote.view).value, vote.com.height.value};
    if (vote.has_commit() && voting_->lock.rank() < rank) {
        return not_durable(fmt::format("its lock on {}", text(vote.com)));
    }
    return {};
}

Finding SigningLedger::on_vote(const Vote& vote) {
    if (last_vote_ && *last_vote_ == vote) {
        return {};
    }
    last_vote_ = vote;
    if (vote.voter != self_) {
        return "the vote names another replica as the voter";
    }
    return vote_is_durable(vote);
}

Finding SigningLedger::on_view_change(const consensus::ViewChange& message) {
    const crypto::Digest content = content_of(message);
    const auto [recorded, first] = view_changes_.try_emplace(message.new_view, content);
    if (recorded->second != content) {
        return fmt::format(
            "E7: it sent two different VIEW-CHANGE messages for view {}, which is evidence against it, and may let the "
            "view start from its older lock",
            message.new_view.value);
    }
    if (!first) {
        return {};
    }
    const auto stored = durable_view_changes_.find(message.new_view);
    if (stored == durable_view_changes_.end() || stored->second != content) {
        return not_durable(fmt::format("the message for view {}", message.new_view.value));
    }
    if (!voting_ || voting_->promised < message.new_view || voting_->lock.rank() < message.lock.rank()) {
        return not_durable(fmt::format("the promise of view {}", message.new_view.value));
    }
    return {};
}

Finding SigningLedger::on_new_view(const consensus::NewView& message) {
    if (message.leader != self_) {
        return {};  // The replica is relaying another primary's NEWVIEW.
    }
    const crypto::Digest content = content_of(message);
    const auto [recorded, first] = new_views_.try_emplace(message.view, content);
    if (recorded->second != content) {
        return fmt::format("E7: it sent two different NEWVIEW messages for view {}", message.view.value);
    }
    const auto stored = durable_new_views_.find(message.view);
    if (first && (stored == durable_new_views_.end() || stored->second != content)) {
        return not_durable(fmt::format("the message for view {}", message.view.value));
    }
    if (first && (!voting_ || voting_->leading < static_cast<std::int64_t>(message.view.value))) {
        return not_durable(fmt::format("the record that it is leading view {}", message.view.value));
    }
    return {};
}

}  // namespace loyal::sim
