#include "replica/disk/key_erasure.h"

#include <gtest/gtest.h>

#include "crypto/identity.h"
#include "tests/unit/base/temporary_directory.h"
#include "tests/unit/base/unprivileged.h"
#include "tests/unit/base/whitespace_variants.h"

namespace loyal::replica {
namespace {

class PrivateKeyFileErasureTest : public ::testing::Test {
 protected:
    // Provides a key as a Kubernetes Secret does: behind a symbolic link.
    PrivateKeyFileErasureTest() {
        crypto::initialize();
        old_.push_back(write_key(target_));
        std::filesystem::create_symlink("..data/a.key", key_);
    }
    static crypto::PublicKey write_key(const std::filesystem::path& path) {
        const crypto::KeyFile key{"replica", "a", crypto::Identity::generate()};
        EXPECT_TRUE(crypto::write_key_file(path, key));
        return key.identity.public_key();
    }

    loyal::test::TemporaryDirectory directory_;
    loyal::test::Unprivileged user_{directory_.path()};
    std::filesystem::path key_ = directory_ / "a.key", target_ = directory_ / "..data/a.key";
    std::vector<crypto::PublicKey> old_;
};

TEST_F(PrivateKeyFileErasureTest, erasing_a_symlinked_key_file_erases_the_secret_in_its_target) {
    ASSERT_TRUE(erase_key(key_, old_));
    EXPECT_TRUE(is_erased_key(key_));
    EXPECT_EQ(loyal::test::read_text(target_).find("secret"), std::string::npos);
}

TEST_F(PrivateKeyFileErasureTest, a_key_file_is_erased_regardless_of_its_whitespace) {
    const std::string text = loyal::test::read_text(target_);
    for (const std::string& variant : loyal::test::whitespace_variants(std::string(1'000, ' ') + text)) {
        loyal::test::write_text(target_, variant);
        ASSERT_TRUE(erase_key(key_, old_)) << variant;
        EXPECT_TRUE(is_erased_key(key_));
        EXPECT_EQ(loyal::test::read_text(target_).find("secret"), std::string::npos);
    }
}

TEST_F(PrivateKeyFileErasureTest, erasure_fails_and_changes_nothing_if_the_key_symlink_points_to_an_unrelated_file) {
    loyal::test::write_text(target_, "someone's notes");
    EXPECT_FALSE(erase_key(key_, old_));
    EXPECT_EQ(loyal::test::read_text(target_), "someone's notes");
}

TEST_F(PrivateKeyFileErasureTest, key_rotation_erases_the_old_secret_behind_a_symlink) {
    const crypto::PublicKey next = write_key(next_key_path(key_));
    ASSERT_TRUE(replace_key_by_next(key_, old_));
    EXPECT_EQ(crypto::read_key_file(key_).value().identity.public_key(), next);
    EXPECT_TRUE(is_erased_key(target_));
}

TEST_F(PrivateKeyFileErasureTest, erasing_a_read_only_key_file_returns_an_error_and_leaves_the_key_intact) {
    if (!user_.is_unprivileged()) {
        GTEST_SKIP() << "root cannot become another user here";
    }
    (void)write_key(next_key_path(key_));
    std::filesystem::permissions(target_, std::filesystem::perms(0440));
    std::filesystem::permissions(directory_.path(), std::filesystem::perms(0500));
    const Result<void> erased = erase_key(key_, old_), replaced = replace_key_by_next(key_, old_);
    std::filesystem::permissions(directory_.path(), std::filesystem::perms(0700));
    ASSERT_FALSE(erased || replaced);
    EXPECT_NE(erased.error().message.find("could not be erased"), std::string::npos) << erased.error().message;
    EXPECT_NE(replaced.error().message.find("a.key.next"), std::string::npos) << replaced.error().message;
    EXPECT_TRUE(crypto::read_key_file(key_));
}

TEST_F(PrivateKeyFileErasureTest, a_key_file_is_not_erased_if_it_now_holds_a_different_key) {
    std::filesystem::remove(target_);
    const crypto::PublicKey successor = write_key(target_);
    (void)write_key(next_key_path(key_));
    EXPECT_FALSE(erase_key(key_, old_));
    EXPECT_FALSE(replace_key_by_next(key_, old_));
    EXPECT_EQ(crypto::read_key_file(key_).value().identity.public_key(), successor);
}

TEST_F(PrivateKeyFileErasureTest, rotation_fails_and_keeps_the_new_key_if_both_key_paths_point_to_one_file) {
    std::filesystem::remove(target_);
    const crypto::PublicKey next = write_key(target_);
    std::filesystem::create_symlink(target_, next_key_path(key_));
    EXPECT_FALSE(replace_key_by_next(key_, old_));
    EXPECT_EQ(crypto::read_key_file(key_).value().identity.public_key(), next);
}

}  // namespace
}  // namespace loyal::replica
