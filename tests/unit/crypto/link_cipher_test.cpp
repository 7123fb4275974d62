#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include "base/limits.h"
#include "crypto/identity.h"
#include "crypto/link.h"
#include "crypto/link_keys.h"

namespace loyal::crypto {
namespace {

struct Ends {
    LinkCipher a;
    LinkCipher b;
};

// Two ends whose counters stand at `frames` in the direction from a to b.
Ends make_ends(std::uint64_t frames = 0) {
    auto a = std::make_unique<LinkCipher::Keys>();
    auto b = std::make_unique<LinkCipher::Keys>();
    a->send.fill(1);
    b->receive.fill(1);
    a->receive.fill(2);
    b->send.fill(2);
    a->sent_frames = frames;
    b->received_frames = frames;
    return {LinkCipher(std::move(a)), LinkCipher(std::move(b))};
}

TEST(ConnectionCipher, frames_arrive_in_both_directions) {
    Ends ends = make_ends();
    for (const auto* text : {"one", "two", "", "three"}) {
        EXPECT_EQ(ends.b.open(ends.a.seal(view_of(text))), bytes_of(text));
        EXPECT_EQ(ends.a.open(ends.b.seal(view_of(text))), bytes_of(text));
    }
}

TEST(ConnectionCipher, a_frame_decrypts_only_if_both_ends_use_the_same_cipher) {
    initialize();
    if (!has_fast_aes()) {
        GTEST_SKIP() << "this machine has no instructions for AES";
    }
    for (const bool a_has : {true, false}) {
        for (const bool b_has : {true, false}) {
            auto a = std::make_unique<LinkCipher::Keys>();
            auto b = std::make_unique<LinkCipher::Keys>();
            if (a_has) {
                a->use_aes();
            }
            if (b_has) {
                b->use_aes();
            }
            LinkCipher near(std::move(a));
            LinkCipher far(std::move(b));
            Bytes frame = bytes_of("before");
            frame.insert(frame.end(), {'h', 'i'});
            near.seal_in_place(frame, 6);
            EXPECT_EQ(text_of(ByteView(frame).first(6)), "before");
            const auto plain = far.open(ByteView(frame).subspan(6));
            EXPECT_EQ(plain.has_value(), a_has == b_has);
            EXPECT_TRUE(!plain || *plain == bytes_of("hi"));
        }
    }
}

TEST(ConnectionCipher, equal_frames_have_different_ciphertexts) {
    Ends ends = make_ends();
    EXPECT_NE(ends.a.seal(view_of("same")), ends.a.seal(view_of("same")));
}

TEST(ConnectionCipher, every_flipped_bit_is_noticed) {
    for (std::size_t bit = 0; bit < (5 + LinkCipher::overhead_bytes) * 8; ++bit) {
        Ends ends = make_ends();
        Bytes frame = ends.a.seal(view_of("hello"));
        frame[bit / 8] = static_cast<std::uint8_t>(frame[bit / 8] ^ (1U << (bit % 8)));
        const auto plain = ends.b.open(frame);
        ASSERT_FALSE(plain) << bit;
        EXPECT_EQ(plain.error().code, Errc::unauthentic);
    }
}

TEST(ConnectionCipher, a_replayed_frame_is_noticed) {
    Ends ends = make_ends();
    const Bytes frame = ends.a.seal(view_of("pay"));
    ASSERT_TRUE(ends.b.open(frame));
    EXPECT_FALSE(ends.b.open(frame));
}

TEST(ConnectionCipher, reordered_and_missing_frames_are_noticed) {
    Ends ends = make_ends();
    const Bytes first = ends.a.seal(view_of("first"));
    const Bytes second = ends.a.seal(view_of("second"));
    EXPECT_FALSE(ends.b.open(second));
    EXPECT_FALSE(ends.b.open(first)) << "after a failure the link is over, even for a frame that would fit";
    EXPECT_FALSE(ends.b.open(second));
}

TEST(ConnectionCipher, a_cut_or_lengthened_frame_is_noticed) {
    for (std::size_t size = 0; size < 5 + LinkCipher::overhead_bytes; ++size) {
        Ends ends = make_ends();
        const Bytes frame = ends.a.seal(view_of("hello"));
        EXPECT_FALSE(ends.b.open(ByteView(frame).first(size))) << size;
    }
    Ends ends = make_ends();
    Bytes frame = ends.a.seal(view_of("hello"));
    frame.push_back(0);
    EXPECT_FALSE(ends.b.open(frame));
}

TEST(ConnectionCipher, a_frame_reflected_to_its_sender_is_refused) {
    Ends ends = make_ends();
    EXPECT_FALSE(ends.a.open(ends.a.seal(view_of("echo"))));
}

TEST(ConnectionCipher, the_largest_frame_passes_and_a_larger_one_is_refused) {
    Ends ends = make_ends();
    const Bytes largest(limits::frame_bytes_max, 7);
    EXPECT_EQ(ends.b.open(ends.a.seal(largest)), largest);
    const Bytes larger(limits::frame_bytes_max + 1, 7);
    const auto plain = ends.b.open(ends.a.seal(larger));
    ASSERT_FALSE(plain);
    EXPECT_NE(plain.error().message.find("too short or too long"), std::string::npos);
}

TEST(ConnectionCipher, fails_once_its_nonce_counter_is_exhausted) {
    Ends ends = make_ends(link_frames_max - 1);
    const Bytes last = ends.a.seal(view_of("last"));
    EXPECT_TRUE(ends.b.open(last));
    EXPECT_TRUE(ends.a.seal(view_of("one more")).empty());
    EXPECT_TRUE(ends.a.seal(view_of("one more")).empty());
    const auto plain = ends.b.open(last);
    ASSERT_FALSE(plain);
    EXPECT_NE(plain.error().message.find("counter"), std::string::npos);
}

// Returns one end of a connection whose two directions start with the same key.
LinkCipher end_with(KeyUseLimit limit, bool aes) {
    initialize();
    auto keys = std::make_unique<LinkCipher::Keys>();
    keys->limit = limit;
    if (aes && has_fast_aes()) {
        keys->use_aes();
    }
    return LinkCipher(std::move(keys));
}

TEST(ConnectionCipher, each_direction_rekeys_at_the_byte_or_frame_limit) {
    for (const bool aes : {true, false}) {
        for (const KeyUseLimit limit : {KeyUseLimit{.bytes = 25}, KeyUseLimit{.frames = 3}}) {
            LinkCipher a = end_with(limit, aes), b = end_with(limit, aes), first_key = end_with({}, aes);
            const Bytes plain(10, 7);
            for (int i = 0; i < 20; ++i) {
                const Bytes sealed = a.seal(plain);
                EXPECT_EQ(sealed == first_key.seal(plain), i < 3) << i;
                EXPECT_EQ(b.open(sealed), plain);
                EXPECT_EQ(a.open(b.seal(view_of("x"))), bytes_of("x"));
            }
        }
    }
}

class ConnectionCipherLargeFrames : public testing::Test {
 protected:
    void SetUp() override {
        initialize();
        if (!has_fast_aes()) {
            GTEST_SKIP() << "this machine has no instructions for AES";
        }
        keys_made = 0;
    }
    void TearDown() override { use_bulk_cipher(nullptr); }

