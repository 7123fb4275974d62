// A message as a flat list of its fields, at every depth. The list is derived from the message definitions
// (fields.cpp), so a new field or message kind appears in it automatically, or fails to compile if its type is of a new
// sort.
#pragma once

#include <cstddef>
#include <cstdint>
#include <variant>
#include <vector>

#include "consensus/roster.h"
#include "wire/client_messages.h"

namespace loyal::faults::mutation {

// Epoch-change certificates, as a replica serves them to a peer or client that is in an earlier epoch.
struct HandoverPage {
    std::vector<consensus::Handover> handovers;
};

// Everything that a replica sends.
using Message = std::variant<consensus::PeerMessage, wire::ReplicaMessage, HandoverPage>;

// Kinds are numbered: peer messages, then replies to clients, then HandoverPage.
inline constexpr std::size_t peer_kinds = std::variant_size_v<consensus::PeerMessage>;
inline constexpr std::size_t reply_kinds = std::variant_size_v<wire::ReplicaMessage>;
inline constexpr std::size_t message_kinds = peer_kinds + reply_kinds + 1;
[[nodiscard]] std::size_t kind_of(const Message& message);
// Returns a default-constructed message of that kind.
[[nodiscard]] Message blank_message(std::size_t kind);

struct FieldType;
struct Field {
    const FieldType* type = nullptr;
    void* address = nullptr;
    std::size_t parent = 0;  // index in the list; the message itself has index 0
    std::size_t end = 0;     // the fields inside this one follow it, up to this index
};

// The address of type_tag<T> identifies T.
template <class T>
inline constexpr char type_tag = 0;

// The operations on one C++ type. Those that do not apply to its shape are null.
struct FieldType {
    enum class Shape : std::uint8_t { number, bytes, record, optional, list };
    Shape shape = Shape::record;
    const char* tag = nullptr;
    std::size_t width = 0;               // in bytes, of a number or of a byte string of fixed length
    const FieldType* element = nullptr;  // of an optional or a list
    void (*assign)(void* to, const void* from) = nullptr;
    std::uint64_t (*get)(const void* number) = nullptr;
    void (*set)(void* number, std::uint64_t value) = nullptr;
    ByteView (*read)(const void* bytes) = nullptr;
    void (*write)(void* bytes, const Bytes& value) = nullptr;
    void (*list_children)(void* self, std::size_t index, std::vector<Field>& out) = nullptr;
    // Of an optional or a list. `insert` copies `value`, or default-constructs the element if `value` is null.
    void (*insert)(void* self, std::size_t position, const void* value) = nullptr;
    void (*erase)(void* self, std::size_t from, std::size_t to) = nullptr;
};

// Returns null if the field is of another type.
template <class T>
[[nodiscard]] T* field_as(const Field& field) {
    return field.type->tag == &type_tag<T> ? static_cast<T*>(field.address) : nullptr;
}

// A private, editable copy of a message. The cached encodings of its blocks and envelopes are stale after an edit,
// until repair() has run.
class Draft {
 public:
    explicit Draft(Message message) : message_(std::move(message)) { refresh(); }
    Draft(const Draft&) = delete;  // the fields point into the message
    Draft& operator=(const Draft&) = delete;

    [[nodiscard]] const Message& message() const { return message_; }
    [[nodiscard]] const std::vector<Field>& fields() const { return fields_; }
    // Lists the fields again. Required after an edit that adds, removes or replaces fields with others inside them.
    void refresh();

    // Indices of the fields directly inside a field.
    [[nodiscard]] std::vector<std::size_t> children_of(std::size_t index) const;
    // Indices of all fields of that type.
    [[nodiscard]] std::vector<std::size_t> all_of(const FieldType* type) const;
    [[nodiscard]] bool equal(std::size_t index, const Draft& other, std::size_t other_index) const;

 private:
    Message message_;
    std::vector<Field> fields_;
};

}  // namespace loyal::faults::mutation
