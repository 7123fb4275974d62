// Parsers for the arguments of key-value commands: TTLs, timestamps, revisions, lease IDs and fencing tokens. Invalid
// input fails with exit code 2 and a message that quotes the argument.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "cli/terminal/failure.h"
#include "consensus/types.h"
#include "kvstore/operation/operation.h"

namespace loyal::cli {

// Parses a lease TTL such as 90s, 5m or 7d and returns it in ms. A number without a unit means seconds. Fails if the
// TTL is outside the range allowed for leases.
[[nodiscard]] Answer<std::uint64_t> ttl_argument(const std::string& text);
// Parses a timestamp argument, which has one of two forms:
// - A hybrid logical clock value, "<wall ms>.<counter>", as shown in the JSON output field `timestamp.hlc`.
// - An RFC 3339 time. It is rounded up to the end of its millisecond, so that reading at the time printed for a write
//   includes that write.
[[nodiscard]] Answer<consensus::Hlc> time_argument(const std::string& text);
// Parses a positive integer. `what` names the argument in error messages, for example "a revision".
[[nodiscard]] Answer<std::uint64_t> number_argument(const std::string& text, std::string_view what);
// Parses the value of --rev. Returns nullopt if `text` is empty, which means that the option was not given.
[[nodiscard]] Answer<std::optional<kvstore::Revision>> optional_revision(const std::string& text);
// Fails if `text` is a lease ID as etcdctl prints it, in hexadecimal. Its digits could name another lease in decimal.
[[nodiscard]] Answer<void> refuse_etcdctl_lease(const std::string& text);
[[nodiscard]] Answer<kvstore::LeaseId> lease_argument(const std::string& text);
// Parses the value of --fence, NAME=TOKEN: a lock name and a fencing token. The name may contain equals signs.
[[nodiscard]] Answer<kvstore::Fence> fence_argument(const std::string& text);
// Like fence_argument(), but returns nullopt if `text` is empty, which means that --fence was not given.
[[nodiscard]] Answer<std::optional<kvstore::Fence>> optional_fence(const std::string& text);

}  // namespace loyal::cli
