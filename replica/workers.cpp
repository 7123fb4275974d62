#include "replica/workers.h"

#include <utility>

namespace loyal::replica {
namespace {

// Queue lengths at which the event loop stops reading from clients, and then from peers. It resumes below half of them.
constexpr std::size_t log_queue_clients = 64, log_queue_peers = 512;
constexpr std::size_t blocks_queue_clients = 8'192, blocks_queue_peers = 16'384;

bool over(std::size_t value, std::size_t limit, bool already) {
    return value > (already ? limit / 2 : limit);
}

}  // namespace

Workers::Workers(std::function<void()> wake, const consensus::MessageVerifier& verifier, kvstore::ConsensusLog& log,
                 const KeeperOptions& keeper, std::size_t verifier_threads)
    : wake_signal(std::move(wake)),
      executor_options(ExecutorOptions::for_disk(total_bytes(keeper.setup.data))),
      log_writer(log, durable, disk_space),
      pool(verifier, verified, verifier_threads),
      background(log, keeper, served, keeper_events, disk, disk_space) {
    executor_options.checkpoints = keeper.setup.checkpoints.grid;
    executor_options.keeper_works = &background.keeper_works();
}

void Workers::open_state(OpenState& state) {
    ++executors_started;
    executor.emplace(*state.machine, *state.store, executor_results, disk_space, executor_options);
}

void Workers::abandon_state() {
    if (executor) {
        executor->abandon();
        executor.reset();
    }
    (void)executor_results.take();
}

void Workers::stop() {
    background.stop();
    pool.stop();
    log_writer.stop();
    if (executor) {
        executor->stop();
    }
}

Overload Workers::overload(const Overload& now) const {
    const std::size_t to_log = log_writer.waiting();
    const std::size_t to_execute = executor ? executor->waiting_blocks() : 0;
    return {over(to_log, log_queue_clients, now.clients) || over(to_execute, blocks_queue_clients, now.clients),
            over(to_log, log_queue_peers, now.peers) || over(to_execute, blocks_queue_peers, now.peers)};
}

}  // namespace loyal::replica
