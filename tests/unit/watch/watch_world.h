// Helpers for watch tests: a committed history of changes, and a WatchHub that serves it through a fake executor. The
// executor handles requests in order, one step at a time.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <random>
#include <set>
#include <vector>

#include "kvstore/state/machine/state_machine.h"
#include "replica/node/watch_hub.h"

namespace loyal::test {

// The log of changes that all replicas execute, in blocks.
class Committed {
 public:
    // Records a put of `key`, or a delete if `value` is empty.
    void change(const std::string& key, const std::string& value);
    // Groups the changes since the previous block into a new block.
    void block();

    struct Block {
        kvstore::Revision revision;
        std::shared_ptr<const std::vector<kvstore::Change>> changes;
    };
    [[nodiscard]] const std::vector<Block>& blocks() const { return blocks_; }
    [[nodiscard]] std::vector<kvstore::Change> all() const;
    // Returns one page of the changes that match `query` in the first `count` blocks.
    [[nodiscard]] kvstore::ChangePage page(std::size_t count, const kvstore::ChangeQuery& query,
                                           kvstore::Revision compacted) const;
    [[nodiscard]] kvstore::Revision revision(std::size_t count) const;

 private:
    std::vector<Block> blocks_;
    std::vector<kvstore::Change> open_;
    std::map<std::string, kvstore::KeyRecord> state_;
    kvstore::Revision revision_;
};

[[nodiscard]] bool covers(const wire::Watch& watch, const Bytes& key);
// Returns those of `changes` that `watch` should receive.
[[nodiscard]] std::vector<kvstore::Change> matching(const std::vector<kvstore::Change>& changes,
                                                    const wire::Watch& watch);

class HubWorld final : public replica::WatchPort, public replica::WatchScheduler {
 public:
    explicit HubWorld(const Committed& log, replica::WatchBounds bounds = {})
        : committed(log), hub(*this, *this, 7, bounds) {}

    void send_on_link(std::uint64_t link, const wire::ReplicaMessage& message) override {
        told.emplace_back(link, message);
    }
    [[nodiscard]] std::size_t backlog(std::uint64_t link) override { return slow.contains(link) ? 1U << 30U : 0; }
    [[nodiscard]] bool has_long_queue(std::uint64_t link) override { return busy.contains(link); }
    void read_changes(std::uint64_t link, std::uint64_t ticket, kvstore::ChangeQuery query) override {
        reads.push_back({link, ticket, std::move(query)});
    }
    // Connections below 100 belong to one organization, those below 200 to the next, and so on. Each has its own key.
    [[nodiscard]] consensus::Principal principal_of(std::uint64_t link) const override {
        return consensus::Principal::in_organization(std::to_string(link / 100),
                                                     {{static_cast<std::uint8_t>(link), 1}});
    }
    [[nodiscard]] bool may_send_events(std::uint64_t link) override {
        return !is_party_full && !is_in_debt(principal_of(link));
    }
    [[nodiscard]] bool has_space_for_events(std::uint64_t /*link*/) override { return !is_party_full; }
    void charge(const consensus::Principal& principal, std::uint64_t ns) override {
        charged[principal.party] += std::chrono::nanoseconds(ns);
    }
    [[nodiscard]] bool is_in_debt(const consensus::Principal& principal) override { return debtor == principal.party; }
    [[nodiscard]] bool post(const consensus::Principal& /*principal*/, const std::function<void()>& job) override {
        if (jobs) {
            jobs->push_back(job);
        }
        return jobs.has_value();
    }
    void throttled(const consensus::Principal& principal) override { throttles.push_back(principal); }

    // Executes the next block. Returns false if there is none.
    bool execute();
    void execute_all();
    // Responds to the oldest pending history read. Returns false if there is none.
    bool answer_read();
    void answer_reads();
    void tick(std::uint64_t ms = 10) { hub.tick(now_ms += ms); }

    template <class T>
    [[nodiscard]] std::vector<T> told_of(std::uint64_t link) const {
        std::vector<T> found;
        for (const auto& [to, message] : told) {
            if (const auto* one = std::get_if<T>(&message); one != nullptr && to == link) {
                found.push_back(*one);
            }
        }
        return found;
    }
    // Returns all changes sent to a watch. Fails the test if a batch does not start where the previous one ended.
    [[nodiscard]] std::vector<kvstore::Change> changes_told(std::uint64_t link, wire::WatchId id) const;

    struct Read {
        std::uint64_t link, ticket;
        kvstore::ChangeQuery query;
    };
    const Committed& committed;
    std::size_t executed = 0;
    bool lists_changes = true;
    kvstore::Revision compacted;
    std::set<std::uint64_t> slow, busy, denied;
    std::optional<consensus::Party> debtor;
    bool is_party_full = false;
    std::map<consensus::Party, std::chrono::nanoseconds> charged;
    std::optional<std::deque<std::function<void()>>> jobs;  // If set, the hub's posted jobs wait here.
    std::deque<Read> reads;
    std::vector<consensus::Principal> throttles;
    std::vector<std::pair<std::uint64_t, wire::ReplicaMessage>> told;
    std::uint64_t now_ms = 1'000;
    replica::WatchHub hub;
};

}  // namespace loyal::test
