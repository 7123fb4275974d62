#include "consensus/core/accountability.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "consensus/evidence_parts.h"

namespace loyal::consensus {

void Accountability::remember(const std::vector<Evidence>& evidence) {
    for (const Evidence& known : evidence) {
        if (const auto subject = subject_of(known)) {
            accused_.add(known.culprit, known.kind, subject->view);
        }
    }
}

// ---- Examining incoming messages

void Accountability::look_at(const NewView& message, Proofs& found) {
    if (const auto& known = view_changes_.new_view();
        known && known->view == message.view && new_view_content(*known) != new_view_content(message)) {
        look_at(evidence_of_new_views(*known, message), found);
    }
    for (const ViewChange& change : message.view_changes) {
        look_at(change, found);
    }
    if (message.certificate) {
        look_at(*message.certificate, found);
    }
}

Accountability::Proofs Accountability::examine(const Block& first, const Block& second) {
    return examine(evidence_of_proposals(setup_.primary_of(first.header.view), first, second));
}

std::vector<BlockPtr> Accountability::rivals_of(const BlockPtr& block) const {
    std::vector<BlockPtr> rivals;
    if (setup_.crash_mode) {
        return rivals;
    }
    const Header& header = block->header;
    const auto is_rival = [&](const BlockPtr& other) {
        return other != nullptr && other->header.view == header.view && other->header.height == header.height &&
               other->id != block->id;
    };
    if (BlockPtr held = proposals_.held_at(header.height); is_rival(held)) {
        rivals.push_back(std::move(held));
    }
    if (BlockPtr other = chain_.tree().find_block(is_rival)) {
        rivals.push_back(std::move(other));
    }
    return rivals;
}

// ---- Comparing a statement with the signer's other known statements

void Accountability::look_at(const Evidence& evidence, Proofs& found) {
    if (setup_.is_self(evidence.culprit)) {
        return;
    }
    const auto subject = subject_of(evidence);
    if (!subject || !accused_.wants(evidence.culprit, evidence.kind, subject->view)) {
        return;
    }
    if (!check_evidence(setup_.verifier, evidence)) {
        ++unfounded_;
        return;
    }
    accused_.add(evidence.culprit, evidence.kind, subject->view);
    found.push_back(evidence);
}

void Accountability::look_at(const Vote& vote, Proofs& found) {
    const auto voter = setup_.members.find(vote.voter);
    if (!voter || setup_.is_self(*voter)) {
        return;
    }
    if (const Vote* earlier = voter_.votes().of(vote.view, *voter)) {
        compare(*earlier, vote, found);
    }
    if (const auto& change = view_changes_.latest(*voter)) {
        if (const auto hidden = evidence_of_hiding(*change, vote)) {
            look_at(*hidden, found);
        }
    }
}

void Accountability::look_at(const Certificate& certificate, Proofs& found) {
    for (const Vote& vote : certificate.votes) {
        look_at(vote, found);
    }
}

void Accountability::look_at(const ViewChange& change, Proofs& found) {
    const auto voter = setup_.members.find(change.voter);
    if (!voter || setup_.is_self(*voter)) {
        return;
    }
    if (const auto& known = view_changes_.latest(*voter);
        known && known->new_view == change.new_view && view_change_content(*known) != view_change_content(change)) {
        look_at(evidence_of_view_changes(*known, change), found);
    }
    for (const Vote& vote : voter_.votes().of(*voter)) {
        if (const auto hidden = evidence_of_hiding(change, vote)) {
            look_at(*hidden, found);
        }
    }
    if (change.certificate) {
        look_at(*change.certificate, found);
    }
}

// Looks for a conflict between two votes of one replica in the same view (E2). The pairs of voted blocks with the
// smallest height difference are tried first, because only the shortest proof is valid.
void Accountability::compare(const Vote& one, const Vote& other, Proofs& found) {
    LOYAL_ASSERT(one.voter == other.voter && one.view == other.view,
                 "E2: only votes of one replica and one view can conflict");
    if (one == other) {
        return;
    }
    if (equal_height_conflict(one, other)) {
        look_at(evidence_of_votes(one, other, {}), found);
        return;
    }
    std::vector<std::pair<BlockRef, BlockRef>> pairs;
    for (const BlockRef& head : heads_of(one)) {
        for (const BlockRef& against : heads_of(other)) {
            const auto& [low, high] = std::minmax(head, against);
            if (low.height < high.height && high.height.value - low.height.value <= evidence_path_max) {
                pairs.emplace_back(low, high);
            }
        }
    }
    std::ranges::sort(pairs, [](const auto& a, const auto& b) {
        return a.second.height.value - a.first.height.value < b.second.height.value - b.first.height.value;
    });
    for (const auto& [low, high] : pairs) {
        if (const std::vector<Header> path = diverging_path(low, high); !path.empty()) {
            look_at(evidence_of_votes(one, other, path), found);
            return;
        }
    }
}

// Returns the block's header from the block tree or the held proposals, or null if it is unknown.
const Header* Accountability::known_header(const BlockRef& block) const {
    if (const BlockTree::Node* node = chain_.tree().find(block.id); node != nullptr) {
        return &node->header;
    }
    const BlockPtr held = proposals_.held_at(block.height);
    return held != nullptr && held->id == block.id ? &held->header : nullptr;
}

// Returns the headers above `low` up to `high` if they prove that `high` does not descend from `low`. Returns an empty
// list if it does, or if a header is unknown.
std::vector<Header> Accountability::diverging_path(const BlockRef& low, const BlockRef& high) const {
    if (chain_.tree().contains(high, low) == Relation::yes) {
        return {};
    }
    std::vector<Header> path;
    BlockRef at = high;
    while (at.height > low.height) {
        const Header* header = known_header(at);
        if (header == nullptr || header->height != at.height) {
            return {};
        }
        path.push_back(*header);
        at = {at.height.minus(1), header->parent};
    }
    if (at.id == low.id) {
        return {};
    }
    std::ranges::reverse(path);
    return path;
}

}  // namespace loyal::consensus
