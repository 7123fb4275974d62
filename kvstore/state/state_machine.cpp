#include "kvstore/state/state_machine.h"

#include <algorithm>

#include "base/assert.h"
#include "consensus/elapsed_time.h"
#include "kvstore/operation/envelope_cost.h"
#include "kvstore/operation/former_approvers.h"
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

// Returns true if the first block of the next epoch changes clients. New approvers cannot trigger that block with a
// write of their own (rule G3), and a policy, its actions and removals must take effect in an idle cluster too (G21,
// G27).
bool epoch_needs_block(const LiveState& live, const Charter& charter, std::uint8_t feature_version) {
    const auto& decision = live.governance->decision;
    if (!decision || live.meta.height < live.governance->last) {
        return false;
    }
    const auto& approvers = decision->roster.approvers;
    const consensus::Configuration* now = live.governance->roster ? &*live.governance->roster : charter.founders.get();
    return decision->roster.policy ||
           (now != nullptr && !dismissed_clients(live.clients, *now, decision->roster, feature_version).empty()) ||
           std::any_of(approvers.begin(), approvers.end(), [&live](const consensus::Approver& each) {
               const ClientRecord* client = live.clients.find(consensus::client_id_of(each.key));
               return client == nullptr || !is_operator(*client);
           });
}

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
    const auto is_off = [&](std::string_view rule) {
        return std::find(options_.rules_off.begin(), options_.rules_off.end(), rule) != options_.rules_off.end();
    };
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
        return tl::unexpected(*failed_);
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
    executed.due = due(last_feature_version_, drops_history);
    executed.wait_ms = wait_ms(last_feature_version_);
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
    const bool all = std::all_of(operations->begin(), operations->end(), allowed);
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
    return due(feature_version_in(recovered), has_history_to_drop().value_or(false));
}

std::uint8_t StateMachine::feature_version_in(const consensus::Recovered& recovered) const {
    const bool was_installed = recovered.installed && recovered.installed->height == live_.meta.height;
    std::uint8_t feature_version = was_installed ? recovered.installed->feature_version : last_feature_version_;
    for (const consensus::BlockPtr& block : recovered.blocks) {
        feature_version = block->id == live_.meta.block ? block->header.feature_version : feature_version;
    }
    return feature_version;
}

// Each block deletes only part of the compacted history, and on a full disk no client write triggers the next block.
// The next block has `feature_version` or a newer one.
std::optional<consensus::Hlc> StateMachine::due(std::uint8_t feature_version, bool drops_history) const {
    if ((drops_history && feature_version >= consensus::feature_version_lean_results) ||
        epoch_needs_block(live_, options_.charter, feature_version) || live_.ledger.is_counting()) {
        return live_.meta.hlc;
    }
    auto other = erasure_needs_block(live_.meta, options_.checkpoints);
    if (const auto truncation = log_needs_block(live_.meta, options_.log_limits)) {
        other = std::min(*truncation, other.value_or(*truncation));
    }
    if (const auto lock = live_.free_locks.due(live_.ledger.retention_ms());
        lock && feature_version >= consensus::feature_version_reclaimed_locks) {
        other = std::min(*lock, other.value_or(*lock));
    }
    return with_ticks(other, feature_version);
}

// The replicas forget the time since the last block if they all restart, so a block is deferred by only a part of the
// remaining time.
std::optional<consensus::Hlc> StateMachine::with_ticks(std::optional<consensus::Hlc> time,
                                                       std::uint8_t feature_version) const {
    constexpr std::uint64_t parts = 8;
    const consensus::Hlc now = live_.meta.hlc;
    const bool may_defer = feature_version >= consensus::feature_version_lease_time;
    bool is_deferred = false;
    if (const auto tick = live_.ledger.next_tick(now, may_defer);
        tick && feature_version >= consensus::feature_version_clock_steps) {
        is_deferred = consensus::gap_mark_of(now, *tick, feature_version) == consensus::GapMark::witnessed;
        time = std::min(*tick, time.value_or(*tick));
    }
    if (const auto next = live_.leases.next()) {
        const std::uint64_t ends_ms = next->first + rules_.lease_margin_ms(feature_version);
        const std::uint64_t left = ends_ms - std::min(ends_ms, live_.meta.lease_clock_ms);
        is_deferred = may_defer && left > parts * counted_gap_ms_max;
        const std::uint64_t wait_ms =
            is_deferred ? std::min(left / parts, limits::deferred_tick_ms_max) : std::min(left, limits::lease_tick_ms);
        const consensus::Hlc tick(now.wall_ms() + wait_ms, 0);
        time = std::min(tick, time.value_or(tick));
    }
    if (is_deferred && time && consensus::gap_ms_between(now, *time) > 0) {
        return consensus::marked(time->wall_ms(), consensus::GapMark::witnessed);
    }
    return time;
}

std::optional<std::uint64_t> StateMachine::wait_ms(const consensus::Recovered& recovered) const {
    return wait_ms(feature_version_in(recovered));
}

