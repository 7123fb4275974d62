// A backup of a running cluster, checked offline and made into a new cluster, as an operator does it.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/system/cluster.h"
#include "tests/system/history.h"

namespace loyal::system_test {
namespace {

namespace fs = std::filesystem;
using nlohmann::json;
using ::testing::HasSubstr;

// Checkpoints come and go while the backup is taken.
const std::vector<std::string> soon = {"--checkpoint-interval", "32"};

std::string numbered(int count) {
    std::string text;
    for (int i = 0; i < count; ++i) {
        text += "user/" + std::to_string(i) + "\tvalue " + std::to_string(i * 7) + "\n";
    }
    return text;
}

// A second cluster, which ends with the test.
class OtherCluster {
 public:
    // `words` are the arguments of the `loyal` command that creates it in `directory`.
    OtherCluster(std::string directory, const std::vector<std::string>& words) : directory_(std::move(directory)) {
        create_on_reserved_ports(directory_, words, ports_);
    }
    ~OtherCluster() { (void)loyal({"cluster", "down", "--timeout", "5s"}); }
    OtherCluster(const OtherCluster&) = delete;
    OtherCluster& operator=(const OtherCluster&) = delete;
    [[nodiscard]] Ran loyal(const std::vector<std::string>& words) const {
        std::vector<std::string> command = {(program_directory() / "loyal").string(), "--cluster", directory_};
        command.insert(command.end(), words.begin(), words.end());
        return run(command);
    }
    [[nodiscard]] std::string log_of(int id) const {
        return read_text(fs::path(directory_) / "run" / ("replica-" + std::to_string(id) + ".log"));
    }

