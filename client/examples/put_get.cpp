// Writes a key, reads it back, and lists all keys with the same prefix.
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

    if (const auto put = put_key(client, "greeting/en", "hello", {.timeout_ms = 10'000}); !put) {
        std::cerr << put.error().why << '\n';
        return put.error().verdict == Verdict::maybe_applied ? 4 : 1;
    }
    if (const auto got = get_key(client, "greeting/en"); got && *got) {
        std::cout << (*got)->value_text() << '\n';
    }
    for (const auto& page : RangePages(client, with_prefix("greeting/"))) {
        if (!page) {
            std::cerr << page.error().why << '\n';
            return 1;
        }
        for (const auto& item : page->range.items) {
            std::cout << item.key_text() << " has version " << item.version << '\n';
        }
    }
}
