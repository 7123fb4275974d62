// Which messages of a run are worth keeping, and what they say of blocks. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "lab/judge/record.h"
#include "lab/judge/verdict.h"

namespace loyal::lab {

// Heartbeats, readings of clocks and greetings: never kept.
[[nodiscard]] bool is_background(std::string_view kind);

// What a message's detail names.
struct Claim {
    std::string block;  // or the digest of an answer; empty: none
    std::string commit_block;
    std::uint64_t commit_height = 0;
};
[[nodiscard]] Claim claim_of(const Message& message);

// Two statements of one sender about the same view and height that name different blocks: indices, the first pair of
// each sender.
struct Contradiction {
    std::size_t first = 0, second = 0;
};
[[nodiscard]] std::vector<Contradiction> contradictions_of(const std::vector<Message>& messages);

// Leaves out what only repeats. Where more remains than a person can follow, what is kept are the messages around each
// step, finding, lie, loss and change of the primary, and a fact "skip" stands for the rest.
void keep_telling_moments(Record& record, const Verdict& verdict);

}  // namespace loyal::lab
