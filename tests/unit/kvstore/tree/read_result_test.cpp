// Pages of stored versions as the results of reads (protocol rule R6).
#include "kvstore/tree/read_result.h"

#include <gtest/gtest.h>

#include <random>
#include <set>

#include "kvstore/state/key_reader.h"
#include "tests/unit/kvstore/tree/stepped_state.h"

namespace loyal::kvstore {
namespace {
namespace version_pages {

using test::must;

class ReadState : public test::SteppedState {
 public:
    explicit ReadState(std::uint8_t version = consensus::feature_version_version_pages,
                       StateFormat format = StateFormat::tree, StateMachineOptions options = test::two_clients())
        : SteppedState(std::move(options), format), version_(version) {}

    void write(const Operation& operation) {
        const std::uint64_t height = (*this)->executed().value + 1;
        test::Submission submission{test::key_of('o'), 1, height, {operation}};
        submission.ack_low = height;
        last_ = test::block_on(last_, {test::envelope_of(submission)}, test::start_ms + height, {}, version_);
        (void)execute(*last_);
    }
    ReadAnswer versions(const Range& range, std::size_t bytes_max = SIZE_MAX, char client = 'r') {
        return must((*this)->read_versions(test::client_of(client), range, bytes_max));
    }

 private:
    std::uint8_t version_;
    consensus::BlockPtr last_;
};

Range any_range(std::mt19937_64& random, Revision newest) {
    Range range{bytes_of("k" + std::to_string(random() % 12))};
    if (random() % 3 != 0) {
        range.end = bytes_of("l");
        range.limit = static_cast<std::uint32_t>(random() % 8);
        range.reverse = random() % 2 == 0;
        if (random() % 2 == 0) {
            range.selection.emplace().order = random() % 4 == 0 ? SortBy::modified : SortBy::key;
        }
    }
    range.keys_only = random() % 10 == 0;
    if (random() % 2 == 0) {
        range.revision = Revision(1 + random() % (newest.value + 1));
    }
    return range;
}

// Returns true if the result was a page of versions.
bool expect_same_result(ReadState& state, const Range& range) {
    const Bytes plain = must(state->read(range)).result;
    const ReadAnswer full = state.versions(range);
    const QueryAnswer decoded = must(decode_read_result(full.result));
    EXPECT_TRUE(encode_query_answer(decoded) == plain);
    EXPECT_EQ(full.digest.has_value(), decoded.status == Status::ok && KeyReader::lists_versions(range));
    if (full.digest) {
        EXPECT_EQ(read_digest(full.result), *full.digest);
        EXPECT_TRUE(state.versions(range, full.result.size()).result == full.result);
        const ReadAnswer confirmation = state.versions(range, full.result.size() - 1);
        EXPECT_TRUE(confirmation.result.empty() && confirmation.digest == full.digest);
        EXPECT_EQ(confirmation.withheld_bytes, full.result.size());
    }
    return full.digest.has_value();
}

TEST(StorageEncodedRangeResponse,
     a_range_response_in_the_storage_encoding_has_the_same_items_as_an_ordinary_range_response) {
    for (std::uint64_t seed = 1; seed <= 6; ++seed) {
        SCOPED_TRACE(seed);
        std::mt19937_64 random(seed);
        StateMachineOptions options = test::two_clients();
        if (seed % 3 == 0) {
            options.work_limits = {64, 100, 5'000};  // Reads of old revisions are interrupted.
        }
        ReadState state(consensus::feature_version_version_pages, StateFormat::tree, options);
        const int steps = seed == 1 ? 40 : 300;
        int pages = 0;
        for (int step = 0; step < steps; ++step) {
            const std::string key = "k" + std::to_string(random() % 12);
            const std::size_t bytes = random() % (seed == 1 ? limits::value_bytes_max : 40);
            state.write(random() % 4 == 0 ? Operation(test::del(key))
                                          : Operation(test::put(key, std::string(bytes, 'v'))));
            if (step == 250) {
                state.write(Compact{Revision(100)});
            }
            if (random() % 8 == 0) {
                state.advance_flush();
            }
            pages += expect_same_result(state, any_range(random, state->revision())) ? 1 : 0;
        }
        EXPECT_GT(pages, steps / 3);
    }
}

TEST(StorageEncodedRangeResponse, the_digest_of_a_range_response_at_a_fixed_revision_is_unchanged_by_later_writes) {
    ReadState state;
    state.write(test::put("k1", "one"));
    state.write(test::put("k2", "two"));
    Range range = test::between("k", "l");
    range.revision = state->revision();
    range.selection.emplace();
    const auto digest = state.versions(range).digest;
    ASSERT_TRUE(digest);
    for (int i = 0; i < 100; ++i) {  // At some point, the range is counted by a scan instead of by the tree.
        state.write(test::put("k1", "later"));
        EXPECT_TRUE(state.versions(range).digest == digest) << i;
    }
}

TEST(StorageEncodedRangeResponse, the_digest_of_a_range_response_changes_with_any_bit_flip_or_length_change) {
    ReadState state;
    for (const char* key : {"k1", "k2", "k3"}) {
        state.write(test::put(key, "value"));
    }
    for (const bool has_total : {false, true}) {
        Range range = test::between("k", "l");
        range.limit = 2;
        range.selection = has_total ? std::optional(Selection{}) : std::nullopt;
        Bytes page = state.versions(range).result;
        std::set<std::string> digests{read_digest(page).hex()};
        for (std::size_t bit = 0; bit < 8 * page.size(); ++bit) {
            Bytes changed = page;
            changed[bit / 8] ^= static_cast<std::uint8_t>(1U << bit % 8);
            EXPECT_TRUE(digests.insert(read_digest(changed).hex()).second) << bit;
        }
        page.push_back(0);
        for (std::size_t size = 0; size <= page.size(); ++size) {
            const ByteView part = ByteView(page).first(size);
            EXPECT_EQ(digests.insert(read_digest(part).hex()).second, size != page.size() - 1);
            EXPECT_EQ(decode_read_result(part).has_value(), size == page.size() - 1);
        }
    }
}

TEST(StorageEncodedRangeResponse,
     range_responses_in_the_storage_encoding_need_state_format_3_and_a_recent_feature_version) {
    ReadState current, earlier(consensus::feature_version_version_pages - 1),
        format_2(consensus::feature_version_version_pages, StateFormat::linked_tables);
    for (ReadState* state : {&current, &earlier, &format_2}) {
        state->write(test::put("k", "v"));
        EXPECT_EQ(state->versions(test::get("k")).digest.has_value(), state == &current);
        EXPECT_EQ(must(decode_read_result(state->versions(test::get("k"), 0, 'x').result)).status, Status::denied);
    }
}

}  // namespace version_pages
}  // namespace
}  // namespace loyal::kvstore
