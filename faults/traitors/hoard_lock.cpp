// The Byzantine behavior `hoard-lock`: hides a lock and reveals it in a later view change. As primary, the replica
// sends each block to just enough peers to form a quorum with itself, sends a conflicting block to the rest, and
// withholds its votes. It is then the only replica that can prove that the block was prepared. It stays out of the next
// view change, but sends its VIEW-CHANGE with the lock to all peers in advance of every later one. A block that the
// others have abandoned thus becomes the base of a new view. The Byzantine replica serves no blocks, so the correct
// replicas that voted for this one must still be able to find it.
#include <algorithm>

#include "consensus/quorum.h"
#include "faults/traitors/behaviours.h"
#include "faults/traitors/tools.h"

namespace loyal::faults {
namespace {

using consensus::View;
using consensus::ViewChange;

class HoardLock final : public FaultModel {
 public:
    explicit HoardLock(const FaultContext& context)
        : context_(context),
          signer_(context_),
          watch_(context_),
          twins_(context_, retell),
          others_(others_of(context_)),
          interval_(context.heartbeat_ms) {}

    [[nodiscard]] std::vector<PeerSend> to_peer(PeerSend send) override;
    [[nodiscard]] TraitorActions tick(std::uint64_t now_ms) override;

 private:
    // Returns true for the peers that receive the real block. Together with this replica they form a quorum.
    [[nodiscard]] bool is_chosen(consensus::ReplicaIndex peer) const {
        const auto place = std::ranges::find(others_, peer) - others_.begin();
        return static_cast<std::size_t>(place) + 1 < context_.membership.quorum().q;
    }
    [[nodiscard]] std::vector<PeerSend> split(PeerSend send, const consensus::Propose& propose);
    [[nodiscard]] std::vector<PeerSend> change_view(PeerSend send, const ViewChange& change);

    FaultContext context_;
    UnguardedSigner signer_;
    ViewWatch watch_;
    Twins twins_;
    std::vector<consensus::ReplicaIndex> others_;
    Interval interval_;
    std::optional<ViewChange> secret_;  // the withheld VIEW-CHANGE that carries the lock
};

std::vector<PeerSend> HoardLock::to_peer(PeerSend send) {
    watch_.sent(send.message);
    if (const auto* propose = std::get_if<consensus::Propose>(&send.message)) {
        return split(send, *propose);
    }
    if (const auto* change = std::get_if<ViewChange>(&send.message)) {
        return change_view(send, *change);
    }
    if (const auto* vote = std::get_if<consensus::Vote>(&send.message);
        vote != nullptr && leads(context_, vote->view)) {
        return {};
    }
    if (const auto* beat = std::get_if<consensus::Heartbeat>(&send.message);
        beat != nullptr && secret_ && beat->committed >= secret_->lock.block.height) {
        secret_.reset();  // too late: a block has been committed at that height
    }
    return std::holds_alternative<consensus::Blocks>(send.message) ? std::vector<PeerSend>() : one(std::move(send));
}

std::vector<PeerSend> HoardLock::split(PeerSend send, const consensus::Propose& propose) {
    if (leads(context_, propose.block->header.view) && !is_chosen(send.to)) {
        const consensus::BlockPtr twin = twins_.of(propose.block, context_.signer);
        return twin ? one(PeerSend{send.to, consensus::Propose{twin, propose.committed}}) : std::vector<PeerSend>();
    }
    return one(std::move(send));
}

std::vector<PeerSend> HoardLock::change_view(PeerSend send, const ViewChange& change) {
    const auto& proof = change.certificate;
    if (!proof || !leads(context_, proof->view)) {
        return one(std::move(send));
    }
    secret_ = change;
    return change.new_view == proof->view.next() ? std::vector<PeerSend>() : one(std::move(send));
}

TraitorActions HoardLock::tick(std::uint64_t now_ms) {
    TraitorActions actions;
    if (secret_ && watch_.entered() > secret_->certificate->view && interval_.due(now_ms)) {
        secret_->new_view = watch_.entered().next();
        send_to_all(context_, signer_.sign(*secret_), actions.sends);
    }
    return actions;
}

}  // namespace

const BehaviourKind traitors::hoard_lock{
    {"hoard-lock", "", "as primary, hides a block's prepare certificate and reveals it in a later view change",
     "sits on a decision"},
    make<HoardLock>,
    nullptr,
    {"a write", true}};

}  // namespace loyal::faults
