// Estimates the CPU time that a replica needs to decode, verify and handle a frame, from its size and its first field.
// A replica reserves the estimate before it passes the frame to a worker thread, and charges the measured time
// afterward, so a frame that lies about its content gains nothing. A message that is added to loyal.proto does not
// compile until it has a cost here. The functions are thread-safe.
#pragma once

#include <chrono>

#include "base/bytes.h"

namespace loyal::wire {

[[nodiscard]] std::chrono::nanoseconds peer_frame_cost(ByteView frame);
[[nodiscard]] std::chrono::nanoseconds client_frame_cost(ByteView frame);
// Returns true if the frame starts like a Submit. decode_client() rejects any other frame that contains one, so
// handling such a frame needs no signature check.
[[nodiscard]] bool begins_as_submit(ByteView client_frame);
// Returns at least the number of operations in the Submit that decode_client() would find, without decoding the frame.
// The result is exact if the frame has no other field.
[[nodiscard]] std::size_t submitted_operations(ByteView client_frame);

}  // namespace loyal::wire
