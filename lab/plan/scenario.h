// Scenario: a lab experiment as written in a TOML file. It describes a cluster, a workload, timed faults and the
// expected result (docs/experiments/scenarios.md covers every field).
//
// Parsing is strict, and each error gives the file, line, key and remedy. It rejects unknown fields, unknown Byzantine
// behaviors, replica IDs outside the cluster, too many Byzantine replicas, and steps after the end of the run. The
// types are plain values, and the functions are pure unless they load a file.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "config/cluster.h"
#include "consensus/quorum.h"
#include "faults/geography.h"
#include "faults/order.h"
#include "lab/plan/exercise.h"
#include "lab/plan/lesson.h"
#include "sim/cue.h"
#include "sim/devices/cpu_costs.h"
#include "sim/rules/protocol_change.h"

namespace loyal::lab {

// The store that serves the workload.
enum class Store : std::uint8_t {
    loyal,  // The workload runs against a LoyalKV cluster.
    // A naive store for comparison, whose replicas order writes by their own wall clocks (see naive_store.h).
    last_write_wins,
};
// The timing model of the simulated network and clocks. It has no effect on real processes.
enum class Timing : std::uint8_t { synchronous, partial, asynchronous };

struct ClusterShape {
    std::uint16_t replicas = 4;
    consensus::FaultModel fault_model = consensus::FaultModel::byzantine;
    config::CrashMode crash_mode = config::CrashMode::recovery;
    Store store = Store::loyal;
    Timing timing = Timing::partial;
    // Simulator only: the network delay of every message, in ms. If 0, delays are typical of machines in one rack.
    std::uint64_t delay_ms = 0;
    sim::CpuCosts cpu;  // Simulator only.
    // The distances and the bandwidth between the replicas. They last for the whole run, and faults come on top.
    std::optional<faults::Geography> geography;
    std::uint16_t client_site = 0;          // With a geography: the replica at whose site all clients run.
    std::vector<std::uint16_t> twins;       // Simulator only: replicas that run as two processes with the same key.
    std::uint64_t checkpoint_interval = 0;  // Blocks between two checkpoints. 0 selects the default of a new cluster.
    // The timeout settings of the replicas. Unlike a production cluster, a lab cluster rotates its primary periodically
    // only if the scenario sets the rotation interval (`tenure_ms`).
    config::Timers timers;
    sim::ProtocolChange change;        // Simulator only: the rules that are switched off, and the quorum size.
    std::optional<bool> fast_commits;  // See Scenario::allows_fast_commits().

