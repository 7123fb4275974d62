#include "replica/old_clients.h"

#include "wire/probe.h"

namespace loyal::replica {

std::optional<wire::Refusal> refusal_of_old_client(const wire::ClientMessage& request, consensus::ReplicaIndex self) {
    const auto refusal = [self](std::uint64_t nonce, wire::RefusalCode code) {
        return wire::Refusal{self, code, true, {}, nonce, old_client_text};
    };
    // Each code is the one with which the client is most likely to show the text. After any other code than `busy`, it
    // would send a read through consensus instead.
    if (const auto* read = std::get_if<wire::Read>(&request);
        read != nullptr && !read->takes_versions && !wire::is_probe(request)) {
        return refusal(read->nonce, wire::RefusalCode::busy);
    }
    if (const auto* backup = std::get_if<wire::CheckpointAsk>(&request);
        backup != nullptr && (!backup->reads_tree || !backup->knows_extra_checkpoints)) {
        return refusal(backup->nonce, wire::RefusalCode::not_allowed);
    }
    if (const auto* proof = std::get_if<wire::StateProofAsk>(&request); proof != nullptr && !proof->knows_format_3) {
        return refusal(proof->nonce, wire::RefusalCode::invalid);
    }
    return std::nullopt;
}

}  // namespace loyal::replica
