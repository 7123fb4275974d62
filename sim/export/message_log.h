// MessageLog: writes every message of a simulated run to files while the run proceeds, with vector clocks (Fidge 1988,
// Mattern 1989). docs/experiments/messages.md describes the two formats.
#pragma once

#include <filesystem>
#include <map>
#include <optional>
#include <unordered_map>

#include "base/files/output_file.h"
#include "sim/observer.h"

namespace loyal::sim {

class MessageLog final : public Observer {
 public:
    // Creates the file of JSON lines and the file for ShiViz. An empty path leaves that format out.
    MessageLog(const std::filesystem::path& json, const std::filesystem::path& shiviz);
    [[nodiscard]] bool is_open() const { return json_ || shiviz_; }
    // Makes the files durable, and checks that no other run has replaced them. Call it after the run.
    void finish();
    // Returns the first failure to create or write a file, or nullopt.
    [[nodiscard]] const std::optional<std::string>& failure() const { return failure_; }

    [[nodiscard]] bool wants_messages(TimeUs) override { return is_open(); }
    void sent(TimeUs now, const MessageSeen& seen) override;
    [[nodiscard]] bool sent_aside(TimeUs now, const MessageSeen& seen) override;
    void received(TimeUs now, std::uint64_t id) override;

 private:
    using VectorClock = std::map<std::uint16_t, std::uint64_t>;  // By the numbers of cue.h.
    struct InFlight {
        std::uint16_t from = 0, to = 0;
        std::uint64_t number = 0, bytes = 0;
        replica::MessageSummary summary;
        std::vector<std::pair<std::uint16_t, std::uint64_t>> clock;  // The sender's.
    };

    void write_event(TimeUs now, const InFlight& message, bool is_send);
    [[nodiscard]] std::optional<OutputFile> open(const std::filesystem::path& path);
    void note_failure(const Result<void>& result);

    std::optional<OutputFile> json_, shiviz_;
    std::optional<std::string> failure_;
    std::map<std::uint16_t, VectorClock> clocks_;
    std::unordered_map<std::uint64_t, InFlight> in_flight_;  // By MessageSeen::id. A lost message stays here.
    std::uint64_t count_ = 0;
};

}  // namespace loyal::sim
