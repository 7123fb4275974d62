// A change of members from its proposal to the next epoch (G3, G4, G15, G16), through the state machine.
#include <gtest/gtest.h>

#include "crypto/canonical.h"
#include "tests/unit/kvstore/plain_signatures.h"
#include "tests/unit/kvstore/support.h"

namespace loyal::kvstore {
namespace {

using consensus::Configuration;
using test::PlainSignatures;
using Step = MembersStep::Kind;

// Replicas have the keys '0', '1', ...; 'x', 'y' and 'z' approve, and 'o' is an operator besides.
class Governed {
 public:
    explicit Governed(std::uint8_t approvals = 2, std::uint16_t n = 4) : machine(options(approvals, n)) {}

    [[nodiscard]] const consensus::Governance& state() { return *machine->governance(); }
    [[nodiscard]] Configuration next(std::uint64_t within_ms = day_ms) {
        Configuration configuration = state().roster.value_or(*founders_).successor();
        configuration.expires = consensus::Hlc(machine.now_ms() + within_ms, 0);
        return configuration;
    }
    [[nodiscard]] Configuration with_newcomers(std::string_view keys) {
        Configuration configuration = next(30 * day_ms);
        for (const char key : keys) {
            configuration.members.push_back({configuration.unused_number++, "", test::key_of(key), {"e", 1, 2, 3}});
        }
        return configuration;
    }

