#include "cli/experiment/traitor_report.h"

#include <algorithm>
#include <array>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>

#include "cli/terminal/output.h"
#include "faults/trigger.h"

namespace loyal::cli {
namespace {

// Replies further apart than this belong to different requests, even if they have the same nonce.
constexpr std::uint64_t same_request_ms = 2'000;

// Returns "replica 1" or "replicas 1, 2 and 3".
std::string replicas_phrase(const ReplicaSet& ids) {
    if (ids.size() <= 1) {
        return ids.empty() ? "no replica" : fmt::format("replica {}", *ids.begin());
    }
    return fmt::format("replicas {} and {}", fmt::join(ids.begin(), std::prev(ids.end()), ", "), *ids.rbegin());
}

std::string count_phrase(std::uint64_t count, std::string_view noun) {
    return fmt::format("{} {}{}", count, noun, count == 1 ? "" : "s");
}

std::string action_phrase(const TraitorActivity::Action& action) {
    // The kinds of message are in upper case.
    const bool is_message = std::ranges::none_of(action.subject, [](char c) { return c >= 'a' && c <= 'z'; });
    const std::string noun = action.subject + (is_message ? " message" : "");
    std::string text = action.verb == "added" ? "sent " + count_phrase(action.count, "extra " + noun)
                                              : action.verb + " " + count_phrase(action.count, noun);
    if (is_message || !action.peers.empty()) {
        text += action.verb == "withheld" || action.verb == "ignored" ? " from " : " to ";
        text += action.peers.empty() ? "clients" : replicas_phrase(action.peers);
    }
    if (action.delay_ms > 0) {
        text += fmt::format(" by up to {} ms", action.delay_ms);
    }
    return action.example.empty() ? text
                                  : fmt::format("{} ({}{})", text, action.count > 1 ? "e.g. " : "", action.example);
}

struct ReactionPhrase {
    const char* kind = nullptr;
    const char* text = nullptr;
    const char* unit = nullptr;  // Null if the count is not shown.
};
constexpr std::array<ReactionPhrase, 5> reaction_phrases{{
    {"rejected", "rejected its messages", "message"},
    {"banned", "temporarily banned it", "ban"},
    {"replaced", "changed to a view with another primary"},
    {"evidence", "recorded evidence against it"},
    {"clock", "found its clock wrong and kept the majority's time"},
}};

// The part of the report about one Byzantine replica.
class TraitorSection {
 public:
    TraitorSection(const ClusterActivity& cluster, std::uint16_t id, const TraitorActivity& traitor)
        : cluster_(cluster), id_(id), traitor_(traitor) {}

    // Unless `is_tolerated`, nothing is presented as having stopped the replica.
    [[nodiscard]] Json build(bool is_tolerated);

 private:
    enum class Effect : std::uint8_t { defense, harm, neutral };
    struct Finding {
        Effect effect;
        const char* kind;
        ReplicaSet observers;
        std::string text;
    };
    using Commits = std::map<std::string, ReplicaSet>;  // The correct replicas that committed each block.

    [[nodiscard]] Commits commits_at(std::uint64_t height) const;
    [[nodiscard]] ReplicaSet voters_of(std::uint64_t height, const std::string& block) const;
    [[nodiscard]] ReplicaSet senders_of(const ReturnedResult& result) const;
    [[nodiscard]] std::string name_of(const ReturnedResult& result) const;
    [[nodiscard]] std::vector<std::string> waiting_for() const;
    void add_action(const TraitorActivity::Action& action, const std::string& text);
    void add_proposal(const TraitorActivity::FalseProposal& proposal);
    void add_result(const TraitorActivity::FalseResult& result);
    void add_reaction(const ReactionPhrase& phrase, bool is_own);
    void add_reactions();
    void add_new_primary();
    void add_fork();
    void add_progress();

