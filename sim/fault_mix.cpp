#include "sim/fault_mix.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>

namespace loyal::sim {

using faults::BehaviourInfo;

namespace {

constexpr const char* mutate_name = "mutate";

// These behaviors replace one that was already drawn, with a chance of their own. The draw is made on a copy of the
// generator, which keeps the rest of the seed's plan, and so most regression seeds, independent of this list.
struct Replacement {
    const char* name;
    std::uint64_t one_in;
};
// `mutate` has no script, so it gets a larger share than the others.
constexpr std::array<Replacement, 2> replacements{{{mutate_name, 8}, {"vote-ahead", 24}}};

// Returns the IDs of 1 to n-1 random replicas other than `self`.
std::string some_others(Random& random, std::size_t n, std::uint16_t self) {
    std::vector<std::uint16_t> ids;
    while (ids.empty()) {
        for (std::uint16_t id = 0; id < n; ++id) {
            if (id != self && random.one_in(2)) {
                ids.push_back(id);
            }
        }
    }
    return fmt::format("{}", fmt::join(ids, ","));
}

std::optional<std::string> fellows(std::uint16_t self, const std::vector<std::uint16_t>& traitors) {
    std::vector<std::uint16_t> ids;
    std::ranges::copy_if(traitors, std::back_inserter(ids), [self](std::uint16_t id) { return id != self; });
    std::ranges::sort(ids);
    return ids.empty() ? std::nullopt : std::optional<std::string>(fmt::format("{}", fmt::join(ids, ",")));
}

std::string signed_duration(Random& random) {
    const auto size_ms = random.one_in(2) ? random.between(10, 2'000) : random.between(2'000, 600'000);
    return fmt::format("{}{}ms", random.one_in(2) ? "-" : "+", size_ms);
}

std::string_view one_alternative(Random& random, std::string_view form) {
    std::uint64_t skip = random.below(1 + static_cast<std::uint64_t>(std::ranges::count(form, '|')));
    for (; skip > 0; --skip) {
        form.remove_prefix(form.find('|') + 1);
    }
    return form.substr(0, form.find('|'));
}

// Returns a random value for an upper-case placeholder, or an empty string if the placeholder is unknown. Any other
// word is returned unchanged.
std::string random_word(Random& random, std::string_view word, std::size_t n, std::uint16_t self) {
    if (word == "IDS") {
        return some_others(random, n, self);
    }
    if (word == "OFFSET") {
        return signed_duration(random);
    }
    if (word == "P") {
        return fmt::format("0.{:06}", random.between(1, random.one_in(3) ? 50'000 : 1'000));
    }
    if (word == "CLIENT" || word == "CLIENTS") {
        return "c0";
    }
    if (word == "PREFIX") {
        return fmt::format("k{}", random.below(4));
    }
    const bool is_placeholder = std::ranges::any_of(word, [](char c) { return c >= 'A' && c <= 'Z'; });
    return is_placeholder ? "" : std::string(word);
}

}  // namespace

std::optional<std::string> random_argument(Random& random, const BehaviourInfo& info, std::size_t n, std::uint16_t self,
                                           const std::vector<std::uint16_t>& traitors) {
    std::string_view form = info.argument;
    if (form.empty() || form == "[SHARE]") {  // The default share does the most harm.
        return "";
    }
    if (form.front() == '[') {
        if (random.one_in(2)) {
            return "";
        }
        form = form.substr(1, form.size() - 2);
    }
    if (info.special == faults::Special::needs_keys) {
        return fellows(self, traitors);
    }
    form = one_alternative(random, form);
    const std::size_t colon = form.find(':');
    const std::size_t begin = colon == std::string_view::npos ? 0 : colon + 1;
    const std::string word = random_word(random, form.substr(begin), n, self);
    return word.empty() ? std::string(info.example) : std::string(form.substr(0, begin)) + word;
}

faults::Fault random_fault(Random& random, std::size_t n, std::uint16_t self,
                           const std::vector<std::uint16_t>& traitors) {
    static constexpr std::array<std::size_t, 6> counts{1, 1, 1, 1, 2, 3};
    std::vector<BehaviourInfo> all = faults::behaviours();
    std::erase_if(all, [](const BehaviourInfo& info) {
        return std::ranges::contains(replacements, info.name, &Replacement::name);
    });
    const std::size_t wanted = random.pick(counts);
    faults::Lies lies;
    // The attempts are limited, because most behaviors may be inapplicable.
    for (int attempt = 0; attempt < 100 && lies.behaviours.size() < wanted; ++attempt) {
        const BehaviourInfo& info = all.at(random.below(all.size()));
        if (std::ranges::contains(lies.behaviours, info.name, &faults::Behaviour::name)) {
            continue;
        }
        if (auto argument = random_argument(random, info, n, self, traitors)) {
            lies.behaviours.push_back({std::string(info.name), std::move(*argument)});
        }
    }
    Random copy(Random(random).next());
    for (const Replacement& each : replacements) {
        if (!lies.behaviours.empty() && copy.one_in(each.one_in)) {
            lies.behaviours.back() = {each.name, ""};
            break;
        }
    }
    return lies.behaviours.empty() ? faults::Fault(faults::Mend{}) : lies;
}

faults::Fault mutating_fault() {
    return faults::Lies{{faults::Behaviour{mutate_name, ""}}};
}

faults::Fault watchful_fault(Random& random) {
    static constexpr std::array<const char*, 5> names{"feed-slowly", "plant-blocks", "hoard-lock", "last-minute",
                                                      "fair-weather"};
    return faults::Lies{{faults::Behaviour{random.pick(names), ""}}};
}

faults::Fault betrayal(std::uint16_t self, const std::vector<std::uint16_t>& traitors) {
    const auto others = fellows(self, traitors);
    return faults::Lies{{others ? faults::Behaviour{"collude", *others} : faults::Behaviour{"equivocate", ""}}};
}

}  // namespace loyal::sim
