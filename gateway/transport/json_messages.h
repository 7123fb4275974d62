// Messages as etcd's JSON has them: names as in the .proto, 64 bits as strings, bytes in base64. What has its default
// is left out: to Patroni a lease with "TTL":"0" would be alive.
#pragma once

#include <vector>

#include "gateway/transport/call.h"

namespace loyal::gateway {

// A stream's body may hold several. Unknown fields are ignored, unknown names of an enum's values are not.
[[nodiscard]] Reply<std::vector<std::unique_ptr<Message>>> requests_in(const std::string& body, const Method& method);
[[nodiscard]] std::string json_of(const Message& message);
[[nodiscard]] std::string json_of(const Ending& ending, bool on_stream);
[[nodiscard]] unsigned http_status_of(Code code);

}  // namespace loyal::gateway
