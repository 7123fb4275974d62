// `loyal propose` (add-client, remove-client, grant, revoke, compact, rule, erase, encryption, lock-idle-time, put,
// del, batch): proposes operations that need the approval of several parties.
#include <fmt/format.h>
#include <CLI/CLI.hpp>

#include "base/arguments/empty_arguments.h"
#include "base/arguments/path_arguments.h"
#include "base/duration.h"
#include "cli/cluster/grants.h"
#include "cli/members/proposal_options.h"
#include "cli/members/proposal_steps.h"
#include "cli/members/rule_arguments.h"
#include "cli/terminal/bytes_argument.h"
#include "cli/terminal/model_arguments.h"
#include "cli/terminal/value_argument.h"
#include "cli/terminal/words.h"

namespace loyal::cli {
namespace {

using ActionKind = consensus::ClientAction::Kind;

// The arguments of one operation.
struct TypedAction {
    std::string subject;  // The client's name, its description file, a revision, a key or a duration.
    std::optional<std::string> organization;
    std::string rights;
    ValueArgument value;
    std::uint64_t revision = present_revision;
    bool erase = false, remove = false, once = false, repeat = false, any_revision = false;
    TextForm form = TextForm::plain;
    RuleArguments rule;
    GrantOptions keys;
};

// Appends an operation to a proposal.
using AppendOperation = std::function<Answer<void>(ProposedOperations&)>;

void append_client_action(ProposedOperations& operations, consensus::ClientAction action,
                          const std::optional<std::string>& organization) {
    operations.words.actions.clients.push_back(std::move(action));
    operations.words.organizations.push_back(organization);
}

Answer<void> read_rights_action(const TypedAction& typed, ProposedOperations& operations, ActionKind kind,
                                const std::string& client) {
    const std::uint8_t rights = TRY(config::parse_rights(typed.rights).transform_error(failure_of));
    const Bytes prefix = TRY(typed.keys.read_prefix(typed.form));
    TRY(kvstore::check_operation(kvstore::RightGrant{client, prefix, rights}).transform_error(failure_of));
    if (kind == ActionKind::grant && (rights & config::right_admin) != 0) {
        return refuse_input(
            "the admin permission cannot be granted across organizations; to give a prefix to another organization, "
            "use `loyal members set prefixes.ORG=...`");
    }
    append_client_action(operations, {.kind = kind, .client = client, .prefix = string_of(prefix), .rights = rights},
                         typed.organization);
    if (kind == ActionKind::revoke && !typed.keys.narrow) {
        operations.revoked.push_back(operations.words.actions.clients.back());
    }
    return {};
}

Answer<void> read_added_client(const TypedAction& typed, ProposedOperations& operations) {
    const config::Description description =
        TRY(config::load_description(typed.subject).transform_error(input_failure_of));
    if (!description.is_client()) {
        return refuse_input(typed.subject + " describes a replica; create a client with `loyal key new NAME --client`");
    }
    append_client_action(operations, {.kind = ActionKind::add, .client = description.name, .key = description.key}, "");
    return read_rights_action(typed, operations, ActionKind::grant, description.name);
}

Answer<void> read_compaction(const TypedAction& typed, ProposedOperations& operations) {
    consensus::Actions& actions = operations.words.actions;
    if (actions.compact_revision != 0) {
        return refuse_input("a proposal can compact only once");
    }
    actions.compact_revision = TRY(number_argument(typed.subject, "a revision"));
    actions.erase = typed.erase;
    return {};
}

Answer<void> read_proposed_rule(const TypedAction& typed, ProposedOperations& operations) {
    operations.on_records.emplace_back(TRY(typed.rule.rule()));
    return {};
}

Answer<void> read_erasure(const TypedAction& typed, ProposedOperations& operations) {
    const Bytes key = TRY(key_argument(typed.subject, typed.form));
    operations.on_records.emplace_back(
        kvstore::RecordErasure{.key = key,
                               .revision = kvstore::Revision(typed.any_revision ? 0 : typed.revision),
                               .any_revision = typed.any_revision});
    return {};
}

Answer<void> read_lock_idle_time(const TypedAction& typed, ProposedOperations& operations) {
    kvstore::LockIdleTime idle;
    if (typed.subject != "off") {
        idle.ms = parse_duration_ms(typed.subject, kvstore::LockIdleTime::ms_max).value_or(0);
        if (idle.ms < kvstore::LockIdleTime::ms_min) {
            return refuse_input(fmt::format("\"{}\": expected a duration from 1s to 3650d, or off", typed.subject));
        }
    }
    operations.on_records.emplace_back(idle);
    return {};
}

Answer<void> read_encryption(const TypedAction& typed, ProposedOperations& operations) {
    const Bytes prefix = TRY(decode_text(typed.subject, typed.form, "prefix"));
    operations.on_records.emplace_back(kvstore::PrefixEncryption{prefix, typed.remove});
    return {};
}

Answer<void> read_key_change(const TypedAction& typed, ProposedOperations& operations, bool puts) {
    const Bytes key = TRY(key_argument(typed.subject, typed.form));
    kvstore::KeyChange change{key, kvstore::Revision(typed.revision)};
    if (puts) {
        change.value = TRY(typed.value.read(typed.form));
    }
    operations.on_records.emplace_back(std::move(change));
    operations.once = typed.once;
    operations.repeat = typed.repeat;
    return {};
}

struct ActionParser {
    // `read` converts the subcommand's arguments to actions.
    ActionParser(CLI::App& group, const std::string& name, const std::string& what, const std::string& example,
                 const std::function<Answer<void>(const TypedAction&, ProposedOperations&)>& read)
        : command(add_command(group, name, what, example)),
          append([given = typed, read](ProposedOperations& operations) { return read(*given, operations); }) {}

