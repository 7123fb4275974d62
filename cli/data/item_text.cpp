#include "cli/data/item_text.h"

#include <nlohmann/json.hpp>

#include "base/limits.h"
#include "base/text/phrases.h"
#include "cli/formats/record_format.h"

namespace loyal::cli {

Json item_json(const kvstore::Item& item, bool keys_only) {
    return Json{{"key", json_of(item.key)},
                {"value", keys_only ? Json() : json_of(item.value)},
                {"revision", item.revision.value},
                {"version", item.version},
                {"create_revision", item.created.value},
                {"timestamp", json_of(item.timestamp)},
                {"lease", item.lease.value == 0 ? Json() : Json(item.lease.value)}};
}

std::string value_line(ByteView value, TextForm form) {
    if (form != TextForm::plain || output_is_terminal()) {
        return listed_value(value, form);
    }
    return write_record({}, value, RecordFormat::tsv).substr(1);
}

void print_value(const Globals& globals, ByteView value, TextForm form) {
    const std::string text = text_in_form(value, form);
    print(output_is_terminal() ? shown_block(text) : text);
    print(output_is_terminal() || form != TextForm::plain || globals.session != nullptr ? "\n" : "");
}

std::string item_lines(std::span<const kvstore::Item> items, TextForm form, bool keys_only) {
    const bool is_tsv = form == TextForm::plain && !output_is_terminal();
    std::string text;
    for (const kvstore::Item& item : items) {
        if (is_tsv) {
            const std::string line = write_record(item.key, item.value, RecordFormat::tsv);
            text.append(line, 0, keys_only ? line.find('\t') : line.size());
        } else {
            text += listed_key(item.key, form) + (keys_only ? "" : "\t" + listed_value(item.value, form));
        }
        text += '\n';
    }
    return text;
}

std::string item_table(const std::vector<kvstore::Item>& items, TextForm form, bool keys_only) {
    std::vector<std::vector<std::string>> rows = {{"KEY", "REVISION", "VERSION", "LEASE", "TIMESTAMP", "VALUE"}};
    for (const kvstore::Item& item : items) {
        rows.push_back({listed_key(item.key, form), std::to_string(item.revision.value), std::to_string(item.version),
                        item.lease.value == 0 ? "-" : std::to_string(item.lease.value),
                        rfc3339(item.timestamp.wall_ms()), listed_value(item.value, form)});
    }
    if (keys_only) {
        for (auto& row : rows) {
            row.pop_back();
        }
    }
    return table(rows);
}

Json author_json(const std::string& author, const std::string& organization) {
    const auto name_or_null = [](const std::string& name) { return name.empty() ? Json() : json_of(view_of(name)); };
    return Json{{"author", name_or_null(author)}, {"organization", name_or_null(organization)}};
}

std::string author_text(const std::string& author, const std::string& organization) {
    const std::string text = (author.empty() ? "-" : author) + (organization.empty() ? "" : " (" + organization + ")");
    return printable(view_of(text), TextForm::plain);
}

std::string AuthorColumn::text(const std::string& author, const std::string& organization) {
    if (output_is_terminal()) {
        return author_text(author, organization);
    }
    if (noted_.size() >= limits::known_clients_max && !noted_.contains(author)) {
        noted_.clear();  // Bounds the map, because a long watch can see any number of authors.
    }
    if (std::string& noted = noted_[author]; noted != organization) {
        noted = organization;
        print_error("note: author " + author_text(author, organization) + "\n");
    }
    return author_text(author, {});
}

std::string party_names_text(const std::vector<std::string>& names) {
    std::string text;
    for (const std::string& name : names) {
        text += (text.empty() ? "" : ", ") + shown_key(name);
    }
    return text;
}

Json provenance_json(const kvstore::Item& item) {
    const kvstore::Seal& seal = item.seal;
    Json document = author_json(item.author, seal.organization);
    document["rules"] = proof::rule_names_json(seal.flags);
    document["approvers"] = proof::party_names_json(seal.approvers);
    document["erased"] = seal.has(kvstore::seal_erased);
    document["maintained_by_replicas"] = seal.has(kvstore::seal_system);
    return document;
}

std::string provenance_text(const kvstore::Item& item) {
    const kvstore::Seal& seal = item.seal;
    std::string text = seal.has(kvstore::seal_erased) ? "erased" : item.version == 0 ? "deleted" : "written";
    if (!item.author.empty()) {
        // The client whose approval completes a proposal is recorded as its author.
        text += seal.has(kvstore::seal_approved) || seal.has(kvstore::seal_erased) ? " by the last approver " : " by ";
        text += author_text(item.author, seal.organization);
    }
    text += " at " + rfc3339(item.timestamp.wall_ms());
    if (const std::string rules = kvstore::rule_names(seal.flags); !rules.empty()) {
        // Write-once still applies to a record after the rule is removed. The other rules may no longer apply.
        const bool may_have_changed = seal.has(kvstore::seal_creator_only) || seal.has(kvstore::seal_approved);
        text += (may_have_changed ? "; rules at that time: " : "; rules: ") + rules;
    }
    text += seal.approvers.empty() ? "" : "; approved by " + party_names_text(seal.approvers);
    return text + (seal.has(kvstore::seal_system) ? "; maintained by the replicas" : "");
}

Json write_json(const client::WriteResult& result) {
    return Json{{"revision", result.outcome.revision.value},
                {"timestamp", json_of(result.outcome.hlc)},
                {"sequence", result.outcome.height.value},
                {"view", result.outcome.view.value},
                {"replicas", json_of(result.replicas)}};
}

const char* name_of(client::ReadPath path) {
    switch (path) {
        case client::ReadPath::fast: return "fast";
        case client::ReadPath::ordered: return "ordered";
        case client::ReadPath::stale: break;
    }
    return "stale";
}

}  // namespace loyal::cli
