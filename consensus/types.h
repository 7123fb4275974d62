// Strong types for the protocol's numbers; none of them converts implicitly to another. A block's "height" is what PBFT
// and the user-facing output call its sequence number (see docs/internals/protocol.md).
#pragma once

#include <compare>
#include <concepts>
#include <cstdint>
#include <functional>
#include <string>

#include "base/limits.h"
#include "crypto/digest.h"
#include "crypto/signature.h"

namespace loyal::consensus {

// A replica's permanent ID, as shown to operators and in logs and metrics.
//
// Do not confuse it with the type ReplicaIndex, which is the replica's index in the current member list and shifts when
// a member is removed. Membership::id_of and index_of convert between the two.
//
// This type is an unscoped enum so that it converts to an integer, but nothing converts to it by accident.
enum MemberNumber : std::uint16_t {};
[[nodiscard]] constexpr std::uint16_t format_as(MemberNumber number) {  // Lets fmt print the ID as a number.
    return number;
}

template <class Tag, class Rep>
struct Number {
    Rep value{};

    constexpr Number() = default;
    constexpr explicit Number(Rep number) : value(number) {}
    template <std::same_as<MemberNumber> Id>
    explicit Number(Id) = delete;  // An ID is not an index. Use Membership::index_of() or to_public_id().
    friend constexpr auto operator<=>(const Number&, const Number&) = default;
    [[nodiscard]] constexpr Number next() const { return Number(value + 1); }
    [[nodiscard]] constexpr Number plus(Rep by) const { return Number(value + by); }
    // Subtracts `by`, saturating at zero.
    [[nodiscard]] constexpr Number minus(Rep by) const { return Number(value > by ? value - by : 0); }
};

using View = Number<struct ViewTag, std::uint64_t>;
// A block's position in the chain. The genesis block has height 0.
using Height = Number<struct HeightTag, std::uint64_t>;
// A replica's position in the member list of one epoch. It shifts when an earlier member is removed.
using ReplicaIndex = Number<struct ReplicaTag, std::uint16_t>;
// A replica's permanent ID in the arguments and results of client::Client. It is the same type as ReplicaIndex, so our
// own code converts it to a MemberNumber where it receives one.
using ReplicaId = ReplicaIndex;
using Epoch = Number<struct EpochTag, std::uint32_t>;
// Identifies a write to the consensus log, so that a message can wait until that write is durable. The value 0 means
// that there is no write to wait for.
using PersistId = Number<struct PersistTag, std::uint64_t>;
using SessionId = Number<struct SessionTag, std::uint64_t>;
using Seq = Number<struct SeqTag, std::uint64_t>;
// Identifies a watch within one connection. The client chooses it.
using WatchId = Number<struct WatchTag, std::uint64_t>;

[[nodiscard]] constexpr MemberNumber from_public_id(ReplicaId id) {
    return MemberNumber{id.value};
}
[[nodiscard]] constexpr ReplicaId to_public_id(MemberNumber number) {
    return ReplicaId(static_cast<std::uint16_t>(number));
}

// Returns the first view number of an epoch. Each epoch has its own range of view numbers, so a view also identifies
// its epoch (protocol rule G2).
[[nodiscard]] constexpr View first_view_of(Epoch epoch) {
    return View(epoch.value * limits::views_per_epoch);
}
[[nodiscard]] constexpr Epoch epoch_of(View view) {
    const std::uint64_t epoch = view.value / limits::views_per_epoch;
    return Epoch(epoch > UINT32_MAX ? UINT32_MAX : static_cast<std::uint32_t>(epoch));
}
// Returns true for the first view of an epoch, which starts without a NEW-VIEW message.
[[nodiscard]] constexpr bool opens_epoch(View view) {
    return view.value % limits::views_per_epoch == 0;
}

// A client's ID: the first 16 bytes of H("client", public key).
struct ClientId {
    std::array<std::uint8_t, 16> bytes{};
    friend auto operator<=>(const ClientId&, const ClientId&) = default;
};
[[nodiscard]] ClientId client_id_of(const crypto::PublicKey& key);

// The view in which a block got its prepare certificate (was "locked"). The value -1 stands for the genesis block,
// which needs no certificate.
struct LockView {
    std::int64_t value = -1;

    constexpr LockView() = default;
    constexpr explicit LockView(View view) : value(static_cast<std::int64_t>(view.value)) {}
    friend constexpr auto operator<=>(const LockView&, const LockView&) = default;
    [[nodiscard]] constexpr bool is_genesis() const { return value < 0; }
    [[nodiscard]] constexpr bool is(View view) const { return value == static_cast<std::int64_t>(view.value); }
    [[nodiscard]] constexpr bool before(View view) const { return value < static_cast<std::int64_t>(view.value); }
};

// A hybrid logical clock timestamp (Kulkarni et al. 2014): 48 bits of milliseconds since 1970, then a 16-bit counter.
struct Hlc {
    std::uint64_t packed = 0;

    constexpr Hlc() = default;
    constexpr explicit Hlc(std::uint64_t bits) : packed(bits) {}
    constexpr Hlc(std::uint64_t wall_ms, std::uint16_t counter) : packed(wall_ms << 16U | counter) {}
    friend constexpr auto operator<=>(const Hlc&, const Hlc&) = default;
    [[nodiscard]] constexpr std::uint64_t wall_ms() const { return packed >> 16U; }
    [[nodiscard]] constexpr std::uint16_t counter() const { return static_cast<std::uint16_t>(packed & 0xFFFFU); }
};

// Identifies a block by its height and its ID, which is the hash of its header.
struct BlockRef {
    Height height;
    crypto::Digest id;
    friend auto operator<=>(const BlockRef&, const BlockRef&) = default;
};

// A lock is a block that a quorum has voted to prepare, together with the view of those votes. A replica reports its
// highest lock in each VIEW-CHANGE.
struct Lock {
    LockView view;
    BlockRef block;
    friend bool operator==(const Lock&, const Lock&) = default;
    // Returns the sort key that decides which of two locks (prepared blocks) is higher: the view first, then the
    // height.
    [[nodiscard]] std::pair<std::int64_t, std::uint64_t> rank() const { return {view.value, block.height.value}; }
};

// The last block that a replica voted to prepare, and the view in which it voted.
struct Prepared {
    View view;
    BlockRef block;
    friend bool operator==(const Prepared&, const Prepared&) = default;
};

enum class FaultModel : std::uint8_t { byzantine = 1, crash = 2 };

}  // namespace loyal::consensus

template <class Tag, class Rep>
struct std::hash<loyal::consensus::Number<Tag, Rep>> {
    std::size_t operator()(const loyal::consensus::Number<Tag, Rep>& number) const noexcept {
        return std::hash<Rep>{}(number.value);
    }
};
