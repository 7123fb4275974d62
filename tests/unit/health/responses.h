// Builds the status of a replica from the text of its response, as a client would receive it.
#pragma once

#include <string>
#include <utility>

#include "client/client.h"
#include "health/reported_status.h"

namespace loyal::test {

inline health::ReportedStatus reported_status(std::uint16_t id, std::string json, bool reachable = true) {
    return health::parse_status({consensus::ReplicaId(id), reachable, std::move(json), "no response"});
}

}  // namespace loyal::test
