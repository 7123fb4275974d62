// `loyal history` lists the versions of a key.
#include <memory>
#include <utility>

#include <fmt/format.h>
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "base/limits.h"
#include "cli/command.h"
#include "cli/data/item_text.h"
#include "cli/data/proof_commands.h"
#include "cli/terminal/bytes_argument.h"
#include "cli/terminal/model_arguments.h"

namespace loyal::cli {

namespace {

struct HistoryOptions {
    std::string key;
    std::string revision;
    std::string proof;
    std::uint64_t limit = 0;
    bool authors = false;
    bool keys_only = false;
    TextForm form = TextForm::plain;
};

Json version_json(const kvstore::Item& item, const HistoryOptions& options) {
    Json document = item_json(item, options.keys_only);
    document.erase("key");
    const bool deleted = item.version == 0;
    if (deleted) {
        document["value"] = nullptr;
    }
    document["deleted"] = deleted;
    if (options.authors) {
        document.update(provenance_json(item));
    }
    return document;
}

void print_versions(const std::vector<kvstore::Item>& items, const HistoryOptions& options, OutputFormat format,
                    bool first) {
    if (format == OutputFormat::table) {
        std::vector<std::vector<std::string>> rows = {{"REVISION", "VERSION", "TIMESTAMP", "CHANGE", "VALUE"}};
        for (const kvstore::Item& item : items) {
            rows.push_back({std::to_string(item.revision.value), std::to_string(item.version),
                            rfc3339(item.timestamp.wall_ms()), item.version == 0 ? "del" : "put",
                            printable(item.value, options.form)});
        }
        for (std::size_t i = 0; options.authors && i < rows.size(); ++i) {
            rows[i].insert(rows[i].begin(),
                           i == 0 ? "AUTHOR" : author_text(items[i - 1].author, items[i - 1].seal.organization));
        }
        print(table(rows));
        return;
    }
    AuthorColumn author_column;
    for (const kvstore::Item& item : items) {
        if (format == OutputFormat::json) {
            print((first ? "" : ",") +
                  version_json(item, options).dump(-1, ' ', false, Json::error_handler_t::replace));
            first = false;
        } else {
            print(options.authors ? author_column.text(item.author, item.seal.organization) + "\t" : "");
            print(fmt::format("{}\t{}\t{}\t{}\n", item.revision.value, rfc3339(item.timestamp.wall_ms()),
                              item.version == 0 ? "del" : "put", value_line(item.value, options.form)));
        }
    }
}

// Reads one page through consensus, and saves its receipt.
Answer<client::ReadResult> read_with_receipt(const Globals& globals, const Connection& connection, kvstore::Range range,
                                             const std::string& file) {
    client::WriteResult result = connection.client->write_sync(range);
    if (result.malformed && std::exchange(range.seals, false)) {  // The cluster is too old to have seals.
        result = connection.client->write_sync(range);
    }
    TRY(judge(result));
    client::ReadResult page;
    page.ok = true;
    page.range = TRY(kvstore::decode_range_result(result.outcome.result).map_error(failure_of));
    TRY(save_receipt(globals, connection, range, result, file));
    return page;
}

Answer<Exit> history(const Globals& globals, const HistoryOptions& options) {
    Bytes key = TRY(key_argument(options.key, options.form));
    kvstore::Range range;
    range.begin = std::move(key);
    range.history = true;
    range.authors = range.seals = options.authors;
    range.keys_only = options.keys_only;
    if (!options.revision.empty()) {
        const std::uint64_t revision = TRY(number_argument(options.revision, "--rev: a revision"));
        range.revision = kvstore::Revision(revision);
    }
    TRY(check_proof_file(options.proof));
    Connection connection = TRY(connect(globals, {.shared = true}));
    std::uint64_t left = options.limit == 0 ? UINT64_MAX : options.limit;
    bool more = false;
    for (bool first = true;; first = false) {
        range.limit = static_cast<std::uint32_t>(std::min<std::uint64_t>(left, limits::range_items_max));
        const client::ReadResult page =
            TRY(options.proof.empty() ? Answer<client::ReadResult>(connection.client->read_sync(range))
                                      : read_with_receipt(globals, connection, range, options.proof));
        if (!first && page.status == kvstore::Status::compacted) {
            more = false;
            break;  // the older versions were compacted while we were paging
        }
        TRY(judge(page));
        if (first && page.range.items.empty()) {
            return refuse(Exit::negative, "not_found", "key not found, and its history is empty");
        }
        if (first && globals.format == OutputFormat::json) {
            print("{\"key\":" + json_of(range.begin).dump() + ",\"versions\":[");
        }
        print_versions(page.range.items, options, globals.format, first);
        left -= std::min<std::uint64_t>(left, page.range.items.size());
        more = page.range.more;
        if (!more || left == 0 || !options.proof.empty() || page.range.items.empty() ||
            page.range.items.back().revision.value <= 1) {
            break;
        }
        // A key changes at most once in a revision.
        range.revision = kvstore::Revision(page.range.items.back().revision.value - 1);
    }
    if (globals.format == OutputFormat::json) {
        print(fmt::format("],\"more\":{}}}\n", more));
    }
    return Exit::done;
}

}  // namespace

void add_history_commands(CLI::App& app, CommandContext& context) {
    auto options = std::make_shared<HistoryOptions>();
    CLI::App* command = add_command(
        app, "history", "List the versions of a key, newest first, with their revision, time, type of change and value",
        "loyal history greeting\n  loyal history greeting --limit 3 --rev 17 -w json");
    command->add_option("key", options->key, "Key whose versions to list")->required();
    command->add_option("--rev", options->revision, "Start at this revision and go backward (default: the latest)")
        ->type_name("R");
    command->add_option("--limit", options->limit, "Maximum number of versions to list (default: 0, no limit)");
    command->add_flag("--authors", options->authors,
                      "Show the client that signed each change, as the first column, and its organization");
    command->add_flag("--keys-only", options->keys_only, "Omit the values, which the auditor role may not read");
    command->add_option(
        "--proof", options->proof,
        "List only the first page of versions, and save a signed receipt of it to this new file for `loyal verify`");
    add_text_form(command, options->form);
    when_chosen(command, context, [&context, options] { return history(context.globals, *options); });
}

}  // namespace loyal::cli
