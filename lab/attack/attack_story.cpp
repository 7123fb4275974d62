#include "lab/attack/attack_story.h"

#include <algorithm>
#include <array>
#include <map>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "consensus/quorum_switch.h"
#include "lab/attack/harm.h"
#include "lab/attack/phrases.h"
#include "lab/report/text.h"
#include "lab/verdict/moments.h"

namespace loyal::lab {
namespace {

using consensus::BlockRef;
using Deed = Transcript::Event;
using Index = Transcript::Index;

constexpr std::size_t named_blocks_max = 3, explained_rules_max = 2, finding_bytes_max = 300, step_bytes_max = 320;

void add_wrapped(std::vector<std::string>& lines, std::string text) {
    const std::string indent(4, ' ');
    while (text.size() > AttackStory::columns) {
        const std::size_t space = text.rfind(' ', AttackStory::columns);
        if (space == std::string::npos || space <= indent.size()) {
            break;
        }
        lines.push_back(text.substr(0, space));
        text.replace(0, space + 1, indent);
    }
    lines.push_back(std::move(text));
}

std::vector<std::string> opening_of(const Attack& attack, const Transcript& run) {
    std::vector<std::string> lines;
    const std::vector<std::string>& rules = attack.change.without;
    for (const std::string& rule : rules.size() <= explained_rules_max ? rules : std::vector<std::string>()) {
        lines.push_back(fmt::format("Removed rule {}: {}", rule, sim::rule_sentence(rule)));
    }
    if (rules.size() > explained_rules_max) {
        lines.push_back("Removed rules: " + readable(listed(rules), finding_bytes_max) + ".");
    }
    const sim::Scenario& scenario = run.scenario;
    const consensus::Quorum safe = scenario.quorum();
    const std::size_t used = consensus::under_rules(safe, consensus::RuleSet(scenario.core.rules_off)).q;
    std::string text = fmt::format("{} replicas, quorum {}{}. ", scenario.n, used,
                                   used == safe.q ? "" : fmt::format(" instead of {}", safe.q));
    text += scenario.traitors.empty() ? std::string(safe.fb == 0 ? "Crash fault model, no traitor." : "No traitor.")
                                      : sentence(replicas_text(scenario.traitors) +
                                                 (scenario.traitors.size() > 1 ? " are traitors" : " is a traitor") +
                                                 (scenario.twins.empty() ? "" : " that runs twice"));
    text += scenario.schedule.empty() ? "" : " The network delays and drops messages.";
    if (scenario.wall_off_ms != 0) {
        text += fmt::format(" At first, all wall clocks are {} {}.",
                            seconds_text(std::abs(static_cast<double>(scenario.wall_off_ms)) / 1000),
                            scenario.wall_off_ms > 0 ? "fast" : "slow");
    }
    text += attack.backstops.empty()
                ? ""
                : fmt::format(" A second check against the same error ({}) is off too.", listed(attack.backstops));
    lines.push_back(std::move(text));
    return lines;
}

// Returns what a replica or client did when the checker failed the run. A checker sees a message before it is sent.
std::optional<Index> final_deed(const Transcript& run) {
    const auto is_notable = [&run](const Deed& event) {
        const Transcript::Message* message = run.message_of(event);
        const bool is_routine = message != nullptr
                                    ? is_background(message->summary.kind) || message->from >= sim::first_client
                                    : event.kind == Deed::Kind::synced || event.kind == Deed::Kind::injected;
        return event.at == run.end && !is_routine;
    };
    const auto next = run.first(is_notable, run.failed_at);
    if (next == run.failed_at && run.events[*next].kind == Deed::Kind::sent) {
        return next;
    }
    const auto index = run.last(is_notable, run.failed_at);
    const bool is_arrival = index && run.events[*index].kind == Deed::Kind::received;
    return is_arrival && run.events[run.sending_of(*index)].at == run.end ? run.sending_of(*index) : index;
}

// Returns the first line of a checker's finding, without the labels around it, such as "LIVENESS: " and " (N3)".
std::string summary_of(const std::string& finding) {
    const std::size_t label = finding.find_first_not_of("ABCDEFGHIJKLMNOPQRSTUVWXYZ ");
    const std::size_t begin = label != std::string::npos && finding.compare(label, 2, ": ") == 0 ? label + 2 : 0;
    const std::string line = finding.substr(begin, finding.find('\n') - begin);
    return line.ends_with(')') && line.size() - line.rfind(" (") <= 5 ? line.substr(0, line.rfind(" (")) : line;
}

// Returns the last event in which a correct replica accepts a block, if no correct replica ever commits that block.
std::optional<Index> stuck_block(const Transcript& run) {
    const auto index = run.last([&run](const Deed& event) {
        return event.kind == Deed::Kind::accepted && run.is_correct_replica(event.who) && event.block.height.value > 0;
    });
    return index && !first_commit(run, run.events[*index].block) ? index : std::nullopt;
}

// Returns the blocks that the story is about, in the order of their proposals.
std::vector<BlockRef> blocks_to_name(const Transcript& run, const Harm& harm,
                                     const std::optional<Divergence>& parting) {
    std::vector<BlockRef> wanted;
    if (harm.kind != Harm::Kind::other) {
        wanted = {harm.block, harm.rival};
    } else {
        for (const auto& [id, block] : run.blocks) {
            if (run.violation.contains(id.short_hex())) {
                wanted.push_back(block->ref());
            }
        }
        for (const auto index : {run.result.numbers.unsafe != 0 ? final_deed(run) : stuck_block(run),
                                 parting && parting->is_in_broken ? std::optional(parting->event) : std::nullopt}) {
            const auto* vote = index ? run.content_of<consensus::Vote>(run.events[*index], Deed::Kind::sent) : nullptr;
            wanted.push_back(vote != nullptr ? vote->prep : index ? run.events[*index].block : BlockRef());
        }
    }
    std::vector<BlockRef> named;
    for (const Transcript::Message& message : run.messages) {
        const auto* proposal = message.as<consensus::Propose>();
        if (proposal != nullptr && named.size() < named_blocks_max && std::erase(wanted, proposal->block->ref()) > 0) {
            named.push_back(proposal->block->ref());
        }
    }
    return named;
}

// Returns true for a restart, which has an event of its own, and for the start of a client's operation.
bool is_routine(const sim::PlannedFault& planned) {
    const auto* order = std::get_if<faults::Order>(&planned.what);
    if (order == nullptr) {
        return std::get<sim::SimFault>(planned.what).kind == sim::SimFault::Kind::cue;
    }
    const auto* machine = std::get_if<faults::Machine>(&order->what);
    return machine != nullptr && machine->kind == faults::Machine::Kind::start;
}

class AttackNarrator {
 public:
    AttackNarrator(const Attack& attack, const Transcript& broken, const Transcript& sound)
        : attack_(attack), run_(broken), sound_(sound) {}

