// `loyal key`: generates keys on their owner's machine, so that private keys are never shared, and protects them.
#include <fmt/format.h>
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "base/arguments/path_arguments.h"
#include "cli/command.h"
#include "cli/members/change_text.h"
#include "cli/members/key_passphrase.h"
#include "cli/members/own_keys.h"
#include "cli/terminal/passphrase_prompt.h"
#include "config/assemble.h"

namespace loyal::cli {
namespace {

struct NewKeyArguments {
    std::string name, host, directory;
    std::uint16_t base_port = config::InitOptions().base_port;
    bool client = false, no_admin_key = false, passphrase = false;
    std::string passphrase_file, token;
};

struct ProtectArguments {
    std::string file, passphrase_file;
};

Answer<KeyProtection> protection_of(const NewKeyArguments& arguments, const KeyFiles& files) {
    KeyProtection protection{std::nullopt, arguments.token};
    if (arguments.passphrase || !arguments.passphrase_file.empty()) {
        const std::filesystem::path& key = arguments.client ? files.key : files.admin_key;
        protection.passphrase =
            TRY(new_passphrase(arguments.passphrase_file, key.string()).transform_error(failure_of));
    }
    return protection;
}

std::string public_keys_line(const config::Description& description) {
    if (description.is_client()) {
        return "public key " + to_hex(description.key.bytes) + "\n";
    }
    return fmt::format("approvers will see: replica key {}{}\n", key_prefix(description.key),
                       description.admin_key ? ", admin key " + key_prefix(*description.admin_key) : "");
}

Answer<Exit> print_key_files(const Globals& globals, const config::Description& description, const KeyFiles& files,
                             const std::string& of_key, const std::string& of_description) {
    Json document = {{"name", description.name},
                     {"public_key", to_hex(description.key.bytes)},
                     {"key", files.key.string()},
                     {"description", files.description.string()}};
    std::vector<std::vector<std::string>> rows{{files.key.string(), of_key}};
    if (description.admin_key) {
        document["admin_public_key"] = to_hex(description.admin_key->bytes);
        document["admin_key"] = files.admin_key.string();
        rows.push_back({files.admin_key.string(),
                        "the admin key, which approves membership changes: keep it off the replica's machine"});
    }
    rows.push_back({files.description.string(), of_description});
    if (globals.format == OutputFormat::json) {
        print_json(document);
    } else {
        print(table(rows, SIZE_MAX));
        print(public_keys_line(description));
    }
    return Exit::done;
}

Answer<Exit> new_key(const Globals& globals, const NewKeyArguments& arguments) {
    const std::filesystem::path directory = arguments.directory;
    KeyFiles files{directory / (arguments.name + ".key"), directory / (arguments.name + ".toml"), {}};
    if (arguments.name == "cluster") {
        return refuse_input(
            "the name \"cluster\" is reserved, because cluster.toml is the cluster file; choose another name");
    }
    std::optional<consensus::Address> address;
    if (!arguments.client) {
        if (arguments.host.empty()) {
            return refuse_input(
                "use --host HOST to set the address at which others reach this replica, or --client to create a client "
                "key");
        }
        address = TRY(config::address_at(arguments.host, arguments.base_port).transform_error(input_failure_of));
        files.admin_key = arguments.no_admin_key ? "" : directory / (config::admin_name_of(arguments.name) + ".key");
    }
    const KeyProtection protection = TRY(protection_of(arguments, files));
    const config::Description description = TRY(make_keys(arguments.name, address, files, protection));
    if (!protection.token.empty()) {
        print_error(
            fmt::format("note: {} only refers to the private key, which stays in the token. That key can sign, but "
                        "cannot decrypt, so do not encrypt backups or keyrings to it\n",
                        (address ? files.admin_key : files.key).string()));
    }
    return print_key_files(globals, description, files,
                           fmt::format("the {}'s private key: keep it on its machine", address ? "replica" : "client"),
                           address ? "the public description: send it to the other organizations"
                                   : "the public description: it holds no secret, so you can share it");
}

Answer<Exit> next_key(const Globals& globals, const std::string& key) {
    const config::Description description = TRY(make_next_key(key));
    const KeyFiles files = next_key_files(key);
    return print_key_files(globals, description, files,
                           "the next private key: keep it here, where the running replica will find it",
                           "the public description: pass it to `loyal members replace ID FILE`");
}

Exit print_protection(const Globals& globals, const std::string& key, bool has_passphrase) {
    if (globals.format == OutputFormat::json) {
        print_json(Json{{"key", key}, {"passphrase", has_passphrase}});
    } else {
        print(key + (has_passphrase ? " is now protected by the new passphrase\n" : " now has no passphrase\n"));
    }
    return Exit::done;
}

// An empty value, such as an unset shell variable, must not silently produce an unprotected key.
std::string check_not_empty(const std::string& value) {
    return value.empty() ? "the value is empty" : "";
}

void add_protection_options(CLI::App* command, NewKeyArguments& arguments) {
    CLI::Option* no_admin_key = command->get_option("--no-admin-key");
    CLI::Option* prompt = command
                              ->add_flag("--passphrase", arguments.passphrase,
                                         "Prompt for a passphrase, and encrypt the client key or admin key with it")
                              ->excludes(no_admin_key);
    CLI::Option* file = add_path_option(command, "--passphrase-file", arguments.passphrase_file,
                                        "Like --passphrase, but read the passphrase from the first line of this file")
                            ->type_name("FILE")
                            ->check(check_not_empty)
                            ->excludes(no_admin_key);
    command
        ->add_option("--token", arguments.token,
                     "Generate the client key or admin key in the PKCS#11 token with this URI. If the URI has the "
                     "attribute object or id, use that existing key instead")
        ->type_name("URI")
        ->check(check_not_empty)
        ->excludes(no_admin_key)
        ->excludes(prompt)
        ->excludes(file);
}

void add_passphrase_commands(CLI::App& group, CommandContext& context) {
    auto arguments = std::make_shared<ProtectArguments>();
    CLI::App* command = add_command(group, "protect",
                                    "Encrypt a client key or admin key with a passphrase\n"
                                    "It can also change the passphrase. Commands that use the key then prompt for the "
                                    "passphrase, or read it from the file named by LOYAL_PASSPHRASE_FILE",
                                    "loyal key protect org-a-admin.key");
    add_path_option(command, "file", arguments->file, "The key file")->required();
    add_path_option(command, "--passphrase-file", arguments->passphrase_file,
                    "Read the new passphrase from the first line of this file (default: prompt for it)")
        ->type_name("FILE");
    when_chosen(command, context, [&context, arguments] {
        return protect_key_file(arguments->file, arguments->passphrase_file).transform([&] {
            return print_protection(context.globals, arguments->file, true);
        });
    });

    command = add_command(group, "unprotect", "Remove the passphrase from a key file", "loyal key unprotect alice.key");
    add_path_option(command, "file", arguments->file, "The key file")->required();
    when_chosen(command, context, [&context, arguments] {
        return unprotect_key_file(arguments->file).transform([&] {
            return print_protection(context.globals, arguments->file, false);
        });
    });
}

}  // namespace

void add_key_commands(CLI::App& app, CommandContext& context) {
    CLI::App* group = add_command(app, "key",
                                  "Generate and protect private keys on this machine\n"
                                  "Each key has a public description file to share with the other organizations",
                                  "loyal key new org-a --host a.example");
    group->require_subcommand(1);

    auto made = std::make_shared<NewKeyArguments>();
    CLI::App* command = add_command(
        *group, "new",
        "Generate the keys of a replica or client\n"
        "It generates a replica's private key (NAME.key), an admin key for approving membership changes "
        "(NAME-admin.key) and their public description (NAME.toml). With --client, it generates a client's NAME.key "
        "and NAME.toml",
        "loyal key new org-a --host a.example\n  loyal key new alice --client\n  loyal key new bob --client --token "
        "'pkcs11:token=office'");
    command
        ->add_option("name", made->name,
                     "Name of the replica or client: letters, digits, dots, dashes and underscores, starting with a "
                     "letter or digit")
        ->required();
    CLI::Option* host = command->add_option(
        "--host", made->host,
        "Host name or IP address at which peers and clients reach the replica; required unless --client is given");
    command
        ->add_option(
            "--base-port", made->base_port,
            "Base port P: the replica listens on P (peers), P+100 (clients) and P+200 (HTTP); 0 picks free ports")
        ->capture_default_str()
        ->needs(host);
    command
        ->add_flag("--no-admin-key", made->no_admin_key,
                   "Do not generate an admin key, because the replica's organization already has one")
        ->needs(host);
    command->add_flag("--client", made->client, "Generate a key for a client instead of a replica")->excludes(host);
    add_path_option(command, "--out", made->directory,
                    "Directory to write the files to (default: the current directory)");
    add_protection_options(command, *made);
    when_chosen(command, context, [&context, made] { return new_key(context.globals, *made); });

    auto key = std::make_shared<std::string>();
    command = add_command(*group, "next",
                          "Prepare to rotate a running replica's key\n"
                          "It writes a new key to FILE.next and updates the public description next to it. Apply the "
                          "rotation with `loyal members replace`",
                          "loyal key next org-b.key\n  loyal members replace 1 org-b.toml");
    add_path_option(command, "file", *key, "The key file that the replica currently uses")->required();
    when_chosen(command, context, [&context, key] { return next_key(context.globals, *key); });

    add_passphrase_commands(*group, context);
}

}  // namespace loyal::cli
