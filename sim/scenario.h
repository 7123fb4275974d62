// Scenario: the full description of one simulated run: cluster size, timers, network, clocks, disks, clients, Byzantine
// replicas and the fault plan. sim/generator.h derives it from a seed. The caller may edit it before running it, for
// example to shrink the plan or to disable a protocol rule.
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
#include "sim/devices/cpu_costs.h"
#include "sim/devices/network.h"

namespace loyal::sim {

using faults::DiskPart;

// A run that begins at this feature version simulates a rolling upgrade with an activation. The upgraded replicas of
// any other run make only the blocks that `loyald` makes.
inline constexpr std::uint8_t rolling_upgrade_version = consensus::feature_version_newest - 1;

// The timing model: the assumptions that hold for message delays and clocks.
enum class Timing : std::uint8_t {
    // Message delays have a known bound at all times (Lamport and Fischer's model). No message is lost, delays stay far
    // below the timeouts, and clock skew stays within the bound that the protocol assumes. Only processes fail.
    synchronous,
    // Partial synchrony (Dwork, Lynch, Stockmeyer, JACM'88): delays are arbitrary during the fault phase and bounded
    // after it.
    partial,
    // Delays are never bounded, and an adversary schedules the messages (sim/adversary.h). Liveness is impossible in
    // this model (Fischer, Lynch, Paterson, JACM'85) and is not checked.
    asynchronous,
};
[[nodiscard]] const char* name_of(Timing timing);

// The failure model: how processes fail.
enum class Failures : std::uint8_t {
    crash_stop,      // Up to f replicas crash and never restart. No replica is Byzantine.
    crash_recovery,  // Replicas crash and then restart from their disks. No replica is Byzantine.
    byzantine,       // Up to f replicas are Byzantine or crash, possibly permanently.
};
[[nodiscard]] const char* name_of(Failures failures);

// A fault that only the simulator can inject, or that only the simulator can time precisely. All other faults are
// expressed as the admin commands (faults::Order) that real replicas also accept.
struct SimFault {
    enum class Kind : std::uint8_t {
        // Partitions the network: the replicas in the fault's bit mask are cut off from the rest, in both directions.
        // Messages in flight are lost too.
        partition,
        // A one-way partition: drops all messages from the replicas in the fault's bit mask to the other replicas.
        one_way,
        cut_links,  // Cuts the network link between the fault's two target replicas. Their other links keep working.
        // Starts a period of heavy message loss on all network links. If the fault's argument is 0, it ends that period
        // instead.
        storm,
        // Crashes the target replica in the middle of processing its inputs. The crash happens after as many further
        // I/O calls as the fault's argument specifies.
        crash_midway,
        crash_in_sync,   // Crashes the target replica while it is next syncing its log to disk.
        crash_for_good,  // Crashes the target replica immediately and permanently.
        // Makes the target replica's next attempt to sync its key-value state to disk fail, so that the process exits.
        // Sync failures of the consensus log are a separate fault (faults::Disk).
        fail_sync,
        // Makes the target replica's disk syncs slower. The fault's argument is the slowdown factor, and 0 restores
        // normal speed.
        slow_disk,
        disk_in_time,  // Clears an injected slow-disk fault on the target replica, and leaves its other faults active.
        // Clears an injected disk-full fault on the target replica, and leaves its other faults active.
        disk_has_space,
        // Leaves the target replica's disk as many free bytes as the fault's argument specifies, and 0 clears the
        // fault. SimFault::b is the space that other programs use, in KiB.
        little_space,
        // Corrects the wall clocks of all machines. Running replicas adjust to the new time gradually (see
        // SlewedClock).
        set_time,
        // Crashes all replicas, corrects their wall clocks, and restarts them. The fault's argument is the downtime in
        // ms. The wall-clock times that the replicas saved on disk are deleted, so that the old, wrong time is
        // forgotten.
        begin_anew,
        // Restarts the target replica without the wall-clock time that it saved on disk.
        forget_clock,
        // Sets the wall clocks of the machines in the fault's bit mask. The fault's argument is their error in ms.
        set_wall_clocks,
        // Makes the target replica's disk operations fail at random. The fault's argument is the number of failures per
        // million operations, and 0 clears the fault. The fault's bit mask selects the kinds of failure (see
        // DiskTrouble).
        bad_disk,
        // Corrupts one record on the target replica's disk. The field SimFault::b selects how: 0 flips one bit, and 1
        // makes the record disappear.
        rot,
        // Silently changes a stored value on the target replica, as faulty memory would. The value's checksum stays
        // valid.
        diverge,
        // Crashes each replica in the fault's bit mask as soon as that replica enters a new view. The fault's argument
        // is the time until it restarts, in ms.
        crash_entering,
        // Disconnects a client from a replica until a `heal_clients` fault reconnects it. SimFault::a is the client and
        // SimFault::b is the replica. If the fault's argument is 1, the client is instead disconnected from every
        // replica in the fault's bit mask.
        cut_client,
        // Makes the current connections between the target replica and the replicas in the fault's bit mask go silent,
        // until rule W4 replaces them. The fault's argument is a Silenced.
        silence_peers,
        silence_client,  // The same for the connections of the client SimFault::b.
        // Starts a burst of requests from the client that breaks the protocol's rules (hostile_client.h). SimFault::a
        // identifies the burst, and the fault's argument is the maximum number of request batches in it.
        hostile_episode,
        remove_hostile,  // Makes an admin remove the rule-breaking client (hostile_client.h) from the cluster.
        upgrade,         // Restarts the target replica as a release that supports the newest cluster feature version.
        heal_clients,
        // Replaces the initial member SimFault::a by a new host with a new key, whose number is Scenario::n higher. It
        // requires Scenario::members_may_change, and each member can be replaced once.
        replace,
        // Runs a hand-written event, such as an operation of a scripted client. The fault's argument is the event's
        // index in Scenario::cues.
        cue,
    };
    Kind kind = Kind::storm;
    // Two operands of the fault, whose meaning depends on its kind. For most kinds, `a` is the target replica.
    std::uint16_t a = 0, b = 0;
    std::uint32_t mask = 0;
    // The fault's numeric argument, whose meaning depends on the kind of fault. For disk corruption and failed syncs,
    // it selects the part of the disk (a DiskPart).
    std::int64_t arg = 0;
};
[[nodiscard]] const char* name_of(SimFault::Kind kind);

// The ways in which a faulty disk can fail, as bits of SimFault::mask.
enum DiskTrouble : std::uint32_t {
    trouble_error = 1,
    trouble_full = 2,
    trouble_sync = 4,
    trouble_flip = 8,
    trouble_hide = 16,
    trouble_all = 31,
};

// The directions in which a connection goes silent, as seen from the fault's target.
enum class Silenced : std::uint8_t { both, outgoing, incoming };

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
    TimeUs write_back_us = 50'000;  // Age at which in-memory state changes are flushed to the state store.
    bool write_back_synced = false;
    std::size_t write_back_bytes = 0;  // Size at which they are flushed, or 0 for the limits of loyald.
    TimeUs poll_us = 45'000;           // Interval at which a replica looks for a lost state and truncates its log.
    // The size of the log's segment files, and the step by which they grow. 0 means loyald's.
    std::uint64_t segment_bytes = 0, growth_bytes = 0;
    bool erases_log = false;  // If true, the replicas erase all truncated blocks from the segment files.
    TimeUs root_lag_us = 0;   // Replica i reports the root of a checkpoint i times this much after it is computed.
};
// The share of each operation type in the workload, in percent. The remainder are single-key reads.
struct OperationMix {
    std::uint32_t puts = 35, cas = 20, deletes = 8, ranges = 10;
    bool cas_deletes = true;  // If true, some compare-and-set operations delete the key.
    // How often a read goes through consensus instead of the fast read path: a value of N means one read in N, and 0
    // means never.
    std::uint32_t ordered_one_in = 8;
    // `txns` is the percentage of all operations that are transactions. `leases` is the percentage that are lease or
    // lock operations, which use keys of their own. Puts, gets and the other basic operations make up the rest.
    std::uint32_t txns = 0, leases = 0;
    // `any` is the percentage of operations that are generated at random from the store's entire API (see
    // operation_source.h). `administration` is the percentage of those that are admin operations; it applies only to
    // the first client.
    std::uint32_t any = 0, administration = 0;
};
inline constexpr const char* late_client_name = "newcomer";

