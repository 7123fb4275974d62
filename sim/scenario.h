// Scenario: everything that a seed stands for: the shape of the cluster, timers, network, clocks, disks, clients, who
// is a traitor, and the plan of faults. Made from the seed alone; may be edited afterwards (a shrunk plan, a rule
// switched off) and is then run as it is.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "consensus/core.h"
#include "faults/order.h"
#include "sim/cue.h"
#include "sim/network.h"

namespace loyal::sim {

using faults::DiskPart;

// How messages and clocks behave.
enum class Timing : std::uint8_t {
    // A known bound always holds (Lamport and Fischer's model): nothing is lost, delays stay far below the time-outs,
    // clocks are within PRECISION; only processes fail.
    synchronous,
    // Partial synchrony (Dwork, Lynch, Stockmeyer, JACM'88): anything until the faults end, then a bound holds.
    partial,
    // No bound, ever: an adversary schedules (sim/adversary.h). Liveness cannot be had (Fischer, Lynch, Paterson,
    // JACM'85) and is not asked for.
    asynchronous,
};
[[nodiscard]] const char* name_of(Timing timing);

// How processes fail.
enum class Failures : std::uint8_t {
    crash_stop,      // crash fault model; up to f crash and never return
    crash_recovery,  // crash fault model; they come back from their disks
    byzantine,       // byzantine fault model; up to f lie, crash, or crash for good
};
[[nodiscard]] const char* name_of(Failures failures);

// What only a simulated world can do, or can do so exactly. Everything else is an order as real replicas get it.
struct SimFault {
    enum class Kind : std::uint8_t {
        partition,       // replicas of `mask` | the rest, both ways: nothing gets through, not even what is under way
        one_way,         // replicas of `mask` are not heard by the rest
        cut_links,       // `a` and `b` do not hear each other (partial partition)
        storm,           // the network's bad quality; `arg` 0: back to the usual one
        crash_midway,    // `a` dies after `arg` more calls to the outside: in the middle of a step
        crash_in_sync,   // `a` dies between its next persist request and the answer
        crash_for_good,  // `a`, now; it never returns
        fail_sync,       // the next sync of `a`'s state fails (that of its log: faults::Disk), which ends the process
        slow_disk,       // syncs of `a` take `arg` times as long; 0: as usual
        disk_in_time,    // ends faults::Disk::Kind::slow at `a`, and nothing else
        disk_has_space,  // likewise `full`
        set_time,        // all machines' wall clocks are put right; processes that run follow slowly (SlewedClock)
        begin_anew,      // everybody dies, and starts `arg` ms later with right clocks and no record of earlier ones
        forget_clock,    // `a` does so alone, unless another one's clock is still off
        bad_disk,  // each operation of `a`'s disk fails or rots with `arg` ppm, as the bits of `mask` say; 0: no more
        rot,       // one record of a part of `a`'s disk, now; `b` 0: a bit of it flips, 1: it is found no more
        diverge,   // a value in `a`'s state changes as if it had been written so (bad memory)
        crash_entering,   // each of `mask` dies when it has entered its next view, and is back after `arg` ms
        cut_client,       // client `a` loses its link to replica `b` until heal_clients; `arg` 1: to all of `mask`
        hostile_episode,  // number `a` begins, with at most `arg` envelopes (hostile_client.h)
        remove_hostile,   // the operator removes the hostile client
        upgrade,          // `a` restarts as a release that knows the newest execution rules
        heal_clients,
        cue,  // number `arg` of Scenario::cues
    };
    Kind kind = Kind::storm;
    std::uint16_t a = 0, b = 0;
    std::uint32_t mask = 0;
    std::int64_t arg = 0;  // rot, fail_sync: a DiskPart
};
[[nodiscard]] const char* name_of(SimFault::Kind kind);

// Kinds of failures of a bad disk: SimFault::mask.
enum DiskTrouble : std::uint32_t {
    trouble_error = 1,
    trouble_full = 2,
    trouble_sync = 4,
    trouble_flip = 8,
    trouble_hide = 16,
    trouble_all = 31,
};

struct PlannedFault {
    TimeUs at = 0;
    std::variant<faults::Order, SimFault> what;
};
[[nodiscard]] std::string text_of(const PlannedFault& planned);

struct ClockShape {
    std::int64_t offset_ms = 0;
    std::int64_t drift_ppm = 0;
};
struct DiskShape {
    TimeUs sync_min_us = 100, sync_spread_us = 400;
    TimeUs write_back_us = 50'000;  // how often the overlay is written to the state store
    bool write_back_synced = false;
};
// Percent of the operations; the rest are reads of one key.
struct OperationMix {
    std::uint32_t puts = 35, cas = 20, deletes = 8, ranges = 10;
    bool cas_deletes = true;           // some of the cas write nothing but delete
    std::uint32_t ordered_one_in = 8;  // reads that take their place among the writes; 0: none
    // Percent of all operations, drawn before the others; leases and locks are on keys of their own.
    std::uint32_t txns = 0, leases = 0;
    // Likewise: any operation or query of the data model (operation_source.h), and the operator's own operations.
    std::uint32_t any = 0, administration = 0;
};
inline constexpr const char* newcomer_name = "newcomer";

struct WorkloadShape {
    std::size_t clients = 2;
    bool shared_key = false;                // the first two sessions use one client key
    bool two_keys = false;                  // those with even numbers use one, the others another
    std::size_t people = 0;                 // the last so many have keys of their own, and only run errands (cue.h)
    std::vector<std::string> peoples_keys;  // read back besides the others
    bool newcomer = false;                  // the last one has no rights until the first one gives it some
    std::size_t operations = 20;            // of each client during the faults
    std::size_t last_operations = 3;        // of each client once the faults are over: all of them must succeed
    std::size_t outstanding = 2;
    std::size_t watches = 0;  // of each client, one after the other as long as the faults last
    std::size_t keys = 3;
    std::string key_prefix = "k";  // k0, k1, ...
    std::size_t key_digits = 1;
    OperationMix mix;
    std::size_t value_bytes = 0;        // at least; values are short otherwise
    TimeUs think_us = 20'000;           // mean pause between operations
    std::optional<TimeUs> pause_us;     // closed loop instead: from an answer to the next question
    std::uint64_t timeout_ms = 60'000;  // an operation's; long: none may time out
    std::uint64_t retry_ms = 100;
    // Besides, once the faults are over: one that means no good (greedy_client.h).
    bool greedy = false;
    // If set, the guests of operation_source.h exist with these permissions, and the first client is an operator.
    std::optional<std::uint8_t> guest_rights;

