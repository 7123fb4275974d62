#include "kvstore/checkpoint/tree_proof.h"

#include "crypto/canonical.h"

namespace loyal::kvstore {

namespace {

constexpr std::uint8_t range_has_end = 1, range_has_before = 2, range_has_after = 4;
// Each level has at most half as many nodes as the one below it, rounded up.
constexpr std::size_t run_levels_max = 64;
constexpr std::size_t range_gaps_max = 2;
// A version has a key of at least one byte, 59 bytes of fixed fields, and a length in the proof.
constexpr std::size_t proven_version_bytes_min = 64;
constexpr std::size_t run_node_bytes = 2 + sizeof(crypto::Digest), gap_signature_bytes = 2 + 64;

template <class T>
Result<T> finished_proof_part(const crypto::CanonicalReader& in, T value, const char* what) {
    return in.finish() ? Result<T>(std::move(value))
                       : fail(Errc::invalid_argument, std::string("invalid state proof: ") + what + " is malformed");
}

// Reads the length of a list, and rejects one that the rest of the input cannot hold, before anything is allocated.
template <class Count>
std::size_t read_list_size(crypto::CanonicalReader& in, std::size_t element_bytes_min, std::size_t most = SIZE_MAX) {
    const std::size_t size = in.number<Count>();
    if (size > most || size > in.left() / element_bytes_min) {
        in.reject();
    }
    return in.ok() ? size : 0;
}

void write_proof_key(crypto::CanonicalWriter& out, ByteView key) {
    out.number(static_cast<std::uint16_t>(key.size())).raw(key);
}

Bytes read_proof_key(crypto::CanonicalReader& in, std::size_t bytes_max = proof_bound_bytes_max) {
    const ByteView key = in.raw(read_list_size<std::uint16_t>(in, 1, bytes_max));
    return {key.begin(), key.end()};
}

Bytes read_proof_record(crypto::CanonicalReader& in) {
    const ByteView content = in.sized(limits::state_record_bytes_max);
    return {content.begin(), content.end()};
}

void write_run_digests(crypto::CanonicalWriter& out, const std::vector<crypto::Digest>& digests) {
    out.number(static_cast<std::uint16_t>(digests.size()));
    for (const crypto::Digest& digest : digests) {
        out.digest(digest);
    }
}

std::vector<crypto::Digest> read_run_digests(crypto::CanonicalReader& in) {
    std::vector<crypto::Digest> digests(read_list_size<std::uint16_t>(in, sizeof(crypto::Digest)));
    for (crypto::Digest& digest : digests) {
        digest = in.digest();
    }
    return digests;
}

void write_run_path(crypto::CanonicalWriter& out, const RunPath& path) {
    out.number(static_cast<std::uint8_t>(path.size()));
    for (const RunLevel& level : path) {
        write_run_digests(out, level.before);
        out.number(static_cast<std::uint32_t>(level.nodes.size()));
        for (const RunLevel::Node& node : level.nodes) {
            out.number(node.count).digest(node.body);
        }
        write_run_digests(out, level.after);
    }
}

RunPath read_run_path(crypto::CanonicalReader& in) {
    RunPath path(read_list_size<std::uint8_t>(in, 1, run_levels_max));
    for (RunLevel& level : path) {
        level.before = read_run_digests(in);
        level.nodes.resize(read_list_size<std::uint32_t>(in, run_node_bytes));
        for (RunLevel::Node& node : level.nodes) {
            node = {in.number<std::uint16_t>(), in.digest()};
        }
        level.after = read_run_digests(in);
    }
    return path;
}

void write_range_proof(crypto::CanonicalWriter& out, const RangeProof& proof) {
    write_proof_key(out, proof.begin);
    out.number(static_cast<std::uint8_t>((proof.end ? range_has_end : 0) | (proof.before ? range_has_before : 0) |
                                         (proof.after ? range_has_after : 0)));
    if (proof.end) {
        write_proof_key(out, *proof.end);
    }
    for (const auto* boundary : {&proof.before, &proof.after}) {
        if (*boundary) {
            write_proof_key(out, (*boundary)->tree_key);
            out.digest((*boundary)->content);
        }
    }
    out.number(static_cast<std::uint32_t>(proof.versions.size()));
    for (const Bytes& version : proof.versions) {
        out.sized(version);
    }
    write_run_path(out, proof.path);
}

RangeBoundary read_range_boundary(crypto::CanonicalReader& in) {
    return {read_proof_key(in, 1 + limits::tree_table_key_bytes_max), in.digest()};
}

RangeProof read_range_proof(crypto::CanonicalReader& in) {
    RangeProof proof;
    proof.begin = read_proof_key(in);
    const auto flags = in.number<std::uint8_t>();
    if (flags > (range_has_end | range_has_before | range_has_after)) {
        in.reject();
    }
    if ((flags & range_has_end) != 0) {
        proof.end = read_proof_key(in);
    }
    if ((flags & range_has_before) != 0) {
        proof.before = read_range_boundary(in);
    }
    if ((flags & range_has_after) != 0) {
        proof.after = read_range_boundary(in);
    }
    proof.versions.resize(read_list_size<std::uint32_t>(in, proven_version_bytes_min));
    for (Bytes& version : proof.versions) {
        version = read_proof_record(in);
    }
    proof.path = read_run_path(in);
    return proof;
}

}  // namespace

Bytes gap_content(const GapStatement& statement) {
    crypto::CanonicalWriter out;
    out.number(statement.root.height.value).digest(statement.root.root);
    write_proof_key(out, statement.gap.begin);
    write_proof_key(out, statement.gap.end);
    return out.number(statement.replica.value).take();
}

Result<GapStatement> decode_gap_content(ByteView content) {
    crypto::CanonicalReader in(content);
    GapStatement statement;
    statement.root = {consensus::Height(in.number<std::uint64_t>()), in.digest()};
    statement.gap = {read_proof_key(in), read_proof_key(in)};
    statement.replica = consensus::ReplicaIndex(in.number<std::uint16_t>());
    return finished_proof_part(in, std::move(statement), "the statement about a gap");
}

Bytes encode_range_proof(const RangeProof& proof) {
    crypto::CanonicalWriter out;
    write_range_proof(out, proof);
    return out.take();
}

Result<RangeProof> decode_range_proof(ByteView bytes) {
    crypto::CanonicalReader in(bytes);
    RangeProof proof = read_range_proof(in);
    return finished_proof_part(in, std::move(proof), "the page");
}

Bytes encode_tree_proof(const TreeProof& proof) {
    crypto::CanonicalWriter out;
    write_range_proof(out, proof.range);
    out.sized(proof.meta);
    write_run_path(out, proof.meta_path);
    out.number(static_cast<std::uint8_t>(proof.gaps.size()));
    for (const std::vector<GapSignature>& signatures : proof.gaps) {
        out.number(static_cast<std::uint8_t>(signatures.size()));
        for (const GapSignature& each : signatures) {
            out.number(each.replica.value).signature(each.signature);
        }
    }
    return out.take();
}

Result<TreeProof> decode_tree_proof(ByteView bytes) {
    crypto::CanonicalReader in(bytes);
    TreeProof proof;
    proof.range = read_range_proof(in);
    proof.meta = read_proof_record(in);
    proof.meta_path = read_run_path(in);
    proof.gaps.resize(read_list_size<std::uint8_t>(in, 1, range_gaps_max));
    for (std::vector<GapSignature>& signatures : proof.gaps) {
        signatures.resize(read_list_size<std::uint8_t>(in, gap_signature_bytes, limits::replicas_max));
        for (GapSignature& each : signatures) {
            each = {consensus::ReplicaIndex(in.number<std::uint16_t>()), in.signature()};
        }
    }
    return finished_proof_part(in, std::move(proof), "the Merkle proof");
}

}  // namespace loyal::kvstore
