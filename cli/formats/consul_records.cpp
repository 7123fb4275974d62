#include "cli/formats/consul_records.h"

#include <algorithm>
#include <array>

#include <fmt/format.h>

#include "cli/formats/header_row.h"
#include "cli/terminal/bytes_argument.h"

namespace loyal::cli {

namespace {

constexpr std::array consul_fields{"key",     "value",     "flags",       "namespace",  "partition",
                                   "session", "lockindex", "createindex", "modifyindex"};

// The export spells the names in lowercase, and the HTTP API with capitals.
const JsonNode* consul_field(const JsonNode& entry, std::string_view name) {
    const auto found = std::find_if(entry.children.begin(), entry.children.end(),
                                    [&](const JsonNode& member) { return is_named(member.name, name); });
    return found == entry.children.end() ? nullptr : &*found;
}

std::string consul_text(const JsonNode& entry, std::string_view name) {
    const JsonNode* field = consul_field(entry, name);
    return field == nullptr || field->kind == JsonNode::Kind::null ? "" : field->text;
}

}  // namespace

bool ConsulRecords::is_entry(const JsonNode& object) {
    return consul_field(object, "flags") != nullptr && consul_field(object, "key") != nullptr &&
           consul_field(object, "value") != nullptr;
}

Answer<Record> ConsulRecords::take(const JsonNode& entry) {
    for (const JsonNode& member : entry.children) {
        if (std::none_of(consul_fields.begin(), consul_fields.end(),
                         [&](const char* name) { return is_named(member.name, name); })) {
            return refuse_input(fmt::format(
                R"(the record has "flags", as in Consul's export, whose values are base64, but also the field {}; )"
                R"(remove that field, or keep only "key" and "value" if the values are plain text)",
                quoted_name(member.name)));
        }
    }
    const JsonNode& key = *consul_field(entry, "key");
    const JsonNode::Kind value_kind = consul_field(entry, "value")->kind;
    Answer<Bytes> value = decode_text(consul_text(entry, "value"), TextForm::base64, "value");
    if (key.kind != JsonNode::Kind::string || !value ||
        (value_kind != JsonNode::Kind::string && value_kind != JsonNode::Kind::null)) {
        return refuse_input(
            R"(the record has "flags", as in Consul's export, so it needs a string as its key and base64 or null as )"
            R"(its value; if all values in the file are plain text, keep only the fields "key" and "value")");
    }
    const std::string scope = consul_text(entry, "partition") + "/" + consul_text(entry, "namespace");
    if (has_entries_ && scope != scope_) {
        return refuse_input(
            "the entries come from several Consul namespaces or partitions, whose keys could overwrite each other; "
            "export and import one namespace at a time");
    }
    has_entries_ = true;
    scope_ = scope;
    if (consul_text(entry, "flags").find_first_not_of("0.") != std::string::npos) {
        flagged_.see(entry.line);
    }
    if (!consul_text(entry, "session").empty()) {
        locked_.see(entry.line);
    }
    return checked_record(bytes_of(key.text), std::move(*value));
}

void ConsulRecords::describe(Reading& reading) const {
    if (!has_entries_) {
        return;
    }
    reading.as = {"an export of Consul", "values decoded from base64"};
    reading.warn(flagged_,
                 fmt::format("Consul's flags are not imported; number of keys with flags: {}", flagged_.count));
    reading.warn(locked_, fmt::format("Consul's sessions are not imported; number of locked keys: {}", locked_.count));
}

}  // namespace loyal::cli
