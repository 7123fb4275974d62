#include "tests/mutations/tree_proofs.h"

#include <algorithm>
#include <string>

#include "kvstore/checkpoint/tree_prover.h"
#include "kvstore/tree/tree_digests.h"

namespace loyal::mutations {

namespace {

// The keys are long, so that a few dozen of them need three levels.
Bytes long_key(std::uint64_t number) {
    return bytes_of("range/" + std::to_string(10 + number) + std::string(440, 'x'));
}

class TreeProofEditor {
 public:
    TreeProofEditor(kvstore::TreeProof& into, const kvstore::TreeProof& from, const std::vector<Bytes>& bounds,
                    std::mt19937_64& random)
        : into_(into), from_(from), range_(into.range), bounds_(bounds), random_(random) {}

    void edit() {
        switch (below(12)) {
            case 0:
            case 1: return edit_list(range_.versions, from_.range.versions);
            case 2:
            case 3: return edit_bounds();
            case 4: return edit_boundaries();
            case 5:
            case 6:
            case 7: return hide_entry();
            case 8: return edit_path(range_.path, from_.range.path);
            case 9: return edit_gaps();
            case 10: return edit_path(into_.meta_path, from_.range.path);
            default: range_ = from_.range;
        }
    }

 private:
    [[nodiscard]] std::size_t below(std::size_t end) { return end == 0 ? 0 : random_() % end; }

    // Drops, adds, repeats, reorders or replaces an element.
    template <class T>
    void edit_list(std::vector<T>& list, const std::vector<T>& other) {
        const std::size_t choice = list.empty() ? 0 : below(5);
        const auto at = list.begin() + static_cast<std::ptrdiff_t>(below(list.size() + (choice == 0 ? 1 : 0)));
        if (choice == 0 && !other.empty()) {
            list.insert(at, other[below(other.size())]);
        } else if (choice == 1 && !other.empty()) {
            *at = other[below(other.size())];
        } else if (choice == 2) {
            list.erase(at);
        } else if (choice == 3) {
            list.insert(at, T(*at));
        } else if (choice == 4) {
            std::iter_swap(at, list.begin() + static_cast<std::ptrdiff_t>(below(list.size())));
        }
    }

    void edit_bounds() {
        Bytes bound = bounds_[below(bounds_.size())];
        // A boundary's own key, or the bound after it, is where a comparison that is off by one would show.
        if (const auto& boundary = below(2) == 0 ? range_.before : range_.after;
            boundary && !boundary->tree_key.empty() && below(2) == 0) {
            bound.assign(boundary->tree_key.begin() + 1, boundary->tree_key.end());
        }
        if (below(3) == 0) {
            bound.push_back(0);
        }
        switch (below(6)) {
            case 0:
            case 1: range_.begin = bound; break;
            case 2:
            case 3: range_.end = bound; break;
            case 4: (below(2) == 0 ? range_.begin : range_.end.emplace()).clear(); break;
            default: range_.end.reset(); break;
        }
    }

    void edit_boundaries() {
        switch (below(5)) {
            case 0: range_.before = from_.range.before; break;
            case 1: range_.after = from_.range.after; break;
            case 2: range_.before.reset(); break;
            case 3: range_.after.reset(); break;
            default: std::swap(range_.before, range_.after); break;
        }
    }

    // Replaces the first or last entry of the run with its digest, and sometimes presents the next version as the
    // boundary. The proof then usually still leads to the root, so only the rules about completeness can reject it.
    void hide_entry() {
        if (range_.path.empty()) {
            return;
        }
        const bool at_front = below(2) == 0;
        std::optional<kvstore::RangeBoundary>& boundary = at_front ? range_.before : range_.after;
        const auto hide_boundary = [&] {
            if (boundary && !boundary->tree_key.empty()) {
                auto& digests = at_front ? range_.path.front().before : range_.path.front().after;
                digests.insert(at_front ? digests.end() : digests.begin(), kvstore::boundary_digest(*boundary));
            }
            boundary.reset();
        };
        hide_boundary();
        if (range_.versions.empty() || below(3) == 0) {
            return;
        }
        const auto edge = at_front ? range_.versions.begin() : range_.versions.end() - 1;
        if (const auto version = kvstore::decode_version(*edge)) {
            boundary = {kvstore::tree_key(kvstore::StateTable::keys, version->key),
                        kvstore::tree_content_digest(ByteView(*edge).subspan(2 + version->key.size()))};
            range_.versions.erase(edge);
        }
        if (below(2) == 0) {
            hide_boundary();
        }
    }

