#include "gateway/etcd/cluster_port.h"

#include "client/recipes/gather.h"
#include "gateway/etcd/backend.h"

namespace loyal::gateway {

namespace {

using client::WatchNews;
using WholeAnswer = client::Answer<client::WholeRange>;

// While more than `waiting_news_bytes_max` of watch notifications wait for the server's thread, a watch is terminated
// if its own share would exceed `little_news_bytes`.
constexpr std::size_t waiting_news_bytes_max = 64U << 20U, little_news_bytes = 4U << 10U;
constexpr std::size_t inline_list_bytes_max = 1U << 20U;  // A worker thread encodes a larger list.

std::size_t news_bytes(const WatchNews& news) {
    std::size_t bytes = sizeof(news);
    for (const kvstore::Change& change : news.changes) {
        bytes += sizeof(change) + change.key.size() + change.now.value.size();
        bytes += change.previous ? change.previous->value.size() : 0;
    }
    return bytes;
}

// Predicts what a page costs in the window of large pages. Every other response queues behind those pages in the client
// library, so only as many may be in flight as keep its thread occupied.
class PageCosts {
 public:
    static constexpr std::size_t cost_max = 1U << 20U;

    // Returns 0 for a small page. An unknown list is assumed to resemble the last one.
    [[nodiscard]] std::size_t of(const kvstore::Range& range) const {
        const auto known = costs_.find(hash_of(range));
        return known != costs_.end() ? known->second : range.end ? last_list_ : 0;
    }
    void learn(const kvstore::Range& range, std::size_t bytes) {
        const std::size_t cost = bytes <= ListMemory::small_bytes_max ? 0 : std::min(2 * bytes, cost_max);
        if (costs_.size() == ranges_max) {
            costs_.clear();
        }
        if (range.end || cost != of(range)) {
            costs_[hash_of(range)] = cost;
        }
        last_list_ = range.end ? cost : last_list_;
    }

 private:
    static constexpr std::size_t ranges_max = 1'024;

    static std::size_t hash_of(const kvstore::Range& range) {
        const std::hash<std::string_view> hash;
        return hash(text_of(range.begin)) + (range.end ? 3 * hash(text_of(*range.end)) : 0) +
               4 * std::size_t{range.limit} + (range.keys_only ? 1U : 0U) + (range.count_only ? 2U : 0U);
    }

    std::unordered_map<std::size_t, std::size_t> costs_;
    std::size_t last_list_ = cost_max;
};

// One range read, from the read window to its encoded result.
class RangeRead : public std::enable_shared_from_this<RangeRead> {
 public:
    RangeRead(Backend& backend, PageCosts& costs, LanePtr port_lane, kvstore::Range range, client::CallOptions options,
              ClusterPort::OnRange done)
        : backend_(backend),
          costs_(costs),
          port_lane_(std::move(port_lane)),
          lane_(backend.shared.turns.current()),
          range_(std::move(range)),
          options_(std::move(options)),
          done_(std::move(done)),
          list_(backend.shared.lists->open(lane_, options_.stop)) {}

    void start() {
        const std::size_t bytes = range_.begin.size() + (range_.end ? range_.end->size() : 0);
        backend_.enter(Backend::Access::read, lane_, options_, {bytes},
                       [self = shared_from_this()](client::Answer<Reservation> part) {
                           if (!part) {
                               return self->fail(part.error());
                           }
                           self->window_part_ = std::move(*part);
                           self->read();
                       });
    }

