#include "client/proof/collect.h"

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>

namespace loyal::proof {

namespace {

using consensus::ReplicaId;
using Clock = std::chrono::steady_clock;

// Delay before retrying a replica that has not executed the block yet.
constexpr auto ask_again = std::chrono::milliseconds(20);
// How long to wait for other replicas after the first valid proof, in case they have a newer checkpoint. The round trip
// to a quorum is added.
constexpr auto newer_wait = std::chrono::milliseconds(50);

// How long to wait for the replicas to report their epoch.
constexpr std::uint64_t epoch_wait_ms = 1'000;
constexpr std::uint64_t certificate_wait_ms = 2'000;

consensus::Epoch epoch_of(const client::Client& client) {
    return client.cluster().membership().epoch();
}

std::chrono::milliseconds round_trip_of(const client::Client& client) {
    return std::chrono::milliseconds(client.connections().round_trip_ms);
}

// Runs `collect`, and runs it again if it failed and the membership has changed. Responses from different epochs cannot
// be combined (G12), and requests go unanswered during an epoch change.
template <class Collect>
Result<Proof> in_present_epoch(client::Client& client, Clock::time_point deadline, const Collect& collect) {
    std::optional<Clock::time_point> settled;
    while (true) {
        const config::Cluster cluster = client.cluster();
        const consensus::Epoch epoch = cluster.membership().epoch();
        auto proof = collect(cluster);
        if (proof || Clock::now() >= deadline) {
            return proof;
        }
        if (epoch_of(client) == epoch) {
            (void)client.poll_status_sync(epoch_wait_ms);
        }
        if (epoch_of(client) != epoch) {
            settled.reset();
            continue;
        }
        // Replicas that have just entered an epoch may briefly lack the last commits, and so cannot prove anything.
        settled = settled.value_or(Clock::now() + std::chrono::milliseconds(epoch_wait_ms) + 2 * round_trip_of(client));
        if (epoch.value == 0 || proof.error().code != Errc::unavailable || Clock::now() >= *settled) {
            return proof;
        }
        std::this_thread::sleep_for(ask_again);
    }
}

// Passes responses from the callbacks to the waiting thread. It outlives the collection, so late ones are harmless.
template <class Answer>
class Answers {
 public:
    using Given = std::pair<ReplicaId, Result<Answer>>;
    void put(ReplicaId from, Result<Answer> answer) {
        const std::lock_guard lock(mutex_);
        given_.emplace_back(from, std::move(answer));
        changed_.notify_one();
    }
    // Returns nullopt if no response arrives by the deadline.
    std::optional<Given> next_until(Clock::time_point deadline) {
        std::unique_lock lock(mutex_);
        if (!changed_.wait_until(lock, deadline, [this] { return !given_.empty(); })) {
            return std::nullopt;
        }
        Given first = std::move(given_.front());
        given_.pop_front();
        return first;
    }

 private:
    std::mutex mutex_;
    std::condition_variable changed_;
    std::deque<Given> given_;
};

class ReceiptCollection {
 public:
    ReceiptCollection(client::Client& client, const ProofVerifier& verifier, const kvstore::Operation& operation,
                      const client::WriteResult& done)
        : client_(client),
          verifier_(verifier),
          operation_(kvstore::encode_operation(operation)),
          outcome_(done.outcome),
          ask_{0, done.session, done.outcome.seq, done.outcome.height} {}

    [[nodiscard]] Result<Proof> run(Clock::time_point deadline);

 private:
    void ask(ReplicaId replica);  // Takes a replica index, as everywhere in this class.
    [[nodiscard]] std::size_t replicas() const { return verifier_.membership().replicas.size(); }
    // Records a response. Returns the signed receipt once f+1 replicas have signed the same one.
    [[nodiscard]] std::optional<SignedReceipt> take(ReplicaId from, const wire::ReceiptAnswer& answer);

