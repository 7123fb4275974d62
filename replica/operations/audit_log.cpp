#include "replica/operations/audit_log.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <atomic>
#include <deque>
#include <fstream>
#include <mutex>
#include <thread>
#include <utility>

#include "base/daemon.h"
#include "base/daemon/clocks.h"
#include "base/sync/condition_variable.h"
#include "base/text/phrases.h"
#include "base/thread_name.h"
#include "replica/operations/audit_entries.h"
#include "replica/operations/audit_file.h"
#include "replica/operations/entry_budget.h"

namespace loyal::replica {
namespace {

constexpr std::chrono::minutes budget_period{10};
constexpr std::size_t budgeted_clients = 64, entries_of_client = 20;
constexpr std::size_t budgeted_strangers = 16, entries_of_stranger = 10;
// Limit on the entries queued for a slow disk. Essential entries may use twice as much.
constexpr std::size_t audit_queue_bytes_max = std::size_t{32} << 20U;
constexpr std::size_t queued_entry_bytes = 2048;
constexpr std::size_t audit_text_bytes_max = 256;  // Maximum length of a reason or an admin command.
// Pause between two writes, so that a load of audited writes adds few syncs to those of the consensus log.
constexpr std::chrono::milliseconds audit_pause{20};
// At shutdown, the writer thread is abandoned when it has made no progress for this long.
constexpr std::chrono::seconds audit_stall{3};

AuditFields caller_fields(const std::string& event, const AuditLog::Caller& caller) {
    AuditFields fields{{"event", event}};
    if (caller.client != nullptr) {
        add_client(fields, *caller.client);
    }
    if (!caller.address.empty()) {
        fields["address"] = caller.address;
    }
    return fields;
}

}  // namespace

class AuditLog::Writer : public std::enable_shared_from_this<Writer> {
 public:
    Writer(std::string replica, std::shared_ptr<const consensus::Configuration> founders)
        : replica_(std::move(replica)), founders_(std::move(founders)) {}

    void start() {
        thread_ = std::thread([self = shared_from_this()] { self->run(); });
    }

    void add(AuditEntry entry) {
        const bool is_essential = entry.is_essential;
        push({std::move(entry), system_clock_ms()}, queued_entry_bytes, is_essential, 1, 0);
    }
    void add(AuditedBlock block) {
        const std::size_t bytes = block.bytes(), entries = block.writes.size() + (block.results ? 1 : 0);
        const bool is_essential = block.is_essential();
        const std::uint64_t height = block.height.value;
        push({std::move(block), system_clock_ms()}, bytes, is_essential, entries, height);
    }
    // Switches to a new file. The counts of suppressed entries so far are still written to the old file.
    void go_on_in(AuditFile file) {
        const std::lock_guard lock(mutex_);
        report_suppressed();
        queue_.push_back({std::move(file), 0});
        wake_.notify_one();
    }

    [[nodiscard]] bool may_log_client(const std::string& name) { return take(clients_, name); }
    [[nodiscard]] bool may_log_stranger(const std::string& where) { return take(strangers_, where); }

    void carry_losses_in(std::filesystem::path marker) {
        marker_ = std::move(marker);
        LostEntries earlier;
        if (std::ifstream(marker_) >> earlier.entries >> earlier.first >> earlier.last) {
            spdlog::error(
                R"(event=audit_entries_lost entries={} why="the previous process exited without writing them")",
                earlier.entries);
            lost_ += earlier.entries;
            const std::lock_guard lock(mutex_);
            not_queued_.add(earlier);
        }
        std::error_code ignored;
        std::filesystem::remove(marker_, ignored);
    }

    void stop() {
        if (!thread_.joinable()) {
            return;
        }
        std::unique_lock lock(mutex_);
        stopped_ = true;
        wake_.notify_one();
        while (!finished_ && !is_stalled()) {
            finish_.wait_for(lock, audit_pause);
        }
        abandoned_ = !finished_;
        LostEntries loss = unwritten_;
        loss.add(queued_);
        loss.add(not_queued_);
        lock.unlock();
        if (abandoned_) {
            thread_.detach();
            spdlog::error(R"(event=audit_entries_lost why="the audit log is stalled, and the replica is exiting")");
        } else {
            thread_.join();
        }
        // The regular log may be the destination that failed, so only the next process can report this reliably.
        if (loss.entries > 0 && !marker_.empty()) {
            const std::string text = fmt::format("{} {} {}\n", loss.entries, loss.first, loss.last);
            if (const Result<void> kept = replace_file(marker_, view_of(text), 0600); !kept) {
                spdlog::error("event=audit_entries_lost why={:?}", kept.error().message);
            }
        }
    }

