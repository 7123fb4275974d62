#include "replica/operations/audit_file.h"

#include <gtest/gtest.h>

namespace loyal::replica {
namespace {

// At shutdown, a writer that reports no progress is taken for stalled.
TEST(AuditFile, appending_a_large_batch_of_entries_calls_the_progress_callback_repeatedly) {
    auto file = AuditFile::open("/dev/null");
    ASSERT_TRUE(file);
    int reports = 0;
    ASSERT_TRUE(file->append(std::vector<std::string>(1000, std::string(200, 'x')), [&] { ++reports; }));
    EXPECT_GT(reports, 40);
}

}  // namespace
}  // namespace loyal::replica
