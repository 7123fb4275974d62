#include "client/recipes/whole_range.h"

#include <algorithm>

#include "client/recipes/page_read.h"
#include "client/recipes/range_pages.h"
#include "kvstore/operation/selector.h"

namespace loyal::client {

namespace {

tl::unexpected<Failure> whole_too_large() {
    return tl::unexpected(Failure{
        Verdict::refused, kvstore::Status::too_large,
        "the result is larger than " + std::to_string(whole_bytes_max >> 20U) + " MiB; read the range page by page"});
}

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
        kvstore::Range& page = sources_.back().keys;
        page.selection.reset();
        page.limit = 0;
        page.reverse = range_.reverse;
        page.keys_only = range_.count_only || (range_.keys_only && order_ != kvstore::SortBy::value);
        // If keys arrive in the requested order, those beyond the limit only need to be counted.
        const bool is_past_limit = is_first_source_ && order_ == kvstore::SortBy::key && selector_.has_more();
        page.count_only = sources_.back().without.empty() && (range_.count_only || is_past_limit);
        const auto read = [self = shared_from_this(), page] {
            read_page(
                self->client_, page, [self](const ReadResult& result) { self->take(result); }, self->call_);
        };
        gate_ ? gate_(range_.limit == 0 ? bytes_ : std::min(bytes_, range_.limit * largest_item_), read) : read();
    }

 private:
    void take(const ReadResult& page) {
        if (const Answer<void> answer = answer_to(page); !answer) {
            return done_(tl::unexpected(answer.error()));
        }
        RangeSource& source = sources_.back();
        counted_ += source.keys.count_only ? page.range.count : 0;
        for (kvstore::Item item : page.range.items) {
            const auto has_it = [&](const kvstore::Range& keys) {
                return kvstore::covers(keys.begin, keys.end, item.key);
            };
            if (!source.keys.count_only && std::none_of(source.without.begin(), source.without.end(), has_it)) {
                const Bytes value = std::exchange(item.value, {});
                const std::size_t bytes = sizeof(item) + item.key.size() + value.size();
                bytes_ = std::min(bytes_ + bytes, whole_bytes_max);
                largest_item_ = std::max(largest_item_, bytes);
                selector_.add(std::move(item), value);
            }
        }
        if (page.range.more && !page.range.items.empty()) {
            continue_behind(source.keys, page.range.items.back().key);
        } else {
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
    Done done_;
    CallOptions call_;
    PageGate gate_;
    std::size_t bytes_ = 0, largest_item_ = 0;  // Of the items that the selector was offered.
    std::uint64_t counted_ = 0;
    bool is_first_source_ = true;
};

// Returns true if the result of `range` is the page `first`, followed by the keys after it. A read at a time
// in the future has no fixed revision, so its first count could become outdated.
bool can_continue(const kvstore::Range& range, const kvstore::RangeResult& first) {
    const auto holds_all = [](const kvstore::Revisions& filter) {
        return filter.hold(kvstore::Revision(0)) && filter.hold(kvstore::Revision(UINT64_MAX));
    };
    const auto& selection = range.selection;
    return range.end && !range.at && !range.count_only && !first.items.empty() &&
           (!selection || (first.total && selection->order == kvstore::SortBy::key && holds_all(selection->created) &&
                           holds_all(selection->modified)));
}

// A range whose pages are appended to each other.
struct Listing {
    Client& client;
    kvstore::Range rest;  // The keys that have not been read, at a fixed revision.
    WholeRange whole;
    std::function<void(Answer<WholeRange>)> done;
    CallOptions call;
    PageGate gate;
    std::size_t bytes = 0;
};

void append_page(const std::shared_ptr<Listing>& list, const kvstore::RangeResult& page) {
    kvstore::RangeResult& all = list->whole.range;
    for (const kvstore::Item& item : page.items) {
        list->bytes += kvstore::item_bytes(item.key, item.value);
    }
    if (list->bytes > whole_bytes_max) {
        return list->done(whole_too_large());
    }
    all.items.insert(all.items.end(), page.items.begin(), page.items.end());
    if (is_whole(list->rest, page) || page.items.empty()) {
        all.count = all.items.size();
        all.total = all.total.value_or(all.count);
        all.more = all.count < *all.total;
        return list->done(std::move(list->whole));
    }
    list->rest.limit -= list->rest.limit == 0 ? 0 : static_cast<std::uint32_t>(page.items.size());
    continue_behind(list->rest, page.items.back().key);
    const auto take = [list](const ReadResult& next) {
        const Answer<void> answer = answer_to(next);
        answer ? append_page(list, next.range) : list->done(tl::unexpected(answer.error()));
    };
    const auto read = [list, take] { read_page(list->client, list->rest, take, list->call); };
    list->gate ? list->gate(list->bytes + all.items.size() * sizeof(kvstore::Item), read) : read();
}

}  // namespace

bool is_whole(const kvstore::Range& range, const kvstore::RangeResult& page) {
    return !page.more || (!range.count_only && range.limit != 0 && page.items.size() == range.limit);
}

void gather(Client& client, kvstore::Range range, std::vector<RangeSource> sources,
            std::function<void(Answer<kvstore::RangeResult>)> done, CallOptions call) {
    gather_paced(client, std::move(range), std::move(sources), std::move(done), std::move(call), {});
}

void gather_paced(Client& client, kvstore::Range range, std::vector<RangeSource> sources,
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
    auto take = [&client, range, call, gate = std::move(gate), done = std::move(done)](const ReadResult& first) {
        if (const Answer<void> answer = answer_to(first); !answer) {
            return done(tl::unexpected(answer.error()));
        }
        if (is_whole(range, first.range)) {
            WholeRange whole{first.range, first.revision};
            whole.range.total = first.range.total.value_or(first.range.count);
            return done(std::move(whole));
        }
        RangeSource source{range};
        if (!range.revision && !range.at) {
            source.keys.revision = first.revision;
        }
        if (can_continue(range, first.range)) {
            const auto list =
                std::make_shared<Listing>(Listing{client, source.keys, {{}, first.revision}, done, call, gate});
            list->rest.selection.reset();
            list->call.exact_revision = false;
            list->whole.range.total = first.range.total;
            return append_page(list, first.range);
        }
        const auto gathered = [done, revision = first.revision](Answer<kvstore::RangeResult> result) {
            done(std::move(result).map([&](kvstore::RangeResult&& all) {
                return WholeRange{std::move(all), revision};
            }));
        };
        gather_paced(client, range, {std::move(source)}, gathered, call, gate);
    };
    read_page(client, std::move(range), std::move(take), call);
}

}  // namespace loyal::client
