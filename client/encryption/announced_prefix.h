// A prefix that the cluster records as encrypted, as a client knows it (docs/develop/encryption.md#recorded-prefixes).
#pragma once

#include "base/bytes.h"

namespace loyal::client {

struct AnnouncedPrefix {
    Bytes prefix;
    bool has_several_writers = false;
    // True if a quorum announces the prefix. Every client that connects from then on learns it before it sends a value.
    bool is_settled = false;
};

}  // namespace loyal::client
