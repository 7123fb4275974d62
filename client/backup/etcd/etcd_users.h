// Translates the users and roles in etcd's database into LoyalKV permissions. A restore only reports them, because a
// LoyalKV client has a key where an etcd user has a password.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "client/backup/etcd/bolt_file.h"

namespace loyal::backup {

struct EtcdUser {
    std::string name;
    std::map<std::string, std::uint8_t> grants;  // By prefix. The values are combinations of config::right_*.
    // Permissions on a single key, or on a range that is not a prefix. A grant would give more than etcd did.
    std::set<std::pair<Bytes, Bytes>> other_ranges;
};

struct EtcdUsers {
    bool is_enabled = false;  // False if etcd did not enforce the permissions.
    std::vector<EtcdUser> users;
    bool is_complete = true;  // False if there are too many users and permissions to keep in memory.
};

[[nodiscard]] Result<EtcdUsers> read_etcd_users(const BoltFile& file);

}  // namespace loyal::backup
