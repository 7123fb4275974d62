// Implements etcd's JSON API over HTTP/1.1 with Boost.Beast. A connection serves one call at a time. A streaming call
// responds in chunks, with one JSON object per line. A client can also upgrade the connection to WebSocket for one
// call, and then send and receive each JSON object as a message.
#include <google/protobuf/message.h>

#include <algorithm>
#include <optional>
#include <stdexcept>
#include <utility>

#include <fmt/format.h>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>
#include <boost/beast/websocket/rfc6455.hpp>

#include "base/assert.h"
#include "base/text/numbers.h"
#include "gateway/transport/authority.h"
#include "gateway/transport/json_messages.h"
#include "gateway/transport/response_encoder.h"
#include "gateway/transport/websocket.h"

namespace loyal::gateway {

namespace {

namespace http = boost::beast::http;

// Leaves space for base64, field names and whitespace. requests_in() checks the size of the decoded requests.
constexpr std::size_t body_bytes_max = 2 * request_bytes_max;
// A larger body is decoded on a worker thread. Each JSON object adds `object_cost_bytes` to the body's size.
constexpr std::size_t inline_body_bytes_max = 8U << 10U, object_cost_bytes = 128;
// Limits on the input that one call of produce() consumes.
constexpr std::size_t parsed_bytes_target = 64U << 10U, taken_requests_max = 32, taken_messages_max = 8;

using Requests = std::vector<std::unique_ptr<Message>>;

std::string chunk_of(const std::string& text) {
    return fmt::format("{:x}\r\n{}\r\n", text.size(), text);
}

// The response to one request.
class HttpCall final : public Call {
 public:
    HttpCall(const Line& line, bool is_http_1_1, bool keeps_alive)
        : out(line.buffers, [this] { on_evicted(); }),
          line_(line),
          is_http_1_1_(is_http_1_1),
          keeps_alive_(keeps_alive && is_http_1_1) {
        lane = line.lane;
    }

    void send_with(const Message& answer, std::span<const EncodedField> fields) override {
        std::vector<Reservation> until_encoded = std::exchange(reserved, {});
        if (!is_open()) {
            return;
        }
        if (!encoder_) {
            encoder_ =
                std::make_shared<ResponseEncoder>(line_, encoding(), std::bind_front(&HttpCall::on_encoded, this));
        }
        encoder_->add(answer, fields, std::move(until_encoded));
        if (!streams) {
            end({});
        }
    }
    void send_file(const Message& answer, const std::string& content) override {
        is_websocket_ ? send(answer) : give({200, content, "application/octet-stream"});
    }
    void end(const Ending& ending) override {
        if (unencoded_bytes() != 0) {
            return defer_end([this, ending] { end(ending); });
        }
        if (is_websocket_) {
            const bool goes_away = is_draining && ending.code == Code::unavailable;
            return end_websocket(goes_away ? CloseStatus::going_away : close_status_of(ending.code), ending);
        }
        const std::string error = ending.code == Code::ok ? "" : json_of(ending, streams) + "\n";
        if (!responds_) {
            return give({http_status_of(ending.code), error});
        }
        if (!error.empty()) {
            write_chunk(error);
        }
        write_chunk("");
        ended = true;
    }
    [[nodiscard]] std::size_t backlog() const override { return out.backlog(unencoded_bytes()); }
    [[nodiscard]] std::size_t unencoded_bytes() const { return encoder_ ? encoder_->bytes() : 0; }
    [[nodiscard]] bool is_open() const { return !ended && !deferred_end_; }
    void discard_unencoded() {
        if (encoder_) {
            encoder_->cancel();
        }
    }

    void give(Page page, std::string_view headers = "") {
        write_head(page, fmt::format("{}Content-Length: {}\r\n", headers, page.body.size()));
        write(head_only ? "" : std::move(page.body));
        ended = true;
    }
    // `has_bearer` says that the client sent its token as a subprotocol, which the response then has to name.
    void accept_websocket(std::string_view key, bool has_bearer) {
        write(
            fmt::format("HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
                        "Sec-WebSocket-Accept: {}\r\n{}\r\n",
                        websocket_accept(key), has_bearer ? "Sec-WebSocket-Protocol: Bearer\r\n" : ""));
        is_websocket_ = true;
        close_after_response();
    }
    void write_frame(Opcode opcode, std::string_view payload) { write(websocket_frame(opcode, payload)); }
    void end_websocket(CloseStatus status, const Ending& ending = {}) {
        if (unencoded_bytes() != 0) {
            return defer_end([this, status, ending] { end_websocket(status, ending); });
        }
        if (ending.code != Code::ok) {
            write_frame(Opcode::text, json_of(ending, streams));
        }
        write(websocket_close_frame(status));
        ended = true;
    }
    [[nodiscard]] bool keeps_alive() const { return keeps_alive_; }
    void close_after_response() { keeps_alive_ = false; }

