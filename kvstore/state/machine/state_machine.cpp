#include "kvstore/state/machine/state_machine.h"

#include <algorithm>

#include "base/assert.h"
#include "kvstore/operation/envelope_cost.h"
#include "kvstore/operation/governed_clients.h"
#include "kvstore/operation/long_keys.h"
#include "kvstore/operation/one_of.h"
#include "kvstore/operation/operation_codec.h"
#include "kvstore/state/block_executor.h"
#include "kvstore/state/conversion.h"
#include "kvstore/state/erasure.h"
#include "kvstore/state/key_reader.h"
#include "kvstore/state/queries.h"
#include "kvstore/state/state_view.h"
#include "kvstore/tree/read_result.h"
#include "kvstore/tree/tree_roots.h"
#include "kvstore/tree/tree_tables.h"

namespace loyal::kvstore {

namespace {

using consensus::Envelope;
using consensus::Height;
using consensus::Seq;

// Returns true if an operation can delete a journaled key, which grows the journal permanently.
struct DeletesJournaledKey {
    const JournalList& journals;

    bool operator()(const Delete& erase) const {
        const auto next = std::ranges::upper_bound(journals.prefixes, erase.key, KeyLess());
        return journals.covering(erase.key) != nullptr ||
               (erase.end && next != journals.prefixes.end() && (erase.end->empty() || KeyLess()(*next, *erase.end)));
    }
    bool operator()(const CompareAndSet& cas) const { return !cas.value && journals.covering(cas.key) != nullptr; }
    bool operator()(const Txn& txn) const {
        const auto deletes = [this](const TxnOperation& each) { return std::visit(*this, each); };
        return std::ranges::any_of(txn.then, deletes) || std::ranges::any_of(txn.otherwise, deletes);
    }
    bool operator()(const OneOf<Put, Range, LeaseGrant, LeaseRevoke, LeaseKeepAlive, LockAcquire, LockRelease, Compact,
                                LeaseQuery, LockQuery, ClientAdd, ClientRemove, RightGrant, RightRevoke, ClientQuery,
                                SnapshotTake, MembersStep, MembersQuery, UsageQuery, RightSuspend, GuestLimit,
                                ProposalStep, ApprovalQuery, ProposalQuery, ShareQuery, PrefixEncryption> auto&) const {
        return false;
    }
};

// The tables of format 2 may be erased as soon as write_frozen() has converted them, which is before drop_frozen()
// switches to the tree. The check follows the lookup, so that it also covers a conversion that ends in the meantime.
template <class Found>
Result<Found> unless_converted(Result<Found> found, bool is_converting, Store& store,
                               const consensus::StateFormats& formats) {
    if (is_converting && TRY(stored_format(store, formats)) == StateFormat::tree) {
        return fail(Errc::unavailable, "this replica is switching to state format 3; try again");
    }
    return found;
}

}  // namespace

Result<std::unique_ptr<StateMachine>> StateMachine::open(Store& kv, StateMachineOptions options) {
    // A killed process may have left its last batch in the page cache only; from here on it counts as durable.
    TRY(kv.sync());
    const StateFormat format = TRY(stored_format(kv, options.formats));
    std::unique_ptr<StateMachine> machine(new StateMachine(kv, format, std::move(options)));
    const StateMachineOptions& given = machine->options_;
    machine->live_ = TRY(load_state(StateView(*machine->engine_, machine->overlay_).stored(), given.clients,
                                    given.session_bounds, given.organization_limit));
    const Height height = machine->executed();
    if (given.formats.at(height) == StateFormat::tree && format != StateFormat::tree) {
        return fail(Errc::corrupted,
                    "the state at height " + std::to_string(height.value) + " should have format 3, but has format 2");
    }
    if (format == StateFormat::tree) {
        const TreeRoots roots = TRY(kv.begin_read().and_then([](auto txn) { return read_tree_roots(*txn); }));
        for (const TreeRoot& root : roots.kept) {
            if (root.is_checkpoint(given.checkpoints) && !given.checkpoints.has(root.height)) {
                machine->extra_checkpoint_ = root.height;
            }
        }
    }
    machine->written_regular_ = TRY(machine->read_regular(machine->live_.meta));
    machine->record_regular();
    machine->frozen_height_ = machine->stored_height_ = height;
    machine->durable_height_ = height.value;
    return machine;
}

std::vector<std::string> StateMachine::state_tables(StateFormat format) {
    std::vector<std::string> names{std::string(keys_table_name),
                                   std::string(sessions_table_name),
                                   std::string(meta_table_name),
                                   std::string(pre_table_name),
                                   std::string(leaves_table_name),
                                   std::string(nodes_table_name),
                                   std::string(progress_table_name),
                                   std::string(runs_table_name),
                                   "history",
                                   "leases",
                                   "lease_items",
                                   "locks",
                                   "clients"};
    if (format == StateFormat::tree) {
        for (const TreeTable& table : tree_tables) {
            names.emplace_back(table.name);
        }
    }
    return names;
}

StateMachine::StateMachine(Store& store, StateFormat format, StateMachineOptions options)
    : store_(store), options_(std::move(options)), live_{{}, SessionDirectory(options_.session_bounds), {}, {}} {
    use_format(format);
    if (const auto& founders = options_.charter.founders; founders && founders->policy) {
        options_.clients = founding_clients(ClientDirectory(options_.clients), *founders).all();
    }
    const auto is_off = [&](std::string_view rule) { return std::ranges::contains(options_.rules_off, rule); };
    rules_.dedupe = !is_off("C4");
    rules_.horizon = !is_off("horizon");
    checks_rights_on_admission_ = is_off("C6");
    rules_.margin = !is_off("H5-margin");
    rules_.lean = !is_off("S1-lean");
}

void StateMachine::use_format(StateFormat format) {
    format_ = format;
    const auto open_engine = format == StateFormat::tree ? tree_engine : linked_tables_engine;
    engine_ = open_engine(store_, {options_.salt, options_.checkpoints});
    flush_policy_ = &engine_->flush_policy();
}

Result<ExecutedBlock> StateMachine::execute(const consensus::Block& block, Changes changes) {
    if (failed_) {
        return std::unexpected(*failed_);
    }
    LOYAL_ASSERT(block.header.height == live_.meta.height.next(),
                 "blocks must be executed in height order, exactly once");
    LOYAL_ASSERT(!freeze_due(), "freeze() must be called at each checkpoint or snapshot before the next block");
    auto executed = execute_all(block, changes);
    if (!executed) {
        failed_ = executed.error();
    }
    return executed;
}

Result<ExecutedBlock> StateMachine::execute_all(const consensus::Block& block, Changes changes) {
    ExecutedBlock executed;
    executed.height = block.header.height;
    executed.hlc = block.header.hlc;
    const auto governance = live_.governance;
    const consensus::Hlc parent = live_.meta.hlc;
    BlockExecutor executor({*engine_, overlay_, live_, options_.charter, rules_, options_.history_revisions, changes,
                            options_.work_limits, format_},
                           block);
    TRY(executor.begin());
    executed.replies.reserve(block.envelopes.size());
    for (const Envelope& envelope : block.envelopes) {
        auto replies = TRY(executor.execute(envelope));
        if (!replies.outcomes.empty()) {
            executed.replies.push_back(std::move(replies));
        }
    }
    executed.work.operations = executor.reads();
    TRY(executor.finish());
    executed.work.total = executor.reads();
    executed.changes = executor.take_changes();
    executed.executed_proposals = executor.take_executed_proposals();
    executed.revision = live_.meta.revision;
    last_feature_version_ = block.header.feature_version;
    if (last_feature_version_ >= consensus::feature_version_extra_checkpoints) {
        plan_extra_checkpoint(live_.meta, options_.checkpoints);
    }
    if (last_feature_version_ >= consensus::feature_version_byte_checkpoints && format_ == StateFormat::tree &&
        options_.checkpoints.any()) {
        count_log_growth(live_.meta, parent, block.header, options_.checkpoints, options_.log_limits);
        executed.records_regular_root = live_.meta.growth->regular_root.has_value();
    }
    executed.is_extra_checkpoint = is_extra_checkpoint(live_.meta, options_.checkpoints);
    if (executed.is_extra_checkpoint) {
        extra_checkpoint_ = executed.height;
    }
    const bool drops_history = TRY(has_history_to_drop());
    executed.due = schedule(last_feature_version_).due(drops_history);
    executed.wait_ms = schedule(last_feature_version_).wait_ms();
    if (live_.governance != governance) {
        executed.governance = live_.governance;
    }
    if (executor.changed_clients()) {
        executed.clients = clients();
    }
    if (live_.encryption.take_change()) {
        executed.encrypted_prefixes = encrypted_prefixes();
    }
    auto results = std::make_shared<BlockResults>();
    results->height = block.header.height;
    results->body = block.body;
    results->operations = executor.take_results();
    results->opening = {live_.meta.digests.back().second, block.id, executor.take_results_root(),
                        effects_digest(executed.replies)};
    executed.digest = execution_digest(results->opening);
    executed.results = std::move(results);

    live_.meta.digests.emplace_back(live_.meta.height, executed.digest);
    while (live_.meta.digests.size() > live_.meta.digests_kept()) {
        live_.meta.digests.erase(live_.meta.digests.begin());
    }
    return executed;
}

bool StateMachine::may_query(const consensus::ClientId& client, const Query& query) const {
    const ClientRecord* record = live_.clients.find(client);
    return record != nullptr && allows(*record, query);
}

// Permissions are not checked at admission (rule C6). A permission may have been granted in a block that this replica
// has not executed yet, or revoked after the block that executed the envelope.
Result<AdmissionResult> StateMachine::admit(const Envelope& envelope) const {
    if (const auto ready = ready_in(envelope)) {
        const bool awaited = is_awaited(*live_.governance, envelope, *ready, live_.meta.hlc);
        return AdmissionResult{awaited ? Admission::admit : Admission::denied, {}, true};
    }
    if (live_.clients.find(envelope.client) == nullptr) {
        return AdmissionResult{Admission::denied, {}};
    }
    if (const auto refused = checks_rights_on_admission_ ? refusal_on_admission(envelope) : std::nullopt) {
        return AdmissionResult{*refused, {}};
    }
    StateView view(*engine_, overlay_);
    const auto session = TRY(unless_converted(view.session({envelope.client, envelope.session}), is_conversion_due(),
                                              store_, options_.formats));
    AdmissionResult result = check_admission(envelope, session.get());
    if (result.verdict == Admission::admit) {
        classify(envelope, result);
    }
    return result;
}

// An envelope can hold 262,144 transaction steps, which take tens of milliseconds to decode. A client could make the
// primary alone spend that time, so decoding stops once the result is known.
void StateMachine::classify(const Envelope& envelope, AdmissionResult& result) const {
    crypto::CanonicalReader in(envelope.operations);
    bool needs_no_space = envelope.operations.size() <= limits::roomless_bytes_max;
    EnvelopeCost cost;
    for (std::uint16_t i = 0; i < envelope.count && (needs_no_space || !cost.scans); ++i) {
        const Operation operation = read_operation(in);
        if (!in.ok()) {
            return;
        }
        cost.add(operation);
        needs_no_space = needs_no_space && !needs_disk_space(operation);
    }
    result.scans = cost.scans;
    result.needs_no_disk_space = needs_no_space && envelope.count > 0 && in.finish();
}

bool StateMachine::needs_disk_space(const Operation& operation) const {
    if (std::holds_alternative<SnapshotTake>(operation)) {
        return format_ != StateFormat::tree;  // Format 2 copies every record that changes after a snapshot.
    }
    if (const auto* compact = std::get_if<Compact>(&operation); compact != nullptr && compact->erase) {
        // Without an extra checkpoint, an erasure fills the log with empty blocks before it frees anything.
        return last_feature_version_ < consensus::feature_version_extra_checkpoints;
    }
    // In format 2, a client shortens long bounds only after their rejection, which a full disk must not prevent.
    const auto has_long_single_key = [](Operation shortened) {
        shorten_bounds(shortened);
        return has_long_key(shortened);
    };
    return !takes_no_room(operation) || std::visit(DeletesJournaledKey{live_.journals}, operation) ||
           (!options_.formats.tree_from && has_long_key(operation) && has_long_single_key(operation));
}

// Used only when a test disables rule C6: returns the rejection that the envelope would get if it were executed next.
std::optional<Admission> StateMachine::refusal_on_admission(const Envelope& envelope) const {
    const auto operations = decode_operations(envelope.operations, envelope.count);
    if (!operations) {
        return Admission::invalid;
    }
    const ClientRecord& client = *live_.clients.find(envelope.client);
    const auto allowed = [&](const EncodedOperation& each) { return allows(client, each.operation); };
    const bool all = std::ranges::all_of(*operations, allowed);
    return all ? std::nullopt : std::optional(Admission::denied);
}

// Applies the executor's checks in the same order, using the last block's timestamp in place of the next block's. A
// not_after that is too far ahead is admitted, because in an idle cluster the last timestamp is old.
AdmissionResult StateMachine::check_admission(const Envelope& envelope, const ExecutedWindow* session) const {
    AdmissionResult result{Admission::already_executed, {envelope.client, envelope.session, {}}};
    const Seq low = std::max(session != nullptr ? session->low() : Seq(0), envelope.ack_low);
    bool is_new = false;
    for (std::uint16_t i = 0; i < envelope.count; ++i) {
        const Seq seq = envelope.seq0.plus(i);
        if (seq < envelope.seq0) {
            return {Admission::window, {}};  // wrapped around
        }
        const ExecutedOperation* executed = session != nullptr && rules_.dedupe ? session->find(seq) : nullptr;
        if (executed != nullptr && !executed->repeatable) {
            result.replies.outcomes.push_back(ExecutedWindow::outcome_of(seq, *executed));
            continue;
        }
        if (executed == nullptr && seq < low) {
            continue;  // acknowledged
        }
        if (executed == nullptr && rules_.horizon && live_.meta.hlc > envelope.not_after) {
            return {Admission::expired, {}};
        }
        if (executed == nullptr && beyond_window(low, seq)) {
            return {Admission::window, {}};
        }
        is_new = true;
    }
    return is_new ? AdmissionResult{Admission::admit, {}} : result;
}

Result<ReadAnswer> StateMachine::read(const consensus::ClientId& client, const Query& query,
                                      const ReadCancel& cancel) const {
    if (may_query(client, query)) {
        return read_as(live_.clients.find(client), query, cancel);
    }
    if (checks_rights_on_admission_) {
        return fail(Errc::permission, "this client does not have permission for that read");
    }
    const StateMeta& meta = live_.meta;
    return ReadAnswer{meta.height, meta.hlc, meta.revision, encode_query_answer({Status::denied, {}})};
}

Result<ReadAnswer> StateMachine::read(const Query& query) const {
    return read_as(nullptr, query, {});
}

Result<ReadAnswer> StateMachine::read_as(const ClientRecord* caller, const Query& query,
                                         const ReadCancel& cancel) const {
    if (format_ == StateFormat::linked_tables && has_long_key(query)) {
        return options_.formats.tree_from
                   ? fail(Errc::unavailable, "this replica has not converted its state to format 3 yet; try again")
                   : fail(Errc::invalid_argument, explain_long_key(longest_key_bytes(query)));
    }
    StateView view(*engine_, overlay_);
    const StateMeta& meta = live_.meta;
    view.meter().start({options_.work_limits.operation, true});
    view.meter().poll(cancel);
    KeyReader reader(view, meta, last_feature_version_);
    const QuerySource source{reader, view, live_, last_feature_version_, caller};
    Bytes answer = TRY(unless_converted(encoded_answer_to(source, query, limits::range_bytes_max),
                                        is_conversion_due(meta), store_, options_.formats));
    return ReadAnswer{meta.height, meta.hlc, meta.revision, std::move(answer)};
}

// The form of the result depends only on the executed state, so all correct replicas choose the same one (R6).
Result<ReadAnswer> StateMachine::read_versions(const consensus::ClientId& client, const Query& query,
                                               std::size_t bytes_max, const ReadCancel& cancel) const {
    const auto* range = std::get_if<Range>(&query);
    if (format_ != StateFormat::tree || last_feature_version_ < consensus::feature_version_version_pages ||
        live_.meta.height.value == 0 || range == nullptr || !KeyReader::lists_versions(*range) ||
        !may_query(client, query)) {
        return read(client, query, cancel);
    }
    StateView view(*engine_, overlay_);
    const StateMeta& meta = live_.meta;
    view.meter().start({options_.work_limits.operation, true});
    view.meter().poll(cancel);
    KeyReader reader(view, meta, last_feature_version_);
    VersionPage page;
    const KeyReader::Answer found = TRY(reader.versions(*range, limits::range_bytes_max, page.versions));
    ReadAnswer answer{meta.height, meta.hlc, meta.revision, {}};
    if (found.status != Status::ok) {
        const QuerySource source{reader, view, live_, last_feature_version_, nullptr};
        answer.result = encode_query_answer(answer_range(source, *range, found));
        return answer;
    }
    page.more = found.range.more;
    page.total = found.range.total;
    answer.digest = page.digest();
    if (page.encoded_bytes() <= bytes_max) {
        answer.result = page.encode();
    } else {
        answer.withheld_bytes = page.encoded_bytes();
    }
    return answer;
}

Result<ChangePage> StateMachine::changes(const ChangeQuery& query) const {
    StateView view(*engine_, overlay_);
    return unless_converted(KeyReader(view, live_.meta, last_feature_version_).changes(query), is_conversion_due(),
                            store_, options_.formats);
}

Result<bool> StateMachine::has_history_to_drop() const {
    StateView view(*engine_, overlay_);
    return KeyReader(view, live_.meta, last_feature_version_).begins_with_compacted();
}

// A read error is ignored here, because the next block will hit it again and report it.
std::optional<consensus::Hlc> StateMachine::due(const consensus::Recovered& recovered) const {
    return schedule(feature_version_in(recovered)).due(has_history_to_drop().value_or(false));
}

std::uint8_t StateMachine::feature_version_in(const consensus::Recovered& recovered) const {
    const bool was_installed = recovered.installed && recovered.installed->height == live_.meta.height;
    std::uint8_t feature_version = was_installed ? recovered.installed->feature_version : last_feature_version_;
    for (const consensus::BlockPtr& block : recovered.blocks) {
        feature_version = block->id == live_.meta.block ? block->header.feature_version : feature_version;
    }
    return feature_version;
}

std::optional<std::uint64_t> StateMachine::wait_ms(const consensus::Recovered& recovered) const {
    return schedule(feature_version_in(recovered)).wait_ms();
}

bool StateMachine::has_work_behind(consensus::Hlc next) const {
    return schedule(last_feature_version_).has_work_at(next);
}

BlockSchedule StateMachine::schedule(std::uint8_t feature_version) const {
    return {live_, options_.charter, options_.checkpoints, options_.log_limits, rules_, feature_version};
}

}  // namespace loyal::kvstore
