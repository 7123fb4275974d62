#include "lab/plan/cues.h"

#include <algorithm>
#include <set>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <boost/algorithm/string/split.hpp>

#include "base/limits.h"
#include "base/text/numbers.h"
#include "faults/notation.h"

namespace loyal::lab {

namespace {

using sim::ScriptedOperation;

constexpr std::size_t scripted_word_bytes_max = 32;
constexpr std::uint64_t scripted_ms_max = 600'000;

std::optional<std::size_t> person_named(std::string_view name, const Workload& workload) {
    for (std::size_t i = 0; i < workload.people.size(); ++i) {
        if (client_name_of(workload.people[i]) == client_name_of(name)) {
            return i;
        }
    }
    return std::nullopt;
}

Result<std::uint64_t> scripted_duration(std::string_view word, std::uint64_t least_ms) {
    const auto ms = faults::parse_duration_ms(word);
    if (!ms || *ms < least_ms || *ms > scripted_ms_max) {
        return fail(Errc::invalid_argument,
                    fmt::format("invalid duration \"{}\"; use {}ms to 10m, for example \"3s\"", word, least_ms));
    }
    return *ms;
}

// `words` follow the person's name.
Result<ScriptedOperation> scripted_operation_from(const faults::Words& words) {
    const auto is = [&words](std::string_view verb, std::size_t least, std::size_t most) {
        return words.size() >= least && words.size() <= most && words.front() == verb;
    };
    ScriptedOperation scripted;
    scripted.key = words.size() > 1 ? words[1] : "";
    if (is("put", 3, SIZE_MAX) || is("fenced-put", 3, SIZE_MAX)) {
        scripted.kind = words.front() == "put" ? ScriptedOperation::Kind::put : ScriptedOperation::Kind::fenced_put;
        scripted.value = fmt::format("{}", fmt::join(words.begin() + 2, words.end(), " "));
    } else if (is("lock", 3, 3)) {
        scripted.kind = ScriptedOperation::Kind::lock;
        scripted.duration_ms = TRY(scripted_duration(words[2], limits::lease_ttl_ms_min));
    } else if (is("unlock", 1, 1)) {
        scripted.kind = ScriptedOperation::Kind::unlock;
    } else if (!is("get", 2, 2)) {
        return fail(Errc::invalid_argument,
                    "expected a client name followed by one of: put KEY VALUE, get KEY, lock KEY 2s, fenced-put KEY "
                    "VALUE, unlock");
    }
    if (std::max(scripted.key.size(), scripted.value.size()) > scripted_word_bytes_max) {
        return fail(Errc::invalid_argument,
                    fmt::format("the key or value has {} bytes; the limit for scripted clients is {}",
                                std::max(scripted.key.size(), scripted.value.size()), scripted_word_bytes_max));
    }
    return scripted;
}

std::vector<std::string> pieces_of(std::string_view text, char between) {
    std::vector<std::string> pieces;
    return boost::split(pieces, text, [between](char c) { return c == between; });
}

Result<void> read_groups(const std::string& text, const ClusterShape& cluster, const Workload& workload,
                         sim::Split& split) {
    std::set<std::uint16_t> named;
    const std::vector<std::string> groups = TRY(faults::partition_groups(text));
    for (const std::string& group : groups) {
        split.groups.emplace_back();
        for (const std::string& name : pieces_of(group, ',')) {
            if (const auto person = person_named(name, workload)) {
                split.groups.back().push_back(
                    static_cast<std::uint16_t>(sim::first_client + workload.clients + *person));
                continue;
            }
            const bool twin = name.ends_with('\'');
            const auto id = parse_number<std::uint64_t>(std::string_view(name).substr(0, name.size() - (twin ? 1 : 0)));
            if (!id || *id >= cluster.replicas) {
                return fail(Errc::invalid_argument,
                            fmt::format("\"{}\" is not a replica ID from 0 to {} or a name from [workload] people; "
                                        "write groups such as \"0,1,2 | 0',3\"",
                                        name, cluster.replicas - 1));
            }
            if (twin && !std::ranges::contains(cluster.twins, *id)) {
                return fail(Errc::invalid_argument,
                            fmt::format("replica {} has no twin; add it to [cluster] twins", *id));
            }
            split.groups.back().push_back(static_cast<std::uint16_t>(*id + (twin ? sim::first_twin : 0)));
            named.insert(split.groups.back().back());
        }
    }
    if (named.size() != cluster.replicas + cluster.twins.size()) {
        return fail(Errc::invalid_argument, "every replica and every twin (written as 0') must be in a group");
    }
    return {};
}

// Adds each client that no group names to all groups, so that the partition does not affect it.
Result<void> add_other_clients(const Workload& workload, sim::Split& split) {
    std::set<std::uint16_t> named;
    for (const auto& group : split.groups) {
        named.insert(group.begin(), group.end());
    }
    if (*named.rbegin() >= sim::first_client && !is_total(split)) {
        return fail(Errc::invalid_argument,
                    "views= and kinds= apply only to messages between replicas; remove them or the clients' names");
    }
    for (std::size_t client = 0; client < workload.clients + workload.people.size(); ++client) {
        const auto party = static_cast<std::uint16_t>(sim::first_client + client);
        for (auto& group : split.groups) {
            if (!named.contains(party)) {
                group.push_back(party);
            }
        }
    }
    return {};
}

Result<void> read_views(std::string_view text, sim::Split& split) {
    const std::size_t dots = text.find("..");
    const auto first = parse_number<std::uint64_t>(text.substr(0, dots));
    const auto last = dots == std::string_view::npos ? first : parse_number<std::uint64_t>(text.substr(dots + 2));
    if (!first || !last || *first > *last) {
        return fail(Errc::invalid_argument,
                    fmt::format("invalid \"views={}\"; use a view or a range, such as views=2 or views=0..3", text));
    }
    split.first_view = *first;
    split.last_view = *last;
    return {};
}

Result<void> read_kinds(std::string_view text, sim::Split& split) {
    const std::set<std::string> known = {"PROPOSE",   "VOTE",  "VIEW-CHANGE", "NEW-VIEW", "RELAY",
                                         "HEARTBEAT", "FETCH", "BLOCKS",      "PRE-VOTE", "PRE-VOTE-GRANT"};
    split.kinds = pieces_of(text, ',');
    for (const std::string& kind : split.kinds) {
        if (!known.contains(kind)) {
            return fail(Errc::invalid_argument,
                        fmt::format("unknown message type \"{}\"; expected one of: {}", kind, fmt::join(known, ", ")));
        }
    }
    return {};
}

Step step_with(sim::Cue cue, std::string text) {
    Step step;
    step.kind = Step::Kind::cue;
    step.cue = std::move(cue);
    step.text = std::move(text);
    return step;
}

}  // namespace

bool begins_with_person(std::string_view value, const Workload& workload) {
    const faults::Words words = faults::words_of_line(value);
    return !words.empty() && person_named(words.front(), workload);
}

Result<Step> parse_scripted(std::string_view key, const std::string& value, const Workload& workload) {
    faults::Words words = faults::words_of_line(value);
    const auto person = person_named(words.empty() ? "" : words.front(), workload);
    if (!person) {
        return fail(Errc::invalid_argument,
                    fmt::format("\"{}\" does not start with a name from [workload] people = [{}]; add the name there",
                                value, fmt::join(workload.people, ", ")));
    }
    words.erase(words.begin());
    ScriptedOperation scripted;
    if (key == "pause") {
        scripted.kind = ScriptedOperation::Kind::sleep;
        scripted.duration_ms = TRY(scripted_duration(words.size() == 1 ? words.front() : value, 1));
    } else {
        scripted = TRY(scripted_operation_from(words));
    }
    scripted.client = workload.clients + *person;
    return step_with(scripted, fmt::format("{}: {}{}", workload.people[*person], key == "pause" ? "paused for " : "",
                                           fmt::join(words, " ")));
}

bool is_total(const sim::Split& split) {
    return split.first_view == 0 && split.last_view == UINT64_MAX && split.kinds.empty();
}

Result<Step> parse_split(const std::string& value, const ClusterShape& cluster, const Workload& workload) {
    sim::Split split;
    std::string groups;
    for (const std::string_view word : faults::words_of_line(value)) {
        if (word.starts_with("views=")) {
            TRY(read_views(word.substr(6), split));
        } else if (word.starts_with("kinds=")) {
            TRY(read_kinds(word.substr(6), split));
        } else {
            groups += word;
        }
    }
    TRY(read_groups(groups, cluster, workload, split));
    TRY(add_other_clients(workload, split));
    Step step = step_with(split, "network: split " + value);
    step.split_spec = value;
    return step;
}

}  // namespace loyal::lab
