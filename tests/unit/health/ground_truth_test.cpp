// Compares verdicts with what happened in simulated runs. A seed draws the faults of a run. The replicas' status
// responses are then judged several times, each time with other unreachable replicas and other lies.
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include "health/verdict.h"
#include "replica/report.h"
#include "sim/world.h"
#include "tests/unit/health/responses.h"

namespace loyal::health {
namespace {

constexpr std::uint64_t run_count = 80, polls_per_run = 12;
// Replicas take 7.5 s to report a lost quorum. Writes count as committing if one succeeds after that.
constexpr sim::TimeUs faults_at = sim::second / 2, settled_at = 9 * sim::second, polled_at = 12 * sim::second;

struct Truth final : sim::Observer {
    void executed(consensus::ReplicaIndex replica, consensus::Height height, const crypto::Digest& digest) override {
        digests[replica.value][height.value] = digest;
    }
    void answered(const sim::OperationSeen& put) override {
        commits = commits || (put.status == sim::OperationSeen::Status::ok && put.ret_us > settled_at);
    }
    // Returns true if both replicas are correct and have executed different blocks.
    [[nodiscard]] bool differ(MemberNumber a, MemberNumber b, std::uint64_t up_to = UINT64_MAX) const {
        return digests.contains(a) && digests.contains(b) && std::ranges::any_of(digests.at(a), [&](const auto& own) {
                   return own.first <= up_to && digests.at(b).contains(own.first) &&
                          digests.at(b).at(own.first) != own.second;
               });
    }
    [[nodiscard]] bool is_safe() const { return traitors.size() <= quorum.fb; }
    [[nodiscard]] bool is_within_model() const { return is_safe() && faulty.size() <= quorum.f; }

