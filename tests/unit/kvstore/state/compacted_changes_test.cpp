// What the history read of a watch returns if its position is inside a compacted revision.
#include <gtest/gtest.h>

#include "tests/unit/kvstore/state/format_machine.h"

namespace loyal::kvstore::test {
namespace {

TEST(WatchHistoryCompaction, resuming_inside_a_compacted_revision_reports_compaction_instead_of_skipping_changes) {
    for (const StateFormat format : {StateFormat::linked_tables, StateFormat::tree}) {
        FormatMachine machine(StateFormats::always(format));
        const auto after = [&](ChangeId position) {
            return must(machine->changes({.after = position, .begin = {}, .end = Bytes(), .bytes_max = 64U << 10U}));
        };
        const std::string value(40'000, 'v');
        machine.run({Txn{{}, {put("a", value), put("b", value), put("c", value)}, {}}});
        const ChangeId inside = after({}).upto;
        ASSERT_EQ(inside, (ChangeId{Revision(1), 0}));

        machine.run({Compact{Revision(1), true}});
        EXPECT_EQ(after(inside).changes.size(), 1U);
        EXPECT_FALSE(after({}).compacted);

        machine.run({Compact{Revision(1), false}});
        EXPECT_EQ(after(inside).compacted, Revision(1));
        machine.run({put("d", "")});
        EXPECT_EQ(after(inside).compacted, Revision(1));
        EXPECT_EQ(after({Revision(1), UINT32_MAX}).changes.size(), 1U);
    }
}

}  // namespace
}  // namespace loyal::kvstore::test
