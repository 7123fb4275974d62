// The CPU time that a simulated replica spends on each kind of work (see cpu.h). By default, work is free.
#pragma once

#include <cstdint>

namespace loyal::sim {

struct CpuCosts {
    std::uint64_t sign_us = 0, verify_us = 0;
    std::uint64_t message_us = 0, byte_ns = 0;  // The sender and the receiver of a message each spend this time.
    std::uint64_t block_us = 0;                 // To log and execute one block.

    [[nodiscard]] bool is_free() const { return sign_us + verify_us + message_us + byte_ns + block_us == 0; }
};

}  // namespace loyal::sim
