// Proposes to create a key under the rule `approved`. First run:
//   loyal rule set payments/ approved --approvals 2 --parties default,admin
#include <loyalkv/loyalkv.h>

#include <chrono>
#include <iostream>

using namespace loyal::client;
namespace kv = loyal::kvstore;

int main() {
    const auto opened = Client::open("loyal-cluster", "default");
    if (!opened) {
        std::cerr << opened.error().message << '\n';
        return 2;
    }
    Client& client = **opened;

    // The revision 0 means that the key must not exist. With a keyring, call crypto::encrypt_value() on the value.
    const kv::KeyChange change{loyal::bytes_of("payments/17"), kv::Revision(0), loyal::bytes_of("500 EUR")};

    const auto stored = get_key(client, kv::rules_key);
    if (!stored) {
        std::cerr << stored.error().why << '\n';
        return 1;
    }
    const kv::RuleBook book =
        *stored ? kv::decode_rule_book((*stored)->value).value_or(kv::RuleBook()) : kv::RuleBook();
    const kv::PrefixRule* rule = book.covering(change.key);
    if (rule == nullptr || !rule->has(kv::seal_approved)) {
        std::cerr << "the key is not under the rule `approved`\n";
        return 1;
    }

    const auto expires = (std::chrono::system_clock::now() + std::chrono::hours(1)).time_since_epoch();
    kv::Proposal proposal;
    proposal.cluster = client.cluster().cluster_id;
    loyal::crypto::fill_random(proposal.nonce);
    proposal.expires_ms = static_cast<std::uint64_t>(expires / std::chrono::milliseconds(1));
    proposal.approvers = kv::approvers_digest(*rule);
    proposal.actions.emplace_back(change);
    if (const auto checked = kv::check_proposal(proposal); !checked) {
        std::cerr << checked.error().message << '\n';
        return 2;
    }

    // Another party approves with a step of the kind `approve` for the same key, or with `loyal proposals approve`.
    const loyal::Bytes encoded = kv::encode_proposal(proposal);
    const loyal::crypto::Digest id = kv::proposal_id(encoded);
    const WriteResult result =
        client.write_sync(kv::ProposalStep{kv::ProposalStep::Kind::propose, kv::proposal_key(id, rule), encoded});
    if (const auto answer = answer_to(result); !answer) {
        std::cerr << answer.error().why << '\n';
        return answer.error().verdict == Verdict::maybe_applied ? 4 : 1;
    }
    // A refusal such as `mismatch` has no count.
    const auto missing = kv::decode_count(result.outcome.result);
    if (result.outcome.status != kv::Status::ok || !missing) {
        std::cerr << kv::to_string(result.outcome.status) << '\n';
        return 1;
    }
    std::cout << "proposed " << id.hex() << "; missing approvals: " << *missing << '\n';
}
