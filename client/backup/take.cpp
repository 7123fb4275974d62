#include "client/backup/take.h"

#include <fmt/format.h>

#include <optional>
#include <utility>

#include "base/files/output_file.h"
#include "base/limits.h"
#include "client/backup/backup_file.h"
#include "client/backup/download.h"
#include "client/backup/file_io.h"
#include "client/backup/mailbox.h"
#include "client/backup/root_finder.h"
#include "crypto/canonical.h"

namespace loyal::backup {
namespace {

using consensus::ReplicaIndex;
using consensus::StateChunk;
using consensus::StateFormat;
using consensus::StateRequest;

// Limits outstanding responses to half of what a replica buffers for a slow client.
constexpr std::size_t answers_bytes_max = limits::client_outbound_bytes_max / 2;
constexpr std::uint32_t certificates_per_section = section_bytes_max / (limits::epoch_certificate_bytes_max + 4);

struct PartResponse {
    ReplicaIndex from;
    StateRequest request;
    Result<StateChunk> chunk;
};

class Taking {
 public:
    Taking(const TakeOptions& options, Source& source)
        : options_(options),
          source_(source),
          roots_(options, source, [this](const std::string& text) { note(text); }),
          salt_(kvstore::salt_of(options.cluster.salt_id())) {}

    [[nodiscard]] Result<TakeReport> run();

 private:
    void note(const std::string& text);
    [[nodiscard]] Result<void> fetch_all();
    [[nodiscard]] StateFormat format_of(const ProvenRoot& proof) const {
        return roots_.membership().state_formats().at(proof.root.height);
    }
    [[nodiscard]] Result<void> prepare_download();
    // Returns false if the membership or the state format changed before the fetch was complete.
    [[nodiscard]] Result<bool> fetch_from_members();
    void send(kvstore::StateFetcher& fetch);
    void take_parts(kvstore::StateFetcher& fetch);
    [[nodiscard]] bool follow(kvstore::StateFetcher& fetch);
    void show(const kvstore::StateFetcher& fetch);
    [[nodiscard]] Result<void> take_to_file();
    [[nodiscard]] Result<void> write_backup(int descriptor, const std::filesystem::path& name);

