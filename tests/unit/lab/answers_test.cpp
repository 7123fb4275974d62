// What replicas answer to the lab: understood when well-formed, harmless when not.
#include "lab/run/answers.h"

#include <gtest/gtest.h>

#include "tests/unit/health/responses.h"

namespace loyal::lab {
namespace {

TEST(LabStatusParser, role_view_height_and_digests_are_parsed_from_a_replica_status_response) {
    const Sample sample = sample_of_status(
        test::reported_status(
            2,
            R"({"id":2,"role":"backup","view":3,"executed":17,"state_digest":"ab","fault":"none","suspicion":{"0":1.5},)"
            R"("recent_digests":{"16":"cd","17":"ab","x":"ef","18":9}})"),
        1.5);
    EXPECT_TRUE(sample.up);
    EXPECT_EQ(sample.role, "backup");
    EXPECT_EQ(sample.view, 3U);
    EXPECT_EQ(sample.executed, 17U);
    EXPECT_EQ(sample.digest, "ab");
    EXPECT_EQ(sample.suspicion.at(0), 1.5);
    EXPECT_EQ(sample.recent_digests, (std::map<std::uint64_t, std::string>{{16, "cd"}, {17, "ab"}}));
}

TEST(LabResponseParser, malformed_status_evidence_and_trace_responses_from_a_replica_are_ignored) {
    for (const char* text : {"", "{", "[]", "null", "17", "{\"evidence\":7}", "{\"evidence\":[1,{\"kind\":\"E9\"},{}]}",
                             "{\"messages\":{}}", "{\"messages\":[3]}"}) {
        EXPECT_TRUE(proofs_of_answer(text).empty()) << text;
        EXPECT_TRUE(trace_of_answer(0, text, {}).entries.empty()) << text;
    }
    EXPECT_FALSE(sample_of_status(test::reported_status(0, "nonsense"), 0).up);
    EXPECT_EQ(sample_of_status(test::reported_status(0, "", false), 0).fault, "none");
    const Sample odd =
        sample_of_status(test::reported_status(0, R"({"view":"x","suspicion":{"a":1,"99999999999":2,"1":"y"}})"), 0);
    EXPECT_EQ(odd.view, 0U);
    EXPECT_TRUE(odd.suspicion.empty());
}

TEST(LabEvidenceParser, forged_evidence_does_not_verify) {
    const auto proofs = proofs_of_answer(
        R"({"evidence":[{"id":"aa","kind":"E1","culprit":3,"first":"00ff","second":"zz","path":""}]})");
    ASSERT_EQ(proofs.size(), 1U);
    EXPECT_EQ(proofs[0].evidence.first, (Bytes{0x00, 0xff}));
    EXPECT_TRUE(proofs[0].evidence.second.empty());
    const EvidenceFound found = examine(proofs[0], 1, 2.0, consensus::Membership{});
    EXPECT_EQ(found.kind, "E1");
    EXPECT_EQ(found.culprit, 3);
    EXPECT_FALSE(found.verified);
}

TEST(LabMessageTraceParser, pairs_the_send_and_receive_events_of_each_message) {
    auto entries = trace_of_answer(0, R"({"messages":[
        {"us":1000,"dir":"sent","peer":1,"kind":"VOTE","view":0,"height":5,"detail":"a"},
        {"us":1100,"dir":"sent","peer":2,"kind":"VOTE","view":0,"height":5,"detail":"a"}]})",
                                   {})
                       .entries;
    const auto received =
        trace_of_answer(
            1, R"({"messages":[{"us":1700,"dir":"received","peer":0,"kind":"VOTE","view":0,"height":5,"detail":"a"}]})",
            {})
            .entries;
    entries.insert(entries.end(), received.begin(), received.end());
    const std::vector<Message> messages = messages_of(entries, 0);
    ASSERT_EQ(messages.size(), 2U);
    EXPECT_EQ(messages[0].to, 1);
    EXPECT_DOUBLE_EQ(messages[0].received_s.value_or(0), 0.0017);
    EXPECT_FALSE(messages[1].received_s);  // lost, as far as anybody saw
}

TEST(LabMessageTraceParser, a_parsed_message_trace_shows_delayed_client_requests_and_dropped_replies) {
    const Trace trace = trace_of_answer(2, R"({"more":true,"executed":[{"us":900,"height":6},
        {"us":2500,"height":7,"block":"4fd0a81c","key":"meeting","value":"10:00"}],"clients":[
        {"us":1000,"dir":"asked","client":"aa","delay_us":500,"kind":"SUBMIT","says":"10:00"},
        {"us":1200,"dir":"asked","client":"stranger","delay_us":0,"kind":"SUBMIT"},
        {"us":3000,"dir":"answered","client":"aa","delay_us":null,"kind":"REPLY"}]})",
                                        {{"aa", 1003}});
    const std::vector<Message> messages = messages_of(trace.entries, 0);
    ASSERT_EQ(messages.size(), 2U);
    EXPECT_EQ(std::tuple(messages[0].from, messages[0].to, messages[0].excerpt), std::tuple(1003, 2, "10:00"));
    EXPECT_DOUBLE_EQ(messages[0].received_s.value_or(0), 0.0015);
    EXPECT_EQ(std::tuple(messages[1].from, messages[1].to, messages[1].received_s.has_value()),
              std::tuple(2, 1003, false));
    EXPECT_EQ(trace.executed.at(0).second, (sim::Fact{"reached", 2, {}, {{"height", 6}}}));
    EXPECT_EQ(
        trace.executed.at(1).second,
        (sim::Fact{"wrote", 2, {{"block", "4fd0a81c"}, {"key", "meeting"}, {"value", "10:00"}}, {{"height", 7}}}));
    EXPECT_EQ(trace.last_us, 3000U);
    EXPECT_TRUE(trace.more);
}

}  // namespace
}  // namespace loyal::lab