    [[nodiscard]] AttackStory narrate() {
        story_.opening = opening_of(attack_, run_);
        story_.named = named_;
        for (const BlockRef& block : named_) {
            add_proposal(block, Weight::essential);
            add_ignored_base(block);
        }
        switch (harm_.kind) {
            case Harm::Kind::fork: narrate_fork(); break;
            case Harm::Kind::lost_block: narrate_lost_block(); break;
            case Harm::Kind::stale_read: narrate_stale_read(); break;
            case Harm::Kind::other: narrate_finding(); break;
        }
        story_.ends_at_warning = run_.result.numbers.warned != 0 &&
                                 (harm_.kind == Harm::Kind::other || harm_.kind == Harm::Kind::lost_block);
        if (story_.ends_at_warning) {
            story_.broken += " The run stops at this warning, before a fork or a wrong result has harmed any user.";
        }
        add_turning_point();
        add_faults();
        // Drops the earliest of the least important steps until the story fits.
        for (number_steps(); story_.lines().size() > AttackStory::lines_max && !drafts_.empty(); number_steps()) {
            drafts_.erase(std::ranges::min_element(drafts_, {}, [](const auto& each) { return each.second.weight; }));
        }
        return story_;
    }

 private:
    enum class Weight : std::uint8_t { background, context, essential, turning_point };
    struct Draft {
        std::string text;
        Weight weight = Weight::context;
        std::vector<Index> events = {};    // The events that the text describes.
        std::vector<Index> messages = {};  // See AttackStory::Step.
    };

