#include "client/backup/client_source.h"

#include <fmt/format.h>

#include <chrono>
#include <thread>

#include "base/limits.h"

namespace loyal::backup {
namespace {

constexpr std::chrono::seconds snapshot_turn_wait{5};
constexpr std::string_view take_checkpoint =
    "`loyal backup --checkpoint` copies the latest certified checkpoint instead, which omits later writes";

}  // namespace

Result<consensus::Height> ClientSource::keep_state() {
    client::WriteResult result = client_.write_sync(kvstore::SnapshotTake{}, {.stop = stop_});
    // Status::exhausted means that another backup requested a snapshot moments ago. That snapshot predates this backup,
    // so retry until a new one is allowed.
    const auto until = std::chrono::steady_clock::now() + snapshot_turn_wait;
    while (result.outcome.status == kvstore::Status::exhausted && std::chrono::steady_clock::now() < until) {
        std::this_thread::sleep_for(std::chrono::milliseconds(limits::snapshot_pause_ms / 4));
        result = client_.write_sync(kvstore::SnapshotTake{}, {.stop = stop_});
    }
    if (result.certainty == client::Certainty::done && result.outcome.status == kvstore::Status::ok) {
        return result.outcome.height;
    }
    if (result.denied) {
        return fail(Errc::permission,
                    "taking a backup requires admin permission on all keys or the backup role; select such a client "
                    "with --as or --key");
    }
    const std::string why = result.why.empty() ? std::string(to_string(result.outcome.status)) : result.why;
    return fail(Errc::unavailable, fmt::format("the replicas could not take a snapshot of the current state ({}); {}",
                                               why, take_checkpoint));
}

}  // namespace loyal::backup
