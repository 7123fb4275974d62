#include "replica/links/epoch_watch.h"

#include <algorithm>
#include <utility>

namespace loyal::replica {
namespace {

constexpr std::chrono::milliseconds first_poll_after{200};  // A normal connection is up by then.
constexpr std::chrono::milliseconds poll_pause_max{1'000};
constexpr std::uint64_t poll_timeout_ms = 3'000;

}  // namespace

EpochWatch::EpochWatch(boost::asio::io_context& loop, const consensus::Membership& membership,
                       const crypto::PublicKey& key, std::uint16_t peer_port,
                       std::function<void(ByteView epoch_certificates)> offered)
    : loop_(loop), membership_(membership), key_(key), peer_port_(peer_port), offered_(std::move(offered)) {
    stranger_.pause = poll_pause_max;
}

void EpochWatch::look(const std::set<Address>& addresses, bool alone) {
    alone_ = alone;
    std::erase_if(posts_, [&](const auto& each) { return !addresses.contains(each.first); });
    for (const Address& address : addresses) {
        const auto [post, is_new] = posts_.try_emplace(address);
        if (is_new) {
            post->second.due = Clock::now() + first_poll_after;
        }
        send(post->second, address);
    }
}

void EpochWatch::poll_now(const Address& address) {
    send(posts_[address], address);
}

void EpochWatch::send(Post& post, const Address& address) {
    if (post.scout.is_out() || Clock::now() < post.due) {
        return;
    }
    post.due = Clock::now() + post.pause;
    post.pause = std::min(2 * post.pause, poll_pause_max);
    post.scout.fetch(loop_, address.first, address.second,
                     {membership_.context.cluster_id, membership_.epoch(), peer_port_}, poll_timeout_ms,
                     [this, &post](const Result<net::EpochAnswer>& answer) {
                         post.key = answer ? std::optional(answer->key) : std::nullopt;
                         if (answer && !answer->epoch_certificates.empty()) {
                             offered_(answer->epoch_certificates);
                         }
                     });
}

std::optional<crypto::PublicKey> EpochWatch::who_is_at(const Address& address) const {
    const auto post = posts_.find(address);
    return post == posts_.end() ? std::nullopt : post->second.key;
}

// All peers that this replica knows may have been replaced. So if an isolated replica is polled by one in a later
// epoch, it polls that replica in return.
Bytes EpochWatch::answer(ByteView query, const std::string& from_host, const std::function<Bytes(Bytes)>& filter) {
    const auto decoded = net::decode_epoch_query(query);
    if (!decoded) {
        return {};
    }
    if (alone_ && decoded->cluster_id == membership_.context.cluster_id && decoded->known > membership_.epoch() &&
        decoded->peer_port != 0) {
        send(stranger_, {from_host, decoded->peer_port});
    }
    Bytes answer = net::answer_epoch_query(*decoded, membership_, key_);
    constexpr std::size_t page_at = sizeof key_.bytes + sizeof decoded->known.value;
    if (answer.size() >= page_at) {
        const Bytes page = filter(Bytes(answer.begin() + page_at, answer.end()));
        answer.resize(page_at);
        answer.insert(answer.end(), page.begin(), page.end());
    }
    return answer;
}

void EpochWatch::stop() {
    posts_.clear();
    stranger_.scout.cancel();
    alone_ = false;
}

}  // namespace loyal::replica
