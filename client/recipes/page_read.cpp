#include "client/recipes/page_read.h"

#include <algorithm>
#include <bit>

#include "base/limits.h"
#include "kvstore/store/store.h"

namespace loyal::client {

namespace {

// A scanning count finds a key that the page did not reach only if the state changed between the two reads.
constexpr int futile_counts_max = 3;
// In a stale read, one Byzantine replica can claim that a gap never ends. A real gap is limited by the history, because
// each key or version that a read skips is a change in it. A change takes more than 32 bytes there and costs less than
// 128 work units to skip, and each count-only read spends 400,000 units (kvstore::WorkLimits::operation).
constexpr std::uint64_t skips_max = limits::history_bytes_max / 32 * 128 / 400'000;
// A failed page read costs a replica far more than a count from the tree. A bisection therefore retries the page only
// after this many counts, and again whenever the number of counts has doubled.
constexpr std::uint64_t bisections_before_page = 16;

// Returns a key that halves the keys between `low` and `high`, or nullopt if there is none. An empty `high` means no
// upper bound. Repeated halving fixes one byte in about nine steps, so it ends whatever the replicas respond.
std::optional<Bytes> key_between(const Bytes& low, const Bytes& high) {
    if (!high.empty() && !kvstore::key_less(low, high)) {
        return std::nullopt;
    }
    Bytes middle(low.begin(), std::ranges::mismatch(low, high).in1);
    for (bool is_bounded = !high.empty(); middle.size() < limits::tree_key_bytes_max; is_bounded = false) {
        const std::size_t at = middle.size();
        const int below = at < low.size() ? low[at] : -1;
        const int above = is_bounded ? high[at] : UINT8_MAX + 1;
        const int highest = is_bounded && high.size() > at + 1 ? above : above - 1;  // A prefix of `high` is below it.
        if (below < highest) {
            middle.push_back(static_cast<std::uint8_t>((below + 1 + highest) / 2));
            return middle;
        }
        if (below < 0) {
            break;  // `high` directly follows `low`.
        }
        middle.push_back(low[at]);
    }
    return std::nullopt;
}

}  // namespace

kvstore::Range PageRead::request() const {
    kvstore::Range request = range_;
    request.count_only = range_.count_only || counting_;
    if (counting_ && middle_) {
        (range_.reverse ? request.begin : *request.end) = *middle_;
    }
    return request;
}

bool PageRead::take(ReadResult& result) {
    const bool is_last = counting_ ? take_count(result) : take_page(result);
    if (stale_ && !result.replicas.empty()) {
        stale_->from = result.replicas.front();  // another replica may not have this one's revision yet
    }
    if (is_last && pinned_ && result.ok) {
        result.revision = pinned_->revision;
        result.hlc = pinned_->hlc;
    }
    return is_last;
}

bool PageRead::take_page(const ReadResult& page) {
    const bool is_plain_range = range_.end && !range_.count_only && !range_.selection;
    counting_ = page.status == kvstore::Status::too_large && is_plain_range && futile_counts_ < futile_counts_max &&
                skips_ < skips_max && (!far_ || middle_);
    in_order_ = !range_.revision && !pinned_;  // only an ordered read has an agreed revision and time
    return !counting_;
}

bool PageRead::take_count(const ReadResult& count) {
    if (!count.ok) {
        return true;
    }
    if (in_order_) {
        pinned_ = Moment{count.revision, count.hlc};
        if (!range_.at || *range_.at > count.hlc) {
            range_.at.reset();
            range_.revision = count.revision;
        }
    }
    counting_ = in_order_ = false;
    const kvstore::RangeResult& counted = count.range;
    if (!counted.more) {
        if (counted.count == 0 && !far_) {
            return true;  // the rest of the range is empty, and this result equals an empty page
        }
        bisect(counted.count > 0);
    } else if (counted.count == 0 && !counted.items.empty()) {
        continue_behind(range_, counted.items.back().key);
        ++skips_;
        choose_middle();
    } else {
        ++futile_counts_;
    }
    return false;
}

void PageRead::bisect(bool has_keys) {
    if (!far_) {
        far_ = range_.reverse ? range_.begin : *range_.end;
    } else if (has_keys) {
        far_ = middle_;
    } else {
        (range_.reverse ? *range_.end : range_.begin) = *middle_;
    }
    choose_middle();
    ++bisections_;
    counting_ = middle_ && (bisections_ < bisections_before_page || !std::has_single_bit(bisections_));
}

void PageRead::choose_middle() {
    if (far_) {
        middle_ = range_.reverse ? key_between(*far_, *range_.end) : key_between(range_.begin, *far_);
    }
}

void read_page(Client& client, PageRead read, Client::OnRead done, const CallOptions& call) {
    kvstore::Range request = read.request();
    const bool is_ordered = read.is_ordered();
    const std::optional<StaleSource> stale = read.stale();
    auto take = [&client, read = std::move(read), done = std::move(done), call](const ReadResult& got) mutable {
        if (read.is_final(got)) {
            return done(got);  // A page can have megabytes, so it is not copied.
        }
        ReadResult result = got;
        if (read.take(result)) {
            return done(result);
        }
        read_page(client, std::move(read), std::move(done), call);
    };
    if (stale) {
        client.read_stale(std::move(request), std::move(take), stale->from, call);
    } else if (is_ordered) {
        client.read_in_order(std::move(request), std::move(take), call);
    } else {
        client.read(std::move(request), std::move(take), call);
    }
}

void read_page(Client& client, kvstore::Range range, Client::OnRead done, const CallOptions& call) {
    read_page(client, PageRead(std::move(range)), std::move(done), call);
}

ReadResult read_page_sync(Client& client, PageRead read, const CallOptions& call) {
    while (true) {
        ReadResult result = read.stale()        ? client.read_stale_sync(read.request(), read.stale()->from, call)
                            : read.is_ordered() ? client.read_in_order_sync(read.request(), call)
                                                : client.read_sync(read.request(), call);
        if (read.take(result)) {
            return result;
        }
    }
}

ReadResult read_page_sync(Client& client, kvstore::Range range) {
    return read_page_sync(client, PageRead(std::move(range)), {});
}

}  // namespace loyal::client
