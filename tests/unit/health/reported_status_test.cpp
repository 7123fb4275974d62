#include "health/reported_status.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include "tests/unit/consensus/replica_ids.h"
#include "tests/unit/health/responses.h"

namespace loyal::health {
namespace {

TEST(ReplicaStatusParser, a_field_of_the_wrong_type_counts_as_missing_and_malformed_elements_are_skipped) {
    const ReportedStatus status =
        test::reported_status(1, R"({"id": 7, "role": ["primary"], "view": -1, "executed": 9, "version": 5, "clock": 7,
               "convicted": [2, "3", 70000, null], "suspicion": {"0": 1.5, "x": 1, "70000": 1},
               "conviction_proofs": ["0a", "0", "zz"]})");
    EXPECT_EQ(status.id, 1_id);
    EXPECT_FALSE(status.role || status.view || status.version || status.clock.offset_ms);
    EXPECT_EQ(status.executed, 9U);
    EXPECT_EQ(status.convicted, ReplicaIds{2_id});
    EXPECT_EQ(status.suspicion.size(), 1U);
    EXPECT_THAT(status.conviction_proofs, ::testing::ElementsAre(Bytes{0x0a}));
}

TEST(ReplicaStatusParser, a_replica_cannot_make_a_reader_keep_long_lists) {
    const nlohmann::json many(std::vector<std::string>(10'000));
    const ReportedStatus status = test::reported_status(
        0,
        nlohmann::json{{"alarms", many}, {"reasons", many}, {"commit_certificates", many}, {"conviction_proofs", many}}
            .dump());
    EXPECT_EQ(status.alarms.size(), 256U);
    EXPECT_EQ(status.reasons.size(), 256U);
    EXPECT_EQ(status.commit_certificates.size(), 128U);
    EXPECT_EQ(status.conviction_proofs.size(), limits::replicas_max);
}

}  // namespace
}  // namespace loyal::health
