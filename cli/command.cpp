#include "cli/command.h"

#include <algorithm>
#include <cstdlib>
#include <exception>
#include <map>
#include <sstream>

#include <fmt/format.h>
#include <CLI/CLI.hpp>

#include "base/arguments/empty_arguments.h"
#include "base/arguments/help_format.h"
#include "base/arguments/path_arguments.h"
#include "base/duration.h"
#include "cli/terminal/choice.h"
#include "cli/terminal/unknown_word.h"
#include "cli/terminal/value_argument.h"
#include "crypto/identity.h"

namespace loyal::cli {

namespace {

void add_globals(CLI::App& app, Globals& globals, bool in_shell) {
    auto* cluster = add_path_option(&app, "--cluster", globals.cluster,
                                    "Path of the cluster directory or of its cluster.toml. If the default directory "
                                    "does not exist, ./cluster.toml is used")
                        ->capture_default_str();
    if (!in_shell) {  // the shell has already applied LOYAL_CLUSTER
        cluster->envname("LOYAL_CLUSTER");
    }
    auto* as = app.add_option(
        "--as", globals.as,
        "Authenticate as the client with this name, using keys/client-NAME.key or NAME.key in the cluster directory");
    add_path_option(&app, "--key", globals.key,
                    "Authenticate with this client key file or PKCS#11 URI (default: the value of LOYAL_KEY, or else "
                    "the key of client \"default\"; administrative commands use client \"admin\")")
        ->excludes(as);
    auto* keyring =
        add_path_option(&app, "--keyring", globals.keyring,
                        "Encrypt and decrypt values with this keyring file; see `loyal keyring`")
            ->type_name("FILE")
            // An unset shell variable must not turn off encryption.
            ->check([](const std::string& path) { return std::string(path.empty() ? "the path is empty" : ""); });
    if (!in_shell) {
        keyring->envname("LOYAL_KEYRING");
    }
    app.add_flag_callback(
        "--raw-values", [&globals] { globals.raw_values = true; },
        "Read and write values as they are stored, without decrypting or encrypting them. Overrides --keyring");
    app.add_option("--timeout", globals.timeout,
                   "Timeout of each operation, from 1ms to 1d, such as 500ms, 5s or 1m (default: 5s; some commands use "
                   "a different default)")
        ->type_name("DURATION")
        ->check([](const std::string& text) {
            const Result<std::uint64_t> ms = parse_duration_ms(text, Globals::timeout_ms_max);
            return !ms        ? ms.error().message
                   : *ms == 0 ? std::string("the timeout must be at least 1ms")
                              : std::string();
        });
    app.add_option("-w,--write-out", globals.format, "Output format: simple, json or table (default: simple)")
        ->type_name("FORMAT")
        ->transform(choice(std::map<std::string, OutputFormat>{
            {"simple", OutputFormat::simple}, {"json", OutputFormat::json}, {"table", OutputFormat::table}}));
}

// Returns true if the arguments request JSON output. Needed to format usage errors, which can occur before the parser
// has reached -w.
bool wants_json(const std::vector<std::string>& arguments) {
    for (std::size_t i = 0; i < arguments.size(); ++i) {
        const std::string& word = arguments[i];
        if (word == "-wjson" || word == "--write-out=json" || word == "-w=json") {
            return true;
        }
        if ((word == "-w" || word == "--write-out") && i + 1 < arguments.size() && arguments[i + 1] == "json") {
            return true;
        }
    }
    return false;
}

int report(Failure failure, bool as_json, const ShellScope* scope) {
    if (scope != nullptr) {
        failure.message.insert(0, scope->where);
    }
    print_error(describe(failure, as_json));
    return static_cast<int>(failure.exit);
}

int run_action(const CommandContext& context, const ShellScope* scope) {
    const bool as_json = context.globals.format == OutputFormat::json;
    const Answer<Exit> answer = context.action();
    // Flush even if the command failed, so that its earlier output appears before the error message.
    const Answer<void> written = finish_output();
    if (!answer) {
        return report(answer.error(), as_json, scope);
    }
    return written ? static_cast<int>(*answer) : report(written.error(), as_json, scope);
}

// --as and --key are mutually exclusive, so giving one on a shell line clears the other inherited from the shell.
void settle_identity(const CLI::App& app, Globals& globals) {
    if (app.get_option("--as")->count() > 0) {
        globals.key.clear();
    } else if (app.get_option("--key")->count() > 0) {
        globals.as.clear();
    }
}

int print_help(const std::string& text, const ShellScope* scope) {
    print(text);
    const Answer<void> written = finish_output();
    return written ? 0 : report(written.error(), false, scope);
}

std::unique_ptr<CLI::App> begin_parser(CommandContext& context, const ShellScope* scope,
                                       const std::string& wanted = {}) {
    context = CommandContext();
    if (scope != nullptr) {
        context.globals = scope->globals;
        context.in_shell = true;
    }
    return make_parser(context, wanted);
}

// Guesses the names of the command and its subcommands: the arguments that are neither options nor their values.
std::vector<std::string> command_words_in(const std::vector<std::string>& arguments) {
    std::vector<std::string> words;
    for (std::size_t i = 0; i < arguments.size(); ++i) {
        const std::string& word = arguments[i];
        if (!word.starts_with('-')) {
            words.push_back(word);
        } else if (word == "-w" || (word.starts_with("--") && !word.contains('=') && word != "--raw-values")) {
            ++i;
        }
    }
    return words;
}

// Handles a command line that the parser has rejected. Returns a help text if the line has `help` in place of a
// command, as in `help cluster up` or `cluster help`, and otherwise the usage error.
Answer<std::string> help_or_usage_error(const CLI::App& app, const std::vector<std::string>& arguments,
                                        const CLI::ParseError& error) {
    const auto usage_error = [](const std::string& cause) {
        return refuse(Exit::usage, "bad_usage", cause + "; run with --help for usage");
    };
    const std::vector<std::string> unparsed = app.remaining(true);
    const CLI::App* command = &app;
    bool wants_help = false;
    for (const std::string& word : command_words_in(arguments)) {
        const bool is_unknown = wants_help || (!unparsed.empty() && unparsed.front() == word);
        if (const CLI::App* below = subcommand_named(*command, word)) {
            command = below;
        } else if (!is_unknown || command->get_subcommands(nullptr).empty()) {
            break;
        } else if (word == "help") {
            wants_help = true;
        } else {
            return usage_error(unknown_command(*command, word));
        }
    }
    if (!wants_help) {
        return usage_error(unknown_word(app).value_or(error.what()));
    }
    return command->help(full_name_of(command->get_parent()));
}

// Parses with only the commands up to the guessed one registered, because registering all of them takes longer than
// parsing. Returns null on an error or a help request; the caller then uses the full parser.
std::unique_ptr<CLI::App> parse_fast(const std::vector<std::string>& arguments, CommandContext& context,
                                     const ShellScope* scope) {
    const std::vector<std::string> words = command_words_in(arguments);
    if (words.empty()) {
        return nullptr;
    }
    std::unique_ptr<CLI::App> app = begin_parser(context, scope, words.front());
    try {
        parse_arguments(*app, arguments);
        return app;
    } catch (const CLI::Error&) {
        return nullptr;
    }
}

// Parses only the arguments before `--` and stores the rest as the child program, because CLI11 would split an argument
// such as "[a,b]". Returns null unless the selected command runs a child program.
std::unique_ptr<CLI::App> parse_with_program(const std::vector<std::string>& arguments, CommandContext& context,
                                             const ShellScope* scope) {
    const auto dashes = std::ranges::find(arguments, "--");
    if (dashes == arguments.end()) {
        return nullptr;
    }
    std::unique_ptr<CLI::App> app = begin_parser(context, scope);
    try {
        parse_arguments(*app, {arguments.begin(), dashes});
    } catch (const CLI::Error& error) {
        if (is_empty_argument_error(error)) {
            throw;
        }
        return nullptr;  // the full command line may still be valid; if not, parsing it reports the error
    }
    if (std::ranges::none_of(context.program_takers, [](const CLI::App* command) { return command->parsed(); })) {
        return nullptr;
    }
    context.program.assign(dashes + 1, arguments.end());
    if (context.program.empty()) {  // `-- $UNSET` is an empty command, which is refused.
        context.program.emplace_back();
    }
    return app;
}

}  // namespace

CLI::App* add_command(CLI::App& parent, const std::string& name, const std::string& description,
                      const std::string& example) {
    CLI::App* command = parent.add_subcommand(name, description);
    // Once a command passes unknown options to its parent, newer CLI11 refuses positionals that share a name with the
    // parent's arguments, such as `key` and --key. That setting therefore waits until the command is parsed.
    command->preparse_callback([command](std::size_t) { command->fallthrough(); });
    command->footer(
        fmt::format("Example:\n  {}\n\nGlobal options (--cluster, --as, --key, --keyring, --timeout, -w and others): "
                    "see `loyal --help`.",
                    example));
    return command;
}

void when_chosen(CLI::App* command, CommandContext& context, std::function<Answer<Exit>()> action) {
    command->callback([command, &context, action = std::move(action)] {
        if (command->get_subcommands().empty()) {  // otherwise a subcommand was selected, and its action wins
            context.action = action;
        }
    });
}

void takes_program(CLI::App* command, CommandContext& context) {
    context.program_takers.push_back(command);
}

void add_text_form(CLI::App* command, TextForm& form) {
    auto* hex = command->add_flag_callback(
        "--hex", [&form] { form = TextForm::hex; },
        "Keys and values are hexadecimal in arguments and in simple or table output");
    command
        ->add_flag_callback(
            "--base64", [&form] { form = TextForm::base64; },
            "Keys and values are base64 in arguments and in simple or table output")
        ->excludes(hex);
}

std::unique_ptr<CLI::App> make_parser(CommandContext& context, const std::string& wanted) {
    auto app = std::make_unique<CLI::App>(
        "LoyalKV: a Byzantine fault-tolerant key-value store with an etcd-compatible API.", "loyal");
    use_help_format(*app);
    app->require_subcommand(1);
    app->footer(
        "Run `loyal help COMMAND` for the options of a command.\n\n"
        "Exit codes: 0 success, 1 negative result (such as key not found), 2 invalid usage or input, 3 unavailable "
        "and definitely not applied, 4 timed out and may have been applied, 5 permission denied, 6 integrity check "
        "failed, 7 internal error.\n\nExample:\n  loyal cluster up ./loyal-cluster --replicas 4\n  loyal put greeting "
        "hello\n  loyal get greeting");
    add_globals(*app, context.globals, context.in_shell);
    const auto is_wanted = [&wanted](const CLI::App* command) { return command->check_name(wanted); };
    const char* heading = "";
    const auto is_new = [&app](const CLI::App* command) { return command->get_group() == app->get_group(); };
    const auto add_under_heading = [&](void (*add)(CLI::App&, CommandContext&)) {
        if (wanted.empty() || app->get_subcommands(is_wanted).empty()) {
            add(*app, context);
            for (CLI::App* command : app->get_subcommands(std::function<bool(CLI::App*)>(is_new))) {
                command->group(heading);
            }
        }
    };
#define HEADING(text) heading = (text);
#define COMMAND(add) add_under_heading(add);
#include "cli/command_list.inc"
#undef COMMAND
#undef HEADING
    return app;
}

int run(const std::vector<std::string>& arguments, const ShellScope* scope) {
    const bool shell_wants_json = scope != nullptr && scope->globals.format == OutputFormat::json;
    const bool as_json = shell_wants_json || wants_json(arguments);
    try {
        crypto::initialize();
        CommandContext context;
        std::unique_ptr<CLI::App> app;
        try {
            app = parse_with_program(arguments, context, scope);
            if (!app) {
                app = parse_fast(arguments, context, scope);
            }
            if (!app) {
                app = begin_parser(context, scope);
                parse_arguments(*app, arguments);
            }
        } catch (const CLI::Success& help_request) {
            if (const Answer<void> checked = check_help_request(*app); !checked) {
                return report(checked.error(), as_json, scope);
            }
            std::ostringstream text;
            app->exit(help_request, text, text);
            return print_help(text.str(), scope);
        } catch (const CLI::ParseError& error) {
            if (is_empty_argument_error(error)) {
                return report(refuse_input(error.what()).error(), as_json, scope);
            }
            const Answer<std::string> help = help_or_usage_error(*app, arguments, error);
            return help ? print_help(*help, scope) : report(help.error(), as_json, scope);
        }
        settle_identity(*app, context.globals);
        context.globals.format_given |= app->count("--write-out") > 0;
        return run_action(context, scope);
    } catch (const std::exception& error) {
        return report({Exit::internal, "internal", error.what()}, as_json, scope);
    }
}

}  // namespace loyal::cli
