// Implements collect_receipt() (collect.h), which asks the replicas until f+1 have signed the same receipt.
#include "client/proof/collect.h"

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "client/proof/collecting.h"
#include "client/proof/proof_content.h"
#include "client/session_types.h"

namespace loyal::proof {

namespace {

using namespace detail;
using consensus::ReplicaId;
using consensus::ReplicaIndex;

class ReceiptCollection {
 public:
    ReceiptCollection(client::Client& client, const ProofVerifier& verifier, const kvstore::Operation& operation,
                      const client::WriteResult& done)
        : client_(client),
          verifier_(verifier),
          operation_(kvstore::encode_operation(done.stored ? done.stored->operation : operation)),
          outcome_(done.stored ? done.stored->outcome : done.outcome),
          request_{0, done.session, done.outcome.seq, done.outcome.height} {}

    [[nodiscard]] Result<Proof> run(Clock::time_point deadline);

 private:
    void send_request(ReplicaIndex replica);  // Takes a replica index, as everywhere in this class.
    [[nodiscard]] std::size_t replicas() const { return verifier_.membership().replicas.size(); }
    // Records a response. Returns the signed receipt once f+1 replicas have signed the same one.
    [[nodiscard]] std::optional<SignedReceipt> take(ReplicaIndex from, const wire::ReceiptAnswer& answer);

    client::Client& client_;
    const ProofVerifier& verifier_;
    Bytes operation_;
    kvstore::Outcome outcome_;
    wire::ReceiptAsk request_;
    std::shared_ptr<Answers<wire::ReceiptAnswer>> answers_ = std::make_shared<Answers<wire::ReceiptAnswer>>();
    std::map<Bytes, SignedReceipt> receipts_;  // by the receipt's encoding
    std::multimap<Clock::time_point, ReplicaIndex> again_;
    std::size_t never_ = 0;  // Number of replicas that have failed permanently.
    std::string why_;        // The most recent error.
};

void ReceiptCollection::send_request(ReplicaIndex replica) {
    const ReplicaId number = to_public_id(verifier_.membership().id_of(replica));
    client_.receipt(number, request_, [answers = answers_, replica](const Result<wire::ReceiptAnswer>& answer) {
        answers->put(replica, answer);
    });
}

std::optional<SignedReceipt> ReceiptCollection::take(ReplicaIndex from, const wire::ReceiptAnswer& answer) {
    const kvstore::Receipt& receipt = answer.receipt;
    const auto digest = kvstore::executed_digest_of(receipt);
    const ReplicaSignature signature{from, answer.signature};
    const bool matches_request =
        receipt.operation == operation_ && receipt.outcome == outcome_ && receipt.session == request_.session && digest;
    if (!matches_request || !verifier_.signature_ok(receipt, *digest, signature)) {
        if (matches_request && verifier_.membership().epoch().value > 0) {
            again_.emplace(Clock::now() + retry_interval, from);  // The replica may still be in the previous epoch.
        } else {
            ++never_;
        }
        why_ = "replica " + std::to_string(verifier_.membership().id_of(from)) +
               " returned a receipt that is invalid or belongs to another operation";
        return std::nullopt;
    }
    SignedReceipt& of =
        receipts_.try_emplace(kvstore::encode_receipt(receipt), SignedReceipt{receipt, {}}).first->second;
    const auto place = std::ranges::lower_bound(of.signatures, from, {}, &ReplicaSignature::replica);
    if (place == of.signatures.end() || place->replica != from) {
        of.signatures.insert(place, signature);
    }
    return of.signatures.size() == verifier_.membership().quorum().w ? std::optional(of) : std::nullopt;
}

Result<Proof> ReceiptCollection::run(Clock::time_point deadline) {
    const std::size_t w = verifier_.membership().quorum().w;
    for (std::uint16_t id = 0; id < replicas(); ++id) {
        send_request(ReplicaIndex(id));
    }
    while (replicas() - never_ >= w && epoch_of(client_) == verifier_.membership().epoch()) {
        const auto now = Clock::now();
        if (now >= deadline) {
            return fail(Errc::timed_out, "the operation was executed, but fewer than " + std::to_string(w) +
                                             " replicas returned its receipt in time" +
                                             (why_.empty() ? "" : ": " + why_));
        }
        while (!again_.empty() && again_.begin()->first <= now) {
            send_request(again_.begin()->second);
            again_.erase(again_.begin());
        }
        auto given = answers_->next_until(again_.empty() ? deadline : std::min(deadline, again_.begin()->first));
        if (!given) {
            continue;
        }
        const auto& [from, answer] = *given;
        if (answer) {
            if (auto complete = take(from, *answer)) {
                const consensus::Membership& members = verifier_.membership();
                return Proof{members.context.cluster_id, std::move(*complete), members.epoch_certificates_from({})};
            }
        } else if (answer.error().code == Errc::unavailable) {
            why_ = answer.error().message;
            again_.emplace(Clock::now() + retry_interval, from);
        } else {
            why_ = answer.error().message;
            ++never_;
        }
    }
    return fail(Errc::not_found, "the operation was executed, but its receipt is not available from " +
                                     std::to_string(w) + " replicas: " + why_);
}

}  // namespace

Result<Proof> collect_receipt(client::Client& client, const ProofVerifier& verifier,
                              const kvstore::Operation& operation, const client::WriteResult& done,
                              client::Milliseconds timeout_ms) {
    const auto deadline = Clock::now() + std::chrono::milliseconds(timeout_ms.count());
    Proof proof = TRY(in_present_epoch(client, deadline, [&](const config::Cluster& cluster) {
        return ReceiptCollection(client, ProofVerifier(cluster), operation, done).run(deadline);
    }));
    TRY(verifier.check(proof));
    return proof;
}

Result<Proof> collect_receipt(client::Client& client, const ProofVerifier& verifier, const client::Committed& done,
                              client::Milliseconds timeout_ms) {
    return collect_receipt(client, verifier, done.operation(), done.written(), timeout_ms);
}

}  // namespace loyal::proof
