// `loyal history` lists the versions of a key, from its journal if it has one, and otherwise from the store's history.
#include <memory>
#include <set>
#include <utility>

#include <fmt/format.h>
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "base/arguments/path_arguments.h"
#include "base/limits.h"
#include "base/text/phrases.h"
#include "cli/command.h"
#include "cli/data/item_text.h"
#include "cli/data/journal_text.h"
#include "cli/data/proof_commands.h"
#include "cli/data/restore_note.h"
#include "cli/terminal/bytes_argument.h"
#include "cli/terminal/keyring_option.h"
#include "cli/terminal/model_arguments.h"
#include "client/proof/collect.h"
#include "client/recipes/range_pages.h"
#include "consensus/membership.h"
#include "crypto/encrypted_value.h"

namespace loyal::cli {

namespace {

struct HistoryOptions {
    std::string key;
    std::string revision;
    std::string proof;
    std::string proof_state;
    std::uint64_t limit = 0;
    bool boundary_keys = false;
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

// Appends the counter to the milliseconds as five more digits, so that the text is still RFC 3339 and sorts in order.
std::string time_with_counter(consensus::Hlc timestamp) {
    const std::string time = rfc3339(timestamp.wall_ms());
    return fmt::format("{}{:05}Z", time.substr(0, time.size() - 1), timestamp.counter());
}

class VersionPrinter {
 public:
    VersionPrinter(const HistoryOptions& options, OutputFormat format, Bytes key)
        : options_(options), format_(format), key_(std::move(key)) {}

    [[nodiscard]] bool empty() const { return count_ == 0; }
    [[nodiscard]] bool has_more() const { return more_; }
    [[nodiscard]] std::uint64_t left() const { return options_.limit == 0 ? UINT64_MAX : options_.limit - count_; }

    // `change` is set if the version comes from a journal. Returns false, and prints nothing, beyond the limit.
    bool add(const kvstore::Item& item, const proof::JournalChange* change = nullptr) {
        if (left() == 0) {
            more_ = true;
            return false;
        }
        const char* name = change == nullptr                   ? (item.version == 0 ? "del" : "put")
                           : change->is_erased                 ? "put-erased"
                           : is_partial_erasure(change->entry) ? "erase-partial"
                                                               : kvstore::journal_change_name(change->entry);
        if (format_ == OutputFormat::json) {
            add_json(item, change);
        } else if (format_ == OutputFormat::table) {
            add_row(item, name, change != nullptr);
        } else {
            if (options_.authors) {
                const bool names_approvers = output_is_terminal() && !item.seal.approvers.empty();
                print(author_column_.text(item.author, item.seal.organization));
                print(names_approvers ? ", approved by " + party_names_text(item.seal.approvers) + "\t" : "\t");
            }
            print(fmt::format("{}\t{}\t{}\t{}\n", item.revision.value, time_with_counter(item.timestamp), name,
                              value_line(item.value, options_.form)));
        }
        ++count_;
        return true;
    }

    [[nodiscard]] Answer<Exit> finish(bool more) {
        if (empty()) {
            return refuse(Exit::negative, "not_found", "key not found, and its history is empty");
        }
        flush_table();
        if (format_ == OutputFormat::json) {
            print(fmt::format("],\"more\":{}}}\n", more || more_));
        }
        return Exit::done;
    }

    void flush_table() {
        if (!rows_.empty()) {
            print(table(std::exchange(rows_, {})));
        }
        row_bytes_ = 0;
    }

 private:
    void add_json(const kvstore::Item& item, const proof::JournalChange* change) const {
        Json document = version_json(item, options_);
        if (change != nullptr) {
            document["entry"] = change->entry.number;
            document["change"] = kvstore::journal_change_name(change->entry);
            if (change->entry.kind == kvstore::JournalEntry::Kind::erasure) {
                document["erased_through"] = change->entry.erased_through;
            }
            if (change->is_erased) {
                document["value"] = nullptr;
                document["erased"] = true;
            }
            if (options_.authors) {
                const Json proposer = author_json(change->entry.proposer, change->entry.proposer_organization);
                document["proposer"] = proposer.at("author");
                document["proposer_organization"] = proposer.at("organization");
            }
        }
        print(empty() ? "{\"key\":" + json_of(key_).dump() + ",\"versions\":[" : ",");
        print(document.dump(-1, ' ', false, Json::error_handler_t::replace));
    }