 private:
    std::string directory_;
    ReservedPorts ports_;
};

TEST(BackupAndRestore, backup_and_export_can_stream_to_stdout_and_fail_on_a_broken_pipe) {
    ClusterOfProcesses cluster;
    cluster.up();
    ASSERT_EQ(cluster.loyal({"put", "k", "--value-file", "-"}, "v").exit, 0);
    const auto in_shell = [&cluster](const std::string& line) {
        return run({"/bin/bash", "-c", R"(set -o pipefail; cd "$1"; loyal() { "$0" --cluster "$PWD" "$@"; }; )" + line,
                    (program_directory() / "loyal").string(), cluster.directory().string()});
    };
    EXPECT_EQ(in_shell("loyal export - | cat").out, "\\x{6b}\tv\n");
    const Ran taken = in_shell("loyal backup - | cat > piped.lkv && loyal backup verify piped.lkv -w json");
    ASSERT_EQ(taken.exit, 0) << taken.error;
    EXPECT_EQ(json::parse(taken.out)["keys"], 1);
    EXPECT_THAT(taken.error, HasSubstr("standard output: the state after block"));
    for (const std::string command : {"export", "backup"}) {
        // Descriptor 4 is a pipe whose only reader has been closed.
        const Ran broken = in_shell("mkfifo pipe; exec 3<>pipe 4>pipe 3<&-; rm pipe; loyal " + command + " - >&4");
        EXPECT_EQ(broken.exit, 7) << command;
        EXPECT_THAT(broken.error, HasSubstr("Broken pipe"));
    }
    EXPECT_FALSE(fs::exists(cluster.directory() / "-"));
}

TEST(BackupAndRestore, a_backup_under_load_restores_all_data_into_a_new_cluster) {
    ClusterOfProcesses cluster(soon);
    cluster.up();
    ASSERT_EQ(cluster.loyal({"import", "-"}, numbered(1'000)).exit, 0);
    ASSERT_EQ(cluster.loyal({"put", "user/7", "changed"}).exit, 0);
    const std::string before = cluster.loyal({"export", "--prefix", "user/"}).out;
    const json old_item = json::parse(cluster.loyal({"get", "user/7", "-w", "json"}).out);
    const std::string file = cluster.path("backup.lkv");
    {
        const auto load = cluster.start_loyal({"bench", "--clients", "4", "--seconds", until_stopped, "--keys", "100"});
        ASSERT_TRUE(eventually([&] { return cluster.loyal({"backup", file}).exit == 0; }, std::chrono::seconds(90)))
            << cluster.loyal({"backup", file}).error;
        EXPECT_TRUE(load->running()) << "the backup was to be taken under load";
    }
    const Ran verified = cluster.loyal({"backup", "verify", file, "-w", "json"});
    ASSERT_EQ(verified.exit, 0) << verified.error;
    const json facts = json::parse(verified.out);
    EXPECT_EQ(facts["verified"], true);
    EXPECT_EQ(facts["proved_by_signatures"], true);
    EXPECT_GE(facts["keys"], 1'000);
    EXPECT_EQ(cluster.loyal({"backup", file}).exit, 2) << "it exists";

    const std::string directory = cluster.path("restored");
    const OtherCluster restored(directory, {"restore", file, "--replicas", "4", directory, "--base-port", "0"});
    const Ran up = restored.loyal({"cluster", "up"});
    ASSERT_EQ(up.exit, 0) << up.out << up.error << restored.log_of(0);
    EXPECT_EQ(restored.loyal({"export", "--prefix", "user/"}).out, before);
    const json item = json::parse(restored.loyal({"get", "user/7", "-w", "json"}).out);
    for (const char* field : {"value", "revision", "version", "timestamp"}) {
        EXPECT_EQ(item[field], old_item[field]) << field;
    }
    EXPECT_EQ(restored.loyal({"put", "user/7", "anew"}).exit, 0);
    const json anew = json::parse(restored.loyal({"get", "user/7", "-w", "json"}).out);
    EXPECT_GT(anew["revision"].get<std::uint64_t>(), facts["revision"].get<std::uint64_t>());
    EXPECT_EQ(anew["version"].get<std::uint64_t>(), item["version"].get<std::uint64_t>() + 1);
    ASSERT_EQ(restored.loyal({"cluster", "down"}).exit, 0);
    ASSERT_EQ(restored.loyal({"cluster", "up"}).exit, 0) << restored.log_of(0);
    EXPECT_EQ(restored.loyal({"get", "user/7"}).out, "anew");
    EXPECT_EQ(restored.loyal({"get", "user/8"}).out, "value 56");
    // The old cluster's backup is none of the new one.
    EXPECT_EQ(restored.loyal({"backup", "verify", file}).exit, 6);
}

// A new cluster with the default checkpoint_interval, of which nothing is certified for its first 16,384 blocks.
TEST(BackupAndRestore, a_restored_cluster_has_the_backed_up_writes_and_reuses_no_revision_or_fencing_token) {
    ClusterOfProcesses cluster;
    cluster.up();
    ASSERT_EQ(cluster.loyal({"put", "important", "yes"}).exit, 0);
    ASSERT_EQ(cluster.loyal({"lock", "job", "--", "printenv", "LOYAL_FENCING_TOKEN"}).out, "1\n");
    const std::string file = cluster.path("backup.lkv");
    const Ran taken = cluster.loyal({"backup", file, "-w", "json"});
    ASSERT_EQ(taken.exit, 0) << taken.error;
    EXPECT_EQ(json::parse(taken.out)["current"], true);
    const std::uint64_t lost =
        json::parse(cluster.loyal({"put", "important", "later", "-w", "json"}).out)["revision"].get<std::uint64_t>();
    ASSERT_EQ(cluster.loyal({"lock", "job", "--", "printenv", "LOYAL_FENCING_TOKEN"}).out, "2\n");

    const std::string directory = cluster.path("restored");
    const OtherCluster restored(directory, {"restore", file, directory, "--base-port", "0"});
    const Ran up = restored.loyal({"cluster", "up"});
    ASSERT_EQ(up.exit, 0) << up.out << up.error << restored.log_of(0);
    EXPECT_EQ(restored.loyal({"get", "important"}).out, "yes");
    EXPECT_GT(std::stoull(restored.loyal({"lock", "job", "--", "printenv", "LOYAL_FENCING_TOKEN"}).out), 2U);
    // Whoever saw the lost change has to begin anew.
    const Ran watch = restored.loyal({"watch", "important", "--rev", std::to_string(lost + 1), "--limit", "1"});
    EXPECT_EQ(watch.exit, 1) << watch.out << watch.error;
    EXPECT_THAT(watch.error, HasSubstr("compacted"));
}

TEST(BackupAndRestore, invalid_requests_and_corrupt_backups_are_refused) {
    ClusterOfProcesses cluster(soon);
    cluster.up();
    ASSERT_EQ(cluster.loyal({"put", "k", "v"}).exit, 0);
    const std::string file = cluster.path("backup.lkv");
    const Ran early = cluster.loyal({"backup", "--checkpoint", file});
    EXPECT_EQ(early.exit, 3) << early.error;
    EXPECT_THAT(early.error, HasSubstr("more blocks"));
    EXPECT_FALSE(fs::exists(file));
    EXPECT_EQ(cluster.loyal({"backup", file, "--as", "default"}).exit, 5) << "no admin";
    ASSERT_EQ(cluster.loyal({"backup", file}).exit, 0);
    std::string text = read_text(file);
    text[text.size() / 2] = static_cast<char>(text[text.size() / 2] ^ 4);
    const std::string damaged = cluster.path("damaged.lkv");
    write_text(damaged, text);
    EXPECT_EQ(cluster.loyal({"backup", "verify", damaged}).exit, 6);
    const Ran refused = cluster.loyal({"restore", damaged, cluster.path("new")});
    EXPECT_EQ(refused.exit, 6) << refused.error;
    EXPECT_FALSE(fs::exists(cluster.path("new")));
    EXPECT_EQ(cluster.loyal({"backup", "verify", cluster.path("absent")}).exit, 2);
}

}  // namespace
}  // namespace loyal::system_test
