// `loyal import`: writes the records of a file or pipe to the store. A file is validated completely before the first
// record is sent, so a malformed line leaves the store unchanged. A pipe of plain TSV or JSON lines is streamed
// instead: the import stops at a malformed line and reports how many records were imported before it. With --resume,
// progress through a file is saved in a small state file (cli/data/import_state.h).
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <cstring>
#include <deque>
#include <memory>
#include <optional>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "base/arguments/path_arguments.h"
#include "base/files.h"
#include "cli/command.h"
#include "cli/data/dialect_options.h"
#include "cli/data/import_state.h"
#include "cli/data/transfer_progress.h"
#include "cli/data/write_pipeline.h"
#include "cli/formats/record_input.h"
#include "cli/terminal/bytes_argument.h"
#include "cli/terminal/interrupt.h"
#include "cli/terminal/keyring_option.h"
#include "cli/terminal/progress.h"
#include "crypto/encrypted_value.h"

namespace loyal::cli {

namespace {

constexpr std::uint64_t import_timeout_ms = 30'000;  // per record; long enough for several view changes
constexpr std::size_t dry_run_records = 10;
constexpr std::chrono::milliseconds state_interval(250);
// How long an interrupted import waits for outstanding responses.
constexpr std::chrono::seconds interrupted_wait(2);

struct ImportOptions {
    std::string path;
    Dialect dialect;
    bool dry_run = false;
    std::string resume;  // path of the state file; empty without --resume
};

struct Input {
    FileHandle file;
    std::string name = "standard input";
    RecordInput source;
    std::uint64_t stored_lines = 0;        // lines imported by an earlier run
    std::optional<std::uint64_t> records;  // number of remaining records; set once the whole input has been validated
    std::vector<Record> first_records;

    // Returns the unit in which positions in `source` are reported.
    [[nodiscard]] const char* unit() const { return source.converted ? "record" : "line"; }
    [[nodiscard]] Failure named(Failure failure) const {
        failure.message.insert(0, name + ": ");
        return failure;
    }
    [[nodiscard]] std::unexpected<Failure> unsent(Failure failure) const {
        failure.message += stored_lines == 0 ? "; nothing was sent, and 0 records were stored"
                                             : fmt::format(
                                                   "; nothing was sent in this run, and the first {} lines were "
                                                   "imported earlier; correct the line and run the same command again",
                                                   stored_lines);
        return std::unexpected(named(std::move(failure)));
    }
};

// Reads the rest of the input and counts its records.
Answer<void> check_all(const Globals& globals, Input& input) {
    const crypto::Keyring keyring = TRY(keyring_of(globals));
    RecordReader reader = TRY(RecordReader::open(input.source));
    ProgressLine progress;
    for (input.records = 0;; ++*input.records) {
        Answer<std::optional<Record>> record = reader.next();
        if (!record) {
            return input.unsent(record.error());
        }
        if (!*record) {
            return {};
        }
        if (const Result<void> fits = crypto::check_plain_value(keyring, (*record)->key, (*record)->value);
            !fits && !globals.raw_values) {
            return input.unsent(failure_of(fits.error()));
        }
        if (input.first_records.size() < dry_run_records) {
            input.first_records.push_back(std::move(**record));
        }
        if (progress.due() && input.source.size) {
            progress.show("checking " + ProgressLine::bar(static_cast<double>(reader.lines().offset()) /
                                                          static_cast<double>(*input.source.size)));
        }
    }
}

Answer<Input> open_input(const ImportOptions& options) {
    TRY(check_dialect(options.dialect));
    Input input;
    int descriptor = STDIN_FILENO;
    if (options.path == "-") {
        TRY(check_standard_input());
    } else {
        input.name = options.path;
        input.file = FileHandle(::open(options.path.c_str(), O_RDONLY | O_CLOEXEC));
        descriptor = input.file.get();
    }
    struct stat status{};
    if (descriptor < 0 || ::fstat(descriptor, &status) != 0) {
        return refuse_input(fmt::format("cannot open {}: {}", input.name, std::strerror(errno)));
    }
    if (S_ISDIR(status.st_mode)) {
        return refuse_input(input.name + " is a directory; give the path of a file");
    }
    if (!S_ISREG(status.st_mode) && !options.resume.empty()) {
        return refuse_input(
            fmt::format("--resume requires a regular file as input, but {} is not one; save the input to a file first",
                        input.name));
    }
    Answer<RecordInput> source = open_records(descriptor, input.name, options.dialect);
    if (!source) {
        return input.unsent(source.error());
    }
    input.source = std::move(*source);
    return input;
}

// Maintains the state file of a resumable import, and tracks the submitted lines that it does not cover yet.
class Resumption {
 public:
    Resumption(std::string path, const Input& input, std::string cluster_id, TransferSettings settings)
        : path_(std::move(path)), digest_(input.source.text.descriptor) {
        state_.cluster_id = std::move(cluster_id);
        state_.settings = std::move(settings);
        state_.input = input.name;
        state_.format = input.source.format;
        descriptor_ = input.source.text.descriptor;
    }

