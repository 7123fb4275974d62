#include "faults/order.h"

#include <algorithm>
#include <array>
#include <numeric>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "faults/notation.h"

namespace loyal::faults {
namespace {

constexpr std::uint64_t lab_pause_ms_max = 600'000;
constexpr std::string_view blanks = " \t\n";

std::string_view trimmed(std::string_view text) {
    const auto begin = text.find_first_not_of(blanks);
    return begin == std::string_view::npos ? "" : text.substr(begin, text.find_last_not_of(blanks) - begin + 1);
}

// Splits `text` into its first word and the rest.
std::pair<std::string_view, std::string_view> first_word(std::string_view text) {
    const std::string_view all = trimmed(text);
    const std::size_t end = std::min(all.find_first_of(blanks), all.size());
    return {all.substr(0, end), trimmed(all.substr(end))};
}

std::unexpected<Error> refuse_order(std::string message) {
    return fail(Errc::invalid_argument, std::move(message));
}

// Parses a list of replica IDs, allowing spaces around the commas.
Result<std::vector<std::uint16_t>> parse_named(std::string_view text, std::size_t replicas) {
    std::string ids;
    for (std::size_t begin = 0; begin <= text.size();) {
        const std::size_t end = std::min(text.find(',', begin), text.size());
        ids += (begin == 0 ? "" : ",") + std::string(trimmed(text.substr(begin, end - begin)));
        begin = end + 1;
    }
    return parse_ids(
        ids, replicas, "give IDs such as 0 or 0,2, or all",
        ": this cluster has " + std::to_string(replicas) + " replicas, 0 to " + std::to_string(replicas - 1));
}

Result<std::vector<Order>> one_order(Who who, std::variant<Fault, Machine> what) {
    return std::vector<Order>{{std::move(who), std::move(what)}};
}

Result<std::vector<Order>> parse_behaviour_order(std::string_view value, std::size_t replicas) {
    const auto [name, line] = first_word(value);
    Who who = TRY(parse_who(name, replicas));
    if (line.empty()) {
        return refuse_order("expected replica IDs followed by a fault, such as \"0 byzantine equivocate\"");
    }
    Fault fault = TRY(parse_fault(with_accomplices(line, who.ids)));
    if (std::holds_alternative<Lies>(fault) && who.role != Who::Role::ids) {
        return refuse_order(quoted(name) +
                            ": a Byzantine replica must be given by ID, so that the checks know in advance which "
                            "replicas are correct (the first primary is replica 0)");
    }
    return one_order(std::move(who), std::move(fault));
}

Result<std::vector<Order>> parse_device_order(std::string_view device, std::string_view value, std::size_t replicas) {
    const auto [name, line] = first_word(value);
    Who who = TRY(parse_who(name, replicas));
    Fault fault = TRY(parse_device_fault(device, words_of_line(line), replicas));
    return one_order(std::move(who), std::move(fault));
}

Result<std::vector<Order>> parse_pause_order(std::string_view value, std::size_t replicas) {
    const auto [name, line] = first_word(value);
    Who who = TRY(parse_who(name, replicas));
    const auto ms = parse_duration_ms(line);
    if (!ms || *ms == 0 || *ms > lab_pause_ms_max) {
        return refuse_order(quoted(value) +
                            ": expected replicas followed by a duration from 1ms to 10m, such as \"0 500ms\"");
    }
    return one_order(std::move(who), Pause{*ms});
}

Result<std::vector<Order>> parse_partition(std::string_view text, std::size_t replicas) {
    std::vector<std::vector<std::uint16_t>> groups;
    std::vector<std::uint16_t> named;
    const std::vector<std::string> lists = TRY(partition_groups(text));
    for (const std::string& list : lists) {
        groups.push_back(TRY(parse_named(list, replicas)));
        for (const std::uint16_t id : groups.back()) {
            if (std::ranges::contains(named, id)) {
                return refuse_order("replica " + std::to_string(id) + " is in two groups");
            }
            named.push_back(id);
        }
    }
    if (named.size() != replicas) {
        return refuse_order("\"partition " + std::string(text) + "\": the groups contain " +
                            std::to_string(named.size()) + " replicas, but must contain all " +
                            std::to_string(replicas));
    }
    std::ranges::sort(named);
    std::vector<Order> orders;
    for (const auto& group : groups) {
        Links links;
        links.fault.cut = true;
        std::ranges::set_difference(named, group, std::back_inserter(links.to));
        orders.push_back({Who{Who::Role::ids, group}, Fault(std::move(links))});
    }
    return orders;
}

// Parses a network step such as "0,1 -> 2,3 drop=0.3", "all -> clients cut" or "clients -> 0 cut".
Result<std::vector<Order>> parse_links_order(std::string_view value, std::size_t replicas) {
    const std::size_t arrow = value.find("->");
    if (arrow == std::string_view::npos) {
        return refuse_order(
            quoted(value) +
            ": expected \"heal\", \"partition 0 | 1,2,3\" or connections followed by a fault, such as \"0 -> 1,2 "
            "drop=0.3 delay=20ms\"");
    }
    const auto [to, line] = first_word(value.substr(arrow + 2));
    Links links;
    links.requests = trimmed(value.substr(0, arrow)) == "clients";
    links.clients = links.requests || to == "clients";
    Who from = TRY(parse_who(links.requests ? to : value.substr(0, arrow), replicas));
    if (to != "all" && !links.clients) {
        links.to = TRY(parse_named(to, replicas));
    }
    Words words = words_of_line(line);
    words.insert(words.begin(), "to=all");
    const Fault read = TRY(parse_device_fault("net", words, replicas));
    links.fault = std::get<Links>(read).fault;
    return one_order(std::move(from), std::move(links));
}

Result<std::vector<Order>> parse_net_order(std::string_view value, std::size_t replicas) {
    const auto [word, rest] = first_word(value);
    if (word == "heal" && rest.empty()) {
        return one_order({}, Mend{Mend::Part::links});
    }
    return word == "partition" ? parse_partition(rest, replicas) : parse_links_order(value, replicas);
}

Result<std::vector<Order>> parse_machine_order(Machine::Kind kind, std::string_view value, std::size_t replicas) {
    Who who = TRY(parse_who(value, replicas));
    const bool starts = kind == Machine::Kind::start;
    if (who.role == Who::Role::dead && !starts) {
        return refuse_order("\"dead\": a dead replica cannot be killed");
    }
    if (starts && (who.role == Who::Role::primary || who.role == Who::Role::backup)) {
        return refuse_order(quoted(value) + ": only a dead replica can be started; give its ID, or \"dead\"");
    }
    return one_order(std::move(who), Machine{kind});
}

// Formats a duration in the largest unit that divides it exactly.
std::string duration_text(std::int64_t ms) {
    constexpr std::array<std::pair<const char*, std::int64_t>, 3> units{
        {{"h", 3'600'000}, {"m", 60'000}, {"s", 1'000}}};
    for (const auto& [name, unit_ms] : units) {
        if (ms != 0 && ms % unit_ms == 0) {
            return std::to_string(ms / unit_ms) + name;
        }
    }
    return std::to_string(ms) + "ms";
}

std::string part_text(DiskPart part) {
    return part == DiskPart::all     ? "its disk"
           : part == DiskPart::state ? "the state on its disk"
                                     : "the log on its disk";
}

std::string in_words(const Machine& machine, const Who& who) {
    const std::string name = in_words(who) + ": ";
    switch (machine.kind) {
        case Machine::Kind::kill: return name + "killed (kill -9)";
        case Machine::Kind::power_cut:
            return who.everybody() ? "power cut: all replicas killed simultaneously"
                                   : name + "power cut (killed simultaneously with kill -9)";
        case Machine::Kind::start: return name + "started again";
        case Machine::Kind::save_disk: return name + "a copy of its disk is saved";
        case Machine::Kind::lose_disk: return name + "killed, and " + part_text(machine.part) + " is lost";
        case Machine::Kind::roll_back_disk:
            return name + "killed, and " + part_text(machine.part) + " is rolled back to the saved copy";
        case Machine::Kind::heal: break;
    }
    return "everything healed";
}

}  // namespace

Result<Who> parse_who(std::string_view text, std::size_t replicas) {
    const std::string_view word = trimmed(text);
    if (word == "all") {
        Who all{Who::Role::ids, std::vector<std::uint16_t>(replicas)};
        std::ranges::iota(all.ids, std::uint16_t{0});
        return all;
    }
    constexpr std::array<std::pair<std::string_view, Who::Role>, 3> roles{
        {{"primary", Who::Role::primary}, {"backup", Who::Role::backup}, {"dead", Who::Role::dead}}};
    for (const auto& [name, role] : roles) {
        if (word == name) {
            return Who{role, {}};
        }
    }
    return parse_named(word, replicas).transform([](std::vector<std::uint16_t> ids) {
        return Who{Who::Role::ids, std::move(ids)};
    });
}

Result<std::vector<Order>> parse_orders(std::string_view word, std::string_view value, std::size_t replicas) {
    if (word == "fault") {
        return parse_behaviour_order(value, replicas);
    }
    if (word == "net") {
        return parse_net_order(value, replicas);
    }
    if (word == "clock" || word == "disk") {
        return parse_device_order(word, value, replicas);
    }
    if (word == "pause") {
        return parse_pause_order(value, replicas);
    }
    constexpr std::array<std::pair<std::string_view, Machine::Kind>, 7> machines{
        {{"kill", Machine::Kind::kill},
         {"power-cut", Machine::Kind::power_cut},
         {"restart", Machine::Kind::start},
         {"save-disk", Machine::Kind::save_disk},
         {"lose-disk", Machine::Kind::lose_disk},
         {"roll-back-disk", Machine::Kind::roll_back_disk},
         {"heal", Machine::Kind::heal}}};
    for (const auto& [name, kind] : machines) {
        if (word == name) {
            const bool about_all =
                kind == Machine::Kind::heal || (kind == Machine::Kind::power_cut && trimmed(value).empty());
            return about_all ? one_order({}, Machine{kind}) : parse_machine_order(kind, value, replicas);
        }
    }
    return refuse_order("unknown step type " + quoted(word) +
                        "; use one of: fault, net, clock, disk, pause, kill, power-cut, restart, save-disk, lose-disk, "
                        "roll-back-disk, heal");
}

std::string in_words(const Who& who) {
    switch (who.role) {
        case Who::Role::primary: return "the primary";
        case Who::Role::backup: return "a backup replica";
        case Who::Role::dead: return "the dead replicas";
        case Who::Role::ids: break;
    }
    return who.ids.empty()       ? "all replicas"
           : who.ids.size() == 1 ? "replica " + std::to_string(who.ids.front())
                                 : fmt::format("replicas {}", fmt::join(who.ids, ", "));
}

std::string in_words(const Fault& fault) {
    if (const auto* pause = std::get_if<Pause>(&fault)) {
        return "stopped for " + std::to_string(pause->ms) + " ms";
    }
    const auto* clock = std::get_if<Clock>(&fault);
    if (clock != nullptr && (clock->kind == Clock::Kind::offset || clock->kind == Clock::Kind::jump)) {
        return (clock->kind == Clock::Kind::offset ? "clock offset=" : "clock jump=") + duration_text(clock->value);
    }
    const auto* disk = std::get_if<Disk>(&fault);
    if (disk != nullptr && disk->kind == Disk::Kind::slow) {
        return "disk slow=" + duration_text(static_cast<std::int64_t>(disk->value));
    }
    return device_of(fault) == "fault" ? to_string(fault) : line_of(fault);
}

std::string in_words(const Order& order) {
    if (const auto* machine = std::get_if<Machine>(&order.what)) {
        return in_words(*machine, order.who);
    }
    const auto& fault = std::get<Fault>(order.what);
    if (const auto* links = std::get_if<Links>(&fault)) {
        const std::string what = links->fault.none() ? "no fault" : to_string(links->fault);
        if (links->requests) {
            return "network: clients -> " + in_words(order.who) + " " + what;
        }
        return "network: " + in_words(order.who) + " -> " +
               (links->clients      ? "clients"
                : links->to.empty() ? "all"
                                    : fmt::to_string(fmt::join(links->to, ","))) +
               " " + what;
    }
    return fault == Fault(Mend{Mend::Part::links}) ? "network: healed" : in_words(order.who) + ": " + in_words(fault);
}

std::string in_words(const std::vector<Order>& orders) {
    if (orders.size() == 1) {
        return in_words(orders.front());
    }
    std::string groups;
    for (const Order& order : orders) {
        groups += fmt::format("{}{}", groups.empty() ? "" : " | ", fmt::join(order.who.ids, ","));
    }
    return "network: partition " + groups;
}

}  // namespace loyal::faults
