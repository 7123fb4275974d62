#include "lab/verdict/moments.h"

#include <algorithm>
#include <map>
#include <set>
#include <tuple>

#include "base/text/numbers.h"
#include "faults/fault.h"

namespace loyal::lab {

namespace {

// The most messages that a reader can follow in a run with only scripted clients.
constexpr std::size_t followable_max = 1'500;
constexpr std::size_t moments_max = 16, views_shown_max = 2, lead_in = 8, window_max = 260;

bool is_block_id(std::string_view word) {
    return word.size() >= 8 && word.find_first_not_of("0123456789abcdef") == std::string_view::npos;
}

// Votes name a block and not its value, and the block's own message may be left out.
void name_values(std::vector<Message>& messages) {
    std::map<std::string, std::string> values;
    for (const Message& message : messages) {
        if (!message.excerpt.empty()) {
            values.try_emplace(claim_of(message).block, message.excerpt);
        }
    }
    values.erase("");
    for (Message& message : messages) {
        if (const auto found = values.find(claim_of(message).block); message.excerpt.empty() && found != values.end()) {
            message.excerpt = found->second;
        }
    }
}

// Drops repeated messages. A message to or from a client is kept twice, to show a retry. A new read is no repetition
// of an earlier one, even if its messages look the same.
void drop_repeats(Record& record) {
    using Identity = std::tuple<std::uint16_t, std::uint16_t, std::string, std::uint64_t, std::uint64_t, std::string,
                                std::string, bool, std::ptrdiff_t>;
    std::map<Identity, int> seen;
    std::vector<double> reads_s;
    for (const Operation& operation : record.operations) {
        if (operation.op == "get") {
            reads_s.push_back(record.seconds_at(operation.call_ns));
        }
    }
    std::ranges::sort(reads_s);
    auto fact = record.facts.begin();
    record.messages_left_out += std::erase_if(record.messages, [&](const Message& message) {
        for (; fact != record.facts.end() && fact->at_s <= message.sent_s; ++fact) {
            if (fact->what == "asks" || fact->what == "healed") {
                seen.clear();
            }
        }
        const bool of_client = std::max(message.from, message.to) >= sim::first_client;
        const bool is_read = message.kind.starts_with("READ");
        const auto reads = is_read ? std::ranges::upper_bound(reads_s, message.sent_s) - reads_s.begin() : 0;
        const int count = ++seen[{message.from, message.to, message.kind, message.view, message.height, message.detail,
                                  message.excerpt, message.received_s.has_value(), reads}];
        return count > (of_client ? 2 : 1) && !(is_read && record.operations.size() > followable_max / 10);
    });
}

// Returns how many messages are kept without thinning. A run with many scripted requests, such as a long session in the
// playground, keeps the messages of all of them.
std::size_t unthinned_max(const Record& record) {
    constexpr std::size_t messages_per_request = 150, requests_max = 60;
    const auto requests = std::ranges::count_if(record.facts, [](const Fact& fact) { return fact.what == "asks"; });
    return std::max(followable_max, messages_per_request * std::min(static_cast<std::size_t>(requests), requests_max));
}

// An index of the messages, and whether what led to it matters more than what followed.
struct Moment {
    std::size_t at = 0;
    bool looks_back = false;
};

// Returns the noteworthy moments of the run, most important first.
std::vector<Moment> moments_of(const Record& record, const Verdict& verdict, const std::vector<double>& notable_s) {
    const std::vector<Message>& messages = record.messages;
    const auto index_at = [&messages](double at_s) {
        const auto before = [at_s](const Message& message) { return message.sent_s < at_s; };
        return static_cast<std::size_t>(std::ranges::partition_point(messages, before) - messages.begin());
    };
    std::vector<Moment> moments, later;
    if (const Violation* breach = first_breach(verdict); breach != nullptr && breach->at_s) {
        moments.push_back({index_at(*breach->at_s), true});
    }
    for (const double at_s : notable_s) {
        moments.push_back({index_at(at_s), true});
    }
    for (const Contradiction& contradiction : contradictions_of(messages)) {
        moments.push_back({contradiction.first});
    }
    for (const Fact& fact : record.facts) {
        if (fact.what == "asks") {
            moments.push_back({index_at(fact.at_s)});
        }
    }
    std::size_t views = 0, proofs = 0;
    for (const Event& event : record.events) {
        const std::size_t at = index_at(event.at_s);
        if (event.kind == Event::Kind::inject || event.kind == Event::Kind::crash) {
            moments.push_back({at});
            const auto lost = std::find_if(messages.begin() + static_cast<std::ptrdiff_t>(at), messages.end(),
                                           [](const Message& message) { return !message.received_s; });
            if (lost != messages.end()) {
                moments.push_back({static_cast<std::size_t>(lost - messages.begin())});
            }
        } else if (event.kind == Event::Kind::view && ++views <= views_shown_max) {
            moments.insert(moments.end(), {{at, true}, {at}});
        } else if (event.kind == Event::Kind::evidence && ++proofs == 1) {
            moments.push_back({at, true});
        } else if (event.kind == Event::Kind::mend || event.kind == Event::Kind::restart) {
            later.push_back({at});
        }
    }
    moments.insert(moments.end(), later.begin(), later.end());
    if (moments.empty()) {
        moments.push_back({index_at(record.during_from_s)});
    }
    return moments;
}

std::vector<bool> windows_of(const Record& record, const Verdict& verdict, const std::vector<double>& notable_s) {
    const std::size_t count = record.messages.size();
    // About the messages of one or two blocks.
    const std::size_t window = std::min<std::size_t>(window_max, 24 + 3U * record.n * record.n);
    std::vector<bool> kept(count);
    std::size_t capacity_left = moments_max * window;
    for (const Moment& moment : moments_of(record, verdict, notable_s)) {
        const std::size_t first = moment.at - std::min(moment.at, moment.looks_back ? window / 2 : lead_in);
        for (std::size_t i = first;
             i < std::min(count, moment.at + (moment.looks_back ? lead_in : window)) && capacity_left > 0; ++i) {
            capacity_left -= kept[i] ? 0 : 1;
            kept[i] = true;
        }
    }
    // Keeps the proposals and votes that broke agreement, however long before the violation they were sent.
    const Violation* breach = first_breach(verdict);
    for (std::size_t i = 0; breach != nullptr && breach->height && i < count; ++i) {
        const Message& message = record.messages[i];
        const bool counts = message.kind == "PROPOSE" || message.kind == "VOTE";
        kept[i] = kept[i] ||
                  (counts && (message.height == breach->height || claim_of(message).commit_height == breach->height));
    }
    return kept;
}

// Within each omitted stretch, keeps only the last routine fact (execution, clock, timeout) of each kind per replica.
void thin_facts(Record& record, const std::vector<std::pair<double, double>>& gaps, const Verdict& verdict) {
    const Violation* breach = first_breach(verdict);
    std::set<std::tuple<std::size_t, std::uint16_t, std::string>> last_in_gap;
    std::vector<Fact> facts;
    for (auto fact = record.facts.rbegin(); fact != record.facts.rend(); ++fact) {
        const auto gap = std::ranges::find_if(
            gaps, [&](const auto& each) { return each.first <= fact->at_s && fact->at_s < each.second; });
        const bool routine = fact->what == "wrote" || fact->what == "clock" || fact->what == "patience";
        const bool decisive =
            breach != nullptr && breach->height && number_in(*fact, "height") == static_cast<double>(*breach->height);
        if (gap == gaps.end() || !routine || decisive ||
            last_in_gap.emplace(gap - gaps.begin(), fact->who, fact->what).second) {
            facts.push_back(std::move(*fact));
        }
    }
    record.facts.assign(facts.rbegin(), facts.rend());
}

}  // namespace

bool is_background(std::string_view kind) {
    return kind == "HEARTBEAT" || kind.starts_with("CLOCK-") || kind == "PROBE" || kind == "WELCOME" ||
           kind == "ECHO" || kind == "OTHER";
}

Claim claim_of(const Message& message) {
    std::string detail = message.detail;
    std::ranges::replace(detail, ',', ' ');
    const faults::Words words = faults::words_of_line(detail);
    const auto commit = std::ranges::find(words, "commit");
    Claim claim;
    if (const auto id = std::find_if(words.begin(), commit, is_block_id); id != commit && message.kind != "READ") {
        claim.block = *id;
    }
    if (words.end() - commit >= 3) {
        claim.commit_height = parse_leading_number<std::uint64_t>(commit[1]).number.value_or(0);
        claim.commit_block = words.back();
    }
    return claim;
}

std::vector<Contradiction> contradictions_of(const std::vector<Message>& messages) {
    std::map<std::tuple<std::uint16_t, std::string, std::uint64_t, std::uint64_t>, std::size_t> first;
    std::set<std::uint16_t> done;
    std::vector<Contradiction> found;
    for (std::size_t i = 0; i < messages.size(); ++i) {
        const Message& message = messages[i];
        if ((message.kind != "PROPOSE" && message.kind != "VOTE") || message.refused || done.contains(message.from)) {
            continue;
        }
        const auto [place, is_new] = first.try_emplace({message.from, message.kind, message.view, message.height}, i);
        if (!is_new && claim_of(messages[place->second]).block != claim_of(message).block) {
            found.push_back({place->second, i});
            done.insert(message.from);
        }
    }
    return found;
}

void keep_notable_moments(Record& record, const Verdict& verdict, const std::vector<double>& notable_s) {
    name_values(record.messages);
    drop_repeats(record);
    if (record.messages.size() <= unthinned_max(record) && record.operations.size() <= followable_max / 10) {
        return;
    }
    const std::vector<bool> kept = windows_of(record, verdict, notable_s);
    std::vector<Message> messages;
    std::vector<std::pair<double, double>> gaps;
    std::vector<Fact> skips;
    for (std::size_t i = 0; i < kept.size(); ++i) {
        const double at_s = record.messages[i].sent_s;
        if (kept[i]) {
            if (i > 0 && !kept[i - 1]) {
                gaps.back().second = at_s;
            }
            messages.push_back(std::move(record.messages[i]));
            continue;
        }
        if (i == 0 || kept[i - 1]) {
            gaps.emplace_back(at_s, std::numeric_limits<double>::infinity());
            skips.push_back({{"skip"}, at_s});
        }
        ++skips.back().numbers["messages"];
        ++record.messages_left_out;
    }
    record.messages = std::move(messages);
    thin_facts(record, gaps, verdict);
    record.facts.insert(record.facts.end(), skips.begin(), skips.end());
    std::ranges::stable_sort(record.facts, {}, &Fact::at_s);
}

}  // namespace loyal::lab
