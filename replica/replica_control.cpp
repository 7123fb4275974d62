// What an operator tells a running replica (faults/control.h): questions, and the faults of experiments.
#include <spdlog/spdlog.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "crypto/identity.h"
#include "kvstore/state/state_machine.h"
#include "replica/disk/bit_rot.h"
#include "replica/disk/fatal_of.h"
#include "replica/disk/lasting_fault.h"
#include "replica/process_faults.h"
#include "replica/replica.h"

namespace loyal::replica {
namespace {

using std::chrono::milliseconds;

// So that the answer to the order leaves first.
constexpr milliseconds answer_leaves_after{50};
// Shorter, and nobody could take the fault back.
constexpr std::uint64_t crash_every_ms_min = 200;

tl::unexpected<Error> refuse_order(std::string message) {
    return fail(Errc::invalid_argument, std::move(message));
}

std::vector<std::string_view> between_commas(std::string_view text) {
    std::vector<std::string_view> words;
    while (true) {
        const std::size_t comma = std::min(text.find(','), text.size());
        words.push_back(text.substr(0, comma));
        if (comma == text.size()) {
            return words;
        }
        text.remove_prefix(comma + 1);
    }
}

}  // namespace

// ---- Lies and crashes

// Traitors who share their keys lie in one folder; a machine that holds one key only cannot collude.
Result<void> Replica::add_accomplices(const faults::Fault& fault, faults::FaultContext& context) const {
    const auto* lies = std::get_if<faults::Lies>(&fault);
    if (lies == nullptr) {
        return {};
    }
    for (const faults::Behaviour& behaviour : lies->behaviours) {
        if (!has(faults::Lies{{behaviour}}, faults::Special::needs_keys)) {
            continue;
        }
        for (const std::string_view word : between_commas(behaviour.argument)) {
            const auto id = static_cast<std::size_t>(std::strtoul(std::string(word).c_str(), nullptr, 10));
            const config::ReplicaEntry* accomplice = cluster_.replica(static_cast<std::uint16_t>(id));
            if (accomplice == nullptr || id == own_.id) {
                continue;  // the behaviour itself says what is wrong with it
            }
            const std::filesystem::path path = cluster_.replica_key_path(static_cast<std::uint16_t>(id));
            Result<crypto::KeyFile> key = crypto::read_key_file(path);
            if (!key) {
                return refuse_order(behaviour.name + " needs the key of replica " + std::to_string(id) + ": " +
                                    key.error().message);
            }
            if (key->identity.public_key() != accomplice->public_key) {
                return refuse_order(behaviour.name + ": " + path.string() + " is not the key of replica " +
                                    std::to_string(id));
            }
            context.accomplices[membership_.place_of(accomplice->public_key)] =
                std::make_shared<crypto::Identity>(std::move(key->identity));
        }
    }
    return {};
}

Result<std::unique_ptr<faults::FaultModel>> Replica::make_model(const faults::Fault& fault) const {
    if (self_.value >= membership_.replicas.size()) {
        return nullptr;  // a guest has no voice to lie with
    }
    faults::FaultContext context{
        membership_, self_, identity_, own_.id, {}, cluster_.timers.progress_min_ms, cluster_.timers.heartbeat_ms, {}};
    for (const config::ClientEntry& client : cluster_.clients) {
        context.client_names[client.name] = config::client_id_of(client.public_key);
    }
    TRY(add_accomplices(fault, context));
    return faults::make_fault(fault, context).map_error([](Error error) {
        return Error{Errc::invalid_argument, std::move(error.message)};  // also an unknown client name
    });
}

// Before the node is built: a traitor who forgets does so before the core sees what the log holds.
Result<std::unique_ptr<faults::FaultModel>> Replica::first_model() {
    const faults::Fault fault = TRY(faults::parse_fault(options_.fault));
    auto model = TRY(make_model(fault));
    if (model) {
        model->recovered(data_.recovered);
    }
    return model;
}

Result<void> Replica::begin_first_fault() {
    if (!first_fault_) {
        return tl::unexpected(first_fault_.error());
    }
    const faults::Fault fault = TRY(faults::parse_fault(options_.fault));
    if (std::holds_alternative<faults::Mend>(fault)) {
        return {};
    }
    if (!experiments_) {
        return fail(Errc::permission, "this cluster was not initialised with --experiments");
    }
    TRY(check_crash(fault));
    put_in_force(fault, std::move(*first_fault_));
    return {};
}

Result<void> Replica::check_crash(const faults::Fault& fault) const {
    const auto* crash = std::get_if<faults::Crash>(&fault);
    if (crash == nullptr || crash->kind != faults::Crash::Kind::recovery) {
        return {};
    }
    if (cluster_.fault_model == consensus::FaultModel::crash && cluster_.crash_mode == config::CrashMode::stop) {
        return refuse_order(
            "crash-recovery is impossible here: under crash_mode = \"stop\" a replica that crashed may not return; use "
            "crash-stop, or a cluster with --crash-mode recovery");
    }
    if (crash->every_ms < crash_every_ms_min) {
        return refuse_order("crash-recovery --every " + std::to_string(crash->every_ms) +
                            "ms: a replica must be up for " + std::to_string(crash_every_ms_min) +
                            "ms at least, or nobody could reach it to end this");
    }
    if (options_.arguments.empty()) {
        return refuse_order("crash-recovery: this process does not know how it was started");
    }
    return {};
}

Result<std::string> Replica::set_behaviour(const faults::Fault& fault) {
    TRY(check_crash(fault));
    auto model = TRY(make_model(fault));
    TRY(keep_fault(data_.path, fault));
    put_in_force(fault, std::move(model));
    return to_string(fault);
}

void Replica::put_in_force(const faults::Fault& fault, std::unique_ptr<faults::FaultModel> model) {
    node_.set_fault(std::move(model));
    ending_.fault = to_string(fault);
    experiments_->crash_timer.cancel();
    experiments_->crash.reset();
    spdlog::warn("event=fault_set fault=\"{}\"", to_string(fault));
    const auto* crash_told = std::get_if<faults::Crash>(&fault);
    if (crash_told == nullptr) {
        return;
    }
    experiments_->crash = *crash_told;
    const std::uint64_t after_ms =
        crash_told->kind == faults::Crash::Kind::stop ? crash_told->after_ms : crash_told->every_ms;
    experiments_->crash_timer.expires_after(std::max(milliseconds(after_ms), answer_leaves_after));
    experiments_->crash_timer.async_wait([this](const boost::system::error_code& error) {
        if (!error && !stopping_) {
            crash();
        }
    });
}

void Replica::crash() {
    const faults::Crash told = *experiments_->crash;
    spdlog::warn("event=crash fault=\"{}\"", to_string(told));
    if (told.kind == faults::Crash::Kind::stop) {
        crash_now();
    }
    crash_and_return(arguments_after_crash(options_.arguments, to_string(told), told.down_ms));
}

std::string Replica::faults_in_force() const {
    std::string text;
    const auto add = [&text](const std::string& fault) {
        if (!fault.empty()) {
            text += (text.empty() ? "" : "; ") + fault;
        }
    };
    if (const std::string behaviour = node_.fault(); behaviour != "none") {
        add(behaviour);
    }
    if (experiments_) {
        if (experiments_->crash) {
            add(to_string(*experiments_->crash));
        }
        add(experiments_->links.in_force());
        add(clock_.in_force());
        add(experiments_->disk->in_force());
        if (experiments_->rotten_bits > 0) {
            add(line_of(faults::Disk{faults::Disk::Kind::rot, experiments_->rotten_bits}));
        }
    }
    return text.empty() ? "none" : text;
}

// ---- Faults

Result<std::string> Replica::apply(const faults::Fault& fault) {
    return std::visit([this](const auto& each) { return obey(each); }, fault);
}

Result<std::string> Replica::obey(const faults::Mend& mend) {
    switch (mend.part) {
        case faults::Mend::Part::behaviour: return set_behaviour(mend);
        case faults::Mend::Part::links:
            experiments_->links.heal();
            spdlog::warn("event=net_healed");
            return std::string("healed");
        case faults::Mend::Part::clock:
            clock_.mend();
            spdlog::warn("event=clock_set clock=\"\"");
            return std::string("right");
        case faults::Mend::Part::disk: break;
    }
    experiments_->disk->mend();
    experiments_->rotten_bits = 0;  // no longer reported; what rotted stays so
    on_disk(disk_use_measured_);
    spdlog::warn("event=disk_set disk=\"\"");
    return std::string("mended");
}

Result<std::string> Replica::obey(const faults::Lies& lies) {
    return set_behaviour(lies);
}

Result<std::string> Replica::obey(const faults::Crash& told) {
    return set_behaviour(told);
}

Result<std::string> Replica::obey(const faults::Links& links) {
    if (std::find(links.to.begin(), links.to.end(), own_.id) != links.to.end()) {
        return refuse_order("replica " + std::to_string(own_.id) + " has no link to itself");
    }
    experiments_->links.set(links);
    const std::string now = experiments_->links.in_force();
    spdlog::warn("event=net_set net=\"{}\"", now);
    return now.empty() ? std::string("no fault") : now;
}

Result<std::string> Replica::obey(const faults::Clock& fault) {
    clock_.set(fault);
    const std::string now = clock_.in_force();
    spdlog::warn("event=clock_set clock=\"{}\"", now);
    return now.empty() ? std::string("right") : now;
}

Result<std::string> Replica::obey(const faults::Pause& pause) {
    experiments_->pause_timer.expires_after(answer_leaves_after);
    experiments_->pause_timer.async_wait([this, pause](const boost::system::error_code& error) {
        if (error || stopping_) {
            return;
        }
        spdlog::warn("event=pause ms={}", pause.ms);
        if (const auto paused = pause_process(pause.ms); !paused) {
            spdlog::error("event=pause_failed why=\"{}\"", paused.error().message);
        }
    });
    return "paused for " + std::to_string(pause.ms) + "ms";
}

Result<std::string> Replica::obey(const faults::Disk& fault) {
    if (fault.kind == faults::Disk::Kind::rot) {
        return rot(fault.value);
    }
    experiments_->disk->set(fault);
    on_disk(disk_use_measured_);
    const std::string now = experiments_->disk->in_force();
    spdlog::warn("event=disk_set disk=\"{}\"", now);
    return now.empty() ? std::string("mended") : now;
}

// Half of the bits in the log, half in the state.
Result<std::string> Replica::rot(std::uint64_t bits) {
    // Other bits each time, and the same ones in a repetition of the experiment.
    const std::uint64_t seed = (std::uint64_t{own_.id} << 32U) + experiments_->rotten_bits;
    if (!data_.state.store) {
        return fail(Errc::unavailable, "the state of this replica is being recovered; ask again later");
    }
    const auto in_state =
        rot_bits(*data_.state.store, kvstore::StateMachine::state_tables().size(), bits - bits / 2, seed);
    const auto in_log =
        TRY(in_state.and_then([&](std::uint64_t) { return rot_bits(*data_.log_records, bits / 2, seed + 1); }));
    experiments_->rotten_bits += *in_state + in_log;
    spdlog::warn("event=disk_rot state_bits={} log_bits={} seed={}", *in_state, in_log, seed);
    return "flipped " + std::to_string(*in_state) + " bits of the state and " + std::to_string(in_log) + " of the log";
}

// ---- Orders

Result<std::string> Replica::answer(const faults::ControlCommand& command) {
    if (const auto* fault = std::get_if<faults::Fault>(&command)) {
        return apply(*fault);
    }
    if (const auto* since = std::get_if<faults::TraceSince>(&command)) {
        return experiments_->trace.json(since->us);
    }
    return std::holds_alternative<faults::NetShow>(command) ? Result<std::string>(experiments_->links.json())
                                                            : evidence_.json(own_.id);
}

// Experiments: allowed by the cluster file; a disabled switch answers with an error, never with success.
void Replica::answer_control(LinkId link, const consensus::ClientId& client, const wire::Control& request) {
    const auto refuse_with = [&](wire::RefusalCode code, std::string why) {
        answer_operator(link, wire::Refusal{self_, code, true, {}, request.nonce, std::move(why)});
    };
    if (!clients_.is_operator(client)) {
        operations_.audit().denied(caller_of(link, client), "order");
        refuse_with(wire::RefusalCode::not_allowed, "only a client with the admin right may give orders to a replica");
        return;
    }
    const Result<faults::ControlCommand> command =
        faults::parse_control(request.command, membership_.roster().unused_number);
    if (!command) {
        refuse_with(wire::RefusalCode::invalid, command.error().message);
        return;
    }
    if (!experiments_ && faults::is_experiment(*command)) {
        refuse_with(wire::RefusalCode::not_allowed, "this cluster was not initialised with --experiments");
        return;
    }
    if (faults::is_experiment(*command)) {
        operations_.audit().served(caller_of(link, client), "order", request.command);
    }
    const Result<std::string> done = answer(*command);
    if (!done) {
        const bool bad = done.error().code == Errc::invalid_argument;
        refuse_with(bad ? wire::RefusalCode::invalid : wire::RefusalCode::busy, done.error().message);
        return;
    }
    answer_operator(link, wire::ControlReply{request.nonce, *done});
}

}  // namespace loyal::replica
