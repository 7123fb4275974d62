// Prints the keys that change under jobs/ until one is set to "stop". After a restart, it resumes where it left off.
#include <loyalkv/loyalkv.h>

#include <fstream>
#include <iostream>

using namespace loyal::client;

int main() {
    const auto opened = Client::open("loyal-cluster", "default");
    if (!opened) {
        std::cerr << opened.error().message << '\n';
        return 2;
    }
    Client& client = **opened;

    loyal::kvstore::Revision handled;
    std::ifstream("position") >> handled.value;
    const auto jobs = with_prefix("jobs/");
    auto watcher = Watcher::open(client, {.begin = jobs.begin, .end = jobs.end, .from = handled.next()});
    for (bool stop = false; !stop;) {
        const auto changes = watcher.and_then([](Watcher& open) { return open.next(); });
        if (!changes) {
            std::cerr << changes.error().why << '\n';
            return 1;
        }
        for (const auto& change : *changes) {
            std::cout << change.key_text() << '\n' << std::flush;
            stop = stop || change.value_text() == "stop";
        }
        std::ofstream("position") << watcher->revision().value;
    }
}
