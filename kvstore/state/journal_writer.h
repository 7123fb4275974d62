// JournalWriter appends to the journals (protocol rule G25) and erases their copies of values. It is part of a block's
// StateWriter, which reports every key change to it. It is deterministic.
//
// Salts come from a secret per journal, which each put replaces with a hash of itself and the request's signature. The
// signature alone would not do: Ed25519 is deterministic, so the author could sign guesses of an erased value. The
// secret must never be stored in a key, because clients could read it and the history would keep it.
#pragma once

#include <array>
#include <map>

#include "crypto/signature.h"
#include "kvstore/journal/journal.h"
#include "kvstore/operation/prefix_rules.h"
#include "kvstore/state/state_view.h"
#include "kvstore/tree/tree_entries.h"

namespace loyal::kvstore {

class StateWriter;

// Decodes a version of a key below kept_prefix. Returns nullopt if the replicas did not write it.
[[nodiscard]] Result<std::optional<JournalCopy>> journal_copy_in(const Version& version);

class JournalWriter {
 public:
    struct ExecutedProposal {
        std::string proposer, organization;
        std::vector<std::string> approvers;
        std::array<std::uint8_t, 16> nonce{};
    };

    // Both arguments must outlive this object.
    JournalWriter(StateWriter& writer, JournalList& journals) : writer_(writer), journals_(journals) {}

    // `signature` must outlive the envelope's operations. It is null in the crash fault models.
    void begin_envelope(const crypto::Signature* signature) { signature_ = signature; }
    // Returns the work units for the bytes that the envelope has added to journals.
    [[nodiscard]] std::uint64_t end_envelope();
    void begin_operation() { proposal_.reset(); }
    // Stores the head of each journal that the block has changed.
    void end_block();

    // ---- Methods for planning, which change nothing
    // Returns false if requests are unsigned. No journal may then be started, and none takes a put.
    [[nodiscard]] bool has_salts() const { return signature_ != nullptr; }
    // Returns the reason why the journals forbid a put, or nullopt.
    [[nodiscard]] std::optional<RuleViolation> violation_by_put(ByteView key, std::size_t value_bytes,
                                                                bool has_lease) const;
    // Returns the work of journaling a change of this key or of this prefix's rule, which is 0 without a journal.
    [[nodiscard]] std::uint64_t work_units(ByteView key) const;
    // Returns true if a journaled key has copies that no erasure has covered.
    [[nodiscard]] Result<bool> can_erase(ByteView key);
    // Returns the revision of a journaled key's newest entry, or 0 if that is an erasure, which may be partial. Returns
    // nullopt if the key has no entry.
    [[nodiscard]] Result<std::optional<Revision>> last_write(ByteView key);

    // ---- Methods that write
    // Attributes the remaining changes of the current operation to a proposal. The next two methods require that.
    void set_proposal(ExecutedProposal proposal);
    // Adds an entry if the rule's prefix has a journal, or if `starts` gives it one. The caller must have checked that
    // a journal may start there.
    [[nodiscard]] Result<void> record_rule(const PrefixRule& rule, bool starts);
    // Deletes a journaled key if it exists, and removes the salts and values from its copies, oldest first. It does
    // nothing once the operation has reached journal_erasure_copies_max or journal_erasure_bytes_max.
    [[nodiscard]] Result<void> erase(ByteView key);
    // Adds an entry and a copy if the key is journaled. `now` is the key's new version.
    [[nodiscard]] Result<void> record_change(ByteView key, const KeyView& now);

 private:
    static constexpr std::size_t written_bytes_per_unit = 32;

    struct Head {
        std::uint64_t number = 0;
        crypto::Digest hash, secret;
    };

    [[nodiscard]] Result<Head*> head_of(const Bytes& prefix);
    [[nodiscard]] JournalEntry next_entry(JournalEntry::Kind kind, const Bytes& prefix, const Head& head) const;
    [[nodiscard]] Result<void> append(const JournalEntry& entry, const std::optional<SaltedValue>& kept, Head& head);
    [[nodiscard]] bool may_strip_more() const {
        return visited_copies_ < journal_erasure_copies_max && visited_bytes_ < journal_erasure_bytes_max;
    }
    [[nodiscard]] Result<std::uint64_t> erased_through(ByteView key);
    [[nodiscard]] Result<void> walk_copies(ByteView key, std::uint64_t after, const StateView::Visitor& visit);
    // Returns the number up to which the copies are stripped, or nullopt if all of them are.
    [[nodiscard]] Result<std::optional<std::uint64_t>> strip_copies(ByteView key);

    StateWriter& writer_;
    JournalList& journals_;
    std::map<Bytes, Head, KeyLess> heads_;  // The journals that this block has changed.
    const crypto::Signature* signature_ = nullptr;
    std::optional<ExecutedProposal> proposal_;
    std::size_t visited_copies_ = 0, visited_bytes_ = 0;  // What the operation's erasures have read.
    std::size_t written_bytes_ = 0;
};

}  // namespace loyal::kvstore
