// Implements Core (consensus/core.h) by forwarding each call to the Dispatcher.
#include "consensus/core.h"

#include "consensus/core/dispatcher.h"

namespace loyal::consensus {

Core::Core(const Options& options, const MessageVerifier& verifier, const crypto::Signer& signer,
           const Recovered& recovered) {
    const Setup setup(options, verifier, signer);
    dispatcher_ = std::make_unique<Dispatcher>(setup, recovered, voting_start(setup, recovered));
}
Core::~Core() = default;
Core::Core(Core&&) noexcept = default;
Core& Core::operator=(Core&&) noexcept = default;

void Core::start(Effects& out) {
    dispatcher_->start(out);
}

void Core::step(const Input& input, Effects& out) {
    dispatcher_->step(input, out);
}

void Core::remember(const std::vector<Evidence>& evidence) {
    dispatcher_->remember(evidence);
}

void Core::accuse(const Evidence& evidence, Effects& out) {
    dispatcher_->accuse(evidence, out);
}

std::optional<Echo> Core::echo_for(ReplicaIndex peer) const {
    return dispatcher_->echo_for(peer);
}

CoreState Core::state() const {
    return dispatcher_->state();
}

Status Core::status() const {
    return dispatcher_->status();
}

std::optional<std::uint64_t> Core::oldest_request_ms() const {
    return dispatcher_->oldest_request_ms();
}

bool Core::serving() const {
    return dispatcher_->serving();
}

ReadTarget Core::read_target() const {
    return dispatcher_->read_target();
}

void Core::log_begins_at(Height first) {
    dispatcher_->log_begins_at(first);
}

void Core::relays_queued(std::size_t bytes) {
    dispatcher_->relays_queued(bytes);
}

void Core::host_slowdown(std::uint64_t percent) {
    dispatcher_->host_slowdown(percent);
}

void Core::report_outage() {
    dispatcher_->lease_timer().outage();
}

void Core::request_tick() {
    dispatcher_->lease_timer().request_tick();
}

bool Core::is_lease_time_stale() const {
    return dispatcher_->is_lease_time_stale();
}

bool Core::is_executed(const BlockRef& block) const {
    return dispatcher_->is_executed(block);
}

void Core::check_invariants() const {
    dispatcher_->check_invariants();
}

const char* Core::beyond_bounds() const {
    return dispatcher_->beyond_bounds();
}

}  // namespace loyal::consensus
