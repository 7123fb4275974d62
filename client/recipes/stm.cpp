#include "client/recipes/stm.h"

#include <map>
#include <tuple>
#include <utility>

#include "client/recipes/pause.h"
#include "crypto/random.h"

namespace loyal::client {

namespace {

// Each key that is known at `revision`, with its item if it exists.
struct StmSnapshot {
    std::optional<kvstore::Revision> revision;
    std::map<std::string, std::optional<kvstore::Item>, std::less<>> keys;

    void add(std::string key, kvstore::RangeResult read) {
        keys.emplace(std::move(key), read.items.empty() ? std::nullopt : std::optional(std::move(read.items.front())));
    }
};

class StmRun final : public Stm {
 public:
    StmRun(Client& client, const CallOptions& call, StmSnapshot known)
        : client_(client), call_(call), snapshot_(std::move(known)) {}

    std::optional<std::string> get(std::string_view key) override {
        if (const auto written = writes_.find(key); written != writes_.end()) {
            const auto* put = std::get_if<kvstore::Put>(&written->second);
            if (put == nullptr || !put->keep_value) {
                return put != nullptr ? std::optional(string_of(put->value)) : std::nullopt;
            }
        }
        if (!snapshot_.keys.contains(key)) {
            fetch(key);
        }
        const std::optional<kvstore::Item>& item = snapshot_.keys.find(key)->second;
        reads_.emplace(key, item ? item->revision : kvstore::Revision());
        return item.transform([](const kvstore::Item& found) { return string_of(found.value); });
    }
    // A transaction can write each key only once, so a later write replaces an earlier one, except for what it keeps.
    void put(kvstore::Put put) override {
        std::string key = string_of(put.key);
        if (const auto earlier = writes_.find(key); earlier != writes_.end() && (put.keep_value || put.keep_lease)) {
            const auto* kept = std::get_if<kvstore::Put>(&earlier->second);
            if (kept == nullptr) {
                end({Verdict::refused, kvstore::Status::not_found, "a put keeps the value or lease of an erased key"});
            }
            if (put.keep_value) {
                std::tie(put.value, put.keep_value) = std::tie(kept->value, kept->keep_value);
            }
            if (put.keep_lease) {
                std::tie(put.lease, put.ttl_ms, put.keep_lease) = std::tie(kept->lease, kept->ttl_ms, kept->keep_lease);
            }
        }
        put.fence = put.fence ? put.fence : fence_of(key);
        writes_.insert_or_assign(std::move(key), std::move(put));
    }
    void erase(std::string_view key) override {
        writes_.insert_or_assign(std::string(key), kvstore::Delete{.key = bytes_of(key), .fence = fence_of(key)});
    }
    [[noreturn]] void abort(std::string why) override {
        end({Verdict::refused, kvstore::Status::mismatch, std::move(why), revision()});
    }

    [[nodiscard]] Answer<void> run(const std::function<void(Stm&)>& body) {
        try {
            body(*this);
        } catch (const Ended&) {  // NOLINT(bugprone-empty-catch): `failure_` has the cause
        }
        return failure_ ? std::unexpected(*failure_) : Answer<void>();
    }
    [[nodiscard]] bool has_writes() const { return !writes_.empty(); }
    [[nodiscard]] kvstore::Revision revision() const { return snapshot_.revision.value_or(kvstore::Revision()); }

    // After a conflict, the transaction reads the same keys again, so that the next run usually needs no request.
    [[nodiscard]] kvstore::Txn transaction() const {
        kvstore::Txn txn;
        for (const auto& [key, modified] : reads_) {
            txn.compares.push_back(
                {bytes_of(key), kvstore::CompareTarget::modified, kvstore::Relation::equal, modified.value, {}});
            txn.otherwise.emplace_back(kvstore::Range{bytes_of(key)});
        }
        for (const auto& [key, write] : writes_) {
            txn.then.push_back(write);
        }
        return txn;
    }
    // The replicas omit results that are too large.
    [[nodiscard]] StmSnapshot snapshot_after(kvstore::TxnResult conflict, kvstore::Revision at) const {
        StmSnapshot snapshot{at, {}};
        if (conflict.parts && conflict.parts->size() == reads_.size()) {
            auto part = conflict.parts->begin();
            for (const auto& [key, modified] : reads_) {
                if (auto* read = std::get_if<kvstore::RangeResult>(&*part++); read != nullptr && !read->more) {
                    snapshot.add(key, std::move(*read));
                }
            }
        }
        return snapshot;
    }