    void offer_client() const {
        command->add_option("client", typed->subject, "Name of the client")->required();
        command
            ->add_option("--organization", typed->organization,
                         "The client's organization, or \"\" if it has none; required if `loyal auth list` does not "
                         "show the client")
            ->type_name("ORG");
    }
    void offer_rights(const char* name) const {
        command
            ->add_option(name, typed->rights,
                         "A comma-separated list of the permissions read and write, and the roles auditor and backup")
            ->required();
        typed->keys.add_prefix(command);
        add_text_form(command, typed->form);
    }
    void offer_key() const {
        command->add_option("key", typed->subject, "The key")->required();
        command
            ->add_option("--revision", typed->revision,
                         "The revision of the key's last change, or 0 if the key must not exist. It is one less than "
                         "the gateway's mod_revision (default: read it now)")
            ->type_name("REV");
        add_text_form(command, typed->form);
    }

    std::shared_ptr<TypedAction> typed = std::make_shared<TypedAction>();
    CLI::App* command;
    AppendOperation append;
};

// Adds the operations that a membership change can carry too.
std::vector<ActionParser> add_epoch_operations(CLI::App& group) {
    const ActionParser add(group, "add-client",
                           "Add a client of no organization, such as an auditor\n"
                           "It is removed when your organization leaves",
                           "loyal propose add-client audit.toml --rights auditor", read_added_client);
    add_path_option(add.command, "file", add.typed->subject,
                    "The client's public description, from `loyal key new NAME --client`")
        ->required();
    add.offer_rights("--rights");
    add.typed->keys.add_all(add.command);

    const ActionParser remove(group, "remove-client", "Remove a client of another organization, or of none",
                              "loyal propose remove-client d-app --organization org-d",
                              [](const TypedAction& typed, ProposedOperations& operations) {
                                  append_client_action(operations, {ActionKind::remove, typed.subject},
                                                       typed.organization);
                                  return Answer<void>();
                              });
    remove.offer_client();

    const ActionParser grant(group, "grant", "Grant a client a role, or permissions outside its organization",
                             "loyal propose grant a-app read --prefix b/prices/",
                             [](const TypedAction& typed, ProposedOperations& operations) {
                                 return read_rights_action(typed, operations, ActionKind::grant, typed.subject);
                             });
    const ActionParser revoke(group, "revoke", "Revoke permissions of a client outside your organization",
                              "loyal propose revoke a-app read --prefix b/prices/",
                              [](const TypedAction& typed, ProposedOperations& operations) {
                                  return read_rights_action(typed, operations, ActionKind::revoke, typed.subject);
                              });
    for (const ActionParser* each : {&grant, &revoke}) {
        each->offer_client();
        each->offer_rights("rights");
    }
    grant.typed->keys.add_all(grant.command);
    revoke.typed->keys.add_narrow(revoke.command);

    const ActionParser compact(group, "compact",
                               "Discard the history of all organizations before a revision\n"
                               "It does so even within the retention",
                               "loyal propose compact 1000 --erase", read_compaction);
    compact.command->add_option("revision", compact.typed->subject, "Oldest revision that remains readable")
        ->required()
        ->type_name("REV");
    compact.command->add_flag("--erase", compact.typed->erase,
                              "Also erase all compacted values from the replicas' files; the command does not wait for "
                              "the erasure");
    return {add, remove, grant, revoke, compact};
}

std::vector<ActionParser> add_rule_operations(CLI::App& group) {
    const ActionParser rule(group, "rule", "Set or remove the rule of a prefix, like `loyal rule set`",
                            "loyal propose rule shared/invoices/ write-once", read_proposed_rule);
    rule.typed->rule.offer_prefix(rule.command);
    rule.typed->rule.offer_kinds(rule.command);

    const ActionParser erase(group, "erase",
                             "Erase a protected record\n"
                             "That is a write-once record, a key with all its values in a journal, or a creator-only "
                             "record whose creator has left. The values stay in the history until a compaction",
                             "loyal propose erase shared/invoices/17", read_erasure);
    erase.offer_key();
    erase.command
        ->add_flag("--any-revision", erase.typed->any_revision,
                   "Erase the key even if it changes before the last approval")
        ->excludes("--revision");

    const ActionParser idle(group, "lock-idle-time",
                            "Set how long a lock is kept after its holder has expired\n"
                            "Deleting the lock frees its storage and fences that holder's token",
                            "loyal propose lock-idle-time 24h", read_lock_idle_time);
    idle.command->add_option("duration", idle.typed->subject, "From 1s to 3650d, or `off` to keep such locks forever")
        ->required();

    const ActionParser encryption(
        group, "encryption",
        "Record that the values below a prefix are encrypted\n"
        "Use it for a shared prefix, which has no admin that could run `loyal keyring record`",
        "loyal propose encryption shared/secrets/", read_encryption);
    encryption.command->add_option("prefix", encryption.typed->subject, "The prefix")->required();
    encryption.command->add_flag("--remove", encryption.typed->remove, "Remove the record instead");
    add_text_form(encryption.command, encryption.typed->form);
    return {rule, erase, idle, encryption};
}

std::vector<ActionParser> add_key_operations(CLI::App& group) {
    const ActionParser put(group, "put",
                           "Write a key under the rule `approved`\n"
                           "Any client of a party may propose or approve it",
                           "loyal propose put shared/payments/17 '500 EUR' --as a-app",
                           [](const TypedAction& typed, ProposedOperations& operations) {
                               return read_key_change(typed, operations, true);
                           });
    put.offer_key();
    put.typed->value.add_to(put.command, "The value");

    const ActionParser del(group, "del", "Delete a key under the rule `approved`",
                           "loyal propose del shared/payments/17 --as a-app",
                           [](const TypedAction& typed, ProposedOperations& operations) {
                               return read_key_change(typed, operations, false);
                           });
    del.offer_key();
    for (const ActionParser* each : {&put, &del}) {
        each->command->add_flag("--once", each->typed->once,
                                "Make the command safe to repeat: if the key's history shows this change, propose "
                                "nothing and exit with 0. An existing key needs --revision");
    }
    put.command->add_flag("--repeat", put.typed->repeat,
                          "Write the value even if the key already has it (default: propose nothing and exit with 0), "
                          "or was created with it and then deleted (default: exit with 1)");
    return {put, del};
}

// Parses one operation of a batch with a parser of its own, because CLI11 keeps one set of values per subcommand.
Answer<void> append_batched(const std::string& line, ProposedOperations& operations) {
    CLI::App parser;
    parser.set_help_flag();
    parser.require_subcommand(1);
    std::vector<ActionParser> known = add_epoch_operations(parser);
    std::ranges::move(add_rule_operations(parser), std::back_inserter(known));
    if (typed_words(line).comment) {
        return refuse_input(fmt::format("\"{}\": put quotes around a word that starts with #", line));
    }
    const std::vector<std::string> words = TRY(split_words(line));
    try {
        parse_arguments(parser, words);
    } catch (const CLI::Error& error) {
        return refuse_input(fmt::format(
            "\"{}\": {}; each operation of a batch is add-client, remove-client, grant, "
            "revoke, compact, rule, erase, encryption or lock-idle-time, in quotes together with its arguments",
            line, error.what()));
    }
    return std::ranges::find_if(known, [](const ActionParser& each) { return each.command->parsed(); })
        ->append(operations);
}

void proposes_when_chosen(CLI::App* command, CommandContext& context, const AppendOperation& append) {
    auto operations = std::make_shared<ProposedOperations>();
    add_within(command, operations->within);
    add_no_wait(command, operations->no_wait);
    when_chosen(command, context, [&context, operations, append] {
        return append(*operations).and_then([&] { return propose_operations(context.globals, *operations); });
    });
}

}  // namespace

void add_propose_commands(CLI::App& app, CommandContext& context) {
    CLI::App* group = add_command(app, "propose",
                                  "Propose an operation that needs the approval of others\n"
                                  "Such an operation reaches beyond your organization, or a prefix rule restricts it. "
                                  "It takes effect once enough parties have run `loyal proposals approve`",
                                  "loyal propose grant a-app read --prefix b/prices/ --as org-a-admin");
    group->require_subcommand(1);
    for (const auto add_operations : {add_epoch_operations, add_rule_operations, add_key_operations}) {
        for (const ActionParser& each : add_operations(*group)) {
            proposes_when_chosen(each.command, context, each.append);
        }
    }

    auto lines = std::make_shared<std::vector<std::string>>();
    CLI::App* batch =
        add_command(*group, "batch",
                    "Propose several operations as one\n"
                    "They are approved and executed together",
                    "loyal propose batch 'rule shared/invoices/ write-once' 'grant a-app rw --prefix shared/'");
    batch
        ->add_option("operation", *lines,
                     "A subcommand of `loyal propose` other than put and del, in quotes together with its arguments")
        ->required();
    const auto append_all = [lines](ProposedOperations& operations) -> Answer<void> {
        for (const std::string& line : *lines) {
            TRY(append_batched(line, operations));
        }
        return {};
    };
    proposes_when_chosen(batch, context, append_all);
}

}  // namespace loyal::cli