    const TakeOptions& options_;
    Source& source_;
    RootFinder roots_;
    const kvstore::Salt salt_;
    std::shared_ptr<Mailbox<PartResponse>> mailbox_;  // Each fetch has its own.
    std::unique_ptr<Download> download_;              // It holds a state of the format `report_.format`.
    std::optional<Encryption> encryption_;
    ProvenRoot proof_;
    // The proof of the state that the fetcher still targets, if the fetcher has not yet switched to `proof_`.
    std::optional<ProvenRoot> replaced_;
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

void Taking::send(kvstore::StateFetcher& fetch) {
    for (auto& [to, request] : fetch.take_requests()) {
        source_.part(roots_.id_of(to), request,
                     [mailbox = mailbox_, to = to, request = request](const Result<StateChunk>& chunk) {
                         mailbox->put({to, request, chunk});
                     });
    }
}

void Taking::take_parts(kvstore::StateFetcher& fetch) {
    for (PartResponse& part : mailbox_->take_within(poll_pause)) {
        fetch.tick(monotonic_ms());
        if (part.chunk) {
            is_discarded_ = is_discarded_ || (!part.chunk->available && part.chunk->checkpoint == proof_.root.height);
            fetch.on_chunk(part.from, *part.chunk);
            send(fetch);  // The replicas then work while the other responses are hashed.
            continue;
        }
        roots_.request_failed(part.chunk.error());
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
    next_look_ms_ = monotonic_ms() + RootFinder::newer_root_wait_ms;
    auto newer = roots_.find_newer(proof_.root.height);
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
                          progress.records_fetched, progress.bytes});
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
    const bool encrypted = encryption_.has_value();
    download_ = TRY(report_.format == StateFormat::tree ? tree_download(options_.path, encrypted)
                                                        : linked_download(options_.path, salt_, encrypted));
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
    const consensus::Epoch epoch = roots_.membership().epoch();
    mailbox_ = std::make_shared<Mailbox<PartResponse>>();
    kvstore::FetchOptions fetch_options;
    fetch_options.self = ReplicaIndex(static_cast<std::uint16_t>(roots_.replicas()));  // An index that no replica has.
    fetch_options.replicas = roots_.replicas();
    fetch_options.salt = salt_;
    fetch_options.peers.bytes_max = answers_bytes_max;
    fetch_options.peers.reports_arrivals = false;
    const auto fetcher = TRY(download_->fetch(fetch_options, proof_.root));
    kvstore::StateFetcher& fetch = *fetcher;
    std::uint64_t last_progress_ms = monotonic_ms();
    while (!fetch.done() && !fetch.failed()) {
        const std::uint64_t work_began_ms = monotonic_ms();
        fetch.tick(work_began_ms);
        while (!options_.stop.stop_requested() && fetch.work()) {
            send(fetch);
        }
        TRY(check_not_canceled(options_.stop));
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
            note(fmt::format("replica {} is faulty: {}; continuing without that replica",
                             roots_.id_of(dropped.peer).value, dropped.why));
        }
        if ((fetch.stale() || (is_discarded_ && fetch.needs_newer())) && follow(fetch)) {
            last_progress_ms = monotonic_ms();
        }
        show(fetch);
        if (roots_.follow_members() || roots_.membership().epoch() != epoch || format_of(proof_) != report_.format) {
            report_.fetched_bytes += fetch.progress().bytes;
            return false;
        }
        if (monotonic_ms() - last_progress_ms > options_.patience_ms) {
            return fail(Errc::unavailable,
                        fmt::format("received no data of checkpoint {} for {} s{}", proof_.root.height.value,
                                    options_.patience_ms / 1000, roots_.last_error_text()));
        }
    }
    if (fetch.failed()) {
        return std::unexpected(*fetch.failed());
    }
    if (fetch.target() != proof_.root) {  // The older state was complete before the fetcher switched.
        proof_ = std::move(*replaced_);
    }
    show(fetch);
    report_.fetched_bytes += fetch.progress().bytes;
    return true;
}

Result<void> Taking::write_backup(int descriptor, const std::filesystem::path& name) {
    auto made = TRY(BackupWriter::create(descriptor, name, encryption_ ? &*encryption_ : nullptr, options_.stop));
    BackupWriter& writer = *made;
    TRY(writer.add(SectionKind::cluster, view_of(options_.cluster_text)));
    const consensus::Membership signers = roots_.membership().in(proof_.epoch);
    for (consensus::Epoch from; from < signers.epoch(); from = from.plus(certificates_per_section)) {
        TRY(writer.add(SectionKind::epoch_certificates,
                       signers.epoch_certificates_from(from, certificates_per_section)));
    }
    TRY(writer.add(proof_.kind, proof_.content));
    report_.records = TRY(download_->write(writer, proof_.root.root));
    crypto::CanonicalWriter end;
    end.number(report_.records);
    TRY(writer.add(SectionKind::end, end.view()));
    auto finished = writer.finish();
    report_.file_bytes = writer.bytes();
    return finished;
}

Result<void> Taking::take_to_file() {
    constexpr mode_t backup_mode = 0600;
    remove_abandoned_files(options_.path);  // The download may need their space.
    TRY(fetch_all());
    OutputFile output = TRY(options_.force ? OutputFile::replace(options_.path, backup_mode)
                                           : OutputFile::create(options_.path, backup_mode));
    TRY(write_backup(output.descriptor(), options_.path));
    if (options_.read_back || encryption_) {
        TRY(verify_backup(output.temporary_path(), {}, {}, {},
                          {.file_key = encryption_ ? &encryption_->file_key : nullptr}));
    }
    return output.commit();
}

Result<TakeReport> Taking::run() {
    std::error_code ignored;
    if (!options_.stream && is_device_or_descriptor(options_.path)) {
        return fail(Errc::conflict, options_.path.string() +
                                        " is a device, pipe or descriptor, which a backup never replaces; name a "
                                        "regular file, or - for standard output");
    }
    if (!options_.stream && !options_.force &&
        std::filesystem::exists(std::filesystem::symlink_status(options_.path, ignored))) {
        return fail(Errc::conflict,
                    options_.path.string() + " exists; choose another file name, or overwrite it with --force");
    }
    if (!options_.recipients.empty()) {
        TRY(check_recipients(options_.recipients));
        encryption_ = Encryption{options_.recipients};
    }
    proof_ = TRY(roots_.find());
    if (options_.stream) {
        TRY(fetch_all());
        TRY(write_backup(*options_.stream, "the backup stream"));
    } else {
        TRY(take_to_file());
    }
    report_.is_current = roots_.is_current();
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
