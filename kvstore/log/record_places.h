// RecordPlaces maps log record numbers to their locations in the segment files. It is multi-versioned: it keeps old
// locations for as long as a reader's snapshot (LogRecords::View) needs them. Each write to the log creates a new
// version, which the code calls a moment and identifies by that write's number (GroupNumber). The class is not
// thread-safe; its owner does the locking.
#pragma once

#include <limits>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "kvstore/log/log_file.h"

namespace loyal::kvstore {

struct RecordPlace {
    // The file that holds the record. This reference keeps the file from being recycled.
    std::shared_ptr<const LogFile> file;
    std::uint64_t at = 0;  // The record's offset in the file, counting only sector payloads and not sector headers.
    std::uint32_t bytes = 0;
};

// Returns at most `bytes_max` bytes of the record, with unreadable sectors as zeros.
// If the file cannot be read and `has_failed` is not null, it is set to true.
[[nodiscard]] Bytes read_record_at(const RecordPlace& place, std::size_t bytes_max, bool* has_failed = nullptr);

class RecordPlaces {
 public:
    using Found = std::optional<std::pair<LogSequence, RecordPlace>>;

    // Sets the file location of a record, replacing any previous one. Snapshots see the new location if they include
    // the log write numbered `since`.
    void put(LogSequence number, RecordPlace place, GroupNumber since);
    void erase_below(LogSequence first, GroupNumber since);

    void begin_look(GroupNumber moment) { looks_.insert(moment); }
    void end_look(GroupNumber moment);
    // Returns true if a reader's snapshot can still see a record that has been replaced or deleted since.
    [[nodiscard]] bool has_earlier() const { return !earlier_.empty(); }
    // Returns the number and file location of the first record numbered `number` or higher. The lookup sees the log as
    // it was right after the write numbered `moment`.
    [[nodiscard]] Found next(LogSequence number, GroupNumber moment) const;
    // Returns the highest record number that existed after the log write numbered `moment`, or 0 if there were no
    // records.
    [[nodiscard]] LogSequence last(GroupNumber moment) const;

 private:
    struct Entry {
        RecordPlace place;
        GroupNumber since = 0;
        GroupNumber until = std::numeric_limits<GroupNumber>::max();
        [[nodiscard]] bool is_there(GroupNumber moment) const { return since <= moment && moment < until; }
    };
    void keep_for_looks(LogSequence number, Entry&& entry, GroupNumber until);

    std::map<LogSequence, Entry> newest_;
    // Locations of replaced or deleted records, kept while a reader's snapshot can still see them.
    std::multimap<LogSequence, Entry> earlier_;
    std::multiset<GroupNumber> looks_;
};

}  // namespace loyal::kvstore
