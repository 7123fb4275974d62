// Fault: what an experiment does to a replica, to what it runs on, or to its links. One description for everybody:
// loyald (control.h, cluster.toml, --fault), the commands of `loyal`, the steps of the lab (order.h) and the simulator.
// Whoever can be made to suffer has one function, apply(). Plain values; the functions are pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/result.h"

namespace loyal::faults {

struct Behaviour {
    std::string name;      // of behaviours()
    std::string argument;  // after '='; empty: none
    friend bool operator==(const Behaviour&, const Behaviour&) = default;
};
// A traitor. Never empty; each behaviour sees what the one before it let through.
struct Lies {
    std::vector<Behaviour> behaviours;
    friend bool operator==(const Lies&, const Lies&) = default;
};

// The process ends as by kill -9.
struct Crash {
    enum class Kind : std::uint8_t { stop, recovery };  // once; again and again, and it comes back from its disk
    Kind kind = Kind::stop;
    std::uint64_t after_ms = 0;       // stop
    std::uint64_t every_ms = 10'000;  // recovery: time up
    std::uint64_t down_ms = 3'000;    // recovery
    friend bool operator==(const Crash&, const Crash&) = default;
};

struct LinkFault {  // of one outgoing link; probabilities 0..1
    double drop = 0, duplicate = 0, reorder = 0;
    std::uint64_t delay_ms = 0, jitter_ms = 0;
    std::uint64_t rate_bytes_s = 0;  // 0: unbounded
    bool cut = false;
    // Nothing is wrong with the link.
    [[nodiscard]] bool none() const { return *this == LinkFault{}; }
    friend bool operator==(const LinkFault&, const LinkFault&) = default;
};
// What the replica sends to some peers, or answers to clients. Replaces what was in force for these links.
struct Links {
    std::vector<std::uint16_t> to;  // ascending; empty: all peers
    bool clients = false;           // instead of peers
    LinkFault fault;
    bool requests = false;  // with `clients`: what it hears of them, instead of what it answers
    friend bool operator==(const Links&, const Links&) = default;
};

struct Clock {
    enum class Kind : std::uint8_t { offset, drift, jump, freeze };
    Kind kind = Kind::offset;
    std::int64_t value = 0;  // ms; drift: ppm; freeze: none
    friend bool operator==(const Clock&, const Clock&) = default;
};

struct Disk {
    enum class Kind : std::uint8_t { slow, full, fail_sync, rot };
    Kind kind = Kind::slow;
    std::uint64_t value = 0;  // slow: ms a sync; rot: how many bits; others: none
    friend bool operator==(const Disk&, const Disk&) = default;
};

// The whole process stands still and goes on by itself.
struct Pause {
    std::uint64_t ms = 0;
    friend bool operator==(const Pause&, const Pause&) = default;
};

// The end of faults of one sort. What rotted stays so.
struct Mend {
    enum class Part : std::uint8_t { behaviour, links, clock, disk };  // behaviour: lies and crashes
    Part part = Part::behaviour;
    friend bool operator==(const Mend&, const Mend&) = default;
};

using Fault = std::variant<Mend, Lies, Crash, Links, Clock, Disk, Pause>;

// ---- Behaviours, as traitors/ has them

// What the surroundings of a traitor have to do for it.
enum class Special : std::uint8_t {
    none,
    needs_keys,       // the argument names fellow traitors, whose keys it is given (FaultContext::accomplices)
    acts_at_restart,  // so the order must outlive the process
};
// What is known of a behaviour without making one: for help texts, validation and docs.
struct BehaviourInfo {
    std::string_view name;
    std::string_view argument;      // "IDS", "OFFSET", ...; empty: takes none; in brackets: may be left out
    std::string_view what;          // one line
    std::string_view plain = {};    // a few words after "Replica 2", for who knows no protocol; empty: `what`
    std::string_view example = {};  // of an argument that is needed and is no IDS
    Special special = Special::none;
};
[[nodiscard]] const std::vector<BehaviourInfo>& behaviours();
// Is any behaviour of `fault` one of these?
[[nodiscard]] bool has(const Fault& fault, Special special);

// ---- Lines
//
//     fault none
//     fault crash-stop [--after 5s]
//     fault crash-recovery [--every 10s] [--down 3s]
//     fault [byzantine] BEHAVIOUR...      equivocate, mute-to=1,2, corrupt-bits=0.001, ...
//     net heal
//     net to=IDS|all|clients [drop=0.3] [delay=20ms] [jitter=5ms] [duplicate=0.1] [reorder=0.1] [rate=65536] [cut]
//     net to=requests ...                 the same, of what clients ask of it
//     clock offset=-5s | drift=200ppm | jump=10s | freeze | mend
//     disk slow=20ms | full | fail-sync | rot[=N] | mend
//     pause 15s
//
// Errors are Errc::invalid_argument and name the word and what would be right.

using Words = std::vector<std::string_view>;

// The first word of a fault's line: "fault", "net", "clock", "disk", "pause".
[[nodiscard]] std::string_view device_of(const Fault& fault);
// The rest of the line: "byzantine silent", "to=1 drop=0.3", "offset=-5000ms". Reads back as the same fault.
[[nodiscard]] std::string to_string(const Fault& fault);
// The whole line, which a replica takes as an order (control.h).
[[nodiscard]] std::string line_of(const Fault& fault);

// What follows `device`, a first word of the above; replicas are checked against `replicas`.
[[nodiscard]] Result<Fault> parse_device_fault(std::string_view device, const Words& words, std::size_t replicas);
// What follows "fault": Lies, Crash or the end of both. cluster.toml, --fault and `loyal fault set` say just that. Ids
// in arguments of behaviours need a cluster to be checked (make_fault).
[[nodiscard]] Result<Fault> parse_fault(std::string_view line);

// "drop=0.3 delay=20ms"; empty: no fault.
[[nodiscard]] std::string to_string(const LinkFault& fault);
[[nodiscard]] Result<LinkFault> parse_link_fault(std::string_view words);

// ---- Shared by those who read and write such words
[[nodiscard]] Words words_of_line(std::string_view line);
[[nodiscard]] std::string quoted(std::string_view word);
// "5s", "250ms", "1m"; at most a week.
[[nodiscard]] Result<std::uint64_t> parse_duration_ms(std::string_view text);
// "1" or "1,2", none twice, all of them below `replicas`; ascending. The two texts end the errors about a word that is
// no number ("is no replica; ") and about one that is too high ("there is no replica 4").
[[nodiscard]] Result<std::vector<std::uint16_t>> parse_ids(std::string_view text, std::size_t replicas,
                                                           std::string_view expected, const std::string& there_are);

}  // namespace loyal::faults