    bool streams = false, head_only = false, is_draining = false;
    bool ended = false;  // Once true, the call does not touch `line_` again.
    SendQueue out;

 private:
    [[nodiscard]] ResponseEncoder::Encode encoding() const {
        return [is_stream = streams, is_framed = is_websocket_, is_chunked = is_http_1_1_](
                   Message& answer, std::span<const EncodedField> fields) {
            for (const EncodedField& field : fields) {
                const bool is_valid = answer.MergeFromString(*field);
                LOYAL_ASSERT(is_valid, "the gateway can parse a field that it has encoded");
            }
            std::string text =
                is_stream ? R"({"result":)" + json_of(answer) + (is_framed ? "}" : "}\n") : json_of(answer);
            if (is_framed) {
                return websocket_frame(Opcode::text, text);
            }
            return is_stream && is_chunked ? chunk_of(text) : std::move(text);
        };
    }
    void defer_end(Task task) {
        if (!deferred_end_) {
            deferred_end_ = std::move(task);
        }
    }
    void on_encoded(std::string text) {
        if (!is_websocket_ && !streams) {
            return give({200, std::move(text)});
        }
        if (!is_websocket_ && !std::exchange(responds_, true)) {
            write_head({}, is_http_1_1_ ? "Transfer-Encoding: chunked\r\n" : "");
        }
        write(std::move(text));
        if (deferred_end_ && unencoded_bytes() == 0) {
            deferred_end_();
        }
    }
    void on_evicted() {
        ended = true;
        close_after_response();
        line_.abort();
    }
    void write(std::string text) {
        if (!ended) {
            out.push(std::move(text));
            line_.wake();
        }
    }
    void write_head(const Page& page, const std::string& length) {
        const std::string reason(http::obsolete_reason(http::int_to_status(page.status)));
        write(fmt::format("HTTP/1.1 {} {}\r\nContent-Type: {}\r\n{}{}\r\n", page.status, reason, page.type, length,
                          keeps_alive_ ? "" : "Connection: close\r\n"));
    }
    void write_chunk(const std::string& text) { write(is_http_1_1_ ? chunk_of(text) : text); }

    const Line& line_;
    std::shared_ptr<ResponseEncoder> encoder_;
    Task deferred_end_;  // Follows the responses that are not encoded yet.
    bool is_http_1_1_, keeps_alive_;
    bool responds_ = false, is_websocket_ = false;
};

class Http final : public Protocol {
 public:
    explicit Http(Line line) : line_(std::move(line)), in_account_(line_.buffers, [this] { abort(); }) {}
    ~Http() override { drop_call(); }

    void receive(std::string_view bytes) override {
        if (in_.size() > (line_.routes.has_methods() ? body_bytes_max : header_bytes_max)) {
            return abort();
        }
        if (!over_) {
            in_ += bytes;
            has_unread_input_ = true;
            in_account_.note_progress();
            count_input();
        }
    }
    void produce(std::string& out) override {
        if (!call_ && !over_) {
            parse(out);
        }
        if (!call_) {
            return;
        }
        take_requests();
        if (websocket_) {
            read_messages();
        }
        const std::size_t bytes = std::min(call_->out.size(), write_bytes_target);
        call_->out.pop_into(out, bytes);
        if (!call_->out.empty()) {
            return;
        }
        if (call_->ended) {
            over_ = over_ || !call_->keeps_alive();
            drop_call();
            if (!in_.empty()) {
                line_.wake();
            }
        } else if (handler_ && bytes != 0 && call_->unencoded_bytes() == 0) {
            handler_->drained();
        }
    }
    [[nodiscard]] bool is_over() const override { return over_; }
    // One read of messages is allowed per write, so a client that does not read cannot pile up responses.
    [[nodiscard]] bool wants_input() const override { return !websocket_ || !has_unread_input_; }

