#include "replica/epoch_transition.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <utility>

#include "config/epochs.h"
#include "replica/learner_status.h"
#include "replica/links/listener.h"

namespace loyal::replica {
namespace {

bool is_every_address(const std::string& listen) {
    return listen == "::" || listen == "0.0.0.0";
}

}  // namespace

EpochTransition::EpochTransition(boost::asio::io_context& loop, Host& host, const HostServices& services,
                                 const OpenedData& data, const crypto::SignatureVerifier& signatures, Node& node,
                                 PeerTransport& peers, Alarms& alarms, EpochEvents events)
    : loop_(loop),
      host_(host),
      services_(services),
      data_(data),
      signatures_(signatures),
      node_(node),
      peers_(peers),
      alarms_(alarms),
      events_(std::move(events)),
      cluster_(host.cluster()),
      membership_(node.state().membership),
      own_(host.entry()),
      epochs_(loop, membership_, host.key().public_key(), own_.peer_port,
              [this](ByteView epoch_certificates) { take_epoch_certificates(epoch_certificates); }) {
    follow_overrides();
}

// Runs at the start of each epoch, so that the log reports an override that a membership change has made obsolete.
void EpochTransition::follow_overrides() {
    const auto overrides = services_.address_overrides();
    if (*overrides == peers_.overrides()) {
        return;
    }
    peers_.set_overrides(*overrides);
    for (const config::AddressOverride& each : overrides->all) {
        if (each.applies_to(cluster_)) {
            spdlog::info("event=address_override peer={} override={}", each.replica, each.text());
        } else {
            spdlog::warn("event=address_override_unused text=\"{}\"", config::unused_override_text(each, cluster_));
        }
    }
}

EpochWatch::Address EpochTransition::peers_address(const config::ReplicaEntry& entry) const {
    config::HostPort where = peers_.overrides().peer_address(entry);
    return {std::move(where.host), where.port};
}

void EpochTransition::stop() {
    stopped_ = true;
    epochs_.stop();
}

// ---- The end of the epoch

void EpochTransition::peer_down(consensus::ReplicaIndex peer) {
    if (peer.value < cluster_.replicas.size()) {
        epochs_.poll_now(peers_address(cluster_.replicas[peer.value]));
    }
}

void EpochTransition::end_epoch_if_over() {
    if (!node_.state().is_over()) {
        return;
    }
    if (auto own = own_epoch_certificate(node_.state(), *data_.log)) {
        consensus::Membership next = membership_;
        next.enter(std::make_shared<const consensus::EpochCertificate>(std::move(*own)));
        take_epoch_certificates(next.epoch_certificates_from(membership_.epoch()));
    }
}

void EpochTransition::take_epoch_certificates(ByteView epoch_certificates) {
    const consensus::Proposal* change = node_.state().change();
    consensus::Membership later = membership_;
    // Takes the valid certificates and ignores the rest.
    (void)later.learn(epoch_certificates, signatures_,
                      {false, change != nullptr ? change->roster.id() : crypto::Digest()});
    if (later.epoch() == membership_.epoch() || stopped_) {
        return;
    }
    if (const Result<void> kept = host_.keep(later); !kept) {
        alarms_.set(
            "epoch",
            "this replica cannot complete a membership change, because it cannot save the epoch-change certificate: " +
                kept.error().message);
        return;
    }
    events_.ended(config::in_epoch(cluster_, later));
}

// ---- A pending membership change

void EpochTransition::poll() {
    if (node_.may_retire()) {
        return events_.retired();
    }
    follow_overrides();
    const consensus::Proposal* change = node_.state().change();
    if (const crypto::Digest id = change != nullptr ? change->roster.id() : crypto::Digest(); id != change_.id) {
        change_ = {id};
        prepare_links(change);
    }

    std::set<EpochWatch::Address> to_poll;
    for (const config::ReplicaEntry* unlinked : peers_.unlinked()) {
        to_poll.insert(peers_address(*unlinked));
    }
    for (const config::ReplicaEntry& entry : change_.elsewhere) {
        if (!is_own(entry)) {
            to_poll.insert(peers_address(entry));
        }
    }
    epochs_.look(to_poll, peers_.links_up() + 1 < membership_.quorum().q);

    const auto now = std::chrono::steady_clock::now();
    if (change != nullptr && now >= change_.next_look) {
        change_.next_look = now + std::chrono::milliseconds(250);
        // The next key is used only if the data directory has a nonce, which distinguishes it from any other directory
        // with that key (G8).
        const crypto::Identity* next_key = data_.nonce.is_zero() ? nullptr : host_.next_key();
        const consensus::Member* own = change->roster.member(host_.key().public_key());
        own = own == nullptr && next_key != nullptr ? change->roster.member(next_key->public_key()) : own;
        change_.own_key = own != nullptr ? std::optional(own->key) : std::nullopt;
        if (own != nullptr && !change_.listens) {
            const Result<void> listening = listen_as(host_.entry_as(*own));
            change_.listens = listening.has_value();
            change_.problem = listening ? "" : listening.error().message;
        }
        // Too few members may respond to a learner's probes, so the wait for a verdict is limited.
        constexpr std::uint64_t probes_per_member = 10;
        const ClockView clock = node_.clock_view();
        const bool is_measuring =
            clock.verdict == ClockVerdict::unknown && clock.probes < probes_per_member * clock.peers.size();
        const bool awaits_clock =
            node_.state().is_non_voter() && (is_measuring || has_wrong_clock(clock, cluster_.timers));
        node_.prepare({next_key, silent_address() == nullptr && !awaits_clock ? change_.id : crypto::Digest()});
    }
}

void EpochTransition::prepare_links(const consensus::Proposal* change) {
    node_.prepare({});
    peers_.stop_listening_elsewhere();
    close_other_ports();
    std::vector<config::ReplicaEntry> learners;
    for (const consensus::Member& member : node_.state().learners()) {
        learners.push_back(config::entry_of(cluster_, member));
    }
    peers_.set_learners(learners);
    if (change == nullptr) {
        return;
    }
    spdlog::info("event=change_approved change={} epoch={} members={} newcomers={}", change_.id.short_hex(),
                 change->roster.epoch.value, change->roster.members.size(), learners.size());
    for (const consensus::Member& member : change->roster.members) {
        const config::ReplicaEntry entry = config::entry_of(cluster_, member);
        const config::ReplicaEntry* now = cluster_.replica(member.number);
        if (now != nullptr && (now->advertise != entry.advertise || now->peer_port != entry.peer_port)) {
            change_.elsewhere.push_back(entry);
        }
    }
}

// A replica whose address changes listens on both peer addresses during the change, but only if all of its new ports
// are available.
Result<void> EpochTransition::listen_as(const config::ReplicaEntry& next) {
    const auto is_new = [&](std::uint16_t port, std::uint16_t now) {
        return port != now || (next.listen != own_.listen && !is_every_address(next.listen));
    };
    if (is_new(next.client_port, own_.client_port)) {
        TRY(Listener::open(loop_, "clients", next.listen, next.client_port, {}));
    }
    if (next.http_port != own_.http_port) {
        TRY(Listener::open(loop_, "HTTP", next.listen, next.http_port, {}));
    }
    return is_new(next.peer_port, own_.peer_port) ? peers_.listen(next, &host_.ports) : Result<void>();
}

void EpochTransition::close_other_ports() {
    std::erase_if(host_.ports, [this](const auto& kept) {
        const auto& [address, port] = kept.first;
        const bool is_of_links = address == own_.listen && (port == own_.peer_port || port == own_.client_port);
        return !is_of_links && kept.first != std::pair(services_.http_host(own_), own_.http_port);
    });
}

bool EpochTransition::is_own(const config::ReplicaEntry& entry) const {
    return entry.public_key == change_.own_key;
}

// A replica behind NAT or a load balancer may be unable to reach its own address, so only the other members check it.
// A replica that changes its key and its address together still responds with the old key.
const config::ReplicaEntry* EpochTransition::silent_address() const {
    const auto silent = std::ranges::find_if(change_.elsewhere, [this](const auto& entry) {
        if (is_own(entry)) {
            return !node_.state().is_non_voter() && !change_.listens;
        }
        const auto key = epochs_.who_is_at(peers_address(entry));
        return key != entry.public_key && key != cluster_.replica(entry.id)->public_key;
    });
    return silent == change_.elsewhere.end() ? nullptr : &*silent;
}

consensus::MemberNumber EpochTransition::id_of(consensus::ReplicaIndex index) const {
    const config::ReplicaEntry* entry = peers_.entry_of(index);
    if (entry != nullptr || index != node_.state().self) {
        return consensus::MemberNumber{entry != nullptr ? entry->id : index.value};
    }
    const consensus::Proposal* change = node_.state().change();
    const consensus::Member* own = change != nullptr ? change->roster.member(host_.key().public_key()) : nullptr;
    return consensus::MemberNumber{own != nullptr ? own->number : own_.id};
}

std::optional<ChangeReport> EpochTransition::report() const {
    const NodeState& state = node_.state();
    if (!state.governance || state.governance->epoch() != membership_.epoch()) {
        return std::nullopt;
    }
    const consensus::Hlc now = std::max(state.executed_hlc, consensus::Hlc(state.wall_ms, 0));
    const auto& proposals = state.governance->proposals;
    // Finds the oldest unexpired proposal. Expired ones can remain, because an idle cluster has no block to remove
    // them.
    const auto waiting =
        std::ranges::find_if(proposals, [now](const consensus::Proposal& each) { return each.roster.expires >= now; });
    if (waiting == proposals.end()) {
        return std::nullopt;
    }
    ChangeReport report{waiting->roster.id().hex(), now.wall_ms() - std::min(now, waiting->since).wall_ms(), {}, {}};
    if (!waiting->approved) {
        report.problem = "it has " + std::to_string(waiting->approvals.size()) + " of " +
                         std::to_string(membership_.configuration().approvals_needed()) + " approvals";
        return report;
    }
    for (const consensus::Member& member : waiting->roster.members) {
        if (!waiting->is_ready(member.key, now)) {
            report.waits_for.push_back(member.id());
        }
    }
    const config::ReplicaEntry* silent = silent_address();
    report.includes_self = change_.own_key.has_value();
    report.problem = change_.problem;
    if (report.problem.empty() && silent != nullptr) {
        report.problem = "replica " + std::to_string(silent->id) + " is not reachable at its new address " +
                         silent->advertise + ":" + std::to_string(silent->peer_port);
    }
    return report;
}

}  // namespace loyal::replica
