// Acquires a lock and writes with its fencing token. The lock is released when it goes out of scope.
#include <loyalkv/loyalkv.h>

#include <iostream>

using namespace loyal::client;

int main() {
    const auto opened = Client::open("loyal-cluster", "default");
    if (!opened) {
        std::cerr << opened.error().message << '\n';
        return 2;
    }
    Client& client = **opened;

    const auto lock = Lock::acquire(client, "reports", {.ttl_ms = 10'000}, {.timeout_ms = 60'000});
    if (!lock) {
        std::cerr << lock.error().why << '\n';
        return 1;
    }
    // If this process is paused and another one acquires the lock, the fence makes the cluster reject the write.
    const loyal::kvstore::Put report{
        .key = loyal::bytes_of("report"), .value = loyal::bytes_of("done"), .fence = lock->fence()};
    // The stop token cancels the call as soon as this process learns that it has lost the lock.
    if (const auto written = answer_to(client.write_sync(report, {.stop = lock->stop_token()})); !written) {
        std::cerr << written.error().why << '\n';
        return 1;
    }
    std::cout << "written with token " << lock->token() << '\n';
}
