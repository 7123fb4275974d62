// Members is the list of gateways that this gateway reports as the members of an etcd cluster. Clients that synchronize
// their endpoints replace them with this list.
#pragma once

#include <vector>

#include "base/result.h"
#include "crypto/digest.h"
#include "gateway/etcd/etcd.pb.h"

namespace loyal::gateway {

class Members {
 public:
    // Takes the values of --advertise-url and --gateway-urls, which may both be empty.
    [[nodiscard]] static Result<Members> of(const crypto::Digest& cluster_id, const std::string& own_url,
                                            const std::vector<std::string>& urls);

    [[nodiscard]] std::uint64_t own_id() const { return own_id_; }
    // Adds the members to the response for a client that has reached this gateway at `used_url`. Without
    // --gateway-urls, the first call logs a warning.
    void list(const std::string& used_url, etcd::MemberListResponse& response);

 private:
    std::uint64_t own_id_ = 0;
    std::string own_url_;
    std::vector<etcd::Member> group_;
    bool has_warned_ = false;
};

}  // namespace loyal::gateway
