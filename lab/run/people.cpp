#include "lab/run/people.h"

#include <algorithm>

namespace loyal::lab {

using sim::ScriptedOperation;

People::People(std::vector<std::unique_ptr<client::Client>> clients, std::size_t first) : first_(first) {
    for (auto& client : clients) {
        Person& person = people_.emplace_back();
        person.client = std::move(client);
        person.thread = std::thread([this, &person] { work(person); });
    }
}

void People::give(const ScriptedOperation& scripted, RunClock clock) {
    const std::lock_guard guard(mutex_);
    clock_ = clock;
    people_.at(scripted.client - first_).script.push_back(scripted);
    changed_.notify_all();
}

bool People::idle() const {
    const std::lock_guard guard(mutex_);
    return std::ranges::all_of(people_, [](const Person& person) { return person.script.empty(); });
}

void People::close() {
    {
        const std::lock_guard guard(mutex_);
        closing_ = true;
        changed_.notify_all();
    }
    for (Person& person : people_) {
        if (person.thread.joinable()) {
            person.client->close();
            person.thread.join();
        }
    }
}

void People::add_to(Record& record) const {
    const std::lock_guard guard(mutex_);
    record.facts.insert(record.facts.end(), facts_.begin(), facts_.end());
    record.operations.insert(record.operations.end(), operations_.begin(), operations_.end());
}

bool People::sleep(std::uint64_t ms) {
    std::unique_lock guard(mutex_);
    return !changed_.wait_for(guard, std::chrono::milliseconds(ms), [this] { return closing_; });
}

void People::work(Person& person) {
    std::unique_lock guard(mutex_);
    while (true) {
        changed_.wait(guard, [&] { return closing_ || !person.script.empty(); });
        if (closing_) {
            return;
        }
        const ScriptedOperation scripted = person.script.front();
        facts_.push_back({scripted.begun(person.token), clock_.now_s()});
        guard.unlock();
        const StepResult step_result = perform(person, scripted);
        guard.lock();
        facts_.push_back({scripted.ended(step_result.outcome, step_result.value, person.token), clock_.now_s()});
        person.script.pop_front();
    }
}

People::StepResult People::perform(Person& person, const ScriptedOperation& scripted) {
    switch (scripted.kind) {
        case ScriptedOperation::Kind::put:
        case ScriptedOperation::Kind::fenced_put: return put(person, scripted);
        case ScriptedOperation::Kind::get: return get(person, scripted);
        case ScriptedOperation::Kind::lock: return lock(person, scripted);
        case ScriptedOperation::Kind::unlock:
            person.token = 0;
            person.read_under_lock.reset();
            return step_result_of(person.client->write_sync(kvstore::LeaseRevoke{std::exchange(person.lease, {})}),
                                  "unlocked");
        case ScriptedOperation::Kind::sleep: break;
    }
    sleep(scripted.duration_ms);
    return {"awake"};
}

// A client that reads and then writes under a lock assumes that no other write came in between, so such a write is
// checked as a compare-and-set.
People::StepResult People::put(Person& person, const ScriptedOperation& scripted) {
    Operation operation{scripted.client, "put", scripted.key, scripted.value, {}, {}, {}};
    if (person.lock == scripted.key && person.read_under_lock) {
        operation.op = "cas";
        operation.expect = *std::exchange(person.read_under_lock, std::nullopt);
    }
    kvstore::Put request{bytes_of(scripted.key), bytes_of(scripted.value)};
    if (scripted.kind == ScriptedOperation::Kind::fenced_put) {
        request.fence = kvstore::Fence{bytes_of(person.lock), person.token};
    }
    operation.call_ns = RunClock::now_ns();
    std::unique_lock guard(mutex_);
    const std::size_t place = operations_.size();
    operations_.push_back(operation);
    guard.unlock();
    const client::WriteResult result = person.client->write_sync(std::move(request));
    guard.lock();
    if (result.verdict() != client::Verdict::maybe_applied) {
        const bool done = result.verdict() == client::Verdict::success;
        operations_[place].status = done ? Operation::Status::ok : Operation::Status::fail;
        operations_[place].applied = done && operation.op == "cas" ? std::optional(true) : std::nullopt;
        operations_[place].ret_ns = RunClock::now_ns();
    }
    return step_result_of(result, "saved");
}

People::StepResult People::get(Person& person, const ScriptedOperation& scripted) {
    Operation operation{scripted.client, "get", scripted.key, {}, {}, {}, {}};
    operation.call_ns = RunClock::now_ns();
    const client::ReadResult result = person.client->read_sync(kvstore::Range{bytes_of(scripted.key)});
    operation.ret_ns = RunClock::now_ns();
    operation.status = result.ok ? Operation::Status::ok : Operation::Status::fail;
    if (result.ok && !result.range.items.empty()) {
        operation.out = string_of(result.range.items.front().value);
    }
    if (result.ok && person.token != 0 && person.lock == scripted.key) {
        person.read_under_lock.emplace(operation.out);
    }
    const std::lock_guard guard(mutex_);
    operations_.push_back(operation);
    return result.ok ? StepResult{"read", operation.out.value_or("")} : StepResult{"failed", result.why};
}

People::StepResult People::lock(Person& person, const ScriptedOperation& scripted) {
    constexpr std::uint64_t retry_interval_ms = 250;
    client::WriteResult result = person.client->write_sync(kvstore::LeaseGrant{scripted.duration_ms});
    person.lock = scripted.key;
    person.lease = kvstore::LeaseId(kvstore::decode_count(result.outcome.result).value_or(0));
    person.token = 0;
    person.read_under_lock.reset();
    for (bool first = true; result.verdict() == client::Verdict::success && person.token == 0; first = false) {
        if (!first && !sleep(retry_interval_ms)) {
            return {"failed", "the run is over"};
        }
        result = person.client->write_sync(kvstore::LockAcquire{bytes_of(scripted.key), person.lease, {}});
        person.token = kvstore::decode_lock_place(result.outcome.result).value_or(kvstore::LockPlace{}).token;
    }
    return step_result_of(result, "locked");
}

People::StepResult People::step_result_of(const client::WriteResult& result, const char* success) {
    switch (result.verdict()) {
        case client::Verdict::success: return {success};
        case client::Verdict::refused: return {"refused", std::string(to_string(result.outcome.status))};
        case client::Verdict::not_applied: return {"failed", result.why};
        case client::Verdict::maybe_applied: break;
    }
    return {"unknown", result.why};
}

}  // namespace loyal::lab
