#include "kvstore/log/store_log_records.h"

#include <utility>

namespace loyal::kvstore {

namespace {

// An LMDB environment that never held a record is smaller than this. A larger one without records has lost them.
constexpr std::uint64_t empty_log_bytes_max = 64U << 10U;

struct CopyRead {
    bool present = false;
    std::optional<LogState> state;  // none: absent or damaged
    std::string why;                // when damaged
};

// Reports corruption in the result, and fails only if the store cannot be read at all.
Result<CopyRead> read_copy(const ReadTxn& txn, TableIndex table, std::string_view name) {
    const auto stored = txn.get(table, view_of(vote_key));
    if (!stored) {
        // A page that LMDB itself refuses is a damaged copy, too.
        if (stored.error().code == Errc::corrupted) {
            return CopyRead{true, {}, stored.error().message};
        }
        return std::unexpected(stored.error());
    }
    if (!*stored) {
        return CopyRead{};
    }
    auto state = open_log_state(name, **stored);
    return state ? CopyRead{true, std::move(*state), {}} : CopyRead{true, {}, state.error().message};
}

// Rule A6: both copies are written with every group, under the number of its last record, so a single survivor is the
// newest exactly when it carries the number of the last record in the log (pitfall 24).
std::string doubt_about(const CopyRead& a, const CopyRead& b, const std::optional<LogState>& newest, LogSequence last) {
    if (!a.present && !b.present) {
        return last == 0 ? ""
                         : "both copies of the voting state are missing, but the log holds records up to " +
                               std::to_string(last);
    }
    if (!newest) {
        const auto why = [](const CopyRead& copy) { return copy.present ? copy.why : "one copy is missing"; };
        return "no copy of the voting state is intact (" + why(a) + "; " + why(b) + ")";
    }
    if (a.state && b.state && *a.state != *b.state) {
        return "the two copies of the voting state differ";
    }
    if (newest->sequence != last) {
        return "the stored voting state was written with record " + std::to_string(newest->sequence) +
               ", but the last record of the log is " + std::to_string(last);
    }
    return {};
}

class StoreView final : public LogRecords::View {
 public:
    StoreView(const Store& store, std::unique_ptr<ReadTxn> txn) : store_(store), txn_(std::move(txn)) {}

    Result<LogSequence> last() const override {
        const auto end = TRY(txn_->seek_before(records_table, {}));
        return end ? decode_sequence_key(end->key) : Result<LogSequence>(0);
    }

    Result<std::optional<ByteView>> read(LogSequence number, std::size_t) const override {
        return txn_->get(records_table, sequence_key(number));
    }

    // A key that is not a valid record number is corrupt and is skipped. The caller notices the gap in the numbers.
    Result<std::optional<LogRecords::Record>> next(LogSequence number, std::size_t) const override {
        auto entry = TRY(txn_->seek(records_table, sequence_key(number)));
        while (entry) {
            const auto found = decode_sequence_key(entry->key);
            if (found && *found < number) {
                return fail(Errc::corrupted, name_of_record(*found) + " is out of order");
            }
            if (found) {
                return LogRecords::Record{*found, entry->value};
            }
            entry = TRY(txn_->seek(records_table, entry->key, true));
        }
        return std::optional<LogRecords::Record>();
    }

    Result<LogRecords::FoundState> voting_state() const override {
        const auto end = last();
        if (!end && end.error().code != Errc::corrupted) {
            return std::unexpected(end.error());
        }
        const CopyRead a = TRY(read_copy(*txn_, vote_a_table, vote_a_table_name));
        const CopyRead b = TRY(read_copy(*txn_, vote_b_table, vote_b_table_name));
        LogRecords::FoundState found;
        found.state = !b.state || (a.state && a.state->sequence >= b.state->sequence) ? a.state : b.state;
        found.complete = (a.state && b.state) || (!a.present && !b.present);
        for (const CopyRead* copy : {&a, &b}) {
            if (!copy->why.empty()) {
                found.damage.push_back("a copy of the voting state is corrupt: " + copy->why);
            }
        }
        found.doubt =
            end ? doubt_about(a, b, found.state, *end) : "the end of the log cannot be read: " + end.error().message;
        if (found.never_written() && store_.written_bytes() > empty_log_bytes_max) {
            found.doubt = "the log has been written to, but contains no records";
        }
        return found;
    }

 private:
    const Store& store_;
    std::unique_ptr<ReadTxn> txn_;
};

}  // namespace

std::vector<std::string> StoreLogRecords::tables() {
    return {std::string(records_table_name), std::string(vote_a_table_name), std::string(vote_b_table_name)};
}

Result<std::unique_ptr<const LogRecords::View>> StoreLogRecords::look() const {
    auto txn = TRY(store_.begin_read());
    return std::make_unique<const StoreView>(store_, std::move(txn));
}

Result<void> StoreLogRecords::write(const Compose&) {
    return fail(Errc::permission, "a consensus log in LMDB format is read-only");
}

}  // namespace loyal::kvstore
