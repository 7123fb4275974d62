// Each premise has a history that breaks it and no other. tests/proof/prove checks that none is missing.
#include <gtest/gtest.h>

#include "crypto/identity.h"
#include "sim/generator.h"
#include "sim/premises/base_choice.h"
#include "sim/world.h"

namespace loyal::sim::premises {
namespace {

using consensus::Certificate;
using consensus::Lock;
using consensus::LockView;
using consensus::NewView;
using consensus::ReplicaIndex;
using consensus::ViewChange;
using consensus::Vote;

// Four replicas and a window of 2. The blocks a, b and c form a chain of view 0, and x is a rival of a.
class SimProofAssumptionChecker : public testing::Test {
 protected:
    using Hosts = std::vector<std::uint16_t>;

    SimProofAssumptionChecker() {
        history_.epochs.push_back(
            {consensus::Quorum::of(consensus::FaultModel::byzantine, 4), 2, genesis_, {0, 1, 2, 3}});
    }
    void TearDown() override { EXPECT_EQ(broken_, std::set<std::string>()); }

    void expect_breach(const std::string& premise, const std::function<void()>& step) {
        EXPECT_EQ(std::exchange(broken_, {}), std::set<std::string>()) << "before " << premise;
        step();
        EXPECT_EQ(std::exchange(broken_, {}), std::set{premise});
    }

    BlockRef block(const BlockRef& parent, std::uint64_t view = 0, std::uint8_t version = 2, std::uint8_t flags = 0) {
        auto made = std::make_shared<consensus::Block>();
        made->header.view = View(view);
        made->header.height = parent.height.next();
        made->header.parent = parent.id;
        made->header.hlc = consensus::Hlc(blocks_.size());
        made->header.feature_version = version;
        made->header.flags = flags;
        const consensus::StateRoot carried = std::exchange(checkpoint_, {});
        made->header.checkpoint = carried.height;
        made->header.checkpoint_root = carried.root;
        made->id = consensus::header_id({}, made->header);
        history_.headers.emplace(made->id, made->header);
        return blocks_.emplace(made->ref(), made).first->first;
    }
    BlockRef carrier(const BlockRef& parent, const consensus::StateRoot& root) {
        checkpoint_ = root;
        return block(parent);
    }
    BlockRef last_block(const BlockRef& parent) { return block(parent, 0, 2, consensus::flag_last); }
    // Adds an epoch with the same members, and returns its first view.
    std::uint64_t add_epoch(const BlockRef& genesis) {
        history_.epochs.push_back({history_.epochs[0].quorum, 2, genesis, {0, 1, 2, 3}});
        return consensus::first_view_of(consensus::Epoch(1)).value;
    }
    void hand_over(const BlockRef& last, const std::optional<Certificate>& proof) {
        voting_.epoch_certificate(0, false, {}, {blocks_.at(last)->header, {}, proof});
    }
    static Lock lock(const BlockRef& at, std::uint64_t view = 0) { return {LockView(View(view)), at}; }
    static consensus::VotingState head(const BlockRef& at, std::uint64_t view = 0) {
        return {View(view), View(view), -1, {View(view), at}, {}};
    }
    void accept(std::uint16_t host, const BlockRef& at, std::uint64_t view = 0) {
        voting_.durable(host, {consensus::BlockRecord{blocks_.at(at)}, head(at, view)});
    }
    Vote vote(std::uint16_t host, const BlockRef& prep, const BlockRef& com = {}, std::uint64_t view = 0) {
        const Vote made{View(view), prep, com, ReplicaIndex(host), {}};
        voting_.sent(host, made);
        return made;
    }
    Certificate prepare(const BlockRef& at, const Hosts& hosts = {0, 1, 2}, std::uint64_t view = 0) {
        Certificate made{consensus::CertKind::prepare, View(view), blocks_.at(at)->header, {}, {}};
        for (const std::uint16_t host : hosts) {
            accept(host, at, view);
            made.votes.push_back(vote(host, at, {}, view));
        }
        return made;
    }
    void store(const Certificate& certificate) { voting_.durable(0, {consensus::LockRecord{certificate}}); }
    // All replicas vote for the block in both rounds, and learn it.
    Certificate commit(const BlockRef& at) {
        Certificate made = prepare(at, all_);
        store(made);
        for (const std::uint16_t host : all_) {
            made.votes[host] = vote(host, at, at);
        }
        learn(at);
        return made;
    }
    void learn(const BlockRef& at) {
        for (const std::uint16_t host : all_) {
            voting_.learn(host, at);
        }
    }
    ViewChange report(std::uint16_t host, const Lock& locked, const BlockRef& last, std::uint64_t view = 1) {
        const ViewChange made{View(view), locked, {View(0), last}, ReplicaIndex(host), {}, {}};
        voting_.sent(host, made);
        return made;
    }
    NewView new_view(const Lock& locked, const BlockRef& last, const std::optional<Certificate>& proof = {}) {
        return {View(1), locked, {report(0, locked, last), report(1, locked, last), report(2, locked, last)},
                proof,   {},     {}};
    }
    void enter(const NewView& message, std::uint16_t host = 1) {
        voting_.durable(host, {consensus::NewViewRecord{message}});
    }
    // Replicas 0 to 2 change views up to view 3, in which they prepare `locked`.
    void rotate(const BlockRef& locked) {
        NewView message{View(3), {LockView(), genesis_}, {}, {}, {}, {}};
        for (std::uint64_t view = 1; view <= 3; ++view) {
            message.view_changes = {report(0, {}, genesis_, view), report(1, {}, genesis_, view),
                                    report(2, {}, genesis_, view)};
        }
        for (const std::uint16_t host : Hosts{0, 1, 2}) {
            enter(message, host);
            voting_.durable(host, {head(genesis_, 3)});
        }
        prepare(locked, {0, 1, 2}, 3);
    }
    // Replica 3 becomes an amnesiac, and the peers respond to it.
    void ask(const Hosts& peers, std::uint64_t proven = 0) {
        recovery_.observe(3, true, {}, {});
        recovery_.requested(3, {7});
        for (const std::uint16_t peer : peers) {
            recovery_.responded(peer, {7, View(proven), {}, {}});
        }
    }
    void recover(const BlockRef& locked) { recovery_.observe(3, false, View(4), lock(locked, 3)); }
    void propose(std::uint16_t host, const BlockRef& at) { voting_.sent(host, consensus::Propose{blocks_.at(at), {}}); }
    static wire::ReadReply reply(std::uint64_t executed, std::uint64_t target) {
        wire::ReadReply made;
        made.digest.bytes[0] = static_cast<std::uint8_t>(executed);
        made.executed = Height(executed);
        made.lock = Height(target);
        return made;
    }