    [[nodiscard]] std::optional<Clock::time_point> next_timer() const override { return deadline_; }
    void on_timer() override {
        if (deadline_ && *deadline_ <= line_.now()) {
            call_->discard_unencoded();
            call_->end(deadline_exceeded);
            release_handler();
        }
    }

    void drain() override {
        if (!call_) {
            over_ = true;
            return;
        }
        call_->close_after_response();
        call_->is_draining = true;
        if (call_->streams || (websocket_ && !has_request_)) {
            call_->end(server_stopped);
        }
    }

 private:
    void release_handler() {
        deadline_.reset();
        call_->gone.request_stop();
        handler_.reset();
    }
    void drop_call() {
        if (call_) {
            call_->ended = true;
            call_->out.clear();
            call_->discard_unencoded();
            requests_.clear();
            is_decoding_ = ends_requests_ = false;
            release_handler();
            call_.reset();
        }
    }

    void count_input() {
        if (in_.size() <= in_.capacity() / 4) {
            in_.shrink_to_fit();
        }
        in_account_.resize(in_.size() + (parser_ ? header_bytes_ + parser_->get().body().size() : 0) +
                           (websocket_ ? websocket_->buffered_bytes() : 0));
    }
    void abort() {
        over_ = true;
        in_.clear();
        parser_.reset();
        websocket_.reset();
        count_input();
        line_.abort();
    }

    void parse(std::string& out) {
        if (!parser_) {
            parser_.emplace().body_limit(body_bytes_max);
            parser_->header_limit(header_bytes_max);
            header_bytes_ = 0;
        }
        boost::system::error_code error;
        std::size_t parsed = 0;
        while (parsed < std::min(in_.size(), parsed_bytes_target) && !parser_->is_done() && !error) {
            const bool had_header = parser_->is_header_done();
            try {
                const std::size_t taken = parser_->put(boost::asio::buffer(in_) + parsed, error);
                parsed += taken;
                header_bytes_ += had_header ? 0 : taken;
            } catch (const std::length_error&) {  // Beast does not apply its header limit to trailers.
                error = http::error::header_limit;
            }
            if (header_bytes_ > header_bytes_max) {  // Beast applies its limit to each piece of the input separately.
                error = http::error::header_limit;
            }
            if (!error && !had_header && boost::beast::iequals(parser_->get()[http::field::expect], "100-continue")) {
                out += "HTTP/1.1 100 Continue\r\n\r\n";
            }
        }
        in_.erase(0, parsed);
        const bool is_invalid = error && error != http::error::need_more;
        // A large body from an unauthenticated caller is neither read nor parsed.
        const bool is_too_large = !is_invalid && parser_->is_header_done() &&
                                  std::max<std::uint64_t>(parser_->content_length().value_or(0),
                                                          parser_->get().body().size()) > anonymous_request_bytes_max &&
                                  !line_.routes.knows(caller_of(parser_->get()));
        if (!is_invalid && !is_too_large && !parser_->is_done()) {
            if (!error && !in_.empty()) {
                line_.wake();
            }
            return count_input();
        }
        // Take the request out of the budget, so that a handler's response cannot evict it while it is in use.
        const bool keeps_alive = !is_invalid && !is_too_large && parser_->keep_alive();
        http::request<http::string_body> request = parser_->release();
        parser_.reset();
        count_input();
        call_ = std::make_shared<HttpCall>(line_, is_invalid || request.version() == 11, keeps_alive);
        if (is_invalid) {
            return call_->end(error_of(error, request[http::field::content_length]));
        }
        call_->caller = caller_of(request);
        line_.requested(call_->caller);
        if (const Reply<void> begun = begin(std::move(request), is_too_large); !begun) {
            call_->end(begun.error());
        }
    }

