#include "replica/experiments.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <chrono>
#include <nlohmann/json.hpp>
#include <utility>

#include "base/daemon.h"
#include "base/daemon/clocks.h"
#include "base/text/split.h"
#include "crypto/identity.h"
#include "faults/traitor_file.h"
#include "kvstore/state/machine/state_machine.h"
#include "replica/faults/bit_rot.h"
#include "replica/faults/lasting_fault.h"
#include "replica/faults/process_faults.h"
#include "wire/codec.h"
#include "wire/probe.h"

namespace loyal::replica {
namespace {

using std::chrono::milliseconds;

// Delay before a crash or pause, so that the reply to the admin command is sent first.
constexpr milliseconds answer_leaves_after{50};
// With a shorter uptime, an operator could not reach the replica to clear the fault.
constexpr std::uint64_t crash_every_ms_min = 200;

std::unexpected<Error> refuse_order(std::string message) {
    return fail(Errc::invalid_argument, std::move(message));
}

std::vector<std::uint16_t> numbers_of(const config::Cluster& cluster) {
    std::vector<std::uint16_t> numbers;
    for (const config::ReplicaEntry& member : cluster.replicas) {
        numbers.push_back(member.id);
    }
    return numbers;
}

// Returns nullopt unless it is a write or a read: admin commands are never delayed or dropped.
std::optional<MessageSummary> summarize_request(const VerifyResult& result) {
    if (const auto* envelope = std::get_if<EnvelopeVerified>(&result.outcome)) {
        return summarize(**envelope);
    }
    const auto* request = std::get_if<wire::ClientMessage>(&result.outcome);
    return request != nullptr && std::holds_alternative<wire::Read>(*request) ? std::optional(summarize(*request))
                                                                              : std::nullopt;
}

// Loads the keys of colluding replicas, which must all be in the cluster's directory. A machine that holds only one key
// cannot collude.
Result<void> add_accomplices(const faults::Fault& fault, const Host& host, faults::FaultContext& context) {
    const auto* lies = std::get_if<faults::Lies>(&fault);
    if (lies == nullptr) {
        return {};
    }
    for (const faults::Behaviour& behaviour : lies->behaviours) {
        if (!has(faults::Lies{{behaviour}}, faults::Special::needs_keys)) {
            continue;
        }
        for (const std::string_view word : split_list(behaviour.argument)) {
            const auto id = static_cast<std::size_t>(std::strtoul(std::string(word).c_str(), nullptr, 10));
            const config::ReplicaEntry* accomplice = host.cluster().replica(static_cast<std::uint16_t>(id));
            if (accomplice == nullptr || id == host.entry().id) {
                continue;  // make_fault() reports an invalid ID.
            }
            const std::filesystem::path path = host.cluster().replica_key_path(static_cast<std::uint16_t>(id));
            Result<crypto::KeyFile> key = crypto::read_key_file(path);
            if (!key) {
                return refuse_order(behaviour.name + " needs the key of replica " + std::to_string(id) + ": " +
                                    key.error().message);
            }
            if (key->identity.public_key() != accomplice->public_key) {
                return refuse_order(behaviour.name + ": " + path.string() + " is not the key of replica " +
                                    std::to_string(id));
            }
            context.accomplices[context.membership.index_of(accomplice->public_key)] =
                std::make_shared<crypto::Identity>(std::move(key->identity));
        }
    }
    return {};
}

Result<void> check_crash_recovery(const faults::Fault& fault, const config::Cluster& cluster) {
    const auto* crash = std::get_if<faults::Crash>(&fault);
    if (crash == nullptr || crash->kind != faults::Crash::Kind::recovery) {
        return {};
    }
    if (cluster.fault_model == consensus::FaultModel::crash && cluster.crash_mode == config::CrashMode::stop) {
        return refuse_order(
            "crash-recovery is not possible with crash_mode = \"stop\", where a crashed replica cannot rejoin; use "
            "crash-stop, or a cluster created with --crash-mode recovery");
    }
    if (crash->every_ms < crash_every_ms_min) {
        return refuse_order("crash-recovery --every " + std::to_string(crash->every_ms) +
                            "ms is too short: the minimum is " + std::to_string(crash_every_ms_min) +
                            "ms, so that the replica can still be reached to clear the fault");
    }
    return {};
}

}  // namespace

Result<void> check_first_fault(std::string_view line, const Host& host) {
    const faults::Fault fault = TRY(faults::parse_fault(line));
    const consensus::Membership membership = host.cluster().membership();
    const crypto::Ed25519Verifier signatures{};
    const consensus::MessageVerifier verifier(membership, signatures);
    TRY(make_fault_model(fault, host, verifier, membership.index_of(host.key().public_key())));
    return check_crash_recovery(fault, host.cluster());
}

Result<std::unique_ptr<ActionRecorder>> make_fault_model(const faults::Fault& fault, const Host& host,
                                                         const consensus::MessageVerifier& verifier,
                                                         consensus::ReplicaIndex self) {
    if (self.value >= verifier.membership().replicas.size()) {
        return nullptr;  // A non-voter has no votes to falsify.
    }
    const config::Cluster& cluster = host.cluster();
    faults::FaultContext context{
        verifier.membership(),       self, host.key(), host.entry().id, {}, cluster.timers.progress_min_ms,
        cluster.timers.heartbeat_ms, {}};
    for (const config::ClientEntry& client : cluster.clients) {
        context.client_names[client.name] = config::client_id_of(client.public_key);
    }
    context.verifier = &verifier;
    TRY(add_accomplices(fault, host, context));
    auto model = faults::make_fault(fault, context);
    if (!model) {
        return refuse_order(model.error().message);  // also an unknown client name
    }
    if (*model == nullptr) {
        return nullptr;
    }
    std::vector<std::string> names;
    for (const faults::Behaviour& behaviour : std::get<faults::Lies>(fault).behaviours) {
        names.push_back(behaviour.name);
    }
    return std::make_unique<ActionRecorder>(std::move(*model), std::move(names), verifier.membership(),
                                            system_clock_ms);
}

Experiments::Experiments(boost::asio::io_context& loop, SocketTransport& sockets, const Host& host, OpenedData& data,
                         Node& node, FaultyClock& clock, std::vector<std::string> arguments, ExperimentHooks hooks)
    : sockets_(sockets),
      host_(host),
      data_(data),
      node_(node),
      clock_(clock),
      arguments_(std::move(arguments)),
      hooks_(std::move(hooks)),
      own_id_(host.entry().id),
      links_(
          loop, numbers_of(host.cluster()), node.state().self, node.state().self.value,
          [this](const LinkEnd& end, SharedBytes frame) {
              std::visit([&](auto to) { sockets_.send_frame(to, std::move(frame)); }, end);
          },
          hooks_.flush,
          [this](consensus::ReplicaIndex to, const faults::LinkFault& fault) {
              sockets_.impair(to, fault.rate_bytes_s, fault.cut);
          }),
      trace_(node.state().self),
      observations_(node, system_clock_ms),
      crash_timer_(loop),
      pause_timer_(loop) {}

// ---- The transport

void Experiments::send(consensus::ReplicaIndex to, const OutgoingFrame& frame) {
    trace_.sent(to, frame.message(), monotonic_us());
    observations_.sent(frame.message());
    traffic_[consensus::name_of(frame.message())].add({1, frame.bytes()->size()});
    links_.send(to, frame.bytes());
}

void Experiments::send(LinkId to, const wire::ReplicaMessage& message) {
    FaultyLinks::Delay delay;
    std::size_t bytes = 0;
    for (Bytes& frame : wire::encode_frames(message)) {
        bytes += frame.size();
        delay = links_.send(to, std::make_shared<const Bytes>(std::move(frame)));
    }
    if (const consensus::ClientId* client = sockets_.client_of(to)) {
        MessageSummary summary = wire::is_probe(message) ? probe_summary() : summarize(message);
        if (std::holds_alternative<wire::Reply>(message) || std::holds_alternative<wire::ReadReply>(message) ||
            std::holds_alternative<wire::Refusal>(message)) {
            traffic_[summary.kind].add({1, bytes});
        }
        if (auto result = result_in(*client, message, summary)) {
            observations_.answered(std::move(*result));
        }
        trace_.answered(*client, std::move(summary), monotonic_us(), delay);
    }
}

void Experiments::receive(VerifyResult result) {
    if (const auto* message = std::get_if<PeerVerified>(&result.outcome)) {
        trace_.received(std::get<PeerFrame>(result.author).from, **message, monotonic_us());
        observations_.received(std::get<PeerFrame>(result.author).from, **message);
    }
    std::optional<MessageSummary> summary = summarize_request(result);
    if (!summary) {
        return sockets_.receive(std::move(result));
    }
    if (const auto* request = std::get_if<wire::ClientMessage>(&result.outcome); request && wire::is_probe(*request)) {
        summary = probe_summary();
    }
    traffic_[summary->kind].add({1, result.frame_bytes});
    const consensus::ClientId client = std::get<ClientFrame>(result.author).client;
    if (!links_.spoils_requests()) {
        trace_.requested(client, std::move(*summary), monotonic_us(), 0);
        return sockets_.receive(std::move(result));
    }
    const auto delay = links_.receive(result.link, result.frame_bytes, [this, result] {
        if (!stopped_ && sockets_.client_of(result.link) != nullptr) {
            hooks_.begin_input();
            sockets_.receive(result);
        }
    });
    trace_.requested(client, std::move(*summary), monotonic_us(), delay);
}

// ---- Byzantine behaviors and crashes

Result<void> Experiments::begin(const faults::Fault& fault, std::unique_ptr<ActionRecorder> model) {
    TRY(check_crash(fault));
    put_in_force(fault, std::move(model));
    return {};
}

Result<void> Experiments::check_crash(const faults::Fault& fault) const {
    TRY(check_crash_recovery(fault, host_.cluster()));
    const auto* crash = std::get_if<faults::Crash>(&fault);
    if (crash != nullptr && crash->kind == faults::Crash::Kind::recovery && arguments_.empty()) {
        return refuse_order("crash-recovery is not possible because this process's command line is unknown");
    }
    return {};
}

Result<std::string> Experiments::set_behaviour(const faults::Fault& fault) {
    TRY(check_crash(fault));
    auto model = TRY(make_fault_model(fault, host_, node_.verifier(), node_.state().self));
    TRY(keep_fault(data_.path, fault));
    put_in_force(fault, std::move(model));
    return to_string(fault);
}

void Experiments::put_in_force(const faults::Fault& fault, std::unique_ptr<ActionRecorder> model) {
    earlier_actions_ = action_count();
    actions_ = model.get();
    node_.set_fault(std::move(model));
    behaviour_ = with_file_content(fault);
    crash_timer_.cancel();
    crash_.reset();
    spdlog::warn("event=fault_set fault=\"{}\"", to_string(fault));
    const auto* crash_fault = std::get_if<faults::Crash>(&fault);
    if (crash_fault == nullptr) {
        return;
    }
    crash_ = *crash_fault;
    const std::uint64_t after_ms =
        crash_fault->kind == faults::Crash::Kind::stop ? crash_fault->after_ms : crash_fault->every_ms;
    crash_timer_.expires_after(std::max(milliseconds(after_ms), answer_leaves_after));
    crash_timer_.async_wait([this](const boost::system::error_code& error) {
        if (!error && !stopped_) {
            crash();
        }
    });
}

void Experiments::crash() {
    const faults::Crash crash_fault = *crash_;
    spdlog::warn("event=crash fault=\"{}\"", to_string(crash_fault));
    drain_log();
    if (crash_fault.kind == faults::Crash::Kind::stop) {
        crash_now();
    }
    crash_and_return(arguments_after_crash(arguments_, to_string(crash_fault), crash_fault.down_ms));
}

std::string Experiments::in_force() const {
    std::string text;
    const auto add = [&text](const std::string& fault) {
        if (!fault.empty()) {
            text += (text.empty() ? "" : "; ") + fault;
        }
    };
    if (node_.is_faulty()) {
        add(node_.fault());
    }
    if (crash_) {
        add(to_string(*crash_));
    }
    add(links_.in_force());
    add(clock_.in_force());
    add(data_.disk_faults->in_force());
    if (rot_.bits() > 0) {
        add(line_of(faults::Disk{faults::Disk::Kind::rot, rot_.bits()}));
    }
    return text.empty() ? "none" : text;
}

std::optional<std::uint64_t> Experiments::action_count() const {
    return actions_ == nullptr ? earlier_actions_ : earlier_actions_.value_or(0) + actions_->count();
}

std::string Experiments::activity() {
    nlohmann::ordered_json report = observations_.json();
    report["traitor"] = actions_ == nullptr ? nlohmann::ordered_json() : actions_->json();
    if (rot_.bits() > 0) {
        const Repairs now = hooks_.repairs();
        report["rot"] = {{"state_bits", rot_.state_bits},
                         {"log_bits", rot_.log_bits},
                         {"state_corruptions", now.state_corruptions - rot_.before.state_corruptions},
                         {"state_repairs", now.states - rot_.before.states},
                         {"log_repairs", now.log_records - rot_.before.log_records},
                         {"finding", now.finding}};
    }
    return report.dump(-1, ' ', false, nlohmann::ordered_json::error_handler_t::replace);
}

// ---- Faults

Result<std::string> Experiments::apply(const faults::Fault& fault) {
    return std::visit([this](const auto& each) { return obey(each); }, fault);
}

Result<std::string> Experiments::obey(const faults::Mend& mend) {
    switch (mend.part) {
        case faults::Mend::Part::behaviour: return set_behaviour(mend);
        case faults::Mend::Part::links:
            links_.heal();
            spdlog::warn("event=net_healed");
            return std::string("healed");
        case faults::Mend::Part::clock:
            clock_.mend();
            spdlog::warn("event=clock_set clock=\"\"");
            return std::string("right");
        case faults::Mend::Part::disk: break;
    }
    data_.disk_faults->mend();
    rot_ = {};  // The flips are no longer reported, but they are not undone.
    hooks_.disk_changed();
    spdlog::warn("event=disk_set disk=\"\"");
    return std::string("mended");
}

Result<std::string> Experiments::obey(const faults::Lies& lies) {
    return set_behaviour(lies);
}

Result<std::string> Experiments::obey(const faults::Crash& crash_fault) {
    return set_behaviour(crash_fault);
}

Result<std::string> Experiments::obey(const faults::Links& links) {
    if (std::ranges::contains(links.to, own_id_)) {
        return refuse_order("replica " + std::to_string(own_id_) +
                            " has no connection to itself; specify other replicas as the target");
    }
    links_.set(links);
    const std::string now = links_.in_force();
    spdlog::warn("event=net_set net=\"{}\"", now);
    return now.empty() ? std::string("no fault") : now;
}

Result<std::string> Experiments::obey(const faults::Clock& fault) {
    clock_.set(fault);
    const std::string now = clock_.in_force();
    spdlog::warn("event=clock_set clock=\"{}\"", now);
    return now.empty() ? std::string("right") : now;
}

Result<std::string> Experiments::obey(const faults::Pause& pause) {
    pause_timer_.expires_after(answer_leaves_after);
    pause_timer_.async_wait([this, pause](const boost::system::error_code& error) {
        if (error || stopped_) {
            return;
        }
        spdlog::warn("event=pause ms={}", pause.ms);
        if (const auto paused = pause_process(pause.ms); !paused) {
            spdlog::error("event=pause_failed why=\"{}\"", paused.error().message);
        }
    });
    return "paused for " + std::to_string(pause.ms) + "ms";
}

Result<std::string> Experiments::obey(const faults::Disk& fault) {
    if (fault.kind == faults::Disk::Kind::rot) {
        return rot(fault.value);
    }
    data_.disk_faults->set(fault);
    hooks_.disk_changed();
    const std::string now = data_.disk_faults->in_force();
    spdlog::warn("event=disk_set disk=\"{}\"", now);
    return now.empty() ? std::string("mended") : now;
}

// Flips half of the bits in the log, and the other half in the state. The state reaches the disk a few seconds after
// the log, so the log takes a single bit until then.
Result<std::string> Experiments::rot(std::uint64_t bits) {
    // The seed selects different bits on each call, but the same ones when the experiment is repeated.
    const std::uint64_t seed = (std::uint64_t{own_id_} << 32U) + rot_.bits();
    if (!data_.state.store) {
        return fail(Errc::unavailable, "this replica is recovering its state; try again later");
    }
    const auto tables = kvstore::StateMachine::state_tables(node_.state().membership.state_formats().newest());
    const Repairs before = hooks_.repairs();
    const std::uint64_t in_state = TRY(rot_bits(*data_.state.store, tables.size(), bits - bits / 2, seed));
    const std::uint64_t in_log = TRY(rot_bits(*data_.log_records, bits == 1 ? 1 - in_state : bits / 2, seed + 1));
    if (in_state + in_log == 0) {
        return refuse_order("this replica has stored no record that could rot; write a key first");
    }
    rot_ = {rot_.state_bits + in_state, rot_.log_bits + in_log, rot_.bits() == 0 ? before : rot_.before};
    spdlog::warn("event=disk_rot state_bits={} log_bits={} seed={}", in_state, in_log, seed);
    return "flipped " + std::to_string(in_state) + " bits of the state and " + std::to_string(in_log) + " of the log";
}

}  // namespace loyal::replica
