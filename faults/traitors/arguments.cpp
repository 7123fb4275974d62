#include "faults/traitors/arguments.h"

#include <algorithm>
#include <cmath>
#include <vector>

#include "base/text/numbers.h"
#include "base/text/split.h"
#include "faults/fault.h"

namespace loyal::faults {
namespace {

using consensus::ClientId;
using consensus::ReplicaIndex;

Result<std::set<ReplicaIndex>> parse_ids(std::string_view text) {
    std::set<ReplicaIndex> ids;
    for (const std::string_view word : split_list(text)) {
        const auto number = parse_number<std::uint16_t>(word);
        const bool canonical = !word.empty() && (word.size() == 1 || word.front() != '0');
        if (!number || !canonical) {
            return fail(Errc::invalid_argument,
                        quoted(word) + " is not a replica ID; give comma-separated IDs such as 1,2");
        }
        if (!ids.insert(ReplicaIndex(*number)).second) {
            return fail(Errc::invalid_argument, "replica " + std::string(word) + " is listed twice");
        }
    }
    return ids;
}

template <class T>
Result<void> form_of(const Result<T>& parsed) {
    return parsed ? Result<void>() : Result<void>(std::unexpected(parsed.error()));
}

bool is_hex(std::string_view word) {
    return !word.empty() && word.size() <= 32 && word.find_first_not_of("0123456789abcdef") == std::string_view::npos;
}

}  // namespace

Result<void> check_ids(const std::string& argument) {
    return form_of(parse_ids(argument));
}

Result<void> check_clients(const std::string& argument) {
    const auto words = split_list(argument);
    if (std::ranges::any_of(words, [](std::string_view word) { return word.empty(); })) {
        return fail(Errc::invalid_argument,
                    faults::quoted(argument) +
                        " contains an empty client name; give all, or comma-separated names or IDs such as alice,bob");
    }
    return {};
}

Result<void> check_offset(const std::string& argument) {
    return form_of(parse_offset_ms(argument));
}

Result<void> check_probability(const std::string& argument) {
    return form_of(parse_probability(argument));
}

Result<void> check_share(const std::string& argument) {
    return form_of(parse_share_percent(argument));
}

Result<std::uint64_t> parse_share_percent(std::string_view text) {
    const double share = text.empty() ? 0.8 : parse_number<double>(text).value_or(-1);
    if (share < 0 || share > 10) {
        return fail(Errc::invalid_argument,
                    quoted(text) + " is not a valid fraction of the timeout; give a number from 0 to 10, such as 0.8");
    }
    return static_cast<std::uint64_t>(std::lround(share * 100));
}

Result<std::set<ReplicaIndex>> ids_of(const FaultContext& context, const std::string& argument, bool allows_self) {
    const consensus::Membership& members = context.membership;
    const ReplicaIndex end(static_cast<std::uint16_t>(members.replicas.size()));
    const std::set<ReplicaIndex> numbers = TRY(parse_ids(argument));
    std::set<ReplicaIndex> ids;
    for (const ReplicaIndex id : numbers) {
        const ReplicaIndex index = members.index_of(consensus::MemberNumber{id.value}).value_or(end);
        ids.insert(index);
        if (index == end) {
            return fail(Errc::invalid_argument, "there is no replica " + std::to_string(id.value) +
                                                    "; this cluster has " + std::to_string(end.value) +
                                                    " replicas, and the last has ID " +
                                                    std::to_string(members.id_of(end.minus(1))));
        }
        if (index == context.self && !allows_self) {
            return fail(Errc::invalid_argument, "replica " + std::to_string(id.value) +
                                                    " is the Byzantine replica itself; list only other replicas");
        }
    }
    return ids;
}

Result<std::int64_t> parse_offset_ms(std::string_view text) {
    const bool is_signed = !text.empty() && (text.front() == '+' || text.front() == '-');
    const auto size = is_signed ? parse_duration_ms(text.substr(1)) : fail(Errc::invalid_argument, "");
    if (!size || *size == 0) {
        return fail(
            Errc::invalid_argument,
            quoted(text) +
                " is not a valid clock offset; give a nonzero duration of up to 7d with a sign, such as +10s or -1h");
    }
    const auto offset_ms = static_cast<std::int64_t>(*size);
    return text.front() == '-' ? -offset_ms : offset_ms;
}

Result<double> parse_probability(std::string_view text) {
    const double value = parse_number<double>(text).value_or(0);
    if (value <= 0 || value > 1) {
        return fail(
            Errc::invalid_argument,
            quoted(text) + " is not a valid probability; give a number greater than 0 and at most 1, such as 0.001");
    }
    return value;
}

Result<std::set<ClientId>> clients_named(const FaultContext& context, std::string_view word) {
    if (const auto named = context.client_names.find(std::string(word)); named != context.client_names.end()) {
        return std::set<ClientId>{named->second};
    }
    std::set<ClientId> found;
    if (is_hex(word)) {
        for (const auto& [client, key] : context.membership.clients) {
            if (to_hex(client.bytes).starts_with(word)) {
                found.insert(client);
            }
        }
    }
    if (found.empty()) {
        return fail(Errc::not_found, "no client has the name or ID prefix " + quoted(word));
    }
    return found;
}

Result<ClientSet> ClientSet::parse(const FaultContext& context, const std::string& argument) {
    ClientSet clients;
    if (argument.empty() || argument == "all") {
        return clients;
    }
    clients.all_ = false;
    for (const std::string_view word : split_list(argument)) {
        auto named = TRY(clients_named(context, word));
        clients.some_.merge(named);
    }
    return clients;
}

}  // namespace loyal::faults
