#include "replica/replica.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <boost/asio/post.hpp>
#include <csignal>
#include <thread>
#include <utility>

#include "base/fast_paths.h"
#include "crypto/random.h"
#include "replica/links/descriptor_budget.h"

namespace loyal::replica {
namespace {

namespace asio = boost::asio;

std::vector<std::string> rules_left_out() {
    std::vector<std::string> rules;
    for (const auto& [path, rule] :
         {std::pair(FastPath::fast_commit, "N6-fast"), std::pair(FastPath::waiting_locks, "N5-wait"),
          std::pair(FastPath::late_signatures, "N9-late")}) {
        if (!takes(path)) {
            rules.emplace_back(rule);
        }
    }
    return rules;
}

NodeOptions node_options(const config::Cluster& cluster, consensus::ReplicaIndex self, const OpenedData& data,
                         const UpgradeOptions& upgrade) {
    const config::Timers& timers = cluster.timers;
    NodeOptions result;
    result.directory = data.nonce;
    result.core.self = self;
    consensus::apply_timers(timers, result.core);
    result.core.upgrade = upgrade_stance(upgrade, cluster, data.log->feature_version());
    result.core.rules_off = rules_left_out();
    // These are the values of epoch 0. Later epochs have their own, but executing the first blocks and locating
    // checkpoints depends on these.
    const config::Cluster& founded = cluster.founded();
    result.settings = founding_settings(founded.window, founded.checkpoint_interval, founded.history_revisions);
    result.timers = {{"heartbeat_ms", timers.heartbeat_ms},
                     {"precision_ms", timers.precision_ms},
                     {"message_delay_ms", timers.message_delay_ms},
                     {"tenure_ms", timers.tenure_ms},
                     {"tenure_blocks", timers.tenure_blocks}};
    return result;
}

}  // namespace

void hold_signals(bool held) {
    sigset_t signals;
    ::sigemptyset(&signals);
    for (const int signal : {SIGTERM, SIGINT}) {
        ::sigaddset(&signals, signal);
    }
    ::pthread_sigmask(held ? SIG_BLOCK : SIG_UNBLOCK, &signals, nullptr);
}

Replica::Replica(ReplicaOptions options, Host& host, HostServices& services, OpenedData& data)
    : options_(std::move(options)),
      host_(host),
      services_(services),
      cluster_(host.cluster()),
      identity_(host.key()),
      data_(data),
      own_(host.entry()),
      membership_(cluster_.membership()),
      self_(replica_index_in(membership_, identity_.public_key(), data_.recovered.voting)),
      cached_signatures_(signatures_, crypto::random_u64()),
      verifier_(membership_, cached_signatures_, rules_left_out()),
      clock_(machine_clocks(), read_clock_record(data_.path)),
      peers_(loop_, scheduler_, cluster_, self_, identity_, signatures_,
             PeerEvents{[this](consensus::ReplicaIndex from, Link& link, Bytes&& frame) {
                            on_peer_frame(from, link, std::move(frame));
                        },
                        [this](consensus::ReplicaIndex peer, bool up, const std::string& detail) {
                            on_peer_state(peer, up, detail);
                        },
                        [this](const FailedHandshake& failure) { peer_log_.refused(failure); },
                        [this](const consensus::Transfer& transfer) { on_peer_transfer(transfer); }},
             PeerTransportOptions{.process_id = crypto::random_u64()}),
      clients_(loop_, scheduler_, cluster_, identity_, signatures_,
               ClientEvents{
                   [this](Link& link, const consensus::ClientId& client) {
                       spdlog::debug("event=client_up link={} address={}", link.id(), link.remote());
                       link.exempt_from_pause(true);  // Until it sends more than an operator's requests.
                       node_.client_connected(link.id(), client);
                   },
                   [this](Link& link, const consensus::ClientId& client, Bytes&& frame) {
                       verify({link.id(), ClientFrame{client}, std::move(frame), link.received_at()}, link.payer());
                   },
                   [this](LinkId link) {
                       transport_.client_closed(link);
                       node_.client_disconnected(link);
                   },
                   [this](const FailedHandshake& failure) {
                       services_.audit().handshake_failed("client", failure.host, failure.refusal.reason, failure.why);
                   },
                   [this] { return early_greeting(); }, [this] { return knows_current_clients(); }}),
      sockets_(peers_, clients_, [this](VerifyResult&& result) { deliver(std::move(result)); }),
      http_(
          loop_, [this](const std::string& path) { return http_answer(path); },
          HttpAdmission{[this] { return services_.http_access(); },
                        [this](const std::string& address, const std::string& why) {
                            services_.audit().turned_away("http", address, why);
                        },
                        [this](const std::string& address, Scheduler::Job respond) {
                            const auto caller =
                                consensus::Principal::unauthenticated(host_of_address(address) + " http");
                            scheduler_.post_input(scheduler_.payer(caller), std::move(respond));
                        }}),
      first_fault_(first_model()),
      node_(node_options(cluster_, self_, data_, options_.upgrade), verifier_, identity_, data_.recovered, *this),
      experiments_(cluster_.experiments
                       ? std::make_unique<Experiments>(loop_, sockets_, host_, data_, node_, clock_, options_.arguments,
                                                       ExperimentHooks{[this] { begin_input(); }, [this] { flush(); },
                                                                       [this] { storage_.check_disk_space(); },
                                                                       [this] { return storage_.repairs(); }})
                       : nullptr),
      transport_(experiments_ ? static_cast<Transport&>(*experiments_) : sockets_),
      transition_(loop_, host_, services_, data_, signatures_, node_, peers_, alarms_,
                  EpochEvents{[this](config::Cluster next) {
                                  ending_.next = std::move(next);
                                  begin_stop("epoch");
                              },
                              [this] {
                                  ending_.retired = true;
                                  begin_stop("retired");
                              }}),
      peer_log_(node_, transition_, services_.audit()),
      ticker_(loop_, node_, [this] { on_tick(); }),
      workers_([this] { asio::post(loop_, [this] { on_bell(); }); }, verifier_, *data_.log, keeper_options(),
               services_.verifier_threads()),
      storage_(cluster_, data_, node_, workers_, clients_, evidence_, alarms_,
               StorageHooks{[this] { begin_input(); }, [this] { hand_over_writes(); },
                            [this](consensus::ReplicaIndex peer) {
                                const Link* link = peers_.entry_of(peer) == nullptr ? nullptr : peers_.link_of(peer);
                                return link == nullptr ? 0 : link->outbound_bulk_bytes();
                            },
                            [this](consensus::ReplicaIndex peer) { return charge_peer(peer, {}); }}),
      clock_monitor_(clock_, node_, workers_.background.clock_record(), alarms_),
      admin_(own_.number(), node_, clients_, sockets_, workers_.background, services_.audit(), evidence_,
             experiments_.get()) {
    data_.recovered.blocks.clear();  // the core holds what it needs of them
    const auto epochs_handler = [this](ByteView query, const std::string& from) {
        return transition_.answer(query, from);
    };
    peers_.serve_epoch_requests(epochs_handler);
    clients_.serve_epoch_requests(epochs_handler);
    progress_.at = std::chrono::steady_clock::now();
    progress_.committed = node_.core_state().committed.height;
}

SchedulerHooks Replica::scheduler_hooks() {
    SchedulerHooks hooks;
    // A client pays for sending its responses. What a peer's message sets off is the cluster's work.
    hooks.after_turn = [this](const consensus::Principal& principal) {
        if (principal.party.kind == consensus::Party::Kind::client) {
            flush();
        }
    };
    hooks.after_slice = [this](bool has_more) {
        relieve_pressure();
        flush();
        if (has_more) {
            batch_.turns_left = 0;  // The core acts only at the end of a batch, which a flood must not postpone.
        }
    };
    hooks.is_needed = [this](const consensus::Party& party) {
        return party.kind == consensus::Party::Kind::member &&
               (party == consensus::Principal::member(node_.state().primary).party || !node_.core().serving() ||
                node_.core_state().in_view_change);
    };
    hooks.writes_wait = [this] { return !pending_writes_.empty(); };
    hooks.thread_times = [] {
        const SlownessMonitor::ThreadTimes times = SlownessMonitor::main_thread();
        return LoopTimes{times.ran_ns, times.waited_ns};
    };
    hooks.limited_relays_max = membership_.quorum().fb;
    return hooks;
}

KeeperOptions Replica::keeper_options() const {
    KeeperOptions result;
    result.setup = state_setup(cluster_, data_.path, data_.disk_faults);
    result.self = self_;
    result.replicas = membership_.first_learner();
    for (consensus::ReplicaIndex index; index.value < result.replicas; index = index.next()) {
        result.numbers.push_back(membership_.id_of(index));
    }
    result.is_linked = [this](consensus::ReplicaIndex peer) { return is_linked_[peer.value].load(); };
    result.context = membership_.context;
    result.quorum = membership_.quorum();
    for (consensus::Epoch epoch; epoch < membership_.epoch(); epoch = epoch.next()) {
        result.earlier_quorums.push_back(membership_.in(epoch).quorum().q);
    }
    return result;
}

// Runs before the node is built: a behavior that forgets votes does so before the core sees the log.
Result<std::unique_ptr<ActionRecorder>> Replica::first_model() {
    const faults::Fault fault = TRY(faults::parse_fault(options_.fault));
    auto model = TRY(make_fault_model(fault, host_, verifier_, self_));
    if (model) {
        model->recovered(data_.recovered);
    }
    return model;
}

Result<void> Replica::begin_first_fault() {
    if (!first_fault_) {
        return std::unexpected(first_fault_.error());
    }
    const faults::Fault fault = TRY(faults::parse_fault(options_.fault));
    if (std::holds_alternative<faults::Mend>(fault)) {
        return {};
    }
    if (!experiments_) {
        return fail(Errc::permission, "fault injection requires a cluster created with --experiments");
    }
    return experiments_->begin(fault, std::move(*first_fault_));
}

Result<void> Replica::listen() {
    const DescriptorBudget budget = descriptor_budget(cluster_.replicas.size());
    if (!budget.shortage.empty()) {
        spdlog::warn("event=few_descriptors text={:?}", budget.shortage);
    }
    peers_.limit_handshakes(budget.peer_handshakes);
    clients_.limit_connections(budget.clients, budget.client_spare);
    http_.limit_connections(budget.http);
    transition_.close_other_ports();
    TRY(peers_.listen(own_, &host_.ports));
    TRY(clients_.listen(own_, &host_.ports));
    return http_.listen(services_.http_host(own_), own_.http_port, &host_.ports);
}

Ending Replica::run() {
    signals_.add(SIGTERM);
    signals_.add(SIGINT);
    signals_.async_wait([this](const boost::system::error_code& error, int signal) {
        if (!error) {
            ending_.next.reset();  // The next process reads the new epoch from the data directory.
            begin_stop(signal == SIGINT ? "SIGINT" : "SIGTERM");
        }
    });
    hold_signals(false);
    spdlog::info(
        "event=start replica={} replicas={} quorum={} executed={} committed={} entered={} crashed_before={} "
        "executed_again={} opened_in_ms={} epoch={}",
        host_.label(), membership_.replicas.size(), membership_.quorum().q, node_.executed_height().value,
        data_.recovered.committed.height.value, node_.core_state().entered.value, data_.crashed_before,
        data_.executed_again, data_.opened_in_ms, membership_.epoch().value);
    services_.note_timers(cluster_);
    for (const std::string& warning : data_.warnings) {
        spdlog::warn("event=recovery text=\"{}\"", warning);
    }
    if (node_.core_state().amnesiac && !data_.recovered.voting.amnesiac && data_.recovered.votes_lost.empty()) {
        spdlog::warn(
            "event=recovery text=\"this key joined the cluster with a different data directory, so votes may have been "
            "lost; this replica will not vote until it has recovered\"");
    }
    // Load the evidence before the node starts, so that it does not report the same misbehavior again.
    if (Result<std::vector<consensus::Evidence>> found = data_.log->evidence()) {
        evidence_.replace(std::move(*found));
        node_.remember(evidence_.proofs_by_index());
    } else {
        evidence_.mark_unreadable();
        alarms_.set("evidence", "cannot read the stored evidence from the consensus log: " + found.error().message);
    }
    node_.receipts().inherit(std::exchange(host_.results, {}));
    node_.start(clock_.now_ms());
    begin_input();
    peers_.dial_all();
    ticker_.start();
    run_loop();
    hold_signals(true);
    loop_.restart();
    loop_.poll();  // a signal that came at the last moment
    if (!ending_.next) {
        host_.ports.clear();
    }
    host_.results = node_.receipts().results();
    ending_.state_is_whole = workers_.executor && node_.core_state().state_lost.empty();
    if (experiments_) {
        ending_.fault = experiments_->behaviour();
    }
    workers_.stop();
    clock_monitor_.save();
    workers_.background.clock_record().write();
    spdlog::info("event={} executed={}", ending_.next ? "epoch_ended" : "stopped", node_.executed_height().value);
    return std::move(ending_);
}

void Replica::begin_stop(const std::string& why) {
    if (std::exchange(stopping_, true)) {
        return;
    }
    if (!ending_.next) {
        spdlog::info("event=stopping why={}", why);
    }
    flush();
    scheduler_.stop();
    http_.stop();
    clients_.stop();
    peers_.stop();
    ticker_.stop();
    transition_.stop();
    if (experiments_) {
        experiments_->stop();
    }
    // Let the handlers of the closed sockets run before the loop stops.
    asio::post(loop_, [this] { asio::post(loop_, [this] { loop_.stop(); }); });
}

}  // namespace loyal::replica
