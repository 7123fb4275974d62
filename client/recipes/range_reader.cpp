#include "client/recipes/range_reader.h"

#include <algorithm>
#include <utility>

namespace loyal::client {

RangeReader::RangeReader(Client& client, kvstore::Range range, CallOptions call, std::uint64_t limit,
                         std::optional<StaleSource> stale, PageRevisions revisions)
    : client_(client), call_(std::move(call)), stale_(stale), revisions_(revisions) {
    const auto bound = [&range](std::uint64_t items) { return items == 0 || range.count_only ? UINT64_MAX : items; };
    start_.left = std::min(bound(limit), bound(range.limit));
    start_.rest = std::move(range);
    position_ = start_;
}

PageRead RangeReader::request() const {
    kvstore::Range page = position_.rest;
    page.limit = page_limit(position_.left);
    return PageRead(std::move(page), in_order_, stale_);
}

// Without `exact_revision`, the revision of a result is one replica's claim.
CallOptions RangeReader::call() const {
    const bool chooses_revision = revisions_ == PageRevisions::same && rest().end && !rest().revision;
    CallOptions call = call_;
    call.exact_revision = !position_.is_pinned && (call.exact_revision || chooses_revision);
    return call;
}

void RangeReader::next(Client::OnRead done) {
    auto on_page = [self = shared_from_this(), done = std::move(done)](const ReadResult& page) mutable {
        self->take(page) ? done(page) : self->next(std::move(done));
    };
    read_page(client_, request(), std::move(on_page), call());
}

ReadResult RangeReader::next_sync() {
    while (true) {
        if (ReadResult page = read_page_sync(client_, request(), call()); take(page)) {
            return page;
        }
    }
}

bool RangeReader::starts_again(kvstore::Status status) {
    if (status != kvstore::Status::compacted || start_.rest.revision || start_.rest.at || restarts_ == restarts_max) {
        return false;
    }
    ++restarts_;
    position_ = start_;
    return true;
}

bool RangeReader::take(const ReadResult& page) {
    if (!page.ok) {
        return position_.is_pinned || !starts_again(page.status);
    }
    kvstore::Range& rest = position_.rest;
    const std::vector<kvstore::Item>& items = page.range.items;
    const bool has_more = page.range.more && rest.end && items.size() < position_.left;
    if (revisions_ == PageRevisions::same && !position_.is_pinned) {
        // Only an ordered read has an agreed time, which shows whether `at` is in the past.
        if (has_more && rest.at && !stale_ && !std::exchange(in_order_, true)) {
            return false;
        }
        pin(page, has_more);
    }
    position_.is_done = !has_more || items.empty();
    if (!position_.is_done) {
        position_.left -= items.size();
        rest.selection.reset();
        continue_behind(rest, items.back().key);
        position_.is_done = !rest.reverse && rest.begin.empty();  // No greater key is possible.
    }
    if (revisions_ == PageRevisions::latest) {
        start_ = position_;
        restarts_ = 0;
    }
    return true;
}

void RangeReader::pin(const ReadResult& page, bool has_more) {
    kvstore::Range& rest = position_.rest;
    position_.is_pinned = true;
    in_order_ = false;
    if (stale_) {
        stale_->from = page.replicas.front();  // Another replica may not have this one's revision yet.
    }
    // A time in the past needs no revision, because later blocks have later times.
    if (rest.at ? has_more && *rest.at > page.hlc : !rest.revision) {
        rest.at.reset();
        rest.revision = page.revision;
    }
}

}  // namespace loyal::client
