#include "client/backup/restore_parameters.h"

#include <algorithm>

#include <nlohmann/json.hpp>

#include "base/files.h"
#include "base/text/numbers.h"
#include "config/assemble.h"
#include "crypto/identity.h"

namespace loyal::backup {
namespace {

// This version must change if the same input and parameters ever produce a different state.
constexpr std::uint64_t parameters_format = 1;
constexpr std::size_t parameters_bytes_max = std::size_t{1} << 20U;

// Each of these functions returns false if the field is invalid.
bool read_parameter(const nlohmann::json& field, std::uint64_t& out) {
    out = field.is_number_unsigned() ? field.get<std::uint64_t>() : 0;
    return field.is_number_unsigned();
}

bool read_parameter(const nlohmann::json& field, bool& out) {
    out = field.is_boolean() && field.get<bool>();
    return field.is_boolean();
}

bool read_parameter(const nlohmann::json& field, std::span<std::uint8_t> out) {
    const std::string hex = field.is_string() ? field.get<std::string>() : "";
    return parse_hex(hex, out) && to_hex(out) == hex;
}

bool read_parameter(const nlohmann::json& field, RestoreSource& out) {
    const auto* name = std::ranges::find(restore_source_names, field.is_string() ? field.get<std::string>() : "");
    out = static_cast<RestoreSource>(name - restore_source_names.begin());
    return name != restore_source_names.end();
}

bool read_parameter(const nlohmann::json& field, std::vector<std::string>& out) {
    if (!field.is_array() || field.size() > limits::clients_max) {
        return false;
    }
    for (const nlohmann::json& name : field) {
        out.push_back(name.is_string() ? name.get<std::string>() : "");
    }
    return std::ranges::all_of(out, [&out](const std::string& name) {
        return crypto::is_valid_key_name(name) && std::ranges::count(out, name) == 1;
    });
}

}  // namespace

void RestoreParameters::name_clients(const std::vector<config::Description>& members, const config::InitOptions& init) {
    for (const config::Description& member : members) {
        if (member.admin_key) {
            member_admins.push_back(config::admin_name_of(member.name));
        }
    }
    for (const config::ClientRequest& client : init.clients) {
        added_clients.push_back(client.name);
    }
}

std::string render_restore_parameters(const RestoreParameters& parameters) {
    nlohmann::json document{{"format", parameters_format},
                            {"source", restore_source_names.at(static_cast<std::size_t>(parameters.source))},
                            {"time_ms", parameters.time_ms},
                            {"member_admins", parameters.member_admins},
                            {"added_clients", parameters.added_clients}};
    if (parameters.source != RestoreSource::etcd) {
        document["old_cluster"] = parameters.old_cluster.hex();
        document["last_height"] = parameters.last_block.height.value;
        document["last_block"] = parameters.last_block.id.hex();
        document["keeps_clients"] = parameters.keeps_clients;
    } else if (parameters.lease_owner) {
        document["lease_owner"] = to_hex(parameters.lease_owner->bytes);
    }
    if (parameters.above_revision != 0) {
        document["above_revision"] = parameters.above_revision;
    }
    if (parameters.drops_approvers) {
        document["drops_approvers"] = true;
    }
    return document.dump(2) + "\n";
}

Result<RestoreParameters> load_restore_parameters(const std::filesystem::path& file) {
    Bytes text(parameters_bytes_max);
    const std::size_t size = TRY(read_file(file, text, Secrecy::open_to_all));
    text.resize(size);
    const auto malformed = [&file](const std::string& why) {
        return fail(Errc::invalid_argument, file.string() + ": " + why + "; get the file that `loyal restore` wrote");
    };
    nlohmann::json document = nlohmann::json::parse(text_of(text), nullptr, false);
    if (!document.is_object()) {
        return malformed("it is not a JSON object");
    }
    const auto read = [&](const std::string& name, auto& out) -> Result<void> {
        return read_parameter(document[name], out) ? Result<void>() : malformed(name + " is missing or invalid");
    };
    std::uint64_t format = 0;
    TRY(read("format", format));
    if (format != parameters_format) {
        return fail(Errc::invalid_argument,
                    file.string() + " has an unknown format; use the release that ran the restore");
    }
    RestoreParameters parameters;
    TRY(read("source", parameters.source));
    TRY(read("time_ms", parameters.time_ms));
    TRY(read("member_admins", parameters.member_admins));
    TRY(read("added_clients", parameters.added_clients));
    if (parameters.source != RestoreSource::etcd) {
        TRY(read("old_cluster", parameters.old_cluster.bytes));
        TRY(read("last_height", parameters.last_block.height.value));
        TRY(read("last_block", parameters.last_block.id.bytes));
        TRY(read("keeps_clients", parameters.keeps_clients));
    } else if (document.contains("lease_owner")) {
        TRY(read("lease_owner", parameters.lease_owner.emplace().bytes));
    }
    if (parameters.source == RestoreSource::etcd && document.contains("above_revision")) {
        TRY(read("above_revision", parameters.above_revision));
    }
    if (document.contains("drops_approvers")) {
        TRY(read("drops_approvers", parameters.drops_approvers));
    }
    if (parameters.above_revision > above_revision_max) {
        return malformed("above_revision is too large");
    }
    if (parameters.time_ms == 0) {
        return malformed("time_ms is 0");
    }
    return parameters;
}

}  // namespace loyal::backup
