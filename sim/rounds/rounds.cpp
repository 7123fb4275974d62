#include "sim/rounds/rounds.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <tuple>
#include <utility>

#include "base/limits.h"
#include "sim/rounds/forger.h"

namespace loyal::sim {

using consensus::BlockRef;
using consensus::CoreState;
using consensus::PeerMessage;
using consensus::ReplicaIndex;
using consensus::View;

namespace {

enum RoundsStream : std::uint64_t { schedule_stream = 4'601, cluster_stream, habits_stream, view_stream };

constexpr std::size_t fresh_views = 7, continued_views = 4;
static_assert(schedule_prefix_max + continued_views <= std::tuple_size_v<decltype(RunNumbers::states)>);
constexpr std::size_t writers = 2;      // One further client reads.
constexpr TimeUs round_us = 400;        // Long enough for all that a message causes: two syncs and an execution.
constexpr TimeUs connect_us = 60 * ms;  // Clients have connected to a replica this long after its start.
constexpr TimeUs view_change_us = 400 * ms;
constexpr TimeUs fetching_us = 60 * ms;

template <class... Kind>
bool is_any_of(const PeerMessage& message) {
    return (std::holds_alternative<Kind>(message) || ...);
}

}  // namespace

class Rounds {
 public:
    explicit Rounds(World& world);
    [[nodiscard]] RunResult run();

 private:
    using Set = std::uint32_t;  // One bit for each host number.
    using Hosts = std::vector<Host*>;
    struct Withheld {
        const Host* from = nullptr;
        Host* to = nullptr;
        PeerMessage message;
        std::uint64_t id = 0;  // See MessageSeen::id.
    };
    struct BlockPlan {  // The receivers of each round.
        Set proposal = 0, prepare = 0, commit = 0;
        Set voters = ~Set{0};  // The replicas whose votes are delivered.
        bool writes = true;    // If false, the rounds concern the view's base or blocks that were proposed earlier.
    };
    struct Commit {
        BlockRef block;
        View by;  // The block was committed in this view or an earlier one.
    };
    struct ReadResponse {
        std::size_t client = 0;
        wire::ReadReply reply;
        std::uint64_t id = 0;
    };

    [[nodiscard]] static Set bit(const Host& host) { return Set{1} << host.number; }
    [[nodiscard]] static bool has(Set set, const Host& host) { return (set & bit(host)) != 0; }
    [[nodiscard]] static CoreState state_of(const Host& host) { return host.process.node().core_state(); }
    [[nodiscard]] static ReplicaIndex id_of(const Host& host) { return host.process.id(); }
    [[nodiscard]] bool leads(const Host& host, View view) const {
        return id_of(host) == consensus::primary_of(view, quorum_.n);
    }
    [[nodiscard]] Set primaries_of(View view) const;
    [[nodiscard]] bool extends(const BlockRef& block, const BlockRef& ancestor) const {
        return block.height >= ancestor.height && world_.tree_.comparable(block, ancestor);
    }
    // Returns true if the player has entered the current view, and can vote in it.
    [[nodiscard]] bool has_base(const Host& host) const;
    [[nodiscard]] bool is_over() const { return world_.failure_.has_value(); }
    void note(const char* what, Set set);

    // The network and the clients.
    bool intercept(const Host& from, const Host& to, const PeerMessage& message);
    bool intercept_request(std::size_t client, const Host& to, const wire::ClientMessage& message);
    bool intercept_response(const Host& from, std::size_t client, const wire::ReplicaMessage& message);
    void withhold(const Host& from, Host& to, const PeerMessage& message);
    void send(const Host& from, Host& to, const PeerMessage& message, std::uint64_t id = 0);
    [[nodiscard]] std::uint64_t observe_response(const Host& from, std::size_t client,
                                                 const wire::ReplicaMessage& message);
    void deliver(const std::function<bool(const Withheld&)>& is_due);
    void wait(TimeUs time = round_us);
    void respond_to_reads();
    void read();
    [[nodiscard]] const consensus::Envelope* next_envelope();

    // The choices.
    [[nodiscard]] Hosts shuffled(Set among);
    [[nodiscard]] Set some(std::size_t count, Set among);
    [[nodiscard]] Set choose_reporters(std::size_t count);
    [[nodiscard]] Set receivers(std::uint64_t all, std::uint64_t quorum, std::uint64_t one, Set among);
    [[nodiscard]] BlockPlan choose_block();

    // The rounds.
    void play_view(bool is_first);
    void change_view();
    void collect_view_changes(Set movers, const std::vector<consensus::ViewChange>& forged, bool uses_forged);
    void start_view(const std::vector<consensus::ViewChange>& forged);
    void fetch_base(Set set);
    void play_block(const BlockPlan& plan);
    void propose(Set to);
    void forge_proposals(Set to);
    void vote(Set to, Set voters, bool commits);
    void deliver_late();
    void catch_up();
    void disturb();
    void heal();

