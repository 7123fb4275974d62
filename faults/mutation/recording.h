// Recording keeps a bounded sample of the messages that a replica has sent and received. The message-fuzzing Byzantine
// behavior (`mutate`) picks from this sample both the messages to alter and new values for their fields.
#pragma once

#include <array>
#include <deque>
#include <memory>
#include <optional>

#include "faults/mutation/choices.h"
#include "faults/mutation/fields.h"

namespace loyal::faults::mutation {

class Recording {
 public:
    enum class Direction : std::uint8_t { sent, received };

    void add(Message message, Direction direction);
    // Stores a block that this replica fabricated, so that it can be served when a peer requests it.
    void add_invented(consensus::BlockPtr block);

    // Picks one of the recorded messages of the given kind at random. Returns null if there is none.
    [[nodiscard]] const Message* some_message(std::size_t kind, Choices& choices);
    // Picks at random a field of the given type from the recorded messages, and returns its address. Returns null if
    // there is no such field. The address is valid until the next add().
    [[nodiscard]] const void* some_value(const FieldType* type, Choices& choices);
    // These functions return a recorded or fabricated block, or null if there is no matching block.
    [[nodiscard]] consensus::BlockPtr block(const crypto::Digest& id) const;
    [[nodiscard]] consensus::BlockPtr invented_block(const crypto::Digest& id) const;
    [[nodiscard]] consensus::BlockPtr some_block(Choices& choices) const;

 private:
    struct Entry {
        Message message;
        std::unique_ptr<Draft> draft;  // An editable copy of the message with its list of fields, created on first use.
    };
    // The recorded messages of one kind and one direction (sent or received): the newest ones, plus a sample of older
    // ones.
    struct Shelf {
        std::vector<Entry> entries;
        std::uint64_t seen = 0;
    };
    [[nodiscard]] Entry* some_entry(std::size_t kind, Choices& choices);

    std::array<std::array<Shelf, 2>, message_kinds> shelves_;
    std::deque<consensus::BlockPtr> blocks_, invented_;
};

}  // namespace loyal::faults::mutation
