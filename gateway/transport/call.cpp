#include "gateway/transport/call.h"

#include <google/protobuf/message.h>

#include "base/assert.h"

namespace loyal::gateway {

void Call::send_with(const Message& answer, std::span<const EncodedField> fields) {
    const std::unique_ptr<Message> whole(answer.New());
    whole->CopyFrom(answer);
    for (const EncodedField& field : fields) {
        const bool is_valid = whole->MergeFromString(*field);
        LOYAL_ASSERT(is_valid, "the gateway can parse a field that it has encoded");
    }
    send(*whole);
}

}  // namespace loyal::gateway
