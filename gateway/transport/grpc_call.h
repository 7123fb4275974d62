// GrpcCall is one gRPC call on one HTTP/2 stream. Messages are length-prefixed, and the final status is sent in
// trailers.
#pragma once

#include <nghttp2/nghttp2.h>

#include <set>

#include "gateway/transport/response_encoder.h"

namespace loyal::gateway {

// The state of an HTTP/2 connection that its calls share.
struct GrpcSession {
    Line line;
    nghttp2_session* http2 = nullptr;
    bool has_known_caller = false;  // True once Routes::knows() has accepted a caller on this connection.
    std::set<std::pair<Clock::time_point, std::int32_t>> timers{};  // When to call on_timer(), and for which stream.
};

class GrpcCall final : public Call {
 public:
    GrpcCall(GrpcSession& session, std::int32_t id);

    void send_with(const Message& answer, std::span<const EncodedField> fields) override;
    void end(const Ending& ending) override;
    [[nodiscard]] std::size_t backlog() const override { return out_.backlog(unencoded_bytes()); }

    // Returns true if a handler has begun the call, and the call has not ended.
    [[nodiscard]] bool is_running() const { return handler_ && !ending_; }
    [[nodiscard]] bool is_running_stream() const { return is_running() && (*method_)->streams; }

    // ---- Events of the stream
    void on_header(std::string_view name, std::string_view value);
    void on_headers_end();
    void on_data(std::string_view data);
    void on_requests_end();
    // Appends the payload of the DATA frame that nghttp2 has just prepared.
    void write_data(std::string& out, std::size_t bytes) { out_.pop_into(out, bytes); }
    void on_data_sent();
    // Ends the call and destroys its handler, without waiting for a client that may have stopped reading.
    void on_timer();
    // After this, the call does not touch the session again.
    void on_close();

 private:
    [[nodiscard]] bool takes_requests() const { return is_running() && ((*method_)->streams || !has_request_); }
    [[nodiscard]] Reply<void> take(std::string_view bytes, char compressed);
    void take_later(std::string_view bytes, bool is_compressed);
    [[nodiscard]] std::size_t unencoded_bytes() const { return encoder_ ? encoder_->bytes() : 0; }
    [[nodiscard]] bool has_sent_all() const { return out_.empty() && unencoded_bytes() == 0; }
    void discard_responses();
    void respond();
    [[nodiscard]] ssize_t prepare_data(std::size_t capacity, std::uint32_t& flags);
    void reset(nghttp2_error_code error);
    void set_timer(std::optional<Clock::time_point> time);
    void release_handler();

    GrpcSession& session_;
    std::int32_t id_;
    Reply<const Method*> method_ = refuse(Code::unimplemented, "the request has no :path header");
    std::optional<Ending> bad_header_;
    std::shared_ptr<Handler> handler_;
    bool is_grpc_ = false, uses_gzip_ = false, has_request_ = false, responds_ = false, is_reset_ = false;
    bool is_decoding_ = false;  // True while a worker thread decodes a request. What follows it waits in `in_`.
    bool has_requests_end_ = false;
    std::size_t request_bytes_max_ = anonymous_request_bytes_max;
    std::string in_;  // The beginning of a request that has not fully arrived.
    BufferBudget::Account in_account_;
    SendQueue out_;
    std::shared_ptr<ResponseEncoder> encoder_;  // Only for gzip.
    std::optional<Ending> ending_;
    std::optional<Clock::time_point> timer_;
};

}  // namespace loyal::gateway
