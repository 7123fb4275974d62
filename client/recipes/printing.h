// Lets streams print verdicts, statuses, failures, and numbers such as revisions and lease IDs.
#pragma once

#include <ostream>

#include "client/recipes/answer.h"

namespace loyal::consensus {
template <class Tag, class Rep>
std::ostream& operator<<(std::ostream& out, Number<Tag, Rep> number) {
    return out << number.value;
}
}  // namespace loyal::consensus

namespace loyal::kvstore {
inline std::ostream& operator<<(std::ostream& out, Status status) {
    return out << to_string(status);
}
}  // namespace loyal::kvstore

namespace loyal::client {
inline std::ostream& operator<<(std::ostream& out, Verdict verdict) {
    return out << to_string(verdict);
}
inline std::ostream& operator<<(std::ostream& out, const Failure& failure) {
    return out << failure.why;
}
}  // namespace loyal::client
