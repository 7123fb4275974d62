// Editor makes one random edit to a message, for the Byzantine behavior that sends altered messages (`mutate`). It
// knows the types of the message's fields (fields.h) but not the rules of the protocol.
#pragma once

#include "faults/fault_model.h"
#include "faults/mutation/recording.h"

namespace loyal::faults::mutation {

class Editor {
 public:
    // The referenced objects must outlive the editor.
    Editor(const FaultContext& context, Recording& recording, Choices& choices)
        : context_(context), recording_(recording), choices_(choices) {}

    // Returns a copy of the message in which one field, or several fields of the same type, have been changed. In most
    // cases, the hashes and signatures that depend on those fields are recomputed.
    [[nodiscard]] std::unique_ptr<Draft> edit(const Draft& original);

 private:
    // An edit in progress: the original message, the copy being edited and the index of the chosen field. The two
    // messages are equal when the edit begins, so an index refers to the same field in both.
    struct Edit {
        const Draft& before;
        Draft& after;
        std::size_t index = 0;
        [[nodiscard]] const Field& field() const { return after.fields()[index]; }
    };

    [[nodiscard]] std::size_t choose_field(const Draft& draft);
    void change(const Edit& edit);
    [[nodiscard]] bool copy_recorded(const Field& field);
    [[nodiscard]] bool swap_with_other(const Edit& edit);
    void spread(const Edit& edit);
    void change_container(const Edit& edit);
    [[nodiscard]] std::uint64_t other_number(std::uint64_t value, std::size_t width);
    [[nodiscard]] Bytes other_bytes(ByteView value, bool fixed_length);
    [[nodiscard]] bool refer_to_invented_block(consensus::BlockRef& ref);
    void move_to_own_view(consensus::Header& header) const;

    const FaultContext& context_;
    Recording& recording_;
    Choices& choices_;
};

}  // namespace loyal::faults::mutation
