// Reads the replicas' status responses, any of which may be forged. A "row" is one replica's response as it appears in
// `loyal status -w json`, and `rows` is a JSON array with one row per member. Only the fields "id" and "reachable" are
// the client's own observations.
#pragma once

#include <cstdint>
#include <set>
#include <string>

#include <nlohmann/json_fwd.hpp>

#include "base/bytes.h"
#include "consensus/membership.h"

namespace loyal::health {

using Json = nlohmann::ordered_json;
using ReplicaIds = std::set<std::uint16_t>;

// Builds a row: the known fields in a fixed order, then any other fields of `response`. A response that is not a JSON
// object counts as no response. `why` is the error if the replica is not reachable.
[[nodiscard]] Json row_of(std::uint16_t id, bool reachable, const std::string& response, const std::string& why);
[[nodiscard]] std::uint16_t id_of(const Json& row);
// Returns the array named `field`, or an empty array if the field is missing or is not an array.
[[nodiscard]] const Json& list_in(const Json& row, const char* field);
// Returns true if the array named `field` contains `id`.
[[nodiscard]] bool lists(const Json& row, const char* field, std::uint16_t id);
// Decodes a hexadecimal string. Returns no bytes for any other value.
[[nodiscard]] Bytes bytes_in(const Json& hex);

// Returns the members that are proven Byzantine ("convicted"). Either some row has valid evidence that is signed with
// the member's current key, or f+1 current members (one in the crash fault model) report the conviction.
[[nodiscard]] ReplicaIds convicted_members(const consensus::Membership& members,
                                           const crypto::SignatureVerifier& signatures, const Json& rows);

}  // namespace loyal::health