    // The checks and the abstract state.
    void check_promise(const Host& from, const PeerMessage& message);
    void observe();
    void check_keeps_commits(const Host& host, View view, const BlockRef& block, const char* what);
    [[nodiscard]] std::uint32_t abstract_state() const;

    World& world_;
    const consensus::Quorum quorum_;
    Random random_{0};
    Hosts players_;  // The processes that take part: the correct replicas and the twins.
    Hosts forged_;   // The Byzantine replicas whose processes are cut off, and whose messages the forger writes.
    Set everybody_ = 0, correct_ = 0;
    Forger forger_;
    std::uint64_t crash_one_in_ = 0;

    std::vector<Withheld> withheld_;
    // Selects the messages that the network delivers as usual. May be empty.
    std::function<bool(const Host& from, const Host& to, const PeerMessage& message)> passes_;
    std::vector<consensus::Envelope> envelopes_;
    std::vector<ReadResponse> read_responses_;
    std::array<std::uint64_t, writers> writes_ = {};  // The number of writes that each writer has started.
    kvstore::Revision revision_read_;                 // The newest write that a read has followed.

    View view_;
    Set reporters_ = 0;   // The players whose VIEW-CHANGE messages start this view.
    Set present_ = 0;     // The players that the rounds of this view may reach. The others remain in earlier views.
    Set other_side_ = 0;  // The players to which a forged primary sends another NEW-VIEW and other blocks.
    bool forges_votes_ = false, is_paced_ = false;

