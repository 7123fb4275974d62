#include "replica/workers/defragment_requests.h"

#include <algorithm>
#include <string>

namespace loyal::replica {
namespace {

constexpr std::chrono::milliseconds defragment_reply_within{500};
constexpr std::size_t defragment_ids_max = 256;

}  // namespace

std::uint64_t DefragmentRequests::pass_for(std::uint64_t id, kvstore::Reclaimer& reclaimer) {
    const auto known = std::ranges::find_if(passes_, [id](const auto& one) { return one.first == id; });
    if (known != passes_.end()) {
        return known->second;
    }
    if (passes_.size() == defragment_ids_max) {
        passes_.pop_front();
    }
    return passes_.emplace_back(id, reclaimer.defragment()).second;
}

void DefragmentRequests::reply(kvstore::Reclaimer* reclaimer, Time now, const std::function<std::uint64_t()>& measure) {
    std::optional<std::uint64_t> size;
    std::erase_if(waiting_, [&](const Request& request) {
        Result<std::string> text = std::string(R"({"done":false})");
        if (reclaimer == nullptr) {
            text = fail(Errc::unavailable, "this replica is recovering its state; try again when it has finished");
        } else if (pass_for(request.id, *reclaimer) <= reclaimer->passes()) {
            size = size ? *size : measure();
            text = R"({"done":true,"db_bytes":)" + std::to_string(*size) + "}";
        } else if (now < request.arrived + defragment_reply_within) {
            return false;
        }
        send_({request.link, request.nonce, std::move(text)});
        return true;
    });
}

}  // namespace loyal::replica
