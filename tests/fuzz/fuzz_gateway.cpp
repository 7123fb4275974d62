// What a connection to the gateway brings, in two pieces, through HTTP/1.1 or HTTP/2 into the translation. What that
// lets pass is an operation that replicas take.
#include "base/assert.h"
#include "gateway/etcd/translation.h"
#include "gateway/transport/protocol.h"

namespace {

using namespace loyal;
using namespace loyal::gateway;

class Echo final : public Handler {
 public:
    explicit Echo(std::shared_ptr<Call> call) : call_(std::move(call)) {}
    void take(const Message& request) override {
        const auto txn = translate(static_cast<const etcd::TxnRequest&>(request));
        if (!txn) {
            return call_->end(txn.error());
        }
        LOYAL_ASSERT(kvstore::check_operation(*txn) && kvstore::decode_operations(kvstore::encode_operation(*txn), 1),
                     "a translated request is well formed");
        call_->send(request);
    }
    void requests_ended() override { call_->end({}); }

 private:
    std::shared_ptr<Call> call_;
};

class EchoRoutes final : public Routes {
 public:
    [[nodiscard]] Reply<const Method*> method(std::string_view path) const override {
        return path == "/" ? &unary_ : &stream_;
    }
    void get(std::string_view, std::function<void(const Page&)> done) override { done({}); }

 private:
    const Method unary_{&etcd::TxnRequest::default_instance(), false,
                        [](auto call) { return std::make_shared<Echo>(call); }};
    const Method stream_{unary_.request, true, unary_.begin};
};

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    const std::string_view bytes = text_of({data, size});
    EchoRoutes routes;
    BufferBudget buffers(1024, {});  // Small enough for inputs to cause evictions.
    Turns turns;
    bool is_woken = false;
    const auto protocol = (bytes.starts_with(http2_mark) ? make_grpc_protocol : make_json_protocol)(
        {routes, buffers, turns.open(), "", [&is_woken] { is_woken = true; }, [] {}});
    for (const std::string_view piece : {bytes.substr(0, size / 2), bytes.substr(size / 2)}) {
        protocol->receive(piece);
        protocol->on_timer();
        for (std::string out = "?"; turns.run() || std::exchange(is_woken, false) || !out.empty();
             protocol->produce(out)) {
            out.clear();
        }
    }
    return 0;
}
