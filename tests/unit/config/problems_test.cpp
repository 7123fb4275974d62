// Everything that is wrong with a file is said at once, by line, and nothing that only follows from it.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "config/epochs.h"
#include "config/local.h"
#include "tests/unit/config/sample_cluster.h"

namespace loyal::config {
namespace {

using test::sample_cluster;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

// Each as "what the line says | the problem".
std::vector<std::string> with_lines(const std::string& text, const std::vector<Problem>& problems) {
    std::vector<std::string> all;
    for (const Problem& problem : problems) {
        std::size_t begin = 0;
        for (std::uint32_t line = 1; line < problem.line; ++line) {
            begin = text.find('\n', begin) + 1;
        }
        const std::string line = text.substr(begin, text.find_first_of("#\n", begin) - begin);
        all.push_back(line.substr(0, line.find_last_not_of(' ') + 1) + " | " + problem.text);
    }
    return all;
}

std::vector<std::string> problems_after(const std::vector<std::pair<std::string, std::string>>& edits) {
    std::string text = render_cluster(sample_cluster());
    for (const auto& [from, to] : edits) {
        text.replace(text.find(from), from.size(), to);
    }
    return with_lines(text, examine_cluster(text, "cluster.toml").problems);
}

std::vector<std::string> local_problems(const std::string& text) {
    return with_lines(text, examine_local(text, "a.local.toml").problems);
}

TEST(ClusterConfigErrorList, all_errors_in_a_cluster_config_file_are_reported_in_line_order) {
    EXPECT_THAT(problems_after({}), IsEmpty());
    EXPECT_THAT(problems_after({{"window = 8", "windw = 8"},
                                {"heartbeat_ms = 50", "heartbeat_ms = 500"},
                                {"peer_port = 7401", "peer_port = 0"},
                                {"http_port = 7602", "http_port = 7400"},
                                {"http_port = 7603", "http_port = 7603\nhttp_listen = \"a b\""}}),
                ElementsAre(HasSubstr("windw = 8 | [limits] windw: no such field"),
                            HasSubstr("heartbeat_ms = 500 | [timers] heartbeat_ms: 500 is more than"),
                            HasSubstr("peer_port = 0 | [[replica]] (number 2 in the file) peer_port: 0 is out"),
                            HasSubstr("http_port = 7400 | [[replica]] 2 http_port: port 7400"),
                            HasSubstr("http_listen = \"a b\" | [[replica]] 3 http_listen")));
}

TEST(ClusterConfigErrorList, one_mistake_in_a_cluster_config_file_produces_only_one_error) {
    for (const auto& [from, to] :
         std::vector<std::pair<std::string, std::string>>{{"replicas = 4", "replicas = 2"},
                                                          {"id = 3\n", "id = 9\n"},
                                                          {"id = 2\n", "id = 1\n"},
                                                          {"window = 8", "window = 0"},
                                                          {"progress_max_ms = 20000", "progress_max_ms = \"20s\""},
                                                          {"advertise = \"127.0.0.1\"\nlisten = \"127.0.0.1\"\n", ""},
                                                          {"public_key = \"", "public_key = \"x"},
                                                          {"\"byzantine\"", "\"crash\""},
                                                          {"[\"read\", \"write\"]", "[\"rite\"]"},
                                                          {"window = 8", "window = = 8"}}) {
        EXPECT_THAT(problems_after({{from, to}}), testing::SizeIs(1)) << to;
    }
}

TEST(ClusterConfigErrorList, a_config_error_names_the_right_replica_and_line_if_replicas_are_listed_out_of_order) {
    Cluster cluster = sample_cluster();
    cluster.replicas[3].advertise = "::";
    std::reverse(cluster.replicas.begin(), cluster.replicas.end());
    const std::string text = render_cluster(cluster);
    EXPECT_THAT(with_lines(text, examine_cluster(text, "c").problems),
                ElementsAre(HasSubstr("advertise = \"::\" | [[replica]] 3 advertise")));
}

TEST(HttpListenAddressConfig, a_new_or_moved_replica_serves_http_on_loopback_unless_it_already_served_http_publicly) {
    Cluster cluster = sample_cluster();
    cluster.replicas[1].advertise = cluster.replicas[1].listen = "10.0.0.1";
    const auto http_of = [&](std::uint16_t number, const std::string& name, const std::string& host) {
        return entry_of(cluster, {number, name, {}, {host, 1, 2, 3}}).http_listen;
    };
    EXPECT_EQ(http_of(4, "new", "e.example"), "127.0.0.1");
    EXPECT_EQ(http_of(4, "new", "127.0.0.5"), "127.0.0.5");
    EXPECT_EQ(http_of(1, "new", "10.0.0.1"), "127.0.0.1");
    EXPECT_EQ(http_of(0, "", "10.0.0.9"), "127.0.0.1");
    EXPECT_EQ(http_of(1, "", "10.0.0.9"), "");
}

TEST(PerHostConfigFile, paths_in_the_per_host_config_file_are_resolved_relative_to_its_directory) {
    const ExaminedLocal read = examine_local(R"([log]
level = "debug"
file = "/var/log/a.log"
[audit]
prefixes = ["a/", ""]
[http]
listen = "::"
certificate_file = "tls/a.pem"
key_file = "tls/a.key"
[key]
max_age = "2d"
)",
                                             "/etc/a.local.toml");
    EXPECT_THAT(read.problems, IsEmpty());
    EXPECT_EQ(read.settings.log_level, "debug");
    EXPECT_EQ(read.settings.log_file.path, "/var/log/a.log");
    EXPECT_FALSE(read.settings.audit_file.is_given());
    EXPECT_THAT(read.settings.audit_prefixes, ElementsAre("a/", ""));
    EXPECT_EQ(read.settings.http_listen, "::");
    EXPECT_EQ(read.settings.certificate_file.path, "/etc/tls/a.pem");
    EXPECT_EQ(read.settings.certificate_file.line, 8U);
    EXPECT_EQ(read.settings.key_max_age_ms, 2 * 86'400'000U);
}

TEST(PerHostConfigFile, every_invalid_setting_in_the_per_host_config_file_is_reported) {
    EXPECT_THAT(local_problems(""), IsEmpty());
    EXPECT_THAT(local_problems("[log]\nlevel = \"loud\"\nfile = \"\"\n[audit]\nprefixes = \"a/\"\n[http]\n"
                               "listen = \"[::1]\"\nkey_file = \"k\"\ntoken = \"x\"\n[key]\nmax_age = 365\n[tls]\n"),
                ElementsAre(HasSubstr("level = \"loud\" | [log] level"), HasSubstr("file = \"\" | [log] file"),
                            HasSubstr("prefixes = \"a/\" | [audit] prefixes: expected a list"),
                            HasSubstr("listen = \"[::1]\" | [http] listen"),
                            HasSubstr("key_file = \"k\" | [http] key_file: needs certificate_file"),
                            HasSubstr("token = \"x\" | [http] token: no such field"),
                            HasSubstr("max_age = 365 | [key] max_age"), HasSubstr("[tls] | the file tls")));
    EXPECT_THAT(local_problems("\n[log"), ElementsAre(HasSubstr("[log | column")));
}

}  // namespace
}  // namespace loyal::config
