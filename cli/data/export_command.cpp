// `loyal export`: writes a snapshot of all keys and values, or of those under a prefix, in key order and in a format
// that `loyal import` reads. The output goes to standard output or to a file. An interrupted export to a file can be
// resumed (cli/data/export_file.h, cli/data/export_state.h).
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstring>
#include <functional>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "base/arguments/path_arguments.h"
#include "cli/command.h"
#include "cli/data/dialect_options.h"
#include "cli/data/export_file.h"
#include "cli/data/export_state.h"
#include "cli/data/transfer_progress.h"
#include "cli/data/undecryptable_values.h"
#include "cli/formats/csv_record.h"
#include "cli/formats/export_format.h"
#include "cli/formats/file_names.h"
#include "cli/terminal/broken_pipe.h"
#include "cli/terminal/bytes_argument.h"
#include "cli/terminal/choice.h"
#include "cli/terminal/interrupt.h"
#include "cli/terminal/model_arguments.h"
#include "cli/terminal/progress.h"
#include "client/encryption/system_values.h"
#include "client/recipes/page_read.h"
#include "kvstore/journal/journal.h"
#include "kvstore/operation/system_keys.h"

namespace loyal::cli {

namespace {

constexpr std::uint64_t page_timeout_ms = 30'000;  // generous, because an incomplete export is of little use

struct ExportOptions {
    std::string path;  // empty: standard output
    bool resume = false;
    bool no_snapshot = false;
    std::optional<std::string> prefix;
    std::string revision;  // empty: the current state
    std::optional<FileFormat> format;
    LeasedKeys leased = LeasedKeys::refuse;
    TextForm form = TextForm::plain;  // how `prefix` is encoded on the command line
};

// The destination of the exported records: a file or standard output.
class Sink {
 public:
    [[nodiscard]] static Answer<Sink> open(const ExportOptions& options, const ExportState& state,
                                           std::optional<OutputFile> resumed) {
        Sink sink;
        if (options.path.empty()) {
            return sink;
        }
        ExportFile file = TRY(resumed ? ExportFile::resume(std::move(*resumed), state.format, state.prefix)
                                      : ExportFile::create(options.path));
        sink.file_.emplace(std::move(file));
        sink.path_ = options.path;
        sink.is_new_ = !options.resume;
        return sink;
    }

    [[nodiscard]] Answer<void> append(const std::string& text) {
        if (file_) {
            return file_->append(text);
        }
        if (output_is_terminal()) {
            print(text);
            return finish_output();
        }
        const int error = write_all(STDOUT_FILENO, view_of(text));
        return error == 0 ? Answer<void>()
                          : refuse(Exit::internal, "io",
                                   fmt::format("cannot write to standard output: {}", std::strerror(error)));
    }
    // Stores `state` beside the file, unless this run has already stored the same.
    [[nodiscard]] Answer<void> keep(const ExportState& state) {
        if (file_ && kept_ != state) {
            TRY(write_export_state(path_, state));
            kept_ = state;
        }
        return {};
    }
    [[nodiscard]] Answer<void> remove_state() const { return file_ ? remove_export_state(path_) : Answer<void>(); }
    [[nodiscard]] Answer<void> sync() { return file_ ? file_->sync() : Answer<void>(); }
    [[nodiscard]] std::uint64_t records_before() const { return file_ ? file_->records_before() : 0; }
    [[nodiscard]] std::optional<Bytes> last_key() const { return file_ ? file_->last_key() : std::nullopt; }
    [[nodiscard]] bool began_empty() const { return !file_ || file_->began_empty(); }
    [[nodiscard]] bool is_file() const { return file_.has_value(); }
    // Deletes the file, unless it was opened with --resume. Returns true if it did.
    [[nodiscard]] bool remove_new_file() const {
        return is_new_ && ::unlink(path_.c_str()) == 0 && remove_state().has_value();
    }

 private:
    std::optional<ExportFile> file_;
    std::optional<ExportState> kept_;
    std::string path_;
    bool is_new_ = false;
};

struct Exported {
    std::uint64_t records = 0;  // records written by this run
    std::uint64_t bytes = 0;
    std::optional<kvstore::Revision> revision;  // absent with --no-snapshot
    std::uint64_t marked = 0;                   // records with a CSV cell that differs from the stored bytes
    std::uint64_t system_keys = 0;              // keys of rules, proposals and journals that were left out
};

// Reads a key range page by page and writes it to the sink, until the range is exhausted or an error occurs.
class Exporter {
 public:
    Exporter(client::Client& client, Sink& sink, ExportState state, UndecryptableValues& undecryptable)
        : client_(client), sink_(sink), state_(std::move(state)), undecryptable_(undecryptable) {
        if (sink_.is_file()) {  // On standard output, Ctrl-C simply terminates the process, as with any Unix filter.
            stop_ = &catch_interrupt(SecondInterrupt::ends_program);
        } else if (output_is_terminal()) {
            progress_.hide();
        }
    }