    // If the state file exists, moves the start of `input` to the saved position. Fails with exit code 2 if the state
    // belongs to a different cluster or input file, or to other settings.
    [[nodiscard]] Answer<void> take_up(Input& input);
    void submitted(std::uint64_t line, std::uint64_t offset) { submitted_.push_back({line, offset}); }
    [[nodiscard]] bool due() const { return std::chrono::steady_clock::now() - written_ >= state_interval; }
    // Records in the state file that all lines before line `done_below` have been imported.
    [[nodiscard]] Answer<void> write(std::uint64_t done_below);
    // Deletes the state file after the import has completed.
    void remove() const { (void)::unlink(path_.c_str()); }

    [[nodiscard]] const std::string& path() const { return path_; }
    [[nodiscard]] std::uint64_t line() const { return state_.line; }

 private:
    struct Submitted {
        std::uint64_t line = 0;
        std::uint64_t offset = 0;  // byte offset just past the line
    };
    std::string path_;
    int descriptor_ = -1;
    ImportState state_;
    InputDigest digest_;
    std::deque<Submitted> submitted_;
    std::chrono::steady_clock::time_point written_ = std::chrono::steady_clock::now();
};

Answer<void> Resumption::take_up(Input& input) {
    const std::optional<ImportState> found = TRY(read_import_state(path_));
    if (!found) {
        return {};
    }
    const ImportState& state = *found;
    const auto differs = [&](const std::string& how) {
        return refuse_input(
            fmt::format("state file {} belongs to another import: {}; give --resume a different file, or delete this "
                        "one to start over",
                        path_, how));
    };
    if (state.cluster_id != state_.cluster_id) {
        return differs("it was written for a different cluster");
    }
    // An import that has stored nothing may gain a setting, such as the keyring that its first run lacked.
    const bool only_adds = state.line == 0 && std::ranges::includes(state_.settings, state.settings);
    if (const auto difference = settings_difference(state.settings, state_.settings); difference && !only_adds) {
        return refuse_input(
            fmt::format("cannot resume the import in {}: {}; repeat the original command, or delete that file to "
                        "start over",
                        path_, *difference));
    }
    if (state.format != state_.format) {
        return differs("it was written for a different input format");
    }
    const Answer<void> read = digest_.advance_to(state.offset);
    if (!read || digest_.digest() != state.prefix) {
        return differs(
            fmt::format("the input differs from {} ({} bytes then, {} now) within the {} bytes already imported",
                        state.input, state.size, input.source.size.value_or(0), state.offset));
    }
    if (state.line > 0) {
        input.source.text = {descriptor_, state.offset, state.line};
    }
    input.stored_lines = state.line;
    state_.offset = state.offset;
    state_.line = state.line;
    return {};
}

Answer<void> Resumption::write(std::uint64_t done_below) {
    written_ = std::chrono::steady_clock::now();
    for (; !submitted_.empty() && submitted_.front().line < done_below; submitted_.pop_front()) {
        state_.line = submitted_.front().line;
        state_.offset = submitted_.front().offset;
    }
    TRY(digest_.advance_to(state_.offset));
    struct stat status{};
    if (::fstat(descriptor_, &status) == 0) {
        state_.size = static_cast<std::uint64_t>(status.st_size);
        state_.modified_ns = status.st_mtim.tv_sec * 1'000'000'000 + status.st_mtim.tv_nsec;
    }
    state_.prefix = digest_.digest();
    return write_import_state(path_, state_);
}

struct Sent {
    PipelineSummary summary;
    std::optional<Failure> bad_line;
    std::optional<Failure> no_state;  // set if the state file could not be written
    bool interrupted = false;
    double seconds = 0.0;
};

// Sends records, starting with the first one not yet imported, until the input is exhausted or an error occurs.
class Sender {
 public:
    Sender(const Input& input, RecordReader& reader, client::Client& client, Resumption* resumption)
        : input_(input),
          client_(client),
          resumption_(resumption),
          stop_(catch_interrupt(SecondInterrupt::ends_program)),
          pipeline_(client),
          reader_(reader) {
        pipeline_.stop_when(stop_);
        reader_.lines().stop_when(stop_);
        if (resumption_ != nullptr) {
            pipeline_.accept_stored_records();  // The state file can lag behind the records that an earlier run stored.
        }
    }

