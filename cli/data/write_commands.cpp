// `loyal put`, `loyal del` and `loyal cas`: the commands that write or delete keys.
#include <array>
#include <future>
#include <memory>

#include <fmt/format.h>
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "base/arguments/path_arguments.h"
#include "base/limits.h"
#include "base/text/phrases.h"
#include "cli/command.h"
#include "cli/data/item_text.h"
#include "cli/data/key_range.h"
#include "cli/data/proof_commands.h"
#include "cli/terminal/bytes_argument.h"
#include "cli/terminal/interrupt.h"
#include "cli/terminal/model_arguments.h"
#include "cli/terminal/value_argument.h"
#include "client/recipes/range_delete.h"

namespace loyal::cli {

namespace {

Answer<Exit> write_one(const Globals& globals, const kvstore::Operation& operation, std::string_view simple,
                       const std::string& proof_file) {
    TRY(check_proof_file(proof_file));
    Connection connection = TRY(connect(globals, {.shared = true}));
    const client::WriteResult result =
        connection.client->write_sync(operation, write_options(globals, connection.cluster, operation));
    if (!proof_file.empty() && result.certainty == client::Certainty::done) {
        TRY(save_receipt(globals, connection, operation, result, proof_file));
    }
    TRY(check_result(result));
    switch (globals.format) {
        case OutputFormat::json: {
            Json document = write_json(result);
            if (!result.outcome.result.empty()) {  // a put with --ttl returns the ID of its new lease
                document["lease"] = kvstore::decode_count(result.outcome.result).value_or(0);
            }
            print_json(document);
            break;
        }
        case OutputFormat::table:
            print(table({{"REVISION", "SEQUENCE", "VIEW", "TIMESTAMP"},
                         {std::to_string(result.outcome.revision.value), std::to_string(result.outcome.height.value),
                          std::to_string(result.outcome.view.value), rfc3339(result.outcome.hlc.wall_ms())}}));
            break;
        case OutputFormat::simple: print(simple); break;
    }
    return Exit::done;
}

// Adds the --fence option, which put, del and cas share.
void add_fence(CLI::App* command, std::string& fence) {
    command
        ->add_option(
            "--fence", fence,
            "Apply the change only if TOKEN is the latest fencing token of lock NAME; otherwise exit with code 1")
        ->type_name("NAME=TOKEN");
}

struct PutOptions {
    std::string key;
    ValueArgument value;
    std::string ttl;
    std::string lease;
    std::string fence;
    std::string proof;
    TextForm form = TextForm::plain;
};

Answer<kvstore::Put> put_of(const PutOptions& options) {
    kvstore::Put put;
    if (!options.ttl.empty()) {
        put.ttl_ms = TRY(ttl_argument(options.ttl));
    }
    if (!options.lease.empty()) {
        put.lease = TRY(lease_argument(options.lease));
    }
    put.fence = TRY(optional_fence(options.fence));
    put.key = TRY(key_argument(options.key, options.form));
    put.value = TRY(options.value.read(options.form));
    return put;
}

Answer<Exit> put(const Globals& globals, const PutOptions& options) {
    kvstore::Put operation = TRY(put_of(options));
    return write_one(globals, std::move(operation), "OK\n", options.proof);
}

// ---- del

Answer<Exit> delete_range(const Globals& globals, kvstore::Delete erase) {
    Connection connection = TRY(connect(globals, {.shared = true}));
    const std::atomic<bool>& interrupted = catch_interrupt(SecondInterrupt::ends_program);
    const Cancellation cancellation([&interrupted] { return interrupted.load(); });
    const auto promise = std::make_shared<std::promise<client::Answer<client::DeletedRange>>>();
    auto future = promise->get_future();
    client::delete_range(*connection.client, std::move(erase),
                         [promise](auto answer) { promise->set_value(std::move(answer)); },
                         {.call = {.stop = cancellation.token()}, .stops_between_parts = true});
    const client::Answer<client::DeletedRange> deleted = future.get();
    if (!deleted) {
        Failure failure = failure_of_write(deleted.error());
        failure.message += deleted.error().applied ? ". Run the command again to delete the rest" : "";
        return interrupted ? refuse_interrupted("interrupted: " + failure.message)
                           : std::unexpected(std::move(failure));
    }
    if (globals.format == OutputFormat::json) {
        Json document = deleted->write ? write_json(*deleted->write) : Json{{"revision", deleted->revision.value}};
        document["deleted"] = deleted->done.keys;
        print_json(document);
    } else {
        print(fmt::format("{}\n", deleted->done.keys));
    }
    if (interrupted) {
        exit_by_signal_later(interrupt_signal());  // A script must stop, although this delete was completed.
    }
    return Exit::done;
}

struct DelOptions {
    std::string key;
    std::string prefix;
    std::string to;
    std::string fence;
    bool by_key = false;
    bool by_prefix = false;
    bool by_range = false;
    bool all = false;
    std::string proof;
    TextForm form = TextForm::plain;
};

Answer<kvstore::Delete> delete_of(const DelOptions& options) {
    const bool by_prefix = options.by_prefix || options.all;
    kvstore::Delete erase;
    erase.key = TRY(decode_text(options.prefix, options.form, "prefix"));
    TRY(check_delete_all(by_prefix && erase.key.empty(), !erase.key.empty() || options.by_key || options.by_range,
                         options.all));
    if (by_prefix == options.by_key || (by_prefix && options.by_range)) {
        return refuse_input("del requires exactly one of KEY, --prefix PREFIX, or KEY --to END");
    }
    erase.fence = TRY(optional_fence(options.fence));
    if (by_prefix) {
        erase.end = kvstore::end_of_prefix(erase.key);
        return erase;
    }
    erase.key = TRY(key_argument(options.key, options.form));
    if (options.by_range) {
        erase.end = TRY(key_argument(options.to, options.form));
        TRY(check_range(erase.key, *erase.end));
    }
    return erase;
}

Answer<Exit> del(const Globals& globals, const DelOptions& options) {
    kvstore::Delete erase = TRY(delete_of(options));
    if (erase.end && !options.proof.empty()) {
        return refuse_input(
            "--proof cannot be combined with --prefix, --to or --all, because deleting a range may take several "
            "operations, each with its own receipt");
    }
    return erase.end ? delete_range(globals, std::move(erase))
                     : write_one(globals, std::move(erase), "1\n", options.proof);
}

struct CasOptions {
    std::string key;
    std::vector<std::string> values;  // OLD and NEW, or whichever of them no option replaces
    std::string old_file;
    std::string new_file;
    std::string fence;
    bool absent = false;
    bool remove = false;
    std::string proof;
    TextForm form = TextForm::plain;
};

Answer<Exit> cas(const Globals& globals, const CasOptions& options) {
    if (options.absent && options.remove) {
        return refuse_input("--absent and --delete cannot be combined, because deleting an absent key has no effect");
    }
    const bool needs_old = !options.absent && options.old_file.empty();
    const bool needs_new = !options.remove && options.new_file.empty();
    const std::size_t wanted = (needs_old ? 1U : 0U) + (needs_new ? 1U : 0U);
    if (options.values.size() != wanted) {
        return refuse_input(
            fmt::format("expected {} after the key, but got {}; cas takes OLD and NEW, where --absent or "
                        "--old-value-file replaces OLD, and --delete or --value-file replaces NEW",
                        pluralize(wanted, "value"), options.values.size()));
    }
    kvstore::CompareAndSet operation;
    operation.key = TRY(key_argument(options.key, options.form));
    operation.fence = TRY(optional_fence(options.fence));
    if (!options.absent) {
        const ValueArgument old{needs_old ? options.values.front() : "", options.old_file};
        operation.expect = TRY(old.read(options.form));
    }
    if (!options.remove) {
        const ValueArgument value{needs_new ? options.values.back() : "", options.new_file};
        operation.value = TRY(value.read(options.form));
    }
    return write_one(globals, std::move(operation), "OK\n", options.proof);
}

}  // namespace

void add_write_commands(CLI::App& app, CommandContext& context) {
    auto put_options = std::make_shared<PutOptions>();
    CLI::App* put_command =
        add_command(app, "put", "Store a value under a key",
                    "loyal put greeting hello\n  loyal put photo --value-file photo.jpg\n"
                    "  date | loyal put now --value-file -\n"
                    "  loyal put --hex 00ff 01\n  loyal put -- -key- -value-\n  loyal put session me --ttl 30s\n"
                    "  loyal put handle @anna\n  loyal put job done --fence worker=7");
    put_command->add_option("key", put_options->key, "Key to write, 1 to 4096 bytes")->required();
    put_options->value.add_to(put_command, "Value to store, at most 1.5 MiB");
    auto* ttl =
        put_command
            ->add_option(
                "--ttl", put_options->ttl,
                "Delete the key after this time, from 1s to 366d, unless it is overwritten first (default: no expiry)")
            ->type_name("DURATION");
    put_command
        ->add_option("--lease", put_options->lease,
                     "Attach the key to this lease, so that it is deleted when the lease expires or is revoked")
        ->type_name("ID")
        ->excludes(ttl);
    add_fence(put_command, put_options->fence);
    add_proof_option(put_command, put_options->proof);
    add_text_form(put_command, put_options->form);
    when_chosen(put_command, context, [&context, put_options] { return put(context.globals, *put_options); });

    auto del_options = std::make_shared<DelOptions>();
    CLI::App* del_command = add_command(
        app, "del",
        "Delete a key, or all keys in a prefix or range\n"
        "It prints the number of deleted keys",
        fmt::format("loyal del greeting\n  loyal del --prefix users/\n  loyal del a --to b\n\n"
                    "A range of up to {} keys is deleted atomically. A range with more keys, or with too much data "
                    "for one operation, is deleted in several batches.",
                    limits::delete_keys_max));
    CLI::Option* key = del_command->add_option(
        "key", del_options->key,
        "Key to delete (exit code 1 if it does not exist) or, with --to, the first key of a range");
    CLI::Option* prefix = del_command->add_option("--prefix", del_options->prefix,
                                                  "Delete all keys with this prefix. An empty prefix needs --all");
    CLI::Option* to = del_command->add_option(
        "--to", del_options->to, "Delete the range from the key argument up to, but not including, this key");
    del_command->add_flag("--all", del_options->all, "Delete every key");
    add_fence(del_command, del_options->fence);
    add_proof_option(del_command, del_options->proof);
    add_text_form(del_command, del_options->form);
    when_chosen(del_command, context, [&context, del_options, key, prefix, to] {
        del_options->by_key = key->count() > 0;
        del_options->by_prefix = prefix->count() > 0;
        del_options->by_range = to->count() > 0;
        return del(context.globals, *del_options);
    });

    auto cas_options = std::make_shared<CasOptions>();
    CLI::App* cas_command =
        add_command(app, "cas",
                    "Compare and set: store NEW if the key's value is OLD\n"
                    "Otherwise it exits with code 1",
                    "loyal cas counter 1 2\n  loyal cas --absent leader me\n  loyal cas --delete leader me");
    cas_command->add_option("key", cas_options->key, "Key to update")->required();
    // Use two strings rather than a list, because the parser would split a value such as [a,b].
    auto given = std::make_shared<std::array<std::string, 2>>();
    const std::array<CLI::Option*, 2> options = {
        cas_command->add_option("old", (*given)[0], "Expected current value"),
        cas_command->add_option("new", (*given)[1], "New value, at most 1.5 MiB")};
    CLI::Option* absent =
        cas_command->add_flag("--absent", cas_options->absent, "Succeed only if the key does not exist; omit OLD");
    CLI::Option* remove =
        cas_command->add_flag("--delete", cas_options->remove, "Delete the key if its value is OLD; omit NEW");
    add_literal_flag(cas_command);
    add_path_option(cas_command, "--old-value-file", cas_options->old_file,
                    "Read the expected value from this file, or from standard input (-); omit OLD")
        ->type_name("FILE")
        ->excludes(absent)
        ->check(standard_stream());
    add_path_option(cas_command, "--value-file", cas_options->new_file,
                    "Read the new value from this file, or from standard input (-); omit NEW")
        ->type_name("FILE")
        ->excludes(remove)
        ->check(standard_stream());
    add_fence(cas_command, cas_options->fence);
    add_proof_option(cas_command, cas_options->proof);
    add_text_form(cas_command, cas_options->form);
    when_chosen(cas_command, context, [&context, cas_options, given, options] {
        for (std::size_t i = 0; i < options.size(); ++i) {
            if (options[i]->count() > 0) {
                cas_options->values.push_back((*given)[i]);
            }
        }
        return cas(context.globals, *cas_options);
    });
}

}  // namespace loyal::cli
