#include "consensus/working_quorum.h"

#include <gtest/gtest.h>

namespace loyal::consensus {
namespace {

using Participations = std::vector<std::optional<PeerParticipation>>;

constexpr ReplicaBits everybody = ~ReplicaBits{0};

Participations of(std::size_t n, View view = View(0)) {
    return Participations(n, PeerParticipation{view, true, everybody});
}

void cut(Participations& participations, std::size_t a, std::size_t b) {
    participations[a]->receives_from &= ~bit_of(b);
    participations[b]->receives_from &= ~bit_of(a);
}

TEST(QuorumAvailabilityReport, the_reported_quorum_includes_all_connected_replicas_that_vote_in_the_same_view) {
    EXPECT_EQ(working_quorum(FaultModel::byzantine, of(4)), 0b1111U);
    EXPECT_EQ(working_quorum(FaultModel::byzantine, of(4, View(6))), 0b1111U);
    Participations participations = of(4);
    participations[2].reset();
    EXPECT_EQ(working_quorum(FaultModel::byzantine, participations), 0b1011U);
    participations[3]->votes = false;
    EXPECT_EQ(working_quorum(FaultModel::byzantine, participations), 0U);
}

TEST(QuorumAvailabilityReport, no_quorum_is_reported_if_the_primary_is_down_or_not_voting) {
    Participations participations = of(4, View(6));
    participations[2].reset();
    EXPECT_EQ(working_quorum(FaultModel::byzantine, participations), 0U) << "replica 2 leads view 6";
    participations = of(4, View(6));
    participations[2]->votes = false;
    EXPECT_EQ(working_quorum(FaultModel::byzantine, participations), 0U);
}

TEST(QuorumAvailabilityReport, a_replica_in_a_different_view_does_not_count_toward_the_quorum) {
    Participations participations = of(4);
    participations[1]->view = participations[2]->view = View(1);
    EXPECT_EQ(working_quorum(FaultModel::byzantine, participations), 0U);
    participations[3]->view = View(1);
    EXPECT_EQ(working_quorum(FaultModel::byzantine, participations), 0b1110U);
}

// Each has links to two others, which are a quorum with it; but no three hear each other.
TEST(QuorumAvailabilityReport, replicas_connected_only_in_a_ring_do_not_form_a_quorum) {
    Participations participations = of(4);
    cut(participations, 0, 3);
    cut(participations, 1, 2);
    EXPECT_EQ(working_quorum(FaultModel::byzantine, participations), 0U);
}

TEST(QuorumAvailabilityReport, excludes_a_replica_that_reaches_too_few_peers) {
    Participations participations = of(7);
    for (const std::size_t other : {1U, 2U, 3U}) {
        cut(participations, 6, other);
    }
    EXPECT_EQ(working_quorum(FaultModel::byzantine, participations), 0b0111111U);
    cut(participations, 1, 2);
    EXPECT_EQ(working_quorum(FaultModel::byzantine, participations), 0b0111111U) << "five votes reach each of them";
    cut(participations, 1, 3);
    EXPECT_EQ(working_quorum(FaultModel::byzantine, participations), 0b0111101U);
}

TEST(QuorumAvailabilityReport, a_replica_that_can_send_but_not_receive_does_not_count_toward_the_quorum) {
    Participations participations = of(4);
    participations[3].reset();
    participations[1]->receives_from = 0;
    EXPECT_EQ(working_quorum(FaultModel::byzantine, participations), 0U);
}

TEST(QuorumAvailabilityReport, connections_to_the_primary_suffice_in_crash_mode) {
    Participations participations = of(5);
    for (std::size_t i = 1; i < 5; ++i) {
        participations[i]->receives_from = bit_of(0);
    }
    EXPECT_EQ(working_quorum(FaultModel::crash, participations), 0b11111U);
    EXPECT_EQ(working_quorum(FaultModel::byzantine, participations), 0U);
    participations[1]->receives_from = participations[2]->receives_from = 0;
    EXPECT_EQ(working_quorum(FaultModel::crash, participations), 0b11001U);
}

}  // namespace
}  // namespace loyal::consensus
