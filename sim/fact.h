// Fact: a plain value that reports a change in the state of one replica or client to the lab, which displays it.
#pragma once

#include <cstdint>
#include <map>
#include <string>

namespace loyal::sim {

// A state change of one replica or client. Each kind of fact (`what`) has its own named text and number fields:
// - wrote: a replica executed a block. Texts: `block`; `key` and `value` of its last change, if any. Numbers: `height`.
// - reached: a replica's state is at a height whose block the run does not show it executing, for example after it
//   loaded a state from its disk or its peers. Numbers: `height`.
// - entered: a replica entered a view. Numbers: `view`, `leader`.
// - gave-up: a replica started a view change. Texts: `why`. Numbers: `view` (the view that it requests).
// - state: a replica's condition changed. Texts: `state` (well, recovering or halted) and `why`.
// - patience: a replica's progress timeout changed. Numbers: `ms`.
// - batch: a block has 2 to 4 requests, and all clients are scripted. Texts: `block`, `requestN` (its Nth value).
// - clock: a replica's clock changed. Numbers: `ahead` (true offset in ms), `error` (the replica's own estimate).
// - lock: a distributed lock changed. Texts: `key`. Numbers: `token` (the newest fencing token); if the lock is held,
//   `holder` and `left` (remaining lease time in ms).
// - asks: a scripted client started an operation. Texts: `verb` (put, get, lock, unlock or sleep), `key`, `value`.
//   Numbers: `token`, `ms`.
// - told: a scripted client's operation finished. Texts: `outcome` (saved, read, locked, unlocked, awake, refused,
//   failed or unknown), `value` (the value read, or the reason for a failure). Numbers: `token`.
struct Fact {
    std::string what;
    std::uint16_t who = 0;  // The number of the replica or client whose state changed. cue.h defines the numbering.
    std::map<std::string, std::string> texts = {};
    std::map<std::string, double> numbers = {};
    friend bool operator==(const Fact&, const Fact&) = default;
};

}  // namespace loyal::sim