    [[nodiscard]] std::string key(std::size_t number) const {
        const std::string digits = std::to_string(number);
        return key_prefix + std::string(key_digits - std::min(key_digits, digits.size()), '0') + digits;
    }
};

// What the adversary of the asynchronous model wants (sim/adversary.h).
enum class Scheming : std::uint8_t {
    none,
    starve,   // nothing may ever be decided
    shuffle,  // every order of messages may occur, with delays of all lengths
};

// What happens at faults_end_us.
enum class Ending : std::uint8_t {
    recover,    // everything is mended; all that was asked and the last operations must complete
    stop,       // the run is over; what is under way stays unanswered
    read_back,  // everything is mended, traitors are told to stop, and every key is read once; unreadable ones are no
                // failure
};

struct Scenario {
    std::uint64_t seed = 0;
    Timing timing = Timing::partial;
    Failures failures = Failures::byzantine;
    Scheming scheming = Scheming::none;
    Ending ending = Ending::recover;
    consensus::FaultModel fault_model = consensus::FaultModel::byzantine;
    std::size_t n = 4;
    std::uint64_t window = 8;
    std::uint64_t checkpoint_interval = 0;  // C; 0: no checkpoints
    consensus::Options core;                // self is filled in per replica
    LinkQuality quality, storm, calm;       // usual, in a storm, after the faults
    std::vector<ClockShape> clocks;         // of each replica
    std::int64_t wall_off_ms = 0;           // all machines' wall clocks are ahead by so much until set_time
    DiskShape disk;
    TimeUs execute_us = 20;  // an executor job
    TimeUs batch_us = 30;    // how long a replica goes on collecting inputs before it ends a batch
    WorkloadShape workload;
    std::vector<std::uint16_t> traitors;
    std::vector<PlannedFault> plan;  // in order of time
    std::vector<Cue> cues;
    std::vector<std::uint16_t> twins;  // traitors that run twice (host.h)
    TimeUs faults_end_us = 2 * second;
    TimeUs recovery_max_us = 60 * second;  // everything completes within this time after the faults
    // So long clients go on with a steady load after the faults, while traitors go on lying (endurance.h).
    TimeUs steady_us = 0;
    TimeUs cut_off_us = 0;                // for so long of it a correct backup hears nobody
    std::uint32_t codec_ppm = 1'000'000;  // so many messages go through encode, decode and all signature checks
    std::size_t changes_of_members = 0;   // at most; drawn during the run (random_changes.h)
    bool members_may_change = false;      // also without those: a test proposes the changes
    bool has_weak_disk = false;           // the plan damages a founder's disk, so no other member may fail for good
    bool judges_view_changes = false;     // its timers are known to fit a good network (view_change_checker.h)
    bool only_mutates = false;  // with membership changes: one founder is Byzantine, with the behaviour `mutate`
    std::optional<Bytes> mutation_script;  // a fuzzer's input: faults::FaultContext::script
    std::vector<std::string> state_rules_off;
    std::map<std::string, std::size_t> client_names;  // besides c0, c1, ...: for behaviours that single some out

