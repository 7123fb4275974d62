// A session sends a plaintext value only once it knows that the key's prefix is not encrypted (G26).
#include <gtest/gtest.h>

#include <algorithm>
#include <numeric>

#include "tests/unit/client/scripted_cluster.h"

namespace loyal::client::test {
namespace {

class ScreeningCluster : public ScriptedCluster {
 public:
    explicit ScreeningCluster(std::size_t n = 4, FaultModel model = FaultModel::byzantine)
        : ScriptedCluster(n, model, {}, 0, nullptr, true) {}

    void announce(std::size_t replica, const kvstore::EncryptedPrefixes& list) {
        const ReplicaIndex index(static_cast<std::uint16_t>(replica));
        session.connected(index, now_ms);
        deliver(replica, wire::Welcome{index, View(0), ReplicaIndex(0), Hlc(cluster_wall_ms, 0),
                                       kvstore::encode_encrypted_prefixes(list)});
    }
    // Returns true if an envelope that has left since the last call contains `text`.
    bool sends(std::string_view text) {
        last = take_envelopes();
        return std::ranges::any_of(last, [text](const auto& sent) {
            return text_of(ByteView(sent.second.bytes.data(), sent.second.bytes.size())).find(text) !=
                   std::string_view::npos;
        });
    }
    bool is_refused(std::size_t write) {
        advance(10);
        return writes[write] && writes[write]->violates_rule && writes[write]->certainty == Certainty::not_applied;
    }

    std::vector<std::pair<std::size_t, consensus::Envelope>> last;
};

const kvstore::EncryptedPrefixes secrets{{bytes_of("secret/")}};

TEST(ClientPlaintextScreening, plaintext_is_refused_without_being_sent_and_does_not_stop_other_writes) {
    ScreeningCluster cluster;
    cluster.connect_all();
    cluster.announce(0, secrets);
    cluster.announce(1, secrets);
    cluster.write(put("public", "first"));
    const std::size_t secret = cluster.write(put("secret/a", "hunter2"));
    EXPECT_FALSE(cluster.sends("hunter2"));
    EXPECT_FALSE(cluster.last.empty());
    EXPECT_TRUE(cluster.is_refused(secret));
    EXPECT_EQ(cluster.writes[secret]->verdict(), Verdict::refused);
}

// Replicas 0 to f-1 hide the record, and the next f have not executed it.
TEST(ClientPlaintextScreening, f_byzantine_and_f_lagging_replicas_get_no_plaintext_in_any_order_of_arrival) {
    for (const std::size_t n : {4U, 7U}) {
        const std::size_t f = (n - 1) / 3;
        std::vector<std::size_t> order(n);
        std::iota(order.begin(), order.end(), 0);
        for (std::size_t round = 0; round < 24; ++round) {
            ScreeningCluster cluster(n);
            const std::size_t write = cluster.write(put("secret/a", "hunter2"));
            for (const std::size_t replica : order) {
                cluster.announce(replica, replica < 2 * f ? kvstore::EncryptedPrefixes() : secrets);
                cluster.advance(60);
                ASSERT_FALSE(cluster.sends("hunter2"));
            }
            EXPECT_TRUE(cluster.is_refused(write));
            std::ranges::next_permutation(order);
        }
    }
}

TEST(ClientPlaintextScreening, a_byzantine_replica_that_invents_a_prefix_cannot_block_a_write) {
    ScreeningCluster cluster;
    cluster.announce(3, {kvstore::EncryptedPrefix()});
    cluster.write(put("public", "value"));
    cluster.announce(0, {});
    cluster.announce(1, {});
    cluster.announce(2, {});
    EXPECT_TRUE(cluster.sends("value"));
    EXPECT_FALSE(cluster.session.encrypted_prefixes().prefix_of(view_of("public")));
}

TEST(ClientPlaintextScreening, a_disputed_write_names_the_dispute_and_does_not_hold_up_a_lease) {
    ScreeningCluster cluster;
    cluster.announce(0, {});
    cluster.announce(1, {});
    cluster.announce(3, {kvstore::EncryptedPrefix()});
    const std::size_t write = cluster.write(put("public", "value"));
    cluster.write(kvstore::LeaseKeepAlive{kvstore::LeaseId(1)});
    cluster.advance(100);
    EXPECT_FALSE(cluster.sends("value"));
    EXPECT_FALSE(cluster.last.empty());
    cluster.advance(5'000);
    EXPECT_NE(cluster.writes[write].value().why.find("prefix is encrypted"), std::string::npos);
}

TEST(ClientPlaintextScreening, a_client_that_reaches_only_f_plus_1_replicas_writes_after_an_ordered_query) {
    for (const bool is_recorded : {false, true}) {
        ScreeningCluster cluster;
        cluster.announce(0, {});
        cluster.announce(1, {});
        cluster.write(put("secret/a", "hunter2"));
        cluster.advance(200);
        ASSERT_FALSE(cluster.sends("hunter2"));
        const consensus::Envelope query = cluster.last.at(0).second;
        if (is_recorded) {  // Replica 1 catches up before it replies. Replica 0 is Byzantine.
            cluster.announce(1, secrets);
        }
        cluster.reply_all_operations(0, query);
        cluster.reply_all_operations(1, query);
        EXPECT_EQ(cluster.sends("hunter2"), !is_recorded);
    }
}

TEST(ClientPlaintextScreening, a_client_that_lost_its_connections_does_not_trust_one_lagging_replica) {
    ScreeningCluster cluster(3, FaultModel::crash);
    cluster.connect_all();
    for (const std::size_t replica : {0U, 1U, 2U}) {
        cluster.disconnect(replica);
    }
    cluster.announce(0, {});
    const std::size_t write = cluster.write(put("secret/a", "hunter2"));
    EXPECT_FALSE(cluster.sends("hunter2"));
    cluster.announce(1, secrets);
    EXPECT_FALSE(cluster.sends("hunter2"));
    EXPECT_TRUE(cluster.is_refused(write));
}

TEST(ClientPlaintextScreening, one_replica_cannot_change_whether_a_prefix_has_several_writers) {
    ScreeningCluster cluster;
    const kvstore::EncryptedPrefixes shared{{bytes_of("secret/"), true}};
    const auto has_several = [&] {
        return cluster.session.encrypted_prefixes().prefix_of(view_of("secret/a")).value().has_several_writers;
    };
    for (const std::size_t replica : {0U, 1U, 2U, 3U}) {
        cluster.announce(replica, replica == 0 ? shared : secrets);
    }
    EXPECT_FALSE(has_several());
    cluster.announce(1, shared);
    EXPECT_TRUE(has_several());
    EXPECT_TRUE(cluster.session.encrypted_prefixes().announced().at(0).is_settled) << "although the lists differ";
}

}  // namespace
}  // namespace loyal::client::test
