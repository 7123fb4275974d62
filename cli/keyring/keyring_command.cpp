// `loyal keyring`: creates, rotates and shares the keyring that encrypts values (docs/develop/encryption.md).
#include <algorithm>
#include <filesystem>
#include <memory>
#include <optional>

#include <fmt/format.h>
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "base/arguments/path_arguments.h"
#include "base/files.h"
#include "cli/command.h"
#include "cli/keyring/prefix_records.h"
#include "cli/terminal/bytes_argument.h"
#include "cli/terminal/interrupt.h"
#include "cli/terminal/unlocked_keys.h"
#include "client/recipes/reencrypt.h"
#include "crypto/keyring_file.h"

namespace loyal::cli {

namespace {

constexpr std::uint64_t reencrypt_timeout_ms = 30'000;  // Per request; long enough for several view changes.

struct KeyringArguments {
    std::string prefix, key_id, public_key, file, fingerprint;
    TextForm form = TextForm::plain;
    client::ReencryptOptions reencrypt;
    bool stage = false, yes = false, no_record = false;
    std::optional<bool> retire;
};

template <std::size_t N>
Answer<void> hex_argument(const std::string& text, std::string_view what, std::array<std::uint8_t, N>& out) {
    const Bytes bytes = TRY(decode_text(text, TextForm::hex, what));
    if (bytes.size() != N) {
        return refuse_input(
            fmt::format("the {} must have {} hexadecimal digits, but has {}", what, 2 * N, text.size()));
    }
    std::ranges::copy(bytes, out.begin());
    return {};
}

Answer<Exit> print_keyring(const Globals& globals, const crypto::Keyring& keyring, TextForm form) {
    const std::string fingerprint = crypto::keyring_fingerprint(keyring);
    Json document{
        {"file", globals.keyring},         {"fingerprint", fingerprint}, {"cluster_id", keyring.cluster().hex()},
        {"restored_from", Json::array()},  {"prefixes", Json::array()},  {"keys", Json::array()},
        {"active", keyring.active().hex()}};
    std::vector<std::vector<std::string>> rows{
        {"keyring", globals.keyring}, {"fingerprint", fingerprint}, {"cluster", keyring.cluster().hex()}};
    for (const crypto::Digest& cluster : keyring.clusters()) {
        if (cluster != keyring.cluster()) {
            document["restored_from"].push_back(cluster.hex());
            rows.push_back({"restored from", cluster.hex()});
        }
    }
    for (const Bytes& prefix : keyring.prefixes()) {
        document["prefixes"].push_back(json_of(prefix));
        rows.push_back({"prefix", prefix.empty() ? "(all keys)" : listed_key(prefix, form)});
    }
    for (const crypto::Keyring::Key& key : keyring.keys()) {
        document["keys"].push_back(key.id.hex());
        rows.push_back({"key", key.id.hex() + (key.id == keyring.active() ? " (active)" : "")});
    }
    document["retired"] = Json::array();
    for (const crypto::EncryptionKeyId& id : keyring.retired()) {
        document["retired"].push_back(id.hex());
        rows.push_back({"retired", id.hex()});
    }
    if (globals.format == OutputFormat::json) {
        print_json(document);
    } else {
        print(table(rows, SIZE_MAX));
    }
    return Exit::done;
}

// Warns about each key that is in the keyring although NAME.retired lists it.
Answer<void> warn_of_readded_keys(const Globals& globals, const crypto::Keyring& keyring) {
    const auto retired = TRY(crypto::read_retired_ids(globals.keyring).transform_error(input_failure_of));
    for (const crypto::EncryptionKeyId& id : retired) {
        if (keyring.find(id) != nullptr) {
            print_error(fmt::format(
                "warning: key {0} was retired, but is in the keyring again, probably from an older copy; run {1}"
                "`loyal keyring reencrypt` and `loyal keyring retire {0} --yes`\n",
                id.hex(), id == keyring.active() ? "`loyal keyring rotate`, " : ""));
        }
    }
    return {};
}

Answer<crypto::Keyring> load_keyring(const Globals& globals) {
    crypto::Keyring keyring = TRY(crypto::read_keyring_file(globals.keyring).transform_error(input_failure_of));
    TRY(warn_of_readded_keys(globals, keyring));
    return keyring;
}

Answer<Exit> change_keyring(const Globals& globals, const KeyringArguments& arguments,
                            const std::function<Result<void>(crypto::Keyring&)>& change) {
    const auto keyring = TRY(crypto::update_keyring_file(globals.keyring, change).transform_error(input_failure_of));
    TRY(warn_of_readded_keys(globals, keyring));
    return print_keyring(globals, keyring, arguments.form);
}

Answer<void> check_selected_cluster(const Globals& globals, const crypto::Keyring& keyring) {
    const config::Cluster cluster = TRY(load_cluster_of(globals.cluster));
    return keyring.check_cluster(cluster.cluster_id).transform_error(failure_of);
}

// The record comes before the keyring, so that an interrupted command leaves no keyring whose prefix takes plaintext.
Answer<void> record_new_prefix(const Globals& globals, const KeyringArguments& arguments, const Bytes& prefix) {
    if (arguments.no_record) {
        return {};
    }
    return record_prefixes(globals, {prefix}).transform_error([](Failure failure) {
        failure.message +=
            ". The keyring was not written; with --no-record it is, but clients without it can then store plaintext";
        return failure;
    });
}

Answer<Exit> new_keyring(const Globals& globals, const KeyringArguments& arguments) {
    const Bytes prefix = TRY(decode_text(arguments.prefix, arguments.form, "prefix"));
    const config::Cluster cluster = TRY(load_cluster_of(globals.cluster));
    crypto::Keyring keyring = crypto::Keyring::generate(cluster.cluster_id);
    TRY(keyring.add_prefix(prefix).transform_error(failure_of));
    // A wrong path must not leave a recorded prefix without a keyring.
    TRY(crypto::write_keyring_file(globals.keyring, keyring).transform_error(input_failure_of));
    std::error_code ignored;  // The second write reports a file that is left.
    std::filesystem::remove(globals.keyring, ignored);
    TRY(record_new_prefix(globals, arguments, prefix));
    TRY(crypto::write_keyring_file(globals.keyring, keyring).transform_error(input_failure_of));
    if (globals.format != OutputFormat::json) {
        print_error("note: keep a copy of this file; without it, neither the cluster nor a backup can be decrypted\n");
    }
    return print_keyring(globals, keyring, arguments.form);
}

Answer<Exit> show_keyring(const Globals& globals, const KeyringArguments& arguments) {
    const crypto::Keyring keyring = TRY(load_keyring(globals));
    return print_keyring(globals, keyring, arguments.form);
}

Answer<Exit> add_keyring_prefix(const Globals& globals, const KeyringArguments& arguments) {
    const Bytes prefix = TRY(decode_text(arguments.prefix, arguments.form, "prefix"));
    crypto::Keyring trial = TRY(crypto::read_keyring_file(globals.keyring).transform_error(input_failure_of));
    TRY(trial.add_prefix(prefix).transform_error(failure_of));
    TRY(arguments.no_record ? Answer<void>() : check_selected_cluster(globals, trial));
    TRY(record_new_prefix(globals, arguments, prefix));
    return change_keyring(globals, arguments, [&](crypto::Keyring& keyring) { return keyring.add_prefix(prefix); });
}

Answer<Exit> record_keyring(const Globals& globals, const KeyringArguments& arguments) {
    const crypto::Keyring keyring = TRY(load_keyring(globals));
    TRY(check_selected_cluster(globals, keyring));
    TRY(record_prefixes(globals, keyring.prefixes()));
    return print_keyring(globals, keyring, arguments.form);
}

Answer<Exit> unrecord_keyring_prefix(const Globals& globals, const KeyringArguments& arguments) {
    const Bytes prefix = TRY(decode_text(arguments.prefix, arguments.form, "prefix"));
    TRY(unrecord_prefix(globals, prefix));
    if (globals.format == OutputFormat::json) {
        print_json({{"unrecorded", json_of(prefix)}});
    } else {
        print("OK\n");
    }
    return Exit::done;
}

Answer<Exit> rotate_keyring(const Globals& globals, const KeyringArguments& arguments) {
    return change_keyring(globals, arguments, [&](crypto::Keyring& keyring) -> Result<void> {
        const crypto::EncryptionKeyId id = TRY(keyring.add_key());
        return arguments.stage ? Result<void>() : keyring.activate(id);
    });
}

Answer<Exit> activate_keyring_key(const Globals& globals, const KeyringArguments& arguments) {
    crypto::EncryptionKeyId id;
    TRY(hex_argument(arguments.key_id, "key ID", id.bytes));
    return change_keyring(globals, arguments, [&](crypto::Keyring& keyring) {
        return keyring.activate(id).and_then([&] { return keyring.check_active(); });
    });
}

Answer<Exit> adopt_cluster(const Globals& globals, const KeyringArguments& arguments) {
    const config::Cluster cluster = TRY(load_cluster_of(globals.cluster));
    return change_keyring(globals, arguments,
                          [&](crypto::Keyring& keyring) { return keyring.adopt(cluster.cluster_id); });
}

Answer<client::ReencryptReport> visit_encrypted_values(const Globals& globals, const crypto::Keyring& keyring,
                                                       client::ReencryptOptions options) {
    const Connection connection = TRY(connect(globals, {.timeout_ms = reencrypt_timeout_ms}));
    std::uint64_t rewritten = 0;
    options.on_progress = [&rewritten](std::uint64_t count) { rewritten = count; };
    const std::atomic<bool>& interrupted = catch_interrupt(SecondInterrupt::ends_program);
    const Cancellation cancellation([&] { return interrupted.load(); });
    auto report = client::reencrypt(*connection.client, keyring, options, {.stop = cancellation.token()});
    if (interrupted && (!report || options.dry_run)) {
        return refuse_interrupted(
            options.dry_run ? "interrupted; nothing was changed"
                            : fmt::format("interrupted after at least {} values were re-encrypted; run the command "
                                          "again to continue",
                                          rewritten));
    }
    return std::move(report).transform_error(failure_of_write);
}

Answer<Exit> reencrypt_values(const Globals& globals, const KeyringArguments& arguments) {
    const crypto::Keyring keyring = TRY(load_keyring(globals));
    const client::ReencryptReport report = TRY(visit_encrypted_values(globals, keyring, arguments.reencrypt));
    Json by_key = Json::object();
    std::string text = fmt::format("{} values re-encrypted, {} outdated, {} unreadable\n", report.rewritten,
                                   report.outdated, report.unreadable);
    for (const auto& [id, count] : report.values_by_key) {
        by_key[id.hex()] = count;
        text += fmt::format("key {}: {} values{}\n", id.hex(), count, id == keyring.active() ? " (active)" : "");
    }
    Json skipped = Json::array();
    for (const Bytes& key : report.protected_keys) {
        skipped.push_back(json_of(key));
        text += fmt::format("skipped, because a prefix rule protects it: {}\n", listed_key(key, TextForm::plain));
    }
    if (globals.format == OutputFormat::json) {
        print_json({{"rewritten", report.rewritten},
                    {"outdated", report.outdated},
                    {"unreadable", report.unreadable},
                    {"protected", skipped},
                    {"values_by_key", by_key}});
    } else {
        print(text);
    }
    if (report.unreadable > 0) {
        return refuse(Exit::integrity, "cannot_decrypt",
                      fmt::format("{} values were left unchanged; the first error was: {}", report.unreadable,
                                  report.first_unreadable));
    }
    if (report.outdated > 0 && !arguments.reencrypt.dry_run) {
        return refuse(Exit::negative, "outdated_values",
                      "some values keep being overwritten without the active key; give every writer the new keyring, "
                      "and run this command again");
    }
    return Exit::done;
}

Answer<Exit> retire_keyring_key(const Globals& globals, const KeyringArguments& arguments) {
    crypto::EncryptionKeyId id;
    TRY(hex_argument(arguments.key_id, "key ID", id.bytes));
    // Unlike load_keyring(), this does not warn about a re-added key, which the command may be about to remove.
    const crypto::Keyring before = TRY(crypto::read_keyring_file(globals.keyring).transform_error(input_failure_of));
    TRY(crypto::Keyring(before).remove_key(id).transform_error(failure_of));
    const client::ReencryptReport report = TRY(visit_encrypted_values(globals, before, {.dry_run = true}));
    if (const auto used = report.values_by_key.find(id); used != report.values_by_key.end()) {
        return refuse(Exit::negative, "key_in_use",
                      fmt::format("{} values are still encrypted with key {}; run `loyal keyring reencrypt` first, "
                                  "and keep the key if that command skips protected values",
                                  used->second, id.hex()));
    }
    if (!arguments.yes) {
        return refuse_input(
            "no current value uses this key, but the history, backups and receipts that do will become unreadable; "
            "archive a copy of the keyring if you need them, and repeat the command with --yes");
    }
    return change_keyring(globals, arguments, [&](crypto::Keyring& keyring) { return keyring.remove_key(id); });
}

Answer<Exit> share_keyring(const Globals& globals, const KeyringArguments& arguments) {
    crypto::PublicKey recipient;
    TRY(hex_argument(arguments.public_key, "public key", recipient.bytes));
    const crypto::Keyring keyring = TRY(load_keyring(globals));
    TRY(keyring.check_active().transform_error(failure_of));  // The recipient would not know that the key is retired.
    const std::string sealed = TRY(crypto::seal_keyring_with_retired(keyring, recipient).transform_error(failure_of));
    TRY(write_new_file(arguments.file, view_of(sealed), 0644).transform_error(input_failure_of));
    const std::string fingerprint = crypto::keyring_fingerprint_with_retired(keyring);
    if (globals.format == OutputFormat::json) {
        print_json({{"file", arguments.file}, {"fingerprint", fingerprint}});
    } else {
        print(fmt::format(
            "sealed keyring  {}\nfingerprint     {}\n\nSend the fingerprint over a channel that the recipient trusts. "
            "`loyal keyring accept` requires it.\n",
            arguments.file, fingerprint));
    }
    return Exit::done;
}

void warn_of_senders_retired_key(const crypto::EncryptionKeyId& id) {
    print_error(fmt::format(
        "warning: the sender still has key {}, which stays retired here; share your keyring with the sender\n",
        id.hex()));
}

// Applies NAME.retired, which can outlive its keyring file, to the sender's copy.
Answer<crypto::Keyring> without_retired_keys(const Globals& globals, crypto::Keyring received) {
    const auto retired = TRY(crypto::read_retired_ids(globals.keyring).transform_error(input_failure_of));
    if (std::ranges::binary_search(retired, received.active())) {
        return refuse(Exit::usage, "conflict",
                      fmt::format("{}.retired lists the sender's active key {} as retired; have the sender activate a "
                                  "newer key or run `loyal keyring rotate`, and share the keyring again",
                                  globals.keyring, received.active().hex()));
    }
    for (const crypto::EncryptionKeyId& id : retired) {
        if (received.find(id) == nullptr) {
            TRY(received.add_retired(id).transform_error(failure_of));
        } else {
            TRY(received.remove_key(id).transform_error(failure_of));
            warn_of_senders_retired_key(id);
        }
    }
    return received;
}

// Updates `own` from the sender's copy, and reports where the result differs from that copy.
Result<void> merge_received(const crypto::Keyring& received, std::optional<bool> retires, crypto::Keyring& own) {
    crypto::Keyring merged = received;
    TRY(merged.merge(own));
    for (const crypto::Keyring::Key& key : received.keys()) {
        if (merged.is_retired(key.id)) {
            warn_of_senders_retired_key(key.id);
        }
    }
    const bool has_senders_active = merged.find(received.active()) != nullptr;
    if (const crypto::EncryptionKeyId oldest = merged.keys().front().id;
        retires.value_or(false) && has_senders_active && received.retired().empty() &&
        received.find(oldest) == nullptr) {
        return fail(Errc::conflict,
                    fmt::format("the sealed keyring lacks key {0}, but lists no retired key; have the sender share it "
                                "with --with-retired, or run `loyal keyring retire {0}`",
                                oldest.hex()));
    }
    for (const crypto::EncryptionKeyId& id : received.retired()) {
        const bool is_held = merged.find(id) != nullptr;
        if (is_held && !retires.has_value()) {
            return fail(Errc::conflict,
                        fmt::format("the sender has retired key {}; give --retire to remove it here too, which makes "
                                    "the values that use it unreadable, or --no-retire to keep it for decryption",
                                    id.hex()));
        }
        if (merged.active() == id) {
            if (!has_senders_active) {
                return fail(Errc::conflict,
                            "each keyring has retired the other's active key; run `loyal keyring rotate` first");
            }
            TRY(merged.activate(received.active()));
        }
        if (retires.value_or(true)) {
            TRY(is_held ? merged.remove_key(id) : merged.add_retired(id));
        }
    }
    if (merged.active() != received.active()) {
        print_error(fmt::format("note: key {} stays active, because the sender's active key is older or retired\n",
                                merged.active().hex()));
    }
    own = std::move(merged);
    return {};
}

Answer<Exit> accept_keyring(const Globals& globals, const KeyringArguments& arguments) {
    std::array<std::uint8_t, 16> fingerprint{};
    TRY(hex_argument(arguments.fingerprint, "fingerprint", fingerprint));
    Bytes text(crypto::keyring_file_bytes_max);
    const std::size_t size =
        TRY(read_file(arguments.file, text, Secrecy::open_to_all).transform_error(input_failure_of));
    text.resize(size);
    const config::Cluster cluster = TRY(load_cluster_of(globals.cluster));
    const crypto::Identity identity =
        TRY(decryption_key(key_path_of(globals, cluster, "default")).transform_error(input_failure_of));
    const crypto::Keyring received =
        TRY(crypto::open_sealed_keyring(text_of(text), identity, to_hex(fingerprint)).transform_error(failure_of));
    if (std::error_code ignored; std::filesystem::exists(globals.keyring, ignored)) {
        return change_keyring(globals, arguments, [&](crypto::Keyring& keyring) {
            return merge_received(received, arguments.retire, keyring);
        });
    }
    const crypto::Keyring created = TRY(without_retired_keys(globals, received));
    TRY(crypto::write_keyring_file(globals.keyring, created).transform_error(input_failure_of));
    return print_keyring(globals, created, arguments.form);
}

// Adds the subcommands of `loyal keyring` that require --keyring. They share their arguments.
struct KeyringCommands {
    CLI::App& group;
    CommandContext& context;
    std::shared_ptr<KeyringArguments> arguments = std::make_shared<KeyringArguments>();

