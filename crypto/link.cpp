// Implements the connection handshake. Its frames use the canonical encoding:
//
//   HELLO     u8 kind | "LKVL" | u16 version | cluster id 32 | u32 epoch | u8 role | public key 32 | ephemeral key 32
//             The initiator sends kind 1. The responder sends kind 2, and appends its signature 64.
//   PROOF     u8 kind 3 | signature 64
//
// Both sides sign "LKV1" | 12 | cluster id | epoch | u8 kind of the signer's frame | H("link", initiator's HELLO |
// responder's HELLO without its signature), which is the signed form of docs/internals/protocol/messages.md. The hash
// covers both roles, static keys and ephemeral keys, and so binds the X25519 secret to the two identities (SIGMA's
// identity binding; Krawczyk, CRYPTO'03). The kind byte prevents a responder's signature from being replayed as an
// initiator's.
//
// X25519 ignores the highest bit of a public key (RFC 7748 §5), so that bit is used to negotiate the cipher. The
// initiator sets it if it has AES instructions, and the responder sets it if both sides do; the connection then uses
// AES-256-GCM.
#include "crypto/link.h"

#include <sodium.h>

#include <algorithm>
#include <array>
#include <string>
#include <utility>

#include "base/assert.h"
#include "crypto/canonical.h"
#include "crypto/link_keys.h"

namespace loyal::crypto {
namespace {

static_assert(crypto_kx_SESSIONKEYBYTES == 32 && crypto_kx_PUBLICKEYBYTES == 32);

enum class FrameKind : std::uint8_t { initiator_hello = 1, responder_hello = 2, proof = 3 };

constexpr std::string_view magic = "LKVL";
constexpr std::uint16_t link_version = 1;
constexpr std::uint8_t hello_domain = 12;  // Equals consensus::SignDomain::hello.
constexpr std::size_t hello_bytes = 1 + 4 + 2 + 32 + 4 + 1 + 32 + 32;
constexpr std::size_t signature_bytes = sizeof(Signature);
static_assert(hello_bytes + signature_bytes <= LinkHandshake::frame_bytes_max);

using EphemeralKey = std::array<std::uint8_t, crypto_kx_PUBLICKEYBYTES>;

constexpr std::uint8_t aes_bit = 0x80;

void offer_aes(EphemeralKey& key) {
    key.back() |= aes_bit;
}
bool offers_aes(const EphemeralKey& key) {
    return (key.back() & aes_bit) != 0;
}

struct Hello {
    FrameKind kind = FrameKind::initiator_hello;
    Digest cluster_id;
    std::uint32_t epoch = 0;
    LinkPeer author;
    EphemeralKey ephemeral{};
};

Bytes encode_hello(const Hello& hello) {
    CanonicalWriter out(hello_bytes + signature_bytes);
    out.number(std::to_underlying(hello.kind)).raw(view_of(magic)).number(link_version);
    out.digest(hello.cluster_id).number(hello.epoch).number(std::to_underlying(hello.author.role));
    out.raw(hello.author.key.bytes).raw(hello.ephemeral);
    return out.take();
}

// Decodes a HELLO of exactly hello_bytes bytes. The caller checks its cluster ID and epoch.
Result<Hello> decode_hello(ByteView frame, FrameKind expected) {
    CanonicalReader in(frame);
    Hello hello;
    hello.kind = static_cast<FrameKind>(in.number<std::uint8_t>());
    if (hello.kind != expected || text_of(in.raw(magic.size())) != magic) {
        return fail(Errc::invalid_argument, "malformed frame: expected a LoyalKV HELLO");
    }
    if (const auto version = in.number<std::uint16_t>(); version != link_version) {
        return fail(Errc::invalid_argument, "the peer uses handshake version " + std::to_string(version) +
                                                ", expected " + std::to_string(link_version) +
                                                "; run the same release everywhere");
    }
    hello.cluster_id = in.digest();
    hello.epoch = in.number<std::uint32_t>();
    const auto role = in.number<std::uint8_t>();
    hello.author.role = static_cast<LinkRole>(role);
    const ByteView key = in.raw(hello.author.key.bytes.size());
    const ByteView ephemeral = in.raw(hello.ephemeral.size());
    if (!in.finish() || (hello.author.role != LinkRole::replica && hello.author.role != LinkRole::client)) {
        return fail(Errc::invalid_argument, "malformed frame: HELLO with role " + std::to_string(role));
    }
    std::ranges::copy(key, hello.author.key.bytes.begin());
    std::ranges::copy(ephemeral, hello.ephemeral.begin());
    return hello;
}

Result<void> check_size(ByteView frame, std::size_t expected) {
    if (frame.size() != expected) {
        return fail(Errc::invalid_argument, "malformed frame: a handshake frame of " + std::to_string(frame.size()) +
                                                " bytes instead of " + std::to_string(expected));
    }
    return {};
}

Signature signature_in(ByteView bytes) {
    CanonicalReader in(bytes);
    return in.signature();
}

}  // namespace

struct LinkHandshake::State {
    enum class Phase : std::uint8_t { start, wait_responder_hello, wait_initiator_hello, wait_proof, done, failed };

