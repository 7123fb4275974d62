#include "lab/run/injector.h"

#include <algorithm>
#include <deque>
#include <iterator>
#include <ranges>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "lab/run/step_facts.h"

namespace loyal::lab {

namespace {

constexpr int refusal_timeout_ms = 5'000;

std::string not_accepted(std::uint16_t id, const std::string& line, const std::string& why) {
    return fmt::format("replica {} did not accept the command \"{}\": {}", id, line, why);
}

// Returns true for the commands that set or clear a lasting fault of the network, the clock or the disk.
bool is_lasting_device_command(const faults::Fault& fault) {
    if (const auto* disk = std::get_if<faults::Disk>(&fault)) {
        return disk->kind == faults::Disk::Kind::slow || disk->kind == faults::Disk::Kind::full;
    }
    return device_of(fault) != "fault" && !std::holds_alternative<faults::Pause>(fault);
}

}  // namespace

struct Injector::Shared {
    std::mutex mutex;
    std::vector<std::string> failures;
    std::size_t awaited = 0;
    // The commands that a replica in a crash loop has yet to accept. Only the first of them is ever in flight.
    struct Queue {
        std::deque<std::string> lines;
        bool is_sending = false;
    };
    std::map<std::uint16_t, Queue> queues;
    std::set<std::uint16_t> unplaced;  // Replicas that did not confirm the commands of the geography.
};

Injector::Injector(LabCluster& cluster, client::Client& admin, Observer& observer, RunClock clock)
    : cluster_(cluster),
      admin_(admin),
      observer_(observer),
      clock_(clock),
      replicas_(static_cast<std::uint16_t>(cluster.cluster().replicas.size())),
      shared_(std::make_shared<Shared>()) {}

std::vector<std::uint16_t> Injector::ids_of(const faults::Who& who) const {
    switch (who.role) {
        case faults::Who::Role::ids:
            return who.everybody() ? std::views::iota(std::uint16_t{0}, replicas_) | std::ranges::to<std::vector>()
                                   : who.ids;
        case faults::Who::Role::primary: return {observer_.primary()};
        case faults::Who::Role::dead: return {dead_.begin(), dead_.end()};
        case faults::Who::Role::backup: break;
    }
    const std::uint16_t primary = observer_.primary();
    for (std::uint16_t id = 0; id < replicas_; ++id) {
        if (id != primary && !dead_.contains(id)) {
            return {id};
        }
    }
    return {};
}

void Injector::send_or_queue(std::uint16_t id, const faults::Fault& fault) {
    if (dead_.contains(id)) {
        return;  // The fault is dropped, because it would not survive the restart anyway.
    }
    if (is_lasting_device_command(fault) && !(geography_ && device_of(fault) == "net")) {
        device_faults_[id].sent.push_back(fault);
    }
    if (geography_ && fault == faults::Fault(faults::Mend{faults::Mend::Part::links})) {
        geography_->heal(id);
        return restore_geography(id);
    }
    if (restarting_.contains(id)) {
        {
            const std::lock_guard lock(shared_->mutex);
            shared_->queues[id].lines.push_back(line_of(fault));
        }
        send_queued(id);
    } else {
        send(id, fault);
    }
    if (fault == faults::Fault(faults::Mend{faults::Mend::Part::behaviour})) {
        // A peer that misses this command lets its ban expire instead.
        for (std::uint16_t peer = 0; peer < replicas_; ++peer) {
            if (peer != id && !dead_.contains(peer)) {
                admin_.control(consensus::ReplicaId(peer), fmt::format("unban {}", id), [](const auto&) {});
            }
        }
    }
}

void Injector::send(std::uint16_t id, const faults::Fault& fault) {
    {
        const std::lock_guard lock(shared_->mutex);
        ++shared_->awaited;
    }
    const std::string line = line_of(fault);
    // A replica that receives a crash fault may exit before it responds.
    const bool ends = std::holds_alternative<faults::Crash>(fault);
    admin_.control(consensus::ReplicaId(id), line, [shared = shared_, id, line, ends](const auto& answer) {
        const std::lock_guard lock(shared->mutex);
        --shared->awaited;
        if (!answer && !(ends && answer.error().code != Errc::invalid_argument)) {
            shared->failures.push_back(not_accepted(id, line, answer.error().message));
        }
    });
}

// A replica in a crash loop is often down, so it gets a command again until it responds.
void Injector::send_queued(std::uint16_t id) {
    std::unique_lock lock(shared_->mutex);
    Shared::Queue& queue = shared_->queues[id];
    if (dead_.contains(id) && !queue.is_sending) {
        queue.lines.clear();
    }
    if (queue.lines.empty() || std::exchange(queue.is_sending, true)) {
        return;
    }
    const std::string line = queue.lines.front();
    lock.unlock();
    admin_.control(consensus::ReplicaId(id), line, [shared = shared_, id, line](const auto& answer) {
        const std::lock_guard locked(shared->mutex);
        Shared::Queue& sent = shared->queues[id];
        sent.is_sending = false;
        const bool is_refused = !answer && answer.error().code == Errc::invalid_argument;
        if (is_refused) {
            shared->failures.push_back(not_accepted(id, line, answer.error().message));
        }
        if (answer || is_refused) {
            sent.lines.pop_front();
        }
    });
}

void Injector::set_geography(const ClusterShape& shape) {
    if (shape.geography) {
        geography_.emplace(*shape.geography, shape.client_site);
        for (std::uint16_t id = 0; id < replicas_; ++id) {
            restore_geography(id);
        }
    }
}

void Injector::restore_geography(std::uint16_t id) {
    for (const faults::Links& links : geography_->all_of(id)) {
        admin_.control(consensus::ReplicaId(id), line_of(links), [shared = shared_, id](const auto& answer) {
            const std::lock_guard lock(shared->mutex);
            if (!answer && answer.error().code == Errc::invalid_argument) {
                shared->failures.push_back(
                    fmt::format("replica {} did not accept the geography: {}", id, answer.error().message));
            } else if (!answer) {
                shared->unplaced.insert(id);
            }
        });
    }
}

// A replica loses its network faults when it restarts, which it does unnoticed under the fault `crash-recovery`.
void Injector::keep_geography() {
    constexpr double interval_s = 0.25;
    if (!geography_ || clock_.now_s() < geography_kept_s_ + interval_s) {
        return;
    }
    geography_kept_s_ = clock_.now_s();
    std::set<std::uint16_t> ids = restarting_;
    {
        const std::lock_guard lock(shared_->mutex);
        ids.merge(std::exchange(shared_->unplaced, {}));
    }
    for (const std::uint16_t id : ids) {
        if (!dead_.contains(id)) {
            restore_geography(id);
        }
    }
}

void Injector::follow_replacements() {
    const Result<std::optional<std::uint16_t>> replaced = replacer_.poll();
    if (!replaced) {
        failure(replaced.error().message);
    } else if (const std::optional<std::uint16_t> id = *replaced) {
        const consensus::Membership membership = cluster_.cluster().membership();
        restarting_.erase(*id);
        expected_to_crash_.erase(*id);
        forget_faults(*id);
        observer_.add_facts({replacement_fact(*id, membership, clock_.now_s())});
        note(Event::Kind::mend, id, replacement_text(*id, membership));
    }
    if (!cluster_.cluster().as_changed) {
        return;
    }
    for (const auto& [id, sample] : observer_.latest()) {
        DeviceFaults& before = device_faults_[id];
        if (const consensus::Epoch epoch = consensus::epoch_of(consensus::View(sample.view)); epoch > before.epoch) {
            before.epoch = epoch;
            for (const faults::Fault& fault : std::exchange(before.sent, {})) {
                send_or_queue(id, fault);
            }
            if (geography_) {
                restore_geography(id);
            }
        }
    }
}

void Injector::perform(const Step& step) {
    if (step.kind == Step::Kind::replace) {
        note(Event::Kind::mend, std::nullopt, step.text);
        return replacer_.request(step.replaced);
    }
    const std::vector<std::uint16_t> chosen =
        step.orders.empty() ? std::vector<std::uint16_t>() : ids_of(step.orders.front().who);
    observer_.add_facts(facts_of(step, chosen.empty() ? 0 : chosen.front(), replicas_, clock_.now_s()));
    const faults::Fault* fault = fault_of(step);
    if (fault != nullptr || step.kind == Step::Kind::pause_holder) {
        const bool is_about_one = fault != nullptr && device_of(*fault) != "net" && chosen.size() == 1;
        const auto one = is_about_one ? std::optional(chosen.front()) : std::nullopt;
        note(is_injection(step) ? Event::Kind::inject : Event::Kind::mend, one, step.text);
    }
    for (const faults::Order& order : step.orders) {
        if (step.kind == Step::Kind::expect_restart_refused) {
            for (const std::uint16_t id : ids_of(order.who)) {
                expect_refusal(id);
            }
        } else if (const auto* machine = std::get_if<faults::Machine>(&order.what)) {
            apply(ids_of(order.who), *machine, step.text);
        } else {
            apply(ids_of(order.who), std::get<faults::Fault>(order.what), step.text);
        }
    }
}

void Injector::apply(const std::vector<std::uint16_t>& ids, const faults::Fault& fault, const std::string& text) {
    const std::string device(device_of(fault));
    const bool mends = std::holds_alternative<faults::Mend>(fault);
    for (const std::uint16_t id : ids) {
        if (const auto* links = std::get_if<faults::Links>(&fault)) {
            send_link_faults(id, *links);
            continue;
        }
        send_or_queue(id, fault);
        const std::string what = fmt::format("{} {}", device, id);
        clear_broken(what);
        if (const auto* pause = std::get_if<faults::Pause>(&fault)) {
            set_broken(what, fmt::format("replica {}: paused", id));
            paused_until_s_[what] = clock_.now_s() + static_cast<double>(pause->ms) / 1000.0;
        } else if (!mends) {
            set_broken(what, fmt::format("replica {}: {}", id, in_words(fault)));
        }
        if (const auto* crash = std::get_if<faults::Crash>(&fault);
            crash != nullptr && crash->kind == faults::Crash::Kind::recovery) {
            restarting_.insert(id);
        }
        // A disk fault can make a replica exit too, because it must not continue without its disk.
        if (std::holds_alternative<faults::Crash>(fault) || std::holds_alternative<faults::Disk>(fault)) {
            expected_to_crash_.insert(id);
        }
    }
    if (device == "net") {
        mends ? clear_broken("net ") : set_broken("net " + text, text);
    }
}

void Injector::send_link_faults(std::uint16_t from, faults::Links links) {
    if (geography_) {
        for (const faults::Links& command : geography_->inject(from, links)) {
            send_or_queue(from, command);
        }
        return;
    }
    const bool has_ids = !links.to.empty();
    std::erase(links.to, from);
    if (!has_ids || !links.to.empty()) {
        send_or_queue(from, links);
    }
}

void Injector::apply(const std::vector<std::uint16_t>& ids, const faults::Machine& machine, const std::string& text) {
    using Kind = faults::Machine::Kind;
    if (machine.kind == Kind::heal) {
        return heal_all(text);
    }
    if (ends_processes(machine.kind)) {
        kill(ids);
    }
    for (const std::uint16_t id : ids) {
        if (machine.kind == Kind::start) {
            start(id);
        } else if (machine.kind != Kind::kill && machine.kind != Kind::power_cut) {
            change_disk(machine.kind, id);
        }
    }
}

void Injector::kill(const std::vector<std::uint16_t>& ids) {
    std::vector<std::uint16_t> running;
    std::ranges::copy_if(ids, std::back_inserter(running), [this](std::uint16_t id) { return cluster_.running(id); });
    cluster_.kill_at_once(running);
    for (const std::uint16_t id : running) {
        dead_.insert(id);
        note(Event::Kind::crash, id, fmt::format("replica {} was killed (kill -9)", id));
        set_broken(fmt::format("dead {}", id), fmt::format("replica {}: down", id));
    }
}

void Injector::change_disk(faults::Machine::Kind kind, std::uint16_t id) {
    using Kind = faults::Machine::Kind;
    const Result<void> done = kind == Kind::lose_disk   ? cluster_.lose_disk(id)
                              : kind == Kind::save_disk ? cluster_.save_disk(id)
                                                        : cluster_.roll_back_disk(id);
    if (!done) {
        failure(fmt::format("replica {}: {}", id, done.error().message));
        return;
    }
    const char* what = kind == Kind::lose_disk   ? "its disk was wiped"
                       : kind == Kind::save_disk ? "a copy of its disk was saved"
                                                 : "its disk was rolled back to the saved copy";
    note(kind == Kind::save_disk ? Event::Kind::note : Event::Kind::inject, id,
         fmt::format("replica {}: {}", id, what));
}

void Injector::start(std::uint16_t id) {
    if (cluster_.running(id)) {
        failure(fmt::format("cannot restart replica {}: it is already running", id));
        return;
    }
    if (const auto started = cluster_.start(id); !started) {
        failure(fmt::format("replica {} cannot be started: {}", id, started.error().message));
        return;
    }
    forget_faults(id);
    note(Event::Kind::restart, id, fmt::format("replica {} was restarted", id));
}

// Records that the replica has a new process, which has none of the faults of the old one.
void Injector::forget_faults(std::uint16_t id) {
    dead_.erase(id);
    device_faults_[id].sent.clear();
    if (geography_) {
        geography_->heal(id);
        restore_geography(id);
    }
    for (const char* what : {"dead", "fault", "clock", "disk"}) {
        clear_broken(fmt::format("{} {}", what, id));
    }
}

// Checks that a replica of a crash-stop cluster refuses to restart and reports the reason.
void Injector::expect_refusal(std::uint16_t id) {
    if (const auto started = cluster_.start(id); !started) {
        failure(fmt::format("replica {} cannot be started: {}", id, started.error().message));
        return;
    }
    const std::optional<config::ProcessExit> how = cluster_.wait_for_end(id, refusal_timeout_ms);
    if (!how) {
        failure(fmt::format("replica {} restarted, but was expected to refuse", id));
        cluster_.kill(id);
        return;
    }
    const std::vector<std::string> words = cluster_.last_words(id, 1);
    note(Event::Kind::note, id,
         fmt::format("replica {} refused to restart ({}): {}", id, how->text, words.empty() ? "" : words.back()));
    if (how->code == 0) {
        failure(fmt::format("replica {} refused to restart, but exited with code 0 instead of an error code", id));
    }
}

void Injector::look_for_deaths() {
    keep_geography();
    follow_replacements();
    for (const std::uint16_t id : restarting_) {
        send_queued(id);
    }
    const double now = clock_.now_s();
    for (auto entry = paused_until_s_.begin(); entry != paused_until_s_.end();) {
        if (entry->second <= now) {
            clear_broken(entry->first);
            note(Event::Kind::mend, std::nullopt, fmt::format("replica {} resumed", entry->first.substr(6)));
            entry = paused_until_s_.erase(entry);
        } else {
            ++entry;
        }
    }
    for (const Death& death : cluster_.take_deaths()) {
        dead_.insert(death.replica);
        // A removed member can exit before the lab has learned of the new epoch.
        if (death.has_retired && std::ranges::contains(replacer_.pending(), death.replica)) {
            continue;
        }
        set_broken(fmt::format("dead {}", death.replica), fmt::format("replica {}: down", death.replica));
        note(Event::Kind::crash, death.replica, fmt::format("replica {} exited: {}", death.replica, death.how));
        if (!expected_to_crash_.contains(death.replica)) {
            failure(fmt::format("replica {} exited unexpectedly: {}; its last log lines:\n{}", death.replica, death.how,
                                fmt::join(cluster_.last_words(death.replica, 5), "\n")));
        }
    }
}

void Injector::heal_all(const std::string& why) {
    note(Event::Kind::mend, std::nullopt, why);
    using Part = faults::Mend::Part;
    const bool net = std::ranges::any_of(broken_, [](const auto& entry) { return entry.first.starts_with("net "); });
    for (std::uint16_t id = 0; id < replicas_; ++id) {
        for (const Part part : {Part::behaviour, Part::clock, Part::disk}) {
            const faults::Fault mend = faults::Mend{part};
            if (broken_.contains(fmt::format("{} {}", device_of(mend), id))) {
                send_or_queue(id, mend);
            }
        }
        if (net) {
            send_or_queue(id, faults::Mend{Part::links});
        }
    }
    for (const char* what : {"fault ", "clock ", "disk ", "net "}) {
        clear_broken(what);
    }
}

void Injector::start_dead() {
    const std::set<std::uint16_t> ids = dead_;
    for (const std::uint16_t id : ids) {
        start(id);
    }
}

std::vector<std::string> Injector::broken() const {
    return broken_ | std::views::values | std::ranges::to<std::vector>();
}

std::vector<std::uint16_t> Injector::dead() const {
    return {dead_.begin(), dead_.end()};
}

std::vector<std::string> Injector::take_failures() {
    const std::lock_guard lock(shared_->mutex);
    for (const auto& [id, queue] : shared_->queues) {
        if (!queue.lines.empty()) {
            shared_->failures.push_back(fmt::format(
                "replica {} had not confirmed the command \"{}\" when the run ended", id, queue.lines.front()));
        }
    }
    std::ranges::transform(replacer_.pending(), std::back_inserter(shared_->failures), pending_replacement_text);
    return std::exchange(shared_->failures, {});
}

std::string Injector::take_news() {
    return std::exchange(news_, {});
}

bool Injector::settled() const {
    const std::lock_guard lock(shared_->mutex);
    return shared_->awaited == 0 && replacer_.pending().empty() &&
           std::ranges::all_of(shared_->queues, [](const auto& each) { return each.second.lines.empty(); });
}

void Injector::note(Event::Kind kind, std::optional<std::uint16_t> replica, const std::string& text) {
    observer_.add_event({clock_.now_s(), kind, replica, text});
    news_ += (news_.empty() ? "" : "; ") + text;
}

void Injector::failure(const std::string& text) {
    const std::lock_guard lock(shared_->mutex);
    shared_->failures.push_back(text);
}

void Injector::set_broken(const std::string& what, const std::string& text) {
    broken_.insert_or_assign(what, text);
}

void Injector::clear_broken(const std::string& prefix) {
    std::erase_if(broken_, [&](const auto& entry) {
        return prefix.back() == ' ' ? entry.first.starts_with(prefix) : entry.first == prefix;
    });
}

}  // namespace loyal::lab
