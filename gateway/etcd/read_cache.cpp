#include "gateway/etcd/read_cache.h"

#include <algorithm>

#include "client/placeholders.h"
#include "gateway/etcd/translation.h"

namespace loyal::gateway {

namespace {

using client::WatchNews;
using kvstore::Revision;

constexpr std::size_t prefixes_max = 64;
constexpr std::uint64_t quick_hit_keys_max = 256;  // A hit that may visit more keys is scheduled as bulk work.
constexpr Revision unreachable_revision(INT64_MAX);
// While the large hits that clients have not received yet exceed `unsent_bytes_max`, further ones go to the cluster,
// whose window paces them. A burst of lists would otherwise exceed the budget of the gateway's buffers.
constexpr std::size_t large_hit_bytes = 32U << 10U, unsent_bytes_max = 64U << 20U;
// While at least `busy_reads_min` reads of a prefix await their probes, its next batch keeps growing until a probe
// returns. `batch_delay_max` limits the latency that this adds if the replicas are distant or slow.
constexpr std::size_t busy_reads_min = 16;
constexpr std::chrono::milliseconds batch_delay_max(2);

// Counts a large result in `unsent` until its last key has been sent or discarded. Returns false if `unsent` is full.
bool count_until_sent(EncodedRange& result, const std::shared_ptr<std::size_t>& unsent) {
    const std::size_t bytes = result.bytes();
    if (bytes < large_hit_bytes) {
        return true;
    }
    if (*unsent >= unsent_bytes_max) {
        return false;
    }
    *unsent += bytes;
    const EncodedField last = result.kvs.back();
    result.kvs.back() = EncodedField(last.get(), [last, unsent, bytes](const std::string*) { *unsent -= bytes; });
    return true;
}

bool is_cacheable(const kvstore::Range& range) {
    const auto holds_all = [](const kvstore::Revisions& filter) {
        return filter.hold(Revision(0)) && filter.hold(Revision(UINT64_MAX));
    };
    const kvstore::Selection selection = range.selection.value_or(kvstore::Selection());
    return !range.reverse && !range.keys_only && !range.count_only && !range.at && !range.history &&
           selection.order == kvstore::SortBy::key && holds_all(selection.created) && holds_all(selection.modified);
}

std::int64_t cost_of(const EncodedRange& result) {
    return cache_cost::read(result.kvs.size(), result.bytes());
}

}  // namespace

struct ReadCache::Prefix {
    std::string text;
    std::optional<CachedRange> content;  // Absent once the prefix is dropped.
    client::WatchId feed{};
    // The hits' savings, less the cost of the feed and the probes, in estimated microseconds of CPU time (cache_cost).
    std::int64_t credit = cache_cost::admission;  // The prefix is dropped when this falls below 0.
    std::uint64_t last_used = 0;                  // The number of all hits and misses at its last read.
    std::vector<Read> batch{};                    // The reads whose probe has not been sent yet.
    std::uint64_t batch_number = 0;               // Tells a deferred task whether its batch has already been sent.
    std::size_t probed_reads = 0;                 // The number of reads whose probe is in flight.
};

// ---- Reads

// Prefixes can be nested. The longest one serves a read, because its feed is the cheapest.
ReadCache::PrefixPtr ReadCache::covering(const kvstore::Range& range) const {
    if (prefixes_.empty() || !is_cacheable(range)) {
        return nullptr;
    }
    const std::string_view wanted = prefix_of(range);
    PrefixPtr longest;
    for (const PrefixPtr& each : prefixes_) {
        if (wanted.starts_with(each->text) && (!longest || each->text.size() > longest->text.size())) {
            longest = each;
        }
    }
    return longest;
}

void ReadCache::read(kvstore::Range range, client::CallOptions options, Done done) {
    Read read{std::move(range), std::move(options), std::move(done), port_.caller()};
    const PrefixPtr prefix = covering(read.range);
    if (prefix) {
        prefix->last_used = counters_.hits + counters_.misses;
    }
    // A probe is worthwhile only if the cache has the result, or probably will once the feed has caught up.
    if (!prefix || !prefix->content->expects(read.range)) {
        ++counters_.misses;
        return read_from_cluster(std::move(read));
    }
    prefix->batch.push_back(std::move(read));
    if (prefix->batch.size() == 1) {
        schedule_probe(prefix);
    }
}

void ReadCache::schedule_probe(const PrefixPtr& prefix) {
    auto send = [this, prefix, number = prefix->batch_number] {
        if (prefix->batch_number == number) {
            send_probe(prefix);
        }
    };
    if (prefix->probed_reads < busy_reads_min) {
        port_.defer(std::move(send));
    } else {
        port_.defer_for(batch_delay_max, std::move(send));
    }
}

// The result is added only to a prefix that has been cached throughout the read. That ensures that no rollback and no
// keyring change happened between the read and the insertion.
void ReadCache::read_from_cluster(Read read) {
    auto take = [this, prefix = covering(read.range), range = read.range, done = std::move(read.done)](
                    const client::Answer<EncodedRange>& result, const kvstore::RangeResult& plain) {
        // A placeholder must not be cached, because a read of that key alone has to fail with the cause.
        if (!result || plain.items.size() > cached_list_keys_max || result->bytes() >= bytes_max_ / 2 ||
            !is_cacheable(range) || client::holds_placeholder(plain)) {
            return done(result);
        }
        if (prefix && prefix->content) {
            prefix->content->add(range, plain.items, *result);
            evict_excess();
        } else if (prefixes_.size() < prefixes_max && !covering(range)) {
            if (auto text = admission_.note_read(range, plain, cost_of(*result))) {
                open(std::move(*text), result->revision);
            }
        }
        done(result);
    };
    port_.read_whole(std::move(read.range), read.options, std::move(take));
}

// The probe requests values: a keys-only probe would also succeed for the `auditor` role, which may list keys but not
// read their values. It reads at the oldest revision that the batch names, which shows whether that is compacted. If no
// read names a revision, the probe names a future one, so that the replicas check the permission and read nothing.
void ReadCache::send_probe(const PrefixPtr& prefix) {
    std::vector<Read> batch = std::exchange(prefix->batch, {});
    ++prefix->batch_number;
    if (!prefix->content) {
        return on_probe(prefix, batch, {}, {});
    }
    Revision oldest = unreachable_revision;
    for (const Read& read : batch) {
        oldest = std::min(oldest, read.range.revision.value_or(oldest));
    }
    ++counters_.probes;
    prefix->probed_reads += batch.size();
    const Bytes begin = bytes_of(prefix->text);
    auto done = [this, prefix, batch = std::move(batch),
                 floor = prefix->content->position()](const client::ReadResult& probe) mutable {
        prefix->probed_reads -= batch.size();
        if (!prefix->batch.empty()) {
            send_probe(prefix);
        }
        on_probe(prefix, batch, probe, floor);
    };
    port_.probe({.begin = begin, .end = kvstore::end_of_prefix(begin), .limit = 1, .revision = oldest},
                std::move(done));
}

// `floor` is the feed's position when the probe was sent. Only a rollback can put the store below it.
void ReadCache::on_probe(const PrefixPtr& prefix, std::vector<Read>& batch, const client::ReadResult& probe,
                         Revision floor) {
    const bool is_permitted =
        probe.ok || probe.status == kvstore::Status::future_revision || probe.status == kvstore::Status::compacted;
    if (probe.denied || probe.rolled_back || (is_permitted && probe.revision < floor)) {
        drop(*prefix, probe.denied);
    }
    // The reads split the probe's cost evenly. `unpaid` is the part not yet assigned, in microseconds like `credit`.
    std::int64_t unpaid = cache_cost::read(0, probe.result.size());
    std::int64_t reads_left = std::ssize(batch);
    for (Read& read : batch) {
        const bool is_confirmed = is_permitted && (probe.ok || !read.range.revision) && prefix->content &&
                                  prefix->content->position() >= probe.revision;
        // A large hit takes long to assemble, so the scheduler is told that its task is bulk work.
        const bool is_bulk = is_confirmed && prefix->content->keys_in(read.range) > quick_hit_keys_max;
        const std::int64_t cost = unpaid / reads_left--;
        unpaid -= cost;
        const LanePtr lane = std::move(read.lane);
        auto task = [this, prefix, is_confirmed, cost, each = std::move(read)]() mutable {
            serve(*prefix, std::move(each), is_confirmed, cost);
        };
        port_.defer_in(lane, std::move(task), is_bulk);
    }
}

// The feed may have advanced since the probe. Its position is still a committed revision, and not before the probe's.
void ReadCache::serve(Prefix& prefix, Read read, bool is_confirmed, std::int64_t probe_cost) {
    const bool may_hit = is_confirmed && prefix.content && !read.options.stop.stop_requested();
    if (auto result = may_hit ? prefix.content->find(read.range) : std::nullopt;
        result && count_until_sent(*result, unsent_bytes_)) {
        ++counters_.hits;
        add_credit(prefix, cost_of(*result) - probe_cost);
        return read.done(std::move(*result));
    }
    ++counters_.fallbacks;
    add_credit(prefix, -cache_cost::probe - probe_cost);  // The read has lost a round trip.
    read_from_cluster(std::move(read));
}

// ---- Feeds

// The feed is not shared with etcd watches, because each of them would have to process the frequent
// progress notifications that the feed requests, which report the revision reached even if no key has changed.
void ReadCache::open(std::string text, Revision start) {
    const Bytes begin = bytes_of(text);
    const auto prefix = std::make_shared<Prefix>(Prefix{std::move(text), CachedRange(start)});
    const auto on_watch = [this, weak = std::weak_ptr(prefix)](const WatchNews& news) {
        if (const PrefixPtr alive = weak.lock(); alive && alive->content) {
            on_news(*alive, news);
        }
    };
    prefix->feed = port_.watch({.begin = begin,
                                .end = kvstore::end_of_prefix(begin),
                                .from = start.next(),
                                .progress_ms = limits::watch_progress_ms,
                                .whole_revisions = true,
                                .prompt = true,
                                .no_placeholders = true},
                               on_watch);
    prefixes_.push_back(prefix);
}

void ReadCache::on_news(Prefix& prefix, const WatchNews& news) {
    if (news.kind == WatchNews::Kind::ended || news.kind == WatchNews::Kind::behind) {
        return drop(prefix, true);
    }
    prefix.content->apply(news);
    if (!news.changes.empty()) {
        std::int64_t cost = cache_cost::notification;
        for (const kvstore::Change& change : news.changes) {
            cost += cache_cost::change(change.key.size() + change.now.value.size());
        }
        add_credit(prefix, -cost);
        evict_excess();
    }
}

// ---- Limits

void ReadCache::add_credit(Prefix& prefix, std::int64_t amount) {
    prefix.credit = std::min(prefix.credit + amount, cache_cost::credit_max);
    if (prefix.credit < 0) {
        drop(prefix, true);
    }
}

// The caller must hold a pointer to the prefix.
void ReadCache::drop(Prefix& prefix, bool backs_off) {
    if (!prefix.content) {
        return;
    }
    port_.discard(std::make_shared<CachedRange>(std::move(*prefix.content)));
    prefix.content.reset();
    port_.unwatch(prefix.feed);
    if (backs_off) {
        admission_.back_off(prefix.text);
    }
    std::erase_if(prefixes_, [](const PrefixPtr& each) { return !each->content; });
}

void ReadCache::clear() {
    for (const PrefixPtr& prefix : std::vector(prefixes_)) {
        drop(*prefix, false);
    }
}

void ReadCache::resize(std::size_t bytes_max) {
    bytes_max_ = bytes_max;
    evict_excess();
}

void ReadCache::add_counters(const Counters& more) {
    counters_.hits += more.hits;
    counters_.misses += more.misses;
    counters_.fallbacks += more.fallbacks;
    counters_.probes += more.probes;
}

void ReadCache::tick() {
    admission_.tick();
    for (const PrefixPtr& prefix : std::vector(prefixes_)) {
        add_credit(*prefix, -cache_cost::tick);
    }
}

std::size_t ReadCache::bytes() const {
    std::size_t sum = 0;
    for (const PrefixPtr& prefix : prefixes_) {
        sum += prefix->content->bytes();
    }
    return sum;
}

void ReadCache::evict_excess() {
    const auto goes_first = [](const PrefixPtr& a, const PrefixPtr& b) {
        return std::pair(a->content->bytes() == 0, a->last_used) < std::pair(b->content->bytes() == 0, b->last_used);
    };
    while (bytes() > bytes_max_) {
        (*std::ranges::min_element(prefixes_, goes_first))->content->evict();
    }
}

}  // namespace loyal::gateway
