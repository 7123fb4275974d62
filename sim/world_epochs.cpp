// The part of World that implements membership changes (docs/internals/protocol/membership.md): the operator that
// proposes them, new hosts, and how hosts and clients learn of new epochs.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "crypto/canonical.h"
#include "sim/clients/proposal_source.h"
#include "sim/world.h"

namespace loyal::sim {

using consensus::ReplicaIndex;

// The last client is the operator. If changes need two approvals, the client before it gives the second.
void World::make_reconfigurable() {
    const crypto::PublicKey& approver = client_keys_.back().public_key();
    kvstore::add_rights(state_options_.clients.at(client_ids_.back()), {}, kvstore::right_admin);
    consensus::Configuration founders;
    founders.previous = membership_.context.cluster_id;
    founders.window = scenario_.window;
    founders.checkpoint_interval = scenario_.checkpoint_interval;
    founders.approvers.push_back({"operator", approver});
    for (const crypto::PublicKey& key : membership_.replicas) {
        founders.members.push_back({founders.unused_number++, "", key, {}});
    }
    if (scenario_.governed) {
        make_governed(founders);
    }
    if (scenario_.approvals > 1) {
        const std::size_t cosigner = client_keys_.size() - 2;
        kvstore::add_rights(state_options_.clients.at(client_ids_[cosigner]), {}, kvstore::right_admin);
        founders.approvers.push_back({"cosigner", client_keys_[cosigner].public_key()});
    }
    if (scenario_.approvals > 0) {
        founders.approvals = scenario_.approvals;
        add_approvers(founders, state_options_.clients);
        for (std::size_t i = 0; i < record_approvers; ++i) {
            signatures_.learn(approver_key(i));
        }
    }
    membership_.founders = std::make_shared<const consensus::Configuration>(std::move(founders));
    chain_.set_founders(membership_.founders);
    state_options_.charter = {membership_.fault_model, membership_.founders, &signatures_};
}

// The workload's clients keep their permissions on all keys, and write to shared prefixes. The hostile client is the
// admin of an organization with a small quota, and can add the other guests to it.
void World::make_governed(consensus::Configuration& founders) {
    for (std::size_t i = 0; i < guest_names.size(); ++i) {
        state_options_.clients.erase(consensus::client_id_of(guest_key(i).public_key()));
    }
    const consensus::Approver admin{guest_names.front(), guest_key(0).public_key()};
    state_options_.clients[consensus::client_id_of(admin.key)] = kvstore::client_with(admin.name, admin.key, 0);
    founders.approvers.insert(
        admin.key < founders.approvers.front().key ? founders.approvers.begin() : founders.approvers.end(), admin);
    founders.policy = {
        consensus::retention_ms_min,
        {{"guests", admin.name, {"h"}, 4'096}, {"shared", "", {"big", "greedy", "k", "lock", "m", "t"}}}};
}

// ---- Hosts

SimSigner World::new_key() {
    SimSigner key(random_.next());
    signatures_.learn(key);
    return key;
}

crypto::Digest World::new_directory() {
    return crypto::digest_of("sim-folder", crypto::little_endian(random_.next()));
}

Host& World::add_host() {
    LOYAL_ASSERT(has_free_address(), "a new host needs a free network address");
    const std::size_t number = hosts_.size();
    const Host::Identity identity{number, number, static_cast<std::uint16_t>(number), new_key(), new_directory()};
    return hosts_.emplace_back(*this, identity, Random(random_.next()));
}

Host& World::add_twin(const Host& liar) {
    LOYAL_ASSERT(has_free_address() && !liar.is_correct(),
                 "a twin needs a free network address and a Byzantine original");
    const std::size_t number = hosts_.size();
    const auto party = static_cast<std::uint16_t>(first_twin + liar.number);
    Host& twin = hosts_.emplace_back(*this, Host::Identity{number, number, party, liar.key, liar.directory, true},
                                     Random(random_.next()));
    twin.lies = liar.lies;
    return twin;
}

Host* World::holder_of(const crypto::PublicKey& key) {
    const auto found = std::ranges::find_if(hosts_, [&](const Host& each) {
        return each.key.public_key() == key || (each.next_key && each.next_key->public_key() == key);
    });
    return found == hosts_.end() ? nullptr : &*found;
}

// ---- The operator

consensus::Configuration World::next_configuration() const {
    constexpr std::uint64_t day_ms = 86'400'000;
    consensus::Configuration next = membership_.configuration().successor();
    next.expires = consensus::Hlc(SimClock::epoch_ms + day_ms, 0);
    return next;
}

void World::propose(const consensus::Configuration& configuration) {
    proposed_epoch_ = configuration.epoch;
    trace_.event("change", configuration.epoch.value, configuration.members.size(), configuration.window);
    sign_change(configuration, 0);
}

// Sites, clocks and network faults apply to host numbers modulo n, so the new host inherits those of its predecessor.
void World::replace_founder(std::uint16_t id) {
    if (is_changing()) {
        scheduler_.after(10 * ms, [this, id] { replace_founder(id); });
        return;
    }
    while (hosts_.size() <= scenario_.n + id) {
        add_host().retired = true;
    }
    Host& heir = hosts_[scenario_.n + id];
    heir.retired = false;
    heir.start();
    consensus::Configuration next = next_configuration();
    next.members.at(id).key = heir.key.public_key();
    replacing_ = id;
    propose(next);
}

void World::sign_change(const consensus::Configuration& configuration, std::size_t signer, bool was_in_doubt) {
    const std::size_t index = clients_.size() - 1 - signer;
    const kvstore::MembersStep step{
        kvstore::MembersStep::Kind::propose,
        encode_configuration(configuration),
        {},
        client_keys_[index].sign(consensus::approval_bytes(membership_.context.cluster_id, configuration.id()))};
    clients_[index]->submit(step, [this, configuration, signer, was_in_doubt](const client::WriteResult& result) {
        // A client does not send writes while too many disks are full. If the change is never applied, the run fails
        // because it is still pending at the end. When the cluster's time steps ahead, a pending write can become too
        // old to be signed again (C4). Its outcome is then unknown, and the operator repeats it.
        const bool is_in_doubt = scenario_.steps_clocks && result.verdict() == client::Verdict::maybe_applied;
        const bool is_stale = was_in_doubt && result.outcome.status == kvstore::Status::mismatch;
        if ((is_in_doubt || is_stale) && membership_.epoch() >= configuration.epoch) {
            return;
        }
        if (result.verdict() == client::Verdict::not_applied || is_in_doubt) {
            scheduler_.after(100 * ms, [this, configuration, signer, doubt = was_in_doubt || is_in_doubt] {
                sign_change(configuration, signer, doubt);
            });
        } else if (result.outcome.status == kvstore::Status::no_client && !configuration.actions.clients.empty()) {
            // The actions were drawn without regard to the current clients.
            consensus::Configuration without_actions = configuration;
            without_actions.actions.clients.clear();
            scheduler_.after(ms, [this, without_actions] { propose(without_actions); });
        } else if (result.verdict() != client::Verdict::success) {
            violation(
                fmt::format("a membership change was rejected: {} {}", to_string(result.outcome.status), result.why));
        } else if (signer + 1 < scenario_.approvals) {
            sign_change(configuration, signer + 1);
        }
    });
}

std::optional<consensus::Height> World::end_of(std::uint32_t epoch) const {
    const auto found = epoch_ends_.find(epoch);
    return found == epoch_ends_.end() ? std::nullopt : std::optional(found->second);
}

// ---- Learning of epochs

// Advances World's membership. Each epoch gets a new Endurance checker, because that checker uses replica indices.
void World::on_epoch_certificates(ByteView epoch_certificates) {
    const consensus::Epoch known = membership_.epoch();
    if (const auto learnt = membership_.learn(epoch_certificates, signatures_); !learnt) {
        return violation("HANDOVER: " + learnt.error().message);
    }
    if (membership_.epoch() == known) {
        return;
    }
    record_epochs();
    if (const auto id = std::exchange(replacing_, std::nullopt); id && options_.observer != nullptr) {
        options_.observer->replaced(scheduler_.now(), *id, membership_);
    }
    Scenario now = scenario_;
    now.n = membership_.replicas.size();
    now.window = membership_.window;
    if (const std::optional<consensus::Timers> agreed = membership_.agreed_timers()) {
        consensus::apply_timers(*agreed, now.core);
    }
    now.traitors.clear();
    for (std::uint16_t index = 0; index < now.n; ++index) {
        if (!member_at(ReplicaIndex(index)).is_correct()) {
            now.traitors.push_back(index);
        }
    }
    endurance_ = Endurance(now);
}

// As in loyald, replicas of different epochs have no connection, and only fetch epoch-change certificates from each
// other.
void World::hosts_follow_epochs() {
    for (Host& each : hosts_) {
        if (each.up() && !each.process.paused()) {
            const Host& source = hosts_[random_.below(hosts_.size())];
            each.follow_epochs(source.up() && can_communicate(each.address, source.address) ? &source : nullptr,
                               random_.between(1, 3));
        }
    }
}

void World::client_follows_epochs(std::size_t client) {
    consensus::Membership& known = client_memberships_[client];
    const Host& source = hosts_[random_.below(hosts_.size())];
    if (source.membership.epoch() <= known.epoch() || !reaches(client, source) || !random_.one_in(3)) {
        return;
    }
    const Bytes page = source.epoch_certificates_for(known, SIZE_MAX);
    if (page.empty()) {
        return;
    }
    const consensus::Epoch before = known.epoch();
    if (const auto learnt = known.learn(page, signatures_); !learnt) {
        return violation("HANDOVER: " + learnt.error().message);
    }
    premises_at_entry(client, true, before, known);
    for (ClientLink& link : links_[client]) {
        close(link);
    }
    links_[client].assign(known.replicas.size(), {});
    clients_[client]->enter_epoch();
}

}  // namespace loyal::sim