    Phase phase = Phase::start;
    bool initiates = false;
    bool has_aes = false;
    LinkOptions options;
    LinkPeer peer;  // For an initiator, the expected peer. It is authenticated once the handshake is done.
    std::function<bool(const LinkPeer&)> allow;
    EphemeralKey ephemeral{};
    std::array<std::uint8_t, crypto_kx_SECRETKEYBYTES> ephemeral_secret{};
    Bytes initiator_hello;
    Digest transcript;
    std::unique_ptr<LinkCipher> cipher;
    HandshakeRefusal refusal;

    ~State() { sodium_memzero(ephemeral_secret.data(), ephemeral_secret.size()); }

    static std::unique_ptr<State> make(const LinkOptions& options, bool initiates) {
        LOYAL_ASSERT(options.signer != nullptr && options.verifier != nullptr,
                     "a handshake needs a signer and a verifier");
        auto state = std::make_unique<State>();
        state->options = options;
        state->initiates = initiates;
        crypto_kx_keypair(state->ephemeral.data(), state->ephemeral_secret.data());
        state->has_aes = options.aes && has_fast_aes();
        if (initiates && state->has_aes) {
            offer_aes(state->ephemeral);
        }
        return state;
    }

    [[nodiscard]] Bytes own_hello() const {
        const LinkPeer self{options.role, options.signer->public_key()};
        const auto kind = initiates ? FrameKind::initiator_hello : FrameKind::responder_hello;
        return encode_hello({kind, options.cluster_id, options.epoch, self, ephemeral});
    }

    [[nodiscard]] Bytes signed_form(FrameKind author) const {
        CanonicalWriter out;
        out.raw(view_of("LKV1")).number(hello_domain).digest(options.cluster_id).number(options.epoch);
        out.number(static_cast<std::uint8_t>(author)).digest(transcript);
        return out.take();
    }

    // Checks the cluster ID, the epoch and that the peer's key is not our own, before any expensive public-key
    // operation.
    [[nodiscard]] Result<void> check_place(const Hello& hello) {
        if (hello.cluster_id != options.cluster_id) {
            refusal = {HandshakeRefusal::Reason::wrong_cluster};
            return fail(Errc::conflict, "wrong cluster: the peer belongs to cluster " + hello.cluster_id.short_hex() +
                                            ", expected " + options.cluster_id.short_hex());
        }
        if (hello.epoch != options.epoch) {
            refusal = {HandshakeRefusal::Reason::wrong_epoch};
            return fail(Errc::conflict, "wrong epoch: the peer is in epoch " + std::to_string(hello.epoch) +
                                            ", expected " + std::to_string(options.epoch));
        }
        if (hello.author.key == options.signer->public_key()) {
            return fail(Errc::permission, "reflected HELLO: the peer presents our own key");
        }
        return {};
    }