    static std::unique_ptr<BulkCipher> counted(const std::array<std::uint8_t, 32>& key) {
        auto cipher = openssl_cipher(key);
        keys_made += cipher ? 1 : 0;
        return cipher;
    }
    static inline int keys_made = 0;
};

TEST_F(ConnectionCipherLargeFrames, openssl_and_libsodium_produce_the_same_bytes_across_key_changes) {
    const KeyUseLimit limit{.frames = 5};
    LinkCipher sodium = end_with(limit, true), sender = end_with(limit, true), receiver = end_with(limit, true);
    for (std::size_t i = 0; i < 40; ++i) {
        const Bytes plain(i % 3 == 0 ? bulk_bytes_min - i : bulk_bytes_min + i * i * i, static_cast<std::uint8_t>(i));
        use_bulk_cipher(nullptr);
        const Bytes expected = sodium.seal(plain);
        use_bulk_cipher(counted);
        EXPECT_TRUE(sender.seal(plain) == expected) << i;
        EXPECT_TRUE(receiver.open(expected) == plain) << i;
    }
    EXPECT_EQ(keys_made, 2 * 8);
}

TEST_F(ConnectionCipherLargeFrames, every_changed_byte_and_a_replay_are_noticed) {
    use_bulk_cipher(counted);
    const Bytes frame = end_with({}, true).seal(Bytes(bulk_bytes_min, 7));
    for (std::size_t at = 0; at < frame.size(); ++at) {
        Bytes changed = frame;
        changed[at] ^= 1U;
        EXPECT_FALSE(end_with({}, true).open(changed)) << at;
    }
    LinkCipher receiver = end_with({}, true);
    EXPECT_TRUE(receiver.open(frame));
    EXPECT_FALSE(receiver.open(frame));
    EXPECT_EQ(keys_made, std::ssize(frame) + 2);
}

TEST(ConnectionCipher, rekeying_never_reuses_a_key) {
    LinkCipher every_frame = end_with({.frames = 1}, true), every_other = end_with({.frames = 2}, true);
    for (int i = 0; i < 20; ++i) {
        EXPECT_EQ(every_frame.seal(view_of("x")) == every_other.seal(view_of("x")), i == 0) << i;
    }
}

TEST(ConnectionCipher, a_frame_under_a_key_that_was_due_for_replacement_is_rejected) {
    LinkCipher receiver = end_with({.frames = 1}, true), sender = end_with({}, true);
    EXPECT_TRUE(receiver.open(sender.seal(view_of("x"))));
    const auto plain = receiver.open(sender.seal(view_of("x")));
    ASSERT_FALSE(plain);
    EXPECT_EQ(plain.error().code, Errc::unauthentic);
}

// The whole counter is in the nonce, not only its low bits.
TEST(ConnectionCipher, a_frame_does_not_decrypt_if_the_nonce_counters_differ_only_in_a_high_bit) {
    for (const unsigned shift : {8U, 16U, 32U, 40U, 56U}) {
        Ends far = make_ends(std::uint64_t{1} << shift);
        Ends near = make_ends();
        EXPECT_FALSE(near.b.open(far.a.seal(view_of("x")))) << shift;
    }
}

RC_GTEST_PROP(ConnectionCipher, any_sequence_of_frames_decrypts_unchanged, (const std::vector<Bytes>& stream)) {
    Ends ends = make_ends();
    for (const auto& plain : stream) {
        const auto opened = ends.b.open(ends.a.seal(plain));
        RC_ASSERT(opened.has_value());
        RC_ASSERT(*opened == plain);
    }
}

RC_GTEST_PROP(ConnectionCipher, garbage_never_decrypts, (const Bytes& garbage)) {
    RC_ASSERT(!make_ends().b.open(garbage).has_value());
}

}  // namespace
}  // namespace loyal::crypto
