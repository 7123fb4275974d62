#include "kvstore/checkpoint/state_proof.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/assert.h"
#include "base/limits.h"
#include "crypto/canonical.h"

namespace loyal::kvstore {

namespace {

using consensus::Certificate;
using consensus::CheckpointProof;
using consensus::Header;
using consensus::Vote;
using crypto::CanonicalReader;
using crypto::CanonicalWriter;
using crypto::Digest;

constexpr std::uint8_t kind_certified = 1;
constexpr std::uint8_t kind_vouched = 2;
constexpr std::uint8_t kind_tree_offset = 2;  // Added to the kind in state format 3.
constexpr std::uint8_t kind_cosigned = 5;
// A proof's headers run from the one that carries the root to the highest one that any of its votes names.
constexpr std::size_t headers_max = limits::fetch_blocks_max + limits::window_max;
static_assert(headers_max < 256);
constexpr std::size_t neighbours_max = 64U << 10U;  // a bucket of a state of four thousand million records
constexpr std::size_t record_bytes_max = limits::value_bytes_max + 64;
constexpr std::size_t vote_bytes = 8 + 2 * (8 + 32) + 2 + 64;

std::unexpected<Error> refuse_proof(const char* why) {
    return fail(Errc::invalid_argument, std::string("invalid state proof: ") + why);
}
std::unexpected<Error> not_proven(const std::string& why) {
    return fail(Errc::unauthentic, why);
}

// ---- Encoding

void write_record(CanonicalWriter& out, const RecordProof& record) {
    out.number(std::to_underlying(record.table)).number(static_cast<std::uint16_t>(record.key.size()));
    out.raw(record.key).number(static_cast<std::uint8_t>(record.content ? 1 : 0));
    if (record.content) {
        out.sized(*record.content);
    }
    out.number(static_cast<std::uint32_t>(record.neighbours.size()));
    for (const Leaf& leaf : record.neighbours) {
        out.raw(leaf.name).digest(leaf.digest);
    }
    for (const auto& level : record.siblings) {
        std::uint16_t which = 0;
        for (std::size_t i = 0; i < level.size(); ++i) {
            which = static_cast<std::uint16_t>(which | (level[i].is_zero() ? 0U : 1U << i));
        }
        out.number(which);
        for (const Digest& digest : level) {
            if (!digest.is_zero()) {
                out.digest(digest);
            }
        }
    }
}

bool read_siblings(CanonicalReader& in, RecordProof& record) {
    for (auto& level : record.siblings) {
        const auto which = in.number<std::uint16_t>();
        for (std::size_t i = 0; i < level.size(); ++i) {
            if ((which >> i & 1U) == 0) {
                continue;
            }
            level[i] = in.digest();
            if (level[i].is_zero()) {
                return false;
            }
        }
    }
    return in.ok();
}

bool read_record(CanonicalReader& in, RecordProof& record) {
    const auto table = in.number<std::uint8_t>();
    const auto key_bytes = in.number<std::uint16_t>();
    const ByteView key = in.raw(key_bytes);
    const auto present = in.number<std::uint8_t>();
    if (!in.ok() || table < std::to_underlying(StateTable::keys) || table > std::to_underlying(StateTable::meta) ||
        key.empty() || key.size() > limits::key_bytes_max || present > 1) {
        return false;
    }
    record.table = static_cast<StateTable>(table);
    record.key.assign(key.begin(), key.end());
    if (present == 1) {
        const ByteView content = in.sized(record_bytes_max);
        record.content.emplace(content.begin(), content.end());
    }
    const auto count = in.number<std::uint32_t>();
    if (!in.ok() || count > neighbours_max || in.left() / sizeof(Leaf) < count) {
        return false;
    }
    record.neighbours.resize(count);
    for (Leaf& leaf : record.neighbours) {
        const ByteView name = in.raw(leaf.name.size());
        std::ranges::copy(name, leaf.name.begin());
        leaf.digest = in.digest();
    }
    return read_siblings(in, record);
}

bool read_certified(CanonicalReader& in, CertifiedRoot& certified) {
    const auto headers = in.number<std::uint8_t>();
    if (!in.ok() || headers == 0 || headers > headers_max || in.left() / consensus::header_bytes < headers) {
        return false;
    }
    for (std::size_t i = 0; i < headers; ++i) {
        const auto header = consensus::decode_header(in.raw(consensus::header_bytes));
        if (!header) {
            return false;
        }
        certified.headers.push_back(*header);
    }
    certified.view = consensus::View(in.number<std::uint64_t>());
    const auto votes = in.number<std::uint16_t>();
    if (!in.ok() || votes > limits::replicas_max || in.left() / vote_bytes < votes) {
        return false;
    }
    for (std::size_t i = 0; i < votes; ++i) {
        const auto vote = consensus::decode_vote(in.raw(vote_bytes));
        if (!vote) {
            return false;
        }
        certified.votes.push_back(*vote);
    }
    return in.ok();
}

bool read_cosigned(CanonicalReader& in, StateProof& proof) {
    const auto count = in.number<std::uint8_t>();
    if (count == 0 || count >= limits::replicas_max) {
        return false;
    }
    for (std::size_t i = 0; i < count; ++i) {
        const consensus::ReplicaIndex replica(in.number<std::uint16_t>());
        proof.cosigned.push_back({proof.root(), replica, in.signature()});
    }
    return in.ok();
}

// ---- Checking

const Vote* lowest_head(const std::vector<Vote>& votes) {
    const auto lowest =
        std::ranges::min_element(votes, [](const Vote& a, const Vote& b) { return a.com.height < b.com.height; });
    return lowest == votes.end() ? nullptr : &*lowest;
}

}  // namespace

Bytes root_content(const StateRoot& root, consensus::ReplicaIndex replica) {
    CanonicalWriter out(8 + 32 + 2);
    return out.number(root.height.value).digest(root.root).number(replica.value).take();
}

void StateProof::set_tree(TreeProof proof) {
    record = meta = {};
    record.key = proof.range.begin;
    tree = std::move(proof);
}

StateRoot StateProof::root() const {
    if (vouched) {
        return vouched->root;
    }
    return certified && !certified->headers.empty()
               ? StateRoot{certified->headers.front().checkpoint, certified->headers.front().checkpoint_root}
               : StateRoot{};
}

Bytes encode_state_proof(const StateProof& proof) {
    LOYAL_ASSERT(proof.certified.has_value() != proof.vouched.has_value(),
                 "a state proof must have either a certificate or a signed root");
    CanonicalWriter out;
    const int kind = (proof.certified ? kind_certified : kind_vouched) + (proof.tree ? kind_tree_offset : 0);
    const bool is_cosigned = kind == kind_vouched + kind_tree_offset && !proof.cosigned.empty();
    out.number(is_cosigned ? kind_cosigned : static_cast<std::uint8_t>(kind));
    if (proof.certified) {
        out.number(static_cast<std::uint8_t>(proof.certified->headers.size()));
        for (const Header& header : proof.certified->headers) {
            out.raw(consensus::encode_header(header));
        }
        out.number(proof.certified->view.value).number(static_cast<std::uint16_t>(proof.certified->votes.size()));
        for (const Vote& vote : proof.certified->votes) {
            out.raw(consensus::encode_vote(vote));
        }
    } else {
        const SignedRoot& word = *proof.vouched;
        out.number(word.root.height.value).digest(word.root.root).number(word.replica.value);
        out.signature(word.signature);
    }
    if (is_cosigned) {
        out.number(static_cast<std::uint8_t>(proof.cosigned.size()));
        for (const SignedRoot& word : proof.cosigned) {
            out.number(word.replica.value).signature(word.signature);
        }
    }
    if (proof.tree) {
        return out.raw(encode_tree_proof(*proof.tree)).take();
    }
    write_record(out, proof.record);
    write_record(out, proof.meta);
    return out.take();
}

Result<StateProof> decode_state_proof(ByteView bytes) {
    CanonicalReader in(bytes);
    StateProof proof;
    const auto stored_kind = in.number<std::uint8_t>();
    const bool is_tree = stored_kind > kind_tree_offset;
    const int kind = stored_kind == kind_cosigned ? kind_vouched : stored_kind - (is_tree ? kind_tree_offset : 0);
    if (kind == kind_certified) {
        if (!read_certified(in, proof.certified.emplace())) {
            return refuse_proof("the certificate is malformed");
        }
    } else if (kind == kind_vouched) {
        SignedRoot& word = proof.vouched.emplace();
        word.root.height = consensus::Height(in.number<std::uint64_t>());
        word.root.root = in.digest();
        word.replica = consensus::ReplicaIndex(in.number<std::uint16_t>());
        word.signature = in.signature();
    } else {
        return refuse_proof("the kind of proof is unknown");
    }
    if (stored_kind == kind_cosigned && !read_cosigned(in, proof)) {
        return refuse_proof("the signatures are malformed");
    }
    if (is_tree) {
        TreeProof tree = TRY(decode_tree_proof(in.raw(in.left())));
        proof.set_tree(std::move(tree));
        return proof;
    }
    if (!read_record(in, proof.record) || !read_record(in, proof.meta)) {
        return refuse_proof("a record is malformed");
    }
    return in.finish() ? Result<StateProof>(std::move(proof)) : refuse_proof("there are extra bytes at the end");
}

Result<StateFacts> facts_of_meta(ByteView content, const StateRoot& root) {
    const auto meta = decode_meta(content);
    if (!meta) {
        return not_proven("the state's meta record in the proof is malformed");
    }
    if (meta->height != root.height) {
        return not_proven("the state's meta record is for height " + std::to_string(meta->height.value) +
                          ", but the root is for height " + std::to_string(root.height.value));
    }
    StateFacts facts;
    facts.height = root.height;
    facts.block = meta->block;
    facts.hlc = meta->hlc;
    facts.revision = meta->revision;
    facts.restored = meta->restored;
    return facts;
}

std::optional<CheckpointProof> checkpoint_of(const CertifiedRoot& certified) {
    const Vote* lowest = lowest_head(certified.votes);
    const Header& first = certified.headers.front();
    if (lowest == nullptr || lowest->com.height < first.height) {
        return std::nullopt;
    }
    const std::size_t target = lowest->com.height.value - first.height.value;
    consensus::Height highest;
    for (const Vote& vote : certified.votes) {
        highest = std::max(highest, vote.com.height);
    }
    if (target >= certified.headers.size() || highest != certified.headers.back().height) {
        return std::nullopt;
    }
    CheckpointProof proof;
    proof.block.height = first.checkpoint;
    const auto middle = certified.headers.begin() + static_cast<std::ptrdiff_t>(target) + 1;
    proof.headers.assign(certified.headers.begin(), middle);
    proof.commit = Certificate{consensus::CertKind::commit, certified.view, certified.headers[target],
                               std::vector<Header>(middle, certified.headers.end()), certified.votes};
    return proof;
}

std::optional<CertifiedRoot> certified_root(const CheckpointProof& proof, std::size_t q) {
    if (!proof.commit || proof.headers.empty() || proof.commit->votes.size() < q) {
        return std::nullopt;
    }
    CertifiedRoot certified;
    certified.view = proof.commit->view;
    certified.votes = proof.commit->votes;
    std::ranges::sort(certified.votes, {}, &Vote::voter);
    certified.votes.resize(q);
    certified.headers = proof.headers;
    certified.headers.insert(certified.headers.end(), proof.commit->path.begin(), proof.commit->path.end());
    consensus::Height highest;
    for (const Vote& vote : certified.votes) {
        highest = std::max(highest, vote.com.height);
    }
    while (certified.headers.size() > 1 && certified.headers.back().height > highest) {
        certified.headers.pop_back();
    }
    // A certificate far above the carrier may be too long once its target is the lowest head.
    const auto again = checkpoint_of(certified);
    return again && again->headers.size() <= limits::fetch_blocks_max ? std::optional(certified) : std::nullopt;
}

}  // namespace loyal::kvstore