    // Derives the session keys. Rejects low-order ephemeral keys, which would make the shared secret predictable.
    [[nodiscard]] Result<void> derive_keys(const EphemeralKey& theirs) {
        auto derived = std::make_unique<LinkCipher::Keys>();
        const auto derive = initiates ? crypto_kx_client_session_keys : crypto_kx_server_session_keys;
        const int refused = derive(derived->receive.data(), derived->send.data(), ephemeral.data(),
                                   ephemeral_secret.data(), theirs.data());
        sodium_memzero(ephemeral_secret.data(), ephemeral_secret.size());
        if (refused != 0) {
            return fail(Errc::unauthentic, "weak ephemeral key: the peer's X25519 key has low order");
        }
        if (has_aes && offers_aes(theirs)) {
            derived->use_aes();
        }
        derived->limit = options.key_limit;
        cipher = std::make_unique<LinkCipher>(std::move(derived));
        return {};
    }

    [[nodiscard]] Result<Signature> sign_as(FrameKind author) const {
        return options.signer->try_sign(signed_form(author)).transform_error([](const Error& error) {
            return Error{Errc::unavailable, error.message};
        });
    }

    [[nodiscard]] Result<void> check_signature(FrameKind author, const Signature& signature) {
        if (!options.verifier->verify(peer.key, signed_form(author), signature)) {
            refusal = {HandshakeRefusal::Reason::bad_signature};
            return fail(Errc::unauthentic, "bad signature: the peer does not hold the key it presents");
        }
        return {};
    }

