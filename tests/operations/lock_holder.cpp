// An application of the library. `loyal-lock-holder CLUSTER NAME TTL_MS` acquires a lock, and prints a line.
// Like `loyal lock`, it exits with 1 when it loses the lock, but it learns of the loss only from the stop token.
#include <cstdio>
#include <semaphore>
#include <string>

#include "client/recipes/lock.h"

int main(int argc, char** argv) {
    using loyal::client::Client, loyal::client::Lock;
    if (argc != 4) {
        return 2;
    }
    const auto client = Client::open(argv[1], "default").value();
    const auto lock = Lock::acquire(*client, argv[2], {.ttl_ms = std::stoul(argv[3])}).value();
    std::puts("held");
    std::fflush(stdout);

    std::binary_semaphore stopped(0);
    const std::stop_callback if_stopped(lock.stop_token(), [&] { stopped.release(); });
    stopped.acquire();
    return 1;
}
