// Experiments injects faults into a running replica (docs/experiments/faults.md). It wraps the transport to delay, drop
// and trace messages, and applies Byzantine behaviors and clock, disk and process faults. It exists only in clusters
// that were initialized with --experiments. Runs on the event loop.
#pragma once

#include <boost/asio/steady_timer.hpp>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/traffic.h"
#include "faults/fault.h"
#include "replica/activity/action_recorder.h"
#include "replica/activity/observation_log.h"
#include "replica/faults/faulty_clock.h"
#include "replica/faults/faulty_links.h"
#include "replica/faults/message_trace.h"
#include "replica/host.h"
#include "replica/node/node.h"
#include "replica/report.h"
#include "replica/transport.h"

namespace loyal::replica {

// Creates the Byzantine behavior that `fault` describes, for the replica at index `self`. Returns null if `fault` is of
// another kind, such as a network or disk fault, or if the replica is not a member. Fails with Errc::invalid_argument
// if the fault is not valid for this cluster.
[[nodiscard]] Result<std::unique_ptr<ActionRecorder>> make_fault_model(const faults::Fault& fault, const Host& host,
                                                                       const consensus::MessageVerifier& verifier,
                                                                       consensus::ReplicaIndex self);

// Fails if the replica could not start with the fault that `line` describes. Injects nothing.
[[nodiscard]] Result<void> check_first_fault(std::string_view line, const Host& host);

struct ExperimentHooks {
    std::function<void()> begin_input;   // Called before a delayed request is delivered to the node.
    std::function<void()> flush;         // Called after delayed frames were queued, to write them to the sockets.
    std::function<void()> disk_changed;  // Called when a disk fault is set or cleared.
    std::function<Repairs()> repairs;
};

class Experiments final : public Transport {
 public:
    // All references must outlive this object. `arguments` is the command line with which the process restarts itself
    // after an injected crash. If it is empty, faults that crash and restart the process are refused.
    Experiments(boost::asio::io_context& loop, SocketTransport& sockets, const Host& host, OpenedData& data, Node& node,
                FaultyClock& clock, std::vector<std::string> arguments, ExperimentHooks hooks);

    void send(consensus::ReplicaIndex to, const OutgoingFrame& frame) override;
    void send(LinkId to, const wire::ReplicaMessage& message) override;
    void receive(VerifyResult result) override;
    void client_closed(LinkId link) override { links_.closed(link); }

    // Applies the fault that the replica was configured to start with. `model` is the Byzantine behavior that
    // make_fault_model() created for it, if any.
    [[nodiscard]] Result<void> begin(const faults::Fault& fault, std::unique_ptr<ActionRecorder> model);
    // Applies a fault that an operator sent in an admin command. Returns the text of the reply.
    [[nodiscard]] Result<std::string> apply(const faults::Fault& fault);
    // Prevents any delayed request, scheduled crash or scheduled pause from taking effect.
    void stop() { stopped_ = true; }

    // Returns all active faults as `loyal status` shows them, for example "byzantine silent; net to=1 drop=0.3", or
    // "none".
    [[nodiscard]] std::string in_force() const;
    // Returns the specification of the injected Byzantine behavior or scheduled crash. Network, clock and disk faults
    // are not included, because this value is carried over a membership change and those faults are not.
    [[nodiscard]] const std::string& behaviour() const { return behaviour_; }
    [[nodiscard]] const FaultyLinks& links() const { return links_; }
    [[nodiscard]] MessageTrace& trace() { return trace_; }
    [[nodiscard]] ObservationLog& observations() { return observations_; }
    // Returns the response to the admin command `activity`.
    [[nodiscard]] std::string activity();
    // Returns the messages that this process has sent, and the reads and writes that it has received from clients.
    [[nodiscard]] const TrafficByKind& traffic() const { return traffic_; }
    // Returns the number of actions of all Byzantine behaviors that this process has had, or nullopt if it had none.
    [[nodiscard]] std::optional<std::uint64_t> action_count() const;

 private:
    struct Rot {  // The bits that were flipped since the disk's faults were last cleared.
        std::uint64_t state_bits = 0, log_bits = 0;
        Repairs before;  // The totals at the first flip.

        [[nodiscard]] std::uint64_t bits() const { return state_bits + log_bits; }
    };

    [[nodiscard]] Result<std::string> obey(const faults::Mend& mend);
    [[nodiscard]] Result<std::string> obey(const faults::Lies& lies);
    [[nodiscard]] Result<std::string> obey(const faults::Crash& crash_fault);
    [[nodiscard]] Result<std::string> obey(const faults::Links& links);
    [[nodiscard]] Result<std::string> obey(const faults::Clock& fault);
    [[nodiscard]] Result<std::string> obey(const faults::Disk& fault);
    [[nodiscard]] Result<std::string> obey(const faults::Pause& pause);
    [[nodiscard]] Result<std::string> rot(std::uint64_t bits);
    // Injects a Byzantine behavior or schedules a crash. Only one of the two can be active, so this replaces the
    // previous one. The "clear faults" command (faults::Mend) removes it.
    [[nodiscard]] Result<std::string> set_behaviour(const faults::Fault& fault);
    [[nodiscard]] Result<void> check_crash(const faults::Fault& fault) const;
    void put_in_force(const faults::Fault& fault, std::unique_ptr<ActionRecorder> model);
    [[noreturn]] void crash();

    SocketTransport& sockets_;
    const Host& host_;
    OpenedData& data_;
    Node& node_;
    FaultyClock& clock_;
    const std::vector<std::string> arguments_;
    const ExperimentHooks hooks_;
    const std::uint16_t own_id_;

    FaultyLinks links_;
    MessageTrace trace_;
    ObservationLog observations_;
    const ActionRecorder* actions_ = nullptr;       // The Byzantine behavior, which the node owns, or null.
    std::optional<std::uint64_t> earlier_actions_;  // Those of the behaviors that were replaced or cleared.
    TrafficByKind traffic_;
    std::string behaviour_ = "none";
    std::optional<faults::Crash> crash_;
    boost::asio::steady_timer crash_timer_;
    boost::asio::steady_timer pause_timer_;
    Rot rot_;
    bool stopped_ = false;
};

}  // namespace loyal::replica
