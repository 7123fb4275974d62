// When a lease ends (rule H5): never before its time to live has passed, though who leads may choose the blocks' time
// within what others take for timely (H2).
#include "kvstore/operation/answers.h"
#include "tests/unit/kvstore/support.h"

namespace loyal::kvstore {
namespace {

using test::envelope_of;
using test::key_of;

// All within the same millisecond of real time, with default timers: as late as others take a block, then as early.
constexpr std::uint64_t now_ms = test::start_ms + 10'000;
constexpr std::uint64_t latest_ms = now_ms - 250 - 1'000, earliest_ms = now_ms + 250;

consensus::BlockPtr with_feature_version(const consensus::BlockPtr& block, std::uint8_t version) {
    consensus::Header header = block->header;
    header.feature_version = version;
    return test::must(consensus::make_block(test::test_context(), header, {}, block->body));
}

struct Lock {
    explicit Lock(std::uint8_t version, std::vector<std::string> rules_off = {})
        : feature_version(version), machine(test::two_clients(std::move(rules_off))) {
        execute({envelope_of({key_of('a'), 1, 1, {LeaseGrant{1'000}}})}, latest_ms);
        execute({envelope_of({key_of('a'), 1, 2, {LockAcquire{bytes_of("lock"), LeaseId(1), {}}}}),
                 envelope_of({key_of('b'), 1, 1, {LeaseGrant{10'000}}}),
                 envelope_of({key_of('b'), 1, 2, {LockAcquire{bytes_of("lock"), LeaseId(2), {}}}})},
                latest_ms + 1);
    }
    ExecutedBlock execute(const std::vector<consensus::Envelope>& envelopes, std::uint64_t at_ms) {
        const auto parent = machine.chain().empty() ? nullptr : machine.chain().back();
        return machine.execute(with_feature_version(test::block_on(parent, envelopes, at_ms), feature_version));
    }
    [[nodiscard]] LeaseId holder() const {
        const QueryAnswer answer = machine.ask(LockQuery{bytes_of("lock")});
        return test::must(decode_lock_report(answer.result)).queue.at(0).lease;
    }
    [[nodiscard]] std::uint64_t remaining_ms(LeaseId lease) const {
        const QueryAnswer answer = machine.ask(LeaseQuery{lease, {}, 0});
        return test::must(decode_lease_report(answer.result)).leases.at(0).left_ms;
    }

    std::uint8_t feature_version;
    test::Machine machine;
};

TEST(LeaseExpiryGracePeriod, a_primary_with_false_timestamps_cannot_pass_a_held_lock_to_another_client) {
    Lock lock(1);
    lock.execute({}, earliest_ms);
    EXPECT_EQ(lock.holder(), LeaseId(1));
    Lock without(1, {"H5-margin"});
    without.execute({}, earliest_ms);
    EXPECT_EQ(without.holder(), LeaseId(2)) << "two holders";
}

TEST(LeaseExpiryGracePeriod, a_lease_expires_without_a_grace_period_at_feature_version_0) {
    Lock lock(0);
    lock.execute({}, earliest_ms);
    EXPECT_EQ(lock.holder(), LeaseId(2));
}

// The holder is told what it may rely on; a keep-alive in the margin is in time.
TEST(LeaseExpiryGracePeriod, the_reported_lease_ttl_excludes_the_grace_period_in_which_a_keep_alive_still_succeeds) {
    Lock lock(1);
    EXPECT_EQ(lock.remaining_ms(LeaseId(1)), 999U);
    std::uint64_t at_ms = latest_ms;
    const auto pass = [&](std::uint64_t ms) {
        std::optional<consensus::Hlc> due;
        for (const std::uint64_t end = at_ms + ms; at_ms < end;) {
            due = lock.execute({}, at_ms = std::min(end, at_ms + 1'000)).due;
        }
        return due;
    };
    const auto due = pass(1'000 + limits::lease_margin_ms - 1);
    EXPECT_EQ(lock.remaining_ms(LeaseId(1)), 0U);
    EXPECT_EQ(lock.holder(), LeaseId(1));
    EXPECT_EQ(due, consensus::Hlc(at_ms + 1, 0)) << "a block is wanted when it ends";
    lock.execute({envelope_of({key_of('a'), 1, 3, {LeaseKeepAlive{LeaseId(1)}}})}, ++at_ms);
    EXPECT_EQ(lock.remaining_ms(LeaseId(1)), 1'000U);
    pass(1'000 + limits::lease_margin_ms);
    EXPECT_EQ(lock.holder(), LeaseId(2));
}

}  // namespace
}  // namespace loyal::kvstore
