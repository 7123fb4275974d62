// Implements etcd's KV service: Range, Put, DeleteRange, Txn and Compact.
#include <spdlog/spdlog.h>

#include <algorithm>
#include <utility>

#include "base/overloaded.h"
#include "client/recipes/range_delete.h"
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

using Execute = decltype(&client::write_whole);

// Executes `txn`. A large result is counted until the response is encoded, and each further page waits for memory.
void transact(Backend& backend, const CallPtr& call, kvstore::Txn txn, Execute execute,
              std::function<void(const ExecutedPtr&)> done) {
    const ListMemory::ListPtr opened = backend.shared.lists->open(call->lane, call->gone.get_token());
    call->reserved.push_back(opened);
    const std::weak_ptr list = opened;
    auto gate = [&shared = backend.shared, list](std::size_t bytes, Task read_page) {
        shared.post([&shared, list, bytes, read = std::move(read_page)] {
            const ListMemory::ListPtr alive = list.lock();
            if (!alive) {
                return read();
            }
            shared.lists->resize(*alive, bytes);
            shared.lists->await_page(alive, read);
        });
    };
    const auto executed = std::make_shared<Executed>(Executed{txn});
    auto count = [&backend, list, executed, done = std::move(done)](const HeldBytes&) {
        if (const auto alive = list.lock(); alive && alive->bytes() + executed->bytes > ListMemory::small_bytes_max) {
            backend.shared.lists->resize(*alive, executed->bytes);
        }
        done(executed);
    };
    auto take = [&buffers = backend.shared.buffers, executed,
                 next = backend.back<HeldBytes>(std::move(count), call->lane)](TxnAnswer answer) {
        executed->bytes = answer ? result_bytes(*answer) : 0;
        executed->answer = std::move(answer);
        next(buffers.hold(executed->bytes));
    };
    execute(backend.client(), std::move(txn), std::move(take), Backend::options_of(*call), std::move(gate));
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

// A write that is known to have changed keys is logged, because its caller may have left. Unless it then timed out, it
// gets a code that etcd clients do not retry.
void fail_write(Backend& backend, Call& call, const client::Failure& failure) {
    if (failure.applied) {
        spdlog::warn("event=write_incomplete revision={} why={:?}", failure.revision.value, failure.why);
        if (!failure.timed_out) {
            return backend.fail(call, Ending{Code::failed_precondition, failure.why});
        }
    }
    backend.fail(call, failure);
}

// Serves a call with one transaction. `complete` fills the response, whose header is set, and can run on any thread.
template <class Response, class Complete>
void serve_with_txn(Backend& backend, const CallPtr& call, kvstore::Txn txn, Complete complete,
                    Execute execute = client::write_whole) {
    const auto done = [&backend, call, complete](const ExecutedPtr& executed) {
        if (!executed->answer) {
            return fail_write(backend, *call, executed->answer.error());
        }
        auto build = [complete, response = backend.response_at<Response>(executed->answer->revision)](
                         const Executed& result) mutable {
            complete(response, result);
            return std::move(response);
        };
        encode_result(*call, executed, std::move(build),
                      [&backend, call](const EncodedField& all) { backend.finish(*call, Response(), {&all, 1}); });
    };
    const Backend::Weight weight = Backend::weight_of(txn);
    backend.start(Backend::Access::write, call, weight,
                  [&backend, call, done, execute, txn = std::move(txn)]() mutable {
                      transact(backend, call, std::move(txn), execute, done);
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
    return std::ranges::all_of(txn.success(), fits) && std::ranges::all_of(txn.failure(), fits);
}

// Executes a transaction whose only step is a range delete, even if the range is too large for one transaction.
void execute_range_delete(client::Client& client, kvstore::Txn txn, client::OnWholeTxn done, client::CallOptions call,
                          client::PageGate gate) {
    auto take = [done = std::move(done)](client::Answer<client::DeletedRange> answer) {
        done(std::move(answer).transform([](client::DeletedRange&& deleted) {
            client::WholeTxn whole{{}, deleted.revision};
            whole.result.parts.emplace().emplace_back(std::move(deleted.done));
            return whole;
        }));
    };
    client::delete_range(client, std::get<kvstore::Delete>(std::move(txn.then.front())), std::move(take),
                         {.call = std::move(call), .gate = std::move(gate)});
}

// Changes nothing, so it needs no permission to compact.
void acknowledge_compact(Backend& backend, const CallPtr& call, std::int64_t revision) {
    auto done = [&backend, call, revision](const client::Answer<kvstore::Revision>& now) {
        if (!backend.goes_on(*call, now)) {
            return;
        }
        if (revision > outer(*now)) {
            return backend.fail(*call, errors::future_revision.error());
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
    kvstore::Delete keys = TRY(translate(request));
    const Execute execute = keys.end ? execute_range_delete : client::write_whole;
    const auto complete = [](auto& response, const Executed& executed) {
        fill(response, std::get<kvstore::DeleteDone>(executed.answer->result.parts->front()));
    };
    serve_with_txn<etcd::DeleteRangeResponse>(backend, call, {{}, {std::move(keys)}, {}}, complete, execute);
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
