#include "wire/keepalive.h"

#include <gtest/gtest.h>

#include "wire/codec.h"

namespace loyal::wire {
namespace {

// Returns the check at which the detector expires if `bytes` of one frame arrive before each check, or 0 for never.
std::uint64_t expiring_check(SilenceDetector& detector, std::size_t bytes = 0) {
    for (std::uint64_t check = 1; check <= 4'000; ++check) {
        if (bytes > 0) {
            detector.received(false, check * bytes);
        }
        if (detector.check()) {
            return check;
        }
    }
    return 0;
}

TEST(Keepalive, keepalive_frames_decode_as_regular_protocol_messages) {
    EXPECT_TRUE(decode_peer({}, peer_keepalive()));
    const auto request = decode_client(client_keepalive());
    ASSERT_TRUE(request);
    EXPECT_EQ(std::get<Read>(*request).epochs, UINT32_MAX);
    const auto response = decode_replica(replica_keepalive());
    ASSERT_TRUE(response);
    EXPECT_EQ(std::get<Refusal>(*response).nonce, UINT64_MAX);
}

TEST(KeepaliveTimeoutDetector, times_out_during_a_large_frame_only_if_it_arrives_below_the_minimum_rate) {
    SilenceDetector slow, trickling, stopped;
    EXPECT_EQ(expiring_check(slow, SilenceDetector::bytes_per_check), 0U);
    EXPECT_EQ(expiring_check(trickling, 1), 11U);
    stopped.received(false, 1'000'000);
    EXPECT_EQ(expiring_check(stopped), 11U);
}

TEST(KeepaliveTimeoutDetector, a_trickling_frame_times_out_even_if_it_started_fast) {
    SilenceDetector detector;
    std::size_t checks = 0;
    do {
        detector.received(false, 1'000'000 + ++checks);
    } while (!detector.check());
    EXPECT_EQ(checks, 12U);
}

TEST(KeepaliveTimeoutDetector, the_idle_connection_timeout_is_halved_while_a_request_awaits_its_response) {
    SilenceDetector unanswered, answered;
    unanswered.sent_request();
    ASSERT_FALSE(unanswered.check());
    unanswered.sent_request();  // A resend does not restart the time.
    EXPECT_EQ(expiring_check(unanswered), 4U);
    unanswered = unanswered.successor();
    unanswered.sent_request();
    EXPECT_EQ(expiring_check(unanswered), 10U);
    answered.sent_request();
    answered.received(true, 0);
    EXPECT_EQ(expiring_check(answered), 11U);
}

TEST(KeepaliveTimeoutDetector, the_timeout_doubles_after_expiring_and_resets_once_a_connection_is_stable) {
    SilenceDetector detector;
    for (const std::uint64_t limit : {10U, 20U, 40U, 40U}) {
        detector = detector.successor().successor();  // A connection that breaks otherwise changes nothing.
        EXPECT_EQ(expiring_check(detector), limit);
    }
    detector = detector.successor();
    for (std::uint64_t i = 0; i < SilenceDetector::steady_checks; ++i) {
        detector.received(true, 0);
        ASSERT_FALSE(detector.check());
    }
    EXPECT_EQ(expiring_check(detector), 10U);
}

}  // namespace
}  // namespace loyal::wire
