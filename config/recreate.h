// Creates a new cluster with the settings of an old one, for `loyal cluster reset`.
#pragma once

#include "config/cluster.h"
#include "config/init.h"

namespace loyal::config {

// Like init_cluster, in the directory of `old`, whose files must have been deleted. The new cluster is empty, and has a
// new ID and new keys. Its settings, addresses and clients are those that `old` had before any membership change.
// Like every new cluster, it has state format 3.
[[nodiscard]] Result<InitReport> recreate_cluster(const Cluster& old);

}  // namespace loyal::config
