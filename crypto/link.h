// The handshake and cipher for authenticated, encrypted connections ("links") between replicas and with clients
// (docs/internals/protocol/messages.md). This code does no I/O: it consumes and produces whole frames, and the caller
// handles the sockets and the framing (a little-endian u32 length).
//
// The handshake is SIGMA with X25519 and Ed25519 (Krawczyk, CRYPTO'03), in three frames:
// 1. The initiator sends HELLO with the cluster ID, epoch, role, public key and ephemeral key.
// 2. The responder sends its HELLO with a signature over the transcript.
// 3. The initiator sends PROOF, its own signature over the transcript.
//
// Later frames are encrypted with counter nonces and one key per direction, derived by crypto_kx. The cipher is
// AES-256-GCM if both sides have AES instructions, which is four times faster for short frames, and ChaCha20-Poly1305
// (IETF) otherwise. Frame authentication is in addition to message signatures. The objects are not thread-safe.
//
// Each direction replaces its key after a fixed amount of traffic (KeyUseLimit). Both sides count the same frames, so
// they switch at the same one without a message.
#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "base/bytes.h"
#include "base/result.h"
#include "crypto/digest.h"
#include "crypto/signature.h"

namespace loyal::crypto {

enum class LinkRole : std::uint8_t { replica = 1, client = 2 };

struct LinkPeer {
    LinkRole role = LinkRole::replica;
    PublicKey key;
};

// The reason why this side rejected a handshake.
struct HandshakeRefusal {
    enum class Reason : std::uint8_t {
        other,  // Any other cause, including malformed input and a connection that closed or timed out.
        wrong_cluster,
        wrong_epoch,
        unknown_key,
        bad_signature,
        // The peer's key is banned. The handshake itself cannot distinguish a banned key from an unknown one, so the
        // code that owns the connection sets this value afterwards.
        banned,
    };
    Reason reason = Reason::other;
    // If the handshake failed on an unknown key: the role and key that the peer presented. They are not authenticated.
    LinkPeer claimed = {};
};

// A key is replaced after the frame with which it reaches either limit. libsodium advises at most about 350 GB for one
// AES-GCM key. The defaults are part of the protocol; only tests use other values.
struct KeyUseLimit {
    std::uint64_t bytes = std::uint64_t{64} << 30U;  // Bytes of plaintext.
    std::uint64_t frames = std::uint64_t{1} << 30U;
};

// Encrypts and decrypts the frames of an established connection.
class LinkCipher {
 public:
    struct Keys;
    explicit LinkCipher(std::unique_ptr<Keys> keys);
    ~LinkCipher();
    LinkCipher(LinkCipher&&) noexcept;
    LinkCipher& operator=(LinkCipher&&) noexcept;

    static constexpr std::size_t overhead_bytes = 16;
    // Encrypts and authenticates one frame. If the connection has used up its nonces (link_frames_max in
    // crypto/link_keys.h), returns an empty frame, which makes the peer close the connection.
    [[nodiscard]] Bytes seal(ByteView plain);
    // Like seal(), but encrypts the bytes of `frame` from offset `from` in place, and appends the authentication tag.
    void seal_in_place(Bytes& frame, std::size_t from);
    // Authenticates and decrypts one frame. Returns Errc::unauthentic if it was modified, replayed, reordered or
    // truncated. The caller must then close the connection.
    [[nodiscard]] Result<Bytes> open(ByteView sealed);

 private:
    std::unique_ptr<Keys> keys_;  // The session keys, which are wiped on destruction.
};

// Returns true if this machine's CPU has instructions for AES-256-GCM.
[[nodiscard]] bool has_fast_aes();

struct LinkOptions {
    Digest cluster_id;
    std::uint32_t epoch = 0;
    // The role in which this side of the connection authenticates: replica or client.
    LinkRole role = LinkRole::replica;
    // Signs this side's handshake messages. Both it and the signature verifier must outlive the handshake.
    const Signer* signer = nullptr;
    const SignatureVerifier* verifier = nullptr;
    // If false, this side uses ChaCha20-Poly1305 even on a CPU with AES instructions.
    bool aes = true;
    KeyUseLimit key_limit = {};
};

class LinkHandshake {
 public:
    static constexpr std::size_t frame_bytes_max = 512;

    // Creates the connecting side of a handshake, which fails unless the peer has the role and key in `expected`.
    [[nodiscard]] static LinkHandshake initiator(const LinkOptions& options, const LinkPeer& expected);
    // Creates the accepting side of a handshake. `allow` decides whether the peer's role and key are accepted, and is
    // called before any signature is made or verified.
    [[nodiscard]] static LinkHandshake responder(const LinkOptions& options,
                                                 std::function<bool(const LinkPeer&)> allow);
    ~LinkHandshake();
    LinkHandshake(LinkHandshake&&) noexcept;
    LinkHandshake& operator=(LinkHandshake&&) noexcept;

    // Returns the frame that starts the handshake. Only the initiator calls this.
    [[nodiscard]] Bytes first_frame();
    // Processes a frame from the peer, and returns the frame to send back, if any. Check done() afterwards. An error
    // names its cause: wrong cluster, wrong epoch, unknown key, bad signature or malformed frame. Errc::unavailable
    // means that this side's signer failed.
    [[nodiscard]] Result<std::optional<Bytes>> receive(ByteView frame);
    // Returns why this side rejected the handshake. Valid after receive() has failed.
    [[nodiscard]] const HandshakeRefusal& refusal() const;
    [[nodiscard]] bool done() const;
    [[nodiscard]] const LinkPeer& peer() const;  // Returns the authenticated peer. Requires done().
    // Encrypts a frame that follows the responder's HELLO, before the initiator has sent its PROOF. The initiator can
    // read the frame although it is not authenticated yet: it has only claimed an accepted public key.
    [[nodiscard]] Bytes seal_before_proof(ByteView plain);
    // Returns the cipher for the established connection. Call it only once, after the handshake is done.
    [[nodiscard]] LinkCipher take_cipher();

 private:
    struct State;
    explicit LinkHandshake(std::unique_ptr<State> state);
    std::unique_ptr<State> state_;
};

}  // namespace loyal::crypto
