#include "cli/data/proof_commands.h"

#include <algorithm>
#include <filesystem>
#include <map>
#include <utility>

#include <fmt/format.h>
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "base/arguments/path_arguments.h"
#include "base/text/phrases.h"
#include "cli/data/item_text.h"
#include "cli/data/restore_note.h"
#include "cli/data/undecryptable_values.h"
#include "cli/terminal/keyring_option.h"
#include "client/proof/collect.h"
#include "client/proof/proof_file.h"
#include "client/proof/proven_values.h"
#include "client/proof/verify_proof.h"

namespace loyal::cli {

namespace {

std::unexpected<Failure> refuse_proof(const Error& error, const std::string& file) {
    return refuse(Exit::integrity, "no_proof",
                  fmt::format("the proof file {} was not written: {}", file, error.message));
}

Json proven_item(const Bytes& key, const std::optional<kvstore::Item>& item) {
    Json document{{"key", json_of(key)}, {"value", nullptr}};
    if (item) {
        document["value"] = json_of(item->value);
        document["revision"] = item->revision.value;
        document["version"] = item->version;
        document["timestamp"] = json_of(item->timestamp);
        document["lease"] = nullptr;
    }
    return document;
}

// Prints the item in the same format as a `loyal get` without a proof.
Answer<Exit> print_item(const Globals& globals, const Json& document, const std::optional<kvstore::Item>& item,
                        TextForm form) {
    if (globals.format == OutputFormat::json) {
        print_json(document);
    } else if (item && globals.format == OutputFormat::table) {
        print(table({{"KEY", "REVISION", "VERSION", "TIMESTAMP", "VALUE"},
                     {listed_key(item->key, form), std::to_string(item->revision.value), std::to_string(item->version),
                      rfc3339(item->timestamp.wall_ms()), listed_value(item->value, form)}}));
    } else if (item) {
        print_value(globals, item->value, form);
    }
    return item ? Answer<Exit>(Exit::done) : refuse(Exit::negative, "not_found", "key not found");
}

Answer<Exit> get_ordered(const Globals& globals, const Connection& connection, const Bytes& key, TextForm form,
                         const std::string& file) {
    kvstore::Range range;
    range.begin = key;
    const client::WriteResult result = connection.client->write_sync(range);
    TRY(check_result(result));
    auto found = TRY(kvstore::decode_range_result(result.outcome.result).transform_error(failure_of));
    TRY(save_receipt(globals, connection, range, result, file));
    std::optional<kvstore::Item> item;
    if (!found.items.empty()) {
        item = std::move(found.items.front());
    }
    Json document = proven_item(key, item);
    document["replicas"] = json_of(result.replicas);
    document["path"] = "ordered";
    document["proof"] = file;
    return print_item(globals, document, item, form);
}

proof::StateProofOptions state_options_of(const ProofFiles& files) {
    proof::StateProofOptions options = current_state_options(files.boundary_keys);
    options.from_checkpoint = files.from_checkpoint;
    options.from_checkpoint_name = "--checkpoint";
    return options;
}

// Adds the snapshot or checkpoint that a result comes from to its JSON document, or prints the age of a checkpoint.
void report_proven_state(const Globals& globals, const proof::Proven& proven, const ProofFiles& files, Json& document) {
    const kvstore::StateFacts& facts = std::get<proof::ProvenRecord>(proven.what).facts;
    const std::int64_t age = age_ms(facts.hlc);
    document["replicas"] = json_of(proven.signers);
    document["path"] = files.from_checkpoint ? "checkpoint" : "snapshot";
    document["state"] = Json{{"sequence", facts.height.value},
                             {"revision", facts.revision.value},
                             {"timestamp", json_of(facts.hlc)},
                             {"age_ms", age}};
    document["proof"] = files.state;
    if (files.from_checkpoint && globals.format != OutputFormat::json) {
        print_error(fmt::format(
            "note: the result comes from the checkpoint at height {}, revision {} ({}, {:.1f} s ago) and "
            "does not include later writes\n",
            facts.height.value, facts.revision.value, rfc3339(facts.hlc.wall_ms()), static_cast<double>(age) / 1'000));
    }
}

// Adds the restore and the markers of erased records to the JSON document, or prints notes about them and about the
// author. A range gets one summary.
void report_provenance(const Globals& globals, const RestoreNote& restore, const proof::ProvenRecord& record,
                       TextForm form, Json& document) {
    if (globals.format == OutputFormat::json) {
        document["erased_records"] = proven_versions_json(record.erased);
        document["erased_count"] = record.erased.size();
        document["restore"] = restore.json();
        return;
    }
    if (const std::string text = restore.text(); !text.empty()) {
        print_error("note: " + text + "\n");
    }
    if (record.range) {
        if (const std::string summary = range_summary(record); !summary.empty()) {
            print_error("note: the range has " + summary + "; `loyal verify` describes each record\n");
        }
        return;
    }
    const auto note = [&](const kvstore::Item& item) {
        print_error(fmt::format("note: {} was {}{}\n",
                                form == TextForm::plain ? shown_key(text_of(item.key)) : printable(item.key, form),
                                provenance_text(item), restore.age_text(item.revision)));
    };
    if (record.item && (!record.item->author.empty() || !restore.text().empty())) {
        note(*record.item);
    }
    std::ranges::for_each(record.erased, note);
}

Answer<Exit> get_with_state_proof(const Globals& globals, const Connection& connection, const Bytes& key, TextForm form,
                                  const ProofFiles& files) {
    const std::string& file = files.state;
    const proof::ProofVerifier verifier(connection.cluster);
    const auto proof = TRY(proof::collect_state_proof(*connection.client, verifier, key,
                                                      globals.timeout_or(default_timeout_ms), state_options_of(files))
                               .transform_error(failure_of));
    auto proven = TRY(verifier.check(proof).transform_error(failure_of));
    TRY(decrypt_proven(globals, proven));
    TRY(save_proof(proof, file));
    const auto& record = std::get<proof::ProvenRecord>(proven.what);
    Json document = proven_item(key, record.item);
    const RestoreNote restore(connection.cluster, &record);
    if (record.item) {
        document.update(provenance_json(*record.item));
        restore.mark(document);
    }
    report_proven_state(globals, proven, files, document);
    report_provenance(globals, restore, record, form, document);
    return print_item(globals, document, record.item, form);
}

// Prints the items in the same format as a `loyal get` without a proof. `rest` has the other fields of the JSON output.
void print_proven_items(const Globals& globals, const std::vector<kvstore::Item>& items, TextForm form,
                        const RestoreNote& restore, const Json& rest) {
    if (globals.format == OutputFormat::json) {
        print("{\"items\":[");
        for (const kvstore::Item& item : items) {
            Json entry = item_json(item, false);
            entry.update(provenance_json(item));
            restore.mark(entry);
            print((&item == items.data() ? "" : ",") + entry.dump(-1, ' ', false, Json::error_handler_t::replace));
        }
        print("]," + rest.dump(-1, ' ', false, Json::error_handler_t::replace).substr(1) + "\n");
    } else if (globals.format == OutputFormat::table) {
        print(item_table(items, form, false));
    } else {
        print(item_lines(items, form, false));
    }
}

// In the proof of a range, the values that cannot be decrypted become placeholders.
Answer<void> decrypt_proven_silently(const Globals& globals, proof::Proven& proven) {
    if (globals.raw_values) {
        return {};
    }
    const crypto::Keyring keyring = TRY(keyring_of(globals));
    const Result<void> decrypted = proof::decrypt_values(keyring, proven, client::Undecryptable::placeholder);
    if (!decrypted) {
        return refuse(Exit::integrity, "cannot_decrypt", "the proof is valid, but " + decrypted.error().message);
    }
    return {};
}

}  // namespace

Json proven_version_json(const kvstore::Item& item, bool has_value) {
    Json document{{"key", json_of(item.key)},
                  {"value", has_value && item.version != 0 ? json_of(item.value) : Json()},
                  {"revision", item.revision.value},
                  {"version", item.version},
                  {"timestamp", json_of(item.timestamp)}};
    document.update(provenance_json(item));
    return document;
}

Json proven_versions_json(const std::vector<kvstore::Item>& items, bool has_values) {
    Json list = Json::array();
    for (const kvstore::Item& item : items) {
        list.push_back(proven_version_json(item, has_values));
    }
    return list;
}

std::string range_summary(const proof::ProvenRecord& record) {
    const std::vector<kvstore::Item>& items = record.range->items;
    const kvstore::Revision restored = record.facts.restored.first;
    constexpr std::uint8_t rule_flags = kvstore::seal_write_once | kvstore::seal_creator_only | kvstore::seal_approved;
    std::map<std::uint8_t, std::size_t> by_rules;
    std::size_t older = 0;
    for (const kvstore::Item& item : items) {
        ++by_rules[item.seal.flags & rule_flags];
        older += item.revision <= restored ? 1U : 0U;
    }
    if (by_rules.size() == by_rules.count(0) && record.erased.empty() && record.deleted == 0 && restored.value == 0) {
        return {};
    }
    std::string text =
        pluralize(items.size(), "record") + " and " + pluralize(record.erased.size(), "erased write-once record");
    for (const auto& [rules, count] : by_rules) {
        text += fmt::format("; {} {}", count, rules == 0 ? "without a rule" : kvstore::rule_names(rules));
    }
    if (restored.value != 0) {
        text += fmt::format("; {} older than the restore, {} newer", older, items.size() - older);
    }
    if (record.deleted != 0) {
        text += fmt::format("; the proof also shows {}, which may have been erased",
                            pluralize(record.deleted, "deleted key"));
    }
    return text;
}

Answer<void> decrypt_proven(const Globals& globals, proof::Proven& proven) {
    TRY(decrypt_proven_silently(globals, proven));
    UndecryptableValues undecryptable(globals);
    const auto warn = [&undecryptable](ByteView key, Bytes& value) -> Result<void> {
        undecryptable.note(key, value);
        return {};
    };
    return proof::for_each_value(proven, warn).transform_error(failure_of);
}

void add_proof_option(CLI::App* command, std::string& file) {
    add_path_option(
        command, "--proof", file,
        "Save a signed receipt of the operation to this new file; a third party can check it with `loyal verify`");
}

Answer<void> check_proof_file(const std::string& file) {
    std::error_code error;
    if (!file.empty() && std::filesystem::exists(std::filesystem::symlink_status(file, error))) {
        return refuse_input(file + " already exists; choose a new file name for the proof");
    }
    return {};
}

Answer<void> save_proof(const proof::Proof& proof, const std::string& file) {
    if (const Result<void> written = proof::write_proof_file(file, proof); !written) {
        return refuse_proof(written.error(), file);
    }
    return {};
}

Answer<void> save_receipt(const Globals& globals, const Connection& connection, const kvstore::Operation& operation,
                          const client::WriteResult& result, const std::string& file) {
    const proof::ProofVerifier verifier(connection.cluster);
    const auto proof =
        proof::collect_receipt(*connection.client, verifier, operation, result, globals.timeout_or(default_timeout_ms));
    if (!proof) {
        return refuse_proof(proof.error(), file);
    }
    return save_proof(*proof, file);
}

CLI::Option* add_boundary_keys_option(CLI::App* command, bool& boundary_keys) {
    return command->add_flag("--boundary-keys", boundary_keys,
                             "Show that no key is missing by naming the nearest keys outside the range in the proof "
                             "(default: f+1 replicas sign that, and the proof names no other key)");
}

proof::StateProofOptions current_state_options(bool boundary_keys) {
    return {.boundary_keys = boundary_keys, .from_checkpoint_name = "", .boundary_keys_name = "--boundary-keys"};
}

void add_get_proof_options(CLI::App* command, ProofFiles& files) {
    auto* receipt = add_path_option(
        command, "--proof", files.receipt,
        "Read one key through consensus, and save a signed receipt of the result to this new file for `loyal verify`");
    auto* state = add_path_option(
        command, "--proof-state", files.state,
        "Save to this new file a proof of the key's current value or absence, or of all keys in the range");
    state->excludes(receipt);
    auto* snapshot = command->add_flag("--snapshot")
                         ->description("Prove the current state from a snapshot, which f+1 replicas sign (default)");
    snapshot->needs(state);
    command
        ->add_flag("--checkpoint", files.from_checkpoint,
                   "Prove the last checkpoint, which a quorum has signed, but which lacks recent writes")
        ->needs(state)
        ->excludes(snapshot);
    add_boundary_keys_option(command, files.boundary_keys)->needs(state);
}

Answer<Exit> get_with_proof(const Globals& globals, const Bytes& key, TextForm form, const ProofFiles& files) {
    const std::string& file = files.receipt.empty() ? files.state : files.receipt;
    TRY(check_proof_file(file));
    Connection connection = TRY(connect(globals, {.shared = true}));
    return files.receipt.empty() ? get_with_state_proof(globals, connection, key, form, files)
                                 : get_ordered(globals, connection, key, form, file);
}

Answer<Exit> get_range_with_proof(const Globals& globals, const kvstore::Range& range, std::uint64_t limit,
                                  TextForm form, const ProofFiles& files) {
    const std::string& file = files.state;
    TRY(check_proof_file(file));
    Connection connection = TRY(connect(globals, {.shared = true}));
    const proof::ProofVerifier verifier(connection.cluster);
    const auto proof =
        TRY(proof::collect_range_proof(*connection.client, verifier, {range.begin, *range.end, limit, range.reverse},
                                       globals.timeout_or(default_timeout_ms), state_options_of(files))
                .transform_error(failure_of));
    auto proven = TRY(verifier.check(proof).transform_error(failure_of));
    TRY(decrypt_proven_silently(globals, proven));
    TRY(save_proof(proof, file));
    auto& record = std::get<proof::ProvenRecord>(proven.what);
    std::vector<kvstore::Item>& items = record.range->items;
    if (range.reverse) {
        std::ranges::reverse(items);
    }
    Json rest{{"count", items.size()},
              {"more", record.key != range.begin || record.range->end != *range.end},
              {"revision", record.facts.revision.value},
              {"snapshot", true}};
    report_proven_state(globals, proven, files, rest);
    const RestoreNote restore(connection.cluster, &record);
    report_provenance(globals, restore, record, form, rest);
    UndecryptableValues undecryptable(globals);
    undecryptable.remove_from(items);
    print_proven_items(globals, items, form, restore, rest);
    TRY(undecryptable.check());
    return Exit::done;
}

}  // namespace loyal::cli
