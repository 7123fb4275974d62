#include "lab/live/web_server.h"

#include <algorithm>
#include <optional>

#include <fmt/format.h>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/thread_pool.hpp>
#include <boost/beast/core/flat_buffer.hpp>
#include <boost/beast/core/tcp_stream.hpp>
#include <boost/beast/http.hpp>

#include "crypto/random.h"

namespace loyal::lab {

namespace {

namespace asio = boost::asio;
namespace http = boost::beast::http;
using asio::ip::tcp;
using Request = http::request<http::string_body>;
using Response = http::response<http::string_body>;

constexpr std::size_t body_bytes_max = 192 * 1024;
constexpr long connections_max = 64;
constexpr auto request_time_max = std::chrono::seconds(30);

Response response_of(unsigned status, const char* type, std::string body) {
    Response response(static_cast<http::status>(status), 11, std::move(body));
    response.set(http::field::content_type, type);
    response.set(http::field::cache_control, "no-store");
    response.set("X-Content-Type-Options", "nosniff");
    response.set("X-Frame-Options", "DENY");
    response.keep_alive(false);
    response.prepare_payload();
    return response;
}

Response refusal(unsigned status, std::string_view why) {
    return response_of(status, "application/json", fmt::format(R"({{"error":"{}"}})", why));
}

// Compares in a time that does not depend on where the two strings differ.
bool same_secret(std::string_view given, std::string_view secret) {
    unsigned differs = given.size() == secret.size() ? 0 : 1;
    for (std::size_t i = 0; i < std::min(given.size(), secret.size()); ++i) {
        differs |= static_cast<unsigned char>(given[i] ^ secret[i]);
    }
    return differs == 0;
}

struct Site {
    std::string command, page, key;
    WebServer::Post post;
    std::uint16_t port = 0;

    [[nodiscard]] Response answer(const Request& request) const {
        const std::string host(request[http::field::host]), origin(request[http::field::origin]);
        const std::string at_port = port == 80 ? "" : fmt::format(":{}", port);
        if ((host != "127.0.0.1" + at_port && host != "localhost" + at_port) ||
            (!origin.empty() && origin != "http://" + host)) {
            return refusal(
                403, fmt::format(
                         "the Host or Origin header does not match; only the page that `{}` serves may send requests",
                         command));
        }
        if (request.method() != http::verb::post) {
            return request.method() == http::verb::get && request.target() == "/"
                       ? response_of(200, "text/html; charset=utf-8", page)
                       : refusal(404, "not found; the only page is at /");
        }
        if (!same_secret(std::string(request["X-Lab-Key"]), key)) {
            return refusal(
                403, fmt::format(
                         "missing or wrong access key; open the full URL that `{}` printed, including the part after #",
                         command));
        }
        WebAnswer post_response = post(std::string(request.target()), request.body());
        return response_of(post_response.status, "application/json", std::move(post_response.json));
    }
};

// One HTTP request and its response.
class Exchange : public std::enable_shared_from_this<Exchange> {
 public:
    Exchange(tcp::socket socket, std::shared_ptr<const Site> site, asio::any_io_executor handlers)
        : stream_(std::move(socket)), site_(std::move(site)), handlers_(std::move(handlers)) {}

    void begin() {
        parser_.body_limit(body_bytes_max);
        stream_.expires_after(request_time_max);
        http::async_read(
            stream_, buffer_, parser_,
            [self = shared_from_this()](boost::system::error_code error, std::size_t) { self->reply(error); });
    }

 private:
    void reply(boost::system::error_code error) {
        if (error && error != http::error::body_limit) {
            return;
        }
        if (error) {
            response_ = refusal(413, "the request is too large");
            return send();
        }
        asio::post(handlers_, [self = shared_from_this(), loop = stream_.get_executor()]() mutable {
            self->response_ = self->site_->answer(self->parser_.get());
            // Only the loop's thread may use or destroy the socket, so it gets this reference.
            asio::post(loop, [answered = std::move(self)] { answered->send(); });
        });
    }
    void send() {
        stream_.expires_after(request_time_max);
        http::async_write(stream_, response_, [self = shared_from_this()](boost::system::error_code, std::size_t) {});
    }

    boost::beast::tcp_stream stream_;
    std::shared_ptr<const Site> site_;
    asio::any_io_executor handlers_;
    boost::beast::flat_buffer buffer_;
    http::request_parser<http::string_body> parser_;
    Response response_;
};

class BeastServer final : public WebServer {
 public:
    [[nodiscard]] Result<void> open(Site site, std::size_t workers) {
        try {
            acceptor_ = tcp::acceptor(loop_, {asio::ip::address_v4::loopback(), site.port});
            site.port = acceptor_.local_endpoint().port();
        } catch (const boost::system::system_error& error) {
            return fail(Errc::invalid_argument,
                        fmt::format("cannot listen on 127.0.0.1:{}: {}; choose another port, or omit --port", site.port,
                                    error.code().message()));
        }
        site_ = std::make_shared<const Site>(std::move(site));
        if (workers > 0) {
            handlers_ = workers_.emplace(workers).get_executor();
        }
        accept();
        return {};
    }
    [[nodiscard]] std::string url() const override {
        return fmt::format("http://127.0.0.1:{}/#{}", site_->port, site_->key);
    }
    void run_until(const std::atomic<bool>& stop) override {
        while (!stop) {
            loop_.run_one_for(std::chrono::milliseconds(100));
        }
    }

 private:
    void accept() {
        acceptor_.async_accept([this](boost::system::error_code error, tcp::socket socket) {
            if (error) {  // Usually out of file descriptors, in which case an immediate retry would spin.
                pause_.expires_after(std::chrono::milliseconds(100));
                return pause_.async_wait([this](boost::system::error_code) { accept(); });
            }
            if (site_.use_count() <= connections_max) {  // Each open Exchange holds a reference to `site_`.
                std::make_shared<Exchange>(std::move(socket), site_, handlers_)->begin();
            }
            accept();
        });
    }

    asio::io_context loop_;
    tcp::acceptor acceptor_{loop_};
    asio::steady_timer pause_{loop_};
    std::shared_ptr<const Site> site_;
    std::optional<asio::thread_pool> workers_;  // Declared after loop_, because the workers post to it.
    asio::any_io_executor handlers_ = loop_.get_executor();
};

}  // namespace

Result<std::unique_ptr<WebServer>> WebServer::listen(WebOptions options, Post post) {
    auto server = std::make_unique<BeastServer>();
    const std::string key = fmt::format("{:016x}{:016x}", crypto::random_u64(), crypto::random_u64());
    TRY(server->open({std::move(options.command), std::move(options.page), key, std::move(post), options.port},
                     options.workers));
    return server;
}

}  // namespace loyal::lab
