// Journals (G25) through the state machine: entries, salts, erasure, permissions and quotas.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>

#include "kvstore/journal/journal.h"
#include "kvstore/tables/upkeep_records.h"
#include "tests/unit/kvstore/state/shared_records.h"

namespace loyal::kvstore {
namespace {

using EntryKind = JournalEntry::Kind;
using test::must;
using testing::ElementsAre;
using namespace std::string_literals;

Range everything_below(ByteView prefix) {
    return {Bytes(prefix.begin(), prefix.end()), end_of_prefix(prefix)};
}

class JournaledCluster : public test::SharedRecords {
 public:
    using SharedRecords::SharedRecords;

    void start(PrefixRule rule = test::rule_on("s/", seal_creator_only)) {
        rule.journal = true;
        enact({rule});
    }
    ProposalStep erasing(std::string_view key) {
        return proposing({RecordErasure{.key = bytes_of(key), .revision = revision_of(key), .any_rule = true}});
    }
    // Returns the number of steps that the erasure took.
    int erase(std::string_view key) {
        const ProposalStep step = erasing(key);
        EXPECT_EQ(status('x', step), Status::ok);
        int steps = 0;
        for (; machine.value(text_of(step.key)) && steps < 10; ++steps) {
            EXPECT_EQ(status('y', test::approval_of(step)), Status::ok);
        }
        return steps;
    }

