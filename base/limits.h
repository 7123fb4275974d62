// The system-wide limits on data, messages and shared queues (docs/internals/protocol/model.md). Every size received
// from a peer or a client is checked against a limit before memory is allocated for it. Each constant's name includes
// its unit, such as bytes or ms.
#pragma once

#include <cstddef>
#include <cstdint>

namespace loyal::limits {

// ---- Cluster
inline constexpr std::size_t replicas_min = 3;
inline constexpr std::size_t replicas_max = 31;
inline constexpr std::size_t clients_max = 1024;  // Maximum number of clients listed in cluster.toml.
inline constexpr std::size_t client_name_bytes_max = 64;
// Maximum number of clients, including those added at run time.
inline constexpr std::size_t known_clients_max = 10'000;
inline constexpr std::size_t grants_per_client_max = 64;
// An organization of a governed cluster may hold as many leases, sessions and cached outcomes as this many clients.
inline constexpr std::size_t keys_per_organization_limit = 4;
inline constexpr std::size_t client_bytes_per_organization_max = 16U << 20;  // Total size of its client records.

// ---- Membership changes (docs/internals/protocol/membership.md)
inline constexpr std::uint64_t views_per_epoch = 1'000'000'000;
inline constexpr std::size_t approvers_max = 32;
inline constexpr std::size_t host_bytes_max = 255;
inline constexpr std::size_t configuration_bytes_max = 16U << 10;
inline constexpr std::uint64_t proposal_ms_max = std::uint64_t{30} * 24 * 3600 * 1000;
// How long a replica's statement that it is ready for a membership change (READY) stays valid.
inline constexpr std::uint64_t ready_ms = 60'000;
// How long a client trusts its cached membership without confirmation from a quorum.
inline constexpr std::uint64_t epoch_trusted_ms = std::uint64_t{30} * 24 * 3600 * 1000;
inline constexpr std::size_t epoch_certificates_page_max = 16;
inline constexpr std::size_t epoch_certificate_bytes_max = 48U << 10;

// ---- Data
// Maximum length of a user's key. It leaves space for a prefix within LMDB's key limit of 511 bytes.
inline constexpr std::size_t key_bytes_max = 480;
// Maximum length of a value: 1.5 MiB, so that every request that etcd accepts by default fits.
inline constexpr std::size_t value_bytes_max = 3U << 19;
// Maximum length of a value before cluster feature version 6.
inline constexpr std::size_t early_value_bytes_max = 1U << 20;
// Maximum number of operations in an envelope, which is a batch of operations that a client signs.
inline constexpr std::size_t envelope_ops_max = 256;
// Results up to this size are stored in the client's session, so that a retry can return them (protocol rule C4).
inline constexpr std::size_t result_inline_bytes_max = 64;
// Maximum length of each list in a transaction: its comparisons, its success operations and its failure operations.
inline constexpr std::size_t txn_parts_max = 128;
// Maximum number of levels of transactions inside a transaction. Before cluster feature version 6, the limit is 1.
inline constexpr std::size_t txn_depth_max = 16;
// Maximum number of operations and nested transactions in all branches of a transaction together.
inline constexpr std::size_t txn_nodes_max = 1024;
inline constexpr std::size_t delete_keys_max = 10'000;  // Maximum number of keys that one operation may delete.
// Maximum key length in any storage table, within LMDB's limit of 511 bytes. It is larger than the limit on user keys
// (key_bytes_max), because the lease index prefixes each user key with the lease ID.
inline constexpr std::size_t table_key_bytes_max = 500;
// The same two limits in state format 3, whose keys are not LMDB keys.
inline constexpr std::size_t tree_key_bytes_max = 4096;
inline constexpr std::size_t tree_table_key_bytes_max = tree_key_bytes_max + table_key_bytes_max - key_bytes_max;

// ---- Leases and locks
inline constexpr std::uint64_t lease_ttl_ms_min = 1'000;
inline constexpr std::uint64_t lease_ttl_ms_max = std::uint64_t{366} * 24 * 3600 * 1000;
inline constexpr std::size_t lease_keys_max = delete_keys_max;  // Maximum number of keys attached to one lease.
inline constexpr std::size_t leases_per_client_max = 100'000;
inline constexpr std::size_t lock_queue_max = 256;
inline constexpr std::size_t lock_value_bytes_max = 1024;
// Maximum time that a block can subtract from the TTL of leases unless a quorum has witnessed it, so that leases do not
// expire merely because the cluster stalled.
inline constexpr std::uint64_t lease_step_ms_max = 2'000;
// A longer interruption is an outage. With the time to notice it, an outage costs a lease at most lease_step_ms_max.
inline constexpr std::uint64_t interruption_ms_max = 1'500;
// While leases exist, a block is proposed this often, unless it is deferred (protocol rule H7).
inline constexpr std::uint64_t lease_tick_ms = 1'000;
inline constexpr std::uint64_t deferred_tick_ms_max = 600'000;
// Extra time added to every lease's TTL, so that a lease never expires early in real time.
//
// It covers the time that Byzantine primaries can hold back before a grant and count afterwards: 2 s (protocol rule
// H7). Before feature version 9, that time is 2 * (allowed clock skew) + (allowed message delay); see protocol rule H2.
inline constexpr std::uint64_t lease_margin_ms = 2'300;
// From feature version 9 on, a grant or a renewal takes this much off the margin, by storing an earlier expiry time.
// For a TTL of up to a minute, that makes up for the allowance for clock drift and for the steps in which time is
// stated.
inline constexpr std::uint64_t lease_margin_cut_ms = 150;

// ---- History of the state
inline constexpr std::uint64_t history_revisions_min = 100;
inline constexpr std::uint64_t history_revisions_default = 100'000;
inline constexpr std::uint64_t history_revisions_max = 100'000'000;
inline constexpr std::uint64_t history_bytes_max = std::uint64_t{1} << 30;
// Limits on the total size of the values that writes overwrite or delete. The change history keeps those old values, so
// even a tiny operation can cost every replica a lot of memory.
// - replaced_bytes_max applies to one operation. An operation that exceeds it is rejected, and a lease expiry that
//   exceeds it is split up.
// - replaced_block_bytes applies to one block. Once a block reaches it, the remaining writes in that block get a much
//   smaller limit (kvstore/state/block_budget.h).
inline constexpr std::size_t replaced_bytes_max = 64U << 20;
inline constexpr std::size_t replaced_block_bytes = 16U << 20;
// Maximum bytes of overwritten values that the change history keeps for one block; the rest are dropped. This limit
// applies only at cluster feature version 0, which is the behavior of release 0.1.0.
inline constexpr std::size_t history_block_bytes_max = 4U << 20;
// The change history stores several changes in one record. A new record is started when the current one reaches this
// size.
inline constexpr std::size_t history_group_bytes = 16U << 10;

// ---- Envelopes and blocks
inline constexpr std::size_t envelope_overhead_bytes_max = 256;
inline constexpr std::size_t operation_overhead_bytes_max = 64;
// Maximum size of a client request batch (envelope). It fits a put of the largest value, or a compare-and-set whose
// expected and new values have 2 MiB together.
inline constexpr std::size_t envelope_bytes_max =
    envelope_overhead_bytes_max + operation_overhead_bytes_max + key_bytes_max + 2 * early_value_bytes_max;
// Maximum size of a block's body. The largest client request fits in it.
inline constexpr std::size_t body_bytes_max = 3U << 20;
// The primary stops filling a block at this size (protocol rule B2).
inline constexpr std::size_t body_bytes_target = 1U << 20;
inline constexpr std::size_t block_envelopes_max = 2000;
// Limits on the number of operations in a block. Replicas reject a block with more than block_ops_max. The primary
// stops adding requests earlier, at block_ops_target.
inline constexpr std::size_t block_ops_max = 4000;
inline constexpr std::size_t block_ops_target = 2000;
static_assert(envelope_bytes_max + 4 <= body_bytes_max, "the largest admissible envelope fits an empty body");
static_assert(block_ops_target + envelope_ops_max <= block_ops_max);

// ---- Frames
inline constexpr std::size_t frame_bytes_max = 4U << 20;
static_assert(body_bytes_max + (64U << 10) <= frame_bytes_max, "a full block fits a frame");

// The highest throughput that timeouts assume for the network, the disk and hashing (about 4 MiB/s). They are extended
// by the time that a large message takes at this rate, or at the measured rate if that is lower (protocol rule W1).
inline constexpr std::size_t bytes_per_ms_min = 4096;

// ---- Pipelining and fetching of blocks
// Upper limit of the pipeline window, which is how many blocks the primary may propose beyond the last executed one.
inline constexpr std::uint64_t window_max = 32;
inline constexpr std::uint64_t window_default = 8;
inline constexpr std::size_t fetch_blocks_max = 64;  // Maximum number of block headers in one response to a FETCH.
// Maximum number of blocks that one FETCH may request by ID.
inline constexpr std::size_t fetch_ids_max = 2 * window_max;
inline constexpr std::size_t fetch_bytes_max = 3U << 20;
inline constexpr std::uint64_t view_max = std::uint64_t{1} << 62;
inline constexpr std::uint64_t height_max = std::uint64_t{1} << 62;

// ---- Sessions (protocol rules C1, C4)
inline constexpr std::size_t session_window = 1024;  // Maximum number of outstanding operations in one session.
// Maximum number of sessions that the cluster keeps for one client. Every run of a command-line client opens a session,
// which is kept for 15 minutes after its last operation, so this allows about 72 runs per second. The number of cached
// operation results is limited separately.
inline constexpr std::size_t sessions_per_client_max = std::size_t{64} << 10U;
inline constexpr std::size_t remembered_operations_per_client_max = 4 * sessions_per_client_max;
inline constexpr std::size_t client_outstanding_envelopes_max = 64;
inline constexpr std::size_t client_outstanding_bytes_max = 8U << 20;
inline constexpr std::size_t session_envelopes_in_flight = 2;
inline constexpr std::uint64_t session_horizon_ms = 15 * 60 * 1000;  // How long an idle client session is kept.

// ---- Queues and memory
// A replica takes no more input from a party while its worker threads have this many of the party's inputs, or this
// many bytes of them. The second pair of limits applies to all clients together.
inline constexpr std::size_t party_inputs_max = 256, party_input_bytes_max = 8U << 20;
inline constexpr std::size_t client_inputs_max = 4096, client_input_bytes_max = 32U << 20;
inline constexpr std::size_t peer_outbound_bytes_max = 32U << 20;
inline constexpr std::size_t client_connections_max = 1024;
inline constexpr std::size_t client_outbound_bytes_max = 16U << 20;
// Maximum total bytes buffered on all client connections, in both directions.
inline constexpr std::size_t client_links_bytes_max = std::size_t{512} << 20;
inline constexpr std::size_t envelope_pool_max = 8192;
inline constexpr std::size_t envelope_pool_bytes_max = 64U << 20;
inline constexpr std::size_t pending_reads_max = 4096;
inline constexpr std::size_t range_items_max = 1000;  // Maximum number of items in one page of a range read.
inline constexpr std::size_t range_bytes_max = 2U << 20;
// The executor serves no reads while the results that the event loop has not collected exceed this size.
inline constexpr std::size_t read_answers_bytes_max = 8U << 20;
inline constexpr std::size_t overlay_bytes_max = 64U << 20;
static_assert(party_input_bytes_max >= 2 * frame_bytes_max);
static_assert(peer_outbound_bytes_max >= 4 * frame_bytes_max);
static_assert(range_bytes_max + value_bytes_max <= frame_bytes_max);

// ---- Receipts, which are signed proofs of operation results (protocol.md P3). A replica keeps the results of recent
// blocks so that it can issue receipts for them. The next two constants limit the number of those blocks and their
// total size; both limits apply.
inline constexpr std::size_t receipt_heights_max = 1024;
inline constexpr std::size_t receipt_bytes_max = std::size_t{32} << 20;
// ---- Watches (docs/develop/watch.md)
inline constexpr std::size_t watches_per_link_max = 16'384;  // The client library enforces it, replicas do not.
inline constexpr std::size_t watches_max = 100'000;  // Maximum number of watches on one replica, over all clients.
inline constexpr std::size_t watch_run_changes_max = 1'000;  // Maximum number of change events in one watch message.
// A watch message is full once its change events reach this size. The last event may take it over the limit.
inline constexpr std::size_t watch_run_bytes_max = 512U << 10;
// A replica pauses sending watch events on a connection that has this much unsent data.
inline constexpr std::size_t watch_backlog_bytes_max = 4U << 20;
// Maximum size of the recent changes that a replica caches in memory for watches.
inline constexpr std::size_t watch_recent_bytes_max = 16U << 20;
// Maximum number of concurrent reads of the change history for watches that are catching up.
inline constexpr std::size_t watch_reads_max = 128;
// Maximum bytes that a watch reads from the change history at a time. A single larger change is still read whole.
inline constexpr std::size_t watch_read_bytes_max = 64U << 10;
inline constexpr std::uint64_t watch_progress_ms = 100;
// Maximum bytes of watch events from one replica that a client buffers, over all its watches, while it waits for other
// replicas to confirm those events.
inline constexpr std::size_t watch_ahead_bytes_max = 16U << 20;
static_assert(watch_run_bytes_max + 2 * value_bytes_max + key_bytes_max + (256U << 10) <= frame_bytes_max);
static_assert(watch_backlog_bytes_max + 2 * frame_bytes_max <= client_outbound_bytes_max);

// ---- Operators
inline constexpr std::size_t settings_max = 32;  // Maximum number of settings that replicas compare when they connect.
inline constexpr std::size_t setting_name_bytes_max = 64;
inline constexpr std::size_t control_command_bytes_max = 4096;
inline constexpr std::size_t control_text_bytes_max = 2U << 20;
static_assert(control_text_bytes_max <= frame_bytes_max / 2);

// ---- State transfer (protocol.md S6)
// Maximum number of records that one state transfer request may name.
inline constexpr std::size_t state_names_max = 1024;
// Maximum number of hash buckets in one state transfer request. The state's records are grouped into such buckets, and
// the response lists the records in each.
inline constexpr std::size_t state_buckets_max = 64;
inline constexpr std::size_t state_chunk_bytes_max = std::size_t{2} << 20;
// Maximum size of one record in a state transfer: the largest value, plus 64 KiB for its metadata or for other changes
// stored in the same history record.
inline constexpr std::size_t state_record_bytes_max = value_bytes_max + (64U << 10);
inline constexpr std::uint64_t checkpoint_interval_default = 8192;  // Default number of blocks between checkpoints.
inline constexpr std::uint64_t checkpoint_interval_max = 1'000'000;
// Minimum time between two snapshots of the state, measured by block timestamps. Snapshots are rate-limited because
// each one costs every replica some work.
inline constexpr std::uint64_t snapshot_pause_ms = 1'000;
// Minimum time before a snapshot for a state proof. It is longer, so that proof requests cannot starve a backup.
inline constexpr std::uint64_t proof_snapshot_pause_ms = 2'000;
static_assert(state_chunk_bytes_max + state_record_bytes_max <= frame_bytes_max);

// ---- Evidence (docs/internals/protocol/evidence.md)
// Maximum size of one piece of evidence against a faulty replica: two signed messages and the block headers that link
// them.
inline constexpr std::size_t evidence_bytes_max = 64U << 10;
// Maximum number of pieces of evidence that one replica stores. A few for each faulty replica are enough.
inline constexpr std::size_t evidence_kept_max = 256;
inline constexpr std::size_t evidence_per_culprit_max = 16;

// ---- Experiments
// Maximum number of recent messages that a replica keeps in its message trace, which fault injection experiments read.
inline constexpr std::size_t message_trace_max = 8192;

// ---- Disk
// Size of LMDB's sparse memory map, which is never resized.
inline constexpr std::size_t lmdb_map_bytes = std::size_t{1} << 40;
inline constexpr std::uint64_t log_quota_bytes = std::uint64_t{64} << 30;
// Writes are rejected when free disk space is below this.
inline constexpr std::uint64_t disk_reserve_bytes = std::uint64_t{256} << 20;
// Maximum size of a request batch (envelope) that is accepted while the disks are full. Only requests that do not grow
// the state, such as deletes, are accepted then. They still take space in every replica's log, so their size is
// limited. A batch with the maximum number of deletes always fits.
inline constexpr std::size_t roomless_bytes_max = std::size_t{128} << 10;
static_assert(envelope_ops_max * (key_bytes_max + 16) <= roomless_bytes_max);

}  // namespace loyal::limits