// A put of a large value, in addition to the random workload. It writes a key that the other operations do not use.
struct LargeWrite {
    TimeUs at = 0;
    std::size_t bytes = 0;
    bool is_read_back = false;  // If true, the client reads the value when the put has completed.
};

struct WorkloadShape {
    std::size_t clients = 2;
    bool shared_key = false;  // If true, the first two clients share one signing key.
    // If true, even-numbered clients share one signing key, and odd-numbered clients share another.
    bool two_keys = false;
    // Number of scripted clients, which run hand-written operations (see cue.h) instead of the random workload. They
    // come last in the list of clients, and each has its own signing key.
    std::size_t people = 0;
    // The store keys that scripted clients use. At the end of the run they are read for verification, along with the
    // workload's keys.
    std::vector<std::string> peoples_keys;
    // If true, the last client starts without permissions, and the first client grants them during the run.
    bool has_late_client = false;
    std::size_t operations = 20;  // Number of operations that each client issues while faults are being injected.
    // Number of operations that each client issues after faults have stopped. All of them must succeed.
    std::size_t last_operations = 3;
    std::size_t outstanding = 2;
    std::size_t watches = 0;  // Concurrent watches per client. Each is restarted periodically during the fault phase.
    std::size_t keys = 3;
    std::string key_prefix = "k";  // Keys are this prefix plus a number: k0, k1, ...
    std::size_t key_digits = 1;
    OperationMix mix;
    std::size_t value_bytes = 0;  // Minimum size of the values that clients write, in bytes. Shorter values are padded.
    std::vector<LargeWrite> large_writes;  // Sorted by time. The last client that has permissions issues them.
    // With a geography, the first client is at this site, and each further client at the next one.
    std::size_t first_site = 0;
    bool share_site = false;  // If true, all clients are at the first site instead.
    // If true, clients use the default options of a session, instead of options that exercise rare paths.
    bool default_sessions = false;
    TimeUs think_us = 20'000;  // Mean pause between the starts of two operations.
    // If set, each client waits for a response and then pauses for this long before its next request (a closed loop).
    std::optional<TimeUs> pause_us;
    // If set, each client's requests are due at this fixed interval, and a client that is late catches up.
    std::optional<TimeUs> interval_us;
    // If true, a client sends a request as soon as it is due. Otherwise it waits for its next tick or message.
    bool is_punctual = false;
    // Timeout of one operation. The default is long enough that no operation should reach it.
    std::uint64_t timeout_ms = 60'000;
    std::uint64_t retry_ms = 100;
    // If true, a malicious client joins after fault injection has stopped. It fills its quota of pending requests at
    // the primary, hoping that the backup replicas will then replace that primary as too slow (see greedy_client.h).
    bool greedy = false;
    // If set, the cluster has extra client identities ("guests", see operation_source.h), and this value gives their
    // permissions. The first workload client is then an admin, so that it can remove and re-add them.
    std::optional<std::uint8_t> guest_rights;

