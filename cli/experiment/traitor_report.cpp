#include "cli/experiment/traitor_report.h"

#include <algorithm>
#include <array>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>

#include "base/text/phrases.h"
#include "cli/terminal/output.h"
#include "faults/trigger.h"
#include "lab/report/text.h"

namespace loyal::cli {
namespace {

// Replies further apart than this belong to different requests, even if they have the same nonce.
constexpr std::uint64_t same_request_ms = 2'000;

// Returns "replica 1" or "replicas 1, 2 and 3".
std::string replicas_phrase(const ReplicaSet& ids) {
    return ids.empty() ? "no replica" : lab::replicas_text({ids.begin(), ids.end()});
}

// Returns true if the action's subject is a kind of message. Those names are in upper case.
bool is_message(const TraitorActivity::Action& action) {
    return std::ranges::none_of(action.subject, [](char c) { return c >= 'a' && c <= 'z'; });
}

// Returns the peers of an action, with a leading space, or an empty string if it has none.
std::string peers_phrase(const TraitorActivity::Action& action) {
    if (!is_message(action) && action.peers.empty()) {
        return "";
    }
    return (action.verb == "withheld" || action.verb == "ignored" ? " from " : " to ") +
           (action.peers.empty() ? "clients" : replicas_phrase(action.peers));
}

// Returns what an action concerned, in plain words if it is a common message: "votes" or "one extra proposal".
std::string object_phrase(const TraitorActivity::Action& action) {
    static const std::map<std::string, std::string> nouns{
        {"PROPOSE", "proposal"},        {"VOTE", "vote"},
        {"HEARTBEAT", "heartbeat"},     {"VIEW-CHANGE", "view change request"},
        {"PRE-VOTE", "pre-vote"},       {"BLOCKS", "block transfer"},
        {"STATE-CHUNK", "state chunk"}, {"CLOCK-ANSWER", "clock report"},
        {"REPLY", "response"}};
    const auto known = nouns.find(action.subject);
    const std::string noun =
        known != nouns.end() ? known->second : action.subject + (is_message(action) ? " message" : "");
    const std::string extra = action.verb == "added" ? "extra " : "";
    return action.count == 1 ? "one " + extra + noun : extra + noun + "s";
}

std::string action_phrase(const TraitorActivity::Action& action) {
    const std::string noun = action.subject + (is_message(action) ? " message" : "");
    std::string text = action.verb == "added" ? "sent " + pluralize(action.count, "extra " + noun)
                                              : action.verb + " " + pluralize(action.count, noun);
    text += peers_phrase(action);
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
    TraitorSection(const ClusterActivity& cluster, MemberNumber id, const TraitorActivity& traitor)
        : cluster_(cluster), id_(id), traitor_(traitor) {}

    // Unless `is_tolerated`, nothing is presented as having stopped the replica.
    [[nodiscard]] Json build(bool is_tolerated);

 private:
    enum class Effect : std::uint8_t { neutral, defense, harm };  // In order of importance.
    struct Finding {
        Effect effect;
        const char* kind;
        ReplicaSet observers;
        std::string text;
    };
    // Three sentences without hashes, about the most important false block or result if there is one.
    struct Story {
        Effect effect = Effect::neutral;
        std::string action, reaction, outcome;
    };
    using Commits = std::map<std::string, ReplicaSet>;  // The correct replicas that committed each block.

    [[nodiscard]] Commits commits_at(std::uint64_t height) const;
    [[nodiscard]] ReplicaSet voters_of(std::uint64_t height, const std::string& block) const;
    [[nodiscard]] ReplicaSet senders_of(const ReturnedResult& result) const;
    [[nodiscard]] std::string content_of(const ReturnedResult& result) const;
    [[nodiscard]] std::string name_of(const ReturnedResult& result) const;
    [[nodiscard]] std::string main_actions() const;
    [[nodiscard]] std::vector<std::string> story() const;
    void consider(Story candidate);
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
    const MemberNumber id_;
    const TraitorActivity& traitor_;
    Json actions_ = Json::array();
    std::vector<Finding> findings_;
    bool shows_fork_ = false;
    Story story_;
    std::vector<std::pair<ReplicaSet, std::string>> reactions_;  // For the story: the replicas, and what they did.
    std::string progress_;                                       // For the story.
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
std::string TraitorSection::content_of(const ReturnedResult& result) const {
    std::string excerpt = result.excerpt;
    for (const auto& [id, replica] : cluster_.replicas) {
        for (const ReturnedResult& each : replica.results) {
            if (excerpt.empty() && each.digest == result.digest) {
                excerpt = each.excerpt;
            }
        }
    }
    return excerpt;
}

std::string TraitorSection::name_of(const ReturnedResult& result) const {
    const std::string excerpt = content_of(result);
    return excerpt.empty() ? "result " + result.digest : fmt::format("{} ({})", excerpt, result.digest);
}

// Returns the two most frequent actions. Actions on proposals and votes come first, because they concern consensus.
std::string TraitorSection::main_actions() const {
    std::vector<TraitorActivity::Action> actions = traitor_.actions;
    std::ranges::stable_sort(actions, std::greater<>(), [](const TraitorActivity::Action& each) {
        return std::pair(each.subject == "PROPOSE" || each.subject == "VOTE", each.count);
    });
    const auto begin = [](const TraitorActivity::Action& action) {
        return (action.verb == "added" ? "sent" : action.verb) + " " + object_phrase(action);
    };
    const TraitorActivity::Action& first = actions.front();
    std::string text = begin(first);
    if (actions.size() == 1) {
        text += peers_phrase(first);
    } else if (const auto& second = actions[1];
               second.verb == first.verb && peers_phrase(second) == peers_phrase(first)) {
        text += " and " + object_phrase(second) + peers_phrase(first);
    } else {
        text += peers_phrase(first) + ", and " + begin(second) + peers_phrase(second);
    }
    return actions.size() > 2 ? text + ", among other actions" : text;
}

void TraitorSection::consider(Story candidate) {
    if (story_.action.empty() || candidate.effect > story_.effect) {
        story_ = std::move(candidate);
    }
}

std::vector<std::string> TraitorSection::story() const {
    std::vector<std::string> lines;
    if (traitor_.actions.empty()) {
        lines.push_back(fmt::format("replica {} has not acted yet", id_));
        if (const std::vector<std::string> events = waiting_for(); !events.empty()) {
            lines.push_back(fmt::format("it waits for {}", fmt::join(events, ", or for ")));
        }
    } else {
        std::string reactions;
        for (std::size_t i = 0; i < reactions_.size(); ++i) {
            const auto& [ids, what] = reactions_[i];
            const bool by_same = i > 0 && ids == reactions_[i - 1].first;
            reactions += (i == 0 ? "" : by_same ? " and " : ", and ") + (by_same ? "" : replicas_phrase(ids) + " ");
            reactions += what;
        }
        const auto first_of = [](const std::string& text, const std::string& other) {
            return text.empty() ? other : text;
        };
        lines = {fmt::format("replica {} {}", id_, first_of(story_.action, main_actions())),
                 first_of(story_.reaction, first_of(reactions, "no correct replica recorded a reaction to it")),
                 first_of(story_.outcome, first_of(progress_, "no correct replica sent a report"))};
    }
    for (std::string& line : lines) {
        line = lab::capitalized(line) + '.';
    }
    return lines;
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
        if (!std::ranges::contains(events, event)) {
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
    std::vector<std::string> sent, outcomes, plain_sent, tallies, plain_commits;
    ReplicaSet recipients, observers;
    const Commits commits = commits_at(proposal.height);
    bool has_loser = false;
    for (const TraitorActivity::Version& version : proposal.versions) {
        const std::string letter(1, static_cast<char>('A' + sent.size()));
        letters[version.id] = letter;
        sent.push_back(fmt::format("block {} ({}{}) to {}", letter, version.id,
                                   version.excerpt.empty() ? "" : ", " + version.excerpt, replicas_phrase(version.to)));
        recipients.insert(version.to.begin(), version.to.end());
        const ReplicaSet voters = voters_of(proposal.height, version.id);
        observers.insert(voters.begin(), voters.end());
        outcomes.push_back(fmt::format("{} got {} of {} votes needed ({})", letter, voters.size(), cluster_.quorum.q,
                                       replicas_phrase(voters)));
        // Show the excerpt only if it is unique. Blocks that differ only outside their operations have the same one.
        const bool shows_content =
            !version.excerpt.empty() &&
            std::ranges::count(proposal.versions, version.excerpt, &TraitorActivity::Version::excerpt) == 1;
        plain_sent.push_back(fmt::format("{}block {}{} to {}", proposal.versions.size() == 1 ? "a falsified " : "",
                                         letter, shows_content ? " (" + version.excerpt + ")" : "",
                                         replicas_phrase(version.to)));
        tallies.push_back(fmt::format("block {} got {}{}", letter, cluster_.missing.empty() ? "" : "at least ",
                                      pluralize(voters.size(), "vote")));
        has_loser = has_loser || !commits.contains(version.id);
    }
    const std::string where = fmt::format("at height {} in view {}", proposal.height, proposal.view);
    add_action(
        {sent.size() > 1 ? "equivocated" : "falsified", "block", "", 1, 0, recipients},
        fmt::format("{}, sent {}{}", where, fmt::join(sent, " and "),
                    letters.contains(proposal.original) ? "" : " instead of the correct block " + proposal.original));

    // A replica that has no record of the height any more may have voted, so the counts would be too low.
    const bool is_evicted = std::ranges::any_of(cluster_.replicas, [&](const auto& each) {
        const auto& heights = each.second.heights;
        return !heights.contains(proposal.height) && heights.upper_bound(proposal.height) != heights.end();
    });
    if (is_evicted) {
        outcomes = tallies = {"the records of the votes are incomplete"};
    }
    for (const auto& [block, ids] : commits) {
        // A later view can adopt a block that had too few votes in its own.
        const bool is_short =
            !is_evicted && cluster_.missing.empty() && voters_of(proposal.height, block).size() < cluster_.quorum.q;
        outcomes.push_back(fmt::format("{} {}committed {}", replicas_phrase(ids), is_short ? "later " : "",
                                       letters.contains(block) ? letters[block] : "another block, " + block));
        plain_commits.push_back(fmt::format("{} {}committed {}", replicas_phrase(ids), is_short ? "later " : "",
                                            letters.contains(block) ? "block " + letters[block] : "another block"));
        observers.insert(ids.begin(), ids.end());
    }
    const bool is_fork = commits.size() > 1;
    shows_fork_ = shows_fork_ || (is_fork && !sent.empty());
    const Effect effect = is_fork ? Effect::harm : commits.size() == 1 && has_loser ? Effect::defense : Effect::neutral;
    findings_.push_back({effect, is_fork ? "disagreement" : "votes", observers,
                         fmt::format("{}, {}", where, fmt::join(outcomes, "; "))});
    if (!plain_sent.empty()) {
        consider({effect, fmt::format("proposed {}", fmt::join(plain_sent, ", and ")),
                  fmt::format("{}; a quorum is {}", fmt::join(tallies, ", and "), cluster_.quorum.q),
                  is_fork           ? fmt::format("the log forked: {}", fmt::join(plain_commits, ", but "))
                  : commits.empty() ? "no correct replica reports a commit at that height"
                                    : plain_commits.front()});
    }
}

void TraitorSection::add_result(const TraitorActivity::FalseResult& result) {
    const char* request = result.is_read ? "read" : "write";
    const std::string lie = name_of(result.sent), truth = name_of(result.original);
    // A correct replica may have returned a stale result just before, when that result was still current.
    ReplicaSet liars = senders_of(result.sent), truthful = senders_of(result.original);
    std::erase_if(liars, [this](MemberNumber id) { return !cluster_.replicas.at(id).traitor; });
    truthful.erase(id_);
    // The client may have disconnected before the replica could send the result.
    add_action({"falsified", "result", "", 1, 0, {}},
               liars.contains(id_) ? fmt::format("answered a {} with {} instead of {}", request, lie, truth)
                                   : fmt::format("computed {} instead of {} for a {}", lie, truth, request));
    const std::size_t needed = cluster_.quorum.w;
    const std::string sent = content_of(result.sent), original = content_of(result.original);
    const std::string action = sent.empty() || original.empty() || sent == original
                                   ? fmt::format("answered a {} with a false result", request)
                                   : fmt::format("answered a {} with {} instead of {}", request, sent, original);
    const std::string tally = fmt::format("the false result came from {}, and a client needs {} that agree",
                                          pluralize(liars.size(), "replica"), needed);
    if (liars.size() >= needed) {
        consider({Effect::harm, liars.contains(id_) ? action : main_actions(), tally,
                  "a client may have accepted the false result"});
        findings_.push_back({Effect::harm, "replies", liars,
                             fmt::format("{} answered a {} with {}, and a client may accept a result from {}",
                                         replicas_phrase(liars), request, lie, pluralize(needed, "replica"))});
    } else if (!truthful.empty() && !liars.empty()) {
        const Effect effect = truthful.size() >= needed ? Effect::defense : Effect::neutral;
        ReplicaSet correct = truthful;
        std::erase_if(correct, [this](MemberNumber id) { return cluster_.replicas.at(id).traitor.has_value(); });
        if (liars.contains(id_) && !correct.empty()) {
            consider({effect, action, tally, replicas_phrase(correct) + " answered with the correct result"});
        }
        findings_.push_back({effect, "replies", truthful,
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
        reactions_.emplace_back(observers, phrase.text);
        findings_.push_back({Effect::defense, phrase.kind, observers,
                             fmt::format("{} {}{}{}", replicas_phrase(observers), phrase.text,
                                         shows_count ? ", " + pluralize(count, phrase.unit) + " in all" : "", reason)});
    }
}

void TraitorSection::add_reactions() {
    for (const ReactionPhrase& phrase : reaction_phrases) {
        add_reaction(phrase, false);
    }
    add_reaction({"diverged", "found that its own state had diverged, and stopped using it"}, true);
    // Count only the view change requests that the fault added, because the replica's unmodified consensus core can
    // send such requests too.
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
    std::vector<std::string> sides, plain_sides;
    ReplicaSet observers;
    for (const auto& [block, ids] : commits_at(*forked)) {
        sides.push_back(fmt::format("{} committed block {}", replicas_phrase(ids), block));
        plain_sides.push_back(replicas_phrase(ids) + (plain_sides.empty() ? " committed one block" : " another"));
        observers.insert(ids.begin(), ids.end());
    }
    story_.outcome = fmt::format("the log forked at height {}: {}", *forked, fmt::join(plain_sides, ", and "));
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
            const std::string text = replicas_phrase(correct) + " committed no block since its first action";
            progress_ = text + (waiting.empty() ? "; no write is waiting" : "; writes are waiting");
            findings_.push_back({Effect::neutral, "no_progress", correct, waiting.empty() ? progress_ : text});
        }
        return;
    }
    for (const auto& [block, ids] : commits_at(*top)) {
        const ReplicaSet voters = voters_of(*top, block);
        const bool did_without =
            voters.size() >= cluster_.quorum.q && !voters.contains(id_) &&
            std::ranges::any_of(traitor_.actions, [](const auto& each) { return each.subject == "VOTE"; });
        progress_ = fmt::format("{} went on to commit a block at height {}{}", replicas_phrase(ids), *top,
                                did_without ? " without its vote" : "");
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
    const bool is_contained = is_tolerated && !std::ranges::contains(findings_, Effect::harm, &Finding::effect);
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
            {"observed", std::move(observed)},
            {"story", story()}};
}

Json rot_section(MemberNumber id, const RotActivity& rot) {
    std::vector<std::string> story;
    if (rot.state_bits > 0) {
        story.push_back(
            fmt::format("The disk flipped {} in the state, which LMDB stores.", pluralize(rot.state_bits, "bit")));
        story.push_back(rot.state_corruptions > 0
                            ? fmt::format("The replica found corruption and stopped using its state: {}.", rot.finding)
                            : "The replica has found no corruption there yet. Its next scrub or read of the record "
                              "will, unless a write has replaced the record.");
    }
    if (rot.state_corruptions > 0) {
        story.emplace_back(rot.state_repairs >= rot.state_corruptions
                               ? "It has repaired its state."
                               : "It is repairing its state; `loyal status` shows the progress.");
    }
    if (rot.log_bits > 0) {
        story.push_back(fmt::format("The disk flipped {} in the consensus log.", pluralize(rot.log_bits, "bit")));
        story.push_back(rot.log_repairs > 0 ? fmt::format("The replica found and repaired {} there.",
                                                          pluralize(rot.log_repairs, "corrupt record"))
                                            : "The replica has repaired no record there yet.");
    }
    return {{"id", id},
            {"state_bits", rot.state_bits},
            {"log_bits", rot.log_bits},
            {"state_corruptions", rot.state_corruptions},
            {"state_repairs", rot.state_repairs},
            {"log_repairs", rot.log_repairs},
            {"story", story}};
}

}  // namespace

Json traitor_report(const ClusterActivity& cluster) {
    const auto traitors = static_cast<std::size_t>(
        std::ranges::count_if(cluster.replicas, [](const auto& each) { return each.second.traitor.has_value(); }));
    const bool is_tolerated = traitors <= cluster.quorum.fb && traitors + cluster.missing.size() <= cluster.quorum.f;
    Json sections = Json::array(), disks = Json::array(), notes = Json::array(), missing = Json::array();
    for (const auto& [id, replica] : cluster.replicas) {
        if (replica.traitor) {
            sections.push_back(TraitorSection(cluster, id, *replica.traitor).build(is_tolerated));
        }
        if (replica.rot) {
            disks.push_back(rot_section(id, *replica.rot));
        }
    }
    for (const auto& [id, why] : cluster.missing) {
        missing.push_back(id);
        notes.push_back(
            fmt::format("replica {} sent no report, so its actions, votes and replies are not counted: {}", id, why));
    }
    if (traitors > cluster.quorum.fb) {
        notes.push_back(fmt::format("this cluster has {} and tolerates {}, so nothing is listed as having stopped one",
                                    pluralize(traitors, "Byzantine replica"), cluster.quorum.fb));
    } else if (traitors > 0 && !is_tolerated) {
        notes.push_back(
            fmt::format("{} replicas are Byzantine or sent no report, and this cluster tolerates {}, so "
                        "nothing is listed as having stopped one",
                        traitors + cluster.missing.size(), pluralize(cluster.quorum.f, "fault")));
    }
    return {{"traitors", std::move(sections)},
            {"missing", std::move(missing)},
            {"notes", std::move(notes)},
            {"disks", std::move(disks)}};
}

}  // namespace loyal::cli
