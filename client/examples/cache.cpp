// Keeps the keys under config/ in memory, and reads its own write from there.
#include <loyalkv/loyalkv.h>

#include <iostream>

int main() {
    const auto client = loyal::client::Client::open("loyal-cluster", "default").value();
    const auto config = loyal::client::PrefixCopy::open(*client, "config/").value();
    config.wait_for(put_key(*client, "config/color", "green").value()).value();
    const auto now = config.contents();
    for (const auto& [key, item] : now.items) {
        std::cout << key << " is " << item.value_text() << '\n';
    }
    std::cout << "at revision " << now.revision << (now.is_connected ? "" : ", but " + now.why) << '\n';
}
