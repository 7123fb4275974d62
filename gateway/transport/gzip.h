// The gzip encoding of gRPC messages, using zlib.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace loyal::gateway {

// Returns the compressed form of `plain`, which must be shorter than 2 GiB.
[[nodiscard]] std::string gzip(std::string_view plain);
// Decompresses `packed`, but stops after `bytes_max` bytes of output. Returns nullopt if `packed` is corrupt or
// truncated before that point.
[[nodiscard]] std::optional<std::string> gunzip(std::string_view packed, std::size_t bytes_max);

}  // namespace loyal::gateway
