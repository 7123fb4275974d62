// Returns state proofs (docs/develop/receipts.md). Collecting one blocks, so each user has a thread for that, and a
// slow proof delays no other user.
#include "client/proof/collect.h"
#include "gateway/etcd/services.h"
#include "kvstore/operation/long_keys.h"

namespace loyal::gateway {

namespace {

constexpr std::size_t pending_proofs_of_user_max = 8, pending_proofs_max = 32;
constexpr std::size_t served_proof_bytes_max = 16U << 20U;

Reply<void> check_proof_request(const etcd::ProofRequest& request) {
    if (request.key().empty()) {
        return errors::empty_key;
    }
    const std::string& end = request.range_end();
    if (const std::size_t longest = std::max(request.key().size(), end.size()); longest > limits::tree_key_bytes_max) {
        return refuse(Code::invalid_argument, kvstore::explain_oversized_key("key", longest));
    }
    if (!end.empty() && end != std::string(1, 0) && end <= request.key()) {
        return refuse(Code::invalid_argument, "the range is empty; range_end must sort after key");
    }
    if (request.snapshot() && request.checkpoint()) {
        return refuse(Code::invalid_argument, "snapshot and checkpoint cannot be combined");
    }
    return request.limit() < 0 ? refuse(Code::invalid_argument, "limit must not be negative") : Reply<void>();
}

Result<proof::Proof> collect_requested_proof(client::Client& client, const etcd::ProofRequest& request,
                                             std::uint64_t timeout_ms) {
    const proof::ProofVerifier verifier(client.cluster());
    const proof::StateProofOptions options{.from_checkpoint = request.checkpoint(),
                                           .boundary_keys = request.boundary_keys(),
                                           .from_checkpoint_name = "the field `checkpoint`",
                                           .boundary_keys_name = "the field `boundary_keys`"};
    const std::string& end = request.range_end();
    if (end.empty()) {
        return proof::collect_state_proof(client, verifier, view_of(request.key()), timeout_ms, options);
    }
    const proof::ProofRange range{.begin = bytes_of(request.key()),
                                  .end = end == std::string(1, 0) ? Bytes() : bytes_of(end),
                                  .limit = static_cast<std::uint64_t>(request.limit()),
                                  .bytes_max = served_proof_bytes_max};
    return proof::collect_range_proof(client, verifier, range, timeout_ms, options);
}

Ending ending_of_proof_error(const Error& error) {
    switch (error.code) {
        case Errc::permission: return errors::denied.error();
        case Errc::invalid_argument: return {Code::invalid_argument, error.message};
        default: return {Code::unavailable, error.message};
    }
}

class ProofHandler final : public Handler {
 public:
    ProofHandler(Backend& backend, CallPtr call) : backend_(backend), call_(std::move(call)) {}

    void take(const Message& message) override {
        const auto& request = static_cast<const etcd::ProofRequest&>(message);
        if (!backend_.goes_on(*call_, check_proof_request(request))) {
            return;
        }
        if (backend_.pending_proofs >= pending_proofs_of_user_max ||
            backend_.shared.pending_proofs >= pending_proofs_max) {
            return backend_.fail(*call_, errors::too_many_requests.error());
        }
        ++backend_.pending_proofs;
        ++backend_.shared.pending_proofs;
        // The reference is weak, because a call must be destroyed on the server's thread.
        auto done = backend_.back<Result<Bytes>>(
            [&backend = backend_, weak = std::weak_ptr<Call>(call_)](const Result<Bytes>& file) {
                --backend.pending_proofs;
                --backend.shared.pending_proofs;
                if (const CallPtr call = weak.lock()) {
                    respond(backend, *call, file);
                }
            });
        const std::uint64_t timeout_ms =
            std::min(call_->timeout_ms != 0 ? call_->timeout_ms : UINT64_MAX, backend_.shared.timeout_ms);
        backend_.proof_thread.add(
            [&client = backend_.client(), request, timeout_ms, gone = call_->gone.get_token(), done]() mutable {
                done(gone.stop_requested()
                         ? Result<Bytes>(fail(Errc::unavailable, "the request was canceled"))
                         : collect_requested_proof(client, request, timeout_ms).transform(proof::encode_proof));
            });
    }

 private:
    static void respond(Backend& backend, Call& call, const Result<Bytes>& file) {
        if (!file) {
            return backend.fail(call, ending_of_proof_error(file.error()));
        }
        etcd::ProofResponse response;
        response.set_proof(string_of(*file));
        call.send_file(response, response.proof());
        call.end({});
    }

    Backend& backend_;
    CallPtr call_;
};

}  // namespace

std::shared_ptr<Handler> serve_proof(Backend& backend, CallPtr call) {
    return std::make_shared<ProofHandler>(backend, std::move(call));
}

}  // namespace loyal::gateway