    std::vector<Item> items_below(const Bytes& prefix) {
        std::vector<Item> items;
        for (Range range = everything_below(prefix);; range.begin = key_after(items.back().key)) {
            const RangeResult page = machine.read(range);
            items.insert(items.end(), page.items.begin(), page.items.end());
            if (!page.more) {
                return items;
            }
        }
    }
    // Returns the entries of "s/" after checking their chain.
    std::vector<JournalEntry> entries() {
        std::vector<JournalEntry> chain;
        crypto::Digest previous;
        for (const Item& item : items_below(journal_entries_prefix(view_of("s/")))) {
            const JournalEntry& entry = chain.emplace_back(must(decode_journal_entry(item.value)));
            EXPECT_EQ(entry.number, chain.size());
            EXPECT_EQ(item.key, journal_entry_key(entry.prefix, entry.number));
            EXPECT_EQ(entry.revision, item.revision);
            EXPECT_EQ(entry.previous, std::exchange(previous, journal_entry_hash(item.value)));
        }
        return chain;
    }
    std::vector<std::string> history(std::string_view key) {
        std::vector<std::string> values;
        for (const Item& item : items_below(journal_copies_prefix(view_of(key)))) {
            const JournalCopy copy = must(decode_journal_copy(item.value));
            const std::array<std::string, 3> kinds{"stripped", "deletion", "erasure"};
            values.push_back(copy.kept ? string_of(copy.kept->value)
                                       : kinds.at(static_cast<std::size_t>(copy.entry.kind) - 1));
        }
        return values;
    }
    std::vector<crypto::Digest> salts() {
        std::vector<crypto::Digest> all;
        for (const Item& item : items_below(bytes_of(kept_prefix))) {
            all.push_back(must(decode_journal_copy(item.value)).kept.value().salt);
        }
        return all;
    }
    Bytes secret() {
        machine.flush();
        const auto engine = tree_engine(machine.store(), {});
        const Overlay nothing;
        StateView view(*engine, nothing);
        const Bytes key = upkeep_key(Upkeep::journal_head, view_of("s/"));
        const ByteView stored = must(view.find(StateTable::lease_items, key)).value().last(sizeof(crypto::Digest));
        return {stored.begin(), stored.end()};
    }
};

// ---- Entries

TEST(AuditJournalWriter, journal_entries_survive_compaction_a_restart_and_the_removal_of_the_rule_that_enabled_them) {
    JournaledCluster cluster;
    cluster.start();
    for (const Operation& write : std::vector<Operation>{
             test::put("s/k", "1"), test::cas("s/k", "1", ""), test::cas("s/k", "wrong", "no"), test::del("s/k"),
             test::del("s/k"), Txn{{}, {test::put("s/k", "3"), test::put("s/k2", "4"), test::put("a", "5")}, {}},
             Put{.key = bytes_of("s/k"), .value = {}, .keep_value = true}}) {
        cluster.by('x', write);
    }
    EXPECT_EQ(cluster.entries().back().revision, cluster.revision_of("s/k"));
    EXPECT_EQ(cluster.entries().back().version, 2U);
    EXPECT_EQ(cluster.violated('y', test::put("s/k", "no")), seal_creator_only);
    cluster.enact({test::rule_on("s/", 0), Compact{cluster.machine->revision()}});
    cluster.restart();
    // A restored cluster can begin below the feature versions of journals and seals.
    EXPECT_EQ(cluster.by('y', Delete{bytes_of("s/"), bytes_of("s0")}, consensus::feature_version_tree).status,
              Status::ok);
    EXPECT_THAT(cluster.history("s/k"), ElementsAre("1", "", "deletion", "3", "3", "deletion"));
    EXPECT_THAT(cluster.history("s/k2"), ElementsAre("4", "deletion"));
    const std::vector<JournalEntry> entries = cluster.entries();
    ASSERT_EQ(entries.size(), 10U);
    EXPECT_EQ(entries[1].rules, seal_creator_only);
    EXPECT_TRUE(entries[7].kind == EntryKind::rule && entries[7].rules == 0);
    EXPECT_THAT(entries[7].approvers, ElementsAre("x", "y"));
    EXPECT_EQ(entries[9].author + entries[9].organization, "yb");
    EXPECT_EQ(entries[9].client, test::client_of('y'));
}

TEST(AuditJournalWriter, the_execution_cost_of_a_range_delete_includes_the_bytes_of_its_journal_entries) {
    JournaledCluster cluster;
    cluster.start();
    ASSERT_EQ(cluster.status('x', test::put("s/" + std::string(3'200, 'k'), "")), Status::ok);
    const ExecutedBlock block =
        cluster.machine.execute({cluster.in_new_session('x', {Delete{bytes_of("s/"), bytes_of("s0")}}),
                                 cluster.in_new_session('x', {test::put("a", "")})});
    EXPECT_GT(block.replies.at(0).work_units, 1'000U);
    EXPECT_LT(block.replies.at(1).work_units, 100U);
}

TEST(AuditJournalWriter, a_journal_entry_lists_a_proposer_and_approvers_only_if_the_write_went_through_approval) {
    JournaledCluster cluster;
    cluster.start(test::two_of("s/"));
    cluster.start(test::rule_on("b", seal_creator_only));
    const ProposalStep step = cluster.proposing({cluster.changing("s/k", "1")});
    EXPECT_EQ(cluster.missing_after('z', step), 1U);
    cluster.in_one_block({cluster.in_new_session('y', {test::approval_of(step), test::put("b1", "")})});
    const JournalEntry approved = cluster.entries().at(1);
    EXPECT_EQ(approved.proposer + approved.proposer_organization + approved.author, "zcy");
    EXPECT_THAT(approved.approvers, ElementsAre("b", "c"));
    const JournalEntry plain =
        must(decode_journal_entry(cluster.items_below(journal_entries_prefix(view_of("b"))).at(1).value));
    EXPECT_TRUE(plain.proposer.empty() && plain.approvers.empty());
}

TEST(AuditJournalWriter, a_journaled_prefix_rejects_leases_nul_bytes_in_keys_and_oversized_writes) {
    JournaledCluster cluster(false);
    cluster.start();
    const std::string longest = "s/" + std::string(journaled_key_bytes_max - 2, 'k');
    const std::string largest(journaled_value_bytes_max, 'v');
    const LeaseId lease(*decode_count(cluster.by('x', LeaseGrant{60'000}).result));
    EXPECT_EQ(cluster.violated('x', Put{bytes_of("s/k"), {}, lease}), journal_refuses_lease);
    EXPECT_EQ(cluster.violated('x', Txn{{}, {Put{bytes_of("s/k"), {}, {}, 1'000}}, {}}), journal_refuses_lease);
    EXPECT_EQ(cluster.violated('x', test::put("s/k\0"s, "")), journal_refuses_key);
    EXPECT_EQ(cluster.violated('x', test::put(longest + "k", "")), journal_refuses_key);
    EXPECT_EQ(cluster.violated('x', test::cas("s/k", std::nullopt, largest + "v")), journal_refuses_value);
    cluster.start(test::two_of("t/", {"x", "y"}));
    EXPECT_EQ(cluster.violated('x', cluster.proposing({cluster.changing("t/\0"s, "")})), journal_refuses_key);

    EXPECT_EQ(cluster.status('x', test::put(longest, largest)), Status::ok);
    cluster.restart();
    EXPECT_TRUE(cluster.history(longest) == std::vector{largest});
    EXPECT_EQ(cluster.erase(longest), 1);
    cluster.restart();
    EXPECT_THAT(cluster.history(longest), ElementsAre("stripped", "erasure"));
}

TEST(AuditJournalWriter, an_operator_can_neither_modify_a_journal_nor_block_it_by_creating_its_keys_first) {
    JournaledCluster cluster(false);
    const Bytes entry = journal_entry_key(view_of("s/"), 2), copy = journal_copy_key(view_of("s/k"), 2);
    for (const Bytes& key : {entry, copy, bytes_of(journals_key)}) {
        EXPECT_EQ(cluster.status('x', Put{key, bytes_of("stray"), {}, 1'000}), Status::ok);
    }
    cluster.start();
    const Put write = test::put("s/k", "1");
    for (const Bytes& key : {entry, copy}) {
        EXPECT_EQ(cluster.violated('x', Txn{{}, {write, Put{key, {}}}, {}}), seal_system);
        EXPECT_EQ(cluster.violated('x', Txn{{}, {write, Delete{key}}, {}}), seal_system);
    }
    EXPECT_EQ(cluster.violated('x', Txn{{}, {write, Delete{bytes_of("!loyal/k"), bytes_of("!loyal/l")}}, {}}),
              seal_system);
    EXPECT_EQ(cluster.status('x', write), Status::ok);
    cluster.tick(10'000);  // The leases of the overwritten keys expire.
    for (const Bytes& key : {entry, copy, bytes_of(journals_key)}) {
        EXPECT_EQ(cluster.violated('x', Delete{key}), seal_system);
    }
    EXPECT_THAT(cluster.history("s/k"), ElementsAre("1"));
    EXPECT_EQ(cluster.entries().size(), 2U);
}

TEST(AuditJournalWriter, a_range_delete_deletes_nothing_if_its_journal_entries_would_exceed_the_execution_budget) {
    JournaledCluster cluster(false, {.operation = 2'500});
    cluster.start();
    cluster.enact({test::rule_on("t/", seal_creator_only)});
    for (int i = 0; i < 100; ++i) {
        cluster.by('x',
                   Txn{{}, {test::put("s/" + std::to_string(i), ""), test::put("t/" + std::to_string(i), "")}, {}});
    }
    EXPECT_EQ(cluster.status('x', Delete{bytes_of("t/"), bytes_of("t0")}), Status::ok);
    EXPECT_EQ(cluster.status('x', Delete{bytes_of("s/"), bytes_of("s0")}), Status::too_large);
    EXPECT_EQ(cluster.keys_below("s/").size(), 100U);
}

// ---- Salts

TEST(AuditJournalWriter, value_hash_salts_differ_between_identical_puts_and_depend_on_the_signature_and_nonce) {
    std::set<crypto::Digest> salts;
    for (const auto& [signature, has_other_nonce] : {std::pair(1, false), std::pair(2, false), std::pair(1, true)}) {
        JournaledCluster cluster;
        if (has_other_nonce) {
            cluster.draft({});
        }
        cluster.start();
        Bytes signed_bytes = *cluster.in_new_session('x', {test::put("s/k", "1"), test::put("s/k", "1")}).owner;
        signed_bytes.back() = static_cast<std::uint8_t>(signature);
        cluster.in_one_block({must(consensus::parse_envelope(std::make_shared<const Bytes>(signed_bytes)))});
        std::ranges::copy(cluster.salts(), std::inserter(salts, salts.end()));
    }
    EXPECT_EQ(salts.size(), 6U);
}

TEST(AuditJournalWriter, a_put_is_logged_with_a_salt_derived_from_a_secret_that_changes_after_use) {
    JournaledCluster cluster;
    cluster.start();
    Bytes input = cluster.secret();
    input.resize(input.size() + sizeof(crypto::Signature));  // The tests' envelopes have zeros for a signature.
    cluster.by('x', test::put("s/k", "1"));
    EXPECT_THAT(cluster.salts(), ElementsAre(crypto::digest_of("journal-salt", input)));
    EXPECT_EQ(to_hex(cluster.secret()), crypto::digest_of("journal-next", input).hex());
}

TEST(AuditJournalWriter, a_journaled_prefix_accepts_deletes_but_no_puts_after_a_restore_into_crash_fault_mode) {
    JournaledCluster cluster(false);
    cluster.start();
    cluster.by('x', test::put("s/k", "1"));
    cluster.machine.flush();
    StateMachineOptions options = test::in_format(StateFormat::tree);
    options.clients[test::client_of('x')] = client_with("x", test::key_of('x'), rights_all);
    options.charter.fault_model = consensus::FaultModel::crash;
    const auto machine = must(StateMachine::open(cluster.machine.store(), options));
    const auto envelope = cluster.in_new_session('x', {test::put("s/k", "2"), test::del("s/k")});
    const auto block = test::block_on(cluster.machine.chain().back(), {envelope}, cluster.machine.now_ms() + 1);
    const std::vector<Outcome> outcomes = must(machine->execute(*block)).replies.at(0).outcomes;
    EXPECT_EQ(decode_violation(outcomes.at(0).result).value().flag, journal_needs_signatures);
    EXPECT_EQ(outcomes.at(1).status, Status::ok);
}

// ---- Erasure

TEST(AuditJournalWriter, an_erasure_removes_the_values_of_one_key_and_keeps_all_journal_entries) {
    JournaledCluster cluster;
    cluster.start();
    cluster.by('x', test::put("s/k", "1"));
    cluster.by('x', test::put("s/k1", "other"));
    cluster.by('x', test::del("s/k"));
    std::vector<JournalEntry> entries = cluster.entries();
    EXPECT_EQ(cluster.erase("s/k"), 1);
    entries.push_back(cluster.entries().back());
    EXPECT_EQ(cluster.entries(), entries);
    EXPECT_EQ(entries.back().erased_through, 5U);
    EXPECT_THAT(entries.back().approvers, ElementsAre("x", "y"));
    EXPECT_EQ(cluster.status('x', cluster.erasing("s/k")), Status::mismatch);
    EXPECT_EQ(cluster.status('y', test::put("s/k", "2")), Status::ok);
    EXPECT_THAT(cluster.history("s/k"), ElementsAre("stripped", "deletion", "erasure", "2"));
    EXPECT_THAT(cluster.history("s/k1"), ElementsAre("other"));
}

TEST(AuditJournalWriter, an_erased_write_once_record_cannot_be_created_again) {
    JournaledCluster cluster;
    cluster.start(test::rule_on("s/", seal_write_once));
    cluster.by('x', test::put("s/k", "1"));
    cluster.erase("s/k");
    cluster.enact({Compact{cluster.machine->revision()}});
    EXPECT_EQ(cluster.violated('x', test::put("s/k", "2")), seal_erased);
    EXPECT_THAT(cluster.history("s/k"), ElementsAre("stripped", "erasure"));
}

TEST(AuditJournalWriter, erasing_a_key_with_many_or_large_journaled_values_is_split_into_bounded_steps) {
    for (const auto& [versions, bytes] : {std::pair<std::size_t, std::size_t>(journal_erasure_copies_max + 1, 1),
                                          std::pair<std::size_t, std::size_t>(5, journal_erasure_bytes_max / 4)}) {
        JournaledCluster cluster(false);
        cluster.start();
        for (std::size_t i = 0; i < versions; ++i) {
            cluster.by('x', test::put("s/k", std::string(bytes, 'v')));
        }
        EXPECT_EQ(cluster.erase("s/k"), 2);
        EXPECT_EQ(static_cast<std::size_t>(std::ranges::count(cluster.history("s/k"), "stripped")), versions);
        const std::vector<JournalEntry> entries = cluster.entries();
        EXPECT_EQ(entries.at(versions + 1).erased_through, versions);
        EXPECT_EQ(entries.back().erased_through, entries.size());
    }
}

TEST(AuditJournalWriter, a_multi_step_erasure_of_a_key_keeps_values_written_after_its_first_step) {
    JournaledCluster cluster(false);
    cluster.start();
    for (int i = 0; i < 5; ++i) {
        cluster.by('x', test::put("s/k", std::string(journal_erasure_bytes_max / 4, 'v')));
    }
    const ProposalStep step = cluster.erasing("s/k");
    ASSERT_EQ(cluster.status('x', step), Status::ok);
    ASSERT_EQ(cluster.status('y', test::approval_of(step)), Status::ok);
    ASSERT_EQ(cluster.status('x', test::put("s/k", "later")), Status::ok);
    ASSERT_EQ(cluster.status('x', test::del("s/k")), Status::ok);
    EXPECT_EQ(cluster.status('y', test::approval_of(step)), Status::mismatch);
    EXPECT_EQ(std::ranges::count(cluster.history("s/k"), "later"), 1);
    EXPECT_EQ(cluster.erase("s/k"), 1);
    EXPECT_EQ(std::ranges::count(cluster.history("s/k"), "stripped"), 6);
}

// ---- Permissions

TEST(AuditJournalPermissions,
     an_auditor_can_read_journal_entries_but_journaled_values_need_read_permission_on_their_key) {
    const auto readable = [](const std::string& prefix, std::uint8_t rights,
                             std::uint8_t version = consensus::feature_version_journal) {
        const ClientRecord client{"c", {}, {{bytes_of(prefix), rights}}};
        const auto may_get = [&](const Bytes& key) { return allows(client, Operation(Range{key}), version); };
        EXPECT_FALSE(allows(client, Operation(test::between(journals_key, "!loyal/l")), version));
        EXPECT_FALSE(allows(client, Operation(test::between("!loyal/journal/s/", "!loyal/l")), version));
        return (may_get(bytes_of(journals_key)) ? "list"s : "") +
               (may_get(journal_entry_key(view_of("s/"), 2)) ? " entry" : "") +
               (may_get(journal_copy_key(view_of("s/k"), 2)) ? " copy" : "");
    };
    EXPECT_EQ(readable("s", right_read), "list entry copy");
    EXPECT_EQ(readable("s/k", right_read), "list copy");
    EXPECT_EQ(readable("", right_auditor), "list entry");
    EXPECT_EQ(readable("s/", right_write), "list");
    EXPECT_EQ(readable("s/!0", right_read), "list");
    EXPECT_EQ(readable("s/k\0"s, right_read), "list");
    EXPECT_EQ(readable("s", right_read, consensus::feature_version_shared_records), "");
}

// ---- Quotas

TEST(AuditJournalWriter, a_delete_requires_free_disk_space_if_its_range_overlaps_a_journaled_prefix) {
    JournaledCluster cluster;
    cluster.start();
    const auto needs_space = [&](const Operation& operation) {
        return !must(cluster.machine->admit(cluster.in_new_session('x', {operation}))).needs_no_disk_space;
    };
    const auto between = [](const char* begin, const char* end) { return Delete{bytes_of(begin), bytes_of(end)}; };
    EXPECT_TRUE(needs_space(test::del("s/k")));
    EXPECT_TRUE(needs_space(CompareAndSet{bytes_of("s/k"), bytes_of("v")}));
    EXPECT_TRUE(needs_space(between("a", "")));
    EXPECT_TRUE(needs_space(Txn{{}, {}, {Txn{{}, {between("a", "s/a")}, {}}}}));
    EXPECT_FALSE(needs_space(Txn{{}, {test::del("s"), between("a", "s/"), between("s0", "")}, {}}));
}

TEST(AuditJournalWriter, journaled_values_count_toward_the_quota_of_a_guest_organization_until_erased) {
    JournaledCluster cluster;
    cluster.start(test::rule_on("a/", seal_creator_only));
    cluster.enact({test::granting('y', "b", "a/", test::read_write)});
    const std::string value(100'000, 'v');
    EXPECT_EQ(cluster.status('y', test::put("a/k", value + value)), Status::exhausted);
    EXPECT_EQ(cluster.status('y', test::put("a/k", value)), Status::ok);
    EXPECT_EQ(cluster.status('x', GuestLimit{"b", 1}), Status::ok);
    EXPECT_EQ(cluster.status('y', test::del("a/k")), Status::ok);
    const auto expect_charge = [&](std::size_t value_bytes) {
        cluster.enact({Compact{cluster.machine->revision()}});
        EXPECT_EQ(cluster.usage('x').data_bytes, journal_charge(view_of("a/k"), value_bytes, true));
        EXPECT_EQ(cluster.guests('x').at(0).used_bytes, cluster.usage('x').data_bytes);
    };
    expect_charge(value.size());
    cluster.erase("a/k");
    EXPECT_EQ(cluster.usage('x').history_bytes, value.size());
    expect_charge(0);
}

TEST(AuditJournalWriter, a_quota_recount_charges_each_journaled_value_once_despite_concurrent_writes) {
    JournaledCluster cluster(false, {.operation = 500});  // Five records per block.
    cluster.start(test::rule_on("a/", seal_creator_only));
    cluster.enact({test::rule_on("a/", 0)});
    std::uint64_t expected = 2 * charged_bytes(view_of("a/1"), 1);
    const auto write_both = [&](bool creates) {
        EXPECT_EQ(cluster.status('x', Txn{{}, {test::put("a/1", "v"), test::put("a/2", "v")}, {}}), Status::ok);
        expected += 2 * journal_charge(view_of("a/1"), 1, creates);
    };
    for (int i = 0; i < 20; ++i) {
        write_both(i == 0);
    }
    consensus::Configuration configuration = cluster.next();
    configuration.policy = test::three_organizations();
    cluster.change(configuration);
    EXPECT_TRUE(cluster.usage('x').is_counting);
    cluster.restart();
    for (int i = 0; i < 20; ++i) {
        write_both(false);
    }
    EXPECT_FALSE(cluster.usage('x').is_counting);
    EXPECT_EQ(cluster.usage('x').data_bytes, expected);
}

// ---- Records

TEST(AuditJournalRecords, a_record_with_a_flipped_bit_is_rejected_or_decodes_to_a_different_entry) {
    const SaltedValue kept{crypto::digest_of("test", {}), view_of("value")};
    const JournalEntry entry{.number = 2,
                             .prefix = bytes_of("s/"),
                             .author = "x",
                             .approvers = {"a", "b"},
                             .key = bytes_of("s/k"),
                             .version = 1,
                             .commitment = journal_commitment(kept)};
    const Bytes encoded = encode_journal_copy(encode_journal_entry(entry), kept);
    EXPECT_EQ(must(decode_journal_copy(encoded)).entry, entry);
    for (std::size_t at = 0; at < encoded.size(); ++at) {
        Bytes changed = encoded;
        changed[at] ^= 1U;
        const auto copy = decode_journal_copy(changed);
        EXPECT_TRUE(!copy || copy->entry != entry) << at;
        const bool is_stripped = at == 2 + encode_journal_entry(entry).size();
        EXPECT_EQ(decode_journal_copy(ByteView(encoded).first(at)).has_value(), is_stripped) << at;
    }
}

TEST(AuditJournalRecords, the_list_of_journaled_prefixes_is_sorted_and_has_no_nested_prefixes) {
    JournalList list;
    for (const char* prefix : {"b/x/", "\xff", "a/", "b/", "a/y/"}) {
        list.add(view_of(prefix));
    }
    EXPECT_THAT(must(decode_journal_list(encode_journal_list(list))).prefixes,
                ElementsAre(bytes_of("a/"), bytes_of("b/x/"), bytes_of("\xff")));
    EXPECT_EQ(list.covering(view_of("b/x/")), &list.prefixes[1]);
    EXPECT_EQ(list.covering(view_of("b/y")), nullptr);
    EXPECT_FALSE(decode_journal_list(encode_journal_list({{bytes_of("a/"), bytes_of("a/b")}})));
    EXPECT_FALSE(decode_journal_list(encode_journal_list({{bytes_of("a!")}})));
}

}  // namespace
}  // namespace loyal::kvstore