    // Returns the most bytes of values that can be in flight together.
    [[nodiscard]] std::size_t bytes_in_flight() const {
        std::size_t bytes = value_bytes * outstanding * clients;
        for (const LargeWrite& write : large_writes) {
            bytes += write.bytes;
        }
        return bytes;
    }
    [[nodiscard]] std::string key(std::size_t number) const {
        const std::string digits = std::to_string(number);
        return key_prefix + std::string(key_digits - std::min(key_digits, digits.size()), '0') + digits;
    }
};

// The adversary's strategy in the asynchronous timing model (see sim/adversary.h).
enum class Scheming : std::uint8_t {
    none,
    starve,   // The adversary delays messages so that no block ever commits.
    shuffle,  // The adversary reorders messages by giving them short and long delays.
};

// What a simulated run does when the period of fault injection is over.
enum class Ending : std::uint8_t {
    // The run clears all faults. All pending operations, and a few final ones from each client, must then complete.
    recover,
    stop,  // The run stops immediately and leaves pending operations without a response.
    // The run clears all faults, makes Byzantine replicas behave correctly, and reads every key once. A key that cannot
    // be read does not fail the run.
    read_back,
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
    std::uint64_t checkpoint_interval = 0;  // Blocks between two checkpoints; 0 disables checkpoints.
    bool erases_often = false;              // If true, the first client often requests erasures and snapshots.
    std::uint64_t log_bytes_min = 0;        // Replaces LogLimits::bytes_min, unless it is 0.
    consensus::StateFormat state_format = consensus::StateFormat::tree;  // The format at genesis.
    // If true, the cluster starts governed, and its membership changes also change the policy and carry actions.
    bool governed = false;
    // The number of approvals, 1 or 2, that proposals and membership changes need. If it is 0, the cluster lacks the
    // approvers of proposal_source.h, and nobody makes proposals.
    std::uint8_t approvals = 0;
    bool converts_state = false;  // If true, a random membership change converts the state to format 3.
    // If true, the replicas compare their settings in ECHO messages, which gives a mutating replica real ones to edit.
    bool compares_settings = false;
    // Returns true if clients use long keys. Before a conversion, the replicas must reject them.
    [[nodiscard]] bool has_long_keys() const { return state_format == consensus::StateFormat::tree || converts_state; }
    // The consensus options that all simulated replicas use. Only the field `self` differs: each replica sets it to its
    // own index.
    consensus::Options core;
    // The network's delay and loss rates in three situations: in normal operation (`quality`), during an injected
    // period of heavy loss (`storm`), and after faults have stopped (`calm`).
    LinkQuality quality, storm, calm;
    // The distances and the bandwidth between the replicas. Their delays come on top of those of the three fields
    // above.
    std::optional<faults::Geography> geography;
    std::vector<ClockShape> clocks;  // The normal offset and drift of each replica's wall clock.
    // At the start of the run, the wall clocks of all machines are this many ms ahead of the true time. A planned
    // `set_time` fault corrects them.
    std::int64_t wall_off_ms = 0;
    // If true, the replicas report their system clocks and step to them (H6), and the run lasts until they have.
    bool steps_clocks = false;
    // If true, both ends of every connection run rule W4 (see connections.h). Silent connections require it.
    bool runs_keepalives = false;
    DiskShape disk;
    // Virtual time that a replica's executor takes for one job, such as executing a block or serving a read.
    TimeUs execute_us = 20;
    // Upper limit on the time for which a simulated replica collects inputs before it handles them as one batch.
    TimeUs batch_us = 30;
    CpuCosts cpu;
    WorkloadShape workload;
    std::vector<std::uint16_t> traitors;
    std::vector<PlannedFault> plan;  // The faults to inject, sorted by time.
    std::vector<Cue> cues;
    // If not empty, a round-by-round schedule takes the place of the fault plan (see rounds/rounds.h). The first number
    // is the seed of the cluster's shape, and each further one is the seed of one view.
    std::vector<std::uint32_t> schedule;
    // If true, the checks that warn of harm are off, so that the run can show the fork or stale read itself. They are
    // those of the proof's premises, of what a replica signs, and of the blocks that a view keeps.
    bool awaits_harm = false;
    std::vector<std::uint16_t> twins;  // Byzantine replicas that run as two processes with one key (see host.h).
    TimeUs faults_end_us = 2 * second;
    // Time limit for recovery: all operations must complete within this time after faults have stopped.
    TimeUs recovery_max_us = 60 * second;
    // Duration of an extra phase after fault injection, in which clients apply a steady load to test liveness (see
    // endurance.h). Byzantine replicas keep misbehaving in this phase.
    TimeUs steady_us = 0;
    // Time for which one correct backup replica is cut off from its peers. This happens in the steady-load phase that
    // follows fault injection.
    TimeUs cut_off_us = 0;
    bool has_calm_tail = false;  // If true, the run continues after the cluster has recovered (see calm_tail.h).
    // The fraction of the correct replicas' messages that the simulator encodes, decodes and verifies, in parts per
    // million. The other messages skip those steps and are delivered directly.
    std::uint32_t codec_ppm = 1'000'000;
    std::size_t changes_of_members = 0;  // Maximum number of random membership changes (see random_changes.h).
    // If true, the cluster supports membership changes even if the run makes no random ones. It is for tests that
    // propose their own changes, and for SimFault::Kind::replace.
    bool members_may_change = false;
    // True if the fault plan corrupts the disk of one of the initial members. That member counts as faulty, so no other
    // member may be made to fail permanently.
    bool has_weak_disk = false;
    // If true, the run fails if a view change occurs that no fault justifies (see view_change_checker.h). Set it only
    // if the scenario's timeouts are too long to expire on a healthy network.
    bool checks_view_changes = false;
    // If true, the run fails if too many bytes are sent before the first fault (see checkers/traffic_checker.h). It
    // requires a geography.
    bool checks_traffic = false;
    // If true, the run fails as soon as a request has been pending for longer than request_wait_max().
    bool checks_waits = false;
    // If true, the Byzantine replicas state as little elapsed time as they can, and defer no block (rule H7).
    bool traitors_withhold_time = false;
    // The speed of their monotonic clocks. A faster clock makes them state time that has not passed.
    std::uint64_t traitors_clock_percent = 100;
    // If true, one initial member is Byzantine, and its only misbehavior is to send randomly altered messages. This
    // applies only to runs with membership changes.
    bool only_mutates = false;
    // Bytes from a fuzzer that determine how Byzantine replicas alter their messages (see
    // faults::FaultContext::script).
    std::optional<Bytes> mutation_script;
    std::vector<std::string> state_rules_off;
    // Extra names for clients, each mapped to a client index. A Byzantine behavior that targets a specific client can
    // use these names as well as the default ones (c0, c1, ...).
    std::map<std::string, std::size_t> client_names;

