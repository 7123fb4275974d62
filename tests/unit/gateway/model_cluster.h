// A store behind a ClusterPort, whose responses and notifications a test delays and reorders.
#pragma once

#include <map>
#include <random>

#include "gateway/etcd/cluster_port.h"

namespace loyal::gateway {

class ModelCluster final : public ClusterPort {
 public:
    using Revision = kvstore::Revision;
    using News = client::WatchNews;
    struct Watch {
        client::WatchOptions options;
        client::OnWatch told;
        Revision position;
        Revision awaited{};
    };

    explicit ModelCluster(std::uint64_t seed = 1) : random_(seed) {}
    [[nodiscard]] std::uint64_t below(std::uint64_t bound) { return random_() % bound; }
    [[nodiscard]] Revision revision() const { return Revision(history.size()); }

    // Puts the key, or deletes it if `value` is absent.
    void write(const std::string& key, const std::optional<std::string>& value) {
        const auto old = range_at({bytes_of(key)}, revision()).items;
        if (old.empty() && !value) {
            return;
        }
        kvstore::Change& change = history.emplace_back();
        change.key = bytes_of(key);
        change.now.id.revision = revision();
        if (value) {
            change.now.created = old.empty() ? revision() : old[0].created;
            change.now.version = old.empty() ? 1 : old[0].version + 1;
            change.now.value = bytes_of(*value);
        }
    }
    [[nodiscard]] kvstore::RangeResult range_at(const kvstore::Range& range, Revision at) const {
        std::map<std::string_view, const kvstore::KeyRecord*> newest;
        for (const kvstore::Change& change : std::span(history).first(at.value)) {
            if (kvstore::covers(range.begin, range.end, change.key)) {
                newest[text_of(change.key)] = &change.now;
            }
        }
        std::erase_if(newest, [](const auto& each) { return each.second->version == 0; });
        kvstore::RangeResult result;
        for (const auto& [key, now] : newest) {
            if (range.limit == 0 || result.items.size() < range.limit) {
                result.items.push_back({bytes_of(key), now->value, now->id.revision, now->created, now->version, {}});
            }
        }
        result.count = result.items.size();
        result.total = newest.size();
        result.more = result.count < newest.size();
        return result;
    }

    // Delivers up to `most` further revisions to one watch, if it still exists.
    void advance(client::WatchId id, std::uint64_t most = UINT32_MAX) {
        const auto found = watches.find(id);
        if (found == watches.end() || found->second.position >= revision()) {
            return;
        }
        Watch& watch = found->second;
        News news;
        news.revision = std::min(revision(), Revision(watch.position.value + most));
        for (; watch.position < news.revision; watch.position = watch.position.next()) {
            if (kvstore::covers(watch.options.begin, watch.options.end, history[watch.position.value].key)) {
                news.changes.push_back(history[watch.position.value]);
            }
        }
        news.kind = news.changes.empty() ? News::Kind::progress : News::Kind::changes;
        const client::OnWatch told = watch.told;
        told(news);
    }
    void advance_one() {
        if (!watches.empty()) {
            const auto id = std::next(watches.begin(), static_cast<std::ptrdiff_t>(below(watches.size())))->first;
            advance(id, 1 + below(4));
        }
    }
    void advance_all() {
        for (const auto& [id, watch] : std::map(watches)) {
            advance(id);
        }
    }
    void tell_all(News::Kind kind) {
        News news;
        news.kind = kind;
        for (const auto& [id, watch] : std::map(watches)) {
            watch.told(news);
        }
    }
    // Executes a random pending read, delivers a response or runs a deferred task. Returns false if there is none.
    bool step() {
        if (tasks_.empty()) {
            return false;
        }
        std::swap(tasks_[below(tasks_.size())], tasks_.back());
        const auto task = std::move(tasks_.back());
        tasks_.pop_back();
        task();
        return true;
    }
    [[nodiscard]] std::size_t tasks() const { return tasks_.size(); }
    void settle() {
        while (step()) {
        }
    }

    client::WatchId watch(client::WatchOptions options, client::OnWatch told) override {
        const Revision after = options.from->minus(1);
        return watches.emplace(client::WatchId(++watches_begun), Watch{std::move(options), std::move(told), after})
            .first->first;
    }
    void unwatch(client::WatchId id) override { watches.erase(id); }
    void await_progress(client::WatchId id, Revision wanted) override { watches.at(id).awaited = wanted; }
    void read_whole(kvstore::Range range, const client::CallOptions&, OnRange done) override {
        defer([this, range, done] {
            client::Answer<client::WholeRange> answer =
                std::unexpected(client::Failure{client::Verdict::refused, status_of(range), ""});
            if (status_of(range) == kvstore::Status::ok) {
                answer = client::WholeRange{range_at(range, range.revision.value_or(revision())), revision()};
            }
            defer([done, answer] {
                done(answer.transform(encode_range), answer ? answer->range : kvstore::RangeResult());
            });
        });
    }
    void probe(kvstore::Range range, client::OnRead done) override {
        ++probes;
        defer([this, range, done] {
            client::ReadResult result;
            if (answers_probes) {
                result.status = status_of(range);
                result.ok = result.status == kvstore::Status::ok;
                result.denied = denies;
                result.revision = revision();
                result.replicas.resize(2);
            }
            if (reports_progress) {
                advance_all();
            }
            defer([done, result] { done(result); });
        });
    }
    void defer(std::function<void()> task) override { tasks_.push_back(std::move(task)); }
    void defer_for(std::chrono::milliseconds, std::function<void()> task) override {
        timers_.push_back(std::move(task));
    }
    [[nodiscard]] LanePtr caller() const override { return nullptr; }
    void defer_in(const LanePtr&, Task task, bool) override { defer(std::move(task)); }
    void discard(std::shared_ptr<void>) override {}
    void expire_timers() {
        for (const auto& task : std::exchange(timers_, {})) {
            task();
        }
    }

    std::vector<kvstore::Change> history;  // One change per revision.
    std::map<client::WatchId, Watch> watches;
    std::uint64_t watches_begun = 0, probes = 0;
    Revision compacted;
    bool denies = false, answers_probes = true, reports_progress = true;

 private:
    [[nodiscard]] kvstore::Status status_of(const kvstore::Range& range) const {
        const Revision at = range.revision.value_or(revision());
        return denies            ? kvstore::Status::denied
               : at > revision() ? kvstore::Status::future_revision
               : at < compacted  ? kvstore::Status::compacted
                                 : kvstore::Status::ok;
    }

    std::mt19937_64 random_;
    std::vector<std::function<void()>> tasks_, timers_;
};

}  // namespace loyal::gateway