    // etcd also takes the token from the subprotocols `Bearer, TOKEN`, for WebSocket clients that cannot set headers.
    static std::string_view subprotocol_token_in(const http::request<http::string_body>& request) {
        constexpr std::string_view bearer = "Bearer,";
        const std::string_view list = request[http::field::sec_websocket_protocol];
        return list.starts_with(bearer) ? list.substr(std::min(list.find_first_not_of(' ', bearer.size()), list.size()))
                                        : "";
    }
    [[nodiscard]] Caller caller_of(const http::request<http::string_body>& request) const {
        std::string_view token = request["Grpc-Metadata-token"];
        token = token.empty() ? std::string_view(request[http::field::authorization]) : token;
        Caller caller = line_.caller;
        caller.set_token(token.empty() ? subprotocol_token_in(request) : token);
        return caller;
    }

    static Ending error_of(const boost::system::error_code& error, std::string_view content_length) {
        if (error != http::error::body_limit) {
            return {Code::invalid_argument, "invalid HTTP request: " + error.message()};
        }
        // A chunked body has no Content-Length.
        const auto bytes = parse_leading_number<std::uint64_t>(content_length).number.value_or(body_bytes_max + 1);
        return request_too_large(bytes, body_bytes_max);
    }

    Reply<void> begin(http::request<http::string_body> request, bool is_too_large) {
        const std::string path(request.target().substr(0, request.target().find('?')));
        call_->head_only = request.method() == http::verb::head;
        // Without this check, any web page open in a browser on this machine could write with the gateway's key.
        // Many WebSocket libraries send the server's own address, from which no web page can come.
        const bool upgrades = boost::beast::websocket::is_upgrade(request);
        if (request.count(http::field::origin) != 0 && !(upgrades && request[http::field::origin] == line_.url)) {
            return refuse(Code::permission_denied, "requests from web pages (with an Origin header) are not allowed");
        }
        if (request.method() != http::verb::post && !upgrades) {
            line_.routes.get(request.target(), [call = call_](const Page& page) { call->give(page); });
            return {};
        }
        const Method* method = TRY(line_.routes.method(path));
        const std::string_view type = request[http::field::content_type];
        if (method->is_strict &&
            (upgrades || !boost::beast::iequals(type.substr(0, type.find_first_of("; ")), "application/json"))) {
            return std::unexpected(needs_json_post);
        }
        const std::string_view key = request[http::field::sec_websocket_key];
        if (upgrades && (key.empty() || request[http::field::sec_websocket_version] != "13")) {
            const Ending why{Code::invalid_argument, "a WebSocket request needs a key and protocol version 13"};
            call_->give({http_status_of(why.code), json_of(why, false) + "\n"}, "Sec-WebSocket-Version: 13\r\n");
            return {};
        }
        if (upgrades && in_.size() > anonymous_request_bytes_max) {
            return refuse(Code::invalid_argument,
                          "a WebSocket client must wait for the upgrade before it sends frames");
        }
        method_ = method;
        std::string body = is_too_large ? "" : std::move(request.body());
        decode(std::move(body), [this, head = std::move(request), is_too_large](Requests requests) {
            return begin_handler(head, is_too_large, std::move(requests));
        });
        return {};
    }

    Reply<void> begin_handler(const http::request<http::string_body>& request, bool is_too_large, Requests requests) {
        const bool upgrades = boost::beast::websocket::is_upgrade(request);
        if (const std::string_view timeout = request["Grpc-Timeout"]; !timeout.empty()) {
            call_->timeout_ms = TRY(timeout_ms_of(timeout));
            deadline_ = line_.now() + std::chrono::milliseconds(call_->timeout_ms);
            line_.wake();
        }
        call_->url = url_used(request[http::field::host], line_.url, false);
        call_->streams = method_->streams;
        call_->needs_leader = request["Grpc-Metadata-hasleader"] == "true";
        if (upgrades) {
            call_->accept_websocket(request[http::field::sec_websocket_key], !subprotocol_token_in(request).empty());
            websocket_.emplace(line_.routes.knows(call_->caller) ? body_bytes_max : anonymous_request_bytes_max);
        }
        handler_ = method_->begin(call_);
        if (is_too_large) {  // If the method has already refused the caller, its more specific error takes precedence.
            return refuse(Code::unauthenticated, "a request of this size needs a valid token or client certificate");
        }
        if (!upgrades) {
            enqueue(std::move(requests), true);
        }
        return {};
    }