    client::Client& client_;
    const ProofVerifier& verifier_;
    Bytes operation_;
    kvstore::Outcome outcome_;
    wire::ReceiptAsk ask_;
    std::shared_ptr<Answers<wire::ReceiptAnswer>> answers_ = std::make_shared<Answers<wire::ReceiptAnswer>>();
    std::map<Bytes, SignedReceipt> receipts_;  // by the receipt's encoding
    std::multimap<Clock::time_point, ReplicaId> again_;
    std::size_t never_ = 0;  // Number of replicas that have failed permanently.
    std::string why_;        // The most recent error.
};

void ReceiptCollection::ask(ReplicaId replica) {
    const ReplicaId number(verifier_.membership().number_of(replica));
    client_.receipt(number, ask_, [answers = answers_, replica](const Result<wire::ReceiptAnswer>& answer) {
        answers->put(replica, answer);
    });
}

std::optional<SignedReceipt> ReceiptCollection::take(ReplicaId from, const wire::ReceiptAnswer& answer) {
    const kvstore::Receipt& receipt = answer.receipt;
    const auto digest = kvstore::executed_digest_of(receipt);
    const ReplicaSignature signature{from, answer.signature};
    const bool is_asked =
        receipt.operation == operation_ && receipt.outcome == outcome_ && receipt.session == ask_.session && digest;
    if (!is_asked || !verifier_.signature_ok(receipt, *digest, signature)) {
        if (is_asked && verifier_.membership().epoch().value > 0) {
            again_.emplace(Clock::now() + ask_again, from);  // it may still be in the epoch before
        } else {
            ++never_;
        }
        why_ = "replica " + std::to_string(verifier_.membership().number_of(from)) +
               " returned a receipt that is invalid or belongs to another operation";
        return std::nullopt;
    }
    SignedReceipt& of =
        receipts_.try_emplace(kvstore::encode_receipt(receipt), SignedReceipt{receipt, {}}).first->second;
    const auto place = std::lower_bound(of.signatures.begin(), of.signatures.end(), from,
                                        [](const ReplicaSignature& each, ReplicaId id) { return each.replica < id; });
    if (place == of.signatures.end() || place->replica != from) {
        of.signatures.insert(place, signature);
    }
    return of.signatures.size() == verifier_.membership().quorum().w ? std::optional(of) : std::nullopt;
}

Result<Proof> ReceiptCollection::run(Clock::time_point deadline) {
    const std::size_t w = verifier_.membership().quorum().w;
    for (std::uint16_t id = 0; id < replicas(); ++id) {
        ask(ReplicaId(id));
    }
    while (replicas() - never_ >= w && epoch_of(client_) == verifier_.membership().epoch()) {
        const auto now = Clock::now();
        if (now >= deadline) {
            return fail(Errc::timed_out, "the operation was executed, but fewer than " + std::to_string(w) +
                                             " replicas returned its receipt in time" +
                                             (why_.empty() ? "" : ": " + why_));
        }
        while (!again_.empty() && again_.begin()->first <= now) {
            ask(again_.begin()->second);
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
                return Proof{members.context.cluster_id, std::move(*complete), members.handovers_from({})};
            }
        } else if (answer.error().code == Errc::unavailable) {
            why_ = answer.error().message;
            again_.emplace(Clock::now() + ask_again, from);
        } else {
            why_ = answer.error().message;
            ++never_;
        }
    }
    return fail(Errc::not_found, "the operation was executed, but its receipt is not available from " +
                                     std::to_string(w) + " replicas: " + why_);
}

Result<Proof> newest_state_proof(client::Client& client, const config::Cluster& cluster, const ProofVerifier& verifier,
                                 ByteView key, Clock::time_point deadline) {
    const auto answers = std::make_shared<Answers<wire::StateProofAnswer>>();
    const std::size_t n = cluster.replicas.size();
    for (const config::ReplicaEntry& replica : cluster.replicas) {
        const std::uint16_t id = replica.id;
        client.state_proof(
            ReplicaId(id), Bytes(key.begin(), key.end()),
            [answers, id](const Result<wire::StateProofAnswer>& answer) { answers->put(ReplicaId(id), answer); });
    }
    std::optional<Proof> newest;
    Error why{Errc::timed_out, "no replica responded in time"};
    for (std::size_t missing = n; missing > 0; --missing) {
        const auto given = answers->next_until(deadline);
        if (!given) {
            break;
        }
        if (!given->second) {
            why = given->second.error();
            continue;
        }
        const kvstore::StateProof& state = given->second->proof;
        // A certificate may be of an earlier epoch than the replica that gives it.
        const consensus::Membership now = client.cluster().membership();
        const consensus::Epoch epoch = state.certified ? consensus::epoch_of(state.certified->view) : now.epoch();
        Proof proof{cluster.cluster_id, state, now.handovers_from({}, epoch.value)};
        const bool is_asked = std::equal(state.record.key.begin(), state.record.key.end(), key.begin(), key.end());
        const auto checked = verifier.check(proof);
        if (!is_asked || !checked) {
            why = {Errc::unauthentic, "replica " + std::to_string(given->first.value) + " returned an invalid proof" +
                                          (checked ? "" : ": " + checked.error().message)};
            continue;
        }
        if (!newest || std::get<kvstore::StateProof>(newest->content).root().height < state.root().height) {
            newest = std::move(proof);
        }
        deadline = std::min(deadline, Clock::now() + newer_wait + round_trip_of(client));
    }
    return newest ? Result<Proof>(std::move(*newest)) : tl::unexpected(why);
}

// Returns true if the block that carries the first checkpoint is committed. After a fast commit (N6), its certificate
// follows a moment later.
bool is_checkpoint_due(client::Client& client, const config::Cluster& cluster, ByteView key) {
    kvstore::Range range{Bytes(key.begin(), key.end())};
    range.keys_only = true;
    const client::ReadResult read =
        client.read_sync(range, {.timeout_ms = certificate_wait_ms + 2 * client.connections().round_trip_ms});
    return cluster.checkpoint_interval > 0 && read.executed.value >= 2 * cluster.checkpoint_interval;
}

}  // namespace

