// Implements etcd's KV service: Range, Put, DeleteRange, Txn and Compact.
#include <spdlog/spdlog.h>

#include <utility>

#include "base/overloaded.h"
#include "client/recipes/delete_check.h"
#include "client/recipes/page_read.h"
#include "client/recipes/whole_range.h"
#include "client/recipes/whole_txn.h"
#include "gateway/etcd/read_cache.h"
#include "gateway/etcd/services.h"

namespace loyal::gateway {

namespace {

using TxnAnswer = client::Answer<client::WholeTxn>;

// A transaction and its result.
struct Executed {
    kvstore::Txn txn;
    TxnAnswer answer{};
    std::size_t bytes = 0;  // The memory of the keys and values in `answer`.
};
using ExecutedPtr = std::shared_ptr<Executed>;

std::size_t result_bytes(const client::WholeTxn& whole) {
    std::size_t bytes = 0;
    for (const kvstore::TxnPart& part : *whole.result.parts) {
        bytes += std::visit(Overloaded{[](const kvstore::RangeResult& range) { return memory_of(range); },
                                       [](const auto& done) { return done.previous ? memory_of(*done.previous) : 0; }},
                            part);
    }
    return bytes;
}

// Returns the memory of the call's result, which is counted until the response is encoded.
std::weak_ptr<ListMemory::List> open_list(Backend& backend, Call& call) {
    const ListMemory::ListPtr list = backend.shared.lists->open(call.lane, call.gone.get_token());
    call.reserved.push_back(list);
    return list;
}

// Executes `txn`. A large result is added to `list`, and each of its further pages waits for memory.
void transact(Backend& backend, const CallPtr& call, const std::weak_ptr<ListMemory::List>& list, kvstore::Txn txn,
              std::function<void(const ExecutedPtr&)> done) {
    const std::size_t earlier = list.expired() ? 0 : list.lock()->bytes();
    auto gate = [&shared = backend.shared, list, earlier](std::size_t bytes, Task read_page) {
        shared.post([&shared, list, total = earlier + bytes, read = std::move(read_page)] {
            const ListMemory::ListPtr alive = list.lock();
            if (!alive) {
                return read();
            }
            shared.lists->resize(*alive, total);
            shared.lists->await_page(alive, read);
        });
    };
    const auto executed = std::make_shared<Executed>(Executed{txn});
    auto count = [&backend, list, earlier, executed, done = std::move(done)](const HeldBytes&) {
        if (const auto alive = list.lock(); alive && alive->bytes() + executed->bytes > ListMemory::small_bytes_max) {
            backend.shared.lists->resize(*alive, earlier + executed->bytes);
        }
        done(executed);
    };
    auto take = [&buffers = backend.shared.buffers, executed,
                 next = backend.back<HeldBytes>(std::move(count), call->lane)](TxnAnswer answer) {
        executed->bytes = answer ? result_bytes(*answer) : 0;
        executed->answer = std::move(answer);
        next(buffers.hold(executed->bytes));
    };
    client::write_whole_paced(backend.client(), std::move(txn), std::move(take), Backend::options_of(*call),
                              std::move(gate));
}

// Passes to `done` the encoding of the message that `build` makes from a result, and frees that result. A worker thread
// does this if the result is large.
template <class Build, class Done>
void encode_result(const Call& call, const ExecutedPtr& executed, Build build, Done done) {
    const auto field = std::make_shared<std::string>();
    auto work = [field, executed, build = std::move(build)]() mutable {
        *field = build(*executed).SerializeAsString();
        executed->answer->result = {};
    };
    if (executed->bytes > ListMemory::small_bytes_max) {
        return call.lane->offload(executed->bytes, std::move(work), [field, done] { done(field); });
    }
    work();
    done(field);
}

// Serves a call with one transaction. `complete` fills the response, whose header is set, and can run on any thread.
template <class Response, class Complete>
void serve_with_txn(Backend& backend, const CallPtr& call, kvstore::Txn txn, Complete complete) {
    const auto done = [&backend, call, complete](const ExecutedPtr& executed) {
        if (!backend.goes_on(*call, executed->answer)) {
            return;
        }
        auto build = [complete, response = backend.response_at<Response>(executed->answer->revision)](
                         const Executed& result) mutable {
            complete(response, result);
            return std::move(response);
        };
        encode_result(*call, executed, std::move(build), [&backend, call](const EncodedField& all) {
            backend.finish(*call, Response(), {&all, 1});
        });
    };
    const Backend::Weight weight = Backend::weight_of(txn);
    backend.start(Backend::Access::write, call, weight, [&backend, call, done, txn = std::move(txn)]() mutable {
        transact(backend, call, open_list(backend, *call), std::move(txn), done);
    });
}

// Subtracts the operations of `txn` from `left`, and returns false as soon as they exceed it.
bool count_operations(const etcd::TxnRequest& txn, std::size_t& left) {
    const auto fits = [&left](const etcd::RequestOp& each) {
        if (left == 0) {
            return false;
        }
        --left;
        return count_operations(each.request_txn(), left);
    };
    return std::all_of(txn.success().begin(), txn.success().end(), fits) &&
           std::all_of(txn.failure().begin(), txn.failure().end(), fits);
}

// Deletes a range at one revision if it fits in one operation, and otherwise in parts, starting at the first key. If a
// prefix rule overlaps the range, a dry run of all parts comes first.
class Deletion : public std::enable_shared_from_this<Deletion> {
 public:
    Deletion(Backend& backend, CallPtr call, kvstore::Delete keys)
        : backend_(backend), call_(std::move(call)), list_(open_list(backend, *call_)), rest_(std::move(keys)) {}

