// Proposes to create a key under the rule `approved`. First run:
//   loyal rule set payments/ approved --approvals 2 --parties default,admin
#include <loyalkv/loyalkv.h>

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

    const kv::RuleBook rules = read_prefix_rules(client).value();
    const kv::PrefixRule* rule = rules.covering(change.key);
    if (rule == nullptr || !rule->has(kv::seal_approved)) {
        std::cerr << "the key is not under the rule `approved`\n";
        return 1;
    }
    const kv::Proposal proposal = draft_proposal(client, rule, {change}, /*lifetime_ms=*/3'600'000);
    kv::check_proposal(proposal).value();

    // Another party approves with give_approval(), or with `loyal proposals approve`.
    const StepOutcome step = submit_proposal(client, rules, proposal, /*keyring=*/{}).value();
    if (step.failed) {
        std::cerr << step.failed->why << '\n';
        return step.failed->verdict() == Verdict::maybe_applied ? 4 : 1;
    }
    std::cout << "proposed " << step.record.id() << "; approvals: " << step.record.parties().size() << '\n';
}
