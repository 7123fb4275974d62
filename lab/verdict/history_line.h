// The line format of an operation history, which `loyal lab run` and `loyal bench --history` write for linearizability
// checkers. It is a stable interface. The function is inline because the load generator does not link the lab.
#pragma once

#include <string>

#include <nlohmann/json.hpp>

#include "lab/verdict/record.h"

namespace loyal::lab {

// Returns one JSON object, without a newline. An operation with an unknown outcome returns at the time 0.
[[nodiscard]] inline std::string history_line(const Operation& operation) {
    nlohmann::ordered_json line = {{"client", operation.client}, {"op", operation.op}, {"key", operation.key}};
    const auto add_if_set = [&line](const char* name, const auto& field) {
        if (field) {
            line[name] = *field;
        }
    };
    add_if_set("expect", operation.expect);
    add_if_set("value", operation.value);
    add_if_set("out", operation.out);
    add_if_set("applied", operation.applied);
    line["status"] = name_of(operation.status);
    add_if_set("due", operation.due_ns);
    line["call"] = operation.call_ns;
    line["ret"] = operation.status == Operation::Status::unknown ? 0 : operation.ret_ns;
    return line.dump(-1, ' ', false, nlohmann::ordered_json::error_handler_t::replace);
}

}  // namespace loyal::lab
