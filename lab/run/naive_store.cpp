#include "lab/run/naive_store.h"

#include <algorithm>
#include <functional>
#include <random>
#include <set>

#include <fmt/format.h>

#include "base/bytes.h"
#include "crypto/digest.h"
#include "lab/run/load.h"
#include "lab/run/step_facts.h"

namespace loyal::lab {

Result<void> NaiveStore::apply(std::uint16_t replica, const faults::Fault& fault, std::uint64_t now_us) {
    Clock& clock = clocks_[replica];
    if (fault == faults::Fault(faults::Mend{faults::Mend::Part::clock})) {
        clock = {};
        return {};
    }
    const auto* wrong = std::get_if<faults::Clock>(&fault);
    if (wrong == nullptr) {
        return fail(Errc::invalid_argument, fmt::format("\"{}\" is not a clock fault", to_string(fault)));
    }
    using Kind = faults::Clock::Kind;
    switch (wrong->kind) {
        case Kind::offset:
        case Kind::jump: clock.offset_us = wrong->value * 1'000; break;
        case Kind::drift:
            clock.drift_ppm = wrong->value;
            clock.drift_from_us = now_us;
            break;
        case Kind::freeze: clock.frozen_us = wall_us(replica, now_us); break;
    }
    return {};
}

std::map<std::string, std::string> NaiveStore::rot(std::uint16_t replica, std::uint64_t bits, std::mt19937_64& random) {
    std::vector<std::pair<std::string, std::string*>> values;
    for (auto& [key, cell] : copies_[replica]) {
        if (cell.value && !cell.value->empty()) {
            values.emplace_back(key, &*cell.value);
        }
    }
    std::map<std::string, std::string> previous;
    for (std::uint64_t i = 0; i < bits && !values.empty(); ++i) {
        const auto& [key, value] = values[random() % values.size()];
        previous.try_emplace(key, *value);
        char& byte = (*value)[random() % value->size()];
        // Only the low bits flip, so that the values in a verdict contain no terminal escapes.
        byte = static_cast<char>(static_cast<unsigned char>(byte) ^ (1U << (random() % 4)));
    }
    return previous;
}

void NaiveStore::mend() {
    std::ranges::fill(clocks_, Clock{});
}

std::int64_t NaiveStore::wall_us(std::uint16_t replica, std::uint64_t now_us) const {
    const Clock& clock = clocks_[replica];
    if (clock.frozen_us) {
        return *clock.frozen_us;
    }
    const auto now = static_cast<std::int64_t>(now_us);
    const std::int64_t drifting = now - static_cast<std::int64_t>(clock.drift_from_us);
    return now + clock.offset_us + (clock.drift_ppm == 0 ? 0 : drifting * clock.drift_ppm / 1'000'000);
}

bool NaiveStore::connected(std::uint16_t one, std::uint16_t other) const {
    return std::ranges::none_of(splits_, [&](const sim::Split& split) { return split.parts(one, other, 0, ""); });
}

std::vector<NaiveStore::Repair> NaiveStore::reconnect() {
    splits_.clear();
    std::vector<Repair> repairs;
    const auto replicas = static_cast<std::uint16_t>(copies_.size());
    for (std::uint16_t from = 0; from < replicas; ++from) {
        for (const auto& [key, cell] : copies_[from]) {
            for (std::uint16_t to = 0; to < replicas; ++to) {
                if (to != from && merge(to, key, cell)) {
                    // Reports only the value that the replica ends up with.
                    const Repair repair{from, to, key};
                    std::erase_if(repairs, [&](const Repair& old) { return old.to == to && old.key == repair.key; });
                    repairs.push_back(repair);
                }
            }
        }
    }
    return repairs;
}

std::optional<std::string> NaiveStore::get(std::uint16_t replica, const std::string& key) const {
    const auto found = copies_[replica].find(key);
    return found == copies_[replica].end() ? std::nullopt : found->second.value;
}

bool NaiveStore::merge(std::uint16_t replica, const std::string& key, const Cell& cell) {
    const auto [where, fresh] = copies_[replica].try_emplace(key, cell);
    Cell& kept = where->second;
    if (!fresh && std::pair(cell.stamp_us, cell.writer) <= std::pair(kept.stamp_us, kept.writer)) {
        return false;
    }
    kept = cell;
    return true;
}

bool NaiveStore::put(std::uint16_t replica, const std::string& key, std::optional<std::string> value,
                     std::uint64_t now_us) {
    const Cell cell{wall_us(replica, now_us), replica, std::move(value)};
    if (!merge(replica, key, cell)) {
        ++lost_;
        return false;
    }
    const auto replicas = static_cast<std::uint16_t>(copies_.size());
    for (std::uint16_t peer = 0; peer < replicas; ++peer) {
        if (connected(replica, peer)) {
            merge(peer, key, cell);
        }
    }
    return true;
}

std::string NaiveStore::digest(std::uint16_t replica) const {
    std::string all;
    for (const auto& [key, cell] : copies_[replica]) {
        all += fmt::format("{}={};", key, cell.value.value_or(""));
    }
    return crypto::digest_of("naive", view_of(all)).hex();
}

namespace {

// Responses take a millisecond or two. A caller always uses the same replica, as behind a load balancer. The messages
// of scripted clients are recorded too.
class NaiveService final : public Service {
 public:
    NaiveService(NaiveStore& store, const Scenario& scenario, const std::uint64_t& now_us, Record& record)
        : store_(store),
          replicas_(scenario.cluster.replicas),
          delay_us_(std::max<std::uint64_t>(scenario.cluster.delay_ms, 1) * 1'000),
          timeout_s_(static_cast<double>(scenario.workload.timeout_ms) * 1e-3),
          random_(record.seed),
          now_us_(now_us),
          record_(record) {}

    void run_scripted(const sim::ScriptedOperation& scripted) {
        const std::uint64_t begin_us = std::max(now_us_, free_us_[scripted.client]);
        free_us_[scripted.client] = begin_us + 2 * delay_us_ + 1'000;
        due_.emplace(begin_us + delay_us_, [this, scripted] { serve(scripted); });
    }
    void kill(const Step& step) {
        for (const std::uint16_t id : step.orders.front().who.ids) {
            dead_.insert(id);
            record_.events.push_back({step.at_s, Event::Kind::crash, id, step.text});
        }
    }
    // Records the fact "flipped" for each value that was hit: the new `value`, and the bytes `before` and `after` in
    // hex.
    void rot(std::uint16_t replica, std::uint64_t bits) {
        for (const auto& [key, before] : store_.rot(replica, bits, random_)) {
            const std::string value = store_.get(replica, key).value_or("");
            Fact fact{{"flipped", replica, {{"key", key}, {"value", value}}}, static_cast<double>(now_us_) * 1e-6};
            fact.texts["before"] = to_hex(view_of(before));
            fact.texts["after"] = to_hex(view_of(value));
            record_.facts.push_back(std::move(fact));
        }
    }
    void reconnect() {
        for (const NaiveStore::Repair& repair : store_.reconnect()) {
            record_copy(repair.from, repair.to, repair.key, static_cast<double>(now_us_) * 1e-6 + 1e-6);
        }
    }
    [[nodiscard]] bool idle() const { return due_.empty(); }

    void get(std::size_t caller, const std::string& key, Done done) override {
        later([this, caller, key, done = std::move(done)] {
            done({Operation::Status::ok, true, store_.get(replica_of(caller), key)});
        });
    }
    void put(std::size_t caller, const std::string& key, const std::string& value, Done done) override {
        later([this, caller, key, value, done = std::move(done)] { write(caller, key, value, true, done); });
    }
    void del(std::size_t caller, const std::string& key, Done done) override {
        later([this, caller, key, done = std::move(done)] {
            write(caller, key, std::nullopt, store_.get(replica_of(caller), key).has_value(), done);
        });
    }
    void cas(std::size_t caller, const std::string& key, const std::optional<std::string>& expect,
             const std::string& value, Done done) override {
        later([this, caller, key, expect, value, done = std::move(done)] {
            write(caller, key, value, store_.get(replica_of(caller), key) == expect, done);
        });
    }
    // Runs what is due.
    void advance() {
        while (!due_.empty() && due_.begin()->first <= now_us_) {
            const auto [at_us, action] = *due_.begin();
            due_.erase(due_.begin());
            at_us_ = at_us;
            action();
        }
    }

 private:
    [[nodiscard]] std::uint16_t replica_of(std::size_t caller) const {
        return static_cast<std::uint16_t>(caller % replicas_);
    }
    // Records the message that carries `from`'s value of `key` to `to`, and the write if `to` has stored that value.
    void record_copy(std::uint16_t from, std::uint16_t to, const std::string& key, double at_s) {
        if (dead_.contains(from) || dead_.contains(to)) {
            return;
        }
        const std::string value = store_.get(from, key).value_or("");
        const std::string number = fmt::format("{:08x}", record_.operations.size());
        record_.messages.push_back({at_s, at_s + 1e-6, from, to, "COPY", 0, 0, number, value});
        if (!store_.connected(from, to)) {
            record_.messages.back().received_s.reset();
        } else if (const std::int64_t stamp_us = store_.stamp_us(from, key); stamp_us == store_.stamp_us(to, key)) {
            record_.facts.push_back(
                {{"wrote", to, {{"key", key}, {"value", value}}, {{"stamp", static_cast<double>(stamp_us) * 1e-3}}},
                 at_s + 1e-6});
        }
    }
    void later(std::function<void()> action) { due_.emplace(now_us_ + 800 + random_() % 1'400, std::move(action)); }
    void write(std::size_t caller, const std::string& key, const std::optional<std::string>& value, bool applied,
               const Done& done) {
        if (applied) {
            keep_or_drop(replica_of(caller), key, value);
        }
        done({Operation::Status::ok, applied, std::nullopt});
    }
    // Performs a write and returns its fact, "wrote" or "dropped". Only "dropped" is added to the record here.
    Fact keep_or_drop(std::uint16_t replica, const std::string& key, const std::optional<std::string>& value) {
        Fact fact{{"wrote", replica, {{"key", key}, {"value", value.value_or("")}}},
                  static_cast<double>(at_us_) * 1e-6};
        fact.numbers["stamp"] = static_cast<double>(store_.wall_us(replica, at_us_)) * 1e-3;
        if (!store_.put(replica, key, value, at_us_)) {
            fact.what = "dropped";
            fact.texts["kept"] = store_.get(replica, key).value_or("");
            fact.numbers["kept_stamp"] = static_cast<double>(store_.stamp_us(replica, key)) * 1e-3;
            record_.facts.push_back(fact);
        }
        return fact;
    }
    void serve(const sim::ScriptedOperation& scripted) {
        const std::uint16_t replica = replica_of(scripted.client);
        const double now_s = static_cast<double>(at_us_) * 1e-6, way_s = static_cast<double>(delay_us_) * 1e-6;
        const bool writes = scripted.kind == sim::ScriptedOperation::Kind::put;
        Operation operation{scripted.client,
                            writes ? "put" : "get",
                            scripted.key,
                            {},
                            {},
                            {},
                            {},
                            Operation::Status::ok,
                            (at_us_ - delay_us_) * 1'000,
                            (at_us_ + delay_us_) * 1'000};
        (writes ? operation.value : operation.out) = writes ? scripted.value : store_.get(replica, scripted.key);
        const std::string number = fmt::format("{:08x}", record_.operations.size());
        record_.facts.push_back({scripted.begun(0), now_s - way_s});
        record_.messages.push_back(
            {now_s - way_s, now_s, scripted.party(), replica, writes ? "SUBMIT" : "READ", 0, 0, "", scripted.value});
        if (dead_.contains(replica) || !store_.connected(scripted.party(), replica)) {
            record_.messages.back().received_s.reset();
            record_.facts.push_back({scripted.ended(writes ? "unknown" : "failed", "", 0), now_s - way_s + timeout_s_});
            return;
        }
        if (Fact fact = writes ? keep_or_drop(replica, scripted.key, scripted.value) : Fact(); fact.what == "wrote") {
            record_.facts.push_back(fact);
            for (std::uint16_t peer = 0; peer < replicas_; ++peer) {
                if (peer != replica) {
                    record_copy(replica, peer, scripted.key, now_s + 1e-6);
                }
            }
        }
        record_.messages.push_back({now_s + 3e-6, now_s + way_s, replica, scripted.party(),
                                    writes ? "REPLY" : "READ_REPLY", 0, 0, "digest " + number,
                                    writes ? "ok" : operation.out.value_or("nothing")});
        record_.facts.push_back(
            {scripted.ended(writes ? "saved" : "read", operation.out.value_or(""), 0), now_s + way_s});
        record_.operations.push_back(std::move(operation));
    }

    NaiveStore& store_;
    std::uint16_t replicas_;
    std::uint64_t delay_us_;
    double timeout_s_;
    std::set<std::uint16_t> dead_;
    std::mt19937_64 random_;
    const std::uint64_t& now_us_;
    Record& record_;
    std::map<std::size_t, std::uint64_t> free_us_;  // For each client, when its last operation finishes.
    // The due time of the running action, which can lie between two clock ticks.
    std::uint64_t at_us_ = 0;
    std::multimap<std::uint64_t, std::function<void()>> due_;
};

void perform(NaiveStore& store, NaiveService& service, const Step& step, std::uint64_t now_us, Record& record) {
    const double at_s = static_cast<double>(now_us) * 1e-6;
    record.events.push_back(
        {at_s, is_injection(step) ? Event::Kind::inject : Event::Kind::mend, std::nullopt, step.text});
    std::ranges::move(facts_of(step, 0, record.n, at_s), std::back_inserter(record.facts));
    if (step.cue) {
        store.partition(std::get<sim::Split>(*step.cue));
    }
    for (const faults::Order& order : step.orders) {
        const auto* fault = std::get_if<faults::Fault>(&order.what);
        if (fault == nullptr) {
            store.mend();
        }
        if (fault == nullptr || *fault == faults::Fault(faults::Mend{faults::Mend::Part::links})) {
            service.reconnect();
            continue;
        }
        for (const std::uint16_t id : order.who.ids) {
            if (const auto* disk = std::get_if<faults::Disk>(fault)) {
                service.rot(id, disk->value);
            } else if (const auto done = store.apply(id, *fault, now_us); !done) {
                record.failures.push_back(done.error().message);
            }
        }
    }
}

void sample(const NaiveStore& store, std::uint16_t replicas, std::uint64_t now_us, Record& record) {
    for (std::uint16_t id = 0; id < replicas; ++id) {
        Sample sample;
        sample.at_s = static_cast<double>(now_us) * 1e-6;
        sample.replica = id;
        sample.up = true;
        sample.role = "backup";  // there is no primary here
        sample.digest = store.digest(id);
        record.samples.push_back(std::move(sample));
    }
}

}  // namespace

Result<Record> run_naive(const Scenario& scenario, const RunOptions& options) {
    const std::uint16_t replicas = scenario.cluster.replicas;
    std::uint64_t now_us = 0;
    NaiveStore store(replicas);
    Record record = record_for(scenario, options.seed);
    record.simulated = true;
    record.fault_model = "none";
    record.f = 0;
    record.q = replicas;
    NaiveService service(store, scenario, now_us, record);
    Load load(scenario.workload, options.seed, service, [&now_us] { return now_us * 1'000; });
    const auto total_us = static_cast<std::uint64_t>(scenario.times.total() * 1e6);
    std::size_t next = 0;
    for (; now_us < total_us; now_us += 500) {
        while (next < scenario.steps.size() && scenario.steps[next].at_s * 1e6 <= static_cast<double>(now_us)) {
            const Step& step = scenario.steps[next++];
            if (options.progress) {
                options.progress(
                    {step.at_s, scenario.times.total(), phase_at(scenario.times, step.at_s), 0, {}, step.text});
            }
            if (const sim::ScriptedOperation* scripted = scripted_operation_of(step)) {
                service.run_scripted(*scripted);
            } else if (machine_of(step) != nullptr && machine_of(step)->kind == faults::Machine::Kind::kill) {
                service.kill(step);
            } else {
                perform(store, service, step, now_us, record);
            }
        }
        load.pump();
        service.advance();
        if (now_us % 100'000 == 0) {
            sample(store, replicas, now_us, record);
        }
    }
    load.close();
    for (; !service.idle(); now_us += 500) {
        service.advance();
    }
    record.end_s = static_cast<double>(now_us) * 1e-6;
    store.reconnect();
    for (const auto& keys : {load.keys(), scenario.peoples_keys()}) {
        for (const std::string& key : keys) {
            record.read_back[key] = store.get(0, key);
        }
    }
    // Unless bits have flipped, the replicas converge, but possibly on the wrong value.
    for (std::uint16_t id = 0; id < replicas; ++id) {
        record.digests[1][id] = store.digest(id);
    }
    std::ranges::move(load.take_operations(), std::back_inserter(record.operations));
    std::ranges::stable_sort(record.messages, {}, &Message::sent_s);
    record.events.push_back(
        {record.end_s, Event::Kind::note, std::nullopt,
         fmt::format("{} acknowledged writes were discarded because of an older timestamp", store.lost())});
    return record;
}

}  // namespace loyal::lab
