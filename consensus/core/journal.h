// Journal tracks what must be on disk before this replica may send a message (protocol.md D1 to D4; N8). In particular,
// it knows which version of the voting state (the replica's record of its views and votes) is durable.
//
// The consensus core processes its inputs, such as messages and timer ticks, in batches. Journal combines the log
// records from one batch into a single log write, which the core requests by emitting a Persist effect. The Dispatcher,
// which coordinates the core's components, adds the records and flushes them at the end of each batch. The other
// components only query what is durable.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "consensus/core/outbox.h"

namespace loyal::consensus {

class Journal {
 public:
    Journal(Outbox& out, const VotingState& on_disk) : out_(out), written_(on_disk), durable_(on_disk) {}

    // Queues a record and forces a log write at the end of this batch.
    void write(LogRecord record) { forced_.push_back(std::move(record)); }
    // Queues a record for the next log write, without forcing one.
    void write_lazily(LogRecord record) { lazy_.push_back(std::move(record)); }
    [[nodiscard]] bool has_to_write() const { return !forced_.empty(); }
    // Called on every timer tick, so that records queued by write_lazily() do not wait forever. The caller sets
    // `waited_enough` if no block has been committed for one heartbeat interval. The next flush() then writes those
    // records, even if nothing else needs to be written.
    void stop_waiting(bool waited_enough) { overdue_ = waited_enough && !lazy_.empty(); }
    // Queues a message to be emitted after the log write of the current batch of inputs. Queued messages keep their
    // order.
    void send_behind(Send message) { behind_.push_back(std::move(message)); }
    void forget_sends() { behind_.clear(); }

    // Ends a batch of inputs. First requests one log write with all queued records. That write includes `decided`, the
    // replica's current record of its views and votes, if it has changed since the last write. Then emits the messages
    // queued by send_behind(). Returns the ID of the write, or nullopt if no write was needed.
    std::optional<PersistId> flush(const VotingState& decided);
    // Emits a log write that contains only the queued evidence against faulty replicas.
    void flush_evidence();

    // Records that the log writes up to `id` are durable. Returns false if that was already known.
    bool persisted(PersistId id);

    // Returns the voting state most recently submitted to the log. It may not be durable yet.
    [[nodiscard]] const VotingState& written() const { return written_; }
    [[nodiscard]] const VotingState& durable() const { return durable_; }
    [[nodiscard]] PersistId durable_id() const { return durable_id_; }
    // Returns the ID that the next log write will get.
    [[nodiscard]] PersistId next_id() const { return last_id_.next(); }
    [[nodiscard]] std::size_t under_way() const { return under_way_.size(); }

 private:
    Outbox& out_;
    VotingState written_;
    VotingState durable_;
    PersistId last_id_;
    PersistId durable_id_;
    std::map<PersistId, VotingState> under_way_;
    std::vector<LogRecord> forced_;
    std::vector<LogRecord> lazy_;
    std::vector<Send> behind_;
    bool overdue_ = false;
};

}  // namespace loyal::consensus
