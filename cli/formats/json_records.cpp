#include "cli/formats/json_records.h"

#include <algorithm>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "cli/formats/consul_records.h"
#include "cli/formats/header_row.h"
#include "cli/formats/json_tree.h"
#include "cli/formats/repeated_keys.h"
#include "cli/terminal/bytes_argument.h"

namespace loyal::cli {

namespace {

using JsonKind = JsonNode::Kind;

bool has_member(const JsonNode& object, std::string_view name, JsonKind kind) {
    const JsonNode* member = object.find(name);
    return member != nullptr && member->kind == kind;
}

// Returns true for an array, or for an object other than {"base64": ...}.
bool is_nested(const JsonNode& node) {
    return node.kind == JsonKind::array ||
           (node.kind == JsonKind::object && (node.children.size() != 1 || node.find("base64") == nullptr));
}

Answer<Bytes> base64_in(const JsonNode& node, const std::string& name) {
    if (node.kind != JsonKind::string) {
        return refuse_input(quoted_name(name) + ": base64 must be a string");
    }
    return decode_text(node.text, TextForm::base64, quoted_name(name));
}

Answer<Bytes> scalar_in(const JsonNode& node) {
    if (node.kind == JsonKind::null) {
        return refuse_input(
            fmt::format(R"({} is null; write "" for an empty value, or remove the record)", quoted_name(node.name)));
    }
    if (is_nested(node)) {
        return refuse_input(
            fmt::format(R"({} must be a string, a number or {{"base64": "..."}}; nested JSON is stored )"
                        R"(only as the value in {{"key": ..., "value": ...}})",
                        quoted_name(node.name)));
    }
    return node.kind == JsonKind::object ? base64_in(node.children.front(), node.name) : bytes_of(node.text);
}

// `printed` is true if the object comes from `loyal get -w json`, which adds metadata fields that are ignored here.
Answer<Record> record_in(const JsonNode& object, bool printed) {
    if (object.kind != JsonKind::object) {
        return refuse_input(R"(not a JSON object such as {"key": "a", "value": "1"})");
    }
    const JsonNode* key = object.find("key");
    const JsonNode* value = object.find("value");
    if (key == nullptr || value == nullptr || (object.children.size() != 2 && !printed)) {
        return refuse_input(R"(a record must have exactly the fields "key" and "value")");
    }
    if (printed && value->kind == JsonKind::null) {
        return refuse_input("the output has no values; run `loyal get` again without --keys-only");
    }
    Bytes key_bytes = TRY(scalar_in(*key));
    Bytes value_bytes = TRY(is_nested(*value) ? bytes_of(value->dump()) : scalar_in(*value));
    return checked_record(std::move(key_bytes), std::move(value_bytes));
}

// Converts a record from etcdctl's JSON output, which omits the "value" field if the value is empty.
Answer<Record> etcd_record_in(const JsonNode& object) {
    const auto field = [&](const std::string& name) {
        const JsonNode* member = object.find(name);
        return member == nullptr ? Bytes() : base64_in(*member, name);
    };
    Bytes key = TRY(field("key"));
    Bytes value = TRY(field("value"));
    return checked_record(std::move(key), std::move(value));
}

class JsonRecords {
 public:
    JsonRecords(FileFormat format, const Dialect& dialect, const OnRecord& on_record)
        : format_(format), dialect_(dialect), on_record_(on_record), repeated_(dialect) {}

    [[nodiscard]] Answer<Reading> read(const TextFile& text) {
        Chunks chunks(text);
        line_ = text.lines_before + 1;
        const Answer<void> parsed =
            parse_json([&] { return chunks.next(); }, line_,
                       [this](const JsonNode& node, std::span<const JsonNode> parents) { return take(node, parents); });
        if (!parsed) {
            return std::unexpected(in_line(line_, parsed.error()));
        }
        if (etcd_keys_) {
            reading_.warnings.emplace_back(
                "revisions are not imported, so a watch that resumes at one of etcd's revisions can miss changes "
                "without an error, and fencing tokens can fall; `loyal restore` moves an etcd snapshot with them");
        }
        if (etcd_keys_ && !has_etcd_values_ && !dialect_.empty_values) {
            return std::unexpected(in_line(etcd_keys_.first_line, refuse_keys_only().error()));
        }
        reading_.as = {as_};
        return reading_;
    }

