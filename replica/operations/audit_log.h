// AuditLog records which client did what, and which attempts were refused (docs/operate/audit.md). Recording does not
// block: a dedicated thread formats the entries and writes them to disk. Entries that clients and unauthenticated
// callers can trigger are rate-limited, and the number of omitted entries is recorded in the audit log itself.
// Thread-safe.
#pragma once

#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "crypto/link.h"
#include "replica/operations/operations_report.h"
#include "replica/state/execution_witness.h"

namespace loyal::replica {

class AuditLog final : public ExecutionWitness {
 public:
    // `replica` is the name that identifies this replica in each entry.
    AuditLog(std::string replica, std::shared_ptr<const consensus::Configuration> founders);
    ~AuditLog() override;
    AuditLog(const AuditLog&) = delete;
    AuditLog& operator=(const AuditLog&) = delete;

    // Opens or reopens the audit file. If `file` is empty, entries go to the process's log. After an error, the
    // previous destination stays in use.
    [[nodiscard]] Result<void> write_to(const std::filesystem::path& file);
    void set_prefixes(std::vector<std::string> prefixes);
    // Names the file in which stop() records the entries that it could not write. If the previous process left that
    // file, reports its loss and deletes it. Call it after the first write_to().
    void carry_losses_in(std::filesystem::path marker);
    // Writes the queued entries and stops the writer thread. Later entries are not written. If the destination has
    // stalled, it records the loss and returns without them.
    void stop();

    void begins_at(const kvstore::StateMachine& machine) override;
    [[nodiscard]] bool wants_changes() const override;
    void executed(const consensus::Block& /*ordered*/, const kvstore::ExecutedBlock& block) override;

    // ---- Events outside consensus, which only this replica observes
    struct Caller {
        // The client's record, or null if the client has since been removed.
        const kvstore::ClientRecord* client = nullptr;
        std::string address;  // The client's network address. Empty if unknown.
    };
    // Records a request that was denied for lack of permission. `request` is the operation name for the entry; if it is
    // empty, the name is derived from `query`.
    void denied(const Caller& caller, const std::string& request, const std::optional<kvstore::Query>& query = {});
    // Records in the audit log that this replica accepted an operator's request. `event` is the audit event name:
    // "backup" for a backup, or "order" for an admin command. For an admin command, the last parameter holds the
    // command's text.
    void served(const Caller& caller, const std::string& event, const std::string& order = {});
    // Records a refused login. `port` is "peer", "client" or "http".
    void turned_away(const std::string& port, const std::string& address, const std::string& why);
    // Records a failed handshake as a refused login, but only if the caller presented an identity. Port scans and
    // health probes are therefore not recorded.
    void handshake_failed(const std::string& port, const std::string& address, crypto::HandshakeRefusal::Reason reason,
                          const std::string& why);
    // Records an event of the process itself, such as a start or reload. `fields` is a JSON object with additional
    // fields.
    void note(const std::string& event, const std::string& fields = "{}");

    [[nodiscard]] AuditCounts counts() const;

 private:
    class Writer;
    struct Execution;
    std::shared_ptr<Writer> writer_;  // Shared with its thread, which stop() may abandon.
    std::unique_ptr<Execution> execution_;
};

}  // namespace loyal::replica
