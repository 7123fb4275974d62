// The Byzantine behavior `stale-reads`: responds to each read with the result that it returned the first time it saw
// the same query, as if it served reads from an old snapshot. The response carries the current height and lock and a
// digest that matches the old result. A query that it has not seen before gets the correct result.
#include <deque>

#include "faults/traitors/behaviours.h"
#include "kvstore/operation/operation.h"
#include "kvstore/tree/read_result.h"

namespace loyal::faults {
namespace {

constexpr std::size_t open_reads_max = 4096;
constexpr std::size_t answers_max = 512;
constexpr std::size_t answers_bytes_max = std::size_t{8} << 20U;

class StaleReads final : public FaultModel {
 public:
    [[nodiscard]] bool from_client(const consensus::ClientId& client, const wire::Read& request) override;
    [[nodiscard]] std::vector<wire::ReplicaMessage> to_client(const consensus::ClientId& client,
                                                              wire::ReplicaMessage message) override;

 private:
    using ReadKey = std::pair<consensus::ClientId, std::uint64_t>;
    void remember(const Bytes& query, const Bytes& result);

    std::map<ReadKey, Bytes> open_;  // encoded query of each pending read, by client and nonce
    std::deque<ReadKey> open_order_;
    std::map<Bytes, Bytes> answers_;  // first result of each query
    std::deque<Bytes> answers_order_;
    std::size_t answers_bytes_ = 0;
};

bool StaleReads::from_client(const consensus::ClientId& client, const wire::Read& request) {
    const ReadKey key{client, request.nonce};
    if (open_.insert_or_assign(key, kvstore::encode_query(request.query)).second) {
        open_order_.push_back(key);
    }
    if (open_order_.size() > open_reads_max) {
        open_.erase(open_order_.front());
        open_order_.pop_front();
    }
    return true;
}

// Stores the first result of a query. When the cache is full, the oldest queries are evicted and get one fresh result.
void StaleReads::remember(const Bytes& query, const Bytes& result) {
    if (!answers_.emplace(query, result).second) {
        return;
    }
    answers_order_.push_back(query);
    answers_bytes_ += query.size() + result.size();
    while (answers_.size() > answers_max || answers_bytes_ > answers_bytes_max) {
        const auto oldest = answers_.find(answers_order_.front());
        answers_bytes_ -= oldest->first.size() + oldest->second.size();
        answers_.erase(oldest);
        answers_order_.pop_front();
    }
}

std::vector<wire::ReplicaMessage> StaleReads::to_client(const consensus::ClientId& client,
                                                        wire::ReplicaMessage message) {
    auto* reply = std::get_if<wire::ReadReply>(&message);
    const auto query = reply == nullptr ? open_.end() : open_.find({client, reply->nonce});
    if (query != open_.end()) {
        if (const auto old = answers_.find(query->second); old != answers_.end()) {
            reply->digest = kvstore::read_digest(old->second);
            if (reply->result) {
                reply->result = old->second;
            }
        } else if (reply->result) {
            remember(query->second, *reply->result);
        }
    }
    return one(std::move(message));
}

}  // namespace

const BehaviourKind traitors::stale_reads{
    {"stale-reads", "", "responds to each read with the result that it first returned for that read",
     "answers with old values"},
    make<StaleReads>,
    nullptr,
    {"a read of a key, then a write to that key, and the same read again"}};

}  // namespace loyal::faults
