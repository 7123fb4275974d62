// Host: one simulated machine that runs a replica. It holds the replica's keys and the cluster configurations that the
// replica knows of. Like loyald, it restarts the replica after each membership change. A host keeps its number for the
// whole run, although its index in the member list can change. It reports everything that the replica does to the
// simulation (World) for checking.
#pragma once

#include <functional>
#include <map>
#include <optional>

#include "base/traffic.h"
#include "sim/adversary.h"
#include "sim/checkers/epoch_ledger.h"
#include "sim/checkers/recovery_checker.h"
#include "sim/checkers/signing_ledger.h"
#include "sim/devices/sim_signer.h"
#include "sim/sim_replica.h"

namespace loyal::sim {

class World;

class Host final : private ReplicaWorld {
 public:
    struct Identity {
        // The number that identifies this simulated machine for the whole run. The machines of the cluster's initial
        // members have the lowest numbers.
        std::size_t number = 0;
        // The host's address in the simulated network, which normally equals the host's number. If the scenario runs a
        // replica as two processes with one key (twins), the second process shares the address of the first.
        ProcessIndex address = 0;
        // The number that identifies this host in the events reported to the lab. cue.h defines the numbering.
        std::uint16_t party = 0;
        SimSigner key;
        // The unique ID of the host's data directory. A newly created directory gets a different ID (protocol rule G8).
        crypto::Digest directory = {};
        // True if this host is a twin: a second process that uses the key of a Byzantine replica. Each of the two
        // processes may follow the protocol, but together they equivocate (Bano et al., "Twins: BFT systems made
        // robust", OPODIS'21).
        bool is_twin = false;
    };
    // What the simulation has recorded about this host's history, for use by the checkers.
    struct Record {
        SigningLedger signatures;
        EpochLedger epochs = {};
        consensus::Height prepared = {};  // The greatest height that the replica has voted to prepare.
        RecoveryChecker recovery = {};
        // These flags track whether a correct replica is unknowingly running on wrong data. The checkers then count it
        // as faulty.
        // - `put_back`: its disk was rolled back to an old image, and it has not noticed that votes are missing.
        // - `diverged`: its key-value state is wrong and has not been replaced yet.
        // - `image_diverged`: the key-value state in the disk image saved for a rollback is wrong.
        // - `ever_deceived`: its disk was rolled back, or its state was silently changed, at some time in the run.
        bool put_back = false, diverged = false, image_diverged = false, ever_deceived = false;
        // True if the replica's disk was rolled back and the replica has not reacted yet. It reacts by recording on
        // disk that it may have forgotten votes.
        bool unaware = false;
        bool amnesiac = false;
        std::uint64_t verifications = 0;
        TrafficByKind traffic = {};       // See ReplicaSample::traffic. Counted only if the run has an observer.
        std::uint64_t fetched_bytes = 0;  // Bytes of blocks and state sent to it. Counted only with a geography.
        std::optional<TimeUs> behind_since = {};  // The time of its last start, until it has caught up.
        // The replica's view numbers after its last step: the highest view for which it requested a view change, and
        // the highest that it entered. Absent while the replica is down.
        std::optional<Adversary::Views> views = {};
        struct Entering {
            // The cluster's highest view at the time when a crash of this replica was scheduled. The replica crashes as
            // soon as it enters a later view.
            consensus::View view;
            TimeUs down = 0;
        };
        std::optional<Entering> crashes_entering = {};
        std::map<consensus::ClientId, replica::LinkId> rogue_links = {};
    };

    Host(World& world, Identity identity, Random random);

    // Starts the replica process, unless it is already running, has crashed permanently, or has shut down after its
    // removal.
    void start();
    // Lets the replica catch up with membership changes. The proofs of those changes (epoch-change certificates) come
    // from the replica's own log, or else from the host `other` if that is not null. `epoch_certificates_max` limits
    // the number of proofs taken from `other`. If the replica was removed from the cluster and is no longer needed,
    // this function shuts it down instead.
    void follow_epochs(const Host* other, std::size_t epoch_certificates_max);
    // Returns the proofs of the membership changes (epoch-change certificates) that a peer has missed. `requester` is
    // the newest membership that the peer knows, and `most` limits the number of proofs. This host must be up. A
    // Byzantine host may produce invalid proofs. The result then stops before the first invalid one, because a real
    // receiver would discard the rest.
    [[nodiscard]] Bytes epoch_certificates_for(const consensus::Membership& requester, std::size_t most) const;
    // Wipes the given part of the host's disk. If `new_directory` is set, the host gets a new data directory with that
    // ID, and the replica next starts as it would with `loyald --join`.
    void lose_disk(DiskPart part, const std::optional<crypto::Digest>& new_directory = std::nullopt);
    void keep_image();
    void roll_back(DiskPart part);

