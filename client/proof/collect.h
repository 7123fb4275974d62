// Collects proofs from the replicas. There are two kinds:
// - A receipt, signed by f+1 replicas, proves the result of an operation that this client performed.
// - A state proof proves a key's value, or all keys of a range, in a new snapshot or at a stable checkpoint.
//
// Every response is verified, and those of Byzantine or lagging replicas are skipped. Proofs are collected under the
// newest membership that the client knows, even if the ProofVerifier was created with an older one. These functions
// block, so they must not be called on the client's own thread.
#pragma once

#include <cstdint>
#include <string>

#include "client/proof/proof_file.h"
#include "client/proof/verify_proof.h"
#include "client/recipes/transaction.h"

namespace loyal::proof {

// Collects the signed receipt for a completed operation. `done` is the result that the client returned for it. A
// failure here does not undo the operation. The receipt holds encrypted values as ciphertext. Errors:
// - Errc::timed_out: fewer than f+1 replicas returned the same receipt in time.
// - Errc::not_found: too many replicas have evicted the block that executed the operation, or never computed its
//   results, so f+1 receipts cannot be obtained. For a retried operation, the block of its first execution counts.
[[nodiscard]] Result<Proof> collect_receipt(client::Client& client, const ProofVerifier& verifier,
                                            const kvstore::Operation& operation, const client::WriteResult& done,
                                            client::Milliseconds timeout_ms);
// The same for a committed Transaction.
[[nodiscard]] Result<Proof> collect_receipt(client::Client& client, const ProofVerifier& verifier,
                                            const client::Committed& done, client::Milliseconds timeout_ms);

struct StateProofOptions {
    // If true, the proof is for the last stable checkpoint, whose root a quorum has signed. It lacks recent writes.
    bool from_checkpoint = false;
    // If true, the proof names the nearest keys outside its range, as far as the client may read them. Otherwise f+1
    // replicas sign that the range has no further key.
    bool boundary_keys = false;
    // What error messages call the two options above. A message does not recommend an option whose name is empty.
    std::string from_checkpoint_name = "StateProofOptions::from_checkpoint";
    std::string boundary_keys_name = "StateProofOptions::boundary_keys";
};

// Collects a proof of `key` in a snapshot that contains every write acknowledged before the call (protocol rule S7).
// f+1 replicas sign its root. It waits for up to limits::proof_snapshot_pause_ms after an earlier snapshot. Errors:
// - Errc::invalid_argument: the cluster cannot take snapshots for proofs, for example because it has state format 2.
// - Errc::unavailable or Errc::timed_out: there is no quorum, or with `from_checkpoint`, no stable checkpoint.
[[nodiscard]] Result<Proof> collect_state_proof(client::Client& client, const ProofVerifier& verifier, ByteView key,
                                                client::Milliseconds timeout_ms, const StateProofOptions& options = {});

// Another name for collect_state_proof().
[[nodiscard]] inline Result<Proof> collect_snapshot_proof(client::Client& client, const ProofVerifier& verifier,
                                                          ByteView key, client::Milliseconds timeout_ms,
                                                          const StateProofOptions& options = {}) {
    return collect_state_proof(client, verifier, key, timeout_ms, options);
}

struct ProofRange {
    Bytes begin;
    Bytes end;  // Exclusive. An empty `end` means no upper bound.
    // If not 0, the proof covers only the part of the range that holds its first `limit` keys, or its last ones if
    // `reverse` is set.
    std::uint64_t limit = 0;
    bool reverse = false;
    bool from_snapshot = false;                     // If true, it overrides StateProofOptions::from_checkpoint.
    std::size_t bytes_max = range_proof_bytes_max;  // A lower limit on the size of the range's keys, values and paths.
};
// Collects a proof of all keys in a range, page by page, in one snapshot or checkpoint. It starts again at a newer
// one if the replicas discard that one meanwhile. `timeout_ms` applies to each page. Fails like
// collect_state_proof(), and with Errc::invalid_argument if the cluster has state format 2 or the proof would exceed
// `bytes_max`.
[[nodiscard]] Result<Proof> collect_range_proof(client::Client& client, const ProofVerifier& verifier,
                                                const ProofRange& range, client::Milliseconds timeout_ms,
                                                const StateProofOptions& options = {});

}  // namespace loyal::proof
