#include "client/backup/restore_from_data.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "client/backup/kept_clients.h"
#include "client/backup/replay.h"
#include "client/backup/reproduction.h"
#include "client/backup/restore.h"
#include "client/backup/survivors.h"
#include "consensus/verifier.h"
#include "crypto/stored_key.h"
#include "kvstore/checkpoint/tree_checkpoints.h"

namespace loyal::backup {
namespace {

using consensus::BlockRef;
using consensus::Height;
using consensus::StateFormat;

// Returns true if the error is caused by a data directory's content rather than by this machine.
bool is_damage(const Error& error) {
    return error.code == Errc::corrupted || error.code == Errc::not_found || error.code == Errc::invalid_argument ||
           error.code == Errc::unavailable || error.code == Errc::conflict;
}

// Returns the last block that was executed in the directory's state.
std::optional<BlockRef> executed_in(const StoppedReplica& directory) {
    return directory.disowns_state ? std::nullopt : directory.executed;
}

// Returns the root that `holder` claims for its checkpoint at `height`, or nullopt if it has none there.
std::optional<crypto::Digest> claimed_root(const kvstore::Checkpoints& holder, Height height) {
    if (holder.format_at(height) == StateFormat::tree) {
        const auto kept = holder.tree(height);
        return kept ? std::optional(kept->root.node.digest) : std::nullopt;
    }
    const auto digests = holder.subtree(height, 0);
    return digests ? std::optional(kvstore::node_digest(*digests)) : std::nullopt;
}

class DataRestoring {
 public:
    explicit DataRestoring(const DataRestoreOptions& options, const Reproduction* reproduction = nullptr,
                           std::filesystem::path own = {})
        : options_(options), reproduction_(reproduction), own_(std::move(own)) {}

    [[nodiscard]] Result<DataRestoreReport> run();

 private:
    [[nodiscard]] const config::Cluster& cluster() const { return left_->cluster(); }
    void step(const std::string& text) const;
    void note(const std::string& text) const;
    void note_damage(Survivor& survivor, const std::string& text) const;
    [[nodiscard]] Result<void> may_lose(std::string why);
    [[nodiscard]] Result<void> look_at_target();
    [[nodiscard]] Result<void> count_directories();
    [[nodiscard]] Result<void> check_next_epoch();

    // Each of these sets `state_` if it succeeds in rebuilding the state.
    [[nodiscard]] Result<void> rebuild();
    [[nodiscard]] Result<void> from_checkpoints(const Chain& chain);
    [[nodiscard]] Result<void> from_checkpoint(const Chain& chain, const kvstore::Checkpoints* holder,
                                               const kvstore::StateRoot& checkpoint);
    [[nodiscard]] Result<void> from_own_states(const Chain& chain);
    [[nodiscard]] Result<void> from_states_above(const Chain& chain);
    [[nodiscard]] Result<void> execute(Replay& replay, const Chain& chain) const;
    [[nodiscard]] Result<void> check_uncertified(const consensus::Block& block, consensus::Hlc state_time,
                                                 std::uint64_t latest_ms) const;
    [[nodiscard]] std::size_t weight_of(const Survivor& survivor) const;

    [[nodiscard]] Result<void> found();
    // These two methods return the new state in one state format. `clients` are the records of its table `clients`.
    [[nodiscard]] Result<Genesis> genesis(const std::vector<kvstore::ClientRecord>& clients);
    // Passes on a record of the old state as the new cluster must store it, if at all.
    [[nodiscard]] Result<void> restore(const kvstore::StateRecord& record, const TakeRecord& take);
    void collect_client_keys(const kvstore::ClientDirectory& clients, config::Founders& founders) const;
    void copy_protected_keys(const kvstore::ClientDirectory& clients);
    void report_directories();

