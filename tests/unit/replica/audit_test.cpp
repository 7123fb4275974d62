#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "kvstore/operation/proposal.h"
#include "replica/operations/audit_entries.h"
#include "replica/operations/entry_budget.h"

namespace loyal::replica {
namespace {

using kvstore::Status;
using testing::ElementsAre;

class AuditEntries : public testing::Test {
 protected:
    AuditEntries() {
        kvstore::ClientDirectory clients;
        clients.put(id_of(1), kvstore::client_with("admin", key_of(1), kvstore::rights_all));
        clients.put(id_of(2), kvstore::client_with("alice", key_of(2), kvstore::right_write));
        rules_ = {std::make_shared<const kvstore::ClientDirectory>(clients),
                  std::make_shared<const consensus::Governance>()};
        block_.height = consensus::Height(7);
        block_.results = results_;
        block_.changes = changes_;
    }

    static crypto::PublicKey key_of(std::uint8_t client) {
        crypto::PublicKey key;
        key.bytes.fill(client);
        return key;
    }
    static consensus::ClientId id_of(std::uint8_t client) { return consensus::client_id_of(key_of(client)); }

    void execute(std::uint8_t client, const kvstore::Operation& operation, Status status = Status::ok) {
        kvstore::Outcome outcome;
        outcome.status = status;
        outcome.revision = revision_;
        block_.replies.push_back({id_of(client), {}, {outcome}});
        results_->operations.push_back(
            {id_of(client), {}, encoded_.emplace_back(kvstore::encode_operation(operation)), 1, 0, outcome});
    }
    void change(const std::string& key, std::uint64_t version) {
        kvstore::Change& made = changes_->emplace_back();
        made.key = bytes_of(key);
        made.now.id.revision = revision_ = revision_.next();
        made.now.version = version;
    }
    void put(std::uint8_t client, const std::string& key) {
        change(key, 1);
        execute(client, kvstore::Put{bytes_of(key), {}});
    }

    // Of each entry these fields, as the line has them.
    std::vector<std::string> told(const std::vector<std::string>& prefixes, const std::vector<std::string>& fields) {
        const auto block = audited(block_, rules_, prefixes);
        const auto entries =
            block ? entries_of(*block, founders_, [](const std::string&) { return true; }) : std::vector<AuditEntry>();
        std::vector<std::string> lines;
        for (const AuditEntry& entry : entries) {
            std::string& line = lines.emplace_back(entry.is_essential ? "!" : "");
            for (const std::string& field : fields) {
                line += entry.fields.contains(field) ? audit_text(entry.fields.at(field)) : "-";
            }
        }
        return lines;
    }

    AuditedBlock::Rules rules_;
    consensus::Configuration founders_;
    kvstore::ExecutedBlock block_;
    std::shared_ptr<kvstore::BlockResults> results_ = std::make_shared<kvstore::BlockResults>();
    std::shared_ptr<std::vector<kvstore::Change>> changes_ = std::make_shared<std::vector<kvstore::Change>>();
    std::vector<Bytes> encoded_;
    kvstore::Revision revision_;
};

TEST_F(AuditEntries, only_writes_under_audited_key_prefixes_are_logged_and_each_names_its_client) {
    put(1, "a/1");
    execute(2, kvstore::Range{bytes_of("a/1")});
    put(1, "b/1");
    put(2, "a/2");
    change("a/1", 0);
    EXPECT_FALSE(audited(block_, rules_, {})) << "nothing is handed on";
    EXPECT_THAT(
        told({"a/"}, {"event", "index", "client", "key"}),
        ElementsAre(R"("key_written"0"admin""a/1")", R"("key_written"3"alice""a/2")", R"("key_expired"--"a/1")"));
}

TEST_F(AuditEntries, keys_are_escaped_so_that_they_cannot_forge_a_field) {
    for (const char* key : {"\"}\n{\"event\":", "\"}{\\", "M\xC3\xBC\xE2\x80\xA8", "\xFF"}) {
        execute(2, kvstore::Delete{bytes_of(key)}, Status::denied);
    }
    EXPECT_THAT(told({}, {"key", "key_base64"}),
                ElementsAre(R"(-"In0KeyJldmVudCI6")", R"("\"}{\\"-)", R"("M\u00fc\u2028"-)", R"(-"/w==")"));
}

TEST_F(AuditEntries, a_client_that_is_added_and_removed_within_one_block_is_still_logged_by_name) {
    execute(1, kvstore::ClientAdd{"brief", key_of(3)});
    put(3, "k");
    execute(3, kvstore::RightGrant{"alice", {}, kvstore::right_read});
    execute(1, kvstore::ClientRemove{"admin"}, Status::last_operator);
    execute(1, kvstore::ClientRemove{"brief"});
    block_.clients = std::make_shared<const kvstore::ClientDirectory>(*rules_.clients);
    EXPECT_THAT(
        told({""}, {"event", "client", "subject"}),
        ElementsAre(R"(!"client_added""admin""brief")", R"("key_written""brief"-)", R"("right_granted""brief""alice")",
                    R"("refused""admin""admin")", R"(!"client_removed""admin""brief")"));
}

TEST_F(AuditEntries, the_expiry_of_a_proposed_membership_change_is_logged) {
    consensus::Governance before;
    before.proposals.push_back({founders_.successor(), key_of(1), {}});
    rules_.governance = std::make_shared<const consensus::Governance>(before);
    block_.governance = std::make_shared<const consensus::Governance>();
    block_.hlc = consensus::Hlc(86'400'001, 0);
    EXPECT_THAT(told({}, {"event", "block_time"}), ElementsAre(R"(!"change_expired""1970-01-02T00:00:00.001Z")"));
}

TEST_F(AuditEntries, an_approved_governance_proposal_is_logged_with_its_operations_but_without_the_written_values) {
    kvstore::Proposal proposal;
    proposal.actions.emplace_back(kvstore::KeyChange{bytes_of("k"), {}, bytes_of("secret")});
    execute(2, kvstore::ProposalStep{kvstore::ProposalStep::Kind::approve, bytes_of("!loyal/changes/k!1")});
    results_->operations.back().outcome.result = kvstore::encode_count(0);
    block_.executed_proposals.push_back(kvstore::encode_proposal(proposal));
    EXPECT_THAT(told({}, {"event", "actions"}),
                ElementsAre(R"("proposal_approved"-)",
                            R"("proposal_executed"[{"operation":"put","key":"k","revision":0,"value_bytes":6}])"));
}

TEST(AuditLogRateLimit, audit_entries_are_rate_limited_per_source_and_suppressed_entries_are_counted) {
    EntryBudget budget(2, 2);
    std::string taken;
    for (const char source : std::string("aaaabcdb")) {
        taken += budget.take({source}) ? source : '-';
    }
    EXPECT_EQ(taken, "aa--b--b");
    EXPECT_EQ(budget.take_suppressed(), (EntryBudget::Counts{{"", 2}, {"a", 2}}));
    EXPECT_FALSE(budget.take("a"));
    budget.renew();
    EXPECT_TRUE(budget.take("c"));
}

}  // namespace
}  // namespace loyal::replica
