// Parses the text form of faults. The syntax is described in fault.h.
#include <algorithm>
#include <array>
#include <optional>

#include "base/duration.h"
#include "base/edit_distance.h"
#include "base/text/numbers.h"
#include "base/text/split.h"
#include "faults/fault.h"
#include "faults/notation.h"
#include "faults/traitors/behaviours.h"

namespace loyal::faults {
namespace {

constexpr std::uint64_t link_delay_ms_max = 600'000;
constexpr std::int64_t drift_ppm_max = 500'000;
constexpr std::uint64_t pause_ms_max = 3'600'000;
constexpr std::uint64_t slow_ms_max = 60'000;
constexpr std::uint64_t rot_bits_max = 100'000;

std::unexpected<Error> refuse(std::string message) {
    return fail(Errc::invalid_argument, std::move(message));
}

struct Setting {
    std::string_view name;
    std::optional<std::string_view> value;  // after '='
};
Setting setting_of(std::string_view word) {
    const std::size_t equals = word.find('=');
    return equals == std::string_view::npos ? Setting{word, std::nullopt}
                                            : Setting{word.substr(0, equals), word.substr(equals + 1)};
}

Result<std::uint64_t> duration_up_to(std::string_view text, std::uint64_t ms_max, std::string_view most) {
    auto ms = parse_duration_ms(text);
    if (ms && *ms > ms_max) {
        return refuse(quoted(text) + " is too long; the maximum is " + std::string(most));
    }
    return ms;
}

// ---- Byzantine behaviors and crashes

std::vector<std::string_view> fault_names() {
    std::vector<std::string_view> names = {"none", "crash-stop", "crash-recovery", "byzantine"};
    for (const BehaviourInfo& each : behaviours()) {
        names.push_back(each.name);
    }
    return names;
}

std::string known_words() {
    std::string known;
    for (const std::string_view name : fault_names()) {
        known += std::string(name) + ", ";
    }
    return known + "script=FILE.toml";
}

Result<Behaviour> parse_behaviour(std::string_view word) {
    const std::size_t equals = word.find('=');
    const std::string_view name = word.substr(0, equals);
    const BehaviourKind* kind = find_behaviour(name);
    if (kind == nullptr) {
        const std::string_view meant = closest_name(name, fault_names());
        return refuse("unknown fault " + quoted(name) +
                      (meant.empty() || meant == name ? "; use one of: " + known_words()
                                                      : " (did you mean " + quoted(meant) + "?)"));
    }
    Behaviour behaviour{std::string(name), {}};
    const std::string_view form = kind->info.argument;
    const bool given = equals != std::string_view::npos && equals + 1 < word.size();
    const bool optional = form.starts_with('[');
    if (equals != std::string_view::npos && form.empty()) {
        return refuse(quoted(name) + " takes no argument, but got " + quoted(word));
    }
    if (!given && !form.empty() && (!optional || equals != std::string_view::npos)) {
        return refuse(quoted(name) + " needs an argument: " + std::string(name) + "=" + std::string(form));
    }
    if (given) {
        behaviour.argument = word.substr(equals + 1);
        if (const auto checked = kind->check != nullptr ? kind->check(behaviour.argument) : Result<void>(); !checked) {
            return fail(checked.error().code, behaviour.name + ": " + checked.error().message);
        }
    }
    return behaviour;
}

// Parses duration options such as "--after 5s". `words` are the words that follow the crash type `kind`.
Result<void> parse_options(const Words& words, const std::vector<std::pair<std::string_view, std::uint64_t*>>& options,
                           std::string_view kind) {
    for (std::size_t i = 0; i < words.size(); i += 2) {
        const auto found = std::ranges::find_if(options, [&](const auto& option) { return option.first == words[i]; });
        if (found == options.end()) {
            return refuse(quoted(kind) + " does not take " + quoted(words[i]));
        }
        if (i + 1 == words.size()) {
            return refuse(quoted(words[i]) + " needs a duration, such as 5s");
        }
        *found->second = TRY(parse_duration_ms(words[i + 1]));
    }
    return {};
}

Result<Fault> parse_lies(const Words& words) {
    Lies lies;
    for (const std::string_view word : words) {
        Behaviour behaviour = TRY(parse_behaviour(word));
        if (std::ranges::contains(lies.behaviours, behaviour.name, &Behaviour::name)) {
            return refuse(faults::quoted(behaviour.name) + " is given twice");
        }
        lies.behaviours.push_back(std::move(behaviour));
    }
    if (lies.behaviours.empty()) {
        return refuse("\"byzantine\" needs a behaviour; use one of: " + known_words());
    }
    return lies;
}

Result<Fault> parse_behaviours(const Words& words) {
    if (words.empty()) {
        return refuse("the fault is empty; use one of: " + known_words());
    }
    const std::string_view kind = words.front();
    const Words rest(words.begin() + 1, words.end());
    if (kind == "none") {
        return rest.empty() ? Result<Fault>(Mend{Mend::Part::behaviour})
                            : refuse("\"none\" takes no arguments, but got " + quoted(rest[0]));
    }
    Crash crash;
    if (kind == "crash-stop") {
        TRY(parse_options(rest, {{"--after", &crash.after_ms}}, kind));
        return crash;
    }
    if (kind == "crash-recovery") {
        crash.kind = Crash::Kind::recovery;
        TRY(parse_options(rest, {{"--every", &crash.every_ms}, {"--down", &crash.down_ms}}, kind));
        return crash;
    }
    return parse_lies(kind == "byzantine" ? rest : words);
}

// ---- Network

// Applies one setting, such as "drop=0.3", to `fault`.
Result<void> take_link_setting(LinkFault& fault, std::string_view word) {
    const Setting setting = setting_of(word);
    if (setting.name == "cut") {
        if (setting.value) {
            return refuse("\"cut\" takes no value, but got " + quoted(word));
        }
        fault.cut = true;
        return {};
    }
    const std::string_view value = setting.value.value_or("");
    const auto with_name = [&setting](const Error& error) {
        return Error{error.code, std::string(setting.name) + ": " + error.message};
    };
    const std::array<std::pair<std::string_view, double*>, 3> shares{
        {{"drop", &fault.drop}, {"duplicate", &fault.duplicate}, {"reorder", &fault.reorder}}};
    for (const auto& [name, share] : shares) {
        if (setting.name == name) {
            return parse_link_share(value).transform_error(with_name).transform(
                [target = share](double given) { *target = given; });
        }
    }
    const std::array<std::pair<std::string_view, std::uint64_t*>, 2> delays{
        {{"delay", &fault.delay_ms}, {"jitter", &fault.jitter_ms}}};
    for (const auto& [name, delay] : delays) {
        if (setting.name == name) {
            return duration_up_to(value, link_delay_ms_max, "10m").transform([target = delay](std::uint64_t ms) {
                *target = ms;
            });
        }
    }
    if (setting.name == "rate") {
        if (parse_link_rate(value) == 0U) {
            return refuse(quoted(word) + " has no effect; omit it");
        }
        return parse_link_rate(value).transform_error(with_name).transform(
            [&](std::uint64_t rate) { fault.rate_bytes_s = rate; });
    }
    return refuse("unknown network fault " + quoted(word) +
                  "; use one of: drop=P, delay=20ms, jitter=5ms, duplicate=P, reorder=P, rate=BYTES, cut");
}

Result<LinkFault> link_fault_of(const Words& words) {
    LinkFault fault;
    Words seen;
    for (const std::string_view word : words) {
        const std::string_view name = setting_of(word).name;
        if (std::ranges::contains(seen, name)) {
            return refuse(quoted(name) + " is given twice");
        }
        seen.push_back(name);
        TRY(take_link_setting(fault, word));
    }
    return fault;
}

Result<Fault> parse_net(const Words& words, std::size_t replicas) {
    constexpr std::string_view help =
        "use net show, net heal, or net to=IDS|all|clients|requests followed by faults such as drop=0.3";
    if (words.empty()) {
        return refuse("\"net\" needs arguments; " + std::string(help));
    }
    if (words.size() > 1 && (words.front() == "show" || words.front() == "heal")) {
        return refuse(quoted(words.front()) + " takes no arguments, but got " + quoted(words[1]));
    }
    if (words.front() == "heal") {
        return Mend{Mend::Part::links};
    }
    const Setting to = setting_of(words.front());
    if (to.name != "to" || !to.value) {
        return refuse("unexpected argument " + quoted(words.front()) + "; " + std::string(help));
    }
    Links links;
    if (*to.value == "clients" || *to.value == "requests") {
        links.requests = *to.value == "requests";
        links.clients = true;
    } else if (*to.value != "all") {
        links.to = TRY(parse_ids(*to.value, replicas, "use to=1,2, to=all, to=clients or to=requests",
                                 "; the replica IDs range from 0 to " + std::to_string(replicas - 1)));
    }
    links.fault = TRY(link_fault_of(Words(words.begin() + 1, words.end())));
    return links;
}

// ---- Clock, disk, process

Result<std::int64_t> parse_signed_duration_ms(std::string_view text) {
    const bool minus = text.starts_with('-');
    const std::string_view size = minus || text.starts_with('+') ? text.substr(1) : text;
    const auto ms = parse_duration_ms(size);
    if (!ms) {
        return refuse(quoted(text) +
                      " is not a valid clock shift; give a duration of up to 7d with a unit, such as -5s, 250ms or 1h");
    }
    const auto value = static_cast<std::int64_t>(*ms);
    return minus ? -value : value;
}

Result<std::int64_t> parse_drift(std::string_view text) {
    constexpr std::string_view unit = "ppm";
    std::string_view digits = text;
    if (digits.ends_with(unit)) {
        digits.remove_suffix(unit.size());
    }
    if (digits.starts_with('+')) {
        digits.remove_prefix(1);
    }
    const auto ppm = parse_number<std::int64_t>(digits);
    if (!ppm || *ppm < -drift_ppm_max || *ppm > drift_ppm_max) {
        return refuse(quoted(text) +
                      " is not a valid drift; give microseconds per second, such as 200ppm or -200ppm, up to " +
                      std::to_string(drift_ppm_max) + "ppm");
    }
    return *ppm;
}

Result<Fault> parse_clock(const Words& words) {
    constexpr std::string_view help = "use clock offset=-5s, drift=200ppm, jump=10s, freeze or mend";
    if (words.size() != 1) {
        return refuse("\"clock\" takes one argument; " + std::string(help));
    }
    const Setting setting = setting_of(words.front());
    using Kind = Clock::Kind;
    if (setting.name == "freeze" || setting.name == "mend") {
        if (setting.value) {
            return refuse(quoted(setting.name) + " takes no value");
        }
        return setting.name == "freeze" ? Fault(Clock{Kind::freeze, 0}) : Fault(Mend{Mend::Part::clock});
    }
    const bool offset = setting.name == "offset", jump = setting.name == "jump";
    if (!offset && !jump && setting.name != "drift") {
        return refuse("unknown clock fault " + quoted(words.front()) + "; " + std::string(help));
    }
    const std::string_view text = setting.value.value_or("");
    const auto value = TRY(offset || jump ? parse_signed_duration_ms(text) : parse_drift(text));
    if (value == 0) {
        return refuse(quoted(words.front()) + " has no effect; to clear a clock fault, use `clock mend`");
    }
    return Clock{offset ? Kind::offset : jump ? Kind::jump : Kind::drift, value};
}

Result<Fault> parse_pause(const Words& words) {
    if (words.size() != 1) {
        return refuse("\"pause\" takes one duration, as in pause 15s");
    }
    const auto ms = TRY(duration_up_to(words.front(), pause_ms_max, "1h"));
    if (ms == 0) {
        return refuse("a pause must be longer than 0 ms");
    }
    return Pause{ms};
}

Result<Fault> parse_disk(const Words& words) {
    constexpr std::string_view help = "use disk slow=20ms, full, fail-sync, rot, rot=N or mend";
    if (words.size() != 1) {
        return refuse("\"disk\" takes one argument; " + std::string(help));
    }
    const Setting setting = setting_of(words.front());
    using Kind = Disk::Kind;
    const std::array<std::pair<std::string_view, Fault>, 3> plain{
        {{"full", Disk{Kind::full, 0}}, {"fail-sync", Disk{Kind::fail_sync, 0}}, {"mend", Mend{Mend::Part::disk}}}};
    for (const auto& [name, fault] : plain) {
        if (setting.name == name) {
            return setting.value ? Result<Fault>(refuse(quoted(name) + " takes no value")) : Result<Fault>(fault);
        }
    }
    if (setting.name == "slow") {
        const auto ms = TRY(duration_up_to(setting.value.value_or(""), slow_ms_max, "1m"));
        return ms > 0 ? Result<Fault>(Disk{Kind::slow, ms})
                      : Result<Fault>(refuse("slow=" + std::string(*setting.value) +
                                             " has no effect; to clear a disk fault, use `disk mend`"));
    }
    if (setting.name == "rot") {
        const auto bits = setting.value ? parse_number<std::uint64_t>(*setting.value) : std::optional<std::uint64_t>(1);
        if (!bits || *bits == 0 || *bits > rot_bits_max) {
            return refuse(quoted(words.front()) + ": the number of bits must be from 1 to " +
                          std::to_string(rot_bits_max));
        }
        return Disk{Kind::rot, *bits};
    }
    return refuse("unknown disk fault " + quoted(words.front()) + "; " + std::string(help));
}

}  // namespace

Result<Fault> parse_device_fault(std::string_view device, const Words& words, std::size_t replicas) {
    return device == "fault"   ? parse_behaviours(words)
           : device == "net"   ? parse_net(words, replicas)
           : device == "clock" ? parse_clock(words)
           : device == "disk"  ? parse_disk(words)
                               : parse_pause(words);
}

Result<Fault> parse_fault(std::string_view line) {
    return parse_behaviours(words_of_line(line));
}

Result<LinkFault> parse_link_fault(std::string_view words) {
    return link_fault_of(words_of_line(words));
}

Words words_of_line(std::string_view line) {
    Words words;
    while (true) {
        const std::size_t begin = line.find_first_not_of(" \t");
        if (begin == std::string_view::npos) {
            return words;
        }
        const std::size_t end = std::min(line.find_first_of(" \t", begin), line.size());
        words.push_back(line.substr(begin, end - begin));
        line.remove_prefix(end);
    }
}

Result<std::uint64_t> parse_duration_ms(std::string_view text) {
    constexpr std::uint64_t week_ms = 7ULL * 24 * 3'600'000;
    return loyal::parse_duration_ms(text, week_ms);
}

Result<std::vector<std::uint16_t>> parse_ids(std::string_view text, std::size_t replicas, std::string_view expected,
                                             const std::string& there_are) {
    std::vector<std::uint16_t> ids;
    for (const std::string_view word : split_list(text)) {
        const auto id = parse_number<std::uint16_t>(word);
        if (!id) {
            return refuse(quoted(word) + " is not a replica ID; " + std::string(expected));
        }
        if (*id >= replicas) {
            return refuse("there is no replica " + std::to_string(*id) + there_are);
        }
        if (std::ranges::contains(ids, *id)) {
            return refuse("replica " + std::to_string(*id) + " is listed twice");
        }
        ids.push_back(*id);
    }
    std::ranges::sort(ids);
    return ids;
}

}  // namespace loyal::faults
