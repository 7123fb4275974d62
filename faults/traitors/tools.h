// Helpers shared by the Byzantine behaviors: signing arbitrary messages, tracking the current view, and building a
// second, conflicting chain of blocks. This header is internal to faults/.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "faults/fault_model.h"

namespace loyal::faults {

// Hashes a 64-bit value with splitmix64 (Steele, Lea, Flood, OOPSLA'14). Behaviors draw their random numbers from this
// fixed function, so that a seed gives the same results on every platform.
[[nodiscard]] constexpr std::uint64_t mix(std::uint64_t value) {
    value += 0x9E3779B97F4A7C15ULL;
    value = (value ^ (value >> 30U)) * 0xBF58476D1CE4E5B9ULL;
    value = (value ^ (value >> 27U)) * 0x94D049BB133111EBULL;
    return value ^ (value >> 31U);
}

// Signs arbitrary messages, bypassing the signing guard that stops a correct replica from signing conflicting ones. In
// the crash fault model, connections authenticate the sender and messages are not signed
// (docs/internals/protocol/crash-mode.md), so the signatures are left empty.
class UnguardedSigner {
 public:
    explicit UnguardedSigner(const FaultContext& context) : context_(context) {}

    [[nodiscard]] crypto::Signature sign(consensus::SignDomain domain, ByteView content) const {
        return sign_as(context_.signer, domain, content);
    }
    [[nodiscard]] crypto::Signature sign_as(const crypto::Signer& key, consensus::SignDomain domain,
                                            ByteView content) const;
    // These functions return the message signed with this replica's key, regardless of the sender named in it.
    [[nodiscard]] consensus::Vote sign(consensus::Vote vote) const;
    [[nodiscard]] consensus::ViewChange sign(consensus::ViewChange message) const;
    [[nodiscard]] consensus::NewView sign(consensus::NewView message) const;
    // Builds a block proposal from `header` and the client request batches in `envelopes`, and signs it with `key`.
    // Fills in the header's body hash, body size and envelope count. Returns null if the block is malformed.
    [[nodiscard]] consensus::BlockPtr block(consensus::Header header, const std::vector<consensus::Envelope>& envelopes,
                                            const crypto::Signer& key) const;

 private:
    const FaultContext& context_;
};

[[nodiscard]] bool is_crash_model(const FaultContext& context);
[[nodiscard]] bool leads(const FaultContext& context, consensus::View view);
[[nodiscard]] std::vector<consensus::ReplicaIndex> others_of(const FaultContext& context);
// Appends one copy of `message` for each other replica to `out`.
void send_to_all(const FaultContext& context, const consensus::PeerMessage& message, std::vector<PeerSend>& out);
// Turns the primary's latest heartbeat into one that announces the proposal of `block`.
[[nodiscard]] consensus::Heartbeat announcement(consensus::Heartbeat beat, const consensus::Block& block);

// Tracks the view that the replica's unmodified consensus core has entered, by observing the messages that it sends.
class ViewWatch {
 public:
    explicit ViewWatch(const FaultContext& context) : context_(context) {}
    void sent(const consensus::PeerMessage& message);
    [[nodiscard]] consensus::View entered() const { return entered_; }
    [[nodiscard]] bool leading() const { return leads(context_, entered_); }

 private:
    const FaultContext& context_;
    consensus::View entered_;
};

// A periodic timer. due() returns true on the first call, and after that at most once every `interval_ms`.
class Interval {
 public:
    explicit Interval(std::uint64_t interval_ms) : interval_ms_(interval_ms) {}
    [[nodiscard]] bool due(std::uint64_t now_ms) {
        if (next_ms_ && now_ms < *next_ms_) {
            return false;
        }
        next_ms_ = now_ms + interval_ms_;
        return true;
    }

 private:
    std::uint64_t interval_ms_;
    std::optional<std::uint64_t> next_ms_;
};

// Builds the second, conflicting chain of an equivocating primary. For each real block it creates a "twin": a
// different, correctly signed block with the same view and height. The twins link to each other, so a replica that
// receives only twins sees one valid chain. Twins are deterministic, so all colluding replicas that hold the primary's
// key compute the same ones. Only the newest twins_max are kept.
class Twins {
 public:
    using Change = std::function<void(consensus::Header&, std::vector<consensus::Envelope>&)>;
    Twins(const FaultContext& context, Change change) : signer_(context), change_(std::move(change)) {}

    // Returns the twin of `block`, which is a conflicting block for the same view and height, and creates it if
    // necessary. Call this for blocks in chain order. Returns null if no valid block that differs from the original can
    // be made.
    [[nodiscard]] consensus::BlockPtr of(const consensus::BlockPtr& block, const crypto::Signer& primary);
    [[nodiscard]] consensus::BlockPtr find(const crypto::Digest& block) const;
    // Returns a copy of `vote` that names the conflicting versions (twins) of the voted blocks, signed with this
    // replica's key. Returns the vote unchanged if those blocks have no twins in the vote's view.
    [[nodiscard]] consensus::Vote retold(const consensus::Vote& vote) const;
    // Returns a copy of a fetch response in which uncommitted blocks are replaced by their conflicting versions
    // (twins). If any block is replaced, the prepare certificate is removed, because it certifies the original blocks.
    [[nodiscard]] consensus::Blocks retold(consensus::Blocks answer) const;
    // Returns true if `block` is the ID of one of the conflicting blocks (twins) that this object created.
    [[nodiscard]] bool is_twin(const crypto::Digest& block) const { return made_.contains(block); }

    static constexpr std::size_t twins_max = 512;

 private:
    [[nodiscard]] consensus::BlockRef other(const consensus::BlockRef& block, consensus::View view) const;

    UnguardedSigner signer_;
    Change change_;
    // The conflicting version (twin) of each real block, by the real block's ID.
    std::map<crypto::Digest, consensus::BlockPtr> twins_;
    // Maps the ID of each conflicting block (twin) to the ID of the real block that it was made from.
    std::map<crypto::Digest, crypto::Digest> made_;
    std::deque<crypto::Digest> order_;
};

// Turns a block into a different but still valid one, for equivocation. It reverses the order of the client request
// batches (envelopes) and increments the timestamp.
void retell(consensus::Header& header, std::vector<consensus::Envelope>& envelopes);
// Changes a block so that the two sides of a fork can store different values: it reverses the order of several
// envelopes, and omits a single one. An empty block stays as it is. `primary` is the key of the block's primary.
void change_writes(const FaultContext& context, const crypto::Signer& primary, const consensus::Header& header,
                   std::vector<consensus::Envelope>& envelopes);

}  // namespace loyal::faults
