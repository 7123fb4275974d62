// SecureChannel is one end of an encrypted connection. It combines framing, the handshake and the cipher
// (docs/internals/protocol/messages.md), and does no I/O. The caller passes in the bytes received from the socket, and
// gets back the decrypted frames and any bytes to send. Both replicas and clients use it.
//
//     SecureChannel channel = SecureChannel::initiator(options, expected);     // or responder(options, allow)
//     socket.write(channel.start());                                           // empty for a responder
//     on received bytes:
//         auto got = channel.receive(bytes);
//         if (!got) { write channel.take_refusal(), if any; close; }           // why: got.error()
//         else if (got->final_reply) { write it; close; }
//         else { socket.write(got->to_send); if (got->established) ...; handle got->frames }
//     to send:  socket.write(channel.seal_frame(encode(message)));             // only once established()
//
// Encrypted frames must be written in the order of the seal_frame() calls, because the nonce is a counter. The class is
// not thread-safe.
//
// Until the handshake is complete, each frame starts with a kind byte: 1 for the handshake, 2 for a refusal, and 3 for
// fetching epoch-change certificates. A refusal is an unauthenticated text that lets the peer report "unknown key"
// instead of "connection closed". These frames are limited by LinkHandshake::frame_bytes_max. After the handshake, a
// frame contains only ciphertext, for at most limits::frame_bytes_max bytes of plaintext.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "crypto/link.h"

namespace loyal::wire {

class SecureChannel {
 public:
    [[nodiscard]] static SecureChannel initiator(const crypto::LinkOptions& options, const crypto::LinkPeer& expected);
    [[nodiscard]] static SecureChannel responder(const crypto::LinkOptions& options,
                                                 std::function<bool(const crypto::LinkPeer&)> allow);
    ~SecureChannel();
    SecureChannel(SecureChannel&&) noexcept;
    SecureChannel& operator=(SecureChannel&&) noexcept;

    // Lets peers fetch membership change certificates without authenticating (protocol rule G11). Such a peer sends a
    // request in place of a handshake, and receive() returns the response of `epochs_handler` as its `final_reply`.
    void serve_epoch_requests(std::function<Bytes(ByteView request)> epochs_handler);
    // Makes the accepting side send the frames that `greeting` returns directly after its HELLO, which is one round
    // trip before the peer is authenticated. They are encrypted and authentic, but must not contain secrets.
    void greet_early(std::function<std::vector<Bytes>()> greeting);

    // Returns the first bytes to write once the socket is connected, which are empty for a responder. Call it only
    // once.
    [[nodiscard]] Bytes start();

    struct Received {
        Bytes to_send;  // Handshake bytes, already framed. Write them before anything else.
        // True if the received bytes completed the handshake, so that peer() is now available.
        bool established = false;
        std::vector<Bytes> frames;  // The decrypted frames in order, each of 1 to frame_bytes_max bytes.
        // Set if the peer only requested the epoch-change certificates. Write these bytes and nothing else, and close
        // the connection. They are empty if the handler gave no response.
        std::optional<Bytes> final_reply;
    };
    // Processes bytes received from the socket. After any error, the caller must close the connection. The error codes
    // are:
    // - Errc::permission: one side does not accept the other's key. If the peer refused, its reason is unauthenticated.
    // - Errc::conflict: the peer is in another cluster or epoch, or refused the handshake for another reason.
    // - Errc::unauthentic: a signature or an authentication tag is invalid.
    // - Errc::unavailable: this side's signer failed.
    // - Errc::invalid_argument: the input is malformed.
    [[nodiscard]] Result<Received> receive(ByteView bytes);
    // Returns a frame that informs the peer why its handshake was rejected, or no bytes if there is nothing to send.
    // Call it on the accepting side after receive() has failed.
    [[nodiscard]] Bytes take_refusal();
    // Returns a frame that refuses a connection before its handshake, for a reason that does not concern its key.
    [[nodiscard]] static Bytes refusal_frame(const std::string& why);
    // Returns the reason why this side rejected the handshake, if it did.
    [[nodiscard]] const crypto::HandshakeRefusal& handshake_refusal() const;

    [[nodiscard]] bool initiates() const;
    [[nodiscard]] bool established() const;
    // Returns the number of buffered bytes that belong to an incomplete frame.
    [[nodiscard]] std::size_t buffered_bytes() const;
    // Frees the memory that the frames received so far have needed. It copies the buffered bytes.
    void shrink();
    [[nodiscard]] const crypto::LinkPeer& peer() const;  // Returns the authenticated peer. Requires established().
    // Encrypts one frame and returns it with its length prefix. Asserts that the connection is established and that the
    // size is between 1 and limits::frame_bytes_max.
    [[nodiscard]] Bytes seal_frame(ByteView plain);
    // Like the overload above, but appends the frame to `out`, so that many frames can be sent in one write.
    void seal_frame(ByteView plain, Bytes& out);
    // Like the overload above, for a frame that consists of `head` followed by `tail`.
    void seal_frame(ByteView head, ByteView tail, Bytes& out);

 private:
    struct State;
    explicit SecureChannel(std::unique_ptr<State> state);
    std::unique_ptr<State> state_;
};

}  // namespace loyal::wire
