// A new cluster in one folder, some of whose keys were made elsewhere: a restored one.
#pragma once

#include <vector>

#include "config/cluster.h"

namespace loyal::config {

struct Founders {
    std::vector<ReplicaEntry> members;  // none: InitOptions says how many are made, and where
    std::vector<ClientEntry> clients;   // instead of `default` and `admin`, unless there is none
    std::uint8_t approvals = 0;
    std::uint64_t window = limits::window_default;
};

// As the one in cluster.h. Errc::invalid_argument: two have one name, key or address.
[[nodiscard]] Result<InitReport> init_cluster(const std::filesystem::path& directory, InitOptions options,
                                              const Founders& founders);

}  // namespace loyal::config
