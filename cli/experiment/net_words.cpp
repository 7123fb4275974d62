#include "cli/experiment/net_words.h"

#include <set>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>

#include "base/nesting.h"
#include "faults/notation.h"

namespace loyal::cli {

namespace {

void add_both(std::set<NetLink>& links, MemberNumber a, MemberNumber b, bool one_way) {
    if (a == b) {
        return;
    }
    links.insert({a, b});
    if (!one_way) {
        links.insert({b, a});
    }
}

}  // namespace

Answer<std::vector<NetLink>> links_between(const std::string& a, const std::string& b, bool one_way,
                                           const ReplicaNumbers& replicas) {
    const bool requests = a == "clients";
    const auto from = TRY(parse_replicas(requests ? b : a, replicas));
    std::set<NetLink> links;
    if (requests || b == "clients") {
        for (const MemberNumber id : from) {
            links.insert({id, std::nullopt, requests});
        }
        return std::vector<NetLink>(links.begin(), links.end());
    }
    const auto to = TRY(parse_replicas(b, replicas));
    for (const MemberNumber sender : from) {
        for (const MemberNumber receiver : to) {
            add_both(links, sender, receiver, one_way);
        }
    }
    if (links.empty()) {
        return refuse_input(fmt::format("there is no connection between {} and {}; give two different replicas", a, b));
    }
    return std::vector<NetLink>(links.begin(), links.end());
}

Answer<std::vector<NetLink>> links_of_partition(const std::vector<std::string>& words, bool one_way,
                                                const ReplicaNumbers& replicas) {
    const auto lists =
        TRY(faults::partition_groups(fmt::format("{}", fmt::join(words, " "))).transform_error(input_failure_of));
    std::vector<std::vector<MemberNumber>> groups;
    std::set<MemberNumber> named;
    for (const std::string& list : lists) {
        auto group = TRY(parse_replicas(list, replicas));
        for (const MemberNumber id : group) {
            if (!named.insert(id).second) {
                return refuse_input(fmt::format("replica {} is in two groups", id));
            }
        }
        groups.push_back(std::move(group));
    }
    std::set<NetLink> links;
    for (std::size_t i = 0; i < groups.size(); ++i) {
        for (std::size_t j = i + 1; j < groups.size(); ++j) {
            for (const MemberNumber a : groups[i]) {
                for (const MemberNumber b : groups[j]) {
                    add_both(links, a, b, one_way);
                }
            }
        }
    }
    return std::vector<NetLink>(links.begin(), links.end());
}

std::vector<Order> orders_for(const NetFaults& all) {
    std::vector<Order> orders;
    std::set<NetLink> done;
    for (const auto& [link, fault] : all) {
        if (done.contains(link)) {
            continue;
        }
        faults::Links alike{{}, !link.to, fault, link.requests};
        for (const auto& [other, its_fault] : all) {
            // Links to clients and links to peers need separate commands.
            if (other.from == link.from && its_fault == fault && other.to.has_value() == link.to.has_value() &&
                other.requests == link.requests) {
                done.insert(other);
                if (other.to) {
                    alike.to.push_back(*other.to);
                }
            }
        }
        orders.push_back({link.from, line_of(alike)});
    }
    return orders;
}

std::optional<NetFaults> faults_of_answer(MemberNumber from, const std::string& json) {
    const nlohmann::json response = nlohmann::json::parse(bounded_json(json), nullptr, false);
    if (!response.is_object() || !response.contains("links") || !response["links"].is_array()) {
        return std::nullopt;
    }
    NetFaults faults;
    for (const nlohmann::json& each : response["links"]) {
        const bool sound = each.is_object() && each.contains("to") && each.contains("fault") &&
                           (each["to"].is_number_unsigned() || each["to"] == "clients") && each["fault"].is_string();
        const auto fault =
            sound ? faults::parse_link_fault(each["fault"].get<std::string>()) : fail(Errc::invalid_argument, "");
        if (!fault) {
            return std::nullopt;
        }
        const auto to = each["to"].is_string() ? std::nullopt : std::optional(each["to"].get<MemberNumber>());
        faults[{from, to}] = *fault;
    }
    if (const auto requests_entry = response.find("requests"); requests_entry != response.end()) {
        const bool sound =
            requests_entry->is_object() && requests_entry->contains("fault") && (*requests_entry)["fault"].is_string();
        const auto fault = faults::parse_link_fault(sound ? (*requests_entry)["fault"].get<std::string>() : "?");
        if (!fault) {
            return std::nullopt;
        }
        faults[{from, std::nullopt, true}] = *fault;
    }
    return faults;
}

std::string link_text(const NetLink& link) {
    if (link.requests) {
        return fmt::format("clients -> {}", link.from);
    }
    return fmt::format("{} -> {}", link.from, link.to ? std::to_string(*link.to) : "clients");
}

}  // namespace loyal::cli