    [[nodiscard]] bool is_reconfigurable() const { return members_may_change || changes_of_members > 0; }
    [[nodiscard]] consensus::Quorum quorum() const { return consensus::Quorum::of(fault_model, n); }
};

// The family of scenarios that seeds generate, selected with `loyal-sim --mix NAME`.
enum class MixKind : std::uint8_t {
    ordinary,  // Ordinary runs, which inject faults of all kinds and then check that the cluster recovers.
    // Runs that inject faults of all kinds, let the cluster recover, and then check liveness under a few seconds of
    // steady client load (see endurance.h). One takes about as much CPU time as thirty ordinary runs.
    steady,
    // Runs with many attacks by a client that breaks the protocol's rules, mostly on a healthy network (see
    // hostile_client.h).
    hostile_client,
    // Short runs in which a Byzantine primary proposes invalid blocks, for example with a false root or timestamp.
    bad_primary,
    mutate,  // Short runs in which every Byzantine replica sends randomly altered messages.
    load,    // A measurement: closed-loop callers load a cluster that has the default configuration (see LoadShape).
    // Runs with faults of all kinds, a long checkpoint interval and extra checkpoints for erasures and for the log.
    erasure,
    // Runs in which all disks are slow, or stall repeatedly, under a steady load. Only planned rotations may end a
    // view.
    slow_disks,
    rounds,  // Short runs in which the seed decides who receives each round of each view (see rounds/rounds.h).
    // Runs with faults of all kinds and short turns, which continue until all aftereffects are over (see calm_tail.h).
    calm_tail,
    leases,  // Long and mostly idle runs with leases, wrong clocks and false elapsed times (see
             // scenario_leases.h).
};
struct MixName {
    MixKind kind;
    const char* name;
};
inline constexpr std::array mix_names{
    MixName{MixKind::ordinary, "ordinary"},
    MixName{MixKind::steady, "steady"},
    MixName{MixKind::hostile_client, "hostile-client"},
    MixName{MixKind::bad_primary, "bad-primary"},
    MixName{MixKind::mutate, "mutate"},
    MixName{MixKind::load, "load"},
    MixName{MixKind::erasure, "erasure"},
    MixName{MixKind::slow_disks, "slow-disks"},
    MixName{MixKind::rounds, "rounds"},
    MixName{MixKind::calm_tail, "calm-tail"},
    MixName{MixKind::leases, "leases"},
};
[[nodiscard]] const char* name_of(MixKind kind);

