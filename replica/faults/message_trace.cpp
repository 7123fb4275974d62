#include "replica/faults/message_trace.h"

#include <array>
#include <nlohmann/json.hpp>
#include <utility>

namespace loyal::replica {

void MessageTrace::add(Entry entry) {
    if (ring_.size() < entries_max_) {
        ring_.push_back(std::move(entry));
        return;
    }
    ring_[next_] = std::move(entry);
    next_ = (next_ + 1) % entries_max_;
}

std::string MessageTrace::text_of(const Entry& entry) {
    constexpr std::array ways = {"sent", "received", "asked", "answered"};
    nlohmann::ordered_json json{{"us", entry.at_us}};
    if (entry.way == Way::executed) {
        json["height"] = entry.execution.height;
        json.update(nlohmann::ordered_json(entry.execution.texts));
        return json.dump(-1, ' ', false, nlohmann::ordered_json::error_handler_t::replace);
    }
    json["dir"] = ways.at(static_cast<std::size_t>(entry.way));
    if (entry.way <= Way::received) {
        json["peer"] = entry.peer.value;
    } else {
        json["client"] = to_hex(entry.client.bytes);
        json["delay_us"] = entry.delay ? nlohmann::ordered_json(*entry.delay) : nullptr;
    }
    json["kind"] = entry.summary.kind;
    json["view"] = entry.summary.view;
    json["height"] = entry.summary.height;
    json["detail"] = entry.summary.detail;
    json["says"] = entry.summary.excerpt;
    return json.dump(-1, ' ', false, nlohmann::ordered_json::error_handler_t::replace);
}

std::string MessageTrace::json(std::uint64_t since_us, std::size_t bytes_max) const {
    std::size_t bytes = 128;  // The JSON that surrounds the lists.
    std::string messages, clients, executed;
    bool more = false;
    for (std::size_t i = 0; i < ring_.size() && !more; ++i) {
        const Entry& entry = ring_[(next_ + i) % ring_.size()];
        if (entry.at_us < since_us) {
            continue;
        }
        const std::string text = text_of(entry);
        bytes += text.size() + 1;
        more = bytes > bytes_max;
        if (!more) {
            std::string& list = entry.way <= Way::received ? messages : entry.way <= Way::answered ? clients : executed;
            list += (list.empty() ? "" : ",") + text;
        }
    }
    // The list elements are already serialized JSON, so the enclosing document is assembled by hand.
    return R"({"replica":)" + std::to_string(self_.value) + R"(,"messages":[)" + messages + R"(],"clients":[)" +
           clients + R"(],"executed":[)" + executed + R"(],"more":)" + (more ? "true" : "false") + "}";
}

}  // namespace loyal::replica