Result<Proof> collect_receipt(client::Client& client, const ProofVerifier& verifier,
                              const kvstore::Operation& operation, const client::WriteResult& done,
                              std::uint64_t timeout_ms) {
    const auto deadline = Clock::now() + std::chrono::milliseconds(timeout_ms);
    Proof proof = TRY(in_present_epoch(client, deadline, [&](const config::Cluster& cluster) {
        return ReceiptCollection(client, ProofVerifier(cluster), operation, done).run(deadline);
    }));
    TRY(verifier.check(proof));
    return proof;
}

Result<Proof> collect_state_proof(client::Client& client, const ProofVerifier& verifier, ByteView key,
                                  std::uint64_t timeout_ms) {
    const auto deadline = Clock::now() + std::chrono::milliseconds(timeout_ms);
    return in_present_epoch(client, deadline, [&](const config::Cluster& cluster) {
        const auto is_lacking = [](const Result<Proof>& proof) {
            return !proof && proof.error().code == Errc::unavailable;
        };
        auto proof = newest_state_proof(client, cluster, verifier, key, deadline);
        if (is_lacking(proof) && is_checkpoint_due(client, cluster, key)) {
            const auto until = std::min(
                deadline, Clock::now() + std::chrono::milliseconds(certificate_wait_ms) + 2 * round_trip_of(client));
            while (is_lacking(proof) && Clock::now() + ask_again < until) {
                std::this_thread::sleep_for(ask_again);
                proof = newest_state_proof(client, cluster, verifier, key, deadline);
            }
        }
        return proof;
    });
}

}  // namespace loyal::proof
