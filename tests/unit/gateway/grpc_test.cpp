// The gRPC protocol, as an nghttp2 client sees it.
#include <nghttp2/nghttp2.h>

#include <map>

#include "base/big_endian.h"
#include "base/limits.h"
#include "gateway/transport/gzip.h"
#include "tests/unit/gateway/transport_rig.h"

namespace loyal::gateway {
namespace {

using Fields = std::map<std::string, std::string>;

std::string frame_of(const std::string& message, bool compressed = false) {
    Bytes prefix{static_cast<std::uint8_t>(compressed)};
    append_big_endian(prefix, static_cast<std::uint32_t>(message.size()));
    return string_of(prefix) + message;
}

class GrpcClient {
 public:
    struct Stream {
        std::int32_t id = 0;
        std::string unsent, data;
        Fields fields;
        int header_frames = 0;
        std::optional<std::uint32_t> reset;
    };

    explicit GrpcClient(const Line& line) : server(make_grpc_protocol(line)), turns_(line.lane->turns()) {
        nghttp2_session_callbacks* callbacks = nullptr;
        nghttp2_session_callbacks_new(&callbacks);
        nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
        nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
        nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
        nghttp2_session_client_new(&session_, callbacks, this);
        nghttp2_session_callbacks_del(callbacks);
        nghttp2_submit_settings(session_, NGHTTP2_FLAG_NONE, nullptr, 0);
        exchange();
    }
    ~GrpcClient() { nghttp2_session_del(session_); }
    GrpcClient(const GrpcClient&) = delete;
    GrpcClient& operator=(const GrpcClient&) = delete;

    // Opens a stream and sends `body`, without closing the request side or reading a response.
    Stream& open(const std::string& path, std::string body, Fields fields = {}) {
        fields.insert({{":method", "POST"}, {":path", path}, {"content-type", "application/grpc"}});
        std::vector<nghttp2_nv> headers;
        for (const auto& [name, value] : fields) {
            headers.push_back({const_cast<std::uint8_t*>(view_of(name).data()),
                               const_cast<std::uint8_t*>(view_of(value).data()), name.size(), value.size(), 0});
        }
        const auto id = static_cast<std::int32_t>(nghttp2_session_get_next_stream_id(session_));
        Stream& stream = streams_[id];
        stream.id = id;
        stream.unsent = std::move(body);
        const nghttp2_data_provider provider{{.ptr = &stream}, read_body};
        nghttp2_submit_request(session_, nullptr, headers.data(), headers.size(), &provider, nullptr);
        write();
        return stream;
    }
    void cancel(const Stream& stream) {
        nghttp2_submit_rst_stream(session_, NGHTTP2_FLAG_NONE, stream.id, NGHTTP2_CANCEL);
        write();
    }
    // Moves bytes in both directions until neither side has any more.
    void exchange() {
        do {
            write();
        } while (read());
    }
    // Takes the server's next bytes without running its tasks. Returns false if there are none.
    bool read() {
        std::string out;
        server->produce(out);
        EXPECT_GE(nghttp2_session_mem_recv(session_, view_of(out).data(), out.size()), 0);
        return !out.empty();
    }
    // Makes a unary call and returns the fields of the response.
    Fields call(std::string body, Fields fields = {}) {
        const Stream& stream = open("/unary", std::move(body), std::move(fields));
        exchange();
        return stream.fields;
    }

    std::unique_ptr<Protocol> server;
    std::vector<std::uint32_t> goaways;