    Sent send() {
        while (!stop_ && send_next()) {
            if (progress_.due()) {
                progress_.show(transfer_text(progress_now()));
            }
            if (resumption_ != nullptr && resumption_->due()) {
                store_state();
            }
        }
        sent_.interrupted = stop_;
        if (stop_ && !pipeline_.settle(interrupted_wait)) {
            client_.close();  // completes the requests that are still in flight
        }
        sent_.summary = pipeline_.finish();
        store_state();
        sent_.seconds = elapsed();
        return std::move(sent_);
    }

 private:
    // Submits the next record. Returns false at the end of the input or after any error.
    bool send_next() {
        Answer<std::optional<Record>> record = reader_.next();
        if (!record) {
            sent_.bad_line = input_.named(record.error());
            return false;
        }
        if (!*record || sent_.no_state) {
            return false;
        }
        const std::uint64_t line = reader_.lines().number();
        if (!pipeline_.submit(kvstore::Put{std::move((*record)->key), std::move((*record)->value)}, line)) {
            return false;
        }
        if (resumption_ != nullptr) {
            resumption_->submitted(line, reader_.lines().offset());
        }
        return true;
    }

    void store_state() {
        if (resumption_ == nullptr || sent_.no_state) {
            return;
        }
        const Answer<void> written = resumption_->write(pipeline_.done_below());
        if (!written) {
            sent_.no_state = written.error();
        }
    }

    [[nodiscard]] TransferProgress progress_now() const {
        TransferProgress now;
        now.records = pipeline_.answered();
        now.bytes = reader_.lines().offset() - input_.source.text.begin;
        now.done = reader_.lines().offset();
        now.done_before = input_.source.text.begin;
        now.all = input_.source.size;
        now.seconds = elapsed();
        return now;
    }

    [[nodiscard]] double elapsed() const {
        return std::chrono::duration<double>(std::chrono::steady_clock::now() - begin_).count();
    }