    [[nodiscard]] AuditCounts counts() const { return {written_, suppressed_, lost_}; }

 private:
    using Clock = std::chrono::steady_clock;
    struct LostEntries {
        std::uint64_t entries = 0;
        std::uint64_t first = UINT64_MAX, last = 0;  // heights

        void add(std::uint64_t count, std::uint64_t height) {
            entries += count;
            first = height == 0 ? first : std::min(first, height);
            last = std::max(last, height);
        }
        void add(const LostEntries& other) {
            entries += other.entries;
            first = std::min(first, other.first);
            last = std::max(last, other.last);
        }
        [[nodiscard]] AuditFields fields() const {
            AuditFields all{{"event", "lost"}, {"entries", entries}};
            if (last != 0) {
                all["from_height"] = first;
                all["to_height"] = last;
            }
            return all;
        }
    };

    struct Task {
        std::variant<AuditEntry, AuditedBlock, AuditFile> what;
        std::uint64_t wall_ms = 0;
    };

    [[nodiscard]] bool is_stalled() const {
        return progress_at_.load() <= Clock::now() - audit_stall || (goes_to_log_ && log_is_stalled());
    }

    void push(Task task, std::size_t bytes, bool is_essential, std::size_t entries, std::uint64_t height) {
        const std::lock_guard lock(mutex_);
        if (queued_bytes_ >= (is_essential ? 2 : 1) * audit_queue_bytes_max) {
            if (not_queued_.entries == 0) {
                spdlog::error(R"(event=audit_entries_lost why="the audit log is too slow, and its queue is full")");
            }
            not_queued_.add(entries, height);
            lost_ += entries;
            return;
        }
        queued_bytes_ += bytes;
        queued_.add(entries, height);
        queue_.push_back(std::move(task));
        wake_.notify_one();
    }

    [[nodiscard]] bool take(EntryBudget& budget, const std::string& source) {
        const std::lock_guard lock(mutex_);
        const bool may = budget.take(source);
        suppressed_ += may ? 0 : 1;
        return may;
    }

    // Precondition: the mutex is held.
    void report_suppressed() {
        for (const auto& [budget, field] : {std::pair(&clients_, "client"), std::pair(&strangers_, "source")}) {
            for (const auto& [source, count] : budget->take_suppressed()) {
                AuditFields fields{{"event", "suppressed"}, {"entries", count}};
                fields[field] = source.empty() ? AuditFields() : AuditFields(source);
                queue_.push_back({AuditEntry{std::move(fields), false}, system_clock_ms()});
                queued_.add(1, 0);
            }
        }
    }

    void run() {
        name_this_thread("audit");
        Clock::time_point renewal = Clock::now() + budget_period;
        std::unique_lock lock(mutex_);
        for (;;) {
            wake_.wait_until(lock, renewal, [this] { return stopped_ || !queue_.empty(); });
            if (Clock::now() >= renewal) {
                report_suppressed();
                clients_.renew();
                strangers_.renew();
                renewal = Clock::now() + budget_period;
            }
            const bool is_last = stopped_ && queue_.empty();
            if (is_last) {
                report_suppressed();
            }
            std::deque<Task> tasks = std::exchange(queue_, {});
            queued_bytes_ = 0;
            unreported_.add(std::exchange(not_queued_, {}));
            unwritten_ = unreported_;
            unwritten_.add(std::exchange(queued_, {}));
            lock.unlock();
            progress_at_ = Clock::now();
            write(tasks, is_last);
            tasks.clear();
            progress_at_ = Clock::time_point::max();
            lock.lock();
            unwritten_ = unreported_;
            if (is_last) {
                finished_ = true;
                finish_.notify_one();
                return;
            }
            lock.unlock();
            std::this_thread::sleep_for(audit_pause);
            lock.lock();
        }
    }

