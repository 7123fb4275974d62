#include "cli/data/write_pipeline.h"

#include <algorithm>
#include <mutex>
#include <set>

#include "base/sync/condition_variable.h"
#include "kvstore/operation/prefix_rules.h"

namespace loyal::cli {

struct WritePipeline::State {
    State(std::size_t operations_limit, std::size_t bytes_limit)
        : operations_max(operations_limit), bytes_max(bytes_limit) {}

    const std::size_t operations_max;
    const std::size_t bytes_max;
    mutable std::mutex mutex;
    ConditionVariable changed;
    const std::atomic<bool>* stop = nullptr;
    std::multiset<Bytes> keys;          // keys of the puts in flight
    std::multiset<std::uint64_t> tags;  // tags of the puts in flight
    std::size_t bytes = 0;
    PipelineSummary summary;

    void complete(const Bytes& key, std::size_t size, std::uint64_t tag, const client::WriteResult& result) {
        const Answer<void> answer = check_result(result);
        const std::lock_guard lock(mutex);
        keys.erase(keys.find(key));
        tags.erase(tags.find(tag));
        bytes -= size;
        if (answer) {
            ++summary.done;
        } else {
            ++(answer.error().exit == Exit::maybe_applied ? summary.unknown : summary.refused);
            // An unknown outcome takes precedence, because the user must learn that a put may have been applied.
            const bool worse = summary.failure && answer.error().exit == Exit::maybe_applied &&
                               summary.failure->exit != Exit::maybe_applied;
            if (!summary.failure || worse) {
                summary.failure = answer.error();
            }
            summary.failed_tag = summary.failed_tag == 0 ? tag : std::min(summary.failed_tag, tag);
        }
        changed.notify_all();
    }
};

WritePipeline::WritePipeline(client::Client& client, std::size_t operations_max, std::size_t bytes_max)
    : client_(client), state_(std::make_shared<State>(operations_max, bytes_max)) {}

WritePipeline::~WritePipeline() {
    (void)finish();
}

bool WritePipeline::submit(kvstore::Put put, std::uint64_t tag) {
    const Bytes key = put.key;
    const std::size_t size = key.size() + put.value.size();
    client::Order order = client::Order::any;
    {
        std::unique_lock lock(state_->mutex);
        const auto stopped = [&] { return state_->stop != nullptr && *state_->stop; };
        const auto ready = [&] {
            const bool has_capacity = state_->keys.size() < state_->operations_max &&
                                      (state_->bytes + size <= state_->bytes_max || state_->keys.empty());
            return stopped() || state_->summary.failure || has_capacity;
        };
        // Poll, because the signal handler that sets the flag cannot notify the condition variable.
        while (!state_->changed.wait_for(lock, std::chrono::milliseconds(100), ready)) {
        }
        if (stopped() || state_->summary.failure) {
            return false;
        }
        if (state_->keys.contains(key)) {
            order = client::Order::after_earlier_puts;
        }
        state_->keys.insert(key);
        state_->tags.insert(tag);
        state_->bytes += size;
    }
    const auto value = accepts_stored_ ? std::make_shared<const Bytes>(put.value) : nullptr;
    auto complete = [state = state_, reader = &client_, key, value, size, tag](const client::WriteResult& result) {
        const auto violation = result.violates_rule ? kvstore::decode_violation(result.outcome.result) : std::nullopt;
        if (!value || !violation || violation->flag != kvstore::seal_write_once) {
            return state->complete(key, size, tag, result);
        }
        reader->read(kvstore::Range{key}, [state, key, value, size, tag, result](const client::ReadResult& read) {
            const bool is_stored = read.ok && !read.range.items.empty() && read.range.items.front().value == *value;
            state->complete(key, size, tag, is_stored ? client::WriteResult() : result);
        });
    };
    client_.write(std::move(put), std::move(complete), {.order = order});
    return true;
}

std::uint64_t WritePipeline::answered() const {
    const std::lock_guard lock(state_->mutex);
    return state_->summary.done;
}

void WritePipeline::stop_when(const std::atomic<bool>& stop) {
    const std::lock_guard lock(state_->mutex);
    state_->stop = &stop;
}

std::uint64_t WritePipeline::done_below() const {
    const std::lock_guard lock(state_->mutex);
    const std::uint64_t under_way = state_->tags.empty() ? UINT64_MAX : *state_->tags.begin();
    return state_->summary.failure ? std::min(under_way, state_->summary.failed_tag) : under_way;
}

bool WritePipeline::settle(std::chrono::milliseconds limit) {
    std::unique_lock lock(state_->mutex);
    return state_->changed.wait_for(lock, limit, [&] { return state_->keys.empty(); });
}

PipelineSummary WritePipeline::finish() {
    std::unique_lock lock(state_->mutex);
    state_->changed.wait(lock, [&] { return state_->keys.empty(); });
    return state_->summary;
}

}  // namespace loyal::cli
