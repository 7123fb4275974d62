#include "config/gateway_users.h"

#include <algorithm>

#include "base/files.h"
#include "config/fields.h"
#include "crypto/password_hash.h"
#include "crypto/token_key.h"

namespace loyal::config {
namespace {

constexpr std::size_t users_file_bytes_max = 256U << 10U, user_name_bytes_max = 128;

GatewayUser read_user(const toml::table& table, const std::filesystem::path& directory,
                      const std::vector<GatewayUser>& earlier, Problems& problems) {
    Fields fields(table, "[[user]]", problems, {"name", "password_hash", "key", "keyring", "proposals"});
    // An empty value, for example from an unset shell variable, must not select the default.
    const auto text = [&](std::string_view key) {
        std::string value = fields.text(key, "");
        if (table.contains(key) && (value.empty() || value.contains('\0'))) {
            fields.refuse(key, "the value is empty or has a NUL character");
        }
        return value;
    };
    GatewayUser user{text("name"), text("password_hash"), text("key"), text("keyring"),
                     fields.flag("proposals", false)};
    if (user.name.empty() || user.name.size() > user_name_bytes_max) {
        fields.refuse("name", fmt::format("expected a name of 1 to {} bytes", user_name_bytes_max));
    } else if (std::ranges::contains(earlier, user.name, &GatewayUser::name)) {
        fields.refuse("name", fmt::format("{:?} is listed twice", user.name));
    }
    if (!user.password_hash.empty() && !crypto::is_password_hash(user.password_hash)) {
        fields.refuse("password_hash", "expected the output of `loyal-gateway --hash-password`");
    }
    if (!user.key.empty() && !crypto::is_token_uri(user.key)) {
        user.key = (directory / user.key).string();
    }
    if (!user.keyring.empty()) {
        user.keyring = (directory / user.keyring).string();
    }
    return user;
}

std::vector<GatewayUser> read_entries(const toml::table& root, const std::filesystem::path& directory,
                                      Problems& problems) {
    Fields known(root, "the file", problems, {"user"});
    const toml::array* tables = root.get_as<toml::array>("user");
    if (tables == nullptr || !tables->is_array_of_tables() || tables->size() > gateway_users_max) {
        known.refuse("user", fmt::format("expected 1 to {} tables [[user]]", gateway_users_max));
    }
    std::vector<GatewayUser> users;
    for (std::size_t i = 0; tables != nullptr && i < tables->size(); ++i) {
        if (const toml::table* table = tables->get_as<toml::table>(i)) {
            users.push_back(read_user(*table, directory, users, problems));
        }
    }
    return users;
}

}  // namespace

GatewayUsersFile read_gateway_users(const std::filesystem::path& file) {
    GatewayUsersFile found;
    Bytes buffer(users_file_bytes_max);
    Result<std::size_t> size = read_file(file, buffer, Secrecy::owner_only);
    if (!size) {
        found.validity = std::unexpected(size.error());
        size = read_file(file, buffer, Secrecy::open_to_all);
    }
    if (!size) {
        return found;
    }
    Problems problems;
    if (const auto root = problems.parse(text_of(ByteView(buffer).first(*size)))) {
        found.entries = read_entries(*root, file.parent_path(), problems);
    }
    if (found.validity && !problems.all().empty()) {
        const Problem& first = problems.all().front();
        found.validity = fail(Errc::invalid_argument, fmt::format("{}:{}: {}", file.string(), first.line, first.text));
    }
    return found;
}

}  // namespace loyal::config
