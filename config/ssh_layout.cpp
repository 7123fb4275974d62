#include "config/ssh_layout.h"

#include <toml++/toml.h>

#include <algorithm>
#include <array>
#include <sstream>

#include <fmt/format.h>

#include "base/files.h"
#include "base/limits.h"
#include "base/nesting.h"
#include "base/safe_text.h"
#include "config/ssh_shell.h"
#include "config/validate.h"
#include "crypto/random.h"

namespace loyal::config {
namespace {

constexpr std::size_t tag_bytes = 6;

// The user's ssh configuration may put both parts into a shell command, for example in ProxyCommand.
bool is_ssh_destination(std::string_view text) {
    const auto is_plain = [](std::string_view part) { return is_valid_host(part) && !part.starts_with('-'); };
    const std::size_t at = text.find('@');
    return at == std::string_view::npos ? is_plain(text)
                                        : is_plain(text.substr(0, at)) && is_plain(text.substr(at + 1));
}

Result<void> check_layout(const SshLayout& layout) {
    if (layout.hosts.empty() || layout.hosts.size() > limits::replicas_max) {
        return fail(Errc::invalid_argument,
                    fmt::format("--hosts: give one host per replica, and at most {}", limits::replicas_max));
    }
    for (const std::string& host : layout.hosts) {
        if (!is_ssh_destination(host)) {
            return fail(Errc::invalid_argument,
                        fmt::format("--hosts: {} is not HOST or USER@HOST; put ports and other settings into "
                                    "~/.ssh/config",
                                    quoted_text(host)));
        }
    }
    if (layout.parent.empty() || terminal_safe(layout.parent, Lines::escaped) != layout.parent) {
        return fail(Errc::invalid_argument, "--ssh-dir: give a path without control characters");
    }
    if (layout.tag.size() != 2 * tag_bytes || layout.tag.find_first_not_of("0123456789abcdef") != std::string::npos) {
        return fail(Errc::invalid_argument, "the tag is malformed");
    }
    return {};
}

}  // namespace

std::string SshLayout::directory_of(std::size_t id) const {
    return fmt::format("{}/loyalkv-{}-{}", parent, tag, id);
}

Result<SshLayout> new_ssh_layout(std::vector<std::string> hosts, std::string parent) {
    std::array<std::uint8_t, tag_bytes> tag{};
    crypto::fill_random(tag);
    SshLayout layout{std::move(hosts), std::move(parent), to_hex(tag)};
    TRY(check_layout(layout));
    return layout;
}

Result<std::vector<std::string>> addresses_of_hosts(const SshLayout& layout) {
    constexpr std::string_view field = "\nhostname ";
    std::vector<std::string> addresses;
    for (const std::string& host : layout.hosts) {
        const std::string settings = "\n" + TRY(output_of({"ssh", "-G", "--", host}));
        const std::size_t found = settings.find(field), begin = found + field.size();
        if (found == std::string::npos) {
            return fail(Errc::invalid_argument, fmt::format("host {}: ssh cannot read its configuration:{}", host,
                                                            terminal_safe(settings, Lines::kept)));
        }
        addresses.push_back(settings.substr(begin, settings.find('\n', begin) - begin));
    }
    return addresses;
}

std::filesystem::path ssh_layout_path(const std::filesystem::path& directory) {
    return directory / "cluster.ssh";
}

Result<void> save_ssh_layout(const std::filesystem::path& directory, const SshLayout& layout) {
    toml::array hosts;
    hosts.insert(hosts.end(), layout.hosts.begin(), layout.hosts.end());
    std::ostringstream text;
    text << "# Replica N runs on hosts[N], in the directory PARENT/loyalkv-TAG-N.\n"
         << toml::table{{"hosts", std::move(hosts)}, {"parent", layout.parent}, {"tag", layout.tag}} << "\n";
    return write_new_file(ssh_layout_path(directory), view_of(text.str()), 0644);
}

Result<std::optional<SshLayout>> load_ssh_layout(const std::filesystem::path& directory) {
    const std::filesystem::path path = ssh_layout_path(directory);
    Bytes buffer(1U << 15U);
    const Result<std::size_t> size = read_file(path, buffer, Secrecy::open_to_all);
    if (!size && size.error().code == Errc::not_found) {
        return std::nullopt;
    }
    const std::string text = string_of(ByteView(buffer).first(TRY(size)));
    const auto refuse = [&path](std::string_view why) {
        return fail(Errc::invalid_argument, fmt::format("{} is invalid: {}", path.string(), why));
    };
    if (line_of_deep_toml_key(text)) {
        return refuse("a key has too many dotted parts");
    }
    SshLayout layout;
    try {
        const toml::table table = toml::parse(text);
        if (const toml::array* hosts = table["hosts"].as_array()) {
            for (const toml::node& host : *hosts) {
                layout.hosts.push_back(host.value_or(std::string()));
            }
        }
        layout.parent = table["parent"].value_or(std::string());
        layout.tag = table["tag"].value_or(std::string());
    } catch (const toml::parse_error& error) {
        return refuse(error.description());
    }
    if (const Result<void> valid = check_layout(layout); !valid) {
        return refuse(valid.error().message);
    }
    return layout;
}

}  // namespace loyal::config