    std::set<std::string> broken_;
    std::set<std::size_t> faulty_;
    History history_{{},
                     true,
                     [this](std::size_t host) { return faulty_.contains(host); },
                     [this](std::string_view premise, const Event&) { broken_.emplace(premise); }};
    VotingPremises voting_{history_};
    ReadPremises reads_{history_};
    RecoveryPremises recovery_{history_};
    consensus::StateRoot checkpoint_;  // For the next block.
    std::map<BlockRef, consensus::BlockPtr> blocks_;
    const Hosts all_{0, 1, 2, 3};
    const BlockRef genesis_{}, a_ = block(genesis_), b_ = block(a_), c_ = block(b_), x_ = block(genesis_);
};

TEST_F(SimProofAssumptionChecker, the_checker_detects_a_replica_that_prepares_an_unproposed_or_invalid_block) {
    expect_breach("V5-head-origin", [&] { voting_.durable(0, {head(a_)}); });
    expect_breach("N3-view", [&] { accept(0, block(genesis_, 1)); });
    expect_breach("N3-parent", [&] { accept(0, b_); });
    accept(1, a_);
    expect_breach("N3-version", [&] { accept(1, block(a_, 0, 1)); });
    accept(1, b_);
    expect_breach("N3-window", [&] { accept(1, c_); });
}

TEST_F(SimProofAssumptionChecker,
       the_checker_detects_a_vote_that_contradicts_what_the_voter_previously_accepted_or_promised) {
    expect_breach("N4-vote-for-head", [&] { vote(3, x_); });
    const Certificate certificate = prepare(a_);
    expect_breach("N5-certificate", [&] { vote(0, a_, a_); });
    store(certificate);
    accept(3, x_);
    expect_breach("N5-lock-accepted", [&] { vote(3, x_, a_); });
    expect_breach("N3-one-chain", [&] { prepare(x_, {1}); });
    report(2, {}, a_);
    vote(2, a_);  // A retransmission is not a new vote.
    expect_breach("V2-promise", [&] { vote(2, a_, a_); });
}

TEST_F(SimProofAssumptionChecker, detects_a_view_change_that_misreports_the_lock_or_the_last_vote) {
    commit(a_);
    expect_breach("V2-lock", [&] { report(0, {}, a_); });
    expect_breach("V2-last-vote", [&] { report(1, lock(a_), genesis_); });
    expect_breach("V2-reports-head", [&] { report(2, lock(a_), b_); });
}

TEST_F(SimProofAssumptionChecker, detects_a_certificate_without_authentic_votes_of_a_quorum_for_its_block) {
    Certificate certificate = prepare(a_, {0, 1});
    expect_breach("quorum-size", [&] { store(certificate); });
    certificate.votes.push_back(certificate.votes.front());
    expect_breach("quorum-size", [&] { store(certificate); });
    certificate.votes.back().voter = ReplicaIndex(2);
    expect_breach("authentic-messages", [&] { store(certificate); });
    faulty_ = {2};
    store(certificate);
    certificate.target = blocks_.at(x_)->header;
    expect_breach("cert-path", [&] { store(certificate); });
}

TEST_F(SimProofAssumptionChecker,
       the_checker_detects_a_prepare_certificate_for_a_block_below_the_starting_block_of_its_view) {
    prepare(a_);
    const NewView message = new_view(lock(b_), b_, prepare(b_));
    for (const std::uint16_t host : all_) {
        enter(message, host);
    }
    Certificate certificate = prepare(b_, all_, 1);
    certificate.target = blocks_.at(a_)->header;
    expect_breach("cert-base", [&] { store(certificate); });
}

TEST_F(SimProofAssumptionChecker, detects_a_commit_certificate_without_commit_votes_for_its_block) {
    const Certificate of_a = commit(a_);
    commit(b_);
    expect_breach("N6-votes-cover", [&] { voting_.durable(0, {consensus::CommitRecord{b_, of_a}}); });
    expect_breach("N6-locked", [&] { voting_.durable(0, {consensus::CommitRecord{b_, prepare(b_)}}); });
}

TEST_F(SimProofAssumptionChecker,
       the_checker_detects_a_fast_path_commit_unless_all_replicas_voted_and_a_recent_block_is_locked) {
    expect_breach("N10-commit-origin", [&] { learn(x_); });
    prepare(a_, all_);
    expect_breach("N6-locked", [&] { learn(a_); });
    commit(a_);
    prepare(b_);
    expect_breach("N6-all-vote", [&] { learn(b_); });
    prepare(c_, all_);
    learn(c_);
    const BlockRef d = block(c_);
    prepare(d, all_);
    expect_breach("N6-lock-near", [&] { learn(d); });
}

TEST_F(SimProofAssumptionChecker,
       the_checker_detects_a_fast_path_commit_that_relies_on_a_block_from_before_fast_path_support) {
    const BlockRef old = block(genesis_, 0, 1), upgrade = block(old);
    commit(old);
    prepare(upgrade, all_);
    expect_breach("N6-version", [&] { learn(upgrade); });
}

TEST_F(SimProofAssumptionChecker, detects_a_new_view_that_its_view_change_messages_do_not_justify) {
    const Certificate certificate = prepare(a_);
    prepare(b_);
    NewView valid = new_view(lock(a_), b_, certificate);
    valid.base.block = b_;
    valid.headers = {blocks_.at(b_)->header};
    enter(valid);
    NewView wrong = valid;
    const auto enter_wrong = [&] { enter(std::exchange(wrong, valid)); };
    wrong.view = View(2);
    expect_breach("V5-reports", enter_wrong);
    wrong.certificate.reset();
    expect_breach("V5-certificate", enter_wrong);
    wrong.headers.clear();
    expect_breach("V4-count", enter_wrong);
    wrong.base.block = a_;
    expect_breach("V4-fast", enter_wrong);
    wrong.base.block = c_;
    expect_breach("V4-raise-supported", enter_wrong);
    faulty_ = {2};
    wrong.view_changes[2].lock = lock(b_);
    expect_breach("V4-highest-lock", enter_wrong);
    enter(valid, 0);
    wrong.certificate = prepare(b_, {0, 1, 2}, 1);
    wrong.base = wrong.view_changes[2].lock = lock(b_, 1);
    expect_breach("V5-lock-view", enter_wrong);
    expect_breach("V4-base-extends-lock", [&] {
        check_highest_lock({history_.on_breach, "", 0, {}, {}}, {valid.view_changes, lock(a_), x_}, history_.headers);
    });
}

TEST_F(SimProofAssumptionChecker, detects_conflicting_chains_within_one_view_in_crash_mode) {
    history_.byzantine = false;
    expect_breach("crash-head-origin", [&] { accept(3, a_); });
    propose(0, a_);
    expect_breach("D3-one-chain", [&] { propose(0, x_); });
    expect_breach("crash-lock-origin", [&] { report(3, lock(a_), genesis_); });
    NewView message = new_view({}, genesis_);
    message.base = lock(a_);
    expect_breach("crash-lock-reported", [&] { enter(message); });
    expect_breach("N2-extends-base", [&] { propose(1, block(x_, 1)); });
    expect_breach("D3-one-base", [&] { enter(new_view({}, genesis_)); });
}

TEST_F(SimProofAssumptionChecker,
       detects_a_primary_whose_heartbeat_claims_an_uncommitted_height_or_a_view_it_has_not_persisted) {
    history_.byzantine = false;
    const auto announce = [&](std::uint16_t primary) {
        consensus::Heartbeat beat;
        beat.entered = beat.promised = View(primary);
        beat.committed = a_.height;
        voting_.sent(primary, beat);
    };
    propose(0, a_);
    expect_breach("crash-announce", [&] { announce(0); });
    commit(a_);
    announce(0);
    expect_breach("crash-announce", [&] { announce(1); });
    enter(new_view(lock(a_), a_));
    announce(1);
}

TEST_F(SimProofAssumptionChecker, detects_a_read_index_below_the_last_voted_block_or_the_starting_block_of_the_view) {
    commit(a_);
    const Certificate certificate = prepare(b_, all_);
    expect_breach("R2-vote", [&] { reads_.target(0, View(0), a_.height); });
    enter(new_view(lock(b_), b_, certificate));
    expect_breach("R2-base", [&] { reads_.target(1, View(1), a_.height); });
    prepare(b_, {1}, 1);
    expect_breach("R2-view", [&] { reads_.target(1, View(0), b_.height); });
}

TEST_F(SimProofAssumptionChecker, detects_a_read_response_from_a_stale_or_uncommitted_state) {
    const BlockRef old = block(genesis_, 0, 1);
    commit(old);
    reads_.requested(0, {}, 0);
    reads_.arrived(0, View(0), 0, 0);
    commit(block(old));
    reads_.responded(0, View(0), 0, reply(1, 1));
    expect_breach("R2-lock", [&] { reads_.responded(0, View(0), 0, reply(1, 0)); });
    expect_breach("R2-wait", [&] { reads_.responded(0, View(0), 0, reply(0, 1)); });
    expect_breach("N7-committed-state", [&] { reads_.responded(0, View(0), 0, reply(3, 1)); });
}

TEST_F(SimProofAssumptionChecker, detects_a_client_that_accepts_a_result_without_enough_fresh_responses) {
    const ReadPremises::Group two{ReplicaIndex(0), ReplicaIndex(1)};
    expect_breach("P2-replies", [&] { reads_.write_accepted(0, {}, a_.height, two); });
    commit(a_);
    reads_.write_accepted(0, {}, a_.height, two);
    expect_breach("P2-replies", [&] { reads_.write_accepted(0, {}, a_.height, {two[0]}); });

    reads_.requested(0, {}, 10);
    const auto accept_read = [&] { reads_.read_accepted(0, {}, {}, 10, two); };
    reads_.received(0, {}, two[0], reply(1, 1));
    reads_.received(0, {}, two[1], reply(1, 1));
    expect_breach("quorum-size", accept_read);
    reads_.received(0, {}, ReplicaIndex(2), reply(2, 2));
    expect_breach("R3-accept", accept_read);
    reads_.received(0, {}, ReplicaIndex(3), reply(0, 0));
    accept_read();
    expect_breach("R1-fresh-responses", [&] { reads_.read_accepted(0, {}, {}, 11, two); });
}

TEST_F(SimProofAssumptionChecker, detects_a_block_beyond_the_end_of_its_epoch_or_a_misplaced_last_block) {
    commit(a_);
    expect_breach("G5-last-flag", [&] { accept(0, last_block(a_)); });
    voting_.decided({}, a_.height);
    expect_breach("G5-last-flag", [&] { accept(1, last_block(a_)); });
    commit(b_);
    const BlockRef last = last_block(b_);
    commit(last);
    voting_.decided({}, b_.height);  // The state still holds the decision.
    expect_breach("G5-end", [&] { accept(0, block(last)); });
}

TEST_F(SimProofAssumptionChecker, detects_an_epoch_change_certificate_without_a_committed_last_block) {
    commit(a_);
    voting_.decided({}, a_.height);
    const Certificate of_b = commit(b_);
    const BlockRef last = last_block(b_);
    expect_breach("G6-last", [&] { hand_over(b_, of_b); });
    expect_breach("G6-committed", [&] { hand_over(last, of_b); });
    expect_breach("N6-locked",
                  [&] { hand_over(last, Certificate{{}, {}, blocks_.at(last)->header, {}, prepare(last).votes}); });
    hand_over(last, commit(last));
    history_.byzantine = false;
    hand_over(last, {});
    expect_breach("G6-committed", [&] { hand_over(last_block(b_), {}); });
}

TEST_F(SimProofAssumptionChecker, detects_votes_that_were_forged_after_their_epoch_ended) {
    Certificate forged = commit(a_);
    history_.epochs[0].has_ended = true;
    forged.votes[0].prep = b_;
    expect_breach("G10-old-keys", [&] { voting_.durable(0, {consensus::CommitRecord{a_, forged}}); });
}

TEST_F(SimProofAssumptionChecker, detects_a_vote_or_commit_in_an_epoch_that_has_no_certificate) {
    const std::uint64_t view = add_epoch(genesis_);
    const BlockRef first = block(genesis_, view);
    expect_breach("G7-entry", [&] { prepare(first, {0}, view); });
    faulty_ = {1, 2, 3};
    expect_breach("G7-entry", [&] { voting_.learn(0, first); });
}

TEST_F(SimProofAssumptionChecker, detects_a_prepare_certificate_for_a_block_of_the_previous_epoch) {
    commit(a_);
    const std::uint64_t view = add_epoch(a_);
    history_.epochs[0].has_ended = true;
    Certificate certificate = prepare(block(a_, view), all_, view);
    certificate.target = blocks_.at(a_)->header;
    expect_breach("cert-epoch", [&] { store(certificate); });
}

TEST_F(SimProofAssumptionChecker, detects_a_proposal_on_a_parent_that_was_never_proposed_in_crash_mode) {
    history_.byzantine = false;
    expect_breach("N2-parent", [&] { propose(0, b_); });
}

TEST_F(SimProofAssumptionChecker, detects_a_read_that_is_served_outside_of_its_epoch) {
    for (const BlockRef& each : {a_, b_, c_}) {
        commit(each);
    }
    voting_.decided({}, a_.height);
    const View next(add_epoch(c_));
    reads_.requested(0, {}, 0);
    reads_.responded(0, View(0), 0, reply(2, 2));
    expect_breach("G12-not-over", [&] { reads_.responded(0, View(0), 0, reply(3, 3)); });
    expect_breach("G12-same-epoch", [&] { reads_.responded(0, next, 0, reply(3, 3)); });
    reads_.target(0, next, c_.height);
    expect_breach("G7-target", [&] { reads_.target(0, next, b_.height); });
}

TEST_F(SimProofAssumptionChecker, detects_a_replica_that_skips_a_view_that_no_quorum_has_requested) {
    report(0, {}, genesis_);
    report(1, {}, genesis_);
    expect_breach("V1-one-step", [&] { report(2, {}, genesis_, 2); });
    report(0, {}, genesis_, 2);
}

TEST_F(SimProofAssumptionChecker, detects_a_replica_that_votes_or_responds_after_it_has_lost_its_votes) {
    reads_.requested(0, {}, 0);
    reads_.arrived(1, View(0), 0, 0);
    prepare(a_, {0, 1});
    for (const std::uint16_t host : Hosts{0, 1, 2}) {
        recovery_.lost_votes(host);
    }
    expect_breach("A2-silent", [&] { prepare(b_, {0}); });
    expect_breach("A2-silent", [&] { recovery_.responded(1, {}); });
    expect_breach("A2-silent", [&] { reads_.target(1, View(0), a_.height); });
    reads_.responded(1, View(0), 0, reply(0, 0));  // The read arrived before the loss.
    prepare(a_, {2});                              // It had signed nothing, like a learner.
}

TEST_F(SimProofAssumptionChecker, detects_a_recovery_without_enough_fresh_responses_from_views_below_its_lock) {
    const BlockRef locked = block(genesis_, 3);
    ask({0, 1});
    rotate(locked);
    expect_breach("A3-quorum", [&] { recover(locked); });
    ask({2}, 2);
    expect_breach("A3-fresh", [&] { recover(locked); });
    ask({0, 1, 2}, 2);
    expect_breach("A5-lock", [&] { recover(locked); });
    expect_breach("A3-recent", [&] { ask({0}, 1); });
}

TEST_F(SimProofAssumptionChecker, detects_a_recovery_whose_lock_no_quorum_has_prepared) {
    ask({0, 1, 2});
    rotate(block(genesis_, 3));
    expect_breach("A5-certificate", [&] { recover(block(genesis_, 3)); });
}

TEST_F(SimProofAssumptionChecker, detects_a_recovery_on_the_last_block_of_an_epoch) {
    const BlockRef last = block(genesis_, 3, 2, consensus::flag_last);
    history_.epochs[0].window = 1;
    voting_.decided({}, {});
    ask({0, 1, 2});
    rotate(last);
    expect_breach("G8-end", [&] { recover(last); });
}

TEST_F(SimProofAssumptionChecker, detects_a_recovered_replica_that_returns_to_an_old_view_or_drops_its_lock) {
    const BlockRef locked = block(genesis_, 3);
    prepare(a_, {3});
    ask({0, 1, 2});
    rotate(locked);
    recover(locked);
    recovery_.responded(3, {8, View(3), {}, {}});
    expect_breach("A5-resume", [&] { prepare(b_, {3}); });
    expect_breach("A5-keeps-lock", [&] { report(3, {}, b_, 4); });
}

TEST_F(SimProofAssumptionChecker, detects_a_checkpoint_that_is_false_or_not_certified) {
    const consensus::StateRoot root{a_.height, crypto::digest_of("state", {})};
    prepare(a_, all_);
    expect_breach("S4-own-root", [&] { accept(0, carrier(a_, root)); });
    commit(a_);
    voting_.computed(root);
    expect_breach("S4-own-root", [&] { accept(1, carrier(a_, {a_.height, {}})); });
    const BlockRef certifying = carrier(a_, root);
    expect_breach("S6-certified", [&] { voting_.install(3, {root, blocks_.at(a_)->header}); });
    commit(certifying);
    voting_.install(3, {root, blocks_.at(a_)->header});
    expect_breach("S6-certified", [&] { voting_.install(3, {root, blocks_.at(x_)->header}); });
    expect_breach("S6-certified", [&] { voting_.install(3, {{a_.height, {}}, blocks_.at(a_)->header}); });
}

TEST(SimProofAssumptionCheckerRun, disabling_a_protocol_rule_is_reported_as_a_violated_assumption_of_the_safety_proof) {
    crypto::initialize();
    struct Removal {
        std::string rule, premise;
        Failures failures = Failures::byzantine;
    };
    RunOptions options;
    options.checks_all_premises = true;
    for (const Removal& removal :
         {Removal{"quorum-overlap", "quorum-size"}, Removal{"N6-locked", "N6-locked"}, Removal{"V4-fast", "V4-count"},
          Removal{"R2-vote", "R2-vote"}, Removal{"8a-accept", "R2-lock", Failures::crash_recovery}}) {
        Mix mix;
        mix.kind = MixKind::rounds;
        mix.failures = removal.failures;
        bool is_found = false;
        for (std::uint64_t seed = 1; seed <= 30 && !is_found; ++seed) {
            Scenario scenario = make_scenario(seed, mix);
            scenario.core.rules_off = {removal.rule};
            is_found = run_scenario(scenario, options).failure.find("PREMISE " + removal.premise) != std::string::npos;
        }
        EXPECT_TRUE(is_found) << removal.rule;
    }
}

}  // namespace
}  // namespace loyal::sim::premises
