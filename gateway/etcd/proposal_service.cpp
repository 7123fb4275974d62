// Runs the requests on proposals (key_proposals.h) on a thread of their user, in the order of their arrival.
#include <fmt/format.h>

#include "gateway/etcd/key_proposals.h"
#include "gateway/etcd/services.h"

namespace loyal::gateway {

namespace {

constexpr std::size_t proposal_calls_of_user_max = 64, proposal_calls_max = 256;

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
    if (backend.proposal_calls >= proposal_calls_of_user_max || backend.shared.proposal_calls >= proposal_calls_max) {
        return errors::too_many_requests;
    }
    ++backend.proposal_calls;
    ++backend.shared.proposal_calls;
    // The reference is weak, because a call must be destroyed on the server's thread.
    auto done = backend.back<ProposalReply<Response>>(
        [&backend, weak = std::weak_ptr<Call>(call)](const ProposalReply<Response>& reply) {
            --backend.proposal_calls;
            --backend.shared.proposal_calls;
            const CallPtr waiting = weak.lock();
            if (waiting && reply) {
                backend.finish(*waiting, *reply);
            } else if (waiting) {
                std::visit([&](const auto& error) { backend.fail(*waiting, error); }, reply.error());
            }
        });
    const std::stop_token gone = call->gone.get_token();
    backend.proposal_thread.add(
        [proposals = KeyProposals(backend.client(), backend.user->client, backend.keyring, gone), serve, request, gone,
         done]() mutable {
            done(gone.stop_requested() ? ProposalReply<Response>(errors::timed_out) : (proposals.*serve)(request));
        });
    return {};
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

Reply<void> serve_approve(Backend& backend, const CallPtr& call, const etcd::ProposalRequest& request) {
    return queue_proposal_call(backend, call, request, &KeyProposals::approve);
}

Reply<void> serve_withdraw(Backend& backend, const CallPtr& call, const etcd::ProposalRequest& request) {
    return queue_proposal_call(backend, call, request, &KeyProposals::withdraw);
}

}  // namespace loyal::gateway
