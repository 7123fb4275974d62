// The tests' definition of is_safety_check_skipped (consensus/safety_check.h). tests/guards/skip-each sets its
// environment:
//
//   LOYAL_SKIP_GUARD=NAME   that check never applies
//   LOYAL_GUARD_LOG=FILE    after each test, a line is appended: its name, its milliseconds, the checks that applied
#include <gtest/gtest.h>

#include <cstdlib>
#include <cstring>
#include <fstream>
#include <set>

#include "consensus/safety_check.h"

namespace loyal::consensus {
namespace {

const char* const skipped_check = std::getenv("LOYAL_SKIP_GUARD");
const char* const check_log = std::getenv("LOYAL_GUARD_LOG");
std::set<const char*> applied_checks;

class CheckLogger : public testing::EmptyTestEventListener {
    void OnTestEnd(const testing::TestInfo& test) override {
        std::ofstream log(check_log, std::ios::app);
        log << test.test_suite_name() << '.' << test.name() << ' ' << test.result()->elapsed_time();
        for (const char* name : applied_checks) {
            log << ' ' << name;
        }
        log << '\n';
        applied_checks.clear();
    }
};

[[maybe_unused]] const bool logs_checks = [] {
    if (check_log != nullptr) {
        testing::UnitTest::GetInstance()->listeners().Append(new CheckLogger);
    }
    return check_log != nullptr;
}();

}  // namespace

bool is_safety_check_skipped(const char* name) {
    if (check_log != nullptr) {
        applied_checks.insert(name);
    }
    return skipped_check != nullptr && std::strcmp(name, skipped_check) == 0;
}

}  // namespace loyal::consensus
