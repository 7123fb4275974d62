#include "lab/verdict/evidence_words.h"

#include <fmt/format.h>

#include "consensus/evidence_parts.h"

namespace loyal::lab {

namespace {

std::string brief(const crypto::Digest& digest) {
    return digest.hex().substr(0, 8) + "…";
}

std::string words_of(const consensus::BlockRef& block) {
    return fmt::format("height {}, block {}", block.height.value, brief(block.id));
}

std::string words_of(const consensus::Header& header) {
    return fmt::format("proposal: view {}, height {}, parent block {}, body {} with {} envelopes, timestamp {}.{}",
                       header.view.value, header.height.value, brief(header.parent), brief(header.body_root),
                       header.envelopes, header.hlc.wall_ms(), header.hlc.counter());
}

std::string words_of(const consensus::Vote& vote) {
    return fmt::format("vote in view {}: prepare {}{}", vote.view.value, words_of(vote.prep),
                       vote.has_commit() ? "; commit " + words_of(vote.com) : "");
}

std::string words_of(const consensus::ViewChange& change) {
    return fmt::format("view change to {}: {}; last prepare vote in view {}, {}", change.new_view.value,
                       change.lock.view.is_genesis()
                           ? "no lock"
                           : fmt::format("lock from view {}, {}", change.lock.view.value, words_of(change.lock.block)),
                       change.last_prep.view.value, words_of(change.last_prep.block));
}

std::string words_of(const consensus::NewView& message) {
    return fmt::format("new view {}: starts from {}, with {} VIEW-CHANGE messages", message.view.value,
                       words_of(message.base.block), message.view_changes.size());
}

std::vector<std::string> words_of(const consensus::Evidence& evidence) {
    std::vector<std::string> words;
    for (const Bytes* bytes : {&evidence.first, &evidence.second}) {
        const bool proposals = evidence.kind == consensus::EvidenceKind::two_proposals ||
                               evidence.kind == consensus::EvidenceKind::bad_proposal;
        if (proposals) {
            if (const auto statement = consensus::read_signed_header(*bytes)) {
                words.push_back(words_of(statement->header));
            } else if (!bytes->empty() && bytes == &evidence.second) {
                words.push_back(fmt::format("block body: {} bytes", bytes->size()));
            }
        } else if (const auto vote = consensus::decode_vote(*bytes)) {
            words.push_back(words_of(*vote));
        } else if (const auto change = consensus::decode_view_change(*bytes)) {
            words.push_back(words_of(*change));
        } else if (const auto message = consensus::decode_new_view(*bytes)) {
            words.push_back(words_of(*message));
        }
    }
    return words;
}

}  // namespace

EvidenceFound describe_evidence(const consensus::Evidence& evidence, std::uint16_t by, double at_s) {
    return {.at_s = at_s,
            .by = by,
            .culprit = evidence.culprit.value,
            .kind = consensus::name_of(evidence.kind),
            .id = {},
            .explanation = consensus::explanation_of(evidence.kind),
            .statements = words_of(evidence)};
}

Event evidence_event(const EvidenceFound& found) {
    return {found.at_s, Event::Kind::evidence, found.culprit,
            fmt::format("replica {} holds evidence {} against replica {}", found.by, found.kind, found.culprit)};
}

}  // namespace loyal::lab
