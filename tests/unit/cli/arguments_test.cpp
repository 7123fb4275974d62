// The command line as a user types it, without a cluster: what is understood, what is refused with exit code 2, and
// that every command explains itself. What commands do is tested with real processes in tests/system.
#include <unistd.h>

#include <cstdio>
#include <filesystem>
#include <fstream>
#include <set>
#include <sstream>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include "cli/command.h"

namespace loyal::cli {
namespace {

namespace fs = std::filesystem;
using ::testing::HasSubstr;
using ::testing::internal::CaptureStderr;
using ::testing::internal::CaptureStdout;
using ::testing::internal::GetCapturedStderr;
using ::testing::internal::GetCapturedStdout;

struct Ran {
    int exit = 0;
    std::string out;
    std::string error;
};

Ran loyal(const std::vector<std::string>& arguments) {
    CaptureStdout();
    CaptureStderr();
    Ran ran;
    ran.exit = run(arguments);
    (void)std::fflush(stdout);
    ran.out = GetCapturedStdout();
    ran.error = GetCapturedStderr();
    return ran;
}

class CliArgumentsTest : public ::testing::Test {
 protected:
    CliArgumentsTest() {
        std::string pattern = (fs::temp_directory_path() / "loyal-cli-XXXXXX").string();
        directory_ = ::mkdtemp(pattern.data());
        ::unsetenv("LOYAL_CLUSTER");
        ::unsetenv("LOYAL_KEY");
    }
    ~CliArgumentsTest() override {
        std::error_code ignored;
        fs::remove_all(directory_, ignored);
    }
    // A cluster that nobody serves.
    std::string cluster() {
        const std::string path = (directory_ / "c").string();
        EXPECT_EQ(loyal({"cluster", "init", path, "--base-port", "0"}).exit, 0);
        return path;
    }
    fs::path directory_;
};

TEST_F(CliArgumentsTest, every_command_has_help_with_an_example) {
    for (const char* words : {"",
                              "cluster",
                              "cluster init",
                              "cluster up",
                              "cluster down",
                              "cluster wipe",
                              "cluster logs",
                              "status",
                              "put",
                              "get",
                              "del",
                              "cas",
                              "history",
                              "compact",
                              "defragment",
                              "step-clocks",
                              "txn",
                              "lease",
                              "lease grant",
                              "lease revoke",
                              "lease keep-alive",
                              "lease ttl",
                              "lease list",
                              "lock",
                              "elect",
                              "import",
                              "export",
                              "bench",
                              "fault",
                              "fault set",
                              "fault list",
                              "fault clear",
                              "traitor",
                              "net",
                              "net drop",
                              "net delay",
                              "net duplicate",
                              "net reorder",
                              "net rate",
                              "net cut",
                              "net partition",
                              "net isolate",
                              "net show",
                              "net heal",
                              "clock",
                              "pause",
                              "disk",
                              "version"}) {
        const std::string text = words;
        std::istringstream stream(text);
        std::vector<std::string> arguments(std::istream_iterator<std::string>(stream), {});
        for (const char* help : {"--help", "-h"}) {
            arguments.emplace_back(help);
            const Ran ran = loyal(arguments);
            arguments.pop_back();
            EXPECT_EQ(ran.exit, 0) << words;
            EXPECT_THAT(ran.out, HasSubstr("Example:\n  loyal " + text)) << words;
        }
    }
}

TEST_F(CliArgumentsTest, bad_usage_exits_2_and_says_why_on_standard_error) {
    const std::vector<std::vector<std::string>> bad = {{},
                                                       {"frobnicate"},
                                                       {"watch", "k"},  // of a later version: not there yet
                                                       {"cluster"},
                                                       {"cluster", "explode"},
                                                       {"put"},
                                                       {"put", "k"},
                                                       {"put", "k", "v", "w"},
                                                       {"put", "k", "v", "--ttl", "nan"},
                                                       {"put", "k", "v", "--ttl", "-5s"},
                                                       {"put", "k", "v", "--ttl", "999ms"},
                                                       {"put", "k", "v", "--ttl", "1s", "--lease", "3"},
                                                       {"put", "k", "v", "--lease", "none"},
                                                       {"put", "k", "v", "--fence", "lock"},
                                                       {"put", "", "v"},
                                                       {"get", "k", "--rev", "0"},
                                                       {"get", "k", "--rev", "-3"},
                                                       {"get", "k", "--at", "yesterday"},
                                                       {"get", "k", "--rev", "1", "--at", "2026-03-01T12:00:00Z"},
                                                       {"get", "b", "--to", "a"},
                                                       {"del", "b", "--to", "a"},
                                                       {"del", "--prefix", ""},
                                                       {"history"},
                                                       {"history", "k", "--rev", "x"},
                                                       {"compact", "0"},
                                                       {"compact", "-1"},
                                                       {"lease"},
                                                       {"lease", "grant", "0"},
                                                       {"lease", "grant", "inf"},
                                                       {"lease", "revoke", "x"},
                                                       {"lease", "ttl", "0"},
                                                       {"lock"},
                                                       {"lock", ""},
                                                       {"lock", "l", "--ttl", "1ms"},
                                                       {"elect", "e"},
                                                       {"elect", "e", "v", "--query"},
                                                       {"txn", "--file", "/does/not/exist"},
                                                       {"get"},
                                                       {"get", "k", "--consistency", "eventual"},
                                                       {"--timeout", "soon", "status"},
                                                       {"--timeout", "5", "status"},
                                                       {"-w", "xml", "status"},
                                                       {"bench", "--clients", "0"},
                                                       {"bench", "--mix", "90/20"},
                                                       {"cluster", "init", "x", "--replicas", "many"},
                                                       {"cluster", "init", "x", "--client", "nobody"},
                                                       {"cluster", "init", "x", "--client", "n=fly"},
                                                       {"--as", "a", "--key", "b", "status"}};
    for (const auto& arguments : bad) {
        const Ran ran = loyal(arguments);
        EXPECT_EQ(ran.exit, 2) << ::testing::PrintToString(arguments);
        EXPECT_EQ(ran.out, "") << ::testing::PrintToString(arguments);
        EXPECT_NE(ran.error, "") << ::testing::PrintToString(arguments);
    }
    EXPECT_FALSE(fs::exists("x"));
}

TEST_F(CliArgumentsTest, errors_are_json_where_json_was_asked_for) {
    for (const std::vector<std::string>& arguments : {std::vector<std::string>{"-w", "json", "frobnicate"},
                                                      {"put", "k", "-w", "json"},
                                                      {"get", "k", "--cluster", "/does/not/exist", "-wjson"}}) {
        const Ran ran = loyal(arguments);
        EXPECT_EQ(ran.exit, 2);
        const auto document = nlohmann::json::parse(ran.error, nullptr, false);
        ASSERT_TRUE(document.is_object()) << ran.error;
        EXPECT_TRUE(document["error"]["code"].is_string());
        EXPECT_TRUE(document["error"]["message"].is_string());
    }
}

TEST_F(CliArgumentsTest, a_missing_cluster_directory_exits_2_and_names_the_path_and_the_option) {
    const Ran ran = loyal({"get", "k", "--cluster", (directory_ / "nowhere").string()});
    EXPECT_EQ(ran.exit, 2);
    EXPECT_THAT(ran.error, HasSubstr((directory_ / "nowhere").string()));
    EXPECT_THAT(ran.error, HasSubstr("--cluster"));
}

TEST_F(CliArgumentsTest, global_options_work_before_and_after_the_command) {
    const std::string path = cluster();
    for (const std::vector<std::string>& arguments :
         {std::vector<std::string>{"--cluster", path, "--timeout", "300ms", "put", "k", "v"},
          {"put", "k", "v", "--cluster", path, "--timeout", "300ms"},
          {"put", "--timeout", "300ms", "k", "--cluster", path, "v"}}) {
        EXPECT_EQ(loyal(arguments).exit, 3) << "nobody serves this cluster";
    }
}

TEST_F(CliArgumentsTest, an_unreachable_cluster_is_exit_3_for_reads_and_writes_and_1_for_status) {
    const std::string path = cluster();
    const Ran put = loyal({"--cluster", path, "--timeout", "500ms", "put", "k", "v"});
    EXPECT_EQ(put.exit, 3);
    EXPECT_THAT(put.error, HasSubstr("definitely not applied"));
    EXPECT_EQ(loyal({"--cluster", path, "--timeout", "500ms", "get", "k"}).exit, 3);
    const Ran status = loyal({"--cluster", path, "--timeout", "500ms", "status", "-w", "json"});
    EXPECT_EQ(status.exit, 1);
    const auto document = nlohmann::json::parse(status.out);
    EXPECT_EQ(document["healthy"], false);
    EXPECT_EQ(document["replicas"].size(), 4U);
}

TEST_F(CliArgumentsTest, keys_may_be_named_like_commands_and_values_may_look_like_lists_or_options) {
    const std::string path = cluster();
    for (const std::vector<std::string>& words : {std::vector<std::string>{"put", "status", "version"},
                                                  {"put", "get", "[1,2]"},
                                                  {"put", "cluster", ""},
                                                  {"put", "--", "-k", "-5"},
                                                  {"cas", "k", "[a,b]", ""},
                                                  {"get", "put"},
                                                  {"del", "del"}}) {
        std::vector<std::string> arguments = {"--cluster", path, "--timeout", "300ms"};
        arguments.insert(arguments.end(), words.begin(), words.end());
        EXPECT_EQ(loyal(arguments).exit, 3)
            << "understood, and refused only because nobody serves: " << ::testing::PrintToString(words);
    }
}

TEST_F(CliArgumentsTest, cas_requires_an_old_value_or_the_absent_flag_and_a_new_value_or_the_delete_flag) {
    const std::string path = cluster();
    const auto cas = [&](std::vector<std::string> words) {
        std::vector<std::string> arguments = {"--cluster", path, "--timeout", "300ms", "cas", "k"};
        arguments.insert(arguments.end(), words.begin(), words.end());
        return loyal(arguments).exit;
    };
    EXPECT_EQ(cas({"old", "new"}), 3);
    EXPECT_EQ(cas({"--absent", "new"}), 3);
    EXPECT_EQ(cas({"old", "--delete"}), 3);
    EXPECT_EQ(cas({}), 2);
    EXPECT_EQ(cas({"old"}), 2);
    EXPECT_EQ(cas({"--absent", "old", "new"}), 2);
    EXPECT_EQ(cas({"--absent", "--delete"}), 2);
    EXPECT_EQ(cas({"-", "-"}), 3) << "a dash is text";
}

TEST_F(CliArgumentsTest, a_dash_is_refused_as_a_path_where_stdin_or_stdout_is_not_supported) {
    const std::string path = cluster();
    const std::vector<std::vector<std::string>> lines = {{"backup", "verify", "-"},
                                                         {"backup", "--directory", "-"},
                                                         {"backup", "b", "--encrypt-to", "-"},
                                                         {"restore", "-", "new"},
                                                         {"verify", "-"},
                                                         {"get", "k", "--key", "-"},
                                                         {"get", "k", "--keyring=-"},
                                                         {"put", "k", "v", "--proof", "-"},
                                                         {"import", "-", "--resume", "-"},
                                                         {"bench", "--history", "-"},
                                                         {"journal", "j/", "--position", "-"},
                                                         {"members", "change", "--add", "-"},
                                                         {"cluster", "init", "-"},
                                                         {"key", "new", "a", "--out", "-"},
                                                         {"evidence", "save", "abcd", "-"},
                                                         {"members", "change", "--replace", "1=-"},
                                                         {"cluster", "assemble", "d", "a.toml", "--client=-=read"}};
    for (std::vector<std::string> words : lines) {
        words.insert(words.begin(), {"--cluster", path});
        const Ran ran = loyal(words);
        EXPECT_EQ(ran.exit, 2) << ::testing::PrintToString(words);
        EXPECT_THAT(ran.error, HasSubstr("give a path, or ./-")) << ::testing::PrintToString(words);
    }
    EXPECT_THAT(loyal({"backup", "-", "--metrics-file", "a.prom"}).error, HasSubstr("impossible on standard output"));
    EXPECT_THAT(loyal({"export", "-", "--resume"}).error, HasSubstr("requires the name of the export file"));
    EXPECT_EQ(loyal({"--cluster", path, "--timeout", "1ms", "get", "-"}).exit, 3) << "a key of the store is not a path";
}

TEST_F(CliArgumentsTest, values_over_the_limits_are_refused_before_anything_is_sent) {
    const std::string path = cluster();
    const fs::path big = directory_ / "big";
    std::ofstream(big) << std::string((3U << 19U) + 1, 'x');
    const Ran value = loyal({"--cluster", path, "put", "k", "--value-file", big.string()});
    EXPECT_EQ(value.exit, 2);
    EXPECT_THAT(value.error, HasSubstr("1.5 MiB"));
    const Ran key = loyal({"--cluster", path, "get", std::string(4097, 'k')});
    EXPECT_EQ(key.exit, 2);
    EXPECT_THAT(key.error, HasSubstr("4096"));
    EXPECT_EQ(loyal({"--cluster", path, "get", ""}).exit, 2);
}

TEST_F(CliArgumentsTest, a_bad_line_of_an_import_is_found_before_the_cluster_is_asked) {
    const fs::path file = directory_ / "bad.tsv";
    std::ofstream(file) << "good/1\tline 1\nbad line\n";
    const Ran ran = loyal({"--cluster", cluster(), "import", file.string()});
    EXPECT_EQ(ran.exit, 2);
    EXPECT_THAT(ran.error, HasSubstr("line 2"));
    EXPECT_THAT(ran.error, HasSubstr("nothing was sent"));
}

TEST_F(CliArgumentsTest, fault_injection_commands_are_refused_unless_the_cluster_configuration_enables_them) {
    const std::string path = cluster();
    for (const std::vector<std::string>& words :
         {std::vector<std::string>{"traitor", "0", "silent"}, {"fault", "set", "0", "silent"}}) {
        std::vector<std::string> arguments = {"--cluster", path};
        arguments.insert(arguments.end(), words.begin(), words.end());
        const Ran ran = loyal(arguments);
        EXPECT_EQ(ran.exit, 5);
        EXPECT_THAT(ran.error, HasSubstr("--experiments"));
    }
}

TEST_F(CliArgumentsTest, a_key_file_that_others_can_read_or_that_is_missing_is_refused) {
    const std::string path = cluster();
    const fs::path key = fs::path(path) / "keys" / "client-default.key";
    fs::permissions(key, fs::perms::group_read | fs::perms::others_read, fs::perm_options::add);
    EXPECT_EQ(loyal({"--cluster", path, "get", "k"}).exit, 5);
    const Ran missing = loyal({"--cluster", path, "--as", "nobody", "get", "k"});
    EXPECT_EQ(missing.exit, 2);
    EXPECT_THAT(missing.error, HasSubstr("client-nobody.key"));
}

TEST_F(CliArgumentsTest, cluster_init_applies_its_options_and_refuses_to_overwrite_an_existing_cluster) {
    const std::string path = (directory_ / "crash").string();
    const Ran made =
        loyal({"cluster", "init", path, "--replicas", "3", "--fault-model", "crash", "--crash-mode", "stop",
               "--base-port", "0", "--client", "bench1=read,write", "--experiments", "-w", "json"});
    ASSERT_EQ(made.exit, 0) << made.error;
    const auto document = nlohmann::json::parse(made.out);
    EXPECT_EQ(document["fault_model"], "crash");
    EXPECT_EQ(document["n"], 3);
    EXPECT_EQ(document["f"], 1);
    EXPECT_EQ(document["experiments"], true);
    EXPECT_TRUE(fs::exists(fs::path(path) / "keys" / "client-bench1.key"));
    EXPECT_TRUE(fs::exists(fs::path(path) / "keys" / "client-admin.key"));
    EXPECT_EQ(loyal({"cluster", "init", path}).exit, 2);
}

TEST_F(CliArgumentsTest, init_warns_of_a_replica_that_adds_no_fault_tolerance_and_rejects_invalid_counts) {
    const Ran wasted =
        loyal({"cluster", "init", (directory_ / "five").string(), "--replicas", "5", "--base-port", "0"});
    EXPECT_EQ(wasted.exit, 0);
    EXPECT_THAT(wasted.error, HasSubstr("warning"));
    for (const char* n : {"0", "2", "32"}) {
        EXPECT_EQ(loyal({"cluster", "init", (directory_ / "n").string(), "--replicas", n, "--base-port", "0"}).exit, 2)
            << n;
    }
    EXPECT_FALSE(fs::exists(directory_ / "n"));
}

TEST_F(CliArgumentsTest, wipe_requires_confirmation_and_deletes_the_cluster_file_and_data) {
    const std::string path = cluster();
    EXPECT_EQ(loyal({"cluster", "wipe", path}).exit, 2) << "standard input is no terminal here";
    EXPECT_TRUE(fs::exists(fs::path(path) / "cluster.toml"));
    EXPECT_EQ(loyal({"cluster", "wipe", path, "--yes", "--keep-keys"}).exit, 0);
    EXPECT_FALSE(fs::exists(fs::path(path) / "cluster.toml"));
    EXPECT_FALSE(fs::exists(fs::path(path) / "data"));
    EXPECT_TRUE(fs::exists(fs::path(path) / "keys" / "client-default.key"));
}

TEST_F(CliArgumentsTest, wipe_keeps_and_lists_files_that_the_cluster_did_not_create) {
    const fs::path path = cluster();
    const std::set<fs::path> foreign{path / "data/photos/1.jpg",         path / "data/replica-0/notes",
                                     path / "data/replica-1.copy/birth", path / "keys/client-www.key",
                                     path / "keys/id_ed25519",           path / "run/nginx.pid"};
    for (const fs::path& file : foreign) {
        fs::create_directories(file.parent_path());
        std::ofstream(file) << "mine";
    }
    const Ran ran = loyal({"cluster", "wipe", path, "--yes"});
    EXPECT_EQ(ran.exit, 0);
    EXPECT_THAT(ran.error, HasSubstr("kept " + (path / "data/photos").string()));
    std::set<fs::path> left{fs::recursive_directory_iterator(path), fs::recursive_directory_iterator()};
    std::erase_if(left, [](const fs::path& each) { return fs::is_directory(each); });
    EXPECT_EQ(left, foreign);
}

TEST_F(CliArgumentsTest, cluster_down_succeeds_if_the_cluster_is_already_stopped) {
    const std::string path = cluster();
    const Ran ran = loyal({"cluster", "down", path});
    EXPECT_EQ(ran.exit, 0);
    EXPECT_THAT(ran.out, HasSubstr("was not running"));
}

// The pid file of a replica names a process of somebody else: neither found nor killed.
TEST_F(CliArgumentsTest, cluster_down_does_not_kill_an_unrelated_process_named_in_a_stale_pid_file) {
    const std::string path = cluster();
    fs::create_directories(fs::path(path) / "run");
    std::ofstream(fs::path(path) / "run" / "replica-0.pid") << ::getpid() << "\n";
    const Ran ran = loyal({"cluster", "down", path});
    EXPECT_EQ(ran.exit, 0);  // and this test is still alive
    EXPECT_THAT(ran.out, HasSubstr("was not running"));
}

TEST_F(CliArgumentsTest, version_names_program_and_libraries) {
    const auto document = nlohmann::json::parse(loyal({"version", "-w", "json"}).out);
    EXPECT_EQ(document["version"], "0.8.0");
    EXPECT_TRUE(document["libraries"].contains("libsodium"));
}

TEST_F(CliArgumentsTest, a_misspelled_argument_gets_a_suggestion) {
    EXPECT_THAT(loyal({"gte", "a"}).error, HasSubstr("unknown command `loyal gte` (did you mean `loyal get`?)"));
    EXPECT_THAT(loyal({"set", "a", "1"}).error, HasSubstr("did you mean `loyal put`"));
    EXPECT_THAT(loyal({"--as", "x", "delete", "a"}).error, HasSubstr("did you mean `loyal del`"));
    EXPECT_THAT(loyal({"lease", "grand", "5"}).error, HasSubstr("did you mean `loyal lease grant`"));
    EXPECT_THAT(loyal({"clutser", "up"}).error, HasSubstr("did you mean `loyal cluster`"));
    EXPECT_THAT(loyal({"gte", "status"}).error, HasSubstr("gte"));
    EXPECT_THAT(loyal({"get", "--prefx=a"}).error, HasSubstr("no option --prefx (did you mean --prefix?)"));
}

TEST_F(CliArgumentsTest, the_version_option_prints_the_version) {
    const Ran ran = loyal({"--version"});
    EXPECT_EQ(ran.exit, 0);
    EXPECT_THAT(ran.out, ::testing::MatchesRegex("loyal [0-9.]+\n"));
}

TEST_F(CliArgumentsTest, the_complete_command_prints_shell_completions) {
    EXPECT_EQ(loyal({"complete", "loyal cluster u"}).out, "up\n");
    EXPECT_EQ(loyal({"complete", "loyal import x --format j"}).out, "json\njsonl\n");
}

}  // namespace
}  // namespace loyal::cli
