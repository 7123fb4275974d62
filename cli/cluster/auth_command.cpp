// `loyal auth` (list, add-client, remove-client, grant, revoke, suspend, resume, limit): manages the clients and their
// permissions, which are stored in the replicated state.
#include <algorithm>
#include <filesystem>
#include <memory>

#include <fmt/format.h>
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "base/limits.h"
#include "cli/cluster/grants.h"
#include "cli/cluster/known_clients.h"
#include "cli/cluster/new_client_key.h"
#include "cli/command.h"
#include "cli/data/item_text.h"
#include "cli/terminal/bytes_argument.h"
#include "client/long_keys.h"
#include "config/cluster.h"
#include "config/policy_settings.h"
#include "crypto/identity.h"
#include "kvstore/operation/governed_clients.h"
#include "kvstore/operation/remaining_grants.h"

namespace loyal::cli {

namespace {

struct AuthOptions {
    std::string client;
    std::string rights;
    GrantOptions keys;
    std::string public_key;  // --public-key of add-client, in hexadecimal.
    TextForm form = TextForm::plain;
};

Answer<Connection> connect_as_admin(const Globals& globals) {
    return connect(globals, {.fallback_key = "admin"});
}

std::unexpected<Failure> refuse_beyond_organization(const std::string& note = "") {
    return refuse(
        Exit::not_allowed, "not_allowed",
        "not applied: in a governed cluster, only an organization's admin manages its clients, and only within "
        "its own prefixes (see `loyal members`); anything else needs approvals, so use `loyal propose`" +
            note);
}

bool is_governed(const client::Client& client) {
    return client.cluster().membership().configuration().policy.has_value();
}

// Fails if `name` is reserved for another organization. The client list identifies the caller's organization, because
// the only client with admin permission that an organization can see there is its own admin.
Answer<void> check_name_is_unreserved(client::Client& client, const std::string& name) {
    const consensus::Policy policy = *client.cluster().membership().configuration().policy;
    for (const kvstore::ClientRecord& each : known_clients(client).value_or(std::vector<kvstore::ClientRecord>())) {
        if (each.affiliation && each.affiliation->manages && kvstore::may_anything(each, kvstore::right_admin)) {
            const std::string& own = each.affiliation->organization;
            if (!kvstore::is_foreign_name(name, own, policy)) {
                break;
            }
            return refuse(
                Exit::negative, "exists",
                fmt::format("the name {} is reserved, because it starts with another organization's name and a "
                            "hyphen; choose a name such as {}-app",
                            name, own));
        }
    }
    return {};
}

Answer<client::WriteResult> change(client::Client& client, kvstore::Operation operation) {
    TRY(kvstore::check_operation(operation).transform_error(failure_of));
    const bool is_revocation = std::holds_alternative<kvstore::RightRevoke>(operation);
    const bool needs_policy = kvstore::feature_version_of(operation) >= consensus::feature_version_organization_limits;
    const auto* added = std::get_if<kvstore::ClientAdd>(&operation);
    client::WriteResult result = client.write_sync(operation);
    if (needs_policy && (result.denied || result.malformed) && !is_governed(client)) {
        return refuse(Exit::negative, "not_governed",
                      "this cluster is not governed, so it has no guests; use `loyal auth revoke` instead");
    }
    if (result.denied && is_governed(client)) {
        return refuse_beyond_organization(is_revocation ? ". A prefix's owner can revoke another organization's "
                                                          "permissions on it"
                                                        : "");
    }
    if (result.outcome.status == kvstore::Status::not_found) {
        return refuse(Exit::negative, "not_found",
                      "no other organization has that name; `loyal members` lists the organizations");
    }
    if (result.outcome.status == kvstore::Status::last_operator && is_governed(client)) {
        return refuse(
            Exit::negative, "last_operator",
            "an approver cannot be removed, and an organization's admin keeps its permissions on its prefixes; "
            "change the approvers or the admin with `loyal members set`");
    }
    if (result.outcome.status == kvstore::Status::exists && is_governed(client)) {
        TRY(added != nullptr ? check_name_is_unreserved(client, added->name) : Answer<void>());
        return refuse(
            Exit::negative, "exists",
            "a client with that name or public key already exists, possibly in another organization, where `loyal auth "
            "list` may not show it. "
            "All organizations share one namespace of clients, so start each client's name with your organization's");
    }
    TRY(check_result(result));
    return result;
}

Answer<Exit> print_auth_result(const Globals& globals, const client::WriteResult& result, const std::string& text) {
    if (globals.format == OutputFormat::json) {
        print_json(write_json(result));
    } else {
        print(text + "\n");
    }
    return Exit::done;
}

// ---- list

std::string grant_text(const kvstore::Grant& grant) {
    if (grant.suspended == 0) {
        return rights_text(grant.rights);
    }
    return fmt::format("{}{}(suspended: {})", rights_text(grant.rights), grant.rights != 0 ? " " : "",
                       rights_text(grant.suspended));
}

std::string organization_text(const kvstore::Affiliation& affiliation) {
    if (!affiliation.sponsor.empty()) {
        return fmt::format("(none; sponsor {})", printable(view_of(affiliation.sponsor), TextForm::plain));
    }
    return affiliation.organization.empty() ? "(none)" : printable(view_of(affiliation.organization), TextForm::plain);
}

void print_clients(const std::vector<kvstore::ClientRecord>& clients, const Globals& globals, TextForm form) {
    if (globals.format == OutputFormat::json) {
        Json document = Json::array();
        for (const kvstore::ClientRecord& client : clients) {
            Json grants = Json::array();
            for (const kvstore::Grant& grant : client.grants) {
                grants.push_back(
                    {{"prefix", json_of(grant.prefix)}, {"rights", config::names_of_rights(grant.rights)}});
                if (grant.suspended != 0) {
                    grants.back()["suspended"] = config::names_of_rights(grant.suspended);
                }
            }
            document.push_back(
                {{"name", client.name}, {"public_key", to_hex(client.key.bytes)}, {"grants", std::move(grants)}});
            if (const std::optional<kvstore::Affiliation>& own = client.affiliation) {
                document.back()["organization"] =
                    own->organization.empty() ? Json() : json_of(view_of(own->organization));
                document.back()["sponsor"] = own->sponsor.empty() ? Json() : json_of(view_of(own->sponsor));
            }
        }
        print_json({{"clients", std::move(document)}});
        return;
    }
    std::vector<std::vector<std::string>> rows{{"CLIENT", "RIGHTS", "BELOW", "PUBLIC KEY"}};
    if (!clients.empty() && clients.front().affiliation) {
        rows.front().insert(rows.front().begin() + 1, "ORGANIZATION");
    }
    for (const kvstore::ClientRecord& client : clients) {
        const std::size_t first_row = rows.size();
        if (client.grants.empty()) {
            rows.push_back({client.name, "none", "", to_hex(client.key.bytes)});
        }
        for (const kvstore::Grant& grant : client.grants) {
            rows.push_back({client.name, grant_text(grant),
                            grant.prefix.empty() ? "(all keys)" : listed_key(grant.prefix, form),
                            to_hex(client.key.bytes)});
        }
        for (std::size_t i = first_row; client.affiliation && i < rows.size(); ++i) {
            rows[i].insert(rows[i].begin() + 1, organization_text(*client.affiliation));
        }
    }
    print(table(rows));
}

Answer<Exit> list_clients(const Globals& globals, TextForm form) {
    Connection connection = TRY(connect_as_admin(globals));
    const std::vector<kvstore::ClientRecord> clients = TRY(known_clients(*connection.client, true));
    print_clients(clients, globals, form);
    return Exit::done;
}

// ---- add-client

Answer<crypto::PublicKey> decode_public_key(const std::string& text) {
    const Bytes bytes = TRY(decode_text(text, TextForm::hex, "public key"));
    crypto::PublicKey key;
    if (bytes.size() != key.bytes.size()) {
        return refuse_input(
            fmt::format("--public-key has {} bytes; an Ed25519 public key has {} bytes ({} hexadecimal digits)",
                        bytes.size(), key.bytes.size(), 2 * key.bytes.size()));
    }
    std::ranges::copy(bytes, key.bytes.begin());
    return key;
}

// Always generates a new key, even if a key file exists: the client may have been removed because its old key leaked.
Answer<client::WriteResult> add_with_new_key(const Connection& connection, const std::string& name) {
    const std::filesystem::path path = connection.cluster.client_key_path(name);
    const NewClientKey key = TRY(NewClientKey::make(path, name));
    Answer<client::WriteResult> added = change(*connection.client, kvstore::ClientAdd{name, key.public_key()});
    if (!added && added.error().exit == Exit::maybe_applied) {
        added.error().message += fmt::format(
            "; if `loyal auth list` shows {} with the public key {}, the client was added and its private key is in {}",
            name, to_hex(key.public_key().bytes), key.waiting().string());
        return added;
    }
    if (!added) {
        key.discard();
        return added;
    }
    const Answer<std::filesystem::path> aside = key.put_in_place();
    if (!aside) {
        return refuse(aside.error().exit, aside.error().code,
                      fmt::format("{} was added, but its private key remains in the temporary file {}: {}", name,
                                  key.waiting().string(), aside.error().message));
    }
    if (!aside->empty()) {
        print_error(fmt::format("the previous key file of that name was moved to {}\n", aside->string()));
    }
    print_error(fmt::format("the client's private key is in {}\n", path.string()));
    return added;
}

Answer<client::WriteResult> add_with(const Connection& connection, const AuthOptions& options) {
    if (options.public_key.empty()) {
        return add_with_new_key(connection, options.client);
    }
    const crypto::PublicKey key = TRY(decode_public_key(options.public_key));
    return change(*connection.client, kvstore::ClientAdd{options.client, key});
}

// Fails unless the caller's organization administers `prefix`. In a governed cluster, the only client with admin
// permission that an organization can see in the client list is its own admin.
Answer<void> check_prefix_is_own(client::Client& client, const Bytes& prefix) {
    const std::vector<kvstore::ClientRecord> clients = TRY(known_clients(client));
    const auto administers = [&](const kvstore::ClientRecord& each) {
        return kvstore::may(each, {prefix, std::nullopt}, kvstore::right_admin);
    };
    return std::ranges::any_of(clients, administers) ? Answer<void>() : refuse_beyond_organization();
}

Answer<Exit> add_client(const Globals& globals, const AuthOptions& options) {
    std::uint8_t rights = 0;
    if (!options.rights.empty()) {
        const Result<std::uint8_t> parsed = config::parse_rights(options.rights);
        if (!parsed) {
            return refuse_input(fmt::format("--rights: {}", parsed.error().message));
        }
        rights = *parsed;
    }
    const Bytes prefix = TRY(options.keys.read_prefix(options.form));
    if (!crypto::is_valid_key_name(options.client)) {
        return refuse_input(
            fmt::format("\"{}\" is not a valid client name; use 1 to {} letters, digits, dots, dashes and underscores, "
                        "starting with a letter or digit",
                        options.client, limits::client_name_bytes_max));
    }
    Connection connection = TRY(connect_as_admin(globals));
    const kvstore::RightGrant grant{options.client, prefix, rights};
    // Fail early, so that the client is not added without its permissions.
    TRY(rights == 0 ? Answer<void>() : kvstore::check_operation(grant).transform_error(failure_of));
    if (rights != 0 && prefix.size() > limits::key_bytes_max) {
        // Send any request, so that the client learns whether the state was converted to a format with long keys.
        TRY(known_clients(*connection.client));
        if (!client::takes_long_keys(connection.client->cluster().membership())) {
            return refuse_input(kvstore::explain_long_key(prefix.size()));
        }
    }
    if (rights != 0 && is_governed(*connection.client)) {
        TRY(check_prefix_is_own(*connection.client, prefix));
    }
    client::WriteResult done = TRY(add_with(connection, options));
    if (rights != 0) {
        done = TRY(change(*connection.client, grant));
    }
    return print_auth_result(
        globals, done,
        rights == 0 ? fmt::format("{} added without permissions; grant some with `loyal auth grant`", options.client)
                    : fmt::format("{} added: {}", options.client, access_text({prefix, rights}, options.form)));
}

// ---- remove-client, grant, revoke, suspend, resume, limit

Answer<Exit> remove_client(const Globals& globals, const AuthOptions& options) {
    Connection connection = TRY(connect_as_admin(globals));
    const client::WriteResult done = TRY(change(*connection.client, kvstore::ClientRemove{options.client}));
    return print_auth_result(globals, done, fmt::format("{} removed", options.client));
}

Answer<kvstore::Grant> named_grant(const AuthOptions& options) {
    const std::uint8_t rights = TRY(config::parse_rights(options.rights).transform_error(input_failure_of));
    return kvstore::Grant{TRY(options.keys.read_prefix(options.form)), rights};
}

template <class Right>
Answer<Exit> give_right(const Globals& globals, const AuthOptions& options, std::string_view verb, Right right) {
    const kvstore::Grant grant = TRY(named_grant(options));
    right.client = options.client;
    right.prefix = grant.prefix;
    right.rights = grant.rights;
    Connection connection = TRY(connect_as_admin(globals));
    const client::WriteResult done = TRY(change(*connection.client, std::move(right)));
    return print_auth_result(globals, done,
                             fmt::format("{}: {} {}", options.client, verb, access_text(grant, options.form)));
}

// Describes the remaining grant that the replicas report to a caller that may not list the clients.
std::string reported_access(const Bytes& result, const AuthOptions& options) {
    if (result.empty()) {
        return "this key cannot check whether another grant gives that access before feature version 10";
    }
    const kvstore::Grant grant{Bytes(result.begin() + 1, result.end()), result.front()};
    return grant.rights == 0
               ? ""
               : fmt::format("another grant gives {} {}{}", options.client, access_text(grant, options.form),
                             grant.prefix.size() == kvstore::remaining_prefix_bytes_max ? " (perhaps shortened)" : "");
}

// The clients are listed first, because the caller may be giving up its own permission to list them.
template <class Right>
Answer<Exit> take_right(const Globals& globals, const AuthOptions& options, std::string_view verb) {
    const kvstore::Grant grant = TRY(named_grant(options));
    const Right right{options.client, grant.prefix, grant.rights};
    TRY(kvstore::check_operation(right).transform_error(input_failure_of));
    Connection connection = TRY(connect_as_admin(globals));
    const auto clients = options.keys.narrow ? std::vector<kvstore::ClientRecord>() : known_clients(*connection.client);
    if (!clients && clients.error().exit != Exit::not_allowed) {
        return std::unexpected(clients.error());
    }
    const std::vector<consensus::ClientAction> taken{{.kind = consensus::ClientAction::Kind::revoke,
                                                      .client = options.client,
                                                      .prefix = string_of(grant.prefix),
                                                      .rights = grant.rights}};
    std::string left = clients ? remaining_access(*clients, taken, taken, options.form) : "";
    Answer<client::WriteResult> done = change(*connection.client, right);
    if (!done) {
        done.error().message += left.empty() || done.error().exit != Exit::negative ? "" : ". Note that " + left;
        return std::unexpected(done.error());
    }
    left = clients ? left : reported_access(done->outcome.result, options);
    const std::string what = access_text(grant, options.form);
    if (!left.empty()) {
        return refuse(
            Exit::negative, "still_granted",
            fmt::format("the grant of {} is {}, but {}. If the access must end, change every grant that gives it; "
                        "if it may stay, nothing is left to do, and --narrow avoids this error",
                        what, verb, left));
    }
    return print_auth_result(globals, *done, fmt::format("{}: {} {}", options.client, verb, what));
}

Answer<Exit> limit_guest(const Globals& globals, const std::string& guest, const std::string& size) {
    kvstore::GuestLimit limit{guest == kvstore::guest_without_organization ? "" : guest};
    if (size != "default") {
        limit.bytes = TRY(config::read_quota(size).transform_error(failure_of));
    }
    Connection connection = TRY(connect_as_admin(globals));
    const client::WriteResult done = TRY(change(*connection.client, limit));
    return print_auth_result(globals, done,
                             fmt::format("{}: the storage limit below this organization's prefixes is now {}",
                                         guest.empty() ? kvstore::guest_without_organization : std::string_view(guest),
                                         limit.bytes ? config::quota_text(*limit.bytes) : "the default"));
}

void add_rights_command(CLI::App& auth, CommandContext& context, const std::string& name, const std::string& text,
                        Answer<Exit> (*action)(const Globals&, const AuthOptions&),
                        void (GrantOptions::*add_option)(CLI::App*) = nullptr) {
    auto options = std::make_shared<AuthOptions>();
    CLI::App* command = add_command(
        auth, name, text, fmt::format("loyal auth {0} alice read,write --prefix alice/\n  loyal auth {0} bob r", name));
    command->add_option("client", options->client, "Name of the client")->required();
    command
        ->add_option("rights", options->rights,
                     "Permissions: a comma-separated list of read, write and admin, or their initials, such as rw. The "
                     "roles auditor and backup apply to the whole cluster")
        ->required();
    options->keys.add_prefix(command);
    if (add_option != nullptr) {
        (options->keys.*add_option)(command);
    }
    add_text_form(command, options->form);
    when_chosen(command, context, [&context, options, action] { return action(context.globals, *options); });
}

}  // namespace

void add_auth_commands(CLI::App& app, CommandContext& context) {
    CLI::App* auth = add_command(app, "auth",
                                 "Manage clients and their permissions on key prefixes\n"
                                 "It authenticates as client \"admin\" by default",
                                 "loyal auth list\n  loyal auth add-client alice --rights rw --prefix alice/");
    auth->require_subcommand(1);

    auto form = std::make_shared<TextForm>(TextForm::plain);
    CLI::App* list = add_command(*auth, "list",
                                 "List the clients with their public keys and permissions\n"
                                 "In a governed cluster, only an auditor sees those of all organizations",
                                 "loyal auth list");
    add_text_form(list, *form);
    when_chosen(list, context, [&context, form] { return list_clients(context.globals, *form); });

    auto added = std::make_shared<AuthOptions>();
    CLI::App* add = add_command(
        *auth, "add-client",
        "Register a client\n"
        "Without --public-key, a new key is generated and saved as keys/client-NAME.key in the cluster directory",
        "loyal auth add-client alice --rights rw --prefix alice/\n"
        "  loyal auth add-client partner --public-key 1f0e...");
    add->add_option("client", added->client, "Name of the client")->required();
    add->add_option("--public-key", added->public_key,
                    "The client's Ed25519 public key as 64 hexadecimal digits, as printed by `loyal key new NAME "
                    "--client` (default: generate a new key)");
    add->add_option("--rights", added->rights,
                    "Permissions to grant: a comma-separated list of read, write and admin, or their initials, such as "
                    "rw. The roles auditor and backup apply to the whole cluster (default: none)");
    added->keys.add_prefix(add);
    added->keys.add_all(add);
    add_text_form(add, added->form);
    add->get_option("--prefix")->needs("--rights");
    add->get_option("--all")->needs("--rights");
    when_chosen(add, context, [&context, added] { return add_client(context.globals, *added); });

    auto removed = std::make_shared<AuthOptions>();
    CLI::App* remove = add_command(*auth, "remove-client",
                                   "Remove a client, so that its key is rejected\n"
                                   "The data that it stored is kept",
                                   "loyal auth remove-client alice");
    remove->add_option("client", removed->client, "Name of the client")->required();
    when_chosen(remove, context, [&context, removed] { return remove_client(context.globals, *removed); });

    add_rights_command(
        *auth, context, "grant", "Grant a client permissions on a key prefix",
        [](const Globals& globals, const AuthOptions& o) {
            return give_right(globals, o, "granted", kvstore::RightGrant());
        },
        &GrantOptions::add_all);
    add_rights_command(
        *auth, context, "revoke",
        "Revoke a client's permissions on a key prefix\n"
        "They must have been granted on exactly this prefix. In a governed cluster, the prefix's owner "
        "can also revoke those of another organization's client",
        [](const Globals& globals, const AuthOptions& o) {
            return take_right<kvstore::RightRevoke>(globals, o, "revoked");
        },
        &GrantOptions::add_narrow);
    add_rights_command(
        *auth, context, "suspend",
        "Suspend a client's permissions on a prefix of yours\n"
        "This needs a governed cluster. The client may belong to any organization, and must have been "
        "granted the permissions on exactly this prefix. They stay suspended until you resume them",
        [](const Globals& globals, const AuthOptions& o) {
            return take_right<kvstore::RightSuspend>(globals, o, "suspended");
        },
        &GrantOptions::add_narrow);
    add_rights_command(*auth, context, "resume",
                       "Resume suspended permissions\n"
                       "This needs no approvals, and adds no permission that the client was not granted",
                       [](const Globals& globals, const AuthOptions& o) {
                           kvstore::RightSuspend resume;
                           resume.resume = true;
                           return give_right(globals, o, "resumed", resume);
                       });

    auto words = std::make_shared<std::pair<std::string, std::string>>();
    CLI::App* limit = add_command(*auth, "limit",
                                  "Limit what another organization may store in your prefixes\n"
                                  "This needs a governed cluster. `loyal usage` shows the limits",
                                  "loyal auth limit org-b 1GiB --as org-a-admin\n  loyal auth limit org-b default");
    limit->add_option("organization", words->first, "The guest, or \"(none)\" for the clients without an organization")
        ->required();
    limit
        ->add_option("size", words->second,
                     "A size such as 500MiB, or \"default\": a quarter of your quota, and less if that is nearly full")
        ->required();
    when_chosen(limit, context,
                [&context, words] { return limit_guest(context.globals, words->first, words->second); });
}

}  // namespace loyal::cli
