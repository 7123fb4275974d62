#include "tests/unit/kvstore/state/block_generator.h"

#include "kvstore/operation/branches.h"
#include "kvstore/operation/system_keys.h"
#include "tests/unit/kvstore/state/operation_generator.h"

namespace loyal::kvstore::test {

namespace {

// Takes one value from OperationGenerator, which draws from RapidCheck.
template <class Make>
auto drawn_with(Dice& dice, const StateMachine& state, const Make& make) {
    const OperationGenerator generate([&state] { return state.revision(); });
    return rc::gen::exec([&] { return make(generate); })(rc::Random(dice.next()), rc::kNominalSize).value();
}

// Repeats `step` until the branch is full. Puts get distinct keys, as a transaction requires.
std::vector<TxnOperation> full_branch(const TxnOperation& step, std::uint64_t batch) {
    std::vector<TxnOperation> branch(limits::txn_parts_max, step);
    for (std::size_t i = 0; i < branch.size(); ++i) {
        if (auto* put = std::get_if<Put>(&branch[i])) {
            put->key.insert(put->key.end(), {static_cast<std::uint8_t>(batch), static_cast<std::uint8_t>(i)});
            put->value.resize(std::min<std::size_t>(put->value.size(), 8));
        }
    }
    return branch;
}

// Pads every key of an operation to `size`, so that operations with the same size meet on the same keys.
struct KeyPadding {
    std::size_t size;

