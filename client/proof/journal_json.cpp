#include "client/proof/journal_json.h"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "base/text/phrases.h"
#include "base/text/utf8.h"
#include "client/proof/proven_journal.h"
#include "crypto/identity.h"
#include "kvstore/operation/prefix_rules.h"

namespace loyal::proof {
namespace {

using Json = nlohmann::ordered_json;
using EntryKind = kvstore::JournalEntry::Kind;

Json journal_name_json(const std::string& name) {
    return name.empty() ? Json() : json_of(view_of(name));
}

}  // namespace

Json json_of(ByteView bytes) {
    const std::string_view text = text_of(bytes);
    if (valid_utf8_bytes(text) == text.size()) {
        return Json(text);
    }
    return Json{{"base64", crypto::to_base64(bytes)}};
}

Json json_of(consensus::Hlc timestamp) {
    return Json{{"hlc", fmt::format("{}.{}", timestamp.wall_ms(), timestamp.counter())},
                {"rfc3339", rfc3339(timestamp.wall_ms())}};
}

Json rule_names_json(std::uint8_t flags) {
    Json list = Json::array();
    for (const std::uint8_t rule : {kvstore::seal_write_once, kvstore::seal_creator_only, kvstore::seal_approved}) {
        if ((flags & rule) != 0) {
            list.push_back(kvstore::rule_names(rule));
        }
    }
    return list;
}

Json party_names_json(const std::vector<std::string>& names) {
    Json list = Json::array();
    for (const std::string& name : names) {
        list.push_back(json_of(view_of(name)));
    }
    return list;
}

Json journal_change_json(const JournalChange& change) {
    const kvstore::JournalEntry& entry = change.entry;
    Json document = Json::object();
    document.get_ref<Json::object_t&>().reserve(22);  // An ordered object copies its fields when it grows.
    document["number"] = entry.number;
    document["change"] = kvstore::journal_change_name(entry);
    document["key"] = entry.kind == EntryKind::rule ? Json() : json_of(entry.key);
    if (change.value || change.is_erased) {
        document["value"] = change.value ? json_of(*change.value) : Json();
        document["erased"] = change.is_erased;
    }
    document["revision"] = entry.revision.value;
    document["timestamp"] = json_of(entry.time);
    document["author"] = journal_name_json(entry.author);
    document["organization"] = journal_name_json(entry.organization);
    document["client_id"] = to_hex(entry.client.bytes);
    document["proposer"] = journal_name_json(entry.proposer);
    document["proposer_organization"] = journal_name_json(entry.proposer_organization);
    document["approvers"] = party_names_json(entry.approvers);
    if (entry.kind == EntryKind::put) {
        document["version"] = entry.version;
        document["rules"] = rule_names_json(entry.rules);
        document["commitment"] = entry.commitment.hex();
    } else if (entry.kind == EntryKind::erasure) {
        document["erased_through"] = entry.erased_through;
    } else if (entry.kind == EntryKind::rule) {
        document["rules"] = rule_names_json(entry.rules);
        document["approvals"] = entry.approvals;
        document["parties"] = party_names_json(entry.parties);
    }
    document["hash"] = change.hash.hex();
    document["previous"] = entry.previous.hex();
    return document;
}

}  // namespace loyal::proof
