#include "config/address_overrides.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <optional>

#include "base/text/numbers.h"
#include "base/text/split.h"
#include "config/validate.h"
#include "net/ports.h"

namespace loyal::config {
namespace {

std::string_view without_blanks(std::string_view text) {
    text.remove_prefix(std::min(text.find_first_not_of(" \t\r\n"), text.size()));
    return text.substr(0, text.find_last_not_of(" \t\r\n") + 1);
}

Result<HostPort> parse_host_port(std::string_view text) {
    std::string_view host = text;
    std::uint16_t port = 0;
    const std::size_t colon = text.rfind(':');
    if (colon != std::string_view::npos && colon > 0 && (colon == text.find(':') || text[colon - 1] == ']')) {
        host = text.substr(0, colon);
        port = parse_number<std::uint16_t>(text.substr(colon + 1)).value_or(0);
        if (port == 0) {
            return invalid("a port must be a number from 1 to 65535");
        }
    }
    if (host.starts_with('[') && host.ends_with(']')) {
        host = host.substr(1, host.size() - 2);
    }
    if (!is_valid_host(host) || (host.contains(':') && !net::is_address(std::string(host)))) {
        return invalid("a host must be a name or an IP address, and an IPv6 address with a port needs brackets");
    }
    return HostPort{std::string(host), port};
}

Result<AddressOverride> parse_override(std::string_view text) {
    const std::size_t at = text.find('@'), equals = text.find('=');
    const auto replica = parse_number<std::uint16_t>(text.substr(0, at));
    if (!replica || equals == std::string_view::npos || at > equals) {
        return invalid(
            "expected ID@ADVERTISED_HOST[:PORT]=HOST[:PORT], for example 2@10.0.0.3=10.0.1.3; `loyal members` lists "
            "the IDs and the advertised addresses");
    }
    HostPort advertised = TRY(parse_host_port(without_blanks(text.substr(at + 1, equals - at - 1))));
    HostPort actual = TRY(parse_host_port(without_blanks(text.substr(equals + 1))));
    if (actual.port != 0 && advertised.port == 0) {
        return invalid("a replica has several ports, so give the advertised port that the new one replaces");
    }
    if (actual.host == "0.0.0.0" || actual.host == "::") {
        return invalid("cannot connect to " + actual.host + "; give an address of the replica's machine");
    }
    return AddressOverride{*replica, std::move(advertised), std::move(actual)};
}

bool is_same_host(std::string_view a, std::string_view b) {
    return std::ranges::equal(a, b,
                              [](unsigned char x, unsigned char y) { return std::tolower(x) == std::tolower(y); });
}

// `port` is 0 to ask for the override of all ports.
bool replaces(const AddressOverride& each, std::uint16_t replica, std::string_view host, std::uint16_t port) {
    return each.replica == replica && each.advertised.port == port && is_same_host(each.advertised.host, host);
}

HostPort overridden(const std::vector<AddressOverride>& all, const ReplicaEntry& replica, std::uint16_t port) {
    for (const std::uint16_t named : {port, std::uint16_t{0}}) {
        for (const AddressOverride& each : all) {
            if (replaces(each, replica.id, replica.advertise, named)) {
                return {each.actual.host, each.actual.port != 0 ? each.actual.port : port};
            }
        }
    }
    // An application that builds its own Cluster may have put an IPv6 address in brackets.
    const std::string& host = replica.advertise;
    return {host.starts_with('[') && host.ends_with(']') ? host.substr(1, host.size() - 2) : host, port};
}

}  // namespace

std::string HostPort::text() const {
    if (port == 0) {
        return host;
    }
    return fmt::format("{}:{}", host.contains(':') ? "[" + host + "]" : host, port);
}

std::string AddressOverride::text() const {
    return fmt::format("{}@{}={}", replica, advertised.text(), actual.text());
}

bool AddressOverride::applies_to(const Cluster& cluster) const {
    const ReplicaEntry* entry = cluster.replica(replica);
    return entry != nullptr && is_same_host(advertised.host, entry->advertise) &&
           (advertised.port == 0 || advertised.port == entry->peer_port || advertised.port == entry->client_port);
}

Result<AddressOverrides> AddressOverrides::parse(const std::vector<std::string>& texts) {
    AddressOverrides parsed;
    for (const std::string_view list : texts) {
        for (const std::string_view part : split_list(list)) {
            const std::string_view text = without_blanks(part);
            if (text.empty()) {
                continue;
            }
            Result<AddressOverride> next = parse_override(text);
            if (!next) {
                return invalid(fmt::format("{:?} is not an address override: {}", text, next.error().message));
            }
            for (const AddressOverride& each : parsed.all) {
                if (replaces(each, next->replica, next->advertised.host, next->advertised.port)) {
                    return invalid(
                        fmt::format("{} and {} replace the same address; remove one", each.text(), next->text()));
                }
            }
            if (parsed.all.size() == count_max) {
                return invalid(fmt::format("there are more than {} address overrides", count_max));
            }
            parsed.all.push_back(std::move(*next));
        }
    }
    return parsed;
}

HostPort AddressOverrides::peer_address(const ReplicaEntry& replica) const {
    return overridden(all, replica, replica.peer_port);
}

HostPort AddressOverrides::client_address(const ReplicaEntry& replica) const {
    return overridden(all, replica, replica.client_port);
}

std::string unused_override_text(const AddressOverride& unused, const Cluster& cluster) {
    const ReplicaEntry* entry = cluster.replica(unused.replica);
    return fmt::format(
        "the address override {} is not in use, because replica {} {}; correct or remove it, unless it is meant for a "
        "membership change that is still to come",
        unused.text(), unused.replica,
        entry == nullptr ? "is not a member" : "advertises " + HostPort{entry->advertise, entry->peer_port}.text());
}

}  // namespace loyal::config