    void add_row(const kvstore::Item& item, const char* name, bool is_journaled) {
        const auto append = [&](const std::string& author, const std::string& approvers, std::vector<std::string> row) {
            if (options_.authors) {
                row.insert(row.begin(), is_journaled ? 1 : 0, approvers);
                row.insert(row.begin(), author);
            }
            rows_.push_back(std::move(row));
        };
        if (rows_.empty()) {
            append("AUTHOR", "APPROVERS", {"REVISION", "VERSION", "TIMESTAMP", "COUNTER", "CHANGE", "VALUE"});
        }
        append(author_text(item.author, item.seal.organization),
               item.seal.approvers.empty() ? "-" : party_names_text(item.seal.approvers),
               {std::to_string(item.revision.value), std::to_string(item.version), rfc3339(item.timestamp.wall_ms()),
                std::to_string(item.timestamp.counter()), name, listed_value(item.value, options_.form)});
        row_bytes_ += item.value.size();
        if (rows_.size() > limits::range_items_max || row_bytes_ > limits::range_bytes_max) {
            flush_table();
        }
    }

    const HistoryOptions& options_;
    OutputFormat format_;
    Bytes key_;
    std::uint64_t count_ = 0;
    bool more_ = false;
    AuthorColumn author_column_;
    std::vector<std::vector<std::string>> rows_;
    std::size_t row_bytes_ = 0;
};

// Reads one page through consensus, and saves its receipt.
Answer<client::ReadResult> read_with_receipt(const Globals& globals, const Connection& connection,
                                             const kvstore::Range& range, const std::string& file) {
    const client::WriteResult result = connection.client->write_sync(range);
    TRY(check_result(result));
    client::ReadResult page;
    page.ok = true;
    page.range = TRY(kvstore::decode_range_result(result.outcome.result).transform_error(failure_of));
    TRY(save_receipt(globals, connection, range, result, file));
    return page;
}

// Lists the store's history, beginning with `page`, which is the result of `range`.
Answer<Exit> print_retained(const Connection& connection, kvstore::Range range, client::ReadResult page,
                            bool is_only_page, VersionPrinter& printer) {
    // Older versions may be compacted between two pages. That ends the list, unless nothing has been listed yet.
    while (printer.empty() || page.status != kvstore::Status::compacted) {
        TRY(check_result(page));
        const std::vector<kvstore::Item>& items = page.range.items;
        for (const kvstore::Item& item : items) {
            printer.add(item);
        }
        printer.flush_table();
        if (!page.range.more || printer.left() == 0 || is_only_page || items.empty() ||
            items.back().revision.value <= 1) {
            return printer.finish(page.range.more);
        }
        // A key changes at most once in a revision.
        range.revision = kvstore::Revision(items.back().revision.value - 1);
        range.limit = client::page_limit(printer.left());
        page = connection.client->read_sync(range);
    }
    return printer.finish(false);
}

Answer<std::optional<Bytes>> journal_of_key(client::Client& client, const Bytes& key) {
    if (client.cluster().membership().state_formats().newest() != consensus::StateFormat::tree) {
        return std::nullopt;
    }
    auto prefix = proof::journal_covering(client, key);
    if (!prefix && prefix.error().cause.verdict == client::Verdict::refused) {
        return std::nullopt;  // The replicas are of a release without journals.
    }
    return std::move(prefix).transform_error(failure_of_journal);
}

// Prints a change like a version in the store's history. `created` is the revision of the put that created the key.
Answer<bool> print_journaled(const Globals& globals, const crypto::Keyring& keyring, proof::JournalChange& change,
                             kvstore::Revision created, VersionPrinter& printer) {
    const kvstore::JournalEntry& entry = change.entry;
    if (change.value && !globals.raw_values && printer.left() != 0) {
        if (const Result<void> decrypted = crypto::decrypt_value(keyring, entry.key, *change.value); !decrypted) {
            // Any writer can store an undecryptable value, so the error must not suggest a forged journal.
            return refuse(Exit::negative, "cannot_decrypt", decrypted.error().message);
        }
    }
    const bool is_erasure = entry.kind == kvstore::JournalEntry::Kind::erasure;
    return printer.add(
        {entry.key,
         change.value.value_or(Bytes()),
         entry.revision,
         entry.version == 0 ? kvstore::Revision() : created,
         entry.version,
         entry.time,
         {},
         entry.author,
         {is_erasure ? kvstore::seal_erased : entry.rules, entry.organization, entry.client, entry.approvers}},
        &change);
}

// Lists the journal's copies that `range` selects, and narrows `range` to the versions from before the journal.
Answer<void> print_copies(const Globals& globals, client::Client& client, const Bytes& prefix, kvstore::Range& range,
                          VersionPrinter& printer) {
    const crypto::Keyring keyring = TRY(keyring_of(globals));
    const auto values = range.keys_only ? proof::JournalValues::omitted : proof::JournalValues::included;
    const auto read = [&](const std::function<bool(proof::JournalChange&)>& visit) {
        return proof::read_key_history(client, prefix, range.begin, values,
                                       [&](proof::JournalChange& change) {
                                           return (range.revision && change.entry.revision > *range.revision) ||
                                                  visit(change);
                                       })
            .transform_error(failure_of_journal);
    };
    // Only JSON output shows the revision that created the key. Versions are read newest first, so an extra pass has to
    // find the creations beforehand.
    std::set<kvstore::Revision, std::greater<>> creations;
    if (globals.format == OutputFormat::json) {
        std::uint64_t count = 0;
        TRY(read([&](const proof::JournalChange& change) {
            if (count++ == 0) {
                range.revision = change.entry.revision;
            }
            if (change.entry.version == 1) {
                creations.insert(change.entry.revision);
            }
            return count < printer.left() || change.entry.version > 1;
        }));
    }
    Answer<bool> continues = true;
    std::optional<kvstore::Revision> older = range.revision;
    TRY(read([&](proof::JournalChange& change) {
        const auto created = creations.lower_bound(change.entry.revision);
        older = change.entry.revision.minus(1);
        continues = print_journaled(globals, keyring, change,
                                    created != creations.end() ? *created : change.entry.revision, printer);
        return continues.value_or(false);
    }));
    TRY(continues);
    printer.flush_table();
    range.revision = older;
    return {};
}

// Saves a proof of all copies of a key, and lists them.
Answer<Exit> prove_history(const Globals& globals, const Connection& connection, const Bytes& key,
                           const HistoryOptions& options, VersionPrinter& printer) {
    const crypto::Keyring keyring = TRY(keyring_of(globals));
    const proof::ProofVerifier verifier(connection.cluster);
    const Bytes copies = kvstore::journal_copies_prefix(key);
    const proof::ProofRange range{.begin = copies, .end = kvstore::end_of_prefix(copies)};
    const auto proof =
        TRY(proof::collect_range_proof(*connection.client, verifier, range, globals.timeout_or(default_timeout_ms),
                                       current_state_options(options.boundary_keys))
                .transform_error(failure_of));
    const auto proven = TRY(verifier.check(proof).transform_error(failure_of));
    const auto& record = std::get<proof::ProvenRecord>(proven.what);
    auto journals = TRY(proof::journals_in(record).transform_error(failure_of));
    TRY(save_proof(proof, options.proof_state));
    if (const std::string note = RestoreNote(connection.cluster, &record).text();
        !note.empty() && globals.format != OutputFormat::json) {
        print_error("note: " + note + "\n");
    }
    for (proof::ProvenJournal& journal : journals) {
        for (std::size_t left = journal.changes.size(); left > 0; --left) {
            proof::JournalChange& change = journal.changes[left - 1];
            // journals_in() has checked that the versions count up from 1.
            const auto& creation = journal.changes[left - std::max<std::uint64_t>(change.entry.version, 1)];
            TRY(print_journaled(globals, keyring, change, creation.entry.revision, printer));
        }
    }
    return printer.finish(false);
}

Answer<Exit> history(const Globals& globals, const HistoryOptions& options) {
    const Bytes key = TRY(key_argument(options.key, options.form));
    kvstore::Range range{.begin = key, .limit = client::page_limit(options.limit), .keys_only = options.keys_only};
    range.history = true;
    range.authors = range.seals = options.authors;
    range.revision = TRY(optional_revision(options.revision));
    TRY(check_proof_file(options.proof.empty() ? options.proof_state : options.proof));
    const Connection connection = TRY(connect(globals, {.shared = true}));
    client::ReadResult page =
        TRY(options.proof.empty() ? Answer<client::ReadResult>(connection.client->read_sync(range))
                                  : read_with_receipt(globals, connection, range, options.proof));
    if (page.status != kvstore::Status::compacted && !page.undecryptable) {
        TRY(check_result(page));
    }
    const std::optional<Bytes> journal = TRY(journal_of_key(*connection.client, key));
    VersionPrinter printer(options, globals.format, key);
    if (!options.proof_state.empty()) {
        if (!journal || !kvstore::fits_journal(key)) {
            return refuse(Exit::negative, "no_journal",
                          "--proof-state needs a journal, and the key has none; use --proof for a receipt of its "
                          "retained versions");
        }
        return prove_history(globals, connection, key, options, printer);
    }
    if (journal && options.proof.empty()) {
        TRY(print_copies(globals, *connection.client, *journal, range, printer));
        if (printer.has_more()) {
            return printer.finish(true);
        }
        page = connection.client->read_sync(range);
    } else if (journal && globals.format != OutputFormat::json) {
        print_error("note: a receipt omits compacted versions; --proof-state proves the key's whole history\n");
    }
    return print_retained(connection, range, std::move(page), !options.proof.empty(), printer);
}

}  // namespace

void add_history_commands(CLI::App& app, CommandContext& context) {
    auto options = std::make_shared<HistoryOptions>();
    CLI::App* command = add_command(app, "history",
                                    "List the versions of a key, newest first\n"
                                    "Each has its revision, time, type of change and value. The five digits after the "
                                    "time's milliseconds are the counter of the hybrid logical clock",
                                    "loyal history greeting\n  loyal history greeting --limit 3 --rev 17 -w json");
    command->add_option("key", options->key, "Key whose versions to list")->required();
    command->add_option("--rev", options->revision, "Start at this revision and go backward (default: the latest)")
        ->type_name("R");
    command->add_option("--limit", options->limit, "Maximum number of versions to list (default: 0, no limit)");
    command->add_flag("--authors", options->authors,
                      "Show the client that signed each change, as the first column, and its organization");
    command->add_flag("--keys-only", options->keys_only, "Omit the values, which the auditor role may not read");
    add_path_option(
        command, "--proof", options->proof,
        "List only the first page of versions, and save a signed receipt of it to this new file for `loyal verify`");
    add_path_option(command, "--proof-state", options->proof_state,
                    "Save a proof of the whole history of a journaled key, with its values, authors and approvers, to "
                    "this new file")
        ->excludes("--proof", "--rev", "--limit", "--keys-only");
    add_boundary_keys_option(command, options->boundary_keys)->needs("--proof-state");
    add_text_form(command, options->form);
    when_chosen(command, context, [&context, options] { return history(context.globals, *options); });
}

}  // namespace loyal::cli
