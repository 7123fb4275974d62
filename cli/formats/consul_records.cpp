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
    const auto found =
        std::ranges::find_if(entry.children, [&](const JsonNode& member) { return is_named(member.name, name); });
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

bool ConsulRecords::has_session(const JsonNode& entry) {
    return !consul_text(entry, "session").empty();
}

bool ConsulRecords::has_flags(const JsonNode& entry) {
    return consul_text(entry, "flags").find_first_not_of("0.") != std::string::npos;
}

Answer<Record> ConsulRecords::take(const JsonNode& entry) {
    for (const JsonNode& member : entry.children) {
        if (std::ranges::none_of(consul_fields, [&](const char* name) { return is_named(member.name, name); })) {
            return refuse_input(fmt::format(
                R"(the record is read as an entry of Consul, whose values are base64, but has the field {}; )"
                R"(remove that field, or keep only "key" and "value" if the values are plain text)",
                quoted_name(member.name)));
        }
    }
    const JsonNode* key = consul_field(entry, "key");
    const JsonNode* encoded = consul_field(entry, "value");
    Answer<Bytes> value = decode_text(consul_text(entry, "value"), TextForm::base64, "value");
    if (key == nullptr || key->kind != JsonNode::Kind::string || encoded == nullptr || !value ||
        (encoded->kind != JsonNode::Kind::string && encoded->kind != JsonNode::Kind::null)) {
        return refuse_input(
            R"(the record is read as an entry of Consul, so it needs a string as its key and base64 or null as its )"
            R"(value; for plain text, keep only the fields "key" and "value", and give --format json)");
    }
    const std::string scope = consul_text(entry, "partition") + "/" + consul_text(entry, "namespace");
    if (has_entries_ && scope != scope_) {
        return refuse_input(
            "the entries come from several Consul namespaces or partitions, whose keys could overwrite each other; "
            "export and import one namespace at a time");
    }
    has_entries_ = true;
    scope_ = scope;
    return checked_record(bytes_of(key->text), std::move(*value));
}

}  // namespace loyal::cli
