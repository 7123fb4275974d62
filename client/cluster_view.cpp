#include "client/cluster_view.h"

#include <algorithm>
#include <functional>

namespace loyal::client {

using consensus::ReplicaIndex;

ClusterView::ClusterView(const consensus::Membership& cluster, std::uint64_t probe_every_ms)
    : membership(cluster),
      quorum(cluster.quorum()),
      clock(quorum.n, quorum.w),
      distances(quorum, probe_every_ms),
      encrypted(quorum),
      views_(quorum.n) {}

void ClusterView::enter_epoch() {
    const auto believed = clock.estimate_ms(now_ms_);
    quorum = membership.quorum();
    clock = ClusterClock(quorum.n, quorum.w);
    if (believed) {
        clock.at_least(consensus::Hlc(*believed, 0), now_ms_);
    }
    encrypted = PrefixReports(quorum);
    views_.assign(quorum.n, std::nullopt);
    primary_.reset();
}

void ClusterView::remove(ReplicaIndex replica) {
    connected_ &= ~bit_of(replica);
    set_accepts(replica, Accepts::writes);
    views_[replica.value].reset();
    clock.disconnected(replica);
    encrypted.disconnected(replica);
    distances.remove(replica);
    guess_primary();
}

std::string ClusterView::connection_text() const {
    return std::to_string(count_of(connected_)) + " of " + std::to_string(quorum.n) + " replicas connected, " +
           std::to_string(quorum.q) + " are needed" +
           (count_of(connected_) < quorum.w ? std::string("; ") + stale_members_advice : "");
}

void ClusterView::reported(ReplicaIndex from, consensus::View view, consensus::Hlc hlc) {
    clock.report(from, hlc, now_ms_);
    views_[from.value] = view;
    guess_primary();
}

// Uses the w-th highest reported view, because at least one honest replica has reached it. With fewer than w reports
// the highest is as good a guess as any; a wrong guess only costs one retry interval.
void ClusterView::guess_primary() {
    std::vector<consensus::View> known;
    for (const auto& each : views_) {
        if (each) {
            known.push_back(*each);
        }
    }
    view_confirmed_ = known.size() >= quorum.w;
    if (known.empty()) {
        return;
    }
    std::ranges::sort(known, std::greater<>());
    view_ = known[known.size() >= quorum.w ? quorum.w - 1 : 0];
    primary_ = consensus::primary_of(view_, quorum.n);
}

void ClusterView::set_accepts(ReplicaIndex replica, Accepts what) {
    const ReplicaSet bit = bit_of(replica);
    full_ = what != Accepts::writes ? full_ | bit : full_ & ~bit;
    refusing_deletes_ = what == Accepts::nothing ? refusing_deletes_ | bit : refusing_deletes_ & ~bit;
}

}  // namespace loyal::client
