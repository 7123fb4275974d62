// Helpers for checkpoint tests in state format 2: a chain of blocks with random operations, a state machine with
// checkpoints on an in-memory store, and an independent computation of the expected state and its root.
#pragma once

#include <rapidcheck.h>

#include <map>
#include <set>

#include "kvstore/checkpoint/checkpoints.h"
#include "kvstore/format2/checkpoint_tables.h"
#include "tests/unit/kvstore/memory_store.h"
#include "tests/unit/kvstore/support.h"

namespace loyal::kvstore::test {

// Returns a random value in [begin, end). The distribution is uniform even in RapidCheck's first, small test cases.
template <class T>
T pick(T begin, T end) {
    return *rc::gen::resize(rc::kNominalSize, rc::gen::inRange<T>(begin, end));
}
inline bool one_in(int count) {
    return pick(0, count) == 0;
}

inline constexpr std::uint64_t test_interval = 4;
inline const Salt test_salt = salt_of(crypto::digest_of("test", view_of("cluster")));

inline CheckpointOptions checkpoint_options(std::uint64_t interval = test_interval) {
    return {.salt = test_salt, .grid = interval, .formats = StateFormats::always(StateFormat::linked_tables)};
}
inline StateMachineOptions machine_with_checkpoints() {
    StateMachineOptions options = in_format(StateFormat::linked_tables);
    options.checkpoints = test_interval;
    options.salt = test_salt;
    return options;
}

// All records of a store, sorted by table and key. The contents omit predecessor hashes and checksums.
using Records = std::map<std::pair<StateTable, Bytes>, Bytes>;
inline Records records_of(const MemoryStore& store) {
    Records records;
    for (const RootedTable& rooted : rooted_tables) {
        for (const auto& [key, value] : store.tables[rooted.table.index()]) {
            if (key.size() <= limits::key_bytes_max) {
                records[{rooted.id, key}] = Bytes(value.begin() + link_bytes, value.end() - 16);
            }
        }
    }
    return records;
}

// Computes the state root directly from the definition in state_digest.h, as a reference.
inline crypto::Digest root_of(const Records& records) {
    std::map<Bucket, std::map<LeafName, crypto::Digest>> by_bucket;
    for (const auto& [key, content] : records) {
        const LeafName name = leaf_name(test_salt, key.first, key.second);
        by_bucket[bucket_of(name)][name] = leaf_digest(key.first, key.second, content);
    }
    std::map<std::uint32_t, crypto::Digest> level;
    for (const auto& [bucket, leaves] : by_bucket) {
        crypto::Hasher hasher("bucket");
        for (const auto& [name, digest] : leaves) {
            hasher.update(name).update(digest.view());
        }
        level[bucket] = hasher.finish();
    }
    for (std::size_t depth = 0; depth < bucket_level; ++depth) {
        std::map<std::uint32_t, std::vector<crypto::Digest>> parents;
        for (const auto& [index, digest] : level) {
            auto& children = parents[index / 16];
            children.resize(tree_fan_out);
            children[index % 16] = digest;
        }
        level.clear();
        for (const auto& [index, children] : parents) {
            level[index] = node_digest(children);
        }
    }
    return level.empty() ? crypto::Digest{} : level.begin()->second;
}

// A lazily generated chain that all replicas of a test share. Its blocks hold puts and deletes of a few keys, leases
// and locks, from several sessions. With `with_snapshots`, some blocks also request a snapshot.
class Chain {
 public:
    explicit Chain(bool with_snapshots = false) : with_snapshots_(with_snapshots) {}

    const consensus::BlockPtr& at(std::uint64_t height) {
        while (blocks_.size() < height) {
            blocks_.push_back(next());
        }
        return blocks_[height - 1];
    }
    // Returns the expected records after executing the block at `height`.
    const Records& records(std::uint64_t height) {
        for (std::uint64_t next = reference_->executed().value + 1; next <= height; ++next) {
            must(reference_->execute(*at(next)));
            if (reference_->freeze()) {
                must(reference_->write_frozen(Durability::synced));
                reference_->drop_frozen();
            }
            records_[next] = records_of(*store_);
        }
        return records_[height];
    }
    StateRoot root(std::uint64_t height) { return {consensus::Height(height), root_of(records(height))}; }

 private:
    consensus::BlockPtr next() {
        Submission submission;
        submission.session = pick<std::uint64_t>(1, 4);
        submission.seq0 = ++seq_[submission.session];
        submission.ack_low = submission.seq0;
        submission.operations.resize(pick<std::size_t>(1, 6));
        for (Operation& operation : submission.operations) {
            operation = next_operation("k" + std::to_string(pick(0, 12)));
        }
        seq_[submission.session] += submission.operations.size();
        std::vector<consensus::Envelope> envelopes{envelope_of(submission)};
        if (with_snapshots_ && one_in(5)) {
            Submission snapshot;
            snapshot.key = key_of('o');
            snapshot.seq0 = snapshot.ack_low = blocks_.size() + 1;
            snapshot.operations.emplace_back(SnapshotTake{});
            envelopes.push_back(envelope_of(snapshot));
        }
        const std::uint64_t step_ms = with_snapshots_ ? 250 : 1;
        return block_on(blocks_.empty() ? nullptr : blocks_.back(), envelopes,
                        start_ms + step_ms * (blocks_.size() + 1));
    }

