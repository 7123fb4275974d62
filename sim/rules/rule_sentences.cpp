// What each rule requires, in one sentence for a reader who does not know the specification (see protocol_change.h).
#include <algorithm>

#include "sim/rules/protocol_change.h"

namespace loyal::sim {
namespace {

struct SwitchSentence {
    std::string_view name, sentence;
};

// In the order of consensus/rules.cpp.
constexpr SwitchSentence switch_sentences[] = {
    {"8a", "In the crash model, a replica that enters a view locks the block on which the view starts."},
    {"8a-accept",
     "In the crash model, a replica locks each block that it accepts, so that it reports the block in a view change."},
    {"8c",
     "In the crash model, a replica commits up to an announced height only if the primary of its current view "
     "announced it."},
    {"8c-own",
     "In the crash model, a primary announces a height as committed only if the committed block there is the one that "
     "it proposed itself."},
    {"A1-echo", "A replica stops voting when a peer shows it a message that it signed but no longer has on its disk."},
    {"A2", "A replica that may have lost the record of its votes signs nothing until it has recovered."},
    {"A3-proof",
     "A replica tells a peer that lost its disk which view the cluster has reached, with proof, so that the peer stays "
     "out of the views in which it may have voted."},
    {"A4-longer", "The views that a recovering replica cuts short double in length until a large block can commit."},
    {"A4-rate", "Replicas let a view last for a minimum time before they end it for a recovering backup replica."},
    {"A5-M2",
     "A replica that lost its disk also stays out of the two views after the highest view that its peers report."},
    {"A6-repair", "A replica fetches a block from its peers again if the copy in its log is corrupt."},
    {"B3",
     "Between distant replicas, the primary proposes further blocks without waiting for the votes on the previous "
     "one."},
    {"B3-bytes", "The primary limits the bytes of its proposals in flight when its uplink is congested."},
    {"C2", "A backup replica relays a client's request to the primary if the request is not proposed in time."},
    {"C2-copy", "A backup replica asks clients for a copy of a request now and then, so that it can time the primary."},
    {"C2-readmit",
     "A backup replica checks that a request is still valid before it relays the request and waits for the primary."},
    {"C2-room", "Backup replicas limit how much they relay, and the primary reserves capacity for those relays."},
    {"C4", "A replica executes each operation at most once, however often it is sent or ordered."},
    {"C6",
     "A client's permissions are checked when its operation executes, because a replica that lags may wrongly reject "
     "it on arrival."},
    {"D1", "A replica sends a vote only after it has synced that vote to its disk."},
    {"D3",
     "A primary records on its disk that it leads a view before it acts in that view, and gives up the view if it "
     "restarts, because it cannot know what it proposed."},
    {"G12",
     "A replica serves a linearizable read only if the client is in the replica's epoch and that epoch has not ended."},
    {"G2", "A replica accepts no prepare certificate from an earlier epoch, whose members may have been replaced."},
    {"G5",
     "After a membership change is decided, the old members accept no block beyond the last block of their epoch."},
    {"G5-wait",
     "A replica votes for a block only after it has executed the block one window earlier and compared the results."},
    {"G8-echo", "A replica that enters an epoch first asks its peers whether it has already voted in that epoch."},
    {"G8-end", "A replica that lost its disk does not complete its recovery in an epoch that may have ended."},
    {"G8-folder",
     "A new member that starts in another data directory than the one it joined with assumes that it has lost votes."},
    {"H1-parent",
     "A block's timestamp must exceed its parent's and be close to the clocks, but if the clocks are behind the "
     "parent, it may simply continue from the parent's timestamp."},
    {"H2", "A replica accepts a proposal only if its timestamp is close to the replica's own clock."},
    {"H2-announced",
     "A replica judges the age of a large block by when the primary announced it, not by when its last byte arrived."},
    {"H3", "Replicas allow a proposal more time to arrive after each view that commits nothing."},
    {"H4-kept",
     "A replica that restarts continues from the clock that it saved, so that it stays in step with its peers."},
    {"H5-margin",
     "A lease expires only after its TTL plus a margin, which covers the time that a Byzantine primary can gain."},
    {"H6",
     "A replica follows a jump of its machine's wall clock only slowly, but adopts the new time at once when the wall "
     "clocks of a quorum agree on it."},
    {"H7", "A replica refuses a block that counts an outage of the cluster as elapsed time for leases."},
    {"H7-adopt",
     "A replica adopts the elapsed time that f+1 peers report, so that leases still expire after it restarts."},
    {"H7-all",
     "A correct primary states in each block the time that has elapsed since the previous block, apart from outages."},
    {"H7-committed",
     "A replica that cannot vote in the current view still measures and reports the time since each committed block."},
    {"H7-complete",
     "A replica refuses a block that leaves out much of the elapsed time, which would keep leases from expiring."},
    {"H7-credit",
     "A replica accepts a block only when the elapsed time that it states has passed on the replica's own clock."},
    {"H7-early",
     "The primary stops deferring an empty block once the time that a quorum has witnessed falls behind its own."},
    {"H7-monotonic",
     "Replicas measure the elapsed time of leases on a monotonic clock, which no change of the wall clock affects."},
    {"H7-unknown",
     "A replica that does not know the elapsed time yet reports none, and its peers keep using its previous report."},
    {"L1", "The primary's turn ends after a fixed time, even if it works well."},
    {"L2", "A primary that was recently replaced after a timeout gets less time to start its next view."},
    {"L2-transfer",
     "A primary with a shortened timeout cannot regain the full timeout by sending a large message slowly."},
    {"L3", "A replica that has led badly gets fewer and shorter turns as primary."},
    {"L4",
     "After a replica cuts a turn short by claiming a lost disk, it loses its own turn, and the next turns are short "
     "too."},
    {"L4-once",
     "A replica that sees a turn cut short for no known reason starts a round of short turns only after a long turn."},
    {"L5", "A backup replica complains about a primary that stays beyond the deadline of its turn."},
    {"N10",
     "A replica that has caught up votes again, even on a proposal whose timestamp has become too old, if a quorum has "
     "voted to prepare that proposal."},
    {"N10-arrives", "A replica keeps waiting for a block that it requested as long as the block's bytes are arriving."},
    {"N10-asked", "A replica drops blocks that it did not request before it spends time on their signatures."},
    {"N10-behind",
     "A replica that is far behind fetches blocks immediately, even while it is still committing older ones."},
    {"N10-budget", "A replica limits the bytes of blocks that each peer can fetch from it."},
    {"N10-gap", "A replica that sees that it has missed a proposal fetches that proposal immediately."},
    {"N10-transit", "A replica gives a proposal time to arrive before it fetches the block from a peer."},
    {"N10-wanted",
     "A replica keeps a block that it fetched by ID only if the block has the height and view that it expected."},
    {"N2-rules",
     "The primary proposes a newer feature version only after a quorum has confirmed that all members support it."},
    {"N3-equal", "A replica refuses a block that contains the same client request twice."},
    {"N3-oldest", "A replica accepts a block below feature version 10 only if a quorum has already voted for it."},
    {"N3-rules", "A replica accepts a newer feature version only if it knows that all members support it."},
    {"N5-lock",
     "In a view change, a replica reports its lock: the latest block for which it has stored a quorum of prepare "
     "votes."},
    {"N5-settle",
     "A replica that has returned to fast commits gives its peers time to do the same before it falls back to two "
     "rounds."},
    {"N5-wait",
     "While blocks commit in one round, a replica postpones the second round, to save signature checks and syncs."},
    {"N6", "Commit votes form a quorum only if they are all from the same view."},
    {"N6-fast",
     "A block can commit after one round of votes if all replicas voted for it; otherwise it takes PBFT's three "
     "phases."},
    {"N6-locked",
     "A block commits after one round of votes only if a quorum also holds recent locks from the same view, because a "
     "view change counts only the votes that extend such a lock."},
    {"N6-provable",
     "A replica counts commit votes for a block that it has not accepted only if they form a certificate that peers "
     "can verify."},
    {"N6-second",
     "A quorum of prepare votes only locks a block; it takes a second round, of commit votes, to commit it."},
    {"N8",
     "A replica that has asked to leave a view sends no more votes in it, even those that were waiting for the disk."},
    {"N9", "A replica verifies the signature of a vote before it puts the vote into a certificate."},
    {"N9-late", "A replica postpones verifying a vote's signature until it needs the vote for a certificate."},
    {"R2",
     "A replica responds to a read only after it has executed every block that its votes may have helped to commit."},
    {"R2-vote",
     "A replica responds to a read only after it has executed the last block that it voted to prepare, because that "
     "vote may have completed a fast commit."},
    {"R6", "A client checks that the result in a read response matches the hash on which the replicas agree."},
    {"R7", "A client accepts that a watch has no further events only when f+1 replicas report that progress."},
    {"S1-lean",
     "A replica does not build the Merkle tree of a block's results while it executes the block, to save hashing "
     "time."},
    {"S3-wait",
     "A replica votes for a block that carries a checkpoint's state root only after it has computed that root itself."},
    {"S4-root", "A replica refuses a block whose checkpoint has another state root than the replica computed."},
    {"S6-forward",
     "A replica with an intact state fetches only a checkpoint above its committed height, and never switches to an "
     "older one."},
    {"S6-others",
     "A replica waits a while for other peers to supply blocks before it fetches a checkpoint that only one peer "
     "offers."},
    {"S6-own",
     "A replica that fetches a checkpoint prefers its own copy of that block's header to the one that peers send."},
    {"T1", "A replica complains about the primary if a request is pending and no block commits in time."},
    {"T1-behind", "A replica that lags behind its peers does not blame the primary for the delay."},
    {"T1-executing",
     "A replica does not blame the primary for the time that the replica itself spends executing committed blocks."},
    {"T1-leader",
     "A primary waits longer than the backup replicas before it gives up its own view, because its block may be in "
     "transit."},
    {"T1-pending",
     "A replica stops waiting for a request once its operations have been executed as part of another request."},
    {"T1-transfer", "A replica extends its timeout while a large message from the primary keeps arriving."},
    {"T4-backoff", "A replica tolerates a longer silence of the primary after each view that commits nothing."},
    {"T4-phi", "A replica suspects a silent primary sooner if that primary's heartbeats have been regular."},
    {"T5", "A backup replica complains about a primary that leaves out a relayed request while it serves others."},
    {"T6", "Timeouts that double after a failed view have an upper limit, and shrink again while blocks commit."},
    {"T6-keep",
     "A doubled timeout stays doubled while the votes need that much time, but in the Byzantine model only for a "
     "limited time."},
    {"T7", "A backup replica times how long the primary takes to propose requests, and complains if it is too slow."},
    {"T8-disk", "A replica extends its timeouts when its own disk is slow."},
    {"T8-votes", "A replica extends its timeouts when voting has been slow under f+1 primaries."},
    {"V1",
     "A replica ignores proposals from outside its current view, and an equivocation in another view does not make it "
     "change views."},
    {"V1-complaint",
     "A replica that times out keeps voting, and leaves the view only when f+1 replicas have complained."},
    {"V1-end", "The block that ends a primary's turn ends only the view in which it was proposed."},
    {"V2", "A replica syncs its promise to leave a view to its disk before it sends its VIEW-CHANGE message."},
    {"V2-after-commit",
     "A replica may ask for a view change even if it has voted to commit a block that is not committed yet."},
    {"V2-frozen",
     "A replica that has sent a VIEW-CHANGE message does not change the lock that it reported until it enters a new "
     "view."},
    {"V2-headers",
     "A VIEW-CHANGE message carries the headers of the blocks that its sender voted for, even if they predate fast "
     "commits."},
    {"V4", "A new view starts from the reported lock with the latest view, not from the one with the greatest height."},
    {"V4-body",
     "A new primary may start its view without having the contents of every block that the replicas report."},
    {"V4-fast",
     "A new view keeps a block that extends the highest lock if all but f of the VIEW-CHANGE messages report a vote "
     "for it, because it may have been committed in one round."},
    {"V4-time",
     "In the crash model, a new primary avoids starting its view on an uncommitted block with a timestamp from the "
     "future."},
    {"V5-distinct",
     "A replica accepts a new view only if its VIEW-CHANGE messages come from a quorum of different replicas."},
    {"V5-lock-view", "A VIEW-CHANGE message is valid only if the lock that it reports is from an earlier view."},
    {"V5-lower-base", "A replica accepts a valid new view even if it starts below the replica's own lock."},
    {"V5-revote",
     "A replica that enters a view votes again for the block on which the view starts, and continues from that block."},
    {"V5-view", "A replica accepts a new view only if all of its VIEW-CHANGE messages ask for that very view."},
    {"V6-forks",
     "A replica keeps the blocks that a view change abandoned until a later view commits, because a view may still "
     "start on them."},
    {"V6-log", "A replica that restarts also reloads the blocks that a view change abandoned."},
    {"W1", "Replicas measure the round trip and the bandwidth to their peers, and adapt their timeouts to them."},
    {"W2-quorum", "Between distant replicas, the primary sends a large proposal to a quorum first."},
    {"W4", "Replicas and clients close a connection that has gone silent, and connect again."},
    {"base-durable", "A replica that restarts remembers the block on which its current view started."},
    {"cert-base", "A prepare certificate is valid only for the block on which its view started, or for a later block."},
    {"cert-path",
     "A vote counts for a block only if it names that block or a descendant, not a block of another chain."},
    {"guard",
     "A separate component holds the replica's key, and refuses to sign a message that contradicts an earlier one."},
    {"horizon",
     "A replica refuses a request that expires more than 15 minutes after its block, because it could be replayed once "
     "its session's record is deleted."},
    {"quorum-available",
     "A quorum is small enough that the correct replicas can form one alone; without this rule, it is all replicas."},
    {"quorum-overlap",
     "A quorum is large enough that any two quorums share a correct replica; without this rule, it is half of the "
     "replicas."},
};

std::string_view switch_sentence(std::string_view name) {
    const auto* found = std::ranges::find(switch_sentences, name, &SwitchSentence::name);
    return found == std::end(switch_sentences) ? std::string_view() : found->sentence;
}

}  // namespace

const std::vector<NamedRule>& named_rules() {
    static const std::vector<NamedRule> rules{
        {"quorum", {"quorum-overlap"}, switch_sentence("quorum-overlap")},
        // The view change of the fast path would rescue most prepared blocks, so the fast path is removed too.
        {"second-round", {"N6-second", "N6-fast", "V4-fast"}, switch_sentence("N6-second")},
        {"sync", {}, "A replica syncs what it writes to its disk; without this rule, a crash loses all of its data."},
        {"deduplication", {"C4"}, switch_sentence("C4")},
        {"fencing",
         {},
         "A write under a lock carries the lock's fencing token, so that the store rejects it once the lock is lost."},
        {"availability", {"quorum-available"}, switch_sentence("quorum-available")},
    };
    return rules;
}

std::string_view rule_sentence(std::string_view rule) {
    const auto named = std::ranges::find(named_rules(), rule, &NamedRule::name);
    return named == named_rules().end() ? switch_sentence(rule) : named->sentence;
}

}  // namespace loyal::sim
