#include "client/recipes/range_pages.h"

#include <algorithm>

#include "base/limits.h"
#include "client/loop/host_program.h"
#include "client/recipes/range_reader.h"

namespace loyal::client {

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

RangePages::RangePages(Client& client, kvstore::Range range, std::uint64_t limit, std::optional<StaleSource> stale,
                       CallOptions call, PageRevisions revisions)
    : reader_(std::make_shared<RangeReader>(client, std::move(range), std::move(call), limit, stale, revisions)) {}

RangePages::Iterator& RangePages::Iterator::operator++() {
    const Answer<bool> got = page_ ? pages_->next(*page_) : Answer<bool>(false);
    if (!got) {
        page_ = std::unexpected(got.error());
    } else if (!*got) {
        pages_ = nullptr;
    }
    return *this;
}

Answer<bool> RangePages::next(ReadResult& page) {
    if (ahead_.valid()) {
        assert_may_block(reader_->client());
        page = ahead_.get();
    } else if (reader_->is_done()) {
        return false;
    } else if (reader_->rest().selection) {
        return std::unexpected(Failure{Verdict::refused, kvstore::Status::invalid,
                                       "a range with a selection cannot be read page by page; use read_whole()"});
    } else {
        page = reader_->next_sync();
    }
    if (Answer<void> answer = answer_to(page); !answer) {
        if (store_revision_ && page.status == kvstore::Status::compacted) {
            answer.error().why =
                "the revision being read was compacted during the read, so the result is incomplete; retry, or keep "
                "more revisions (history_revisions)";
        }
        return std::unexpected(std::move(answer.error()));
    }
    store_revision_ = store_revision_.value_or(page.revision);
    revision_ = reader_->rest().revision;
    page.revision = revision_.value_or(page.revision);
    more_ = page.range.more;
    if (!reader_->is_done()) {
        const auto promise = std::make_shared<std::promise<ReadResult>>();
        ahead_ = promise->get_future();
        reader_->next([promise](const ReadResult& result) { promise->set_value(result); });
    }
    return true;
}

}  // namespace loyal::client