    [[nodiscard]] consensus::Quorum quorum() const;
    [[nodiscard]] bool has_fast_path() const {
        return fault_model == consensus::FaultModel::byzantine && store == Store::loyal;
    }
};

// How the workload implements a compare-and-set.
enum class CasBy : std::uint8_t {
    operation,  // The compare-and-set is a single atomic store operation.
    // The client emulates compare-and-set: it acquires a distributed lock on the key, and then reads, compares and
    // writes (see lock_service.h).
    lock,
    // The client emulates compare-and-set under a distributed lock, and its write carries the lock's fencing token. The
    // store therefore rejects the write if the client has lost the lock.
    fenced_lock,
};

// The client load of a scenario. Either each client sends its next request after a response (closed loop), or the
// clients together send at a fixed rate. All load clients share two signing keys. Every written value is unique, so a
// read shows which write it observed.
struct Workload {
    std::uint16_t clients = 4;
    // Names of the scripted clients ("people"). Instead of generating load, they run only the operations that the
    // scenario's steps give them. Each has its own signing key, and they are numbered after the load clients.
    std::vector<std::string> people;
    std::uint32_t keys = 8;
    std::uint32_t value_bytes = 32;
    // Shares of the operation types, in percent. The remainder are puts.
    std::uint8_t read_percent = 40, cas_percent = 20, delete_percent = 0;
    // Requests per second, summed over all load clients. If 0, each client sends its next request after the previous
    // response (a closed loop).
    double rate_per_s = 0;
    // Time that a client waits between a response and its next request, in ms. It applies only if no fixed request rate
    // is set.
    std::uint64_t pause_ms = 10;
    // True if the scenario sets the pause. Otherwise a simulated client waits for its next tick after the pause, which
    // keeps the traces of such scenarios stable and their runs short.
    bool has_pause = false;
    std::uint64_t timeout_ms = 3000;  // Timeout of one operation.
    CasBy cas_by = CasBy::operation;
    std::uint64_t lock_ttl_ms = 1000;  // TTL, in ms, of the leases under which workload clients hold distributed locks.
};
// Returns the name under which a scripted client (`person`) is registered in the cluster and referred to in steps. It
// is the person's name in lower case.
[[nodiscard]] std::string client_name_of(std::string_view person);

inline constexpr double phase_s_max = 600;

// Durations of the three phases of a run, in seconds. Faults are active in the `during` phase.
struct Times {
    double before = 1.5, during = 4, after = 2.5;
    [[nodiscard]] double total() const { return before + during + after; }
};

// One timed action of a scenario.
struct Step {
    enum class Kind : std::uint8_t {
        orders,
        expect_restart_refused,  // The step restarts its target replicas and expects them to refuse to start.
        pause_holder,  // The step makes the next client that acquires a distributed lock sleep just before it writes.
        cue,           // The step runs an operation of a scripted client, or partitions the network for certain views.
        replace,       // The step replaces a member by a new machine with a new key and the same replica ID.
    };
    double at_s = 0;  // Time at which the step is performed, in seconds since the start of the run.
    Kind kind = Kind::orders;
    // The fault commands that this step sends. There is usually one, but a network partition has one per group of
    // replicas.
    std::vector<faults::Order> orders;
    // Used only by a `pause_holder` step: the next client that acquires a distributed lock sleeps for this many ms.
    std::uint64_t pause_ms = 0;
    std::string text;  // Description for reports, such as "replica 0: byzantine equivocate".
    std::optional<sim::Cue> cue = {};
    // For a step that partitions the network in certain views: the step's `split` value, as written in the file.
    std::string split_spec = {};
    std::uint16_t replaced = 0;  // The replica ID of a `replace` step.
};
[[nodiscard]] inline const sim::ScriptedOperation* scripted_operation_of(const Step& step) {
    return step.cue ? std::get_if<sim::ScriptedOperation>(&*step.cue) : nullptr;
}
// Returns true if the scenario step injects a fault. Returns false if it clears a fault, or restarts or replaces a
// replica.
[[nodiscard]] bool is_injection(const Step& step);
// Returns the step's machine-level action (such as kill, restart or disk loss), or null if it has none.
[[nodiscard]] inline const faults::Machine* machine_of(const Step& step) {
    return step.orders.empty() ? nullptr : std::get_if<faults::Machine>(&step.orders.front().what);
}
// Returns the fault that a scenario step injects into replicas, or null if it injects none. A network partition has one
// fault per group of replicas, and the first is returned.
[[nodiscard]] inline const faults::Fault* fault_of(const Step& step) {
    return step.orders.empty() ? nullptr : std::get_if<faults::Fault>(&step.orders.front().what);
}
// Returns the fault that a scenario step injects, if that fault is of the C++ type `Sort`, such as faults::Pause.
// Otherwise returns null.
template <class Sort>
[[nodiscard]] const Sort* fault_of(const Step& step) {
    return std::get_if<Sort>(fault_of(step));  // std::get_if() returns null if it is given a null pointer.
}
// Returns the duration of a pause step in seconds, or 0 for any other step.
[[nodiscard]] inline double lasts_s(const Step& step) {
    const auto* pause = fault_of<faults::Pause>(step);
    return static_cast<double>(pause != nullptr ? pause->ms : step.pause_ms) / 1000.0;
}
// Returns true if this action stops the target processes, which then stay down until they are restarted.
[[nodiscard]] constexpr bool ends_processes(faults::Machine::Kind kind) {
    using Kind = faults::Machine::Kind;
    return kind == Kind::kill || kind == Kind::power_cut || kind == Kind::lose_disk || kind == Kind::roll_back_disk;
}

enum class Property : std::uint8_t { agreement, linearizable, durable, once, live };
[[nodiscard]] const char* name_of(Property property);

// The names of a run's performance metrics. A scenario can set bounds on them, and a parameter sweep plots them (see
// lab/verdict/measures.h).
inline constexpr std::array<std::string_view, 10> measure_names{
    "ops_per_s",        "p50_ms",           "p99_ms",          "longest_gap_s",
    "recovery_s",       "view_changes",     "messages_per_op", "messages_per_commit",
    "bytes_per_commit", "cpu_ms_per_commit"};
struct Bound {
    std::string measure;
    std::optional<double> min, max;
};

struct Expectation {
    // The properties, such as linearizability, that the run is expected to violate. The run is as expected if it
    // violates at least one listed property and no unlisted one. If the list is empty, every property must hold.
    std::vector<Property> violated;
    // If true, the cluster is expected to serve requests again within the recovery time limit after the last step. If
    // false, it is expected to stay unavailable.
    bool live = true;
    // If true, the scenario has no expectation about liveness: the cluster may recover or stay unavailable.
    bool live_is_open = false;
    // If true, the scenario expects a stall: a period in which no operation completes. The stall must cover at least
    // half of the fault phase.
    bool stalls = false;
    double recovery_max_s = 8;
    // The types of evidence of misbehavior that the scenario expects, as labels of evidence rules ("E1" to "E7"). It is
    // enough that one replica obtains evidence of one listed type. The next field, `against`, lists the replicas that
    // the evidence may accuse; if it is empty, any Byzantine replica will do.
    std::vector<std::string> evidence;
    std::vector<std::uint16_t> against;
    std::vector<Bound> bounds;
    // True if the scenario deliberately has more Byzantine replicas than the cluster tolerates.
    bool beyond_model = false;
    bool traitors_act = true;  // If true, each Byzantine replica must deviate from the protocol at least once.
    std::string text;  // Description of the expectation. It is generated from the other fields if the file has none.
};

inline constexpr std::size_t variants_max = 8;

struct Scenario {
    std::string name;  // The scenario's name, which is its file name without ".toml".
    std::string title;
    std::string paragraph;  // Plain-language explanation of what happens and why.
    std::string variant;    // Name of this variant. Empty if the scenario has no variants.
    bool runs_real = true, runs_simulated = true;
    // Names a missing LoyalKV feature without which this scenario cannot pass. Empty if nothing is missing. The
    // scenario is run and evaluated either way.
    std::string waits_for;
    std::optional<std::uint64_t> seed;  // Default seed, which the command line can override.
    std::optional<Lesson> lesson;
    std::optional<Exercise> exercise;
    ClusterShape cluster;
    Workload workload;
    Times times;
    // The scenario's timed actions, sorted by time. A repeating step has one entry per repetition.
    std::vector<Step> steps;
    Expectation expect;
    // The variants of this experiment, each of which is run separately. A variant is a complete scenario and cannot
    // have variants itself. If there are none, the scenario is run once.
    std::vector<Scenario> variants;