    [[nodiscard]] Answer<Exported> run(const kvstore::Range& range) {
        Exported exported;
        if (const Answer<void> kept = sink_.keep(state_); !kept) {
            return incomplete(kept.error(), exported);
        }
        count(range);
        const auto revisions = state_.is_snapshot ? client::PageRevisions::same : client::PageRevisions::latest;
        client::RangePages pages(client_, range, 0, std::nullopt, {}, revisions);
        for (const client::Answer<client::ReadResult>& page : pages) {
            if (stop_ != nullptr && *stop_) {
                return incomplete({Exit::negative, "interrupted", "interrupted by a signal"}, exported);
            }
            if (!page) {
                return incomplete(read_failure(page.error()), exported);
            }
            exported.revision = pages.revision();
            if (const Answer<void> written = take(*page, exported); !written) {
                return incomplete(written.error(), exported);
            }
            if (progress_.due()) {
                progress_.show(transfer_text(progress_of(exported)));
            }
        }
        const std::string closing(export_closing(state_.format, sink_.records_before() + exported.records == 0));
        if (const Answer<void> synced = sink_.append(closing).and_then([this] { return sink_.sync(); }); !synced) {
            return incomplete(synced.error(), exported);
        }
        TRY(sink_.remove_state());
        return exported;
    }

 private:
    // Counts the records to export, for the progress bar. This is done only on a terminal, because the replicas must
    // visit every key to count them.
    void count(kvstore::Range range) {
        if (!progress_.visible()) {
            return;
        }
        range.count_only = true;
        const client::ReadResult counted = client_.read_sync(range);
        if (counted.ok && !counted.range.more) {
            all_ = sink_.records_before() + counted.range.count;
        }
    }

    // Returns true for a key that the replicas maintain. A client may have written a key with such a name, so the
    // function checks the version's `seal_system` flag, which only a history read returns.
    [[nodiscard]] Answer<bool> omits(const kvstore::Item& item, std::optional<kvstore::Revision> revision) {
        if (kvstore::is_system_key(state_.prefix) || !client::has_system_key_form(item.key)) {
            return false;
        }
        // Recognize journal records by their format, which no other data has. A history read for each of them would
        // take longer than the export.
        if (kvstore::is_journal_key(item.key) &&
            (kvstore::decode_journal_entry(item.value) || kvstore::decode_journal_copy(item.value))) {
            return true;
        }
        // Read two versions, because the key may have been deleted since the page was read.
        kvstore::Range history{
            .begin = item.key, .limit = 2, .keys_only = true, .history = true, .authors = true, .seals = true};
        history.revision = revision;
        const client::ReadResult versions = client_.read_sync(history);
        TRY(client::answer_to(versions).transform_error(std::bind_front(&Exporter::read_failure, this)));
        return std::ranges::any_of(versions.range.items, [&item](const kvstore::Item& version) {
            return version.revision >= item.revision && version.seal.has(kvstore::seal_system);
        });
    }

    [[nodiscard]] Answer<void> take(const client::ReadResult& page, Exported& exported) {
        std::string text;
        std::vector<Record> records;
        const bool is_first = !std::exchange(has_begun_, true);
        if (is_first && sink_.began_empty() && !export_opening(state_.format).empty()) {
            text.append(export_opening(state_.format)).push_back('\n');
        }
        for (const kvstore::Item& item : page.range.items) {
            const bool is_omitted = TRY(omits(item, exported.revision));
            if (is_omitted) {
                ++exported.system_keys;
                continue;
            }
            const bool is_copied =
                TRY(item.lease.value == 0 ? Answer<bool>(true) : copies_leased_key(item.key, state_.leased));
            if (!is_copied) {
                continue;
            }
            if (undecryptable_.note(item.key, item.value)) {
                state_.lacks_keys = true;
                continue;
            }
            exported.marked +=
                state_.format == FileFormat::csv && (needs_mark(item.key) || needs_mark(item.value)) ? 1 : 0;
            records.push_back({item.key, item.value});
        }
        text += export_entries(records, state_.format, sink_.records_before() + exported.records == 0);
        state_.revision = exported.revision;
        TRY(sink_.keep(state_));
        TRY(sink_.append(text));
        exported.records += records.size();
        exported.bytes += text.size();
        return {};
    }