    const Input& input_;
    client::Client& client_;
    Resumption* resumption_;
    const std::atomic<bool>& stop_;
    Sent sent_;
    WritePipeline pipeline_;
    RecordReader& reader_;
    ProgressLine progress_;
    std::chrono::steady_clock::time_point begin_ = std::chrono::steady_clock::now();
};

// Returns the sentence that explains how to continue a stopped import.
std::string remedy(const Input& input, const Resumption* resumption) {
    if (resumption == nullptr) {
        return "It is safe to run the same import again.";
    }
    return fmt::format("{} 1 to {} are stored; run the same command again to resume after them.",
                       input.source.converted ? "Records" : "Lines", resumption->line());
}

// Returns the failure that stopped the import early, or nullopt if the import completed.
std::optional<Failure> failure_in(const Sent& sent, const Input& input, const Resumption* resumption) {
    const PipelineSummary& summary = sent.summary;
    if (summary.failure && !sent.interrupted) {
        Failure failure = *summary.failure;
        failure.message = fmt::format(
            "{} records were imported, and {} more may have been; the first failure was at {} {}: {} {}", summary.done,
            summary.unknown, input.unit(), summary.failed_tag, failure.message,
            failure.code == rule_violation_code ? "(remove such records from the input, and continue with --resume)"
                                                : remedy(input, resumption));
        return failure;
    }
    if (sent.interrupted) {
        return Failure{Exit::negative, "interrupted",
                       fmt::format("interrupted: {} records were imported, and {} more may have been. {}", summary.done,
                                   summary.unknown, remedy(input, resumption))};
    }
    if (sent.bad_line) {
        Failure failure = *sent.bad_line;
        failure.message += fmt::format(
            "; only the {} records before this line were imported; correct the line, then import the remaining lines "
            "or the whole input again",
            summary.done);
        return failure;
    }
    if (sent.no_state) {
        Failure failure = *sent.no_state;
        failure.message += fmt::format("; {} records were imported, and the import stopped there", summary.done);
        return failure;
    }
    if (input.records && *input.records != summary.done) {
        return Failure{Exit::usage, "bad_input",
                       fmt::format("{} changed during the import: {} of {} records were imported; run the import again",
                                   input.name, summary.done, *input.records)};
    }
    return std::nullopt;
}

std::string read_as(const Input& input) {
    return fmt::format("{}", fmt::join(input.source.reading.as, "; "));
}

void print_with_reading(Json document, const Input& input) {
    document["read_as"] = read_as(input);
    document["warnings"] = input.source.reading.warnings;
    print_json(document);
}

void print_warnings(const Input& input) {
    for (const std::string& warning : input.source.reading.warnings) {
        print_error(fmt::format("warning: {}: {}\n", input.name, warning));
    }
}

void show_dry_run(const Globals& globals, const Input& input) {
    Json items = Json::array();
    std::vector<std::vector<std::string>> rows = {{"KEY", "VALUE"}};
    for (const Record& record : input.first_records) {
        items.push_back({{"key", json_of(record.key)}, {"value", json_of(record.value)}});
        rows.push_back({listed_key(record.key, TextForm::plain), listed_value(record.value, TextForm::plain)});
    }
    if (globals.format == OutputFormat::json) {
        print_with_reading({{"records", *input.records}, {"items", items}}, input);
        return;
    }
    print_warnings(input);
    print(fmt::format("read as {}\n\n{}\n{} records would be imported; nothing was sent\n", read_as(input),
                      table(rows, cell_columns_max), *input.records));
}

Answer<Exit> import_records(const Globals& globals, const ImportOptions& options) {
    Input input = TRY(open_input(options));
    std::optional<Resumption> resumption;
    if (!options.resume.empty()) {
        const config::Cluster cluster = TRY(load_cluster_of(globals.cluster));
        TransferSettings settings = TRY(transfer_settings_of(globals, cluster));
        settings.merge(dialect_settings(options.dialect));
        resumption.emplace(options.resume, input, cluster.cluster_id.hex(), std::move(settings));
        TRY(resumption->take_up(input));
    }
    if (input.source.size || options.dry_run) {
        TRY(check_all(globals, input));
    }
    if (options.dry_run) {
        show_dry_run(globals, input);
        return Exit::done;
    }
    Connection connection =
        TRY(connect(globals, {.fallback_key = "default", .timeout_ms = import_timeout_ms, .fail_fast = true}));
    RecordReader reader = TRY(RecordReader::open(input.source));
    const Sent sent = Sender(input, reader, *connection.client, resumption ? &*resumption : nullptr).send();
    if (std::optional<Failure> failure = failure_in(sent, input, resumption ? &*resumption : nullptr)) {
        const bool promises_no_change = failure->exit != Exit::integrity && failure->exit != Exit::internal;
        if (promises_no_change && sent.summary.done + sent.summary.unknown > 0) {
            failure->exit = Exit::maybe_applied;
        }
        return std::unexpected(std::move(*failure));
    }
    if (resumption) {
        resumption->remove();
    }
    const std::uint64_t done = sent.summary.done;
    const double rate = sent.seconds > 0.0 ? static_cast<double>(done) / sent.seconds : 0.0;
    if (globals.format == OutputFormat::json) {
        Json document = {{"records", done}, {"seconds", sent.seconds}, {"records_per_s", rate}};
        if (resumption) {
            document["resumed_after_line"] = input.stored_lines;
        }
        print_with_reading(std::move(document), input);
        return Exit::done;
    }
    if (input.source.converted) {
        print_error(fmt::format("note: {} was read as {}\n", input.name, read_as(input)));
    }
    print_warnings(input);
    print(fmt::format(
        "{} records imported in {:.2f} s, {:.0f} per second{}\n", done, sent.seconds, rate,
        input.stored_lines == 0 ? "" : fmt::format(", resumed after {} {}", input.unit(), input.stored_lines)));
    return Exit::done;
}

}  // namespace

void add_import_command(CLI::App& app, CommandContext& context) {
    auto options = std::make_shared<ImportOptions>();
    CLI::App* command =
        add_command(app, "import",
                    "Import keys and values from a file\n"
                    "It reads TSV, CSV, JSON, .env and .properties files, and the exports of etcd and Consul",
                    "loyal import packages.tsv\n  dpkg-query -W | loyal import -\n"
                    "  loyal import cities.csv --columns city,population --dry-run\n"
                    "  etcdctl get --prefix app/ -w json | loyal import -\n"
                    "  consul kv export app/ | loyal import -\n"
                    "  loyal import large.jsonl --resume large.state\n\n"
                    "Format options that are not given are detected from the input. If the input is ambiguous, the "
                    "import fails and names the option to give.");
    add_path_option(command, "file", options->path, "File to import, or - for standard input")
        ->required()
        ->check(standard_stream());
    command->add_flag("--dry-run", options->dry_run,
                      "Validate the whole input and show its first 10 records, without contacting the cluster");
    add_dialect_options(command, options->dialect);
    add_path_option(command, "--resume", options->resume,
                    "Save progress in this file, and resume from it if it exists; the file is deleted when the import "
                    "completes")
        ->type_name("STATE_FILE");
    when_chosen(command, context, [&context, options] { return import_records(context.globals, *options); });
}

}  // namespace loyal::cli
