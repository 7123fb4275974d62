// Recording: a bounded sample of the messages that a replica has sent and received. It supplies messages to mutate and
// values for their fields.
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
    // Keeps a block that the replica has made up, so that it can be served when a peer asks for it.
    void add_invented(consensus::BlockPtr block);

    // Returns null if no message of that kind was recorded.
    [[nodiscard]] const Message* some_message(std::size_t kind, Choices& choices);
    // Returns the address of a value of that type in a recorded message, or null. Valid until the next add().
    [[nodiscard]] const void* some_value(const FieldType* type, Choices& choices);
    // These return null if there is no such block.
    [[nodiscard]] consensus::BlockPtr block(const crypto::Digest& id) const;
    [[nodiscard]] consensus::BlockPtr invented_block(const crypto::Digest& id) const;
    [[nodiscard]] consensus::BlockPtr some_block(Choices& choices) const;

 private:
    struct Entry {
        Message message;
        std::unique_ptr<Draft> draft;  // made on first use
    };
    // The newest messages of one kind and direction, and some older ones.
    struct Shelf {
        std::vector<Entry> entries;
        std::uint64_t seen = 0;
    };
    [[nodiscard]] Entry* some_entry(std::size_t kind, Choices& choices);

    std::array<std::array<Shelf, 2>, message_kinds> shelves_;
    std::deque<consensus::BlockPtr> blocks_, invented_;
};

}  // namespace loyal::faults::mutation
