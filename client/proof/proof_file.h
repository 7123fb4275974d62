// The proof file format. A proof file lets anyone who has the cluster file verify one fact offline: that an operation
// had a certain result (a receipt signed by f+1 replicas, protocol.md P3), or that the state held a certain record, or
// none, under a key (kvstore/checkpoint/state_proof.h).
//
// A proof has one valid encoding, except for the commit certificates in `handovers`. One fact can still have several
// proofs, for example with other signers, so do not compare files to compare facts.
//
// Integers are little-endian. In the layout below, a number after a field is
// its size in bytes, `u32+bytes` is a length followed by that many bytes, and `*` means repetition. The last field is a
// checksum: H(tag, data) is a tagged hash. The lines "kind 1" and "kind 2" give the two forms of `content`.
//   magic "LKVPROOF" | version u16 = 1 | kind u8 | cluster id 32 | content u32+bytes | H("proof-file", all before) 32
//   kind 1, operation   receipt u32+bytes | signatures u16 + (replica u16 | signature 64)*, by ascending replica
//   kind 2, state       a state proof
// `replica` is a replica index. After a membership change (epoch 1 or later), the version is 2, and the epoch-change
// certificates (`handovers u32+bytes`) follow the content (protocol rule G14). A proof of state format 3 has the
// versions 3 and 4 instead of 1 and 2, and that of a snapshot with several signatures has 5 and 6, so that an older
// release asks for an upgrade. The checksum only distinguishes accidental corruption from forgery. It gives no
// security, because anyone can compute it.
#pragma once

#include <filesystem>
#include <memory>

#include "base/result.h"
#include "crypto/digest.h"

namespace loyal::proof {

struct ProofContent;

// A receipt or a state proof. ProofVerifier::check() returns what it proves.
class Proof {
 public:
    Proof(const crypto::Digest& cluster, ProofContent content, Bytes epoch_certificates = {});
    Proof(const Proof& other);
    Proof(Proof&& other) noexcept;
    Proof& operator=(Proof other) noexcept;
    ~Proof();
    bool operator==(const Proof& other) const;

    // The header that defines this type is not installed.
    [[nodiscard]] ProofContent& content() { return *content_; }
    [[nodiscard]] const ProofContent& content() const { return *content_; }

    crypto::Digest cluster_id;
    // The encoded epoch-change certificates, which prove all membership changes up to the time the proof was signed
    // (see Membership::epoch_certificates_from).
    Bytes handovers;

 private:
    std::unique_ptr<ProofContent> content_;
};

// The maximum size of a proof file. It is enough for the largest possible receipt or state proof, plus the certificates
// of thousands of membership changes.
inline constexpr std::size_t proof_bytes_max = std::size_t{32} << 20U;
// The same limit for state format 3, whose proofs can hold a whole range.
inline constexpr std::size_t range_proof_bytes_max = std::size_t{1} << 30U;

[[nodiscard]] Bytes encode_proof(const Proof& proof);
// Decodes a proof without verifying it. Fails with Errc::invalid_argument if the bytes are not a proof file or have an
// unsupported version, and with Errc::corrupted if the file is corrupt.
[[nodiscard]] Result<Proof> decode_proof(ByteView bytes);

// Writes the proof to a new file atomically. Fails with Errc::conflict if the file exists.
[[nodiscard]] Result<void> write_proof_file(const std::filesystem::path& path, const Proof& proof);
// Reads and decodes a proof file. Fails like decode_proof, or with Errc::not_found, Errc::permission or Errc::io if the
// file cannot be read.
[[nodiscard]] Result<Proof> read_proof_file(const std::filesystem::path& path);

}  // namespace loyal::proof
