// `loyal get`: reads one key, a prefix or a range, at the latest revision or at an earlier revision or time.
#include <map>
#include <memory>
#include <utility>

#include <fmt/format.h>
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "base/text/phrases.h"
#include "cli/command.h"
#include "cli/data/item_text.h"
#include "cli/data/key_range.h"
#include "cli/data/proof_commands.h"
#include "cli/data/replica_responses.h"
#include "cli/data/undecryptable_values.h"
#include "cli/terminal/choice.h"
#include "cli/terminal/model_arguments.h"
#include "client/recipes/range_pages.h"

namespace loyal::cli {

namespace {

enum class Consistency : std::uint8_t { linearizable, stale };

struct GetOptions {
    KeyRangeArguments keys;
    std::string revision;
    std::string at;
    std::uint64_t limit = 0;
    bool keys_only = false;
    bool count = false;
    bool reverse = false;
    bool responses = false;
    Consistency consistency = Consistency::linearizable;
    std::optional<std::uint16_t> replica;
    ProofFiles proof;
    TextForm form = TextForm::plain;
};

void add_source(Json& document, const client::ReadResult& read) {
    document["replicas"] = json_of(read.replicas);
    document["path"] = name_of(read.path);
    if (read.path == client::ReadPath::stale) {
        document["trust"] = "one replica, confirmed by no other";
        document["state"] = Json{{"sequence", read.executed.value},
                                 {"revision", read.revision.value},
                                 {"timestamp", json_of(read.hlc)},
                                 {"age_ms", age_ms(read.hlc)}};
    }
}

void note_staleness(const client::ReadResult& read) {
    if (read.path != client::ReadPath::stale) {
        return;
    }
    print_error(
        fmt::format("stale: unverified response from replica {} only; its state is at height {}, revision {}, last "
                    "written {} ms ago ({})\n",
                    read.replicas.empty() ? 0 : read.replicas.front().value, read.executed.value, read.revision.value,
                    age_ms(read.hlc), rfc3339(read.hlc.wall_ms())));
}

Answer<Exit> print_one(const Globals& globals, const GetOptions& options, const client::ReadResult& read) {
    note_staleness(read);
    if (options.count) {
        print(globals.format == OutputFormat::json ? Json{{"count", read.range.count}}.dump() + "\n"
                                                   : fmt::format("{}\n", read.range.count));
        return Exit::done;
    }
    if (read.range.items.empty()) {
        return refuse(Exit::negative, "not_found", "key not found");
    }
    const kvstore::Item& item = read.range.items.front();
    if (globals.format == OutputFormat::json) {
        Json document = item_json(item, options.keys_only);
        add_source(document, read);
        print_json(document);
    } else if (globals.format == OutputFormat::table) {
        print(item_table(read.range.items, options.form, options.keys_only));
    } else {
        print_value(globals, options.keys_only ? item.key : item.value, options.form);
    }
    return Exit::done;
}

// Prints each page as it arrives, so that a range of any size needs little memory.
class RangePrinter {
 public:
    RangePrinter(const GetOptions& options, OutputFormat format) : options_(options), format_(format) {}

    void take(client::ReadResult page) {
        if (!first_) {
            note_staleness(page);
            if (format_ == OutputFormat::json && !options_.count) {
                print("{\"items\":[");
            }
        }
        count_ += page.range.count;
        if (!options_.count) {
            print_items(page.range.items);
        }
        if (!first_) {
            page.range.items.clear();
            first_ = std::move(page);
        }
    }

    void finish(bool more) {
        if (format_ == OutputFormat::json) {
            Json rest = {{"count", count_},
                         {"more", more && !options_.count},
                         {"revision", first_->revision.value},
                         {"snapshot", true}};
            add_source(rest, *first_);
            print((options_.count ? "{" : "],") + rest.dump().substr(1) + "\n");
        } else if (options_.count) {
            print(fmt::format("{}\n", count_));
        }
    }

 private:
    void print_items(const std::vector<kvstore::Item>& items) {
        if (format_ == OutputFormat::table) {
            print(item_table(items, options_.form, options_.keys_only));
            return;
        }
        if (format_ != OutputFormat::json) {
            print(item_lines(items, options_.form, options_.keys_only));
            return;
        }
        std::string text;
        for (const kvstore::Item& item : items) {
            text += std::exchange(any_, true) ? "," : "";
            text += item_json(item, options_.keys_only).dump(-1, ' ', false, Json::error_handler_t::replace);
        }
        print(text);
    }

