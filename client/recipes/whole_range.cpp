#include "client/recipes/whole_range.h"

#include <algorithm>

#include "client/recipes/gather.h"
#include "client/recipes/range_reader.h"
#include "kvstore/operation/selector.h"

namespace loyal::client {

namespace {

std::unexpected<Failure> whole_too_large() {
    return std::unexpected(Failure{
        Verdict::refused, kvstore::Status::too_large,
        "the result is larger than " + std::to_string(whole_bytes_max >> 20U) + " MiB; read the range page by page"});
}

// Passes the keys of several ranges through a Selector, which filters and sorts them.
class Gathering : public std::enable_shared_from_this<Gathering> {
 public:
    using Done = std::function<void(Answer<kvstore::RangeResult>)>;

    Gathering(Client& client, kvstore::Range range, std::vector<RangeSource> sources, Done done, CallOptions call,
              PageGate gate)
        : client_(client),
          range_(std::move(range)),
          order_(range_.selection.value_or(kvstore::Selection{}).order),
          selector_(range_, range_.limit == 0 ? SIZE_MAX : range_.limit, whole_bytes_max),
          sources_(std::move(sources)),
          done_(std::move(done)),
          call_(std::move(call)),
          gate_(std::move(gate)) {}

    void go_on() {
        if (sources_.empty() || (selector_.has_more() && range_.limit == 0)) {
            return finish();
        }
        // If keys arrive in the requested order, those beyond the limit only need to be counted.
        const bool is_past_limit = is_first_source_ && order_ == kvstore::SortBy::key && selector_.has_more();
        const bool counts = sources_.back().without.empty() && (range_.count_only || is_past_limit);
        if (!reader_ || reader_->rest().count_only != counts) {
            kvstore::Range keys = reader_ ? reader_->rest() : sources_.back().keys;
            keys.selection.reset();
            keys.limit = 0;
            keys.reverse = range_.reverse;
            keys.keys_only = range_.count_only || (range_.keys_only && order_ != kvstore::SortBy::value);
            keys.count_only = counts;
            reader_ = std::make_shared<RangeReader>(client_, std::move(keys), call_);
        }
        const auto read = [self = shared_from_this()] {
            self->reader_->next([self](const ReadResult& page) { self->take(page); });
        };
        gate_ ? gate_(range_.limit == 0 ? bytes_ : std::min(bytes_, range_.limit * largest_item_), read) : read();
    }

 private:
    void take(const ReadResult& page) {
        if (const Answer<void> answer = answer_to(page); !answer) {
            return done_(std::unexpected(answer.error()));
        }
        const RangeSource& source = sources_.back();
        const bool is_count = reader_->rest().count_only;
        counted_ += is_count ? page.range.count : 0;
        for (kvstore::Item item : page.range.items) {
            const auto has_it = [&](const kvstore::Range& keys) {
                return kvstore::covers(keys.begin, keys.end, item.key);
            };
            if (!is_count && std::ranges::none_of(source.without, has_it)) {
                const Bytes value = std::exchange(item.value, {});
                const std::size_t bytes = sizeof(item) + item.key.size() + value.size();
                bytes_ = std::min(bytes_ + bytes, whole_bytes_max);
                largest_item_ = std::max(largest_item_, bytes);
                selector_.add(std::move(item), value);
            }
        }
        if (reader_->is_done()) {
            reader_.reset();
            sources_.pop_back();
            is_first_source_ = false;
        }
        go_on();
    }

    void finish() {
        kvstore::RangeResult result = selector_.take();
        *result.total += counted_;
        result.count += range_.count_only ? counted_ : 0;
        if (!is_whole(range_, result)) {
            return done_(whole_too_large());
        }
        done_(std::move(result));
    }

    Client& client_;
    const kvstore::Range range_;
    const kvstore::SortBy order_;
    kvstore::Selector selector_;
    std::vector<RangeSource> sources_;
    std::shared_ptr<RangeReader> reader_;  // Reads the last source.
    Done done_;
    CallOptions call_;
    PageGate gate_;
    std::size_t bytes_ = 0, largest_item_ = 0;  // Of the items that the selector was offered.
    std::uint64_t counted_ = 0;
    bool is_first_source_ = true;
};

// Returns true if the result of `range` is the page `first`, followed by the keys after it.
bool can_continue(const kvstore::Range& range, const kvstore::RangeResult& first) {
    const auto holds_all = [](const kvstore::Revisions& filter) {
        return filter.hold(kvstore::Revision(0)) && filter.hold(kvstore::Revision(UINT64_MAX));
    };
    const auto& selection = range.selection;
    return range.end && !range.count_only && !first.items.empty() &&
           (!selection || (first.total && selection->order == kvstore::SortBy::key && holds_all(selection->created) &&
                           holds_all(selection->modified)));
}

// Appends the pages of a range to each other, or hands the range to a Gathering if they are not in the requested order.
class WholeRead : public std::enable_shared_from_this<WholeRead> {
 public:
    using Done = std::function<void(Answer<WholeRange>)>;

