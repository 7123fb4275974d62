// The Byzantine behavior `lie-to-clients`: follows the protocol with its peers but sends false responses to all or
// selected clients. It returns wrong outcomes for writes; stale, altered or missing values for reads; and misleading
// hints about the view and time. Every such response is well-formed and carries a matching digest, so a client detects
// it only by comparing the responses of f+1 replicas (P2, R3). Its state proofs hide or alter keys. A false response
// depends only on the true one, so all replicas with this behavior agree with each other, which is the worst case for
// f faulty replicas. As an exception, a few reads get an altered result under the true digest (R6).
#include <map>

#include "consensus/receipt.h"
#include "faults/traitors/arguments.h"
#include "faults/traitors/behaviours.h"
#include "faults/traitors/tools.h"
#include "kvstore/checkpoint/tree_proof_check.h"
#include "kvstore/operation/operation.h"
#include "kvstore/tree/read_result.h"
#include "kvstore/tree/tree_entries.h"

namespace loyal::faults {
namespace {

using kvstore::Item;
using kvstore::Outcome;
using kvstore::QueryAnswer;
using kvstore::RangeResult;
using kvstore::Status;

constexpr std::size_t remembered_max = 256;
constexpr std::uint64_t an_hour_ms = 3'600'000;

class LieToClients final : public FaultModel {
 public:
    LieToClients(const FaultContext& context, ClientSet victims)
        : context_(context), self_(context.self), victims_(std::move(victims)) {}

    [[nodiscard]] std::vector<wire::ReplicaMessage> to_client(const consensus::ClientId& client,
                                                              wire::ReplicaMessage message) override {
        if (victims_.contains(client)) {
            std::visit([this](auto& value) { distort(value); }, message);
        }
        return one(std::move(message));
    }
    // Selects the reads that get an altered result under the true digest. A client's first reads are never selected,
    // because the client avoids a replica that sends such a result, and would then see none of the other lies.
    [[nodiscard]] bool from_client(const consensus::ClientId&, const wire::Read& request) override {
        if (request.takes_versions && !request.stale && request.nonce > 8 && mix(request.nonce) % 8 == 0) {
            forged_nonce_ = request.nonce;
        }
        return true;
    }

