// `loyal journal` prints the verified changes below a journaled prefix as JSON lines (docs/develop/journal.md).
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <memory>
#include <thread>

#include <fmt/format.h>
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "base/arguments/path_arguments.h"
#include "base/files.h"
#include "base/safe_text.h"
#include "base/text/phrases.h"
#include "cli/command.h"
#include "cli/data/journal_position.h"
#include "cli/data/journal_text.h"
#include "cli/data/proof_commands.h"
#include "cli/terminal/broken_pipe.h"
#include "cli/terminal/bytes_argument.h"
#include "cli/terminal/interrupt.h"
#include "cli/terminal/keyring_option.h"
#include "client/proof/collect.h"

namespace loyal::cli {

namespace {

// A follower polls, because a watch would end at a compaction, and would not recheck the position.
constexpr std::chrono::milliseconds journal_poll{200};

struct JournalOptions {
    std::string prefix, position_file, proof, full_proof;
    std::optional<std::string> after;
    std::uint64_t limit = 0;
    bool follow = false, keys_only = false, compare = false, no_compare = false, verifiable = false,
         boundary_keys = false;
    TextForm form = TextForm::plain;

    [[nodiscard]] const std::string& proof_file() const { return proof.empty() ? full_proof : proof; }
};

// Prints a note, except with -w json, where standard error is reserved for an error.
void note_journal(const Globals& globals, const std::string& text) {
    if (globals.format != OutputFormat::json) {
        print_error("note: " + text + "\n");
    }
}

// Only the reader of a pipe knows which lines it has stored, so this command cannot keep the position for it.
Answer<void> check_output_for_position() {
    struct stat output{};
    if (::fstat(STDOUT_FILENO, &output) == 0 && (S_ISFIFO(output.st_mode) || S_ISSOCK(output.st_mode))) {
        return refuse_input(
            "--position cannot be used when the output is a pipe or socket, because the lines that a failing reader "
            "has not stored would be skipped. Append the output to a file (>> FILE), or have the reader store each "
            "line's \"position\" and pass the last one to --after");
    }
    return {};
}

Answer<proof::JournalReader> open_journal(const JournalOptions& options, client::Client& client, const Bytes& prefix,
                                          const SavedPosition& saved) {
    const auto covering = TRY(proof::journal_covering(client, prefix).transform_error(failure_of_journal));
    const std::string name = shown_key(text_of(prefix));
    if (covering != prefix && saved.entry.number != 0) {
        return refuse(Exit::integrity, "journal_diverged",
                      "the cluster no longer contains the journal of " + name +
                          ". Unless the position is from an unrelated cluster, a restore or rollback has lost it; "
                          "keep your copy as evidence");
    }
    if (covering != prefix) {
        return refuse(Exit::negative, "no_journal",
                      covering ? fmt::format("{} is part of the journal of {}; use that prefix, or `loyal history KEY`",
                                             name, shown_key(text_of(*covering)))
                               : name +
                                     " has no journal; `loyal rule list` shows the journals, and `loyal rule set "
                                     "PREFIX RULE --journal` starts one");
    }
    const auto values = options.keys_only ? proof::JournalValues::omitted : proof::JournalValues::included;
    if (!options.keys_only && client.read_sync(kvstore::Range{kvstore::journal_copies_prefix(prefix)}).denied) {
        return refuse(Exit::not_allowed, "not_allowed",
                      "reading the journal's values needs the permission to read all of " + name +
                          "; use --as or --key to select another client, or --keys-only with the auditor role");
    }
    auto reader = proof::JournalReader::open(client, prefix, values);
    if (!reader && reader.error().cause.status == kvstore::Status::denied) {
        return refuse(Exit::not_allowed, "not_allowed",
                      "reading the journal needs the auditor role or permission to read all of " + name +
                          "; use --as or --key to select another client");
    }
    return std::move(reader).transform_error(failure_of_journal);
}

class JournalFeed {
 public:
    JournalFeed(const Globals& globals, const JournalOptions& options, const Connection& connection,
                const crypto::Keyring& keyring, const proof::JournalReader& reader, const Bytes& prefix,
                SavedPosition saved)
        : globals_(globals),
          options_(options),
          connection_(connection),
          keyring_(keyring),
          reader_(reader),
          prefix_(prefix),
          at_(std::move(saved)),
          stored_(at_.text(prefix)),
          after_(at_.entry.number),
          last_(options.limit == 0 ? UINT64_MAX : after_ + std::min(options.limit, UINT64_MAX - after_)) {}

