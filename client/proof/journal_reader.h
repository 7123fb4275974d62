// Reads and verifies the journal of a prefix (docs/develop/journal.md). It uses linearizable reads, and needs neither a
// snapshot nor the store's history. The methods block, so they must not be called on the client's own thread.
#pragma once

#include <functional>

#include "client/proof/proven_journal.h"
#include "client/recipes/answer.h"

namespace loyal::proof {

// The last entry that a reader has seen. The default is the position before the first entry.
struct JournalPosition {
    std::uint64_t number = 0;
    crypto::Digest hash = {};
    friend bool operator==(const JournalPosition&, const JournalPosition&) = default;
};

struct JournalFailure {
    enum class Kind : std::uint8_t {
        read,          // A read failed.
        diverged,      // The journal does not contain the given position.
        inconsistent,  // The journal contradicts itself or the current keys.
    };
    Kind kind = Kind::read;
    client::Failure cause;  // Unless a read failed, only `why` and `integrity` are meaningful.
};
[[nodiscard]] inline const std::string& error_message(const JournalFailure& failure) {
    return failure.cause.why;
}
template <class T>
using JournalAnswer = std::expected<T, JournalFailure>;

// The auditor role may read a journal only without its values.
enum class JournalValues : std::uint8_t { omitted, included };

// Returns the prefix of the journal that covers `key`, or nullopt if none does.
[[nodiscard]] JournalAnswer<std::optional<Bytes>> journal_covering(client::Client& client, ByteView key);

// Visits the changes of a journaled key, newest first, until `visit` returns false. Permission to read the key is
// enough. With JournalValues::omitted, the auditor role is too.
[[nodiscard]] JournalAnswer<void> read_key_history(client::Client& client, ByteView prefix, ByteView key,
                                                   JournalValues values,
                                                   const std::function<bool(JournalChange&)>& visit);

class JournalReader {
 public:
    // `prefix` must be a result of journal_covering(), and `client` must outlive the reader.
    [[nodiscard]] static JournalAnswer<JournalReader> open(client::Client& client, Bytes prefix, JournalValues values);

    [[nodiscard]] JournalValues values() const { return values_; }
    // Returns the position of the newest entry.
    [[nodiscard]] JournalAnswer<JournalPosition> head() const;
    // Checks that the journal contains `position`. Then visits one page of the entries after it, up to the number
    // `last`, and advances `position` before each visit. `last` must not exceed a result of head().
    [[nodiscard]] JournalAnswer<void> read_page(JournalPosition& position, std::uint64_t last,
                                                const std::function<void(JournalChange&)>& visit) const;
    // Works like read_page(), but stops early if `visit` returns false.
    [[nodiscard]] JournalAnswer<void> read_while(JournalPosition& position, std::uint64_t last,
                                                 const std::function<bool(JournalChange&)>& visit) const;
    // Checks the whole chain, that each change has its copy, and that the current keys are the result of those changes.
    // Execution preserves all that, so one call per cluster ID is enough: only a restore can break it. Keys may change
    // meanwhile. It needs two pages of memory, and two bits per entry.
    [[nodiscard]] JournalAnswer<void> compare_with_state() const;

 private:
    class Comparison;
    JournalReader(client::Client& client, Bytes prefix, JournalValues values, kvstore::Revision started)
        : client_(&client), prefix_(std::move(prefix)), values_(values), started_(started) {}
    // Works like read_page(), but returns the entries, without values.
    [[nodiscard]] JournalAnswer<std::vector<JournalChange>> entries_after(JournalPosition position,
                                                                          std::uint64_t last) const;

    client::Client* client_;
    Bytes prefix_;
    JournalValues values_;
    kvstore::Revision started_;  // The revision of entry 1.
};

}  // namespace loyal::proof