    void erase_up_to(const std::optional<Bytes>& end, bool is_last) {
        kvstore::Delete part = rest_;
        part.end = end;
        auto done = [self = shared_from_this(), end, is_last](const ExecutedPtr& executed) {
            self->erased(end, is_last, executed);
        };
        kvstore::Txn txn = dry_run_from_ ? client::dry_run_of(part) : kvstore::Txn{{}, {part}, {}};
        transact(backend_, call_, list_, std::move(txn), std::move(done));
    }

 private:
    void erased(const std::optional<Bytes>& end, bool is_last, const ExecutedPtr& executed) {
        const TxnAnswer& answer = executed->answer;
        if (!answer && answer.error().status == kvstore::Status::too_large && end && part_keys_ > 1) {
            part_keys_ /= 2;
            return std::exchange(has_read_rules_, true) ? find_part() : read_rules();
        }
        if (!answer) {
            const bool has_passed = dry_run_from_ && answer.error().status == client::dry_run_passed;
            return has_passed ? go_on(end, is_last, {}) : give_up(answer.error());
        }
        const auto keys = std::get<kvstore::DeleteDone>(answer->result.parts->front()).keys;
        response_.set_deleted(response_.deleted() + static_cast<std::int64_t>(keys));
        const auto build = [](const Executed& result) {
            etcd::DeleteRangeResponse part;
            fill(part, std::get<kvstore::DeleteDone>(result.answer->result.parts->front()));
            part.clear_deleted();
            return part;
        };
        auto done = [self = shared_from_this(), end, is_last, revision = answer->revision](const EncodedField& part) {
            self->previous_.push_back(part);
            self->go_on(end, is_last, revision);
        };
        encode_result(*call_, executed, build, std::move(done));
    }

    void go_on(const std::optional<Bytes>& end, bool is_last, kvstore::Revision revision) {
        if (is_last) {
            return finish(revision);
        }
        if (size_of(previous_) > client::whole_bytes_max) {
            return give_up({client::Verdict::refused, kvstore::Status::too_large, "the previous values are too large"});
        }
        rest_.key = *end;
        part_keys_ = std::min<std::uint32_t>(2 * part_keys_, limits::range_items_max);
        find_part();
    }

    void read_rules() {
        auto done = [self = shared_from_this()](const client::ReadResult& rules) {
            if (client::needs_dry_run(rules, self->rest_)) {
                self->dry_run_from_ = self->rest_.key;
            }
            self->find_part();
        };
        client::CallOptions options = Backend::options_of(*call_);
        options.raw_values = true;
        client::read_page(backend_.client(), kvstore::Range{bytes_of(kvstore::rules_key)},
                          backend_.back<client::ReadResult>(done), options);
    }

    // A part reaches from the first to the last key of a page, so that the delete need not scan the deleted keys around
    // them.
    void find_part() {
        auto done = [self = shared_from_this()](const client::ReadResult& page) {
            if (!page.ok) {
                return self->give_up(client::answer_to(page).error());
            }
            if (page.range.items.empty()) {
                return self->finish(page.revision);
            }
            self->rest_.key = page.range.items.front().key;
            self->erase_up_to(kvstore::key_after(page.range.items.back().key), !page.range.more);
        };
        client::CallOptions options = Backend::options_of(*call_);
        options.exact_revision = true;
        client::read_page(backend_.client(),
                          {.begin = rest_.key, .end = rest_.end, .limit = part_keys_, .keys_only = true},
                          backend_.back<client::ReadResult>(done), options);
    }

    // Sends the response, or starts to delete if the dry run has ended.
    void finish(kvstore::Revision revision) {
        if (dry_run_from_) {
            rest_.key = *dry_run_from_;
            dry_run_from_.reset();
            return find_part();
        }
        response_.MergeFrom(backend_.response_at<etcd::DeleteRangeResponse>(revision));
        backend_.finish(*call_, response_, previous_);
    }

    void give_up(client::Failure failure) {
        failure.verdict = response_.deleted() > 0 ? client::Verdict::maybe_applied : failure.verdict;
        if (failure.violates_rule && response_.deleted() > 0) {
            failure.why = std::to_string(response_.deleted()) + " keys were deleted; the rest was " + failure.why;
        }
        backend_.fail(*call_, failure);
    }

