// AdminRequests serves the client requests that a single replica handles outside consensus: admin commands
// (faults/control.h), backup data and state proofs. It checks permissions and writes the audit entries. Replies to
// admin commands bypass injected network faults, so that an operator can always clear those faults. Runs on the event
// loop.
#pragma once

#include <string>

#include "faults/control.h"
#include "replica/evidence_store.h"
#include "replica/experiments.h"
#include "replica/operations/audit_log.h"
#include "replica/workers/background.h"

namespace loyal::replica {

// Returns the description of a caller for an audit entry: the client's registration record and the network address of
// its connection `link`.
[[nodiscard]] AuditLog::Caller caller_of(const ClientLinks& clients, LinkId link, const consensus::ClientId& client);

class AdminRequests {
 public:
    // All references must outlive this object. `experiments` is the fault injector, and is null unless the cluster
    // allows fault injection.
    AdminRequests(consensus::MemberNumber own_id, Node& node, const ClientLinks& clients, SocketTransport& sockets,
                  Background& background, AuditLog& audit, const EvidenceStore& evidence, Experiments* experiments)
        : own_id_(own_id),
          node_(node),
          clients_(clients),
          sockets_(sockets),
          background_(background),
          audit_(audit),
          evidence_(evidence),
          experiments_(experiments) {}

    void control(LinkId link, const consensus::ClientId& client, const wire::Control& request);
    // Serves a request for backup data. It requires an operator or the backup role, because the state holds every
    // client's data.
    void backup(LinkId link, const consensus::ClientId& client, ServeClient task);
    void prove(LinkId link, const consensus::ClientId& client, wire::StateProofAsk request);
    // Sends the client the response that the background thread prepared for backup(), prove() or a defragmentation.
    void reply(AnswerClient answer);

 private:
    // Returns the client's record, or null if the client is unknown or its permissions are out of date.
    [[nodiscard]] const kvstore::ClientRecord* current_record(const consensus::ClientId& client) const;
    [[nodiscard]] Result<std::string> run(const faults::ControlCommand& command);
    void submit(ServeClient task);
    void refuse(LinkId link, std::uint64_t nonce, wire::RefusalCode code, std::string why);

    const consensus::MemberNumber own_id_;
    Node& node_;
    const ClientLinks& clients_;
    SocketTransport& sockets_;
    Background& background_;
    AuditLog& audit_;
    const EvidenceStore& evidence_;
    Experiments* const experiments_;
};

}  // namespace loyal::replica