    [[nodiscard]] Answer<Exit> run() {
        TRY(print_page(after_));  // This only checks the position.
        const std::string cluster = SavedPosition::cluster_tag(connection_.cluster.cluster_id);
        const bool compares = options_.compare || (!options_.no_compare && at_.compared != cluster);
        if (compares) {
            TRY(reader_.compare_with_state().transform_error(failure_of_journal));
            at_.compared = cluster;
        }
        TRY(options_.follow ? follow() : options_.proof_file().empty() ? catch_up() : catch_up_with_proof());
        const char* compared = reader_.values() == proof::JournalValues::included
                                   ? "; the current keys and values match the journal"
                                   : "; the current keys and revisions match the journal";
        const std::uint64_t count = at_.entry.number - after_;
        note_journal(
            globals_,
            fmt::format("verified {} ({}), up to entry {}{}{}{}", pluralize(count, "new entry", "new entries"),
                        erasures_.text(), at_.entry.number,
                        newest_ > at_.entry.number ? fmt::format(" of {}", newest_) : "",
                        after_ == 0 ? "" : "; the journal still contains the earlier copy", compares ? compared : ""));
        // Any writer can store an undecryptable value, so the error must not suggest a forged journal.
        if (undecryptable_ != 0) {
            return refuse(Exit::negative, "cannot_decrypt",
                          fmt::format("the journal is intact, but {} of the values cannot be decrypted, and are "
                                      "printed as \"stored_value\"; use "
                                      "their keyring (--keyring), or read the stored bytes (--raw-values)",
                                      undecryptable_));
        }
        return Exit::done;
    }

 private:
    void print_change(proof::JournalChange& change) {
        const std::optional<Bytes> stored = options_.verifiable ? change.value : std::nullopt;
        const bool is_readable = decrypt_change(globals_, keyring_, change);
        Json line = proof::journal_change_json(change);
        if (!is_readable) {  // One writer's bad value must not stop the feed.
            ++undecryptable_;
            Json value = std::exchange(line["value"], nullptr);
            line["stored_value"] = std::move(value);
        }
        if (stored) {
            line["salt"] = change.salt.hex();
        }
        if (stored && stored != change.value) {
            line["ciphertext"] = json_of(*stored);
        }
        erasures_.add(change.entry);
        line["position"] = at_.text(prefix_);
        print_json(line);
    }

    // The position is saved only once the lines before it are durable.
    [[nodiscard]] Answer<void> save_position() {
        TRY(finish_output());
        const std::string text = at_.text(prefix_);
        if (options_.position_file.empty() || at_.entry.number == 0 || text == stored_) {
            return {};
        }
        if (::fdatasync(STDOUT_FILENO) != 0 && errno != EINVAL && errno != EROFS) {
            return std::unexpected(failure_of(fail_sync("standard output", errno).error()));
        }
        stored_ = text;
        return replace_file(options_.position_file, view_of(text + "\n"), 0600).transform_error(input_failure_of);
    }

    [[nodiscard]] Answer<void> print_page(std::uint64_t last) {
        const auto read =
            reader_.read_page(at_.entry, last, [this](proof::JournalChange& change) { print_change(change); });
        TRY(save_position());
        return read.transform_error(failure_of_journal);
    }

    [[nodiscard]] bool is_interrupted() const { return interrupted_ != nullptr && *interrupted_; }

    [[nodiscard]] Answer<void> print_through(std::uint64_t last) {
        do {
            TRY(print_page(last));
        } while (at_.entry.number < last && !is_interrupted());
        return {};
    }

    [[nodiscard]] Answer<void> catch_up() {
        const proof::JournalPosition head = TRY(reader_.head().transform_error(failure_of_journal));
        newest_ = head.number;
        return head == at_.entry ? save_position() : print_through(std::min(newest_, last_));
    }

    // The proof comes first, so that the output ends exactly at the newest entry of the proof's snapshot.
    [[nodiscard]] Answer<void> catch_up_with_proof() {
        const proof::JournalPosition head = TRY(reader_.head().transform_error(failure_of_journal));
        newest_ = head.number;
        const std::uint64_t first =
            options_.proof.empty() ? std::max<std::uint64_t>(after_, 1) : std::min(newest_, last_);
        const proof::ProofRange range{.begin = kvstore::journal_entry_key(prefix_, first),
                                      .end = kvstore::end_of_prefix(kvstore::journal_entries_prefix(prefix_)),
                                      .limit = options_.limit == 0 ? 0 : last_ - first + 1};
        const proof::Proof collected =
            TRY(proof::collect_range_proof(*connection_.client, proof::ProofVerifier(connection_.cluster), range,
                                           globals_.timeout_or(default_timeout_ms),
                                           current_state_options(options_.boundary_keys))
                    .transform_error(failure_of));
        const proof::JournalPosition proven = TRY(newest_proven_entry(collected, prefix_, connection_.cluster));
        TRY(print_through(proven.number));
        if (at_.entry != proven) {
            return refuse(Exit::integrity, "journal_diverged",
                          "the journal no longer contains the entry that the replicas have just signed, so the cluster "
                          "was rolled back meanwhile; run the command again");
        }
        return save_proof(collected, options_.proof_file());
    }

