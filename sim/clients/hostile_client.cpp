#include "sim/clients/hostile_client.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "base/limits.h"
#include "sim/clients/proposal_source.h"

namespace loyal::sim {

using consensus::ReplicaIndex;

namespace {

constexpr std::uint64_t episode_stream = 20'000;
// The proposals of an episode have consecutive numbers, which select their random streams and sessions.
constexpr std::uint64_t proposal_stream = 4'900'000, proposals_per_episode = 24;
constexpr std::uint64_t short_episode_max = 12;     // envelopes
constexpr std::uint64_t audiences = 5;              // values of Audience
constexpr std::uint64_t first_eviction_id = 1'000;  // above the session and lease IDs of ordinary episodes

template <class... Values>
std::uint64_t one_of(Random& random, Values... values) {
    return random.pick(std::array<std::uint64_t, sizeof...(Values)>{static_cast<std::uint64_t>(values)...});
}

}  // namespace

struct HostileClient::Episode {
    Random random;
    std::uint64_t number = 0;
    SimSigner key;
    std::uint64_t session = 0;
    std::uint64_t first_seq = 1, next_seq = 1;
    std::uint64_t left = 0;                 // envelopes
    std::uint64_t odd_one_in = 0;           // how often a field is not what a correct client would send
    TimeUs gap_us = 0;                      // mean, between two envelopes
    TimeUs delay_max_us = 0;                // of each copy
    std::optional<Audience> audience = {};  // absent: drawn for each envelope
    std::vector<consensus::Envelope> sent = {};
    std::vector<kvstore::Operation> operations = {};  // if not empty, they are sent instead of random ones

