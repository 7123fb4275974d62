#include "cli/data/journal_position.h"

#include <array>
#include <filesystem>

#include <fmt/format.h>

#include "base/files.h"
#include "base/safe_text.h"
#include "client/proof/proof_content.h"
#include "kvstore/tree/tree_entries.h"

namespace loyal::cli {

namespace {

constexpr std::size_t position_bytes_max = 160;  // Any proof is longer than this.

Answer<SavedPosition> parse_position(std::string_view text, const Bytes& prefix, const std::string& source) {
    const auto saved = SavedPosition::parse(text.substr(0, text.find_last_not_of("\r\n ") + 1), prefix);
    if (!saved) {
        return refuse_input(saved.error().code == Errc::not_found
                                ? saved.error().message
                                : source +
                                      "; use the field \"position\" of the last line that `loyal journal` printed");
    }
    return *saved;
}

// Returns the position of the journal's newest entry in `proof`, without verifying the proof.
Answer<proof::JournalPosition> newest_entry_in(const proof::Proof& proof, const Bytes& prefix) {
    const auto* state = std::get_if<kvstore::StateProof>(&proof.content());
    for (std::size_t i = state != nullptr && state->tree ? state->tree->range.versions.size() : 0; i > 0; --i) {
        const auto version = kvstore::decode_version(state->tree->range.versions[i - 1]);
        if (!version || !kvstore::seal_in(version->author).has(kvstore::seal_system)) {
            continue;
        }
        const auto entry = kvstore::decode_journal_entry(version->now.value);
        if (entry && std::ranges::equal(version->key, kvstore::journal_entry_key(prefix, entry->number))) {
            return proof::JournalPosition{entry->number, kvstore::journal_entry_hash(version->now.value)};
        }
    }
    return refuse_input(fmt::format("the proof holds no entry of the journal of {}; use one from `loyal journal`",
                                    shown_key(text_of(prefix))));
}

}  // namespace

Answer<proof::JournalPosition> newest_proven_entry(const proof::Proof& proof, const Bytes& prefix,
                                                   const config::Cluster& cluster) {
    const auto invalid = [](const Error& error) {
        return Failure{Exit::integrity, "unproven", "the proof of the journal is not valid: " + error.message};
    };
    const proof::Proven proven = TRY(proof::ProofVerifier(cluster).check(proof).transform_error(invalid));
    if (const auto* record = std::get_if<proof::ProvenRecord>(&proven.what)) {
        TRY(proof::journals_in(*record).transform_error(invalid));
    }
    return newest_entry_in(proof, prefix);
}

Answer<SavedPosition> read_position_file(const std::string& file, const Bytes& prefix) {
    std::array<std::uint8_t, position_bytes_max> buffer{};
    const auto size = read_file(file, buffer, Secrecy::open_to_all);
    if (!size && size.error().code == Errc::not_found) {
        return SavedPosition();
    }
    if (!size && size.error().code != Errc::invalid_argument) {
        return std::unexpected(input_failure_of(size.error()));
    }
    return parse_position(text_of(ByteView(buffer).first(size.value_or(0))), prefix, file + " holds no position");
}

Answer<SavedPosition> position_argument(const std::string& argument, const Bytes& prefix,
                                        const config::Cluster& cluster) {
    std::error_code error;
    const std::uintmax_t size = std::filesystem::file_size(argument, error);
    if (error) {
        return parse_position(argument, prefix, quoted_text(argument) + " is neither a position nor a readable file");
    }
    if (size <= position_bytes_max) {
        return read_position_file(argument, prefix);
    }
    const proof::Proof proof = TRY(proof::read_proof_file(argument).transform_error(input_failure_of));
    const bool is_earlier = proof.cluster_id != cluster.cluster_id && !cluster.genesis_cluster.is_zero();
    const proof::JournalPosition entry =
        TRY(is_earlier ? newest_entry_in(proof, prefix) : newest_proven_entry(proof, prefix, cluster));
    return SavedPosition{entry, SavedPosition::cluster_tag(proof.cluster_id)};
}

}  // namespace loyal::cli
