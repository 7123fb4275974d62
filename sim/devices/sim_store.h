// SimStore: an in-memory implementation of kvstore::Store that simulates crashes, I/O errors and corruption.
// - A sync, or a synced commit, makes all earlier commits durable.
// - A crash loses a random number of the most recent unsynced commits, each one as a whole. LMDB with NOMETASYNC can do
//   the same (protocol.md D4).
// The store draws its faults from its own random generator. It is single-threaded, and asserts that no transaction is
// open during a crash.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "kvstore/store/store.h"
#include "sim/devices/random.h"

namespace loyal::sim {

struct ByteLess {
    using is_transparent = void;
    [[nodiscard]] bool operator()(ByteView a, ByteView b) const;
};

// The probability of each fault per disk operation, in parts per million. An operation is the start of a transaction, a
// commit or a sync.
struct DiskFaults {
    // Number of disk operations per million that fail with an I/O error (EIO). The error prevents a transaction from
    // starting, or makes a commit fail without effect.
    std::uint32_t error_ppm = 0;
    // Probability that a commit fails without effect because the disk is full (ENOSPC), in parts per million.
    std::uint32_t full_ppm = 0;
    // Probability that a disk sync fails with an I/O error, in parts per million. The process must then crash, and the
    // unsynced data may or may not survive.
    std::uint32_t sync_ppm = 0;
    // Probability that one bit of a random stored value flips after a commit, in parts per million.
    std::uint32_t flip_ppm = 0;
    // Probability that a random record disappears after a commit, in parts per million. This simulates a corrupt B-tree
    // page.
    std::uint32_t hide_ppm = 0;
    [[nodiscard]] bool any() const { return error_ppm + full_ppm + sync_ppm + flip_ppm + hide_ppm != 0; }
};

// Returns the free space of the disk that the log and the state share. It is negative if they hold more than fits.
using FreeBytes = std::function<std::int64_t()>;

class SimStore final : public kvstore::Store {
 public:
    using Table = std::map<Bytes, Bytes, ByteLess>;

    struct Image {  // A copy of the store's contents at one point in time.
        std::vector<Table> tables;
    };

    // A commit that makes the store grow beyond `free_bytes` fails with Errc::disk_full.
    explicit SimStore(std::size_t tables, Random random = Random(0), FreeBytes free_bytes = {})
        : tables_(tables), random_(random), free_bytes_(std::move(free_bytes)) {}

    [[nodiscard]] Result<std::unique_ptr<kvstore::ReadTxn>> begin_read() override;
    [[nodiscard]] Result<std::unique_ptr<kvstore::WriteTxn>> begin_write() override;
    [[nodiscard]] Result<void> sync() override;
    [[nodiscard]] std::uint64_t used_bytes() const override { return used_bytes_; }

    // Simulates a crash, which loses a random number of the most recent unsynced commits. Returns true if none was
    // lost.
    bool crash(Random& random);
    void crash_keeping(std::size_t commits);
    // Makes all further commits fail with `error` and have no effect. Pass nullopt to clear the fault.
    void fail_commits(std::optional<Error> error) { failure_ = std::move(error); }

    // ---- Functions that inject disk faults into the store
    void set_faults(const DiskFaults& faults) { faults_ = faults; }
    [[nodiscard]] const DiskFaults& faults() const { return faults_; }
    // These two functions corrupt one random record, by flipping a bit or by making the record disappear. They return
    // false if there is no record to corrupt. No transaction may be open.
    bool flip_bit(Random& random);
    bool hide_record(Random& random);
    // Stores the raw `value` directly, bypassing transactions.
    void overwrite(kvstore::TableIndex table, ByteView key, Bytes value);
    void lose();  // Erases all data.
    [[nodiscard]] Image image() const { return {tables_}; }
    void put_back(const Image& image);

    [[nodiscard]] std::size_t unsynced_commits() const { return unsynced_.size(); }
    // Returns a counter that increases with every modification of a record, including rollbacks and injected faults.
    [[nodiscard]] std::uint64_t changes() const { return changes_; }
    [[nodiscard]] const Table& table(kvstore::TableIndex index) const { return tables_.at(index); }

 private:
    class Read;
    class Write;
    struct Undo {
        kvstore::TableIndex table = 0;
        Bytes key;
        std::optional<Bytes> before;
    };
    using Commit = std::vector<Undo>;

    [[nodiscard]] Result<void> fails(std::uint32_t ppm, Errc code, const char* what);
    void rot();
    // Picks one of the stored records at random. In a quarter of the calls it first picks a table and then a record in
    // it, so that records in small tables are also likely to be chosen.
    [[nodiscard]] std::optional<std::pair<kvstore::TableIndex, Table::iterator>> any_record(Random& random);
    void assert_idle() const;
    void recount();
    void roll_back(const Commit& commit);
    void set(kvstore::TableIndex table, Bytes key, std::optional<Bytes> value);

    std::vector<Table> tables_;
    std::vector<Commit> unsynced_;
    std::optional<Error> failure_;
    DiskFaults faults_;
    Random random_;
    FreeBytes free_bytes_;
    std::uint64_t used_bytes_ = 0;
    std::uint64_t changes_ = 0;
    std::size_t readers_ = 0;
    std::map<kvstore::TableIndex, std::set<Bytes, ByteLess>> written_under_readers_;
    bool writing_ = false;
};

}  // namespace loyal::sim
