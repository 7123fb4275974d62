// Implements the HTTP/2 connection of a gRPC client with nghttp2, and routes each stream's frames to its GrpcCall.
#include <algorithm>
#include <array>
#include <unordered_map>
#include <utility>

#include "base/assert.h"
#include "base/bytes.h"
#include "gateway/transport/grpc_call.h"

namespace loyal::gateway {

namespace {

constexpr std::uint32_t streams_max = 16'384;
// The limit until a caller has authenticated. RFC 9113 recommends at least this many.
constexpr std::uint32_t anonymous_streams_max = 100;
constexpr std::size_t frame_header_bytes = 9;
constexpr std::int32_t window_bytes = 4 << 20;
// The connection stops reading while this many frames per allowed stream wait for a client that does not read. Open
// streams alone never queue as many.
constexpr std::size_t queued_frames_per_stream_max = 4;
// A cancelled call frees its stream at once, but the work that it started may continue ("rapid reset"). A client may
// therefore cancel all its streams together, and beyond that, the connection reads slowly enough to keep this spacing.
constexpr std::chrono::microseconds cancellation_spacing(100);
constexpr std::size_t ended_calls_max = 256;  // The calls that one task ends, at their deadline or with the connection.

class Grpc final : public Protocol {
 public:
    explicit Grpc(Line line)
        : session_{std::move(line)},
          streams_max_(session_.line.routes.knows(session_.line.caller) ? streams_max : anonymous_streams_max) {
        nghttp2_session_callbacks* callbacks = nullptr;
        nghttp2_option* options = nullptr;
        const bool made = nghttp2_session_callbacks_new(&callbacks) == 0 && nghttp2_option_new(&options) == 0;
        LOYAL_ASSERT(made, "nghttp2 can allocate memory");
        nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, on_begin);
        nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
        nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
        nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
        nghttp2_session_callbacks_set_send_data_callback(callbacks, write_data);
        nghttp2_session_callbacks_set_on_frame_send_callback(callbacks, on_sent);
        nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
        nghttp2_option_set_no_http_messaging(options, 1);  // etcd 3.5.0's client sends an invalid :authority.
        nghttp2_option_set_no_closed_streams(options, 1);
        // Disables nghttp2's limit, which closes the connection after 1,000 resets. count_cancellation() replaces it.
        nghttp2_option_set_stream_reset_rate_limit(options, UINT32_MAX, UINT32_MAX);
        const int failed = nghttp2_session_server_new2(&session_.http2, callbacks, this, options);
        LOYAL_ASSERT(failed == 0, "nghttp2 can allocate memory");
        nghttp2_option_del(options);
        nghttp2_session_callbacks_del(callbacks);
        const std::array<nghttp2_settings_entry, 3> settings{{
            {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, streams_max_},
            {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, window_bytes},
            {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, header_bytes_max},
        }};
        nghttp2_submit_settings(session_.http2, NGHTTP2_FLAG_NONE, settings.data(), settings.size());
        nghttp2_session_set_local_window_size(session_.http2, NGHTTP2_FLAG_NONE, 0, window_bytes);
    }
    ~Grpc() override {
        for (const auto& [id, call] : calls_) {
            call->on_close();
        }
        nghttp2_session_del(session_.http2);
    }

    void receive(std::string_view bytes) override {
        broken_ = broken_ || nghttp2_session_mem_recv(session_.http2, view_of(bytes).data(), bytes.size()) < 0;
        if (session_.has_known_caller && std::exchange(streams_max_, streams_max) != streams_max) {
            const nghttp2_settings_entry raised{NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, streams_max};
            nghttp2_submit_settings(session_.http2, NGHTTP2_FLAG_NONE, &raised, 1);
        }
    }
    void produce(std::string& out) override {
        out_ = &out;
        while (!broken_ && out.size() < write_bytes_target) {
            const std::uint8_t* data = nullptr;
            const ssize_t size = nghttp2_session_mem_send(session_.http2, &data);
            broken_ = size < 0;
            if (size <= 0) {
                return;
            }
            out += text_of({data, static_cast<std::size_t>(size)});
        }
    }
    [[nodiscard]] bool is_over() const override {
        return broken_ ||
               (nghttp2_session_want_read(session_.http2) == 0 && nghttp2_session_want_write(session_.http2) == 0);
    }
    [[nodiscard]] bool wants_input() const override {
        return !is_throttled_ &&
               nghttp2_session_get_outbound_queue_size(session_.http2) <= queued_frames_per_stream_max * streams_max_;
    }

    [[nodiscard]] std::optional<Clock::time_point> next_timer() const override {
        if (session_.timers.empty()) {
            return is_throttled_ ? std::optional(next_cancellation_) : std::nullopt;
        }
        return std::min(session_.timers.begin()->first, is_throttled_ ? next_cancellation_ : Clock::time_point::max());
    }
    void on_timer() override {
        const Clock::time_point now = session_.line.now();
        is_throttled_ = is_throttled_ && now < next_cancellation_;
        for (std::size_t i = 0;
             i < ended_calls_max && !session_.timers.empty() && session_.timers.begin()->first <= now; ++i) {
            GrpcCall& call = *calls_.at(session_.timers.begin()->second);
            count_cancellation(call);
            call.on_timer();
        }
    }

