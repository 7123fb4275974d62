// A Consortium in state format 3 whose three approvers may write below the shared prefix "s/", for tests of prefix
// rules and proposals (G23, G24).
#pragma once

#include "kvstore/operation/proposal.h"
#include "kvstore/operation/system_keys.h"
#include "kvstore/state/state_view.h"
#include "kvstore/tree/read_result.h"
#include "kvstore/tree/tree_entries.h"
#include "tests/unit/kvstore/state/consortium.h"

namespace loyal::kvstore::test {

inline PrefixRule rule_on(std::string_view prefix, std::uint8_t kinds) {
    return {bytes_of(prefix), kinds};
}
inline PrefixRule two_of(std::string_view prefix, std::vector<std::string> parties = {"a", "b", "c"},
                         std::uint8_t kinds = seal_approved) {
    return {bytes_of(prefix), kinds, 2, std::move(parties)};
}
inline ProposalStep approval_of(const ProposalStep& step) {
    return {ProposalStep::Kind::approve, step.key};
}
inline ProposalStep withdrawal_of(const ProposalStep& step) {
    return {ProposalStep::Kind::withdraw, step.key};
}
inline ProposalStep rejection_of(const ProposalStep& step) {
    return {ProposalStep::Kind::reject, step.key};
}

class SharedRecords : public Consortium {
 public:
    // Without governance, 'x', 'y' and 'z' are operators.
    explicit SharedRecords(bool is_governed = true, WorkLimits work = {})
        : Consortium(is_governed ? std::optional(with_shared_prefix()) : std::nullopt, StateFormat::tree, work) {
        if (is_governed) {
            enact({granting('x', "a", "s/", read_write), granting('y', "b", "s/", read_write),
                   granting('z', "c", "s/", read_write)});
        }
    }

    // Registers a client of a governed cluster that may write below "s/".
    void add_writer(char admin, char client) {
        const std::string organization(1, static_cast<char>('a' + (admin - 'x')));
        add(admin, client, organization);
        enact({granting(client, organization, "s/", read_write)});
    }

    Proposal draft(std::vector<Action> actions, std::uint64_t within_ms = 60'000) {
        Proposal made{test_context().cluster_id, {}, machine.now_ms() + within_ms, {}, std::move(actions)};
        std::ranges::copy(crypto::little_endian(++nonces_), made.nonce.begin());
        const std::optional<PrefixRule> rule = rule_for(made);
        made.approvers = rule ? approvers_digest(*rule) : approvers_digest(next());
        return made;
    }
    ProposalStep step_of(const Proposal& drafted) {
        const Bytes encoded = encode_proposal(drafted);
        const std::optional<PrefixRule> rule = rule_for(drafted);
        return {ProposalStep::Kind::propose, proposal_key(proposal_id(encoded), rule ? &*rule : nullptr), encoded};
    }
    ProposalStep proposing(std::vector<Action> actions, std::uint64_t within_ms = 60'000) {
        return step_of(draft(std::move(actions), within_ms));
    }
    KeyChange changing(std::string_view key, const std::optional<std::string>& value) {
        return {bytes_of(key), revision_of(key), value ? std::optional(bytes_of(*value)) : std::nullopt};
    }
    // Executes a step that must succeed, and returns how many approvals are still missing.
    std::uint64_t missing_after(char client, const ProposalStep& step) {
        const Outcome outcome = by(client, step);
        EXPECT_EQ(outcome.status, Status::ok);
        return decode_count(outcome.result).value_or(UINT64_MAX);
    }
    // 'x' proposes the actions, and 'y' approves them if that is needed.
    void enact(std::vector<Action> actions) {
        const ProposalStep step = proposing(std::move(actions));
        if (missing_after('x', step) != 0) {
            EXPECT_EQ(missing_after('y', approval_of(step)), 0U);
        }
    }
    // Returns the flag of the rule that refuses the operation, or 0.
    std::uint8_t violated(char client, Operation operation) {
        const Revision before = machine->revision();
        const Outcome outcome = by(client, std::move(operation));
        const auto violation = outcome.status == Status::denied ? decode_violation(outcome.result) : std::nullopt;
        EXPECT_TRUE(!violation || machine->revision() == before);
        return violation ? violation->flag : std::uint8_t{0};
    }
    // Executes empty blocks that are close enough together for the lease clock to count all of `ms`.
    void tick(std::uint64_t ms) {
        for (std::uint64_t passed = 0; passed < ms; passed += limits::lease_step_ms_max) {
            jump(limits::lease_step_ms_max);
        }
    }

    Revision revision_of(std::string_view key) {
        const RangeResult found = machine.read(get(key));
        return found.items.empty() ? Revision() : found.items.front().revision;
    }
    std::vector<std::string> keys_below(std::string_view prefix) {
        return keys_of(machine.read({bytes_of(prefix), end_of_prefix(view_of(prefix))}));
    }
    // Returns the Seal (flags, author and approvers) of the key's newest stored version, which may be a tombstone.
    Seal seal_of(std::string_view key) {
        machine.flush();
        const auto engine = tree_engine(machine.store(), {});
        const Overlay nothing;
        StateView view(*engine, nothing);
        const KeyView now = must(view.layout().version_in(must(view.find(StateTable::keys, view_of(key))).value()));
        return seal_in(must(decode_version(must(view.layout().stored_version(now.id)).encoded)).author);
    }

 private:
    static consensus::Policy with_shared_prefix() {
        consensus::Policy policy = three_organizations();
        policy.organizations.back().quota_bytes = roomy_quota;
        policy.organizations.push_back({"shared", "", {"s/"}, roomy_quota});
        return policy;
    }
    std::optional<PrefixRule> rule_for(const Proposal& drafted) {
        const std::optional<std::string> stored = machine.value(rules_key);
        if (!stored || drafted.key_change() == nullptr) {
            return std::nullopt;
        }
        const RuleBook book = must(decode_rule_book(view_of(*stored)));
        const PrefixRule* rule = book.covering(drafted.key_change()->key);
        return rule != nullptr ? std::optional(*rule) : std::nullopt;
    }

    std::uint64_t nonces_ = 0;
};

}  // namespace loyal::kvstore::test
