// With which block survivors end, and which clients come along.
#include "client/backup/last_block.h"

#include <gtest/gtest.h>

#include <map>

#include "client/backup/kept_clients.h"

namespace loyal::backup {
namespace {

using consensus::BlockRef;
using consensus::View;

// A block is named by the way to it: "ab" is a child of "a", and "" is genesis.
class DisasterRecoveryLastBlock : public testing::Test {
 protected:
    BlockRef block(const std::string& way) {
        const BlockRef ref{consensus::Height(way.size()), crypto::digest_of("way", view_of(way))};
        if (!way.empty() && way != missing) {
            parents_[ref] = block(way.substr(0, way.size() - 1));
        }
        return ref;
    }
    consensus::Lock lock(std::uint64_t view, const std::string& way) {
        return {consensus::LockView(View(view)), block(way)};
    }
    consensus::Prepared vote(std::uint64_t view, const std::string& way) { return {View(view), block(way)}; }
    [[nodiscard]] LastBlock last(const Heads& heads) const {
        return last_block(heads, [this](const BlockRef& of) {
            return parents_.contains(of) ? std::optional(parents_.at(of)) : std::nullopt;
        });
    }

    std::string missing;

 private:
    std::map<BlockRef, BlockRef> parents_;
};

TEST_F(DisasterRecoveryLastBlock,
       disaster_recovery_restores_up_to_a_locked_block_that_extends_the_last_committed_block) {
    EXPECT_EQ(last({{lock(0, "a"), lock(0, "aa")}, {lock(0, "aa"), lock(0, "aaaa")}, {}, 2}).voted, block("aaaa"));
}

TEST_F(DisasterRecoveryLastBlock,
       disaster_recovery_prefers_the_block_locked_in_the_latest_view_even_at_a_lower_height) {
    EXPECT_EQ(last({{lock(0, "a")}, {lock(1, "aaaa"), lock(2, "ab")}, {}, 2}).voted, block("ab"));
    EXPECT_EQ(last({{lock(2, "a")}, {lock(1, "aaaa")}, {}, 2}).voted, block("a"));
}

// In the crash fault model only the view in which a committed block was proposed is known.
TEST_F(DisasterRecoveryLastBlock, disaster_recovery_prefers_a_committed_block_to_a_conflicting_or_lower_locked_block) {
    EXPECT_EQ(last({{lock(1, "ab")}, {lock(2, "aaaa"), lock(3, "a")}, {}, 2}).voted, block("ab"));
}

TEST_F(DisasterRecoveryLastBlock,
       disaster_recovery_restores_up_to_the_common_ancestor_of_the_blocks_that_survivors_voted_for) {
    const LastBlock found = last({{lock(1, "a")}, {lock(1, "aa")}, {vote(1, "aaaaa"), vote(2, "aaaab")}, 2});
    EXPECT_EQ(found.certified, block("aa"));
    EXPECT_EQ(found.voted, block("aaaa"));
    EXPECT_TRUE(found.is_sure);
}

TEST_F(DisasterRecoveryLastBlock,
       disaster_recovery_ignores_votes_that_predate_or_conflict_with_the_latest_locked_block) {
    EXPECT_EQ(last({{lock(2, "aa")}, {}, {vote(1, "aaa"), vote(1, "aaa")}, 2}).voted, block("aa"));
    EXPECT_EQ(last({{lock(2, "aa")}, {}, {vote(2, "aba"), vote(2, "aba")}, 2}).voted, block("aa"));
}

TEST_F(DisasterRecoveryLastBlock,
       disaster_recovery_picks_the_block_that_two_correct_replicas_voted_for_despite_a_false_vote) {
    for (const char* lie : {"a", "abbbb", "aab"}) {
        EXPECT_EQ(last({{lock(0, "a")}, {}, {vote(0, lie), vote(0, "aaa"), vote(0, "aaa")}, 2}).voted, block("aaa"));
    }
}

TEST_F(DisasterRecoveryLastBlock,
       disaster_recovery_flags_its_result_as_uncertain_if_a_voted_block_has_a_missing_ancestor) {
    missing = "aa";
    EXPECT_FALSE(last({{lock(0, "a")}, {}, {vote(0, "aaa"), vote(0, "aaa")}, 2}).is_sure);
}

class RestoreClientAccounts : public testing::Test {
 protected:
    static kvstore::ClientRecord named(const std::string& name, std::uint8_t rights) {
        crypto::PublicKey key;
        key.bytes = crypto::digest_of("key", view_of(name)).bytes;
        return kvstore::client_with(name, key, rights);
    }
    void add(const kvstore::ClientRecord& client) { clients.put(consensus::client_id_of(client.key), client); }
    [[nodiscard]] std::map<std::string, int> in_file() const {
        std::map<std::string, int> rights;
        for (const config::ClientEntry& client : founders.clients) {
            rights[client.name] = client.rights;
        }
        return rights;
    }

