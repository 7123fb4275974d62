#include "client/backup/take.h"

#include <fcntl.h>
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <condition_variable>
#include <cstdio>
#include <mutex>
#include <optional>
#include <set>
#include <thread>
#include <utility>

#include "base/files.h"
#include "base/limits.h"
#include "base/rename.h"
#include "client/backup/backup_file.h"
#include "client/backup/check_snapshot.h"
#include "client/backup/download.h"
#include "client/backup/file_io.h"
#include "consensus/verifier.h"
#include "crypto/canonical.h"
#include "crypto/identity.h"

namespace loyal::backup {
namespace {

using consensus::CheckpointProof;
using consensus::ReplicaId;
using consensus::StateChunk;
using consensus::StateFormat;
using consensus::StateRequest;

constexpr std::uint64_t checkpoint_wait_ms = 3'000;
constexpr std::uint64_t checkpoint_again_ms = 500;
// How long a poll for a snapshot waits for the remaining replicas after a quorum has responded.
constexpr std::uint64_t straggler_wait_ms = 250;
// Limits outstanding responses to half of what a replica buffers for a slow client.
constexpr std::size_t answers_bytes_max = limits::client_outbound_bytes_max / 2;
constexpr std::uint32_t handovers_a_section = section_bytes_max / (limits::handover_bytes_max + 4);
constexpr auto pause = std::chrono::milliseconds(20);

// Passes responses from the callbacks to the waiting thread. It outlives the backup, so late ones are harmless.
class Mailbox {
 public:
    struct Part {
        ReplicaId from;
        StateRequest request;
        Result<StateChunk> chunk;
    };
    void put(Part part) {
        const std::lock_guard lock(mutex_);
        parts_.push_back(std::move(part));
        changed_.notify_one();
    }
    void put(ReplicaId from, Result<wire::CheckpointAnswer> answer) {
        const std::lock_guard lock(mutex_);
        answers_.emplace_back(from, std::move(answer));
        changed_.notify_one();
    }
    std::vector<Part> parts_within(std::chrono::milliseconds time) {
        std::unique_lock lock(mutex_);
        changed_.wait_for(lock, time, [this] { return !parts_.empty(); });
        return std::exchange(parts_, {});
    }
    using Answer = std::pair<ReplicaId, Result<wire::CheckpointAnswer>>;
    std::vector<Answer> answers_within(std::chrono::milliseconds time) {
        std::unique_lock lock(mutex_);
        changed_.wait_for(lock, time, [this] { return !answers_.empty(); });
        return std::exchange(answers_, {});
    }

 private:
    std::mutex mutex_;
    std::condition_variable changed_;
    std::vector<Part> parts_;
    std::vector<Answer> answers_;
};

std::uint64_t monotonic_ms() {
    const auto now = std::chrono::steady_clock::now().time_since_epoch();
    return static_cast<std::uint64_t>(std::chrono::duration_cast<std::chrono::milliseconds>(now).count());
}

// Tracks whether the replicas are making progress. One fast or Byzantine replica proves nothing about the others, so
// progress counts only when as many replicas have advanced as must agree on the root.
class Progress {
 public:
    Progress(std::size_t replicas, std::size_t needed) : last_(replicas), needed_(needed) {}

    // `height` is the replica's executed height, capped at the height of the snapshot.
    void note(ReplicaId replica, consensus::Height height, std::uint32_t looked_at) {
        const Place place{height, looked_at};
        if (place > std::exchange(last_.at(replica.value), place)) {
            moved_.insert(replica);
        }
        if (moved_.size() >= needed_) {
            moved_.clear();
            since_ms_ = monotonic_ms();
        }
    }
    [[nodiscard]] std::uint64_t none_for_ms() const { return monotonic_ms() - since_ms_; }

 private:
    using Place = std::pair<consensus::Height, std::uint32_t>;
    std::vector<Place> last_;
    std::size_t needed_;
    std::set<ReplicaId> moved_;
    std::uint64_t since_ms_ = monotonic_ms();
};

class Taking {
 public:
    Taking(const TakeOptions& options, Source& source)
        : options_(options),
          source_(source),
          membership_(options.cluster.membership()),
          salt_(kvstore::salt_of(options.cluster.salt_id())) {}