    WholeRead(Client& client, kvstore::Range range, Done done, CallOptions call, PageGate gate)
        : client_(client),
          range_(std::move(range)),
          done_(std::move(done)),
          call_(std::move(call)),
          gate_(std::move(gate)),
          reader_(std::make_shared<RangeReader>(client_, range_, call_)) {}

    void read() {
        reader_->next([self = shared_from_this()](const ReadResult& page) { self->take(page); });
    }

 private:
    void read_when_permitted() {
        const std::size_t memory = bytes_ + (whole_ ? whole_->range.items.size() * sizeof(kvstore::Item) : 0);
        gate_ ? gate_(memory, [self = shared_from_this()] { self->read(); }) : read();
    }

    void take(const ReadResult& page) {
        if (const Answer<void> answer = answer_to(page); !answer) {
            return fail(answer.error());
        }
        if (!whole_ && is_whole(range_, page.range)) {
            WholeRange whole{page.range, page.revision};
            whole.range.total = page.range.total.value_or(page.range.count);
            return done_(std::move(whole));
        }
        if (!whole_ && !can_continue(range_, page.range)) {
            return select(page.revision);
        }
        if (!whole_) {
            whole_ = WholeRange{{.items = {}, .total = page.range.total}, page.revision};
        }
        append(page.range.items);
    }

    void append(const std::vector<kvstore::Item>& items) {
        for (const kvstore::Item& item : items) {
            bytes_ += kvstore::item_bytes(item.key, item.value);
        }
        if (bytes_ > whole_bytes_max) {
            return done_(whole_too_large());
        }
        kvstore::RangeResult& all = whole_->range;
        all.items.insert(all.items.end(), items.begin(), items.end());
        if (!reader_->is_done()) {
            return read_when_permitted();
        }
        all.count = all.items.size();
        all.total = all.total.value_or(all.count);
        all.more = all.count < *all.total;
        done_(std::move(*whole_));
    }

    void select(kvstore::Revision store_revision) {
        RangeSource source{range_};
        source.keys.revision = reader_->rest().revision;
        source.keys.at = reader_->rest().at;
        auto gathered = [self = shared_from_this(), store_revision](Answer<kvstore::RangeResult> all) {
            all ? self->done_(WholeRange{std::move(*all), store_revision}) : self->fail(all.error());
        };
        gather(client_, range_, {std::move(source)}, std::move(gathered), call_, gate_);
    }

    // The caller has received nothing yet, so a read of the current state survives a compaction by starting again.
    void fail(Failure failure) {
        if (reader_->starts_again(failure.status)) {
            whole_.reset();
            bytes_ = 0;
            return read_when_permitted();
        }
        if (failure.status == kvstore::Status::compacted && !range_.revision && !range_.at) {
            failure = {Verdict::not_applied, kvstore::Status::exhausted,
                       "a compaction interrupted each attempt to read the range at one revision; compact less often, "
                       "keep more revisions, or read a smaller range"};
        }
        done_(std::unexpected(std::move(failure)));
    }

    Client& client_;
    const kvstore::Range range_;
    const Done done_;
    const CallOptions call_;
    const PageGate gate_;
    const std::shared_ptr<RangeReader> reader_;
    std::optional<WholeRange> whole_;  // The pages so far.
    std::size_t bytes_ = 0;
};

}  // namespace

bool is_whole(const kvstore::Range& range, const kvstore::RangeResult& page) {
    return !page.more || (!range.count_only && range.limit != 0 && page.items.size() == range.limit);
}

void gather(Client& client, kvstore::Range range, std::vector<RangeSource> sources,
            std::function<void(Answer<kvstore::RangeResult>)> done, CallOptions call, PageGate gate) {
    call.exact_revision = false;
    std::erase_if(sources, [](const RangeSource& source) { return source.keys.revision == kvstore::Revision(0); });
    std::make_shared<Gathering>(client, std::move(range), std::move(sources), std::move(done), std::move(call),
                                std::move(gate))
        ->go_on();
}

void read_whole(Client& client, kvstore::Range range, std::function<void(Answer<WholeRange>)> done, CallOptions call) {
    read_whole_paced(client, std::move(range), std::move(done), std::move(call), {});
}

void read_whole_paced(Client& client, kvstore::Range range, std::function<void(Answer<WholeRange>)> done,
                      CallOptions call, PageGate gate) {
    if (!range.selection && (range.history || (range.end && range.limit != 0))) {
        range.selection.emplace();  // A selection returns the total count, and is rejected for a history query.
    }
    call.exact_revision = true;
    std::make_shared<WholeRead>(client, std::move(range), std::move(done), std::move(call), std::move(gate))->read();
}

}  // namespace loyal::client
