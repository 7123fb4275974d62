#include "kvstore/log/record_places.h"

#include <algorithm>

#include "base/assert.h"

namespace loyal::kvstore {

Bytes read_record_at(const RecordPlace& place, std::size_t bytes_max, bool* has_failed) {
    const std::size_t size = std::min<std::size_t>(place.bytes, bytes_max);
    const std::uint64_t first = place.at / sector_payload_bytes;
    const std::uint64_t behind = (place.at + size + sector_payload_bytes - 1) / sector_payload_bytes;
    Bytes sectors((behind - first) * sector_bytes);
    if (!place.file->read(first, sectors) && has_failed != nullptr) {
        *has_failed = true;
    }
    return payload_of(sectors, place.at % sector_payload_bytes, size);
}

void RecordPlaces::keep_for_looks(LogSequence number, Entry&& entry, GroupNumber until) {
    if (!looks_.empty() && *looks_.rbegin() >= entry.since) {
        LOYAL_ASSERT(entry.since <= until, "a record must not be deleted before it is written");
        entry.until = until;
        earlier_.emplace(number, std::move(entry));
    }
}

void RecordPlaces::put(LogSequence number, RecordPlace place, GroupNumber since) {
    const auto found = newest_.lower_bound(number);
    if (found != newest_.end() && found->first == number) {
        LOYAL_ASSERT(found->second.since <= since, "a record must not be replaced by an older write");
        keep_for_looks(number, std::move(found->second), since);
        found->second = Entry{std::move(place), since};
    } else {
        newest_.emplace_hint(found, number, Entry{std::move(place), since});
    }
}

void RecordPlaces::erase_below(LogSequence first, GroupNumber since) {
    while (!newest_.empty() && newest_.begin()->first < first) {
        keep_for_looks(newest_.begin()->first, std::move(newest_.begin()->second), since);
        newest_.erase(newest_.begin());
    }
}

void RecordPlaces::end_look(GroupNumber moment) {
    const auto look = looks_.find(moment);
    LOYAL_ASSERT(look != looks_.end(), "a snapshot must end only once");
    looks_.erase(look);
    if (!earlier_.empty()) {
        const GroupNumber oldest = looks_.empty() ? std::numeric_limits<GroupNumber>::max() : *looks_.begin();
        std::erase_if(earlier_, [oldest](const auto& one) { return one.second.until <= oldest; });
    }
}

RecordPlaces::Found RecordPlaces::next(LogSequence number, GroupNumber moment) const {
    const auto first_of = [&](const auto& entries) -> const std::pair<const LogSequence, Entry>* {
        auto at = entries.lower_bound(number);
        while (at != entries.end() && !at->second.is_there(moment)) {
            ++at;
        }
        return at == entries.end() ? nullptr : &*at;
    };
    const auto* found = first_of(newest_);
    const auto* earlier = first_of(earlier_);
    if (found == nullptr || (earlier != nullptr && earlier->first < found->first)) {
        found = earlier;
    }
    return found == nullptr ? Found() : Found(std::pair(found->first, found->second.place));
}

LogSequence RecordPlaces::last(GroupNumber moment) const {
    LogSequence last = 0;
    for (const auto& [number, entry] : earlier_) {
        last = entry.is_there(moment) ? number : last;
    }
    const auto found = std::find_if(newest_.rbegin(), newest_.rend(),
                                    [moment](const auto& one) { return one.second.is_there(moment); });
    return found == newest_.rend() ? last : std::max(last, found->first);
}

}  // namespace loyal::kvstore
