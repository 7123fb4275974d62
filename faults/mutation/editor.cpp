#include "faults/mutation/editor.h"

#include <algorithm>
#include <array>

#include "base/limits.h"
#include "consensus/quorum.h"
#include "faults/mutation/repair.h"

namespace loyal::faults::mutation {
namespace {

constexpr std::size_t small_list_bytes = 2048;

std::size_t bytes_in(const Draft& draft, std::size_t index) {
    std::size_t bytes = 0;
    for (std::size_t inner = index; inner < draft.fields()[index].end; ++inner) {
        const Field& field = draft.fields()[inner];
        bytes += field.type->read != nullptr ? field.type->read(field.address).size() : field.type->width;
    }
    return bytes;
}

// Returns the index of the block header that is, or contains, the field at `index`.
std::optional<std::size_t> enclosing_header(const Draft& draft, std::size_t index) {
    for (; index != 0; index = draft.fields()[index].parent) {
        if (field_as<consensus::Header>(draft.fields()[index]) != nullptr) {
            return index;
        }
    }
    return std::nullopt;
}

consensus::BlockPtr proposed_block(const Draft& draft) {
    return std::get<consensus::Propose>(std::get<consensus::PeerMessage>(draft.message())).block;
}

}  // namespace

std::unique_ptr<Draft> Editor::edit(const Draft& original) {
    auto draft = std::make_unique<Draft>(original.message());
    const Edit edit{original, *draft, choose_field(original)};
    change(edit);
    if (choices_.one_in(3)) {
        spread(edit);
    }
    const std::optional<std::size_t> header = enclosing_header(original, edit.index);
    if (header && !choices_.one_in(4)) {
        auto& edited = *field_as<consensus::Header>(draft->fields()[*header]);
        if (choices_.one_in(2)) {
            move_to_own_view(edited);
        }
        relink(context_, *draft, *field_as<consensus::Header>(original.fields()[*header]), edited);
    }
    draft->refresh();
    repair(context_, *draft, choices_.one_in(8) ? Repair::encodings : Repair::everything);
    return draft;
}

// A uniform choice alone would spend nearly all edits on the votes and headers of certificates.
std::size_t Editor::choose_field(const Draft& draft) {
    const std::vector<Field>& fields = draft.fields();
    switch (choices_.below(5)) {
        case 0: return choices_.below(fields.size());
        case 1: {  // every type is equally likely
            std::vector<const FieldType*> types;
            for (const Field& field : fields) {
                if (!std::ranges::contains(types, field.type)) {
                    types.push_back(field.type);
                }
            }
            const std::vector<std::size_t> found = draft.all_of(choices_.pick(types));
            return choices_.pick(found);
        }
        case 2:  // block references are what the protocol decides on; earlier ones are more likely
            for (std::size_t index = 0; index < fields.size(); ++index) {
                if (field_as<consensus::BlockRef>(fields[index]) != nullptr && choices_.one_in(2)) {
                    return index;
                }
            }
            break;
        default: break;
    }
    std::size_t index = 0;  // outer fields are more likely
    while (fields[index].end > index + 1 && (index == 0 || !choices_.one_in(3))) {
        const std::vector<std::size_t> children = draft.children_of(index);
        index = choices_.pick(children);
    }
    return index;
}

void Editor::change(const Edit& edit) {
    const Field& field = edit.field();
    const FieldType& type = *field.type;
    if (auto* ref = field_as<consensus::BlockRef>(field);
        ref != nullptr && !choices_.one_in(3) && refer_to_invented_block(*ref)) {
        return;
    }
    const bool is_record = type.shape == FieldType::Shape::record;
    if ((choices_.one_in(is_record ? 3 : 8) && swap_with_other(edit)) ||
        ((is_record || choices_.one_in(4)) && copy_recorded(field))) {
        return;
    }
    switch (type.shape) {
        case FieldType::Shape::number:
            return type.set(field.address, other_number(type.get(field.address), type.width));
        case FieldType::Shape::bytes:
            if (auto* key = field_as<crypto::PublicKey>(field); key != nullptr && choices_.one_in(2)) {
                *key = context_.signer.public_key();
                return;
            }
            return type.write(field.address, other_bytes(type.read(field.address), type.width != 0));
        case FieldType::Shape::optional:
        case FieldType::Shape::list: return change_container(edit);
        case FieldType::Shape::record: return;
    }
}

bool Editor::copy_recorded(const Field& field) {
    const void* value = recording_.some_value(field.type, choices_);
    if (value != nullptr) {
        field.type->assign(field.address, value);
    }
    return value != nullptr;
}

// No type contains itself, so assigning to a field leaves the other fields of its type in place.
bool Editor::swap_with_other(const Edit& edit) {
    const FieldType* type = edit.field().type;
    std::vector<std::size_t> others = edit.before.all_of(type);
    std::erase(others, edit.index);
    if (others.empty()) {
        return false;
    }
    const std::size_t other = choices_.pick(others);
    type->assign(edit.field().address, edit.before.fields()[other].address);
    if (choices_.one_in(2)) {
        type->assign(edit.after.fields()[other].address, edit.before.fields()[edit.index].address);
    }
    return true;
}

// Copies the new value to related fields: all that had the same value before, or some of the same type.
void Editor::spread(const Edit& edit) {
    const Field& field = edit.field();
    const bool to_equal_ones = !choices_.one_in(3);
    for (const std::size_t other : edit.before.all_of(field.type)) {
        if (other != edit.index &&
            (to_equal_ones ? edit.before.equal(edit.index, edit.before, other) : choices_.one_in(2))) {
            field.type->assign(edit.after.fields()[other].address, field.address);
        }
    }
}

void Editor::change_container(const Edit& edit) {
    const Field& field = edit.field();
    const FieldType& type = *field.type;
    const std::vector<std::size_t> items = edit.before.children_of(edit.index);
    const std::size_t size = items.size();
    if (size == 0 || (type.shape == FieldType::Shape::list && choices_.one_in(5))) {
        const void* value = choices_.one_in(8) ? nullptr : recording_.some_value(type.element, choices_);
        return type.insert(field.address, choices_.below(size + 1), value);
    }
    const std::size_t at = choices_.below(size);
    const void* item = edit.before.fields()[items[at]].address;
    switch (type.shape == FieldType::Shape::optional ? 0 : choices_.below(6)) {
        case 0: return type.erase(field.address, 0, size);
        case 1: return type.erase(field.address, at, at + 1);
        case 2: return type.erase(field.address, at, size);
        case 3: return type.erase(field.address, 0, at + 1);
        case 4:  // move an item
            type.erase(field.address, at, at + 1);
            return type.insert(field.address, choices_.below(size), item);
        default: break;
    }
    // Repeat an item; in a small list sometimes beyond the list's limit.
    const bool many = choices_.one_in(8) && bytes_in(edit.before, edit.index) < small_list_bytes;
    const std::uint64_t copies = many ? 1 + choices_.below(limits::fetch_blocks_max + 1) : 1;
    for (std::uint64_t i = 0; i < copies; ++i) {
        type.insert(field.address, at, item);
    }
}

std::uint64_t Editor::other_number(std::uint64_t value, std::size_t width) {
    const std::uint64_t n = context_.membership.replicas.size();
    const std::uint64_t window = context_.membership.window;
    const std::uint64_t bits = 8 * width;
    const std::uint64_t highest = ~std::uint64_t{0} >> (64 - bits);
    switch (choices_.below(6)) {
        case 0: return choices_.one_in(2) ? value + 1 : value - 1;
        case 1: {
            const std::array steps{
                std::uint64_t{2},       n, window, window + 1, 2 * window + 1, context_.membership.checkpoint_interval,
                limits::views_per_epoch};
            const std::uint64_t step = choices_.pick(steps);
            return choices_.one_in(2) ? value + step : value - step;
        }
        case 2: return choices_.below(2 * n);
        case 3: return value ^ (std::uint64_t{1} << choices_.below(bits));
        case 4: return choices_.one_in(2) ? 0 : highest;
        default: break;
    }
    const std::array<std::uint64_t, 7> bounds{n,
                                              limits::replicas_max,
                                              limits::views_per_epoch,
                                              limits::view_max,
                                              limits::height_max,
                                              highest / 2,
                                              std::uint64_t{1} << choices_.below(bits)};
    const std::uint64_t bound = choices_.pick(bounds);
    return bound - 1 + choices_.below(3);
}

Bytes Editor::other_bytes(ByteView value, bool fixed_length) {
    Bytes bytes(value.begin(), value.end());
    const std::size_t at = choices_.below(bytes.size());
    const auto position = bytes.begin() + static_cast<std::ptrdiff_t>(at);
    switch (bytes.empty() ? 3 : choices_.below(fixed_length ? 2 : 7)) {
        case 0: bytes[at] ^= static_cast<std::uint8_t>(1U << choices_.below(8)); break;
        case 1: std::ranges::fill(bytes, choices_.one_in(4) ? 0xFF : 0); break;
        case 2: bytes.resize(choices_.one_in(4) ? 0 : at); break;
        case 3: {
            const std::size_t count = std::size_t{1} << choices_.below(10);
            bytes.insert(position, count, static_cast<std::uint8_t>(choices_.below(256)));
            break;
        }
        case 4:
            bytes.erase(position, position + static_cast<std::ptrdiff_t>(1 + choices_.below(bytes.size() - at)));
            break;
        default: {  // canonical encodings hold little-endian lengths and numbers
            const std::size_t width = std::min(std::size_t{1} << choices_.below(4), bytes.size() - at);
            std::uint64_t number = 0;
            for (std::size_t i = 0; i < width; ++i) {
                number |= std::uint64_t{bytes[at + i]} << (8 * i);
            }
            number = other_number(number, width);
            for (std::size_t i = 0; i < width; ++i) {
                bytes[at + i] = static_cast<std::uint8_t>(number >> (8 * i));
            }
        }
    }
    return bytes;
}

// A random block ID would refer to no block, so the receiver could only wait for it. Instead, this function edits the
// referenced block or creates a child of it, and keeps the result to serve it later.
bool Editor::refer_to_invented_block(consensus::BlockRef& ref) {
    const consensus::BlockPtr named = recording_.block(ref.id);
    const consensus::BlockPtr model = named ? named : recording_.some_block(choices_);
    if (!model) {
        return false;
    }
    auto block = std::make_shared<consensus::Block>(*model);
    if (!named || choices_.one_in(2)) {
        block->header.height = ref.height.next();
        block->header.parent = ref.id;
        block->header.hlc = consensus::Hlc(block->header.hlc.packed + 1);
    }
    move_to_own_view(block->header);
    auto draft = std::make_unique<Draft>(consensus::PeerMessage(consensus::Propose{block, {}}));
    if (!choices_.one_in(4)) {
        draft = edit(*draft);  // the recursion stops here: a block contains no BlockRef
    }
    repair(context_, *draft, Repair::everything);
    const consensus::BlockPtr edited = proposed_block(*draft);
    const auto valid = consensus::decode_block(context_.membership.context, consensus::encode_block(*edited));
    if (!valid) {
        return false;
    }
    recording_.add_invented(*valid);
    ref = (*valid)->ref();
    return true;
}

// Only a block of a view that this replica or an accomplice leads can be signed.
void Editor::move_to_own_view(consensus::Header& header) const {
    const std::size_t n = context_.membership.replicas.size();
    for (std::size_t i = 0; i < n && key_of(context_, consensus::primary_of(header.view, n)) == nullptr; ++i) {
        header.view = header.view.next();
    }
}

}  // namespace loyal::faults::mutation
