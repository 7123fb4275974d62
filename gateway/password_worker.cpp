#include "gateway/password_worker.h"

#include "crypto/password_hash.h"

namespace loyal::gateway {

void PasswordWorker::verify(std::string hash, std::string password, std::function<void(bool)> done) {
    thread_.add([this, hash = std::move(hash), password = std::move(password), done = std::move(done)]() mutable {
        const bool matches = crypto::verify_password(hash, password);
        post_([report = std::move(done), matches] { report(matches); });
    });
}

}  // namespace loyal::gateway
