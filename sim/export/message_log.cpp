#include "sim/export/message_log.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/safe_text.h"
#include "sim/cue.h"
#include "wire/codec.h"

namespace loyal::sim {
namespace {

// ShiViz takes the pattern of an event from a file's first line, and the delimiter of executions from the second.
constexpr const char* shiviz_head = R"((?<host>\S+) (?<clock>\{\S*\}) (?<time_us>\d+) (?<event>.*))"
                                    "\n\n";

std::string process_name(std::uint16_t party) {
    if (party == malicious_client) {
        return "malicious";
    }
    return party >= first_client ? fmt::format("c{}", party - first_client)
           : party >= first_twin ? fmt::format("t{}", party - first_twin)
                                 : fmt::format("r{}", party);
}

std::string json_string(const std::string& text) {
    return nlohmann::json(text).dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

std::size_t encoded_size(const MessageSeen& seen) {
    return seen.peer != nullptr       ? wire::encode(*seen.peer).size()
           : seen.response != nullptr ? wire::encode(*seen.response).size()
                                      : wire::encode(*seen.request).size();
}

}  // namespace

MessageLog::MessageLog(const std::filesystem::path& json, const std::filesystem::path& shiviz) {
    json_ = open(json);
    shiviz_ = open(shiviz);
    if (std::error_code ignored; !failure_ && std::filesystem::equivalent(json, shiviz, ignored)) {
        failure_ = fmt::format("both formats would be written to {}; name two files", json.string());
    } else if (shiviz_) {
        note_failure(shiviz_->write(view_of(shiviz_head)));
    }
}

// The file gets its name at once and is not buffered, so that a run that ends in a failed assertion leaves all of its
// messages.
std::optional<OutputFile> MessageLog::open(const std::filesystem::path& path) {
    if (path.empty() || failure_) {
        return std::nullopt;
    }
    Result<OutputFile> file = OutputFile::overwrite(path, Secrecy::owner_only);
    note_failure(file.and_then(&OutputFile::commit));
    return failure_ ? std::nullopt : std::optional(std::move(*file));
}

void MessageLog::finish() {
    for (std::optional<OutputFile>* file : {&json_, &shiviz_}) {
        if (*file) {
            note_failure((*file)->commit());
        }
    }
}

void MessageLog::sent(TimeUs now, const MessageSeen& seen) {
    if (!is_open()) {
        return;
    }
    VectorClock& clock = clocks_[seen.from];
    ++clock[seen.from];
    const InFlight& message = in_flight_[seen.id] = {seen.from,          seen.to,      ++count_,
                                                     encoded_size(seen), seen.summary, {clock.begin(), clock.end()}};
    write_event(now, message, true);
}

bool MessageLog::sent_aside(TimeUs now, const MessageSeen& seen) {
    sent(now, seen);
    return is_open();
}

// Ignores the second copy of a duplicated message, which adds nothing to the receiver's clock.
void MessageLog::received(TimeUs now, std::uint64_t id) {
    const auto entry = in_flight_.extract(id);
    if (!entry) {
        return;
    }
    const InFlight& message = entry.mapped();
    VectorClock& clock = clocks_[message.to];
    for (const auto& [party, events] : message.clock) {
        clock[party] = std::max(clock[party], events);
    }
    ++clock[message.to];
    write_event(now, message, false);
}

void MessageLog::write_event(TimeUs now, const InFlight& message, bool is_send) {
    const replica::MessageSummary& summary = message.summary;
    const std::string from = process_name(message.from), to = process_name(message.to);
    const std::string& process = is_send ? from : to;
    const char* event = is_send ? "send" : "receive";
    std::string clock;
    for (const auto& [party, events] : clocks_.at(is_send ? message.from : message.to)) {
        clock += fmt::format(R"({}"{}":{})", clock.empty() ? "" : ",", process_name(party), events);
    }
    if (json_) {
        const std::string line =
            fmt::format(R"({{"event":"{}","time_us":{},"message":{},"from":"{}","to":"{}","kind":"{}",)"
                        R"("view":{},"height":{},"bytes":{},"detail":{},"content":{},"clock":{{{}}}}})"
                        "\n",
                        event, now, message.number, from, to, summary.kind, summary.view, summary.height, message.bytes,
                        json_string(summary.detail), json_string(summary.excerpt), clock);
        note_failure(json_->write(view_of(line)));
    }
    if (shiviz_) {
        std::string text = fmt::format("{} {} #{} {} {}", event, summary.kind, message.number, is_send ? "to" : "from",
                                       is_send ? to : from);
        text += summary.view == 0 ? "" : fmt::format(", view {}", summary.view);
        text += summary.height == 0 ? "" : fmt::format(", height {}", summary.height);
        for (const std::string& part : {summary.detail, summary.shown()}) {
            text += part.empty() ? "" : ", " + terminal_safe(part, Lines::escaped);
        }
        note_failure(shiviz_->write(view_of(fmt::format("{} {{{}}} {} {}\n", process, clock, now, text))));
    }
}

void MessageLog::note_failure(const Result<void>& result) {
    if (!result && !failure_) {
        failure_ = "cannot write the messages to a file: " + result.error().message;
    }
}

}  // namespace loyal::sim
