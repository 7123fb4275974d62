// `loyal shell`: runs `loyal` commands one per line and reuses connections between them. On a terminal it provides line
// editing, history and tab completion. Otherwise it runs standard input as a script, which stops at the first
// command that fails and exits with its code.
#include "cli/shell/shell_command.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <future>
#include <memory>
#include <utility>

#include <fmt/format.h>
#include <CLI/CLI.hpp>

#include "base/files.h"
#include "cli/command.h"
#include "cli/formats/encoding.h"
#include "cli/shell/completion.h"
#include "cli/shell/line_editor.h"
#include "cli/terminal/bytes_argument.h"
#include "cli/terminal/interrupt.h"
#include "cli/terminal/words.h"
#include "crypto/stored_key.h"
#include "crypto/token_key.h"

namespace loyal::cli {

namespace {

constexpr std::chrono::milliseconds completion_wait_max(1'000);
constexpr std::uint32_t completed_keys_max = 100;

const std::vector<std::string>& builtins() {
    static const std::vector<std::string> words = {"help", "exit", "quit"};
    return words;
}

// Runs each line as if it were the arguments of `loyal`, and handles the built-in commands help, exit and quit.
class Shell {
 public:
    explicit Shell(const Globals& globals) {
        scope_.globals = globals;
        scope_.globals.session = std::make_shared<SessionClients>();
    }

    // Runs one line and returns its exit code, or 0 if the line contains no command.
    int run_line(std::string_view line, const std::string& where) {
        Answer<std::vector<std::string>> words = split_words(line);
        if (!words) {
            return refuse_line(words.error(), where);
        }
        if (!words->empty() && words->front() == "loyal") {
            words->erase(words->begin());  // allows examples to be pasted unchanged
        }
        if (words->empty()) {
            return 0;
        }
        if (words->front() == "exit" || words->front() == "quit") {
            if (words->size() > 1) {
                return refuse_line(refuse_input(words->front() + " takes no arguments; remove them").error(), where);
            }
            over_ = true;
            return 0;
        }
        if (words->front() == "help" && std::ranges::contains(builtins(), words->back())) {
            words->resize(1);  // The built-in commands have no help of their own.
        }
        scope_.where = where;
        scope_.globals.session->begin();
        const int exit = run(*words, &scope_);
        std::clearerr(stdout);
        if (exit >= std::to_underlying(Exit::not_applied)) {
            scope_.globals.session->forget();
        }
        return exit;
    }

    [[nodiscard]] bool over() const { return over_; }
    [[nodiscard]] bool prints_json() const { return scope_.globals.format == OutputFormat::json; }
    [[nodiscard]] SessionClients& session() { return *scope_.globals.session; }

    // Returns a prompt such as "default@loyal-cluster> ". The cluster file is reloaded each time, because a command in
    // the shell may have created it.
    [[nodiscard]] std::string prompt() const {
        const Answer<config::Cluster> cluster = load_cluster_of(scope_.globals.cluster);
        if (!cluster) {
            return "loyal (no cluster)> ";
        }
        std::error_code ignored;
        std::string directory = std::filesystem::absolute(cluster->directory, ignored).lexically_normal().string();
        while (directory.size() > 1 && directory.ends_with('/')) {
            directory.pop_back();
        }
        return fmt::format("{}@{}> ", client_name(*cluster), std::filesystem::path(directory).filename().string());
    }

    // Gives up after a second, so that Tab never blocks the terminal for longer.
    [[nodiscard]] KeysFound keys_beginning(const std::string& prefix) const {
        scope_.globals.session->begin();
        const Answer<Connection> connection = connect(scope_.globals, {.shared = true});
        if (!connection) {
            return {};
        }
        kvstore::Range range;
        range.begin = bytes_of(prefix);
        range.end = kvstore::end_of_prefix(range.begin);
        range.keys_only = true;
        range.limit = completed_keys_max;
        std::future<client::ReadResult> answer = connection->client->read(range);
        if (answer.wait_for(completion_wait_max) != std::future_status::ready) {
            return {};
        }
        const client::ReadResult page = answer.get();
        KeysFound found;
        found.more = page.ok && page.range.more;
        for (const kvstore::Item& item : page.range.items) {
            found.keys.push_back(string_of(item.key));
        }
        return found;
    }

 private:
    int refuse_line(Failure failure, const std::string& where) const {
        failure.message.insert(0, where);
        print_error(describe(failure, prints_json()));
        return static_cast<int>(failure.exit);
    }

    // Returns the name that the cluster file gives the current key, or else the name from the key file.
    [[nodiscard]] std::string client_name(const config::Cluster& cluster) const {
        const std::filesystem::path path = key_path_of(scope_.globals, cluster, "default");
        const Result<crypto::StoredKey> key = crypto::read_stored_key(path);
        if (!key) {
            return crypto::is_token_uri(path.native()) ? "token" : path.filename().string();  // A URI may hold a PIN.
        }
        for (const config::ClientEntry& client : cluster.clients) {
            if (client.public_key == key->public_key) {
                return client.name;
            }
        }
        return key->name;
    }

    ShellScope scope_;
    bool over_ = false;
};

int run_on_terminal(Shell& shell) {
    // One parser serves the completion of all lines.
    CommandContext context;
    context.in_shell = true;
    const std::unique_ptr<CLI::App> parser = make_parser(context);
    auto editor = LineEditor::open(history_path(), [&shell, &parser](std::string_view line) {
        return complete(*parser, builtins(), line,
                        [&shell](const std::string& prefix) { return shell.keys_beginning(prefix); });
    });
    if (!editor) {
        print_error(describe(editor.error(), false));
        return static_cast<int>(editor.error().exit);
    }
    if (output_is_terminal()) {
        print(
            "Type `help` or `help COMMAND` for help. Tab completes, Ctrl-C interrupts a command, and Ctrl-D exits.\n");
    }
    CommandInterrupts interrupts([&shell] { shell.session().interrupt(); });
    while (!shell.over() && !interrupts.ended()) {
        const TypedLine typed = (*editor)->read(shell.prompt());
        if (typed.end == TypedLine::End::end_of_input) {
            break;
        }
        if (typed.end == TypedLine::End::interrupted) {
            continue;
        }
        (*editor)->remember(typed.text);
        interrupts.begin_command();
        (void)shell.run_line(typed.text, "");
        interrupts.end_command();
    }
    return 0;
}

// Moves the script to a new descriptor and redirects standard input to /dev/null, so commands cannot consume the
// script.
Answer<FileHandle> take_script() {
    FileHandle script(::fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 3));
    const FileHandle nothing(::open("/dev/null", O_RDONLY | O_CLOEXEC));
    if (!script.valid() || !nothing.valid() || ::dup2(nothing.get(), STDIN_FILENO) < 0) {
        return refuse_input("cannot read the script from standard input");
    }
    take_standard_input();
    return script;
}

Answer<Exit> run_script(Shell& shell, bool keep_going) {
    const FileHandle script = TRY(take_script());
    int first_failure = 0;
    LineReader lines(script.get());
    while (!shell.over()) {
        const std::optional<std::string_view> line = TRY(lines.next());
        if (!line) {
            break;
        }
        const std::string_view command = TRY(script_line(*line, lines.number()));
        const int exit = shell.run_line(command, fmt::format("line {}: ", lines.number()));
        first_failure = first_failure == 0 ? exit : first_failure;
        if (const int signal = stop_catching_interrupts(); signal != 0) {
            note_interrupt(signal);
            return refuse_interrupted(fmt::format("the script was interrupted in line {}", lines.number()));
        }
        if (exit != 0 && !keep_going) {
            // After the last line of a script, a program that parses the error as JSON gets nothing else.
            if (lines.has_buffered_input() || !shell.prints_json()) {
                print_error(fmt::format(
                    "note: the script stopped because line {} failed; give --keep-going to continue after a failure\n",
                    lines.number()));
            }
            break;
        }
    }
    return static_cast<Exit>(first_failure);
}

Answer<Exit> shell_of(const CommandContext& context, bool keep_going) {
    if (context.in_shell) {
        return refuse_input("`loyal shell` cannot be started from inside the shell");
    }
    return run_shell(context.globals, keep_going);
}

}  // namespace

void add_keep_going_option(CLI::App* command, bool& keep_going) {
    command->add_flag("--keep-going", keep_going,
                      "Continue a script after a command fails, and exit with the code of the first failure");
}

Answer<Exit> run_shell(const Globals& globals, bool keep_going) {
    Shell shell(globals);
    return input_is_terminal() ? static_cast<Exit>(run_on_terminal(shell)) : run_script(shell, keep_going);
}

void add_shell_command(CLI::App& app, CommandContext& context) {
    CLI::App* command =
        add_command(app, "shell",
                    "Start an interactive shell with tab completion and history\n"
                    "If standard input is not a terminal, the shell runs it as a script with one command per line, and "
                    "stops at the first failure",
                    "loyal shell\n  loyal shell --cluster ./loyal-cluster --as admin\n  loyal shell < commands.txt");
    auto keep_going = std::make_shared<bool>(false);
    add_keep_going_option(command, *keep_going);
    when_chosen(command, context, [&context, keep_going] { return shell_of(context, *keep_going); });
}

}  // namespace loyal::cli
