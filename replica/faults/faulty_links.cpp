#include "replica/faults/faulty_links.h"

#include <algorithm>
#include <chrono>
#include <nlohmann/json.hpp>
#include <utility>

#include "base/daemon/clocks.h"

namespace loyal::replica {
namespace {

using Json = nlohmann::ordered_json;

Json json_of(Json to, const faults::LinkFault& fault, const LinkFaultCounters& counters) {
    return Json{{"to", std::move(to)},   {"fault", to_string(fault)},   {"frames", counters.frames},
                {"lost", counters.lost}, {"delayed", counters.delayed}, {"duplicated", counters.duplicated}};
}

}  // namespace

FaultyLinks::FaultyLinks(boost::asio::io_context& loop, std::vector<std::uint16_t> numbers,
                         consensus::ReplicaIndex self, std::uint64_t seed,
                         std::function<void(const LinkEnd&, SharedBytes)> leave, std::function<void()> flush,
                         Impair impair)
    : numbers_(std::move(numbers)),
      self_(self),
      seed_(seed),
      leave_(std::move(leave)),
      flush_(std::move(flush)),
      impair_(std::move(impair)),
      timer_(loop) {
    for (std::size_t id = 0; id < numbers_.size(); ++id) {
        peers_.emplace_back(seed + id * 0x10001);
    }
}

void FaultyLinks::send(consensus::ReplicaIndex to, SharedBytes frame) {
    const bool is_non_voter = to.value >= peers_.size();
    if (is_non_voter || (peers_[to.value].in_force().none() && held_.empty())) {
        leave_(to, std::move(frame));
        return;
    }
    const std::uint64_t now = monotonic_us();
    // The size is given as 0, because the connection applies the rate limit.
    let_pass(peers_[to.value].depart(now, 0), now, frame->size(), [this, to, frame] {
        if (!peers_[to.value].in_force().cut) {
            leave_(to, frame);
        }
    });
}

FaultyLinks::Delay FaultyLinks::send(ClientLinkId to, SharedBytes frame) {
    if (answers_.fault.none() && held_.empty()) {
        leave_(to, std::move(frame));
        return 0;
    }
    return pass(answers_, to, frame->size(), [this, to, frame] { leave_(to, frame); });
}

FaultyLinks::Delay FaultyLinks::receive(ClientLinkId from, std::size_t bytes, const std::function<void()>& take) {
    return pass(requests_, from, bytes, take);
}

FaultyLinks::Delay FaultyLinks::pass(Direction& direction, ClientLinkId id, std::size_t bytes,
                                     const std::function<void()>& go_on) {
    const auto [found, fresh] =
        direction.links.try_emplace(id, seed_ ^ (id << 16U) ^ (&direction == &requests_ ? 1U << 15U : 0U));
    if (fresh) {
        found->second.set(direction.fault);
    }
    // `go_on` may close the connection, so it is called only after the counters are updated.
    const LinkFaultCounters before = found->second.counters();
    const std::uint64_t now = monotonic_us();
    const std::vector<std::uint64_t> moments = found->second.depart(now, bytes);
    const LinkFaultCounters& after = found->second.counters();
    direction.counters.frames += after.frames - before.frames;
    direction.counters.lost += after.lost - before.lost;
    direction.counters.delayed += after.delayed - before.delayed;
    direction.counters.duplicated += after.duplicated - before.duplicated;
    return let_pass(moments, now, bytes, [&direction, go_on] {
        if (!direction.fault.cut) {
            go_on();
        }
    });
}

FaultyLinks::Delay FaultyLinks::let_pass(const std::vector<std::uint64_t>& moments, std::uint64_t now,
                                         std::size_t bytes, const std::function<void()>& go_on) {
    Delay first;
    for (const std::uint64_t at : moments) {
        if (at <= now) {
            go_on();
        } else if (held_bytes_ + bytes <= held_bytes_max) {
            held_bytes_ += bytes;
            held_.push({at, next_number_++, bytes, go_on});
        } else {
            continue;
        }
        first = first.value_or(std::max(at, now) - now);
    }
    arm();
    return first;
}

void FaultyLinks::arm() {
    if (held_.empty() || (armed_us_ != 0 && armed_us_ <= held_.top().at_us)) {
        return;
    }
    armed_us_ = held_.top().at_us;
    timer_.expires_at(std::chrono::steady_clock::time_point(std::chrono::microseconds(armed_us_)));
    timer_.async_wait([this](const boost::system::error_code& error) {
        if (error) {
            return;  // The timer was reset to an earlier time, or the event loop is stopping.
        }
        armed_us_ = 0;
        let_go(false);
        flush_();
        arm();
    });
}

void FaultyLinks::let_go(bool all) {
    const std::uint64_t now = monotonic_us();
    while (!held_.empty() && (all || held_.top().at_us <= now)) {
        const Held next = held_.top();
        held_.pop();
        held_bytes_ -= next.bytes;
        next.go_on();
    }
}

void FaultyLinks::set(const faults::Links& links) {
    if (links.clients) {
        Direction& direction = links.requests ? requests_ : answers_;
        direction.fault = links.fault;
        for (auto& [id, link] : direction.links) {
            link.set(links.fault);
        }
        return;
    }
    for (std::size_t id = 0; id < peers_.size(); ++id) {
        const bool named = links.to.empty() || std::ranges::contains(links.to, numbers_[id]);
        if (named && id != self_.value) {
            peers_[id].set(links.fault);
            impair_(consensus::ReplicaIndex(static_cast<std::uint16_t>(id)), links.fault);
        }
    }
}

void FaultyLinks::heal() {
    set(faults::Links{});
    set(faults::Links{{}, true, {}});
    set(faults::Links{{}, true, {}, true});
    let_go(true);
    flush_();
}

std::string FaultyLinks::in_force() const {
    std::string text;
    const auto add = [&text](const faults::Links& links) {
        if (!links.fault.none()) {
            text += (text.empty() ? "" : "; ") + line_of(links);
        }
    };
    for (std::size_t id = 0; id < peers_.size(); ++id) {
        // Connections with the same fault are listed together: "net to=1,2 drop=0.3".
        faults::Links alike{{}, false, peers_[id].in_force()};
        for (std::size_t other = 0; other < peers_.size(); ++other) {
            if (peers_[other].in_force() == alike.fault) {
                alike.to.push_back(numbers_[other]);
            }
        }
        if (alike.to.front() == numbers_[id]) {
            add(alike);
        }
    }
    add(faults::Links{{}, true, answers_.fault});
    add(faults::Links{{}, true, requests_.fault, true});
    return text;
}

std::string FaultyLinks::json() const {
    Json links = Json::array();
    for (std::size_t id = 0; id < peers_.size(); ++id) {
        if (id != self_.value) {
            links.push_back(json_of(numbers_[id], peers_[id].in_force(), peers_[id].counters()));
        }
    }
    links.push_back(json_of("clients", answers_.fault, answers_.counters));
    return Json{{"from", self_.value < numbers_.size() ? numbers_[self_.value] : self_.value},
                {"links", std::move(links)},
                {"requests", json_of("requests", requests_.fault, requests_.counters)},
                {"held_bytes", held_bytes_}}
        .dump();
}

}  // namespace loyal::replica
