#include "cli/console/command_lines.h"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "base/safe_text.h"
#include "cli/terminal/shell_quote.h"
#include "crypto/token_key.h"

namespace loyal::cli {
namespace {

std::string absolute_argument(const std::filesystem::path& path) {
    std::error_code error;
    const std::filesystem::path absolute = std::filesystem::weakly_canonical(path, error);
    return shell_quoted((error ? path : absolute).string());
}

std::string key_option_of(const Globals& globals, const config::Cluster& cluster) {
    const std::string name = globals.as.empty() ? "admin" : globals.as;
    const std::filesystem::path key = key_path_of(globals, cluster, name);
    if (key == client::key_path_for(cluster, name)) {
        return " --as " + shell_quoted(name);
    }
    // A PKCS#11 URI may contain the PIN, so it is never sent to the browser.
    return " --key " + (crypto::is_token_uri(key.native()) ? "PKCS11_URI" : absolute_argument(key));
}

// Returns true if `key` can be passed as quoted text. Otherwise it has characters that mislead or do not survive the
// clipboard or a terminal, a backslash (which fish interprets even in single quotes), or a start that the option parser
// interprets.
bool is_typable(std::string_view key) {
    return terminal_safe(key, Lines::escaped) == key && shown_block(key) == key && !key.contains('\\') &&
           key.find_first_of("-+[@") != 0;
}

}  // namespace

CommandLines::CommandLines(const Globals& globals, const config::Cluster& cluster)
    : cluster_option_(" --cluster " + absolute_argument(cluster_path_of(globals.cluster))),
      key_option_(key_option_of(globals, cluster)),
      keyring_option_(globals.keyring.empty() ? "" : " --keyring " + absolute_argument(globals.keyring)) {}

std::string CommandLines::as_console(std::string_view words) const {
    return without_key(words) + key_option_;
}

std::string CommandLines::without_key(std::string_view words) const {
    return fmt::format("loyal {}{}", words, cluster_option_);
}

std::string CommandLines::as_approver(std::string_view words, bool with_own_key) const {
    return with_own_key ? as_console(words) : without_key(words) + " --as APPROVER";
}

Json CommandLines::for_key(ByteView key, Values values) const {
    const bool typable = is_typable(text_of(key));
    const std::string argument = typable ? shell_quoted(text_of(key)) : "--hex " + to_hex(key);
    // Without a keyring, `loyal put` would replace an encrypted value with plaintext.
    const std::string keyring = values == Values::own_keyring     ? keyring_option_
                                : values == Values::other_keyring ? " --keyring KEYRING"
                                                                  : "";
    const auto command = [&](const char* label, const char* verb, const char* rest) {
        return Json{{"label", label}, {"line", as_console(fmt::format("{} {}{}", verb, argument, rest)) + keyring}};
    };
    if (values == Values::hidden) {
        return Json::array({command("History", "history", " --authors --keys-only")});
    }
    return Json::array({command("Read", "get", ""), command("Change", "put", typable ? " VALUE" : " HEX_VALUE"),
                        command("Delete", "del", "")});
}

}  // namespace loyal::cli