    kvstore::ClientDirectory clients;
    consensus::Configuration configuration;
    config::Founders founders;
    const kvstore::ClientRecord a = named("a", 7), b = named("b", 7), c = named("c", 7);
};

TEST_F(RestoreClientAccounts, a_restore_does_not_let_an_admin_approve_membership_changes_if_it_could_not_before) {
    for (const auto& each : {a, b, c}) {
        add(each);
    }
    configuration.approvals = 2;
    configuration.approvers = {{"a", a.key}, {"c", c.key}};
    EXPECT_EQ(keep_clients(clients, configuration, {}, founders).value(), std::vector{b});
    EXPECT_EQ(in_file(), (std::map<std::string, int>{{"a", 7}, {"b", 3}, {"c", 7}}));
    EXPECT_EQ(founders.approvals, 2);
}

TEST_F(RestoreClientAccounts, a_restore_with_new_admin_keys_replaces_the_admins_of_the_old_cluster) {
    add(a);
    add(b);
    founders.clients = {{"x-admin", a.key, 7}};
    founders.approvals = 1;
    EXPECT_EQ(keep_clients(clients, configuration, {}, founders).value(), std::vector{b});
    EXPECT_EQ(in_file(), (std::map<std::string, int>{{"b", 3}, {"x-admin", 7}}));
    founders.clients = {{"b", c.key, 7}};
    EXPECT_EQ(keep_clients(clients, configuration, {}, founders).value(), std::vector{a});
    EXPECT_EQ(in_file(), (std::map<std::string, int>{{"a", 3}, {"b", 7}}));
    founders = {};
    EXPECT_EQ(keep_clients(clients, configuration, {{"a", 1}}, founders).error().code, Errc::invalid_argument);
}

TEST_F(RestoreClientAccounts, a_restore_keeps_clients_that_do_not_fit_in_the_cluster_file_in_the_replicated_state) {
    for (std::size_t i = 0; i < limits::clients_max + 5; ++i) {
        add(named("app" + std::to_string(i), 1));
    }
    add(named("zed", 7));
    EXPECT_EQ(keep_clients(clients, configuration, {{"new", 1}}, founders).value().size(), 7U);
    EXPECT_EQ(founders.clients.size(), limits::clients_max - 1);
    EXPECT_EQ(in_file()["zed"], 7);
}

TEST(RestoreUncertifiedBlock, a_restore_rejects_a_block_whose_time_or_feature_version_decreases_or_is_too_far_ahead) {
    const auto header = [](std::uint64_t wall_ms, unsigned version) {
        consensus::Header made;
        made.hlc = consensus::Hlc(wall_ms, 0);
        made.feature_version = static_cast<std::uint8_t>(version);
        return made;
    };
    const auto follows = [&](std::uint64_t wall_ms, unsigned version) {
        return check_uncertified_header(header(wall_ms, version), header(100, 7), 200).has_value();
    };
    EXPECT_TRUE(follows(101, 7));
    EXPECT_TRUE(follows(200, consensus::feature_version_newest));
    EXPECT_FALSE(follows(99, 7));
    EXPECT_FALSE(follows(201, 7));
    EXPECT_FALSE(follows(101, 6));
    EXPECT_FALSE(follows(101, consensus::feature_version_newest + 1U));
}

}  // namespace
}  // namespace loyal::backup
