// Implements the --proof and --proof-state options of `put`, `cas`, `del` and `get`. They save a receipt or a state
// proof to a file that a third party can verify offline (docs/develop/receipts.md).
#pragma once

#include <string>

#include "cli/command.h"
#include "cli/terminal/connection.h"
#include "client/client.h"
#include "kvstore/operation/operation.h"

namespace CLI {  // NOLINT(readability-identifier-naming): the name is CLI11's
class Option;
}  // namespace CLI

namespace loyal::proof {
struct Proof;
struct Proven;
struct ProvenRecord;
struct StateProofOptions;
}  // namespace loyal::proof

namespace loyal::cli {

// Adds the --proof option to a command that submits a single operation to consensus.
void add_proof_option(CLI::App* command, std::string& file);
// Fails if the proof file already exists. Call this before sending the operation. An empty `file` means that no proof
// was requested, and is accepted.
[[nodiscard]] Answer<void> check_proof_file(const std::string& file);
[[nodiscard]] Answer<void> save_proof(const proof::Proof& proof, const std::string& file);
// Fetches the receipt (the proof that an operation was committed) from the replicas and writes it to `file`. Operations
// with a negative result, such as a failed comparison, have receipts too. The operation stays committed even if this
// function fails.
[[nodiscard]] Answer<void> save_receipt(const Globals& globals, const Connection& connection,
                                        const kvstore::Operation& operation, const client::WriteResult& result,
                                        const std::string& file);

CLI::Option* add_boundary_keys_option(CLI::App* command, bool& boundary_keys);
// Returns the options of a state proof for a command that has --boundary-keys, but not --checkpoint.
[[nodiscard]] proof::StateProofOptions current_state_options(bool boundary_keys);

struct ProofFiles {
    // Path of the file in which to save a receipt, the proof that the read was committed. Empty unless --proof was
    // given.
    std::string receipt;
    // Path of the file in which to save a state proof of the result. Empty unless --proof-state was given.
    std::string state;
    bool from_checkpoint = false, boundary_keys = false;
    [[nodiscard]] bool wanted() const { return !receipt.empty() || !state.empty(); }
};
void add_get_proof_options(CLI::App* command, ProofFiles& files);
// Reads one key, prints it and saves a proof of the result.
// - With --proof, the read is ordered through consensus, and the proof is the receipt that it was committed.
// - With --proof-state, the key is read from a new snapshot or the last checkpoint, and the proof refers to it.
[[nodiscard]] Answer<Exit> get_with_proof(const Globals& globals, const Bytes& key, TextForm form,
                                          const ProofFiles& files);
// Reads a range from a new snapshot or the last checkpoint, prints at most `limit` of its keys (0 for all), and
// saves a proof that they are complete.
[[nodiscard]] Answer<Exit> get_range_with_proof(const Globals& globals, const kvstore::Range& range,
                                                std::uint64_t limit, TextForm form, const ProofFiles& files);

// Formats a version with its provenance (item_text.h). The value is null for a deletion, or if `has_value` is false.
[[nodiscard]] Json proven_version_json(const kvstore::Item& item, bool has_value = true);
[[nodiscard]] Json proven_versions_json(const std::vector<kvstore::Item>& items, bool has_values = true);

// Counts the records of a proven range by their rules and their age, and the erased ones. Returns an empty string if
// there is no rule, erasure or restore to report.
[[nodiscard]] std::string range_summary(const proof::ProvenRecord& record);

// Decrypts the values in a verified proof with --keyring. With --raw-values, it leaves them unchanged.
[[nodiscard]] Answer<void> decrypt_proven(const Globals& globals, proof::Proven& proven);

}  // namespace loyal::cli
