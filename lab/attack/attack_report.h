// The operations of `loyal lab attack` (docs/experiments/attacks.md). They fork, so the process must have no other
// threads.
#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/result.h"
#include "sim/scenario.h"

namespace loyal::lab {

struct AttackProgress {
    bool is_shrinking = false;
    std::uint64_t runs = 0;
    double time_used = 0;  // As a share of the time limit.
};

struct AttackSearch {
    std::vector<std::string> change;  // The words of a sim::ProtocolChange.
    std::string traitor_file;         // A path, or empty.
    std::optional<std::size_t> replicas;
    std::uint64_t first_seed = 1;
    std::size_t jobs = 0;            // 0 means one per CPU core.
    std::uint64_t time_ms = 60'000;  // Limits the search, and then the shrinking.
    std::function<void(const AttackProgress&)> progress;
};

struct AttackReport {
    bool found = false;
    std::string name;                // A name for the output directory.
    std::vector<std::string> lines;  // The story, or the statement that nothing was found.
    std::string warning;             // May be empty.
    std::string json;
    std::vector<std::pair<std::string, std::string>> files;  // The name and content of each file to save.
    // The runs that the player shows: the broken one, and its replay with the rules if the protocol was changed.
    std::vector<sim::Scenario> runs;
};

// Both functions fail with Errc::invalid_argument for bad input.
[[nodiscard]] Result<AttackReport> find_attack(const AttackSearch& search);
// `text` is the content of the file attack.json.
[[nodiscard]] Result<AttackReport> replay_attack(const std::string& text);
// Repeats one of AttackReport::runs, and writes all its messages (sim/export/message_log.h). Either path may be empty.
[[nodiscard]] Result<void> export_attack_messages(const sim::Scenario& run, const std::filesystem::path& json,
                                                  const std::filesystem::path& shiviz);

}  // namespace loyal::lab
