// A state that a cluster began with out of a backup (client/backup/restore.h): what its numbers mean.
#include <gtest/gtest.h>

#include <limits>

#include "tests/unit/kvstore/state/rewrite_state.h"

namespace loyal::kvstore {
namespace {

using test::get;
using test::must;
using test::put;

constexpr std::uint64_t skipped = 1'000'000;

class StateRestoredFromBackup : public testing::Test {
 protected:
    // As restore_backup() changes it.
    void restore() {
        test::rewrite_state(machine, [](Generation& generation) {
            StateMeta& meta = generation.meta;
            meta.restored = {meta.revision, meta.revision.plus(skipped), meta.hlc, skipped};
            meta.revision = meta.restored.first;
            meta.leases_granted += skipped;
        });
    }
    [[nodiscard]] QueryAnswer at(Revision revision) const {
        Range range = get("k");
        range.revision = revision;
        return machine.ask(range);
    }
    [[nodiscard]] std::string value_at(Revision revision) const {
        return string_of(must(decode_range_result(at(revision).result)).items.at(0).value);
    }
    [[nodiscard]] std::optional<Revision> compacted_after(Revision told) {
        ChangeQuery query;
        query.after = {told, std::numeric_limits<std::uint32_t>::max()};
        query.end = Bytes();
        return must(machine->changes(query)).compacted;
    }

    test::Machine machine{[] {
        StateMachineOptions options = test::two_clients();
        options.history_revisions = 4;
        return options;
    }()};
};

TEST_F(StateRestoredFromBackup, revisions_lease_ids_and_fencing_tokens_jump_ahead_after_a_restore_to_avoid_reuse) {
    machine.one(put("k", "1"));
    machine.one(LeaseGrant{60'000});
    machine.one(LockAcquire{bytes_of("old"), LeaseId(1)});
    restore();
    EXPECT_EQ(machine.one(put("k", "2")).revision, Revision(skipped + 2));
    const LeaseId lease(must(decode_count(machine.one(LeaseGrant{60'000}).result)));
    EXPECT_EQ(lease, LeaseId(skipped + 2));
    const auto place = must(decode_lock_place(machine.one(LockAcquire{bytes_of("new"), lease}).result));
    EXPECT_EQ(place.token, skipped + 1) << "the old cluster may have given out tokens of a lock that it made later";
}

TEST_F(StateRestoredFromBackup,
       old_revisions_stay_readable_and_revisions_skipped_by_the_restore_are_reported_as_compacted) {
    machine.one(put("k", "1"));
    machine.one(put("k", "2"));
    restore();
    const Revision first(skipped + 2);
    machine.one(put("k", "3"));
    EXPECT_EQ(value_at(Revision(1)), "1");
    EXPECT_EQ(value_at(Revision(2)), "2");
    EXPECT_EQ(value_at(first), "2");
    EXPECT_EQ(value_at(first.next()), "3");
    for (const Revision foreign : {Revision(3), first.minus(1)}) {
        EXPECT_EQ(at(foreign).status, Status::compacted);
        EXPECT_EQ(must(decode_count(at(foreign).result)), first.value);
    }
    Range lost = get("k");
    lost.revision = Revision(3);
    Txn txn;
    txn.then.emplace_back(lost);
    EXPECT_EQ(must(decode_count(machine.one(txn).result)), first.value);
    // Who has seen no more than the backup misses nothing; who has seen more begins anew.
    EXPECT_EQ(compacted_after(Revision(2)), std::nullopt);
    EXPECT_EQ(compacted_after(Revision(3)), first);
    EXPECT_EQ(compacted_after(first.minus(2)), first);
    EXPECT_EQ(compacted_after(first.minus(1)), std::nullopt);
}

TEST_F(StateRestoredFromBackup, revisions_skipped_by_a_restore_do_not_count_toward_the_history_retention_limit) {
    for (const char* value : {"1", "2", "3"}) {
        machine.one(put("k", value));
    }
    restore();
    machine.one(put("k", "4"));
    machine.one(put("k", "5"));
    EXPECT_EQ(value_at(Revision(1)), "1") << "four changes are kept";
    machine.one(put("k", "6"));
    EXPECT_EQ(at(Revision(1)).status, Status::compacted);
    EXPECT_EQ(value_at(Revision(2)), "2");
}

// Otherwise whoever begins anew where it is told to is sent away again.
TEST_F(StateRestoredFromBackup, a_compacted_error_names_a_readable_revision) {
    machine.one(put("k", "1"));
    machine.one(put("k", "2"));
    restore();
    for (const char* value : {"3", "4", "5"}) {
        machine.one(put("k", value));
    }
    const Revision oldest(skipped + 4);
    ASSERT_EQ(machine.one(Compact{oldest}).status, Status::ok);
    for (const Revision gone : {Revision(1), Revision(3), Revision(skipped + 3)}) {
        EXPECT_EQ(must(decode_count(at(gone).result)), oldest.value) << gone.value;
        EXPECT_EQ(compacted_after(gone), oldest) << gone.value;
    }
    EXPECT_EQ(value_at(oldest), "4");
}

TEST_F(StateRestoredFromBackup, a_state_without_history_can_be_read_by_time_and_compacted) {
    machine.one(put("k", "1"));
    machine.one(Compact{Revision(1)});
    restore();
    const std::uint64_t restored_ms = machine.now_ms();
    machine.one(put("k", "2"));
    Range then = get("k");
    then.at = consensus::Hlc(restored_ms, std::numeric_limits<std::uint16_t>::max());
    EXPECT_EQ(string_of(machine.read(then).items.at(0).value), "1");
    EXPECT_EQ(machine.one(Compact{Revision(7)}).status, Status::ok) << "a revision of the old cluster";
    EXPECT_EQ(machine->compacted(), Revision(skipped + 1));
    EXPECT_EQ(value_at(Revision(skipped + 1)), "1");
    EXPECT_EQ(at(Revision(1)).status, Status::compacted);
}

}  // namespace
}  // namespace loyal::kvstore
