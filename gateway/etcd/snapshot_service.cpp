// Serves a backup as etcd's snapshot (client/backup/snapshot_file.h). One thread takes and sends the snapshots of all
// users in turn. It uses the caller's key, so the replicas decide whether the caller may take a backup.
#include <fmt/format.h>
#include <spdlog/spdlog.h>

#include <utility>

#include "base/sync/condition_variable.h"
#include "client/backup/client_source.h"
#include "client/backup/snapshot_file.h"
#include "gateway/etcd/services.h"

namespace loyal::gateway {

namespace {

// The limit is per user, so that a user without the permission cannot crowd out the backups of another.
constexpr std::size_t pending_snapshots_of_user_max = 4;
constexpr std::chrono::seconds snapshot_reader_patience{60};

// Remembers a denial by the replicas, which has the same error code as a directory that cannot be written.
class CallerSource final : public backup::ClientSource {
 public:
    using ClientSource::ClientSource;
    Result<consensus::Height> keep_state() override {
        Result<consensus::Height> height = ClientSource::keep_state();
        is_denied = !height && height.error().code == Errc::permission;
        return height;
    }
    bool is_denied = false;
};

class SnapshotHandler final : public Handler, public std::enable_shared_from_this<SnapshotHandler> {
 public:
    SnapshotHandler(Backend& backend, CallPtr call)
        : backend_(backend),
          call_(std::move(call)),
          caller_(fmt::format("address={} user={:?}", call_->caller.address, backend.user ? backend.user->name : "")) {}

    void take(const Message&) override { enqueue(); }
    void requests_ended() override { enqueue(); }  // A JSON request may have no body.
    void drained() override {
        if (std::exchange(is_sending_, false)) {
            const std::lock_guard lock(mutex_);
            is_chunk_sent_ = true;
            chunk_sent_.notify_one();
        }
    }

 private:
    // ---- On the server's thread

    void enqueue() {
        if (std::exchange(has_request_, true)) {
            return;
        }
        if (backend_.pending_snapshots >= pending_snapshots_of_user_max) {
            return backend_.fail(*call_, errors::too_many_requests.error());
        }
        ++backend_.pending_snapshots;
        backend_.shared.snapshot_thread.add([this, self = shared_from_this()]() mutable {
            const Ending ending = run();
            // Move the reference back to the server's thread, because a call must be destroyed there.
            backend_.shared.post([last = std::move(self), ending] { last->end(ending); });
        });
    }

    void send(const backup::SnapshotChunk& chunk) {
        auto response = backend_.response_at<etcd::SnapshotResponse>(chunk.revision);
        response.set_remaining_bytes(chunk.remaining);
        response.set_blob(string_of(chunk.bytes));
        response.set_version(backend_.shared.etcd_version);
        is_sending_ = true;
        call_->send(response);
    }

    void end(const Ending& ending) {
        --backend_.pending_snapshots;
        const bool is_failure = ending.code != Code::ok && !call_->gone.stop_requested();
        is_failure ? backend_.fail(*call_, ending) : call_->end(ending);
    }

    // ---- On the snapshot thread

    Ending run() {
        const auto cancel = [this] { canceled_.request_stop(); };
        const std::stop_callback if_gone(call_->gone.get_token(), cancel);
        const std::stop_callback if_stopping(backend_.shared.stop_snapshots.get_token(), cancel);
        if (canceled_.stop_requested()) {
            return errors::timed_out.error();
        }
        backup::TakeOptions options;
        options.cluster = backend_.client().cluster();
        options.cluster_text = config::render_cluster(options.cluster.founded());
        options.path = backend_.shared.snapshot_directory / "loyal-snapshot";
        options.stop = canceled_.get_token();
        options.on_note = [](const std::string& note) { spdlog::info("event=snapshot_note text={:?}", note); };
        CallerSource source(backend_.client(), options.stop);
        const auto sent = backup::send_snapshot_file(options, source, std::bind_front(&SnapshotHandler::deliver, this));
        if (sent) {
            spdlog::info("event=snapshot {} height={} bytes={}", caller_, sent->root.height.value, sent->file_bytes);
            return {};
        }
        if (source.is_denied) {
            spdlog::debug("event=failed why={:?}", sent.error().message);
            return errors::denied.error();
        }
        // Any user can cancel calls quickly, which must not fill the log.
        spdlog::log(canceled_.stop_requested() ? spdlog::level::debug : spdlog::level::warn,
                    "event=snapshot_failed {} why={:?}", caller_, sent.error().message);
        if (sent.error().code == Errc::disk_full) {
            return {Code::resource_exhausted,
                    sent.error().message + "; the gateway's TMPDIR needs space for twice the size of the state"};
        }
        // After Unavailable, etcdctl would retry without end, and a backup job would hang instead of failing.
        return {Code::failed_precondition, "the gateway cannot serve a snapshot: " + sent.error().message};
    }

    // Returns when the chunk has left the call's buffer, so that only one chunk is ever in memory.
    Result<void> deliver(backup::SnapshotChunk chunk) {
        backend_.shared.post([self = shared_from_this(), next = std::move(chunk)] { self->send(next); });
        std::unique_lock lock(mutex_);
        if (chunk_sent_.wait_for(lock, canceled_.get_token(), snapshot_reader_patience,
                                 [this] { return is_chunk_sent_; })) {
            is_chunk_sent_ = false;
            return {};
        }
        return fail(Errc::timed_out, canceled_.stop_requested() ? "the call was canceled"
                                                                : fmt::format("the client stopped reading for {} s",
                                                                              snapshot_reader_patience.count()));
    }

    Backend& backend_;
    const CallPtr call_;
    const std::string caller_;                       // For the log.
    bool has_request_ = false, is_sending_ = false;  // Only the server's thread uses these.
    std::stop_source canceled_;
    std::mutex mutex_;
    StoppableConditionVariable chunk_sent_;
    bool is_chunk_sent_ = false;  // Guarded by `mutex_`.
};

}  // namespace

std::shared_ptr<Handler> serve_snapshot(Backend& backend, CallPtr call) {
    return std::make_shared<SnapshotHandler>(backend, std::move(call));
}

}  // namespace loyal::gateway