    consensus::Quorum quorum;
    ReplicaIds traitors, crashed, isolated, full, faulty;
    bool commits = false;
    std::map<std::uint16_t, std::map<std::uint64_t, crypto::Digest>> digests;  // Of the correct replicas.
};

void plan_fault(sim::Scenario& scenario, const char* word, const std::string& value) {
    const auto orders = faults::parse_orders(word, value, scenario.n);
    ASSERT_TRUE(orders) << orders.error().message;
    for (const faults::Order& order : *orders) {
        scenario.plan.push_back({faults_at, order});
    }
}

// One run in five has just enough traitors for a fork, and attempts one.
sim::Scenario draw_run(std::uint64_t seed, sim::Random& random, Truth& truth) {
    sim::Scenario scenario;
    scenario.seed = seed;
    scenario.n = seed % 2 == 0 ? 4 : 7;
    scenario.fault_model = seed % 4 < 2 ? consensus::FaultModel::byzantine : consensus::FaultModel::crash;
    scenario.clocks.resize(scenario.n);
    scenario.faults_end_us = 2 * polled_at;
    scenario.codec_ppm = 0;
    scenario.workload.clients = 1;
    scenario.workload.operations = SIZE_MAX;
    scenario.workload.mix = {.puts = 100, .cas = 0, .deletes = 0, .ranges = 0};
    scenario.workload.think_us = 400 * sim::ms;
    truth.quorum = scenario.quorum();

    const bool attacks = seed % 5 == 0;
    const std::size_t count = attacks ? truth.quorum.fb + 1 : random.below(truth.quorum.f + 3);
    const std::array kinds = {&truth.traitors, &truth.crashed, &truth.isolated, &truth.full};
    while (truth.faulty.size() < count) {
        const auto id = static_cast<MemberNumber>(attacks ? truth.faulty.size() : random.below(scenario.n));
        if (truth.faulty.insert(id).second) {
            kinds.at(attacks ? 0 : random.below(kinds.size()))->insert(id);
        }
    }
    constexpr std::array behaviours = {"silent", "lie-to-clients", "equivocate", "double-vote", "play-dead"};
    for (const MemberNumber id : truth.traitors) {
        ReplicaIds others = truth.traitors;
        others.erase(id);
        const std::string attack = others.empty() ? "equivocate" : fmt::format("collude={}", fmt::join(others, ","));
        scenario.traitors.push_back(id);
        plan_fault(scenario, "fault",
                   fmt::format("{} {}", id, attacks ? attack.c_str() : behaviours.at(random.below(behaviours.size()))));
    }
    for (const MemberNumber id : truth.crashed) {
        plan_fault(scenario, "kill", std::to_string(id));
    }
    for (const MemberNumber id : truth.full) {
        plan_fault(scenario, "disk", fmt::format("{} full", id));
    }
    for (const MemberNumber id : truth.isolated) {
        scenario.plan.push_back({faults_at, sim::SimFault{.kind = sim::SimFault::Kind::partition, .mask = 1U << id}});
    }
    return scenario;
}

// The simulator has no sockets and no storage manager, so their part of the report is filled in here.
Json response_of(sim::World& world, const Truth& truth, MemberNumber id) {
    if (!world.host(id).up()) {
        return {};
    }
    const replica::Node& node = world.host(id).process.node();
    replica::Report report = replica::report_of(node);
    report.id = id;
    report.fault = node.fault();
    report.refuses_writes = truth.full.contains(id);
    for (const sim::Host& peer : world.hosts()) {
        report.peer_links += peer.number != id && peer.up() && !world.network().blocked(id, peer.address) ? 1 : 0;
    }
    return Json::parse(replica::status_json(report));
}

// What all traitors do to their responses. With any lie, they also hide their injected fault.
enum class Lie : std::uint8_t { none, all_is_well, all_is_lost, other_state, forged_certificates, count };

Bytes hex_bytes(const Json& hex) {
    return parse_status({{}, true, Json{{"commit_certificates", Json::array({hex})}}.dump(), ""})
        .commit_certificates.at(0);
}

void falsify(Json& response, Lie lie) {
    const Json everybody = {0, 1, 2, 3, 4, 5, 6}, nobody = Json::array();
    response["fault"] = "none";
    if (lie == Lie::all_is_well) {
        response.update({{"role", "backup"}, {"reasons", nobody}, {"works_with", everybody}, {"silent_peers", nobody}});
    } else if (lie == Lie::all_is_lost) {
        response.update({{"works_with", nobody}, {"silent_peers", everybody}, {"convicted", everybody}});
        response["reasons"].push_back({{"name", "clocks"}, {"hinders", "all"}});
        response["fault"] = "net to=0,1,2,3,4,5,6 cut";
    } else if (lie == Lie::other_state) {
        response["state_digest"] = "bad";
        for (Json& digest : response["recent_digests"]) {
            digest = "bad";
        }
    } else {
        for (Json& hex : response["commit_certificates"]) {
            consensus::Certificate certificate = consensus::decode_certificate(hex_bytes(hex)).value();
            certificate.target.parent = {};
            hex = to_hex(consensus::encode_certificate(certificate));
        }
    }
}

struct Poll {
    ReplicaIds reached;
    Lie lie = Lie::none;
    bool is_complete = false;  // Every running replica responds truthfully.

