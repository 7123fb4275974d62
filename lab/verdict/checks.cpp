#include "lab/verdict/checks.h"

#include <algorithm>
#include <map>
#include <set>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "sim/checkers/linearizability.h"

namespace loyal::lab {

namespace {

constexpr std::size_t violations_per_check_max = 20;
constexpr std::size_t companions_max = 8;  // The most operations shown as context for the one that exposes a violation.

double moment_of(const Record& record, std::uint64_t ns) {
    return (static_cast<double>(ns) - static_cast<double>(record.start_ns)) * 1e-9;
}

// Returns when the replica executed `height`: the exact time if it was recorded, else the time of the next sample.
std::optional<double> executed_at(const Record& record, std::uint16_t replica, std::uint64_t height) {
    for (const Fact& fact : record.facts) {
        if (fact.what == "wrote" && fact.who == replica && number_in(fact, "height") == static_cast<double>(height)) {
            return fact.at_s;
        }
    }
    for (const Sample& sample : record.samples) {
        if (sample.up && sample.replica == replica && sample.executed >= height) {
            return sample.at_s;
        }
    }
    return std::nullopt;
}

// Returns when a second, different state first appeared at `height`.
double parted_at(const Record& record, const std::map<std::string, std::vector<std::uint16_t>>& camps,
                 std::uint64_t height) {
    std::vector<double> firsts;
    for (const auto& [digest, members] : camps) {
        firsts.push_back(record.end_s);
        for (const std::uint16_t replica : members) {
            firsts.back() = std::min(firsts.back(), executed_at(record, replica, height).value_or(record.end_s));
        }
    }
    std::ranges::sort(firsts);
    return firsts.at(1);
}

std::map<std::string, std::vector<std::size_t>> by_key(const Record& record) {
    std::map<std::string, std::vector<std::size_t>> keys;
    for (std::size_t i = 0; i < record.operations.size(); ++i) {
        keys[record.operations[i].key].push_back(i);
    }
    return keys;
}

// Whether an operation took effect.
enum class Effect : std::uint8_t { yes, maybe, no };
Effect effect_of(const Operation& operation) {
    if (operation.op == "get" || operation.status == Operation::Status::fail) {
        return Effect::no;
    }
    if (operation.status == Operation::Status::unknown) {
        return Effect::maybe;
    }
    return operation.applied.value_or(true) ? Effect::yes : Effect::no;
}

std::optional<sim::RegisterOp> register_op_of(const Operation& operation) {
    if (operation.status == Operation::Status::fail ||
        (operation.op == "get" && operation.status == Operation::Status::unknown)) {
        return std::nullopt;  // The operation had no effect and returned nothing.
    }
    sim::RegisterOp op;
    op.kind = operation.op == "get"   ? sim::RegisterOp::Kind::get
              : operation.op == "put" ? sim::RegisterOp::Kind::put
              : operation.op == "del" ? sim::RegisterOp::Kind::del
                                      : sim::RegisterOp::Kind::cas;
    op.call = operation.call_ns;
    op.ret = operation.status == Operation::Status::unknown ? sim::RegisterOp::never : operation.ret_ns;
    op.value = operation.value;
    op.expect = operation.expect;
    op.out = operation.out;
    op.applied = operation.applied.value_or(true);
    op.who = fmt::format("client {}", operation.client);
    return op;
}

// Appends the final read of `key` to its history, after all other operations.
void add_reading(const Record& record, const std::string& key, std::vector<sim::RegisterOp>& history) {
    const auto found = record.read_back.find(key);
    if (found == record.read_back.end()) {
        return;
    }
    std::uint64_t end = 0;
    for (const sim::RegisterOp& op : history) {
        end = std::max(end, op.ret == sim::RegisterOp::never ? op.call : op.ret);
    }
    sim::RegisterOp op;
    op.kind = sim::RegisterOp::Kind::get;
    op.call = end + 1;
    op.ret = end + 2;
    op.out = found->second;
    op.who = "the final read";
    history.push_back(std::move(op));
}

std::string shown(const std::optional<std::string>& value) {
    // Strips the dots with which Load pads values.
    return value ? fmt::format("\"{}\"", value->substr(0, value->find_last_not_of('.') + 1)) : "nothing";
}

std::string deed_of(const Operation& operation) {
    if (operation.op == "get") {
        return "read " + shown(operation.out);
    }
    if (operation.op == "cas") {
        return operation.applied.value_or(true)
                   ? fmt::format("changed {} to {}", shown(operation.expect), shown(operation.value))
                   : fmt::format("failed a compare-and-set that expected {}", shown(operation.expect));
    }
    return operation.op == "put"              ? "wrote " + shown(operation.value)
           : operation.applied.value_or(true) ? "deleted the key"
                                              : "found nothing to delete";
}

// Adds context to a violation: the last few of the operations `others` that started before `until_ns`.
void add_companions(const Record& record, std::vector<std::size_t> others, std::uint64_t until_ns, Violation& to) {
    std::erase_if(others, [&](std::size_t i) {
        return record.operations[i].call_ns > until_ns || std::ranges::contains(to.operations, i);
    });
    std::ranges::stable_sort(others, [&](std::size_t a, std::size_t b) {
        return record.operations[a].call_ns < record.operations[b].call_ns;
    });
    const auto count = static_cast<std::ptrdiff_t>(std::min(others.size(), companions_max));
    to.operations.insert(to.operations.end(), others.end() - count, others.end());
}

// Finds writes that the last-write-wins store discarded as older, although they started after the kept write completed.
void find_thrown_away(const Record& record, Finding& finding) {
    std::map<std::pair<std::string, std::string>, std::size_t> writers;
    for (std::size_t i = 0; i < record.operations.size(); ++i) {
        if (const Operation& operation = record.operations[i]; effect_of(operation) == Effect::yes && operation.value) {
            writers[{operation.key, *operation.value}] = i;
        }
    }
    for (const Fact& fact : record.facts) {
        const std::string key = text_in(fact, "key");
        const auto lost = writers.find({key, text_in(fact, "value")}),
                   kept = writers.find({key, text_in(fact, "kept")});
        if (fact.what != "dropped" || lost == writers.end() || kept == writers.end() ||
            record.operations[kept->second].ret_ns >= record.operations[lost->second].call_ns) {
            continue;
        }
        finding.held = false;
        if (finding.violations.size() < violations_per_check_max) {
            const Operation& write = record.operations[lost->second];
            finding.violations.push_back(
                {Property::durable,
                 fmt::format(
                     "the write of {} by client {} was acknowledged but never stored: {} kept the older value {}",
                     shown(write.value), write.client, key, shown(record.operations[kept->second].value)),
                 {},
                 key,
                 {},
                 {lost->second, kept->second},
                 moment_of(record, write.ret_ns)});
        }
    }
}

// Returns when a replica first executed more than `expected` blocks that write `key`, or else the end of the run.
double written_too_often_at(const Record& record, const std::string& key, std::uint64_t expected) {
    std::map<std::uint16_t, std::set<double>> heights;
    for (const Fact& fact : record.facts) {
        if (fact.what == "wrote" && text_in(fact, "key") == key && !record.is_traitor(fact.who)) {
            heights[fact.who].insert(number_in(fact, "height"));
            if (heights[fact.who].size() > expected) {
                return fact.at_s;
            }
        }
    }
    return record.end_s;
}

}  // namespace

Finding check_agreement(const Record& record) {
    Finding finding;
    std::map<std::uint16_t, double> replaced_at;  // The machine that replaces a traitor is correct.
    for (const Fact& fact : record.facts) {
        if (fact.what == "replaced") {
            replaced_at[fact.who] = number_in(fact, "height");
        }
    }
    for (const auto& [height, replicas] : record.digests) {
        std::map<std::string, std::vector<std::uint16_t>> camps;
        for (const auto& [replica, digest] : replicas) {
            if (!record.is_traitor(replica) ||
                (replaced_at.contains(replica) && static_cast<double>(height) > replaced_at.at(replica))) {
                camps[digest].push_back(replica);
            }
        }
        if (camps.size() == 1 && camps.begin()->second.size() > 1) {
            finding.held = finding.held.value_or(true);
        }
        if (camps.size() < 2) {
            continue;
        }
        finding.held = false;
        // Digests are chained: everything after the first difference differs, too.
        if (!finding.violations.empty()) {
            continue;
        }
        Violation violation;
        violation.property = Property::agreement;
        violation.height = height;
        std::vector<std::string> words;
        for (const auto& [digest, members] : camps) {
            words.push_back(fmt::format("{} at replica {}", digest.substr(0, 12), fmt::join(members, ", ")));
            violation.replicas.insert(violation.replicas.end(), members.begin(), members.end());
        }
        violation.text =
            fmt::format("correct replicas have different states after height {}: {}", height, fmt::join(words, "; "));
        violation.at_s = parted_at(record, camps, height);
        finding.violations.push_back(std::move(violation));
    }
    return finding;
}

Finding check_linearizability(const Record& record) {
    Finding finding;
    bool undecided = false;
    for (const auto& [key, indices] : by_key(record)) {
        std::vector<sim::RegisterOp> history;
        std::vector<std::size_t> kept;
        for (const std::size_t i : indices) {
            if (auto op = register_op_of(record.operations[i])) {
                history.push_back(std::move(*op));
                kept.push_back(i);
            }
        }
        add_reading(record, key, history);
        const sim::LinearizabilityResult result = sim::check_register(history);
        undecided = undecided || result.verdict == sim::Linearizable::unknown;
        if (result.verdict != sim::Linearizable::no) {
            continue;
        }
        finding.held = false;
        Violation violation;
        violation.property = Property::linearizable;
        violation.key = key;
        std::string deed;
        std::uint64_t until_ns = UINT64_MAX;
        if (result.decisive < kept.size()) {
            const Operation& decisive = record.operations[kept[result.decisive]];
            deed = fmt::format("client {} {}", decisive.client, deed_of(decisive));
            until_ns = decisive.ret_ns;
            violation.operations = {kept[result.decisive]};
        } else {
            deed = "the final read returned " + shown(history.back().out);
        }
        violation.at_s = until_ns == UINT64_MAX ? record.end_s : moment_of(record, until_ns);
        violation.text = fmt::format("{}, which no valid order of the operations on {} can explain", deed, key);
        add_companions(record, kept, until_ns, violation);
        finding.violations.push_back(std::move(violation));
    }
    std::ranges::stable_sort(finding.violations, {}, &Violation::at_s);
    finding.violations.resize(std::min(finding.violations.size(), violations_per_check_max));
    if (!finding.held && !undecided && !record.operations.empty()) {
        finding.held = true;
    }
    return finding;
}

Finding check_durability(const Record& record) {
    Finding finding;
    find_thrown_away(record, finding);
    std::size_t unread = 0;
    for (const auto& [key, indices] : by_key(record)) {
        // Finds the acknowledged write that began last. The key's final value must come from that write, or from one
        // that had not completed when that write began.
        const Operation* newest = nullptr;
        std::size_t newest_index = 0;
        for (const std::size_t i : indices) {
            const Operation& operation = record.operations[i];
            if (effect_of(operation) == Effect::yes && (newest == nullptr || operation.call_ns > newest->call_ns)) {
                newest = &operation;
                newest_index = i;
            }
        }
        if (newest == nullptr) {
            continue;
        }
        const auto read = record.read_back.find(key);
        if (read == record.read_back.end()) {
            ++unread;
            continue;
        }
        const bool explained = std::ranges::any_of(indices, [&](std::size_t i) {
            const Operation& operation = record.operations[i];
            const Effect effect = effect_of(operation);
            const bool over_before = effect == Effect::yes && operation.ret_ns < newest->call_ns;
            const std::optional<std::string> left = operation.op == "del" ? std::nullopt : operation.value;
            return effect != Effect::no && !over_before && left == read->second;
        });
        if (explained) {
            finding.held = finding.held.value_or(true);
            continue;
        }
        finding.held = false;
        if (finding.violations.size() < violations_per_check_max) {
            Violation violation;
            violation.property = Property::durable;
            violation.key = key;
            violation.operations = {newest_index};
            violation.at_s = record.end_s;
            violation.text = fmt::format(
                "{} holds {} at the end, but {} from client {} was acknowledged, and no concurrent or later write "
                "explains the final value",
                key, shown(read->second), newest->op == "del" ? "the deletion" : shown(newest->value), newest->client);
            finding.violations.push_back(std::move(violation));
        }
    }
    if (finding.held.value_or(false) && unread > 0) {
        finding.held.reset();
    }
    return finding;
}

Finding check_once(const Record& record) {
    Finding finding;
    for (const auto& [key, indices] : by_key(record)) {
        std::uint64_t surely = 0, perhaps = 0;
        bool deleted = false;
        for (const std::size_t i : indices) {
            const Effect effect = effect_of(record.operations[i]);
            deleted = deleted || (record.operations[i].op == "del" && effect != Effect::no);
            surely += effect == Effect::yes ? 1 : 0;
            perhaps += effect == Effect::maybe ? 1 : 0;
        }
        const auto version = record.versions.find(key);
        if (deleted || version == record.versions.end()) {
            continue;
        }
        if (version->second >= surely && version->second <= surely + perhaps) {
            finding.held = finding.held.value_or(true);
            continue;
        }
        finding.held = false;
        if (finding.violations.size() < violations_per_check_max) {
            Violation violation;
            violation.property = Property::once;
            violation.key = key;
            violation.at_s = written_too_often_at(record, key, surely + perhaps);
            add_companions(record, indices, UINT64_MAX, violation);
            violation.text =
                fmt::format("{} was changed {} times, but {} writes were acknowledged{}", key, version->second, surely,
                            perhaps > 0 ? fmt::format(" and {} more may have taken effect", perhaps) : "");
            finding.violations.push_back(std::move(violation));
        }
    }
    return finding;
}

}  // namespace loyal::lab
