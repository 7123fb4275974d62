// ResponseEncoder converts the responses of one call to JSON or gzip, in order. Small responses are converted in the
// connection's lane, and others on a worker thread.
#pragma once

#include "gateway/transport/protocol.h"

namespace loyal::gateway {

// It must be owned by a shared_ptr.
class ResponseEncoder : public std::enable_shared_from_this<ResponseEncoder> {
 public:
    // Encodes one response, and may change the message. It can run on any thread.
    using Encode = std::function<std::string(Message&, std::span<const EncodedField>)>;

    ResponseEncoder(const Line& line, Encode encode, std::function<void(std::string)> write)
        : lane_(line.lane), buffers_(line.buffers), encode_(std::move(encode)), write_(std::move(write)) {}

    // Keeps `reserved` until the response has been passed to `write`.
    void add(const Message& answer, std::span<const EncodedField> fields, std::vector<Reservation> reserved);
    void cancel();  // Discards the waiting responses. `write` is not called again.
    // Returns the size of the responses that have not been passed to `write`. It is 0 only if there are none.
    [[nodiscard]] std::size_t bytes() const { return bytes_; }

 private:
    struct Response {
        std::shared_ptr<Message> answer;
        std::vector<EncodedField> fields;
        std::vector<Reservation> reserved;
        HeldBytes memory;
        std::string encoded{};
    };

    void schedule();
    void encode_batch();

    LanePtr lane_;
    BufferBudget& buffers_;
    const Encode encode_;
    std::function<void(std::string)> write_;
    std::list<Response> waiting_;
    std::size_t bytes_ = 0;
    std::stop_source canceled_;
    bool is_scheduled_ = false;
};

}  // namespace loyal::gateway
