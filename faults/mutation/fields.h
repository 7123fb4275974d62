// Exposes a message as a flat list of all its fields, including nested ones, so that the message-fuzzing Byzantine
// behavior (`mutate`) can edit any of them. The list is derived from the message definitions (fields.cpp). A new field
// or message kind therefore appears automatically, or causes a compile error if its type is not supported.
#pragma once

#include <cstddef>
#include <cstdint>
#include <variant>
#include <vector>

#include "consensus/configuration.h"
#include "wire/client_messages.h"

namespace loyal::faults::mutation {

// A batch of membership change certificates, which a replica sends to a peer or client that has missed those changes.
struct EpochCertificatePage {
    std::vector<consensus::EpochCertificate> epoch_certificates;
};

// Any message that a replica can send: to a peer, to a client, or a batch of membership change certificates.
using Message = std::variant<consensus::PeerMessage, wire::ReplicaMessage, EpochCertificatePage>;

// These constants count the kinds of message. The kinds are numbered consecutively: first all peer messages, then all
// responses to clients, and last the message that carries membership change certificates (EpochCertificatePage).
inline constexpr std::size_t peer_kinds = std::variant_size_v<consensus::PeerMessage>;
inline constexpr std::size_t reply_kinds = std::variant_size_v<wire::ReplicaMessage>;
inline constexpr std::size_t message_kinds = peer_kinds + reply_kinds + 1;
[[nodiscard]] std::size_t kind_of(const Message& message);
// Returns a default-constructed message of the given kind.
[[nodiscard]] Message blank_message(std::size_t kind);

struct FieldType;
struct Field {
    const FieldType* type = nullptr;
    void* address = nullptr;
    // Index of the enclosing field in the message's flat list of fields. Index 0 is the whole message.
    std::size_t parent = 0;
    // Index one past this field's last nested field. In the flat list of fields, nested fields directly follow their
    // parent.
    std::size_t end = 0;
};

// The address of type_tag<T> serves as a run-time identifier of the type T.
template <class T>
inline constexpr char type_tag = 0;

// Type-erased operations on message fields of one C++ type. An operation that does not apply to the type, such as
// inserting into a number, is null.
struct FieldType {
    enum class Shape : std::uint8_t { number, bytes, record, optional, list };
    Shape shape = Shape::record;
    const char* tag = nullptr;
    std::size_t width = 0;  // Size in bytes if the field is a number or a fixed-length byte string, and 0 otherwise.
    const FieldType* element = nullptr;  // The type of the elements, if the field is an optional or a list.
    void (*assign)(void* to, const void* from) = nullptr;
    std::uint64_t (*get)(const void* number) = nullptr;
    void (*set)(void* number, std::uint64_t value) = nullptr;
    ByteView (*read)(const void* bytes) = nullptr;
    void (*write)(void* bytes, const Bytes& value) = nullptr;
    void (*list_children)(void* self, std::size_t index, std::vector<Field>& out) = nullptr;
    // `insert` and `erase` apply to optionals and lists. `insert` copies `value`, or default-constructs the element if
    // `value` is null.
    void (*insert)(void* self, std::size_t position, const void* value) = nullptr;
    void (*erase)(void* self, std::size_t from, std::size_t to) = nullptr;
};

// Returns a pointer to the field's value if the field has type T, or null otherwise.
template <class T>
[[nodiscard]] T* field_as(const Field& field) {
    return field.type->tag == &type_tag<T> ? static_cast<T*>(field.address) : nullptr;
}

// An editable copy of a message. After an edit, the cached encodings of the blocks and client requests inside it are
// stale until repair() has run.
class Draft {
 public:
    explicit Draft(Message message) : message_(std::move(message)) { refresh(); }
    Draft(const Draft&) = delete;  // Not copyable, because the field list points into the message.
    Draft& operator=(const Draft&) = delete;

    [[nodiscard]] const Message& message() const { return message_; }
    [[nodiscard]] const std::vector<Field>& fields() const { return fields_; }
    // Rebuilds the field list. Call this after an edit that adds, removes or replaces a field that contains other
    // fields.
    void refresh();

    // Returns the indexes of the fields that are directly nested in the field at `index`.
    [[nodiscard]] std::vector<std::size_t> children_of(std::size_t index) const;
    // Returns the indexes of all fields of the given type.
    [[nodiscard]] std::vector<std::size_t> all_of(const FieldType* type) const;
    [[nodiscard]] bool equal(std::size_t index, const Draft& other, std::size_t other_index) const;

 private:
    Message message_;
    std::vector<Field> fields_;
};

}  // namespace loyal::faults::mutation
