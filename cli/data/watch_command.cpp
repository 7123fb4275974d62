// `loyal watch`: prints one line for each change to a key, prefix or range until it is interrupted.
#include <atomic>
#include <chrono>
#include <cstdio>
#include <memory>
#include <mutex>

#include <fmt/format.h>
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "base/sync/condition_variable.h"
#include "base/text/phrases.h"
#include "cli/command.h"
#include "cli/data/item_text.h"
#include "cli/data/key_range.h"
#include "cli/data/undecryptable_values.h"
#include "cli/formats/record_format.h"
#include "cli/terminal/broken_pipe.h"
#include "cli/terminal/interrupt.h"

namespace loyal::cli {

namespace {

using client::WatchNews;
constexpr std::uint64_t progress_every_ms = 1'000;

struct WatchArguments {
    KeyRangeArguments keys;
    std::optional<std::uint64_t> revision;
    bool previous = false;
    bool authors = false;
    bool keys_only = false;
    bool progress = false;
    std::uint64_t limit = 0;
    TextForm form = TextForm::plain;
};

Answer<client::WatchOptions> watched(const WatchArguments& arguments) {
    TRY(arguments.keys.check("watch"));
    if (arguments.revision == std::uint64_t{0}) {
        return refuse_input("--rev must be at least 1; omit it to watch only future changes");
    }
    KeyRange keys = TRY(arguments.keys.read(arguments.form));
    client::WatchOptions options;
    options.begin = std::move(keys.begin);
    options.end = std::move(keys.end);
    if (arguments.revision) {
        options.from = kvstore::Revision(*arguments.revision);
    }
    options.want_previous = arguments.previous;
    options.want_authors = arguments.authors;
    options.keys_only = arguments.keys_only;
    options.progress_ms = arguments.progress ? progress_every_ms : 0;
    return options;
}

Json json_of_record(const kvstore::KeyRecord& record, bool keys_only) {
    return {{"value", keys_only ? Json() : json_of(record.value)},
            {"revision", record.id.revision.value},
            {"version", record.version},
            {"timestamp", json_of(record.timestamp)}};
}

Json json_of_change(const kvstore::Change& change, const WatchArguments& arguments) {
    const bool deleted = change.now.version == 0;
    Json document = {{"type", deleted ? "delete" : "put"},
                     {"key", json_of(change.key)},
                     {"value", deleted || arguments.keys_only ? Json() : json_of(change.now.value)},
                     {"revision", change.now.id.revision.value},
                     {"part", change.now.id.part},
                     {"created", deleted ? Json() : Json(change.now.created.value)},
                     {"version", change.now.version},
                     {"timestamp", json_of(change.now.timestamp)},
                     {"lease", change.now.lease.value == 0 ? Json() : Json(change.now.lease.value)}};
    document["create_revision"] = Json(document["created"]);
    if (arguments.authors) {
        document.update(author_json(change.author, change.organization));
    }
    if (arguments.previous) {
        document["previous"] = change.previous ? json_of_record(*change.previous, arguments.keys_only) : Json();
    }
    return document;
}

// Prints on the client's thread, so that a slow reader of the output delays the watch instead of filling memory.
class WatchPrinter {
 public:
    WatchPrinter(const WatchArguments& arguments, const Globals& globals)
        : arguments_(arguments), format_(globals.format), undecryptable_(globals) {}

    void on(const WatchNews& news) {
        if (over_) {
            return;
        }
        switch (news.kind) {
            case WatchNews::Kind::started: break;
            case WatchNews::Kind::changes:
                for (const kvstore::Change& change : news.changes) {
                    show(change);
                    if (arguments_.limit != 0 && ++events_printed_ == arguments_.limit) {
                        return finish({});
                    }
                }
                break;
            case WatchNews::Kind::progress: show_progress(news.revision); break;
            case WatchNews::Kind::behind:
                print_error("note: this watch has fallen behind and is catching up from the key history\n");
                break;
            case WatchNews::Kind::ended: return finish(failure_of_watch(news));
        }
        if (std::fflush(stdout) != 0) {
            finish({});  // the output is closed or failed; finish_output() reports the error
        }
    }
    // Waits up to `time` and returns true if the watch has finished.
    [[nodiscard]] bool wait(std::chrono::milliseconds time) {
        std::unique_lock lock(mutex_);
        return ended_.wait_for(lock, time, [this] { return over_.load(); });
    }
    [[nodiscard]] std::optional<Failure> failure() {
        const std::lock_guard lock(mutex_);
        return failure_;
    }

