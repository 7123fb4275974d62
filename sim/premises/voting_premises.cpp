#include "sim/premises/voting_premises.h"

#include <algorithm>
#include <array>

#include "base/overloaded.h"
#include "sim/premises/base_choice.h"
#include "sim/premises/recovery_premises.h"

namespace loyal::sim::premises {

using consensus::Certificate;
using consensus::Lock;
using consensus::LockView;
using consensus::ViewChange;
using consensus::Vote;

namespace {

bool has_signed(const ReplicaInEpoch& replica, const Vote& vote) {
    return replica.in(vote.view).votes.contains({vote.prep, vote.com});
}

bool has_signed(const ReplicaInEpoch& replica, const ViewChange& report) {
    return std::ranges::any_of(replica.in(report.new_view).reports, [&](const ViewChange& own) {
        return own.lock == report.lock && own.last_prep == report.last_prep;
    });
}

}  // namespace

// ---- Observations

void VotingPremises::durable(std::size_t host, const std::vector<consensus::LogRecord>& records) {
    const bool is_correct = !history_.is_faulty(host);
    logged_.clear();
    // Commit records are at the end of a write, although the other records can depend on them.
    for (const consensus::LogRecord& record : records) {
        if (const auto* logged = std::get_if<consensus::BlockRecord>(&record)) {
            history_.headers.try_emplace(logged->block->id, logged->block->header);
            logged_.push_back(logged->block->ref());
        } else if (const auto* commit = std::get_if<consensus::CommitRecord>(&record); commit && is_correct) {
            if (commit->certificate) {
                const View view = commit->certificate->view;
                check_commit_certificate({history_.on_breach, "commit certificate", host, view, commit->block.height},
                                         commit->block, *commit->certificate);
            }
            learn(host, commit->block);
        }
    }
    if (!is_correct) {
        return;
    }
    for (const consensus::LogRecord& record : records) {
        std::visit(Overloaded{
                       [&](const consensus::BlockRecord& each) { propose(host, *each.block); },
                       [&](const consensus::LockRecord& each) { prepare_certificate(host, each.certificate); },
                       [&](const consensus::NewViewRecord& each) { enter(host, each.message); },
                       [&](const consensus::ViewChangeRecord& each) { report(host, each.message); },
                       [&](const consensus::VotingState& each) { voting_state(host, each); },
                       [](const auto&) {},
                   },
                   record);
    }
    logged_.clear();
}

void VotingPremises::sent(std::size_t host, const consensus::PeerMessage& message) {
    if (const auto* proposal = std::get_if<consensus::Propose>(&message)) {
        history_.headers.try_emplace(proposal->block->id, proposal->block->header);
    }
    if (history_.is_faulty(host)) {
        return;
    }
    std::visit(Overloaded{
                   [&](const Vote& each) { vote(host, each); },
                   [&](const ViewChange& each) { report(host, each); },
                   [&](const consensus::Propose& each) {
                       const consensus::Header& header = each.block->header;
                       check_signing(history_, {history_.on_breach, "PROPOSE", host, header.view, header.height});
                       propose(host, *each.block);
                       announce(host, header.view, each.committed);
                   },
                   [&](const consensus::Blocks& each) {
                       for (const consensus::BlockPtr& block : each.blocks) {
                           propose(host, *block);
                       }
                   },
                   [&](const consensus::Heartbeat& each) {
                       if (each.promised == each.entered) {
                           announce(host, each.entered, each.committed);
                       }
                   },
                   [](const auto&) {},
               },
               message);
}

bool VotingPremises::leads(std::size_t host, View view) {
    const std::vector<std::size_t>& members = history_.epoch_of(view).members;
    return members[consensus::primary_of(view, members.size()).value] == host;
}

// ---- Prepare heads

void VotingPremises::voting_state(std::size_t host, const consensus::VotingState& state) {
    const auto& [view, block] = state.prep;
    const Event event{history_.on_breach, "prepare head", host, view, block.height};
    const bool has_origin = trace_head(host, view, block);
    event.require("V5-head-origin", has_origin || !history_.byzantine);
    event.require("crash-head-origin", has_origin || history_.byzantine);

    // A replica that sends its votes to nobody counts them as soon as this state is durable.
    const EpochHistory& epoch = history_.epoch_of(view);
    const bool keeps_votes = history_.byzantine ? epoch.quorum.n == 1 : leads(host, view);
    if (keeps_votes && view == state.promised && !state.amnesiac && block != epoch.genesis) {
        const BlockRef lock = state.lock.view.is(view) ? state.lock.block : BlockRef();
        vote(host, {view, block, history_.byzantine ? lock : block, {}, {}});
    }
}

bool VotingPremises::trace_head(std::size_t host, View view, const BlockRef& block) {
    ReplicaInView& own = history_.replica(host, view).views[view];
    const BlockRef& genesis = history_.epoch_of(view).genesis;
    if (own.heads.contains(block) || (consensus::opens_epoch(view) && block == genesis)) {
        return true;
    }
    const auto follows_commit = [&] {
        return block.height > genesis.height && history_.has_learned(host, block) &&
               history_.headers.at(block.id).view == view;
    };
    const bool has_origin =
        history_.byzantine
            ? own.bases.contains(block) || follows_commit() || trace_proposal(host, view, block)
            : history_.chains[view].bases.contains(block) || history_.chains[view].proposals.contains(block);
    if (has_origin) {
        own.heads.insert(block);
    }
    return has_origin;
}

// A log write holds only the last prepare head of its batch, but every block that the batch accepted.
bool VotingPremises::trace_proposal(std::size_t host, View view, const BlockRef& block) {
    if (!std::ranges::contains(logged_, block)) {
        return false;
    }
    const Event event{history_.on_breach, "accepted proposal", host, view, block.height};
    const Headers& headers = history_.headers;
    const consensus::Header& header = headers.at(block.id);
    const BlockRef parent{block.height.minus(1), header.parent};
    event.require("N3-view", header.view == view);
    event.require("N3-parent", trace_head(host, view, parent));
    event.require("N3-version", has_fast_version(headers, block) || !has_fast_version(headers, parent));
    check_height(event, header);
    event.require("S4-own-root", header.checkpoint.value == 0 ||
                                     (header.checkpoint < header.height &&
                                      header.checkpoint <= history_.learned[host] && has_true_root(header)));
    return true;
}

// ---- Votes and reports. The proof needs N3-one-chain, V2-reports-head and V2-last-vote only in the Byzantine model,
// but they hold in both.

void VotingPremises::vote(std::size_t host, const Vote& message) {
    const View view = message.view;
    ReplicaInEpoch& replica = history_.replica(host, view);
    ReplicaInView& own = replica.views[view];
    if (!own.votes.emplace(message.prep, message.com).second) {
        return;
    }
    const Event event{history_.on_breach, "VOTE", host, view, message.prep.height};
    check_signing(history_, event);
    event.require("N4-vote-for-head", own.heads.contains(message.prep));
    event.require("N3-one-chain", own.votes.size() == 1 || extends(history_.headers, message.prep, own.prep));
    event.require("V2-promise", view >= replica.promised);
    own.prep = std::max(own.prep, message.prep);
    replica.voted_in = std::max(replica.voted_in.value_or(view), view);
    history_.epoch_of(view).voted_views.insert(view);
    if (message.has_commit()) {
        event.require("N5-lock-accepted", extends(history_.headers, message.prep, message.com));
        event.require("N5-certificate", !history_.byzantine || certified_.contains({view, message.com}));
        own.com = std::max(own.com, message.com);
        replica.locked_in = std::max(replica.locked_in.value_or(view), view);
    }
}

void VotingPremises::report(std::size_t host, const ViewChange& message) {
    const View view = message.new_view;
    ReplicaInEpoch& replica = history_.replica(host, view);
    if (has_signed(replica, message)) {
        return;
    }
    const Lock& lock = message.lock;
    const consensus::Prepared& head = message.last_prep;
    const Event event{history_.on_breach, "VIEW-CHANGE", host, view, head.block.height};
    check_report(history_, event, message);
    replica.views[view].reports.push_back({view, lock, head, {}, {}, {}});
    replica.promised = std::max(replica.promised, view);

    event.require("V2-reports-head", head.view < view && trace_head(host, head.view, head.block));
    if (const auto last = replica.voted_in) {
        const bool covers = head.view == *last && extends(history_.headers, head.block, replica.in(*last).prep);
        event.require("V2-last-vote", head.view > *last || covers);
    }
    if (const auto last = replica.locked_in) {
        event.require("V2-lock", lock.rank() >= Lock{LockView(*last), replica.in(*last).com}.rank());
    }
    if (!history_.byzantine && lock != Lock{LockView(), history_.epoch_of(view).genesis}) {
        const ReplicaInView& own = replica.in(View(static_cast<std::uint64_t>(lock.view.value)));
        event.require("crash-lock-origin", own.heads.contains(lock.block) || own.bases.contains(lock.block));
    }
}

// ---- Events that rest on a quorum

template <class Message>
std::vector<const Message*> VotingPremises::cited(const Event& event, const std::vector<Message>& messages) {
    EpochHistory& epoch = history_.epoch_of(event.view);
    std::vector<const Message*> correct;
    std::size_t senders = 0;
    for (consensus::ReplicaIndex index; index.value < epoch.members.size(); index = index.next()) {
        const auto message = std::ranges::find(messages, index, &Message::voter);
        if (message == messages.end()) {
            continue;
        }
        ++senders;
        if (const std::size_t host = epoch.members[index.value]; !history_.is_faulty(host)) {
            const bool is_authentic = has_signed(epoch.replicas[host], *message);
            event.require("authentic-messages", is_authentic || epoch.has_ended);
            event.require("G10-old-keys", is_authentic || !epoch.has_ended);
            correct.push_back(&*message);
        }
    }
    event.require("quorum-size", senders >= epoch.quorum.q && senders == messages.size());
    return correct;
}

void VotingPremises::enter(std::size_t host, const consensus::NewView& message) {
    const View view = message.view;
    const BlockRef& base = message.base.block;
    const Event event{history_.on_breach, "accepted NEW-VIEW", host, view, base.height};
    const EpochHistory& epoch = history_.epoch_of(view);
    history_.replica(host, view).views[view].bases.insert(base);
    for (const ViewChange* each : cited(event, message.view_changes)) {
        event.require("V5-reports", each->new_view == view);
    }
    BaseChoice choice{message.view_changes, message.base, base};
    if (!history_.byzantine) {
        if (leads(host, view)) {
            check_signing(history_, event);
        }
        if (std::set<BlockRef>& bases = history_.chains[view].bases; bases.insert(base).second) {
            event.require("D3-one-base", bases.size() == 1 && !consensus::opens_epoch(view));
        }
        return check_highest_lock(event, choice, history_.headers);
    }
    Lock proven{LockView(), epoch.genesis};
    if (const auto& proof = message.certificate;
        proof && consensus::epoch_of(proof->view) == consensus::epoch_of(view)) {
        proven = {LockView(proof->view), prepare_certificate(host, *proof)};
    }
    event.require("V5-lock-view", message.base.view.before(view));
    if (event.require("V5-certificate", proven.view == message.base.view)) {
        choice.highest = proven;
        Headers attached;
        consensus::add_headers(history_.context, message.headers, attached);
        history_.headers.insert(attached.begin(), attached.end());
        check_highest_lock(event, choice, history_.headers);
        check_raised_base(event, choice, history_.headers, attached, epoch.quorum.fb, epoch.window);
    }
}

BlockRef VotingPremises::prepare_certificate(std::size_t host, const Certificate& certificate) {
    const BlockRef block{certificate.target.height, consensus::header_id(history_.context, certificate.target)};
    const Event event{history_.on_breach, "prepare certificate", host, certificate.view, block.height};
    certified_.emplace(certificate.view, block);
    event.require("cert-epoch", block.height > history_.epoch_of(certificate.view).genesis.height);
    for (const Vote* each : cited(event, certificate.votes)) {
        if (!event.require("cert-path",
                           each->view == certificate.view && extends(history_.headers, each->prep, block))) {
            continue;
        }
        for (crypto::Digest id = each->prep.id; id != block.id; id = history_.headers.at(id).parent) {
            event.require("cert-base", history_.headers.at(id).view == certificate.view);
        }
    }
    return block;
}

void VotingPremises::check_commit_certificate(const Event& event, const BlockRef& block,
                                              const Certificate& certificate) {
    for (const Vote* each : cited(event, certificate.votes)) {
        if (event.require("N6-locked", each->has_commit() && each->view == certificate.view)) {
            event.require("N6-votes-cover", extends(history_.headers, each->com, block));
        }
    }
}

// The first replica that learns a block needs votes. An announced height is no exception, because crash-announce
// requires that the primary has learned the block before.
void VotingPremises::learn(std::size_t host, const BlockRef& block) {
    history_.learned[host] = std::max(history_.learned[host], block.height);
    if (block.height.value == 0 || history_.committed.contains(block)) {
        return;
    }
    auto header = history_.headers.find(block.id);
    const bool is_known = header != history_.headers.end();
    const Event event{history_.on_breach, "commit", host, is_known ? header->second.view : View(), block.height};
    if (event.require("N10-commit-origin", is_known)) {
        history_.check_entry(event, consensus::epoch_of(event.view));
        check_commit_votes(event, block);
    }
    while (header != history_.headers.end() &&
           history_.committed.insert({header->second.height, header->first}).second) {
        header = history_.headers.find(header->second.parent);
    }
}

// A commit without a certificate does not show its votes, so this searches for a view whose votes justify it. If there
// is none, it reports the first condition of a fast commit that fails in the view that comes closest.
void VotingPremises::check_commit_votes(const Event& event, const BlockRef& block) {
    EpochHistory& epoch = history_.epoch_of(event.view);
    const Headers& headers = history_.headers;
    const std::size_t q = epoch.quorum.q;
    std::array<bool, 5> best{};
    for (auto view = epoch.voted_views.lower_bound(event.view); view != epoch.voted_views.end(); ++view) {
        std::size_t committing = 0, preparing = 0, locked = 0, near = 0, fast = 0;
        for (const std::size_t member : epoch.members) {
            const ReplicaInView& own = epoch.replicas[member].in(*view);
            const bool is_faulty = history_.is_faulty(member);
            const auto count = [is_faulty](bool holds) { return is_faulty || holds ? 1U : 0U; };
            const bool has_lock = own.com.height.value != 0;
            const bool is_near = has_lock && block.height <= own.com.height.plus(epoch.window);
            committing += count(extends(headers, own.com, block));
            preparing += count(extends(headers, own.prep, block));
            locked += count(has_lock);
            near += count(is_near);
            fast += count(is_near && has_fast_version(headers, own.com));
        }
        if (committing >= q) {
            return;
        }
        best = std::max(best, {history_.byzantine && preparing >= q, preparing == epoch.quorum.n, locked >= q,
                               near >= q, fast >= q && has_fast_version(headers, block)});
    }
    const auto [is_prepared, by_all, has_locks, are_near, are_fast] = best;
    if (event.require("N10-commit-origin", is_prepared) && event.require("N6-all-vote", by_all) &&
        event.require("N6-locked", has_locks) && event.require("N6-lock-near", are_near)) {
        event.require("N6-version", are_fast);
    }
}

// ---- State transfer

bool VotingPremises::has_true_root(const consensus::Header& header) const {
    const auto root = roots_.find(header.checkpoint);
    return root == roots_.end() || root->second == header.checkpoint_root;
}

// The proof of the checkpoint is not visible, so it suffices that any header with its root has enough votes.
void VotingPremises::install(std::size_t host, const consensus::FetchState& fetched) {
    if (!history_.byzantine || fetched.checkpoint.height.value == 0) {
        return;
    }
    const BlockRef block{fetched.block.height, consensus::header_id(history_.context, fetched.block)};
    const auto is_certified = [&](const auto& known) {
        const consensus::Header& header = known.second;
        const BlockRef carrier{header.height, known.first};
        if (consensus::StateRoot{header.checkpoint, header.checkpoint_root} != fetched.checkpoint ||
            block.height != header.checkpoint || !extends(history_.headers, carrier, block)) {
            return false;
        }
        bool has_votes = consensus::epoch_of(header.view).value < history_.epochs.size();
        if (has_votes && !history_.committed.contains(carrier)) {
            const OnBreach lacks_votes = [&](std::string_view, const Event&) { has_votes = false; };
            check_commit_votes({lacks_votes, "", host, header.view, header.height}, carrier);
        }
        return has_votes;
    };
    const Event event{history_.on_breach, "state transfer", host, fetched.block.view, block.height};
    event.require("S6-certified", std::ranges::any_of(history_.headers, is_certified));
}

// ---- The primary of the crash model

void VotingPremises::propose(std::size_t host, const consensus::Block& block) {
    const View view = block.header.view;
    if (history_.byzantine || !leads(host, view) || !history_.chains[view].proposals.insert(block.ref()).second) {
        return;
    }
    Headers& headers = history_.headers;
    headers.try_emplace(block.id, block.header);
    const Event event{history_.on_breach, "proposal", host, view, block.header.height};
    const BlockRef& genesis = history_.epoch_of(view).genesis;
    const BlockRef parent{block.header.height.minus(1), block.header.parent};
    const auto parent_header = headers.find(parent.id);
    event.require("N2-parent", parent == genesis || history_.chains[view].bases.contains(parent) ||
                                   (parent_header != headers.end() &&
                                    history_.chains[parent_header->second.view].proposals.contains(parent)));
    check_height(event, block.header);
    std::optional<BlockRef>& top = history_.chains[view].top;
    if (top && extends(headers, block.ref(), *top)) {
        top = block.ref();
        return;
    }
    event.require("D3-one-chain", !top || extends(headers, *top, block.ref()));
    const auto is_below = [&](const BlockRef& base) { return extends(headers, block.ref(), base); };
    event.require("N2-extends-base", consensus::opens_epoch(view)
                                         ? is_below(genesis)
                                         : std::ranges::any_of(history_.replica(host, view).in(view).bases, is_below));
    top = top.value_or(block.ref());
}

void VotingPremises::announce(std::size_t host, View view, Height height) {
    if (history_.byzantine || !leads(host, view) || height <= history_.epoch_of(view).genesis.height) {
        return;
    }
    const auto is_committed_below = [&](const BlockRef& head) {
        const auto block = ancestor(history_.headers, head, height);
        return block && history_.has_learned(host, *block);
    };
    const PrimaryChain& chain = history_.chains[view];
    const Event event{history_.on_breach, "announced height", host, view, height};
    event.require("crash-announce", std::any_of(chain.proposals.rbegin(), chain.proposals.rend(), is_committed_below) ||
                                        std::ranges::any_of(chain.bases, is_committed_below));
}

}  // namespace loyal::sim::premises
