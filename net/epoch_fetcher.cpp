#include "net/epoch_fetcher.h"

#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/read.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/write.hpp>
#include <utility>

#include "crypto/canonical.h"
#include "net/dialer.h"

namespace loyal::net {
namespace {

namespace asio = boost::asio;
using asio::ip::tcp;
using boost::system::error_code;

constexpr std::uint8_t epochs_frame_kind = 3;
constexpr std::size_t epoch_answer_bytes_max =
    64 + limits::epoch_certificates_page_max * (4 + limits::epoch_certificate_bytes_max);
// One round trip to connect, and enough for TCP's slow start to deliver the largest response.
constexpr int fetch_round_trips = 8;

Bytes query_frame(const EpochQuery& query) {
    crypto::CanonicalWriter frame;
    frame.number(epochs_frame_kind).digest(query.cluster_id).number(query.known.value).number(query.peer_port);
    return crypto::CanonicalWriter().sized(frame.view()).take();
}

Result<EpochAnswer> decode_answer_frame(ByteView bytes) {
    crypto::CanonicalReader framed(bytes);
    crypto::CanonicalReader in(framed.sized(epoch_answer_bytes_max));
    const bool is_answer = in.number<std::uint8_t>() == epochs_frame_kind;
    EpochAnswer answer;
    std::ranges::copy(in.raw(answer.key.bytes.size()), answer.key.bytes.begin());
    answer.epoch = consensus::Epoch(in.number<std::uint32_t>());
    const ByteView epoch_certificates = in.raw(in.left());
    if (!is_answer || !in.finish() || !framed.finish()) {
        return fail(Errc::conflict,
                    "the server at this address is not a replica of this cluster, or it runs an older release");
    }
    answer.epoch_certificates.assign(epoch_certificates.begin(), epoch_certificates.end());
    return answer;
}

}  // namespace

std::optional<EpochQuery> decode_epoch_query(ByteView bytes) {
    crypto::CanonicalReader in(bytes);
    const EpochQuery query{in.digest(), consensus::Epoch(in.number<std::uint32_t>()), in.number<std::uint16_t>()};
    return in.finish() ? std::optional(query) : std::nullopt;
}

Bytes answer_epoch_query(const EpochQuery& query, const consensus::Membership& membership,
                         const crypto::PublicKey& own_key) {
    crypto::CanonicalWriter out;
    if (query.cluster_id == membership.context.cluster_id) {
        out.raw(own_key.bytes).number(membership.epoch().value);
        out.raw(membership.epoch_certificates_from(query.known, limits::epoch_certificates_page_max));
    }
    return out.take();
}

struct EpochFetcher::Request : std::enable_shared_from_this<Request> {
    explicit Request(asio::io_context& loop) : dialer(loop), socket(loop), timer(loop) {}

    // Returns a handler that continues with `next` if the step succeeded and the request is still pending.
    template <class Value>
    auto then(void (Request::*next)(Value)) {
        return [self = shared_from_this(), next](const error_code& error, Value result) {
            if (error && error != asio::error::eof) {
                self->finish(fail(Errc::unavailable, error.message()));
            } else if (self->done) {
                ((*self).*next)(result);
            }
        };
    }
    void give_up_at(asio::steady_timer::time_point deadline) {
        timer.expires_at(deadline);
        timer.async_wait([self = shared_from_this()](const error_code& cancelled) {
            if (!cancelled) {
                self->finish(fail(Errc::unavailable, self->dialer.awaits_lookup() ? silent_lookup_text(self->host)
                                                                                  : "the request timed out"));
            }
        });
    }
    void write(Result<tcp::socket> connected) {
        if (!connected) {
            return finish(fail(Errc::unavailable, connected.error().message));
        }
        socket = std::move(*connected);
        give_up_at(timer.expiry() + fetch_round_trips * std::min(tcp_round_trip(socket), round_trip_max));
        asio::async_write(socket, asio::buffer(query), then(&Request::read));
    }
    // The other side closes the connection after its response.
    void read(std::size_t) {
        asio::async_read(socket, asio::dynamic_buffer(answer, epoch_answer_bytes_max), then(&Request::decode));
    }
    void decode(std::size_t) { finish(decode_answer_frame(answer)); }

    void finish(const Result<EpochAnswer>& result) {
        error_code ignored;
        dialer.cancel();
        socket.close(ignored);
        timer.cancel();
        if (const Done callback = std::exchange(done, nullptr)) {
            callback(result);
        }
    }

    Dialer dialer;
    tcp::socket socket;
    asio::steady_timer timer;
    std::string host;
    std::chrono::microseconds round_trip_max{0};
    Bytes query, answer;
    Done done;  // Null once the request has finished.
};

void EpochFetcher::fetch(asio::io_context& loop, const std::string& host, std::uint16_t port, const EpochQuery& query,
                         std::uint64_t timeout_ms, Done done, std::uint64_t round_trip_ms_max) {
    cancel();
    const auto request = std::make_shared<Request>(loop);
    request_ = request;
    request->query = query_frame(query);
    request->done = [this, done = std::move(done)](const Result<EpochAnswer>& answer) {
        failures_ += answer ? 0U : 1U;
        done(answer);
    };
    request->host = host;
    request->round_trip_max = std::chrono::milliseconds(round_trip_ms_max);
    request->give_up_at(std::chrono::steady_clock::now() + std::chrono::milliseconds(timeout_ms));
    // The timer's handler keeps the request alive, and the request owns the dialer.
    request->dialer.dial(host, port, failures_,
                         [self = request.get()](Result<tcp::socket> connected) { self->write(std::move(connected)); });
}

void EpochFetcher::cancel() {
    if (const auto request = std::exchange(request_, {}).lock()) {
        request->done = nullptr;
        request->finish({});
    }
}

bool EpochFetcher::is_out() const {
    const auto request = request_.lock();
    return request && request->done;
}

}  // namespace loyal::net
