// The reader of a journal, on states that only a dishonest restore can produce.
#include "client/proof/journal_reader.h"

#include <map>
#include <mutex>
#include <random>
#include <set>

#include <gtest/gtest.h>

#include "tests/unit/client/loopback_cluster.h"

namespace loyal::proof {
namespace {

using Kind = kvstore::JournalEntry::Kind;

// The keys of a cluster that journals "p/".
struct JournalState {
    std::map<std::string, kvstore::Item> keys;
    JournalPosition head;
    std::uint64_t revision = 10;

    static std::string entry(std::uint64_t number) {
        return string_of(kvstore::journal_entry_key(view_of("p/"), number));
    }
    static std::string copy(const std::string& key, std::uint64_t number) {
        return string_of(kvstore::journal_copy_key(view_of(key), number));
    }
    void store(const std::string& key, Bytes value, std::uint8_t flags = kvstore::seal_system) {
        kvstore::Item& item = keys[key];
        item.key = bytes_of(key);
        item.value = std::move(value);
        item.revision = kvstore::Revision(revision);
        item.seal.flags = flags;
        ++item.version;
    }
    void imitate(const std::string& key, std::uint8_t flags = 0) {
        store(key, bytes_of("imitation"), flags);
        keys[key].revision = kvstore::Revision(1);
    }
    void append(Kind kind, const std::string& key = {}, const std::string& value = {}) {
        kvstore::JournalEntry next{kind, head.number + 1, head.hash, kvstore::Revision(++revision), {}, bytes_of("p/")};
        next.key = bytes_of(key);
        std::optional<kvstore::SaltedValue> kept;
        if (kind == Kind::put) {
            store(key, bytes_of(value), 0);
            kept = kvstore::SaltedValue{head.hash, view_of(value)};
            next.version = keys[key].version;
            next.commitment = kvstore::journal_commitment(*kept);
        } else {
            keys.erase(key);
        }
        const Bytes encoded = kvstore::encode_journal_entry(next);
        head = {next.number, kvstore::journal_entry_hash(encoded)};
        store(entry(head.number), encoded);
        if (kind != Kind::rule) {
            store(copy(key, head.number), kvstore::encode_journal_copy(encoded, kept));
        }
    }
    // Returns pages of three items.
    [[nodiscard]] kvstore::RangeResult read(const kvstore::Range& range) const {
        kvstore::RangeResult page;
        for (const auto& [key, item] : keys) {
            if (kvstore::covers(range.begin, range.end, item.key)) {
                kvstore::Item& shown = *page.items.insert(range.reverse ? page.items.begin() : page.items.end(), item);
                shown.value.resize(range.keys_only ? 0 : shown.value.size());
                shown.seal = range.seals ? shown.seal : kvstore::Seal();
            }
        }
        page.count = std::min<std::size_t>(page.items.size(), range.limit == 1 ? 1 : 3);
        page.more = page.count < page.items.size();
        page.items.resize(page.count);
        return page;
    }
};

JournalState honest_journal(const std::string& first_value = "1") {
    JournalState state;
    state.append(Kind::rule);
    state.append(Kind::put, "p/a", first_value);
    state.append(Kind::put, "p/b", "2");
    state.append(Kind::put, "p/a", "3");
    state.append(Kind::deletion, "p/b");
    state.append(Kind::put, "p/c", "4");
    return state;
}

class AuditJournalReader : public testing::Test {
 protected:
    using Edit = std::function<void(JournalState&)>;

    AuditJournalReader() {
        cluster_.serve_ranges([this](const kvstore::Range& range) {
            const std::lock_guard lock(mutex_);
            // All replicas must give the same response, so the state changes only before a range's first read.
            const bool is_latency_probe = range.begin == Bytes{0};
            const bool is_new = !is_latency_probe && seen_.insert(string_of(kvstore::encode_query(range))).second;
            if (is_new && between_reads_) {
                between_reads_(state_);
            }
            return std::pair(
                kvstore::QueryAnswer{kvstore::Status::ok, kvstore::encode_range_result(state_.read(range))},
                kvstore::Revision(1'000'000));
        });
    }
    JournalReader reader_of(JournalState state, JournalValues values = JournalValues::included,
                            Edit between_reads = {}) {
        {
            const std::lock_guard lock(mutex_);
            state_ = std::move(state);
            between_reads_ = std::move(between_reads);
            seen_.clear();
        }
        return JournalReader::open(*client_, bytes_of("p/"), values).value();
    }
    std::size_t reads() {
        const std::lock_guard lock(mutex_);
        return seen_.size();
    }
    static std::string outcome(const JournalAnswer<void>& answer) { return answer ? "ok" : answer.error().cause.why; }