    const ClusterActivity& cluster_;
    const std::uint16_t id_;
    const TraitorActivity& traitor_;
    Json actions_ = Json::array();
    std::vector<Finding> findings_;
    bool shows_fork_ = false;
};

TraitorSection::Commits TraitorSection::commits_at(std::uint64_t height) const {
    Commits commits;
    for (const auto& [id, replica] : cluster_.replicas) {
        const auto slot = replica.heights.find(height);
        if (!replica.traitor && slot != replica.heights.end() && !slot->second.committed.empty()) {
            commits[slot->second.committed].insert(id);
        }
    }
    return commits;
}

ReplicaSet TraitorSection::voters_of(std::uint64_t height, const std::string& block) const {
    ReplicaSet voters;
    for (const auto& [id, replica] : cluster_.replicas) {
        if (const auto slot = replica.heights.find(height);
            slot != replica.heights.end() && slot->second.voted.contains(block)) {
            voters.insert(id);
        }
    }
    return voters;
}

ReplicaSet TraitorSection::senders_of(const ReturnedResult& result) const {
    const auto matches = [&](const ReturnedResult& each) {
        return each.request == result.request && each.digest == result.digest &&
               std::max(each.at_ms, result.at_ms) - std::min(each.at_ms, result.at_ms) <= same_request_ms;
    };
    ReplicaSet senders;
    for (const auto& [id, replica] : cluster_.replicas) {
        if (std::ranges::any_of(replica.results, matches)) {
            senders.insert(id);
        }
    }
    return senders;
}

// A replica may have sent only the digest of a result that another reply holds in full.
std::string TraitorSection::name_of(const ReturnedResult& result) const {
    std::string says = result.says;
    for (const auto& [id, replica] : cluster_.replicas) {
        for (const ReturnedResult& each : replica.results) {
            if (says.empty() && each.digest == result.digest) {
                says = each.says;
            }
        }
    }
    return says.empty() ? "result " + result.digest : fmt::format("{} ({})", says, result.digest);
}

std::vector<std::string> TraitorSection::waiting_for() const {
    const std::uint64_t primary = cluster_.replicas.at(id_).primary;
    std::vector<std::string> events;
    for (const std::string& behaviour : traitor_.behaviours) {
        const faults::Trigger trigger = faults::trigger_of(behaviour);
        std::string event =
            trigger.as_primary && primary != id_
                ? fmt::format("its turn as primary (now replica {}), and then {}", primary, trigger.event)
                : std::string(trigger.event);
        if (std::ranges::count(events, event) == 0) {
            events.push_back(std::move(event));
        }
    }
    return events;
}

void TraitorSection::add_action(const TraitorActivity::Action& action, const std::string& text) {
    actions_.push_back({{"verb", action.verb},
                        {"subject", action.subject},
                        {"count", action.count},
                        {"peers", action.peers},
                        {"text", text}});
}

void TraitorSection::add_proposal(const TraitorActivity::FalseProposal& proposal) {
    std::map<std::string, std::string> letters;
    std::vector<std::string> sent, outcomes;
    ReplicaSet recipients, observers;
    const Commits commits = commits_at(proposal.height);
    bool has_loser = false;
    for (const TraitorActivity::Version& version : proposal.versions) {
        const std::string letter(1, static_cast<char>('A' + sent.size()));
        letters[version.id] = letter;
        sent.push_back(fmt::format("block {} ({}{}) to {}", letter, version.id,
                                   version.says.empty() ? "" : ", " + version.says, replicas_phrase(version.to)));
        recipients.insert(version.to.begin(), version.to.end());
        const ReplicaSet voters = voters_of(proposal.height, version.id);
        observers.insert(voters.begin(), voters.end());
        outcomes.push_back(fmt::format("{} got {} of {} votes needed ({})", letter, voters.size(), cluster_.quorum.q,
                                       replicas_phrase(voters)));
        has_loser = has_loser || !commits.contains(version.id);
    }
    const std::string where = fmt::format("at height {} in view {}", proposal.height, proposal.view);
    add_action(
        {sent.size() > 1 ? "equivocated" : "falsified", "block", "", 1, 0, recipients},
        fmt::format("{}, sent {}{}", where, fmt::join(sent, " and "),
                    letters.contains(proposal.original) ? "" : " instead of the correct block " + proposal.original));

    // A replica that has no record of the height any more may have voted, so the counts would be too low.
    if (std::ranges::any_of(cluster_.replicas, [&](const auto& each) {
            const auto& heights = each.second.heights;
            return !heights.contains(proposal.height) && heights.upper_bound(proposal.height) != heights.end();
        })) {
        outcomes = {"the records of the votes are incomplete"};
    }
    for (const auto& [block, ids] : commits) {
        // A later view can adopt a block that had too few votes in its own.
        const bool is_short = voters_of(proposal.height, block).size() < cluster_.quorum.q;
        outcomes.push_back(fmt::format("{} {}committed {}", replicas_phrase(ids), is_short ? "later " : "",
                                       letters.contains(block) ? letters[block] : "another block, " + block));
        observers.insert(ids.begin(), ids.end());
    }
    const bool is_fork = commits.size() > 1;
    shows_fork_ = shows_fork_ || is_fork;
    const Effect effect = is_fork ? Effect::harm : commits.size() == 1 && has_loser ? Effect::defense : Effect::neutral;
    findings_.push_back({effect, is_fork ? "disagreement" : "votes", observers,
                         fmt::format("{}, {}", where, fmt::join(outcomes, "; "))});
}

void TraitorSection::add_result(const TraitorActivity::FalseResult& result) {
    const char* request = result.is_read ? "read" : "write";
    const std::string lie = name_of(result.sent), truth = name_of(result.original);
    // A correct replica may have returned a stale result just before, when that result was still current.
    ReplicaSet liars = senders_of(result.sent), truthful = senders_of(result.original);
    std::erase_if(liars, [this](std::uint16_t id) { return !cluster_.replicas.at(id).traitor; });
    truthful.erase(id_);
    // The client may have disconnected before the replica could send the result.
    add_action({"falsified", "result", "", 1, 0, {}},
               liars.contains(id_) ? fmt::format("answered a {} with {} instead of {}", request, lie, truth)
                                   : fmt::format("computed {} instead of {} for a {}", lie, truth, request));
    const std::size_t needed = cluster_.quorum.w;
    if (liars.size() >= needed) {
        findings_.push_back({Effect::harm, "replies", liars,
                             fmt::format("{} answered a {} with {}, and a client may accept a result from {}",
                                         replicas_phrase(liars), request, lie, count_phrase(needed, "replica"))});
    } else if (!truthful.empty() && !liars.empty()) {
        findings_.push_back({truthful.size() >= needed ? Effect::defense : Effect::neutral, "replies", truthful,
                             fmt::format("{} answered the {} with {}; {} got {} of {} matching replies needed",
                                         replicas_phrase(truthful), request, truth, lie, liars.size(), needed)});
    }
}

// Reactions from before the replica's first action belong to an earlier fault.
void TraitorSection::add_reaction(const ReactionPhrase& phrase, bool is_own) {
    ReplicaSet observers;
    std::uint64_t count = 0;
    bool shows_count = phrase.unit != nullptr;
    std::string reason;
    for (const auto& [id, replica] : cluster_.replicas) {
        const auto found = replica.reactions.find({id_, phrase.kind});
        if ((is_own ? id != id_ : replica.traitor.has_value()) || found == replica.reactions.end() ||
            found->second.last_ms < traitor_.first_action_ms) {
            continue;
        }
        const ReplicaActivity::Reaction& reaction = found->second;
        observers.insert(id);
        count += reaction.count;
        shows_count = shows_count && reaction.first_ms >= traitor_.first_action_ms;
        const std::string quoted = fmt::format(" (replica {}: {})", id, reaction.reason);
        if (!reaction.reason.empty() && quoted.size() > reason.size()) {
            reason = quoted;
        }
    }
    if (!observers.empty()) {
        findings_.push_back(
            {Effect::defense, phrase.kind, observers,
             fmt::format("{} {}{}{}", replicas_phrase(observers), phrase.text,
                         shows_count ? ", " + count_phrase(count, phrase.unit) + " in all" : "", reason)});
    }
}

void TraitorSection::add_reactions() {
    for (const ReactionPhrase& phrase : reaction_phrases) {
        add_reaction(phrase, false);
    }
    add_reaction({"diverged", "found that its own state had diverged, and stopped using it"}, true);
    // A replica's unmodified consensus core can request a view change too.
    if (std::ranges::any_of(traitor_.actions, [](const TraitorActivity::Action& action) {
            return action.verb == "added" && (action.subject == "VIEW-CHANGE" || action.subject == "PRE-VOTE");
        })) {
        add_reaction({"stayed", "did not follow its request for a view change"}, false);
    }
}

// A view can also end without a timeout, because of evidence or as planned. The replicas do not record which.
void TraitorSection::add_new_primary() {
    std::map<std::uint64_t, ReplicaSet> followers;
    for (const auto& [id, replica] : cluster_.replicas) {
        if (!traitor_.false_proposals.empty() && !replica.traitor && replica.primary != id_) {
            followers[replica.primary].insert(id);
        }
    }
    for (const auto& [primary, ids] : followers) {
        findings_.push_back(
            {Effect::neutral, "primary", ids,
             fmt::format("{} changed to a view with replica {} as primary", replicas_phrase(ids), primary)});
    }
}

void TraitorSection::add_fork() {
    std::set<std::uint64_t> heights;
    for (const auto& [id, replica] : cluster_.replicas) {
        for (const auto& [height, slot] : replica.heights) {
            if (slot.at_ms >= traitor_.first_action_ms) {  // An earlier commit is not this traitor's doing.
                heights.insert(height);
            }
        }
        if (!replica.traitor && !replica.halted.empty()) {
            findings_.push_back(
                {Effect::neutral, "halted", {id}, fmt::format("replica {} halted: {}", id, replica.halted)});
        }
    }
    const auto forked =
        std::ranges::find_if(heights, [this](std::uint64_t each) { return commits_at(each).size() > 1; });
    if (shows_fork_ || forked == heights.end()) {
        return;
    }
    std::vector<std::string> sides;
    ReplicaSet observers;
    for (const auto& [block, ids] : commits_at(*forked)) {
        sides.push_back(fmt::format("{} committed block {}", replicas_phrase(ids), block));
        observers.insert(ids.begin(), ids.end());
    }
    findings_.push_back(
        {Effect::harm, "disagreement", observers, fmt::format("at height {}, {}", *forked, fmt::join(sides, "; "))});
}

// Reports the highest block that a correct replica has committed since the first action.
void TraitorSection::add_progress() {
    std::optional<std::uint64_t> top;
    ReplicaSet correct, waiting;
    for (const auto& [id, replica] : cluster_.replicas) {
        if (replica.traitor) {
            continue;
        }
        correct.insert(id);
        if (replica.pending_writes > 0) {
            waiting.insert(id);
        }
        for (const auto& [height, slot] : replica.heights) {
            if (!slot.committed.empty() && slot.at_ms >= traitor_.first_action_ms) {
                top = std::max(top.value_or(0), height);
            }
        }
    }
    if (!waiting.empty()) {
        findings_.push_back({Effect::neutral, "pending", waiting, "writes are waiting at " + replicas_phrase(waiting)});
    }
    if (!top) {
        if (!correct.empty()) {
            findings_.push_back({Effect::neutral, "no_progress", correct,
                                 replicas_phrase(correct) + " committed no block since its first action" +
                                     (waiting.empty() ? "; no write is waiting" : "")});
        }
        return;
    }
    for (const auto& [block, ids] : commits_at(*top)) {
        const ReplicaSet voters = voters_of(*top, block);
        const bool did_without =
            voters.size() >= cluster_.quorum.q && !voters.contains(id_) &&
            std::ranges::any_of(traitor_.actions, [](const auto& each) { return each.subject == "VOTE"; });
        findings_.push_back(
            {did_without ? Effect::defense : Effect::neutral, did_without ? "quorum" : "progress", ids,
             fmt::format("{} went on to commit block {} at height {}{}", replicas_phrase(ids), block, *top,
                         did_without ? "; " + replicas_phrase(voters) + " formed a quorum without it" : "")});
    }
}

Json TraitorSection::build(bool is_tolerated) {
    const bool acted = !traitor_.actions.empty();
    if (acted) {
        for (const auto& proposal : traitor_.false_proposals) {
            add_proposal(proposal);
        }
        for (const auto& result : traitor_.false_results) {
            add_result(result);
        }
        for (const auto& action : traitor_.actions) {
            add_action(action, action_phrase(action));
        }
        add_reactions();
        add_new_primary();
        add_fork();
        add_progress();
    }
    const bool is_contained = is_tolerated && std::ranges::count(findings_, Effect::harm, &Finding::effect) == 0;
    Json stopped_by = Json::array(), harm = Json::array(), observed = Json::array();
    for (const Finding& each : findings_) {
        Json& list = each.effect == Effect::harm                      ? harm
                     : each.effect == Effect::defense && is_contained ? stopped_by
                                                                      : observed;
        list.push_back({{"kind", each.kind}, {"observers", each.observers}, {"text", each.text}});
    }
    return {{"id", id_},
            {"fault", traitor_.fault},
            {"age_ms", std::max(cluster_.replicas.at(id_).now_ms, traitor_.set_ms) - traitor_.set_ms},
            {"waiting_for", acted ? std::vector<std::string>() : waiting_for()},
            {"actions", std::move(actions_)},
            {"stopped_by", std::move(stopped_by)},
            {"not_stopped", std::move(harm)},
            {"observed", std::move(observed)}};
}

}  // namespace

Json traitor_report(const ClusterActivity& cluster) {
    const auto traitors = static_cast<std::size_t>(
        std::ranges::count_if(cluster.replicas, [](const auto& each) { return each.second.traitor.has_value(); }));
    const bool is_tolerated = traitors <= cluster.quorum.fb && traitors + cluster.missing.size() <= cluster.quorum.f;
    Json sections = Json::array(), notes = Json::array(), missing = Json::array();
    for (const auto& [id, replica] : cluster.replicas) {
        if (replica.traitor) {
            sections.push_back(TraitorSection(cluster, id, *replica.traitor).build(is_tolerated));
        }
    }
    for (const auto& [id, why] : cluster.missing) {
        missing.push_back(id);
        notes.push_back(
            fmt::format("replica {} sent no report, so its actions, votes and replies are not counted: {}", id, why));
    }
    if (traitors > cluster.quorum.fb) {
        notes.push_back(fmt::format("this cluster has {} and tolerates {}, so nothing is listed as having stopped one",
                                    count_phrase(traitors, "Byzantine replica"), cluster.quorum.fb));
    } else if (traitors > 0 && !is_tolerated) {
        notes.push_back(
            fmt::format("{} replicas are Byzantine or sent no report, and this cluster tolerates {}, so "
                        "nothing is listed as having stopped one",
                        traitors + cluster.missing.size(), count_phrase(cluster.quorum.f, "fault")));
    }
    return {{"traitors", std::move(sections)}, {"missing", std::move(missing)}, {"notes", std::move(notes)}};
}

}  // namespace loyal::cli
