#include "gateway/password_worker.h"

#include "base/thread_name.h"
#include "crypto/password_hash.h"

namespace loyal::gateway {

PasswordWorker::PasswordWorker(std::function<void(std::function<void()>)> post)
    : post_(std::move(post)), thread_([this](const std::stop_token& stop) { run(stop); }) {}

void PasswordWorker::verify(std::string hash, std::string password, std::function<void(bool)> done) {
    const std::lock_guard lock(mutex_);
    checks_.push_back({std::move(hash), std::move(password), std::move(done)});
    has_work_.notify_one();
}

void PasswordWorker::run(const std::stop_token& stop) {
    name_this_thread("passwords");
    std::unique_lock lock(mutex_);
    while (has_work_.wait(lock, stop, [this] { return !checks_.empty(); }) && !stop.stop_requested()) {
        Check check = std::move(checks_.front());
        checks_.pop_front();
        lock.unlock();
        const bool matches = crypto::verify_password(check.hash, check.password);
        post_([done = std::move(check.done), matches] { done(matches); });
        lock.lock();
    }
}

}  // namespace loyal::gateway
