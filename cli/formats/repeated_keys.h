// Finds the rows of an imported table that would overwrite each other. This code does no I/O.
#pragma once

#include <cstddef>
#include <cstdint>
#include <unordered_map>

#include "cli/formats/record.h"

namespace loyal::cli {

class RepeatedKeys {
 public:
    explicit RepeatedKeys(const Dialect& dialect) : last_wins_(dialect.last_wins) {}

    // Fails if an earlier row gave the key of `record` another value, unless the user lets the last row win.
    [[nodiscard]] Answer<void> check(const Record& record, std::uint64_t line);

 private:
    struct FirstRow {
        std::size_t value_hash = 0;
        std::uint64_t line = 0;
    };

    bool last_wins_;
    std::unordered_map<std::size_t, FirstRow> rows_;  // by the hash of the key, so that long keys need no more memory
};

}  // namespace loyal::cli
