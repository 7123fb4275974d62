// Encodes and checks the transactions with which Kubernetes updates an object: if the key's mod_revision is the last
// known one, put the new value, else get the key.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <unordered_map>

namespace loyal::etcd_load {

class GuardedUpdates {
 public:
    // Returns a TxnRequest that reads the revisions of the keys in [begin, end), without their values.
    [[nodiscard]] static std::string revisions_request(const std::string& begin, const std::string& end);
    // Remembers the revisions in the response to that request, and returns the number of known keys.
    std::size_t on_revisions(std::string_view response);

    // Returns the TxnRequest that updates a key.
    [[nodiscard]] std::string update_request(const std::string& key, std::string value) const;
    // Remembers the key's current revision. Returns false if the comparison failed.
    [[nodiscard]] bool on_update(const std::string& key, std::string_view response);

 private:
    std::unordered_map<std::string, std::int64_t> revisions_;
};

}  // namespace loyal::etcd_load