    [[nodiscard]] MembersStep step(Step kind, char signer, const Configuration& configuration) const {
        return {
            kind, kind == Step::propose ? encode_configuration(configuration) : Bytes(), configuration.id(),
            PlainSignatures::of(test::key_of(signer), consensus::approval_bytes(founders_->id(), configuration.id()))};
    }
    [[nodiscard]] consensus::Envelope envelope(char client, Operation operation) {
        return test::envelope_of({test::key_of(client), 2, ++sent_, {std::move(operation)}, in_ms(50'000), sent_});
    }
    Status by(char client, Operation operation) {
        return machine.execute({envelope(client, std::move(operation))}).replies.at(0).outcomes.at(0).status;
    }
    Status propose(char client, const Configuration& configuration) {
        return by(client, step(Step::propose, client, configuration));
    }
    Status approve(char client, const Configuration& configuration) {
        return by(client, step(Step::approve, client, configuration));
    }
    Status withdraw(char client, const Configuration& configuration) {
        return by(client, step(Step::withdraw, client, configuration));
    }
    void agree_on(const Configuration& configuration) {
        EXPECT_EQ(propose('x', configuration), Status::ok);
        EXPECT_EQ(approve('y', configuration), Status::ok);
    }

    [[nodiscard]] test::Submission ready(char replica, const Configuration& configuration) const {
        const MembersStep said{Step::ready, {}, configuration.id(), {}, directory_of(replica)};
        return {test::key_of(replica), 1, 1, {said}, in_ms(50'000)};
    }
    // True: it is decided.
    bool are_ready(std::string_view replicas, const Configuration& configuration) {
        for (const char replica : replicas) {
            EXPECT_TRUE(machine.submit(ready(replica, configuration)).empty());
        }
        return state().decision.has_value();
    }
    void fill_the_window() {
        while (machine->executed() < state().last) {
            wait(1);
        }
    }
    void wait(std::uint64_t ms) { machine.execute_at({}, machine.now_ms() + ms); }
    [[nodiscard]] consensus::Hlc in_ms(std::uint64_t ms) const { return {machine.now_ms() + ms, 0}; }
    [[nodiscard]] static crypto::Digest directory_of(char replica) {
        return crypto::digest_of("folder", test::key_of(replica).bytes);
    }

    static constexpr std::uint64_t day_ms = 86'400'000;

 private:
    StateMachineOptions options(std::uint8_t approvals, std::uint16_t n) {
        StateMachineOptions made = test::two_clients();
        founders_->previous = test::test_context().cluster_id;
        founders_->approvals = approvals;
        for (const char name : {'x', 'y', 'z'}) {
            made.clients[test::client_of(name)] = client_with({name}, test::key_of(name), rights_all);
            founders_->approvers.push_back({{name}, test::key_of(name)});
        }
        for (std::uint16_t& number = founders_->unused_number; number < n; ++number) {
            founders_->members.push_back({number, "", test::key_of(static_cast<char>('0' + number)), {}});
        }
        made.charter = {consensus::FaultModel::byzantine, founders_, &signatures_};
        return made;
    }

    PlainSignatures signatures_;
    std::shared_ptr<Configuration> founders_ = std::make_shared<Configuration>();
    std::uint64_t sent_ = 0;

 public:
    test::Machine machine;
};

// ---- People

TEST(MembershipChangeExecution, a_membership_change_needs_valid_signatures_from_distinct_approvers) {
    Governed cluster;
    const Configuration configuration = cluster.next();
    EXPECT_EQ(cluster.propose('a', configuration), Status::denied);
    EXPECT_EQ(cluster.propose('o', configuration), Status::denied);
    EXPECT_EQ(cluster.approve('y', configuration), Status::not_found);
    EXPECT_EQ(cluster.propose('x', configuration), Status::ok);
    EXPECT_EQ(cluster.propose('x', configuration), Status::ok);
    EXPECT_EQ(cluster.approve('x', configuration), Status::ok);
    EXPECT_EQ(cluster.approve('o', configuration), Status::denied);
    EXPECT_EQ(cluster.by('y', cluster.step(Step::approve, 'z', configuration)), Status::invalid);
    EXPECT_EQ(cluster.state().approved(), nullptr);
    EXPECT_EQ(cluster.propose('y', configuration), Status::ok) << "the same again joins it";
    EXPECT_NE(cluster.state().approved(), nullptr);
}

TEST(MembershipChangeExecution, an_invalid_next_configuration_cannot_be_proposed) {
    Governed cluster;
    Configuration three = cluster.next(), of_another_epoch = cluster.next();
    three.members.pop_back();
    of_another_epoch.previous = {};
    MembersStep garbage = cluster.step(Step::propose, 'x', cluster.next());
    garbage.roster.pop_back();
    EXPECT_EQ(cluster.propose('x', three), Status::invalid);
    EXPECT_EQ(cluster.propose('x', of_another_epoch), Status::mismatch);
    EXPECT_EQ(cluster.by('x', garbage), Status::invalid);
    EXPECT_EQ(cluster.propose('x', cluster.next(0)), Status::invalid);
    EXPECT_EQ(cluster.propose('x', cluster.next(31 * Governed::day_ms)), Status::invalid);
    EXPECT_TRUE(cluster.state().proposals.empty());
}

TEST(MembershipChangeExecution,
     a_proposal_to_change_consensus_timeouts_is_rejected_if_invalid_or_below_feature_version_6) {
    Governed cluster;
    Configuration configuration = cluster.next();
    configuration.timers = consensus::TimerChange{consensus::Timers()};
    const auto under_version_5 = cluster.machine.execute(
        test::block_on(nullptr, {cluster.envelope('x', cluster.step(Step::propose, 'x', configuration))},
                       cluster.machine.now_ms(), consensus::View(0), consensus::feature_version_members));
    EXPECT_EQ(under_version_5.replies.at(0).outcomes.at(0).status, Status::invalid);

    Configuration stalling = configuration;
    stalling.timers->agreed->message_delay_ms = 1;
    EXPECT_EQ(cluster.propose('x', stalling), Status::invalid);
    EXPECT_TRUE(cluster.state().proposals.empty());
    cluster.agree_on(configuration);
    ASSERT_TRUE(cluster.are_ready("012", configuration));
    EXPECT_EQ(cluster.state().decision->roster, configuration);
}

TEST(MembershipChangeExecution, an_approver_name_that_is_reserved_for_timer_settings_is_rejected) {
    Governed cluster;
    Configuration configuration = cluster.next();
    configuration.approvers.insert(configuration.approvers.begin(), {"timers.file", test::key_of('w')});
    EXPECT_EQ(cluster.propose('x', configuration), Status::invalid);
    configuration.approvers.front().name = "timers";
    EXPECT_EQ(cluster.propose('x', configuration), Status::ok);
}

TEST(MembershipChangeExecution,
     an_approver_has_at_most_one_open_membership_proposal_and_approving_one_fully_cancels_the_rest) {
    Governed cluster;
    const Configuration first = cluster.next(1'000), second = cluster.next(2'000), rival = cluster.next(3'000);
    EXPECT_EQ(cluster.propose('x', first), Status::ok);
    EXPECT_EQ(cluster.propose('z', rival), Status::ok);
    EXPECT_EQ(cluster.propose('x', second), Status::ok);
    EXPECT_EQ(cluster.approve('y', first), Status::not_found);
    EXPECT_EQ(cluster.approve('y', second), Status::ok);
    EXPECT_EQ(cluster.approve('y', rival), Status::not_found);
    EXPECT_EQ(cluster.propose('z', rival), Status::exists);
    EXPECT_EQ(cluster.state().approved()->roster, second);
}

TEST(MembershipChangeExecution,
     canceling_an_approved_membership_change_needs_as_many_withdrawals_as_it_needed_approvals) {
    Governed cluster(3);
    const Configuration configuration = cluster.next();
    cluster.agree_on(configuration);
    EXPECT_EQ(cluster.withdraw('y', configuration), Status::ok);
    EXPECT_EQ(cluster.approve('z', configuration), Status::ok);
    EXPECT_EQ(cluster.state().approved(), nullptr) << "y took its approval back";
    EXPECT_EQ(cluster.withdraw('x', configuration), Status::ok);
    EXPECT_EQ(cluster.state().proposals.at(0).author, test::key_of('x'));
    EXPECT_EQ(cluster.state().proposals.at(0).approvals.size(), 1U);
    EXPECT_EQ(cluster.withdraw('z', configuration), Status::ok);
    EXPECT_TRUE(cluster.state().proposals.empty());

    cluster.agree_on(configuration);
    EXPECT_EQ(cluster.approve('z', configuration), Status::ok);
    for (const char approver : {'x', 'x', 'y', 'z'}) {
        EXPECT_NE(cluster.state().approved(), nullptr);
        EXPECT_EQ(cluster.withdraw(approver, configuration), Status::ok);
    }
    EXPECT_TRUE(cluster.state().proposals.empty());
}

TEST(MembershipChangeExecution,
     a_new_membership_proposal_is_marked_as_a_replacement_until_the_one_its_author_withdrew_expires) {
    Governed cluster(3);
    const auto queried = [&](bool retractions) {
        return test::must(consensus::decode_governance(cluster.machine.ask(MembersQuery{retractions}).result));
    };
    const auto is_replacement = [&](std::size_t index) {
        const consensus::Governance state = queried(true);
        return state.replaces_another(state.proposals.at(index), consensus::Hlc(cluster.machine.now_ms(), 0));
    };
    cluster.agree_on(cluster.next(10'000));
    EXPECT_FALSE(is_replacement(0));
    const Configuration swapped = cluster.next(1'000);
    EXPECT_EQ(cluster.propose('x', swapped), Status::ok);
    EXPECT_FALSE(is_replacement(0));
    EXPECT_TRUE(is_replacement(1));

    EXPECT_EQ(cluster.withdraw('x', swapped), Status::ok);
    cluster.wait(5'000);
    cluster.machine.flush();
    cluster.machine.reopen();
    EXPECT_EQ(cluster.propose('x', cluster.next(1'000)), Status::ok);
    EXPECT_TRUE(is_replacement(1));
    EXPECT_TRUE(queried(false).retractions.empty()) << "release 0.3.0 cannot decode them";

    cluster.wait(10'000);
    EXPECT_EQ(cluster.propose('x', cluster.next()), Status::ok);
    EXPECT_FALSE(is_replacement(0));
}

TEST(MembershipChangeExecution,
     a_proposal_is_marked_as_a_replacement_if_its_author_withdrew_the_last_approval_of_an_earlier_one) {
    Governed cluster(3);
    const Configuration reviewed = cluster.next(10'000);
    cluster.agree_on(reviewed);
    EXPECT_EQ(cluster.withdraw('x', reviewed), Status::ok);
    EXPECT_EQ(cluster.withdraw('y', reviewed), Status::ok);
    EXPECT_EQ(cluster.propose('y', cluster.next()), Status::ok);
    EXPECT_TRUE(cluster.state().replaces_another(cluster.state().proposals.at(0), cluster.in_ms(0)));
}

TEST(MembershipChangeExecution, a_membership_change_can_get_all_approvals_after_a_withdrawal_but_not_in_a_later_epoch) {
    Governed cluster(3);
    const Configuration configuration = cluster.next(), rival = cluster.next(100'000);
    EXPECT_EQ(cluster.propose('z', rival), Status::ok);
    cluster.agree_on(configuration);
    EXPECT_EQ(cluster.withdraw('x', configuration), Status::ok);
    EXPECT_EQ(cluster.propose('x', configuration), Status::ok);
    EXPECT_EQ(cluster.approve('z', configuration), Status::ok);
    ASSERT_TRUE(cluster.are_ready("012", configuration));
    cluster.fill_the_window();
    EXPECT_EQ(cluster.approve('y', rival), Status::not_found);
    EXPECT_EQ(cluster.propose('z', rival), Status::mismatch);
}

TEST(MembershipChangeExecution, an_approver_that_floods_proposals_evicts_only_its_own) {
    Governed cluster(3);
    const Configuration own = cluster.next(50'000);
    EXPECT_EQ(cluster.propose('z', own), Status::ok);
    for (std::uint64_t i = 1; i <= 2 * limits::approvers_max; ++i) {
        cluster.agree_on(cluster.next(50'000 + 1'000 * i));
    }
    EXPECT_EQ(cluster.state().proposals.size(), limits::approvers_max);
    EXPECT_EQ(cluster.state().proposals.front().roster, own);
}

TEST(MembershipChangeExecution, below_feature_version_7_a_membership_proposal_is_deleted_when_its_author_withdraws) {
    Governed cluster(3);
    const Configuration configuration = cluster.next();
    cluster.machine.execute(test::block_on(nullptr,
                                           {cluster.envelope('x', cluster.step(Step::propose, 'x', configuration)),
                                            cluster.envelope('y', cluster.step(Step::approve, 'y', configuration)),
                                            cluster.envelope('x', cluster.step(Step::withdraw, 'x', configuration))},
                                           cluster.machine.now_ms(), {}, consensus::feature_version_governed));
    EXPECT_EQ(encode_governance(cluster.state()), consensus::encode_governance({}));
}

TEST(MembershipChangeExecution, an_operator_cannot_remove_an_approver) {
    Governed cluster;
    EXPECT_EQ(cluster.by('x', ClientRemove{"y"}), Status::last_operator);
    EXPECT_EQ(cluster.by('o', RightRevoke{"y", {}, right_admin}), Status::last_operator);
    EXPECT_EQ(cluster.by('x', ClientRemove{"o"}), Status::ok);
}

TEST(MembershipChangeExecution, only_the_initial_approvers_may_propose_a_change_until_all_of_them_are_removed) {
    Governed cluster(0);
    Configuration configuration = cluster.next();
    for (const char* name : {"x", "y", "z"}) {
        EXPECT_EQ(cluster.propose('o', configuration), Status::denied);
        EXPECT_EQ(cluster.by('o', ClientRemove{name}), Status::ok);
    }
    EXPECT_EQ(cluster.propose('o', configuration), Status::invalid) << "it would bring them back";
    configuration.approvers = {{"o", test::key_of('o')}};
    EXPECT_EQ(cluster.propose('o', configuration), Status::ok);
    EXPECT_NE(cluster.state().approved(), nullptr);
}

TEST(StaleMemberChangeSchedule13, replayed_approvals_do_not_revive_a_withdrawn_membership_change) {
    Governed cluster;
    const Configuration configuration = cluster.next();
    const std::vector<consensus::Envelope> old{cluster.envelope('x', cluster.step(Step::propose, 'x', configuration)),
                                               cluster.envelope('y', cluster.step(Step::approve, 'y', configuration))};
    cluster.machine.execute(old);
    EXPECT_EQ(cluster.withdraw('y', configuration), Status::ok);
    EXPECT_EQ(cluster.withdraw('z', configuration), Status::ok);

    cluster.machine.execute(old);
    EXPECT_TRUE(cluster.state().proposals.empty());
    EXPECT_EQ(cluster.propose('x', configuration), Status::ok);
    EXPECT_EQ(cluster.by('x', cluster.step(Step::approve, 'y', configuration)), Status::invalid);
    EXPECT_FALSE(cluster.are_ready("0123", configuration));
}

TEST(StaleMemberChangeSchedule13, a_learner_that_starts_late_cannot_complete_an_expired_membership_change) {
    Governed cluster;
    const Configuration configuration = cluster.with_newcomers("N");
    cluster.agree_on(configuration);
    cluster.wait(90 * Governed::day_ms);
    EXPECT_TRUE(cluster.state().proposals.empty());
    EXPECT_FALSE(cluster.are_ready("0123N", configuration));
    EXPECT_EQ(cluster.propose('x', configuration), Status::invalid);
}

// ---- Replicas

TEST(MembershipChangeExecution,
     a_membership_change_accepts_only_unexpired_readiness_reports_from_members_of_the_new_configuration) {
    Governed cluster;
    const Configuration configuration = cluster.with_newcomers("N");
    const auto admits = [&](const test::Submission& ready) {
        return test::must(cluster.machine->admit(test::envelope_of(ready))).verdict == Admission::admit;
    };
    EXPECT_EQ(cluster.propose('x', configuration), Status::ok);
    EXPECT_FALSE(admits(cluster.ready('N', configuration)));
    EXPECT_EQ(cluster.approve('y', configuration), Status::ok);

    const test::Submission good = cluster.ready('N', configuration);
    std::vector<test::Submission> bad{cluster.ready('M', configuration),
                                      cluster.ready('x', configuration),
                                      cluster.ready('N', cluster.next()),
                                      good,
                                      good,
                                      good};
    bad[3].not_after = consensus::Hlc(1);
    bad[4].session = bad[5].seq0 = 2;  // a pool would wait for it when a later one is executed
    for (const test::Submission& ready : bad) {
        EXPECT_FALSE(admits(ready));
        cluster.machine.submit(ready);
    }
    test::Submission for_ever = good;
    for_ever.not_after = cluster.in_ms(2 * limits::ready_ms);
    cluster.machine.submit(for_ever);
    EXPECT_TRUE(cluster.state().approved()->ready.empty());

    EXPECT_TRUE(admits(good));
    cluster.machine.submit(good);
    EXPECT_FALSE(admits(good));
    EXPECT_EQ(cluster.state().approved()->ready.size(), 1U);
    EXPECT_EQ(cluster.by('N', test::put("k", "v")), Status::denied) << "it is its only right";
}

TEST(MemberReadinessSchedule12, an_expired_ready_of_a_learner_does_not_count_toward_a_membership_change) {
    Governed cluster;
    const Configuration configuration = cluster.with_newcomers("MW");
    cluster.agree_on(configuration);
    const test::Submission mondays = cluster.ready('M', configuration);
    EXPECT_FALSE(cluster.are_ready("0123M", configuration));
    cluster.wait(2 * Governed::day_ms);
    cluster.machine.submit(mondays);
    EXPECT_FALSE(cluster.are_ready("0123W", configuration));
    EXPECT_TRUE(cluster.are_ready("M", configuration));
}

TEST(MemberReadinessSchedule12, shrinking_the_cluster_waits_until_a_quorum_of_the_remaining_members_is_ready) {
    Governed cluster(2, 7);
    Configuration configuration = cluster.next();
    configuration.members.resize(4);
    cluster.agree_on(configuration);
    EXPECT_FALSE(cluster.are_ready("01456", configuration));
    EXPECT_TRUE(cluster.are_ready("2", configuration));
}

// ---- The next epoch

TEST(MembershipChangeExecution, a_decided_membership_change_is_final_survives_a_restart_and_starts_the_next_epoch) {
    Governed cluster;
    Configuration configuration = cluster.with_newcomers("N");
    configuration.window = 2;
    cluster.agree_on(configuration);
    ASSERT_TRUE(cluster.are_ready("N012", configuration));
    EXPECT_EQ(cluster.state().last, cluster.machine->executed().plus(8));
    EXPECT_EQ(cluster.state().decision->newcomers.at(0).folder, Governed::directory_of('N'));
    EXPECT_EQ(cluster.withdraw('x', configuration), Status::exists);
    cluster.wait(40 * Governed::day_ms);
    cluster.fill_the_window();

    const Bytes decided = encode_governance(cluster.state());
    cluster.machine.flush();
    cluster.machine.reopen();
    EXPECT_EQ(encode_governance(cluster.state()), decided);
    EXPECT_EQ(cluster.machine.ask(MembersQuery{}).result, decided);
    EXPECT_EQ(cluster.state().epoch().value, 0U);
    EXPECT_NE(cluster.machine.execute_at({}, cluster.machine.now_ms() + 1).governance, nullptr);
    EXPECT_EQ(cluster.state().roster, configuration);
    EXPECT_FALSE(cluster.state().decision);
    EXPECT_EQ(cluster.propose('x', configuration), Status::mismatch);
}

TEST(MembershipChangeExecution, new_approvers_are_operators_from_the_first_block_of_their_epoch_on) {
    Governed cluster;
    Configuration configuration = cluster.next();
    configuration.approvers = {{"r", test::key_of('n')}, {"w", test::key_of('w')}};  // the first name is taken
    cluster.agree_on(configuration);
    EXPECT_EQ(cluster.by('n', MembersQuery{}), Status::denied);
    ASSERT_TRUE(cluster.are_ready("012", configuration));
    cluster.fill_the_window();
    EXPECT_EQ(cluster.by('n', MembersQuery{}), Status::ok);
    EXPECT_EQ(cluster.by('r', MembersQuery{}), Status::denied);
    EXPECT_EQ(cluster.propose('x', cluster.next()), Status::denied);
    EXPECT_EQ(cluster.propose('w', cluster.next()), Status::ok);
}

TEST(MembershipChangeExecution, a_former_approver_is_removed_from_feature_version_10_on_unless_the_change_keeps_it) {
    struct Case {
        std::uint8_t feature_version = 0;
        std::uint16_t counter = 0;
        bool stays = false;
    };
    for (const Case each : {Case{9, 0, true}, Case{10, 0, false}, Case{10, 1, true}, Case{10, 3, false}}) {
        Governed cluster;
        Configuration configuration = cluster.next();
        configuration.expires = consensus::Hlc(configuration.expires.wall_ms(), each.counter);
        configuration.approvers.pop_back();
        cluster.agree_on(configuration);
        ASSERT_TRUE(cluster.are_ready("012", configuration));
        cluster.fill_the_window();
        const consensus::BlockPtr last = cluster.machine.chain().back();
        EXPECT_EQ(cluster.machine->due(consensus::Recovered()) == last->header.hlc, each.counter != 1);
        const auto restart = [&cluster] {
            cluster.machine.flush();
            cluster.machine.reopen();
        };
        restart();
        cluster.machine.execute(test::block_on(last, {}, cluster.machine.now_ms() + 1, {}, each.feature_version));
        restart();
        EXPECT_EQ(cluster.state().epoch().value, 1U);
        EXPECT_EQ(cluster.machine->clients()->find(test::client_of('z')) != nullptr, each.stays);
        EXPECT_NE(cluster.machine->clients()->find(test::client_of('x')), nullptr);
    }
}

// Its block has rules that all know (N2), by which it is what it is to an old release: bytes that do not parse.
TEST(MembershipVersionSchedule11, membership_operations_are_rejected_in_blocks_of_an_older_feature_version) {
    Governed cluster(1);
    const Configuration configuration = cluster.next();
    const auto in_old_block = [&](const consensus::Envelope& envelope) {
        const consensus::BlockPtr parent = cluster.machine.chain().empty() ? nullptr : cluster.machine.chain().back();
        const std::uint64_t wall_ms = test::start_ms + cluster.machine.chain().size();
        const ExecutedBlock executed =
            cluster.machine.execute(test::block_on(parent, {envelope}, wall_ms, {}, consensus::feature_version_etcd));
        EXPECT_EQ(executed.governance, nullptr);
        return executed.replies.at(0).outcomes.at(0).status;
    };
    EXPECT_EQ(in_old_block(cluster.envelope('x', cluster.step(Step::propose, 'x', configuration))), Status::invalid);
    EXPECT_EQ(in_old_block(cluster.envelope('x', MembersQuery{})), Status::invalid);
    EXPECT_EQ(in_old_block(test::envelope_of(cluster.ready('0', configuration))), Status::denied) << "as any stranger";
    cluster.wait(10);
    EXPECT_EQ(cluster.propose('x', configuration), Status::ok);
}

TEST(MembershipOperationCodec, membership_operations_round_trip_through_encoding_and_unknown_kinds_are_rejected) {
    Governed cluster;
    for (const Step kind : {Step::propose, Step::approve, Step::withdraw, Step::ready}) {
        Bytes bytes = encode_operation(cluster.step(kind, 'x', cluster.next()));
        EXPECT_EQ(encode_operation(test::must(decode_operations(bytes, 1)).at(0).operation), bytes);
        EXPECT_FALSE(decode_operations(ByteView(bytes).first(bytes.size() - 1), 1));
        bytes[1] = 4;
        EXPECT_FALSE(decode_operations(bytes, 1));
    }
}

}  // namespace
}  // namespace loyal::kvstore