// The leases, the retention and the log wait for durations. The other reasons for a block wait for timestamps.
std::optional<std::uint64_t> StateMachine::wait_ms(std::uint8_t feature_version) const {
    const auto time = feature_version >= consensus::feature_version_elapsed_time
                          ? with_ticks(log_needs_block(live_.meta, options_.log_limits), feature_version)
                          : std::nullopt;
    if (!time) {
        return std::nullopt;
    }
    return std::min(consensus::gap_ms_between(live_.meta.hlc, *time), limits::deferred_tick_ms_max);
}

bool StateMachine::has_work_behind(consensus::Hlc next) const {
    const auto lease_ends = due(last_feature_version_, false);
    const StateMeta& meta = live_.meta;
    const auto wait = wait_ms(last_feature_version_);
    return (lease_ends && next >= *lease_ends) || (wait && consensus::stated_elapsed_ms(meta.hlc, next) >= *wait) ||
           meta.history_first.revision < meta.discarded();
}

// ---- Background writing

bool StateMachine::ends_generation(const StateMeta& meta) const {
    return is_kept_state(options_.checkpoints, meta) || is_conversion_due(meta);
}

bool StateMachine::is_conversion_due(const StateMeta& meta) const {
    return format_ == StateFormat::linked_tables && options_.formats.converts_after(meta.height);
}

bool StateMachine::freeze_due() const {
    return !failed_ && ((frozen_height_ != live_.meta.height && ends_generation(live_.meta)) || is_conversion_due());
}

std::size_t StateMachine::bulk_bytes() const {
    constexpr std::size_t large_per_other_byte = 4;
    const Generation& active = overlay_.active();
    const std::size_t large = active.versions.large_bytes();
    // Without provisional nodes, one insertion can make a flush rewrite any number of leaves.
    const bool has_provisional_nodes = last_feature_version_ >= consensus::feature_version_provisional_nodes;
    return has_provisional_nodes && active.bytes <= large + large / large_per_other_byte ? large : 0;
}

bool StateMachine::freeze() {
    if (failed_ || overlay_.frozen() != nullptr || (frozen_height_ == live_.meta.height && !is_conversion_due())) {
        return false;
    }
    overlay_.freeze(live_.meta, last_feature_version_);
    frozen_height_ = live_.meta.height;
    written_ = false;
    return true;
}

Result<void> StateMachine::write_frozen(Durability durability, bool sparing) {
    const Generation* frozen = overlay_.frozen();
    LOYAL_ASSERT(frozen != nullptr, "freeze() must be called before write_frozen()");
    if (stored_height_ != frozen->meta.height) {
        TRY(engine_->write(*frozen, stored_height_, durability, sparing));
        if (durability == Durability::synced) {
            durable_height_ = frozen->meta.height.value;
        }
        stored_height_ = frozen->meta.height;
    }
    if (is_conversion_due(frozen->meta)) {
        converted_ = TRY(convert_to_tree(store_));
    }
    written_regular_ = TRY(read_regular(frozen->meta));
    written_ = true;
    return {};
}

// Returns the last regular checkpoint up to the state in the store, which `stored` describes.
Result<std::optional<StateRoot>> StateMachine::read_regular(const StateMeta& stored) const {
    if (!stored.growth || !stored.growth->regular_root) {
        return std::nullopt;
    }
    if (!options_.checkpoints.has(stored.height)) {
        return StateRoot{options_.checkpoints.up_to(stored.height), *stored.growth->regular_root};
    }
    const TreeRoots roots = TRY(store_.begin_read().and_then([](auto txn) { return read_tree_roots(*txn); }));
    if (roots.current.height != stored.height) {
        return fail(Errc::corrupted, "the state store has lost checkpoint " + std::to_string(stored.height.value));
    }
    return StateRoot{stored.height, roots.current.node.digest};
}

// Replicas get here after different blocks, but always before the next freeze(). Every stored state above a regular
// checkpoint therefore has that checkpoint's root.
void StateMachine::record_regular() {
    regular_ = written_regular_;
    if (regular_) {
        live_.meta.growth->regular_root = regular_->root;
    }
}

bool StateMachine::may_thaw() const {
    const Generation* frozen = overlay_.frozen();
    return frozen != nullptr && !ends_generation(frozen->meta) && live_.meta.history_bytes < frozen->meta.history_bytes;
}

void StateMachine::thaw() {
    const Generation* frozen = overlay_.frozen();
    LOYAL_ASSERT(frozen != nullptr && !written_ && !ends_generation(frozen->meta),
                 "thaw() requires an unwritten frozen generation that no checkpoint or snapshot needs");
    overlay_.thaw();
    frozen_height_ = stored_height_;
}

void StateMachine::drop_frozen() {
    LOYAL_ASSERT(written_, "a generation must be written to the store before it is dropped");
    overlay_.drop_frozen();
    record_regular();
    if (converted_) {
        live_.meta = *std::exchange(converted_, std::nullopt);
        overlay_ = Overlay();  // It holds no changes, but remembers empty ranges of the old history table.
        use_format(StateFormat::tree);
        // The first read tells the new engine the height of its store, below which it reports corruption.
        const auto stored = StateView(*engine_, overlay_).stored().meta();
        if (!stored) {
            failed_ = stored.error();
        } else if (!*stored) {
            failed_ = Error{Errc::corrupted, "the state store is empty after its conversion to format 3"};
        }
    }
}

}  // namespace loyal::kvstore
