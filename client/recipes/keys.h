// Single keys, as text. These block.
#pragma once

#include <optional>
#include <string_view>

#include "client/recipes/answer.h"

namespace loyal::client {

[[nodiscard]] Answer<kvstore::Revision> put_key(Client& client, std::string_view key, std::string_view value,
                                                const CallOptions& call = {});
// Nothing: it is absent.
[[nodiscard]] Answer<std::optional<kvstore::Item>> get_key(Client& client, std::string_view key,
                                                           const CallOptions& call = {});
// False: it was absent.
[[nodiscard]] Answer<bool> delete_key(Client& client, std::string_view key, const CallOptions& call = {});

[[nodiscard]] kvstore::Range with_prefix(std::string_view prefix);

}  // namespace loyal::client