    template <class Test>
    [[nodiscard]] std::size_t count(Test test) const {
        return static_cast<std::size_t>(std::ranges::count_if(reached, test));
    }
};

void check_forks(const Truth& truth, const Poll& poll, const ClusterHealth& health) {
    const bool sees_both_sides =
        poll.count([&](auto a) { return poll.count([&](auto b) { return truth.differ(a, b); }) > 0; }) > 0;
    EXPECT_TRUE(!sees_both_sides || health.condition == Condition::forked) << "a fork goes unreported";
    if (truth.is_safe()) {
        EXPECT_GT(health.condition, Condition::unsafe) << "f replicas faked a loss of safety";
        EXPECT_TRUE(!health.disagreement || poll.lie == Lie::other_state);
    }
    if (const auto& found = health.disagreement) {
        for (const MemberNumber a : found->groups.at(0)) {
            for (const MemberNumber b : found->groups.at(1)) {
                EXPECT_TRUE(truth.traitors.contains(a) || truth.traitors.contains(b) ||
                            truth.differ(a, b, found->height));
            }
        }
    }
}

void check_faults(const Truth& truth, const Poll& poll, const ClusterHealth& health) {
    if (poll.lie == Lie::none && poll.count([&](auto id) { return truth.traitors.contains(id); }) > truth.quorum.fb) {
        EXPECT_LE(health.condition, Condition::unsafe) << "too many traitors go unreported";
    }
    if (truth.is_within_model()) {
        for (const auto& [id, kind] : health.faulty) {
            EXPECT_TRUE(truth.faulty.contains(id)) << "correct replica " << id << " is blamed";
        }
    }
    if (poll.is_complete) {
        EXPECT_EQ(health.condition == Condition::healthy, truth.faulty.empty());
        EXPECT_EQ(health.condition >= Condition::degraded, truth.is_within_model()) << "faults are miscounted";
        EXPECT_EQ(health.tolerates, truth.is_within_model() ? truth.quorum.f - truth.faulty.size() : 0);
    }
}

void check_writes(const Truth& truth, const Poll& poll, const ClusterHealth& health) {
    if (health.writes == Writes::unknown) {
        // A working quorum needs f+1 witnesses, and an outage one in every quorum.
        const std::size_t witnesses = poll.count([&](auto id) { return !truth.faulty.contains(id); });
        EXPECT_LT(witnesses, truth.commits ? truth.quorum.w : truth.quorum.n - truth.quorum.q + 1)
            << "the responses were enough to decide";
    } else if (health.writes == Writes::commit) {
        EXPECT_TRUE(truth.commits) << "an outage goes unreported";
    } else if (truth.is_within_model() || truth.traitors.empty()) {  // A needed traitor can deny its own help.
        EXPECT_FALSE(truth.commits) << "an outage is reported while writes commit";
    }
}

void check_run(std::uint64_t seed, std::set<std::string>& seen) {
    sim::Random random(seed, 0);
    Truth truth;
    sim::World world(draw_run(seed, random, truth), {.trace = {}, .observer = &truth, .go_on = true});
    world.run_for(polled_at);
    ASSERT_GE(world.now(), polled_at) << world.failure().value_or("");
    sim::SimVerifier signatures;
    std::vector<Json> responses;
    for (std::size_t id = 0; id < truth.quorum.n; ++id) {
        signatures.learn(world.host(id).key);
        responses.push_back(response_of(world, truth, static_cast<MemberNumber>(id)));
    }
    for (std::uint64_t i = 0; i < polls_per_run; ++i) {
        Poll poll;
        poll.is_complete = i == 0;
        poll.lie = static_cast<Lie>(i % static_cast<std::uint64_t>(Lie::count));
        const std::uint64_t lost_quarters = poll.is_complete ? 0 : random.below(4);
        ReportedStatuses statuses;
        for (Json response : responses) {
            const auto id = static_cast<MemberNumber>(statuses.size());
            if (!response.is_null() && random.below(4) >= lost_quarters) {
                poll.reached.insert(id);
                if (truth.traitors.contains(id) && poll.lie != Lie::none) {
                    falsify(response, poll.lie);
                }
            }
            statuses.push_back(test::reported_status(id, response.dump(), poll.reached.contains(id)));
        }
        const ClusterHealth health = cluster_health(world.membership(), signatures, statuses);
        SCOPED_TRACE(fmt::format("seed {}: traitors {}, crashed {}, isolated {}, full {}, reached {}, lie {}: {}", seed,
                                 truth.traitors, truth.crashed, truth.isolated, truth.full, poll.reached,
                                 static_cast<int>(poll.lie), verdict(health)));
        check_forks(truth, poll, health);
        check_faults(truth, poll, health);
        if (truth.is_safe()) {
            check_writes(truth, poll, health);
        }
        const Json fields = health_fields(health);
        seen.insert((health.condition == Condition::forked ? fields["disagreement"]["fork_proof"] : fields["condition"])
                        .get<std::string>());
    }
}

TEST(HealthReportAccuracy, the_reported_cluster_health_matches_the_actual_state_of_each_simulated_cluster) {
    std::set<std::string> seen;
    for (std::uint64_t seed = 0; seed < run_count; ++seed) {
        check_run(seed, seen);
    }
    EXPECT_EQ(seen, (std::set<std::string>{"certificates", "reports", "unsafe", "unavailable", "unknown",
                                           "too_many_faults", "degraded", "healthy"}));
}

}  // namespace
}  // namespace loyal::health
