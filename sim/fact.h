// Fact: a change in what one party knows, or in what is true of it. A plain value.
#pragma once

#include <cstdint>
#include <map>
#include <string>

namespace loyal::sim {

//  what      texts                               numbers
//  wrote     block; key and value, if any        height
//  entered                                       view, leader
//  gave-up   why                                 view, that it asks for
//  state     state: well, recovering, halted
//  patience                                      ms, that it waits for progress
//  clock                                         ahead, in ms and in truth; error, by its own measurement
//  lock      key                                 holder, if any; token, the newest; left, ms of the lease
//  asks      verb: put, get, lock, unlock, sleep; key, value                token; ms
//  told      outcome: saved, read, locked, unlocked, awake, refused, failed, unknown; value, or a reason     token
struct Fact {
    std::string what;
    std::uint16_t who = 0;  // numbered as in cue.h
    std::map<std::string, std::string> texts = {};
    std::map<std::string, double> numbers = {};
    friend bool operator==(const Fact&, const Fact&) = default;
};

}  // namespace loyal::sim