    Result<std::optional<Bytes>> on_initiator_hello(ByteView frame);
    Result<std::optional<Bytes>> on_responder_hello(ByteView frame);
    Result<std::optional<Bytes>> on_proof(ByteView frame);
    Result<std::optional<Bytes>> receive(ByteView frame);
};

// Handles the first frame of the handshake, on the responder.
Result<std::optional<Bytes>> LinkHandshake::State::on_initiator_hello(ByteView frame) {
    TRY(check_size(frame, hello_bytes));
    const auto hello = TRY(decode_hello(frame, FrameKind::initiator_hello));
    TRY(check_place(hello));
    if (!allow(hello.author)) {
        refusal = {HandshakeRefusal::Reason::unknown_key, hello.author};
        return fail(Errc::permission, std::string("unknown ") +
                                          (hello.author.role == LinkRole::replica ? "replica" : "client") + " key " +
                                          to_hex(ByteView(hello.author.key.bytes).first(8)));
    }
    peer = hello.author;
    if (has_aes && offers_aes(hello.ephemeral)) {
        offer_aes(ephemeral);
    }
    TRY(derive_keys(hello.ephemeral));
    Bytes answer = own_hello();
    transcript = Hasher("link").update(frame).update(answer).finish();
    const Signature signature = TRY(sign_as(FrameKind::responder_hello));
    answer.insert(answer.end(), signature.bytes.begin(), signature.bytes.end());
    phase = Phase::wait_proof;
    return std::optional<Bytes>(std::move(answer));
}

// Handles the second frame of the handshake, on the initiator.
Result<std::optional<Bytes>> LinkHandshake::State::on_responder_hello(ByteView frame) {
    TRY(check_size(frame, hello_bytes + signature_bytes));
    const ByteView unsigned_part = frame.first(hello_bytes);
    const auto hello = TRY(decode_hello(unsigned_part, FrameKind::responder_hello));
    TRY(check_place(hello));
    if (hello.author.role != peer.role || hello.author.key != peer.key) {
        refusal = {HandshakeRefusal::Reason::unknown_key, hello.author};
        return fail(Errc::permission, "unknown key: the peer presented key " +
                                          to_hex(ByteView(hello.author.key.bytes).first(8)) + " instead of " +
                                          to_hex(ByteView(peer.key.bytes).first(8)));
    }
    transcript = Hasher("link").update(initiator_hello).update(unsigned_part).finish();
    TRY(check_signature(FrameKind::responder_hello, signature_in(frame.last(signature_bytes))));
    TRY(derive_keys(hello.ephemeral));
    const Signature signature = TRY(sign_as(FrameKind::proof));
    CanonicalWriter proof;
    proof.number(std::to_underlying(FrameKind::proof));
    proof.signature(signature);
    phase = Phase::done;
    return std::optional<Bytes>(proof.take());
}

// Handles the last frame of the handshake, on the responder.
Result<std::optional<Bytes>> LinkHandshake::State::on_proof(ByteView frame) {
    TRY(check_size(frame, 1 + signature_bytes));
    if (frame.front() != std::to_underlying(FrameKind::proof)) {
        return fail(Errc::invalid_argument, "malformed frame: expected the initiator's PROOF");
    }
    TRY(check_signature(FrameKind::proof, signature_in(frame.last(signature_bytes))));
    phase = Phase::done;
    return std::optional<Bytes>();
}

Result<std::optional<Bytes>> LinkHandshake::State::receive(ByteView frame) {
    switch (phase) {
        case Phase::wait_initiator_hello: return on_initiator_hello(frame);
        case Phase::wait_responder_hello: return on_responder_hello(frame);
        case Phase::wait_proof: return on_proof(frame);
        case Phase::start:
        case Phase::done: return fail(Errc::invalid_argument, "malformed frame: unexpected handshake frame");
        case Phase::failed: break;
    }
    return fail(Errc::unauthentic, "the handshake has already failed; the connection must be closed");
}

LinkHandshake::LinkHandshake(std::unique_ptr<State> state) : state_(std::move(state)) {}
LinkHandshake::~LinkHandshake() = default;
LinkHandshake::LinkHandshake(LinkHandshake&&) noexcept = default;
LinkHandshake& LinkHandshake::operator=(LinkHandshake&&) noexcept = default;

LinkHandshake LinkHandshake::initiator(const LinkOptions& options, const LinkPeer& expected) {
    auto state = State::make(options, true);
    state->peer = expected;
    return LinkHandshake(std::move(state));
}

LinkHandshake LinkHandshake::responder(const LinkOptions& options, std::function<bool(const LinkPeer&)> allow) {
    LOYAL_ASSERT(allow != nullptr, "a responder needs an allow callback");
    auto state = State::make(options, false);
    state->allow = std::move(allow);
    state->phase = State::Phase::wait_initiator_hello;
    return LinkHandshake(std::move(state));
}

Bytes LinkHandshake::first_frame() {
    LOYAL_ASSERT(state_->initiates && state_->phase == State::Phase::start,
                 "only an initiator may call first_frame(), and only once");
    state_->initiator_hello = state_->own_hello();
    state_->phase = State::Phase::wait_responder_hello;
    return state_->initiator_hello;
}

Result<std::optional<Bytes>> LinkHandshake::receive(ByteView frame) {
    auto answer = state_->receive(frame);
    if (!answer) {
        state_->phase = State::Phase::failed;
        state_->cipher.reset();
    }
    return answer;
}

const HandshakeRefusal& LinkHandshake::refusal() const {
    return state_->refusal;
}

bool LinkHandshake::done() const {
    return state_->phase == State::Phase::done;
}

const LinkPeer& LinkHandshake::peer() const {
    LOYAL_ASSERT(done(), "peer() requires a completed handshake");
    return state_->peer;
}

Bytes LinkHandshake::seal_before_proof(ByteView plain) {
    LOYAL_ASSERT(state_->phase == State::Phase::wait_proof, "only a responder that awaits the PROOF sends early");
    return state_->cipher->seal(plain);
}

LinkCipher LinkHandshake::take_cipher() {
    LOYAL_ASSERT(done() && state_->cipher != nullptr, "take_cipher() may be called once, after the handshake");
    return std::move(*std::exchange(state_->cipher, nullptr));
}

}  // namespace loyal::crypto
