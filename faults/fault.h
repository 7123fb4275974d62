// Fault describes a fault that an experiment injects into a replica: Byzantine behavior, a crash, a pause, or a
// problem with its network, clock or disk. The server (loyald), the command-line tool (`loyal`), lab scenarios and the
// simulator all use this one description. Each component that can receive faults has an apply() function. The types
// here are plain values, and the functions have no side effects.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/result.h"

namespace loyal::faults {

struct Behaviour {
    std::string name;      // Name of the Byzantine behavior, such as "equivocate". behaviours() lists all names.
    std::string argument;  // The behavior's argument, such as "1,2" in "mute-to=1,2". Empty if there is none.
    friend bool operator==(const Behaviour&, const Behaviour&) = default;
};
// A fault that makes a replica Byzantine. It has at least one behavior. The behaviors form a chain, in which each one
// processes the messages that the previous one passed on.
struct Lies {
    std::vector<Behaviour> behaviours;
    friend bool operator==(const Lies&, const Lies&) = default;
};

// A fault that terminates the replica process abruptly, as kill -9 does.
struct Crash {
    // With `stop`, the replica crashes once. With `recovery`, it crashes repeatedly and restarts from its disk each
    // time.
    enum class Kind : std::uint8_t { stop, recovery };
    Kind kind = Kind::stop;
    std::uint64_t after_ms = 0;  // Delay before a one-time crash (Kind::stop).
    // For repeated crashes (Kind::recovery): how long the replica runs before each crash.
    std::uint64_t every_ms = 10'000;
    // For repeated crashes (Kind::recovery): how long the replica stays down after each crash.
    std::uint64_t down_ms = 3'000;
    friend bool operator==(const Crash&, const Crash&) = default;
};

// The network faults on one direction of a connection. `drop`, `duplicate` and `reorder` are per-message probabilities
// from 0 to 1.
struct LinkFault {
    double drop = 0, duplicate = 0, reorder = 0;
    std::uint64_t delay_ms = 0, jitter_ms = 0;
    std::uint64_t rate_bytes_s = 0;  // Bandwidth limit in bytes per second; 0 means no limit.
    bool cut = false;
    // Returns true if no fault is set.
    [[nodiscard]] bool none() const { return *this == LinkFault{}; }
    friend bool operator==(const LinkFault&, const LinkFault&) = default;
};
// A network fault on the messages that a replica sends to some of its peers, or on its traffic with clients. It
// replaces any earlier fault on the same connections.
struct Links {
    // IDs of the peers whose connections get the fault, in ascending order. Empty means all peers.
    std::vector<std::uint16_t> to;
    bool clients = false;  // If true, the fault affects the traffic with clients instead of peers.
    LinkFault fault;
    // For a fault on client traffic: true if it affects incoming requests, false if it affects outgoing responses.
    bool requests = false;
    friend bool operator==(const Links&, const Links&) = default;
};

struct Clock {
    enum class Kind : std::uint8_t { offset, drift, jump, freeze };
    Kind kind = Kind::offset;
    // Size of the clock fault: milliseconds for an offset or a jump, and parts per million for drift. Unused for a
    // freeze.
    std::int64_t value = 0;
    friend bool operator==(const Clock&, const Clock&) = default;
};

struct Disk {
    enum class Kind : std::uint8_t { slow, full, fail_sync, rot };
    Kind kind = Kind::slow;
    // Size of the disk fault: the extra milliseconds per sync for Kind::slow, or the number of bits to flip for
    // Kind::rot. Unused for the other kinds.
    std::uint64_t value = 0;
    friend bool operator==(const Disk&, const Disk&) = default;
};

// A fault that suspends the whole replica process for `ms` milliseconds, after which it resumes automatically.
struct Pause {
    std::uint64_t ms = 0;
    friend bool operator==(const Pause&, const Pause&) = default;
};

// Clears all injected faults of one category. It does not repair data that injected bit rot has already corrupted.
struct Mend {
    // The category of faults to clear. `behaviour` covers both Byzantine behaviors and crashes.
    enum class Part : std::uint8_t { behaviour, links, clock, disk };
    Part part = Part::behaviour;
    friend bool operator==(const Mend&, const Mend&) = default;
};

using Fault = std::variant<Mend, Lies, Crash, Links, Clock, Disk, Pause>;

// ---- Byzantine behaviors (implemented in traitors/)

// Extra support that a Byzantine behavior needs from the process or simulator that hosts it.
enum class Special : std::uint8_t {
    none,
    // The behavior signs on behalf of colluding replicas, so it needs their private keys (FaultContext::accomplices).
    needs_keys,
    // The behavior takes effect when the replica restarts, so the fault must persist across restarts.
    acts_at_restart,
};
// Static description of a Byzantine behavior, used for help texts, validation and documentation.
struct BehaviourInfo {
    std::string_view name;
    // Placeholder for the argument, such as "IDS" or "OFFSET". It is empty if the behavior takes no argument, and in
    // square brackets if the argument is optional.
    std::string_view argument;
    std::string_view what;  // One-line description of the Byzantine behavior, shown by --help.
    // A short non-technical description for lab reports, worded to follow a subject such as "Replica 2". If it is
    // empty, the --help description is used instead.
    std::string_view plain = {};
    // An example of the behavior's argument. Set only if the argument is required and is not a list of replica IDs.
    std::string_view example = {};
    Special special = Special::none;
};
[[nodiscard]] const std::vector<BehaviourInfo>& behaviours();
// Returns true if `fault` includes a Byzantine behavior that has the given requirement, for example one that needs the
// keys of colluding replicas.
[[nodiscard]] bool has(const Fault& fault, Special special);

// ---- Text syntax of faults
//
//     fault none
//     fault crash-stop [--after 5s]
//     fault crash-recovery [--every 10s] [--down 3s]
//     fault [byzantine] BEHAVIOR...       equivocate, mute-to=1,2, corrupt-bits=0.001, ...
//     net heal
//     net to=IDS|all|clients [drop=0.3] [delay=20ms] [jitter=5ms] [duplicate=0.1] [reorder=0.1] [rate=65536] [cut]
//     net to=requests ...                 the same settings, applied to incoming client requests
//     clock offset=-5s | drift=200ppm | jump=10s | freeze | mend
//     disk slow=20ms | full | fail-sync | rot[=N] | mend
//     pause 15s
//
// The parsers fail with Errc::invalid_argument and a message that names the invalid word and the expected syntax.

using Words = std::vector<std::string_view>;

// Returns the first word of the fault's text form: "fault", "net", "clock", "disk" or "pause".
[[nodiscard]] std::string_view device_of(const Fault& fault);
// Returns the fault's text form without its first word, for example "byzantine silent", "to=1 drop=0.3" or
// "offset=-5000ms". Parsing the result yields the same fault, unless it has a traitor file (traitor_file.h).
[[nodiscard]] std::string to_string(const Fault& fault);
// Returns the fault's complete text form, which a replica accepts as an admin command (control.h).
[[nodiscard]] std::string line_of(const Fault& fault);

// Parses the text form of a fault. `device` is its first word ("fault", "net", "clock", "disk" or "pause"), and `words`
// holds the rest. The peer IDs in a network fault must be less than `replicas`.
[[nodiscard]] Result<Fault> parse_device_fault(std::string_view device, const Words& words, std::size_t replicas);
// Parses a fault in the form used by cluster.toml, `loyald --fault` and `loyal fault set`, such as "byzantine silent"
// or "crash-stop". Returns a Byzantine fault (Lies) or a Crash; the text "none" yields Mend, which clears the fault.
// Replica IDs in the text are not checked here, but later by make_fault(), which knows the cluster's members.
[[nodiscard]] Result<Fault> parse_fault(std::string_view line);

// Returns the text form of a network fault, such as "drop=0.3 delay=20ms", or an empty string if no fault is set.
[[nodiscard]] std::string to_string(const LinkFault& fault);
[[nodiscard]] Result<LinkFault> parse_link_fault(std::string_view words);

// ---- Helpers for parsing and printing faults
[[nodiscard]] Words words_of_line(std::string_view line);
[[nodiscard]] std::string quoted(std::string_view word);
// Parses a duration such as "5s", "250ms" or "1m" and returns milliseconds. The maximum is one week.
[[nodiscard]] Result<std::uint64_t> parse_duration_ms(std::string_view text);
// Parses a comma-separated list of distinct replica IDs, such as "1,2", and returns it in ascending order. Each ID must
// be less than `replicas`. The last two arguments are hints that are appended to error messages: `expected` if an item
// is not a number, and `there_are` if an ID is too large.
[[nodiscard]] Result<std::vector<std::uint16_t>> parse_ids(std::string_view text, std::size_t replicas,
                                                           std::string_view expected, const std::string& there_are);

}  // namespace loyal::faults