// The parameters of MixKind::load.
struct LoadShape {
    static constexpr const char* fault_off = "off";
    static constexpr TimeUs warm_up_us = second;  // The figures of a measurement leave out its beginning.

    std::size_t replicas = 4;
    std::uint64_t seconds = 10;
    std::size_t callers = 16;  // Concurrent operations. All callers share one client session.
    std::size_t client_site = 1;
    std::size_t value_bytes = 100;
    std::uint32_t reads_percent = 0;
    std::uint64_t pause_ms = 0;  // The client's pause after a response.
    // The Byzantine behaviors of the replica `faulty`, `fault_off` if that replica is down, or empty for no fault.
    std::string fault;
    std::uint16_t faulty = 0;
    std::size_t faulty_count = 1;     // The number of consecutive replicas that get the fault, starting with `faulty`.
    std::uint64_t fault_seconds = 0;  // The time at which the fault is cleared; 0 means never.
    friend bool operator==(const LoadShape&, const LoadShape&) = default;
};

// Options that restrict which scenarios the simulator generates. Any property that is not set here is chosen at random
// from the seed.
struct Mix {
    MixKind kind = MixKind::ordinary;
    std::optional<Timing> timing;
    std::optional<Failures> failures;
    // If true, every seed uses f = 1, the default timers and the same workload, so that `loyal lab matrix` can compare
    // runs.
    bool uniform = false;
    // If true, runs have enough colluding Byzantine replicas to break safety (f+1 if n = 3f+1). This tests that the
    // checkers detect the violation.
    bool too_many_traitors = false;
    // If true, every run has replicas whose disks return errors, corrupt data, are wiped or roll back. Those replicas
    // and the Byzantine ones together number at most f.
    bool disk_faults = false;
    // If true, generated scenarios are kept simple, for tests that edit a scenario or depend on its exact schedule.
    // They then leave out:
    // - the client that breaks the protocol's rules;
    // - operations beyond the basic workload;
    // - replicas that run old releases;
    // - the check for needless view changes.
    bool basic = false;
    // The state format at genesis. With format 2, every run with membership changes converts its state. By default,
    // the seed chooses, except that `basic` and `uniform` scenarios and measurements use format 3.
    std::optional<consensus::StateFormat> state_format = {};
    std::optional<std::size_t> watches;  // Number of watches per client.
    // How often runs include random membership changes (see random_changes.h): a value of N means one seed in N.
    std::optional<std::uint64_t> members_every = {};
    static constexpr std::uint64_t members_every_default = 17;
    static constexpr std::uint64_t mutate_members_every_default = 61;
    // A name that faults::make_geography() accepts, or one of the three below. Absent means `geography_none`.
    std::optional<std::string> geography = {};
    static constexpr const char* geography_none = "none";
    static constexpr const char* geography_random = "random";  // Every seed draws a geography.
    static constexpr const char* geography_some = "some";      // One seed in `geography_one_in` draws a geography.
    static constexpr std::uint64_t geography_one_in = 12;
    // These two apply to runs with a geography: the rate of every site, and the size of the large writes.
    std::optional<std::uint64_t> mbit = {};
    std::optional<std::size_t> large_bytes = {};
    LoadShape load = {};
    // With MixKind::rounds: the beginning of Scenario::schedule. The seed chooses the rest.
    std::vector<std::uint32_t> prefix = {};
};

// Checks that the options in `mix` are compatible with the selected family of scenarios (`mix.kind`). Returns the name
// of an incompatible `loyal-sim` option, or null if there is none.
[[nodiscard]] const char* conflicting_option(const Mix& mix);
// Returns an error that names the invalid `loyal-sim` option, if make_scenario() cannot use `mix`.
[[nodiscard]] Result<void> check_mix(const Mix& mix);
// Returns a human-readable summary of the scenario and its fault plan.
[[nodiscard]] std::string describe(const Scenario& scenario);

}  // namespace loyal::sim
