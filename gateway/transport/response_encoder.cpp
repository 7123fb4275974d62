#include "gateway/transport/response_encoder.h"

#include <google/protobuf/message.h>

#include <utility>

namespace loyal::gateway {

namespace {

constexpr std::size_t response_overhead_bytes = 512;
constexpr std::size_t inline_batch_bytes_max = 8U << 10U, batch_bytes_target = 256U << 10U;

}  // namespace

void ResponseEncoder::add(const Message& answer, std::span<const EncodedField> fields,
                          std::vector<Reservation> reserved) {
    std::shared_ptr<Message> copy(answer.New());
    copy->CopyFrom(answer);
    const std::size_t bytes = response_overhead_bytes + answer.ByteSizeLong() + size_of(fields);
    bytes_ += bytes;
    waiting_.push_back({std::move(copy), {fields.begin(), fields.end()}, std::move(reserved), buffers_.hold(bytes)});
    schedule();
}

void ResponseEncoder::cancel() {
    canceled_.request_stop();
    waiting_.clear();
    bytes_ = 0;
}

void ResponseEncoder::schedule() {
    if (!waiting_.empty() && !std::exchange(is_scheduled_, true)) {
        lane_->add([self = shared_from_this()] { self->encode_batch(); });
    }
}

void ResponseEncoder::encode_batch() {
    const auto batch = std::make_shared<std::list<Response>>();
    std::size_t bytes = 0;
    while (!waiting_.empty() && bytes < batch_bytes_target) {
        bytes += waiting_.front().memory.bytes();
        batch->splice(batch->end(), waiting_, waiting_.begin());
    }
    const auto work = [this, batch] {
        for (Response& each : *batch) {
            each.encoded = encode_(*std::exchange(each.answer, nullptr), each.fields);
        }
    };
    const auto done = [self = shared_from_this(), batch] {
        for (auto each = batch->begin(); each != batch->end() && !self->canceled_.stop_requested(); ++each) {
            self->bytes_ -= std::exchange(each->memory, {}).bytes();
            self->write_(std::move(each->encoded));
        }
        self->is_scheduled_ = false;
        self->schedule();
    };
    if (bytes > inline_batch_bytes_max) {
        return lane_->offload(bytes, work, done, canceled_.get_token());
    }
    work();
    done();
}

}  // namespace loyal::gateway