    const DataRestoreOptions& options_;
    const Reproduction* reproduction_;
    std::filesystem::path own_;
    std::filesystem::path scratch_;
    std::unique_ptr<Survivors> left_;
    std::unique_ptr<Replay> state_;
    DataRestoreReport report_;
};

void DataRestoring::step(const std::string& text) const {
    if (options_.on_step) {
        options_.on_step(text);
    }
}

void DataRestoring::note(const std::string& text) const {
    if (options_.on_note) {
        options_.on_note(text);
    }
}

void DataRestoring::note_damage(Survivor& survivor, const std::string& text) const {
    std::vector<std::string>& known = survivor.directory.damage;
    if (!std::ranges::contains(known, text)) {
        known.push_back(text);
        note(survivor.directory.path.string() + ": " + text);
    }
}

Result<void> DataRestoring::may_lose(std::string why) {
    if (!options_.may_lose_writes) {
        return fail(Errc::unavailable,
                    "acknowledged writes may be missing: " + why +
                        ". Add more data directories, or use --may-lose-writes to continue with these");
    }
    report_.losses.push_back(std::move(why));
    return {};
}

// Checks the arguments before the slow part begins.
Result<void> DataRestoring::look_at_target() {
    std::error_code error;
    std::filesystem::path target = std::filesystem::absolute(options_.directory, error).lexically_normal();
    target = target.has_filename() ? target : target.parent_path();
    if (reproduction_ == nullptr && std::filesystem::exists(target / "cluster.toml", error)) {
        return fail(Errc::conflict, target.string() + " already holds a cluster; choose a new directory");
    }
    scratch_ = scratch_directory_for(target);
    TRY(founders_of(options_.members, options_.init.fault_model));
    return {};
}

// ---- Checking whether writes may be missing

Result<void> DataRestoring::count_directories() {
    const consensus::Membership& membership = left_->membership();
    bool is_epoch_unknown = false;
    for (Survivor& survivor : left_->all()) {
        for (const std::string& line : std::exchange(survivor.directory.damage, {})) {
            note_damage(survivor, line);
        }
        if (!survivor.doubt.empty()) {
            note(fmt::format("{} does not count as sound (it may lack votes): {}", survivor.directory.path.string(),
                             survivor.doubt));
        }
        is_epoch_unknown = is_epoch_unknown || consensus::epoch_of(survivor.voting.entered) > membership.epoch();
    }
    report_.sound = left_->sound_in(membership.configuration());
    report_.needed = left_->needed_in(membership.configuration());
    if (is_epoch_unknown) {
        TRY(
            may_lose("the membership changed again, and no data directory has the epoch-change certificate; pass a "
                     "file from `loyal members export` as --cluster"));
    }
    if (report_.sound < report_.needed) {
        return may_lose(fmt::format(
            "ruling out lost writes needs sound data directories from {} of the {} replicas, but there {} {}",
            report_.needed, membership.replicas.size(), report_.sound == 1 ? "is" : "are", report_.sound));
    }
    return {};
}

// If the survivors hold the last block of their epoch but no epoch-change certificate, other replicas may have
// continued in the next epoch without them.
Result<void> DataRestoring::check_next_epoch() {
    const consensus::Governance& governance = *state_->machine().governance();
    if (governance.epoch() != left_->membership().epoch() || !governance.decision ||
        state_->machine().executed() < governance.last) {
        return {};
    }
    const consensus::Configuration& next = governance.decision->roster;
    if (left_->sound_in(next) >= left_->needed_in(next)) {
        return {};
    }
    return may_lose(fmt::format(
        "epoch {} may have begun, and of its {} replicas {} have a sound data directory here, but {} are needed",
        next.epoch.value, next.members.size(), left_->sound_in(next), left_->needed_in(next)));
}

// ---- The state

Result<void> DataRestoring::check_uncertified(const consensus::Block& block, consensus::Hlc state_time,
                                              std::uint64_t latest_ms) const {
    const consensus::Header& header = block.header;
    consensus::Header parent;
    if (const consensus::BlockPtr found = left_->block({header.height.minus(1), header.parent})) {
        parent = found->header;
    } else if (header.height.value > 1) {  // The first block may be older than a restored initial state.
        parent.hlc = state_time;
    }
    TRY(check_uncertified_header(header, parent, latest_ms));
    const crypto::Ed25519Verifier signatures;
    const consensus::MessageVerifier verifier(left_->membership(), signatures);
    for (const consensus::Envelope& envelope : block.envelopes) {
        if (!verifier.check_authentic(envelope)) {
            return fail(Errc::unauthentic,
                        fmt::format("block {} contains a request that no client signed, so the replicas that voted for "
                                    "it are Byzantine. Use only data directories that you trust",
                                    header.height.value));
        }
    }
    return {};
}

Result<void> DataRestoring::execute(Replay& replay, const Chain& chain) const {
    constexpr std::uint64_t clock_skew_ms = 600'000;
    // The latest timestamp allowed for an uncertified block. A restore sets no limit, and only warns if the local clock
    // is behind. A check of a restore computes the limit once, so that successive blocks cannot push it forward.
    std::uint64_t latest_ms = reproduction_ != nullptr ? 0 : UINT64_MAX;
    return replay.execute([&](Height height) -> Result<consensus::BlockPtr> {
        if (height > chain.last.voted.height) {
            return nullptr;
        }
        step(fmt::format("executing block {} of {}", height.value, chain.last.voted.height.value));
        auto block = left_->block(chain.blocks.at(height.value - chain.blocks.front().height.value));
        if (!block) {
            return fail(Errc::io, fmt::format("block {} can no longer be read", height.value));
        }
        if (height > chain.last.certified.height) {
            const consensus::Hlc state_time = replay.machine().hlc();
            if (latest_ms == 0) {
                latest_ms = state_time.wall_ms() + age_ms_of(state_time) + clock_skew_ms;
            }
            TRY(check_uncertified(*block, state_time, latest_ms));
        }
        return block;
    });
}

// If `holder` is null, starts from the empty state.
Result<void> DataRestoring::from_checkpoint(const Chain& chain, const kvstore::Checkpoints* holder,
                                            const kvstore::StateRoot& checkpoint) {
    step(fmt::format("reading the state after block {}", checkpoint.height.value));
    auto replay = TRY(Replay::open(cluster(), scratch_));
    if (holder != nullptr) {
        TRY(replay->load(*holder, checkpoint));
    }
    // An error from here on would occur with any directory, so it is not reported as corruption of this one.
    TRY(execute(*replay, chain).transform_error([](const Error& error) {
        return Error{is_damage(error) ? Errc::unauthentic : error.code, error.message};
    }));
    state_ = std::move(replay);
    report_.basis = checkpoint.height.value == 0 ? StateBasis::genesis : StateBasis::checkpoint;
    report_.basis_height = checkpoint.height;
    return {};
}

Result<void> DataRestoring::from_checkpoints(const Chain& chain) {
    struct Held {
        kvstore::StateRoot checkpoint;
        Survivor* survivor;
        std::shared_ptr<kvstore::Checkpoints> holder;
    };
    auto roots = chain.roots;
    if (!cluster().genesis_state.is_zero()) {
        roots[Height(0)] = cluster().genesis_state;
    }
    std::vector<Held> held;
    for (Survivor& survivor : left_->all()) {
        if (!survivor.directory.state) {
            continue;
        }
        auto opened =
            kvstore::Checkpoints::open(*survivor.directory.state, {.salt = kvstore::salt_of(cluster().salt_id()),
                                                                   .grid = left_->membership().grid(),
                                                                   .formats = left_->membership().state_formats()});
        if (!opened) {
            note_damage(survivor, opened.error().message);
            continue;
        }
        const std::shared_ptr<kvstore::Checkpoints> holder = std::move(*opened);
        for (auto root = roots.lower_bound(chain.blocks.front().height); root != roots.end(); ++root) {
            const auto claimed = claimed_root(*holder, root->first);
            if (claimed == root->second) {
                held.push_back({{root->first, root->second}, &survivor, holder});
            } else if (claimed) {
                survivor.directory.disowns_state = true;
                note_damage(survivor, fmt::format("its state after block {} does not match the certified checkpoint",
                                                  root->first.value));
            }
        }
    }
    std::ranges::stable_sort(held, std::greater<>(), &Held::checkpoint);
    for (const Held& each : held) {
        const auto done = from_checkpoint(chain, each.holder.get(), each.checkpoint);
        if (done || !is_damage(done.error())) {
            return done;
        }
        note_damage(*each.survivor, done.error().message);
    }
    const bool is_whole = chain.blocks.front().height.value == 0 && chain.blocks.size() > 1;
    return is_whole && cluster().genesis_state.is_zero() ? from_checkpoint(chain, nullptr, {}) : Result<void>();
}

// Returns how much the directory counts towards the f+1 that must agree on an uncertified state. Nothing in a directory
// proves whose it is, so a member that checks a restore must assume that the restorer made up all but its own.
std::size_t DataRestoring::weight_of(const Survivor& survivor) const {
    if (cluster().fault_model == consensus::FaultModel::crash) {
        return 1;
    }
    if (reproduction_ != nullptr) {
        return survivor.directory.path == own_ ? left_->membership().quorum().w : 0;
    }
    return survivor.doubt.empty() ? 1 : 0;
}

// Without a certified state, replays each directory's own state up to the last block and compares the results.
Result<void> DataRestoring::from_own_states(const Chain& chain) {
    struct Outcome {
        std::unique_ptr<Replay> replay;
        Height from;
        std::vector<std::string> directories;
        std::size_t weight = 0;
    };
    std::map<crypto::Digest, Outcome> outcomes;
    for (Survivor& survivor : left_->all()) {
        const auto executed = executed_in(survivor.directory);
        if (!executed ||
            !(chain.has(*executed) || (executed->height.value == 0 && chain.blocks[0].height.value == 0))) {
            continue;
        }
        step("reading the state of " + survivor.directory.path.string());
        std::unique_ptr<Replay> replay;
        const auto root = [&]() -> Result<crypto::Digest> {
            replay = TRY(Replay::open(cluster(), scratch_, survivor.directory.state_file));
            TRY(execute(*replay, chain));
            return replay->root();
        }();
        if (!root && !is_damage(root.error())) {
            return std::unexpected(root.error());
        }
        if (!root) {
            note_damage(survivor, root.error().message);
            continue;
        }
        Outcome& same = outcomes.try_emplace(*root, Outcome{std::move(replay), executed->height, {}}).first->second;
        same.directories.push_back(survivor.directory.path.string());
        same.weight += weight_of(survivor);
    }
    if (outcomes.empty()) {
        return {};
    }
    const auto is_vouched = [&](const auto& each) { return each.second.weight >= left_->membership().quorum().w; };
    const auto vouched = std::ranges::find_if(outcomes, is_vouched);
    if (outcomes.size() > 1 && std::ranges::count_if(outcomes, is_vouched) != 1) {
        return fail(
            Errc::unauthentic,
            fmt::format("{} and {} lead to different states, and no certificate shows which is correct. Use "
                        "only data directories that you trust",
                        outcomes.begin()->second.directories.front(), outcomes.rbegin()->second.directories.front()));
    }
    Outcome& chosen = (vouched != outcomes.end() ? vouched : outcomes.begin())->second;
    for (const auto& [root, other] : outcomes) {
        if (&other != &chosen) {
            note(fmt::format("{}: its state differs from that of the other directories",
                             fmt::join(other.directories, ", ")));
        }
    }
    if (vouched == outcomes.end() && !options_.trust_directories) {
        note(fmt::format("the state after block {} in {} cannot be verified; use --trust-folders to accept it anyway",
                         chosen.from.value, fmt::join(chosen.directories, ", ")));
        return {};
    }
    state_ = std::move(chosen.replay);
    report_.basis = vouched != outcomes.end() ? StateBasis::directories : StateBasis::word;
    report_.basis_height = chosen.from;
    return {};
}

// If logs were lost, a state may be ahead of every surviving block.
Result<void> DataRestoring::from_states_above(const Chain& chain) {
    std::optional<BlockRef> highest;
    for (const Survivor& survivor : left_->all()) {
        highest = std::max(highest, executed_in(survivor.directory));
    }
    if (!highest || highest->height <= chain.last.voted.height) {
        return {};
    }
    return from_own_states({{*highest, *highest}, {*highest}, {}});
}

Result<void> DataRestoring::rebuild() {
    step("reading the blocks");
    Chain chain = TRY(left_->chain());
    if (!chain.last.is_sure) {
        TRY(may_lose("one of the last blocks voted for is corrupt or missing in every data directory"));
    }
    if (!report_.losses.empty()) {
        TRY(from_states_above(chain));
    }
    while (!state_) {
        TRY(from_checkpoints(chain));
        if (!state_) {
            TRY(from_own_states(chain));
        }
        const Height missing = chain.blocks.front().height;
        if (!state_ && missing.value == 0) {
            return fail(Errc::corrupted,
                        "these data directories hold neither a verifiable state nor the blocks to rebuild one; add "
                        "more of them, or restore a backup");
        }
        if (!state_) {
            TRY(may_lose(fmt::format("no data directory has block {}, or a verifiable state at or after that block",
                                     missing.value)));
            chain = TRY(left_->chain(missing.minus(1)));
        }
    }
    report_.certified = chain.last.certified.height;
    return check_next_epoch();
}

// ---- The new cluster

Result<void> DataRestoring::restore(const kvstore::StateRecord& record, const TakeRecord& take) {
    if (record.table == kvstore::StateTable::meta && text_of(record.key) == kvstore::meta_key) {
        report_.meta = TRY(kvstore::decode_meta(record.content));
    }
    auto restored = TRY(restored_record(record, report_.skipped, !options_.new_clients));
    return restored ? take(std::move(*restored)) : Result<void>();
}

Result<Genesis> DataRestoring::genesis(const std::vector<kvstore::ClientRecord>& clients) {
    TRY(state_->convert());
    const TreeStream without_clients = [this](const TreeVisitor& visitor) -> Result<void> {
        report_.keys = 0;
        const TakeRecord take = visitor.record;
        const auto add_record = [&](const kvstore::StateRecord& record) -> Result<void> {
            if (record.table == kvstore::StateTable::keys) {
                const kvstore::KeyEntry entry = TRY(kvstore::decode_key_entry(record.content));
                report_.keys += entry.exists ? 1U : 0U;
            }
            return restore(record, take);
        };
        return state_->tree()({add_record, visitor.version});
    };
    const TreeStream stream = tree_with_clients(without_clients, clients);
    const crypto::Digest root = TRY(tree_root_of(stream));
    return Genesis{cluster().salt_id(), root, stream};
}

Result<void> DataRestoring::found() {
    const kvstore::StateMachine& machine = state_->machine();
    RestoreParameters parameters{RestoreSource::data, age_ms_of(consensus::Hlc()), cluster().cluster_id,
                                 machine.executed_block(), !options_.new_clients};
    if (reproduction_ != nullptr) {
        TRY(reproduction_->check_last_block(parameters.last_block));
        parameters = reproduction_->parameters();
    }
    const auto clients = machine.clients();
    config::InitOptions init = options_.init;
    if (options_.settle) {
        options_.settle(cluster(), init);
    }
    config::Founders founders =
        TRY(reproduction_ != nullptr ? reproduction_->founders() : founders_of(options_.members, init.fault_model));
    std::vector<kvstore::ClientRecord> recorded;
    const consensus::Configuration configuration = machine.governance()->roster.value_or(*left_->membership().founders);
    if (!options_.new_clients) {
        parameters.drops_approvers = options_.drops_approvers && !founders.clients.empty();
        recorded = TRY(keep_clients(*clients, configuration, init.clients, founders, parameters.drops_approvers));
        report_.clients_kept = count_kept(*clients, founders, recorded);
        report_.old_clients = clients->all();
    } else if (!options_.ungoverned) {
        TRY(check_not_governed(configuration, "omit --new-clients"));
    }
    report_.skipped = numbers_to_skip(age_ms_of(machine.hlc(), parameters.time_ms));
    step("computing the new state");
    const Genesis state = TRY(genesis(recorded));
    if (reproduction_ != nullptr) {
        report_.made = TRY(reproduction_->confirm(founders, state));
        return {};
    }
    step("writing the new cluster");
    const bool copies_keys = !options_.new_clients && options_.members.empty();
    if (copies_keys) {
        collect_client_keys(*clients, founders);
    }
    parameters.name_clients(options_.members, init);
    report_.made = TRY(found_cluster(options_.directory, init, founders, &cluster(), state, parameters));
    for (const auto& [name, key] : founders.client_keys) {
        const auto copy = crypto::read_key_file(report_.made.cluster.client_key_path(name));
        if (copy && copy->identity.public_key() == key->identity.public_key()) {
            report_.keys_copied.push_back(name);
        }
    }
    if (copies_keys) {
        copy_protected_keys(*clients);
    }
    return {};
}

// Called only if this machine generates all replica keys, so that the new directory has a single owner. Any other
// cluster directory is shared between parties and must not contain private keys.
void DataRestoring::collect_client_keys(const kvstore::ClientDirectory& clients, config::Founders& founders) const {
    for (const auto& [name, id] : clients.names()) {
        auto key = crypto::read_key_file(cluster().client_key_path(name));
        if (key && key->identity.public_key() == clients.find(id)->key) {
            founders.client_keys.emplace(name, std::make_shared<const crypto::KeyFile>(std::move(*key)));
        }
    }
}

// Copies the key files that have a passphrase or refer to a token, without unlocking them.
void DataRestoring::copy_protected_keys(const kvstore::ClientDirectory& clients) {
    for (const auto& [name, id] : clients.names()) {
        const auto key = crypto::read_stored_key(cluster().client_key_path(name));
        if (!key || key->public_key != clients.find(id)->key || std::holds_alternative<crypto::Identity>(key->secret)) {
            continue;
        }
        if (const Result<void> copied = crypto::write_stored_key(report_.made.cluster.client_key_path(name), *key)) {
            report_.keys_copied.push_back(name);
        } else {
            report_.made.warnings.push_back(copied.error().message);
        }
    }
}

void DataRestoring::report_directories() {
    for (Survivor& survivor : left_->all()) {
        for (const std::string& line :
             survivor.directory.log ? survivor.directory.log->damage() : std::vector<std::string>()) {
            note_damage(survivor, line);
        }
        report_.directories.push_back({survivor.directory.path, survivor.number, survivor.committed,
                                       survivor.voting.lock.block.height, survivor.voting.prep.block.height,
                                       survivor.doubt, survivor.directory.damage});
        if (state_) {
            const BlockRef last = state_->machine().executed_block(), vote = survivor.voting.prep.block;
            DirectoryReport& entry = report_.directories.back();
            entry.voted_for_last = left_->ancestor(vote, last.height) == last;
            entry.is_vote_restored =
                vote.height.value == 0 ||
                (vote.height <= last.height && left_->ancestor(last, vote.height).value_or(vote) == vote);
        }
    }
}

Result<DataRestoreReport> DataRestoring::run() {
    crypto::initialize();
    TRY(look_at_target());
    step("reading the data directories");
    left_ = TRY(Survivors::open(options_.cluster, options_.directories));
    const auto rebuilt = count_directories().and_then([this] { return rebuild(); });
    report_directories();  // Includes the corruption found so far, even if the rebuild failed.
    TRY(rebuilt);
    TRY(found());
    report_.from = cluster();
    return std::move(report_);
}

}  // namespace

Result<DataRestoreReport> restore_from_data(const DataRestoreOptions& options) {
    return DataRestoring(options).run();
}

Result<DataRestoreReport> reproduce_restore(DataRestoreOptions options, const std::filesystem::path& own,
                                            const Reproduction& reproduction) {
    options.init = reproduction.init();
    options.new_clients = !reproduction.parameters().keeps_clients;
    options.drops_approvers = reproduction.parameters().drops_approvers;
    options.ungoverned = true;
    options.may_lose_writes = true;
    return DataRestoring(options, &reproduction, own).run();
}

}  // namespace loyal::backup