    // Adds a step for the event at `index`. Its key in `drafts_` leaves space for another step just before the event.
    // `inputs` are the arrivals that the text names. By default, the step has the messages of the event itself.
    void add(Index index, Weight weight, const std::string& text = {}, std::vector<Index> inputs = {}) {
        std::vector<Index> events =
            run_.events[index].kind == Deed::Kind::sent ? run_.copies_of(index) : std::vector{index};
        if (Draft* known = draft_of(index)) {
            known->weight = std::max(known->weight, weight);
        } else {
            drafts_[2 * index + 1] = {text.empty() ? words_.deed(index) : text, weight, std::move(events),
                                      inputs.empty() ? words_.messages_of(index) : std::move(inputs)};
        }
    }
    void add_with_cause(Index index, Weight weight) {
        std::vector<Index> messages = words_.messages_of(index);
        if (const auto input = words_.input_of(index)) {
            messages.append_range(words_.messages_of(*input));
        }
        add(index, weight, words_.deed_with_cause(index), messages);
    }
    [[nodiscard]] Draft* draft_of(Index index) {
        const auto covers_event = [index](const auto& each) {
            return std::ranges::contains(each.second.events, index);
        };
        const auto found = std::ranges::find_if(drafts_, covers_event);
        return found == drafts_.end() ? nullptr : &found->second;
    }

    [[nodiscard]] std::optional<Index> proposal_of(const BlockRef& block) const {
        return run_.first([&](const Deed& event) {
            const auto* proposal = run_.content_of<consensus::Propose>(event, Deed::Kind::sent);
            return proposal != nullptr && proposal->block->id == block.id;
        });
    }
    void add_proposal(const BlockRef& block, Weight weight) {
        if (const auto index = proposal_of(block)) {
            add(*index, weight);
        }
    }

    // Adds how a view began, if its primary proposes a block that does not extend that view's base.
    void add_ignored_base(const BlockRef& block) {
        const auto known = run_.blocks.find(block.id);
        const auto start = run_.first([&](const Deed& event) {
            const auto* each = run_.content_of<consensus::NewView>(event, Deed::Kind::sent);
            return each != nullptr && known != run_.blocks.end() && each->view == known->second->header.view &&
                   !run_.extends(block, each->base.block);
        });
        if (start) {
            add(*start, Weight::essential);
        }
    }

    void add_commit(Index index, const BlockRef& block, Weight weight = Weight::essential) {
        std::vector<Index> messages = words_.votes_for(index, block);
        if (const auto input = words_.input_of(index)) {
            messages.push_back(*input);
        }
        add(index, weight, words_.commit(index, block), messages);
    }

    // Adds the reports and the NEW-VIEW with which a replica entered a view.
    void add_view_change(Index entered, Weight weight) {
        const auto start = new_view_of(run_, entered);
        if (!start) {
            return;
        }
        const Index sent = run_.sending_of(*start);
        const BlockRef base = run_.message_of(run_.events[sent])->as<consensus::NewView>()->base.block;
        if (narrated_views_.emplace(run_.events[entered].view, base).second) {
            const bool drops =
                harm_.kind != Harm::Kind::other && sent > harm_.first && !run_.extends(base, harm_.block);
            drafts_[2 * sent] = {words_.reports(sent), weight, {}, words_.reports_of(sent)};
            add(sent, weight, words_.deed(sent) + (drops ? ", which drops " + words_.block(harm_.block) : ""));
        }
    }

    // Returns the first entry into a view after that of the first commit, with a base that lacks the committed block.
    [[nodiscard]] std::optional<Index> dropping_entry() const {
        const consensus::View committed_in = run_.events[first_commit(run_, harm_.block).value()].view;
        const auto drops = [&](const Deed& event) {
            const bool is_later =
                event.kind == Deed::Kind::entered && run_.is_correct_replica(event.who) && event.view > committed_in;
            const auto start = is_later ? new_view_of(run_, run_.index_of(event)) : std::nullopt;
            return start && !run_.extends(run_.message_of(run_.events[*start])->as<consensus::NewView>()->base.block,
                                          harm_.block);
        };
        return run_.first(drops);
    }

