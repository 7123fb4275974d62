// The session keys and frame counters of an established connection. This header is private to crypto/ and its tests.
#pragma once

#include <array>
#include <cstdint>
#include <memory>

#include "crypto/bulk_cipher.h"
#include "crypto/link.h"

namespace loyal::crypto {

struct LinkCipher::Keys {
    std::array<std::uint8_t, 32> receive{};
    std::array<std::uint8_t, 32> send{};
    std::uint64_t received_frames = 0;  // Number of frames received, which is the nonce of the next one.
    std::uint64_t sent_frames = 0;
    bool broken = false;  // True once a frame has failed authentication. All later frames are then rejected.

    // The traffic that the current key of one direction has protected.
    struct Use {
        std::uint64_t bytes = 0, frames = 0;
    };
    Use receive_use, send_use;
    KeyUseLimit limit;

    // The expanded AES-256-GCM key schedules for both directions. They are computed once, because that takes longer
    // than encrypting a short frame.
    struct Schedules {
        alignas(16) std::array<std::uint8_t, 512> receive;
        alignas(16) std::array<std::uint8_t, 512> send;
    };
    std::unique_ptr<Schedules> aes;  // The expanded AES keys; null if the connection uses ChaCha20-Poly1305.
    // The same keys for large frames, which are set up when the first one needs them.
    std::unique_ptr<BulkCipher> bulk_receive, bulk_send;
    void use_aes();

    Keys() = default;
    ~Keys();  // Wipes the keys.
    Keys(const Keys&) = delete;
    Keys& operator=(const Keys&) = delete;
};

// Maximum number of frames in each direction of a connection. The frame counter is the nonce, which must never repeat
// under one key, so the connection is closed long before the counter could wrap.
inline constexpr std::uint64_t link_frames_max = std::uint64_t{1} << 62;

}  // namespace loyal::crypto
