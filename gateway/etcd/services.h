// The handlers of the etcd methods. Each handler either returns an error immediately, or completes the call later, when
// the cluster has responded.
#pragma once

#include "gateway/etcd/backend.h"

namespace loyal::gateway {

// ---- Handlers of etcd's key-value methods (kv_service.cpp)
[[nodiscard]] Reply<void> serve_range(Backend& backend, const CallPtr& call, const etcd::RangeRequest& request);
[[nodiscard]] Reply<void> serve_put(Backend& backend, const CallPtr& call, const etcd::PutRequest& request);
[[nodiscard]] Reply<void> serve_delete_range(Backend& backend, const CallPtr& call,
                                             const etcd::DeleteRangeRequest& request);
[[nodiscard]] Reply<void> serve_txn(Backend& backend, const CallPtr& call, const etcd::TxnRequest& request);
[[nodiscard]] Reply<void> serve_compact(Backend& backend, const CallPtr& call, const etcd::CompactionRequest& request);

// ---- Handlers of etcd's lease methods (lease_service.cpp)
[[nodiscard]] Reply<void> serve_grant(Backend& backend, const CallPtr& call, const etcd::LeaseGrantRequest& request);
[[nodiscard]] Reply<void> serve_revoke(Backend& backend, const CallPtr& call, const etcd::LeaseRequest& request);
[[nodiscard]] Reply<void> serve_time_to_live(Backend& backend, const CallPtr& call, const etcd::LeaseRequest& request);
[[nodiscard]] Reply<void> serve_leases(Backend& backend, const CallPtr& call, const etcd::EmptyRequest& request);
// Returns the number that a write returned, such as a lease ID.
[[nodiscard]] client::Answer<std::uint64_t> count_in(const client::WriteResult& written);

// ---- Handlers of etcd's lock and election methods (lock_service.cpp, election_service.cpp)
[[nodiscard]] std::shared_ptr<Handler> serve_lock(Backend& backend, CallPtr call);
[[nodiscard]] Reply<void> serve_unlock(Backend& backend, const CallPtr& call, const etcd::UnlockRequest& request);
[[nodiscard]] std::shared_ptr<Handler> serve_campaign(Backend& backend, CallPtr call);
[[nodiscard]] Reply<void> serve_proclaim(Backend& backend, const CallPtr& call, const etcd::LeaderKeyRequest& request);
[[nodiscard]] Reply<void> serve_resign(Backend& backend, const CallPtr& call, const etcd::LeaderKeyRequest& request);
[[nodiscard]] Reply<void> serve_leader(Backend& backend, const CallPtr& call, const etcd::LeaderRequest& request);
[[nodiscard]] std::shared_ptr<Handler> serve_observe(Backend& backend, CallPtr call);

// ---- Handlers of etcd's membership, maintenance, authentication and health methods (cluster_service.cpp)
[[nodiscard]] Reply<void> serve_members(Backend& backend, const CallPtr& call, const etcd::EmptyRequest& request);
[[nodiscard]] Reply<void> serve_status(Backend& backend, const CallPtr& call, const etcd::EmptyRequest& request);
[[nodiscard]] Reply<void> serve_alarm(Backend& backend, const CallPtr& call, const etcd::AlarmRequest& request);
[[nodiscard]] Reply<void> serve_defragment(Backend& backend, const CallPtr& call, const etcd::EmptyRequest& request);
[[nodiscard]] Reply<void> serve_authenticate(Backend& backend, const CallPtr& call,
                                             const etcd::AuthenticateRequest& request);
[[nodiscard]] Reply<void> serve_health(Backend& backend, const CallPtr& call, const etcd::EmptyRequest& request);

// ---- Handler of etcd's Hash and HashKV methods (hash_service.cpp)
[[nodiscard]] Reply<void> serve_hash(Backend& backend, const CallPtr& call, const etcd::HashRequest& request);

// ---- Handler of etcd's Snapshot method (snapshot_service.cpp)
[[nodiscard]] std::shared_ptr<Handler> serve_snapshot(Backend& backend, CallPtr call);

// ---- Handler of LoyalKV's own method for state proofs (proof_service.cpp)
[[nodiscard]] std::shared_ptr<Handler> serve_proof(Backend& backend, CallPtr call);

// ---- Handlers of LoyalKV's own methods for proposed changes of keys, records and journals (proposal_service.cpp)
[[nodiscard]] Reply<void> serve_propose(Backend& backend, const CallPtr& call, const etcd::ProposeRequest& request);
[[nodiscard]] Reply<void> serve_proposals(Backend& backend, const CallPtr& call,
                                          const etcd::ProposalListRequest& request);
[[nodiscard]] Reply<void> serve_proposal(Backend& backend, const CallPtr& call, const etcd::ProposalRequest& request);
[[nodiscard]] Reply<void> serve_approve(Backend& backend, const CallPtr& call, const etcd::ApproveRequest& request);
[[nodiscard]] Reply<void> serve_withdraw(Backend& backend, const CallPtr& call, const etcd::ProposalRequest& request);
[[nodiscard]] Reply<void> serve_reject(Backend& backend, const CallPtr& call, const etcd::ProposalRequest& request);
[[nodiscard]] Reply<void> serve_records(Backend& backend, const CallPtr& call, const etcd::RecordRangeRequest& request);
[[nodiscard]] Reply<void> serve_journal(Backend& backend, const CallPtr& call, const etcd::JournalRequest& request);

// ---- Handlers of etcd's streaming methods: lease keep-alive and watch
[[nodiscard]] std::shared_ptr<Handler> serve_keep_alive(Backend& backend, CallPtr call);
[[nodiscard]] std::shared_ptr<Handler> serve_watch(Backend& backend, CallPtr call);

}  // namespace loyal::gateway
