// Two Byzantine behaviors in which the primary proposes correctly signed blocks with a false header. All peers receive
// the same false block and the primary's vote for it. A correct replica checks the header against its own state and
// rejects the block, which leads to a view change.
//
// `bad-checkpoint`: the header carries an invented checkpoint height and root, which a replica that is catching up
// would trust. With the argument `root`, the primary changes only the root in the headers that must carry one, so that
// nothing but a comparison of the roots reveals the lie.
//
// `wrong-execution`: the replica's state machine computes wrong results. Clients receive wrong outcomes and values,
// which are identical at all replicas with this behavior. The headers that it proposes carry a wrong digest of the
// executed state. As a backup replica it votes correctly: if it compared headers with its wrong digests, it would
// reject every block and be effectively silent, which is a weaker attack. With the argument `twice`, it only
// repeats an envelope in each of its blocks, as if the envelope should execute twice.
#include "faults/traitors/arguments.h"
#include "faults/traitors/behaviours.h"
#include "faults/traitors/tools.h"
#include "kvstore/tree/read_result.h"

namespace loyal::faults {
namespace {

using consensus::Header;
using Envelopes = std::vector<consensus::Envelope>;

class FalseHeaders : public FaultModel {
 public:
    FalseHeaders(const FaultContext& context, Twins::Change change)
        : context_(context), twins_(context_, std::move(change)) {}

    [[nodiscard]] std::vector<PeerSend> to_peer(PeerSend send) override {
        if (auto* propose = std::get_if<consensus::Propose>(&send.message);
            propose != nullptr && leads(context_, propose->block->header.view)) {
            if (const auto twin = twins_.of(propose->block, context_.signer)) {
                propose->block = twin;
            }
        } else if (auto* vote = std::get_if<consensus::Vote>(&send.message); vote != nullptr) {
            *vote = twins_.retold(*vote);
        } else if (auto* answer = std::get_if<consensus::Blocks>(&send.message)) {
            *answer = twins_.retold(std::move(*answer));
        }
        return one(std::move(send));
    }

 private:
    FaultContext context_;
    Twins twins_;
};

void false_checkpoint(Header& header, Envelopes&) {
    header.checkpoint = header.height;
    header.checkpoint_root = crypto::digest_of("false-root", header.parent.view());
}

void false_root(Header& header, Envelopes&) {
    if (header.checkpoint.value != 0) {
        header.checkpoint_root = crypto::digest_of("false-root", header.parent.view());
    }
}

// ---- wrong-execution

// Offset added to a falsified revision. No real revision is this large, so it also marks outcomes that are already
// falsified.
constexpr std::uint64_t wrong_revisions = std::uint64_t{1} << 48U;

Bytes wrong_result(const Bytes& result) {
    auto range = kvstore::decode_range_result(result);
    if (!range) {
        return result;
    }
    for (kvstore::Item& item : range->items) {
        item.value = bytes_of("wrong");
        item.version += 1;
    }
    if (range->items.empty()) {
        range->count += 1;
    }
    return kvstore::encode_range_result(*range);
}

void falsify(kvstore::Outcome& outcome) {
    if (outcome.revision.value >= wrong_revisions) {
        return;
    }
    outcome.revision = kvstore::Revision(outcome.revision.value + wrong_revisions);
    if (!outcome.result.empty()) {
        outcome.result = wrong_result(outcome.result);
    } else if (outcome.status == kvstore::Status::ok) {
        outcome.status = kvstore::Status::mismatch;
    } else if (outcome.status == kvstore::Status::mismatch || outcome.status == kvstore::Status::not_found) {
        outcome.status = kvstore::Status::ok;
    }
}

void wrong_digest(Header& header, Envelopes&) {
    if (header.executed.value != 0) {  // the empty state is left as it is
        header.executed_digest = crypto::digest_of("wrong-execution", header.executed_digest.view());
    }
}

class WrongExecution final : public FalseHeaders {
 public:
    explicit WrongExecution(const FaultContext& context) : FalseHeaders(context, wrong_digest) {}

    void executed(kvstore::ExecutedBlock& block) override {
        for (kvstore::Replies& replies : block.replies) {
            for (kvstore::Outcome& outcome : replies.outcomes) {
                falsify(outcome);
            }
        }
    }
    // Falsifies read results, and the cached outcomes that are returned for retried writes.
    [[nodiscard]] std::vector<wire::ReplicaMessage> to_client(const consensus::ClientId&,
                                                              wire::ReplicaMessage message) override {
        if (auto* reply = std::get_if<wire::Reply>(&message)) {
            for (wire::OutcomeReply& each : reply->outcomes) {
                if (each.outcome && each.outcome->revision.value < wrong_revisions) {
                    falsify(*each.outcome);
                    each.digest = kvstore::outcome_digest(*each.outcome);
                }
            }
        } else if (auto* read = std::get_if<wire::ReadReply>(&message); read != nullptr) {
            if (read->result) {
                if (const auto answer = kvstore::decode_read_result(*read->result)) {
                    read->result = kvstore::encode_query_answer({answer->status, wrong_result(answer->result)});
                }
                read->digest = kvstore::read_digest(*read->result);
            } else {
                read->digest = crypto::digest_of("wrong-execution", read->digest.view());
            }
        }
        return one(std::move(message));
    }
};

void repeat_envelope(Header&, Envelopes& envelopes) {
    if (!envelopes.empty()) {
        envelopes.push_back(envelopes.front());
    }
}

Result<void> check_only_mode(const std::string& argument, const std::string& mode) {
    if (argument.empty() || argument == mode) {
        return {};
    }
    return fail(Errc::invalid_argument,
                "unknown mode " + faults::quoted(argument) + "; use " + mode + ", or no argument");
}

Result<void> check_false_part(const std::string& argument) {
    return check_only_mode(argument, "root");
}

Result<void> check_execution_mode(const std::string& argument) {
    return check_only_mode(argument, "twice");
}

Result<std::unique_ptr<FaultModel>> make_wrong_execution(const FaultContext& context, const std::string& argument) {
    TRY(check_execution_mode(argument));
    if (argument.empty()) {
        return std::make_unique<WrongExecution>(context);
    }
    return std::make_unique<FalseHeaders>(context, repeat_envelope);
}

Result<std::unique_ptr<FaultModel>> make_bad_checkpoint(const FaultContext& context, const std::string& argument) {
    TRY(check_false_part(argument));
    return std::make_unique<FalseHeaders>(context, argument.empty() ? false_checkpoint : false_root);
}

}  // namespace

const BehaviourKind traitors::bad_checkpoint{
    {"bad-checkpoint", "[root]", "as primary, puts a false checkpoint into its blocks", "signs a false summary"},
    make_bad_checkpoint,
    check_false_part,
    {"a write (with `root`, one at a checkpoint height)", true}};
const BehaviourKind traitors::wrong_execution{
    {"wrong-execution", "[twice]", "returns wrong results to clients and, as primary, proposes a wrong state digest",
     "miscalculates on purpose"},
    make_wrong_execution,
    check_execution_mode,
    {"a read or a write (with `twice`, a write while it is the primary)"}};

}  // namespace loyal::faults
