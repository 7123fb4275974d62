// Implements etcd's KV service: Range, Put, DeleteRange, Txn and Compact.
#include <spdlog/spdlog.h>

#include <utility>

#include "client/recipes/delete_check.h"
#include "client/recipes/page_read.h"
#include "client/recipes/whole_range.h"
#include "client/recipes/whole_txn.h"
#include "gateway/etcd/read_cache.h"
#include "gateway/etcd/services.h"

namespace loyal::gateway {

namespace {

using TxnAnswer = client::Answer<client::WholeTxn>;

// Deletes a range at one revision if it fits in one operation, and otherwise in parts, starting at the first key. If a
// prefix rule overlaps the range, a dry run of all parts comes first.
class Deletion : public std::enable_shared_from_this<Deletion> {
 public:
    Deletion(Backend& backend, CallPtr call, kvstore::Delete keys)
        : backend_(backend), call_(std::move(call)), rest_(std::move(keys)) {}

    void erase_up_to(const std::optional<Bytes>& end, bool is_last) {
        kvstore::Delete part = rest_;
        part.end = end;
        auto done = [self = shared_from_this(), end, is_last](const TxnAnswer& answer) {
            self->erased(end, is_last, answer);
        };
        kvstore::Txn txn = dry_run_from_ ? client::dry_run_of(part) : kvstore::Txn{{}, {part}, {}};
        client::write_whole(backend_.client(), std::move(txn), backend_.back<TxnAnswer>(done),
                            Backend::options_of(*call_));
    }

 private:
    void erased(const std::optional<Bytes>& end, bool is_last, const TxnAnswer& answer) {
        if (!answer && answer.error().status == kvstore::Status::too_large && end && part_keys_ > 1) {
            part_keys_ /= 2;
            return std::exchange(has_read_rules_, true) ? find_part() : read_rules();
        }
        if (answer) {
            fill(response_, std::get<kvstore::DeleteDone>(answer->result.parts->front()));
        } else if (!dry_run_from_ || answer.error().status != client::dry_run_passed) {
            return give_up(answer.error());
        }
        if (is_last) {
            return finish(answer ? answer->revision : kvstore::Revision());
        }
        if (response_.ByteSizeLong() > client::whole_bytes_max) {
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
        backend_.finish(*call_, response_);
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
    kvstore::Delete rest_;
    std::uint32_t part_keys_ = 2 * limits::range_items_max;
    bool has_read_rules_ = false;
    std::optional<Bytes> dry_run_from_;  // The start of the range. Set only during the dry run.
    etcd::DeleteRangeResponse response_;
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
    backend.read_revision(Backend::options_of(*call), std::move(done));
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
    auto done = [&backend, call](const TxnAnswer& answer) {
        if (backend.goes_on(*call, answer)) {
            auto response = backend.response_at<etcd::PutResponse>(answer->revision);
            fill(response, std::get<kvstore::PutDone>(answer->result.parts->front()));
            backend.finish(*call, response);
        }
    };
    client::write_whole(backend.client(), {{}, {std::move(put)}, {}}, backend.back<TxnAnswer>(done),
                        Backend::options_of(*call));
    return {};
}

Reply<void> serve_delete_range(Backend& backend, const CallPtr& call, const etcd::DeleteRangeRequest& request) {
    const kvstore::Delete keys = TRY(translate(request));
    std::make_shared<Deletion>(backend, call, keys)->erase_up_to(keys.end, true);
    return {};
}

Reply<void> serve_txn(Backend& backend, const CallPtr& call, const etcd::TxnRequest& request) {
    kvstore::Txn txn = TRY(translate(request));
    if (!backend.check_alarms() && !kvstore::takes_no_room(txn)) {
        return errors::no_space;
    }
    auto done = [&backend, call, txn](const TxnAnswer& answer) {
        if (backend.goes_on(*call, answer)) {
            auto response = backend.response_at<etcd::TxnResponse>(answer->revision);
            fill(response, txn, answer->result);
            backend.finish(*call, response);
        }
    };
    client::write_whole(backend.client(), std::move(txn), backend.back<TxnAnswer>(std::move(done)),
                        Backend::options_of(*call));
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
    // more, or while the cluster feature version does not support it.
    const kvstore::Compact all{inner(request.revision())};
    if (backend.client().session_status().disks_full) {
        backend.write(call, all);
        return {};
    }
    auto done = [&backend, call, all](const client::WriteResult& written) {
        if (written.malformed) {
            backend.write(call, all);
        } else if (backend.goes_on(*call, client::answer_to(written))) {
            backend.finish(*call, backend.response_at<etcd::HeaderResponse>(written.outcome.revision));
        }
    };
    backend.client().write(kvstore::Compact{all.revision, true}, backend.back<client::WriteResult>(std::move(done)),
                           Backend::options_of(*call));
    return {};
}

}  // namespace loyal::gateway