    // If the block was committed in a later view than that of its proposal, adds how that view began.
    void add_carry_over(Index commit, const BlockRef& block) {
        const Deed& deed = run_.events[commit];
        const auto entered = run_.last(
            [&](const Deed& event) { return event.kind == Deed::Kind::entered && event.who == deed.who; }, commit);
        const auto known = run_.blocks.find(block.id);
        if (entered && known != run_.blocks.end() && known->second->header.view < deed.view) {
            add_view_change(*entered, Weight::background);
        }
    }

    // If a heartbeat of a correct replica caused the commit, adds what that replica itself had committed.
    void add_announced_commit(Index commit) {
        const auto input = run_.last(
            [&](const Deed& event) {
                return event.kind == Deed::Kind::received && event.who == run_.events[commit].who;
            },
            commit);
        if (!input || run_.content_of<consensus::Heartbeat>(run_.events[*input], Deed::Kind::received) == nullptr) {
            return;
        }
        const std::uint16_t sender = run_.messages[run_.events[*input].item].from;
        const auto commits = [&](const Deed& event) {
            return event.kind == Deed::Kind::committed && event.who == sender && run_.extends(event.block, harm_.block);
        };
        if (const auto own = run_.first(commits); own && *own < commit) {
            add_commit(*own, harm_.block);
        }
    }

    // Adds why the view of the first committed block did not continue with its rival, if that was proposed earlier.
    void add_start_of_later_view() {
        const auto first = run_.blocks.find(harm_.block.id), rival = run_.blocks.find(harm_.rival.id);
        if (first == run_.blocks.end() || rival == run_.blocks.end() ||
            rival->second->header.view >= first->second->header.view) {
            return;
        }
        if (const auto entered = run_.first([&](const Deed& event) {
                return event.kind == Deed::Kind::entered && event.view == first->second->header.view;
            })) {
            add_view_change(*entered, Weight::background);
        }
    }

    void narrate_fork() {
        add_commit(harm_.first, harm_.block);
        add_commit(harm_.second, harm_.rival);
        if (const auto entered = dropping_entry(); entered && *entered < harm_.second) {
            add_view_change(*entered, Weight::essential);
        }
        add_carry_over(harm_.first, harm_.block);
        add_carry_over(harm_.second, harm_.rival);
        add_announced_commit(harm_.second);
        add_start_of_later_view();
        const std::uint16_t one = run_.events[harm_.first].who, other = run_.events[harm_.second].who;
        story_.guarantee = "agreement";
        story_.fork = Fork{{one, other}, harm_.block.height.value};
        story_.broken = fmt::format("Agreement is broken: at height {}, replica {} has committed {} and replica {} {}.",
                                    harm_.block.height.value, one, words_.block(harm_.block), other,
                                    "has committed " + words_.block(harm_.rival));
    }

    void narrate_lost_block() {
        add_commit(harm_.first, harm_.block);
        add_view_change(harm_.second, Weight::essential);
        add_carry_over(harm_.first, harm_.block);
        story_.guarantee = "durability";
        story_.broken = fmt::format("Durability is broken: {} is committed, but {} without it.",
                                    words_.block(harm_.block), words_.deed(harm_.second));
    }

    void narrate_stale_read() {
        add_commit(first_commit(run_, harm_.block).value(), harm_.block);
        add(harm_.first, Weight::essential);
        if (const auto entered = dropping_entry()) {
            add_view_change(*entered, Weight::essential);
        }
        add_responses(harm_.second);
        story_.guarantee = "linearizability";
        story_.broken =
            fmt::format("Linearizability is broken: {}, although the write of {} had succeeded before.",
                        words_.deed(harm_.second), value_text(run_.operations[run_.events[harm_.first].item].op.value));
    }

