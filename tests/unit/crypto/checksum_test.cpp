#include "crypto/checksum.h"

#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

namespace loyal::crypto {
namespace {

Bytes sample() {
    return with_checksum("kv", view_of("key"), view_of("content"));
}

TEST(StoredRecordChecksum, a_stored_record_is_its_content_followed_by_the_expected_checksum_bytes) {
    const Bytes stored = sample();
    EXPECT_EQ(text_of(ByteView(stored).first(7)), "content");
    EXPECT_EQ(to_hex(ByteView(stored).last(checksum_bytes)), "86057bb98d80b65ab898689f80d04ee1");
}

// Computed with another implementation: Python's hashlib.blake2b over u64-length-framed table, key and content.
TEST(StoredRecordChecksum, verifies_checksums_of_release_0_1_0) {
    const Bytes checksum{0x61, 0xf4, 0xc4, 0x65, 0xff, 0x1e, 0xc2, 0x69,
                         0x1c, 0xd9, 0x92, 0xcc, 0xa6, 0x85, 0x50, 0x21};
    Bytes stored = bytes_of("content");
    stored.insert(stored.end(), checksum.begin(), checksum.end());
    const auto content = verify_checksum("kv", view_of("key"), stored);
    ASSERT_TRUE(content);
    EXPECT_EQ(text_of(*content), "content");
    stored.front() = 'C';
    EXPECT_FALSE(verify_checksum("kv", view_of("key"), stored));
}

TEST(StoredRecordChecksum, of_two_parts_equals_that_of_their_concatenation) {
    Bytes content(5'000);
    for (std::size_t i = 0; i < content.size(); ++i) {
        content[i] = static_cast<std::uint8_t>(i * i >> 3U);
    }
    for (const std::size_t size : {0U, 1U, 200U, 1'000U, 1'024U, 1'025U, 5'000U}) {
        const ByteView whole = ByteView(content).first(size);
        const Checksum parts = checksum_of("kv", view_of("key"), whole.first(size / 3), whole.subspan(size / 3));
        const Bytes stored = with_checksum("kv", view_of("key"), whole);
        EXPECT_EQ(to_hex(parts), to_hex(ByteView(stored).last(checksum_bytes))) << size;
    }
}

// What a disk gives in the place of a sector that it cannot read.
TEST(StoredRecordChecksum, a_record_of_zeros_never_verifies) {
    for (std::size_t size = 0; size < 5'000; ++size) {
        EXPECT_FALSE(verify_checksum("kv", view_of("key"), Bytes(size))) << size;
    }
}

TEST(StoredRecordChecksum, every_flipped_bit_is_noticed) {
    for (std::size_t bit = 0; bit < sample().size() * 8; ++bit) {
        Bytes stored = sample();
        stored[bit / 8] = static_cast<std::uint8_t>(stored[bit / 8] ^ (1U << (bit % 8)));
        const auto content = verify_checksum("kv", view_of("key"), stored);
        ASSERT_FALSE(content) << bit;
        EXPECT_EQ(content.error().code, Errc::corrupted);
    }
}

TEST(StoredRecordChecksum, a_record_truncated_at_any_byte_fails_verification) {
    for (std::size_t size = 0; size < sample().size(); ++size) {
        EXPECT_FALSE(verify_checksum("kv", view_of("key"), ByteView(sample()).first(size))) << size;
    }
}

TEST(StoredRecordChecksum, a_record_moved_to_another_key_or_table_fails_verification) {
    EXPECT_FALSE(verify_checksum("kv", view_of("kez"), sample()));
    EXPECT_FALSE(verify_checksum("log", view_of("key"), sample()));
    // The same bytes, cut differently between table, key and content.
    EXPECT_FALSE(verify_checksum("kvk", view_of("ey"), sample()));
    EXPECT_FALSE(verify_checksum("kv", view_of("ke"), with_checksum("kv", view_of("k"), view_of("econtent"))));
}

TEST(StoredRecordChecksum, the_error_names_table_and_key) {
    const auto content = verify_checksum("blocks", view_of("\x01\x02"), view_of("short"));
    ASSERT_FALSE(content);
    EXPECT_NE(content.error().message.find("blocks"), std::string::npos);
    EXPECT_NE(content.error().message.find("0102"), std::string::npos);
}

RC_GTEST_PROP(StoredRecordChecksum, verifying_an_intact_record_returns_its_original_content,
              (const std::string& table, const Bytes& key, const Bytes& content)) {
    const Bytes stored = with_checksum(table, key, content);
    RC_ASSERT(stored.size() == content.size() + checksum_bytes);
    const auto opened = verify_checksum(table, key, stored);
    RC_ASSERT(opened.has_value());
    RC_ASSERT(Bytes(opened->begin(), opened->end()) == content);
}

RC_GTEST_PROP(VerifyChecksum, rejects_random_bytes_without_crashing, (const Bytes& key, const Bytes& garbage)) {
    RC_ASSERT(!verify_checksum("kv", key, garbage).has_value());
}

}  // namespace
}  // namespace loyal::crypto