 private:
    static bool is_list_of_answer(const JsonNode& node) {
        return node.kind == JsonKind::array && (node.name == "items" || node.name == "kvs");
    }

    [[nodiscard]] Answer<bool> take(const JsonNode& node, std::span<const JsonNode> parents) {
        if (was_map_) {
            return refuse_input(
                R"(in a file with several objects, each must have exactly the fields "key" and "value")");
        }
        if (parents.empty()) {
            JsonNode document = node;
            document.children = std::exchange(members_, {});
            TRY(in_map_ ? Answer<void>() : take_document(document));
            was_map_ = in_map_;
            members_bytes_ = 0;
            ++documents_;
        } else if (parents.size() == 1 && parents[0].kind == JsonKind::object) {
            TRY(take_member(node));
        } else if ((parents.size() == 1 && parents[0].kind == JsonKind::array) ||
                   (parents.size() == 2 && is_list_of_answer(parents[1]))) {
            TRY(take_record(node, &parents.back()));
        } else {
            return false;
        }
        return true;
    }

    // Holds back the members of a top-level object until it ends, or until it is too large to be anything but a map.
    [[nodiscard]] Answer<void> take_member(const JsonNode& member) {
        members_.push_back(member);
        members_bytes_ += member.bytes;
        const bool is_map = members_.size() > json_record_fields_max || members_bytes_ > json_record_bytes_max;
        if (!in_map_ && !is_map) {
            return {};
        }
        if (!can_be_map(members_)) {
            return refuse_input(R"(a record must have exactly the fields "key" and "value")");
        }
        return take_map(std::exchange(members_, {}));
    }

    [[nodiscard]] bool can_be_map(const std::vector<JsonNode>& members) const {
        return format_ == FileFormat::json && documents_ == 0 &&
               std::ranges::none_of(members, [](const JsonNode& member) {
                   return is_named(member.name, "key") || is_named(member.name, "value");
               });
    }

    [[nodiscard]] Answer<void> take_map(const std::vector<JsonNode>& members) {
        in_map_ = true;
        as_ = "a JSON object that maps keys to values";
        for (const JsonNode& member : members) {
            const auto with_key = [&](const Bytes& value) { return checked_record(bytes_of(member.name), value); };
            const Answer<Record> record = scalar_in(member).and_then(with_key);
            line_ = record ? line_ : member.line;
            TRY(record.and_then(on_record_));
        }
        return {};
    }

    // `list` is the array that holds `node`, or null for a record at the top level.
    [[nodiscard]] Answer<void> take_record(const JsonNode& node, const JsonNode* list) {
        const Answer<std::optional<Record>> record = record_to_import(node, list);
        if (!record) {
            line_ = node.line;
            return std::unexpected(record.error());
        }
        return *record ? on_record_(**record) : Answer<void>();
    }

    // Returns nullopt for a leased key that is skipped.
    [[nodiscard]] Answer<std::optional<Record>> record_to_import(const JsonNode& node, const JsonNode* list) {
        Record record = TRY(convert(node, list != nullptr && list->name == "kvs"));
        const JsonNode* lease = node.find("lease");
        if ((lease != nullptr && lease->kind != JsonKind::null && lease->text != "0") ||
            ConsulRecords::has_session(node)) {
            const bool is_copied = TRY(copies_leased_key(record.key, dialect_.leased));
            if (!is_copied) {
                return std::nullopt;
            }
        }
        if (ConsulRecords::has_flags(node) && !dialect_.partial) {
            return refuse_input(
                "the entry has Consul flags, which cannot be stored; give --partial to import only keys and values");
        }
        if (list != nullptr) {
            TRY(repeated_.check(record, node.line));
        }
        return record;
    }

