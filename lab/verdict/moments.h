// Selects the messages of a run that are worth keeping in its Record, and extracts the blocks that they refer to. The
// functions do no I/O.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "lab/verdict/record.h"
#include "lab/verdict/verdict.h"

namespace loyal::lab {

// Returns true for routine message types that are never recorded: heartbeats, clock readings, clients' probes and
// connection greetings.
[[nodiscard]] bool is_background(std::string_view kind);

// The blocks that one network message refers to, as parsed from the message's summary text.
struct Claim {
    // ID of the block that the message refers to. For a response to a client, this holds the response's digest instead.
    // It is empty for all other messages.
    std::string block;
    std::string commit_block;
    std::uint64_t commit_height = 0;
};
[[nodiscard]] Claim claim_of(const Message& message);

// An equivocation: two messages from one sender that name different blocks for the same view and height. The fields are
// indices into the run's message list.
struct Contradiction {
    std::size_t first = 0, second = 0;
};
// Returns the first equivocation of each sender among `messages`.
[[nodiscard]] std::vector<Contradiction> contradictions_of(const std::vector<Message>& messages);

// Thins out the messages in the record of a run, so that a reader can follow them. Repeated messages are removed first.
// If too many remain, only those near a notable event are kept: a scenario step, a violation, an equivocation, a lost
// message, a view change or a time in `notable_s`. Each omitted stretch is marked in the record with a "skip" entry.
void keep_notable_moments(Record& record, const Verdict& verdict, const std::vector<double>& notable_s = {});

}  // namespace loyal::lab
