#include "replica/workers/verify_pool.h"

#include <algorithm>
#include <utility>

#include "base/daemon/spare_memory.h"
#include "base/thread_name.h"
#include "replica/node/refused_frames.h"
#include "wire/codec.h"
#include "wire/fragments.h"
#include "wire/message_costs.h"

namespace loyal::replica {
namespace {

// Decoding and hashing this many bytes takes about as long as verifying one signature.
constexpr std::size_t bytes_per_work = std::size_t{16} << 10U;
// A turn takes no further frame after this long, because the certificates in a frame count as one signature only.
constexpr std::chrono::milliseconds verify_turn_length{1};
// Fewer signatures are not worth waking another worker.
constexpr std::size_t shared_signatures_min = 4;

}  // namespace

VerifyPool::VerifyPool(const consensus::MessageVerifier& verifier, Inbox<VerifyResult>& results, std::size_t threads,
                       std::size_t work)
    : verifier_(verifier), results_(results), work_(work), thread_count_(threads) {
    threads_.reserve(threads);
    for (std::size_t i = 0; i < threads; ++i) {
        threads_.emplace_back([this] { run(); });
    }
}

VerifyPool::~VerifyPool() {
    stop();
}

void VerifyPool::stop() {
    {
        const std::lock_guard lock(mutex_);
        stopped_ = true;
    }
    ready_.notify_all();
    for (std::thread& thread : threads_) {
        if (thread.joinable()) {
            thread.join();
        }
    }
}

void VerifyPool::submit(VerifyTask task) {
    waiting_.fetch_add(1, std::memory_order_relaxed);
    const Kind kind = kind_of(task);
    Lock lock(mutex_);
    const std::size_t queued = turns_.ready();
    // To stay behind earlier control frames, a frame first waits in their lane, from which take_turn() moves it.
    const bool follows_control = kind == Kind::peer && lanes_.contains({task.link, Kind::control});
    if (!enqueue(follows_control ? Kind::control : kind, std::move(task))) {
        return;
    }
    // Waking a worker costs the event loop a system call. A client's lane is therefore left to a worker that has been
    // woken or is in a short turn, and only every few lanes of a backlog wake another one.
    if (kind == Kind::client && (queued > 0 || short_turns_ > 0) && (queued + 1) % shared_signatures_min != 0) {
        return;
    }
    lock.unlock();
    if (kind != Kind::client && queued > 0) {
        ready_.notify_all();  // A single worker might take one of those lanes instead of the peer's.
    } else {
        ready_.notify_one();
    }
}

VerifyPool::Kind VerifyPool::kind_of(const VerifyTask& task) {
    if (std::holds_alternative<ClientFrame>(task.author)) {
        return Kind::client;
    }
    const wire::PeerFrameKind kind = wire::kind_of(task.frame);
    if (kind == wire::PeerFrameKind::vote) {
        return Kind::vote;
    }
    return wire::send_class_of(kind, task.frame.size()) == wire::SendClass::control ? Kind::control : Kind::peer;
}

// Returns true if the lane was idle, so that it needs a worker. Precondition: the mutex is held.
bool VerifyPool::enqueue(Kind kind, VerifyTask task) {
    const LaneId id{task.link, kind};
    Lane& lane = lanes_[id];
    const bool is_idle = lane.workers == 0 && !lane.is_queued;
    lane.principal = principal_of(task.charge);
    lane.tasks.push_back(std::move(task));
    if (is_idle) {
        queue(id, lane);
    }
    return is_idle;
}

void VerifyPool::queue(const LaneId& id, Lane& lane) {
    lane.is_queued = true;
    turns_.push({lane.principal, static_cast<std::uint8_t>(id.second)}, id);
}

void VerifyPool::run() {
    name_this_thread("verifier");
    CpuTime cpu = thread_cpu_time();
    std::unique_lock lock(mutex_);
    while (!stopped_) {
        end_rests();
        if (!turns_.has_ready()) {
            if (resting_.empty()) {
                wait_at_rest(ready_, lock, [this] { return stopped_ || turns_.has_ready(); });
            } else {
                const auto first_end = resting_.begin()->first;  // Another worker may erase the entry meanwhile.
                ready_.wait_until(lock, first_end);
            }
            continue;
        }
        const auto [flow, id] = turns_.pop();
        Lane& lane = lanes_.at(id);  // References into a std::map stay valid, and only a lane's last worker erases it.
        lane.is_queued = false;
        const bool is_short = id.second == Kind::client && lane.tasks.front().frame.size() < bytes_per_work;
        short_turns_ += is_short ? 1U : 0U;
        ++lane.workers;
        const std::shared_ptr<Account> account = take_turn(id, lane, lock);
        --lane.workers;
        short_turns_ -= is_short ? 1U : 0U;
        const CpuTime before = std::exchange(cpu, thread_cpu_time());
        turns_.charge(flow, cpu - before);
        if (account) {
            account->spend(cpu - before);
        }
        if (lane.workers > 0 || lane.is_queued) {
            continue;
        }
        if (const double pace = account && lane.begun ? account->worker_pace.load() : 1; pace < 1) {
            const auto rest = std::chrono::duration_cast<CpuTime>((cpu - before) * (1 / pace - 1));
            lane.is_queued = true;
            resting_.emplace(std::chrono::steady_clock::now() + rest, id);
        } else if (lane.tasks.empty() && !lane.begun) {
            lanes_.erase(id);
        } else {
            queue(id, lane);
        }
    }
}

// Precondition: the mutex is held.
void VerifyPool::end_rests() {
    while (!resting_.empty() && resting_.begin()->first <= std::chrono::steady_clock::now()) {
        const LaneId id = resting_.extract(resting_.begin()).mapped();
        queue(id, lanes_.at(id));
    }
}

std::shared_ptr<Account> VerifyPool::take_turn(const LaneId& id, Lane& lane, Lock& lock) {
    std::shared_ptr<Account> account;
    const auto note_payer = [&account](const VerifyTask& task) {
        account = task.charge ? task.charge->payer().account : account;
    };
    const auto turn_ends = std::chrono::steady_clock::now() + verify_turn_length;
    for (std::size_t work = work_; work > 0 && !stopped_;) {
        if (lane.begun && lane.begun->has_parts()) {
            note_payer(lane.begun->task);
            work -= verify_part(id, lane, work, lock);
        } else if (lane.begun || lane.workers > 1 || lane.tasks.empty() ||
                   (work < work_ && std::chrono::steady_clock::now() >= turn_ends)) {
            break;
        } else {
            VerifyTask next = std::move(lane.tasks.front());
            lane.tasks.pop_front();
            if (id.second == Kind::control && kind_of(next) == Kind::peer) {
                if (enqueue(Kind::peer, std::move(next))) {
                    ready_.notify_one();
                }
                continue;
            }
            note_payer(next);
            work -= std::min(work, 1 + next.frame.size() / bytes_per_work);
            lock.unlock();
            std::optional<Begun> begun = begin(std::move(next));
            lock.lock();
            lane.begun = std::move(begun);
        }
        if (lane.begun && !lane.begun->has_parts() && lane.workers == 1) {
            finish(lane, lock);
        }
    }
    return account;
}

std::optional<VerifyPool::Begun> VerifyPool::begin(VerifyTask task) {
    const auto* peer = std::get_if<PeerFrame>(&task.author);
    if (peer == nullptr || wire::kind_of(task.frame) == wire::PeerFrameKind::relay) {
        hand_over(verify(std::move(task)));
        return std::nullopt;
    }
    auto begun =
        wire::decode_peer(verifier_.membership().context, task.frame).and_then([&](consensus::PeerMessage&& message) {
            return verifier_.begin(std::move(message), peer->from);
        });
    if (begun && begun->left() > 0) {
        return Begun{std::move(task), std::move(*begun)};
    }
    hand_over(begun ? result_of(std::move(task), VerifyOutcome(verifier_.finish(std::move(*begun))))
                    : result_of(std::move(task), std::unexpected(std::move(begun.error()))));
    return std::nullopt;
}

// A sender under a CPU limit gets only one worker, which rests between the parts of its message.
std::size_t VerifyPool::verify_part(const LaneId& id, Lane& lane, std::size_t most, Lock& lock) {
    Begun& begun = *lane.begun;  // The message stays in the lane until its last worker finishes it.
    const bool is_paced = begun.task.charge && begun.task.charge->payer().account->worker_pace.load() < 1;
    const std::size_t threads = is_paced ? 1 : thread_count_;
    const auto part =
        begun.checking.take(std::min(most, std::max(begun.checking.left() / threads, shared_signatures_min)));
    if (lane.workers < threads && !lane.is_queued && begun.checking.left() >= shared_signatures_min) {
        queue(id, lane);
        ready_.notify_one();
    }
    lock.unlock();
    const auto checked = verifier_.check(part);
    lock.lock();
    if (checked) {
        consensus::MessageVerifier::accept(begun.checking, *checked);
    } else {
        begun.error = checked.error();
    }
    return part.size();
}

void VerifyPool::finish(Lane& lane, Lock& lock) {
    std::optional<Begun> begun = std::exchange(lane.begun, std::nullopt);
    lock.unlock();
    hand_over(begun->error
                  ? result_of(std::move(begun->task), std::unexpected(std::move(*begun->error)))
                  : result_of(std::move(begun->task), VerifyOutcome(verifier_.finish(std::move(begun->checking)))));
    begun.reset();
    lock.lock();
}

void VerifyPool::hand_over(VerifyResult result) {
    results_.push(std::move(result));
    waiting_.fetch_sub(1, std::memory_order_release);
}

VerifyResult VerifyPool::verify(VerifyTask task) const {
    if (std::holds_alternative<ClientFrame>(task.author) && wire::begins_as_submit(task.frame)) {
        task.begun = std::chrono::steady_clock::now();
    }
    Result<VerifyOutcome> outcome = check(task);
    return result_of(std::move(task), std::move(outcome));
}

VerifyResult VerifyPool::result_of(VerifyTask task, Result<VerifyOutcome> outcome) const {
    std::optional<consensus::Evidence> proof;
    if (!outcome && std::holds_alternative<PeerFrame>(task.author)) {
        proof = proof_in_refused(verifier_, task.frame);
    }
    return {task.link,         task.author,
            task.frame.size(), outcome ? std::move(*outcome) : VerifyOutcome(std::move(outcome.error())),
            std::move(proof),  task.arrived,
            task.begun,        std::move(task.charge)};
}

Result<VerifyOutcome> VerifyPool::check(const VerifyTask& task) const {
    if (const auto* peer = std::get_if<PeerFrame>(&task.author)) {
        auto message = TRY(wire::decode_peer(verifier_.membership().context, task.frame));
        if (auto* relay = std::get_if<consensus::Relay>(&message);
            relay != nullptr && peer->from.value < verifier_.membership().quorum().n) {
            const EnvelopeVerified envelope = TRY(check_envelope(std::move(relay->envelope), std::nullopt));
            return verifier_.own(consensus::Relay{*envelope});  // A voter's RELAY needs no other check.
        }
        VerifyOutcome verified = TRY(verifier_.verify(std::move(message), peer->from));
        return verified;
    }
    auto message = TRY(wire::decode_client(task.frame));
    if (auto* submit = std::get_if<wire::Submit>(&message)) {
        const consensus::ClientId client = std::get<ClientFrame>(task.author).client;
        VerifyOutcome verified = TRY(check_envelope(std::move(submit->envelope), client));
        return verified;
    }
    return message;
}

Result<EnvelopeVerified> VerifyPool::check_envelope(consensus::Envelope envelope,
                                                    std::optional<consensus::ClientId> link_client) const {
    if (auto known = envelopes_.find(envelope.digest); known && (!link_client || *link_client == (*known)->client)) {
        return std::move(*known);
    }
    EnvelopeVerified verified = TRY(verifier_.verify_envelope(std::move(envelope), link_client));
    envelopes_.add(verified);
    return verified;
}

}  // namespace loyal::replica