    [[nodiscard]] Failure read_failure(const client::Failure& failure) {
        is_compacted_ = failure.status == kvstore::Status::compacted;
        if (!is_compacted_) {
            return failure_of_read(failure);
        }
        return {Exit::negative, "compacted",
                fmt::format("the revision of its snapshot has been compacted; start a new export while the cluster "
                            "keeps more revisions (history_revisions), or give {}--no-snapshot to export each page at "
                            "the latest revision",
                            sink_.is_file() ? "--resume " : "")};
    }

    [[nodiscard]] std::unexpected<Failure> incomplete(Failure failure, const Exported& exported) {
        progress_.clear();
        if (failure.exit == Exit::usage && sink_.remove_new_file()) {
            return std::unexpected(std::move(failure));  // The corrected command must be able to create the file.
        }
        if (sink_.is_file()) {
            (void)sink_.sync();  // keep the records written so far
        }
        failure.message =
            fmt::format("the export is incomplete; it stopped after {} records: {}{}",
                        sink_.records_before() + exported.records, failure.message,
                        sink_.is_file() && !is_compacted_ ? "; run the same command with --resume to continue" : "");
        return std::unexpected(std::move(failure));
    }

    [[nodiscard]] TransferProgress progress_of(const Exported& exported) const {
        TransferProgress now;
        now.records = exported.records;
        now.bytes = exported.bytes;
        now.done = sink_.records_before() + exported.records;
        now.done_before = sink_.records_before();
        now.all = all_;
        now.seconds = std::chrono::duration<double>(std::chrono::steady_clock::now() - begin_).count();
        return now;
    }

