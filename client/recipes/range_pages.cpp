#include "client/recipes/range_pages.h"

#include <algorithm>

#include "base/limits.h"
#include "client/recipes/page_read.h"

namespace loyal::client {

namespace {

ReadResult finish_page_read(Client& client, PageRead read, std::optional<StaleSource>& stale, const CallOptions& call) {
    while (true) {
        ReadResult result = stale               ? client.read_stale_sync(read.request(), stale->from, call)
                            : read.is_ordered() ? client.read_in_order_sync(read.request(), call)
                                                : client.read_sync(read.request(), call);
        if (read.take(result)) {
            return result;
        }
        if (stale && !result.replicas.empty()) {
            stale->from = result.replicas.front();  // another replica may not have this one's revision yet
        }
    }
}

}  // namespace

RangePages::RangePages(Client& client, kvstore::Range range, std::uint64_t limit, std::optional<StaleSource> stale,
                       CallOptions call)
    : client_(client),
      range_(std::move(range)),
      left_(limit == 0 || range_.count_only ? UINT64_MAX : limit),
      stale_(stale),
      call_(std::move(call)) {}

ReadResult RangePages::read_page() {
    return finish_page_read(client_, PageRead(range_), stale_, call_);
}

// Fixes the revision for all pages. A fast read's revision is one replica's claim; an ordered read's is agreed.
Answer<void> RangePages::pin(ReadResult& page) {
    if (stale_) {
        stale_->from = page.replicas.front();
    } else {
        page = finish_page_read(client_, PageRead(range_, true), stale_, call_);
        TRY(answer_to(page));
    }
    if (range_.at && *range_.at <= page.hlc) {
        pinned_ = true;  // later blocks have later times
    } else if (page.revision.value != 0) {
        range_.at.reset();
        range_.revision = page.revision;
    }
    return {};
}

std::uint32_t page_limit(std::uint64_t wanted) {
    return static_cast<std::uint32_t>(
        std::min<std::uint64_t>(wanted == 0 ? UINT64_MAX : wanted, limits::range_items_max));
}

void continue_behind(kvstore::Range& range, const Bytes& last) {
    if (range.reverse) {
        range.end = last;  // exclusive
    } else {
        range.begin = kvstore::key_after(last);
    }
}

RangePages::Iterator& RangePages::Iterator::operator++() {
    const Answer<bool> got = page_ ? pages_->next(*page_) : Answer<bool>(false);
    if (!got) {
        page_ = tl::unexpected(got.error());
    } else if (!*got) {
        pages_ = nullptr;
    }
    return *this;
}

Answer<bool> RangePages::next(ReadResult& page) {
    if (done_) {
        return false;
    }
    if (range_.selection) {
        return tl::unexpected(Failure{Verdict::refused, kvstore::Status::invalid,
                                      "a range with a selection cannot be read page by page; use read_whole()"});
    }
    range_.limit = page_limit(left_);
    page = read_page();
    if (const Answer<void> answer = answer_to(page); !answer) {
        Failure failure = answer.error();
        if (!first_ && page.status == kvstore::Status::compacted) {
            failure.why =
                "the revision being read was compacted during the read, so the result is incomplete; retry, or keep "
                "more revisions (history_revisions)";
        }
        return tl::unexpected(std::move(failure));
    }
    const auto goes_on = [&] {
        return page.range.more && range_.end && !page.range.items.empty() && page.range.items.size() < left_;
    };
    if (goes_on() && !is_pinned()) {
        TRY(pin(page));
    }
    first_ = false;
    more_ = page.range.more;
    done_ = !goes_on();
    if (!range_.count_only) {
        left_ -= std::min<std::uint64_t>(left_, page.range.items.size());
    }
    if (!done_) {
        continue_behind(range_, page.range.items.back().key);
    }
    return true;
}

}  // namespace loyal::client
