// The encodings of seals, prefix rules and proposals, and the permissions on system keys.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/kvstore/state/shared_records.h"

namespace loyal::kvstore {
namespace {

// Every input that differs from `bytes` in one byte or in its length must be rejected, or be the encoding of its value.
template <class Decode, class Encode>
void expect_one_encoding(const Bytes& bytes, Decode decode, Encode encode) {
    EXPECT_EQ(encode(test::must(decode(bytes))), bytes);
    Bytes longer = bytes;
    longer.push_back(0);
    EXPECT_FALSE(decode(longer));
    for (std::size_t at = 0; at < bytes.size(); ++at) {
        EXPECT_FALSE(decode(ByteView(bytes).first(at))) << at;
        for (const unsigned flipped : {1U, 2U, 128U}) {
            Bytes changed = bytes;
            changed[at] = static_cast<std::uint8_t>(changed[at] ^ flipped);
            const auto decoded = decode(changed);
            EXPECT_TRUE(!decoded || encode(*decoded) == changed) << at;
        }
    }
}

Proposal proposal_with(std::vector<Action> actions) {
    return {test::test_context().cluster_id, {1, 2}, 3, proposal_id({}), std::move(actions)};
}

TEST(GovernanceProposalCodec, governance_proposals_approvals_and_withdrawals_have_one_canonical_encoding) {
    const Bytes key = bytes_of("k");
    for (const Proposal& proposal :
         {proposal_with({test::granting('p', "a", "b", right_read), test::two_of("s/"), test::rule_on("t", 0),
                         RecordErasure{key, Revision(4)}, Compact{Revision(5), false, true}, LockIdleTime{1'000}}),
          proposal_with({PrefixRule{.prefix = key, .kinds = seal_write_once, .journal = true},
                         PrefixRule{.prefix = key, .kinds = seal_write_once, .deletes = KeysToDelete::all},
                         PrefixRule{.prefix = key, .kinds = seal_write_once, .journal = true, .journal_share = 0},
                         RecordErasure{key, Revision(4), true}, RecordErasure{key, Revision(), true, true}}),
          proposal_with({KeyChange{key, Revision(), Bytes()}}), proposal_with({KeyChange{key, Revision(6)}})}) {
        expect_one_encoding(encode_proposal(proposal), decode_proposal, encode_proposal);
    }
    const ProposalStep propose{ProposalStep::Kind::propose, key, bytes_of("proposal")};
    for (const Operation& step :
         std::vector<Operation>{propose, test::approval_of(propose), test::withdrawal_of(propose),
                                test::rejection_of(propose), ApprovalQuery{key, {}, true}, ProposalQuery{key, key},
                                ProposalQuery{key, key, true, Revision(1), 2, 0}, ShareQuery{}}) {
        expect_one_encoding(
            encode_operation(step), [](ByteView bytes) { return decode_operations(bytes, 1); },
            [](const std::vector<EncodedOperation>& all) { return encode_operation(all.at(0).operation); });
    }
}

TEST(GovernanceProposalCodec, a_governance_proposal_with_invalid_actions_or_an_invalid_action_count_is_rejected) {
    const KeyChange change{bytes_of("k"), Revision(1)};
    const Action compact = Compact{Revision(1)};
    const std::vector<std::vector<Action>> rejected{
        {},
        std::vector<Action>(proposal_actions_max + 1, test::rule_on("s/", 0)),
        {change, compact},
        {compact, compact},
        {Compact{}},
        {RecordErasure{change.key, Revision(1), true, true}},
        {PrefixRule{.prefix = change.key, .deletes = KeysToDelete::all}},
        {PrefixRule{.prefix = bytes_of("s!"), .kinds = seal_write_once, .journal = true}},
        {PrefixRule{.prefix = {'s', 0}, .kinds = seal_write_once, .journal = true}},
        {PrefixRule{.prefix = change.key, .kinds = seal_write_once, .journal_share = 1}},
        {LockIdleTime{LockIdleTime::ms_min - 1}},
        {LockIdleTime{LockIdleTime::ms_max + 1}},
        {KeyChange{change.key, Revision()}},
        {KeyChange{change.key, Revision(), Bytes(limits::value_bytes_max)}},
        {test::granting('p', "a", "b", right_admin)},
        {test::rule_on("", seal_write_once)},
        {test::rule_on("!", seal_write_once)},
        {test::rule_on("s/", seal_write_once | seal_creator_only)},
        {test::rule_on("s/", seal_system)},
        {test::rule_on("s/", seal_approved)},
        {test::two_of("s/", {"a"})},
        {test::two_of("s/", {"a", "a"})},
        {test::two_of("s/", {std::string(60, 'a'), std::string(60, 'b')})}};
    for (std::size_t i = 0; i < rejected.size(); ++i) {
        EXPECT_FALSE(check_proposal(proposal_with(rejected[i]))) << i;
        EXPECT_FALSE(decode_proposal(encode_proposal(proposal_with(rejected[i])))) << i;
    }
}

TEST(PrefixProtectionRuleCodec,
     key_prefix_rules_encode_canonically_and_a_lookup_prefers_an_active_rule_to_a_removed_one) {
    RuleBook book{{test::rule_on("s/", 0), test::two_of("s/a", {"x", "y"})}};
    book.rules.back().clients = {test::client_of('x'), test::client_of('y')};
    expect_one_encoding(encode_rule_book(book), decode_rule_book, encode_rule_book);
    EXPECT_EQ(book.covering(view_of("s/a1")), &book.rules.back());
    EXPECT_EQ(book.covering(view_of("s/b")), &book.rules.front());
    EXPECT_EQ(book.covering(view_of("s")), nullptr);
}

TEST(PrefixProtectionRuleCodec,
     the_error_for_a_violated_key_prefix_rule_names_the_rule_and_fits_the_cached_result_size_limit) {
    const Bytes result = encode_violation({seal_creator_only, Bytes(rule_prefix_bytes_max, 'p')});
    EXPECT_LE(result.size(), limits::result_inline_bytes_max);
    EXPECT_THAT(decode_violation(result).value().text(), testing::HasSubstr("creator-only"));
    EXPECT_FALSE(decode_violation({}));
    EXPECT_FALSE(decode_violation(Bytes{3}));
}

TEST(WriteProtectionCodec,
     the_write_protection_metadata_of_a_key_round_trips_at_maximum_size_and_is_ignored_if_truncated) {
    const std::string name(limits::client_name_bytes_max, 'n');
    for (const Seal& seal :
         {Seal{}, Seal{0, name}, Seal{seal_creator_only, "", test::client_of('p')},
          Seal{seal_system, name, test::client_of('p')},
          Seal{seal_write_once | seal_approved, name, {}, {std::string(59, 'a'), std::string(59, 'b')}}}) {
        Bytes author;
        append_author(author, name, seal);
        EXPECT_LE(author.size(), 255U);
        EXPECT_EQ(author_name(author), name);
        EXPECT_EQ(seal_in(author), seal);
        author.pop_back();
        EXPECT_EQ(seal_in(author), Seal());
    }
}

TEST(SystemKeyPermissions,
     a_client_can_read_write_protection_rules_and_the_proposed_writes_to_prefixes_that_it_may_read) {
    const ClientRecord client{"p", test::key_of('p'), {{bytes_of("s/"), right_read}}};
    EXPECT_TRUE(allows(client, Query(test::get(rules_key))));
    EXPECT_FALSE(allows(client, Operation(test::get(rules_key)), consensus::feature_version_governed));
    EXPECT_TRUE(allows(client, Query(test::between("!loyal/changes/s/a!", "!loyal/changes/s/a\""))));
    EXPECT_FALSE(allows(client, Query(test::get("!loyal/changes/s!0"))));
    EXPECT_FALSE(allows(client, Query(test::between(rules_key, "~"))));
    EXPECT_FALSE(allows(client, Query(test::get("!loyal/proposals/0"))));
    EXPECT_TRUE(allows(client_with("r", test::key_of('r'), right_auditor), Query(test::get("!loyal/proposals/0"))));
}

TEST(SystemKeyPermissions, read_permission_on_part_of_a_prefix_does_not_reveal_the_writes_that_await_approval_there) {
    const PrefixRule rule = test::two_of("s!/");
    const Bytes key = proposal_key(proposal_id({}), &rule);
    const auto may_read_with = [&](const std::string& prefix) {
        return may_read({"p", test::key_of('p'), {{bytes_of(prefix), right_read}}}, {key, std::nullopt});
    };
    EXPECT_TRUE(may_read_with("s!/"));
    EXPECT_FALSE(may_read_with("s!/!"));
    EXPECT_FALSE(may_read_with("s!/!" + proposal_id({}).hex().substr(0, 1)));
}

TEST(WriteProtectionCodec, the_write_protection_metadata_of_a_key_is_ignored_if_it_has_an_unknown_flag) {
    Bytes author;
    append_author(author, "p", Seal{2 * seal_system | seal_write_once, "a"});
    EXPECT_EQ(seal_in(author), Seal());
}

}  // namespace
}  // namespace loyal::kvstore