    [[nodiscard]] Answer<Record> convert(const JsonNode& node, bool in_kvs) {
        const bool of_consul = format_ == FileFormat::consul || ConsulRecords::is_entry(node);
        if (++records_ > 1 && of_consul != consul_.has_entries()) {
            return refuse_input(R"(only some records have "flags", so it is unclear which values are base64; give )"
                                "--format consul if all are");
        }
        if (of_consul) {
            as_ = "an export of Consul; values decoded from base64";
            return consul_.take(node);
        }
        const bool of_etcd = node.find("mod_revision") != nullptr;
        const bool printed = node.find("revision") != nullptr && has_member(node, "timestamp", JsonKind::object);
        if (in_kvs && !of_etcd) {
            return refuse_input(R"(this "kvs" entry lacks etcd's "mod_revision" field, so it is unclear whether )"
                                "it is base64; import the unmodified output of `etcdctl get -w json`");
        }
        if (of_etcd) {
            const JsonNode* value = node.find("value");
            has_etcd_values_ = has_etcd_values_ || (value != nullptr && !value->text.empty());
            etcd_keys_.see(node.line);
        }
        if (of_etcd || printed) {
            as_ = of_etcd ? "the output of `etcdctl get -w json`" : "the output of `loyal get -w json`";
        }
        return of_etcd ? etcd_record_in(node) : record_in(node, printed);
    }

    [[nodiscard]] Answer<void> take_document(const JsonNode& node) {
        const auto has = [&](const auto& such) { return std::ranges::any_of(node.children, such); };
        if (node.kind == JsonKind::array) {
            return {};
        }
        const JsonNode* header = node.find("header");
        if ((header != nullptr && header->find("cluster_id") != nullptr) ||
            (has(is_list_of_answer) && (node.find("count") != nullptr || node.children.size() == 1))) {
            if (const JsonNode* count = node.find("count"); count != nullptr && count->text != "0" && records_ == 0) {
                return refuse_input(
                    "the output has a count but no keys; get them again without --count-only or --count");
            }
            if (const JsonNode* more = node.find("more");
                more != nullptr && more->text == "true" && !dialect_.partial) {
                return refuse_input(
                    R"(the output has "more": true, so some keys are missing; get them again without --limit, )"
                    "or give --partial to import only these");
            }
            return {};
        }
        return node.kind == JsonKind::object && can_be_map(node.children) ? take_map(node.children)
                                                                          : take_record(node, nullptr);
    }

    FileFormat format_;
    const Dialect& dialect_;
    const OnRecord& on_record_;
    RepeatedKeys repeated_;
    std::uint64_t line_ = 0;
    std::uint64_t documents_ = 0;
    std::uint64_t records_ = 0;
    std::vector<JsonNode> members_;  // of the current top-level object, and not yet handed over
    std::size_t members_bytes_ = 0;
    bool in_map_ = false;
    bool was_map_ = false;  // true once a map has ended
    LineTally etcd_keys_;
    bool has_etcd_values_ = false;
    ConsulRecords consul_;
    const char* as_ = "JSON objects with key and value";
    Reading reading_;
};

}  // namespace

Answer<Record> read_json_line(std::string_view line) {
    std::optional<Record> record;
    const auto take = [&](const JsonNode& node, std::span<const JsonNode> parents) -> Answer<bool> {
        if (record) {
            return refuse_input("unexpected text after the record; put each record on its own line");
        }
        if (parents.empty()) {
            record = TRY(record_in(node, false));
        }
        return false;
    };
    std::uint64_t number = 0;
    TRY(parse_json([&] { return std::exchange(line, {}); }, number, take));
    return record ? std::move(*record) : record_in({}, false);
}

Answer<Reading> read_json(const TextFile& text, FileFormat format, const Dialect& dialect, const OnRecord& on_record) {
    return JsonRecords(format, dialect, on_record).read(text);
}

}  // namespace loyal::cli