    const GetOptions& options_;
    OutputFormat format_;
    std::optional<client::ReadResult> first_;  // the first page, without its items
    std::uint64_t count_ = 0;
    bool any_ = false;
};

Answer<void> take_past(kvstore::Range& range, const GetOptions& options) {
    if (!options.revision.empty() && !options.at.empty()) {
        return refuse_input("--rev and --at cannot be combined; give either a revision or a time");
    }
    range.revision = TRY(optional_revision(options.revision));
    if (!options.at.empty()) {
        range.at = TRY(time_argument(options.at));
    }
    return {};
}

Answer<kvstore::Range> range_of(const GetOptions& options) {
    TRY(options.keys.check("get"));
    if (options.replica && options.consistency != Consistency::stale) {
        return refuse_input("--replica requires --consistency stale");
    }
    kvstore::Range range;
    range.keys_only = options.keys_only;
    range.count_only = options.count;
    range.reverse = options.reverse;
    TRY(take_past(range, options));
    KeyRange keys = TRY(options.keys.read(options.form));
    range.begin = std::move(keys.begin);
    range.end = std::move(keys.end);
    return range;
}

Answer<Exit> get(const Globals& globals, const GetOptions& options) {
    const kvstore::Range range = TRY(range_of(options));
    if (options.responses) {
        if (range.end || options.count || options.keys_only || options.proof.wanted() ||
            options.consistency == Consistency::stale) {
            return refuse_input(
                "--responses compares the value of a single key; it cannot be combined with --prefix, --to, --count, "
                "--keys-only, --proof, --proof-state or --consistency stale");
        }
        // A Byzantine replica may lie about one query and not about another, so this must be the query of a plain get.
        kvstore::Range query = range;
        query.limit = client::page_limit(options.limit);
        return get_with_responses(globals, query, options.form);
    }
    if (options.proof.wanted()) {
        if (range.revision || range.at || options.count || options.keys_only ||
            options.consistency == Consistency::stale) {
            return refuse_input(
                "--proof and --proof-state cannot be combined with --rev, --at, --count, --keys-only or --consistency "
                "stale");
        }
        if (range.end && options.proof.state.empty()) {
            return refuse_input("--proof applies to a single key; use --proof-state with --prefix or --to");
        }
        if (range.end) {
            return get_range_with_proof(globals, range, options.limit, options.form, options.proof);
        }
        return get_with_proof(globals, range.begin, options.form, options.proof);
    }
    Connection connection = TRY(connect(globals, {.shared = true}));
    const auto is_unknown = [&] { return options.replica && !connection.client->cluster().replica(*options.replica); };
    if (is_unknown()) {
        (void)connection.client->poll_status_sync();  // refresh the membership: the replica may have joined recently
    }
    if (is_unknown()) {
        return refuse_input(
            fmt::format("there is no replica {}; `loyal status` lists the replica IDs", *options.replica));
    }
    std::optional<client::StaleSource> stale;
    if (options.consistency == Consistency::stale) {
        stale.emplace();
        if (options.replica) {
            stale->from = consensus::ReplicaId(*options.replica);
        }
    }
    client::RangePages pages(*connection.client, range, options.limit, stale);
    RangePrinter printer(options, globals.format);
    UndecryptableValues undecryptable(globals);
    for (bool first = true;; first = false) {
        const auto failed = [first](const client::Failure& failure) {
            const bool is_cut = !first && failure.status == kvstore::Status::compacted;
            return is_cut ? Failure{Exit::negative, "compacted", failure.why} : failure_of_read(failure);
        };
        client::ReadResult page;
        const bool got = TRY(pages.next(page).transform_error(failed));
        if (!got) {
            printer.finish(pages.more());
            TRY(undecryptable.check());
            return Exit::done;
        }
        page.revision = *pages.store_revision();  // The output describes the store, also with --rev.
        if (!range.end) {
            return print_one(globals, options, page);
        }
        undecryptable.remove_from(page.range.items);
        printer.take(std::move(page));
        TRY(finish_output());
    }
}

}  // namespace

void add_get_command(CLI::App& app, CommandContext& context) {
    auto options = std::make_shared<GetOptions>();
    CLI::App* command = add_command(
        app, "get",
        "Read a key, or all keys in a prefix or range\n"
        "All keys are read at a single revision",
        "loyal get greeting\n  loyal get --prefix users/ --keys-only\n  loyal get a --to b --limit 10 --reverse\n"
        "  loyal get greeting --rev 17\n  loyal get greeting --at 2026-03-01T12:00:00Z\n"
        "  loyal get greeting --consistency stale -w json\n  loyal get greeting --responses");
    options->keys.add_to(command);
    command->add_option("--rev", options->revision, "Read at this revision (default: the latest)")->type_name("R");
    command
        ->add_option("--at", options->at,
                     "Read the state at this time, given in RFC 3339 with a time zone or as a cluster timestamp <Unix "
                     "ms>.<counter> (default: the latest state)")
        ->type_name("TIME");
    command->add_option("--limit", options->limit, "Maximum number of keys to return (default: 0, no limit)");
    command->add_flag("--keys-only", options->keys_only, "Print only the keys, without their values");
    command->add_flag("--reverse", options->reverse, "Return the keys in descending order");
    command->add_flag("--count", options->count, "Print only the number of matching keys")
        ->excludes("--limit", "--keys-only", "--reverse");
    command
        ->add_option("--consistency", options->consistency,
                     "Read consistency: linearizable (default) is confirmed by a quorum; stale trusts a single "
                     "replica, which may be out of date or faulty")
        ->type_name("LEVEL")
        ->transform(choice(std::map<std::string, Consistency>{{"linearizable", Consistency::linearizable},
                                                              {"stale", Consistency::stale}}));
    command->add_option("--replica", options->replica,
                        "ID of the replica to read from; requires --consistency stale (default: any replica)");
    command->add_flag("--responses", options->responses,
                      "Also read the key from each replica separately, and show which replicas were outvoted");
    add_get_proof_options(command, options->proof);
    add_text_form(command, options->form);
    when_chosen(command, context, [&context, options] { return get(context.globals, *options); });
}

}  // namespace loyal::cli
