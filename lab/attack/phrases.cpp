#include "lab/attack/phrases.h"

#include <algorithm>
#include <map>
#include <ranges>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/limits.h"
#include "base/overloaded.h"
#include "consensus/quorum_switch.h"
#include "lab/attack/harm.h"
#include "lab/report/text.h"
#include "lab/run/step_facts.h"

namespace loyal::lab {
namespace {

using consensus::BlockRef;
using consensus::View;
using Deed = Transcript::Event;

std::uint16_t replica_of(std::uint16_t party) {
    return party >= sim::first_twin && party < sim::first_client ? party - sim::first_twin : party;
}

// The votes for one block that one replica holds, by view.
struct HeldVotes {
    using ByView = std::map<View, Phrases::Parties>;
    ByView prepare, commit;
    std::vector<Transcript::Index> arrivals;  // Of the votes that added a voter.

    [[nodiscard]] static Phrases::Parties most(const ByView& votes) {
        const auto count = [](const auto& each) { return each.second.size(); };
        return votes.empty() ? Phrases::Parties() : std::ranges::max_element(votes, {}, count)->second;
    }
};

HeldVotes votes_held(const Transcript& run, Transcript::Index moment, const BlockRef& block) {
    const std::uint16_t who = run.events[moment].who;
    HeldVotes held;
    for (const Deed& event : run.events) {
        if (event.who != who || event.at > run.events[moment].at) {
            continue;
        }
        if (const auto* vote = run.content_of<consensus::Vote>(event, Deed::Kind::received)) {
            const auto adds = [&](HeldVotes::ByView& votes, const BlockRef& head) {
                return run.extends(head, block) && votes[vote->view].insert(vote->voter.value).second;
            };
            const bool prepares = adds(held.prepare, vote->prep), commits = adds(held.commit, vote->com);
            if (prepares || commits) {
                held.arrivals.push_back(run.index_of(event));
            }
        } else if (event.kind == Deed::Kind::accepted && run.extends(event.block, block)) {
            held.prepare[event.view].insert(who);
        } else if (event.kind == Deed::Kind::locked && run.extends(event.block, block)) {
            held.commit[event.view].insert(who);
        }
    }
    return held;
}

std::string content_text(const consensus::Block& block) {
    if (block.envelopes.size() != 1) {
        return block.envelopes.empty() ? "empty" : counted(block.envelopes.size(), "request");
    }
    const replica::MessageSummary summary = replica::summarize(block.envelopes.front());
    return summary.is_value      ? "write " + value_text(summary.excerpt)
           : grants_lease(block) ? "a lease grant"
                                 : "1 request";
}

std::string operation_text(const sim::OperationSeen& seen) {
    const std::string key = readable(seen.key);
    if (seen.status != sim::OperationSeen::Status::ok) {
        return fmt::format("gets no result for its request on {}", key);
    }
    return seen.op.kind == sim::RegisterOp::Kind::get ? fmt::format("reads {} from {}", value_text(seen.op.out), key)
           : seen.op.kind == sim::RegisterOp::Kind::put
               ? fmt::format("learns that its write of {} to {} has succeeded", value_text(seen.op.value), key)
               : fmt::format("gets the result of its write to {}", key);
}

// Joins clauses such as "replicas 0 and 1 report no lock". `verb` is in the plural.
std::string grouped(const Phrases& phrases, const std::map<std::string, Phrases::Parties>& groups, const char* verb) {
    std::vector<std::string> clauses;
    clauses.reserve(groups.size());
    for (const auto& [what, who] : groups) {
        clauses.push_back(fmt::format("{} {}{} {}", phrases.parties(who), verb, who.size() == 1 ? "s" : "", what));
    }
    std::ranges::sort(clauses);
    return fmt::format("{}", fmt::join(clauses, "; "));
}

}  // namespace

std::string value_text(const std::optional<std::string>& value) {
    return value ? fmt::format("\"{}\"", readable(replica::short_value(view_of(*value)))) : "\"not found\"";
}

std::string Phrases::party(std::uint16_t who) const {
    if (who >= sim::first_client) {
        return fmt::format("client {}", who - sim::first_client);
    }
    return fmt::format("{} {}", run_.is_correct_replica(who) ? "replica" : "traitor", replica_of(who));
}

std::string Phrases::parties(const Parties& all) const {
    std::vector<std::uint16_t> correct;
    std::set<std::string> others;
    for (const std::uint16_t who : all) {
        run_.is_correct_replica(who) ? correct.push_back(who) : void(others.insert(party(who)));
    }
    std::vector<std::string> words;
    words.reserve(all.size());
    for (const std::uint16_t who : correct) {
        words.push_back(fmt::format("{}{}", !words.empty() ? "" : correct.size() > 1 ? "replicas " : "replica ", who));
    }
    words.insert(words.end(), others.begin(), others.end());
    return words.empty() ? "nobody" : listed(words);
}

std::string Phrases::block(const BlockRef& ref) const {
    const auto name = [this](auto at) { return std::string(1, static_cast<char>('A' + (at - named_.begin()))); };
    if (const auto same = std::ranges::find(named_, ref); same != named_.end()) {
        return name(same);
    }
    if (ref.height.value == 0) {
        return "the empty log";
    }
    const auto below = std::ranges::find_if(named_, [&](const BlockRef& each) { return run_.extends(ref, each); });
    const auto above = std::ranges::find_if(named_, [&](const BlockRef& each) { return run_.extends(each, ref); });
    return below != named_.end() ? "a block after " + name(below)
           : above != named_.end()
               ? "a block before " + name(above)
               : fmt::format("{} block at height {}", named_.empty() ? "a" : "another", ref.height.value);
}

std::string Phrases::with_names(std::string text) const {
    std::vector<BlockRef> known = named_;
    for (const auto& [id, each] : run_.blocks) {
        known.insert(known.end(), {each->ref(), {each->header.height.minus(1), each->header.parent}});
    }
    for (const BlockRef& ref : known) {
        const std::string id = ref.id.short_hex();
        for (const std::string& form : {fmt::format("{}@{}", id, ref.height.value), id}) {
            for (std::size_t at = text.find(form); at != std::string::npos; at = text.find(form)) {
                text.replace(at, form.size(), block(ref));
            }
        }
    }
    return text;
}

std::string Phrases::lock(const consensus::Lock& held) const {
    return held.view.is_genesis() ? "no lock"
                                  : fmt::format("a lock on {} from view {}", block(held.block), held.view.value);
}

// Leaves out a last vote that adds nothing to the lock, or that concerns no named block.
std::string Phrases::report(const consensus::ViewChange& change) const {
    const auto adds = [&](const BlockRef& each) {
        return run_.extends(change.last_prep.block, each) && !run_.extends(change.lock.block, each);
    };
    const auto voted = std::ranges::find_if(named_, adds);
    return lock(change.lock) + (voted == named_.end() ? "" : " and a vote for " + block(*voted));
}

// Most responses carry only the hash of the value.
std::string Phrases::value_read(const Transcript::Message& response) const {
    const auto has_value = [&](const Transcript::Message& other) {
        return other.read_reply && other.read_reply->digest == response.read_reply.value().digest &&
               !other.summary.excerpt.empty() && (&other == &response || response.summary.excerpt.empty());
    };
    const auto full = std::ranges::find_if(run_.messages, has_value);
    return full != run_.messages.end()
               ? full->summary.is_value ? readable(full->summary.shown()) : "\"not found\""
               : fmt::format("the state at height {}", response.read_reply.value().executed.value);
}

std::string Phrases::message(const Transcript::Message& sent) const {
    const auto other = [&sent](const auto&) {
        const std::string excerpt =
            readable(std::string_view(sent.summary.kind) == "REFUSAL" ? sent.summary.detail : sent.summary.shown());
        return fmt::format("a {} message{}", sent.summary.kind, excerpt.empty() ? "" : " (" + excerpt + ")");
    };
    if (!sent.peer) {
        return sent.read_reply ? "the read response " + value_read(sent) : other(sent);
    }
    return std::visit(Overloaded{[&](const consensus::Propose& propose) {
                                     return fmt::format("the proposal of {} in view {}", block(propose.block->ref()),
                                                        propose.block->header.view.value);
                                 },
                                 [&](const consensus::Vote& vote) {
                                     const bool commits = vote.has_commit() && vote.com == vote.prep &&
                                                          run_.scenario.fault_model == consensus::FaultModel::byzantine;
                                     return fmt::format("a {}vote for {} in view {}", commits ? "commit " : "",
                                                        block(vote.prep), vote.view.value);
                                 },
                                 [&](const consensus::ViewChange& change) {
                                     return fmt::format("a VIEW-CHANGE for view {} with {}", change.new_view.value,
                                                        report(change));
                                 },
                                 [&](const consensus::NewView& start) {
                                     return fmt::format("a NEW-VIEW that starts view {} from {}", start.view.value,
                                                        block(start.base.block));
                                 },
                                 [&](const consensus::Heartbeat& beat) {
                                     return fmt::format("a heartbeat of view {} that announces the commit of height {}",
                                                        beat.entered.value, beat.committed.value);
                                 },
                                 [&](const consensus::Blocks&) { return std::string("fetched blocks"); }, other},
                      *sent.peer);
}

std::string Phrases::oddities(const consensus::Block& proposed, sim::TimeUs at) const {
    std::string text;
    const double ahead_ms =
        static_cast<double>(proposed.header.hlc.wall_ms()) - static_cast<double>(sim::SimClock::epoch_ms) - in_ms(at);
    if (std::abs(ahead_ms) >= noticeable_ms) {
        text += fmt::format(", dated {} {}", seconds_text(std::abs(ahead_ms) / 1000), ahead_ms > 0 ? "ahead" : "back");
    }
    if (const auto elapsed = elapsed_time_of(run_, proposed);
        elapsed && elapsed->stated_ms - elapsed->actual_ms >= noticeable_ms) {
        text += fmt::format(", stating that {} have elapsed in the {} since the previous block",
                            seconds_text(elapsed->stated_ms / 1000), seconds_text(elapsed->actual_ms / 1000));
    }
    std::set<crypto::Digest> requests;
    for (const consensus::Envelope& envelope : proposed.envelopes) {
        requests.insert(envelope.digest);
    }
    text += requests.size() < proposed.envelopes.size() ? ", with one request twice" : "";
    for (const consensus::Envelope& envelope : proposed.envelopes) {
        const std::uint64_t now_ms = proposed.header.hlc.wall_ms(), until_ms = envelope.not_after.wall_ms();
        if (until_ms > now_ms + limits::session_horizon_ms) {
            return text + fmt::format(", expiring only in {} minutes", count_text((until_ms - now_ms) / 60'000));
        }
    }
    const auto is_repeated = [&](const consensus::Envelope& old) {
        return std::ranges::any_of(proposed.envelopes, [&old](const consensus::Envelope& each) {
            return each.client == old.client && each.session == old.session && each.seq0 < old.seq0.plus(old.count) &&
                   old.seq0 < each.seq0.plus(each.count);
        });
    };
    for (const auto& [id, earlier] : run_.blocks) {
        if (id != proposed.id && std::ranges::any_of(earlier->envelopes, is_repeated) &&
            run_.extends(proposed.ref(), earlier->ref())) {
            return text + fmt::format(", repeating a request from height {}", earlier->header.height.value);
        }
    }
    return text;
}

std::string Phrases::proposal(Index index) const {
    const Deed& event = run_.events[index];
    const consensus::Block& proposed = *run_.content_of<consensus::Propose>(event, Deed::Kind::sent)->block;
    Parties reached;
    for (const Index copy : messages_of(index)) {
        if (const Transcript::Message& each = run_.messages[run_.events[copy].item]; each.is_delivered) {
            reached.insert(each.to);
        }
    }
    const bool is_named = std::ranges::contains(named_, proposed.ref());
    return fmt::format("in view {}, {} proposes {} ({}{}) at height {}; it reaches {}", proposed.header.view.value,
                       party(event.who), is_named ? "block " + block(proposed.ref()) : "a block",
                       content_text(proposed), oddities(proposed, event.at), proposed.header.height.value,
                       parties(reached));
}

std::string Phrases::sending(Index index) const {
    const Transcript::Message& sent = run_.messages[run_.events[index].item];
    if (sent.as<consensus::Propose>() != nullptr) {
        return proposal(index);
    }
    Parties receivers;
    for (const Index copy : run_.copies_of(index)) {
        receivers.insert(run_.messages[run_.events[copy].item].to);
    }
    const bool is_broadcast = sent.peer && receivers.size() + 1 >= run_.scenario.n;
    return fmt::format("{} sends {} {}", party(sent.from), is_broadcast ? "its peers" : parties(receivers),
                       message(sent));
}

std::string Phrases::fault(const Deed& event) const {
    const sim::PlannedFault& planned = run_.scenario.plan.at(event.item);
    if (const auto* order = std::get_if<faults::Order>(&planned.what)) {
        Step step;
        step.orders = {*order};
        for (const Fact& fact : facts_of(step, event.who, static_cast<std::uint16_t>(run_.scenario.n), 0)) {
            if (fact.texts.contains("plain")) {
                return fmt::format("from now on, {} {}", party(fact.who), text_in(fact, "plain"));
            }
        }
        return "fault: " + readable(faults::in_words(*order));
    }
    const auto& own = std::get<sim::SimFault>(planned.what);
    Parties side;
    for (std::uint16_t id = 0; id < run_.scenario.n; ++id) {
        if ((own.mask >> id & 1U) != 0) {
            side.insert(id);
        }
    }
    using Kind = sim::SimFault::Kind;
    const std::string target = party(own.a);
    switch (own.kind) {
        case Kind::partition: return fmt::format("the network cuts off {}", parties(side));
        case Kind::one_way: return fmt::format("the network drops the messages of {}", parties(side));
        case Kind::cut_links: return fmt::format("the network separates {} from {}", target, party(own.b));
        case Kind::cut_client:
            return fmt::format("the network separates client {} from {}", own.a,
                               parties(own.arg != 0 ? side : Parties{own.b}));
        case Kind::silence_peers:
        case Kind::silence_client:
            return fmt::format("the connections between {} and {} go silent, but stay open",
                               own.kind == Kind::silence_peers ? target : party(sim::first_client + own.b),
                               parties(side));
        case Kind::crash_midway:
        case Kind::crash_in_sync: return target + " is made to crash in the middle of its work";
        case Kind::fail_sync: return fmt::format("the next sync of the state of {} fails", target);
        case Kind::rot: return fmt::format("a record on the disk of {} becomes corrupt", target);
        case Kind::set_time: return "the wall clocks of all machines are corrected";
        case Kind::set_wall_clocks:
            return fmt::format("the wall clock of {} is set {} {}", parties(side),
                               seconds_text(std::abs(static_cast<double>(own.arg)) / 1000),
                               own.arg < 0 ? "slow" : "fast");
        case Kind::forget_clock: return target + " crashes, and keeps no time other than that of its wall clock";
        case Kind::hostile_episode: return "a hostile client sends requests that break the protocol";
        case Kind::remove_hostile: return "an admin removes the hostile client, so its pending requests become invalid";
        default: break;
    }
    const std::string text = sim::text_of(planned);
    return "fault: " + text.substr(text.rfind("  ") + 2);  // Two spaces follow the time.
}

std::string Phrases::deed(Index index) const {
    const Deed& event = run_.events[index];
    const std::string who = party(event.who);
    switch (event.kind) {
        case Deed::Kind::sent: return sending(index);
        case Deed::Kind::received: {
            const Transcript::Message& received = run_.messages[event.item];
            return fmt::format("{} receives from {} {}", who, party(received.from), message(received));
        }
        case Deed::Kind::entered: return fmt::format("{} enters view {}", who, event.view.value);
        case Deed::Kind::accepted:
            return fmt::format("{} accepts {} in view {}", who, block(event.block), event.view.value);
        case Deed::Kind::locked:
            return fmt::format("{} locks {} in view {}", who, block(event.block), event.view.value);
        case Deed::Kind::committed: return commit(index, event.block);
        case Deed::Kind::executed: return fmt::format("{} executes {}", who, block(event.block));
        case Deed::Kind::synced: return who + " syncs its log";
        case Deed::Kind::crashed: return who + " crashes";
        case Deed::Kind::restarted: return who + " restarts after a crash";
        case Deed::Kind::noted: return fmt::format("{} {}", who, run_.notes[event.item]);
        case Deed::Kind::injected: return fault(event);
        case Deed::Kind::completed: break;
    }
    return fmt::format("{} {}", who, operation_text(run_.operations[event.item]));
}

std::string Phrases::deed_with_cause(Index index) const {
    const std::string subject = party(run_.events[index].who), why = cause(index), what = deed(index);
    const bool joins = !why.empty() && run_.events[index].kind != Deed::Kind::committed && what.starts_with(subject);
    return joins ? fmt::format("{}, and{}", why, what.substr(subject.size())) : what;
}

std::string Phrases::omission(Index index) const {
    const Deed& event = run_.events[index];
    const std::string lead = party(event.who) + " does not ";
    switch (event.kind) {
        case Deed::Kind::sent: return lead + "send that message";
        case Deed::Kind::entered: return lead + "enter that view";
        case Deed::Kind::accepted: return lead + "accept " + block(event.block);
        case Deed::Kind::locked: return lead + "lock " + block(event.block);
        case Deed::Kind::committed:
            return lead + (std::ranges::contains(named_, event.block) ? "commit " + block(event.block) : "commit");
        default: return lead + "do that";
    }
}

std::optional<Phrases::Index> Phrases::input_of(Index index) const {
    const Deed& effect = run_.events[index];
    const auto input = run_.last(
        [&](const Deed& event) {
            const bool is_input = event.kind == Deed::Kind::received ||
                                  (event.kind == Deed::Kind::synced && effect.kind == Deed::Kind::sent);
            return event.who == effect.who && is_input;
        },
        index);
    // A longer pause means that a timer acted.
    return input && effect.at - run_.events[*input].at <= sim::ms ? input : std::nullopt;
}

std::string Phrases::cause(Index index) const {
    const auto input = input_of(index);
    return input ? deed(*input) : "";
}

std::vector<Phrases::Index> Phrases::messages_of(Index index) const {
    const Deed& event = run_.events[index];
    if (const auto* proposal = run_.content_of<consensus::Propose>(event, Deed::Kind::sent)) {
        std::map<std::uint16_t, Index> copies;  // By receiver: the first one that arrives, or else the first one.
        for (const Deed& each : run_.events) {
            const auto* copy = run_.content_of<consensus::Propose>(each, Deed::Kind::sent);
            if (copy != nullptr && copy->block->id == proposal->block->id) {
                Index& kept = copies.try_emplace(run_.messages[each.item].to, run_.index_of(each)).first->second;
                const bool is_better =
                    run_.messages[each.item].is_delivered && !run_.messages[run_.events[kept].item].is_delivered;
                kept = is_better ? run_.index_of(each) : kept;
            }
        }
        return copies | std::views::values | std::ranges::to<std::vector>();
    }
    switch (event.kind) {
        case Deed::Kind::sent: return run_.copies_of(index);
        case Deed::Kind::received: return {index};
        case Deed::Kind::committed: return votes_for(index, event.block);
        case Deed::Kind::completed:
            return run_.all([&](const Deed& each) {
                return each.kind == Deed::Kind::received && each.who == event.who && each.at <= event.at &&
                       each.at > run_.operations[event.item].call_us;
            });
        default: return {};
    }
}

std::vector<Phrases::Index> Phrases::votes_for(Index index, const BlockRef& ref) const {
    return votes_held(run_, index, ref).arrivals;
}

std::vector<Phrases::Index> Phrases::reports_of(Index index) const {
    std::vector<Index> arrivals;
    for (const consensus::ViewChange& change :
         run_.content_of<consensus::NewView>(run_.events[index], Deed::Kind::sent)->view_changes) {
        const auto is_it = [&](const Deed& event) {
            const auto* each = run_.content_of<consensus::ViewChange>(event, Deed::Kind::received);
            return each != nullptr && event.who == run_.events[index].who && each->voter == change.voter &&
                   each->new_view == change.new_view && each->lock.block == change.lock.block;
        };
        if (const auto arrival = run_.last(is_it, index)) {
            arrivals.push_back(*arrival);
        }
    }
    return arrivals;
}

std::string Phrases::commit(Index index, const BlockRef& ref) const {
    const Deed& event = run_.events[index];
    const consensus::Quorum quorum =
        consensus::under_rules(run_.scenario.quorum(), consensus::RuleSet(run_.scenario.core.rules_off));
    const HeldVotes held = votes_held(run_, index, ref);
    const Parties prepared = HeldVotes::most(held.prepare), committed = HeldVotes::most(held.commit);
    const std::string commits = fmt::format("{} commits {}", party(event.who), block(ref));
    if (quorum.fb == 0 && prepared.size() >= quorum.q) {
        return fmt::format("{} with votes from {}", commits, parties(prepared));
    }
    if (committed.size() >= quorum.q) {
        return fmt::format("{} with commit votes from {}", commits, parties(committed));
    }
    if (prepared.size() == quorum.n) {
        return fmt::format("{} in one round, with prepare votes from all {} replicas", commits, quorum.n);
    }
    std::vector<std::string> views;
    std::size_t votes = 0;
    for (const auto& [view, some] : held.commit) {
        views.push_back(fmt::format("{} in view {}", parties(some), view.value));
        votes += some.size();
    }
    if (quorum.fb != 0 && votes >= quorum.q) {
        return fmt::format("{} with commit votes from {}", commits, fmt::join(views, ", and "));
    }
    if (prepared.size() >= quorum.q) {
        return fmt::format("{} with prepare votes from {}, but no quorum of commit votes", commits, parties(prepared));
    }
    const std::string why = cause(index);
    return why.empty() ? commits : fmt::format("{}, and commits {}", why, block(ref));
}

std::string Phrases::tally(Index index, const BlockRef& ref) const {
    return fmt::format("no correct replica commits {}; {} has votes for it from {}", block(ref),
                       party(run_.events[index].who), parties(HeldVotes::most(votes_held(run_, index, ref).prepare)));
}

std::string Phrases::reports(Index index) const {
    const auto& start = *run_.content_of<consensus::NewView>(run_.events[index], Deed::Kind::sent);
    std::map<std::string, Parties> groups;
    Parties voters;
    for (const consensus::ViewChange& change : start.view_changes) {
        const std::string old =
            change.new_view == start.view ? "" : fmt::format(", in an old message for view {}", change.new_view.value);
        const auto is_concealed = [&](const Deed& event) {
            return event.kind == Deed::Kind::locked && event.who == change.voter.value &&
                   run_.is_correct_replica(event.who) && event.view < change.new_view &&
                   change.lock.view.before(event.view) && std::ranges::contains(named_, event.block);
        };
        const auto held = run_.last(is_concealed, index);
        const std::string despite = held ? fmt::format(", despite locking {} in view {}",
                                                       block(run_.events[*held].block), run_.events[*held].view.value)
                                         : "";
        groups[fmt::format("{}{}{}", report(change), old, despite)].insert(change.voter.value);
        voters.insert(change.voter.value);
    }
    return fmt::format("in the {} VIEW-CHANGE messages for view {}{}, {}", start.view_changes.size(), start.view.value,
                       voters.size() < start.view_changes.size() ? ", which are not all from different replicas" : "",
                       grouped(*this, groups, "report"));
}

std::string Phrases::responses(const std::vector<Index>& received) const {
    std::map<std::string, Parties> groups;
    for (const Index index : received) {
        const Transcript::Message& response = run_.messages[run_.events[index].item];
        const auto has = [&](Deed::Kind kind, const BlockRef& ref) {
            const auto is_it = [&](const Deed& event) {
                return event.kind == kind && event.who == response.from && run_.extends(event.block, ref);
            };
            return run_.last(is_it, run_.sending_of(index)).has_value();
        };
        std::string text = "with " + value_read(response);
        text += response.objection.empty() ? "" : ", but alters the result and keeps its hash";
        if (!named_.empty() && run_.is_correct_replica(response.from) && !has(Deed::Kind::committed, named_.front())) {
            text += has(Deed::Kind::locked, named_.front())     ? ", having locked A but not committed it"
                    : has(Deed::Kind::accepted, named_.front()) ? ", having voted for A but not locked or committed it"
                                                                : ", not having accepted A";
        }
        groups[text].insert(response.from);
    }
    return fmt::format("{} starts a read: {}", party(run_.events[received.front()].who),
                       grouped(*this, groups, "respond"));
}

}  // namespace loyal::lab