 private:
    struct Ended {};

    [[noreturn]] void end(Failure failure) {
        failure_ = failure_.value_or(std::move(failure));
        throw Ended();
    }

    [[nodiscard]] std::optional<kvstore::Fence> fence_of(std::string_view key) const {
        const auto write = writes_.find(key);
        if (write == writes_.end()) {
            return std::nullopt;
        }
        const auto* put = std::get_if<kvstore::Put>(&write->second);
        return put != nullptr ? put->fence : std::get<kvstore::Delete>(write->second).fence;
    }

    // The first read chooses the revision. Without `exact_revision`, a Byzantine replica could choose it.
    void fetch(std::string_view key) {
        if (snapshot_.revision == kvstore::Revision(0)) {
            return snapshot_.add(std::string(key), {});  // The store is new, and a read cannot name that revision.
        }
        CallOptions call = call_;
        call.exact_revision = !snapshot_.revision;
        ReadResult read =
            client_.read_sync(kvstore::Range{.begin = bytes_of(key), .revision = snapshot_.revision}, call);
        if (Answer<void> answer = answer_to(read); !answer) {
            end(std::move(answer.error()));
        }
        snapshot_.revision = snapshot_.revision.value_or(read.revision);
        snapshot_.add(std::string(key), std::move(read.range));
    }

    Client& client_;
    const CallOptions& call_;
    StmSnapshot snapshot_;
    std::map<std::string, kvstore::Revision> reads_;  // The revision of each key's last change, or 0.
    std::map<std::string, kvstore::TxnOperation, std::less<>> writes_;
    std::optional<Failure> failure_;
};

// Resumes on the client's thread, so that a busy caller cannot miss the time for it.
void wait_for_outcome(Client& client, const std::stop_token& stop, const OnWrite& done, const WriteResult& written) {
    if (!written.pending || !written.timed_out || written.denied || stop.stop_requested()) {
        return done(written);
    }
    client.resume(written.pending, std::bind_front(wait_for_outcome, std::ref(client), stop, done),
                  {.timeout_ms = UINT64_MAX, .stop = stop});
}

}  // namespace

Answer<kvstore::Revision> transact(Client& client, const std::function<void(Stm&)>& body, const CallOptions& call) {
    assert_may_block(client);
    StmSnapshot known;
    for (unsigned conflicts = 0;; ++conflicts) {
        // Random pauses of up to 128 ms keep the callers that contend for a key from wasting most of the commits.
        if (conflicts > 2) {
            pause_for(std::chrono::microseconds(crypto::random_u64() % (1'000U << std::min(conflicts, 7U))), call.stop);
            known = {};
        }
        StmRun run(client, call, std::exchange(known, {}));
        if (Answer<void> ran = run.run(body); !ran) {
            if (ran.error().status != kvstore::Status::compacted) {
                return std::unexpected(std::move(ran.error()));
            }
            continue;
        }
        if (!run.has_writes()) {
            return run.revision();
        }
        const auto written = wait_for_callback<WriteResult>(client, [&](const OnWrite& done) {
            client.write(run.transaction(), std::bind_front(wait_for_outcome, std::ref(client), call.stop, done), call);
        });
        TRY(answer_to(written));
        kvstore::TxnResult result =
            TRY(kvstore::decode_txn_result(written.outcome.result).transform_error(undecodable));
        if (result.succeeded) {
            return written.outcome.revision;
        }
        known = run.snapshot_after(std::move(result), written.outcome.revision);
    }
}

}  // namespace loyal::client
