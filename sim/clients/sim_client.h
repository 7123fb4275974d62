// SimClient: one simulated client process. It runs the production client Session with a random workload: puts, gets,
// deletes, compare-and-sets, range reads and transactions on a few hot keys, and leases and locks on other keys. It
// records the responses for the checkers.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/session.h"
#include "sim/checkers/chain_checker.h"
#include "sim/checkers/change_ledger.h"
#include "sim/checkers/linearizability.h"
#include "sim/checkers/performance.h"
#include "sim/clients/sim_watch.h"
#include "sim/devices/sim_signer.h"
#include "sim/devices/trace.h"
#include "sim/observer.h"
#include "sim/scenario.h"

namespace loyal::sim {

// The interface through which a simulated client reaches the network and the checkers.
class ClientWorld {
 public:
    virtual ~ClientWorld() = default;
    virtual void client_request(std::size_t client, consensus::ReplicaIndex to, const wire::ClientMessage& message) = 0;
    virtual ChainChecker& chain() = 0;
    virtual const ChangeLedger& changes() = 0;
    // Returns the next value of a counter that all clients share. It serves as a timestamp that shows which of two
    // events happened first.
    virtual std::uint64_t moment() = 0;
    virtual void violation(const std::string& what) = 0;
    // Returns the observer to which the run reports its events, or null if there is none.
    virtual Observer* observer() = 0;
    virtual void late_client_admitted() = 0;
    virtual void write_accepted(std::size_t client, const client::WriteResult& result) = 0;
    virtual void read_accepted(std::size_t client, const kvstore::Query& query, TimeUs began,
                               const client::ReadResult& result) = 0;
};

// The parts of the simulation that a simulated client uses. All of them must outlive the client.
struct ClientContext {
    const Scenario& scenario;
    const consensus::Membership& membership;
    Scheduler& scheduler;
    Trace& trace;
    ClientWorld& world;
};

struct ClientCounters {
    std::uint64_t done = 0, unknown = 0, not_applied = 0, reads_failed = 0;
    std::uint64_t reads_fast = 0, reads_ordered = 0;
    TimeUs slowest_us = 0;
    // The successful operations other than large writes. They are recorded only in runs with a geography.
    std::vector<Completion> completions;
};

class SimClient {
 public:
    // Creates a simulated client. `signer` signs its request batches. It is null in the crash fault model, where
    // requests are not signed.
    SimClient(std::size_t index, const ClientContext& context, const crypto::PublicKey& key, const SimSigner* signer,
              Random random);

    void enter_epoch() { session_->enter_epoch(context_.scheduler.now_ms()); }
    void measured(consensus::ReplicaIndex replica, TimeUs round_trip_us) { session_->measured(replica, round_trip_us); }
    void connected(consensus::ReplicaIndex replica);
    void disconnected(consensus::ReplicaIndex replica);
    void receive(consensus::ReplicaIndex from, const wire::ReplicaMessage& message);
    void tick();
    // Submits an extra operation that is not part of the random workload and has no timeout. Its execution is still
    // checked against the reference model.
    void submit(kvstore::Operation operation, client::OnWrite done);
    void run_scripted(const ScriptedOperation& scripted);
    // These two start an operation on a key of the workload now, however many are pending. It is checked as usual.
    void start_put();
    void start_get();
    // Tells a client that started without permissions that it has been granted them, so that it starts its workload
    // (see WorkloadShape::has_late_client).
    void admitted();
    // Starts the final phase, after faults have stopped: the client finishes its pending operations and issues its
    // final operations, all of which must succeed.
    void faults_ended();
    // Makes the client issue one more operation in the final phase of the run, after faults have stopped.
    void one_more() { ++further_; }
    // Keeps the client busy after fault injection has stopped. It extends the client's workload so that at least
    // `least` operations remain to be issued.
    void keep_busy(std::size_t least) {
        const std::size_t begun = last_done_ + last_outstanding_;
        further_ += last_operations() < begun + least ? begun + least - last_operations() : 0;
    }
    // Returns the start time of the oldest pending request, or nullopt if none is pending.
    [[nodiscard]] std::optional<TimeUs> waits_since() const {
        return open_.empty() ? std::nullopt : std::optional(open_.begin()->second.since);
    }
    // Stops the workload, reads each of `keys` once, and reports the values to the observer (see Ending::read_back).
    void read_back(std::vector<std::string> keys);
    // Gives up on pending operations at the end of the run. Pending writes are recorded with an unknown outcome.
    void abandon();
    [[nodiscard]] bool finished() const;
    // Returns true if the client has issued its whole workload and got a definite response to every operation.
    [[nodiscard]] bool completed() const;
    [[nodiscard]] std::string waiting_for() const;