    // Adds the responses to the read whose response the client received last before the event.
    void add_responses(Index end) {
        const auto reply_in = [&](const Deed& event) {
            const bool arrives = event.kind == Deed::Kind::received && event.who == run_.events[end].who;
            return arrives ? run_.messages[event.item].read_reply : std::nullopt;
        };
        const auto latest = run_.last([&](const Deed& event) { return reply_in(event).has_value(); }, end + 1);
        if (!latest || run_.events[*latest].at != run_.events[end].at) {
            return;
        }
        const std::vector<Index> received = run_.all([&](const Deed& event) {
            const auto reply = reply_in(event);
            return reply && run_.index_of(event) <= *latest &&
                   reply->nonce == reply_in(run_.events[*latest]).value().nonce;
        });
        add(*latest, Weight::essential, words_.responses(received), received);
        for (const Index index : received) {
            draft_of(*latest)->events.append_range(std::array{index, run_.sending_of(index)});
        }
    }

    // Adds the messages that a replica's last one may contradict: its latest VIEW-CHANGE for a later view, and its
    // latest vote, VIEW-CHANGE and NEW-VIEW before its last restart.
    void add_earlier_messages(Index index) {
        const Deed& deed = run_.events[index];
        const auto restart = run_.last(
            [&](const Deed& event) { return event.kind == Deed::Kind::restarted && event.who == deed.who; }, index);
        const auto add_latest = [&](std::string_view kind, std::uint64_t view_min, Index before) {
            const auto is_it = [&](const Deed& event) {
                return event.kind == Deed::Kind::sent && event.who == deed.who &&
                       run_.messages[event.item].summary.kind == kind &&
                       run_.messages[event.item].summary.view >= view_min;
            };
            if (const auto earlier = run_.last(is_it, before)) {
                add(*earlier, Weight::context);
            }
        };
        add_latest("VIEW-CHANGE", run_.messages[deed.item].summary.view + 1, index);
        for (const std::string_view kind : {"VOTE", "VIEW-CHANGE", "NEW-VIEW"}) {
            add_latest(kind, 0, restart.value_or(0));
        }
    }

    // Adds how the replica of an event entered its view, if that view starts from a named block.
    void add_current_view(Index index) {
        const auto entered = run_.last(
            [&](const Deed& event) { return event.kind == Deed::Kind::entered && event.who == run_.events[index].who; },
            index);
        const auto start = entered ? new_view_of(run_, *entered) : std::nullopt;
        if (start && std::ranges::any_of(named_, [&](const BlockRef& each) {
                return run_.extends(run_.message_of(run_.events[*start])->as<consensus::NewView>()->base.block, each);
            })) {
            add(run_.sending_of(*start), Weight::context);
            add(*entered, Weight::context);
        }
    }

    // If a lease has been granted, adds how far the elapsed time stated by the blocks since then differs from the real
    // elapsed time.
    void add_false_elapsed_time() {
        const auto commit = latest(Deed::Kind::committed);
        std::optional<BlockRef> grant;
        std::pair<double, BlockRef> worst(noticeable_ms, BlockRef());
        ElapsedTime total, since_grant;
        for (auto at = commit ? run_.blocks.find(run_.events[*commit].block.id) : run_.blocks.end();
             at != run_.blocks.end(); at = run_.blocks.find(at->second->header.parent)) {
            if (grants_lease(*at->second)) {
                std::tie(grant, since_grant) = std::pair(at->second->ref(), total);
            }
            const ElapsedTime elapsed = elapsed_time_of(run_, *at->second).value_or(ElapsedTime());
            worst = std::max(worst, {elapsed.stated_ms - elapsed.actual_ms, at->second->ref()});
            total = {total.actual_ms + elapsed.actual_ms, total.stated_ms + elapsed.stated_ms};
        }
        if (!grant || run_.scenario.cues.empty() ||
            std::abs(since_grant.stated_ms - since_grant.actual_ms) < noticeable_ms) {
            return;
        }
        if (since_grant.stated_ms > since_grant.actual_ms) {
            add_proposal(worst.second, Weight::essential);
        }
        drafts_[2 * *commit] = {fmt::format("the blocks after the lease grant at height {} state that {} have elapsed "
                                            "in all, and leases expire by that time; really, {} have",
                                            grant->height.value, seconds_text(since_grant.stated_ms / 1000),
                                            seconds_text(since_grant.actual_ms / 1000)),
                                Weight::essential};
    }