 private:
    void write() {
        const std::uint8_t* data = nullptr;
        for (ssize_t size = 0; (size = nghttp2_session_mem_send(session_, &data)) > 0;) {
            server->receive(text_of({data, static_cast<std::size_t>(size)}));
        }
        settle(turns_);
    }
    static ssize_t read_body(nghttp2_session*, std::int32_t, std::uint8_t* to, std::size_t capacity, std::uint32_t*,
                             nghttp2_data_source* source, void*) {
        std::string& unsent = static_cast<Stream*>(source->ptr)->unsent;
        const std::size_t size = unsent.copy(reinterpret_cast<char*>(to), capacity);
        unsent.erase(0, size);
        return size == 0 ? ssize_t{NGHTTP2_ERR_DEFERRED} : static_cast<ssize_t>(size);
    }
    static int on_header(nghttp2_session*, const nghttp2_frame* frame, const std::uint8_t* name, std::size_t name_size,
                         const std::uint8_t* value, std::size_t value_size, std::uint8_t, void* self) {
        static_cast<GrpcClient*>(self)->streams_[frame->hd.stream_id].fields.emplace(text_of({name, name_size}),
                                                                                     text_of({value, value_size}));
        return 0;
    }
    static int on_data(nghttp2_session*, std::uint8_t, std::int32_t id, const std::uint8_t* data, std::size_t size,
                       void* self) {
        static_cast<GrpcClient*>(self)->streams_[id].data += text_of({data, size});
        return 0;
    }
    static int on_frame(nghttp2_session*, const nghttp2_frame* frame, void* self) {
        GrpcClient& client = *static_cast<GrpcClient*>(self);
        if (frame->hd.type == NGHTTP2_GOAWAY) {
            client.goaways.push_back(frame->goaway.error_code);
        } else if (frame->hd.type == NGHTTP2_RST_STREAM) {
            client.streams_[frame->hd.stream_id].reset = frame->rst_stream.error_code;
        } else if (frame->hd.type == NGHTTP2_HEADERS) {
            ++client.streams_[frame->hd.stream_id].header_frames;
        }
        return 0;
    }

