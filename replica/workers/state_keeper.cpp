#include "replica/workers/state_keeper.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <utility>

#include "base/limits.h"
#include "replica/disk/fatal_of.h"

namespace loyal::replica {
namespace {

using std::chrono::milliseconds;

// Bounds of one step.
constexpr std::size_t records_per_step = 512;
constexpr milliseconds transfer_step{20};
constexpr std::size_t transfer_transaction_bytes_min = std::size_t{256} << 10U;
// The pause after a step of a defragmentation or an erasure, in which the executor can write to the store.
constexpr milliseconds reclaim_pause{30};
// Maximum time between two steps.
constexpr milliseconds wake_every{100};

std::uint64_t milliseconds_of(StateKeeper::Clock::time_point at) {
    return static_cast<std::uint64_t>(std::chrono::duration_cast<milliseconds>(at.time_since_epoch()).count());
}

RecoveryOptions recovery_options(const KeeperOptions& keeper) {
    const StateOptions& state = keeper.setup;
    RecoveryOptions options{state, keeper.context, keeper.self, keeper.replicas, keeper.is_linked};
    // The free space is checked between transactions, so one transaction must fit into the margin.
    std::size_t& transaction_bytes = options.tree_limits.transaction_bytes;
    transaction_bytes = std::clamp<std::size_t>(transfer_margin_bytes(keeper.setup.data) / 2,
                                                transfer_transaction_bytes_min, transaction_bytes);
    return options;
}

}  // namespace

StateKeeper::StateKeeper(KeeperOptions options, const kvstore::ConsensusLog& log,
                         std::function<void(KeeperEvent)> notify)
    : options_(std::move(options)),
      log_(log),
      notify_(std::move(notify)),
      directory_(options_.setup),
      recovery_(recovery_options(options_), log, directory_, *this),
      upkeep_(recovery_, *this) {}

StateKeeper::~StateKeeper() = default;

// ---- Requests from the event loop

void StateKeeper::keep(std::uint64_t generation, std::shared_ptr<kvstore::Store> store,
                       std::unique_ptr<kvstore::Checkpoints> checkpoints) {
    store_ = store;
    upkeep_.adopt(generation, std::move(store), std::move(checkpoints));
    note_progress();
    const std::lock_guard lock(mutex_);
    status_.checkpoint = upkeep_.newest_root();
    status_.erased = {};
    status_.erasing.reset();
}

std::optional<std::uint64_t> StateKeeper::used_bytes() const {
    return recovery_.maintained() != nullptr ? std::optional(store_.lock()->used_bytes()) : std::nullopt;
}

void StateKeeper::lost(consensus::StateLoss kind) {
    recovery_.lose(kind);
}

void StateKeeper::stable(consensus::Height height) {
    upkeep_.stable(height);
}

bool StateKeeper::release_disk_space(std::optional<std::uint64_t> worth_evicting) {
    kvstore::Checkpoints* checkpoints = recovery_.maintained();
    if (checkpoints == nullptr) {
        return false;
    }
    const auto given = checkpoints->give_back_room();  // First, so that old snapshots do not count as checkpoints.
    if (const auto evicted = worth_evicting ? checkpoints->evict_for_compaction(*worth_evicting) : Result<void>();
        !evicted) {
        upkeep_.write_failed(evicted.error());
    }
    if (!given && (given.error().code == Errc::io || given.error().code == Errc::disk_full)) {
        upkeep_.write_failed(given.error());
    }
    return given && *given > 0;
}

bool StateKeeper::take_space_shortage() {
    return std::exchange(lacks_space_, false);
}

void StateKeeper::serve(consensus::ReplicaIndex to, const consensus::StateRequest& request) {
    notify_(AnswerPeer{to, part_of(request)});
}

void StateKeeper::serve_client(std::uint64_t link, std::uint64_t nonce,
                               const std::optional<consensus::StateRequest>& request) {
    if (request) {
        if (recovery_.maintained() != nullptr) {
            recovery_.maintained()->note_backup(request->checkpoint);
        }
        notify_(AnswerClient{link, nonce, part_of(*request)});
    } else {
        notify_(AnswerClient{link, nonce, upkeep_.newest_proof()});
    }
}

void StateKeeper::send_snapshot_status(std::uint64_t link, std::uint64_t nonce, consensus::Height from) {
    SnapshotNews news;
    kvstore::Checkpoints* checkpoints = upkeep_.usable();
    const auto snapshot = checkpoints != nullptr ? checkpoints->snapshot() : std::nullopt;
    if (snapshot && snapshot->state.height >= from) {
        checkpoints->note_backup(snapshot->state.height);
        news.looked_at = snapshot->looked_at;
        const auto block = log_.committed_block(snapshot->state.height);
        if (snapshot->whole && block && *block) {
            news.proof = kvstore::SnapshotProof{(**block)->header, snapshot->state.root, {{options_.self, {}}}};
        }
    }
    notify_(AnswerClient{link, nonce, std::move(news)});
}

void StateKeeper::prove(std::uint64_t link, const ProofTask& task) {
    notify_(AnswerClient{link, task.request.nonce, proof_of(task)});
}

// Returns a state proof that has only its root.
Result<kvstore::StateProof> StateKeeper::newest_certified_root() const {
    const auto checkpoint = upkeep_.newest_proof();
    if (!checkpoint) {
        return fail(Errc::unavailable,
                    "this replica has no stable checkpoint yet, or has discarded it for disk space: "
                    "a checkpoint is taken every " +
                        std::to_string(options_.setup.checkpoints.grid.interval()) +
                        " blocks, and becomes stable after the same number of further blocks (see "
                        "`loyal cluster init --checkpoint-interval`)");
    }
    const std::size_t epoch = checkpoint->commit ? consensus::epoch_of(checkpoint->commit->view).value : 0;
    const std::vector<std::size_t>& earlier = options_.earlier_quorums;
    auto certified = kvstore::certified_root(*checkpoint, epoch < earlier.size() ? earlier[epoch] : options_.quorum.q);
    if (!certified && checkpoint->commit) {
        return fail(
            Errc::unavailable,
            "this replica's certificate for the newest checkpoint is too large for a proof; try another replica");
    }
    kvstore::StateProof proof;
    if (certified) {
        proof.certified = std::move(certified);
    } else {
        proof.vouched = kvstore::SignedRoot{checkpoint->root(), options_.self, {}};
    }
    return proof;
}

Result<kvstore::StateProof> StateKeeper::newest_snapshot_root() const {
    const kvstore::Checkpoints* checkpoints = upkeep_.usable();
    const auto snapshot = checkpoints != nullptr ? checkpoints->snapshot_for_proofs() : std::nullopt;
    if (!snapshot) {
        return fail(Errc::unavailable, "this replica has no snapshot of state format 3");
    }
    kvstore::StateProof proof;
    proof.vouched = kvstore::SignedRoot{*snapshot, options_.self, {}};
    return proof;
}

Result<wire::StateProofAnswer> StateKeeper::proof_of(const ProofTask& task) {
    const bool names_checkpoint = task.request.checkpoint != consensus::Height(0);
    auto root = names_checkpoint             ? kvstore::StateProof()
                : task.request.from_snapshot ? newest_snapshot_root()
                                             : newest_certified_root();
    const auto height =
        !root ? std::nullopt : std::optional(names_checkpoint ? task.request.checkpoint : root->root().height);
    TRY(check_proof_request(task.request, options_.setup.checkpoints, height));
    if (!root) {
        return std::unexpected(root.error());
    }
    const kvstore::Checkpoints* checkpoints = recovery_.servable();
    auto answer = checkpoints == nullptr ? fail(Errc::unavailable, "no state")
                  : names_checkpoint     ? answer_with_part(*checkpoints, task, options_.self)
                                         : answer_with_proof(*checkpoints, task, std::move(*root));
    if (answer || answer.error().code == Errc::invalid_argument) {
        return answer;
    }
    upkeep_.read_failed(answer.error());
    return fail(Errc::unavailable, "this replica cannot read its checkpoint at the moment; try another replica");
}

consensus::StateChunk StateKeeper::part_of(const consensus::StateRequest& request) {
    consensus::StateChunk part = upkeep_.serve(request);
    const std::lock_guard lock(mutex_);
    status_.parts_served += recovery_.servable() != nullptr ? 1 : 0;
    return part;
}

void StateKeeper::chunk(consensus::ReplicaIndex from, const consensus::StateChunk& chunk) {
    recovery_.receive(from, chunk, milliseconds_of(Clock::now()));
}

void StateKeeper::chunk_arriving(consensus::ReplicaIndex from) {
    if (from.value < arriving_.size()) {
        arriving_[from.value].store(true, std::memory_order_relaxed);
    }
}

void StateKeeper::root_ready(const kvstore::StateRoot& root) {
    {
        const std::lock_guard lock(mutex_);
        status_.checkpoint = root.height;
    }
    notify_(CheckpointTaken{root});
}

void StateKeeper::exit_with(const Error& error) {
    fatal(fatal_code_of(error.code), error.message);
}

void StateKeeper::upkeep_failed(const Error& error) {
    lacks_space_ = lacks_space_ || error.code == Errc::disk_full;
}

void StateKeeper::damage_found(const std::string& why) {
    spdlog::error("event=state_damaged why=\"{}\"", why);
    {
        const std::lock_guard lock(mutex_);
        ++status_.damaged;
    }
    notify_(StateDamaged{why});
}

// ---- Transfer

void StateKeeper::fetch(const consensus::FetchState& target) {
    recovery_.fetch(target, milliseconds_of(Clock::now()));
    note_progress();
}

StateKeeper::Clock::time_point StateKeeper::recover(Clock::time_point now) {
    for (consensus::ReplicaIndex peer; peer.value < arriving_.size(); peer = peer.next()) {
        if (arriving_[peer.value].exchange(false, std::memory_order_relaxed)) {
            recovery_.arriving(peer, milliseconds_of(now));
        }
    }
    const auto delay = recovery_.step(milliseconds_of(now), [now] { return Clock::now() < now + transfer_step; });
    if (!delay) {
        fatal(fatal_code_of(delay.error().code), delay.error().message);
    }
    note_progress();
    return now + (*delay ? std::min(milliseconds(**delay), wake_every) : wake_every);
}

void StateKeeper::request_part(consensus::ReplicaIndex peer, consensus::StateRequest request) {
    notify_(RequestToPeer{peer, std::move(request)});
}

void StateKeeper::peer_dropped(const kvstore::DroppedPeer& dropped) {
    spdlog::warn("event=transfer_peer_dropped peer={} why=\"{}\"", options_.numbers.at(dropped.peer.value),
                 dropped.why);
}

void StateKeeper::retrying(const Error& error) {
    spdlog::warn("event=transfer_waits why=\"{}\"", error.message);
}

void StateKeeper::rebuilt(StateRebuilt state) {
    notify_(std::move(state));
}

void StateKeeper::progress(const std::string& line, bool is_warning) {
    spdlog::log(is_warning ? spdlog::level::warn : spdlog::level::info, "{}", line);
}

void StateKeeper::note_progress() {
    const std::lock_guard lock(mutex_);
    static_cast<TransferStatus&>(status_) = recovery_.status();
}

// ---- Steps

StateKeeper::Clock::time_point StateKeeper::step() {
    const auto now = Clock::now();
    if (recovery_.lost()) {
        works_ = false;
        return recover(now);
    }
    const auto again = take_and_scrub(now);
    works_ = again == now;
    return again;
}

StateKeeper::Clock::time_point StateKeeper::take_and_scrub(Clock::time_point now) {
    const StateUpkeep::Work work = upkeep_.take_checkpoints(records_per_step);
    if (work == StateUpkeep::Work::failed) {
        return now + wake_every;
    }
    {
        const std::lock_guard lock(mutex_);
        status_.is_checkpoint_evicted = upkeep_.is_checkpoint_evicted();
    }
    if (work == StateUpkeep::Work::more) {
        return now;
    }
    scrub_pace_.look(&Clock::now, [this] { return scrub(); });
    if (now >= next_reclaim_ && upkeep_.usable() != nullptr) {
        next_reclaim_ = reclaim(now);
    }
    return std::clamp(next_reclaim_, now + milliseconds(1), now + wake_every);
}

// Returns the time of the next step.
StateKeeper::Clock::time_point StateKeeper::reclaim(Clock::time_point now) {
    const kvstore::Reclaimer& reclaimer = upkeep_.reclaimer();
    const auto round = reclaimer.erasing();
    const bool has_more = upkeep_.reclaim(log_.erased(), now);
    if (round && reclaimer.erased().height >= round->height) {
        spdlog::info("event=erased revision={} height={}", round->revision.value, round->height.value);
    }
    const std::lock_guard lock(mutex_);
    status_.erased = reclaimer.erased();
    status_.erasing = reclaimer.erasing();
    return Clock::now() + (has_more ? reclaim_pause : wake_every);
}

ScrubPace::Step StateKeeper::scrub() {
    // One record at a time, because a record can be over 1 MiB.
    const auto scrubbed = upkeep_.scrub(1);
    if (!scrubbed) {
        return ScrubPace::Step::failed;
    }
    {
        const std::lock_guard lock(mutex_);
        status_.records_scrubbed += scrubbed->records;
        status_.scrubs += scrubbed->wrapped ? 1 : 0;
    }
    if (scrubbed->damage) {
        return ScrubPace::Step::failed;
    }
    return scrubbed->wrapped ? ScrubPace::Step::round_over : ScrubPace::Step::more;
}

KeeperStatus StateKeeper::status() const {
    const std::lock_guard lock(mutex_);
    return status_;
}

}  // namespace loyal::replica
