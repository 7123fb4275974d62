#include "client/recipes/answer.h"

namespace loyal::client {

namespace {

Answer<void> in_words(Failure failure, bool denied, ByteView result) {
    if (denied && failure.verdict == Verdict::refused) {
        failure.status = kvstore::Status::denied;
    }
    if (failure.status == kvstore::Status::compacted) {
        failure.revision = kvstore::Revision(kvstore::decode_count(result).value_or(0));
    }
    if (failure.why.empty()) {
        failure.why = to_string(failure.status);
    }
    return std::unexpected(std::move(failure));
}

}  // namespace

std::string_view to_string(Verdict verdict) {
    switch (verdict) {
        case Verdict::success: return "success";
        case Verdict::refused: return "refused";
        case Verdict::not_applied: return "not_applied";
        case Verdict::maybe_applied: return "maybe_applied";
    }
    return "unknown";
}

Answer<void> answer_to(const WriteResult& result) {
    if (result.verdict() == Verdict::success) {
        return {};
    }
    const kvstore::Outcome& outcome = result.outcome;
    Failure failure{result.verdict(), outcome.status,   result.why,           outcome.revision,    false,
                    result.malformed, result.timed_out, result.undecryptable, result.violates_rule};
    failure.applied = result.undecryptable && result.certainty == Certainty::maybe_applied;
    failure.pending = result.pending;
    return in_words(std::move(failure), result.denied, outcome.result);
}

Answer<void> answer_to(const ReadResult& result) {
    if (result.verdict() == Verdict::success) {
        return {};
    }
    return in_words({result.verdict(), result.status, result.why, result.revision, result.integrity && !result.denied,
                     false, false, result.undecryptable},
                    result.denied, result.result);
}

Failure undecodable(const Error& error) {
    return {Verdict::maybe_applied, {}, "a quorum of replicas agreed on a " + error.message, {}, true};
}

}  // namespace loyal::client
