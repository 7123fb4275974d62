#include "sim/clients/hostile_client.h"

#include <gtest/gtest.h>

#include <set>

#include "crypto/identity.h"
#include "sim/clients/proposal_source.h"
#include "sim/shrink.h"

namespace loyal::sim {
namespace {

TEST(SimOperationGeneratorTest, generates_valid_operations_of_every_kind_for_old_and_new_feature_versions) {
    crypto::initialize();
    Random random(1);
    std::set<std::size_t> kinds;
    std::set<std::uint8_t> feature_versions;
    const consensus::Configuration configuration{};
    const ProposalSource::Cluster cluster{
        {}, configuration, {}, [](const auto&) { return std::vector<kvstore::Item>(); }};
    for (int i = 0; i < 1'000; ++i) {
        OperationSource source(random, "h", {kvstore::Revision(9), 10'000}, i % 2 == 0);
        const std::vector<kvstore::Operation> proposed = ProposalSource(random, "h", cluster).next().operations;
        for (const kvstore::Operation& operation :
             {source.write(), kvstore::to_operation(source.query()), source.administration(), source.guest_control(),
              proposed.front(), proposed.back()}) {
            ASSERT_TRUE(kvstore::check_operation(operation)) << kvstore::check_operation(operation).error().message;
            ASSERT_TRUE(kvstore::decode_operations(kvstore::encode_operation(operation), 1));
            kinds.insert(operation.index());
            feature_versions.insert(kvstore::feature_version_of(operation));
        }
    }
    EXPECT_EQ(kinds.size(), std::variant_size_v<kvstore::Operation> - 2) << "all but the two for membership changes";
    EXPECT_EQ(feature_versions,
              (std::set<std::uint8_t>{
                  0, 1, consensus::feature_version_etcd, consensus::feature_version_etcd_limits,
                  consensus::feature_version_organization_limits, consensus::feature_version_rule_options,
                  consensus::feature_version_final_proposals, consensus::feature_version_encrypted_prefixes}));
    EXPECT_TRUE(kvstore::check_operation(OperationSource(random, "h", {}, true).largest_txn()));
}

TEST(SimByzantineClientTest, sends_conflicting_and_malformed_envelopes_to_different_replicas) {
    crypto::initialize();
    const Scenario scenario;
    consensus::Membership membership;
    membership.replicas.resize(4);
    Scheduler scheduler;
    Trace trace(scheduler);
    std::map<std::pair<std::uint64_t, std::uint64_t>, std::set<crypto::Digest>> by_number;
    std::map<crypto::Digest, std::set<consensus::ReplicaIndex>> receivers;
    std::size_t malformed = 0, acknowledges_itself = 0;
    const auto send = [&](consensus::ReplicaIndex to, const consensus::ClientId&, const wire::ClientMessage& message) {
        const auto* submit = std::get_if<wire::Submit>(&message);
        if (submit == nullptr) {
            return;
        }
        const auto envelope = consensus::parse_envelope(submit->envelope.owner);
        malformed += envelope ? 0 : 1;
        if (envelope) {
            by_number[{envelope->session.value, envelope->seq0.value}].insert(envelope->digest);
            receivers[envelope->digest].insert(to);
            acknowledges_itself += envelope->ack_low > envelope->seq0 ? 1 : 0;
        }
    };
    HostileClient client({scenario, membership, scheduler, trace, [] { return consensus::ReplicaIndex(0); },
                          [] { return OperationSource::Present{kvstore::Revision(3), 10'000}; }, send});
    for (std::uint64_t episode = 0; episode < 30; ++episode) {
        client.begin_episode(episode, 8);
    }
    while (scheduler.step()) {
    }
    std::set<std::size_t> sizes;
    for (const auto& [digest, replicas] : receivers) {
        sizes.insert(replicas.size());
    }
    EXPECT_EQ(sizes, (std::set<std::size_t>{1, 2, 3, 4}));
    EXPECT_TRUE(
        std::any_of(by_number.begin(), by_number.end(), [](const auto& each) { return each.second.size() > 1; }));
    EXPECT_GT(malformed, 0U);
    EXPECT_GT(acknowledges_itself, 0U);
}

// Each of these replaced a correct primary in release 0.2.0.
TEST(SimByzantineClientTest, client_requests_that_the_primary_correctly_refuses_cause_no_view_change) {
    crypto::initialize();
    Reduction acknowledged, removed;
    acknowledged.mix.kind = removed.mix.kind = MixKind::hostile_client;
    acknowledged.keep = {6};  // a later envelope acknowledges one that only the backup replicas hold
    EXPECT_EQ(run_scenario(acknowledged.apply(79)).failure, "");
    EXPECT_EQ(run_scenario(removed.apply(85)).failure, "");  // the client is removed while its envelopes wait there
}

}  // namespace
}  // namespace loyal::sim