    static Operation next_operation(const std::string& key) {
        switch (pick(0, 12)) {
            case 0: return LeaseGrant{60'000};
            case 1: return Put{bytes_of(key), bytes_of("leased"), {}, 60'000};
            case 2: return LockAcquire{bytes_of("lock"), LeaseId(pick<std::uint64_t>(1, 4))};
            case 3:
            case 4:
            case 5: return del(key);
            default: return put(key, std::to_string(pick(0, 1000)));
        }
    }

    bool with_snapshots_;
    std::vector<consensus::BlockPtr> blocks_;
    std::map<std::uint64_t, std::uint64_t> seq_;
    std::unique_ptr<MemoryStore> store_ = std::make_unique<MemoryStore>();
    std::unique_ptr<StateMachine> reference_ = must(StateMachine::open(*store_, in_format(StateFormat::linked_tables)));
    std::map<std::uint64_t, Records> records_;
};

// A replica that executes a Chain. The test controls when it flushes its state and computes checkpoints.
class CheckpointedReplica {
 public:
    explicit CheckpointedReplica(Chain& chain) : chain_(chain) { open(); }
    CheckpointedReplica(Chain& chain, std::unique_ptr<MemoryStore> of) : chain_(chain), store_(std::move(of)) {
        open();
    }

    void open() {
        machine_ = must(StateMachine::open(*store_, machine_with_checkpoints()));
        checkpoints_ = must(Checkpoints::open(*store_, checkpoint_options()));
    }
    void crash(std::size_t lost) {
        machine_.reset();
        checkpoints_.reset();
        store_->crash(lost);
        open();
    }
    void flush(Durability durability = Durability::lazy, bool sparing = false) {
        if (machine_->freeze()) {
            must(machine_->write_frozen(durability, sparing));
            machine_->drop_frozen();
        }
    }
    ExecutedBlock execute() {
        if (machine_->freeze_due()) {
            flush();
        }
        return must(machine_->execute(*chain_.at(machine_->executed().value + 1)));
    }
    void execute_to(std::uint64_t height) {
        while (machine_->executed().value < height) {
            (void)execute();
        }
    }
    void work_all(std::size_t records_max = 100) {
        while (must(checkpoints_->work(records_max))) {
        }
    }
    // Reads all records of a checkpoint as state transfer would, and verifies the tree and its leaves against the root.
    Records served(const StateRoot& at) const {
        Records records;
        const auto top = must(checkpoints_->subtree(at.height, 0));
        if (node_digest(top) != at.root) {
            throw std::runtime_error("the top of the tree does not give the root");
        }
        for (std::uint32_t part = 0; part < subtree_digests; ++part) {
            if (top[part].is_zero()) {
                continue;
            }
            const auto digests = must(checkpoints_->subtree(at.height, 1 + part));
            if (node_digest(digests) != top[part]) {
                throw std::runtime_error("a part of the tree does not give its digest");
            }
            for (std::uint32_t i = 0; i < subtree_digests; ++i) {
                if (!digests[i].is_zero()) {
                    add_bucket(at, part * 256 + i, digests[i], records);
                }
            }
        }
        return records;
    }

    StateMachine& machine() { return *machine_; }
    Checkpoints& checkpoints() { return *checkpoints_; }
    MemoryStore& store() { return *store_; }

 private:
    void add_bucket(const StateRoot& at, Bucket bucket, const crypto::Digest& digest, Records& records) const {
        const auto leaves = must(checkpoints_->leaves(at.height, bucket));
        if (bucket_digest(leaves) != digest) {
            throw std::runtime_error("leaves do not give their bucket's digest");
        }
        std::vector<LeafName> names;
        for (const Leaf& leaf : leaves) {
            names.push_back(leaf.name);
        }
        while (!names.empty()) {
            const auto some = must(checkpoints_->records(at.height, names, 40));
            if (some.empty()) {
                throw std::runtime_error("leaves without records");
            }
            for (const StateRecord& record : some) {
                records[{record.table, record.key}] = record.content;
            }
            names.erase(names.begin(), names.begin() + static_cast<std::ptrdiff_t>(some.size()));
        }
    }

    Chain& chain_;
    std::unique_ptr<MemoryStore> store_ = std::make_unique<MemoryStore>();
    std::unique_ptr<StateMachine> machine_;
    std::unique_ptr<Checkpoints> checkpoints_;
};

}  // namespace loyal::kvstore::test
