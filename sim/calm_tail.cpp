#include "sim/calm_tail.h"

#include <fmt/format.h>

#include <algorithm>

#include "sim/bound_checker.h"
#include "wire/codec.h"

namespace loyal::sim {
namespace {

constexpr std::uint64_t penalty_rounds = 17;      // Up to 16 rounds until the trial, and the round of the trial (L3).
constexpr TimeUs long_timeouts_us = 46 * second;  // 30 s, and a second for each doubling (T6, T8).
constexpr TimeUs unaffected_us = 3 * second;      // Longer than the pause between two retries.

}  // namespace

Finding CalmTail::note(const std::string& what, std::uint64_t views, TimeUs time, TimeUs now) {
    affected_ = {view_, now};
    const std::uint64_t passed = view_.value - began_.view.value;
    if (passed < views || now - began_.at < time) {
        return std::nullopt;
    }
    return fmt::format("AFTEREFFECT: {} views and {} ms after the recovery from all faults, {}", passed,
                       (now - began_.at) / ms, what);
}

Finding CalmTail::committed(const consensus::Header& header, TimeUs now) {
    const std::optional<consensus::Header> last = std::exchange(last_block_, header);
    if (!last || last->view == header.view) {
        return std::nullopt;
    }
    Finding finding;
    if ((last->flags & consensus::flag_end) == 0) {
        finding = note(fmt::format("the turn of view {} was cut short", last->view.value), 4 * scenario_.n + 3, 0, now);
    } else if (header.view != last->view.next()) {
        finding =
            note(fmt::format("view {} was skipped", last->view.next().value), penalty_rounds * scenario_.n, 0, now);
    }
    view_ = std::max(view_, header.view);
    return finding;
}

// A single fetch or relay is normal, for example after a rotation.
Finding CalmTail::sent(std::size_t host, const consensus::PeerMessage& message, TimeUs now) {
    const auto* fetch = std::get_if<consensus::Fetch>(&message);
    const auto* recover = std::get_if<consensus::Recover>(&message);
    bool retries =
        (recover != nullptr && recover->nonce != 0) || std::holds_alternative<consensus::StateRequest>(message);
    if (fetch != nullptr || std::holds_alternative<consensus::Relay>(message)) {
        const auto first = first_sent_.try_emplace({host, wire::encode(message)}, now).first;
        retries = now - first->second > second;
    } else if (std::holds_alternative<consensus::Vote>(message)) {  // The requests for all NEW-VIEWs look the same.
        consensus::Fetch answered;
        answered.what = consensus::Fetch::What::new_view;
        first_sent_.erase({host, wire::encode(consensus::PeerMessage(answered))});
    }
    return retries ? note(fmt::format("replica {} still repeats {}", host, consensus::name_of(message)), 0,
                          long_timeouts_us, now)
                   : std::nullopt;
}

Finding CalmTail::sampled(std::size_t host, const consensus::Status& status, TimeUs now) {
    const consensus::Options& core = scenario_.core;
    const TimeUs turn_us = turn_deadline_us(scenario_).value_or(0) + core.progress_max_ms * ms;
    if (now - began_.at > (penalty_rounds + 2) * scenario_.n * turn_us + long_timeouts_us) {
        return note("the primaries have not completed a regular round", 0, 0, now);
    }
    Finding finding;
    if (status.progress_timeout_ms > std::max(core.progress_min_ms, 8 * core.order_latency_ms)) {
        finding = note(fmt::format("the progress timeout of replica {} is {} ms", host, status.progress_timeout_ms), 0,
                       long_timeouts_us, now);
    }
    for (std::size_t peer = 0; peer < status.suspicion.size() && !finding; ++peer) {
        if (status.suspicion[peer].on_trial || status.suspicion[peer].passed_over) {
            finding = note(fmt::format("replica {} still penalizes replica {}", host, peer),
                           penalty_rounds * scenario_.n, 0, now);
        }
    }
    return finding;
}

bool CalmTail::is_over(TimeUs now) const {
    return now - affected_.at >= unaffected_us &&
           (!turn_deadline_us(scenario_) || view_ > affected_.view.plus(scenario_.n));
}

}  // namespace loyal::sim