    Turns& turns_;
    nghttp2_session* session_ = nullptr;
    std::map<std::int32_t, Stream> streams_;
};

class GatewayGrpc : public TransportRig {
 protected:
    const std::string empty_request_ = frame_of("");
    const Fields gzipped_{{"grpc-encoding", "gzip"}};
    GrpcClient client_{line()};
};

TEST_F(GatewayGrpc, a_status_before_any_response_is_trailers_only) {
    auto& alone = client_.open("/stream", empty_request_);
    auto& after_response = client_.open("/stream", empty_request_);
    client_.exchange();
    EXPECT_EQ(alone.header_frames, 0);
    begun_[1].call->send(txn_with(1));
    for (const Begun& each : begun_) {
        each.call->end({Code::unavailable, "no leader"});
    }
    client_.exchange();
    EXPECT_EQ(alone.header_frames, 1);
    EXPECT_EQ(after_response.header_frames, 2);
    EXPECT_EQ(alone.fields, after_response.fields);
    EXPECT_EQ(alone.fields["grpc-status"], "14");
    EXPECT_TRUE(begun_[0].is_released() && begun_[1].is_released());
}

TEST_F(GatewayGrpc, a_flood_of_http2_stream_resets_pauses_reading_without_closing_the_connection) {
    while (client_.server->wants_input()) {
        ASSERT_LT(begun_.size(), 20'000U);
        client_.cancel(client_.open("/unary", empty_request_));
        ASSERT_TRUE(begun_.back().is_released());
    }
    EXPECT_GT(begun_.size(), 16'384U);
    now_ = client_.server->next_timer().value();
    client_.server->on_timer();
    client_.exchange();
    EXPECT_TRUE(client_.server->wants_input());
    EXPECT_THAT(client_.goaways, ::testing::IsEmpty());
}

TEST_F(GatewayGrpc, a_gzip_request_gets_a_gzip_response) {
    const std::string plain = txn_with(100'000).SerializeAsString();
    const std::string two_members = gzip(plain.substr(0, 10)) + gzip(plain.substr(10));
    auto& stream = client_.open("/stream", frame_of(two_members, true) + frame_of(plain), gzipped_);
    ASSERT_EQ(begun_.at(0).requests.size(), 2U);
    begun_[0].call->send(begun_[0].requests[0]);
    client_.exchange();
    EXPECT_EQ(stream.fields["grpc-encoding"], "gzip");
    EXPECT_EQ(stream.data, frame_of(gzip(plain), true));
}

TEST_F(GatewayGrpc, responses_awaiting_compression_count_against_the_memory_budget_and_precede_the_trailers) {
    auto& stream = client_.open("/stream", empty_request_, gzipped_);
    std::string expected;
    for (const std::size_t bytes : {1'000'000U, 1U, 20'000U}) {
        begun_.at(0).call->send(txn_with(bytes));
        expected += frame_of(gzip(txn_with(bytes).SerializeAsString()), true);
    }
    begun_[0].call->end({});
    EXPECT_GT(std::min(begun_[0].call->backlog(), buffers_.used()), 1'000'000U);
    client_.read();
    EXPECT_FALSE(stream.fields.contains("grpc-status"));
    client_.exchange();
    EXPECT_EQ(stream.data, expected);
    EXPECT_EQ(stream.fields["grpc-status"], "0");
    EXPECT_EQ(buffers_.used(), 0U);
}

TEST_F(GatewayGrpc, bad_compression_fails_only_its_call) {
    Fields unknown = client_.call(empty_request_, {{"grpc-encoding", "snappy"}});
    EXPECT_EQ(unknown["grpc-status"], "12");
    EXPECT_EQ(unknown["grpc-accept-encoding"], "identity,gzip");
    const std::string packed = gzip(txn_with(100).SerializeAsString());
    EXPECT_EQ(client_.call(frame_of(packed, true))["grpc-status"], "13");
    for (std::size_t size = 0; size < packed.size(); ++size) {
        EXPECT_EQ(client_.call(frame_of(packed.substr(0, size), true), gzipped_)["grpc-status"], "13");
    }
    EXPECT_EQ(client_.call(frame_of(packed + "junk", true), gzipped_)["grpc-status"], "13");
}

TEST_F(GatewayGrpc, requests_have_the_size_limit_of_etcd) {
    const std::string largest = txn_of_size(request_bytes_max).SerializeAsString();
    client_.call(frame_of(largest));
    client_.call(frame_of(gzip(largest), true), gzipped_);
    EXPECT_EQ(begun_.at(0).requests.size() + begun_.at(1).requests.size(), 2U);
    Fields refused = client_.call(frame_of(largest + "x"));
    EXPECT_EQ(refused["grpc-status"], "8");
    EXPECT_EQ(refused["grpc-message"], "grpc: received message larger than max (2097153 vs. 2097152)");
    EXPECT_EQ(client_.call(frame_of(gzip(largest + largest), true), gzipped_)["grpc-message"],
              "grpc: received message after decompression larger than max (2097153 vs. 2097152)");
}

TEST_F(GatewayGrpc, a_too_deeply_nested_request_is_rejected) {
    client_.call(frame_of(txn_with(1, limits::txn_depth_max).SerializeAsString()));
    EXPECT_EQ(begun_.at(0).requests.size(), 1U);
    EXPECT_EQ(client_.call(frame_of(txn_with(1, 60).SerializeAsString()))["grpc-status"], "3");
    EXPECT_EQ(client_.call(frame_of(std::string(1'000'000, '\x7b')))["grpc-status"], "3");  // Nested unknown groups.
}

TEST_F(GatewayGrpc, a_blocked_call_ends_only_at_its_deadline_or_with_its_connection) {
    client_.open("/unary", empty_request_);
    EXPECT_EQ(client_.server->next_timer(), std::nullopt);
    client_.open("/unary", empty_request_, {{"grpc-timeout", "99999999H"}});
    auto& timed = client_.open("/unary", empty_request_, {{"grpc-timeout", "5H"}});
    ASSERT_EQ(client_.server->next_timer(), now_ + std::chrono::hours(5));
    now_ += std::chrono::hours(5);
    client_.server->on_timer();
    EXPECT_TRUE(begun_[2].is_released());  // Without waiting for the client to read.
    client_.exchange();
    EXPECT_EQ(timed.fields["grpc-status"], "4");
    EXPECT_EQ(client_.call(empty_request_, {{"grpc-timeout", "soon"}})["grpc-status"], "13");
    EXPECT_FALSE(begun_[0].is_released() || begun_[1].is_released());
    client_.server.reset();
    EXPECT_TRUE(begun_[0].is_released() && begun_[1].is_released());
}

TEST_F(GatewayGrpc, a_shutdown_ends_streams_and_lets_unary_calls_finish) {
    auto& unary = client_.open("/unary", empty_request_);
    auto& stream = client_.open("/stream", empty_request_);
    client_.server->drain();
    client_.open("/unary", empty_request_);
    client_.exchange();
    EXPECT_EQ(begun_.size(), 2U);
    EXPECT_THAT(client_.goaways, ::testing::ElementsAre(NGHTTP2_NO_ERROR));
    EXPECT_EQ(stream.fields["grpc-status"], "14");
    EXPECT_FALSE(client_.server->is_over());
    begun_[0].call->send(txn_with(1));
    begun_[0].call->end({});
    client_.exchange();
    EXPECT_EQ(unary.fields["grpc-status"], "0");
    EXPECT_TRUE(client_.server->is_over());
}

TEST_F(GatewayGrpc, the_stream_of_the_slowest_reader_is_reset_when_responses_exceed_the_memory_budget) {
    GrpcClient stalled(line());
    auto& fast = client_.open("/stream", empty_request_);
    auto& slow = stalled.open("/stream", empty_request_);
    const etcd::TxnRequest response = txn_with(budget_bytes * 2 / 5);
    begun_[1].call->send(response);
    EXPECT_GT(begun_[1].call->backlog(), limits::watch_backlog_bytes_max);  // Congested, so a watch pauses.
    begun_[0].call->send(response);
    begun_[0].call->send(response);
    EXPECT_LE(buffers_.used(), budget_bytes);
    stalled.server->on_timer();
    EXPECT_TRUE(begun_[1].is_released());
    stalled.exchange();
    client_.exchange();
    EXPECT_EQ(slow.reset, NGHTTP2_INTERNAL_ERROR);
    EXPECT_EQ(fast.data.size(), 2 * frame_of(response.SerializeAsString()).size());
    EXPECT_EQ(begun_[0].drained, 1);
    EXPECT_EQ(buffers_.used(), 0U);
}

TEST(GatewayBuffers, a_buffer_that_has_not_stalled_is_evicted_only_if_memory_use_far_exceeds_the_budget) {
    BufferBudget budget(100, std::chrono::hours(1));
    BufferBudget::Account first(budget, [] {});
    BufferBudget::Account second(budget, [] {});
    first.resize(200);
    second.resize(200);
    EXPECT_EQ(budget.evictions(), 0U);
    second.resize(201);
    EXPECT_EQ(std::pair(first.bytes(), second.bytes()), (std::pair<std::size_t, std::size_t>(0, 201)));
}

TEST_F(GatewayGrpc, incomplete_requests_are_evicted_when_they_exceed_the_memory_budget) {
    const std::string half = frame_of(std::string(request_bytes_max, 0)).substr(0, budget_bytes / 8);
    auto& first = client_.open("/unary", half);
    for (int i = 0; i < 8; ++i) {
        client_.call(half);
    }
    EXPECT_EQ(first.fields["grpc-status"], "8");
    EXPECT_EQ(buffers_.evictions(), 1U);
}

TEST_F(GatewayGrpc, an_unauthenticated_client_has_lower_limits_on_stream_count_and_request_size) {
    token_ = "secret";
    GrpcClient client(line());
    const std::string large = txn_with(anonymous_request_bytes_max).SerializeAsString();
    EXPECT_EQ(client.call(frame_of(large))["grpc-status"], "8");
    EXPECT_EQ(client.call(frame_of(gzip(large), true), {{"grpc-encoding", "gzip"}})["grpc-status"], "8");
    const auto open_streams = [this](GrpcClient& by) {
        const std::size_t before = begun_.size();
        for (int i = 0; i < 200; ++i) {
            by.open("/stream", "");
        }
        by.exchange();
        return begun_.size() - before;
    };
    EXPECT_EQ(open_streams(client), 100U);

    GrpcClient known(line());
    known.call(frame_of(large), {{"token", "secret"}});
    EXPECT_EQ(begun_.back().requests.size(), 1U);
    EXPECT_EQ(open_streams(known), 200U);
}

}  // namespace
}  // namespace loyal::gateway
