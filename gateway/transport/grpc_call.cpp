#include "gateway/transport/grpc_call.h"

#include <fmt/format.h>
#include <google/protobuf/message.h>

#include <utility>
#include <vector>

#include "base/big_endian.h"
#include "base/bytes.h"
#include "gateway/transport/authority.h"
#include "gateway/transport/gzip.h"

namespace loyal::gateway {

namespace {

constexpr std::size_t prefix_bytes = 5;  // compressed u8 | length u32
// A larger response is sent uncompressed, because compressing it would occupy a worker thread for too long.
constexpr std::size_t compressed_response_bytes_max = 16U << 20U;
// A worker thread decodes a request that is larger, or that gzip expands more. The ratio bounds the work of one read.
constexpr std::size_t inline_request_bytes_max = 128U << 10U, inline_gzip_ratio_max = 8;

// nghttp2 copies both.
nghttp2_nv header(std::string_view name, std::string_view value) {
    return {const_cast<std::uint8_t*>(view_of(name).data()), const_cast<std::uint8_t*>(view_of(value).data()),
            name.size(), value.size(), NGHTTP2_NV_FLAG_NONE};
}

std::string percent_encoded(std::string_view text) {
    std::string encoded;
    for (const std::uint8_t& byte : view_of(text)) {
        encoded += byte < ' ' || byte > '~' || byte == '%' ? "%" + to_hex({&byte, 1})
                                                           : std::string(1, static_cast<char>(byte));
    }
    return encoded;
}

// The header fields that carry a call's final status.
class StatusFields {
 public:
    explicit StatusFields(const Ending& ending)
        : code_(std::to_string(static_cast<int>(ending.code))), message_(percent_encoded(ending.message)) {}

    // The appended fields point into this object.
    void append_to(std::vector<nghttp2_nv>& fields) const {
        fields.push_back(header("grpc-status", code_));
        if (!message_.empty()) {
            fields.push_back(header("grpc-message", message_));
        }
    }

