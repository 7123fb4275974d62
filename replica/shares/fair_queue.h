// FairQueue orders the work of one thread so that each principal gets an equal share of that thread's time
// (start-time fair queuing). The time is divided among the kinds of principal, then among the parties of a kind, then
// among a party's lanes, and last among its keys. A lane is a number that the user of the queue chooses, so that one
// sort of work does not wait behind another. The values of one key and lane leave in the order of their arrival.
//
// A principal saves up nothing while it is idle, and it keeps its debt when its queue runs empty. Not thread-safe.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <chrono>
#include <cstdint>
#include <list>
#include <utility>
#include <vector>

#include "consensus/principal.h"

namespace loyal::replica {

struct Flow {
    consensus::Principal principal;
    std::uint8_t lane = 0;
};

template <class Value>
class FairQueue {
 public:
    struct Item {
        Flow flow;
        Value value;
    };

    // Returns false if the queue is empty, or if all its values are in blocked lanes.
    [[nodiscard]] bool has_ready() const { return root_.ready > 0; }
    [[nodiscard]] std::size_t ready() const { return static_cast<std::size_t>(root_.ready); }
    void push(const Flow& flow, Value value) {
        const Path path = path_to(flow);
        path.back()->items.push_back({flow, std::move(value)});
        count_ready(path, leaf_level, 1);
    }
    // Returns a value that pop() has just removed to the front of its flow.
    void put_back(const Flow& flow, Value value) {
        const Path path = path_to(flow);
        path.back()->items.push_front({flow, std::move(value)});
        count_ready(path, leaf_level, 1);
    }
    // Removes the next value of the flow that has been charged least. Requires has_ready().
    [[nodiscard]] Item pop() {
        Path path{&root_};
        for (std::size_t level = 0; level < leaf_level; ++level) {
            path[level + 1] = &path[level]->least_charged();
        }
        Item item = std::move(path.back()->items.front());
        path.back()->items.pop_front();
        count_ready(path, leaf_level, -1);
        return item;
    }
    // Charges a flow for the time that its value took.
    void charge(const Flow& flow, std::chrono::nanoseconds time) {
        const Path path = path_to(flow);
        for (std::size_t level = 0; level < leaf_level; ++level) {
            path[level]->charge(*path[level + 1], time.count());
        }
    }
    // Blocks or unblocks the flow's lane for all keys of its party. pop() skips the values in a blocked lane.
    void block(const Flow& flow, bool is_blocked) {
        const Path path = path_to(flow);
        Node& lane = *path[lane_level];
        if (std::exchange(lane.is_blocked, is_blocked) != is_blocked) {
            count_ready(path, lane_level - 1, is_blocked ? -lane.ready : lane.ready);
            path[lane_level - 1]->blocked_lanes += is_blocked ? 1 : -1;
            path[lane_level - 2]->blocked_lanes += is_blocked ? 1 : -1;
        }
    }

 private:
    static constexpr std::size_t lane_level = 3, leaf_level = 4;
    // A node keeps this many children even if they are idle, so that a few busy principals cause no allocations.
    static constexpr std::size_t kept_children = 32;
    // A newly active principal starts at most this far ahead of those being served, however long they were busy.
    static constexpr std::int64_t head_start_max_ns = 20'000'000;
    using Name = std::pair<std::uint64_t, std::uint64_t>;

    struct Node {
        Name name{};
        std::int64_t charged = 0;  // On the clock of the parent.
        std::int64_t clock = 0;    // The virtual time of the children, at which an idle one starts.
        std::ptrdiff_t ready = 0;  // The number of values below this node, without those in blocked lanes below it.
        int blocked_lanes = 0;     // The number of blocked lanes below this node.
        bool is_blocked = false;
        std::vector<Node> children = {};
        std::list<Item> items = {};

        [[nodiscard]] bool competes() const { return ready > 0 && !is_blocked; }
        [[nodiscard]] Node& child(const Name& wanted) {
            const auto is_wanted = [&](const Node& each) { return each.name == wanted; };
            if (const auto found = std::ranges::find_if(children, is_wanted); found != children.end()) {
                found->charged = found->competes() ? found->charged : std::max(found->charged, clock);
                return *found;
            }
            if (children.size() >= kept_children) {
                std::erase_if(children, [this](const Node& each) {
                    return each.ready == 0 && !each.is_blocked && each.blocked_lanes == 0 && each.charged <= clock;
                });
            }
            return children.emplace_back(Node{wanted, clock});
        }
        [[nodiscard]] Node& least_charged() {
            const auto goes_first = [](const Node& a, const Node& b) {
                return a.competes() && (!b.competes() || a.charged < b.charged);
            };
            Node& least = *std::ranges::min_element(children, goes_first);
            clock = std::max(clock, least.charged - head_start_max_ns);
            return least;
        }
        // The clock advances as if all competing children had been served at once, so that debts expire even if newly
        // active principals take every turn.
        void charge(Node& served, std::int64_t time) {
            const auto is_rival = [&](const Node& each) { return &each != &served && each.competes(); };
            served.charged += time;
            clock += time / (1 + std::ranges::count_if(children, is_rival));
        }
    };
    using Path = std::array<Node*, leaf_level + 1>;

    [[nodiscard]] static Name name_of(const std::array<std::uint8_t, 16>& id) {
        const auto halves = std::bit_cast<std::array<std::uint64_t, 2>>(id);
        return {halves[0], halves[1]};
    }
    [[nodiscard]] Path path_to(const Flow& flow) {
        const auto& [party, key] = flow.principal;
        const std::array names{Name{static_cast<std::uint64_t>(party.kind), 0}, name_of(party.id), Name{flow.lane, 0},
                               name_of(key.bytes)};
        Path path{&root_};
        for (std::size_t level = 0; level < leaf_level; ++level) {
            path[level + 1] = &path[level]->child(names[level]);
        }
        return path;
    }
    // Adds `change` to the node at `level` and to its ancestors, up to a blocked lane.
    static void count_ready(const Path& path, std::size_t level, std::ptrdiff_t change) {
        for (std::size_t left = level + 1; left > 0; --left) {
            path[left - 1]->ready += change;
            if (path[left - 1]->is_blocked) {
                return;
            }
        }
    }

    Node root_;
};

}  // namespace loyal::replica