    void edit_path(kvstore::RunPath& path, const kvstore::RunPath& other) {
        if (path.empty() || other.empty() || below(4) == 0) {
            return edit_list(path, other);
        }
        kvstore::RunLevel& level = path[below(path.size())];
        const kvstore::RunLevel& model = other[below(other.size())];
        switch (below(5)) {
            case 0: return edit_list(level.before, model.after);
            case 1: return edit_list(level.after, model.before);
            case 2: return edit_list(level.nodes, model.nodes);
            case 3: return std::swap(level.before, level.after);
            default:
                if (!level.nodes.empty()) {  // moves the border between two nodes
                    ++level.nodes[below(level.nodes.size())].count;
                    --level.nodes[below(level.nodes.size())].count;
                }
        }
    }

    void edit_gaps() {
        if (into_.gaps.empty() || from_.gaps.empty() || below(2) == 0) {
            return edit_list(into_.gaps, from_.gaps);
        }
        std::vector<kvstore::GapSignature>& signatures = into_.gaps[below(into_.gaps.size())];
        edit_list(signatures, from_.gaps[below(from_.gaps.size())]);
    }

    kvstore::TreeProof& into_;
    const kvstore::TreeProof& from_;
    kvstore::RangeProof& range_;
    const std::vector<Bytes>& bounds_;
    std::mt19937_64& random_;
};

}  // namespace

std::vector<kvstore::Operation> tree_operations_of(std::uint64_t height) {
    std::vector<kvstore::Operation> operations;
    for (std::uint64_t i = 0; i < 60; ++i) {
        if (height == 1) {
            operations.emplace_back(kvstore::Put{long_key(i), bytes_of("value " + std::to_string(i))});
        } else if (height == 5 && i % 7 == 0) {
            operations.emplace_back(kvstore::Delete{long_key(i)});
        }
    }
    return operations;
}

std::vector<Bytes> tree_bounds() {
    std::vector<Bytes> bounds;
    for (const char* text : {"a", "key 1", "key 4", "nothing", "range/", "range/2", "range/21", "range/25", "range/25y",
                             "range/3", "range0", "shared", "zzz"}) {
        bounds.push_back(bytes_of(text));
    }
    for (const std::uint64_t number : {10U, 13U, 14U, 19U, 20U}) {
        bounds.push_back(long_key(number));
    }
    return bounds;
}

Result<std::vector<kvstore::TreeProof>> sample_tree_proofs(const kvstore::KeptTree& tree) {
    std::vector<kvstore::PageRequest> requests = {{{}, Bytes()},
                                                  {bytes_of("a"), bytes_of("b")},
                                                  {bytes_of("key"), bytes_of("range/12")},
                                                  {bytes_of("range/2"), bytes_of("range/3")},
                                                  {bytes_of("range/2"), bytes_of("range/23")},
                                                  {bytes_of("range/21"), bytes_of("range/25")},
                                                  {bytes_of("range/25y"), bytes_of("range/26")},
                                                  {bytes_of("range/29y"), bytes_of("range/3")},
                                                  {long_key(13), bytes_of("range/3"), 3},
                                                  {bytes_of("range/2"), bytes_of("range/3"), 2, true},
                                                  {bytes_of("range/68"), Bytes()},
                                                  {bytes_of("zzz"), Bytes()}};
    for (const Bytes& key : tree_bounds()) {
        requests.push_back({key});
    }
    std::vector<kvstore::TreeProof> proofs;
    const kvstore::ClientRecord readers[] = {kvstore::client_with("operator", {}, kvstore::rights_all),
                                             kvstore::client_with("reader", {}, kvstore::right_read),
                                             {"tenant", {}, {{bytes_of("range/2"), kvstore::right_read}}}};
    for (const kvstore::ClientRecord& reader : readers) {
        for (const kvstore::PageRequest& request : requests) {
            if (!kvstore::may(reader, {request.begin, request.end}, kvstore::right_read)) {
                continue;
            }
            kvstore::TreeProof proof = TRY(kvstore::make_tree_proof(tree, request, reader));
            if (std::find(proofs.begin(), proofs.end(), proof) == proofs.end()) {
                proofs.push_back(std::move(proof));
            }
        }
    }
    return proofs;
}

void mutate_tree_proof(kvstore::TreeProof& into, const kvstore::TreeProof& from, const std::vector<Bytes>& bounds,
                       std::mt19937_64& random) {
    TreeProofEditor(into, from, bounds, random).edit();
}

}  // namespace loyal::mutations