    [[nodiscard]] Answer<void> follow() {
        interrupted_ = &catch_interrupt(SecondInterrupt::ends_program);
        for (bool was_available = true;; std::this_thread::sleep_for(journal_poll)) {
            Answer<void> caught_up = catch_up();
            if (!caught_up && caught_up.error().exit != Exit::not_applied) {
                return caught_up;
            }
            if (is_interrupted() || at_.entry.number == last_ || output_is_closed()) {
                return {};
            }
            if (std::exchange(was_available, caught_up.has_value()) && !caught_up) {
                note_journal(globals_, "waiting for the cluster: " + caught_up.error().message);
            }
        }
    }

    const Globals& globals_;
    const JournalOptions& options_;
    const Connection& connection_;
    const crypto::Keyring& keyring_;
    const proof::JournalReader& reader_;
    const Bytes& prefix_;
    SavedPosition at_;
    std::string stored_;          // The text in the position file.
    std::uint64_t after_, last_;  // The entries to print are (after_, last_].
    std::uint64_t newest_ = 0, undecryptable_ = 0;
    ErasureCount erasures_;
    const std::atomic<bool>* interrupted_ = nullptr;
};

Answer<Exit> print_journal(const Globals& globals, const JournalOptions& options) {
    const Bytes prefix = TRY(key_argument(options.prefix, options.form));
    TRY(options.position_file.empty() ? Answer<void>() : check_output_for_position());
    TRY(check_proof_file(options.proof_file()));
    if (options.boundary_keys && options.proof_file().empty()) {
        return refuse_input("--boundary-keys requires --proof or --full-proof");
    }
    const crypto::Keyring keyring = TRY(keyring_of(globals));
    const Connection connection = TRY(connect(globals));
    SavedPosition saved = TRY(options.after ? position_argument(*options.after, prefix, connection.cluster)
                              : options.position_file.empty() ? Answer<SavedPosition>()
                                                              : read_position_file(options.position_file, prefix));
    if (saved.is_from_other_cluster(connection.cluster.cluster_id)) {
        if (connection.cluster.genesis_cluster.is_zero()) {
            return refuse(Exit::integrity, "journal_diverged",
                          "the position is from another cluster, and this one was not restored from it; select the "
                          "right cluster with --cluster");
        }
        note_journal(globals, "this cluster was restored, and the position is from another cluster ID");
    }
    const proof::JournalReader reader = TRY(open_journal(options, *connection.client, prefix, saved));
    return JournalFeed(globals, options, connection, keyring, reader, prefix, std::move(saved)).run();
}

}  // namespace

void add_journal_command(CLI::App& app, CommandContext& context) {
    auto options = std::make_shared<JournalOptions>();
    CLI::App* command =
        add_command(app, "journal",
                    "Verify a prefix's journal, and print its new entries\n"
                    "The entries are printed as JSON lines",
                    "loyal journal shared/payments/ --position payments.position --follow >> payments.jsonl\n"
                    "  loyal journal shared/payments/ --after may.proof --proof june.proof\n\n"
                    "Exit code 6 if the journal no longer contains the position, or contradicts the current keys.");
    command->add_option("prefix", options->prefix, "Prefix whose rule was set with --journal")->required();
    auto* after = command->add_option_function<std::string>(
        "--after", [options](const std::string& text) { options->after = text; },
        "Start after this \"position\" of an earlier line, or after the last entry in this proof file");
    after->type_name("POSITION");
    add_path_option(command, "--position", options->position_file,
                    "Start after the position in this file, if it exists, and keep the file up to date. The output "
                    "must not be a pipe")
        ->type_name("FILE")
        ->excludes(after);
    auto* follow = command->add_flag("--follow", options->follow, "Keep printing new entries until interrupted");
    command->add_option("--limit", options->limit, "Maximum number of entries to print (default: 0, no limit)");
    command->add_flag("--keys-only", options->keys_only, "Omit the values, which the auditor role may not read");
    command->add_flag("--verifiable", options->verifiable,
                      "Add each value's salt and ciphertext, with which `loyal verify --journal` checks the value. "
                      "Delete them from your copy when the value is erased");
    auto* newest = add_path_option(command, "--proof", options->proof,
                                   "Save a proof of the last entry, whose hash covers all others, to this new file");
    newest->type_name("FILE")->excludes(follow);
    add_path_option(command, "--full-proof", options->full_proof,
                    "Save a proof of all printed entries, without their values, to this new file")
        ->type_name("FILE")
        ->excludes(follow, newest);
    add_boundary_keys_option(command, options->boundary_keys);
    auto* compare = command->add_flag(
        "--compare", options->compare,
        "First compare the whole journal with the current keys (default: without a position, and after a restore)");
    command->add_flag("--no-compare", options->no_compare, "Skip that comparison")->excludes(compare);
    add_text_form(command, options->form);
    when_chosen(command, context, [&context, options] { return print_journal(context.globals, *options); });
}

}  // namespace loyal::cli
