// Tests a service against a temporary cluster in which one replica is Byzantine. `loyal` must be in the PATH.
#include <gtest/gtest.h>
#include <unistd.h>

#include <cstdlib>

#include "transfer.h"

class WithCluster : public testing::Test {
 protected:
    void SetUp() override {
        std::string name = testing::TempDir() + "loyal-XXXXXX";
        ASSERT_NE(::mkdtemp(name.data()), nullptr);
        directory_ = name;
        ASSERT_TRUE(loyal("cluster up --replicas 4 --base-port 0 --experiments"));
        client_ = loyal::client::Client::open(directory_ / "cluster", "default").value();
    }
    void TearDown() override {
        client_.reset();
        EXPECT_TRUE(loyal("cluster down"));
        std::filesystem::remove_all(directory_);
    }
    // Runs the command line tool on this test's cluster, and returns true if it succeeds.
    [[nodiscard]] bool loyal(const std::string& arguments) const {
        const std::string command = "loyal --cluster '" + (directory_ / "cluster").string() + "' " + arguments;
        return std::system(command.c_str()) == 0;  // NOLINT(bugprone-command-processor): the arguments are our own
    }

    std::unique_ptr<loyal::client::Client> client_;

 private:
    std::filesystem::path directory_;
};

TEST_F(WithCluster, a_transfer_applies_once_although_the_primary_equivocates_and_lies) {
    ASSERT_TRUE(put_key(*client_, "alice", "100"));
    ASSERT_TRUE(loyal("traitor primary equivocate lie-to-clients"));
    ASSERT_TRUE(transfer(*client_, "alice", "bob", 60));
    EXPECT_EQ(transfer(*client_, "alice", "bob", 60).error().why, "alice has only 40");
    EXPECT_EQ(get_key(*client_, "bob").value()->value_text(), "60");
}
