// Collects proofs from the replicas. There are two kinds:
// - A receipt, signed by f+1 replicas, proves the result of an operation that this client performed.
// - A state proof proves a key's value, or all keys of a range, at a stable checkpoint or in a snapshot.
//
// Every response is verified, and those of Byzantine or lagging replicas are skipped. Proofs are collected under the
// newest membership that the client knows, even if the ProofVerifier was created with an older one. These functions
// block, so they must not be called on the client's own thread.
#pragma once

#include <cstdint>

#include "client/client.h"
#include "client/proof/proof_file.h"
#include "client/proof/verify_proof.h"

namespace loyal::proof {

// Collects the signed receipt for a completed operation. `done` is the result that the client returned for it. A
// failure here does not undo the operation. The receipt holds encrypted values as ciphertext. Errors:
// - Errc::timed_out: fewer than f+1 replicas returned the same receipt in time.
// - Errc::not_found: too many replicas have evicted the block that executed the operation, or never computed its
//   results, so f+1 receipts cannot be obtained. For a retried operation, the block of its first execution counts.
[[nodiscard]] Result<Proof> collect_receipt(client::Client& client, const ProofVerifier& verifier,
                                            const kvstore::Operation& operation, const client::WriteResult& done,
                                            std::uint64_t timeout_ms);

// Requests a proof of `key` from all replicas. Waits for the first valid proof and briefly for others, then returns the
// newest. If no replica can prove a stable checkpoint, it continues like collect_snapshot_proof(). Fails with a
// replica's error, for example Errc::unavailable if there is no checkpoint and the cluster cannot take a snapshot.
[[nodiscard]] Result<Proof> collect_state_proof(client::Client& client, const ProofVerifier& verifier, ByteView key,
                                                std::uint64_t timeout_ms);

// Collects a proof of `key` in a snapshot that contains every write acknowledged before the call (protocol rule S7). It
// needs a quorum and state format 3, and waits for up to limits::proof_snapshot_pause_ms after an earlier snapshot.
// Releases up to 0.3.0 cannot verify such a proof of a Byzantine cluster.
[[nodiscard]] Result<Proof> collect_snapshot_proof(client::Client& client, const ProofVerifier& verifier, ByteView key,
                                                   std::uint64_t timeout_ms);

struct ProofRange {
    Bytes begin;
    Bytes end;  // Exclusive. An empty `end` means no upper bound.
    // If not 0, the proof covers only the part of the range that holds its first `limit` keys, or its last ones if
    // `reverse` is set.
    std::uint64_t limit = 0;
    bool reverse = false;
    bool from_snapshot = false;                     // If true, a snapshot is used even if there is a stable checkpoint.
    std::size_t bytes_max = range_proof_bytes_max;  // A lower limit on the size of the range's keys, values and paths.
};
// Collects a proof of all keys in a range, page by page, at one stable checkpoint. It starts again at a newer
// checkpoint if the replicas discard that one meanwhile. `timeout_ms` applies to each page. Fails like
// collect_state_proof(), and with Errc::invalid_argument if the cluster has state format 2 or the proof would exceed
// `bytes_max`.
[[nodiscard]] Result<Proof> collect_range_proof(client::Client& client, const ProofVerifier& verifier,
                                                const ProofRange& range, std::uint64_t timeout_ms);

}  // namespace loyal::proof
