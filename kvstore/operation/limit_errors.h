// Builds the error messages for Status::exhausted and Status::too_large. Each of these statuses covers several limits,
// and the replicated outcome does not record which one was exceeded, so the client derives that from its operation.
#pragma once

#include <string>

#include "kvstore/operation/operation.h"

namespace loyal::kvstore {

// Returns a message that names the limit that `operation` exceeded, and the remedy. If the operation could have
// exceeded more than one limit, the message lists only those. `status` and `result` are from the replicas' response.
// It also explains the violation of a prefix rule. For any other status, it returns the name of the status.
[[nodiscard]] std::string explain_status(const Operation& operation, Status status, ByteView result);

}  // namespace loyal::kvstore