    View highest_entered_;
    std::vector<Commit> commits_;
    // For each host number and view, the base of the first NEW-VIEW that the host has sent or received.
    std::map<std::pair<std::size_t, View>, BlockRef> bases_;
    std::map<std::size_t, View> requested_;  // For each host number, the view of its last VIEW-CHANGE.
};

Rounds::Rounds(World& world)
    : world_(world), quorum_(world.scenario_.quorum()), forger_(*world.host(0).verifier, world.traitors_keys_) {
    for (Host& host : world.hosts()) {
        const bool is_forged = host.is_traitor && world.scenario_.twins.empty();
        (is_forged ? forged_ : players_).push_back(&host);
        everybody_ |= is_forged ? 0 : bit(host);
        correct_ |= host.is_correct() ? bit(host) : 0;
    }
    reporters_ = present_ = everybody_;
    commits_.push_back({world.membership().first_block(), View()});
}

RunResult Rounds::run() {
    const std::vector<std::uint32_t>& schedule = world_.scenario_.schedule;
    wait(connect_us);
    world_.drops = std::bind_front(&Rounds::intercept, this);
    world_.drops_request = std::bind_front(&Rounds::intercept_request, this);
    world_.drops_response = std::bind_front(&Rounds::intercept_response, this);
    random_ = Random(schedule.front(), habits_stream);
    crash_one_in_ = random_.pick(std::array<std::uint64_t, 4>{0, 0, 24, 8});
    // Replicas defer their locks only after a run of fast commits (N5).
    for (std::size_t left = random_.one_in(16) ? 10 : 0; left > 0 && !is_over(); --left) {
        forges_votes_ = true;
        propose(everybody_);
        vote(everybody_, everybody_, false);
    }
    decltype(RunNumbers::states) states = {};
    for (std::size_t i = 1; i < schedule.size() && !is_over(); ++i) {
        random_ = Random(schedule[i], view_stream);
        play_view(i == 1);
        states.at(i - 1) = is_over() ? 0 : abstract_state();
    }
    heal();
    RunResult result = world_.finish();
    result.numbers.states = states;
    return result;
}

void Rounds::note(const char* what, Set set) {
    world_.trace_.text([&] {
        std::string text = fmt::format("ROUND of view {}: {}", view_.value, what);
        for (const Host* host : players_) {
            text += has(set, *host) ? fmt::format(" {}{}", id_of(*host).value, host->is_twin ? "'" : "") : "";
        }
        return text;
    });
}

Rounds::Set Rounds::primaries_of(View view) const {
    Set set = 0;
    for (const Host* host : players_) {
        set |= leads(*host, view) ? bit(*host) : 0;
    }
    return set;
}

bool Rounds::has_base(const Host& host) const {
    const CoreState state = state_of(host);
    const auto base = bases_.find({host.number, view_});
    return state.entered == view_ && (base == bases_.end() || extends(state.prep, base->second));
}

// ---- The network and the clients

// Withholds the messages of the rounds, and drops the others.
bool Rounds::intercept(const Host& from, const Host& to, const PeerMessage& message) {
    if (!has(everybody_, from)) {
        return true;
    }
    check_promise(from, message);
    if (!has(everybody_, to)) {
        forger_.see(message);
        if (is_any_of<consensus::Propose, consensus::Vote, consensus::ViewChange, consensus::NewView>(message)) {
            world_.observe_received(world_.observe_sent(from.party, to.party, message));
        }
        return true;
    }
    if (const auto* start = std::get_if<consensus::NewView>(&message)) {
        bases_.emplace(std::pair(from.number, start->view), start->base.block);
    }
    if (is_any_of<consensus::Echo>(message) || (passes_ && passes_(from, to, message))) {
        return false;
    }
    const auto* vote = std::get_if<consensus::Vote>(&message);
    const auto is_same_vote = [&](const Withheld& other) {
        const auto* earlier = std::get_if<consensus::Vote>(&other.message);
        return other.from == &from && other.to == &to && earlier != nullptr && *earlier == *vote;
    };
    if (vote != nullptr ? std::ranges::none_of(withheld_, is_same_vote)
                        : is_any_of<consensus::Propose, consensus::ViewChange, consensus::NewView>(message)) {
        withhold(from, world_.host(to.number), message);
    }
    return true;
}

void Rounds::withhold(const Host& from, Host& to, const PeerMessage& message) {
    withheld_.push_back({&from, &to, message, world_.observe_sent(from.party, to.party, message)});
}

std::uint64_t Rounds::observe_response(const Host& from, std::size_t client, const wire::ReplicaMessage& message) {
    return world_.observe_sent(from.party, static_cast<std::uint16_t>(first_client + client), message);
}

// Writes are withheld, so that the schedule decides when a primary proposes.
bool Rounds::intercept_request(std::size_t /*client*/, const Host& to, const wire::ClientMessage& message) {
    const auto* submit = std::get_if<wire::Submit>(&message);
    if (submit != nullptr &&
        std::ranges::none_of(envelopes_, [&](const auto& known) { return known.digest == submit->envelope.digest; })) {
        envelopes_.push_back(submit->envelope);
    }
    return submit != nullptr || !has(everybody_, to);
}

// The forged replicas repeat each reply, so a write is acknowledged as soon as one correct replica has executed it.
bool Rounds::intercept_response(const Host& from, std::size_t client, const wire::ReplicaMessage& message) {
    if (!has(everybody_, from)) {
        return true;
    }
    if (const auto* response = std::get_if<wire::ReadReply>(&message)) {
        read_responses_.push_back({client, *response, observe_response(from, client, message)});
        return true;
    }
    if (const auto* reply = std::get_if<wire::Reply>(&message)) {
        for (const Host* liar : forged_) {
            wire::Reply copy = *reply;
            copy.replica = id_of(*liar);
            world_.scheduler_.after(0, [this, liar, client, copy] {
                world_.observe_received(observe_response(*liar, client, copy));
                world_.clients_[client]->receive(copy.replica, copy);
            });
        }
    }
    return false;
}

// `id` is 0 unless the message was withheld.
void Rounds::send(const Host& from, Host& to, const PeerMessage& message, std::uint64_t id) {
    if (!from.up() || !to.up() || is_over()) {
        return;
    }
    id = id != 0 ? id : world_.observe_sent(from.party, to.party, message);
    world_.observe_received(id);
    if (const auto* start = std::get_if<consensus::NewView>(&message)) {
        bases_.emplace(std::pair(to.number, start->view), start->base.block);
    }
    if (is_any_of<consensus::Vote>(message) && from.is_correct()) {  // Saves the time to encode and decode it.
        to.process.receive(id_of(from), to.verifier->own(message));
    } else {
        world_.inject(from, to, message, id);
    }
}

// Delivers the selected messages, but not those that they cause. A replica handles them as one batch, unless the view
// is paced.
void Rounds::deliver(const std::function<bool(const Withheld&)>& is_due) {
    const auto first = std::ranges::stable_partition(withheld_, std::not_fn(is_due)).begin();
    const std::vector<Withheld> due(std::make_move_iterator(first), std::make_move_iterator(withheld_.end()));
    withheld_.erase(first, withheld_.end());
    for (const Withheld& each : due) {
        send(*each.from, *each.to, each.message, each.id);
        if (is_paced_) {
            wait(random_.below(round_us / 8));
        }
    }
    wait();
}

// Lets time pass. All players are up afterwards.
void Rounds::wait(TimeUs time) {
    const TimeUs end = world_.now() + time;
    world_.scheduler_.at(end, [] {});
    world_.run_until([&] { return world_.now() >= end; });
    for (Host* host : players_) {
        host->start();
    }
    respond_to_reads();
    observe();
}

// Delivers the oldest states first. The forged replicas repeat the oldest, and claim that it is recent.
void Rounds::respond_to_reads() {
    std::vector<ReadResponse> responses = std::exchange(read_responses_, {});
    std::ranges::stable_sort(responses, {}, [](const ReadResponse& each) { return each.reply.executed; });
    const auto respond = [this](std::size_t client, const wire::ReadReply& reply, std::uint64_t id) {
        world_.observe_received(id);
        world_.read_premises_.received(client, world_.membership_.epoch(), reply.replica, reply);
        world_.clients_[client]->receive(reply.replica, reply);
    };
    for (auto& [client, reply, id] : responses) {
        respond(client, reply, id);
        reply.lock = {};
        reply.executed = reply.executed.plus(world_.scenario_.window);
        for (const Host* liar : forged_) {
            reply.replica = id_of(*liar);
            respond(client, reply, observe_response(*liar, client, reply));
        }
    }
}

void Rounds::read() {
    note("a client reads", 0);
    world_.clients_.back()->start_get();
    wait();
}

// Returns a new write. If the writers must first wait for their pending ones, returns the last of those, or null.
const consensus::Envelope* Rounds::next_envelope() {
    for (std::size_t writer = 0; writer < std::min(writers, world_.clients_.size()); ++writer) {
        SimClient& client = *world_.clients_[writer];
        if (writes_.at(writer) < client.counters().done + limits::session_envelopes_in_flight) {
            ++writes_.at(writer);
            client.start_put();
            break;
        }
    }
    return envelopes_.empty() ? nullptr : &envelopes_.back();
}

// ---- The choices

Rounds::Hosts Rounds::shuffled(Set among) {
    Hosts hosts;
    for (Host* host : players_) {
        if (has(among, *host)) {
            hosts.insert(hosts.begin() + static_cast<std::ptrdiff_t>(random_.below(hosts.size() + 1)), host);
        }
    }
    return hosts;
}

Rounds::Set Rounds::some(std::size_t count, Set among) {
    Set set = 0;
    for (const Host* host : shuffled(among)) {
        set |= std::cmp_less(std::popcount(set), count) ? bit(*host) : 0;
    }
    return set;
}

// Chooses the players from which the next primary learns the past. Most often they are those that know least.
Rounds::Set Rounds::choose_reporters(std::size_t count) {
    Hosts hosts = shuffled(correct_ | some(1, everybody_ & ~correct_));
    if (const std::uint64_t order = random_.below(6); order != 0) {
        std::ranges::stable_sort(hosts, {}, [order](const Host* host) {
            const CoreState state = state_of(*host);
            return std::tuple(order > 1 ? state.committed.height : consensus::Height(), state.lock.rank());
        });
    }
    Set set = 0;
    for (std::size_t i = 0; i < count; ++i) {
        set |= bit(*hosts.at(i));
    }
    return set;
}

// Chooses all present players, just enough for a quorum, one of `among`, or none. The arguments are percentages.
Rounds::Set Rounds::receivers(std::uint64_t all, std::uint64_t quorum, std::uint64_t one, Set among) {
    const std::uint64_t draw = random_.below(100);
    const Set primaries = primaries_of(view_);
    if (draw < all) {
        return present_;
    }
    if (draw < all + quorum) {
        const Set primary = some(1, primaries);
        const std::size_t others = quorum_.q - forged_.size() - (primary != 0 ? 1 : 0);
        return primary | some(others, (random_.one_in(2) ? reporters_ : present_) & ~primaries);
    }
    const bool is_primary = primaries != 0 && random_.one_in(3);
    return draw < all + quorum + one ? some(1, is_primary ? primaries : among) : 0;
}

Rounds::BlockPlan Rounds::choose_block() {
    BlockPlan plan;
    plan.writes = !random_.one_in(8);
    plan.proposal = quorum_.fb == 0 ? receivers(40, 25, 30, present_) : receivers(55, 30, 10, present_);
    plan.prepare = receivers(25, 15, 50, plan.proposal | primaries_of(view_));
    plan.commit = receivers(15, 5, 45, plan.prepare);
    plan.voters = random_.one_in(8) ? ~some(1, everybody_) : everybody_;
    return plan;
}

// ---- The rounds

void Rounds::play_view(bool is_first) {
    forges_votes_ = !random_.one_in(10);
    is_paced_ = random_.one_in(6);
    other_side_ = random_.one_in(4) ? some(random_.between(1, players_.size() / 2), everybody_) : 0;
    if (!is_first) {
        change_view();
    }
    const BlockPlan last = choose_block();
    for (std::size_t before = random_.pick(std::array<std::size_t, 6>{0, 0, 0, 1, 1, 2}); before > 0; --before) {
        const std::uint64_t draw = random_.below(4);
        play_block(draw < 2 ? BlockPlan{everybody_, everybody_, everybody_} : draw == 2 ? last : choose_block());
    }
    play_block(last);
    if (random_.one_in(8)) {
        deliver_late();
    }
    if (random_.one_in(present_ == everybody_ ? 8 : 2)) {
        catch_up();
    }
}

// The next view is the first whose primary is a reporter or forged. The views before it fail.
void Rounds::change_view() {
    const bool uses_forged = !random_.one_in(8);
    reporters_ = choose_reporters(quorum_.q - (uses_forged ? forged_.size() : 0));
    view_ = view_.next();
    for (const Host* host : players_) {
        view_ = std::max(view_, state_of(*host).promised);
    }
    while (primaries_of(view_) != 0 && (primaries_of(view_) & reporters_) == 0) {
        view_ = view_.next();
    }
    std::vector<consensus::ViewChange> forged;
    for (const Host* liar : forged_) {
        forged.push_back(forger_.view_change(id_of(*liar), view_, random_));
    }
    note("the primary gets VIEW-CHANGE from", reporters_);
    present_ = random_.one_in(4) ? reporters_ : everybody_;
    collect_view_changes(present_, forged, uses_forged);
    if (random_.one_in(6)) {
        deliver_late();
    }
    disturb();
    start_view(forged);
    disturb();
    if (random_.one_in(4)) {
        read();
    }
}

// Waits until `movers` have timed out and promised the view. The other players stay in their views if they can.
void Rounds::collect_view_changes(Set movers, const std::vector<consensus::ViewChange>& forged, bool uses_forged) {
    for (std::size_t i = 0; i < forged_.size(); ++i) {
        for (Host* host : players_) {
            if (uses_forged || !leads(*host, view_)) {
                send(*forged_[i], *host, forged[i]);
            }
        }
    }
    const Set twins_reporters = some(quorum_.q - 1, correct_);  // A primary's twin gets another quorum.
    const auto is_due = [&](const Withheld& each) {
        const auto* change = std::get_if<consensus::ViewChange>(&each.message);
        if (change == nullptr || change->new_view > view_ || !has(movers, *each.from) || !has(movers, *each.to)) {
            return false;
        }
        const Set senders = has(reporters_, *each.to) ? reporters_ : change->new_view == view_ ? twins_reporters : 0;
        return !leads(*each.to, change->new_view) || has(senders, *each.from);
    };
    passes_ = [&](const Host& from, const Host& to, const PeerMessage& message) {
        const auto* complaint = std::get_if<consensus::PreVote>(&message);
        return has(movers, from) && has(movers, to) &&
               (complaint != nullptr ? complaint->new_view <= view_ : is_any_of<consensus::PreVoteGrant>(message));
    };
    const auto is_behind = [&](const Host* host) {
        return has(movers & (correct_ | reporters_), *host) && state_of(*host).promised < view_;
    };
    for (const TimeUs begin = world_.now(); !is_over() && world_.now() < begin + view_change_us;) {
        if (std::ranges::any_of(withheld_, is_due)) {
            deliver(is_due);
        } else if (std::ranges::any_of(players_, is_behind)) {
            wait(world_.scenario_.core.tick_ms * ms);
        } else {
            break;
        }
        movers = world_.now() < begin + view_change_us * 2 / 3 ? movers : everybody_;
    }
    passes_ = nullptr;
    std::erase_if(withheld_, [](const Withheld& each) { return is_any_of<consensus::ViewChange>(each.message); });
}

void Rounds::start_view(const std::vector<consensus::ViewChange>& forged) {
    const Set to = receivers(75, 18, 5, present_);
    note("NEW-VIEW to", to);
    if (quorum_.fb == 0) {
        fetch_base(primaries_of(view_));  // In the crash fault model, the primary needs the base first.
    }
    for (const Set side : {everybody_ & ~other_side_, other_side_}) {
        if (primaries_of(view_) != 0 || (side & to) == 0) {
            continue;
        }
        std::vector<ReplicaIndex> voters;
        for (const Host* host : shuffled(side == other_side_ ? everybody_ : reporters_)) {
            voters.push_back(id_of(*host));
        }
        const auto start = forger_.new_view(view_, forged, voters, random_);
        for (Host* host : start ? shuffled(side & to) : Hosts()) {
            send(world_.host(start->leader.value), *host, *start);
        }
    }
    deliver([&](const Withheld& each) {
        const auto* start = std::get_if<consensus::NewView>(&each.message);
        return start != nullptr && start->view == view_ && has(to, *each.to) &&
               (each.from->is_correct() || each.from->is_twin == has(other_side_, *each.to));
    });
    if (!random_.one_in(10)) {
        fetch_base(to | primaries_of(view_));
    }
}

// Lets the players in `set` fetch blocks by their IDs, which tells them nothing about locks or commits.
void Rounds::fetch_base(Set set) {
    passes_ = [set](const Host& from, const Host&, const PeerMessage& message) {
        const auto* fetch = std::get_if<consensus::Fetch>(&message);
        return fetch != nullptr ? fetch->what == consensus::Fetch::What::by_id && has(set, from)
                                : is_any_of<consensus::Blocks>(message);
    };
    const auto lacks_base = [&](const Host* host) { return has(set, *host) && !has_base(*host); };
    for (std::size_t tries = 0; tries < 2 * quorum_.n && std::ranges::any_of(players_, lacks_base); ++tries) {
        wait(world_.scenario_.core.tick_ms * ms);
    }
    wait();
    passes_ = nullptr;
}

void Rounds::play_block(const BlockPlan& plan) {
    if (plan.writes) {
        propose(plan.proposal);
        disturb();
    }
    vote(plan.prepare, plan.voters, false);
    disturb();
    vote(plan.commit, plan.voters, true);
    disturb();
}

void Rounds::propose(Set to) {
    note("proposal to", to);
    if (primaries_of(view_) == 0) {
        forge_proposals(to);
    }
    for (Host* primary : shuffled(primaries_of(view_))) {
        if (const consensus::Envelope* envelope = next_envelope()) {
            send(world_.host((id_of(*primary).value + 1) % quorum_.n), *primary, consensus::Relay{*envelope});
            wait();
        }
    }
    deliver([&](const Withheld& each) {
        const auto* proposal = std::get_if<consensus::Propose>(&each.message);
        return proposal != nullptr && proposal->block->header.view == view_ && has(to, *each.to) &&
               (each.from->is_correct() || each.from->is_twin == has(other_side_, *each.to));
    });
}

// Each side gets a block on top of the highest one that it has accepted. The others get it if a later round reaches
// them.
void Rounds::forge_proposals(Set to) {
    const consensus::Envelope* envelope = next_envelope();
    const Host& primary = world_.host(consensus::primary_of(view_, quorum_.n).value);
    for (const Set side : {everybody_ & ~other_side_, other_side_}) {
        std::optional<BlockRef> parent;
        for (const Host* host : shuffled(side)) {
            if (const BlockRef head = state_of(*host).prep; has_base(*host) && (!parent || *parent < head)) {
                parent = head;
            }
        }
        const consensus::Hlc now(SimClock::epoch_ms + world_.scheduler_.now_ms(), side == other_side_ ? 1 : 0);
        const auto block =
            parent && envelope != nullptr && (side & to) != 0 ? forger_.block(view_, *parent, *envelope, now) : nullptr;
        for (Host* host : block ? shuffled(side) : Hosts()) {
            withhold(primary, *host, consensus::Propose{block, {}});
        }
    }
}

// The forged replicas vote for whatever each receiver has voted for. Sometimes they claim an earlier view as well.
void Rounds::vote(Set to, Set voters, bool commits) {
    note(commits ? "commit votes to" : "prepare votes to", to);
    const bool backdates = view_.value > 0 && random_.one_in(4);
    for (Host* host : shuffled(forges_votes_ ? to : 0)) {
        const CoreState state = state_of(*host);
        const BlockRef locked = state.lock.view.is(view_) ? state.lock.block : BlockRef();
        for (const Host* liar : has_base(*host) && state.prep.height.value != 0 ? forged_ : Hosts()) {
            send(*liar, *host, forger_.vote(id_of(*liar), view_, state.prep, commits ? state.prep : locked));
            if (backdates) {
                send(*liar, *host, forger_.vote(id_of(*liar), view_.minus(1), state.prep, state.prep));
            }
        }
    }
    deliver([&](const Withheld& each) {
        const auto* vote = std::get_if<consensus::Vote>(&each.message);
        return vote != nullptr && vote->view == view_ && has(to, *each.to) && has(voters, *each.from);
    });
    if (const kvstore::Revision seen = world_.chain_.begin().completed; std::exchange(revision_read_, seen) != seen) {
        read();
    }
}

// Delivers what some players have missed in earlier views.
void Rounds::deliver_late() {
    const Set to = receivers(30, 0, 70, everybody_);
    note("late messages to", to);
    deliver([&](const Withheld& each) {
        const auto* vote = std::get_if<consensus::Vote>(&each.message);
        const auto* proposal = std::get_if<consensus::Propose>(&each.message);
        const auto* start = std::get_if<consensus::NewView>(&each.message);
        return has(to, *each.to) && ((vote != nullptr && vote->view < view_) ||
                                     (proposal != nullptr && proposal->block->header.view < view_) ||
                                     (start != nullptr && start->view < view_));
    });
}

// Lets heartbeats and fetched blocks pass on some connections, with or without the NEW-VIEW that a replica has missed.
void Rounds::catch_up() {
    const Set absent = everybody_ & ~present_;
    const Set hubs = absent != 0 && !random_.one_in(4) ? some(1, absent) : receivers(25, 25, 50, everybody_);
    const bool with_views = random_.one_in(3);
    note("heartbeats and fetches from and to", hubs);
    passes_ = [&](const Host& from, const Host& to, const PeerMessage& message) {
        return (has(hubs, from) || has(hubs, to)) &&
               (is_any_of<consensus::Heartbeat, consensus::Fetch, consensus::Blocks>(message) ||
                (with_views && is_any_of<consensus::NewView>(message)));
    };
    wait(fetching_us);
    passes_ = nullptr;
}

// Sometimes crashes and restarts correct replicas, either now or during their next sync.
void Rounds::disturb() {
    if (is_over() || !random_.one_in(crash_one_in_)) {
        return;
    }
    const Set victims = receivers(25, 0, 75, everybody_) & correct_;
    const bool is_in_sync = random_.one_in(3);
    note(is_in_sync ? "crash in the next sync of" : "restart of", victims);
    for (Host* host : shuffled(victims)) {
        is_in_sync ? host->process.crash_in_next_sync() : host->process.crash();
    }
    wait(0);
    wait();
    if (!is_in_sync && random_.one_in(2)) {
        wait(connect_us);
        read();
    }
}

// The Byzantine processes either stop, so that the correct replicas must recover alone, or follow the protocol again.
void Rounds::heal() {
    if (is_over()) {
        return;
    }
    if (random_.one_in(4)) {
        deliver([](const Withheld&) { return true; });
    }
    for (Host& host : world_.hosts()) {
        if (!host.is_correct() && (host.is_twin || !random_.one_in(4))) {
            host.gone = true;
            host.process.crash();
        } else if (!host.is_correct()) {
            host.process.behave(faults::Mend{});
        }
    }
}

// ---- The checks and the abstract state

// Checks that a correct replica sends no vote in a view after it has requested a later one (I2).
void Rounds::check_promise(const Host& from, const PeerMessage& message) {
    if (const auto* change = std::get_if<consensus::ViewChange>(&message); change != nullptr && from.is_correct()) {
        requested_[from.number] = change->new_view;
    } else if (const auto* vote = std::get_if<consensus::Vote>(&message);
               vote != nullptr && vote->view < requested_[from.number] && !world_.scenario_.awaits_harm) {
        world_.warn(
            fmt::format("PROMISE: replica {} voted in view {} after its VIEW-CHANGE for view {}, so it could help to "
                        "commit a block that the new view drops (I2)",
                        from.number, vote->view.value, requested_[from.number].value));
    }
}

// Records the commits, and checks the correct replicas against them.
void Rounds::observe() {
    for (const Host* host : players_) {
        if (host->is_correct() && host->up()) {
            highest_entered_ = std::max(highest_entered_, host->record.views->entered);
            forger_.see_executed(host->process.executed(), host->process.digest());
        }
    }
    for (const Host* host : players_) {
        const BlockRef committed = host->is_correct() && host->up() ? state_of(*host).committed : BlockRef();
        if (committed.height > commits_.back().block.height) {
            commits_.push_back({committed, highest_entered_});
        }
    }
    for (const Host* host : players_) {
        if (!host->is_correct() || !host->up()) {
            continue;
        }
        const consensus::ReadTarget target = host->process.node().core().read_target();
        if (const auto base = bases_.find({host->number, target.view}); base != bases_.end()) {
            check_keeps_commits(*host, target.view, base->second, "has the base (I7)");
        }
        check_keeps_commits(*host, target.view, target.block, "would serve reads (R2) from");
    }
}

// A view must keep the blocks that earlier views have committed. A view that loses one need not commit another, so the
// other checkers often miss the loss.
void Rounds::check_keeps_commits(const Host& host, View view, const BlockRef& block, const char* what) {
    const auto commit =
        std::find_if(commits_.rbegin(), commits_.rend(), [&](const Commit& each) { return each.by < view; });
    if (commit != commits_.rend() && !extends(block, commit->block) && !is_over() && !world_.scenario_.awaits_harm) {
        world_.warn(
            fmt::format("LOST BLOCK: in view {}, replica {} {} {}@{}, which does not extend the committed block {}@{}",
                        view.value, host.number, what, block.id.short_hex(), block.height.value,
                        commit->block.id.short_hex(), commit->block.height.value));
    }
}

// Describes how the correct replicas' locks and votes relate to the last committed block and to each other. Heights,
// view numbers and the identities of replicas are left out, so that similar situations count as one. Never 0.
std::uint32_t Rounds::abstract_state() const {
    std::vector<CoreState> states;
    for (const Host* host : players_) {
        if (host->is_correct()) {
            states.push_back(state_of(*host));
        }
    }
    const BlockRef& committed = commits_.back().block;
    const consensus::Lock highest =
        std::ranges::max(states, {}, [](const CoreState& state) { return state.lock.rank(); }).lock;
    const auto conflict = [&](const BlockRef& a, const BlockRef& b) { return !world_.tree_.comparable(a, b); };
    std::uint32_t code = quorum_.fb == 0 ? 2 : 3;
    // Appends whether none, one, several or all of the replicas have a property.
    const auto count = [&](const auto& property) {
        const auto found = static_cast<std::size_t>(std::ranges::count_if(states, property));
        code = code * 4 + static_cast<std::uint32_t>(found == states.size() ? 3 : std::min<std::size_t>(found, 2));
    };
    count([&](const CoreState& state) { return state.committed == committed; });
    count([&](const CoreState& state) { return extends(state.lock.block, committed); });
    count([&](const CoreState& state) { return conflict(state.lock.block, committed); });
    count([&](const CoreState& state) { return state.lock == highest && !extends(committed, highest.block); });
    count([&](const CoreState& state) { return conflict(state.lock.block, highest.block); });
    count([&](const CoreState& state) { return conflict(state.prep, highest.block); });
    count([&](const CoreState& state) { return state.promised < view_ && !extends(committed, state.prep); });
    return code;
}

// ---- The scenario

Scenario make_rounds_scenario(std::uint64_t seed, const Mix& mix) {
    Scenario s;
    s.seed = seed;
    s.schedule = mix.prefix;
    Random draws(seed, schedule_stream);
    for (std::size_t left = mix.prefix.size() > 1 ? continued_views : 1 + fresh_views; left > 0; --left) {
        s.schedule.push_back(static_cast<std::uint32_t>(draws.next()));
    }
    Random random(s.schedule.front(), cluster_stream);
    s.timing = Timing::asynchronous;
    s.failures = mix.failures.value_or(random.one_in(4) ? Failures::crash_recovery : Failures::byzantine);
    if (s.failures == Failures::byzantine) {
        s.n = random.one_in(12) ? random.between(5, 7) : 4;
        const std::uint64_t first = random.below(s.n);
        const bool has_twin = random.one_in(6);
        for (std::size_t i = 0; i < (has_twin ? 1 : s.quorum().f); ++i) {
            s.traitors.push_back(static_cast<std::uint16_t>((first + 2 * i) % s.n));
        }
        s.twins = has_twin ? s.traitors : std::vector<std::uint16_t>();
    } else {
        s.fault_model = consensus::FaultModel::crash;
        s.n = random.one_in(2) ? 3 : 5;
    }
    s.window = random.pick(std::array<std::uint64_t, 6>{1, 2, 4, 4, 8, 8});
    s.state_format = mix.state_format.value_or(s.state_format);
    s.core.heartbeat_ms = s.core.order_latency_ms = s.core.tick_ms;
    s.core.progress_min_ms = s.core.progress_max_ms = 10 * s.core.heartbeat_ms;
    s.core.adaptive = false;
    s.calm.delay_min_us = s.calm.delay_spread_us = 20;
    s.quality = s.storm = s.calm;
    s.clocks.resize(s.n);
    s.disk = {.sync_min_us = 20, .sync_spread_us = 40, .write_back_us = 200 * ms};
    s.execute_us = s.batch_us = 10;
    s.workload.clients = writers + 1;
    s.workload.operations = 0;
    s.workload.last_operations = s.workload.keys = 1;
    s.workload.watches = mix.watches.value_or(0);
    s.workload.default_sessions = true;
    s.workload.timeout_ms = 300'000;
    s.recovery_max_us = 10 * second;
    s.faults_end_us = 60 * second;  // The schedule ends the fault phase earlier.
    return s;
}

RunResult run_rounds(Scenario scenario, const RunOptions& options) {
    scenario.seed = scenario.schedule.front();  // The delays too must be the same in runs with the same prefix.
    World world(std::move(scenario), options);
    return Rounds(world).run();
}

}  // namespace loyal::sim
