// Collects state proofs. The first response fixes the checkpoint. In state format 3, the other pages of a range and the
// signatures for its gaps are then requested for that checkpoint. A snapshot takes the checkpoint's place once f+1
// replicas have signed its root.
#include <algorithm>
#include <map>
#include <memory>
#include <set>

#include "client/proof/boundary_keys.h"
#include "client/proof/collect.h"
#include "client/proof/collecting.h"
#include "client/proof/proof_content.h"
#include "client/replica_requests.h"
#include "kvstore/checkpoint/tree_proof_check.h"

namespace loyal::proof {

namespace {

using namespace detail;
using consensus::ReplicaId;
using consensus::ReplicaIndex;
using kvstore::PageRequest;
using std::chrono::milliseconds;
using StateAnswers = Answers<wire::StateProofAnswer>;

// How long to wait for the other replicas once a quorum has responded and one proof is valid, in case they have a newer
// checkpoint. The round trip to a quorum is added.
constexpr milliseconds newer_wait{50};
// How long to retry while replicas are about to get a checkpoint or its certificate.
constexpr milliseconds certificate_wait{2'000};
// How long to wait for a page before asking another replica as well. The round trip to a quorum is added.
constexpr milliseconds page_wait{1'000};
// How long to wait before requesting a snapshot again, or asking for one that the replicas are still writing.
constexpr milliseconds snapshot_retry{limits::proof_snapshot_pause_ms / 8}, snapshot_poll{50};
// How long the replicas may take to write a snapshot before another one is requested.
constexpr milliseconds snapshot_wait{5'000};
// The number of attempts to collect a proof whose checkpoint keeps being discarded.
constexpr int proof_attempts_max = 3;

Error invalid_proof_from(ReplicaId replica, const Error& why) {
    return {Errc::unauthentic,
            "replica " + std::to_string(replica.value) + " returned an invalid proof: " + why.message};
}

// Adds to `error` that `option` would have the given effect.
Error with_remedy(Error error, const std::string& option, const char* effect) {
    if (!option.empty()) {
        error.message += "; " + option + " " + effect;
    }
    return error;
}

wire::StateProofAsk message_for(const PageRequest& request) {
    return {.key = request.begin, .end = request.end, .limit = request.limit, .reverse = request.reverse};
}

// One attempt to collect a proof, under one membership and at one checkpoint. Replicas are named by their IDs.
class StateCollection {
 public:
    StateCollection(client::Client& client, const config::Cluster& cluster, const ProofVerifier& verifier)
        : client_(client), cluster_(cluster), verifier_(verifier), signers_(cluster) {}

    // Returns the newest valid proof that the replicas have for the key, or for the first page of the range.
    [[nodiscard]] Result<Proof> first_page(const PageRequest& request, Clock::time_point deadline);
    // Works like first_page(), for the newest snapshot. Fails with Errc::unavailable unless that has reached `height`
    // and `revision`.
    [[nodiscard]] Result<Proof> first_snapshot_page(const PageRequest& request, consensus::Height height,
                                                    kvstore::Revision revision, Clock::time_point deadline);
    // Extends the result of first_page() to the rest of `range`.
    [[nodiscard]] Result<Proof> other_pages(Proof first, const ProofRange& range, milliseconds page_timeout);
    // Replaces the boundary keys of a complete proof with signed gaps, unless `options` asks for those keys.
    [[nodiscard]] Result<Proof> finish(Proof proof, const StateProofOptions& options, Clock::time_point deadline);

 private:
    void send_request(ReplicaId replica, const wire::StateProofAsk& request,
                      const std::shared_ptr<StateAnswers>& answers);
    [[nodiscard]] std::shared_ptr<StateAnswers> query_all(const wire::StateProofAsk& message);
    [[nodiscard]] Result<Proof> verified(kvstore::StateProof state, const PageRequest& request,
                                         Clock::time_point deadline);
    [[nodiscard]] Result<kvstore::RangeProof> next_page(const kvstore::StateRoot& root, const PageRequest& request,
                                                        Clock::time_point deadline);
    [[nodiscard]] Result<void> accept_page(const kvstore::RangeProof& page, const kvstore::StateRoot& root,
                                           const PageRequest& request, Clock::time_point deadline);
    [[nodiscard]] Result<std::vector<kvstore::GapSignature>> sign_gap(const kvstore::StateRoot& root,
                                                                      const kvstore::KeyGap& gap,
                                                                      Clock::time_point deadline);
    [[nodiscard]] Result<void> sign_gaps(const kvstore::StateRoot& root, const std::vector<kvstore::KeyGap>& gaps,
                                         Clock::time_point deadline);
    [[nodiscard]] Bytes epoch_certificates_to_root(const kvstore::StateProof& state) const;
    [[nodiscard]] Result<void> attach_gaps(Proof& proof) const;

    client::Client& client_;
    const config::Cluster& cluster_;
    const ProofVerifier& verifier_;
    const ProofVerifier signers_;  // Verifies the signatures for gaps, which are made in the epoch of `cluster_`.
    std::size_t pages_ = 0;
    std::set<ReplicaId> slow_;  // The replicas that failed to send a page in time.
    // The signatures collected so far, by the content that replica 0 would sign.
    std::map<Bytes, std::vector<kvstore::GapSignature>> gaps_;
};

void StateCollection::send_request(ReplicaId replica, const wire::StateProofAsk& request,
                                   const std::shared_ptr<StateAnswers>& answers) {
    client::ReplicaRequests(client_).state_proof(
        replica, request,
        [answers, replica](const Result<wire::StateProofAnswer>& answer) { answers->put(replica, answer); });
}

std::shared_ptr<StateAnswers> StateCollection::query_all(const wire::StateProofAsk& message) {
    auto answers = std::make_shared<StateAnswers>();
    for (const config::ReplicaEntry& replica : cluster_.replicas) {
        send_request(ReplicaId(replica.id), message, answers);
    }
    return answers;
}

// ---- Gaps

Result<std::vector<kvstore::GapSignature>> StateCollection::sign_gap(const kvstore::StateRoot& root,
                                                                     const kvstore::KeyGap& gap,
                                                                     Clock::time_point deadline) {
    const wire::StateProofAsk request{.key = gap.begin, .end = gap.end, .checkpoint = root.height, .wants_gap = true};
    const auto answers = query_all(request);
    const consensus::Membership& members = signers_.membership();
    const std::size_t needed = members.quorum().w;
    const auto retry_until = Clock::now() + certificate_wait;
    std::vector<kvstore::GapSignature> signatures;
    std::deque<std::pair<Clock::time_point, ReplicaId>> again;
    Error why{Errc::timed_out, "the replicas did not respond in time"};
    std::map<ReplicaId, Error> unavailable;
    for (std::size_t possible = cluster_.replicas.size(); possible >= needed && signatures.size() < needed;) {
        auto given = answers->next_until(again.empty() ? deadline : std::min(deadline, again.front().first));
        if (!given && Clock::now() >= deadline) {
            break;
        }
        if (!given) {
            send_request(again.front().second, request, answers);
            again.pop_front();
            continue;
        }
        const auto& [from, answer] = *given;
        if (answer && answer->gap && answer->gap->statement.root == root && answer->gap->statement.gap == gap &&
            signers_.gap_signature_ok(*answer->gap) && members.id_of(answer->gap->statement.replica) == from.value) {
            signatures.push_back({answer->gap->statement.replica, answer->gap->signature});
            continue;
        }
        why = answer ? invalid_proof_from(from, {Errc::unauthentic, "its signature is not valid for the gap"})
                     : answer.error();
        if (why.code == Errc::unavailable) {
            unavailable.emplace(from, why);
        }
        if (why.code == Errc::unavailable && Clock::now() < retry_until) {
            again.emplace_back(Clock::now() + retry_interval, from);
        } else {
            --possible;
        }
    }
    if (signatures.size() < needed) {
        if (unavailable.size() >= needed) {  // A Byzantine replica's error must not prevent a new attempt.
            why = unavailable.begin()->second;
        }
        // A refusal to sign means that the page was false, and not that the caller's request was invalid.
        return fail(
            why.code == Errc::invalid_argument ? Errc::unauthentic : why.code,
            "fewer than " + std::to_string(needed) + " replicas confirmed that no key is missing: " + why.message);
    }
    std::ranges::sort(signatures, {}, &kvstore::GapSignature::replica);
    return signatures;
}

Result<void> StateCollection::sign_gaps(const kvstore::StateRoot& root, const std::vector<kvstore::KeyGap>& gaps,
                                        Clock::time_point deadline) {
    for (const kvstore::KeyGap& gap : gaps) {
        Bytes name = kvstore::gap_content({root, gap, {}});
        if (!gaps_.contains(name)) {
            auto signatures = TRY(sign_gap(root, gap, deadline));
            gaps_.emplace(std::move(name), std::move(signatures));
        }
    }
    return {};
}

// The certificate may be from an earlier epoch than the one that the responding replica is in.
Bytes StateCollection::epoch_certificates_to_root(const kvstore::StateProof& state) const {
    const consensus::Membership now = client_.cluster().membership();
    const consensus::Epoch epoch = state.certified ? consensus::epoch_of(state.certified->view) : now.epoch();
    return now.epoch_certificates_from({}, epoch.value);
}

Result<void> StateCollection::attach_gaps(Proof& proof) const {
    auto& state = std::get<kvstore::StateProof>(proof.content());
    const auto checked = TRY(kvstore::check_range_proof(state.tree->range, state.root().root));
    state.tree->gaps.clear();
    for (const kvstore::KeyGap& gap : checked.gaps) {
        if (const auto found = gaps_.find(kvstore::gap_content({state.root(), gap, {}})); found != gaps_.end()) {
            state.tree->gaps.push_back(found->second);
        }
    }
    proof.handovers =
        checked.gaps.empty() ? epoch_certificates_to_root(state) : signers_.membership().epoch_certificates_from({});
    return {};
}

// ---- Pages

// A Byzantine replica can hide keys in a gap, so a page counts only once its gaps are signed.
Result<void> StateCollection::accept_page(const kvstore::RangeProof& page, const kvstore::StateRoot& root,
                                          const PageRequest& request, Clock::time_point deadline) {
    const auto checked = TRY(kvstore::check_page(page, request, root.root));
    return sign_gaps(root, checked.gaps, deadline);
}

Result<Proof> StateCollection::verified(kvstore::StateProof state, const PageRequest& request,
                                        Clock::time_point deadline) {
    if (state.certified.has_value() == state.vouched.has_value()) {
        return fail(Errc::unauthentic, "it has no state root");
    }
    Bytes epoch_certificates = epoch_certificates_to_root(state);
    Proof proof{cluster_.cluster_id, std::move(state), std::move(epoch_certificates)};
    auto& given = std::get<kvstore::StateProof>(proof.content());
    if (given.tree) {
        given.tree->gaps.clear();
        TRY(verifier_.check_root(proof));
        TRY(accept_page(given.tree->range, given.root(), request, deadline));
        TRY(attach_gaps(proof));
    } else if (request.end || given.record.key != request.begin) {
        return fail(Errc::unauthentic, "the proof is for other keys");
    }
    TRY(verifier_.check(proof));
    return proof;
}

Result<Proof> StateCollection::first_page(const PageRequest& request, Clock::time_point deadline) {
    const auto answers = query_all(message_for(request));
    const consensus::Quorum quorum = signers_.membership().quorum();
    std::optional<Proof> newest;
    std::vector<Error> unavailable;
    Error why{Errc::timed_out, "no replica responded in time"};
    auto wait_until = deadline;
    for (std::size_t missing = cluster_.replicas.size(); missing > 0; --missing) {
        if (cluster_.replicas.size() - missing >= quorum.q && (newest || unavailable.size() >= quorum.w)) {
            wait_until =
                std::min(wait_until, Clock::now() + (newest ? newer_wait : page_wait) + round_trip_of(client_));
        }
        auto given = answers->next_until(wait_until);
        if (!given) {
            break;
        }
        auto& [from, answer] = *given;
        if (!answer) {
            why = answer.error();
            if (why.code == Errc::unavailable) {
                unavailable.push_back(why);
            }
            continue;
        }
        if (newest && answer->proof.root().height <= std::get<kvstore::StateProof>(newest->content()).root().height) {
            continue;
        }
        answer->proof.cosigned.clear();  // An old snapshot must not pass for a checkpoint.
        // Half of the time is kept for the other replicas' proofs, in case the signatures for this one never come.
        auto proof = verified(std::move(answer->proof), request, Clock::now() + (deadline - Clock::now()) / 2);
        if (!proof) {
            why = proof.error().code == Errc::unauthentic ? invalid_proof_from(from, proof.error()) : proof.error();
            continue;
        }
        newest = std::move(*proof);
        wait_until = std::min(wait_until, Clock::now() + page_wait + round_trip_of(client_));
    }
    if (newest) {
        return std::move(*newest);
    }
    // If f+1 replicas have no checkpoint, a Byzantine replica must not hide that by sending a different error.
    const bool is_confirmed = unavailable.size() >= quorum.w && why.code != Errc::unavailable;
    return std::unexpected(is_confirmed ? unavailable.front() : why);
}

Result<Proof> StateCollection::first_snapshot_page(const PageRequest& request, consensus::Height height,
                                                   kvstore::Revision revision, Clock::time_point deadline) {
    struct Candidate {
        std::map<ReplicaIndex, kvstore::SignedRoot> signatures;
        std::vector<kvstore::TreeProof> untried;
    };
    std::map<kvstore::StateRoot, Candidate> candidates;
    const consensus::Membership& members = signers_.membership();
    wire::StateProofAsk message = message_for(request);
    message.from_snapshot = true;
    const auto answers = query_all(message);
    std::string why = "fewer than " + std::to_string(members.quorum().w) + " replicas have signed a current snapshot";
    auto wait_until = deadline;
    std::size_t denials = 0;
    for (std::size_t responses = 0; responses < cluster_.replicas.size(); ++responses) {
        if (responses >= members.quorum().q) {
            wait_until = std::min(wait_until, Clock::now() + newer_wait + round_trip_of(client_));
        }
        auto given = answers->next_until(wait_until);
        if (!given) {
            break;
        }
        if (!given->second && given->second.error().code == Errc::permission && ++denials == members.quorum().w) {
            return std::unexpected(given->second.error());
        }
        kvstore::StateProof* state = given->second ? &given->second->proof : nullptr;
        if (state == nullptr || !state->vouched || !state->tree || !signers_.root_signature_ok(*state->vouched)) {
            continue;
        }
        const auto facts = kvstore::check_tree_meta(*state->tree, state->vouched->root);
        if (!facts || facts->height < height || facts->revision < revision) {
            continue;
        }
        Candidate& candidate = candidates[state->vouched->root];
        candidate.signatures.emplace(state->vouched->replica, *state->vouched);
        candidate.untried.push_back(std::move(*state->tree));
        for (; candidate.signatures.size() >= members.quorum().w && !candidate.untried.empty();
             candidate.untried.pop_back()) {
            kvstore::StateProof joined;
            auto signature = candidate.signatures.begin();
            joined.vouched = signature->second;
            while (joined.cosigned.size() + 1 < members.quorum().w) {
                joined.cosigned.push_back((++signature)->second);
            }
            joined.set_tree(std::move(candidate.untried.back()));
            auto proof = verified(std::move(joined), request, Clock::now() + (deadline - Clock::now()) / 2);
            if (proof) {
                return proof;
            }
            why = proof.error().message;
        }
    }
    return fail(Errc::unavailable, why);
}

// Asks the replicas in turn, so that none can throttle the whole range and all keep the checkpoint. Another one is
// asked whenever a replica fails or is slow.
Result<kvstore::RangeProof> StateCollection::next_page(const kvstore::StateRoot& root, const PageRequest& request,
                                                       Clock::time_point deadline) {
    std::deque<ReplicaId> unqueried;
    for (const config::ReplicaEntry& replica : cluster_.replicas) {
        unqueried.emplace_back(replica.id);
    }
    const auto slow =
        std::ranges::stable_partition(unqueried, [this](ReplicaId id) { return !slow_.contains(id); }).begin();
    if (slow != unqueried.begin()) {
        std::rotate(unqueried.begin(),
                    unqueried.begin() + static_cast<std::ptrdiff_t>(pages_++) % (slow - unqueried.begin()), slow);
    }
    wire::StateProofAsk message = message_for(request);
    message.checkpoint = root.height;
    const auto answers = std::make_shared<StateAnswers>();
    Error why{Errc::timed_out, "no replica responded in time"};
    for (std::size_t missing = unqueried.size(); missing > 0 && Clock::now() < deadline;) {
        if (!unqueried.empty()) {
            send_request(unqueried.front(), message, answers);
            slow_.insert(unqueried.front());
            unqueried.pop_front();
        }
        auto given = answers->next_until(
            unqueried.empty() ? deadline : std::min(deadline, Clock::now() + page_wait + round_trip_of(client_)));
        if (!given) {
            continue;
        }
        --missing;
        auto& [from, answer] = *given;
        Result<void> accepted =
            !answer         ? std::unexpected(answer.error())
            : !answer->page ? fail(Errc::unauthentic, "it is not a page")
                            : accept_page(*answer->page, root, request, Clock::now() + (deadline - Clock::now()) / 2);
        if (accepted) {
            slow_.erase(from);
            return std::move(*answer->page);
        }
        if (why.code != Errc::unavailable) {  // Keep Errc::unavailable, because it lets the caller start again.
            why = accepted.error().code == Errc::unauthentic ? invalid_proof_from(from, accepted.error())
                                                             : accepted.error();
        }
    }
    return std::unexpected(why);
}

std::uint32_t page_limit_of(std::uint64_t keys) {
    return static_cast<std::uint32_t>(std::min<std::uint64_t>(keys, kvstore::PageFill::versions_max));
}

Result<Proof> StateCollection::other_pages(Proof first, const ProofRange& range, milliseconds page_timeout) {
    auto& state = std::get<kvstore::StateProof>(first.content());
    const kvstore::StateRoot root = state.root();
    kvstore::TreeProof tree = std::move(*state.tree);
    kvstore::RangeProof page = std::move(tree.range);
    kvstore::PageJoiner joiner(range.reverse);
    std::uint64_t keys = 0, bytes = 0;
    while (true) {
        keys += static_cast<std::uint64_t>(std::ranges::count_if(
            page.versions, [](ByteView each) { return !kvstore::decode_version(each)->now.deleted(); }));
        bytes += kvstore::encode_range_proof(page).size();
        if (bytes > std::min(range.bytes_max, range_proof_bytes_max - proof_bytes_max)) {
            return fail(Errc::invalid_argument,
                        "the proof of this range would exceed the limit of " +
                            std::to_string(std::min(range.bytes_max, range_proof_bytes_max) >> 20U) +
                            " MiB; prove it in smaller ranges");
        }
        const bool is_last = (range.reverse ? page.begin == range.begin : page.end == range.end) ||
                             (range.limit != 0 && keys >= range.limit);
        const PageRequest rest{range.reverse ? range.begin : *page.end, range.reverse ? page.begin : range.end,
                               page_limit_of(range.limit == 0 ? 0 : range.limit - keys), range.reverse};
        joiner.add(std::move(page));
        if (is_last) {
            break;
        }
        page = TRY(next_page(root, rest, Clock::now() + page_timeout));
    }
    tree.range = joiner.take();
    state.set_tree(std::move(tree));
    return first;
}

Result<Proof> StateCollection::finish(Proof proof, const StateProofOptions& options, Clock::time_point deadline) {
    auto& state = std::get<kvstore::StateProof>(proof.content());
    if (!state.tree) {
        return proof;  // State format 2 has only hashes of other keys.
    }
    if (!options.boundary_keys) {
        remove_boundary_keys(state.tree->range);
    }
    const auto checked = TRY(kvstore::check_range_proof(state.tree->range, state.root().root));
    if (const Result<void> signed_all = sign_gaps(state.root(), checked.gaps, deadline); !signed_all) {
        return std::unexpected(with_remedy(signed_all.error(), options.boundary_keys ? "" : options.boundary_keys_name,
                                           "proves that with the names of the nearest other keys instead"));
    }
    TRY(attach_gaps(proof));
    TRY(verifier_.check(proof));
    return proof;
}

// Returns true if the block that carries the first checkpoint is committed. After a fast commit (N6), its certificate
// follows a moment later.
bool is_checkpoint_due(client::Client& client, const config::Cluster& cluster, const PageRequest& request) {
    kvstore::Range range{request.begin, request.end, 1};
    range.keys_only = true;
    const auto timeout = certificate_wait + 2 * round_trip_of(client);
    const client::ReadResult read =
        client.read_sync(range, {.timeout_ms = static_cast<std::uint64_t>(timeout.count())});
    return cluster.checkpoint_interval > 0 && read.executed.value >= 2 * cluster.checkpoint_interval;
}

bool is_unavailable(const Result<Proof>& proof) {
    return !proof && proof.error().code == Errc::unavailable;
}

bool takes_snapshots(const config::Cluster& cluster) {
    return cluster.checkpoint_interval > 0 &&
           cluster.membership().state_formats().newest() == consensus::StateFormat::tree;
}

// Fails with Errc::invalid_argument if the cluster does not support snapshots for proofs.
Result<Proof> await_snapshot_page(client::Client& client, const config::Cluster& cluster, StateCollection& collection,
                                  const PageRequest& request, Clock::time_point deadline) {
    if (!takes_snapshots(cluster)) {
        return fail(Errc::invalid_argument,
                    "a proof of the current state needs state format 3 and a checkpoint_interval above 0");
    }
    std::optional<kvstore::Revision> revision;  // The revision in the first response, which covers all earlier writes.
    Result<Proof> proof = fail(Errc::timed_out, "the replicas did not take a snapshot in time");
    // After a membership change, the replicas sign for another epoch than `collection` expects.
    const auto is_same_epoch = [&] { return epoch_of(client) == cluster.membership().epoch(); };
    for (auto now = Clock::now(); now < deadline && is_same_epoch(); now = Clock::now()) {
        const auto left_ms = static_cast<std::uint64_t>(std::chrono::ceil<milliseconds>(deadline - now).count());
        const client::WriteResult taken = client.write_sync(kvstore::SnapshotTake{true}, {.timeout_ms = left_ms});
        const bool is_too_early = taken.outcome.status == kvstore::Status::exhausted;
        if (!is_too_early &&
            (taken.certainty != client::Certainty::done || taken.outcome.status != kvstore::Status::ok)) {
            return fail(taken.denied ? Errc::permission : Errc::unavailable,
                        "the replicas could not take a snapshot for the proof: " + taken.why);
        }
        // If the request was refused because a recent snapshot exists, that snapshot is usable as long as no key has
        // changed since. Otherwise the next snapshot is, whichever client requests it, so no client can keep the others
        // from getting proofs.
        revision = revision.value_or(taken.outcome.revision);
        const consensus::Height height = is_too_early ? consensus::Height() : taken.outcome.height;
        const auto until = std::min(deadline, Clock::now() + (is_too_early ? milliseconds() : snapshot_wait));
        do {
            proof = collection.first_snapshot_page(request, height, *revision, deadline);
            if (proof || proof.error().code == Errc::permission) {
                return proof;
            }
            std::this_thread::sleep_for(is_too_early ? snapshot_retry : snapshot_poll);
        } while (Clock::now() < until && is_same_epoch());
    }
    return proof;
}

Result<Proof> await_first_page(client::Client& client, const config::Cluster& cluster, StateCollection& collection,
                               const PageRequest& request, const StateProofOptions& options,
                               Clock::time_point deadline) {
    if (!options.from_checkpoint) {
        return await_snapshot_page(client, cluster, collection, request, deadline)
            .transform_error([&](const Error& error) {
                const bool may_help = error.code != Errc::permission && cluster.checkpoint_interval > 0;
                return with_remedy(error, may_help ? options.from_checkpoint_name : "",
                                   "proves the last checkpoint instead, which lacks recent writes");
            });
    }
    auto proof = collection.first_page(request, deadline);
    if (is_unavailable(proof) && is_checkpoint_due(client, cluster, request)) {
        const auto until = std::min(deadline, Clock::now() + certificate_wait + 2 * round_trip_of(client));
        while (is_unavailable(proof) && Clock::now() + retry_interval < until) {
            std::this_thread::sleep_for(retry_interval);
            proof = collection.first_page(request, deadline);
        }
    }
    return proof;
}

Result<void> check_proof_key(ByteView key) {
    if (key.size() > limits::tree_key_bytes_max) {
        return fail(Errc::invalid_argument, "a key has " + std::to_string(key.size()) + " bytes, but the limit is " +
                                                std::to_string(limits::tree_key_bytes_max));
    }
    return {};
}

}  // namespace

Result<Proof> collect_state_proof(client::Client& client, const ProofVerifier& verifier, ByteView key,
                                  client::Milliseconds timeout_ms, const StateProofOptions& options) {
    TRY(check_proof_key(key));
    const auto deadline = Clock::now() + milliseconds(timeout_ms.count());
    const PageRequest request{Bytes(key.begin(), key.end())};
    for (int attempt = 1;; ++attempt) {
        bool has_begun = false;
        auto proof = in_present_epoch(client, deadline, [&](const config::Cluster& cluster) -> Result<Proof> {
            StateCollection collection(client, cluster, verifier);
            Proof first = TRY(await_first_page(client, cluster, collection, request, options, deadline));
            has_begun = true;
            return collection.finish(std::move(first), options, deadline);
        });
        if (!has_begun || !is_unavailable(proof) || attempt == proof_attempts_max || Clock::now() >= deadline) {
            return proof;
        }
    }
}

Result<Proof> collect_range_proof(client::Client& client, const ProofVerifier& verifier, const ProofRange& range,
                                  client::Milliseconds timeout_ms, const StateProofOptions& options) {
    TRY(check_proof_key(range.begin));
    TRY(check_proof_key(range.end));
    const milliseconds timeout(timeout_ms.count());
    const PageRequest request{range.begin, range.end, page_limit_of(range.limit), range.reverse};
    StateProofOptions source = options;
    source.from_checkpoint = options.from_checkpoint && !range.from_snapshot;
    for (int attempt = 1;; ++attempt) {
        const auto deadline = Clock::now() + timeout;
        const consensus::Epoch epoch = epoch_of(client);
        bool has_begun = false;
        auto proof = in_present_epoch(client, deadline, [&](const config::Cluster& cluster) -> Result<Proof> {
            if (cluster.membership().state_formats().newest() != consensus::StateFormat::tree) {
                return fail(Errc::invalid_argument, kvstore::needs_format_3_text("a proof of a range"));
            }
            StateCollection collection(client, cluster, verifier);
            Proof first = TRY(await_first_page(client, cluster, collection, request, source, deadline));
            has_begun = true;
            Proof whole = TRY(collection.other_pages(std::move(first), range, timeout));
            return collection.finish(std::move(whole), options, Clock::now() + timeout);
        });
        const bool may_restart = is_unavailable(proof) || (!proof && epoch_of(client) != epoch);
        if (!has_begun || !may_restart || attempt == proof_attempts_max) {
            return proof;
        }
    }
}

}  // namespace loyal::proof
