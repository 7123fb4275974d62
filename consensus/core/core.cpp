// Implements Core (consensus/core.h) by forwarding each call to the Conductor.
#include "consensus/core.h"

#include "consensus/core/conductor.h"

namespace loyal::consensus {

Core::Core(const Options& options, const MessageVerifier& verifier, const crypto::Signer& signer,
           const Recovered& recovered) {
    const Setup setup(options, verifier, signer);
    conductor_ = std::make_unique<Conductor>(setup, recovered, voting_start(setup, recovered));
}
Core::~Core() = default;
Core::Core(Core&&) noexcept = default;
Core& Core::operator=(Core&&) noexcept = default;

void Core::start(Effects& out) {
    conductor_->start(out);
}

void Core::step(const Input& input, Effects& out) {
    conductor_->step(input, out);
}

void Core::remember(const std::vector<Evidence>& evidence) {
    conductor_->remember(evidence);
}

void Core::accuse(const Evidence& evidence, Effects& out) {
    conductor_->accuse(evidence, out);
}

std::optional<Echo> Core::echo_for(ReplicaIndex peer) const {
    return conductor_->echo_for(peer);
}

CoreState Core::state() const {
    return conductor_->state();
}

Status Core::status() const {
    return conductor_->status();
}

std::optional<std::uint64_t> Core::oldest_request_ms() const {
    return conductor_->oldest_request_ms();
}

bool Core::serving() const {
    return conductor_->serving();
}

ReadTarget Core::read_target() const {
    return conductor_->read_target();
}

void Core::log_begins_at(Height first) {
    conductor_->log_begins_at(first);
}

void Core::relays_queued(std::size_t bytes) {
    conductor_->relays_queued(bytes);
}

void Core::host_slowdown(std::uint64_t percent) {
    conductor_->host_slowdown(percent);
}

void Core::clock_stepped() {
    conductor_->gaps().clock_stepped();
}

void Core::clock_gained(std::uint64_t gained_us) {
    conductor_->gaps().clock_gained(gained_us);
}

std::uint64_t Core::calm_since_ms() const {
    return conductor_->gaps().calm_since_ms();
}

void Core::peer_was_calm(ReplicaIndex peer, std::uint64_t since_ms, std::uint64_t until_ms) {
    conductor_->gaps().peer_was_calm(peer, since_ms, until_ms);
}

void Core::report_outage() {
    conductor_->lease_timer().outage();
    conductor_->gaps().outage();
}

void Core::request_tick() {
    conductor_->lease_timer().request_tick();
    conductor_->gaps().request_tick();
}

bool Core::is_lease_time_stale() const {
    return conductor_->is_lease_time_stale();
}

bool Core::is_executed(const BlockRef& block) const {
    return conductor_->is_executed(block);
}

void Core::check_invariants() const {
    conductor_->check_invariants();
}

const char* Core::beyond_bounds() const {
    return conductor_->beyond_bounds();
}

}  // namespace loyal::consensus