    void write(std::deque<Task>& tasks, bool is_last) {
        is_short_ = file_.is_low_on_disk_space();
        for (Task& task : tasks) {
            if (const auto* entry = std::get_if<AuditEntry>(&task.what)) {
                add_line(*entry, task.wall_ms);
            } else if (const auto* block = std::get_if<AuditedBlock>(&task.what)) {
                const auto may_log = [this](const std::string& client) { return may_log_client(client); };
                for (const AuditEntry& each : entries_of(*block, *founders_, may_log)) {
                    add_line(each, task.wall_ms);
                }
            } else {
                flush(false);
                file_ = std::get<AuditFile>(std::move(task.what));
                goes_to_log_ = file_.is_process_log();
                is_short_ = file_.is_low_on_disk_space();
            }
        }
        flush(is_last || !is_short_);
    }

    [[nodiscard]] std::string line_of(const AuditFields& fields, std::uint64_t wall_ms) const {
        AuditFields line{{"time", rfc3339(wall_ms)}, {"replica", replica_}};
        line.update(fields);
        return audit_text(line);
    }

    void add_line(const AuditEntry& entry, std::uint64_t wall_ms) {
        progress_at_ = Clock::now();
        const auto height = entry.fields.value("height", std::uint64_t{0});
        if (is_short_ && !entry.is_essential) {
            unreported_.add(1, height);
            ++lost_;
            complain(
                "the audit log's disk is nearly full, so only restarts and changes of permissions, membership and "
                "settings are recorded; free disk space");
        } else {
            lines_.push_back(line_of(entry.fields, wall_ms));
            in_lines_.add(1, height);
        }
        // Escaping can make a line six times as long as its key, so the queue's bound does not bound the lines.
        constexpr std::size_t buffered_lines_max = 1'024;
        if (lines_.size() >= buffered_lines_max) {
            flush(false);
        }
    }

    void flush(bool reports_loss) {
        if (unreported_.entries > 0 && (reports_loss || !lines_.empty())) {
            lines_.push_back(line_of(unreported_.fields(), system_clock_ms()));
        }
        if (lines_.empty()) {
            return;
        }
        if (const Result<void> appended = file_.append(lines_, [this] { progress_at_ = Clock::now(); })) {
            written_ += lines_.size();
            unreported_ = {};
            has_complained_ = has_complained_ && is_short_;
        } else {
            unreported_.add(in_lines_);
            lost_ += in_lines_.entries;
            complain(appended.error().message);
        }
        lines_.clear();
        in_lines_ = {};
    }

    void complain(const std::string& why) {
        // An abandoned thread may wake up after spdlog has been destroyed.
        if (!abandoned_ && !std::exchange(has_complained_, true)) {
            spdlog::error("event=audit_entries_lost why=\"{}\"", why);
        }
    }

    std::filesystem::path marker_;  // Not used by the writer thread.
    const std::string replica_;
    const std::shared_ptr<const consensus::Configuration> founders_;
    std::atomic<std::uint64_t> written_{0}, suppressed_{0}, lost_{0};
    // When the writer thread last made progress. The maximum while it is idle.
    std::atomic<Clock::time_point> progress_at_{Clock::time_point::max()};
    std::atomic<bool> goes_to_log_{true}, abandoned_{false};

    std::mutex mutex_;
    ConditionVariable wake_, finish_;
    std::deque<Task> queue_;
    std::size_t queued_bytes_ = 0;
    LostEntries not_queued_;
    // What an exit would lose: the entries in `queue_`, and those that the writer thread has not written or reported.
    LostEntries queued_, unwritten_;
    EntryBudget clients_{budgeted_clients, entries_of_client}, strangers_{budgeted_strangers, entries_of_stranger};
    bool stopped_ = false, finished_ = false;

    // Used only by the writer thread.
    AuditFile file_;
    std::vector<std::string> lines_;
    LostEntries in_lines_, unreported_;
    bool is_short_ = false, has_complained_ = false;
    std::thread thread_;
};

struct AuditLog::Execution {
    using Prefixes = std::shared_ptr<const std::vector<std::string>>;

    [[nodiscard]] Prefixes prefixes_now() {
        const std::lock_guard lock(mutex);
        return prefixes;
    }