    [[nodiscard]] Result<TakeReport> run();

 private:
    [[nodiscard]] std::size_t replicas() const { return membership_.replicas.size(); }
    // This class uses replica indexes. The Source and messages to the user use permanent IDs.
    [[nodiscard]] ReplicaId number_of(ReplicaId place) const { return ReplicaId(membership_.number_of(place)); }
    [[nodiscard]] consensus::MessageVerifier verifier() const { return {membership_, signatures_}; }
    // Returns true if the membership has changed. Responses that are still in flight are then ignored (G12).
    bool follow_members();
    void note(const std::string& text);
    // A verified state root, and the file section that proves it.
    struct Proved {
        consensus::StateRoot root;
        consensus::Hlc time;
        SectionKind kind = SectionKind::proof;
        Bytes content;
        consensus::Epoch epoch;
    };
    [[nodiscard]] Result<Proved> prove_state();
    // Sends a request to every replica and passes each response to `take`, until `take` returns true, all replicas have
    // responded, or a short timeout expires. Once a quorum has responded, it waits at most `rest_ms` for the others.
    // Returns false if the membership changed meanwhile.
    template <class Ask, class Take>
    [[nodiscard]] bool ask_all(const Ask& ask, const Take& take, std::uint64_t rest_ms = checkpoint_wait_ms);
    [[nodiscard]] Result<Proved> newest_checkpoint();
    [[nodiscard]] Result<Proved> await_checkpoint();
    // Fails if too few replicas make progress for `patience_ms`.
    [[nodiscard]] Result<Proved> snapshot_from(consensus::Height height, std::uint64_t patience_ms);
    [[nodiscard]] Result<Proved> newer_state();
    [[nodiscard]] bool is_word_of(ReplicaId from, const kvstore::SnapshotProof& proof);
    [[nodiscard]] Error why_no_checkpoint() const;
    [[nodiscard]] Result<void> fetch_all();
    [[nodiscard]] StateFormat format_of(const Proved& proof) const {
        return membership_.state_formats().at(proof.root.height);
    }
    [[nodiscard]] Result<void> prepare_download();
    // Returns false if the membership or the state format changed before the fetch was complete.
    [[nodiscard]] Result<bool> fetch_from_members();
    void send(kvstore::StateFetcher& fetch);
    void take_parts(kvstore::StateFetcher& fetch);
    [[nodiscard]] bool follow(kvstore::StateFetcher& fetch);
    void show(const kvstore::StateFetcher& fetch);
    [[nodiscard]] Result<void> write_file(const std::filesystem::path& partial);
    [[nodiscard]] Result<void> publish(const std::filesystem::path& partial) const;

