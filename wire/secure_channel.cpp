#include "wire/secure_channel.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/limits.h"
#include "wire/framing.h"

namespace loyal::wire {

namespace {

constexpr std::uint8_t kind_handshake = 1;
constexpr std::uint8_t kind_refusal = 2;
// A request for epoch-change certificates, or its response (net/epoch_fetcher.h).
constexpr std::uint8_t kind_epochs = 3;
constexpr std::size_t opening_frame_bytes_max = crypto::LinkHandshake::frame_bytes_max + 1;
constexpr std::size_t sealed_frame_bytes_max = limits::frame_bytes_max + crypto::LinkCipher::overhead_bytes;
constexpr std::size_t refusal_bytes_max = 200;
// The first byte of a refusal frame gives the kind of refusal, and the text follows.
constexpr std::uint8_t refused_other = 0;
constexpr std::uint8_t refused_key = 1;

Bytes opening_frame(std::uint8_t kind, ByteView payload) {
    Bytes frame;
    frame.reserve(payload.size() + 1);
    frame.push_back(kind);
    frame.insert(frame.end(), payload.begin(), payload.end());
    return with_prefix(frame);
}

// Truncates a refusal text and replaces everything but printable ASCII, because the text comes from an unauthenticated
// peer.
std::string harmless(ByteView text) {
    std::string out;
    for (const std::uint8_t byte : text.first(std::min(text.size(), refusal_bytes_max))) {
        out += byte >= 0x20 && byte < 0x7F ? static_cast<char>(byte) : '?';
    }
    return out;
}

}  // namespace

struct SecureChannel::State {
    State(crypto::LinkHandshake opening, bool is_initiator)
        : handshake(std::move(opening)), initiates(is_initiator), reader(opening_frame_bytes_max) {}

    crypto::LinkHandshake handshake;
    bool initiates;
    FrameReader reader;
    std::optional<crypto::LinkCipher> cipher;
    bool has_ended = false;  // Set after an error or a final reply.
    Bytes refusal;
    std::function<Bytes(ByteView)> epochs_handler;
    std::function<std::vector<Bytes>()> greeting;

