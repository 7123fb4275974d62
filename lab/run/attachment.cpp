#include "lab/run/attachment.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <future>
#include <ranges>
#include <thread>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/limits.h"
#include "base/safe_text.h"
#include "client/recipes/keys.h"
#include "consensus/membership.h"
#include "crypto/random.h"
#include "lab/run/answers.h"

namespace loyal::lab {

namespace {

constexpr std::uint64_t attached_timeout_ms = 5'000, attached_status_ms = 1'000;
constexpr std::chrono::seconds attached_patience{30}, attached_lock_ttl{120};
constexpr std::string_view attached_lock = "loyal-lab/run";
constexpr std::chrono::milliseconds attached_retry{50};
// How long a write that was pending at the end of the run may still take once the faults are cleared.
constexpr std::chrono::milliseconds late_write_wait{500};

// Repeats `attempt` until it returns true, and returns false if that takes too long or `stop` is set.
bool retry_until(const std::function<bool()>& attempt, const std::atomic<bool>* stop = nullptr) {
    const auto deadline = std::chrono::steady_clock::now() + attached_patience;
    while (!attempt()) {
        if (std::chrono::steady_clock::now() > deadline || (stop != nullptr && *stop)) {
            return false;
        }
        std::this_thread::sleep_for(attached_retry);
    }
    return true;
}

// Returns the view in which all replicas vote, if there is one.
std::optional<std::uint64_t> common_view(const health::ReportedStatuses& all) {
    const auto agrees = [&all](const auto& each) { return each.is_voting() && each.view == all.front().view; };
    return std::ranges::all_of(all, agrees) ? all.front().view : std::nullopt;
}

}  // namespace

Attachment::Attachment(client::ClientOptions options, std::unique_ptr<client::Client> admin)
    : options_(std::move(options)),
      admin_(std::move(admin)),
      replicas_(static_cast<std::uint16_t>(admin_->cluster().replicas.size())),
      prefix_(fmt::format("loyal-lab/{:016x}/", crypto::random_u64())) {}

Result<std::unique_ptr<Attachment>> Attachment::open(const client::ClientOptions& options) {
    client::ClientOptions own = options;
    own.timeout_ms = attached_timeout_ms;
    auto admin = TRY(client::Client::open(std::move(own)));
    std::unique_ptr<Attachment> attachment(new Attachment(options, std::move(admin)));
    TRY(attachment->check_is_ready());
    return attachment;
}

health::ReportedStatuses Attachment::statuses() const {
    return health::parse_statuses(admin_->poll_status_sync(attached_status_ms));
}

Result<void> Attachment::check_is_ready() {
    const auto refuse = [](Errc code, const std::string& why) {
        return fail(code, "cannot attach: " + terminal_safe(why, Lines::escaped));
    };
    const std::uint32_t epoch = options_.cluster.membership().epoch().value;
    for (const health::ReportedStatus& status : statuses()) {
        if (!status.reachable) {
            return refuse(Errc::unavailable,
                          fmt::format("replica {} does not respond ({}); see `loyal status`", status.id, status.why));
        }
        if (status.fault != "none") {
            return refuse(Errc::conflict,
                          fmt::format("replica {} already has the fault \"{}\"; if no other experiment is running, "
                                      "clear it with `loyal fault clear`",
                                      status.id, status.fault.value_or("")));
        }
    }
    if (admin_->cluster().membership().epoch().value != epoch) {
        return refuse(Errc::conflict, "the members have changed; run the command again");
    }
    for (std::uint16_t id = 0; id < replicas_; ++id) {
        // This command has no effect here, and needs the same permission as any fault.
        const std::string heal = line_of(faults::Mend{faults::Mend::Part::links});
        if (const auto allowed = admin_->control_sync(consensus::ReplicaId(id), heal); !allowed) {
            return refuse(allowed.error().code, fmt::format("replica {}: {}", id, allowed.error().message));
        }
    }
    if (const auto deleted = client::delete_prefix(*admin_, prefix_); !deleted) {
        return refuse(Errc::unavailable, fmt::format("cannot write under {}: {}", prefix_, deleted.error().why));
    }
    auto lock = client::Lock::enter(*admin_, attached_lock, {.ttl_ms = attached_lock_ttl});
    if (!lock) {
        return refuse(Errc::unavailable, fmt::format("cannot take the lock {}: {}", attached_lock, lock.error().why));
    }
    if (lock->state() != client::Lock::State::held) {
        return refuse(Errc::conflict, fmt::format("another run holds the lock {}; wait until it ends, or for {} s if "
                                                  "it was killed",
                                                  attached_lock, attached_lock_ttl.count()));
    }
    lock_ = std::move(*lock);
    return {};
}

// Cuts off one primary after the other. If primaries rotate, replica 0 gets a new view, so that its turn does not end
// during the run.
Result<void> Attachment::make_first_replica_primary(const std::atomic<bool>* stop) {
    const config::Cluster cluster = admin_->cluster();
    const bool rotates = cluster.timers.tenure_ms != 0 && cluster.fault_model == consensus::FaultModel::byzantine;
    faults::Links cut;
    cut.fault.cut = true;
    for (std::uint16_t changes = 0; changes <= 3 * replicas_; ++changes) {
        std::optional<std::uint64_t> view;
        if (!retry_until([&] { return (view = common_view(statuses())).has_value(); }, stop)) {
            break;
        }
        (void)client::delete_prefix(*admin_, prefix_);  // Views without a commit would make the timeouts back off.
        const consensus::ReplicaId primary(consensus::primary_of(consensus::View(*view), replicas_).value);
        if (primary.value == 0 && (changes > 0 || !rotates)) {
            return {};
        }
        const auto has_succeeded = [&view](const auto& each) { return each.role == "primary" && each.view > view; };
        TRY(admin_->control_sync(primary, line_of(cut)));
        const bool is_replaced = retry_until([&] { return std::ranges::any_of(statuses(), has_succeeded); }, stop);
        TRY(admin_->control_sync(primary, line_of(faults::Mend{faults::Mend::Part::links})));
        if (!is_replaced) {
            break;
        }
    }
    return fail(Errc::unavailable, stop != nullptr && *stop
                                       ? "stopped before the run began"
                                       : "cannot make replica 0 the primary of all replicas; see `loyal status`");
}

Result<void> Attachment::note_evidence(const Scenario& scenario) {
    constexpr std::size_t kinds = 7;  // A replica reserves a slot for each kind.
    for (std::uint16_t id = 0; id < replicas_; ++id) {
        std::map<std::uint16_t, std::size_t> counts;
        const std::string list = TRY(admin_->control_sync(consensus::ReplicaId(id), "evidence"));
        for (const HeldProof& proof : proofs_of_answer(list)) {
            old_evidence_.insert(proof.id);
            ++counts[proof.evidence.culprit.value];
        }
        for (const std::uint16_t traitor : scenario.traitors()) {
            if (!scenario.expect.evidence.empty() && counts[traitor] + kinds > limits::evidence_per_culprit_max) {
                return fail(Errc::conflict,
                            fmt::format("cannot attach: replica {} may store no more evidence against replica {}, "
                                        "which the scenario expects; start over with a new cluster",
                                        id, traitor));
            }
        }
    }
    return {};
}

Result<void> Attachment::begin(const Scenario& scenario, const std::atomic<bool>* stop) {
    TRY(note_evidence(scenario));
    if (!scenario.steps.empty() || scenario.cluster.geography) {
        may_have_faults_ = true;
        traitors_ = scenario.traitors();
        TRY(make_first_replica_primary(stop));
    }
    for (const health::ReportedStatus& status : statuses()) {
        first_view_ = std::max(first_view_, status.view.value_or(0));
        old_actions_[status.id] = status.experiment ? status.experiment->actions.value_or(0) : 0;
    }
    return {};
}

void Attachment::adapt(Scenario& scenario) const {
    constexpr std::string_view key_mark = "key:";
    for (Step& step : scenario.steps) {
        if (fault_of<faults::Lies>(step) == nullptr) {
            continue;
        }
        auto& lies = std::get<faults::Lies>(std::get<faults::Fault>(step.orders.front().what));
        for (auto& [name, argument] : lies.behaviours) {
            if (name == "censor") {
                argument.replace(0, argument.starts_with(key_mark) ? key_mark.size() : 0, "key:" + prefix_);
            }
        }
    }
}

void Attachment::remove_past(Record& record) const {
    record.costs = {};  // The replicas count them from the start of their processes.
    for (Sample& sample : record.samples) {
        sample.view -= std::min(sample.view, first_view_);
    }
    for (const auto& [id, before] : old_actions_) {
        if (const auto found = record.actions.find(id); found != record.actions.end()) {
            found->second -= std::min(found->second, before);
        }
    }
    std::erase_if(record.actions, [&](const auto& each) { return !record.is_traitor(each.first); });
    std::erase_if(record.evidence, [this](const EvidenceFound& each) { return old_evidence_.contains(each.id); });
    std::erase_if(record.events, [&record](const Event& event) {
        return event.kind == Event::Kind::evidence &&
               !std::ranges::contains(record.evidence, event.at_s, &EvidenceFound::at_s);
    });
    record.events.insert(record.events.begin(),
                         {0, Event::Kind::note, std::nullopt,
                          fmt::format("attached in view {}, which the samples count as view 0; the keys began with {}",
                                      first_view_, prefix_)});
}

// A fault command of the run may still be on its way, so only a status without a fault counts.
Result<void> Attachment::clear_faults() {
    using Part = faults::Mend::Part;
    std::vector<std::string> lines;
    for (const Part part : {Part::behaviour, Part::links, Part::clock, Part::disk}) {
        lines.push_back(line_of(faults::Mend{part}));
    }
    const auto all = std::views::iota(std::uint16_t{0}, replicas_) | std::ranges::to<std::vector>();
    const auto send = [this](const std::vector<std::uint16_t>& ids, const std::vector<std::string>& commands) {
        std::vector<std::future<void>> responses;
        for (const std::uint16_t id : ids) {
            for (const std::string& command : commands) {
                const auto done = std::make_shared<std::promise<void>>();
                responses.push_back(done->get_future());
                admin_->control(consensus::ReplicaId(id), command, [done](const auto&) { done->set_value(); });
            }
        }
        std::ranges::for_each(responses, &std::future<void>::wait);
    };
    std::vector<std::uint16_t> left = all;
    const bool is_clear = retry_until([&] {
        send(std::exchange(left, {}), lines);
        for (const health::ReportedStatus& status : statuses()) {
            if (status.fault != "none") {
                left.push_back(status.id);
            }
        }
        return left.empty();
    });
    if (!traitors_.empty()) {
        send(all, {fmt::format("unban {}", fmt::join(traitors_, ","))});
    }
    if (!is_clear) {
        return fail(Errc::unavailable, fmt::format("these replicas may still have a fault: {}; run `loyal fault clear`",
                                                   fmt::join(left, ", ")));
    }
    return {};
}

Result<void> Attachment::delete_keys() {
    const bool is_empty = retry_until([this] {
        (void)client::delete_prefix(*admin_, prefix_);
        std::this_thread::sleep_for(late_write_wait);
        return client::delete_prefix(*admin_, prefix_) == std::uint64_t{0};
    });
    if (!is_empty) {
        return fail(Errc::unavailable, fmt::format("keys of the run may remain; run `loyal del --prefix {}`", prefix_));
    }
    return {};
}

Result<void> Attachment::end() {
    const Result<void> cleared = may_have_faults_ ? clear_faults() : Result<void>(), deleted = delete_keys();
    if (!cleared && !deleted) {
        return fail(Errc::unavailable, cleared.error().message + "; " + deleted.error().message);
    }
    return cleared ? deleted : cleared;
}

}  // namespace loyal::lab
