#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/resource.h>
#include <sys/stat.h>

#include <csignal>
#include <set>
#include <thread>

#include "base/limits.h"
#include "config/birth.h"
#include "config/cluster.h"
#include "config/founders.h"
#include "consensus/membership.h"
#include "consensus/quorum.h"
#include "crypto/identity.h"
#include "tests/unit/base/temporary_directory.h"

namespace loyal::config {
namespace {

using consensus::FaultModel;
using loyal::test::entries_in;
using loyal::test::read_text;
using loyal::test::TemporaryDirectory;
using loyal::test::write_text;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

mode_t mode_of(const std::filesystem::path& path) {
    struct stat status{};
    EXPECT_EQ(::lstat(path.c_str(), &status), 0) << path;
    return status.st_mode & 07777U;
}

InitOptions options_for(std::size_t replicas, FaultModel model = FaultModel::byzantine) {
    InitOptions options;
    options.replicas = replicas;
    options.fault_model = model;
    return options;
}

TEST(InitCluster, writes_the_cluster_file_keys_and_directories_with_the_right_modes) {
    const TemporaryDirectory temporary;
    const auto directory = temporary / "c";
    const auto report = init_cluster(directory, {});
    ASSERT_TRUE(report) << report.error().message;
    EXPECT_THAT(report->warnings, IsEmpty());
    const auto cluster = load_cluster(directory);
    ASSERT_TRUE(cluster) << cluster.error().message;
    EXPECT_EQ(cluster->cluster_id, report->cluster.cluster_id);
    EXPECT_EQ(cluster->fault_model, FaultModel::byzantine);
    EXPECT_FALSE(cluster->experiments);
    EXPECT_EQ(cluster->first_state_format(), consensus::StateFormat::tree);
    ASSERT_EQ(cluster->replicas.size(), 4U);
    for (const auto& replica : cluster->replicas) {
        EXPECT_EQ(replica.peer_port, 7400 + replica.id);
        EXPECT_EQ(replica.client_port, 7500 + replica.id);
        EXPECT_EQ(replica.http_port, 7600 + replica.id);
        EXPECT_EQ(replica.listen, "127.0.0.1");
        EXPECT_EQ(replica.advertise, "127.0.0.1");
        const auto key = crypto::read_key_file(cluster->replica_key_path(replica.id));
        ASSERT_TRUE(key) << key.error().message;
        EXPECT_EQ(key->kind, "replica");
        EXPECT_EQ(key->name, std::to_string(replica.id));
        EXPECT_EQ(key->identity.public_key(), replica.public_key);
        EXPECT_TRUE(check_birth(cluster->data_path(replica.id), {cluster->cluster_id, replica.id}));
        EXPECT_EQ(mode_of(cluster->replica_key_path(replica.id)), 0600U);
    }
    ASSERT_EQ(cluster->clients.size(), 2U);
    EXPECT_EQ(cluster->clients[0].name, "default");
    EXPECT_EQ(cluster->clients[0].rights, right_read | right_write);
    EXPECT_EQ(cluster->clients[1].name, "admin");
    EXPECT_EQ(cluster->clients[1].rights, right_read | right_write | right_admin);
    for (const auto& client : cluster->clients) {
        const auto key = crypto::read_key_file(cluster->client_key_path(client.name));
        ASSERT_TRUE(key) << key.error().message;
        EXPECT_EQ(key->identity.public_key(), client.public_key);
    }
    EXPECT_EQ(mode_of(directory / "keys"), 0700U);
    EXPECT_EQ(mode_of(directory / "data" / "replica-0"), 0700U);
    EXPECT_EQ(mode_of(directory / "cluster.toml"), 0644U);
    EXPECT_TRUE(std::filesystem::is_directory(directory / "run"));
    EXPECT_EQ(entries_in(directory), 4U) << "no temporary file may stay";
}

TEST(InitCluster, succeeds_for_every_supported_replica_count_in_the_byzantine_and_crash_fault_models) {
    for (const auto model : {FaultModel::byzantine, FaultModel::crash}) {
        for (std::size_t n = limits::replicas_min; n <= limits::replicas_max; ++n) {
            const TemporaryDirectory directory;
            const auto report = init_cluster(directory.path(), options_for(n, model));
            ASSERT_TRUE(report) << n << ": " << report.error().message;
            const auto cluster = load_cluster(directory.path());
            ASSERT_TRUE(cluster) << n << ": " << cluster.error().message;
            EXPECT_EQ(cluster->replicas.size(), n);
            EXPECT_EQ(cluster->fault_model, model);
            const auto quorum = cluster->membership().quorum();
            EXPECT_TRUE(quorum.is_sound());
            const std::size_t enough = (model == FaultModel::byzantine ? 3 : 2) * quorum.f + 1;
            EXPECT_EQ(report->warnings.empty(), n == enough && quorum.f > 0) << n;
        }
    }
}

TEST(InitCluster, warns_if_the_cluster_tolerates_no_fault_or_no_more_faults_than_a_smaller_one) {
    const auto warnings = [](std::size_t n, FaultModel model) {
        const TemporaryDirectory directory;
        return init_cluster(directory.path(), options_for(n, model)).value().warnings;
    };
    EXPECT_THAT(warnings(3, FaultModel::byzantine), ElementsAre(HasSubstr("tolerate no byzantine fault")));
    EXPECT_THAT(warnings(5, FaultModel::byzantine), ElementsAre(HasSubstr("than 4 do (f = 1); use 4, or 7")));
    EXPECT_THAT(warnings(6, FaultModel::byzantine), ElementsAre(HasSubstr("than 4 do")));
    EXPECT_THAT(warnings(4, FaultModel::crash), ElementsAre(HasSubstr("than 3 do (f = 1); use 3, or 5")));
    EXPECT_THAT(warnings(3, FaultModel::crash), IsEmpty());
    EXPECT_THAT(warnings(7, FaultModel::byzantine), IsEmpty());
}

TEST(InitCluster, two_clusters_share_no_id_or_key) {
    const TemporaryDirectory directory;
    const auto one = init_cluster(directory / "a", {});
    const auto two = init_cluster(directory / "b", {});
    ASSERT_TRUE(one && two);
    EXPECT_NE(one->cluster.cluster_id, two->cluster.cluster_id);
    EXPECT_NE(one->cluster.instance, two->cluster.instance);
    EXPECT_NE(one->cluster.replicas[0].public_key, two->cluster.replicas[0].public_key);
}

TEST(InitCluster, writes_the_host_client_port_and_mode_options_to_the_cluster_file) {
    const TemporaryDirectory directory;
    InitOptions options = options_for(3, FaultModel::crash);
    options.crash_mode = CrashMode::stop;
    options.experiments = true;
    options.base_port = 9000;
    options.hosts = {"alpha.example", "10.0.0.7", "fd00::9"};
    options.clients = {{"web", right_read}, {"batch", right_write}};
    const auto report = init_cluster(directory.path(), options);
    ASSERT_TRUE(report) << report.error().message;
    const auto cluster = load_cluster(directory.path());
    ASSERT_TRUE(cluster) << cluster.error().message;
    EXPECT_EQ(cluster->crash_mode, CrashMode::stop);
    EXPECT_TRUE(cluster->experiments);
    EXPECT_EQ(cluster->replicas[0].advertise, "alpha.example");
    EXPECT_EQ(cluster->replicas[0].listen, "::") << "only that machine knows its address, and of which family it is";
    EXPECT_EQ(cluster->replicas[1].listen, "10.0.0.7");
    EXPECT_EQ(cluster->replicas[2].listen, "fd00::9");
    EXPECT_EQ(cluster->replicas[2].http_port, 9202);
    ASSERT_EQ(cluster->clients.size(), 4U);
    EXPECT_EQ(cluster->clients[2].name, "web");
    EXPECT_EQ(cluster->clients[2].rights, right_read);
    EXPECT_TRUE(crypto::read_key_file(cluster->client_key_path("batch")));
}

TEST(InitCluster, base_port_zero_gives_free_and_different_ports) {
    const TemporaryDirectory directory;
    InitOptions options = options_for(7);
    options.base_port = 0;
    const auto report = init_cluster(directory.path(), options);
    ASSERT_TRUE(report) << report.error().message;
    std::set<std::uint16_t> ports;
    const auto loaded = load_cluster(directory.path());
    ASSERT_TRUE(loaded) << loaded.error().message;
    for (const auto& replica : loaded->replicas) {
        ports.insert({replica.peer_port, replica.client_port, replica.http_port});
    }
    EXPECT_EQ(ports.size(), 21U);
    EXPECT_EQ(ports.count(0), 0U);
}

// ---- Refusals: nothing is touched

struct BadOptions {
    const char* name;
    InitOptions options;
    std::vector<const char*> said;
};

void PrintTo(const BadOptions& bad, std::ostream* out) {
    *out << bad.name;
}

InitOptions with(void (*change)(InitOptions&)) {
    InitOptions options;
    change(options);
    return options;
}

class InitClusterRefusal : public testing::TestWithParam<BadOptions> {};

TEST_P(InitClusterRefusal, names_the_invalid_option_and_creates_nothing) {
    const TemporaryDirectory directory;
    const auto report = init_cluster(directory / "c", GetParam().options);
    ASSERT_FALSE(report);
    for (const auto* words : GetParam().said) {
        EXPECT_THAT(report.error().message, HasSubstr(words));
    }
    EXPECT_EQ(entries_in(directory.path()), 0U);
}

const BadOptions refusals[] = {
    {"two_replicas", with([](auto& o) { o.replicas = 2; }), {"--replicas", "2 replicas", "3 to 31"}},
    {"no_replicas", with([](auto& o) { o.replicas = 0; }), {"--replicas", "3 to 31"}},
    {"too_many_replicas", with([](auto& o) { o.replicas = 32; }), {"--replicas", "32 replicas", "3 to 31"}},
    {"too_few_hosts", with([](auto& o) { o.hosts = {"a", "b"}; }), {"--hosts", "2 hosts for 4"}},
    {"host_with_port", with([](auto& o) { o.hosts = {"a", "b", "c", "[::1]:5"}; }), {"--hosts", "[::1]:5"}},
    {"host_with_quote", with([](auto& o) { o.hosts = {"a", "b", "c", "x\"y"}; }), {"--hosts", "x\"y"}},
    {"wildcard_host", with([](auto& o) { o.hosts = {"a", "b", "c", "0.0.0.0"}; }), {"--hosts", "0.0.0.0"}},
    {"ports_too_high", with([](auto& o) { o.base_port = 65400; }), {"--base-port", "65400", "at most 65332"}},
    {"stop_for_byzantine", with([](auto& o) { o.crash_mode = CrashMode::stop; }), {"--crash-mode", "crash"}},
    {"client_name", with([](auto& o) { o.clients = {{"../x", right_read}}; }), {"--client", "../x"}},
    {"client_twice",
     with([](auto& o) { o.clients = {{"x", right_read}, {"x", right_read}}; }),
     {"--client", "x is taken"}},
    {"client_default", with([](auto& o) { o.clients = {{"default", right_read}}; }), {"--client", "always exist"}},
    {"client_without_rights", with([](auto& o) { o.clients = {{"x", 0}}; }), {"--client", "no permissions"}},
};

INSTANTIATE_TEST_SUITE_P(Each, InitClusterRefusal, testing::ValuesIn(refusals),
                         [](const auto& refusal) { return refusal.param.name; });

TEST(InitCluster, accepts_a_base_port_whose_last_derived_port_is_65535) {
    const TemporaryDirectory directory;
    InitOptions options;
    options.base_port = 65332;
    ASSERT_TRUE(init_cluster(directory.path(), options));
    EXPECT_EQ(load_cluster(directory.path()).value().replicas[3].http_port, 65535);
}

TEST(InitCluster, refuses_a_directory_that_holds_a_cluster) {
    const TemporaryDirectory directory;
    ASSERT_TRUE(init_cluster(directory.path(), {}));
    const std::string before = read_text(directory / "cluster.toml");
    const auto again = init_cluster(directory.path(), {});
    ASSERT_FALSE(again);
    EXPECT_EQ(again.error().code, Errc::conflict);
    EXPECT_THAT(again.error().message, HasSubstr("already holds a cluster"));
    EXPECT_EQ(read_text(directory / "cluster.toml"), before);
    EXPECT_TRUE(load_cluster(directory.path()));
    EXPECT_EQ(entries_in(directory / "keys"), 6U);
}

TEST(InitCluster, refuses_to_overwrite_an_existing_data_directory) {
    const TemporaryDirectory directory;
    std::filesystem::create_directories(directory / "data" / "replica-2");
    write_text(directory / "data" / "replica-2" / "data.mdb", "precious");
    const auto report = init_cluster(directory.path(), {});
    ASSERT_FALSE(report);
    EXPECT_EQ(report.error().code, Errc::conflict);
    EXPECT_THAT(report.error().message, HasSubstr("replica-2"));
    EXPECT_EQ(read_text(directory / "data" / "replica-2" / "data.mdb"), "precious");
    EXPECT_EQ(entries_in(directory.path()), 1U) << "everything else that init made is gone";
    EXPECT_EQ(entries_in(directory / "data"), 1U);
}

// Returns options that fill each data directory as a restore does.
InitOptions restoring() {
    InitOptions options;
    options.fill_data = [](const Cluster& cluster, std::uint16_t id) {
        EXPECT_TRUE(std::filesystem::create_directory(cluster.data_path(id) / "state.1"));
        write_text(cluster.data_path(id) / "state.1" / "data.mdb", "restored");
        return Result<void>();
    };
    return options;
}

TEST(InitCluster, an_interrupted_restore_can_be_rerun_unless_a_replica_has_opened_the_restored_data) {
    const TemporaryDirectory directory;
    const auto marker = directory / "data/replica-0/opened";
    crypto::initialize();
    Founders founders;
    founders.client_keys["app"] =
        std::make_shared<crypto::KeyFile>(crypto::KeyFile{"client", "app", crypto::Identity::generate()});
    ASSERT_TRUE(init_cluster(directory.path(), restoring(), founders));
    std::filesystem::rename(directory / "cluster.toml", directory / "lost");
    EXPECT_FALSE(init_cluster(directory.path(), restoring())) << "a cluster that has lost its file is not unfinished";

    std::filesystem::copy(directory / "lost", directory / "cluster.toml.unfinished");
    std::filesystem::remove(directory / "data/replica-1/birth");  // An earlier repetition was interrupted too.
    const auto again = init_cluster(directory.path(), restoring(), founders);
    ASSERT_TRUE(again) << again.error().message;
    EXPECT_THAT(again->warnings, ElementsAre(HasSubstr("kept 6 keys")));
    EXPECT_TRUE(crypto::read_key_file(directory / "keys/client-app.key"));

    std::filesystem::rename(directory / "cluster.toml", directory / "cluster.toml.unfinished");
    write_text(marker, "");
    EXPECT_FALSE(init_cluster(directory.path(), restoring()));
    EXPECT_EQ(read_text(directory / "data/replica-0/state.1/data.mdb"), "restored");
}

TEST(InitCluster, cleanup_after_a_failed_restore_keeps_file_system_snapshots_in_the_data_directory) {
    const TemporaryDirectory directory;
    std::filesystem::create_directories(directory / "data/replica-0/.snapshot/hourly");
    InitOptions options;
    options.fill_data = [](const Cluster&, std::uint16_t) -> Result<void> { return fail(Errc::io, "failed"); };
    EXPECT_EQ(init_cluster(directory.path(), options).error().code, Errc::io);
    EXPECT_TRUE(std::filesystem::exists(directory / "data/replica-0/.snapshot/hourly"));
}

TEST(InitCluster, reuses_existing_key_files_after_the_cluster_was_wiped) {
    const TemporaryDirectory directory;
    const auto before = init_cluster(directory.path(), {});
    ASSERT_TRUE(before);
    std::filesystem::remove(directory / "cluster.toml");
    std::filesystem::remove_all(directory / "data");
    std::filesystem::remove(directory / "keys" / "replica-3.key");
    const auto after = init_cluster(directory.path(), {});
    ASSERT_TRUE(after) << after.error().message;
    EXPECT_EQ(after->cluster.replicas[1].public_key, before->cluster.replicas[1].public_key);
    EXPECT_NE(after->cluster.replicas[3].public_key, before->cluster.replicas[3].public_key);
    EXPECT_NE(after->cluster.cluster_id, before->cluster.cluster_id);
    EXPECT_THAT(after->warnings, ElementsAre(HasSubstr("kept 5 keys")));
}

TEST(InitCluster, refuses_the_key_file_of_another_replica) {
    const TemporaryDirectory directory;
    ASSERT_TRUE(init_cluster(directory.path(), {}));
    std::filesystem::remove(directory / "cluster.toml");
    std::filesystem::remove_all(directory / "data");
    std::filesystem::rename(directory / "keys" / "replica-3.key", directory / "keys" / "replica-0.key");
    const auto report = init_cluster(directory.path(), {});
    ASSERT_FALSE(report);
    EXPECT_THAT(report.error().message, HasSubstr("replica-0.key is the key of replica 3"));
    EXPECT_EQ(entries_in(directory / "keys"), 5U);
}

TEST(InitCluster, refuses_a_key_that_others_can_read) {
    const TemporaryDirectory directory;
    ASSERT_TRUE(init_cluster(directory.path(), {}));
    std::filesystem::remove(directory / "cluster.toml");
    std::filesystem::remove_all(directory / "data");
    ASSERT_EQ(::chmod((directory / "keys" / "replica-1.key").c_str(), 0644), 0);
    const auto report = init_cluster(directory.path(), {});
    ASSERT_FALSE(report);
    EXPECT_EQ(report.error().code, Errc::permission);
}

TEST(InitCluster, refuses_a_file_in_place_of_its_directory) {
    const TemporaryDirectory directory;
    write_text(directory / "c", "a file");
    const auto report = init_cluster(directory / "c", {});
    ASSERT_FALSE(report);
    EXPECT_THAT(report.error().message, HasSubstr("not a directory"));
    EXPECT_EQ(read_text(directory / "c"), "a file");
    const auto deep = init_cluster(directory / "missing" / "c", {});
    ASSERT_FALSE(deep);
    EXPECT_THAT(deep.error().message, HasSubstr("missing"));
}

// The disk refuses files above `bytes`. Key files and birth records are small, cluster.toml is not: with the right
// bound init fails at the first key, or at the very last file.
class InitClusterOnFullDisk : public testing::TestWithParam<rlim_t> {};

TEST_P(InitClusterOnFullDisk, fails_without_leaving_any_files) {
    const TemporaryDirectory directory;
    rlimit before{};
    ASSERT_EQ(::getrlimit(RLIMIT_FSIZE, &before), 0);
    const auto handler = std::signal(SIGXFSZ, SIG_IGN);
    rlimit tight = before;
    tight.rlim_cur = GetParam();
    ASSERT_EQ(::setrlimit(RLIMIT_FSIZE, &tight), 0);
    const auto report = init_cluster(directory / "c", {});
    ASSERT_EQ(::setrlimit(RLIMIT_FSIZE, &before), 0);
    std::signal(SIGXFSZ, handler);
    ASSERT_FALSE(report);
    EXPECT_EQ(entries_in(directory.path()), 0U);
}

INSTANTIATE_TEST_SUITE_P(Each, InitClusterOnFullDisk, testing::Values(100U, 1500U));

TEST(InitCluster, exactly_one_of_two_concurrent_runs_creates_a_complete_cluster) {
    for (int round = 0; round < 10; ++round) {
        const TemporaryDirectory directory;
        Result<InitReport> first;
        Result<InitReport> second;
        std::thread other([&] { first = init_cluster(directory / "c", {}); });
        second = init_cluster(directory / "c", {});
        other.join();
        ASSERT_NE(first.has_value(), second.has_value())
            << (first ? "" : first.error().message) << (second ? "" : second.error().message);
        const auto& winner = first ? *first : *second;
        const auto cluster = load_cluster(directory / "c");
        ASSERT_TRUE(cluster) << cluster.error().message;
        EXPECT_EQ(cluster->cluster_id, winner.cluster.cluster_id);
        for (const auto& replica : cluster->replicas) {
            const auto key = crypto::read_key_file(cluster->replica_key_path(replica.id));
            ASSERT_TRUE(key) << key.error().message;
            EXPECT_EQ(key->identity.public_key(), replica.public_key);
            EXPECT_TRUE(check_birth(cluster->data_path(replica.id), {cluster->cluster_id, replica.id}));
        }
    }
}

}  // namespace
}  // namespace loyal::config