    client::Client& client_;
    Sink& sink_;
    ExportState state_;
    UndecryptableValues& undecryptable_;
    bool has_begun_ = false;
    bool is_compacted_ = false;
    const std::atomic<bool>* stop_ = nullptr;
    std::optional<std::uint64_t> all_;
    ProgressLine progress_;
    std::chrono::steady_clock::time_point begin_ = std::chrono::steady_clock::now();
};

void note_reading(const Exported& exported, const std::string& path, FileFormat format) {
    if (exported.system_keys > 0) {
        print_error(
            fmt::format("note: {0} keys below {1} were left out, because the replicas keep rules, proposals and "
                        "journals there; --prefix '{1}' exports them\n",
                        exported.system_keys, kvstore::system_prefix));
    }
    if (exported.marked > 0) {
        print_error(fmt::format(
            "note: in {} records, a cell that is binary or looks like a formula starts with an added apostrophe; "
            "`loyal import` restores the original, and JSON needs no such marks\n",
            exported.marked));
    }
    if (format_of_name(path).value_or(format) != format || unsupported_extension(path)) {
        print_error("note: the file's name suggests another format; give the same --format to `loyal import`\n");
    }
}

// Returns what the command's own options ask for.
Answer<ExportState> requested_export(const Globals& globals, const ExportOptions& options) {
    const bool prints_json = options.path.empty() && globals.format == OutputFormat::json;
    const std::optional<FileFormat> chosen = options.format || !prints_json ? options.format : FileFormat::jsonl;
    ExportState state;
    state.prefix = TRY(decode_text(options.prefix.value_or(""), options.form, "prefix"));
    // The state of an interrupted export has its format, whatever the file's name suggests.
    const bool has_begun = options.resume && is_interrupted_export(options.path);
    state.format = TRY(chosen || has_begun ? Answer<FileFormat>(chosen.value_or(FileFormat::tsv))
                                           : export_format_of(options.path));
    state.leased = options.leased;
    state.is_snapshot = !options.no_snapshot;
    state.revision = TRY(optional_revision(options.revision));
    return state;
}

Answer<Exit> export_records(const Globals& globals, ExportOptions options) {
    // Without an argument, SIGPIPE ends the command quietly, which suits `loyal export | head`.
    std::optional<BrokenPipeAsError> broken_pipe;
    if (options.path == "-") {
        broken_pipe.emplace();
        options.path.clear();
    }
    if (options.resume && options.path.empty()) {
        return refuse_input("--resume requires the name of the export file to continue");
    }
    ExportState state = TRY(requested_export(globals, options));
    // Check the cluster file, the client key and the revision first, so that an error leaves no output file behind.
    Connection connection =
        TRY(connect(globals, {.fallback_key = "default", .timeout_ms = page_timeout_ms, .fail_fast = true}));
    state.cluster_id = connection.cluster.cluster_id.hex();
    state.settings = TRY(transfer_settings_of(globals, connection.cluster));
    std::optional<OutputFile> resumed;
    if (std::error_code ignored; options.resume && std::filesystem::exists(options.path, ignored)) {
        // Take the lock before reading what an earlier export has saved, so that no other export can change that.
        resumed = TRY(ExportFile::lock(options.path));
        state = TRY(resumed_export_state(options.path, state,
                                         {.prefix = options.prefix.has_value(), .format = options.format.has_value()}));
    }
    kvstore::Range range;
    range.begin = state.prefix;
    range.end = kvstore::end_of_prefix(state.prefix);
    range.revision = state.revision;
    if (!options.revision.empty()) {
        kvstore::Range first = range;
        first.limit = 1;
        first.keys_only = true;
        TRY(check_result(client::read_page_sync(*connection.client, first)));
    }
    Sink sink = TRY(Sink::open(options, state, std::move(resumed)));
    if (const std::optional<Bytes> last = sink.last_key()) {
        range.begin = kvstore::key_after(*last);
        if (range.begin.empty()) {
            range.end = range.begin = *last;  // the last possible key was exported, so the range is empty
        }
    }
    UndecryptableValues undecryptable(globals);
    const Exported exported = TRY(Exporter(*connection.client, sink, state, undecryptable).run(range));
    note_reading(exported, options.path, state.format);
    TRY(undecryptable.check());
    if (state.lacks_keys) {
        return refuse(Exit::integrity, "cannot_decrypt",
                      "the output lacks the keys whose values could not be decrypted before the export was resumed; "
                      "export again with their keyring (--keyring), or read the stored bytes (--raw-values)");
    }
    if (sink.is_file() && globals.format == OutputFormat::json) {
        print_json(Json{{"file", options.path},
                        {"records", sink.records_before() + exported.records},
                        {"records_before", sink.records_before()},
                        {"revision", exported.revision ? Json(exported.revision->value) : Json()}});
    } else if (sink.is_file()) {
        print(fmt::format("{}: {} records{}\n", options.path, sink.records_before() + exported.records,
                          sink.records_before() == 0 ? "" : fmt::format(", {} of them new", exported.records)));
    }
    return Exit::done;
}

}  // namespace

void add_export_command(CLI::App& app, CommandContext& context) {
    auto options = std::make_shared<ExportOptions>();
    CLI::App* command =
        add_command(app, "export",
                    "Export keys and values to a file\n"
                    "The keys are in order and from a single revision, in a format that `loyal import` reads",
                    "loyal export > all.tsv\n  loyal export --prefix users/ --format jsonl\n"
                    "  loyal export all.csv\n  loyal export all.jsonl --resume");
    add_path_option(command, "file", options->path,
                    "Output file, which must not exist unless --resume is given (default: -, standard output)")
        ->check(standard_stream());
    command->add_flag("--resume", options->resume,
                      "Continue an interrupted export with its prefix, format and revision, after the last complete "
                      "record in the file");
    command->add_option_function<std::string>(
        "--prefix", [options](const std::string& given) { options->prefix = given; },
        "Export only the keys with this prefix (default: all keys except rules and proposals)");
    command
        ->add_option("--rev", options->revision,
                     "Export the keys as they were at this revision, which must not be compacted (default: the latest)")
        ->type_name("R");
    command
        ->add_flag("--no-snapshot", options->no_snapshot,
                   "Read each page at the latest revision. Compaction cannot interrupt such an export, but it may "
                   "hold only part of a transaction")
        ->excludes("--rev");
    command
        ->add_option("--format", options->format,
                     "Output format (default: the file's extension; jsonl for standard output with -w json; "
                     "otherwise tsv)")
        ->type_name("FORMAT")
        ->transform(choice(std::map<std::string, FileFormat>{{"tsv", FileFormat::tsv},
                                                             {"csv", FileFormat::csv},
                                                             {"jsonl", FileFormat::jsonl},
                                                             {"json", FileFormat::json}}));
    add_leased_options(command, options->leased);
    add_text_form(command, options->form);
    for (const char* name : {"--hex", "--base64"}) {
        command->get_option(name)->needs("--prefix")->description("The value of --prefix has this encoding");
    }
    when_chosen(command, context, [&context, options] { return export_records(context.globals, *options); });
}

}  // namespace loyal::cli