 private:
    static Failure failure_of_watch(const WatchNews& news) {
        if (news.undecryptable) {
            return {Exit::integrity, "cannot_decrypt", news.why};
        }
        if (news.rolled_back) {
            return {Exit::integrity, "rolled_back", news.why};
        }
        switch (news.ending) {
            case WatchNews::Ending::compacted:
                return {Exit::negative, "compacted", fmt::format("{} (--rev {})", news.why, news.revision.value)};
            case WatchNews::Ending::denied: return {Exit::not_allowed, "denied", news.why};
            case WatchNews::Ending::invalid: return {Exit::usage, "bad_input", news.why};
            case WatchNews::Ending::too_many: return {Exit::not_applied, "too_many_watches", news.why};
            case WatchNews::Ending::unavailable:
            case WatchNews::Ending::closed: break;
        }
        return {Exit::not_applied, "unavailable", news.why};
    }
    void finish(std::optional<Failure> failure) {
        (void)std::fflush(stdout);
        {
            const std::lock_guard lock(mutex_);
            over_ = true;
            failure_ = std::move(failure);
        }
        ended_.notify_all();
    }
    // Formats a key or value. Misleading text is quoted on a terminal; other output uses the escaping of `export`.
    [[nodiscard]] std::string field(ByteView bytes, bool is_key = false) const {
        if (arguments_.form != TextForm::plain) {
            return text_in_form(bytes, arguments_.form);
        }
        if (output_is_terminal()) {
            return is_key ? shown_key(text_of(bytes)) : shown_text(text_of(bytes));
        }
        const std::string line = write_record(bytes, {}, RecordFormat::tsv);
        return line.substr(0, line.size() - 1);
    }
    void show(const kvstore::Change& change) {
        const bool lacks_value = undecryptable_.note(change.key, change.now.value);
        const bool lacks_previous =
            arguments_.previous && change.previous && undecryptable_.note(change.key, change.previous->value);
        if (format_ == OutputFormat::json) {
            Json document = json_of_change(change, arguments_);
            if (lacks_value) {
                document["undecryptable"] = true;
            }
            if (lacks_previous) {
                document["previous"]["undecryptable"] = true;
            }
            return print_json(document);
        }
        const bool deleted = change.now.version == 0;
        std::string line;
        if (arguments_.authors) {
            line = format_ == OutputFormat::table ? author_text(change.author, change.organization)
                                                  : author_column_.text(change.author, change.organization);
            line += "\t";
        }
        if (format_ == OutputFormat::table) {
            line += fmt::format("{:>10}  {}  ", change.now.id.revision.value, rfc3339(change.now.timestamp.wall_ms()));
        }
        line += fmt::format("{}\t{}", deleted ? "DELETE" : "PUT", field(change.key, true));
        if (!deleted && !arguments_.keys_only) {
            line += "\t" + field(change.now.value);
        }
        if (arguments_.previous && !arguments_.keys_only) {
            line += "\t" + (change.previous ? field(change.previous->value) : std::string());
        }
        print(line + "\n");
    }
    void show_progress(kvstore::Revision revision) const {
        if (format_ == OutputFormat::json) {
            print_json(Json{{"type", "progress"}, {"revision", revision.value}});
        } else {
            print(fmt::format("PROGRESS\t{}\n", revision.value));
        }
    }

    const WatchArguments& arguments_;
    OutputFormat format_;
    UndecryptableValues undecryptable_;
    AuthorColumn author_column_;
    std::uint64_t events_printed_ = 0;
    std::mutex mutex_;
    ConditionVariable ended_;
    std::atomic<bool> over_ = false;
    std::optional<Failure> failure_;
};

Answer<Exit> watch(const Globals& globals, const WatchArguments& arguments) {
    const client::WatchOptions options = TRY(watched(arguments));
    if (arguments.previous && arguments.keys_only && globals.format != OutputFormat::json) {
        return refuse_input("--keys-only omits the value that --prev prints; omit one of them, or use -w json");
    }
    Connection connection = TRY(connect(globals));
    const std::atomic<bool>& interrupted = catch_interrupt(SecondInterrupt::ends_program);
    WatchPrinter printer(arguments, globals);
    (void)connection.client->watch(options, [&printer](const WatchNews& news) { printer.on(news); });
    while (!interrupted && !printer.wait(std::chrono::milliseconds(50)) && !output_is_closed()) {
    }
    const std::optional<Failure> failure = interrupted ? std::nullopt : printer.failure();
    connection.client->close();
    if (failure) {
        return std::unexpected(*failure);
    }
    return Exit::done;
}

}  // namespace

void add_watch_command(CLI::App& app, CommandContext& context) {
    auto arguments = std::make_shared<WatchArguments>();
    CLI::App* command = add_command(app, "watch", "Print every change to a key, prefix or range until Ctrl-C",
                                    "loyal watch greeting\n  loyal watch --prefix users/ --rev 1200 --prev\n"
                                    "  loyal watch a --to b --limit 10 -w json");
    arguments->keys.add_to(command);
    command->add_option("--rev", arguments->revision,
                        "Start with the changes made at this revision (default: only future changes)");
    command->add_flag("--prev", arguments->previous, "Also print the previous value for each change");
    command->add_flag("--authors", arguments->authors,
                      "Show the client that signed each change, as the first column, and its organization");
    command->add_flag("--keys-only", arguments->keys_only, "Omit the values, which the auditor role may not read");
    command->add_flag("--progress", arguments->progress,
                      "Also print, at most once per second, the revision up to which all changes have been delivered");
    command->add_option("--limit", arguments->limit, "Exit after this many changes (default: 0, no limit)");
    add_text_form(command, arguments->form);
    when_chosen(command, context, [&context, arguments] { return watch(context.globals, *arguments); });
}

}  // namespace loyal::cli
