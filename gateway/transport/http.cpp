// Implements etcd's JSON API over HTTP/1.1 with Boost.Beast. A connection serves one call at a time. A streaming call
// responds in chunks, with one JSON object per line. A client can also upgrade the connection to WebSocket for one
// call, and then send and receive each JSON object as a message.
#include <google/protobuf/message.h>

#include <algorithm>
#include <charconv>
#include <optional>
#include <stdexcept>
#include <utility>

#include <fmt/format.h>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>
#include <boost/beast/websocket/rfc6455.hpp>

#include "gateway/transport/authority.h"
#include "gateway/transport/json_messages.h"
#include "gateway/transport/protocol.h"
#include "gateway/transport/websocket.h"

namespace loyal::gateway {

namespace {

namespace http = boost::beast::http;

// Leaves space for base64, field names and whitespace. requests_in() checks the size of the decoded requests.
constexpr std::size_t body_bytes_max = 2 * request_bytes_max;

// The response to one request.
class HttpCall final : public Call {
 public:
    HttpCall(const Line& line, bool is_http_1_1, bool keeps_alive)
        : out(line.buffers, [this] { on_evicted(); }),
          line_(line),
          is_http_1_1_(is_http_1_1),
          keeps_alive_(keeps_alive && is_http_1_1) {}

    void send(const Message& answer) override {
        if (ended) {
            return;
        }
        if (is_websocket_) {
            write_frame(Opcode::text, streams ? R"({"result":)" + json_of(answer) + "}" : json_of(answer));
            return streams ? void() : end({});
        }
        if (!streams) {
            return give({200, json_of(answer)});
        }
        if (!std::exchange(responds_, true)) {
            write_head({}, is_http_1_1_ ? "Transfer-Encoding: chunked\r\n" : "");
        }
        write_chunk(R"({"result":)" + json_of(answer) + "}\n");
    }
    void send_file(const Message& answer, const std::string& content) override {
        is_websocket_ ? send(answer) : give({200, content, "application/octet-stream"});
    }
    void end(const Ending& ending) override {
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
    [[nodiscard]] std::size_t backlog() const override { return out.backlog(); }

    void give(const Page& page, std::string_view headers = "") {
        write_head(page, fmt::format("{}Content-Length: {}\r\n", headers, page.body.size()));
        write(head_only ? "" : page.body);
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
    void write_chunk(const std::string& text) {
        write(is_http_1_1_ ? fmt::format("{:x}\r\n{}\r\n", text.size(), text) : text);
    }

    const Line& line_;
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
        } else if (handler_ && bytes != 0) {
            handler_->drained();
        }
    }
    [[nodiscard]] bool is_over() const override { return over_; }
    // One read of messages is allowed per write, so a client that does not read cannot pile up responses.
    [[nodiscard]] bool wants_input() const override { return !websocket_ || !has_unread_input_; }

    [[nodiscard]] std::optional<Clock::time_point> next_timer() const override { return deadline_; }
    void on_timer() override {
        if (deadline_ && *deadline_ <= line_.now()) {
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
        while (parsed < in_.size() && !parser_->is_done() && !error) {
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
        // Such a body is neither read nor parsed.
        const bool is_too_large = !is_invalid && parser_->is_header_done() &&
                                  std::max<std::uint64_t>(parser_->content_length().value_or(0),
                                                          parser_->get().body().size()) > anonymous_request_bytes_max &&
                                  !line_.routes.knows(caller_of(parser_->get()));
        if (!is_invalid && !is_too_large && !parser_->is_done()) {
            return count_input();
        }
        // Take the request out of the budget, so that a handler's response cannot evict it while it is in use.
        const bool keeps_alive = !is_invalid && !is_too_large && parser_->keep_alive();
        const http::request<http::string_body> request = parser_->release();
        parser_.reset();
        count_input();
        call_ = std::make_shared<HttpCall>(line_, is_invalid || request.version() == 11, keeps_alive);
        if (is_invalid) {
            return call_->end(error_of(error, request[http::field::content_length]));
        }
        call_->caller = caller_of(request);
        line_.requested(call_->caller);
        if (const Reply<void> begun = begin(request, is_too_large); !begun) {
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
        std::uint64_t bytes = body_bytes_max + 1;  // Stays if the body is chunked.
        (void)std::from_chars(content_length.begin(), content_length.end(), bytes);
        return request_too_large(bytes, body_bytes_max);
    }

    Reply<void> begin(const http::request<http::string_body>& request, bool is_too_large) {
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
            return tl::unexpected(needs_json_post);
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
        static const std::string no_body;
        const auto requests = TRY(requests_in(is_too_large ? no_body : request.body(), *method));
        if (const std::string_view timeout = request["Grpc-Timeout"]; !timeout.empty()) {
            call_->timeout_ms = TRY(timeout_ms_of(timeout));
            deadline_ = line_.now() + std::chrono::milliseconds(call_->timeout_ms);
            line_.wake();
        }
        call_->url = url_used(request[http::field::host], line_.url, false);
        call_->streams = method->streams;
        call_->needs_leader = request["Grpc-Metadata-hasleader"] == "true";
        method_ = method;
        if (upgrades) {
            call_->accept_websocket(key, !subprotocol_token_in(request).empty());
            websocket_.emplace(line_.routes.knows(call_->caller) ? body_bytes_max : anonymous_request_bytes_max);
        }
        handler_ = method->begin(call_);
        if (is_too_large) {  // Unless the method has already refused the caller, which says more.
            return refuse(Code::unauthenticated, "a request of this size needs a valid token or client certificate");
        }
        if (!upgrades) {
            take(requests);
            handler_->requests_ended();
        }
        return {};
    }

    void take(const std::vector<std::unique_ptr<Message>>& requests) {
        for (auto each = requests.begin(); each != requests.end() && !call_->ended; ++each) {
            handler_->take(**each);
        }
    }

    void read_messages() {
        // A response can evict the input and so clear `in_`, so all messages are decoded before the first is handled.
        std::vector<WebSocketReader::Received> messages;
        has_unread_input_ = false;
        std::string_view rest = in_;
        FrameResult<std::optional<WebSocketReader::Received>> next;
        while ((next = websocket_->next(rest)) && *next) {
            messages.push_back(std::move(**next));
        }
        in_.erase(0, in_.size() - rest.size());
        count_input();
        for (const WebSocketReader::Received& message : messages) {
            if (const Reply<void> taken = take(message); !taken) {
                const bool is_too_big = taken.error().code == Code::resource_exhausted;
                call_->end_websocket(is_too_big ? CloseStatus::too_big : CloseStatus::invalid_payload, taken.error());
            }
        }
        if (!next) {
            call_->end_websocket(next.error().status, next.error().ending);
        }
    }

    Reply<void> take(const WebSocketReader::Received& message) {
        if (message.opcode == Opcode::close) {
            call_->end_websocket(message.status);
        } else if (message.opcode == Opcode::ping) {
            call_->write_frame(Opcode::pong, message.payload);
        } else if (message.opcode != Opcode::pong && !call_->ended && (call_->streams || !has_request_)) {
            has_request_ = true;
            take(TRY(requests_in(message.payload, *method_)));
            if (!call_->streams) {
                handler_->requests_ended();
            }
        }
        return {};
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
    bool over_ = false, has_unread_input_ = false;
    bool has_request_ = false;  // True once a WebSocket message has brought a request.
};

}  // namespace

std::unique_ptr<Protocol> speak_json(Line line) {
    return std::make_unique<Http>(std::move(line));
}

}  // namespace loyal::gateway
