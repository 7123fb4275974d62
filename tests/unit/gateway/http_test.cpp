// The JSON protocol over HTTP/1.1.
#include "base/limits.h"
#include "gateway/transport/authority.h"
#include "gateway/transport/json_messages.h"
#include "gateway/transport/websocket.h"
#include "tests/unit/gateway/transport_rig.h"

namespace loyal::gateway {
namespace {

using ::testing::AllOf;
using ::testing::EndsWith;
using ::testing::HasSubstr;
using ::testing::StartsWith;

class GatewayHttp : public TransportRig {
 protected:
    // Opens a new connection, sends a request on it, and returns the response so far.
    std::string post(const std::string& path, const std::string& body, const std::string& headers = "") {
        return send("POST " + path + " HTTP/1.1\r\n" + headers + "Content-Length: " + std::to_string(body.size()) +
                    "\r\n\r\n" + body);
    }
    std::string send(const std::string& bytes) {
        server_ = make_json_protocol(line());
        server_->receive(bytes);
        return read();
    }
    std::string read() {
        std::string all;
        for (std::string out = "?"; turns_.run() || std::exchange(is_woken_, false) || !out.empty(); all += out) {
            out.clear();
            server_->produce(out);
        }
        return all;
    }

    std::unique_ptr<Protocol> server_;
};

TEST_F(GatewayHttp, requests_have_the_size_limit_of_etcd) {
    EXPECT_EQ(post("/unary", json_of(txn_of_size(request_bytes_max))), "");
    EXPECT_EQ(begun_.at(0).requests.at(0).ByteSizeLong(), request_bytes_max);
    EXPECT_THAT(post("/unary", json_of(txn_of_size(request_bytes_max + 1))),
                AllOf(StartsWith("HTTP/1.1 429"), HasSubstr("larger than max (2097153 vs. 2097152)")));
    EXPECT_THAT(send("POST /unary HTTP/1.1\r\nContent-Length: 9000000\r\n\r\n"),
                AllOf(StartsWith("HTTP/1.1 429"), HasSubstr("larger than max (9000000 vs.")));
}

TEST_F(GatewayHttp, a_large_request_body_is_refused_with_401_unless_the_client_is_authenticated) {
    token_ = "secret";
    const std::string large = json_of(txn_with(anonymous_request_bytes_max));
    EXPECT_THAT(send("POST /unary HTTP/1.1\r\nContent-Length: 100000\r\n\r\n"), StartsWith("HTTP/1.1 401"));
    EXPECT_THAT(send("POST /unary HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\nFFFF\r\n" + large),
                StartsWith("HTTP/1.1 401"));
    EXPECT_TRUE(server_->is_over() && begun_.back().requests.empty());
    EXPECT_EQ(post("/unary", "{}"), "");
    EXPECT_EQ(post("/unary", large, "Authorization: secret\r\n"), "");
    EXPECT_EQ(begun_.back().requests.size(), 1U);
}

TEST_F(GatewayHttp, base64_may_have_line_breaks) {
    EXPECT_EQ(post("/unary", R"({"success":[{"request_put":{"value":"dmFs\r\ndWU=\n"}}]})"), "");
    EXPECT_EQ(begun_.at(0).requests.at(0).success(0).request_put().value(), "value");
}

TEST(GatewayAdvertisedUrl, the_advertised_url_uses_the_host_from_the_request_if_it_is_valid) {
    const std::string socket = "https://[::1]:2379";
    EXPECT_EQ(url_used("kv.example:443", socket, true), "https://kv.example:443");
    EXPECT_EQ(url_used("kv.example", socket, true), "https://kv.example:2379");
    EXPECT_EQ(url_used("kv.example", socket, false), "https://kv.example");
    EXPECT_EQ(url_used("[fd00::1]", socket, true), "https://[fd00::1]:2379");
    EXPECT_EQ(url_used("[fd00::1]:1", "http://127.0.0.1:2", true), "http://[fd00::1]:1");
    for (const char* bad : {"", ":1", "a:", "a:0", "a:65536", "a:1x", "::1", "[]", "[a", "a/b:1", "u@a:1", "\xff:1",
                            "#initially=[a:1;b:2]"}) {
        EXPECT_EQ(url_used(bad, socket, true), socket) << bad;
    }
    EXPECT_EQ(url_used(std::string(254, 'a'), socket, true), socket);
}

TEST_F(GatewayHttp, a_too_deeply_nested_json_request_is_rejected) {
    const etcd::TxnRequest deepest = txn_with(1, limits::txn_depth_max + 1);
    EXPECT_EQ(post("/unary", json_of(deepest)), "");
    EXPECT_EQ(begun_.at(0).requests.at(0).SerializeAsString(), deepest.SerializeAsString());
    EXPECT_EQ(post("/unary", "{\"text\":\"\\\"" + std::string(1'000, '[') + "\"}"), "");
    EXPECT_THAT(post("/unary", std::string(1'000'000, '[')), HasSubstr("nested too deeply"));
}

TEST_F(GatewayHttp, an_oversized_header_or_trailer_is_a_bad_request) {
    EXPECT_EQ(post("/unary", "{}", "A: " + std::string(60'000, 'a') + "\r\n"), "");
    const std::string field = "A: " + std::string(70'000, 'a') + "\r\n";
    EXPECT_THAT(post("/unary", "{}", field), StartsWith("HTTP/1.1 400"));
    EXPECT_THAT(send("POST /unary HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n" + field + "\r\n"),
                StartsWith("HTTP/1.1 400"));
}

TEST_F(GatewayHttp, the_header_size_limit_also_applies_to_a_header_that_arrives_in_pieces) {
    std::string response = send("POST /unary HTTP/1.1\r\nA");
    for (int piece = 0; piece < 100 && response.empty(); ++piece) {
        server_->receive(": " + std::string(1'000, 'a') + "\r\nA");
        response = read();
    }
    EXPECT_THAT(response, StartsWith("HTTP/1.1 400"));
}

TEST_F(GatewayHttp, a_stream_responds_with_one_line_per_message_until_shutdown) {
    EXPECT_EQ(post("/stream", "{}"), "");
    for (int i = 0; i < 2; ++i) {
        begun_.at(0).call->send(etcd::TxnRequest());
        EXPECT_THAT(read(), EndsWith("{\"result\":{}}\n\r\n"));
    }
    server_->drain();
    EXPECT_THAT(read(), AllOf(HasSubstr(R"({"error":{"code":14,"grpc_code":14,"http_code":503,"message":")"),
                              EndsWith("0\r\n\r\n")));
    EXPECT_TRUE(server_->is_over());
}

TEST_F(GatewayHttp, response_memory_stays_reserved_until_it_is_encoded_or_the_client_disconnects) {
    for (const bool leaves : {false, true}) {
        post("/unary", "{}");
        Call& call = *begun_.back().call;
        const std::weak_ptr<void> reservation = call.reserved.emplace_back(std::make_shared<int>());
        call.send(txn_with(100'000));
        call.end({});
        EXPECT_FALSE(reservation.expired());
        if (leaves) {
            server_.reset();
            settle(turns_);
        } else {
            EXPECT_THAT(read(), EndsWith(json_of(txn_with(100'000))));
        }
        EXPECT_TRUE(reservation.expired());
        EXPECT_EQ(buffers_.used(), 0U);
    }
}

TEST_F(GatewayHttp, many_stream_requests_in_one_http_body_are_dispatched_in_batches_and_in_order) {
    std::string body, out;
    for (std::size_t i = 0; i < 200; ++i) {
        body += json_of(txn_with(i));
    }
    send("POST /stream HTTP/1.1\r\nContent-Length: " + std::to_string(body.size()) + "\r\n\r\n");
    server_->receive(body);
    server_->produce(out);
    EXPECT_TRUE(begun_.empty());
    settle(turns_);
    EXPECT_LT(begun_.at(0).requests.size(), 100U);
    read();
    for (const etcd::TxnRequest& request : begun_[0].requests) {
        out += json_of(request);
    }
    EXPECT_EQ(out, body);
}

class GatewayWebSocket : public GatewayHttp {
 protected:
    std::string upgrade(const std::string& path, const std::string& headers = "", const std::string& frames = "") {
        return send("GET " + path + " HTTP/1.1\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n" + headers +
                    "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n" + frames);
    }
    // `first` is the frame's first byte, which holds the opcode and 0x80 for a final frame.
    static std::string masked(unsigned first, std::string payload) {
        const std::string mask = "mask", plain = websocket_frame(Opcode::text, payload);
        std::string header = plain.substr(0, plain.size() - payload.size());
        header[0] = static_cast<char>(first);
        header[1] = static_cast<char>(header[1] | 0x80);
        for (std::size_t i = 0; i < payload.size(); ++i) {
            payload[i] = static_cast<char>(payload[i] ^ mask[i % 4]);
        }
        return header + mask + payload;
    }
    std::string exchange(const std::string& bytes) {
        server_->receive(bytes);
        return read();
    }
    static std::string status_bytes(int status) {
        return {static_cast<char>(status / 256), static_cast<char>(status % 256)};
    }
    static std::string closure_with(int status) { return "\x88\x02" + status_bytes(status); }
    const std::string closure = "\x88\x02\x03\xE8";
};

TEST_F(GatewayWebSocket, a_stream_handles_fragments_and_pings_that_arrive_byte_by_byte) {
    // The key and its answer are the example of RFC 6455, section 1.3.
    EXPECT_THAT(upgrade("/stream"), AllOf(StartsWith("HTTP/1.1 101"), HasSubstr("s3pPLMBiTxaQ9kYGzzhZRbK+xOo=")));
    std::string responses;
    for (const char byte : masked(0x01, "{") + masked(0x89, "hi") + masked(0x80, "}") + masked(0x82, "{}")) {
        responses += exchange({byte});
    }
    EXPECT_EQ(responses, "\x8A\x02hi");
    EXPECT_EQ(begun_.at(0).requests.size(), 2U);
    begun_.at(0).call->send(etcd::TxnRequest());
    EXPECT_EQ(read(), "\x81\x0D{\"result\":{}}");
    EXPECT_EQ(exchange(masked(0x88, "")), closure);
    EXPECT_TRUE(server_->is_over() && begun_.at(0).is_released());
}

TEST_F(GatewayWebSocket, a_unary_call_accepts_a_small_or_large_first_message_and_ignores_a_second_one) {
    for (const std::size_t bytes : {200U, 70'000U}) {
        upgrade("/unary");
        EXPECT_EQ(exchange(masked(0x81, json_of(txn_with(bytes))) + masked(0x81, "{}")), "");
        ASSERT_EQ(begun_.back().requests.size(), 1U);
        EXPECT_EQ(begun_.back().requests.at(0).ByteSizeLong(), txn_with(bytes).ByteSizeLong());
        begun_.back().call->send(etcd::TxnRequest());
        EXPECT_EQ(read(), "\x81\x02{}" + closure);
    }
}

TEST_F(GatewayWebSocket, an_invalid_frame_closes_the_connection_with_the_matching_close_code_and_error_text) {
    const std::string half(request_bytes_max + 1, ' ');
    for (const auto& [bytes, reason, status] : std::vector<std::tuple<std::string, std::string, int>>{
             {"\x81\x02{}", "must mask", 1002},
             {masked(0xC1, "{}"), "reserved", 1002},
             {masked(0x83, "{}"), "reserved", 1002},
             {masked(0x80, "{}"), "out of order", 1002},
             {masked(0x01, "{") + masked(0x81, "}"), "out of order", 1002},
             {masked(0x09, ""), "control frame", 1002},
             {masked(0x89, std::string(126, 'a')), "control frame", 1002},
             {"\x81" + std::string(13, '\xFF'), "highest bit", 1002},
             {masked(0x88, "\x03"), "close status", 1002},
             {masked(0x88, status_bytes(1000) + "\xFF"), "not UTF-8", 1007},
             {masked(0x81, "{\"a\":\"\xED\xA0\x80\"}"), "not UTF-8", 1007},
             {masked(0x81, "{"), "not valid JSON", 1007},
             {"\x81\xFF\x7F" + std::string(11, '\xFF'), "larger than max", 1009},
             {masked(0x81, json_of(txn_of_size(request_bytes_max + 1))), "larger than max", 1009},
             {masked(0x01, half) + masked(0x00, half).substr(0, 14), "larger than max", 1009}}) {
        upgrade("/stream");
        EXPECT_THAT(exchange(bytes), AllOf(HasSubstr(reason), EndsWith(closure_with(status))));
        EXPECT_TRUE(server_->is_over());
    }
}

TEST_F(GatewayWebSocket, a_utf8_character_split_across_two_fragments_is_accepted) {
    upgrade("/stream");
    EXPECT_EQ(exchange(masked(0x01, "{\"a\":\"\xC3") + masked(0x80, "\xA4\"}")), "");
    EXPECT_EQ(begun_.at(0).requests.size(), 1U);
}

TEST_F(GatewayWebSocket, the_close_status_of_a_client_is_echoed_unless_it_is_reserved) {
    for (const int status : {1000, 1003, 1007, 1014, 3000, 4999}) {
        upgrade("/stream");
        EXPECT_EQ(exchange(masked(0x88, status_bytes(status) + "bye") + masked(0x89, "")), closure_with(status));
    }
    for (const int status : {0, 999, 1004, 1005, 1006, 1015, 2999, 5000}) {
        upgrade("/stream");
        EXPECT_THAT(exchange(masked(0x88, status_bytes(status))), EndsWith(closure_with(1002)));
    }
}

TEST_F(GatewayWebSocket, a_failed_call_or_a_shutdown_is_not_a_normal_closure) {
    for (const auto& [code, status] : {std::pair(Code::permission_denied, 1008), std::pair(Code::unavailable, 1011)}) {
        upgrade("/stream");
        begun_.back().call->end({code, "the cause"});
        EXPECT_THAT(read(), AllOf(HasSubstr("the cause"), EndsWith(closure_with(status))));
    }
    upgrade("/stream");
    server_->drain();
    EXPECT_THAT(read(), EndsWith(closure_with(1001)));
}

TEST_F(GatewayWebSocket, an_unsupported_protocol_version_gets_a_400_response_that_names_the_supported_version) {
    EXPECT_THAT(upgrade("/stream", "Sec-WebSocket-Version: 8\r\n"),
                AllOf(StartsWith("HTTP/1.1 400"), HasSubstr("\r\nSec-WebSocket-Version: 13\r\n")));
    EXPECT_TRUE(begun_.empty());
}

TEST_F(GatewayWebSocket, input_is_processed_after_each_socket_write_despite_an_output_backlog) {
    upgrade("/stream");
    begun_.at(0).call->send(txn_with(4 * write_bytes_target));
    server_->receive(masked(0x81, "{}"));
    EXPECT_TRUE(!server_->wants_input() && begun_.at(0).requests.empty());
    std::string out;
    server_->produce(out);
    EXPECT_TRUE(server_->wants_input() && begun_.at(0).requests.size() == 1);
    EXPECT_NE(begun_.at(0).call->backlog(), 0U);
}

TEST_F(GatewayWebSocket, too_much_frame_data_sent_before_the_upgrade_completes_is_refused_with_400) {
    EXPECT_THAT(upgrade("/stream", "", masked(0x81, std::string(anonymous_request_bytes_max, ' '))),
                StartsWith("HTTP/1.1 400"));
}

TEST_F(GatewayWebSocket, an_upgrade_with_a_browser_origin_is_refused_with_403) {
    EXPECT_THAT(upgrade("/stream", "Host: page.example\r\nOrigin: http://page.example\r\n"),
                StartsWith("HTTP/1.1 403"));
}

TEST_F(GatewayHttp, a_blocked_call_ends_only_at_its_deadline_or_with_its_connection) {
    post("/unary", "{}");
    EXPECT_EQ(server_->next_timer(), std::nullopt);
    post("/unary", "{}", "Grpc-Timeout: 2S\r\n");
    EXPECT_TRUE(begun_.at(0).is_released());
    ASSERT_EQ(server_->next_timer(), now_ + std::chrono::seconds(2));
    now_ += std::chrono::seconds(2);
    server_->on_timer();
    EXPECT_TRUE(begun_.at(1).is_released());
    EXPECT_THAT(read(), StartsWith("HTTP/1.1 504"));
}

TEST_F(GatewayHttp, a_client_that_does_not_read_is_disconnected) {
    post("/stream", "{}");
    while (aborts_ == 0) {
        begun_.at(0).call->send(txn_with(1'000'000));
        settle(turns_);
        ASSERT_LE(buffers_.used(), budget_bytes);
    }
    EXPECT_EQ(read(), "");
    EXPECT_TRUE(server_->is_over() && begun_[0].is_released());
}

}  // namespace
}  // namespace loyal::gateway
