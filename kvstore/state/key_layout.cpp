#include "kvstore/state/key_layout.h"

#include "kvstore/state/state_view.h"
#include "kvstore/tree/read_result.h"

namespace loyal::kvstore {

Result<StoredVersion> KeyLayout::stored_version(const ChangeId& /*id*/) {
    return fail(Errc::internal, "this state format stores no versions");
}

Result<std::optional<HistoryRecord>> history_record_at(StateView& view, const ChangeId& id) {
    std::optional<HistoryRecord> found;
    const ChangeId behind =
        id.part == UINT32_MAX ? ChangeId{id.revision.next(), 0} : ChangeId{id.revision, id.part + 1};
    const auto visit = [&](ByteView key, ByteView content) -> Result<bool> {
        const auto at = TRY(parse_history_key(key));
        if (at.apart) {
            return true;
        }
        found = HistoryRecord{at.first, Bytes(content.begin(), content.end())};
        return false;
    };
    TRY(view.walk(StateTable::history, {}, history_key(behind), true, visit));
    return found;
}

std::unexpected<Error> missing_change(const ChangeId& id) {
    return fail(Errc::corrupted,
                "the key history is missing a change at revision " + std::to_string(id.revision.value));
}

}  // namespace loyal::kvstore
