#include "kvstore/checkpoint/tree_proof_check.h"

#include <algorithm>
#include <iterator>

#include "kvstore/tree/tree_digests.h"

namespace loyal::kvstore {

namespace {

std::unexpected<Error> invalid_tree_proof(const char* why) {
    return fail(Errc::unauthentic, why);
}

// Hashes a run of entries up to the root. Only the first node of a level can have entries before the run, and only the
// last one after it, so entries that lead to the root are adjacent in the tree.
Result<void> check_run(std::vector<crypto::Digest> run, const RunPath& path, const crypto::Digest& root) {
    for (std::size_t number = 0; number < path.size(); ++number) {
        const RunLevel& level = path[number];
        if (level.nodes.empty() || level.before.size() >= level.nodes.front().count ||
            level.after.size() >= level.nodes.back().count) {
            return invalid_tree_proof("a Merkle path has a node without a proven entry");
        }
        run.insert(run.begin(), level.before.begin(), level.before.end());
        run.insert(run.end(), level.after.begin(), level.after.end());
        std::span<const crypto::Digest> rest(run);
        std::vector<crypto::Digest> parents;
        for (const RunLevel::Node& node : level.nodes) {
            if (node.count > rest.size()) {
                return invalid_tree_proof("a Merkle path has too few entries for its nodes");
            }
            parents.push_back(tree_node_digest(number, rest.first(node.count), node.body));
            rest = rest.subspan(node.count);
        }
        if (!rest.empty()) {
            return invalid_tree_proof("a Merkle path has too many entries for its nodes");
        }
        run = std::move(parents);
    }
    if (path.empty() || run.size() != 1 || run.front() != root) {
        return invalid_tree_proof("a Merkle path does not lead to the state root");
    }
    return {};
}

bool is_before_end(ByteView key, ByteView end) {
    return end.empty() || key_less(key, end);
}

Result<std::vector<Version>> versions_within(const RangeProof& proof, ByteView end) {
    std::vector<Version> versions;
    versions.reserve(proof.versions.size());
    for (const Bytes& encoded : proof.versions) {
        const auto version = decode_version(encoded);
        if (!version) {
            return invalid_tree_proof("a key's record in the proof is malformed");
        }
        const bool ascends =
            versions.empty() ? !key_less(version->key, proof.begin) : key_less(versions.back().key, version->key);
        if (!ascends || !is_before_end(version->key, end)) {
            return invalid_tree_proof("a key in the proof is out of order or outside the range");
        }
        versions.push_back(*version);
    }
    return versions;
}

Result<void> check_boundaries(const RangeProof& proof, ByteView end) {
    if (proof.before && (proof.before->tree_key.empty() ||
                         !key_less(proof.before->tree_key, tree_key(StateTable::keys, proof.begin)))) {
        return invalid_tree_proof("the lower boundary key is not below the range");
    }
    const Bytes upper = end.empty() ? tree_key(StateTable::sessions, {}) : tree_key(StateTable::keys, end);
    if (proof.after && key_less(proof.after->tree_key, upper)) {
        return invalid_tree_proof("the upper boundary key is not above the range");
    }
    return {};
}

std::vector<crypto::Digest> run_of(const RangeProof& proof) {
    std::vector<crypto::Digest> run;
    if (proof.before) {
        run.push_back(boundary_digest(*proof.before));
    }
    for (const Bytes& version : proof.versions) {
        run.push_back(version_digest(version));
    }
    if (proof.after) {
        run.push_back(boundary_digest(*proof.after));
    }
    return run;
}

// Appends the next page. Its run either begins with the last entry of the run so far, or directly follows that entry.
void append_page(RangeProof& joined, RangeProof page) {
    joined.end = std::move(page.end);
    if (page.path.empty()) {
        return;
    }
    if (joined.path.empty()) {
        page.begin = std::move(joined.begin);
        page.end = std::move(joined.end);
        joined = std::move(page);
        return;
    }
    bool shares_node = joined.after || page.before;
    for (std::size_t number = 0; number < joined.path.size(); ++number) {
        RunLevel& level = joined.path[number];
        RunLevel& next = page.path[number];
        shares_node = shares_node || !level.after.empty();
        level.nodes.insert(level.nodes.end(), next.nodes.begin() + (shares_node ? 1 : 0), next.nodes.end());
        level.after = std::move(next.after);
    }
    std::ranges::move(page.versions, std::back_inserter(joined.versions));
    joined.after = std::move(page.after);
}

}  // namespace

Bytes bound_after(ByteView key) {
    return crypto::CanonicalWriter(key.size() + 1).raw(key).number(std::uint8_t{0}).take();
}

crypto::Digest boundary_digest(const RangeBoundary& boundary) {
    return tree_entry_digest(boundary.tree_key.front(), ByteView(boundary.tree_key).subspan(1), boundary.content);
}

Result<CheckedRange> check_range_proof(const RangeProof& proof, const crypto::Digest& root) {
    const Bytes end = proof.end ? *proof.end : bound_after(proof.begin);
    if (proof.end ? !is_before_end(proof.begin, end) : proof.begin.empty()) {
        return invalid_tree_proof("the proof's range is empty");
    }
    CheckedRange checked;
    checked.versions = TRY(versions_within(proof, end));
    TRY(check_boundaries(proof, end));
    std::vector<crypto::Digest> run = run_of(proof);
    if (run.empty() && proof.path.empty()) {
        checked.gaps.push_back({proof.begin, end});
        return checked;
    }
    TRY(check_run(std::move(run), proof.path, root));

    const bool begins_tree =
        std::ranges::all_of(proof.path, [](const RunLevel& level) { return level.before.empty(); });
    if (checked.versions.empty()) {
        return proof.after && (proof.before || begins_tree)
                   ? Result<CheckedRange>(std::move(checked))
                   : invalid_tree_proof("the proof of an empty range lacks a boundary key");
    }
    KeyGap lower{proof.begin, Bytes(checked.versions.front().key.begin(), checked.versions.front().key.end())};
    KeyGap upper{bound_after(checked.versions.back().key), end};
    if ((proof.before && lower.begin == lower.end) || (proof.after && upper.begin == upper.end)) {
        return invalid_tree_proof("the proof has a boundary key that it does not need");
    }
    if (lower.begin != lower.end && !proof.before && !begins_tree) {
        checked.gaps.push_back(std::move(lower));
    }
    if (upper.begin != upper.end && !proof.after) {
        checked.gaps.push_back(std::move(upper));
    }
    return checked;
}

Result<StateFacts> check_tree_meta(const TreeProof& proof, const StateRoot& root) {
    TRY(check_run({entry_digest(tree_key(StateTable::meta, view_of(meta_key)), proof.meta)}, proof.meta_path,
                  root.root));
    return facts_of_meta(proof.meta, root);
}

std::string needs_format_3_text(std::string_view what) {
    return std::string(what) +
           " needs state format 3, but this cluster has format 2; convert it with `loyal members set state_format=3`";
}

// ---- Pages

void PageFill::add(const Version& version) {
    ++versions_;
    keys_ += version.now.deleted() ? 0 : 1;
    bytes_ += version_bytes(version);
}

bool PageFill::is_full() const {
    return versions_ >= versions_max || bytes_ >= bytes_enough || (limit_ != 0 && keys_ >= limit_);
}

Result<CheckedRange> check_page(const RangeProof& page, const PageRequest& request, const crypto::Digest& root) {
    CheckedRange checked = TRY(check_range_proof(page, root));
    PageFill fill(request.limit);
    for (std::size_t i = 0; i < checked.versions.size(); ++i) {
        if (fill.is_full()) {
            return invalid_tree_proof("the page is too long");
        }
        fill.add(checked.versions[request.reverse ? checked.versions.size() - 1 - i : i]);
    }
    if (page.begin == request.begin && page.end == request.end) {
        return checked;
    }
    const bool is_part =
        request.end && fill.is_full() &&
        (request.reverse ? page.end == request.end && key_less(request.begin, page.begin) &&
                               text_of(page.begin) == text_of(checked.versions.front().key)
                         : page.begin == request.begin && page.end == bound_after(checked.versions.back().key) &&
                               is_before_end(*page.end, *request.end));
    return is_part ? Result<CheckedRange>(std::move(checked)) : invalid_tree_proof("the proof is for other keys");
}

RangeProof PageJoiner::take() {
    if (reverse_) {
        std::ranges::reverse(pages_);
    }
    RangeProof joined = std::move(pages_.front());
    for (std::size_t i = 1; i < pages_.size(); ++i) {
        append_page(joined, std::move(pages_[i]));
    }
    pages_.clear();
    return joined;
}

}  // namespace loyal::kvstore
