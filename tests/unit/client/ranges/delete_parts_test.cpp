// The parts of a large range delete, executed by a real state machine.
#include "client/recipes/delete_parts.h"

#include <gtest/gtest.h>

#include <functional>
#include <random>
#include <set>

#include "tests/unit/kvstore/support.h"

namespace loyal::client {
namespace {

class ClientDeleteParts : public testing::Test {
 protected:
    static std::string key(std::size_t number) { return "k" + std::to_string(100'000 + number); }

    void put_all(const std::vector<std::string>& keys) {
        for (std::size_t first = 0; first < keys.size(); first += limits::txn_parts_max) {
            kvstore::Txn txn;
            for (std::size_t i = first; i < std::min(keys.size(), first + limits::txn_parts_max); ++i) {
                txn.then.emplace_back(kvstore::test::put(keys[i], "v"));
            }
            ASSERT_EQ(machine.one(txn).status, kvstore::Status::ok);
        }
    }
    static std::vector<std::string> numbered(std::size_t end, std::size_t step = 1, const std::string& suffix = "") {
        std::vector<std::string> keys;
        for (std::size_t number = 0; number < end; number += step) {
            keys.push_back(key(number) + suffix);
        }
        return keys;
    }
    // Lists the next part, and returns false if nothing is left.
    bool list(DeleteParts& parts) {
        while (const auto page = parts.next_page()) {
            parts.add(machine.read(*page));
        }
        return parts.size() > 0;
    }
    // Executes all parts, and returns the sizes of those that were applied. `interfere` runs just before each.
    std::vector<std::size_t> run(DeleteParts parts, const std::function<void()>& interfere = [] {}) {
        std::vector<std::size_t> sizes;
        while (list(parts)) {
            interfere();
            EXPECT_TRUE(kvstore::check_operation(parts.dry_run()));
            EXPECT_LE(kvstore::encode_operation(parts.txn()).size(), limits::roomless_bytes_max);
            if (kvstore::test::must(kvstore::decode_txn_result(machine.one(parts.txn()).result)).succeeded) {
                sizes.push_back(parts.size());
                parts.advance();
            } else {
                parts.shrink();
            }
        }
        return sizes;
    }
    DeleteParts begin() { return {{bytes_of("k"), bytes_of("l")}, machine->revision()}; }
    std::vector<std::string> remaining() {
        return kvstore::test::keys_of(machine.read(kvstore::test::between("", "")));
    }

    kvstore::test::Machine machine;
};

TEST_F(ClientDeleteParts, undisturbed_parts_are_as_large_as_one_operation_allows_and_stay_in_the_range) {
    put_all(numbered(limits::delete_keys_max + 7));
    put_all({"j", "l"});
    machine.flush();
    EXPECT_EQ(run(begin()), (std::vector<std::size_t>{limits::delete_keys_max, 7}));
    EXPECT_EQ(remaining(), (std::vector<std::string>{"j", "l"}));
}

TEST_F(ClientDeleteParts, keys_that_are_written_between_a_list_and_its_part_are_spared) {
    put_all(numbered(3'000));
    std::mt19937 random(1);
    std::set<std::string> written;
    const auto sizes = run(begin(), [&] {
        ASSERT_LT(written.size(), 900U) << "the delete does not end";
        const std::string old_key = key(random() % 3'000);
        const std::string new_key = key(random() % 3'000) + "-new";
        put_all({old_key, new_key});
        written.insert({old_key, new_key});
    });
    EXPECT_GT(sizes.size(), 1U);
    EXPECT_EQ(remaining(), std::vector(written.begin(), written.end()));
}

TEST_F(ClientDeleteParts, a_writer_that_spoils_every_larger_part_cannot_keep_the_delete_from_ending) {
    put_all(numbered(20));
    const std::vector<std::string> between = numbered(20, 1, "-new");
    DeleteParts parts = begin();
    for (int attempt = 0; list(parts); ++attempt) {
        ASSERT_LT(attempt, 100);
        put_all(between);
        const bool succeeded = kvstore::decode_txn_result(machine.one(parts.txn()).result)->succeeded;
        EXPECT_EQ(succeeded, parts.size() == 1);
        succeeded ? parts.advance() : parts.shrink();
        for (const std::string& each : between) {
            (void)machine.one(kvstore::test::del(each));
        }
    }
    EXPECT_TRUE(remaining().empty());
}

TEST_F(ClientDeleteParts, many_spared_keys_leave_each_part_within_the_limits_of_a_transaction) {
    for (const std::string& suffix : {std::string(), std::string(400, 'x')}) {
        put_all(numbered(600, 1, suffix));
        const DeleteParts parts = begin();
        put_all(numbered(600, 2, suffix));
        EXPECT_GT(run(parts).size(), 2U);
        EXPECT_EQ(remaining(), numbered(600, 2, suffix));
    }
}

TEST_F(ClientDeleteParts, a_dry_run_changes_nothing_and_a_part_carries_the_fence) {
    put_all(numbered(3));
    DeleteParts plain = begin();
    DeleteParts fenced({bytes_of("k"), bytes_of("l"), kvstore::Fence{bytes_of("lock"), 1}}, machine->revision());
    ASSERT_TRUE(list(plain) && list(fenced));
    EXPECT_EQ(machine.one(plain.dry_run()).status, DeleteParts::dry_run_passed);
    const kvstore::Status refusal = machine.one(fenced.txn()).status;
    EXPECT_NE(refusal, kvstore::Status::ok);
    EXPECT_EQ(machine.one(fenced.dry_run()).status, refusal);
    EXPECT_EQ(remaining(), numbered(3));
}

}  // namespace
}  // namespace loyal::client
