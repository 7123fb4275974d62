#include "client/proof/proof_file.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fstream>
#include <string>
#include <utility>

#include "base/files.h"
#include "base/limits.h"
#include "client/proof/proof_content.h"
#include "crypto/canonical.h"

namespace loyal::proof {

namespace {

constexpr std::string_view magic = "LKVPROOF", checksum_tag = "proof-file";
constexpr std::uint16_t version_plain = 1, version_with_epoch_certificates = 2;
constexpr std::uint16_t version_tree_offset = 2;      // Added to the version in state format 3.
constexpr std::uint16_t version_cosigned_offset = 4;  // Added instead for a snapshot with several signatures.
constexpr std::uint8_t kind_operation = 1;
constexpr std::uint8_t kind_state = 2;
constexpr std::size_t checksum_bytes = 32;
constexpr std::size_t head_bytes = 8 + 2 + 1 + 32 + 4;

std::unexpected<Error> damaged(const std::string& why) {
    return fail(Errc::corrupted, "a corrupt proof file: " + why);
}

Result<void> check_checksum(const crypto::Digest& computed, ByteView stored) {
    return std::ranges::equal(computed.bytes, stored) ? Result<void>() : damaged("its checksum does not match");
}

std::uint16_t version_of(const Proof& proof) {
    const auto* state = std::get_if<kvstore::StateProof>(&proof.content());
    const int offset = state == nullptr || !state->tree ? 0
                       : state->cosigned.empty()        ? version_tree_offset
                                                        : version_cosigned_offset;
    return static_cast<std::uint16_t>((proof.handovers.empty() ? version_plain : version_with_epoch_certificates) +
                                      offset);
}

Result<Proof> with_matching_version(Proof proof, std::uint16_t version) {
    return version_of(proof) == version ? Result<Proof>(std::move(proof))
                                        : damaged("its version does not match its content");
}

Bytes encode_signed(const SignedReceipt& of) {
    crypto::CanonicalWriter out;
    out.sized(kvstore::encode_receipt(of.receipt)).number(static_cast<std::uint16_t>(of.signatures.size()));
    for (const ReplicaSignature& each : of.signatures) {
        out.number(each.replica.value).signature(each.signature);
    }
    return out.take();
}

Result<SignedReceipt> decode_signed(ByteView bytes) {
    crypto::CanonicalReader in(bytes);
    auto receipt = TRY(kvstore::decode_receipt(in.sized(bytes.size())));
    SignedReceipt of{std::move(receipt), {}};
    const auto count = in.number<std::uint16_t>();
    if (!in.ok()) {
        return fail(Errc::invalid_argument, "its signatures are missing");
    }
    if (count > limits::replicas_max) {
        return fail(Errc::invalid_argument, "it has " + std::to_string(count) + " signatures, but the limit is " +
                                                std::to_string(limits::replicas_max));
    }
    for (std::uint16_t i = 0; i < count; ++i) {
        ReplicaSignature each{consensus::ReplicaIndex(in.number<std::uint16_t>()), in.signature()};
        if (!of.signatures.empty() && !(of.signatures.back().replica < each.replica)) {
            return fail(Errc::invalid_argument, "its signatures are out of order");
        }
        of.signatures.push_back(each);
    }
    return in.finish() ? Result<SignedReceipt>(std::move(of))
                       : fail(Errc::invalid_argument, "it is truncated or has trailing bytes");
}

// Reads the start of a file of `file_bytes`, and checks that size.
Result<std::uint16_t> read_proof_version(crypto::CanonicalReader& in, std::uintmax_t file_bytes) {
    if (text_of(in.raw(magic.size())) != magic) {
        return fail(Errc::invalid_argument,
                    "not a proof file; create one with `loyal put|cas|del|get --proof` or `loyal get --proof-state`");
    }
    const auto version = in.number<std::uint16_t>();
    if (in.ok() && (version < version_plain || version > version_with_epoch_certificates + version_cosigned_offset)) {
        return fail(Errc::invalid_argument,
                    "a proof file of version " + std::to_string(version) +
                        ", but this program supports only versions 1 to 6; use a newer release");
    }
    if (file_bytes < head_bytes + checksum_bytes) {
        return damaged("it is truncated");
    }
    const std::size_t bytes_max = version > version_tree_offset ? range_proof_bytes_max : proof_bytes_max;
    if (file_bytes > bytes_max) {
        return damaged("it is larger than the limit of " + std::to_string(bytes_max) + " bytes");
    }
    return version;
}

// Checks the start and the checksum of a large file, without holding the file in memory.
Result<void> check_large_file(const std::filesystem::path& path, std::uintmax_t file_bytes) {
    std::ifstream file(path, std::ios::binary);
    std::string chunk(std::size_t{64} << 10U, '\0');
    const auto read = [&](std::uintmax_t most) {
        file.read(chunk.data(), static_cast<std::streamsize>(std::min<std::uintmax_t>(most, chunk.size())));
        return view_of(chunk).first(static_cast<std::size_t>(file.gcount()));
    };
    const ByteView head = read(head_bytes);
    if (!file) {
        return fail(Errc::io, std::string("unreadable: ") + std::strerror(errno));
    }
    crypto::CanonicalReader in(head);
    TRY(read_proof_version(in, file_bytes));
    crypto::Hasher hasher(checksum_tag);
    hasher.update(head);
    for (std::uintmax_t left = file_bytes - head_bytes - checksum_bytes; left > 0 && file;) {
        const ByteView bytes = read(left);
        hasher.update(bytes);
        left -= bytes.size();
    }
    return check_checksum(hasher.finish(), read(checksum_bytes));
}

}  // namespace

Proof::Proof(const crypto::Digest& cluster, ProofContent content, Bytes epoch_certificates)
    : cluster_id(cluster),
      handovers(std::move(epoch_certificates)),
      content_(std::make_unique<ProofContent>(std::move(content))) {}
Proof::Proof(const Proof& other) : Proof(other.cluster_id, other.content(), other.handovers) {}
Proof::Proof(Proof&& other) noexcept = default;
Proof::~Proof() = default;

Proof& Proof::operator=(Proof other) noexcept {
    cluster_id = other.cluster_id;
    handovers = std::move(other.handovers);
    content_ = std::move(other.content_);
    return *this;
}

bool Proof::operator==(const Proof& other) const {
    return cluster_id == other.cluster_id && content() == other.content() && handovers == other.handovers;
}

Bytes encode_proof(const Proof& proof) {
    const auto* receipt = std::get_if<SignedReceipt>(&proof.content());
    crypto::CanonicalWriter out;
    out.raw(view_of(magic)).number(version_of(proof));
    out.number(receipt != nullptr ? kind_operation : kind_state).digest(proof.cluster_id);
    out.sized(receipt != nullptr ? encode_signed(*receipt)
                                 : kvstore::encode_state_proof(std::get<kvstore::StateProof>(proof.content())));
    if (!proof.handovers.empty()) {
        out.sized(proof.handovers);
    }
    const crypto::Digest checksum = crypto::digest_of(checksum_tag, out.view());
    return out.digest(checksum).take();
}

Result<Proof> decode_proof(ByteView bytes) {
    crypto::CanonicalReader in(bytes);
    const std::uint16_t version = TRY(read_proof_version(in, bytes.size()));
    const bool has_epoch_certificates = version % 2 == version_with_epoch_certificates % 2;
    const ByteView covered = bytes.first(bytes.size() - checksum_bytes);
    TRY(check_checksum(crypto::digest_of(checksum_tag, covered), bytes.last(checksum_bytes)));
    const auto kind = in.number<std::uint8_t>();
    Proof proof(in.digest(), {});
    const ByteView content = in.sized(bytes.size());
    if (has_epoch_certificates) {
        const ByteView epoch_certificates = in.sized(proof_bytes_max);
        proof.handovers.assign(epoch_certificates.begin(), epoch_certificates.end());
    }
    if (!in.ok() || in.left() != checksum_bytes || proof.handovers.empty() == has_epoch_certificates) {
        return damaged("it is truncated or has trailing bytes");
    }
    if (kind == kind_operation) {
        auto receipt = decode_signed(content);
        if (!receipt) {
            return damaged(receipt.error().message);
        }
        proof.content() = std::move(*receipt);
        return with_matching_version(std::move(proof), version);
    }
    if (kind == kind_state) {
        auto state = kvstore::decode_state_proof(content);
        if (!state) {
            return damaged(state.error().message);
        }
        proof.content() = std::move(*state);
        return with_matching_version(std::move(proof), version);
    }
    return damaged("it holds an unknown kind of proof");
}

Result<void> write_proof_file(const std::filesystem::path& path, const Proof& proof) {
    return write_new_file(path, encode_proof(proof), 0600);
}

Result<Proof> read_proof_file(const std::filesystem::path& path) {
    const auto with_path = [&](const Error& why) { return Error{why.code, path.string() + " is " + why.message}; };
    std::error_code error;
    const std::uintmax_t whole = std::filesystem::file_size(path, error);
    if (!error && whole > proof_bytes_max) {
        TRY(check_large_file(path, whole).transform_error(with_path));
    }
    Bytes buffer(error ? 0 : whole);
    const auto size = TRY(read_file(path, buffer, Secrecy::open_to_all));
    return decode_proof(ByteView(buffer).first(size)).transform_error(with_path);
}

}  // namespace loyal::proof