    [[nodiscard]] bool is_reconfigurable() const { return members_may_change || changes_of_members > 0; }
    [[nodiscard]] consensus::Quorum quorum() const { return consensus::Quorum::of(fault_model, n); }
};

// Which family of scenarios the seeds stand for: `loyal-sim --mix NAME`.
enum class MixKind : std::uint8_t {
    ordinary,  // faults of all kinds, then recovery
    steady,    // the same, followed by seconds of steady load (endurance.h); such a seed costs about thirty others
    hostile_client,  // many episodes of a hostile client, mostly on a good network (hostile_client.h)
    mutate,          // short runs in which every Byzantine replica has the behaviour `mutate`
};
struct MixName {
    MixKind kind;
    const char* name;
};
inline constexpr std::array mix_names{
    MixName{MixKind::ordinary, "ordinary"},
    MixName{MixKind::steady, "steady"},
    MixName{MixKind::hostile_client, "hostile-client"},
    MixName{MixKind::mutate, "mutate"},
};
[[nodiscard]] const char* name_of(MixKind kind);

// What a seed may not choose freely.
struct Mix {
    MixKind kind = MixKind::ordinary;
    std::optional<Timing> timing;
    std::optional<Failures> failures;
    // f = 1, the default timers and the same workload for every seed, so that runs can be compared (the matrix).
    bool uniform = false;
    // Beyond the model: as many colluding equivocators as can break it, f+1 where n = 3f+1, to see that the checkers
    // notice.
    bool too_many_traitors = false;
    // Every seed has replicas, at most f with the traitors, whose disks fail, rot, vanish or come back from the past.
    bool disk_faults = false;
    // No hostile client, no operations beyond the basic workload, no old release, and view changes are not judged: for
    // tests that edit a seed's scenario or depend on its exact schedule.
    bool basic = false;
    std::optional<std::size_t> watches;  // of each client
    // In one of so many seeds members, keys and settings change among the faults (random_changes.h).
    std::optional<std::uint64_t> members_every = {};
    static constexpr std::uint64_t members_every_default = 17;
    static constexpr std::uint64_t mutate_members_every_default = 61;
};

// Returns the option of `loyal-sim` that cannot be combined with the kind of this mix, or null.
[[nodiscard]] const char* conflicting_option(const Mix& mix);
[[nodiscard]] Scenario make_scenario(std::uint64_t seed, const Mix& mix = {});
// A few lines for a human.
[[nodiscard]] std::string describe(const Scenario& scenario);

}  // namespace loyal::sim