    // If every replica has had a turn since the last commit, adds that commit and what became of later proposals.
    void add_futile_views() {
        const auto commit = latest(Deed::Kind::committed), entry = latest(Deed::Kind::entered);
        if (!commit || entry <= commit || run_.events[*entry].view <= run_.events[*commit].view.plus(run_.scenario.n)) {
            return;
        }
        const Deed& last = run_.events[*commit];
        const auto proposals =
            std::ranges::count_if(run_.proposed_at, [&](const auto& each) { return each.second > last.at; });
        add_proposal(last.block, Weight::context);
        add(*entry, Weight::essential,
            fmt::format(
                "the replicas go from view {} to view {}, but commit nothing after height {}; the primaries propose {}",
                last.view.value, run_.events[*entry].view.value, last.block.height.value,
                proposals == 0 ? "no block" : counted(static_cast<std::size_t>(proposals), "block")));
    }

    [[nodiscard]] std::optional<Index> latest(Deed::Kind kind) const {
        return run_.last([&](const Deed& event) { return event.kind == kind && run_.is_correct_replica(event.who); });
    }

    // Some checkers judge a replica only when it syncs its log. Adds when that replica accepted the finding's block.
    void add_logged_acceptance() {
        const auto sync = run_.last([](const Deed&) { return true; }, run_.failed_at);
        if (!sync || run_.events[*sync].kind != Deed::Kind::synced) {
            return;
        }
        for (const BlockRef& block : named_) {
            const auto accepted = run_.first([&](const Deed& event) {
                return event.kind == Deed::Kind::accepted && event.who == run_.events[*sync].who &&
                       run_.extends(event.block, block);
            });
            if (accepted && run_.violation.contains(block.id.short_hex())) {
                add_with_cause(*accepted, Weight::essential);
            }
        }
    }

    void narrate_finding() {
        const bool is_unsafe = run_.result.numbers.unsafe != 0;
        if (const auto last = is_unsafe ? final_deed(run_) : std::nullopt) {
            const Deed& deed = run_.events[*last];
            add_responses(*last);
            add(*last, Weight::essential);
            add_current_view(*last);
            if (deed.kind == Deed::Kind::sent && run_.messages[deed.item].peer) {
                add_earlier_messages(*last);
            }
        }
        if (const auto stuck = is_unsafe ? std::nullopt : stuck_block(run_)) {
            const Deed& deed = run_.events[*stuck];
            const Index last = run_.last([&](const Deed& event) { return event.who == deed.who; }).value();
            add(last, Weight::essential, words_.tally(last, deed.block), words_.votes_for(last, deed.block));
        }
        for (const BlockRef& block : named_) {
            if (const auto commit = first_commit(run_, block)) {
                add_commit(*commit, block, Weight::background);
            }
        }
        add_logged_acceptance();
        add_false_elapsed_time();
        add_futile_views();
        story_.guarantee = is_unsafe ? "safety" : "liveness";
        const std::string finding = words_.with_names(summary_of(run_.violation));
        story_.broken = fmt::format("A {} check fails: {}.", story_.guarantee, readable(finding, finding_bytes_max));
    }