 private:
    std::string code_, message_;
};

void set_prefix(std::string& frame, bool is_compressed, std::size_t message_bytes) {
    Bytes prefix{static_cast<std::uint8_t>(is_compressed)};
    append_big_endian(prefix, static_cast<std::uint32_t>(message_bytes));
    text_of(prefix).copy(frame.data(), prefix_bytes);
}

// `further_bytes` is the size of the fields that follow the message.
std::string framed(const Message& message, std::size_t further_bytes) {
    const std::size_t size = message.ByteSizeLong();
    std::string frame(prefix_bytes + size, 0);
    (void)message.SerializeWithCachedSizesToArray(reinterpret_cast<std::uint8_t*>(frame.data() + prefix_bytes));
    set_prefix(frame, false, size + further_bytes);
    return frame;
}

std::string framed_with_gzip(const Message& message, std::span<const EncodedField> fields) {
    const std::size_t further_bytes = size_of(fields);
    std::string frame = framed(message, further_bytes);
    frame.reserve(frame.size() + further_bytes);
    for (const EncodedField& field : fields) {
        frame += *field;
    }
    if (frame.size() > prefix_bytes && frame.size() - prefix_bytes <= compressed_response_bytes_max) {
        frame = std::string(prefix_bytes, 0).append(gzip(std::string_view(frame).substr(prefix_bytes)));
        set_prefix(frame, true, frame.size() - prefix_bytes);
    }
    return frame;
}

// Fails with Code::resource_exhausted if the request expands to more than `bytes_max`.
Reply<std::unique_ptr<Message>> decode_request(const Message& type, std::string_view bytes, bool is_compressed,
                                               std::size_t bytes_max) {
    std::optional<std::string> inflated;
    if (is_compressed) {
        inflated = gunzip(bytes, bytes_max + 1);
        if (!inflated) {
            return refuse(Code::internal, "grpc: failed to decompress the received message: invalid gzip data");
        }
        if (inflated->size() > bytes_max) {
            return std::unexpected(request_too_large(inflated->size(), bytes_max, true));
        }
        bytes = *inflated;
    }
    // The parser fails beyond 100 levels of nested messages, which bounds the recursion of all code that follows.
    std::unique_ptr<Message> request(type.New());
    if (!request->ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
        return refuse(Code::invalid_argument, "the request is not a valid " + std::string(request->GetTypeName()) +
                                                  ", or is nested too deeply");
    }
    return request;
}

}  // namespace

GrpcCall::GrpcCall(GrpcSession& session, std::int32_t id)
    : session_(session),
      id_(id),
      in_account_(session.line.buffers,
                  [this] {
                      std::string().swap(in_);
                      end({Code::resource_exhausted, "etcdserver: too many requests"});
                  }),
      // Clients report INTERNAL_ERROR as Internal, after which etcd's client resumes a stream. They report
      // ENHANCE_YOUR_CALM as ResourceExhausted.
      out_(session.line.buffers, [this] {
          reset((*method_)->streams ? NGHTTP2_INTERNAL_ERROR : NGHTTP2_ENHANCE_YOUR_CALM);
          set_timer(session_.line.now());
      }) {
    url = session.line.url;
    lane = session.line.lane;
    caller = session.line.caller;
}

// ---- Requests

void GrpcCall::on_header(std::string_view name, std::string_view value) {
    if (handler_ || ending_) {
        return;  // gRPC requests have no trailers.
    }
    if (name == ":path") {
        method_ = session_.line.routes.method(value);
    } else if (name == ":authority") {
        url = url_used(value, session_.line.url, true);  // A client that overrides the TLS server name sends no port.
    } else if (name == "grpc-timeout") {
        const Reply<std::uint64_t> ms = timeout_ms_of(value);
        timeout_ms = ms.value_or(0);
        if (!ms) {
            bad_header_ = ms.error();
        }
    } else if (name == "grpc-encoding") {
        uses_gzip_ = value == "gzip";
        if (!uses_gzip_ && !value.empty() && value != "identity") {
            bad_header_ = {
                Code::unimplemented,
                fmt::format(R"(grpc: Decompressor is not installed for grpc-encoding "{}")", value.substr(0, 100))};
        }
    } else if (name == "client-api-version") {
        api_version = value.substr(0, 8);
    } else if (name == "token" || name == "authorization") {
        caller.set_token(value);
    } else if (name == "hasleader") {
        needs_leader = value == "true";
    } else if (name == "content-type") {
        is_grpc_ = value.starts_with("application/grpc");
    }
}

void GrpcCall::on_headers_end() {
    if (!is_grpc_) {
        return reset(NGHTTP2_HTTP_1_1_REQUIRED);  // Makes curl and browsers retry with HTTP/1.1.
    }
    if (!method_ || bad_header_) {
        return end(method_ ? *bad_header_ : method_.error());
    }
    if ((*method_)->is_strict) {
        return end(needs_json_post);
    }
    session_.line.requested(caller);
    if (session_.line.routes.knows(caller)) {
        session_.has_known_caller = true;
        request_bytes_max_ = request_bytes_max;
    }
    if (timeout_ms != 0) {
        set_timer(session_.line.now() + std::chrono::milliseconds(timeout_ms));
    }
    handler_ = (*method_)->begin(shared_from_this());
}

void GrpcCall::on_data(std::string_view data) {
    if (!takes_requests()) {
        return;
    }
    // Take the bytes out of the budget, so that a handler's response cannot evict them while they are being parsed.
    std::string received = std::exchange(in_, {});
    in_account_.resize(0);
    std::string_view rest = received.append(data);
    while (takes_requests() && !is_decoding_ && rest.size() >= prefix_bytes) {
        const std::size_t size = read_big_endian<std::uint32_t>(view_of(rest).subspan(1));
        if (size > request_bytes_max_) {
            return end(request_too_large(size, request_bytes_max_));
        }
        if (rest.size() < prefix_bytes + size) {
            break;
        }
        if (const Reply<void> taken = take(rest.substr(prefix_bytes, size), rest[0]); !taken) {
            return end(taken.error());
        }
        rest.remove_prefix(prefix_bytes + size);
    }
    if (takes_requests() && !rest.empty()) {
        in_ = rest.size() == received.size() ? std::move(received) : std::string(rest);
        in_account_.resize(in_.size());
    }
}

Reply<void> GrpcCall::take(std::string_view bytes, char compressed) {
    if (compressed != 0 && (compressed != 1 || !uses_gzip_)) {
        return refuse(Code::internal, "grpc: compressed flag set with identity or empty encoding");
    }
    has_request_ = true;
    const std::size_t expanded = bytes.size() * (compressed != 0 ? inline_gzip_ratio_max : 1);
    if (expanded <= inline_request_bytes_max) {
        const auto request =
            decode_request(*(*method_)->request, bytes, compressed != 0, std::min(expanded, request_bytes_max_));
        if (request) {
            handler_->take(**request);
            return {};
        }
        if (request.error().code != Code::resource_exhausted) {
            return std::unexpected(request.error());
        }
    }
    take_later(bytes, compressed != 0);
    return {};
}

void GrpcCall::take_later(std::string_view bytes, bool is_compressed) {
    is_decoding_ = true;
    const auto result = std::make_shared<Reply<std::unique_ptr<Message>>>();
    auto work = [result, type = (*method_)->request, copy = std::string(bytes), is_compressed,
                 most = request_bytes_max_] {
        *result = decode_request(*type, copy, is_compressed, most);
        if (*result) {
            (**result)->DiscardUnknownFields();
        }
    };
    // A stream pauses its connection, so that its next requests do not pile up.
    auto done = [this, self = shared_from_this(), result, memory = session_.line.buffers.hold(bytes.size()),
                 input = lane->hold_input((*method_)->streams ? Lane::input_bytes_max : bytes.size())] {
        is_decoding_ = false;
        if (!*result) {
            return end(result->error());
        }
        if (is_running()) {
            handler_->take(***result);
        }
        lane->turns().discard(std::move(**result));
        on_data({});
        if (has_requests_end_) {
            on_requests_end();
        }
    };
    lane->offload(bytes.size() * (is_compressed ? inline_gzip_ratio_max : 1), std::move(work), std::move(done),
                  gone.get_token());
}

void GrpcCall::on_requests_end() {
    has_requests_end_ = true;
    if (!takes_requests() || is_decoding_) {
        return;
    }
    if (!in_.empty() || !(*method_)->streams) {
        return end({Code::invalid_argument, "the request is truncated"});
    }
    handler_->requests_ended();
}

// ---- Responses

void GrpcCall::send_with(const Message& answer, std::span<const EncodedField> fields) {
    std::vector<Reservation> until_encoded = std::exchange(reserved, {});
    if (ending_) {
        return;
    }
    if (!uses_gzip_) {
        respond();
        return out_.push(framed(answer, size_of(fields)), fields);
    }
    if (!encoder_) {
        encoder_ = std::make_shared<ResponseEncoder>(session_.line, framed_with_gzip, [this](std::string frame) {
            respond();
            out_.push(std::move(frame));
        });
    }
    encoder_->add(answer, fields, std::move(until_encoded));
    respond();
}

void GrpcCall::end(const Ending& ending) {
    if (!ending_) {
        ending_ = ending;
        respond();
    }
}

// As in etcd, the headers wait for the first response. Sending them would commit the call: a client's retry policy
// applies only to a status that arrives alone, in one HEADERS frame ("Trailers-Only").
void GrpcCall::respond() {
    session_.line.wake();
    if (std::exchange(responds_, true)) {
        nghttp2_session_resume_data(session_.http2, id_);
        return;
    }
    std::vector fields{header(":status", "200"), header("content-type", "application/grpc"),
                       header("grpc-accept-encoding", "identity,gzip")};
    if (ending_) {
        const StatusFields status(*ending_);
        status.append_to(fields);
        nghttp2_submit_response(session_.http2, id_, fields.data(), fields.size(), nullptr);
        return;
    }
    if (uses_gzip_) {
        fields.push_back(header("grpc-encoding", "gzip"));
    }
    const auto read = [](nghttp2_session*, std::int32_t, std::uint8_t*, std::size_t capacity, std::uint32_t* flags,
                         nghttp2_data_source* source,
                         void*) { return static_cast<GrpcCall*>(source->ptr)->prepare_data(capacity, *flags); };
    const nghttp2_data_provider body{{.ptr = this}, read};
    nghttp2_submit_response(session_.http2, id_, fields.data(), fields.size(), &body);
}

// Returns the size of the next DATA frame. Its payload bypasses nghttp2's buffer, through write_data().
ssize_t GrpcCall::prepare_data(std::size_t capacity, std::uint32_t& flags) {
    const std::size_t filled = std::min(capacity, out_.size());
    flags |= NGHTTP2_DATA_FLAG_NO_COPY;
    if (filled == out_.size() && unencoded_bytes() == 0 && ending_ && !is_reset_) {
        flags |= NGHTTP2_DATA_FLAG_EOF | NGHTTP2_DATA_FLAG_NO_END_STREAM;
        const StatusFields status(*ending_);
        std::vector<nghttp2_nv> trailers;
        status.append_to(trailers);
        nghttp2_submit_trailer(session_.http2, id_, trailers.data(), trailers.size());
    } else if (filled == 0) {
        return NGHTTP2_ERR_DEFERRED;
    }
    return static_cast<ssize_t>(filled);
}

void GrpcCall::on_data_sent() {
    if (has_sent_all() && takes_requests()) {
        handler_->drained();
    }
}

// ---- Calls that end early

void GrpcCall::discard_responses() {
    out_.clear();
    if (encoder_) {
        encoder_->cancel();
    }
}

void GrpcCall::reset(nghttp2_error_code error) {
    ending_.emplace();
    is_reset_ = true;
    discard_responses();
    nghttp2_submit_rst_stream(session_.http2, NGHTTP2_FLAG_NONE, id_, error);
    session_.line.wake();
}

void GrpcCall::set_timer(std::optional<Clock::time_point> time) {
    if (const auto old = std::exchange(timer_, time)) {
        session_.timers.erase({*old, id_});
    }
    if (time) {
        session_.timers.emplace(*time, id_);
        session_.line.wake();
    }
}

void GrpcCall::on_timer() {
    if (has_sent_all()) {
        end(deadline_exceeded);
    } else {
        reset(NGHTTP2_CANCEL);  // A status cannot follow a message that is cut short.
    }
    release_handler();
}

void GrpcCall::on_close() {
    ending_.emplace();
    discard_responses();
    release_handler();
}

void GrpcCall::release_handler() {
    set_timer(std::nullopt);
    std::string().swap(in_);
    in_account_.resize(0);
    gone.request_stop();
    handler_.reset();
}

}  // namespace loyal::gateway