    [[nodiscard]] Result<Received> take(ByteView bytes);
    [[nodiscard]] Result<void> on_opening_frame(ByteView frame, Received& got);
};

SecureChannel::SecureChannel(std::unique_ptr<State> state) : state_(std::move(state)) {}
SecureChannel::~SecureChannel() = default;
SecureChannel::SecureChannel(SecureChannel&&) noexcept = default;
SecureChannel& SecureChannel::operator=(SecureChannel&&) noexcept = default;

SecureChannel SecureChannel::initiator(const crypto::LinkOptions& options, const crypto::LinkPeer& expected) {
    return SecureChannel(std::make_unique<State>(crypto::LinkHandshake::initiator(options, expected), true));
}

SecureChannel SecureChannel::responder(const crypto::LinkOptions& options,
                                       std::function<bool(const crypto::LinkPeer&)> allow) {
    return SecureChannel(std::make_unique<State>(crypto::LinkHandshake::responder(options, std::move(allow)), false));
}

void SecureChannel::serve_epoch_requests(std::function<Bytes(ByteView)> epochs_handler) {
    state_->epochs_handler = std::move(epochs_handler);
}

void SecureChannel::greet_early(std::function<std::vector<Bytes>()> greeting) {
    state_->greeting = std::move(greeting);
}

Bytes SecureChannel::refusal_frame(const std::string& why) {
    return opening_frame(kind_refusal, view_of(static_cast<char>(refused_other) + harmless(view_of(why))));
}

Bytes SecureChannel::start() {
    if (!state_->initiates) {
        return {};
    }
    return opening_frame(kind_handshake, state_->handshake.first_frame());
}

// Handles a frame that arrives before the handshake is complete.
Result<void> SecureChannel::State::on_opening_frame(ByteView frame, Received& got) {
    const std::uint8_t kind = frame.front();
    const ByteView payload = frame.subspan(1);
    if (kind == kind_refusal) {
        const bool key = !payload.empty() && payload.front() == refused_key;
        return fail(key ? Errc::permission : Errc::conflict,
                    "refused by the other side: " + harmless(payload.subspan(payload.empty() ? 0 : 1)));
    }
    if (kind == kind_epochs && epochs_handler) {
        const Bytes response = epochs_handler(payload);
        got.final_reply = response.empty() ? Bytes() : opening_frame(kind_epochs, response);
        return {};
    }
    if (kind != kind_handshake) {
        return fail(Errc::invalid_argument, "not a LoyalKV handshake");
    }
    auto answer = handshake.receive(payload);
    if (!answer) {
        if (!initiates) {
            const std::string text = harmless(view_of(answer.error().message));
            refusal.push_back(answer.error().code == Errc::permission ? refused_key : refused_other);
            refusal.insert(refusal.end(), text.begin(), text.end());
        }
        return std::unexpected(answer.error());
    }
    if (answer->has_value()) {
        const Bytes out = opening_frame(kind_handshake, **answer);
        got.to_send.insert(got.to_send.end(), out.begin(), out.end());
    }
    if (handshake.done()) {
        cipher.emplace(handshake.take_cipher());
        reader.set_frame_bytes_max(sealed_frame_bytes_max);
        got.established = true;
    } else if (greeting) {
        for (const Bytes& plain : greeting()) {
            const Bytes out = with_prefix(handshake.seal_before_proof(plain));
            got.to_send.insert(got.to_send.end(), out.begin(), out.end());
        }
    }
    return {};
}

Result<SecureChannel::Received> SecureChannel::State::take(ByteView bytes) {
    reader.feed(bytes);
    Received got;
    while (!got.final_reply) {
        const std::optional<ByteView> frame = TRY(reader.next());
        if (!frame) {
            break;
        }
        if (!cipher) {
            TRY(on_opening_frame(*frame, got));
            continue;
        }
        Bytes plain = TRY(cipher->open(*frame));
        if (plain.empty()) {
            return fail(Errc::invalid_argument, "received an empty frame");
        }
        got.frames.push_back(std::move(plain));
    }
    return got;
}

Result<SecureChannel::Received> SecureChannel::receive(ByteView bytes) {
    if (state_->has_ended) {
        return fail(Errc::invalid_argument, "the connection has already ended");
    }
    Result<Received> got = state_->take(bytes);
    state_->has_ended = !got || got->final_reply;
    return got;
}

Bytes SecureChannel::take_refusal() {
    if (state_->refusal.empty()) {
        return {};
    }
    return opening_frame(kind_refusal, std::exchange(state_->refusal, {}));
}

const crypto::HandshakeRefusal& SecureChannel::handshake_refusal() const {
    return state_->handshake.refusal();
}

bool SecureChannel::initiates() const {
    return state_->initiates;
}

bool SecureChannel::established() const {
    return state_->cipher.has_value();
}

std::size_t SecureChannel::buffered_bytes() const {
    return state_->reader.buffered_bytes();
}

void SecureChannel::shrink() {
    state_->reader.shrink();
}

const crypto::LinkPeer& SecureChannel::peer() const {
    LOYAL_ASSERT(established(), "peer() requires an established connection");
    return state_->handshake.peer();
}

Bytes SecureChannel::seal_frame(ByteView plain) {
    Bytes frame;
    seal_frame(plain, frame);
    return frame;
}

void SecureChannel::seal_frame(ByteView plain, Bytes& out) {
    seal_frame(plain, {}, out);
}

void SecureChannel::seal_frame(ByteView head, ByteView tail, Bytes& out) {
    LOYAL_ASSERT(established(), "seal_frame() requires an established connection");
    const std::size_t plain_bytes = head.size() + tail.size();
    LOYAL_ASSERT(plain_bytes > 0 && plain_bytes <= limits::frame_bytes_max,
                 "a frame must have 1 to frame_bytes_max bytes");
    const std::size_t sealed_bytes = plain_bytes + crypto::LinkCipher::overhead_bytes;
    const std::size_t needed = out.size() + frame_prefix_bytes + sealed_bytes;
    if (needed > out.capacity()) {
        out.reserve(std::max(needed, 2 * out.capacity()));
    }
    append_prefix(out, sealed_bytes);
    const std::size_t begin = out.size();
    out.insert(out.end(), head.begin(), head.end());
    out.insert(out.end(), tail.begin(), tail.end());
    state_->cipher->seal_in_place(out, begin);
}

}  // namespace loyal::wire
