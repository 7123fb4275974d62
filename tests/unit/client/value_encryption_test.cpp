// The client's encryption layer, on top of the reference model of the store.
#include "client/value_encryption.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <deque>

#include "client/recipes/answer.h"
#include "crypto/encrypted_value.h"
#include "crypto/keyring_file.h"
#include "sim/checkers/reference_model.h"
#include "tests/unit/base/temporary_directory.h"
#include "tests/unit/kvstore/state/operation_generator.h"

namespace loyal::client {
namespace {

using kvstore::Status;
using testing::HasSubstr;

sim::ReferenceModel::Answer execute(sim::ReferenceModel& model, const kvstore::Operation& operation) {
    model.begin_block(consensus::Hlc(1, 0));
    auto answer = model.apply(operation, {});
    model.end_block();
    return answer;
}

// A client whose requests each take 1 ms, and are served one at a time.
struct EncryptingClient {
    explicit EncryptingClient(std::optional<std::string_view> prefix = "s/") {
        if (prefix) {
            keyring = crypto::Keyring::generate({});
            EXPECT_TRUE(keyring.add_prefix(view_of(*prefix)));
            EXPECT_TRUE(layer.use_keyring(keyring));
        }
    }

    void serve_write(const kvstore::Operation& operation, const OnWrite& done) {
        before_write();
        sent.push_back(operation);
        const auto answer = execute(store, operation);
        WriteResult result;
        result.outcome.status = answer.status;
        result.outcome.result = answer.result;
        result.outcome.revision = store.revision();
        done(loses_responses ? WriteResult{Certainty::maybe_applied, {}, {}, "timed out"} : result);
    }
    void serve_read(const kvstore::Query& query, const OnRead& done) const {
        const auto answer = store.query(query);
        ReadResult result;
        result.status = answer.status;
        result.ok = answer.status == Status::ok;
        result.result = answer.result;
        result.revision = store.revision();
        if (result.ok && std::holds_alternative<kvstore::Range>(query)) {
            result.range = kvstore::decode_range_result(answer.result).value();
        }
        done(result);
    }
    void run() {
        for (; !tasks.empty(); tasks.pop_front(), ++now_ms) {
            tasks.front()();
        }
    }

    WriteResult write(kvstore::Operation operation, const CallOptions& call = {}) {
        std::vector<WriteResult> results;
        layer.write(std::move(operation), [&](const WriteResult& result) { results.push_back(result); }, call);
        run();
        EXPECT_EQ(results.size(), 1U);
        return results.at(0);
    }
    ReadResult read(const kvstore::Query& query) {
        std::optional<ReadResult> result;
        OnRead done = [&](const ReadResult& read) { result = read; };
        if (layer.prepare_read(query, done, {})) {
            serve_read(query, done);
        }
        run();
        return result.value();
    }
    std::string get(std::string_view key) {
        return string_of(read(kvstore::Range{bytes_of(key)}).range.items.at(0).value);
    }
    // Writes as another client that has the same keyring.
    void put_directly(const Bytes& key, Bytes value) {
        EXPECT_TRUE(crypto::encrypt_value(keyring, key, value));
        (void)execute(store, kvstore::Put{key, value});
    }

