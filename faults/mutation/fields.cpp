// The only file that instantiates Boost.PFR over the messages. Everything else works on the type-erased FieldType.
#include "faults/mutation/fields.h"

#include <algorithm>
#include <bit>
#include <boost/pfr/core.hpp>
#include <tuple>
#include <type_traits>

namespace loyal::faults::mutation {
namespace {

using Shape = FieldType::Shape;

template <class T>
constexpr FieldType describe_type();
template <class T>
constexpr FieldType field_type = describe_type<T>();

void add_field(const FieldType& type, void* address, std::size_t parent, std::vector<Field>& out) {
    const std::size_t index = out.size();
    out.push_back({&type, address, parent, 0});
    if (type.list_children != nullptr) {
        type.list_children(address, index, out);
    }
    out[index].end = out.size();
}

template <class... T>
void add_fields(std::size_t parent, std::vector<Field>& out, T&... values) {
    (add_field(field_type<T>, &values, parent, out), ...);
}

template <class T>
T& value_at(void* address) {
    return *static_cast<T*>(address);
}
template <class T>
const T& value_at(const void* address) {
    return *static_cast<const T*>(address);
}

// ---- Numbers

template <class T>
constexpr bool is_number = std::is_integral_v<T> || std::is_enum_v<T> || std::is_same_v<T, consensus::Hlc> ||
                           std::is_same_v<T, consensus::LockView>;
template <class Tag, class Rep>
constexpr bool is_number<consensus::Number<Tag, Rep>> = true;

template <class T>
auto& number_in(T& number) {
    if constexpr (requires { number.value; }) {
        return number.value;
    } else if constexpr (requires { number.packed; }) {
        return number.packed;
    } else {
        return number;
    }
}

template <class T>
constexpr void describe_number(FieldType& type) {
    type.shape = Shape::number;
    type.width = sizeof(T);
    type.get = [](const void* number) { return static_cast<std::uint64_t>(number_in(value_at<T>(number))); };
    type.set = [](void* number, std::uint64_t value) {
        auto& raw = number_in(value_at<T>(number));
        raw = static_cast<std::remove_reference_t<decltype(raw)>>(value);
    };
}

// A floating-point number is mutated through its bits, which also yields NaN and infinity.
constexpr void describe_real(FieldType& type) {
    type.shape = Shape::number;
    type.width = sizeof(double);
    type.get = [](const void* number) { return std::bit_cast<std::uint64_t>(value_at<double>(number)); };
    type.set = [](void* number, std::uint64_t value) { value_at<double>(number) = std::bit_cast<double>(value); };
}

// ---- Byte strings

template <class T>
constexpr bool is_fixed_bytes =
    std::is_same_v<T, crypto::Digest> || std::is_same_v<T, crypto::Signature> || std::is_same_v<T, crypto::PublicKey> ||
    std::is_same_v<T, consensus::ClientId> || std::is_same_v<T, consensus::LeafName>;
template <class T>
constexpr bool is_bytes =
    is_fixed_bytes<T> || std::is_same_v<T, Bytes> || std::is_same_v<T, std::string> || std::is_same_v<T, SharedBytes>;

template <class T>
ByteView read_bytes(const void* address) {
    const T& value = value_at<T>(address);
    if constexpr (is_fixed_bytes<T>) {
        return {static_cast<const std::uint8_t*>(address), sizeof value};
    } else if constexpr (std::is_same_v<T, std::string>) {
        return view_of(value);
    } else if constexpr (std::is_same_v<T, SharedBytes>) {
        return value ? ByteView(*value) : ByteView();
    } else {
        return value;
    }
}

template <class T>
void write_bytes(void* address, const Bytes& value) {
    if constexpr (is_fixed_bytes<T>) {
        std::copy_n(value.begin(), std::min(value.size(), sizeof(T)), static_cast<std::uint8_t*>(address));
    } else if constexpr (std::is_same_v<T, SharedBytes>) {
        value_at<T>(address) = std::make_shared<const Bytes>(value);
    } else {
        value_at<T>(address).assign(value.begin(), value.end());
    }
}

// Envelope::operations is a view into the envelope's buffer, so this field's address is that of the envelope.
ByteView read_operations(const void* envelope) {
    return value_at<consensus::Envelope>(envelope).operations;
}
void write_operations(void* address, const Bytes& value) {
    auto& envelope = value_at<consensus::Envelope>(address);
    envelope.owner = std::make_shared<const Bytes>(value);
    envelope.operations = *envelope.owner;
    envelope.bytes = {};
}
constexpr FieldType operations_type = [] {
    FieldType type;
    type.shape = Shape::bytes;
    type.read = read_operations;
    type.write = write_operations;
    type.assign = [](void* to, const void* from) {
        const ByteView operations = read_operations(from);
        write_operations(to, Bytes(operations.begin(), operations.end()));
    };
    return type;
}();

// ---- Records. The structured bindings stop compiling when one of these types gets a new member.

// `body` and `id` are derived from the other members.
void list_members(consensus::Block& block, std::size_t index, std::vector<Field>& out) {
    [[maybe_unused]] auto& [header, signature, body, id, envelopes] = block;
    add_fields(index, out, header, signature, envelopes);
}

// `bytes`, `owner` and `digest` are derived from the other members.
void list_members(consensus::Envelope& envelope, std::size_t index, std::vector<Field>& out) {
    [[maybe_unused]] auto& [client, key, session, seq0, count, not_after, ack_low, operations, signature, bytes, owner,
                            digest] = envelope;
    add_fields(index, out, client, key, session, seq0, count, not_after, ack_low, signature);
    add_field(operations_type, &envelope, index, out);
}

// Blocks are shared and immutable, so the draft gets a copy.
void list_members(consensus::BlockPtr& shared, std::size_t index, std::vector<Field>& out) {
    const auto copy = shared ? std::make_shared<consensus::Block>(*shared) : std::make_shared<consensus::Block>();
    shared = copy;
    add_fields(index, out, *copy);
}

// PFR cannot take a derived class apart.
void list_members(kvstore::KeyRecord& record, std::size_t index, std::vector<Field>& out) {
    static_assert(sizeof record == sizeof(kvstore::KeyVersion) + sizeof(Bytes), "list the new member here");
    add_fields(index, out, static_cast<kvstore::KeyVersion&>(record), record.value);
}

template <class T, std::size_t Size>
void list_members(std::array<T, Size>& items, std::size_t index, std::vector<Field>& out) {
    for (T& item : items) {
        add_fields(index, out, item);
    }
}

template <class T>
void list_members(T& record, std::size_t index, std::vector<Field>& out) {
    static_assert(std::is_aggregate_v<T>, "a message has a field of a new sort: describe its type in this file");
    std::apply([&](auto&... members) { add_fields(index, out, members...); }, boost::pfr::structure_tie(record));
}

// ---- Optionals and lists

template <class T>
constexpr void describe_composite(FieldType& type, const T*) {
    type.list_children = [](void* self, std::size_t index, std::vector<Field>& out) {
        list_members(value_at<T>(self), index, out);
    };
}

template <class T>
constexpr void describe_composite(FieldType& type, const std::optional<T>*) {
    type.shape = Shape::optional;
    type.element = &field_type<T>;
    type.list_children = [](void* self, std::size_t index, std::vector<Field>& out) {
        if (auto& optional = value_at<std::optional<T>>(self)) {
            add_fields(index, out, *optional);
        }
    };
    type.insert = [](void* self, std::size_t, const void* value) {
        T& added = value_at<std::optional<T>>(self).emplace();
        if (value != nullptr) {
            field_type<T>.assign(&added, value);
        }
    };
    type.erase = [](void* self, std::size_t, std::size_t) { value_at<std::optional<T>>(self).reset(); };
}

template <class T>
constexpr void describe_composite(FieldType& type, const std::vector<T>*) {
    type.shape = Shape::list;
    type.element = &field_type<T>;
    type.list_children = [](void* self, std::size_t index, std::vector<Field>& out) {
        for (T& item : value_at<std::vector<T>>(self)) {
            add_fields(index, out, item);
        }
    };
    type.insert = [](void* self, std::size_t position, const void* value) {
        auto& items = value_at<std::vector<T>>(self);
        items.insert(items.begin() + static_cast<std::ptrdiff_t>(position), value ? value_at<T>(value) : T());
    };
    type.erase = [](void* self, std::size_t from, std::size_t to) {
        auto& items = value_at<std::vector<T>>(self);
        items.erase(items.begin() + static_cast<std::ptrdiff_t>(from), items.begin() + static_cast<std::ptrdiff_t>(to));
    };
}

template <class T>
constexpr FieldType describe_type() {
    FieldType type;
    type.tag = &type_tag<T>;
    type.assign = [](void* to, const void* from) { value_at<T>(to) = value_at<T>(from); };
    if constexpr (is_number<T>) {
        describe_number<T>(type);
    } else if constexpr (std::is_same_v<T, double>) {
        describe_real(type);
    } else if constexpr (is_bytes<T>) {
        type.shape = Shape::bytes;
        type.width = is_fixed_bytes<T> ? sizeof(T) : 0;
        type.read = read_bytes<T>;
        type.write = write_bytes<T>;
    } else {
        describe_composite(type, static_cast<const T*>(nullptr));
    }
    return type;
}

template <class... Kinds>
std::variant<Kinds...> blank_alternative(std::size_t index, const std::variant<Kinds...>*) {
    using Variant = std::variant<Kinds...>;
    constexpr std::array<Variant (*)(), sizeof...(Kinds)> makers{[] { return Variant(Kinds()); }...};
    return makers.at(index)();
}

}  // namespace

std::size_t kind_of(const Message& message) {
    if (const auto* peer = std::get_if<consensus::PeerMessage>(&message)) {
        return peer->index();
    }
    const auto* reply = std::get_if<wire::ReplicaMessage>(&message);
    return peer_kinds + (reply != nullptr ? reply->index() : reply_kinds);
}

Message blank_message(std::size_t kind) {
    if (kind < peer_kinds) {
        return blank_alternative(kind, static_cast<const consensus::PeerMessage*>(nullptr));
    }
    if (kind < peer_kinds + reply_kinds) {
        return blank_alternative(kind - peer_kinds, static_cast<const wire::ReplicaMessage*>(nullptr));
    }
    return EpochCertificatePage();
}

void Draft::refresh() {
    fields_.clear();
    const auto add_root = [this](auto& root) { add_fields(0, fields_, root); };
    if (auto* peer = std::get_if<consensus::PeerMessage>(&message_)) {
        std::visit(add_root, *peer);
    } else if (auto* reply = std::get_if<wire::ReplicaMessage>(&message_)) {
        std::visit(add_root, *reply);
    } else {
        add_root(std::get<EpochCertificatePage>(message_));
    }
}

std::vector<std::size_t> Draft::children_of(std::size_t index) const {
    std::vector<std::size_t> children;
    for (std::size_t child = index + 1; child < fields_[index].end; child = fields_[child].end) {
        children.push_back(child);
    }
    return children;
}

std::vector<std::size_t> Draft::all_of(const FieldType* type) const {
    std::vector<std::size_t> found;
    for (std::size_t index = 0; index < fields_.size(); ++index) {
        if (fields_[index].type == type) {
            found.push_back(index);
        }
    }
    return found;
}

bool Draft::equal(std::size_t index, const Draft& other, std::size_t other_index) const {
    for (std::size_t offset = 0; index + offset < fields_[index].end; ++offset) {
        const Field& left = fields_[index + offset];
        const Field& right = other.fields_[other_index + offset];
        const FieldType& type = *left.type;
        if (left.type != right.type || left.end - index != right.end - other_index ||
            (type.shape == Shape::number && type.get(left.address) != type.get(right.address)) ||
            (type.shape == Shape::bytes && !std::ranges::equal(type.read(left.address), type.read(right.address)))) {
            return false;
        }
    }
    return true;
}

}  // namespace loyal::faults::mutation
