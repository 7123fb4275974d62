#include "replica/admin_requests.h"
#include "kvstore/operation/system_keys.h"

#include <algorithm>
#include <utility>

namespace loyal::replica {
namespace {

// The estimated cost of a request to the background thread, such as a page of a proof or a part of a backup.
constexpr std::chrono::milliseconds background_request_cost{1};
constexpr std::chrono::microseconds audit_entry_cost{200};  // Another thread encodes, hashes and writes the entry.

bool may_send(const kvstore::ClientRecord& client, const faults::ControlCommand& command) {
    return std::holds_alternative<faults::EvidenceList>(command) ? kvstore::may_inspect(client)
           : faults::is_experiment(command)                      ? kvstore::is_operator(client)
                                                                 : kvstore::is_operator_or_approver(client);
}

// Any approver can send `step-clock` as often as it likes, so only one that moves the clock is recorded.
bool is_audited(const faults::ControlCommand& command, const Node& node) {
    if (std::holds_alternative<faults::StepClock>(command)) {
        const ClockStep step = node.clock_step();
        return step == ClockStep::on_command || step == ClockStep::automatic;
    }
    return !std::holds_alternative<faults::EvidenceList>(command);
}

Result<std::string> step_clock_on_command(Node& node) {
    if (node.clock_step() == ClockStep::unconfirmed) {
        return fail(Errc::invalid_argument,
                    "no quorum of wall clocks agrees with this machine's; start the replicas that are down, and "
                    "check time synchronization (NTP) on all machines");
    }
    const std::int64_t by_ms = node.step_clock() / 1'000;
    return "{\"stepped_ms\":" + std::to_string(std::max<std::int64_t>(0, by_ms)) +
           ",\"stepped_back_ms\":" + std::to_string(std::max<std::int64_t>(0, -by_ms)) + "}";
}

}  // namespace

AuditLog::Caller caller_of(const ClientLinks& clients, LinkId link, const consensus::ClientId& client) {
    const Link* from = clients.find(link);
    return {clients.clients().find(client), from == nullptr ? "" : from->remote_host()};
}

void AdminRequests::refuse(LinkId link, std::uint64_t nonce, wire::RefusalCode code, std::string why) {
    sockets_.send(link, wire::Refusal{node_.state().self, code, true, {}, nonce, std::move(why)});
}

void AdminRequests::submit(ServeClient task) {
    if (const Link* link = clients_.find(task.link)) {
        background_.submit(
            std::move(task),
            std::make_shared<const Charge>(link->payer(), 0, link->payer().account->estimate(background_request_cost)));
    }
}

// Until a replica has a state of the governed epochs, it knows only permissions that the policy has replaced.
const kvstore::ClientRecord* AdminRequests::current_record(const consensus::ClientId& client) const {
    const kvstore::ClientRecord* record = clients_.clients().find(client);
    const bool is_governed = node_.state().membership.configuration().policy.has_value();
    return record != nullptr && (record->affiliation || !is_governed) ? record : nullptr;
}

// ---- Commands

void AdminRequests::control(LinkId link, const consensus::ClientId& client, const wire::Control& request) {
    const auto deny = [&] {
        audit_.denied(caller_of(clients_, link, client), "order");
        refuse(link, request.nonce, wire::RefusalCode::not_allowed,
               "only a client with the admin permission may send admin commands to a replica");
    };
    const kvstore::ClientRecord* record = current_record(client);
    if (record == nullptr || !kvstore::may_inspect(*record)) {
        return deny();
    }
    const Result<faults::ControlCommand> command =
        faults::parse_control(request.command, node_.state().membership.configuration().unused_number);
    if (!command) {
        return refuse(link, request.nonce, wire::RefusalCode::invalid, command.error().message);
    }
    if (!may_send(*record, *command)) {
        return deny();
    }
    if (const auto* defragment = std::get_if<faults::Defragment>(&*command)) {
        return submit({.link = link, .nonce = request.nonce, .request = {}, .defragment = defragment->id});
    }
    if (faults::is_experiment(*command) && experiments_ == nullptr) {
        return refuse(link, request.nonce, wire::RefusalCode::not_allowed,
                      "fault injection and tracing require a cluster created with --experiments");
    }
    if (is_audited(*command, node_)) {
        audit_.served(caller_of(clients_, link, client), "order", request.command);
    }
    const Result<std::string> done = run(*command);
    if (!done) {
        const bool bad = done.error().code == Errc::invalid_argument;
        return refuse(link, request.nonce, bad ? wire::RefusalCode::invalid : wire::RefusalCode::busy,
                      done.error().message);
    }
    sockets_.send(link, wire::ControlReply{request.nonce, *done});
}

Result<std::string> AdminRequests::run(const faults::ControlCommand& command) {
    if (const auto* fault = std::get_if<faults::Fault>(&command)) {
        return experiments_->apply(*fault);
    }
    if (const auto* unban = std::get_if<faults::Unban>(&command)) {
        std::ranges::for_each(unban->peers,
                              [this](std::uint16_t id) { sockets_.lift_ban(consensus::MemberNumber{id}); });
        return "{}";
    }
    if (std::holds_alternative<faults::StepClock>(command)) {
        return step_clock_on_command(node_);
    }
    if (const auto* since = std::get_if<faults::TraceSince>(&command)) {
        return experiments_->trace().json(since->us);
    }
    if (std::holds_alternative<faults::ActivityQuery>(command)) {
        return experiments_->activity();
    }
    return std::holds_alternative<faults::NetShow>(command) ? experiments_->links().json() : evidence_.json(own_id_);
}

// ---- Backups and proofs

void AdminRequests::backup(LinkId link, const consensus::ClientId& client, ServeClient task) {
    const std::uint64_t nonce = task.nonce;
    if (const kvstore::ClientRecord* record = current_record(client);
        record == nullptr || !kvstore::may_back_up(*record)) {
        audit_.denied(caller_of(clients_, link, client), "backup");
        return refuse(
            link, nonce, wire::RefusalCode::not_allowed,
            "only a client with the backup role, or with the admin permission on all keys, may take a backup");
    }
    if (!task.request) {
        audit_.served(caller_of(clients_, link, client), "backup");
        if (const Link* from = clients_.find(link)) {
            from->payer().account->spend(audit_entry_cost);
        }
    }
    submit(std::move(task));
}

void AdminRequests::prove(LinkId link, const consensus::ClientId& client, wire::StateProofAsk request) {
    const kvstore::ClientRecord* record = current_record(client);
    const std::uint64_t nonce = request.nonce;
    if (record == nullptr || !kvstore::may_read(*record, {request.key, request.end})) {
        audit_.denied(caller_of(clients_, link, client), "proof", kvstore::Range{request.key, request.end});
        return refuse(link, nonce, wire::RefusalCode::denied,
                      request.end ? "this client does not have permission to read that range"
                                  : "this client does not have permission to read that key");
    }
    submit({link, nonce, std::nullopt, ProofTask{std::move(request), *record}});
}

void AdminRequests::reply(AnswerClient answer) {
    const Link* link = clients_.find(answer.link);
    if (link != nullptr && !link->can_queue_large_frame()) {
        return refuse(answer.link, answer.nonce, wire::RefusalCode::busy, unread_responses_text);
    }
    if (auto* chunk = std::get_if<consensus::StateChunk>(&answer.answer)) {
        node_.client_backup(answer.link, wire::StateAnswer{answer.nonce, std::move(*chunk)});
    } else if (auto* proof = std::get_if<std::optional<consensus::CheckpointProof>>(&answer.answer)) {
        node_.client_backup(answer.link,
                            wire::CheckpointAnswer{answer.nonce, std::move(*proof), node_.executed_height()});
    } else if (auto* state = std::get_if<Result<wire::StateProofAnswer>>(&answer.answer)) {
        node_.client_state_proof(answer.link, answer.nonce, std::move(*state));
    } else if (auto* news = std::get_if<SnapshotNews>(&answer.answer)) {
        node_.client_snapshot(answer.link, {answer.nonce, std::nullopt, node_.executed_height(), std::move(news->proof),
                                            news->looked_at});
    } else if (auto* text = std::get_if<Result<std::string>>(&answer.answer)) {
        if (*text) {
            sockets_.send(answer.link, wire::ControlReply{answer.nonce, std::move(**text)});
        } else {
            refuse(answer.link, answer.nonce, wire::RefusalCode::busy, text->error().message);
        }
    }
}

}  // namespace loyal::replica