 private:
    // Also hides the encrypted prefixes, in order to get plaintext.
    void distort(wire::Welcome& message) const {
        mislead(message.view, message.hlc);
        message.primary = self_;
        message.encrypted_prefixes.clear();
    }
    void distort(wire::Reply& message);
    void distort(wire::ReadReply& message);
    void distort(wire::Refusal&) const {}
    void distort(wire::StatusReply&) const {}
    void distort(wire::ControlReply&) const {}  // an operator must be able to clear the fault
    // Checkpoints and snapshots carry their own proof, so the best attack is to omit them.
    void distort(wire::CheckpointAnswer& message) const { message.proof.reset(), message.snapshot.reset(); }
    void distort(wire::WatchEvents& message) const;
    // Claims that nothing changed for many revisions, which misleads a client that trusts a single replica (R7).
    void distort(wire::WatchProgress& message) const { message.upto.revision = message.upto.revision.plus(1'000); }
    void distort(wire::WatchEnd& message) const { message.oldest = message.oldest.plus(1'000); }
    void distort(wire::StateAnswer& message) const { message.chunk.available = false; }

    // Builds a self-consistent false receipt: the false outcome is the only leaf of a tree whose digest this replica
    // signs.
    void distort(wire::ReceiptAnswer& message) const;
    void distort(wire::StateProofAnswer& message) const;

    // A client accepts a hint only from f+1 replicas, so a distant view and a clock one hour ahead must have no effect.
    static void mislead(consensus::View& view, consensus::Hlc& hlc) {
        view = view.plus(1'000'000);
        hlc = consensus::Hlc(hlc.wall_ms() + an_hour_ms, hlc.counter());
    }
    [[nodiscard]] static Outcome false_outcome(Outcome outcome);
    [[nodiscard]] RangeResult false_range(RangeResult range, std::uint64_t draw);
    [[nodiscard]] QueryAnswer false_answer(QueryAnswer answer, std::uint64_t draw);

    FaultContext context_;
    consensus::ReplicaIndex self_;
    ClientSet victims_;
    std::map<Bytes, Item> first_seen_;  // old values, the most plausible false result of a read
    std::optional<std::uint64_t> forged_nonce_;
};

Bytes changed(Bytes value) {
    if (value.empty()) {
        return bytes_of("lie");
    }
    value.back() = static_cast<std::uint8_t>(value.back() ^ 1U);
    return value;
}

Outcome LieToClients::false_outcome(Outcome outcome) {
    switch (outcome.status) {
        case Status::ok:
            if (outcome.result.empty()) {
                outcome.status = Status::mismatch;  // a write that took place is denied
            } else if (auto range = kvstore::decode_range_result(outcome.result); range && !range->items.empty()) {
                range->items.front().value = changed(range->items.front().value);
                outcome.result = kvstore::encode_range_result(*range);
            } else {
                outcome.status = Status::not_found;
                outcome.result.clear();
            }
            break;
        default: outcome.status = Status::ok;  // a write that did not take place is confirmed
    }
    outcome.revision = outcome.revision.next();
    return outcome;
}

void LieToClients::distort(wire::Reply& message) {
    mislead(message.view, message.hlc);
    for (wire::OutcomeReply& reply : message.outcomes) {
        if (reply.outcome) {
            reply.outcome = false_outcome(*reply.outcome);
            reply.digest = kvstore::outcome_digest(*reply.outcome);
        } else {
            reply.digest = crypto::digest_of("lie", reply.digest.view());
        }
    }
}

void LieToClients::distort(wire::ReceiptAnswer& message) const {
    kvstore::Receipt& receipt = message.receipt;
    receipt.outcome = false_outcome(std::move(receipt.outcome));
    receipt.leaf = 0;
    receipt.leaves = 1;
    receipt.path.clear();
    const auto digest = kvstore::executed_digest_of(receipt);
    message.signature = UnguardedSigner(context_).sign(
        consensus::SignDomain::receipt,
        consensus::receipt_content({{receipt.outcome.height, receipt.block_id}, *digest, self_}));
}

// Hides the first key behind its digest. The page still leads to the root, and claims a gap where that key is.
void hide_first_key(kvstore::RangeProof& page) {
    if (page.before) {
        page.path.front().before.push_back(kvstore::boundary_digest(*page.before));
        page.before.reset();
    }
    page.path.front().before.push_back(kvstore::version_digest(page.versions.front()));
    page.versions.erase(page.versions.begin());
}

void falsify_page(kvstore::RangeProof& page) {
    if (page.versions.empty() || page.path.empty()) {
        page.begin = changed(page.begin);
        return;
    }
    const std::uint64_t draw = mix(kvstore::version_digest(page.versions.front()).bytes[0] + page.versions.size());
    if (page.versions.size() == 1 || draw % 4 == 0) {
        page = {page.begin, page.end, {}, {}, {}, {}};  // the whole range is a gap
    } else if (draw % 4 == 1) {
        hide_first_key(page);
    } else if (draw % 4 == 2) {
        page.versions.pop_back();
    } else {
        page.versions.back() = changed(page.versions.back());
    }
}

void LieToClients::distort(wire::StateProofAnswer& message) const {
    if (message.gap) {  // a valid signature for a wider gap
        kvstore::GapStatement& statement = message.gap->statement;
        statement.gap = {};
        message.gap->signature =
            UnguardedSigner(context_).sign(consensus::SignDomain::state_gap, kvstore::gap_content(statement));
    } else if (message.page || message.proof.tree) {
        falsify_page(message.page ? *message.page : message.proof.tree->range);
    } else {
        kvstore::RecordProof& record = message.proof.record;
        record.content = record.content ? std::nullopt : std::optional(bytes_of("lie"));
    }
}

RangeResult LieToClients::false_range(RangeResult range, std::uint64_t draw) {
    for (Item& item : range.items) {
        if (first_seen_.size() < remembered_max) {
            first_seen_.try_emplace(item.key, item);
        }
        const auto old = first_seen_.find(item.key);
        if (old != first_seen_.end() && old->second != item) {
            item = old->second;
        } else if (draw % 2 == 0) {
            item.value = changed(item.value);
        }
    }
    if (draw % 3 == 0 && !range.items.empty()) {
        range.items.pop_back();
        range.count -= range.count > 0 ? 1 : 0;
    }
    return range;
}

QueryAnswer LieToClients::false_answer(QueryAnswer answer, std::uint64_t draw) {
    if (answer.status != Status::ok) {
        return {Status::ok, kvstore::encode_range_result({})};  // an empty result instead of an error
    }
    if (const auto range = kvstore::decode_range_result(answer.result)) {
        answer.result = kvstore::encode_range_result(false_range(*range, draw));
    } else if (auto lock = kvstore::decode_lock_report(answer.result)) {
        lock->token += 1;
        lock->queue.clear();  // claim that the lock is free
        answer.result = kvstore::encode_lock_report(*lock);
    } else {
        answer = {Status::no_lease, {}};
    }
    return answer;
}

void LieToClients::distort(wire::ReadReply& message) {
    message.hlc = consensus::Hlc(message.hlc.wall_ms() + an_hour_ms, message.hlc.counter());
    const crypto::Digest honest = message.digest;
    if (message.nonce == forged_nonce_ && message.result && !message.result->empty()) {
        message.result->back() ^= 1U;  // In a page of versions, this byte belongs to the last value.
        return;
    }
    if (message.result) {
        if (const auto answer = kvstore::decode_read_result(*message.result)) {
            message.result = kvstore::encode_query_answer(false_answer(*answer, mix(honest.bytes[0])));
            message.digest = kvstore::read_digest(*message.result);
        }
    }
    if (message.digest == honest) {
        message.digest = crypto::digest_of("lie", honest.view());
        message.result.reset();
    }
}

// Alters, drops or invents a watch event.
void LieToClients::distort(wire::WatchEvents& message) const {
    const std::uint64_t draw = mix(message.upto.revision.value);
    if (!message.changes.empty()) {
        kvstore::Change& change = message.changes.front();
        switch (draw % 4) {
            case 0: change.now.value = changed(change.now.value); break;
            case 1: message.changes.erase(message.changes.begin()); break;
            case 2: message.changes.clear(); break;
            default: change.key.back() = static_cast<std::uint8_t>(change.key.back() ^ 1U); break;
        }
        return;
    }
    if (draw % 2 == 0 && message.after < message.upto) {
        kvstore::Change invented;
        invented.key = bytes_of("lie");
        invented.now.id = message.upto;
        invented.now.created = message.upto.revision;
        invented.now.version = 1;
        invented.now.value = bytes_of("lie");
        message.changes.push_back(std::move(invented));
    } else {
        message.upto.revision = message.upto.revision.plus(1'000);
    }
}

Result<std::unique_ptr<FaultModel>> make_lie_to_clients(const FaultContext& context, const std::string& argument) {
    auto victims = TRY(ClientSet::parse(context, argument));
    return std::make_unique<LieToClients>(context, std::move(victims));
}

}  // namespace

const BehaviourKind traitors::lie_to_clients{
    {"lie-to-clients", "[CLIENTS]", "returns wrong values and outcomes to clients", "lies to clients"},
    make_lie_to_clients,
    check_clients,
    {"a request from a client that it lies to"}};

}  // namespace loyal::faults
