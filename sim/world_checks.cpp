// The part of World that receives events from replicas and runs the checks for each event. Failure messages identify a
// replica by its host number, which equals its replica index as long as the membership does not change.
#include <fmt/format.h>

#include <algorithm>

#include "sim/scenario_geography.h"
#include "sim/world.h"

namespace loyal::sim {

using consensus::ReplicaIndex;

namespace {

constexpr std::size_t waiting_sends_max = 64;

Finding about(const Host& host, const Finding& finding) {
    return finding && host.is_correct() ? Finding(fmt::format("replica {} {}", host.number, *finding)) : Finding();
}

}  // namespace

void World::report(const Finding& finding) {
    if (finding) {
        violation(*finding);
    }
}

void World::warn(const Finding& finding) {
    if (finding) {
        const bool is_unharmed = !failure_ || only_warned_;
        violation(*finding);
        only_warned_ = is_unharmed;
    }
}

// ---- Process lifecycle and disk

void World::on_starting(Host& host) {
    host.record.views.emplace();
    if (scenario_.geography && chain_.height() > consensus::Height()) {
        host.record.behind_since = now();
    }
    observe(Observer::Happening::restart, host, "started");
}

void World::on_recovered(Host& host, const consensus::Recovered& recovered) {
    if (recovered.voting.amnesiac) {
        host.record.put_back = host.record.unaware = false;
    }
    host.record.recovery.started(recovered.voting);
    if (auto finding = host.record.signatures.recovered(recovered)) {
        warn(fmt::format("replica {} recovered: {}", host.number, *finding));
    }
}

// Takes the node's last reading: reading the clock itself would advance its slewing, and so change the run.
void World::note_clock(const Host& host) {
    if (host.up()) {
        validity_.clock_read(host.process.node().state().wall_ms);
    }
}

void World::on_durable(Host& host, const std::vector<consensus::Persist>& group) {
    if (options_.observer != nullptr) {
        options_.observer->synced(now(), host.party);
    }
    for (const consensus::Persist& persist : group) {
        host.record.signatures.durable(persist.records);
        if (host.is_correct()) {
            note_clock(host);
            // A replica with a faulty disk may compare a proposal with a wrong state.
            const bool has_true_state = !host.record.signatures.disk_lies() && !host.record.ever_deceived;
            warn(about(host, validity_.durable(host.number, persist.records, has_true_state)));
        }
        for (const consensus::LogRecord& record : persist.records) {
            if (const auto* state = std::get_if<consensus::VotingState>(&record)) {
                warn(about(host, host.record.recovery.durable(*state)));
                crash_if_entering(host, *state);
            } else if (const auto* commit = std::get_if<consensus::CommitRecord>(&record)) {
                check_provable(host, *commit);
            }
        }
    }
    host.record.unaware = host.record.unaware && !host.record.signatures.is_amnesiac();
}

// A replica that lacks a block needs a certificate to learn of its commit. N6 therefore allows a commit without one
// only if every replica has voted for the block, or if the votes are on different branches above it. A replica that
// catches up also commits blocks below a fetched certificate.
void World::check_provable(const Host& host, const consensus::CommitRecord& commit) {
    // Most removed rules cause such commits too, and their searches must go on until they find their own violation.
    const bool applies =
        scenario_.fault_model == consensus::FaultModel::byzantine && !scenario_.is_reconfigurable() &&
        std::ranges::all_of(scenario_.core.rules_off, [](const std::string& rule) { return rule == "N6-provable"; });
    if (!applies || !host.is_correct() || commit.certificate || served_certificate_ >= commit.block.height ||
        tree_.highest_fork() > commit.block.height) {
        return;
    }
    for (const Host& other : hosts_) {
        if (&other != &host && other.is_correct() && other.record.prepared < commit.block.height) {
            only_slow_ = only_slow_ || !failure_;
            violation(
                fmt::format("UNPROVABLE COMMIT: replica {} committed block {} without a certificate, and without "
                            "a vote of replica {}",
                            host.number, commit.block.height.value, other.number));
        }
    }
}

void World::on_crashed(Host& host) {
    ++crashes_;
    // If the replica has not yet recorded its rollback on disk, the crash makes it forget the ECHO that revealed the
    // rollback.
    host.record.put_back = host.record.put_back || host.record.unaware;
    host.record.views.reset();
    host.record.recovery.crashed();
    host.record.rogue_links.clear();
    disturbances_.crashed(host.number);
    traffic_.stop_enforcing();
    for (ProcessIndex other = 0; other < addresses_; ++other) {
        peer_links_[std::min(other, host.address)][std::max(other, host.address)].reset();
        network_.reset(other, host.address);
        connections_.close(other, host.address);
    }
    observe(Observer::Happening::crash, host, "crashed");
    for (std::size_t client = 0; client < clients_.size(); ++client) {
        drop_links(client, host);
    }
}

// Restarts the process after a delay, as a supervisor would. If the disk is still faulty, the process exits again.
void World::on_ended_itself(Host& host) {
    scheduler_.after(random_.between(5, 300) * ms, [this, &host] {
        if (!finished_) {
            host.start();
        }
    });
}

// ---- Execution and state

void World::on_executed(Host& host, const consensus::Block& block, const kvstore::ExecutedBlock& result) {
    witness_.executed(host.party, result);
    if (!host.is_correct() || host.is_deceived()) {
        return;
    }
    if (options_.observer != nullptr) {
        options_.observer->executed(name_of(host), block.header.height, result.digest);
    }
    const consensus::Height known = chain_.height();
    chain_.set_formats(membership_.state_formats());
    if (auto finding = chain_.executed(name_of(host), block, result)) {
        disagreed_ = disagreed_ || chain_.disagreed();
        violation(*finding);
    } else if (chain_.height() > known) {
        on_committed(block, result);
        if (result.governance && result.governance->decision) {
            observe(Observer::Happening::note, host,
                    fmt::format("executes a membership change: epoch {} ends with height {}, and new members take over",
                                result.governance->epoch().value, result.governance->last.value));
        }
    }
}

// Called for the first execution of each height by a correct replica.
void World::on_committed(const consensus::Block& block, const kvstore::ExecutedBlock& result) {
    const consensus::Epoch epoch = consensus::epoch_of(block.header.view);
    warn(epoch == membership_.epoch()
             ? validity_.committed(membership_, block, result.digest, result.is_extra_checkpoint)
             : validity_.committed(membership_.in(epoch), block, result.digest, result.is_extra_checkpoint));
    if (result.governance && result.governance->decision) {
        epoch_ends_.emplace(result.governance->epoch().value, result.governance->last);
    }
    endurance_.committed(block, scheduler_.now());
    disturbances_.committed(block.header, now());
    bound_.committed(block.header.view);
    report_slow(tail_ ? tail_->committed(block.header, now()) : std::nullopt);
    traffic_.committed(block);
    report(changes_.committed(result, chain_.model()));
    report(leases_.committed(block.header, chain_.model(), now()));
    witness_.committed(chain_.model(), client_ids_);
}

// Checks that correct replicas compute the same state root at each checkpoint (I16).
void World::on_root(Host& host, const consensus::StateRoot& root) {
    // A corrupt disk can change the root without changing the data. The core detects that when it compares roots.
    if (!host.is_correct() || host.is_deceived() || host.record.signatures.disk_lies()) {
        return;
    }
    const auto [known, first] = roots_.try_emplace(root.height, root.root);
    if (!first && known->second != root.root) {
        disagreed_ = true;
        violation(fmt::format("DIVERGENCE: replica {} has a different state root than another replica at height {}",
                              host.number, root.height.value));
    }
    warn(validity_.root_computed(root));
    voting_premises_.computed(root);
}

void World::on_installed(Host& host, const consensus::Recovered& recovered) {
    ++installs_;
    if (is_current_member(host)) {
        endurance_.installed(host.process.id());
    }
    disturbances_.installed(host.number, recovered.voting.entered);
    host.record.diverged = false;
    observe(Observer::Happening::note, host, fmt::format("installed the state of height {}", recovered.executed.value));
    if (auto finding = host.record.signatures.recovered(recovered)) {
        warn(fmt::format("replica {} restarted from an installed state: {}", host.number, *finding));
    }
}

void World::on_dropped(Host& by, ReplicaIndex peer, const std::string& why) {
    const auto key = by.key_at(peer);
    const Host* dropped = key ? holder_of(*key) : nullptr;
    if (by.is_correct() && dropped != nullptr && dropped->is_correct() && !dropped->record.ever_deceived) {
        violation(fmt::format("replica {} dropped correct replica {} as a state transfer source: {}", by.number,
                              dropped->number, why));
    }
}

// ---- Every step

void World::on_step(Host& host, const consensus::CoreState& status) {
    witness_.stepped(host.party, host.process, status);
    if (host.is_twin) {
        return;
    }
    Host::Record& record = host.record;
    if (status.amnesiac && host.process.node().waiting_sends() == 0) {
        record.put_back = false;  // The replica has sent all messages that it signed before it noticed the rollback.
    }
    if (!std::exchange(record.amnesiac, status.amnesiac) && status.amnesiac) {
        ++amnesias_;
        if (host.is_correct() && !record.signatures.disk_lies()) {
            violation(fmt::format("replica {} reports lost votes, but its disk never had a fault", host.number));
        }
        observe(Observer::Happening::note, host, "notices that it may have lost votes");
    }
    warn(about(host, record.recovery.stepped(status)));
    record.views = {status.promised, status.entered};
    if (status.entered > highest_view_) {
        highest_view_ = status.entered;
        observe(Observer::Happening::view, status.primary,
                fmt::format("view {}, primary {}", highest_view_.value, status.primary.value));
        endurance_.entered(status.entered, scheduler_.now());
        traffic_.view_changed();
    }
    if (record.behind_since && host.process.executed().plus(scenario_.window) >= chain_.height()) {
        catch_up_us_ = std::max(catch_up_us_, now() - *std::exchange(record.behind_since, std::nullopt));
    }
    if (host.is_correct()) {
        note_clock(host);
        check_step(host, status);
        disturbances_.requested(status.promised);
        view_changes_.requested(status.promised, now());
        check_view(status.entered);
    }
}

// Checks the core's bounds here too, because the core does not check them itself when a rule is disabled.
void World::check_step(const Host& host, const consensus::CoreState& status) {
    const replica::Node& node = host.process.node();
    if (const char* what = node.core().beyond_bounds()) {
        warn(fmt::format("BOUND: replica {}: {}", host.number, what));
    }
    if (node.waiting_sends() > waiting_sends_max) {
        warn(fmt::format("BOUND: {} messages of replica {} are waiting for a log sync", node.waiting_sends(),
                         host.number));
    }
    const bool may_diverge = host.record.signatures.disk_lies() || host.record.ever_deceived ||
                             scenario_.traitors.size() > scenario_.quorum().fb;
    if (status.state_loss == consensus::StateLoss::diverged && !may_diverge) {
        violation(fmt::format("replica {} reports a diverged state, but its state was never corrupted", host.number));
    }
    if (is_current_member(host)) {
        if (const Finding finding = endurance_.step(host.process.id(), status, chain_)) {
            only_slow_ = only_slow_ || !failure_;
            violation(*finding);
        }
    }
}

void World::check_view(consensus::View entered) {
    if (entered <= view_changes_.view()) {
        return;
    }
    note_disturbances();
    Finding finding = view_changes_.entered(entered, now());
    if (!finding) {
        return;
    }
    for (const Host& host : hosts_) {
        const std::string why = host.up() ? host.process.node().status().last_time_out : "";
        *finding += why.empty() ? "" : fmt::format("\n  replica {} timed out: {}", host.number, why);
    }
    report_waste(*finding);
}

void World::check_traffic() {
    if (const Finding finding = traffic_.check(scheduler_.now_ms())) {
        report_waste(*finding);
    }
}

void World::report_waste(const std::string& what) {
    observe(Observer::Happening::violation, std::nullopt, what);
    if (!failure()) {
        waste_ = fmt::format("at {:.3f} ms: {}", static_cast<double>(now()) / 1'000.0, what);
        trace_.text([&] { return "VIOLATION " + what; });
    }
}

void World::note_disturbances() {
    const std::size_t n = membership_.replicas.size();
    const ReplicaIndex next = consensus::primary_of(disturbances_.requested(), n);
    // A membership change lasts until every correct member and every client has learned of it.
    bool is_disturbed = drops || parts || is_changing() ||
                        std::ranges::any_of(client_memberships_, [this](const consensus::Membership& known) {
                            return known.epoch() < membership_.epoch();
                        });
    // Upgraded replicas refuse the peers whose blocks they only replay, which partitions the cluster.
    const auto is_upgraded = [](const Host& host) { return host.process.is_upgraded(); };
    is_disturbed =
        is_disturbed || (scenario_.core.feature_version < rolling_upgrade_version &&
                         std::ranges::any_of(hosts_, is_upgraded) && !std::ranges::all_of(hosts_, is_upgraded));
    std::vector<Disturbances::Member> members;
    for (ReplicaIndex index; index.value < n; index = index.next()) {
        const Host& host = member_at(index);
        Disturbances::Member& member = members.emplace_back(
            Disturbances::Member{host.number, !host.is_correct(), false, index == primary() || index == next});
        if (host.up()) {
            const consensus::CoreState status = host.process.node().core_state();
            member.is_able = !host.process.paused() && !host.is_deceived() && !status.amnesiac &&
                             status.state_lost.empty() && host.process.log_is_whole() && host.is_member();
            member.executed = host.process.executed();
            member.entered = status.entered;
            member.promised = status.promised;
            member.wall_ms = host.process.paused() ? 0 : host.process.node().state().wall_ms;
            is_disturbed = is_disturbed || (host.is_correct() && host.membership.epoch() < membership_.epoch());
        }
    }
    disturbances_.observe(members, chain_.height(), is_disturbed, now());
}

void World::report_slow(const Finding& finding) {
    if (finding && !failure_) {
        only_slow_ = true;
        violation(fmt::format("{}\n  {}", *finding, lagging()));
    }
}

void World::check_bound() {
    std::vector<BoundChecker::Replica> correct;
    for (const Host& host : hosts_) {
        if (host.is_correct() && host.up() && host.record.views &&
            !disturbances_.is_faulty(host.number, now(), now())) {
            correct.push_back({host.number, host.record.views->entered, host.record.views->promised,
                               host.process.node().core().oldest_request_ms().value_or(0) * ms});
        }
    }
    report_slow(bound_.check(correct, now()));
}

void World::check_waits() {
    note_disturbances();
    check_bound();
    const LeaseChecker::Conditions conditions{disturbances_.changed_to(),
                                              disturbances_.requested(),
                                              disturbances_.has_outage(),
                                              disturbances_.has_faulty_primary(),
                                              disturbances_.aftermath(),
                                              disturbances_.write_us(0),
                                              disturbances_.write_us(scenario_.workload.bytes_in_flight())};
    report_slow(leases_.check(chain_.model(), conditions, now()));
    const TimeUs throttled_until = options_.throttles ? scenario_.faults_end_us : 0;
    for (std::size_t i = 0; i < clients_.size() && !failure_; ++i) {
        const TimeUs since = clients_[i]->waits_since().value_or(now());
        Finding finding = latency_.waits(i, since, throttled_until, now());
        if (!finding && scenario_.checks_waits && now() - since > request_wait_max(scenario_)) {
            finding = fmt::format("LIVENESS: a request of client {} has been pending for more than {} ms", i,
                                  request_wait_max(scenario_) / ms);
        }
        report_slow(finding);
    }
}

// ---- Messages and evidence

void World::check_sent(Host& from, const consensus::PeerMessage& message) {
    if (const auto* propose = std::get_if<consensus::Propose>(&message)) {
        tree_.add(*propose->block);
        leases_.proposed(propose->block->header, now());
    } else if (const auto* blocks = std::get_if<consensus::Blocks>(&message); blocks != nullptr && blocks->commit) {
        served_certificate_ = std::max(served_certificate_, blocks->commit->target.height);
    } else if (const auto* vote = std::get_if<consensus::Vote>(&message);
               vote != nullptr && vote->voter == from.process.id() && is_current_member(from)) {
        endurance_.voted(*vote);
        from.record.prepared = std::max(from.record.prepared, vote->prep.height);
    }
    view_changes_.sent(name_of(from), message, now());
    if (!from.is_correct()) {
        return;
    }
    report_slow(tail_ ? tail_->sent(from.number, message, now()) : std::nullopt);
    if (const auto* relay = std::get_if<consensus::Relay>(&message)) {
        disturbances_.relayed(relay->envelope.bytes.size());
    }
    from.record.recovery.sent(message, from.process.id());
    if (auto finding = from.record.epochs.sent(message, from.membership, from.is_member(), end_of(from.epoch()))) {
        warn(fmt::format("BEYOND THE EPOCH: replica {} {}", from.number, *finding));
    }
    if (auto finding = from.record.signatures.sent(message); !from.record.put_back && !scenario_.awaits_harm) {
        warn(finding);
    }
}

void World::on_accused(Host& by, const consensus::Accuse& accusation) {
    if (by.is_twin) {
        return;
    }
    const consensus::Evidence& evidence = accusation.evidence;
    trace_.event("accuse", by.number, evidence.culprit.value);
    ++accusations_;
    const Result<void> proven = consensus::check_evidence(*by.verifier, evidence);
    if (options_.observer != nullptr) {
        options_.observer->convicted(scheduler_.now(), name_of(by), evidence, proven.has_value());
    }
    if (by.is_correct() && !proven) {
        violation(fmt::format("the evidence that replica {} holds against replica {} ({}) fails verification: {}",
                              by.number, evidence.culprit.value, consensus::name_of(evidence.kind),
                              proven.error().message));
    }
    const auto key = by.key_at(evidence.culprit);
    const Host* culprit = key ? holder_of(*key) : nullptr;
    // Evidence that verifies counts against the accused replica even if a Byzantine replica assembled it.
    if (culprit != nullptr && culprit->is_correct() && !culprit->record.ever_deceived && (by.is_correct() || proven)) {
        violation(fmt::format("replica {} accuses correct replica {} with evidence {}", by.number, culprit->number,
                              consensus::name_of(evidence.kind)));
    }
}

}  // namespace loyal::sim
