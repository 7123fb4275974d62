// A table of the numeric fields of each message, from which templates generate the encoding and decoding code. A
// message with only numeric fields needs no other code in the codec; the other messages add code for their remaining
// fields. Each field has the same name in the C++ struct and in loyal.proto. This header includes Protobuf, so only the
// codec's files may include it.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>

#include "consensus/messages.h"
#include "wire/client_messages.h"
#include "wire/codec_support.h"

namespace loyal::wire::detail {

template <class Message, class Member, class Wire, class Value>
struct NumberField {
    using Type = Member;
    Member Message::* member;
    Value (Wire::*get)() const;
    void (Wire::*set)(Value);
};
template <class Message, class Member, class Wire, class Value>
constexpr NumberField<Message, Member, Wire, Value> number_field(Member Message::* member, Value (Wire::*get)() const,
                                                                 void (Wire::*set)(Value)) {
    return {member, get, set};
}
template <class Message>
inline constexpr auto numbers_of = nullptr;
// A Protobuf frame has one field for each message type. place_of<Message> points to the accessor of the field for
// `Message`. It is null unless all of the message's fields are numeric (see ONLY_NUMBERS).
template <class Message>
inline constexpr auto place_of = nullptr;

// ---- The table that lists the numeric fields of each message

consteval std::size_t names_in(std::string_view list) {
    return 1 + static_cast<std::size_t>(std::ranges::count(list, ','));
}

#define NUMBER(Message, name) number_field(&Message::name, &v1::Message::name, &v1::Message::set_##name)
#define UP_TO_1(Message, name, ...) NUMBER(Message, name)
#define UP_TO_2(Message, name, ...) NUMBER(Message, name) __VA_OPT__(, UP_TO_1(Message, __VA_ARGS__))
#define UP_TO_3(Message, name, ...) NUMBER(Message, name) __VA_OPT__(, UP_TO_2(Message, __VA_ARGS__))
#define UP_TO_4(Message, name, ...) NUMBER(Message, name) __VA_OPT__(, UP_TO_3(Message, __VA_ARGS__))
#define UP_TO_5(Message, name, ...) NUMBER(Message, name) __VA_OPT__(, UP_TO_4(Message, __VA_ARGS__))
#define UP_TO_6(Message, name, ...) NUMBER(Message, name) __VA_OPT__(, UP_TO_5(Message, __VA_ARGS__))
#define UP_TO_7(Message, name, ...) NUMBER(Message, name) __VA_OPT__(, UP_TO_6(Message, __VA_ARGS__))
#define UP_TO_8(Message, name, ...) NUMBER(Message, name) __VA_OPT__(, UP_TO_7(Message, __VA_ARGS__))
#define UP_TO_9(Message, name, ...) NUMBER(Message, name) __VA_OPT__(, UP_TO_8(Message, __VA_ARGS__))
#define UP_TO_10(Message, name, ...) NUMBER(Message, name) __VA_OPT__(, UP_TO_9(Message, __VA_ARGS__))

// Declares up to ten numeric fields of a message, so that their encoding and decoding code is generated. The trailing
// comma after __VA_ARGS__ in the definition avoids a clang 14 warning about a missing variadic argument.
#define NUMBERS(Message, ...)                                                                 \
    template <>                                                                               \
    inline constexpr auto numbers_of<Message> = std::tuple(UP_TO_10(Message, __VA_ARGS__, )); \
    static_assert(std::tuple_size_v<decltype(numbers_of<Message>)> == names_in(#__VA_ARGS__), "a name was left out");
// Declares the fields of a message whose fields are all numeric, so that it needs no handwritten codec. `Frame` is the
// Protobuf frame type that carries the message, and `place` is the name of the frame's field for it.
#define ONLY_NUMBERS(Frame, place, Message, ...)                           \
    template <>                                                            \
    inline constexpr auto place_of<Message> = &v1::Frame::mutable_##place; \
    NUMBERS(Message, __VA_ARGS__)

using consensus::ClockAnswer, consensus::ClockProbe, consensus::Heartbeat, consensus::PreVote, consensus::PreVoteGrant,
    consensus::Recover, consensus::RecoverAck, kvstore::Outcome;

// clang-format off
NUMBERS(Heartbeat, entered, promised, committed, prepared, hears, part, version_report, credit_ms,
        witnessed_ms, is_stalled)
ONLY_NUMBERS(PeerFrame, pre_vote, PreVote, new_view)
ONLY_NUMBERS(PeerFrame, pre_vote_grant, PreVoteGrant, new_view)
NUMBERS(ClockProbe, sent_us)
ONLY_NUMBERS(PeerFrame, clock_answer, ClockAnswer, probe_us, received_us, sent_us, system_us)
ONLY_NUMBERS(PeerFrame, recover, Recover, nonce)
NUMBERS(RecoverAck, nonce, proven)

ONLY_NUMBERS(ClientFrame, status_request, StatusRequest, nonce)
ONLY_NUMBERS(ClientFrame, checkpoint_ask, CheckpointAsk, nonce, snapshot, reads_tree, knows_extra_checkpoints)
ONLY_NUMBERS(ClientFrame, receipt_ask, ReceiptAsk, nonce, session, seq, height)
ONLY_NUMBERS(ClientFrame, unwatch, Unwatch, id, nonce)
NUMBERS(Read, nonce, min_executed, want_result, stale, epochs, result_bytes_max, takes_versions)
NUMBERS(Watch, id, nonce, want_previous, want_authors, want_organizations, keys_only)

NUMBERS(Welcome, replica, view, primary, hlc)
NUMBERS(Reply, replica, session, view, hlc, wants_copy)
NUMBERS(Outcome, height, view, hlc, revision)
NUMBERS(Refusal, replica, is_read, session, nonce, takes_deletes)
NUMBERS(ReadReply, replica, nonce, revision, executed, lock, hlc)
NUMBERS(CheckpointAnswer, nonce, executed, looked_at)
NUMBERS(WatchEvents, id, nonce, number, live)
NUMBERS(WatchEnd, id, nonce, number, oldest)
// clang-format on

#undef ONLY_NUMBERS
#undef NUMBERS
#undef UP_TO_7
#undef UP_TO_8
#undef UP_TO_9
#undef UP_TO_10
#undef UP_TO_6
#undef UP_TO_5
#undef UP_TO_4
#undef UP_TO_3
#undef UP_TO_2
#undef UP_TO_1
#undef NUMBER

// ---- Encoding and decoding

// Returns a reference to the integer inside a strong type, or to the argument itself if it is a plain number.
[[nodiscard]] constexpr auto& plain(auto& number) {
    if constexpr (requires { number.value; }) {
        return number.value;
    } else if constexpr (requires { number.packed; }) {
        return number.packed;
    } else {
        return number;
    }
}

template <class Number>
constexpr void assign_number(Number& out, std::uint64_t value) {
    out = static_cast<Number>(value);
}

template <class Wire, class Message>
void put_numbers(Wire& out, const Message& message) {
    std::apply([&](const auto&... field) { ((out.*field.set)(plain(message.*field.member)), ...); },
               numbers_of<Message>);
}

template <class Frame, class Message>
    requires std::is_member_function_pointer_v<std::remove_const_t<decltype(place_of<Message>)>>
void fill(Frame& out, const Message& message) {
    put_numbers(*(out.*place_of<Message>)(), message);
}

template <class Number>
[[nodiscard]] constexpr bool in_range(std::uint64_t value) {
    if constexpr (std::is_same_v<Number, consensus::ReplicaIndex>) {
        return value < limits::replicas_max;
    } else if constexpr (std::is_same_v<Number, consensus::View>) {
        return view_ok(value);
    } else if constexpr (std::is_same_v<Number, consensus::Height>) {
        return height_ok(value);
    } else {
        return true;
    }
}

// Returns the error text for a failed range check, such as "a view or height out of range". The text lists those types
// in `Numbers` that have a range limit: replica ID, view and height.
template <class... Numbers>
[[nodiscard]] std::string out_of_range() {
    std::string kinds;
    const auto add = [&kinds](bool any, const char* kind) {
        if (any) {
            kinds += (kinds.empty() ? "a " : " or ") + std::string(kind);
        }
    };
    add((std::is_same_v<Numbers, consensus::ReplicaIndex> || ...), "replica");
    add((std::is_same_v<Numbers, consensus::View> || ...), "view");
    add((std::is_same_v<Numbers, consensus::Height> || ...), "height");
    return kinds + " out of range";
}

// Decodes and range-checks the numeric fields of a message. Its other fields keep their default values. `name` is the
// message name to use in an error.
template <class Message, class Wire>
[[nodiscard]] Result<Message> numbers_from(const char* name, const Wire& in) {
    const auto take = [&]<class... Field>(const Field&... field) -> Result<Message> {
        if (!(in_range<typename Field::Type>((in.*field.get)()) && ...)) {
            return malformed(name, out_of_range<typename Field::Type...>());
        }
        Message message;
        (assign_number(plain(message.*field.member), (in.*field.get)()), ...);
        return message;
    };
    return std::apply(take, numbers_of<Message>);
}

}  // namespace loyal::wire::detail
