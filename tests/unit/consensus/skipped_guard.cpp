// The tests' definition of is_guard_skipped (consensus/guard.h). tests/guards/skip-each sets its environment:
//
//   LOYAL_SKIP_GUARD=NAME   that guard never applies
//   LOYAL_GUARD_LOG=FILE    after each test, a line is appended: its name, its milliseconds, the guards that applied
#include <gtest/gtest.h>

#include <cstdlib>
#include <cstring>
#include <fstream>
#include <set>

#include "consensus/guard.h"

namespace loyal::consensus {
namespace {

const char* const skipped_guard = std::getenv("LOYAL_SKIP_GUARD");
const char* const guard_log = std::getenv("LOYAL_GUARD_LOG");
std::set<const char*> applied_guards;

class GuardLogger : public testing::EmptyTestEventListener {
    void OnTestEnd(const testing::TestInfo& test) override {
        std::ofstream log(guard_log, std::ios::app);
        log << test.test_suite_name() << '.' << test.name() << ' ' << test.result()->elapsed_time();
        for (const char* name : applied_guards) {
            log << ' ' << name;
        }
        log << '\n';
        applied_guards.clear();
    }
};

[[maybe_unused]] const bool logs_guards = [] {
    if (guard_log != nullptr) {
        testing::UnitTest::GetInstance()->listeners().Append(new GuardLogger);
    }
    return guard_log != nullptr;
}();

}  // namespace

bool is_guard_skipped(const char* name) {
    if (guard_log != nullptr) {
        applied_guards.insert(name);
    }
    return skipped_guard != nullptr && std::strcmp(name, skipped_guard) == 0;
}

}  // namespace loyal::consensus