 private:
    void request_page(Task send) {
        const std::size_t cost = costs_.of(range_);
        if (cost == 0) {
            return send();
        }
        auto take = [self = shared_from_this(), send = std::move(send)](const client::Answer<Reservation>& part) {
            if (!part) {
                return self->fail(part.error());
            }
            self->page_part_ = self->costs_.of(self->range_) == 0 ? nullptr : *part;  // More may be known by now.
            send();
        };
        backend_.enter(Backend::Access::large_page, lane_, options_, {0, cost}, std::move(take));
    }
    void read() {
        request_page([self = shared_from_this()] { self->read_first_page(); });
    }
    void read_first_page() {
        if (options_.stop.stop_requested()) {
            return lane_->add([self = shared_from_this()] { self->fail({.why = "the read was canceled"}); });
        }
        auto take = [self = shared_from_this()](WholeAnswer answer) {
            HeldBytes held = self->backend_.shared.buffers.hold(answer ? memory_of(answer->range) : 0);
            // Posting to the port's lane keeps the result from overtaking the notification of a rollback.
            self->port_lane_->post([self, memory = std::move(held), result = std::move(answer)]() mutable {
                self->on_result(std::move(result), std::exchange(memory, {}).bytes());
            });
        };
        auto gate = [self = shared_from_this()](std::size_t bytes, Task next) {
            self->port_lane_->post([self, bytes, read_page = std::move(next)] {
                self->had_full_page_ = true;
                if (self->keeps(bytes)) {
                    self->backend_.shared.lists->await_page(self->list_,
                                                            [self, read_page] { self->request_page(read_page); });
                }
            });
        };
        client::read_whole_paced(backend_.client(), range_, std::move(take), options_, std::move(gate));
    }
    // Counts the result so far. Returns false if it has to be dropped, in which case the read starts again later.
    bool keeps(std::size_t bytes) {
        // The result of a sorted or filtered list can be far smaller than its pages.
        costs_.learn(range_, had_full_page_ ? PageCosts::cost_max : bytes);
        page_part_.reset();
        ListMemory& lists = *backend_.shared.lists;
        if (list_->bytes() != 0 || (bytes > ListMemory::small_bytes_max && lists.takes_new_list())) {
            lists.resize(*list_, std::max<std::size_t>(bytes, 1));
        } else if (bytes > ListMemory::small_bytes_max) {
            lists.await_page(list_, [self = shared_from_this()] { self->read(); });
            return false;
        }
        return true;
    }
    void on_result(WholeAnswer answer, std::size_t bytes) {
        if (!answer) {
            return fail(answer.error());
        }
        if (!keeps(bytes)) {
            return;
        }
        whole_ = std::move(*answer);
        const auto self = shared_from_this();
        if (bytes <= inline_list_bytes_max) {
            return lane_->add(
                [self] {
                    self->finish(encode_range(self->whole_));
                    self->whole_ = {};
                },
                bytes > ListMemory::small_bytes_max);
        }
        const auto encoded = std::make_shared<EncodedRange>();
        const auto done = [self, encoded] {
            self->finish(std::move(*encoded));
            self->lane_->turns().discard(std::make_shared<client::WholeRange>(std::move(self->whole_)));
        };
        lane_->offload(bytes, [self, encoded] { *encoded = encode_range(self->whole_); }, done);
    }
    // finish() and fail() release everything that must be destroyed on the server's thread, because the client
    // library's thread may destroy this object.
    void finish(EncodedRange encoded) {
        encoded.reserved = {std::move(window_part_), std::move(list_)};
        std::exchange(done_, nullptr)(std::move(encoded), whole_.range);
    }
    void fail(const client::Failure& failure) {
        page_part_.reset();
        window_part_.reset();
        list_.reset();
        std::exchange(done_, nullptr)(std::unexpected(failure), {});
    }

    Backend& backend_;
    PageCosts& costs_;
    const std::shared_ptr<void> pinned_ = backend_.pin();
    const LanePtr port_lane_, lane_;
    const kvstore::Range range_;
    const client::CallOptions options_;
    ClusterPort::OnRange done_;
    ListMemory::ListPtr list_;
    Reservation window_part_, page_part_;
    client::WholeRange whole_;
    bool had_full_page_ = false;
};

class ClientPort final : public ClusterPort {
 public:
    ClientPort(Backend& backend, Lane::Kind kind) : backend_(backend), lane_(backend.shared.turns.open(kind)) {}

