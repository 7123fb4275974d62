#include "cli/cluster/grants.h"

#include <set>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <CLI/CLI.hpp>

#include "cli/data/item_text.h"
#include "config/cluster.h"
#include "kvstore/operation/remaining_grants.h"

namespace loyal::cli {

void GrantOptions::add_prefix(CLI::App* command) {
    given = command->add_option(
        "--prefix", prefix,
        "The permissions apply to the keys and locks whose names start with this prefix (default: all keys and locks)");
}

void GrantOptions::add_all(CLI::App* command) {
    needs_all = true;
    command->add_flag("--all", all, "Grant the permissions on all keys and locks. An empty --prefix needs this");
}

void GrantOptions::add_narrow(CLI::App* command) {
    command->add_flag("--narrow", narrow,
                      "Succeed even if another grant still gives the client some of this access (default: the command "
                      "changes this grant, but then names the other one and exits with 1)");
}

Answer<Bytes> GrantOptions::read_prefix(TextForm form) const {
    Bytes bytes = TRY(decode_text(prefix, form, "prefix"));
    if (all && !bytes.empty()) {
        return refuse_input("--all grants the permissions on every key, so it cannot be combined with a prefix");
    }
    if (needs_all && !all && bytes.empty() && given->count() > 0) {
        return refuse_input(
            "--prefix is empty, perhaps because a shell variable is unset; to grant the permissions on every key, pass "
            "--all");
    }
    return bytes;
}

std::string rights_text(std::uint8_t rights) {
    return fmt::format("{}", fmt::join(config::names_of_rights(rights), ","));
}

std::string access_text(const kvstore::Grant& grant, TextForm form) {
    return fmt::format("{} on {}", rights_text(grant.rights),
                       grant.prefix.empty() ? "all keys" : "keys that begin with " + listed_key(grant.prefix, form));
}

std::string remaining_access(std::vector<kvstore::ClientRecord> clients,
                             const std::vector<consensus::ClientAction>& actions,
                             const std::vector<consensus::ClientAction>& revoked, TextForm form) {
    using Kind = consensus::ClientAction::Kind;
    std::set<std::string> found;
    for (kvstore::ClientRecord& client : clients) {
        for (const consensus::ClientAction& action : actions) {
            if (action.client != client.name) {
                continue;
            }
            if (action.kind == Kind::grant) {
                kvstore::add_rights(client, bytes_of(action.prefix), action.rights);
            } else if (action.kind == Kind::revoke) {
                (void)kvstore::take_rights(client, bytes_of(action.prefix), action.rights);
            } else {
                client.grants.clear();
            }
        }
        for (const consensus::ClientAction& action : revoked) {
            if (action.kind == Kind::revoke && action.client == client.name) {
                for (const auto& grant : kvstore::remaining_grants(client, view_of(action.prefix), action.rights)) {
                    found.insert(fmt::format("another grant gives {} {}", client.name, access_text(grant, form)));
                }
            }
        }
    }
    return fmt::format("{}", fmt::join(found, "; "));
}

}  // namespace loyal::cli
