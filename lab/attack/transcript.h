// Transcript: what each replica and client did in one simulated run, up to its first failed check. Unlike a Record, it
// keeps every message with its content.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "sim/world.h"

namespace loyal::lab {

struct Transcript {
    struct Message {
        std::uint16_t from = 0, to = 0;  // sim/cue.h defines the numbering.
        replica::MessageSummary summary;
        std::optional<consensus::PeerMessage> peer;
        std::optional<wire::ReadReply> read_reply;
        bool is_delivered = false;
        // For a traitor's message that the receiver admitted: why a receiver with all rules rejects it, if it does.
        std::string objection = {};

        template <class Kind>
        [[nodiscard]] const Kind* as() const {
            return peer ? std::get_if<Kind>(&*peer) : nullptr;
        }
    };
    struct Event {
        // clang-format off
        enum class Kind : std::uint8_t {
            sent, received,                // `item` is an index into `messages`.
            entered,                       // A replica entered `view`.
            accepted, locked, committed,   // Its prepare head, lock or committed head became `block`, in `view`.
            executed,                      // A correct replica executed `block`. `item` abbreviates the result's hash.
            synced, crashed, restarted,
            noted,                         // `item` is an index into `notes`.
            injected,                      // `item` is an index into the scenario's plan.
            completed,                     // `item` is an index into `operations`.
        };
        // clang-format on
        Kind kind = Kind::sent;
        sim::TimeUs at = 0;
        std::uint16_t who = 0;
        std::size_t item = 0;
        consensus::View view = {};
        consensus::BlockRef block = {};
    };
    using Index = std::size_t;  // An index into `events`.
    using Filter = std::function<bool(const Event&)>;

    sim::Scenario scenario;
    sim::RunResult result;
    std::string violation;  // The checker's description of the failure, without its time.
    std::string trace;      // As `loyal-sim run --trace` prints it.
    std::vector<Event> events;
    std::vector<Message> messages;
    std::vector<std::string> notes;
    std::vector<sim::OperationSeen> operations;
    std::map<crypto::Digest, consensus::BlockPtr> blocks;
    std::map<crypto::Digest, sim::TimeUs> proposed_at;  // Has the same keys as `blocks`.
    sim::TimeUs end = 0;
    Index failed_at = 0;  // The number of events that preceded the failure.

    [[nodiscard]] bool is_correct_replica(std::uint16_t who) const;
    // Returns the message of a `sent` or `received` event, and null for the other kinds.
    [[nodiscard]] const Message* message_of(const Event& event) const;
    // Returns the content of the message, if `event` has that kind and the message has that type.
    template <class Kind>
    [[nodiscard]] const Kind* content_of(const Event& event, Event::Kind kind) const {
        return event.kind == kind ? messages[event.item].as<Kind>() : nullptr;
    }
    // Returns the ancestor of `block` at `height`, or nullopt if the run has not shown it.
    [[nodiscard]] std::optional<consensus::BlockRef> ancestor_of(consensus::BlockRef block,
                                                                 consensus::Height height) const;
    // Returns true if `block` is `ancestor` or one of its descendants.
    [[nodiscard]] bool extends(const consensus::BlockRef& block, const consensus::BlockRef& ancestor) const {
        return ancestor_of(block, ancestor.height) == ancestor;
    }
    [[nodiscard]] Index index_of(const Event& event) const { return static_cast<Index>(&event - events.data()); }
    [[nodiscard]] std::vector<Index> all(const Filter& filter) const;
    [[nodiscard]] std::optional<Index> first(const Filter& filter, Index from = 0) const;
    [[nodiscard]] std::optional<Index> last(const Filter& filter, Index before = SIZE_MAX) const;
    // Returns the `sent` events that belong to the same broadcast as the one at `index`.
    [[nodiscard]] std::vector<Index> copies_of(Index index) const;
    // Returns the `sent` event of the message that the event at `index` sends or receives.
    [[nodiscard]] Index sending_of(Index index) const;
};

// Runs the scenario in this process.
[[nodiscard]] Transcript transcribe(const sim::Scenario& scenario);

[[nodiscard]] inline double in_ms(sim::TimeUs time) {
    return static_cast<double>(time) / sim::ms;
}

}  // namespace loyal::lab