    std::mutex mutex_;
    JournalState state_;
    Edit between_reads_;
    std::set<std::string> seen_;
    client::test::LoopbackCluster cluster_;
    std::unique_ptr<client::Client> client_ = [this] {
        client::ClientOptions restored = cluster_.options();
        restored.cluster.genesis_cluster.bytes[0] = 1;
        return client::Client::open(restored).value();
    }();
};

TEST_F(AuditJournalReader, comparing_the_change_journal_with_the_stored_keys_detects_tampering) {
    using S = JournalState;
    const auto forge = [](const std::string& key) {
        return [key](S& s) { s.keys[key] = honest_journal("forged").keys[key]; };
    };
    const std::vector<std::tuple<std::string, bool, Edit>> edits = {
        {"ok", false, [](S&) {}},
        {"p/a differs", true, [](S& s) { s.keys["p/a"].value = bytes_of("9"); }},
        {"p/a differs", false, [](S& s) { s.keys["p/a"].revision = kvstore::Revision(999); }},
        {"approvers of p/a differ", true, [](S& s) { s.keys["p/a"].seal = {kvstore::seal_approved, "", {}, {"b"}}; }},
        {"older than entry 1", false, [](S& s) { s.imitate(S::entry(7), kvstore::seal_system); }},
        {"p/c is absent", false, [](S& s) { s.keys.erase("p/c"); }},
        {"p/b exists, but was removed", false, [](S& s) { s.store("p/b", {}); }},
        {"p/z exists, but has no history", false, [](S& s) { s.store("p/z", {}); }},
        {"entry 3 is missing", false, [](S& s) { s.keys.erase(S::entry(3)); }},
        {"has no entry", false, [](S& s) { s.keys.erase(S::entry(6)); }},
        {"copy of entry 3 is missing", false, [](S& s) { s.keys.erase(S::copy("p/b", 3)); }},
        {"entry 2 does not have the hash", false, forge(S::entry(2))},
        {"differs from its copy", true, forge(S::copy("p/a", 2))},
        {"is invalid", true, [](S& s) { s.keys[S::copy("p/a", 2)].value.back() = '9'; }},
        {"older than entry 1", false, [](S& s) { s.imitate(S::copy("p/a", 9), kvstore::seal_system); }},
        {"without an erasure", true, [](S& s) {
             s.store(S::copy("p/a", 2), kvstore::encode_journal_copy(s.keys[S::entry(2)].value, std::nullopt));
         }}};
    for (const auto& [expected, needs_values, edit] : edits) {
        JournalState state = honest_journal();
        edit(state);
        const std::string found = outcome(reader_of(state).compare_with_state());
        EXPECT_NE(found.find(expected), std::string::npos) << expected << ": " << found;
        EXPECT_EQ(outcome(reader_of(state, JournalValues::omitted).compare_with_state()), needs_values ? "ok" : found);
    }
}

TEST_F(AuditJournalReader, journal_verification_during_concurrent_writes_detects_tampering_without_false_alarms) {
    for (unsigned seed = 0; seed < 40; ++seed) {
        Edit write = [random = std::mt19937(seed), left = 40](JournalState& state) mutable {
            const std::string key = "p/" + std::string(1, static_cast<char>('d' + random() % 9));
            if (left-- > 0) {
                state.append(state.keys.contains(key) && random() % 2 == 0 ? Kind::deletion : Kind::put, key, "v");
            }
        };
        JournalState state = honest_journal();
        for (int i = 0; i < 10; ++i) {
            write(state);
        }
        if (seed % 3 == 0) {
            state.store("p/ff", {});
        }
        const auto values = seed % 2 == 0 ? JournalValues::included : JournalValues::omitted;
        EXPECT_EQ(outcome(reader_of(state, values, write).compare_with_state()),
                  seed % 3 == 0 ? "the key p/ff exists, but has no history" : "ok")
            << seed;
    }
}

TEST_F(AuditJournalReader, verification_detects_a_value_removed_from_the_history_of_a_key_that_is_being_updated) {
    JournalState state = honest_journal();
    state.store(JournalState::copy("p/a", 2),
                kvstore::encode_journal_copy(state.keys[JournalState::entry(2)].value, std::nullopt));
    const Edit write = [left = 20](JournalState& now) mutable {
        if (left-- > 0) {
            now.append(Kind::put, "p/a");
        }
    };
    EXPECT_EQ(outcome(reader_of(state, JournalValues::included, write).compare_with_state()),
              "in the history of p/a, entry 2 has lost its value without an erasure");
}

TEST_F(AuditJournalReader, resuming_from_a_lost_or_rewritten_entry_fails_as_diverged) {
    JournalState longer = honest_journal();
    longer.append(Kind::put, "p/d");
    for (JournalPosition position : {longer.head, honest_journal("forged").head, JournalPosition{UINT64_MAX}}) {
        const auto read = reader_of(honest_journal()).read_page(position, 6, [](JournalChange&) { ADD_FAILURE(); });
        ASSERT_FALSE(read);
        EXPECT_EQ(read.error().kind, JournalFailure::Kind::diverged);
    }
}

TEST_F(AuditJournalReader, a_value_that_does_not_match_the_hash_chain_is_not_delivered) {
    JournalState state = honest_journal();
    state.keys[JournalState::copy("p/a", 2)] = honest_journal("forged").keys[JournalState::copy("p/a", 2)];
    JournalPosition position;
    EXPECT_EQ(outcome(reader_of(state).read_page(position, 6, [](JournalChange&) {})), "entry 2 differs from its copy");
    EXPECT_EQ(position.number, 1U);
}

TEST_F(AuditJournalReader, reading_a_new_journal_entry_does_not_reread_the_older_entries) {
    JournalState state = honest_journal();
    for (int i = 0; i < 300; ++i) {
        state.append(Kind::put, "p/old");
    }
    JournalPosition position = state.head;
    state.append(Kind::put, "p/new", "x");
    const JournalReader reader = reader_of(state);
    EXPECT_TRUE(reader.read_page(position, reader.head().value().number,
                                 [](JournalChange& change) { EXPECT_EQ(change.value, bytes_of("x")); }));
    EXPECT_EQ(position, state.head);
    EXPECT_EQ(reads(), 4U);
}

TEST_F(AuditJournalReader, journal_values_fetched_in_batches_are_still_checked_for_forged_or_missing_ones) {
    const auto numbered = [](const std::string& value) {
        JournalState state;
        state.append(Kind::rule);
        for (int i = 100; i < 400; ++i) {
            state.append(Kind::put, "p/" + std::to_string(i), value + std::to_string(i));
        }
        return state;
    };
    JournalState state = numbered("p/");
    const auto read_all = [&] {
        JournalPosition position;
        return outcome(reader_of(state).read_page(position, state.head.number, [](JournalChange& change) {
            EXPECT_EQ(change.value.value_or(Bytes()), change.entry.key);
        }));
    };
    EXPECT_EQ(read_all(), "ok");
    EXPECT_LT(reads(), 250U);
    const std::string copy = JournalState::copy("p/110", 12);
    state.keys[copy] = numbered("forged").keys[copy];
    EXPECT_EQ(read_all(), "entry 12 differs from its copy");
    state.keys.erase(copy);
    EXPECT_EQ(read_all(), "the copy of entry 12 is missing");
}

TEST_F(AuditJournalReader, ignores_keys_that_look_like_journal_entries_but_were_written_before_the_journal_began) {
    JournalState state = honest_journal();
    for (const std::uint64_t number : {3U, 7U, 8U, 9U, 10U}) {
        state.imitate(JournalState::copy("p/a", number));
        state.imitate(JournalState::entry(number) + (number == 3 ? "x" : ""));
    }
    const JournalReader reader = reader_of(state);
    EXPECT_EQ(reader.head().value(), state.head);
    EXPECT_EQ(outcome(reader.compare_with_state()), "ok");
    std::string values;
    EXPECT_TRUE(
        read_key_history(*client_, view_of("p/"), view_of("p/a"), JournalValues::included, [&](JournalChange& change) {
            values += text_of(change.value.value());
            return true;
        }));
    EXPECT_EQ(values, "31");
}

}  // namespace
}  // namespace loyal::proof
