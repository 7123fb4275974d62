// Runs the requests on proposals (key_proposals.h) and on records (record_reads.h) on threads of their user. Each kind
// runs in the order of its arrival.
#include <fmt/format.h>

#include "gateway/etcd/key_proposals.h"
#include "gateway/etcd/record_reads.h"
#include "gateway/etcd/services.h"

namespace loyal::gateway {

namespace {

constexpr std::size_t queued_calls_of_user_max = 64, queued_calls_max = 256;

// A thread of the user, and how many calls of the user and of all users wait for such a thread.
struct CallQueue {
    JobThread& thread;
    std::size_t &of_user, &of_all;
};

// `serve` takes the token that shows whether the caller is gone.
template <class Response, class Serve>
Reply<void> queue_blocking_call(Backend& backend, const CallPtr& call, CallQueue queue, Serve serve) {
    if (queue.of_user >= queued_calls_of_user_max || queue.of_all >= queued_calls_max) {
        return errors::too_many_requests;
    }
    ++queue.of_user;
    ++queue.of_all;
    // The reference is weak, because a call must be destroyed on the server's thread.
    auto done = backend.back<ProposalReply<Response>>(
        [&backend, queue, weak = std::weak_ptr<Call>(call)](const ProposalReply<Response>& reply) {
            --queue.of_user;
            --queue.of_all;
            const CallPtr waiting = weak.lock();
            if (waiting && reply) {
                backend.finish(*waiting, *reply);
            } else if (waiting) {
                std::visit([&](const auto& error) { backend.fail(*waiting, error); }, reply.error());
            }
        });
    queue.thread.add([serve = std::move(serve), gone = call->gone.get_token(), done] {
        done(gone.stop_requested() ? ProposalReply<Response>(errors::timed_out) : serve(gone));
    });
    return {};
}

template <class Request, class Response>
Reply<void> queue_proposal_call(Backend& backend, const CallPtr& call, const Request& request,
                                ProposalReply<Response> (KeyProposals::*serve)(const Request&)) {
    if (!backend.user) {
        return refuse(Code::permission_denied,
                      "proposals are off, because this gateway has no users; start it with a --users-file in which "
                      "the caller has `proposals = true`");
    }
    if (!backend.user->uses_proposals) {
        return refuse(Code::permission_denied,
                      fmt::format("proposals are off for the user {:?}; set `proposals = true` in its entry of the "
                                  "--users-file",
                                  backend.user->name));
    }
    return queue_blocking_call<Response>(
        backend, call, {backend.proposal_thread, backend.proposal_calls, backend.shared.proposal_calls},
        [&client = backend.client(), keyring = backend.keyring, serve, request](const std::stop_token& gone) {
            return (KeyProposals(client, keyring, gone).*serve)(request);
        });
}

// These reads have their own thread and limits, because comparing a long journal must not delay approvals.
template <class Request, class Response>
Reply<void> queue_record_call(Backend& backend, const CallPtr& call, const Request& request,
                              ProposalReply<Response> (*serve)(client::Client&, const crypto::Keyring*,
                                                               const Request&)) {
    return queue_blocking_call<Response>(
        backend, call, {backend.record_thread, backend.record_calls, backend.shared.record_calls},
        [&client = backend.client(), keyring = backend.keyring, serve, request](const std::stop_token&) {
            return serve(client, keyring.get(), request);
        });
}

}  // namespace

Reply<void> serve_propose(Backend& backend, const CallPtr& call, const etcd::ProposeRequest& request) {
    TRY(request.has_value() ? backend.check_alarms() : Reply<void>());
    return queue_proposal_call(backend, call, request, &KeyProposals::propose);
}

Reply<void> serve_proposals(Backend& backend, const CallPtr& call, const etcd::ProposalListRequest& request) {
    return queue_proposal_call(backend, call, request, &KeyProposals::list);
}

Reply<void> serve_proposal(Backend& backend, const CallPtr& call, const etcd::ProposalRequest& request) {
    return queue_proposal_call(backend, call, request, &KeyProposals::get);
}

Reply<void> serve_approve(Backend& backend, const CallPtr& call, const etcd::ApproveRequest& request) {
    return queue_proposal_call(backend, call, request, &KeyProposals::approve);
}

Reply<void> serve_withdraw(Backend& backend, const CallPtr& call, const etcd::ProposalRequest& request) {
    return queue_proposal_call(backend, call, request, &KeyProposals::withdraw);
}

Reply<void> serve_reject(Backend& backend, const CallPtr& call, const etcd::ProposalRequest& request) {
    return queue_proposal_call(backend, call, request, &KeyProposals::reject);
}

Reply<void> serve_records(Backend& backend, const CallPtr& call, const etcd::RecordRangeRequest& request) {
    return queue_record_call(backend, call, request, read_records);
}

Reply<void> serve_journal(Backend& backend, const CallPtr& call, const etcd::JournalRequest& request) {
    return queue_record_call(backend, call, request, read_journal);
}

}  // namespace loyal::gateway
