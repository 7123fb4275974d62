// Reads the entries of `consul kv export` and of Consul's HTTP API (/v1/kv/?recurse). Their keys are plain text, and
// their values are base64, or null if empty.
#pragma once

#include <string>

#include "cli/formats/json_tree.h"
#include "cli/formats/record.h"

namespace loyal::cli {

class ConsulRecords {
 public:
    // Returns true if the object has the fields key, value and flags.
    [[nodiscard]] static bool is_entry(const JsonNode& object);
    // Returns true if a session holds the entry as a lock. A session is Consul's form of a lease.
    [[nodiscard]] static bool has_session(const JsonNode& entry);
    // Returns true if the entry's flags, a number that the application stores beside the value, are not 0.
    [[nodiscard]] static bool has_flags(const JsonNode& entry);

    [[nodiscard]] Answer<Record> take(const JsonNode& entry);
    [[nodiscard]] bool has_entries() const { return has_entries_; }

 private:
    bool has_entries_ = false;
    std::string scope_;  // the partition and namespace of the entries so far
};

}  // namespace loyal::cli