    void drain() override {
        is_draining_ = true;
        nghttp2_submit_goaway(session_.http2, NGHTTP2_FLAG_NONE,
                              nghttp2_session_get_last_proc_stream_id(session_.http2), NGHTTP2_NO_ERROR, nullptr, 0);
        for (const auto& [id, call] : calls_) {
            if (call->is_running_stream()) {
                call->end(server_stopped);
            }
        }
    }
    bool release_calls() override {
        for (std::size_t i = 0; i < ended_calls_max && !calls_.empty(); ++i) {
            calls_.extract(calls_.begin()).mapped()->on_close();
        }
        return !calls_.empty();
    }

 private:
    // Counts a call that ends before its handler has finished, whether by a reset, a stream error or its deadline.
    void count_cancellation(const GrpcCall& call) {
        if (!call.is_running()) {
            return;
        }
        const Clock::time_point now = session_.line.now();
        const Clock::time_point with_full_allowance = now - streams_max * cancellation_spacing;
        next_cancellation_ = std::max(next_cancellation_, with_full_allowance) + cancellation_spacing;
        if (next_cancellation_ > now) {
            is_throttled_ = true;
            session_.line.wake();
        }
    }

    template <class Act>
    static int with_call(void* self, std::int32_t id, const Act& act) {
        const auto& calls = static_cast<Grpc*>(self)->calls_;
        if (const auto found = calls.find(id); found != calls.end()) {
            act(*found->second);
        }
        return 0;
    }
    static bool begins_call(const nghttp2_frame* frame) {
        return frame->hd.type == NGHTTP2_HEADERS && frame->headers.cat == NGHTTP2_HCAT_REQUEST;
    }
    static bool ends_stream(const nghttp2_frame* frame) {
        return (frame->hd.type == NGHTTP2_HEADERS || frame->hd.type == NGHTTP2_DATA) &&
               (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0;
    }

    static int on_begin(nghttp2_session* session, const nghttp2_frame* frame, void* self) {
        if (!begins_call(frame)) {
            return 0;
        }
        Grpc& grpc = *static_cast<Grpc*>(self);
        const std::int32_t id = frame->hd.stream_id;
        if (grpc.is_draining_) {  // The GOAWAY tells the client that this call was not executed, so it must not be.
            nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, id, NGHTTP2_REFUSED_STREAM);
        } else {
            grpc.calls_.emplace(id, std::make_shared<GrpcCall>(grpc.session_, id));
        }
        return 0;
    }
    static int on_header(nghttp2_session*, const nghttp2_frame* frame, const std::uint8_t* name, std::size_t name_size,
                         const std::uint8_t* value, std::size_t value_size, std::uint8_t, void* self) {
        return with_call(self, frame->hd.stream_id, [&](GrpcCall& call) {
            call.on_header(text_of({name, name_size}), text_of({value, value_size}));
        });
    }
    static int on_data(nghttp2_session*, std::uint8_t, std::int32_t id, const std::uint8_t* data, std::size_t size,
                       void* self) {
        return with_call(self, id, [&](GrpcCall& call) { call.on_data(text_of({data, size})); });
    }
    static int on_frame(nghttp2_session*, const nghttp2_frame* frame, void* self) {
        return with_call(self, frame->hd.stream_id, [&](GrpcCall& call) {
            if (begins_call(frame)) {
                call.on_headers_end();
            }
            if (ends_stream(frame)) {
                call.on_requests_end();
            }
        });
    }
    static int write_data(nghttp2_session*, nghttp2_frame*, const std::uint8_t* header, std::size_t bytes,
                          nghttp2_data_source* source, void* self) {
        std::string& out = *static_cast<Grpc*>(self)->out_;
        out += text_of({header, frame_header_bytes});
        static_cast<GrpcCall*>(source->ptr)->write_data(out, bytes);
        return out.size() < write_bytes_target ? 0 : NGHTTP2_ERR_PAUSE;
    }
    static int on_sent(nghttp2_session* session, const nghttp2_frame* frame, void* self) {
        const std::int32_t id = frame->hd.stream_id;
        if (ends_stream(frame) && nghttp2_session_get_stream_remote_close(session, id) == 0) {
            nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, id, NGHTTP2_NO_ERROR);  // Stops further requests.
        }
        return frame->hd.type == NGHTTP2_DATA ? with_call(self, id, [](GrpcCall& call) { call.on_data_sent(); }) : 0;
    }
    static int on_close(nghttp2_session*, std::int32_t id, std::uint32_t, void* self) {
        Grpc& grpc = *static_cast<Grpc*>(self);
        with_call(self, id, [&grpc](GrpcCall& call) {
            grpc.count_cancellation(call);
            call.on_close();
        });
        grpc.calls_.erase(id);
        return 0;
    }

    GrpcSession session_;
    std::uint32_t streams_max_;
    std::string* out_ = nullptr;  // The argument of produce(), valid only during that call.
    std::unordered_map<std::int32_t, std::shared_ptr<GrpcCall>> calls_;
    Clock::time_point next_cancellation_ = Clock::time_point::min();  // Reading pauses while this is in the future.
    bool broken_ = false, is_throttled_ = false, is_draining_ = false;
};

}  // namespace

std::unique_ptr<Protocol> make_grpc_protocol(Line line) {
    return std::make_unique<Grpc>(std::move(line));
}

}  // namespace loyal::gateway