    client::WatchId watch(client::WatchOptions options, client::OnWatch on_watch) override {
        const auto watcher = std::make_shared<Watcher>();
        watcher->on_watch = std::move(on_watch);
        return backend_.client().watch(std::move(options), std::bind_front(&ClientPort::pass_on, this, watcher));
    }
    void unwatch(client::WatchId id) override { backend_.client().unwatch(id); }
    void await_progress(client::WatchId id, kvstore::Revision revision) override {
        backend_.client().await_progress(id, revision);
    }
    void read_whole(kvstore::Range range, const client::CallOptions& options, OnRange done) override {
        std::make_shared<RangeRead>(backend_, costs_, lane_, std::move(range), options, std::move(done))->start();
    }
    void probe(kvstore::Range range, client::OnRead done) override {
        backend_.client().read(
            std::move(range), backend_.back<client::ReadResult>(std::move(done), lane_),
            {.timeout_ms = backend_.with_round_trips(500, 4), .exact_revision = true, .raw_values = true});
    }
    void defer(Task task) override { defer_in(lane_, std::move(task), false); }
    void defer_for(std::chrono::milliseconds delay, Task task) override {
        backend_.shared.post_after(delay, [pinned = backend_.pin(), task = std::move(task)] { task(); });
    }
    [[nodiscard]] LanePtr caller() const override { return backend_.shared.turns.current(); }
    void defer_in(const LanePtr& lane, Task task, bool is_bulk) override {
        lane->add([pinned = backend_.pin(), task = std::move(task)] { task(); }, is_bulk);
    }
    void discard(std::shared_ptr<void> garbage) override { backend_.shared.turns.discard(std::move(garbage)); }

 private:
    struct Watcher {
        client::OnWatch on_watch;
        std::atomic<std::size_t> waiting_bytes = 0;
        bool has_overflowed = false;
    };
    struct WaitingNews {
        std::shared_ptr<void> pinned;
        std::shared_ptr<Watcher> watcher;
        WatchNews news;
        HeldBytes in_watch, in_all_watches, in_budget;
    };

    // Runs on the library's thread, which cannot pause a watch.
    void pass_on(const std::shared_ptr<Watcher>& watcher, const WatchNews& news) {
        if (watcher->has_overflowed) {
            return;
        }
        SharedState& shared = backend_.shared;
        const std::size_t bytes = news_bytes(news);
        if (news.kind != WatchNews::Kind::ended && shared.waiting_news_bytes > waiting_news_bytes_max &&
            watcher->waiting_bytes + bytes > little_news_bytes) {
            WatchNews ended;
            ended.kind = WatchNews::Kind::ended;
            ended.ending = WatchNews::Ending::unavailable;
            pass_on(watcher, ended);
            watcher->has_overflowed = true;
            return;
        }
        if (news.rolled_back) {
            // The cache must see the rollback before its next probe, and etcd watches need a fresh Backend::status().
            WatchNews behind;
            behind.kind = WatchNews::Kind::behind;
            pass_on(watcher, behind);
            return backend_.refresh_status([watcher, news] { watcher->on_watch(news); }, lane_);
        }
        WaitingNews waiting{backend_.pin(),
                            watcher,
                            news,
                            {&watcher->waiting_bytes, bytes},
                            {&shared.waiting_news_bytes, bytes},
                            shared.buffers.hold(bytes)};
        lane_->post([each = std::move(waiting)] { each.watcher->on_watch(each.news); },
                    bytes > ListMemory::small_bytes_max);
    }

    Backend& backend_;
    LanePtr lane_;
    PageCosts costs_;
};

}  // namespace

std::unique_ptr<ClusterPort> open_port(Backend& backend, Lane::Kind kind) {
    return std::make_unique<ClientPort>(backend, kind);
}

}  // namespace loyal::gateway