    [[nodiscard]] bool odd() { return random.one_in(odd_one_in); }
};

void HostileClient::begin_episode(std::uint64_t number, std::uint64_t envelopes_max) {
    Random random(outside_.scenario.seed, episode_stream + number);
    const SimSigner key = guest_key(random.one_in(6) ? random.below(guest_keys) : 0);
    const auto episode = std::make_shared<Episode>(Episode{Random(random.next()), number, key});
    episode->session = random.one_in(4) ? one_of(random, 0, 1, UINT64_MAX) : 2 + number;
    episode->first_seq = episode->next_seq = one_of(random, 1, 1, 1, 5'000, limits::height_max - 8);
    episode->left = random.between(envelopes_max / 4 + 1, envelopes_max);
    const bool is_short = envelopes_max <= short_episode_max;
    episode->odd_one_in = is_short ? one_of(random, 2, 3, 6) : one_of(random, 0, 8, 64);
    episode->gap_us = is_short ? one_of(random, 0, ms, 10 * ms, 60 * ms) : one_of(random, 0, ms, 4 * ms, 15 * ms);
    episode->delay_max_us = one_of(random, 0, 0, 2 * ms, 2 * outside_.scenario.core.order_latency_ms * ms, 400 * ms);
    if (!is_short || random.one_in(4)) {
        episode->audience = static_cast<Audience>(random.below(audiences));
    }
    step(episode);
    if (outside_.scenario.governed) {
        attempt_eviction(random, number);
    }
    for (std::uint64_t i = 0; outside_.scenario.approvals > 0 && i < proposals_per_episode; ++i) {
        outside_.scheduler.after(i * 30 * ms,
                                 [this, attempt = number * proposals_per_episode + i] { attempt_proposal(attempt); });
    }
}

// Each step is drawn when it is sent, so that it usually matches the state. In a governed cluster,
// the prefix "h" has a small quota, and the hostile client may not read the other one.
void HostileClient::attempt_proposal(std::uint64_t number) {
    if (outside_.scheduler.now() >= outside_.scenario.faults_end_us) {
        return;
    }
    Random random(outside_.scenario.seed, proposal_stream + number);
    const bool is_shared = outside_.scenario.governed && outside_.scenario.seed % 3 != 0;
    const auto read = [&store = *outside_.store](const kvstore::Range& range) {
        return store.read(range, store.revision()).items;
    };
    ProposalSource source(random, is_shared ? records_prefix : "h",
                          {outside_.membership.context.cluster_id, outside_.membership.configuration(),
                           outside_.present(), read, outside_.scenario.seed % 4 == 0, outside_.scenario.seed % 7 == 0});
    auto [sender, operations] = source.next();
    const auto episode =
        std::make_shared<Episode>(Episode{Random(random.next()), number / proposals_per_episode, sender});
    episode->session = proposal_stream + number;
    episode->left = 1;
    episode->audience = Audience::all;
    episode->operations = std::move(operations);
    step(episode);
}

// An eviction needs six operations of two clients in the right order, which independent draws almost never produce. The
// admin adds a guest, the guest takes a lock, and the admin releases the lock after a step that may or may not end the
// guest's permission to write it.
void HostileClient::attempt_eviction(Random& random, std::uint64_t number) {
    const std::size_t guest = random.between(1, guest_names.size() - 1);
    const std::string name = guest_names.at(guest);
    const kvstore::LeaseId lease(first_eviction_id + number);
    const Bytes prefix = bytes_of("h"), lock = bytes_of("h0");
    const std::array<kvstore::Operation, 4> withdrawals{kvstore::ClientRemove{name},
                                                        kvstore::RightSuspend{name, prefix, kvstore::right_write},
                                                        kvstore::RightRevoke{name, prefix, kvstore::right_write},
                                                        kvstore::RightRevoke{name, prefix, kvstore::right_read}};
    std::uint64_t session = first_eviction_id + 3 * number;
    TimeUs delay_us = 0;
    const auto send = [&](std::size_t sender, std::vector<kvstore::Operation> operations) {
        const auto episode = std::make_shared<Episode>(Episode{Random(random.next()), number, guest_key(sender)});
        episode->session = session++;
        episode->left = 1;
        episode->audience = Audience::all;
        episode->operations = std::move(operations);
        outside_.scheduler.after(delay_us, [this, episode] { step(episode); });
        delay_us += random.between(100 * ms, 400 * ms);
    };
    send(0, {kvstore::ClientAdd{name, guest_key(guest).public_key()},
             kvstore::RightGrant{name, prefix, kvstore::right_read | kvstore::right_write}});
    send(guest, {kvstore::LeaseGrant{60'000, lease}, kvstore::LockAcquire{lock, lease, {}}});
    send(0, {random.pick(withdrawals), kvstore::LockRelease{lock, lease}});
}

void HostileClient::step(const std::shared_ptr<Episode>& episode) {
    if (episode->left-- == 0 || outside_.scheduler.now() >= outside_.scenario.faults_end_us) {
        return;
    }
    Random& random = episode->random;
    if (episode->odd() && random.one_in(3)) {
        scatter(*episode, draw_read(*episode));
    }
    const bool replays = !episode->sent.empty() && episode->odd() && random.one_in(3);
    const consensus::Envelope envelope = replays ? episode->sent[random.below(episode->sent.size())]
                                                 : episode->sent.emplace_back(draw_envelope(*episode));
    outside_.trace.text([&] {
        const auto left_ms = static_cast<std::int64_t>(envelope.not_after.wall_ms() - outside_.present().wall_ms);
        return fmt::format("  hostile episode {}: session {} seq0 {} count {} ack_low {} valid for {} ms, {} bytes",
                           episode->number, envelope.session.value, envelope.seq0.value, envelope.count,
                           envelope.ack_low.value, left_ms, envelope.bytes.size());
    });
    scatter(*episode, wire::Submit{envelope});
    outside_.scheduler.after(random.below(2 * episode->gap_us + 1), [this, episode] { step(episode); });
}

consensus::Envelope HostileClient::draw_envelope(Episode& episode) {
    Random& random = episode.random;
    constexpr std::uint64_t window = limits::session_window, horizon = limits::session_horizon_ms;
    const std::uint64_t first = episode.first_seq, next = episode.next_seq, now = outside_.present().wall_ms;
    const std::uint64_t near = random.between(1, 6), soon_ms = random.below(random.one_in(2) ? 20 : 400);

    const std::uint64_t seq0 = !episode.odd() ? next
                                              : one_of(random, first, next - 1, next - near, next + near,
                                                       first + window - near, first + window, limits::height_max - 1);
    const std::uint64_t drawn_count =
        !episode.odd() || !random.one_in(6)
            ? random.between(1, 3)
            : one_of(random, 0, 16, limits::envelope_ops_max, limits::envelope_ops_max + 1);
    const std::uint64_t count = episode.operations.empty() ? drawn_count : episode.operations.size();
    const std::uint64_t ack_low = !episode.odd() ? std::max(first, next - std::min(next, window / 4))
                                                 : one_of(random, 0, seq0, seq0 + 1, seq0 + count, next + near,
                                                          seq0 - window, seq0 - window + near, UINT64_MAX);
    const std::uint64_t until_ms = !episode.odd() ? now + 60'000
                                                  : one_of(random, 0, now - soon_ms, now + soon_ms, now + soon_ms,
                                                           now + horizon + soon_ms, now + 2 * horizon, UINT64_MAX);
    episode.next_seq += seq0 == next ? count : 0;

    consensus::Envelope envelope;  // not parsed here: its header may be out of range
    envelope.session = consensus::SessionId(episode.session);
    envelope.seq0 = consensus::Seq(seq0);
    envelope.count = static_cast<std::uint16_t>(count);
    envelope.not_after = until_ms == UINT64_MAX ? consensus::Hlc(UINT64_MAX) : consensus::Hlc(until_ms, 0);
    envelope.ack_low = consensus::Seq(ack_low);
    const consensus::EnvelopeContent content{episode.key.public_key(),
                                             envelope.session,
                                             envelope.seq0,
                                             envelope.count,
                                             envelope.not_after,
                                             envelope.ack_low,
                                             draw_operations(episode, count)};
    const consensus::Membership& membership = outside_.membership;
    const bool is_signed = membership.fault_model == consensus::FaultModel::byzantine;
    envelope.owner = std::make_shared<const Bytes>(consensus::make_envelope(
        content, membership.context.cluster_id, membership.context.epoch, is_signed ? &episode.key : nullptr));
    envelope.bytes = *envelope.owner;
    return envelope;
}

Bytes HostileClient::draw_operations(Episode& episode, std::size_t count) {
    Random& random = episode.random;
    OperationSource source(random, "h", outside_.present(), episode.odd_one_in != 0, outside_.scenario.has_long_keys());
    std::vector<kvstore::Operation> operations = episode.operations;
    if (count > 0 && episode.odd() && random.one_in(4)) {
        // Its key lies before every range that is drawn, so that no transaction reads the value a hundred times.
        const Bytes large_key = bytes_of("a");
        if (large_values_left_ > 0 && random.one_in(16)) {
            --large_values_left_;
            const Bytes value(limits::value_bytes_max, 0x61);
            operations.emplace_back(
                kvstore::CompareAndSet{large_key, value, Bytes(limits::early_value_bytes_max / 2, 0x62)});
            operations.back() = random.one_in(2) ? kvstore::Put{large_key, value} : operations.back();
        } else if (random.one_in(2)) {
            operations.emplace_back(source.largest_txn());
        } else {
            operations.assign(count, kvstore::Range{large_key});
        }
    }
    while (operations.size() < count) {
        operations.push_back(draw_operation(episode, source));
    }
    Bytes bytes = kvstore::encode_operations(operations);
    if (episode.odd() && random.one_in(8)) {  // cut short, or with a byte left over
        bytes.resize(random.one_in(2) ? random.below(bytes.size()) : bytes.size() + 1);
    }
    return bytes;
}

// Draws an operation regardless of whether the client's permissions allow it.
kvstore::Operation HostileClient::draw_operation(Episode& episode, OperationSource& source) {
    Random& random = episode.random;
    const bool is_governed = outside_.scenario.governed;
    if (is_governed && random.one_in(3)) {
        return random.one_in(3) ? source.guest_control() : source.administration(1);
    }
    switch (random.below(16)) {
        case 0: return source.administration();
        case 1: {
            kvstore::MembersStep step;
            step.kind = static_cast<kvstore::MembersStep::Kind>(random.below(4));
            // The proposal carries no valid approval.
            if (is_governed && step.kind == kvstore::MembersStep::Kind::propose) {
                consensus::Configuration next = outside_.membership.configuration().successor();
                next.expires = consensus::Hlc(outside_.present().wall_ms + 60'000, 0);
                next.actions = random_actions(random, outside_.present().revision);
                step.roster = consensus::encode_configuration(next);
            }
            return random.one_in(4) ? kvstore::Operation(kvstore::MembersQuery{random.one_in(2)}) : step;
        }
        default: return random.one_in(2) ? source.write() : kvstore::to_operation(source.query());
    }
}

wire::ClientMessage HostileClient::draw_read(Episode& episode) const {
    Random& random = episode.random;
    const OperationSource::Present present = outside_.present();
    const std::uint64_t nonce = one_of(random, 0, 1, UINT64_MAX);
    if (random.one_in(2)) {
        wire::Read read{
            nonce, OperationSource(random, "h", present, true, outside_.scenario.has_long_keys()).query(), {}};
        read.min_executed = consensus::Height(one_of(random, 0, 0, 50, UINT64_MAX));
        read.want_result = random.one_in(2);
        read.stale = random.one_in(2);
        read.epochs = static_cast<std::uint32_t>(one_of(random, 0, 1, 2, UINT32_MAX));
        read.result_bytes_max = std::array<std::uint32_t, 4>{0, 1, 64, UINT32_MAX}.at(nonce % 4);
        read.takes_versions = read.min_executed.value == 0;
        return read;
    }
    const wire::WatchId id(one_of(random, 0, 1, UINT64_MAX));
    if (random.one_in(4)) {
        return wire::Unwatch{id, nonce};
    }
    wire::Watch watch{id, nonce, {}, {}, Bytes()};
    watch.after.revision = kvstore::Revision(one_of(random, 0, present.revision.value, UINT64_MAX));
    watch.want_previous = watch.want_authors = random.one_in(2);
    watch.want_organizations = watch.id.value != 1;  // Without it, a request for authors is refused (C7).
    return watch;
}

void HostileClient::scatter(Episode& episode, const wire::ClientMessage& message) {
    Random& random = episode.random;
    const std::size_t n = outside_.membership.replicas.size();
    const Audience audience = episode.audience.value_or(static_cast<Audience>(random.below(audiences)));
    const ReplicaIndex primary = outside_.primary();
    const std::uint64_t chosen = random.below(n);
    const consensus::ClientId client = consensus::client_id_of(episode.key.public_key());
    const auto shared = std::make_shared<const wire::ClientMessage>(message);
    for (ReplicaIndex to; to.value < n; to = to.next()) {
        const bool receives = audience == Audience::all || (audience == Audience::primary && to == primary) ||
                              (audience == Audience::backups && to != primary) ||
                              (audience == Audience::one && to.value == chosen) ||
                              (audience == Audience::some && random.one_in(2));
        if (receives) {
            outside_.scheduler.after(random.below(episode.delay_max_us + 1),
                                     [this, to, client, shared, number = episode.number] {
                                         outside_.trace.event("hostile", number, to.value, shared->index());
                                         outside_.send(to, client, *shared);
                                     });
        }
    }
}

}  // namespace loyal::sim
