// Waits until it is the leader, and then schedules three jobs, unless it loses the leadership first.
#include <loyalkv/loyalkv.h>

#include <iostream>

int main() {
    const auto client = loyal::client::Client::open("loyal-cluster", "default").value();
    const auto leader = loyal::client::Lock::acquire(*client, "scheduler", {.value = "host-7"}).value();
    for (int job = 1; job <= 3 && !leader.stop_token().stop_requested(); ++job) {
        const loyal::kvstore::Put put{
            .key = loyal::bytes_of("scheduled/" + std::to_string(job)), .value = {}, .fence = leader.fence()};
        std::cout << "job " << job << ": " << client->write_sync(put, {.stop = leader.stop_token()}).verdict() << '\n';
    }
}