    crypto::Keyring keyring;
    sim::ReferenceModel store;
    std::deque<std::function<void()>> tasks;
    std::vector<kvstore::Operation> sent;
    std::vector<WatchId> unwatched;
    std::function<void()> before_write = [] {};
    bool loses_responses = false;
    std::uint64_t now_ms = 0;
    ValueEncryption layer{{
        .write =
            [this](const kvstore::Operation& operation, const OnWrite& done, const CallOptions&) {
                tasks.emplace_back([this, operation, done] { serve_write(operation, done); });
            },
        .read = [this](const kvstore::Query& query, const OnRead& done,
                       const CallOptions&) { tasks.emplace_back([this, query, done] { serve_read(query, done); }); },
        .unwatch = [this](WatchId id) { unwatched.push_back(id); },
        .post = [this](const std::function<void()>& task) { tasks.push_back(task); },
        .now_ms = [this] { return now_ms; },
        .timeout_ms = 100,
    }};
};

const Bytes secret_key = bytes_of("s/k");

// Both ways to replace the value "old" with "new".
std::vector<kvstore::Operation> conditional_writes() {
    const kvstore::Compare is_old{secret_key, kvstore::CompareTarget::value, kvstore::Relation::equal, 0,
                                  bytes_of("old")};
    return {kvstore::CompareAndSet{secret_key, bytes_of("old"), bytes_of("new")},
            kvstore::Txn{{is_old}, {kvstore::Put{secret_key, bytes_of("new")}}, {}}};
}

// Another client often writes between the read and the write that make up a comparison.
TEST(ClientValueEncryption, random_operations_return_the_same_results_as_without_encryption_despite_concurrent_writes) {
    using namespace kvstore::test;
    std::size_t repeated = 0;
    EXPECT_TRUE(rc::check([&] {
        EncryptingClient client(pick({"", "a"}));
        sim::ReferenceModel plain;
        const OperationGenerator generate([&plain] { return plain.revision(); });
        const auto is_unsupported = [](const std::string& why) {
            return why.find("cannot be sorted") != std::string::npos ||
                   why.find("cannot be compared") != std::string::npos;
        };
        for (int i = 0; i < 40; ++i) {
            const kvstore::Operation operation = generate.operation();
            const auto* cas = std::get_if<kvstore::CompareAndSet>(&operation);
            const auto* txn = std::get_if<kvstore::Txn>(&operation);
            std::optional<kvstore::Put> other;
            if ((cas != nullptr || (txn != nullptr && !txn->compares.empty())) && maybe()) {
                const kvstore::Compare compare =
                    cas != nullptr ? kvstore::Compare{.key = cas->key, .value = cas->expect.value_or(Bytes())}
                                   : txn->compares.front();
                other =
                    kvstore::Put{compare.key.empty() ? secret_key : compare.key, maybe() ? compare.value : Bytes{9}};
            }
            client.sent.clear();
            client.before_write = [&] {
                if (other && client.sent.empty()) {
                    client.put_directly(other->key, other->value);
                }
            };
            const WriteResult result = client.write(operation);
            if (client.sent.empty()) {
                RC_ASSERT(is_unsupported(result.why));
                continue;
            }
            repeated += client.sent.size() - 1;
            // A failed compare-and-set may take effect at its read, before the other write. Its revision shows that.
            const bool is_first = cas != nullptr && result.outcome.revision == plain.revision();
            if (other && !is_first) {
                (void)execute(plain, *other);
            }
            const auto expected = execute(plain, operation);
            RC_ASSERT(result.outcome.revision.value == plain.revision().value);
            RC_ASSERT(result.outcome.status == expected.status);
            RC_ASSERT(result.outcome.result == expected.result);
            if (other && is_first) {
                (void)execute(plain, *other);
            }
            const kvstore::Query query = generate.query();
            const ReadResult read = client.read(query);
            RC_ASSERT(is_unsupported(read.why) || read.result == plain.query(query).result);
        }
    }));
    EXPECT_GT(repeated, 0U);
}

TEST(ClientValueEncryption, requests_contain_no_plaintext_of_written_values_or_of_values_in_comparisons) {
    EncryptingClient client;
    const Bytes marker = bytes_of("plaintext marker");
    const kvstore::Put put{secret_key, marker};
    const kvstore::Compare compare{secret_key, kvstore::CompareTarget::value, kvstore::Relation::less, 0, marker};
    const kvstore::CompareAndSet cas{secret_key, marker, marker};
    const std::vector<kvstore::Operation> operations{
        cas, put, cas, kvstore::Txn{{compare}, {put}, {kvstore::Txn{{compare}, {}, {put}}}}};
    for (const kvstore::Operation& operation : operations) {
        const WriteResult result = client.write(operation);
        const Bytes encoded = kvstore::encode_operation(client.sent.back());
        EXPECT_EQ(text_of(encoded).find(text_of(marker)), std::string_view::npos);
        ASSERT_TRUE(result.stored);
        EXPECT_EQ(kvstore::encode_operation(result.stored->operation), encoded);
    }
    EXPECT_EQ(client.sent.size(), operations.size());
}

TEST(ClientValueEncryption, encrypts_the_value_of_a_lock) {
    EncryptingClient client, stranger(std::nullopt);
    const Bytes value = bytes_of("leader");
    const kvstore::LeaseId lease(
        kvstore::decode_count(client.write(kvstore::LeaseGrant{5'000}).outcome.result).value());
    ASSERT_EQ(client.write(kvstore::LockAcquire{secret_key, lease, value}).verdict(), Verdict::success);
    EXPECT_TRUE(crypto::has_encrypted_value_marker(std::get<kvstore::LockAcquire>(client.sent.back()).value));
    const kvstore::LockQuery query{secret_key};
    for (const Bytes& result : {client.read(query).result, client.write(query).outcome.result}) {
        EXPECT_EQ(kvstore::decode_lock_report(result).value().queue.at(0).value, value);
    }
    stranger.store = client.store;
    EXPECT_TRUE(stranger.read(query).undecryptable);
    EXPECT_TRUE(stranger.write(query).undecryptable);
}

TEST(ClientValueEncryption, compare_and_swap_succeeds_even_if_another_writer_re_encrypts_the_expected_value) {
    for (const kvstore::Operation& operation : conditional_writes()) {
        EncryptingClient client;
        client.put_directly(secret_key, bytes_of("old"));
        client.before_write = [&] {
            if (client.sent.size() < 2) {
                client.put_directly(secret_key, bytes_of("old"));
            }
        };
        EXPECT_EQ(client.write(operation).verdict(), Verdict::success);
        EXPECT_EQ(client.sent.size(), 3U);
        EXPECT_EQ(client.get("s/k"), "new");
    }
}

TEST(ClientValueEncryption, a_conditional_write_fails_as_not_applied_if_the_compared_key_keeps_being_rewritten) {
    for (const kvstore::Operation& operation : conditional_writes()) {
        EncryptingClient client;
        client.before_write = [&] { client.put_directly(secret_key, bytes_of("old")); };
        client.before_write();
        const WriteResult result = client.write(operation, {.timeout_ms = 20});
        EXPECT_EQ(result.verdict(), Verdict::not_applied);
        EXPECT_THAT(result.why, HasSubstr("kept changing"));
        EXPECT_LE(client.now_ms, 22U);
        EXPECT_EQ(client.get("s/k"), "old");
    }
}

TEST(ClientValueEncryption, never_repeats_a_write_whose_outcome_is_unknown) {
    for (const kvstore::Operation& operation : conditional_writes()) {
        EncryptingClient client;
        client.put_directly(secret_key, bytes_of("old"));
        client.loses_responses = true;
        EXPECT_EQ(client.write(operation).verdict(), Verdict::maybe_applied);
        EXPECT_EQ(client.sent.size(), 1U);
    }
}

TEST(ClientValueEncryption, a_conditional_write_on_an_encrypted_value_is_not_reordered_with_earlier_or_later_writes) {
    const CallOptions ordered{.order = Order::after_earlier_puts};
    for (const kvstore::Operation& operation : conditional_writes()) {
        EncryptingClient client;
        client.before_write = [&] {  // An earlier put, which the first read overtakes.
            if (client.sent.empty()) {
                client.put_directly(secret_key, bytes_of("old"));
            }
        };
        client.layer.write(operation, [](const WriteResult&) {}, ordered);
        EXPECT_EQ(client.write(kvstore::Delete{secret_key}, ordered).verdict(), Verdict::not_applied);
        EXPECT_EQ(client.get("s/k"), "new");
        EXPECT_EQ(client.write(kvstore::Delete{secret_key}, ordered).verdict(), Verdict::success);
    }
}

TEST(ClientValueEncryption, reading_plaintext_under_an_encrypted_prefix_fails_and_reports_if_the_txn_was_applied) {
    EncryptingClient client;
    ASSERT_EQ(client.write(kvstore::Put{secret_key, {}}, {.raw_values = true}).verdict(), Verdict::success);
    const kvstore::Range get{secret_key};
    EXPECT_TRUE(client.read(get).undecryptable);
    EXPECT_TRUE(client.read(kvstore::Range{.begin = secret_key, .keys_only = true}).ok);
    std::vector<kvstore::Operation> operations = conditional_writes();
    operations.insert(operations.end(), {get, kvstore::Txn{{}, {get}, {}}});
    for (const kvstore::Operation& operation : operations) {
        const WriteResult result = client.write(operation);
        EXPECT_EQ(result.verdict(), Verdict::refused);
        EXPECT_TRUE(result.undecryptable);
        EXPECT_THAT(result.why, HasSubstr("is plaintext"));
    }
    const WriteResult applied = client.write(kvstore::Txn{{}, {get, kvstore::Put{secret_key, bytes_of("v")}}, {}});
    EXPECT_EQ(applied.verdict(), Verdict::maybe_applied);
    EXPECT_THAT(applied.why, HasSubstr("was applied at revision 2"));
    EXPECT_TRUE(answer_to(applied).error().applied);
    EXPECT_EQ(client.get("s/k"), "v");
}

TEST(ClientValueEncryption, without_a_keyring_returns_ciphertext_only_on_request) {
    EncryptingClient owner, stranger(std::nullopt);
    owner.put_directly(secret_key, bytes_of("v"));
    stranger.store = owner.store;
    const kvstore::Range get{secret_key};
    EXPECT_TRUE(stranger.read(get).undecryptable);
    EXPECT_TRUE(stranger.write(kvstore::Txn{{}, {get}, {}}).undecryptable);
    stranger.layer.use_raw_values();
    EXPECT_TRUE(crypto::has_encrypted_value_marker(view_of(stranger.get("s/k"))));
}

TEST(ClientValueEncryption, a_range_read_returns_an_undecryptable_value_as_a_placeholder_that_cannot_be_written_back) {
    const Bytes marker(crypto::encrypted_value_marker.begin(), crypto::encrypted_value_marker.end());
    const Bytes placeholder = bytes_of(crypto::undecryptable_placeholder);
    const kvstore::Range all{bytes_of("s/"), bytes_of("s0")};
    const auto check = [&](EncryptingClient& client) {
        ASSERT_EQ(client.write(kvstore::Put{secret_key, marker}, {.raw_values = true}).verdict(), Verdict::success);
        client.put_directly(bytes_of("s/z"), bytes_of("v"));
        const auto parts = kvstore::decode_txn_result(client.write(kvstore::Txn{{}, {all}, {}}).outcome.result);
        for (const kvstore::RangeResult& range :
             {client.read(all).range, kvstore::decode_range_result(client.write(all).outcome.result).value(),
              std::get<kvstore::RangeResult>(parts.value().parts->at(0))}) {
            ASSERT_EQ(range.items.size(), 2U);
            EXPECT_EQ(range.items[0].value, placeholder);
            EXPECT_EQ(range.items[1].value, bytes_of("v"));
        }
        EXPECT_TRUE(client.read(all).undecryptable);
        EXPECT_TRUE(client.write(all).undecryptable);
        EXPECT_TRUE(client.write(kvstore::Txn{{}, {all}, {}}).undecryptable);
        EXPECT_FALSE(client.read(kvstore::Range{bytes_of("s/z"), bytes_of("s0")}).undecryptable);
        EXPECT_TRUE(client.read(kvstore::Range{secret_key}).undecryptable);
        EXPECT_EQ(client.write(kvstore::Put{secret_key, placeholder}).verdict(), Verdict::refused);

        WatchNews news;
        news.changes.resize(1);
        news.changes[0].key = secret_key;
        news.changes[0].now.version = 1;
        news.changes[0].now.value = marker;
        std::vector<WatchNews> told;
        client.layer.decrypting(WatchId(7), [&](const WatchNews& each) { told.push_back(each); }, Scope())(news);
        ASSERT_EQ(told.size(), 1U);
        EXPECT_EQ(told[0].changes.at(0).now.value, placeholder);
        EXPECT_TRUE(told[0].undecryptable);
        EXPECT_TRUE(client.unwatched.empty());
    };
    EncryptingClient owner, stranger(std::nullopt);
    check(owner);
    check(stranger);
}

TEST(ClientValueEncryption, a_range_read_without_the_decryption_key_fails_or_returns_placeholders_as_configured) {
    const kvstore::Range all{bytes_of("s/"), bytes_of("s0")};
    EncryptingClient owner;
    owner.put_directly(secret_key, bytes_of("v"));
    WatchNews news;
    news.changes.resize(1);
    news.changes[0].key = secret_key;
    news.changes[0].now.id.revision = owner.store.revision();
    news.changes[0].now.version = 1;
    news.changes[0].now.value = kvstore::decode_range_result(owner.store.query(all).result).value().items.at(0).value;
    const auto check = [&](EncryptingClient& client, Undecryptable mode) {
        const bool fails = mode == Undecryptable::fail;
        std::vector<std::string> reports;
        client.store = owner.store;
        client.layer.set_undecryptable(mode, [&](const Error& error) { reports.push_back(error.message); });
        const ReadResult read = client.read(all);
        EXPECT_TRUE(read.undecryptable);
        EXPECT_NE(read.ok, fails);
        EXPECT_EQ(client.write(all).verdict(), fails ? Verdict::refused : Verdict::success);
        EXPECT_EQ(client.write(kvstore::Txn{{}, {all}, {}}).verdict(), fails ? Verdict::refused : Verdict::success);
        EXPECT_EQ(client.write(kvstore::Txn{{}, {kvstore::Put{bytes_of("other"), {}}, all}, {}}).verdict(),
                  fails ? Verdict::maybe_applied : Verdict::success);
        EXPECT_TRUE(client.read(kvstore::Range{.begin = all.begin, .end = all.end, .keys_only = true}).ok);
        const auto told = [&](const WatchNews& each) { EXPECT_EQ(each.changes.empty(), fails); };
        client.layer.decrypting(WatchId(7), told, Scope())(news);
        EXPECT_NE(client.unwatched.empty(), fails);
        EXPECT_EQ(reports, std::vector(fails ? 0U : 5U, client.read(kvstore::Range{secret_key}).why));
    };
    for (const Undecryptable mode : {Undecryptable::placeholder, Undecryptable::fail}) {
        EncryptingClient outdated, stranger(std::nullopt);
        check(outdated, mode);
        check(stranger, mode);
    }
}

TEST(ClientValueEncryption, a_client_that_encrypts_all_values_accepts_plaintext_only_in_the_governance_system_keys) {
    EncryptingClient client("");
    const auto is_rejected = [&](const std::string& name) {
        const Bytes key = bytes_of("!loyal/" + name);
        EXPECT_EQ(client.write(kvstore::Put{key, bytes_of("v")}, {.raw_values = true}).verdict(), Verdict::success);
        return client.read(kvstore::Range{key}).undecryptable;
    };
    const std::string id(64, 'a');
    for (const std::string& name :
         std::vector<std::string>{"rules", "proposals/" + id, "changes/p!/!" + id, "changes/p/!" + id + "/org-a"}) {
        EXPECT_FALSE(is_rejected(name)) << name;
    }
    for (const std::string& name :
         std::vector<std::string>{"mine", "rules/1", "proposals/1", "proposals/" + id + "a", "changes/" + id}) {
        EXPECT_TRUE(is_rejected(name)) << name;
    }
}

TEST(ClientValueEncryption, refuses_a_keyring_that_stops_encrypting_a_prefix) {
    EncryptingClient client;
    EXPECT_FALSE(client.layer.use_keyring(EncryptingClient("s/longer").keyring));
    EXPECT_TRUE(client.layer.use_keyring(EncryptingClient("s").keyring));
}

TEST(ClientValueEncryption, refuses_a_keyring_that_brings_back_a_retired_key) {
    EncryptingClient client;
    crypto::Keyring rotated = client.keyring;
    ASSERT_TRUE(rotated.activate(rotated.add_key().value()));
    ASSERT_TRUE(rotated.remove_key(client.keyring.active()));
    ASSERT_TRUE(client.layer.use_keyring(rotated));
    EXPECT_FALSE(client.layer.use_keyring(client.keyring));
}

TEST(ClientValueEncryption, finds_a_rotated_key_in_the_keyring_file_and_uses_it_only_to_decrypt) {
    const loyal::test::TemporaryDirectory directory;
    const auto path = directory / "app.keyring";
    EncryptingClient client;
    const crypto::EncryptionKeyId first = client.keyring.active();
    ASSERT_TRUE(crypto::write_keyring_file(path, client.keyring));
    ASSERT_TRUE(client.layer.use_keyring(crypto::read_keyring_file(path).value()));
    const auto rotate = [](crypto::Keyring& keyring) { return keyring.activate(keyring.add_key().value()); };
    const kvstore::Range get{secret_key};
    std::vector<kvstore::Operation> operations = conditional_writes();
    operations.insert(operations.end(), {get, kvstore::Txn{{}, {get}, {}}});
    for (const kvstore::Operation& operation : operations) {
        client.keyring = crypto::update_keyring_file(path, rotate).value();
        client.put_directly(secret_key, bytes_of("old"));
        EXPECT_EQ(client.write(operation).verdict(), Verdict::success);
    }
    client.keyring = crypto::update_keyring_file(path, rotate).value();
    client.put_directly(secret_key, bytes_of("v"));
    EXPECT_EQ(client.get("s/k"), "v");
    ASSERT_EQ(client.write(kvstore::Put{secret_key, {}}).verdict(), Verdict::success);
    EXPECT_EQ(crypto::encryption_key_of(std::get<kvstore::Put>(client.sent.back()).value), first);

    ASSERT_TRUE(rotate(client.keyring));  // The file does not get this key.
    client.put_directly(secret_key, bytes_of("v"));
    EXPECT_THAT(client.read(get).why, HasSubstr("not in the keyring"));
    std::filesystem::remove(path);
    EXPECT_THAT(client.read(get).why, HasSubstr("not in the keyring"));
}

TEST(ClientValueEncryption, ends_a_watch_before_the_revision_that_it_cannot_decrypt) {
    EncryptingClient client;
    const auto change = [&](std::uint64_t revision, bool is_encrypted) {
        kvstore::Change made;
        made.key = secret_key;
        made.now.id.revision = kvstore::Revision(revision);
        made.now.version = 1;
        made.now.value = bytes_of("v");
        EXPECT_TRUE(!is_encrypted || crypto::encrypt_value(client.keyring, made.key, made.now.value));
        return made;
    };
    std::vector<WatchNews> told;
    const OnWatch watch = client.layer.decrypting(WatchId(7), [&](const WatchNews& news) { told.push_back(news); });
    WatchNews news;
    news.changes = {change(1, true), change(2, true), change(2, false), change(3, true)};
    news.revision = kvstore::Revision(3);
    watch(news);
    watch(news);
    ASSERT_EQ(told.size(), 2U);
    ASSERT_EQ(told[0].changes.size(), 1U);
    EXPECT_EQ(told[0].changes[0].now.value, bytes_of("v"));
    EXPECT_EQ(told[0].revision.value, 1U);
    EXPECT_EQ(told[1].kind, WatchNews::Kind::ended);
    EXPECT_TRUE(told[1].undecryptable);
    EXPECT_EQ(told[1].revision.value, 2U);
    EXPECT_EQ(client.unwatched, std::vector<WatchId>{WatchId(7)});
}

}  // namespace
}  // namespace loyal::client
