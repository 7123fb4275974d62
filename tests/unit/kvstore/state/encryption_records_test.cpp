// The record of encrypted prefixes (G26), through the state machine.
#include <gtest/gtest.h>

#include <random>

#include "crypto/encrypted_value.h"
#include "kvstore/operation/encrypted_prefixes.h"
#include "tests/unit/kvstore/state/shared_records.h"

namespace loyal::kvstore {
namespace {

const std::string looks_encrypted = string_of(crypto::encrypted_value_marker) + "1";

PrefixEncryption recording(std::string_view prefix) {
    return {bytes_of(prefix)};
}
PrefixEncryption unrecording(std::string_view prefix) {
    return {bytes_of(prefix), true};
}

// Returns the recorded prefixes, each followed by + if it has several writers.
std::string recorded_in(test::Consortium& cluster) {
    std::string text;
    for (const EncryptedPrefix& each : test::must(decode_encrypted_prefixes(cluster.machine->encrypted_prefixes()))) {
        text += string_of(each.prefix) + (each.has_several_writers ? "+ " : " ");
    }
    return text;
}

TEST(EncryptionRecords, every_operation_with_a_plaintext_value_is_denied_until_the_record_is_removed) {
    test::SharedRecords cluster;
    ASSERT_EQ(cluster.status('x', test::put("a/k", "old")), Status::ok);
    const LeaseId lease(*decode_count(cluster.by('x', LeaseGrant{60'000}).result));
    const Revision before = cluster.machine->revision();
    ASSERT_EQ(cluster.status('x', recording("a/")), Status::ok);
    EXPECT_EQ(cluster.machine->revision(), before) << "the record is not a key";
    cluster.restart();

    const Compare value_is{bytes_of("a/k"), CompareTarget::value, Relation::equal, 0, bytes_of("guess")};
    const Compare values_are{bytes_of("a"), CompareTarget::value, Relation::equal, 0, bytes_of("guess"), bytes_of("b")};
    for (const Operation& operation : std::vector<Operation>{
             test::put("a/k", "v"), test::put("a/", ""), test::cas("a/k", "old", looks_encrypted),
             test::cas("a/new", std::nullopt, "v"), Txn{{value_is}, {}, {}}, Txn{{values_are}, {}, {}},
             Txn{{}, {}, {Txn{{}, {test::put("a/k", "v")}, {}}}}, LockAcquire{bytes_of("a/l"), lease, bytes_of("v")}}) {
        EXPECT_EQ(cluster.violated('x', operation), prefix_is_encrypted) << to_hex(encode_operation(operation));
    }
    for (const Operation& operation : std::vector<Operation>{
             Put{.key = bytes_of("a/k"), .value = {}, .keep_value = true}, test::put("a/k", looks_encrypted),
             test::put("a", "v"), test::put("a0", "v"), LockAcquire{bytes_of("a/l"), lease}, test::del("a/k")}) {
        EXPECT_EQ(cluster.status('x', operation), Status::ok) << to_hex(encode_operation(operation));
    }
    EXPECT_EQ(cluster.status('x', unrecording("a/k")), Status::not_found);
    EXPECT_EQ(cluster.status('x', unrecording("a/")), Status::ok);
    cluster.restart();
    EXPECT_EQ(cluster.status('x', test::put("a/k", "v")), Status::ok);
}

TEST(EncryptionRecords, only_the_admin_of_a_prefix_or_the_approvers_change_its_record) {
    test::SharedRecords cluster;
    cluster.add('x', 'u', "a");
    ASSERT_EQ(cluster.status('x', recording("a/")), Status::ok);
    for (const char client : {'u', 'y'}) {
        EXPECT_EQ(cluster.status(client, recording("a/other")), Status::denied);
        EXPECT_EQ(cluster.status(client, unrecording("a/")), Status::denied);
    }
    EXPECT_EQ(cluster.status('x', recording("")), Status::denied);
    EXPECT_EQ(cluster.status('x', recording("s/")), Status::denied);
    cluster.enact({recording("s/")});
    EXPECT_EQ(recorded_in(cluster), "a/ s/+ ");
    cluster.enact({unrecording("s/")});
    EXPECT_EQ(recorded_in(cluster), "a/ ");
}

TEST(EncryptionRecords, the_operation_waits_for_its_feature_version) {
    test::Consortium cluster;
    EXPECT_EQ(cluster.by('x', recording("a/"), consensus::feature_version_encrypted_prefixes - 1).status,
              Status::invalid);
    EXPECT_EQ(recorded_in(cluster), "");
}

TEST(EncryptionRecords, a_record_overlaps_a_rule_and_stops_a_pending_plaintext_proposal) {
    test::SharedRecords cluster;
    cluster.enact({test::two_of("s/p/")});
    const ProposalStep pending = cluster.proposing({cluster.changing("s/p/1", "plain")});
    ASSERT_EQ(cluster.missing_after('x', pending), 1U);
    cluster.enact({recording("s/"), test::rule_on("s/once/", seal_write_once)});
    EXPECT_EQ(cluster.violated('y', test::approval_of(pending)), prefix_is_encrypted);
    EXPECT_EQ(cluster.violated('x', cluster.proposing({cluster.changing("s/p/2", "plain")})), prefix_is_encrypted);
    cluster.enact({cluster.changing("s/p/1", looks_encrypted)});
    EXPECT_EQ(cluster.machine.value("s/p/1"), looks_encrypted);
}

TEST(EncryptionRecords, a_prefix_has_several_writers_once_a_second_organization_has_written) {
    test::SharedRecords cluster;
    cluster.add('x', 'u', "a");
    cluster.enact({test::granting('y', "b", "a/", right_write)});
    for (const char* prefix : {"a/in/", "a/in/nested", "a/other/"}) {
        ASSERT_EQ(cluster.status('x', recording(prefix)), Status::ok);
    }
    ASSERT_EQ(cluster.status('x', test::put("a/in/1", looks_encrypted)), Status::ok);
    ASSERT_EQ(cluster.status('u', test::put("a/in/2", looks_encrypted)), Status::ok);
    cluster.restart();
    EXPECT_EQ(recorded_in(cluster), "a/in/ a/other/ ");
    const auto write = [&] {
        return cluster.machine.execute({cluster.in_new_session('y', {test::put("a/in/3", looks_encrypted)})});
    };
    EXPECT_TRUE(write().encrypted_prefixes);
    EXPECT_FALSE(write().encrypted_prefixes);
    cluster.restart();
    EXPECT_EQ(recorded_in(cluster), "a/in/+ a/other/ ");

    // The authors of existing keys are unknown, so the permissions decide.
    ASSERT_EQ(cluster.status('x', recording("a/i")), Status::ok);
    ASSERT_EQ(cluster.status('x', test::put("a0", "v")), Status::ok);
    ASSERT_EQ(cluster.status('x', recording("a0")), Status::ok);
    cluster.restart();
    EXPECT_EQ(recorded_in(cluster), "a/i+ a/other/ a0 ");
}

TEST(EncryptionRecords, an_organization_cannot_use_more_than_its_share_of_the_list) {
    test::Consortium cluster;
    const auto long_prefix = [](const std::string& start) {
        return recording(start + std::string(encrypted_prefix_bytes_max - start.size(), '/'));
    };
    const std::size_t share =
        encrypted_list_bytes_max / 3 / (encrypted_prefix_bytes_max + encrypted_prefix_overhead_bytes);
    for (std::size_t i = 0; i < share; ++i) {
        ASSERT_EQ(cluster.status('x', long_prefix("a" + std::to_string(i))), Status::ok);
    }
    cluster.add('x', 'u', "ax", right_admin);
    EXPECT_EQ(cluster.status('x', long_prefix("ax")), Status::exhausted);
    EXPECT_EQ(cluster.status('u', long_prefix("ax")), Status::exhausted);
    EXPECT_EQ(cluster.status('x', long_prefix("a0")), Status::ok) << "it is recorded already";
    EXPECT_EQ(cluster.status('y', long_prefix("b")), Status::ok);
    EXPECT_EQ(cluster.status('x', PrefixEncryption{long_prefix("a0").prefix, true}), Status::ok);
    EXPECT_EQ(cluster.status('x', long_prefix("ax")), Status::ok);
}

TEST(EncryptionRecords, the_lookup_finds_a_keys_prefix_and_the_decoder_accepts_only_sorted_lists_without_nesting) {
    std::mt19937 random(1);
    const auto word = [&random] {
        Bytes made(random() % 5);
        std::ranges::generate(made, [&random] { return static_cast<std::uint8_t>(random() % 3 * 127); });
        return made;
    };
    for (int round = 0; round < 2'000; ++round) {
        std::set<Bytes> prefixes;
        std::generate_n(std::inserter(prefixes, prefixes.end()), random() % 12, word);
        const Bytes key = word();
        EncryptedPrefixes list;
        std::optional<Bytes> expected;
        for (const Bytes& prefix : prefixes) {
            list.push_back({prefix, random() % 2 == 0});
            if (list.size() > 1 && text_of(prefix).starts_with(text_of(list[list.size() - 2].prefix))) {
                ASSERT_FALSE(decode_encrypted_prefixes(encode_encrypted_prefixes(list)));
                list.pop_back();
                continue;
            }
            expected = text_of(key).starts_with(text_of(prefix)) ? prefix : expected;
        }
        const EncryptedPrefix* found = encrypted_prefix_of(list, key);
        ASSERT_EQ(found != nullptr ? std::optional(found->prefix) : std::nullopt, expected);
        ASSERT_EQ(test::must(decode_encrypted_prefixes(encode_encrypted_prefixes(list))), list);
        std::ranges::reverse(list);
        ASSERT_EQ(decode_encrypted_prefixes(encode_encrypted_prefixes(list)).has_value(), list.size() < 2);
    }
    for (const Bytes& malformed : {Bytes{0}, Bytes{1, 'a'}, Bytes{0, 2}, Bytes{9, 'a', 0}}) {
        EXPECT_FALSE(decode_encrypted_prefixes(malformed));
    }
}

}  // namespace
}  // namespace loyal::kvstore