    // Passes the requests in `text` to `next`, now or after a worker thread has decoded them. An error ends the call.
    template <class Next>
    void decode(std::string text, Next next) {
        const std::size_t bytes = text.size();
        const auto go_on = [this](Reply<Requests> requests, const Next& with) {
            if (!requests && websocket_) {
                const bool is_too_big = requests.error().code == Code::resource_exhausted;
                call_->end_websocket(is_too_big ? CloseStatus::too_big : CloseStatus::invalid_payload,
                                     requests.error());
            } else if (const Reply<void> taken = std::move(requests).and_then(with); !taken) {
                call_->end(taken.error());
            }
        };
        has_large_requests_ =
            bytes > inline_body_bytes_max ||
            bytes + object_cost_bytes * static_cast<std::size_t>(std::ranges::count(text, '{')) > inline_body_bytes_max;
        if (!has_large_requests_) {
            return go_on(requests_in(text, *method_), next);
        }
        is_decoding_ = true;
        const auto result = std::make_shared<Reply<Requests>>();
        auto work = [result, method = method_, body = std::move(text)] { *result = requests_in(body, *method); };
        auto done = [this, result, go_on, with = std::move(next), memory = line_.buffers.hold(bytes),
                     input = line_.lane->hold_input(Lane::input_bytes_max)] {
            is_decoding_ = false;
            if (call_->is_open()) {
                go_on(std::move(*result), with);
            }
            line_.wake();
        };
        line_.lane->offload(bytes, std::move(work), std::move(done), call_->gone.get_token());
    }

    void enqueue(Requests requests, bool are_last) {
        requests_ = std::move(requests);
        std::ranges::reverse(requests_);
        ends_requests_ = are_last;
        take_requests();
    }
    void take_requests() {
        for (std::size_t taken = 0; !requests_.empty() && call_->is_open(); ++taken) {
            if (taken == taken_requests_max) {
                return line_.wake();
            }
            handler_->take(*requests_.back());
            if (has_large_requests_ && !call_->streams) {
                line_.lane->turns().discard(std::move(requests_.back()));
            }
            requests_.pop_back();
        }
        if (std::exchange(ends_requests_, false) && call_->is_open()) {
            handler_->requests_ended();
        }
    }

    // A response can evict the input, which clears `in_` and `websocket_`.
    void read_messages() {
        for (std::size_t taken = 0; websocket_ && !is_decoding_ && requests_.empty(); ++taken) {
            if (taken == taken_messages_max) {
                return line_.wake();
            }
            std::string_view rest = in_;
            FrameResult<std::optional<WebSocketReader::Received>> next = websocket_->next(rest);
            in_.erase(0, in_.size() - rest.size());
            count_input();
            if (!next || !*next) {
                has_unread_input_ = false;
                return next ? void() : call_->end_websocket(next.error().status, next.error().ending);
            }
            take(std::move(**next));
        }
    }

    void take(WebSocketReader::Received message) {
        if (message.opcode == Opcode::close) {
            call_->end_websocket(message.status);
        } else if (message.opcode == Opcode::ping) {
            call_->write_frame(Opcode::pong, message.payload);
        } else if (message.opcode != Opcode::pong && call_->is_open() && (call_->streams || !has_request_)) {
            has_request_ = true;
            decode(std::move(message.payload), [this](Requests requests) {
                enqueue(std::move(requests), !call_->streams);
                return Reply<void>();
            });
        }
    }

    const Line line_;
    std::string in_;
    std::optional<http::request_parser<http::string_body>> parser_;
    std::size_t header_bytes_ = 0;              // Size of the header in `parser_`.
    std::optional<WebSocketReader> websocket_;  // Present after an upgrade.
    BufferBudget::Account in_account_;  // Counts `in_`, and the incomplete request in `parser_` or `websocket_`.
    const Method* method_ = nullptr;
    std::optional<Clock::time_point> deadline_;
    std::shared_ptr<HttpCall> call_;
    std::shared_ptr<Handler> handler_;
    Requests requests_;           // The decoded requests that the handler has not taken. The next one comes last.
    bool ends_requests_ = false;  // True if no request will follow `requests_`.
    bool is_decoding_ = false, has_large_requests_ = false;
    bool over_ = false, has_unread_input_ = false;
    bool has_request_ = false;  // True once a WebSocket message has brought a request.
};

}  // namespace

std::unique_ptr<Protocol> make_json_protocol(Line line) {
    return std::make_unique<Http>(std::move(line));
}

}  // namespace loyal::gateway
