#include "faults/mutation/recording.h"

#include <algorithm>
#include <bit>

namespace loyal::faults::mutation {
namespace {

constexpr std::size_t newest_messages = 4, older_messages = 4;  // per kind and direction
constexpr std::size_t recorded_blocks_max = 32;
constexpr std::size_t recorded_body_bytes_max = std::size_t{256} << 10U;

consensus::BlockPtr find_block(const std::deque<consensus::BlockPtr>& blocks, const crypto::Digest& id) {
    const auto found = std::ranges::find_if(blocks, [&](const auto& block) { return block->id == id; });
    return found == blocks.end() ? nullptr : *found;
}

void keep_block(std::deque<consensus::BlockPtr>& blocks, consensus::BlockPtr block) {
    if (block->body->size() > recorded_body_bytes_max || find_block(blocks, block->id)) {
        return;
    }
    blocks.push_back(std::move(block));
    if (blocks.size() > recorded_blocks_max) {
        blocks.pop_front();
    }
}

}  // namespace

void Recording::add(Message message, Direction direction) {
    if (const auto* propose = std::get_if<consensus::Propose>(std::get_if<consensus::PeerMessage>(&message))) {
        keep_block(blocks_, propose->block);
    }
    Shelf& shelf = shelves_[kind_of(message)][static_cast<std::size_t>(direction)];
    const std::uint64_t number = shelf.seen++;
    if (shelf.entries.size() < newest_messages + older_messages) {
        shelf.entries.push_back({std::move(message), nullptr});
        return;
    }
    // Old slot i is replaced every 8^(i+1) messages, so the ages of the old messages are spread exponentially.
    const auto age = static_cast<std::size_t>(std::countr_zero(number) / 3);
    const std::size_t slot = age == 0 ? older_messages + number % newest_messages : std::min(age, older_messages) - 1;
    shelf.entries[slot] = {std::move(message), nullptr};
}

void Recording::add_invented(consensus::BlockPtr block) {
    if (!find_block(blocks_, block->id)) {
        keep_block(invented_, std::move(block));
    }
}

Recording::Entry* Recording::some_entry(std::size_t kind, Choices& choices) {
    auto& [sent, received] = shelves_[kind];
    if (sent.entries.empty() && received.entries.empty()) {
        return nullptr;
    }
    const bool own = received.entries.empty() || (!sent.entries.empty() && !choices.one_in(3));
    return &choices.pick(own ? sent.entries : received.entries);
}

const Message* Recording::some_message(std::size_t kind, Choices& choices) {
    const Entry* entry = some_entry(kind, choices);
    return entry == nullptr ? nullptr : &entry->message;
}

const void* Recording::some_value(const FieldType* type, Choices& choices) {
    // Every step size visits all kinds, so no kind is favored by its neighbors.
    constexpr std::size_t prime = 61;
    static_assert(message_kinds <= prime);
    const std::size_t step = 1 + choices.below(prime - 1);
    std::size_t kind = choices.below(prime);
    for (std::size_t tried = 0; tried < prime; ++tried, kind = (kind + step) % prime) {
        Entry* entry = kind < message_kinds ? some_entry(kind, choices) : nullptr;
        if (entry == nullptr) {
            continue;
        }
        if (!entry->draft) {
            entry->draft = std::make_unique<Draft>(entry->message);
        }
        if (const std::vector<std::size_t> found = entry->draft->all_of(type); !found.empty()) {
            return entry->draft->fields()[choices.pick(found)].address;
        }
    }
    return nullptr;
}

consensus::BlockPtr Recording::block(const crypto::Digest& id) const {
    const consensus::BlockPtr real = find_block(blocks_, id);
    return real ? real : invented_block(id);
}

consensus::BlockPtr Recording::invented_block(const crypto::Digest& id) const {
    return find_block(invented_, id);
}

consensus::BlockPtr Recording::some_block(Choices& choices) const {
    if (blocks_.empty()) {
        return nullptr;
    }
    const std::size_t among = choices.one_in(2) ? std::min<std::size_t>(3, blocks_.size()) : blocks_.size();
    return blocks_[blocks_.size() - 1 - choices.below(among)];
}

}  // namespace loyal::faults::mutation
