// Derives the story of an attack from the transcripts of two runs: the one that broke a guarantee, and its replay with
// the rules on. No part of it is written for a particular rule. The functions are pure.
#pragma once

#include <string>
#include <vector>

#include "lab/attack/attack.h"
#include "lab/attack/transcript.h"

namespace loyal::lab {

// Two correct replicas that have committed different blocks at one height.
struct Fork {
    std::vector<std::uint16_t> replicas;
    std::uint64_t height = 0;
};

struct AttackStory {
    static constexpr std::size_t lines_max = 15, columns = 120;
    struct Step {
        sim::TimeUs at = 0;
        sim::TimeUs until = 0;  // Later than `at` if the step commits a block, which the replica then executes.
        std::string text;
        std::vector<Transcript::Index> messages;  // The events that send or receive the messages of the step.
    };

    std::vector<std::string> opening;  // The change and the cluster.
    std::vector<Step> steps;
    std::vector<consensus::BlockRef> named;  // The blocks that the text calls A, B, and so on.
    // "agreement", "durability" or "linearizability" if the steps show that harm. Otherwise "safety" or "liveness".
    std::string guarantee;
    std::optional<Fork> fork;
    std::string broken;
    bool ends_at_warning = false;  // True if a checker stopped the run before any user was harmed.
    std::string instead;           // What the replay with the rules did. Empty if the protocol was not changed.

    [[nodiscard]] std::vector<std::string> lines() const;
};

[[nodiscard]] AttackStory narrate_attack(const Attack& attack, const Transcript& broken, const Transcript& sound);

}  // namespace loyal::lab
