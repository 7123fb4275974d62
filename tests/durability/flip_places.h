// Chooses and flips single bits in a stopped replica's data files, either anywhere or inside a record.
#pragma once

#include <cstdint>
#include <filesystem>
#include <random>
#include <string>

namespace loyal::durability {

struct FlipPlace {
    std::filesystem::path file;
    std::uint64_t offset = 0;
    std::uint8_t bit = 0;
    std::string table;  // The table of the affected record; empty if anywhere() chose the bit.
};

// These functions throw std::runtime_error if a file cannot be read or written.
// Picks a bit in any log or state file. It skips the sparse part of a state file, after the last page ever used.
[[nodiscard]] FlipPlace anywhere(const std::filesystem::path& data, std::mt19937_64& random);
// Picks a bit in the key or value of a random record. Successive values of `turn` cycle through the non-empty tables.
[[nodiscard]] FlipPlace in_record(const std::filesystem::path& data, std::uint64_t turn, std::mt19937_64& random);
// Flips the bit. A second call restores it.
void flip(const FlipPlace& place);

}  // namespace loyal::durability
