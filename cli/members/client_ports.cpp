#include "cli/members/client_ports.h"

#include <thread>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <boost/asio/executor_work_guard.hpp>

#include "cli/members/local_learners.h"
#include "cli/terminal/interrupt.h"
#include "config/epochs.h"
#include "net/dialer.h"

namespace loyal::cli {
namespace {

constexpr std::chrono::milliseconds port_connect_timeout{2'000}, port_retry_pause{500};

enum class TcpResponse : std::uint8_t { none, unknown_host, accepts_or_refuses };

TcpResponse tcp_response_at(const config::HostPort& where) {
    boost::asio::io_context loop;
    const auto work = boost::asio::make_work_guard(loop);
    net::Dialer dialer(loop);
    TcpResponse response = TcpResponse::none;
    dialer.dial(where.host, where.port, 0, [&](const Result<net::Dialer::Socket>& socket) {
        if (socket || socket.error().code == Errc::not_found) {
            response = socket ? TcpResponse::accepts_or_refuses : TcpResponse::unknown_host;
        }
        loop.stop();
    });
    loop.run_for(port_connect_timeout);
    return dialer.was_refused() ? TcpResponse::accepts_or_refuses : response;
}

bool is_added_or_moved(const consensus::Configuration& before, const consensus::Member& member) {
    const consensus::Member* old = before.member(member.number);
    return old == nullptr || old->name != member.name || old->address != member.address;
}

bool may_rotate_key(const MembersSnapshot& snapshot, const consensus::Member& member) {
    const consensus::Member* old = snapshot.configuration.member(member.number);
    return old != nullptr && old->name == member.name && !snapshot.faulty.contains(member.id());
}

bool may_need_approval(ApproverClient& approver, const consensus::Configuration& next) {
    const auto latest = approver.query(QueryTimeout::brief);
    const consensus::Proposal* pending = latest ? latest->proposal(next) : nullptr;
    return !latest || (pending != nullptr && !pending->approved);
}

struct ClientPortFindings {
    std::vector<std::string> problems;
    bool is_blocked = false;  // False if every problem may be just a replica or a machine that has not been started.
};

void check_client_port(const ApproverClient& approver, const MembersSnapshot& snapshot, const consensus::Member& member,
                       ClientPortFindings& findings) {
    const config::ReplicaEntry entry = config::entry_of(snapshot.cluster, member);
    const config::HostPort where = approver.overrides().client_address(entry);
    const Result<net::EpochAnswer> answer = approver.probe(where);
    const std::optional<AwaitedReplica> problem = client_port_problem(approver, snapshot, member, answer);
    if (!problem) {
        return;
    }
    const config::HostPort peer_address = approver.overrides().peer_address(entry);
    const bool is_running = answer || approver.probe(peer_address);
    const TcpResponse response = tcp_response_at(where);
    // A member that moves opens its new client port only in the next epoch, so only the path to it can be checked.
    const bool moves =
        snapshot.configuration.member(member.key) != nullptr || (!is_running && may_rotate_key(snapshot, member));
    if (moves && !answer && response == TcpResponse::accepts_or_refuses) {
        return;
    }
    findings.problems.push_back(fmt::format("replica {} {}{}", member.number, moves ? "" : "(new) ", problem->why));
    findings.is_blocked |= is_running || (response == TcpResponse::none &&
                                          tcp_response_at(peer_address) == TcpResponse::accepts_or_refuses);
}

ClientPortFindings check_client_ports(const ApproverClient& approver, const MembersSnapshot& snapshot,
                                      const consensus::Configuration& next) {
    ClientPortFindings findings;
    for (const consensus::Member& member : next.members) {
        if (is_added_or_moved(snapshot.configuration, member) && !is_local_learner(snapshot.cluster, member.key)) {
            check_client_port(approver, snapshot, member, findings);
        }
    }
    return findings;
}

// The circumstances of a check that has found a problem.
struct PortCheck {
    bool others_approve_later = false;  // True for a new proposal that needs further approvals.
    bool is_late = false;               // True after the deadline.
    bool is_blocked = false;            // See ClientPortFindings.
    bool is_first_of_no_wait = false;
};
enum class PortDecision : std::uint8_t { approve, wait, check_again, refuse };

PortDecision decide_on_port_problem(const PortCheck& check) {
    if (check.others_approve_later) {
        return PortDecision::approve;  // A change may be proposed before its machines exist.
    }
    if (!check.is_late) {
        return PortDecision::wait;
    }
    if (!check.is_blocked) {
        return PortDecision::approve;  // A script may approve with --no-wait or --timeout, and then start the learner.
    }
    // Even --no-wait checks twice, because the learner may have started between two probes.
    return check.is_first_of_no_wait ? PortDecision::check_again : PortDecision::refuse;
}

}  // namespace

Answer<void> await_client_ports(ApproverClient& approver, const MembersSnapshot& snapshot,
                                const consensus::Configuration& next, const Waiting& waiting) {
    const bool is_pending = snapshot.proposal(next) != nullptr;
    for (std::string previous; !waiting.skips_client_ports;) {
        const ClientPortFindings findings = check_client_ports(approver, snapshot, next);
        if (findings.problems.empty() || (is_pending && !may_need_approval(approver, next))) {
            break;
        }
        const std::string text = fmt::format("{}", fmt::join(findings.problems, "\n"));
        const PortDecision decision = decide_on_port_problem(
            {.others_approve_later = !is_pending && snapshot.configuration.approvals_needed() > 1,
             .is_late = waiting.is_late(),
             .is_blocked = findings.is_blocked,
             .is_first_of_no_wait = waiting.no_wait && previous.empty()});
        if (decision == PortDecision::approve) {
            print_error("warning: approving although " + text + "\n");
            break;
        }
        const std::atomic<bool>& interrupted = catch_interrupt(SecondInterrupt::ends_program);
        if (std::exchange(previous, text) != text && decision == PortDecision::wait) {
            print_error(fmt::format("waiting to approve: {}. {}\n", text, skip_client_ports_hint));
        }
        std::this_thread::sleep_for(port_retry_pause);
        if (decision == PortDecision::refuse || interrupted) {
            return refuse(Exit::negative, "client_port",
                          fmt::format("nothing was approved: {}. {}", text, skip_client_ports_hint));
        }
    }
    return {};
}

std::map<MemberNumber, AwaitedReplica> unreachable_new_members(const ApproverClient& approver,
                                                               const MembersSnapshot& snapshot,
                                                               const consensus::Configuration& before) {
    std::map<MemberNumber, AwaitedReplica> found;
    for (const MemberStatus& status : snapshot.members) {
        const consensus::Member* member = snapshot.configuration.member(status.number);
        if (status.reachable || member == nullptr || !is_added_or_moved(before, *member)) {
            continue;
        }
        const config::HostPort where = approver.overrides().client_address(config::entry_of(snapshot.cluster, *member));
        if (auto problem = client_port_problem(approver, snapshot, *member, approver.probe(where))) {
            problem->why += fmt::format(". {}", skip_client_ports_hint);
            found[status.number] = std::move(*problem);
        }
    }
    return found;
}

}  // namespace loyal::cli