    // Returns the IDs of the Byzantine replicas in ascending order. A replica counts as Byzantine if it is given a
    // Byzantine behavior, runs as two processes with one key, or shares its key with a Byzantine replica.
    [[nodiscard]] std::vector<std::uint16_t> traitors() const;
    // Returns the store keys that scripted clients read or write, in ascending order.
    [[nodiscard]] std::vector<std::string> peoples_keys() const;
    // Returns false if fast commits are turned off. Lessons teach the three phases of PBFT, so that is their default
    // in the simulator.
    [[nodiscard]] bool allows_fast_commits(bool simulated) const;
    // Describes how the protocol differs from that of loyald, or returns "" if it does not.
    [[nodiscard]] std::string protocol_text(bool simulated) const;
    // Returns the scenarios to run: the variants of this scenario, or the scenario itself if it has none.
    [[nodiscard]] std::vector<Scenario> runs() const;
};

// Parses a scenario. `origin` is the file name to use in error messages, and its stem becomes the scenario's name.
[[nodiscard]] Result<Scenario> parse_scenario(std::string_view text, const std::string& origin);

// ---- Built-in scenarios: the files lab/scenarios/*.toml, embedded at build time (library.cpp)
struct ShippedScenario {
    std::string_view name, text;
};
// Returns the scenarios that are built into the program, sorted by name.
[[nodiscard]] const std::vector<ShippedScenario>& shipped_scenarios();
// Returns the text of a built-in scenario or of a file. Fails with Errc::not_found, suggesting similar names, if
// neither exists.
[[nodiscard]] Result<std::string> scenario_text(const std::string& name_or_path);

}  // namespace loyal::lab
