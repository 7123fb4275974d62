// `loyal txn`: reads a transaction script, evaluates its comparisons on the cluster, and executes either the success
// branch or the failure branch atomically, at one revision.
#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <future>
#include <memory>
#include <utility>

#include <fmt/format.h>
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "base/arguments/path_arguments.h"
#include "base/files.h"
#include "cli/command.h"
#include "cli/data/item_text.h"
#include "cli/data/txn_script.h"
#include "cli/data/undecryptable_values.h"
#include "cli/formats/line_reader.h"
#include "cli/terminal/bytes_argument.h"
#include "client/recipes/range_pages.h"
#include "client/recipes/whole_txn.h"
#include "kvstore/operation/branches.h"
#include "kvstore/operation/selector.h"

namespace loyal::cli {

namespace {

struct TxnOptions {
    std::string file;
    TextForm form = TextForm::plain;
};

const char* prompt_of(TxnScript::Part part) {
    switch (part) {
        case TxnScript::Part::compares: return "compares:\n";
        case TxnScript::Part::then: return "\nsuccess requests (get, put, del):\n";
        case TxnScript::Part::otherwise: return "\nfailure requests (get, put, del):\n";
        case TxnScript::Part::end: break;
    }
    return "\n";
}

// Parses a transaction script. Interactive input ends at the third empty line. A file is read to its end, so that
// trailing lines are not silently ignored.
Answer<kvstore::Txn> read_script(int descriptor, bool interactive, TextForm form) {
    LineReader lines(descriptor);
    TxnScript script(form);
    if (interactive) {
        print_error(prompt_of(script.part()));
    }
    while (true) {
        const auto line = TRY(lines.next());
        if (!line) {
            break;
        }
        const TxnScript::Part before = script.part();
        TRY(script.take(*line, lines.number()));
        if (interactive && script.part() != before) {
            print_error(prompt_of(script.part()));
            if (script.part() == TxnScript::Part::end) {
                break;
            }
        }
    }
    if (script.txn().then.empty() && script.txn().otherwise.empty()) {
        return refuse_input(
            "the transaction has no requests; after the comparisons, add an empty line and at least one put, get or "
            "del");
    }
    if (!kvstore::is_consistent(script.txn())) {
        return refuse_input(
            "duplicate key: a branch may not put the same key twice, or both put and delete it; the transaction was "
            "not applied");
    }
    return std::move(script.txn());
}

Answer<kvstore::Txn> read_txn(const TxnOptions& options) {
    if (options.file.empty() || options.file == "-") {
        TRY(check_standard_input());
        if (!input_is_terminal()) {
            take_standard_input();
        }
        return read_script(STDIN_FILENO, input_is_terminal(), options.form);
    }
    const FileHandle file(::open(options.file.c_str(), O_RDONLY | O_CLOEXEC));
    if (!file.valid()) {
        return refuse_input(fmt::format("cannot open {}: {}", options.file, std::strerror(errno)));
    }
    return read_script(file.get(), false, options.form);
}

Json part_json(const kvstore::TxnPart& part) {
    if (const auto* deleted = std::get_if<kvstore::DeleteDone>(&part)) {
        return Json{{"deleted", deleted->keys}};
    }
    if (const auto* range = std::get_if<kvstore::RangeResult>(&part)) {
        Json items = Json::array();
        for (const kvstore::Item& item : range->items) {
            items.push_back(item_json(item, false));
        }
        return Json{{"items", items}, {"count", range->count}, {"more", range->more}};
    }
    return Json{{"put", true}};
}

// Prints the result of one operation. `request` is needed to tell whether a read asked only for a count.
void print_part(const kvstore::TxnPart& part, const kvstore::TxnOperation& request, TextForm form) {
    print("\n");
    if (const auto* deleted = std::get_if<kvstore::DeleteDone>(&part)) {
        print(fmt::format("{}\n", deleted->keys));
        return;
    }
    const auto* range = std::get_if<kvstore::RangeResult>(&part);
    if (range == nullptr) {
        print("OK\n");
        return;
    }
    const auto& range_request = std::get<kvstore::Range>(request);
    if (range_request.count_only) {
        print(fmt::format("{}\n", range->count));
        return;
    }
    print(item_lines(range->items, form, range_request.keys_only));
}

void print_result(const kvstore::TxnResult& result, const kvstore::Txn& txn, TextForm form) {
    print(result.succeeded ? "SUCCESS\n" : "FAILURE\n");
    if (!result.parts) {
        print_error(
            "note: the results of the individual requests were lost in transit and the replicas do not keep them; read "
            "the keys again\n");
        return;
    }
    const auto& branch = result.succeeded ? txn.then : txn.otherwise;
    for (std::size_t i = 0; i < result.parts->size() && i < branch.size(); ++i) {
        print_part((*result.parts)[i], branch[i], form);
    }
}

// Returns false for a read that has more than a page, or that the replicas had no work budget or reply space left for.
bool is_answered_in_full(const kvstore::TxnOperation& request, const kvstore::TxnPart& part) {
    const auto* range = std::get_if<kvstore::RangeResult>(&part);
    return range == nullptr || client::is_whole(kvstore::range_of(request), *range);
}

bool changed_keys(const kvstore::TxnPart& part) {
    const auto* deleted = std::get_if<kvstore::DeleteDone>(&part);
    return deleted != nullptr ? deleted->keys > 0 : std::holds_alternative<kvstore::PutDone>(part);
}

bool is_read(const kvstore::TxnOperation& request) {
    return std::holds_alternative<kvstore::Range>(request);
}

// Fails if a branch writes, and its ranges are too large to be printed afterwards. The replicas report any other error.
Answer<void> check_printable(client::Client& client, const std::vector<kvstore::TxnOperation>& branch) {
    if (std::ranges::all_of(branch, is_read)) {
        return {};
    }
    std::size_t bytes = 0;
    for (const kvstore::TxnOperation& request : branch) {
        const auto* range = std::get_if<kvstore::Range>(&request);
        if (range == nullptr || !range->end || range->count_only) {
            continue;
        }
        for (const auto& page :
             client::RangePages(client, *range, 0, {}, {.raw_values = true}, client::PageRevisions::latest)) {
            if (!page && page.error().verdict == client::Verdict::refused) {
                break;
            }
            if (!page) {
                return std::unexpected(failure_of_write(page.error()));
            }
            for (const kvstore::Item& item : page->range.items) {
                bytes += kvstore::item_bytes(item.key, item.value);
            }
            if (bytes > client::whole_bytes_max) {
                return refuse(Exit::negative, "too_large",
                              fmt::format("the transaction was not applied, because a branch reads more than {} MiB; "
                                          "add --limit, or read the range with `loyal get`",
                                          client::whole_bytes_max >> 20U));
            }
        }
    }
    return {};
}

// Repeats incomplete reads at the transaction's revision, and rebuilds results that a retry has lost. Without a TxnPath
// from the replicas, one is derived from the results. A script has no nested transactions.
Answer<kvstore::TxnResult> complete_results(client::Client& client, const kvstore::Txn& txn, kvstore::TxnResult result,
                                            kvstore::Revision revision) {
    const auto& branch = result.succeeded ? txn.then : txn.otherwise;
    if (result.parts ? std::ranges::equal(branch, *result.parts, is_answered_in_full) : !result.path) {
        return result;
    }
    if (!result.path) {
        result.path = kvstore::TxnPath{std::ranges::any_of(*result.parts, changed_keys), {}};
    }
    const auto promise = std::make_shared<std::promise<client::Answer<client::WholeTxn>>>();
    auto future = promise->get_future();
    client::make_whole(client, txn, {result, revision},
                       [promise](client::Answer<client::WholeTxn> whole) { promise->set_value(std::move(whole)); });
    client::Answer<client::WholeTxn> whole = future.get();
    if (!whole && !result.parts && std::ranges::none_of(branch, is_read)) {
        return result;  // The outcome of the writes is known, even if this client may not read the keys.
    }
    return TRY(std::move(whole).transform_error(failure_of_write)).result;
}

Answer<Exit> run_txn(const Globals& globals, const TxnOptions& options) {
    kvstore::Txn txn = TRY(read_txn(options));
    Connection connection = TRY(connect(globals, {.shared = true}));
    TRY(check_printable(*connection.client, txn.then));
    TRY(check_printable(*connection.client, txn.otherwise));
    txn.want_path = true;
    const client::WriteResult written =
        connection.client->write_sync(txn, write_options(globals, connection.cluster, txn));
    TRY(check_result(written));
    Result<kvstore::TxnResult> result = kvstore::decode_txn_result(written.outcome.result);
    if (!result) {
        return refuse_malformed_answer();
    }
    result = TRY(complete_results(*connection.client, txn, std::move(*result), written.outcome.revision));
    UndecryptableValues undecryptable(globals);
    for (std::size_t i = 0; result->parts && i < result->parts->size(); ++i) {
        if (auto* range = std::get_if<kvstore::RangeResult>(&(*result->parts)[i])) {
            undecryptable.remove_from(range->items);
        }
    }
    if (globals.format == OutputFormat::json) {
        Json document = {{"succeeded", result->succeeded}};
        document.update(write_json(written));
        document["responses"] = nullptr;
        if (result->parts) {
            document["responses"] = Json::array();
            for (const kvstore::TxnPart& part : *result->parts) {
                document["responses"].push_back(part_json(part));
            }
        }
        print_json(document);
    } else {
        print_result(*result, txn, options.form);
    }
    if (Answer<void> complete = undecryptable.check(); !complete) {
        Failure& failure = complete.error();
        failure.message = fmt::format("the transaction was applied at revision {}, but {}",
                                      written.outcome.revision.value, failure.message);
        return std::unexpected(std::move(failure));
    }
    return result->succeeded ? Exit::done : Exit::negative;
}

}  // namespace

void add_txn_command(CLI::App& app, CommandContext& context) {
    auto options = std::make_shared<TxnOptions>();
    CLI::App* command = add_command(
        app, "txn",
        "Run an atomic if-then-else transaction in etcdctl syntax\n"
        "It exits with code 1 if a comparison fails",
        "loyal txn <<'EOF'\n  mod(\"key1\") > \"0\"\n\n  put key1 \"overwrote key1\"\n\n  put key1 \"created key1\"\n"
        "  put key2 \"some extra key\"\n  EOF\n\n"
        "The script has three sections separated by empty lines: the comparisons, the requests to run if all "
        "comparisons succeed, and the requests to run otherwise. The chosen requests take effect at a single "
        "revision, or not at all.\n\n"
        "Comparisons, with =, !=, < or >:\n  value(K), version(K), create(K), mod(K), lease(K)\n"
        "Requests:\n  put K V [--lease ID] [--ttl D] [--fence NAME=TOKEN]\n"
        "  get K [END] [--prefix] [--to B] [--limit N] [--rev R]\n        [--keys-only] [--count] [--reverse]\n"
        "  del K [END] [--prefix] [--to B]\n  del --all\n\n"
        "Words may be quoted: \"...\" with the escapes of Go strings, such as \\n, \\xHH and \\uHHHH, or '...'.\n"
        "A quoted word is never an option. In a put or a comparison, --value-file FILE stands for the contents of that "
        "file.");
    add_path_option(command, "--file", options->file,
                    "Read the transaction script from this file (default: standard input)")
        ->type_name("FILE")
        ->check(standard_stream());
    add_text_form(command, options->form);
    when_chosen(command, context, [&context, options] { return run_txn(context.globals, *options); });
}

}  // namespace loyal::cli
