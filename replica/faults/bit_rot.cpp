#include "replica/faults/bit_rot.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <fstream>
#include <optional>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "base/files.h"
#include "base/text/numbers.h"

namespace loyal::replica {
namespace {

// Maximum number of candidate records per table: enough for a random choice, while bounding the time of the scan.
constexpr std::size_t candidates_max = 20'000;

namespace fs = std::filesystem;

using Place = kvstore::FileLogRecords::DiskPlace;

// Returns the file and offset of a mapped address (proc(5): "start-end permissions offset device inode path").
std::optional<Place> place_of(const std::uint8_t* address) {
    const auto wanted = reinterpret_cast<std::uintptr_t>(address);
    std::ifstream maps("/proc/self/maps");
    for (std::string line; std::getline(maps, line);) {
        const std::size_t dash = line.find('-'), space = line.find(' '), path = line.find('/');
        if (dash == std::string::npos || space == std::string::npos || path == std::string::npos) {
            continue;
        }
        const std::size_t offset_at = line.find(' ', space + 1) + 1;
        const auto begin = parse_number<std::uint64_t>(line.substr(0, dash), 16);
        const auto end = parse_number<std::uint64_t>(line.substr(dash + 1, space - dash - 1), 16);
        const auto offset = parse_leading_number<std::uint64_t>(line.substr(offset_at), 16).number;
        if (begin && end && offset && wanted >= *begin && wanted < *end) {
            return Place{fs::path(line.substr(path)), *offset + (wanted - *begin)};
        }
    }
    return std::nullopt;
}

Result<std::vector<ByteView>> records_of(const kvstore::ReadTxn& txn, std::size_t tables) {
    std::vector<ByteView> records;
    for (kvstore::TableIndex table = 0; table < tables; ++table) {
        Bytes at;
        for (std::size_t i = 0; i < candidates_max; ++i) {
            const auto entry = TRY(txn.seek(table, at, !at.empty()));
            if (!entry) {
                break;
            }
            if (!entry->value.empty()) {
                records.push_back(entry->value);
            }
            at.assign(entry->key.begin(), entry->key.end());
        }
    }
    return records;
}

Result<void> flip(const std::optional<Place>& place, unsigned bit) {
    if (!place) {
        return fail(Errc::io, "cannot locate a record in the store's files");
    }
    const FileHandle file(::open(place->file.c_str(), O_RDWR | O_CLOEXEC));
    std::uint8_t byte = 0;
    const auto offset = static_cast<off_t>(place->offset);
    if (!file.valid() || ::pread(file.get(), &byte, 1, offset) != 1) {
        return fail_errno("cannot read", place->file, errno);
    }
    byte = static_cast<std::uint8_t>(byte ^ (1U << bit));
    if (::pwrite(file.get(), &byte, 1, offset) != 1) {
        return fail_errno("cannot write", place->file, errno);
    }
    return sync_file(file.get(), place->file);
}

}  // namespace

Result<std::uint64_t> rot_bits(kvstore::Store& store, std::size_t tables, std::uint64_t bits, std::uint64_t seed) {
    // While this transaction is open, no page that it sees is written over.
    const auto txn = TRY(store.begin_read());
    const auto records = TRY(records_of(*txn, tables));
    if (records.empty()) {
        return 0;
    }
    std::mt19937_64 random(seed);
    for (std::uint64_t i = 0; i < bits; ++i) {
        const ByteView record = records[random() % records.size()];
        const auto place = place_of(record.data() + random() % record.size());
        TRY(flip(place, static_cast<unsigned>(random() % 8)));
    }
    return bits;
}

Result<std::uint64_t> rot_bits(const kvstore::FileLogRecords& log, std::uint64_t bits, std::uint64_t seed) {
    const auto view = TRY(log.look());  // While the view exists, the files of its records are not reused.
    std::vector<std::pair<kvstore::LogSequence, std::uint64_t>> records;  // numbers and sizes
    auto record = TRY(view->next(0));
    while (record && records.size() < candidates_max) {
        records.emplace_back(record->number, record->bytes.size());
        record = TRY(view->next(record->number + 1));
    }
    if (records.empty()) {
        return 0;
    }
    std::mt19937_64 random(seed);
    std::uint64_t flipped = 0;
    for (std::uint64_t i = 0; i < bits; ++i) {
        const auto& [number, size] = records[random() % records.size()];
        const auto place = log.place_of(number, random() % size);
        const auto bit = static_cast<unsigned>(random() % 8);
        if (place) {  // The record may have been truncated from the log meanwhile.
            TRY(flip(place, bit));
            ++flipped;
        }
    }
    return flipped;
}

}  // namespace loyal::replica