    std::mutex mutex;
    Prefixes prefixes;
    std::atomic<bool> has_prefixes{false};
    // Used only by the thread that executes blocks.
    AuditedBlock::Rules rules;
    std::optional<consensus::Height> seen;  // The highest height that this process has seen.
};

AuditLog::AuditLog(std::string replica, std::shared_ptr<const consensus::Configuration> founders)
    : writer_(std::make_shared<Writer>(std::move(replica), std::move(founders))),
      execution_(std::make_unique<Execution>()) {
    writer_->start();
}

AuditLog::~AuditLog() {
    stop();
}

Result<void> AuditLog::write_to(const std::filesystem::path& file) {
    AuditFile opened = TRY(AuditFile::open(file));
    writer_->go_on_in(std::move(opened));
    return {};
}

void AuditLog::set_prefixes(std::vector<std::string> prefixes) {
    const std::lock_guard lock(execution_->mutex);
    execution_->has_prefixes = !prefixes.empty();
    execution_->prefixes = std::make_shared<const std::vector<std::string>>(std::move(prefixes));
}

void AuditLog::carry_losses_in(std::filesystem::path marker) {
    writer_->carry_losses_in(std::move(marker));
}

void AuditLog::stop() {
    writer_->stop();
}

void AuditLog::begins_at(const kvstore::StateMachine& machine) {
    const consensus::Height height = machine.executed();
    const AuditedBlock::Rules before = std::exchange(execution_->rules, {machine.clients(), machine.governance()});
    if (!execution_->seen) {
        writer_->add({{{"event", "resumed"}, {"from_height", height.value + 1}}, true});
    } else if (height > *execution_->seen) {
        AuditFields gap{{"event", "gap"}, {"from_height", execution_->seen->value + 1}, {"to_height", height.value}};
        add_differences(gap, before, execution_->rules);
        writer_->add({std::move(gap), true});
    }
    execution_->seen = std::max(execution_->seen, std::optional(height));
}

bool AuditLog::wants_changes() const {
    return execution_->has_prefixes;
}

void AuditLog::executed(const consensus::Block& /*ordered*/, const kvstore::ExecutedBlock& block) {
    const Execution::Prefixes prefixes = wants_changes() ? execution_->prefixes_now() : nullptr;
    static const std::vector<std::string> none;
    std::optional<AuditedBlock> entries = audited(block, execution_->rules, prefixes ? *prefixes : none);
    if (block.height > execution_->seen) {
        execution_->seen = block.height;
        if (entries) {
            writer_->add(std::move(*entries));
        }
    }
}

void AuditLog::denied(const Caller& caller, const std::string& request, const std::optional<kvstore::Query>& query) {
    if (!writer_->may_log_client(caller.client != nullptr ? caller.client->name : "")) {
        return;
    }
    AuditFields fields = caller_fields("refused", caller);
    if (query) {
        add_operation(fields, kvstore::to_operation(*query));
    }
    if (!request.empty()) {
        fields["operation"] = request;
    }
    fields["why"] = "denied";
    writer_->add({std::move(fields), false});
}

void AuditLog::served(const Caller& caller, const std::string& event, const std::string& order) {
    AuditFields fields = caller_fields(event, caller);
    if (!order.empty()) {
        fields["order"] = order.substr(0, audit_text_bytes_max);
    }
    writer_->add({std::move(fields), false});
}

void AuditLog::turned_away(const std::string& port, const std::string& address, const std::string& why) {
    if (writer_->may_log_stranger(port + " " + address)) {
        writer_->add({{{"event", "login_refused"},
                       {"port", port},
                       {"address", address},
                       {"why", why.substr(0, audit_text_bytes_max)}},
                      false});
    }
}

void AuditLog::handshake_failed(const std::string& port, const std::string& address,
                                crypto::HandshakeRefusal::Reason reason, const std::string& why) {
    using Cause = crypto::HandshakeRefusal::Reason;
    switch (reason) {
        case Cause::unknown_key:
        case Cause::bad_signature:
        case Cause::wrong_cluster:
        case Cause::banned: return turned_away(port, address, why);
        case Cause::wrong_epoch:  // normal during a membership change
        case Cause::other: return;
    }
}

void AuditLog::note(const std::string& event, const std::string& fields) {
    AuditFields all{{"event", event}};
    all.update(AuditFields::parse(fields));
    writer_->add({std::move(all), true});
}

AuditCounts AuditLog::counts() const {
    return writer_->counts();
}

}  // namespace loyal::replica