    [[nodiscard]] bool up() const { return process.up(); }
    [[nodiscard]] std::uint32_t epoch() const { return membership.epoch().value; }
    [[nodiscard]] bool is_correct() const { return !is_traitor && !is_twin && !lies; }
    [[nodiscard]] bool is_deceived() const { return record.put_back || record.diverged; }
    [[nodiscard]] bool is_member() const { return up() && !process.node().state().is_non_voter(); }
    [[nodiscard]] bool is_amnesiac() const { return up() && process.node().core_state().amnesiac; }
    [[nodiscard]] bool has_own_address() const { return address == number; }
    // These two functions convert between a peer's public key and the replica index under which this host currently
    // knows that peer. Members, removed members and learners have an index; for any other peer the result is nullopt.
    // The host must be up.
    [[nodiscard]] std::optional<consensus::ReplicaIndex> index_of(const crypto::PublicKey& peer) const;
    [[nodiscard]] std::optional<crypto::PublicKey> key_at(consensus::ReplicaIndex index) const;

    const std::size_t number;
    const ProcessIndex address;
    const std::uint16_t party;
    const bool is_twin;
    SimSigner key;
    std::optional<SimSigner> next_key;
    crypto::Digest directory;
    consensus::Membership membership;
    Cpu cpu;
    // Verifies incoming consensus messages. It is rebuilt in place after each membership change, because the replica
    // process holds a reference to it.
    std::optional<consensus::MessageVerifier> verifier;
    kvstore::StateMachineOptions state_options;
    bool is_traitor = false;  // True if the host is Byzantine, with behaviors that the scenario's fault plan sets.
    // If set, the host is Byzantine, and this function chooses its behavior each time the process starts.
    std::function<faults::Fault(consensus::ReplicaIndex self, std::size_t n)> lies;
    bool learns_of_epochs = true;  // True if the host may learn of membership changes from other hosts.
    // True if the host is allowed to move to the next epoch when its own log shows that a membership change is
    // complete.
    bool ends_epochs = true;
    bool gone = false;     // True if the host has crashed permanently.
    bool retired = false;  // True if the host was removed from the cluster and has shut down for good.
    bool is_entering_epoch =
        false;  // True during the restart for a new epoch, which observers must not see as a crash.
    Record record;
    SimReplica process;

 private:
    using Index = consensus::ReplicaIndex;

    void peer_send(Index from, const std::vector<Index>& to, const replica::OutgoingFrame& frame) override;
    std::size_t backlog(Index to, wire::SendClass kind) override;
    void limit_proposals(Index to, std::optional<std::size_t> bytes) override;
    void client_send(Index from, replica::LinkId link, const wire::ReplicaMessage& message) override;
    void on_durable(Index replica, const std::vector<consensus::Persist>& group) override;
    void on_recovered(Index replica, const consensus::Recovered& recovered) override;
    void on_executed(Index replica, const consensus::Block& block, const kvstore::ExecutedBlock& result) override;
    void on_crashed(Index replica) override;
    void on_ended_itself(Index replica) override;
    void on_root(Index replica, const consensus::StateRoot& root) override;
    void on_installed(Index replica, const consensus::FetchState& fetched,
                      const consensus::Recovered& recovered) override;
    void on_dropped(Index by, Index peer, const std::string& why) override;
    void on_step(Index replica, const consensus::CoreState& status) override;
    void on_accused(Index by, const consensus::Accuse& evidence) override;
    void violation(const std::string& what) override;

    void learn(ByteView epoch_certificates);

    World& world_;
    consensus::Membership image_;
};

}  // namespace loyal::sim
