// Load: generates a scenario's client workload, in a closed loop or at a fixed rate, and records the result of every
// operation for the checks. Every written value is unique. The owner supplies the clock and calls pump() to start
// operations, so the class works in both real and virtual time. Completions may arrive on another thread.
#pragma once

#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include "lab/plan/scenario.h"
#include "lab/verdict/record.h"

namespace loyal::lab {

// The result of one operation.
struct Ending {
    Operation::Status status = Operation::Status::unknown;
    bool applied = false;                 // For a delete or compare-and-set: true if the operation changed the key.
    std::optional<std::string> out = {};  // The value that the operation read, if it was a get.
};

// An asynchronous interface to a key-value store, against which the lab runs its workload. In each function, `caller`
// is the index of the workload client, which an implementation may use to choose a connection.
class Service {
 public:
    using Done = std::function<void(const Ending&)>;
    virtual ~Service() = default;
    virtual void get(std::size_t caller, const std::string& key, Done done) = 0;
    virtual void put(std::size_t caller, const std::string& key, const std::string& value, Done done) = 0;
    virtual void del(std::size_t caller, const std::string& key, Done done) = 0;
    // Starts a compare-and-set that writes `value` if the key holds `expect`. If `expect` is absent, the key must not
    // exist.
    virtual void cas(std::size_t caller, const std::string& key, const std::optional<std::string>& expect,
                     const std::string& value, Done done) = 0;
};

class Load {
 public:
    using Now = std::function<std::uint64_t()>;  // Returns the current time in ns.
    // `service` and `now` must stay valid until the last operation has completed.
    Load(const Workload& workload, std::uint64_t seed, Service& service, Now now);

    // Starts the operations that are due. Call it every few milliseconds.
    void pump();
    // Stops starting new operations.
    void close();
    [[nodiscard]] bool idle() const;

    struct Counts {
        std::uint64_t ok = 0;
        std::uint64_t last_ok_ns = 0;       // Completion time of the last successful operation, or 0 if there is none.
        std::uint64_t last_ok_call_ns = 0;  // The latest start time of any operation that has succeeded, in ns.
    };
    [[nodiscard]] Counts counts() const;
    // Returns the completed operations, in completion order. Pending operations are missing, so wait for idle() first.
    [[nodiscard]] std::vector<Operation> take_operations();
    // Returns a copy of the history so far, in which pending operations have an unknown outcome.
    [[nodiscard]] std::vector<Operation> history() const;
    [[nodiscard]] std::vector<std::string> keys() const;

 private:
    struct Caller {
        // The client number under which this simulated user's operations appear in the history. The history treats an
        // operation with an unknown outcome as pending forever. After such an operation, the user therefore continues
        // under a new number.
        std::uint64_t client = 0;
        std::uint64_t values = 0;
        bool busy = false;
        std::uint64_t free_ns = 0;  // The earliest start of its next operation, which follows its last response.
        std::uint64_t due_ns = 0;   // With a fixed rate, the scheduled start of its next operation.
        Operation operation;
    };
    void choose(Caller& caller, std::size_t index);
    void issue(std::size_t index, const Operation& operation);
    void complete(std::size_t index, const Ending& ending);
    void learn(const Operation& operation, const Ending& ending);

    const Workload workload_;
    Service& service_;
    const Now now_;
    mutable std::mutex mutex_;
    std::mt19937_64 random_;
    std::vector<Caller> callers_;
    std::vector<std::optional<std::string>> known_;  // The last observed value of each key.
    std::vector<Operation> operations_;
    Counts counts_;
    bool open_ = true;
};

}  // namespace loyal::lab
