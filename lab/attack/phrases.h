// Phrases: describes the events of a transcript in the words of the manual. The blocks that a story is about get
// letters as names, and all other blocks are described by their relation to those.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "lab/attack/transcript.h"

namespace loyal::lab {

class Phrases {
 public:
    using Index = Transcript::Index;
    using Parties = std::set<std::uint16_t>;

    // `run` must outlive the object. The blocks in `named` are called A, B, and so on.
    Phrases(const Transcript& run, std::vector<consensus::BlockRef> named) : run_(run), named_(std::move(named)) {}

    [[nodiscard]] std::string party(std::uint16_t who) const;
    [[nodiscard]] std::string parties(const Parties& all) const;
    [[nodiscard]] std::string block(const consensus::BlockRef& ref) const;
    [[nodiscard]] std::string message(const Transcript::Message& sent) const;
    // Returns `text` with names or descriptions in place of the IDs of blocks.
    [[nodiscard]] std::string with_names(std::string text) const;

    // The following functions take an event, and return a clause without a capital or a full stop.
    [[nodiscard]] std::string deed(Index index) const;
    [[nodiscard]] std::string deed_with_cause(Index index) const;
    [[nodiscard]] std::string omission(Index index) const;  // Says that the deed is not done.
    // Describes the message or sync that a replica or client handled just before the event, or returns "".
    [[nodiscard]] std::string cause(Index index) const;
    // Describes the commit of `ref`, which the event's block is or extends, with the votes that the replica had.
    [[nodiscard]] std::string commit(Index index, const consensus::BlockRef& ref) const;
    // Describes the votes for an uncommitted block that the event's replica has.
    [[nodiscard]] std::string tally(Index index, const consensus::BlockRef& ref) const;
    // Describes the VIEW-CHANGE messages in the NEW-VIEW that the event sends.
    [[nodiscard]] std::string reports(Index index) const;
    // Describes the responses to a read that a client received in these events.
    [[nodiscard]] std::string responses(const std::vector<Index>& received) const;

    // Returns the events that send or receive the messages which the description of an event is about.
    [[nodiscard]] std::vector<Index> messages_of(Index index) const;
    // Returns the arrivals of the votes that commit() and tally() count, without repetitions.
    [[nodiscard]] std::vector<Index> votes_for(Index index, const consensus::BlockRef& ref) const;
    // Returns the arrivals of the VIEW-CHANGE messages that reports() describes.
    [[nodiscard]] std::vector<Index> reports_of(Index index) const;
    // Returns the event that cause() describes.
    [[nodiscard]] std::optional<Index> input_of(Index index) const;

 private:
    [[nodiscard]] std::string lock(const consensus::Lock& held) const;
    [[nodiscard]] std::string report(const consensus::ViewChange& change) const;
    [[nodiscard]] std::string proposal(Index index) const;
    [[nodiscard]] std::string oddities(const consensus::Block& proposed, sim::TimeUs at) const;
    [[nodiscard]] std::string sending(Index index) const;
    [[nodiscard]] std::string fault(const Transcript::Event& event) const;
    [[nodiscard]] std::string value_read(const Transcript::Message& response) const;

    const Transcript& run_;
    std::vector<consensus::BlockRef> named_;
};

// Returns a stored value in quotes, or "not found" in quotes.
[[nodiscard]] std::string value_text(const std::optional<std::string>& value);

}  // namespace loyal::lab
