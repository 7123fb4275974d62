#include "sim/premises/read_premises.h"

#include <algorithm>
#include <bit>

#include "kvstore/operation/long_keys.h"
#include "sim/premises/recovery_premises.h"

namespace loyal::sim::premises {

using consensus::Epoch;
using consensus::ReplicaIndex;

namespace {

// A client may shorten the bounds of a query before it sends it.
Bytes query_identity(kvstore::Query query) {
    kvstore::shorten_bounds(query);
    return kvstore::encode_query(query);
}

}  // namespace

ReadPremises::Request* ReadPremises::find(std::size_t client, std::uint64_t nonce) {
    Requests& requests = clients_[client];
    const auto found = requests.by_nonce.find(nonce);
    return found == requests.by_nonce.end() ? nullptr : &requests.in_order[found->second];
}

// ---- Replicas

ReadPremises::Floor ReadPremises::floor_of(std::size_t host, View view) {
    const ReplicaInEpoch& replica = history_.replica(host, view);
    const ReplicaInView& own = replica.in(view);
    const bool is_fast = history_.byzantine && has_fast_version(history_.headers, own.prep);
    return {view,
            replica.voted_in > view,
            own.bases.empty() ? Height() : own.bases.begin()->height,
            own.com.height,
            is_fast ? own.prep.height : Height(),
            history_.lives[host].losses};
}

void ReadPremises::check_target(const Event& event, const Floor& floor) {
    check_action(history_, event);
    event.require("G7-target", event.height >= history_.epoch_of(event.view).genesis.height);
    event.require("R2-view", !floor.has_later_vote);
    event.require("R2-base", event.height >= floor.base);
    event.require("R2-lock", event.height >= floor.lock);
    event.require("R2-vote", event.height >= floor.fast_vote || history_.learned[event.actor] > floor.fast_vote);
}

void ReadPremises::target(std::size_t host, View view, Height height) {
    check_target({history_.on_breach, "read target", host, view, height}, floor_of(host, view));
}

void ReadPremises::arrived(std::size_t host, View view, std::size_t client, std::uint64_t nonce) {
    if (Request* request = find(client, nonce)) {
        request->floors.try_emplace(host, floor_of(host, view));
    }
}

void ReadPremises::responded(std::size_t host, View view, std::size_t client, const wire::ReadReply& reply) {
    const Request* request = find(client, reply.nonce);
    if (request == nullptr) {
        return;
    }
    const Event event{history_.on_breach, "read response", host, view, reply.lock};
    const std::optional<Height> end = history_.epoch_of(view).end();
    event.require("G12-same-epoch", request->epochs.contains(consensus::epoch_of(view)));
    event.require("G12-not-over", !end || reply.lock < *end);
    event.require("R2-wait", reply.executed >= reply.lock);
    event.require("N7-committed-state", reply.executed <= history_.learned[host]);
    // After a view change, the response does not show in which view its target was chosen. A replica that notices a
    // rollback still completes the reads whose targets it had chosen before.
    if (const auto floor = request->floors.find(host); floor != request->floors.end() && floor->second.view == view &&
                                                       floor->second.losses == history_.lives[host].losses) {
        check_target(event, floor->second);
    }
}

// ---- Clients

void ReadPremises::requested(std::size_t client, const wire::Read& request, TimeUs now) {
    Requests& requests = clients_[client];
    if (request.stale) {
        return;
    }
    const auto [position, is_new] = requests.by_nonce.try_emplace(request.nonce, requests.in_order.size());
    if (is_new) {
        requests.in_order.push_back({now, query_identity(request.query)});
    }
    requests.in_order[position->second].epochs.insert(Epoch(request.epochs).minus(1));
}

void ReadPremises::received(std::size_t client, Epoch epoch, ReplicaIndex from, const wire::ReadReply& reply) {
    if (Request* request = find(client, reply.nonce)) {
        request->responses.push_back({epoch, from, reply.digest, reply.executed, reply.lock});
    }
}

// A result does not name its nonces, so every request for the same query since the read began may justify it.
void ReadPremises::read_accepted(std::size_t client, Epoch epoch, const kvstore::Query& query, TimeUs began,
                                 const Group& matching) {
    const Bytes identity = query_identity(query);
    const std::vector<Request>& requests = clients_[client].in_order;
    std::vector<Response> fresh;
    for (auto request = requests.rbegin(); request != requests.rend() && request->first_sent >= began; ++request) {
        if (request->query == identity) {
            fresh.insert(fresh.end(), request->responses.begin(), request->responses.end());
        }
    }
    const consensus::Quorum& quorum = history_.epochs.at(epoch.value).quorum;
    const auto senders = [&](const auto& counts) {
        std::uint64_t bits = 0;
        for (const Response& each : fresh) {
            bits |= each.epoch == epoch && counts(each) ? std::uint64_t{1} << each.from.value : 0;
        }
        return static_cast<std::size_t>(std::popcount(bits));
    };
    const auto is_named = [&](const Response& each) { return std::ranges::contains(matching, each.from); };
    const auto justifies = [&](const Response& lowest) {
        const auto matches = [&](const Response& each) { return is_named(each) && each.result == lowest.result; };
        const auto is_as_new = [&](const Response& each) { return matches(each) && each.executed >= lowest.executed; };
        const auto is_reached = [&](const Response& each) { return each.target <= lowest.executed; };
        return senders(matches) >= quorum.q || (senders(is_as_new) >= quorum.w && senders(is_reached) >= quorum.q);
    };
    const Event event{history_.on_breach, "accepted read", client, {}, {}, true};
    history_.check_entry(event, epoch);
    if (event.require("R1-fresh-responses", senders(is_named) == matching.size()) &&
        event.require("quorum-size", senders([](const Response&) { return true; }) >= quorum.q)) {
        event.require("R3-accept", std::ranges::any_of(fresh, justifies));
    }
}

void ReadPremises::write_accepted(std::size_t client, Epoch epoch, Height height, const Group& matching) {
    const EpochHistory& known = history_.epochs.at(epoch.value);
    const auto may_have_replied = [&](ReplicaIndex index) {
        const std::size_t host = known.members.at(index.value);
        return std::ranges::count(matching, index) == 1 &&
               (history_.is_faulty(host) || history_.learned[host] >= height);
    };
    const Event event{history_.on_breach, "accepted write", client, {}, height, true};
    event.require("P2-replies", matching.size() >= known.quorum.w && std::ranges::all_of(matching, may_have_replied));
}

}  // namespace loyal::sim::premises
