// A fixture that runs the gateway's wire protocols in memory, with a manual clock and handlers that only record.
#pragma once

#include <gmock/gmock.h>

#include <vector>

#include "gateway/etcd/etcd.pb.h"
#include "gateway/transport/protocol.h"

namespace loyal::gateway {

inline void settle(Turns& turns) {
    while (turns.run()) {
    }
}

class TransportRig : public ::testing::Test, public Routes {
 protected:
    static constexpr std::size_t budget_bytes = 8U << 20U;

    struct Begun {
        std::shared_ptr<Call> call;
        std::weak_ptr<Handler> handler;
        std::vector<etcd::TxnRequest> requests{};
        int drained = 0;

        [[nodiscard]] bool is_released() const { return call->gone.stop_requested() && handler.expired(); }
    };

    [[nodiscard]] Reply<const Method*> method(std::string_view path) const override {
        return path == "/stream" ? &stream_ : &unary_;
    }
    void get(std::string_view, std::function<void(const Page&)> done) override { done({}); }
    [[nodiscard]] bool knows(const Caller& caller) override { return caller.token == token_; }

    [[nodiscard]] Line line() {
        return {*this,
                buffers_,
                turns_.open(),
                "",
                [this] { is_woken_ = true; },
                [this] { ++aborts_; },
                [this] { return now_; }};
    }
    // Returns a transaction with one put of a value of `bytes` bytes, inside `depth` nested transactions.
    static etcd::TxnRequest txn_with(std::size_t bytes, int depth = 0) {
        etcd::TxnRequest txn;
        etcd::TxnRequest* inner = &txn;
        for (int i = 0; i < depth; ++i) {
            inner = inner->add_success()->mutable_request_txn();
        }
        inner->add_success()->mutable_request_put()->set_value(std::string(bytes, 'v'));
        return txn;
    }
    // Returns a transaction whose encoding has exactly `bytes` bytes, which must be about 2 MiB.
    static etcd::TxnRequest txn_of_size(std::size_t bytes) {
        return txn_with(bytes - (txn_with(2'000'000).ByteSizeLong() - 2'000'000));
    }

    BufferBudget buffers_{budget_bytes, {}};
    Turns turns_;
    bool is_woken_ = false;
    Clock::time_point now_{std::chrono::hours(1)};
    int aborts_ = 0;
    std::string token_;  // The token of a known caller.
    std::deque<Begun> begun_;

 private:
    class Recorder final : public Handler {
     public:
        explicit Recorder(Begun& begun) : begun_(begun) {}
        void take(const Message& request) override {
            begun_.requests.push_back(static_cast<const etcd::TxnRequest&>(request));
        }
        void drained() override { ++begun_.drained; }

     private:
        Begun& begun_;
    };

    const Method unary_{&etcd::TxnRequest::default_instance(), false, [this](std::shared_ptr<Call> call) {
                            begun_.push_back({std::move(call), {}});
                            auto handler = std::make_shared<Recorder>(begun_.back());
                            begun_.back().handler = handler;
                            return handler;
                        }};
    const Method stream_{unary_.request, true, unary_.begin};
};

}  // namespace loyal::gateway
