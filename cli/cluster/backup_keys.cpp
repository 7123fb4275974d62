#include "cli/cluster/backup_keys.h"

#include <algorithm>

#include <CLI/CLI.hpp>

#include "base/arguments/path_arguments.h"
#include "cli/terminal/bytes_argument.h"
#include "cli/terminal/unlocked_keys.h"
#include "config/description.h"

namespace loyal::cli {
namespace {

Answer<crypto::PublicKey> recipient_of(const std::string& argument) {
    crypto::PublicKey key;
    if (const auto bytes = decode_text(argument, TextForm::hex, "public key");
        bytes && bytes->size() == key.bytes.size()) {
        std::ranges::copy(*bytes, key.bytes.begin());
        return key;
    }
    const auto description = config::load_description(argument);
    if (description && description->is_client()) {
        return description->key;
    }
    return refuse_input(
        "--encrypt-to: " + (description ? argument + " describes a replica" : description.error().message) +
        "; pass the file NAME.toml from `loyal key new NAME --client`, or a public key as 64 "
        "hexadecimal digits");
}

}  // namespace

void add_encrypt_option(CLI::App* command, std::vector<std::string>& recipients) {
    add_path_option(command, "--encrypt-to", recipients,
                    "Encrypt the backup to this public key: a client's description file (NAME.toml), or 64 "
                    "hexadecimal digits. Repeat the option for several keys; each can decrypt alone. Do not use a key "
                    "in a PKCS#11 token, which cannot decrypt")
        ->type_name("KEY")
        ->allow_extra_args(false);
}

CLI::Option* add_decrypt_option(CLI::App* command, std::string& key_file) {
    return add_path_option(command, "--decrypt-with", key_file, "Private key file for an encrypted backup")
        ->type_name("FILE");
}

Answer<std::vector<crypto::PublicKey>> recipients_of(const std::vector<std::string>& arguments) {
    std::vector<crypto::PublicKey> recipients;
    for (const std::string& argument : arguments) {
        const crypto::PublicKey key = TRY(recipient_of(argument));
        if (!std::ranges::contains(recipients, key)) {
            recipients.push_back(key);
        }
    }
    return recipients;
}

Answer<backup::Decryption> decryption_of(const std::string& key_file) {
    if (key_file.empty()) {
        return backup::Decryption();
    }
    crypto::Identity identity = TRY(decryption_key(key_file).transform_error(input_failure_of));
    return backup::Decryption{std::make_shared<const crypto::Identity>(std::move(identity))};
}

}  // namespace loyal::cli
