// Computes the clients of a governed cluster at the start of an epoch (protocol rules G20 and G21). The results keep
// the invariant on which the isolation of organizations rests: every client has an affiliation, and a client has the
// admin permission only within the prefixes of its own organization. All functions are pure.
#pragma once

#include "consensus/governance.h"
#include "kvstore/operation/rights.h"

namespace loyal::kvstore {

// Returns the initial clients of a cluster that is governed from genesis. `listed` are the clients of cluster.toml,
// where the admin permission marks an approver.
[[nodiscard]] ClientDirectory founding_clients(const ClientDirectory& listed, const consensus::Configuration& founders);

// Returns the clients after the configuration `now` is replaced by `next`, which must have a policy. The actions of
// `next` are executed too, except for those that no longer apply. From cluster feature version 7 on, `sponsor` is the
// organization that proposed the change, or empty for none, and a new approver takes its name from any client that has
// it.
[[nodiscard]] ClientDirectory clients_after_change(const ClientDirectory& clients, const consensus::Configuration& now,
                                                   const consensus::Configuration& next,
                                                   const std::optional<std::string>& sponsor = {});
// Returns the records that the actions change, with nullopt for a removed client. Skips actions that do not apply.
[[nodiscard]] std::map<consensus::ClientId, std::optional<ClientRecord>> changes_by(
    const ClientDirectory& clients, const std::vector<consensus::ClientAction>& actions,
    const consensus::Policy& policy, const std::string& sponsor);
// Returns true if `name` starts with the name of another organization and a hyphen, and so looks like its client.
[[nodiscard]] bool is_foreign_name(const std::string& name, const std::string& organization,
                                   const consensus::Policy& policy);

// Returns true if an approved change may grant or revoke the permissions of this action.
[[nodiscard]] bool has_valid_rights(const consensus::ClientAction& action);
// Returns true if every action would succeed on these clients.
[[nodiscard]] bool actions_apply(const ClientDirectory& clients, const std::vector<consensus::ClientAction>& actions,
                                 const consensus::Policy& policy);

// Returns true if the client's permissions on `prefix` cannot be revoked, because it is the admin of the prefix's
// owner.
[[nodiscard]] bool is_irrevocable(const ClientRecord& client, ByteView prefix, const consensus::Policy& policy);
// Returns the sponsor of the clients that `proposer` adds by a proposal: its organization, or else its own sponsor.
[[nodiscard]] std::string sponsor_for(const ClientDirectory& clients, const consensus::ClientId& proposer);

}  // namespace loyal::kvstore
