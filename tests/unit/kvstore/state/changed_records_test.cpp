#include "kvstore/state/changed_records.h"

#include <gtest/gtest.h>

#include <map>
#include <random>
#include <string>

namespace loyal::kvstore {
namespace {

// Asked for their order after one change, after a few and after many.
TEST(StateWriteBufferRecords, the_buffer_of_changed_records_matches_std_map_in_lookups_and_key_order) {
    std::mt19937_64 random(3);
    ChangedRecords records;
    std::map<std::string, std::optional<std::string>> model;
    for (const std::size_t changes : {0U, 1U, 1U, 20U, 1U, 3'000U, 5U, 100U, 40U}) {
        for (std::size_t i = 0; i < changes; ++i) {
            const std::string key = std::to_string(random() % 5'000);
            const ChangedRecords::Entry entry = records.at(HashedKey(view_of(key)));
            EXPECT_EQ(entry.is_new, !model.contains(key));
            model[key] = random() % 4 == 0 ? std::nullopt : std::optional(std::to_string(i));
            entry.content = model[key] ? std::optional(bytes_of(*model[key])) : std::nullopt;
        }
        ChangedRecords moved = std::move(records);
        records = std::move(moved);
        auto next = model.begin();
        ASSERT_EQ(records.ordered().size(), model.size());
        for (const ChangedRecords::Record* record : records.ordered()) {
            ASSERT_EQ(string_of(record->key), next->first);
            const std::optional<Bytes>* found = records.find(HashedKey(record->key));
            ASSERT_EQ(found, &record->content);
            ASSERT_EQ(found->has_value(), next->second.has_value());
            ASSERT_TRUE(!*found || string_of(**found) == *next->second);
            ++next;
        }
    }
    EXPECT_EQ(records.find(HashedKey(view_of("absent"))), nullptr);
}

}  // namespace
}  // namespace loyal::kvstore