    // Prefers a message that a removed check would have rejected to the first difference between the two runs.
    void add_turning_point() {
        const auto is_objected = [this](const Deed& event) {
            return event.kind == Deed::Kind::sent && !run_.messages[event.item].objection.empty();
        };
        const auto is_narrated = [&](const Deed& event) {
            return is_objected(event) && draft_of(run_.index_of(event)) != nullptr;
        };
        objected_ = run_.first(is_narrated);
        if (const auto first = run_.first(is_objected);
            !objected_ && first && (!parting_ || run_.events[*first].at <= parting_time())) {
            objected_ = first;
        }
        if (objected_) {
            add(*objected_, Weight::turning_point);
        } else if (other_result_) {
            add(*other_result_, Weight::turning_point);
        } else if (const auto proposal = own_proposal_at_parting()) {
            add(*proposal, Weight::turning_point);
        } else if (parting_ && parting_->is_in_broken) {
            add_with_cause(parting_->event, Weight::turning_point);
        }
    }
    // A primary accepts its block just before it sends the proposal.
    [[nodiscard]] std::optional<Index> own_proposal_at_parting() const {
        if (!parting_ || !parting_->is_in_broken || run_.events[parting_->event].kind != Deed::Kind::accepted) {
            return std::nullopt;
        }
        const auto proposal = proposal_of(run_.events[parting_->event].block);
        return proposal > parting_->event ? proposal : std::nullopt;
    }
    [[nodiscard]] sim::TimeUs parting_time() const {
        return (parting_.value().is_in_broken ? run_ : sound_).events[parting_.value().event].at;
    }

    [[nodiscard]] bool stays_down(Index index) const {
        const auto restarts = [&](const Deed& event) {
            return event.kind == Deed::Kind::restarted && event.who == run_.events[index].who;
        };
        return run_.events[index].kind == Deed::Kind::crashed && !run_.first(restarts, index);
    }

    // Adds the injected faults without repetitions, and the restarts since the first step.
    void add_faults() {
        const Index begin = drafts_.empty() ? 0 : drafts_.begin()->first / 2;
        std::map<sim::TimeUs, std::pair<Index, Phrases::Parties>> restarts;
        std::set<std::string> narrated;
        for (Index index = 0; index < run_.events.size(); ++index) {
            const Deed& event = run_.events[index];
            if (event.kind == Deed::Kind::injected && !is_routine(run_.scenario.plan.at(event.item)) &&
                narrated.insert(words_.deed(index)).second) {
                add(index, run_.is_correct_replica(event.who) && harm_.kind != Harm::Kind::other ? Weight::background
                                                                                                 : Weight::context);
            } else if ((event.kind == Deed::Kind::noted && run_.is_correct_replica(event.who)) || stays_down(index)) {
                add(index, Weight::background);
            } else if (event.kind == Deed::Kind::restarted && index >= begin) {
                restarts.try_emplace(event.at, index, Phrases::Parties()).first->second.second.insert(event.who);
            }
        }
        for (const auto& [at, restart] : restarts) {
            const auto& [index, who] = restart;
            add(index, Weight::background,
                words_.parties(who) + (who.size() > 1 ? " restart after a crash" : " restarts after a crash"));
        }
    }

    void number_steps() {
        story_.steps.clear();
        std::size_t turning = 0;
        for (const auto& [key, draft] : drafts_) {
            const Deed& deed = run_.events[key / 2];
            const auto executes = [&](const Deed& event) {
                return deed.kind == Deed::Kind::committed && event.kind == Deed::Kind::executed &&
                       event.who == deed.who && event.block == deed.block;
            };
            const sim::TimeUs until = run_.events[run_.first(executes, key / 2).value_or(key / 2)].at;
            story_.steps.push_back({deed.at, until, sentence(readable(draft.text, step_bytes_max)), draft.messages});
            turning = draft.weight == Weight::turning_point ? story_.steps.size() : turning;
        }
        if (!attack_.change.empty()) {
            const std::string end =
                sound_.result.passed ? "That run breaks no guarantee." : "That run fails a check too.";
            const char* with = attack_.change.without.empty()       ? "safe quorum"
                               : attack_.change.words().size() == 1 ? "rule"
                                                                    : "rules";
            story_.instead = fmt::format("With the {}, {}. {}", with, readable(instead(turning), step_bytes_max), end);
        }
    }

    // Returns the first NEW-VIEW of the run with the rules that gives a view of the story another base.
    [[nodiscard]] std::optional<Index> other_new_view() const {
        return sound_.first([this](const Deed& event) {
            const auto* start = sound_.content_of<consensus::NewView>(event, Deed::Kind::sent);
            return start != nullptr && !narrated_views_.contains({start->view, start->base.block}) &&
                   std::ranges::any_of(narrated_views_,
                                       [&](const auto& narrated) { return narrated.first == start->view; });
        });
    }

