// No sequence of operations by fewer parties than a rule requires changes a protected record. The oracle compares the
// records before and after each operation, and counts the approvals itself.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>

#include "tests/unit/kvstore/state/block_generator.h"
#include "tests/unit/kvstore/state/shared_records.h"

namespace loyal::kvstore {
namespace {

// The third byte of a key selects its rule: w(rite-once), c(reator-only), a(pproved), or b(oth write-once and
// approved).
class ProtectionRun {
 public:
    ProtectionRun(std::uint64_t seed, std::map<std::string, int>& reached) : dice_(seed), reached_(reached) {
        cluster_.add_writer('x', 'p');
        cluster_.add_writer('y', 'q');
        cluster_.add_writer('z', 'r');
        cluster_.enact({test::rule_on("s/w", seal_write_once), test::rule_on("s/c", seal_creator_only),
                        test::two_of("s/a"), test::two_of("s/b", {"a", "b", "c"}, seal_write_once | seal_approved)});
    }

    void step() {
        const Records before = records();
        if (dice_.one_in(25)) {
            cluster_.enact({Compact{cluster_.machine->revision()}});
            cluster_.tick(4'000);  // All leases of records end now, and none between these steps.
            cluster_.restart();
            Records expected = before;
            std::erase_if(expected,
                          [](const auto& each) { return each.first[2] == 'c' && each.second.lease.value != 0; });
            EXPECT_TRUE(records() == expected);
            return;
        }
        const char client = dice_.any_of<char>({'x', 'y', 'z', 'x', 'y', 'z', 'p', 'q', 'r'});
        const char organization = static_cast<char>('a' + (client >= 'x' ? client - 'x' : client - 'p'));
        const Operation operation = dice_.one_in(2) ? write() : Operation(proposal_step(organization));
        const Outcome outcome = cluster_.by(client, operation);
        if (const auto violation = decode_violation(outcome.result); violation && outcome.status == Status::denied) {
            ++reached_["violation " + std::to_string(violation->flag)];
        }
        const auto* sent = std::get_if<ProposalStep>(&operation);
        Signed* proposal = sent != nullptr && outcome.status == Status::ok ? &proposals_.at(sent->key) : nullptr;
        if (proposal != nullptr && sent->kind == ProposalStep::Kind::withdraw) {
            proposal->signers.erase(organization);
            ++reached_["withdrawal"];
        } else if (proposal != nullptr && (client >= 'x' || std::holds_alternative<KeyChange>(proposal->action))) {
            proposal->signers.insert(organization);
        }
        const Records after = records();
        const bool is_approved = proposal != nullptr && proposal->signers.size() >= 2;
        for (const char* key : keys) {
            const Item* was = before.contains(key) ? &before.at(key) : nullptr;
            const Item* now = after.contains(key) ? &after.at(key) : nullptr;
            if (was != nullptr && now != nullptr ? !(*was == *now) : was != now) {
                judge(key, was, now, organization, is_approved ? &proposal->action : nullptr);
            }
        }
        if (is_approved) {
            proposal->signers.clear();  // Approvals are used once.
        }
    }

 private:
    using Records = std::map<std::string, Item>;
    struct Signed {
        Action action;
        std::set<char> signers = {};
    };
    static constexpr std::array<const char*, 8> keys{"s/a1", "s/a2", "s/b1", "s/b2", "s/c1", "s/c2", "s/w1", "s/w2"};

    void judge(const std::string& key, const Item* was, const Item* now, char organization, const Action* approved) {
        SCOPED_TRACE(key);
        const char rule = key[2];
        EXPECT_FALSE(erased_.contains(key));
        EXPECT_TRUE(rule == 'c' || now == nullptr || now->lease.value == 0);
        if (rule == 'c') {
            EXPECT_TRUE(was == nullptr || creators_.at(key) == organization);
            creators_[key] = organization;
        } else if (rule != 'a' && was != nullptr) {
            const auto* erasure = std::get_if<RecordErasure>(approved);
            EXPECT_TRUE(now == nullptr && erasure != nullptr && string_of(erasure->key) == key);
            erased_.insert(key);
            ++reached_["erasure"];
        } else if (rule != 'w') {
            const auto* change = std::get_if<KeyChange>(approved);
            ASSERT_NE(change, nullptr);
            EXPECT_EQ(string_of(change->key), key);
            EXPECT_EQ(change->revision, was != nullptr ? was->revision : Revision());
            EXPECT_EQ(change->value, now != nullptr ? std::optional(now->value) : std::nullopt);
            ++reached_["approved change"];
        }
    }

    Records records() {
        const RangeResult all = cluster_.machine.read(test::between("s/", "s0"));
        Records found;
        for (const Item& item : all.items) {
            found.emplace(string_of(item.key), item);
        }
        return found;
    }
    std::string any_key() { return keys.at(dice_.below(keys.size())); }

    TxnOperation txn_step(unsigned depth) {
        const std::string key = any_key();
        switch (dice_.below(depth < 3 ? 8 : 6)) {
            case 0: return test::del(key);
            case 1: return Delete{bytes_of(key), bytes_of(any_key() + "0")};
            case 2: return Put{bytes_of(key), bytes_of("1"), {}, 1'000};
            case 3: return Put{.key = bytes_of(key), .value = {}, .keep_value = true, .keep_lease = true};
            case 4:
            case 5: return test::put(key, "1");
            default: return Txn{{}, {txn_step(depth + 1), txn_step(depth + 1)}, {}};
        }
    }
    Operation write() {
        const std::string key = any_key();
        if (dice_.one_in(8)) {
            return test::cas(key, cluster_.machine.value(key), dice_.any_of<std::optional<std::string>>({"2", {}}));
        }
        if (dice_.one_in(8)) {
            const RangeResult found = cluster_.machine.read(test::get(key));
            return LeaseRevoke{
                LeaseId(found.items.empty() ? 1 : std::max<std::uint64_t>(found.items[0].lease.value, 1))};
        }
        return std::visit([](auto each) { return Operation(std::move(each)); }, txn_step(0));
    }

    // Only organization c signs the proposals that would weaken a rule, so they must never be executed.
    ProposalStep proposal_step(char organization) {
        if (organization == 'c' && dice_.one_in(8)) {
            return remember(dice_.one_in(2) ? test::rule_on(any_key().substr(0, 3), 0)
                                            : PrefixRule{bytes_of("s/a"), seal_approved, 1, {"c"}});
        }
        if (!recent_.empty() && !dice_.one_in(3)) {
            const ProposalStep& old =
                recent_[recent_.size() - 1 - dice_.below(std::min<std::size_t>(recent_.size(), 2))];
            return dice_.one_in(5) ? test::withdrawal_of(old) : dice_.one_in(2) ? test::approval_of(old) : old;
        }
        const std::string key = any_key();
        const Revision revision = cluster_.revision_of(key);
        if (key[2] == 'w' || (key[2] == 'b' && revision.value != 0 && dice_.one_in(2))) {
            return recent_.emplace_back(remember(RecordErasure{bytes_of(key), revision}));
        }
        const bool deletes = revision.value != 0 && dice_.one_in(3);
        return recent_.emplace_back(
            remember(cluster_.changing(key, deletes ? std::nullopt : std::optional(std::to_string(recent_.size())))));
    }
    ProposalStep remember(const Action& action) {
        ProposalStep made = cluster_.proposing({action}, 6'000);
        proposals_.emplace(made.key, Signed{action});
        return made;
    }

    test::Dice dice_;
    std::map<std::string, int>& reached_;
    test::SharedRecords cluster_;
    std::map<Bytes, Signed> proposals_;
    std::vector<ProposalStep> recent_;
    std::map<std::string, char> creators_;
    std::set<std::string> erased_;
};

TEST(KeyWriteProtectionProperty, fewer_parties_than_a_rule_requires_never_change_a_protected_record) {
    std::map<std::string, int> reached;
    for (std::uint64_t seed = 1; seed <= 12 && !HasFailure(); ++seed) {
        ProtectionRun run(seed, reached);
        for (int step = 0; step < 250 && !HasFailure(); ++step) {
            SCOPED_TRACE("seed " + std::to_string(seed) + ", step " + std::to_string(step));
            run.step();
        }
    }
    for (const char* event :
         {"violation 1", "violation 2", "violation 4", "violation 8", "withdrawal", "erasure", "approved change"}) {
        EXPECT_GE(reached[event], 5) << event;
    }
}

}  // namespace
}  // namespace loyal::kvstore
