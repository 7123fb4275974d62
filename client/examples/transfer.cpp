// Opens an account, and pays from it until the balance is too low.
#include "transfer.h"

#include <iostream>

int main() {
    const auto client = loyal::client::Client::open("loyal-cluster", "default").value();
    put_key(*client, "accounts/alice", "100").value();
    while (const auto paid = transfer(*client, "accounts/alice", "accounts/bob", 40)) {
        std::cout << "paid at revision " << *paid << '\n';
    }
    std::cout << "alice has " << get_key(*client, "accounts/alice").value()->value_text() << '\n';
}