    void pad(Bytes& key) const { key.resize(key.empty() ? 0 : size, 'p'); }
    template <class Each>
    void operator()(Each& each) const {
        if constexpr (std::is_same_v<Each, Txn>) {
            std::ranges::for_each(each.compares, *this);
            for (auto* branch : {&each.then, &each.otherwise}) {
                std::ranges::for_each(*branch, [this](TxnOperation& step) { std::visit(*this, step); });
            }
        } else if constexpr (requires { pad(each.key); }) {
            pad(each.key);
        } else if constexpr (requires { pad(each.begin); }) {
            pad(each.begin);
        } else if constexpr (requires { pad(each.name); }) {
            pad(each.name);
        }
    }
};

// Returns an empty item if the key does not exist, or if reading it exceeds the work limit.
Item current_item(const StateMachine& state, std::string_view key) {
    const auto found = decode_range_result(must(decode_query_answer(must(state.read(get(key))).result)).result);
    return found && !found->items.empty() ? found->items.front() : Item();
}

}  // namespace

BlockGenerator::BlockGenerator(std::uint64_t seed, bool long_keys, bool proposals)
    : dice_(seed), long_keys_(long_keys), proposals_(proposals), governs_(seed % 4 >= 2), options_(two_clients()) {
    auto founders = std::make_shared<consensus::Configuration>();
    founders->previous = test_context().cluster_id;
    founders->window = 2;
    founders->approvals = static_cast<std::uint8_t>(dice_.below(3));
    for (const char name : {'x', 'y'}) {
        options_.clients[client_of(name)] = client_with({name}, key_of(name), rights_all);
        founders->approvers.push_back({{name}, key_of(name)});
    }
    for (std::uint16_t& number = founders->unused_number; number < 4; ++number) {
        founders->members.push_back({number, "", key_of(static_cast<char>('0' + number)), {}});
    }
    options_.charter = {consensus::FaultModel::byzantine, founders, &signatures_};
    options_.checkpoints = dice_.any_of<std::uint64_t>({8, 16, 32});
    options_.salt = salt_of(test_context().cluster_id);
    options_.history_revisions = dice_.any_of<std::uint64_t>({20, limits::history_revisions_default});
    options_.session_bounds = {3, dice_.any_of<std::size_t>({300, operations_max})};
    if (!dice_.one_in(4)) {
        const std::uint64_t operation = dice_.any_of<std::uint64_t>({100, 1'000, 5'000});
        options_.work_limits = {dice_.any_of<std::uint64_t>({8, 64}), operation, operation + operation / 4};
    }
    if (seed % 8 >= 6) {
        options_.organization_limit = {4, 4, 40, 400};
    }
    // Half of the seeds start with the newest rules; the others start with each older one in turn.
    feature_version_ = static_cast<std::uint8_t>(seed % 2 == 0 ? consensus::feature_version_newest
                                                               : seed / 2 % consensus::feature_version_newest);
}

consensus::BlockPtr BlockGenerator::next_block(const StateMachine& state) {
    // The first block keeps the seed's version, so that a few consecutive seeds cover all versions.
    if (feature_version_ < consensus::feature_version_newest && dice_.one_in(12) && last_) {
        feature_version_ = static_cast<std::uint8_t>(feature_version_ + 1 +
                                                     dice_.below(consensus::feature_version_newest - feature_version_));
    }
    now_ms_ += dice_.one_in(30) ? horizon_ms + 1 : dice_.any_of<std::uint64_t>({1, 1, 1, 700, 1'500});
    std::vector<consensus::Envelope> envelopes;
    std::size_t bytes = 0;
    for (std::uint64_t left = dice_.below(7); left > 0; --left) {
        consensus::Envelope next = envelope(state);
        bytes += sizeof(std::uint32_t) + next.bytes.size();
        if (bytes <= limits::body_bytes_max) {
            sent_.push_back(next);
            envelopes.push_back(std::move(next));
        }
    }
    last_ = block_on(last_, envelopes, now_ms_, consensus::View(0), feature_version_);
    return last_;
}

// Without a small work budget, a few heavy operations would take most of the test's time.
bool BlockGenerator::affords_heavy_operations() const {
    return feature_version_ >= consensus::feature_version_block_budget &&
           options_.work_limits.operation < WorkLimits().operation;
}

// ---- Envelopes

consensus::Envelope BlockGenerator::envelope(const StateMachine& state) {
    if (!sent_.empty() && dice_.one_in(10)) {
        return sent_[sent_.size() - 1 - dice_.below(std::min<std::size_t>(sent_.size(), 12))];
    }
    if (proposals_ && dice_.one_in(3)) {
        return proposal_envelope(state);
    }
    if (dice_.one_in(4)) {
        return membership_envelope(state);
    }
    const bool administers = dice_.one_in(3);
    const bool is_governed = state.governance()->roster && state.governance()->roster->policy;
    std::vector<Operation> operations;
    for (std::uint64_t left = 1 + dice_.below(6); left > 0; --left) {
        const bool controls_guests = administers && is_governed && dice_.one_in(2);
        Operation operation = controls_guests ? guest_operation(state)
                              : administers   ? admin_operation()
                                              : data_operation(state);
        // One operation that does not parse invalidates its whole envelope.
        if ((feature_version_of(operation) <= feature_version_ && check_operation(operation)) || dice_.one_in(20)) {
            operations.push_back(std::move(operation));
        }
    }
    if (operations.empty()) {
        operations.emplace_back(put("a", "1"));
    }
    const std::size_t repeated_bytes_max = affords_heavy_operations() ? 4096 : 40;
    if (dice_.one_in(40) && encode_operation(operations.back()).size() <= repeated_bytes_max) {
        operations.resize(limits::envelope_ops_max, Operation(operations.back()));
    }
    while (encode_operations(operations).size() > 2 * limits::early_value_bytes_max) {
        operations.pop_back();
    }
    return wrap(sender(state, administers), std::move(operations));
}

consensus::Envelope BlockGenerator::wrap(const crypto::PublicKey& key, std::vector<Operation> operations) {
    Submission submission{key, 1 + dice_.below(dice_.one_in(6) ? 8 : 2), 1, std::move(operations)};
    std::uint64_t& next = next_seq_.try_emplace({key, submission.session}, 1).first->second;
    submission.seq0 = dice_.one_in(20) ? dice_.any_of<std::uint64_t>({1, next + limits::session_window}) : next;
    submission.ack_low = dice_.one_in(3) ? dice_.below(next + 1) : std::min(next, submission.seq0);
    next += submission.operations.size();
    const std::uint64_t not_after_ms =
        dice_.one_in(20) ? dice_.any_of<std::uint64_t>({now_ms_ - 1, now_ms_, now_ms_ + horizon_ms + 1})
                         : now_ms_ + 60'000;
    submission.not_after = consensus::Hlc(not_after_ms, 0);
    return envelope_of(submission);
}

crypto::PublicKey BlockGenerator::sender(const StateMachine& state, bool wants_operator) {
    std::vector<crypto::PublicKey> keys;
    const auto clients = state.clients();
    for (const auto& [id, client] : clients->all()) {
        if (wants_operator ? is_operator_or_approver(client) : !client.grants.empty()) {
            keys.push_back(client.key);
        }
    }
    return keys.empty() || dice_.one_in(12) ? client_key() : dice_.any_of(keys);
}

crypto::PublicKey BlockGenerator::client_key() {
    return key_of(dice_.any_of<char>({'a', 'b', 'r', 'w', 'o', 'x', 'y', 'c', 'd', 'e', 'f', 'g', 'h'}));
}

std::string BlockGenerator::client_name() {
    return dice_.any_of<std::string>(
        {"a", "b", "r", "w", "o", "x", "c", std::string(limits::client_name_bytes_max, 'n')});
}

// ---- Operations

Query BlockGenerator::query(const StateMachine& state) {
    switch (dice_.below(6)) {
        case 0: return ClientQuery{dice_.one_in(2) ? client_name() : "", static_cast<std::uint32_t>(dice_.below(4))};
        case 1: return governs_ && dice_.one_in(2) ? Query(UsageQuery{}) : Query(MembersQuery{});
        default: return drawn_with(dice_, state, [](const OperationGenerator& from) { return from.query(); });
    }
}

Operation BlockGenerator::data_operation(const StateMachine& state) {
    Operation operation =
        dice_.one_in(10) ? to_operation(query(state))
                         : drawn_with(dice_, state, [](const OperationGenerator& from) { return from.operation(); });
    if (long_keys_ && dice_.one_in(3)) {
        const auto size = dice_.any_of<std::size_t>({limits::key_bytes_max + 1, limits::tree_key_bytes_max});
        std::visit(KeyPadding{size}, operation);
        return operation;
    }
    return dice_.one_in(affords_heavy_operations() ? 12 : 60) ? at_limits(std::move(operation)) : operation;
}

Operation BlockGenerator::at_limits(Operation operation) {
    if (auto* put = std::get_if<Put>(&operation)) {
        switch (dice_.below(8)) {
            case 0:
                put->value.assign(dice_.one_in(2) ? limits::value_bytes_max : limits::early_value_bytes_max, 'l');
                return operation;
            case 1: put->key.resize(limits::key_bytes_max, 0xFF); return operation;
            default: return Txn{{}, full_branch(*put, dice_.below(4)), {}};
        }
    }
    if (const auto* range = std::get_if<Range>(&operation)) {
        return Txn{{}, full_branch(*range, 0), {}};
    }
    if (const auto* erase = std::get_if<Delete>(&operation)) {
        return Txn{{}, full_branch(*erase, 0), {}};
    }
    if (auto* txn = std::get_if<Txn>(&operation); txn != nullptr && dice_.one_in(2)) {
        txn->want_path = false;
        while (shape_of(*txn).depth < limits::txn_depth_max) {
            *txn = Txn{{}, {get("a"), std::move(*txn)}, {}};
        }
    } else if (txn != nullptr) {
        if (!txn->compares.empty() && txn->compares.back().value.size() < 100) {
            txn->compares.resize(limits::txn_parts_max, Compare(txn->compares.back()));
        }
        while (shape_of(*txn).parts < limits::txn_parts_max - 1 && txn->then.size() < limits::txn_parts_max - 1) {
            txn->then.emplace_back(Range{.begin = {}, .end = Bytes(), .limit = 2, .reverse = dice_.one_in(2)});
        }
    }
    if (auto* acquire = std::get_if<LockAcquire>(&operation)) {
        acquire->value.assign(limits::lock_value_bytes_max, 'l');
    }
    return operation;
}

Operation BlockGenerator::admin_operation() {
    const Bytes prefix = bytes_of(dice_.any_of<std::string>({"", "", "a", "b"}));
    const auto rights = static_cast<std::uint8_t>(
        1 + dice_.below(governs_ && prefix.empty() ? rights_all | rights_of_roles : rights_all));
    switch (dice_.below(12)) {
        case 0:
        case 1:
        case 2: return ClientAdd{client_name(), client_key()};
        case 3:
        case 4: return ClientRemove{client_name()};
        case 5: return RightRevoke{client_name(), prefix, rights};
        case 6:
            return feature_version_ >= consensus::feature_version_encrypted_prefixes && rights % 2 == 0
                       ? Operation(PrefixEncryption{bytes_of(prefix.empty() ? "ab" : "ba"), rights % 3 == 0})
                       : Operation(ClientQuery{});
        case 7: return dice_.one_in(3) ? Operation(SnapshotTake{}) : Operation(MembersQuery{});
        default: return RightGrant{client_name(), prefix, rights};
    }
}

Operation BlockGenerator::guest_operation(const StateMachine& state) {
    std::vector<RightSuspend> grants;
    const auto clients = state.clients();
    for (const auto& [id, client] : clients->all()) {
        for (const Grant& grant : client.grants) {
            if (!is_operator_or_approver(client) && !grant.prefix.empty()) {
                grants.push_back({client.name, grant.prefix, rights_all, grant.suspended != 0});
            }
        }
    }
    switch (dice_.below(6)) {
        case 0: return dice_.one_in(2) ? Operation(UsageQuery{true}) : Operation(ClientQuery{"", 0, true});
        case 1:
            return GuestLimit{dice_.any_of<std::string>({"", "one", "two"}),
                              dice_.any_of<std::optional<std::uint64_t>>({std::nullopt, 300U, 100'000U})};
        case 2: return ClientAdd{"c", key_of('c')};
        case 3: return RightGrant{"c", bytes_of(dice_.one_in(2) ? "a" : "b"), right_read | right_write};
        default: return grants.empty() ? RightSuspend{client_name(), bytes_of("a"), right_write} : dice_.any_of(grants);
    }
}

// ---- Proposals that start no epoch

std::vector<Action> BlockGenerator::proposed_actions(const StateMachine& state, const RuleBook& book) {
    const auto key = dice_.any_of<std::string>({"aa", "ab", "ba"});
    const Revision revision = current_item(state, key).revision;
    const PrefixRule* rule = book.covering(view_of(key));
    if (rule != nullptr && rule->kinds != 0 && !dice_.one_in(8)) {
        if (state.executed().value % 4 == 0) {
            return {RecordErasure{bytes_of(key), {}, true, true}};
        }
        if (rule->has(seal_write_once) && revision.value != 0) {
            return {RecordErasure{bytes_of(key), revision}};
        }
        if (rule->has(seal_approved)) {
            const bool deletes = revision.value != 0 && dice_.one_in(3);
            return {KeyChange{bytes_of(key), revision, deletes ? std::nullopt : std::optional(bytes_of("1"))}};
        }
        const std::string name = client_name();
        return {consensus::ClientAction{consensus::ClientAction::Kind::add, name, "", client_key()},
                Compact{Revision(1 + dice_.below(state.revision().value + 1))}};
    }
    if (const std::uint64_t turn = state.executed().value; turn % 5 == 0) {
        return {LockIdleTime{turn % 3 * LockIdleTime::ms_min}};
    }
    PrefixRule made{bytes_of(key)};
    if (rule == nullptr || rule->kinds == 0) {
        made.kinds = dice_.any_of<std::uint8_t>(
            {seal_write_once, seal_creator_only, seal_approved, seal_write_once | seal_approved});
        if (const std::uint64_t turn = state.executed().value;
            feature_version_ >= consensus::feature_version_rule_options) {
            made.journal = turn % 2 == 0;
            made.deletes = static_cast<KeysToDelete>(turn % 3);
            if (feature_version_ >= consensus::feature_version_journal_shares && turn % 4 == 0) {
                made.journal_share = 4'000;
            }
        }
    }
    if (made.has(seal_approved)) {
        const bool is_governed = state.governance()->roster && state.governance()->roster->policy;
        made.approvals = static_cast<std::uint8_t>(1 + dice_.below(2));
        made.parties = is_governed ? std::vector<std::string>{"one", "two"} : std::vector<std::string>{"x", "y"};
    }
    return {made};
}

consensus::Envelope BlockGenerator::proposal_envelope(const StateMachine& state) {
    const crypto::PublicKey key = dice_.one_in(10) ? client_key() : key_of(dice_.any_of<char>({'x', 'y'}));
    if (last_proposal_ && dice_.one_in(2)) {
        const bool rejects = feature_version_ >= consensus::feature_version_final_proposals && sent_.size() % 2 == 0;
        const auto kind = !dice_.one_in(4) ? ProposalStep::Kind::approve
                          : rejects        ? ProposalStep::Kind::reject
                                           : ProposalStep::Kind::withdraw;
        return wrap(key, {dice_.one_in(4) ? *last_proposal_ : ProposalStep{kind, last_proposal_->key}});
    }
    const RuleBook book = decode_rule_book(current_item(state, rules_key).value).value_or(RuleBook());
    Proposal proposal{test_context().cluster_id,
                      {static_cast<std::uint8_t>(sent_.size())},
                      now_ms_ + dice_.any_of<std::uint64_t>({0, 2'000, 2'000, 10 * horizon_ms, 10 * horizon_ms}),
                      approvers_digest(state.governance()->roster.value_or(*options_.charter.founders)),
                      proposed_actions(state, book)};
    const PrefixRule* rule = proposal.key_change() != nullptr ? book.covering(proposal.key_change()->key) : nullptr;
    proposal.approvers = rule != nullptr ? approvers_digest(*rule) : proposal.approvers;
    Bytes encoded = encode_proposal(proposal);
    if (dice_.one_in(10)) {
        encoded.at(dice_.below(encoded.size())) ^= 1U;
    }
    last_proposal_ = ProposalStep{ProposalStep::Kind::propose, proposal_key(proposal_id(encoded), rule), encoded};
    std::vector<Operation> operations{*last_proposal_};
    if (const auto* set = std::get_if<PrefixRule>(&proposal.actions.front())) {  // A rule needs an empty prefix.
        operations.insert(operations.begin(), Delete{set->prefix, end_of_prefix(set->prefix)});
    }
    if (feature_version_ >= feature_version_of(ApprovalQuery{})) {
        for (const char* party : {"/x", "/one"}) {
            operations.emplace_back(ApprovalQuery{bytes_of(string_of(last_proposal_->key) + party)});
        }
    }
    if (feature_version_ >= consensus::feature_version_final_proposals) {
        const Bytes prefix = rule != nullptr ? rule->prefix : bytes_of("k");
        operations.insert(operations.end(), {ProposalQuery{prefix, prefix, true}, ShareQuery{}});
    }
    return wrap(key, std::move(operations));
}

// ---- Membership changes

consensus::Configuration BlockGenerator::next_configuration(const consensus::Configuration& current) {
    consensus::Configuration next = current.successor();
    next.expires = consensus::Hlc(now_ms_ + dice_.any_of<std::uint64_t>({2'000, 10 * horizon_ms}), 0);
    next.history_revisions =
        dice_.any_of<std::uint64_t>({limits::history_revisions_min, limits::history_revisions_default});
    if (dice_.one_in(4)) {  // Valid only from feature version 6, and only with a heartbeat of 100 ms.
        consensus::Timers timers;
        timers.heartbeat_ms = dice_.any_of<std::uint64_t>({0, 100, 100, 100, 500});
        next.timers = dice_.one_in(4) ? consensus::TimerChange{} : consensus::TimerChange{timers};
    }
    if (dice_.one_in(3)) {
        const std::uint16_t number = next.unused_number++;
        next.members.push_back({number, "", key_of(static_cast<char>('0' + number)), {"host", 1, 2, 3}});
    }
    if (const auto key = client_key(); dice_.one_in(2) && next.approver(key) == nullptr) {
        next.approvers.push_back({client_name(), key});
        std::sort(next.approvers.begin(), next.approvers.end(),
                  [](const auto& a, const auto& b) { return a.key < b.key; });
    }
    if (governs_) {
        draw_policy(current, next);
    }
    return next;
}

// Valid only from feature version 6, and only if the actions apply.
void BlockGenerator::draw_policy(const consensus::Configuration& current, consensus::Configuration& next) {
    using Kind = consensus::ClientAction::Kind;
    const auto quota = dice_.any_of<std::uint64_t>({2'000, 50'000, consensus::quota_bytes_default});
    const bool swaps = dice_.one_in(3);
    next.policy = {dice_.any_of<std::uint64_t>({1'000, horizon_ms}),
                   {{"one", "x", {swaps ? "b" : "a"}, quota}, {"two", "y", {swaps ? "a" : "b", "lock"}}}};
    if (current.policy && dice_.one_in(2)) {
        const std::string name = client_name();
        next.actions.clients = {
            {Kind::add, name, "", client_key()},
            {Kind::grant, name, "", {}, "", dice_.any_of<std::uint8_t>({rights_of_roles, right_read, right_write})}};
        next.actions.clients.push_back({Kind::grant, name, "", {}, "a", right_read | right_write});
        next.actions.compact_revision = dice_.below(4);
    }
}

consensus::Envelope BlockGenerator::membership_envelope(const StateMachine& state) {
    using Kind = MembersStep::Kind;
    const consensus::Governance& governance = *state.governance();
    const consensus::Configuration& current = governance.roster ? *governance.roster : *options_.charter.founders;
    if (const consensus::Proposal* approved = governance.approved(); approved != nullptr && !dice_.one_in(10)) {
        const std::vector<consensus::Member>& members = approved->roster.members;
        const MembersStep ready{Kind::ready, {}, approved->roster.id(), {}, crypto::digest_of("folder", {})};
        const crypto::PublicKey key = members[sent_.size() % members.size()].key;
        return envelope_of({key, 1, 1, {ready}, consensus::Hlc(now_ms_ + 50'000, 0)});
    }
    const bool proposes = governance.proposals.empty() || dice_.one_in(5);
    const Kind kind = proposes ? Kind::propose : dice_.one_in(3) ? Kind::withdraw : Kind::approve;
    const consensus::Configuration configuration =
        proposes ? next_configuration(current) : dice_.any_of(governance.proposals).roster;
    const crypto::PublicKey key = dice_.one_in(10) ? client_key() : dice_.any_of(current.approvers).key;
    const Bytes approval = consensus::approval_bytes(options_.charter.founders->id(), configuration.id());
    return wrap(key, {MembersStep{kind, proposes ? encode_configuration(configuration) : Bytes(), configuration.id(),
                                  PlainSignatures::of(key, approval)}});
}

}  // namespace loyal::kvstore::test