    [[nodiscard]] std::string instead(std::size_t step) const {
        if (objected_) {
            const Transcript::Message& message = run_.messages[run_.events[*objected_].item];
            return fmt::format("{} the {} of step {}: {}", message.peer ? "replicas reject" : "the client rejects",
                               message.summary.kind, step, message.objection);
        }
        if (other_result_) {
            return fmt::format("the replicas execute the same block as in step {}, but with another result", step);
        }
        if (!parting_) {
            return "the replicas send the same messages up to here, but pass the check";
        }
        const Phrases words(sound_, named_);
        if (const auto start = other_new_view(); start && !parting_->is_in_broken) {
            return words.deed(*start);
        }
        if (!parting_->is_in_broken) {
            const auto before =
                std::ranges::count_if(story_.steps, [&](const auto& each) { return each.at < parting_time(); });
            return fmt::format("the run first differs {}: {}",
                               before == 0 ? "before step 1" : fmt::format("after step {}", before),
                               words.deed(parting_->event));
        }
        const std::string same = fmt::format("the run is the same until step {}", step);
        const auto other = parting_->same ? parting_->same : parting_->next;
        const sim::TimeUs delay = other ? sound_.events[*other].at - parting_time() : 0;
        if (parting_->same) {
            const std::string cause = words.cause(*other);
            return fmt::format("{}, which comes {} later{}", same, ms_text(in_ms(delay)),
                               cause.empty() ? "" : ", after " + cause);
        }
        if (other && words.deed(*other) == words_.deed(parting_->event)) {
            const auto* proposal = sound_.content_of<consensus::Propose>(sound_.events[*other], Deed::Kind::sent);
            const auto* own = run_.content_of<consensus::Propose>(run_.events[parting_->event], Deed::Kind::sent);
            const auto elapsed = proposal != nullptr ? elapsed_time_of(sound_, *proposal->block) : std::nullopt;
            const auto own_elapsed = own != nullptr ? elapsed_time_of(run_, *own->block) : std::nullopt;
            return elapsed && own_elapsed && elapsed->stated_ms != own_elapsed->stated_ms
                       ? fmt::format("{}, whose block states {} of elapsed time instead of {}", same,
                                     ms_text(elapsed->stated_ms), ms_text(own_elapsed->stated_ms))
                       : same + ", which differs only in details that the story does not show";
        }
        if (other && delay <= sim::ms) {
            return fmt::format("{}. Instead, {}", same, words.deed(*other));
        }
        if (other && run_.message_of(run_.events[parting_->event]) != nullptr) {
            return fmt::format("{}. Instead, {} later, {}", same, ms_text(in_ms(delay)), words.deed(*other));
        }
        return fmt::format("{}, where {}", same, words_.omission(parting_->event));
    }

    const Attack& attack_;
    const Transcript &run_, &sound_;
    const Harm harm_ = harm_of(run_);
    const std::optional<Divergence> parting_ = attack_.change.empty() ? std::nullopt : divergence_of(run_, sound_);
    const std::optional<Index> other_result_ = first_other_result(run_, sound_);
    const std::vector<BlockRef> named_ = blocks_to_name(run_, harm_, parting_);
    const Phrases words_{run_, named_};
    std::optional<Index> objected_;
    std::set<std::pair<consensus::View, BlockRef>> narrated_views_;  // With their bases.
    std::map<std::size_t, Draft> drafts_;                            // In the order of the run.
    AttackStory story_;
};

}  // namespace

std::vector<std::string> AttackStory::lines() const {
    std::vector<std::string> all;
    for (const std::string& text : opening) {
        add_wrapped(all, text);
    }
    for (std::size_t i = 0; i < steps.size(); ++i) {
        add_wrapped(all, fmt::format("{:2}. {}", i + 1, steps[i].text));
    }
    add_wrapped(all, broken);
    if (!instead.empty()) {
        add_wrapped(all, instead);
    }
    return all;
}

AttackStory narrate_attack(const Attack& attack, const Transcript& broken, const Transcript& sound) {
    return AttackNarrator(attack, broken, sound).narrate();
}

}  // namespace loyal::lab
