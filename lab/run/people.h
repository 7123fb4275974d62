// People: runs the operations of a scenario's scripted clients against real processes, as
// sim/clients/sim_client.cpp does in the simulator. Each scripted client has its own Client and thread, and runs
// its operations one at a time.
#pragma once

#include <deque>
#include <mutex>
#include <thread>

#include "base/sync/condition_variable.h"
#include "client/client.h"
#include "lab/run/observer.h"
#include "lab/verdict/record.h"

namespace loyal::lab {

class People {
 public:
    // Takes one Client for each scripted client, in the order in which the scenario lists them. They get consecutive
    // client numbers, starting at `first`.
    People(std::vector<std::unique_ptr<client::Client>> clients, std::size_t first);
    ~People() { close(); }
    People(const People&) = delete;
    People& operator=(const People&) = delete;

    void give(const sim::ScriptedOperation& scripted, RunClock clock);
    [[nodiscard]] bool idle() const;
    // Stops all scripted clients. Pending operations finish without a response.
    void close();
    // Adds the operations so far to `record`. A pending write is added with an unknown outcome.
    void add_to(Record& record) const;

 private:
    struct Person {
        std::unique_ptr<client::Client> client;
        // This client's queue of scripted operations. The first one is in progress.
        std::deque<sim::ScriptedOperation> script;
        // Name of the distributed lock that this client last requested. The lock may have expired without the client
        // noticing.
        std::string lock;
        kvstore::LeaseId lease;
        std::uint64_t token = 0;
        std::optional<std::optional<std::string>> read_under_lock;
        std::thread thread;
    };
    struct StepResult {
        const char* outcome;
        std::string value = {};
    };
    void work(Person& person);
    [[nodiscard]] StepResult perform(Person& person, const sim::ScriptedOperation& scripted);
    [[nodiscard]] StepResult put(Person& person, const sim::ScriptedOperation& scripted);
    [[nodiscard]] StepResult get(Person& person, const sim::ScriptedOperation& scripted);
    [[nodiscard]] StepResult lock(Person& person, const sim::ScriptedOperation& scripted);
    [[nodiscard]] static StepResult step_result_of(const client::WriteResult& result, const char* success);
    // Sleeps for `ms`. Returns false if close() interrupted the sleep.
    bool sleep(std::uint64_t ms);

    std::size_t first_;
    mutable std::mutex mutex_;
    ConditionVariable changed_;
    bool closing_ = false;
    RunClock clock_;
    std::vector<Fact> facts_;
    std::vector<Operation> operations_;
    std::deque<Person> people_;
};

}  // namespace loyal::lab
