// transact() applies a read-modify-write of several keys exactly once, like the software transactional memory (STM) of
// etcd's Go client.
//
//     const auto done = transact(client, [](Stm& stm) {
//         stm.put("visits", std::to_string(std::stoi(stm.get("visits").value_or("0")) + 1));
//     });
#pragma once

#include <string_view>

#include "client/recipes/answer.h"

namespace loyal::client {

// One run of the function that is passed to transact(). Its reads all show one revision of the store, together with its
// own writes, which are buffered. It is not thread-safe.
//
// If a read fails, get() does not return, so the function never mistakes a failure for a missing key. Like abort(), it
// throws an exception of a private type, which transact() catches. The run has failed even if the function catches it.
class Stm {
 public:
    // Returns the key's value, or nullopt if the key does not exist.
    [[nodiscard]] virtual std::optional<std::string> get(std::string_view key) = 0;
    virtual void put(kvstore::Put put) = 0;  // For a put with a lease, a TTL or a fence.
    void put(std::string_view key, std::string_view value) { put({bytes_of(key), bytes_of(value)}); }
    virtual void erase(std::string_view key) = 0;
    // Ends the run without writing anything. transact() fails as `refused`, with Status::mismatch and this message.
    [[noreturn]] virtual void abort(std::string why) = 0;

 protected:
    ~Stm() = default;
};

// Runs `body`, and commits its writes in one transaction unless a key that it has read has changed. After such a
// conflict it runs `body` again, so the function must have no other effects that matter. Returns the revision of the
// commit, or that of the reads (if any) without one. An exception from `body` propagates, and nothing is written.
//
// The timeout of `call` applies to each read, and to sending the commit. Once the commit has been sent, transact()
// waits for its result for as long as Client::resume() can, or until `call.stop` cancels it. Only then is the verdict
// `maybe_applied`, and `body` does not run again. If Client::resume() then returns a result, the writes were applied if
// its TxnResult has `succeeded`. After `not_applied`, it is safe to call transact() again.
[[nodiscard]] Answer<kvstore::Revision> transact(Client& client, const std::function<void(Stm&)>& body,
                                                 const CallOptions& call = {});

}  // namespace loyal::client