    [[nodiscard]] const consensus::ClientId& id() const { return id_; }
    [[nodiscard]] const ClientCounters& counters() const { return counters_; }
    [[nodiscard]] std::uint64_t large_reads() const { return session_->status().large_reads; }
    [[nodiscard]] std::uint64_t changes_delivered() const;
    [[nodiscard]] const std::map<std::string, std::vector<RegisterOp>>& history() const { return history_; }

 private:
    using Kind = RegisterOp::Kind;
    struct Call {
        RegisterOp op;
        std::string key;
        // A second key and value that this operation writes on success. It is set only for transactions.
        std::optional<std::pair<std::string, std::string>> also_puts;
        // True if this call is checked only against the reference model, and is left out of the linearizability check.
        bool model_only = false;
        bool is_range = false;
        bool last = false;  // True if the call belongs to the last phase of the run, after faults have stopped.
        bool reads_back = false;
        std::optional<LargeWrite> large;  // Set if the call is a large write, or the read that follows it.
        TimeUs begun = 0;
        std::optional<TimeUs> due;  // See OperationSeen::due_us.
        ChainChecker::Mark mark;
    };

    [[nodiscard]] bool is_late_client() const;
    void admit_late_client();
    void add_watches();
    void pump();
    void issue();
    void set_next_issue(TimeUs time);
    void issue_one(bool last);
    void issue_read(Call call, std::uint64_t draw);
    void issue_large();
    void issue_txn(Call call);
    void issue_lease(Call call);
    void issue_any(Call call);
    void issue_query(Call call, const kvstore::Query& query);
    [[nodiscard]] kvstore::LeaseId some_lease();
    void learn_lease(const kvstore::Operation& operation, const kvstore::Outcome& outcome);
    void read_back_next();
    void write(Call call, kvstore::Operation operation);
    void read(Call call, kvstore::Range range);
    void write_ended(const Call& call, const kvstore::Operation& operation, const client::WriteResult& result);
    void read_ended(const Call& call, const kvstore::Range& range, const client::ReadResult& result);
    void ordered_read_ended(const Call& call, const kvstore::Range& range, const client::WriteResult& result);
    void ended(const Call& call, bool success, const char* what);
    void record(const Call& call, bool known, bool applied);
    void report(const Call& call, OperationSeen::Status status, bool applied);
    void saw(const Call& call, const kvstore::RangeResult& range);
    [[nodiscard]] Call begin(bool last);
    [[nodiscard]] std::size_t last_operations() const;
    [[nodiscard]] std::string new_value();

    // Scripted operations.
    void begin_scripted();
    void scripted_put(const ScriptedOperation& scripted);
    void scripted_get(const ScriptedOperation& scripted);
    void acquire();
    void end_scripted(const client::WriteResult& result, const char* success);
    void end_scripted(const char* outcome, const std::string& result_value = {});
    void report_fact(const Fact& fact);

    std::size_t index_;
    ClientContext context_;
    consensus::ClientId id_;
    Random random_;
    consensus::SessionId session_id_;
    std::unique_ptr<client::Session> session_;
    std::vector<std::unique_ptr<SimWatch>> watches_;

    // True if this client may send requests. A client that starts without permissions must wait until it is granted
    // them.
    bool may_submit_ = true;
    // True if this client still has to grant permissions to the late client, which started the run without any.
    bool late_client_waits_ = false;
    bool last_phase_ = false, reading_back_ = false, abandoned_ = false;
    std::vector<std::string> to_read_back_;
    std::size_t issued_ = 0, outstanding_ = 0, last_outstanding_ = 0, last_done_ = 0, further_ = 0;
    std::deque<LargeWrite> large_writes_;  // The large writes that this client has yet to issue.
    std::optional<LargeWrite> large_to_read_;
    std::uint64_t values_ = 0, calls_ = 0;
    TimeUs next_issue_ = 0;
    std::map<std::string, std::optional<std::string>> last_seen_;
    std::vector<kvstore::LeaseId> leases_;  // Leases granted to this client.
    struct OpenCall {
        TimeUs since = 0;
        std::string what;
    };
    std::map<std::uint64_t, OpenCall> open_;  // The operations that are waiting for a response, by call number.
    std::map<std::uint64_t, Call> open_writes_;
    std::map<std::string, std::vector<RegisterOp>> history_;  // Operation history of each key.
    ClientCounters counters_;
    std::deque<ScriptedOperation> script_;  // This client's queue of scripted operations. The first one is in progress.
    // The distributed lock that this client last acquired. Its lease may have expired without the client noticing.
    struct HeldLock {
        std::string key;
        kvstore::LeaseId lease;
        std::uint64_t token = 0;
        bool has_read = false;
    } held_;
};

}  // namespace loyal::sim