    const TakeOptions& options_;
    Source& source_;
    consensus::Membership membership_;
    const crypto::Ed25519Verifier signatures_;
    const kvstore::Salt salt_;
    std::shared_ptr<Mailbox> mailbox_ = std::make_shared<Mailbox>();
    std::unique_ptr<Download> download_;  // It holds a state of the format `report_.format`.
    Proved proof_;
    std::optional<Proved> replaced_;   // The proof of the fetcher's target, if `proof_` has only been offered to it.
    consensus::Height executed_max_;   // The highest executed height that any replica reported.
    std::optional<Error> last_error_;  // The most recent error of a request to a replica.
    std::size_t denials_ = 0;          // Number of replicas that denied the request of the latest poll.
    std::set<ReplicaId> liars_;        // Replicas already reported for an invalid signature.
    std::uint64_t next_look_ms_ = 0;
    bool is_discarded_ = false;  // True if a replica has responded that it does not have the state of `proof_`.
    TakeReport report_;
};

void Taking::note(const std::string& text) {
    report_.notes.push_back(text);
    if (options_.on_note) {
        options_.on_note(text);
    }
}

bool Taking::follow_members() {
    auto later = source_.later_than(membership_.epoch());
    if (later) {
        membership_ = std::move(*later);
        mailbox_ = std::make_shared<Mailbox>();
        liars_.clear();
    }
    return later.has_value();
}

template <class Ask, class Take>
bool Taking::ask_all(const Ask& ask, const Take& take, std::uint64_t rest_ms) {
    const auto poll = std::make_shared<Mailbox>();  // A late response to an earlier poll must not count in this one.
    denials_ = 0;
    for (std::uint16_t id = 0; id < replicas(); ++id) {
        ask(number_of(ReplicaId(id)),
            [poll, id](const Result<wire::CheckpointAnswer>& answer) { poll->put(ReplicaId(id), answer); });
    }
    std::set<ReplicaId> answered;
    std::size_t succeeded = 0;
    std::uint64_t until_ms = monotonic_ms() + checkpoint_wait_ms;
    while (answered.size() < replicas() && (monotonic_ms() < until_ms)) {
        auto answers = poll->answers_within(pause);
        if (follow_members()) {
            return false;
        }
        for (auto& [from, answer] : answers) {
            if (!answered.insert(from).second) {
                continue;
            }
            if (!answer) {
                last_error_ = answer.error();
                denials_ += answer.error().code == Errc::permission ? 1U : 0U;
                continue;
            }
            if (++succeeded == membership_.quorum().q) {
                until_ms = std::min(until_ms, monotonic_ms() + rest_ms);
            }
            executed_max_ = std::max(executed_max_, answer->executed);
            if (take(from, *answer)) {
                return true;
            }
        }
    }
    return true;
}

// Returns the highest checkpoint whose certificate verifies.
Result<Taking::Proved> Taking::newest_checkpoint() {
    std::optional<CheckpointProof> best;
    const auto take = [&](ReplicaId from, const wire::CheckpointAnswer& answer) {
        if (!answer.proof) {
            return false;
        }
        if (auto checked = verifier().check_checkpoint(*answer.proof); !checked) {
            if (liars_.insert(from).second) {
                note(fmt::format(
                    "replica {} sent a certificate that does not verify ({}); continuing without that replica",
                    number_of(from).value, checked.error().message));
            }
        } else if (!best || best->root().height < answer.proof->root().height) {
            best = answer.proof;
        }
        return false;
    };
    if (!ask_all([this](ReplicaId id, Source::OnCheckpoint done) { source_.checkpoint(id, std::move(done)); }, take)) {
        return newest_checkpoint();
    }
    if (!best) {
        return tl::unexpected(why_no_checkpoint());
    }
    return Proved{best->root(), best->block.hlc, SectionKind::proof, consensus::encode_checkpoint_proof(*best),
                  membership_.epoch()};
}

// A replica can drop the older of its checkpoints shortly before its log has the certificate of the next one, and all
// replicas do so at about the same time. This polls again for a while if a checkpoint should already be stable.
Result<Taking::Proved> Taking::await_checkpoint() {
    const std::uint64_t until_ms = monotonic_ms() + checkpoint_wait_ms;
    const auto is_due = [this] {
        const std::uint64_t interval = membership_.checkpoint_interval;
        return denials_ == 0 && interval != 0 && executed_max_.value >= 2 * interval;
    };
    auto found = newest_checkpoint();
    while (!found && is_due() && monotonic_ms() < until_ms) {
        std::this_thread::sleep_for(pause);
        found = newest_checkpoint();
    }
    return found;
}

bool Taking::is_word_of(ReplicaId from, const kvstore::SnapshotProof& proof) {
    const bool right =
        proof.words.size() == 1 && proof.words.front().replica == from && check_snapshot(verifier(), proof, 1);
    const auto is_of_last_epoch = [&] {
        const consensus::Membership before = membership_.in(membership_.epoch().minus(1));
        return before.epoch() != membership_.epoch() && check_snapshot({before, signatures_}, proof, 1);
    };
    if (!right && !is_of_last_epoch() && liars_.insert(from).second) {
        note(fmt::format("replica {} sent a signature that does not verify; continuing without that replica",
                         number_of(from).value));
    }
    return right;
}

// Waits until f+1 replicas sign the same root. They compute it in the background, from the changes since their last
// checkpoint.
Result<Taking::Proved> Taking::snapshot_from(consensus::Height height, std::uint64_t patience_ms) {
    Progress progress(replicas(), membership_.quorum().w);
    while (progress.none_for_ms() <= patience_ms) {
        std::vector<kvstore::SnapshotProof> said;  // Each distinct root, with its signatures.
        std::optional<kvstore::SnapshotProof> agreed;
        const auto take = [&](ReplicaId from, const wire::CheckpointAnswer& answer) {
            progress.note(from, std::min(answer.executed, height), answer.looked_at);
            if (!answer.snapshot || answer.snapshot->block.height < height || !is_word_of(from, *answer.snapshot)) {
                return false;
            }
            const kvstore::SnapshotProof& one = *answer.snapshot;
            auto same = std::find_if(said.begin(), said.end(), [&](const kvstore::SnapshotProof& each) {
                return each.root == one.root && each.block == one.block;
            });
            if (same == said.end()) {
                same = said.insert(same, kvstore::SnapshotProof{one.block, one.root, {}});
            }
            const auto place = std::find_if(same->words.begin(), same->words.end(),
                                            [&](const auto& word) { return !(word.replica < from); });
            if (place == same->words.end() || place->replica != from) {
                same->words.insert(place, one.words.front());
            }
            if (same->words.size() >= membership_.quorum().w) {
                agreed = *same;
            }
            return agreed.has_value();
        };
        const auto ask = [&](ReplicaId id, Source::OnCheckpoint done) {
            source_.snapshot(id, height, std::move(done));
        };
        if (!ask_all(ask, take, straggler_wait_ms)) {
            // The replicas that retained that snapshot may have been removed.
            return prove_state();
        }
        if (agreed) {
            return Proved{agreed->state(), agreed->block.hlc, SectionKind::snapshot,
                          kvstore::encode_snapshot_proof(*agreed), membership_.epoch()};
        }
        if (denials_ >= membership_.quorum().w) {
            return tl::unexpected(*last_error_);
        }
        std::this_thread::sleep_for(pause);
    }
    return fail(
        Errc::unavailable,
        fmt::format("fewer than {} replicas agreed on the state after block {} within {} s{}", membership_.quorum().w,
                    height.value, patience_ms / 1000, last_error_ ? "; last error: " + last_error_->message : ""));
}

Result<Taking::Proved> Taking::prove_state() {
    if (options_.checkpoint) {
        return await_checkpoint();
    }
    if (membership_.checkpoint_interval == 0) {
        return tl::unexpected(why_no_checkpoint());
    }
    const auto height = TRY(source_.keep_state());
    follow_members();
    report_.is_current = height != consensus::Height(0);
    return report_.is_current ? snapshot_from(height, options_.patience_ms) : await_checkpoint();
}

// Prefers a snapshot that another backup requested. If two backups each kept requesting a new snapshot, they would
// evict each other's forever.
Result<Taking::Proved> Taking::newer_state() {
    if (!report_.is_current) {
        return newest_checkpoint();
    }
    auto other = snapshot_from(proof_.root.height.next(), checkpoint_again_ms);
    return other ? std::move(other) : prove_state();
}

Error Taking::why_no_checkpoint() const {
    const std::uint64_t interval = membership_.checkpoint_interval;
    if (denials_ > 0) {
        return *last_error_;
    }
    if (interval == 0) {
        return {Errc::not_found,
                "this cluster takes no checkpoints (checkpoint_interval = 0), so it has no verifiable state to back "
                "up; set checkpoint_interval to the same value in every machine's cluster.toml"};
    }
    if (last_error_ && executed_max_.value == 0) {
        return {Errc::unavailable, "cannot request a checkpoint from any replica: " + last_error_->message};
    }
    const std::uint64_t wanted = 2 * interval;
    const std::uint64_t missing = executed_max_.value < wanted ? wanted - executed_max_.value : 1;
    return {Errc::not_found,
            fmt::format("no checkpoint is stable yet: the first one becomes stable when block {} is committed, which "
                        "takes {} more blocks (any write creates one; checkpoint_interval in cluster.toml sets the "
                        "interval). Until then, `loyal export` copies keys and values, without a proof",
                        wanted, missing)};
}

void Taking::send(kvstore::StateFetcher& fetch) {
    for (auto& [to, request] : fetch.take_requests()) {
        source_.part(number_of(to), request,
                     [mailbox = mailbox_, to = to, request = request](const Result<StateChunk>& chunk) {
                         mailbox->put(Mailbox::Part{to, request, chunk});
                     });
    }
}

void Taking::take_parts(kvstore::StateFetcher& fetch) {
    for (Mailbox::Part& part : mailbox_->parts_within(pause)) {
        fetch.tick(monotonic_ms());
        if (part.chunk) {
            is_discarded_ = is_discarded_ || (!part.chunk->available && part.chunk->checkpoint == proof_.root.height);
            fetch.on_chunk(part.from, *part.chunk);
            continue;
        }
        last_error_ = part.chunk.error();
        // Treat the error as "not available", so that the replica is retried later.
        fetch.on_chunk(part.from,
                       StateChunk{part.request.checkpoint, part.request.part, part.request.index, false, nullptr});
    }
}

// Switches to a newer state after the replicas have discarded the current one. Returns false if there is none yet.
bool Taking::follow(kvstore::StateFetcher& fetch) {
    if (monotonic_ms() < next_look_ms_) {
        return false;
    }
    next_look_ms_ = monotonic_ms() + checkpoint_again_ms;
    auto newer = newer_state();
    if (!newer || newer->root.height <= proof_.root.height) {
        return false;
    }
    if (format_of(*newer) == report_.format) {
        note(fmt::format("the cluster advanced from checkpoint {} to {}; fetching the differences",
                         proof_.root.height.value, newer->root.height.value));
        fetch.want(newer->root);
    }
    if (fetch.target() == proof_.root) {
        replaced_ = proof_;
    }
    proof_ = std::move(*newer);
    is_discarded_ = false;
    return true;
}

void Taking::show(const kvstore::StateFetcher& fetch) {
    if (!options_.on_progress) {
        return;
    }
    const kvstore::FetchProgress progress = fetch.progress();
    options_.on_progress({proof_.root.height,
                          static_cast<double>(progress.buckets_done) / static_cast<double>(progress.buckets_total),
                          false, progress.records_fetched, progress.bytes});
}

Result<void> Taking::prepare_download() {
    if (download_ && report_.format == format_of(proof_)) {
        return {};
    }
    if (download_) {
        note("the cluster converted its state to format 3; starting again");
        download_.reset();
    }
    report_.format = format_of(proof_);
    download_ =
        TRY(report_.format == StateFormat::tree ? tree_download(options_.path) : linked_download(options_.path, salt_));
    return {};
}

// Restarts the fetch after each membership change, keeping what has been downloaded.
Result<void> Taking::fetch_all() {
    for (bool done = false; !done;) {
        TRY(prepare_download());
        done = TRY(fetch_from_members());
    }
    return {};
}

Result<bool> Taking::fetch_from_members() {
    const consensus::Epoch epoch = membership_.epoch();
    kvstore::FetchOptions fetch_options;
    fetch_options.self = ReplicaId(static_cast<std::uint16_t>(replicas()));  // An index that no replica has.
    fetch_options.replicas = replicas();
    fetch_options.salt = salt_;
    fetch_options.peers.bytes_max = answers_bytes_max;
    fetch_options.peers.reports_arrivals = false;
    const auto fetcher = TRY(download_->fetch(fetch_options, proof_.root));
    kvstore::StateFetcher& fetch = *fetcher;
    std::uint64_t last_progress_ms = monotonic_ms();
    while (!fetch.done() && !fetch.failed()) {
        const std::uint64_t work_began_ms = monotonic_ms();
        fetch.tick(work_began_ms);
        while (fetch.work()) {
            send(fetch);
        }
        last_progress_ms += monotonic_ms() - work_began_ms;  // Local work on a large state can outlast the patience.
        if (fetch.done()) {
            break;
        }
        send(fetch);
        const std::uint64_t bytes_before = fetch.progress().bytes;
        take_parts(fetch);
        if (fetch.progress().bytes != bytes_before) {
            last_progress_ms = monotonic_ms();
        }
        for (const kvstore::DroppedPeer& dropped : fetch.take_dropped()) {
            note(fmt::format("replica {} is faulty: {}; continuing without that replica", number_of(dropped.peer).value,
                             dropped.why));
        }
        if ((fetch.stale() || (is_discarded_ && fetch.needs_newer())) && follow(fetch)) {
            last_progress_ms = monotonic_ms();
        }
        show(fetch);
        if (follow_members() || membership_.epoch() != epoch || format_of(proof_) != report_.format) {
            report_.fetched_bytes += fetch.progress().bytes;
            return false;
        }
        if (monotonic_ms() - last_progress_ms > options_.patience_ms) {
            return fail(Errc::unavailable, fmt::format("received no data of checkpoint {} for {} s{}",
                                                       proof_.root.height.value, options_.patience_ms / 1000,
                                                       last_error_ ? "; last error: " + last_error_->message : ""));
        }
    }
    if (fetch.failed()) {
        return tl::unexpected(*fetch.failed());
    }
    if (fetch.target() != proof_.root) {  // The older state was complete before the fetcher switched.
        proof_ = std::move(*replaced_);
    }
    show(fetch);
    report_.fetched_bytes += fetch.progress().bytes;
    return true;
}

Result<void> Taking::write_file(const std::filesystem::path& partial) {
    auto made = TRY(BackupWriter::create(partial));
    BackupWriter& writer = *made;
    if (auto added = writer.add(SectionKind::cluster, view_of(options_.cluster_text)); !added) {
        return added;
    }
    const consensus::Membership signers = membership_.in(proof_.epoch);
    for (consensus::Epoch from; from < signers.epoch(); from = from.plus(handovers_a_section)) {
        TRY(writer.add(SectionKind::handovers, signers.handovers_from(from, handovers_a_section)));
    }
    if (auto added = writer.add(proof_.kind, proof_.content); !added) {
        return added;
    }
    report_.records = TRY(download_->write(writer, proof_.root.root));
    crypto::CanonicalWriter end;
    end.number(report_.records);
    if (auto added = writer.add(SectionKind::end, end.view()); !added) {
        return added;
    }
    auto finished = writer.finish();
    report_.file_bytes = writer.bytes();
    return finished;
}

Result<void> Taking::publish(const std::filesystem::path& partial) const {
    int error = 0;
    if (!options_.force) {
        error = rename_to_new(partial, options_.path);
    } else if (::rename(partial.c_str(), options_.path.c_str()) != 0) {
        error = errno;
    }
    if (error != 0) {
        return fail_errno("cannot create", options_.path, error);
    }
    const std::filesystem::path folder = options_.path.parent_path();
    return sync_folder(folder.empty() ? "." : folder);
}

// Deletes what an interrupted backup left under this name. Any other file is an error.
Result<void> remove_interrupted_backup(const std::filesystem::path& partial) {
    const FileHandle file(::open(partial.c_str(), O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK));
    if (!file.valid() && errno == ENOENT) {
        return {};
    }
    std::array<std::uint8_t, file_magic.size()> head{};
    const auto size = read_some(file.get(), head, partial);
    if (!size || !file_magic.starts_with(text_of(ByteView(head).first(*size)))) {
        return fail(
            Errc::conflict,
            partial.string() + " exists and is not an interrupted backup; move it, or choose another file name");
    }
    return ::unlink(partial.c_str()) == 0 ? Result<void>() : fail_errno("cannot remove", partial, errno);
}

Result<TakeReport> Taking::run() {
    std::error_code ignored;
    if (!options_.force && std::filesystem::exists(std::filesystem::symlink_status(options_.path, ignored))) {
        return fail(Errc::conflict,
                    options_.path.string() + " exists; choose another file name, or overwrite it with --force");
    }
    proof_ = TRY(prove_state());
    const std::filesystem::path partial = options_.path.string() + ".partial";
    TRY(remove_interrupted_backup(partial));
    auto done = fetch_all().and_then([&] { return write_file(partial); }).and_then([&] { return publish(partial); });
    if (!done) {
        std::filesystem::remove(partial, ignored);
        return tl::unexpected(done.error());
    }
    report_.root = proof_.root;
    report_.time = proof_.time;
    report_.epoch = proof_.epoch;
    return std::move(report_);
}

}  // namespace

Result<TakeReport> take_backup(const TakeOptions& options, Source& source) {
    return Taking(options, source).run();
}

}  // namespace loyal::backup
