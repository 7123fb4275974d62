#include "kvstore/log/log_takeover.h"

#include <algorithm>
#include <optional>
#include <system_error>
#include <utility>

#include "base/assert.h"
#include "base/files.h"
#include "kvstore/log/file_log_records.h"
#include "kvstore/log/store_log_records.h"
#include "kvstore/store/lmdb_store.h"
#include "kvstore/store/store_check.h"

namespace loyal::kvstore {

namespace {

namespace fs = std::filesystem;

constexpr const char* released_name = "data.mdb";
constexpr std::size_t copied_at_once_bytes = std::size_t{4} << 20U;
// An upper bound for a record's entries in the two heads of its frame.
constexpr std::uint64_t record_entries_bytes = 32;

// Keeps in `repair` the one write that ConsensusLog::open() makes if it finds corruption, instead of storing it.
class RepairRecorder final : public StoreLogRecords {
 public:
    RepairRecorder(Store& store, std::optional<Group>& repair) : StoreLogRecords(store), repair_(repair) {}

    Result<void> write(const Compose& compose) override {
        LOYAL_ASSERT(!repair_, "a second write would not see the first one");
        const auto before = TRY(look());
        repair_ = TRY(compose(*before));
        return {};
    }

 private:
    std::optional<Group>& repair_;
};

// Like ConsensusLog::open(), this treats the records behind an unreadable place as missing.
Result<std::optional<LogRecords::Record>> next_readable(const LogRecords::View& view, LogSequence number) {
    auto record = view.next(number);
    if (!record && record.error().code == Errc::corrupted) {
        return std::optional<LogRecords::Record>();
    }
    return record;
}

Result<void> write_group(LogRecords& to, LogRecords::Group group) {
    return to.write([&group](const LogRecords::View&) -> Result<LogRecords::Group> { return std::move(group); });
}

Result<void> copy_log(const LogRecords& from, const std::optional<LogRecords::Group>& repair,
                      const fs::path& directory) {
    const auto to = TRY(FileLogRecords::open(directory));
    const auto view = TRY(from.look());
    const auto found = TRY(view->voting_state());
    if (!repair && found.never_written()) {
        return {};
    }
    LOYAL_ASSERT(repair || found.doubt.empty(), "A1: the copy must record a loss of votes");
    const LogState& state = repair ? repair->state : *found.state;
    auto record = TRY(next_readable(*view, state.first));
    while (record) {
        LogRecords::Group group{{}, state};
        for (std::size_t bytes = 0; record && bytes < copied_at_once_bytes;
             record = TRY(next_readable(*view, record->number + 1))) {
            bytes += record->bytes.size();
            group.records.emplace(record->number, Bytes(record->bytes.begin(), record->bytes.end()));
        }
        TRY(write_group(*to, std::move(group)));
    }
    // prepare() follows only this small write, because after a large one it would preallocate twice as much again.
    TRY(write_group(*to, repair.value_or(LogRecords::Group{{}, state})));
    return to->prepare();
}

Result<std::uint64_t> bytes_of_segment_files(const fs::path& directory) {
    const auto numbers = TRY(LogFile::numbers_in(directory));
    std::uint64_t bytes = 0;
    for (const std::uint32_t number : numbers) {
        std::error_code error;
        const std::uintmax_t size = fs::file_size(LogFile::path_in(directory, number), error);
        bytes += error ? 0 : size;
    }
    return bytes;
}

}  // namespace

bool has_released_log(const fs::path& directory) {
    std::error_code error;
    return fs::exists(directory / released_name, error);
}

Result<std::uint64_t> space_to_take_over(const fs::path& directory) {
    const auto store = TRY(open_read_only(directory, StoreLogRecords::tables()));
    const StoreLogRecords records(*store);
    const auto view = TRY(records.look());
    std::uint64_t bytes = 0;
    for (auto record = TRY(next_readable(*view, 0)); record; record = TRY(next_readable(*view, record->number + 1))) {
        bytes += record->bytes.size() + record_entries_bytes;
    }
    // The files need 1/15 more space than the records for their sector headers.
    const std::uint64_t needed = bytes + bytes / 8 + empty_log_space_bytes;
    const std::uint64_t reusable = TRY(bytes_of_segment_files(directory));
    return needed - std::min(needed, reusable);
}

Result<TakenOverLog> take_over_released_log(const fs::path& directory, const consensus::ClusterContext& context,
                                            const LogOptions& options) {
    TRY(FileLogRecords::remove(directory));
    TakenOverLog done;
    {
        // Unlike open_read_only(), LmdbStore survives unreadable sectors in the records.
        const auto store = TRY(LmdbStore::open({directory, StoreLogRecords::tables(), false}));
        std::optional<LogRecords::Group> repair;
        const auto log = TRY(ConsensusLog::open(std::make_unique<RepairRecorder>(*store, repair), context, options));
        done.damage = log->damage();
        done.votes_lost = log->votes().votes_lost;
        if (const Result<void> copied = copy_log(StoreLogRecords(*store), repair, directory); !copied) {
            TRY(FileLogRecords::remove(directory));
            return std::unexpected(copied.error());
        }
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
