// Building blocks for hand-written schedules (docs/internals/protocol/pitfalls.md). To show that a protocol rule is
// necessary, a schedule runs twice: it must be harmless with all rules enabled, and cause a violation with that rule
// disabled.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "consensus/view_change_safety.h"
#include "tests/unit/consensus/test_cluster.h"

namespace loyal::consensus::test {

// A schedule returns true if it caused the violation that the rule prevents. Throwing TestCluster::Unsafe also counts.
using Schedule = std::function<bool(const std::vector<std::string>& rules_off)>;
// EXPECTs that the schedule is harmless with every rule and harmful without `rules`.
void expect_rule_matters(const Schedule& schedule, const std::vector<std::string>& rules);

inline Lock genesis_lock_of(const TestCluster& cluster) {
    return {LockView(), cluster.genesis()};
}

// ---- Filters of packets
using Members = std::set<std::size_t>;
template <class Message>
[[nodiscard]] bool is(const Packet& packet) {
    return std::holds_alternative<Message>(packet.message);
}
[[nodiscard]] bool among(const Packet& packet, const Members& members);
[[nodiscard]] bool from_to(const Packet& packet, std::size_t from, std::size_t to);
[[nodiscard]] bool is_prepare_vote(const Packet& packet);  // True for a vote that does not also commit a block.
[[nodiscard]] bool is_commit_vote(const Packet& packet);

// Drops all packets in flight.
void cut(TestCluster& cluster);
// Ticks `replica` until it times out and promises a higher view. In the Byzantine model, it also receives supporting
// pre-votes. Its VIEW-CHANGE stays undelivered in `cluster.bag`.
void time_out(TestCluster& cluster, std::size_t replica);
// Makes `members` promise `view`, helped by a VIEW-CHANGE in which `traitor` claims to have no lock. Only pre-votes and
// VIEW-CHANGEs are delivered, and only among `members`.
void promise(TestCluster& cluster, const Members& members, View view, std::size_t traitor = 3);
// Like promise(), but without help from a Byzantine replica.
void promise_alone(TestCluster& cluster, const Members& members, View view);
// Sends `members` a NEWVIEW for `view` from `traitor`, built from their VIEW-CHANGEs and its own, which has no lock.
void lead(TestCluster& cluster, const Members& members, View view, std::size_t traitor = 3);
// Sends each member a vote from `traitor` for the block that this member prepared. With `commit`, it is a commit vote.
void echo(TestCluster& cluster, const Members& members, bool commit, std::size_t traitor = 3);
// Delivers packets among `members` and calls echo() for 20 rounds, so that they commit their pending blocks.
void settle(TestCluster& cluster, const Members& members, std::size_t traitor = 3);
// Moves `members` to `view` without the other correct replicas, then commits a block with `text` in that view.
void go_on_without(TestCluster& cluster, const Members& members, View view, const std::string& text,
                   std::size_t traitor = 3);

// For n = 4 with replica 3 Byzantine: commits and executes block "b" on replica 0 only. Replica 1 is locked on the
// block, and replica 2 has not seen it. If `valid` is false, replica 3's votes have invalid signatures.
BlockRef commit_at_r0_only(TestCluster& cluster, bool valid = true);
// Makes `primary` propose a block with `text`, and delivers it only to `to`, which prepare it. No vote is delivered.
BlockRef propose_to(TestCluster& cluster, std::size_t primary, const Members& to, const std::string& text,
                    std::uint64_t seq = 1);
// Delivers the prepare votes among `members`. Commit votes stay undelivered.
void exchange_prepare_votes(TestCluster& cluster, const Members& members);

[[nodiscard]] Shape shape_of(const std::vector<std::string>& rules_off, std::set<std::size_t> traitors = {3});
// Votes that `replica` sent in `view`, newest last.
[[nodiscard]] std::vector<Vote> votes_of(const TestCluster& cluster, std::size_t replica, View view);
// Finds the block among the proposals sent so far. Returns null if there is none.
[[nodiscard]] BlockPtr block_of(const TestCluster& cluster, const BlockRef& ref);

}  // namespace loyal::consensus::test
