#include "kvstore/log/log_takeover.h"

#include <system_error>
#include <utility>

#include "base/files.h"
#include "kvstore/log/file_log_records.h"
#include "kvstore/log/store_log_records.h"
#include "kvstore/store/lmdb_store.h"

namespace loyal::kvstore {

namespace {

namespace fs = std::filesystem;

constexpr const char* released_name = "data.mdb";
constexpr std::size_t copied_at_once_bytes = std::size_t{4} << 20U;

// The files need 1/15 more space than the records for their sector headers, plus the zeros written in advance.
std::uint64_t disk_space_for_copy(const LogRecords& log) {
    return log.used_bytes() + log.used_bytes() / 8 + 4 * LogFile::growth_bytes;
}

Result<void> copy_records(const LogRecords& from, LogRecords& to) {
    const auto view = TRY(from.look());
    const auto found = TRY(view->voting_state());
    if (!found.state) {
        return {};  // nothing was ever written
    }
    auto record = TRY(view->next(0));
    do {
        LogRecords::Group group;
        group.state = *found.state;
        for (std::size_t bytes = 0; record && bytes < copied_at_once_bytes;
             record = TRY(view->next(record->number + 1))) {
            bytes += record->bytes.size();
            group.records.emplace(record->number, Bytes(record->bytes.begin(), record->bytes.end()));
        }
        TRY(to.write([&group](const LogRecords::View&) -> Result<LogRecords::Group> { return std::move(group); }));
        TRY(to.prepare());
    } while (record);
    return {};
}

}  // namespace

bool has_released_log(const fs::path& directory) {
    std::error_code error;
    return fs::exists(directory / released_name, error);
}

Result<std::unique_ptr<LogRecords>> open_released_log(const fs::path& directory) {
    auto store = TRY(LmdbStore::open({directory, StoreLogRecords::tables(), false}));
    return std::make_unique<StoreLogRecords>(std::move(store));
}

Result<TakenOverLog> take_over_released_log(const fs::path& directory, const consensus::ClusterContext& context,
                                            const LogOptions& options,
                                            const std::function<std::uint64_t()>& free_bytes) {
    TRY(FileLogRecords::remove(directory));
    TakenOverLog done;
    {
        const auto released = TRY(LmdbStore::open({directory, StoreLogRecords::tables(), false}));
        const StoreLogRecords records(*released);
        {
            const auto log = TRY(ConsensusLog::open(*released, context, options));
            done.damage = log->damage();
            done.votes_lost = log->votes().votes_lost;
        }
        const std::uint64_t needed = disk_space_for_copy(records);
        if (free_bytes() < needed) {
            done.bytes_needed = needed;
            return done;
        }
        const auto copied =
            FileLogRecords::open(directory).and_then([&](const auto& files) { return copy_records(records, *files); });
        if (!copied) {
            TRY(FileLogRecords::remove(directory));
        }
        // Other writers may have used the space since the check.
        if (!copied && copied.error().code == Errc::disk_full) {
            done.bytes_needed = needed;
            return done;
        }
        TRY(copied);
    }
    std::error_code error;
    fs::remove(directory / released_name, error);
    if (error) {
        return fail(Errc::io, "cannot remove " + (directory / released_name).string() + ": " + error.message());
    }
    TRY(sync_directory(directory));
    return done;
}

}  // namespace loyal::kvstore