    CLI::App* add(const std::string& name, Answer<Exit> (*action)(const Globals&, const KeyringArguments&),
                  const std::string& description, const std::string& example) {
        CLI::App* command = add_command(group, name, description, example);
        when_chosen(command, context, [&globals = context.globals, given = arguments, action]() -> Answer<Exit> {
            if (globals.keyring.empty()) {
                return refuse_input("name the keyring file with --keyring FILE or LOYAL_KEYRING");
            }
            return action(globals, *given);
        });
        return command;
    }
};

void add_rotation_commands(KeyringCommands& commands) {
    KeyringArguments& arguments = *commands.arguments;
    const std::string id_help = "ID of the key, as `loyal keyring show` prints it";
    commands
        .add("rotate", rotate_keyring,
             "Add a new key and encrypt new values with it\n"
             "Older keys still decrypt",
             "loyal keyring rotate --keyring app.keyring")
        ->add_flag("--stage", arguments.stage,
                   "Add the key without activating it, so that all readers can get it before a writer uses it");
    commands
        .add("activate", activate_keyring_key, "Encrypt new values with a key that `rotate --stage` added",
             "loyal keyring activate KEY_ID --keyring app.keyring")
        ->add_option("id", arguments.key_id, id_help)
        ->required();

    CLI::App* command = commands.add(
        "reencrypt", reencrypt_values,
        "Rewrite all encrypted values with the active key\n"
        "It covers all of the keyring's prefixes, and other clients can keep writing",
        "loyal keyring reencrypt --keyring app.keyring\n\n"
        "Each rewritten key gets a new revision and keeps its lease. It is safe to interrupt the command and to "
        "run it again.");
    command->add_flag("--plaintext", arguments.reencrypt.plaintext,
                      "Also encrypt plaintext values, such as those written before their prefix was added");
    command->add_flag("--dry-run", arguments.reencrypt.dry_run, "Only count the values that each key encrypts");

    command = commands.add("retire", retire_keyring_key,
                           "Remove an old key from the keyring\n"
                           "It first checks that no current value uses the key",
                           "loyal keyring retire KEY_ID --yes --keyring app.keyring");
    command->add_option("id", arguments.key_id, id_help)->required();
    command->add_flag("--yes", arguments.yes,
                      "Confirm that the history, backups and receipts that use this key may become unreadable");
}

void add_sharing_commands(KeyringCommands& commands) {
    KeyringArguments& arguments = *commands.arguments;
    CLI::App* command = commands.add("share", share_keyring,
                                     "Seal the keyring to another client's public key\n"
                                     "It also prints the keyring's fingerprint",
                                     "loyal keyring share for-bob.sealed --to PUBLIC_KEY --keyring app.keyring");
    add_path_option(command, "file", arguments.file, "New file to write the sealed keyring to")->required();
    command
        ->add_option("--to", arguments.public_key,
                     "The recipient's public key in hexadecimal, as `loyal key new` and `loyal auth list` print it")
        ->type_name("PUBLIC_KEY")
        ->required();
    command->add_flag("--with-retired")->description("Include the IDs of the retired keys (default)");

    command =
        commands.add("accept", accept_keyring,
                     "Open a sealed keyring with this client's key file\n"
                     "It creates or updates the keyring file",
                     "loyal keyring accept for-bob.sealed --fingerprint FINGERPRINT --as bob --keyring bob.keyring");
    add_path_option(command, "file", arguments.file, "File written by `loyal keyring share`")->required();
    command
        ->add_option("--fingerprint", arguments.fingerprint,
                     "The fingerprint that the sender reported, which proves that the keyring is the sender's")
        ->required();
    command->add_flag_function(
        "--retire,!--no-retire", [&arguments](std::int64_t count) { arguments.retire = count > 0; },
        "Whether to remove the keys that the sender has retired, which makes the values that use them unreadable "
        "(default: fail if the keyring has such a key)");
}

void add_record_commands(KeyringCommands& commands) {
    const std::shared_ptr<KeyringArguments> arguments = commands.arguments;
    const Globals& globals = commands.context.globals;
    commands.add("record", record_keyring,
                 "Record the keyring's prefixes in the cluster\n"
                 "Clients and replicas then refuse plaintext below them. It needs the admin permission on each",
                 "loyal keyring record --keyring app.keyring");

    CLI::App* command = add_command(commands.group, "recorded", "List the prefixes that are recorded as encrypted",
                                    "loyal keyring recorded");
    add_text_form(command, arguments->form);
    when_chosen(command, commands.context,
                [&globals, arguments] { return print_recorded_prefixes(globals, arguments->form); });

    command = add_command(commands.group, "unrecord",
                          "Remove the record of an encrypted prefix\n"
                          "Clients without the keyring can then store plaintext there",
                          "loyal keyring unrecord secret/");
    command->add_option("prefix", arguments->prefix, "The prefix, as `loyal keyring recorded` lists it")->required();
    add_text_form(command, arguments->form);
    when_chosen(command, commands.context,
                [&globals, arguments] { return unrecord_keyring_prefix(globals, *arguments); });
}

}  // namespace

void add_keyring_commands(CLI::App& app, CommandContext& context) {
    CLI::App* group = add_command(
        app, "keyring",
        "Manage a keyring, which encrypts values\n"
        "Replicas cannot read those values. The subcommands create, rotate and share a keyring",
        "loyal keyring new secret/ --keyring app.keyring\n  loyal put secret/token 1234 --keyring app.keyring");
    group->require_subcommand(1);
    KeyringCommands commands{*group, context};
    const auto takes_prefix = [&arguments = *commands.arguments](CLI::App* command) {
        command
            ->add_option("prefix", arguments.prefix, "Encrypt the values of keys with this prefix; '' means all keys")
            ->required();
        command->add_flag("--no-record", arguments.no_record,
                          "Do not record the prefix in the cluster, which needs a quorum and the admin permission on "
                          "the prefix. Clients without the keyring can then store plaintext there");
        add_text_form(command, arguments.form);
    };
    takes_prefix(commands.add("new", new_keyring,
                              "Create a keyring file for this cluster\n"
                              "It has one key and one prefix, which the cluster records as encrypted",
                              "loyal keyring new secret/ --keyring app.keyring"));
    add_text_form(commands.add("show", show_keyring,
                               "Print the keyring's cluster, prefixes, keys and fingerprint\n"
                               "Keys are shown by their IDs",
                               "loyal keyring show --keyring app.keyring"),
                  commands.arguments->form);
    takes_prefix(commands.add("add-prefix", add_keyring_prefix,
                              "Encrypt another prefix\n"
                              "Its existing values then need `reencrypt --plaintext`",
                              "loyal keyring add-prefix tokens/ --keyring app.keyring"));
    add_record_commands(commands);
    add_rotation_commands(commands);
    add_sharing_commands(commands);
    commands.add("adopt", adopt_cluster,
                 "Move the keyring to a restored cluster\n"
                 "That cluster must have been restored from the keyring's cluster",
                 "loyal keyring adopt --cluster ./restored --keyring app.keyring");
}

}  // namespace loyal::cli
