#include "client/recipes/whole_txn.h"

#include <algorithm>

#include "client/recipes/whole_range.h"
#include "kvstore/operation/branches.h"
#include "kvstore/operation/selector.h"

namespace loyal::client {

namespace {

class Completion : public std::enable_shared_from_this<Completion> {
 public:
    Completion(Client& client, kvstore::Txn txn, WholeTxn answer, OnWholeTxn done, CallOptions call, PageGate gate = {})
        : client_(client),
          txn_(std::move(txn)),
          answer_(std::move(answer)),
          done_(std::move(done)),
          call_(std::move(call)),
          gate_(std::move(gate)) {}

    void begin() {
        kvstore::TxnResult& result = answer_.result;
        auto steps = result.path ? kvstore::steps_of(txn_, result.succeeded, result.path->inner) : std::nullopt;
        const auto fits = [](const kvstore::TxnOperation* step, const kvstore::TxnPart& part) {
            return step->index() == part.index();
        };
        if (!steps || (result.parts && !std::ranges::equal(*steps, *result.parts, fits))) {
            return done_(
                std::unexpected(undecodable({Errc::invalid_argument, "result that does not match the transaction"})));
        }
        steps_ = std::move(*steps);
        is_lost_ = !result.parts;
        if (is_lost_) {
            result.parts.emplace(steps_.size());
        }
        go_on();
    }

 private:
    void go_on() {
        while (at_ < steps_.size() && !lacks_something()) {
            ++at_;
        }
        if (at_ == steps_.size()) {
            return done_(std::move(answer_));
        }
        kvstore::Range range = kvstore::range_of(*steps_[at_]);
        if (range.history) {
            return give_up({Verdict::refused, kvstore::Status::too_large,
                            "the result of a history query was not returned in full and cannot be reconstructed"});
        }
        if (const auto* erase = std::get_if<kvstore::Delete>(steps_[at_])) {
            range.count_only = !erase->want_previous;
        }
        const PageGate step_gate = [gate = gate_, earlier = bytes_](std::size_t bytes, std::function<void()> read) {
            gate ? gate(earlier + bytes, std::move(read)) : read();
        };
        gather(
            client_, range, sources_of(range), [self = shared_from_this()](auto read) { self->take(std::move(read)); },
            call_, step_gate);
    }

    [[nodiscard]] kvstore::TxnPart& part() { return (*answer_.result.parts)[at_]; }

    [[nodiscard]] bool lacks_something() {
        const auto is_cut = [](const auto& done) { return !done.previous || done.previous->more; };
        if (const auto* put = std::get_if<kvstore::Put>(steps_[at_])) {
            return put->want_previous && is_cut(std::get<kvstore::PutDone>(part()));
        }
        if (const auto* erase = std::get_if<kvstore::Delete>(steps_[at_])) {
            return is_lost_ || (erase->want_previous && is_cut(std::get<kvstore::DeleteDone>(part())));
        }
        return is_lost_ || !is_whole(std::get<kvstore::Range>(*steps_[at_]), std::get<kvstore::RangeResult>(part()));
    }

    [[nodiscard]] std::vector<RangeSource> sources_of(const kvstore::Range& range) const {
        std::vector<RangeSource> sources{{range}};
        if (range.revision || range.at) {
            return sources;
        }
        sources.front().keys.revision = answer_.revision.minus(answer_.result.path->changed ? 1 : 0);
        for (std::size_t earlier = 0; earlier < at_; ++earlier) {
            kvstore::Range keys = kvstore::range_of(*steps_[earlier]);
            keys.revision = answer_.revision;
            if (!std::holds_alternative<kvstore::Range>(*steps_[earlier])) {
                sources.front().without.push_back(keys);
            }
            if (std::holds_alternative<kvstore::Put>(*steps_[earlier]) &&
                kvstore::covers(range.begin, range.end, keys.begin)) {
                sources.push_back({keys});
            }
        }
        return sources;
    }

    void take(Answer<kvstore::RangeResult> read) {
        if (!read) {
            return give_up(std::move(read.error()));
        }
        for (const kvstore::Item& item : read->items) {
            bytes_ += kvstore::item_bytes(item.key, item.value);
        }
        if (bytes_ > whole_bytes_max) {
            return give_up({Verdict::refused, kvstore::Status::too_large,
                            "the results of the transaction's steps exceed " + std::to_string(whole_bytes_max >> 20U) +
                                " MiB; read large ranges outside the transaction"});
        }
        if (!kvstore::range_of(*steps_[at_]).selection) {
            read->total.reset();
        }
        if (std::holds_alternative<kvstore::Put>(*steps_[at_])) {
            part() = kvstore::PutDone{std::move(*read)};
        } else if (const auto* erase = std::get_if<kvstore::Delete>(steps_[at_])) {
            const std::uint64_t keys = read->count;
            part() = kvstore::DeleteDone{keys, erase->want_previous ? std::optional(std::move(*read)) : std::nullopt};
        } else {
            part() = std::move(*read);
        }
        ++at_;
        go_on();
    }

    void give_up(Failure failure) {
        if (answer_.result.path->changed) {
            failure = {.verdict = Verdict::maybe_applied,
                       .why = "the transaction was applied at revision " + std::to_string(answer_.revision.value) +
                              ", but its result cannot be read: " + failure.why,
                       .revision = answer_.revision,
                       .undecryptable = failure.undecryptable,
                       .applied = true};
        }
        done_(std::unexpected(std::move(failure)));
    }

    Client& client_;
    const kvstore::Txn txn_;
    WholeTxn answer_;
    OnWholeTxn done_;
    CallOptions call_;
    PageGate gate_;
    kvstore::Steps steps_;
    bool is_lost_ = false;
    std::size_t at_ = 0;
    std::size_t bytes_ = 0;
};

}  // namespace

void make_whole(Client& client, kvstore::Txn txn, WholeTxn answer, OnWholeTxn done, CallOptions call) {
    std::make_shared<Completion>(client, std::move(txn), std::move(answer), std::move(done), std::move(call))->begin();
}

void complete_write(Client& client, kvstore::Txn txn, const WriteResult& written, OnWholeTxn done, CallOptions call,
                    PageGate gate) {
    auto result = answer_to(written).and_then(
        [&] { return kvstore::decode_txn_result(written.outcome.result).transform_error(undecodable); });
    if (!result) {
        return done(std::unexpected(std::move(result.error())));
    }
    std::make_shared<Completion>(client, std::move(txn), WholeTxn{std::move(*result), written.outcome.revision},
                                 std::move(done), std::move(call), std::move(gate))
        ->begin();
}

void write_whole(Client& client, kvstore::Txn txn, OnWholeTxn done, CallOptions call, PageGate gate) {
    txn.want_path = true;
    auto take = [&client, txn, call, gate = std::move(gate),
                 done = std::move(done)](const WriteResult& written) mutable {
        complete_write(client, std::move(txn), written, std::move(done), call, gate);
    };
    client.write(std::move(txn), std::move(take), call);
}

}  // namespace loyal::client