    Backend& backend_;
    CallPtr call_;
    std::weak_ptr<ListMemory::List> list_;
    kvstore::Delete rest_;
    std::uint32_t part_keys_ = 2 * limits::range_items_max;
    bool has_read_rules_ = false;
    std::optional<Bytes> dry_run_from_;  // The start of the range. Set only during the dry run.
    etcd::DeleteRangeResponse response_;
    std::vector<EncodedField> previous_;  // The `prev_kvs` of each part.
};

// Changes nothing, so it needs no permission to compact.
void acknowledge_compact(Backend& backend, const CallPtr& call, std::int64_t revision) {
    auto done = [&backend, call, revision](const client::Answer<kvstore::Revision>& now) {
        if (!backend.goes_on(*call, now)) {
            return;
        }
        if (revision > outer(*now)) {
            return backend.fail(*call, errors::future_revision.value());
        }
        if (backend.shared.compact_notice.is_due()) {
            spdlog::info("event=compact_ignored revision={} why={:?}", revision,
                         "--ignore-compact leaves the history to the cluster's retention");
        }
        backend.finish(*call, backend.response_at<etcd::HeaderResponse>(*now));
    };
    backend.start(Backend::Access::read, call, {},
                  [&backend, call, done] { backend.read_revision(Backend::options_of(*call), done); });
}

}  // namespace

// Reads are linearizable even if the request sets `serializable`, because a single replica may be Byzantine.
Reply<void> serve_range(Backend& backend, const CallPtr& call, const etcd::RangeRequest& request) {
    kvstore::Range range = TRY(translate(request));
    auto done = [&backend, call](const client::Answer<EncodedRange>& result) {
        if (backend.goes_on(*call, result)) {
            auto response = backend.response_at<etcd::RangeResponse>(result->revision);
            response.set_more(result->more);
            response.set_count(static_cast<std::int64_t>(result->count));
            call->reserved = result->reserved;
            backend.finish(*call, response, result->kvs);
        }
    };
    backend.cache().read(std::move(range), Backend::options_of(*call), std::move(done));
    return {};
}

Reply<void> serve_put(Backend& backend, const CallPtr& call, const etcd::PutRequest& request) {
    kvstore::Put put = TRY(translate(request));
    TRY(backend.check_alarms());
    if (!put.want_previous) {
        backend.write(call, std::move(put));
        return {};
    }
    serve_with_txn<etcd::PutResponse>(
        backend, call, {{}, {std::move(put)}, {}}, [](auto& response, const Executed& executed) {
            fill(response, std::get<kvstore::PutDone>(executed.answer->result.parts->front()));
        });
    return {};
}

Reply<void> serve_delete_range(Backend& backend, const CallPtr& call, const etcd::DeleteRangeRequest& request) {
    const kvstore::Delete keys = TRY(translate(request));
    backend.start(Backend::Access::write, call, Backend::weight_of({{}, {keys}, {}}), [&backend, call, keys] {
        std::make_shared<Deletion>(backend, call, keys)->erase_up_to(keys.end, true);
    });
    return {};
}

Reply<void> serve_txn(Backend& backend, const CallPtr& call, const etcd::TxnRequest& request) {
    if (std::size_t left = limits::txn_nodes_max; !count_operations(request, left)) {
        return errors::too_many_operations;  // Translating them all could take many turns.
    }
    kvstore::Txn txn = TRY(translate(request));
    if (!backend.check_alarms() && !kvstore::takes_no_room(txn)) {
        return errors::no_space;
    }
    serve_with_txn<etcd::TxnResponse>(backend, call, std::move(txn), [](auto& response, const Executed& executed) {
        fill(response, executed.txn, executed.answer->result);
    });
    return {};
}

Reply<void> serve_compact(Backend& backend, const CallPtr& call, const etcd::CompactionRequest& request) {
    if (request.revision() < 0) {
        return errors::compacted;
    }
    if (backend.shared.ignores_compact) {
        acknowledge_compact(backend, call, request.revision());
        return {};
    }
    if (request.revision() <= 1) {  // Nothing precedes revision 1, so just check that it is not compacted.
        backend.write(call, kvstore::Range{.begin = {0}, .count_only = true, .at = consensus::Hlc()});
        return {};
    }
    // A watch can start at the compaction revision if its changes are kept. They are not kept when disk space matters
    // more.
    const kvstore::Revision revision = inner(request.revision());
    auto done = [&backend, call](const client::WriteResult& written) {
        if (backend.goes_on(*call, client::answer_to(written))) {
            backend.finish(*call, backend.response_at<etcd::HeaderResponse>(written.outcome.revision));
        }
    };
    const auto compact = [&backend, call, revision, done] {
        backend.client().write(kvstore::Compact{revision, !backend.status().disks_full},
                               backend.back<client::WriteResult>(done), Backend::options_of(*call));
    };
    backend.start(Backend::Access::write, call, {},
                  [&backend, call, compact] { backend.refresh_status(compact, call->lane); });
    return {};
}

}  // namespace loyal::gateway
