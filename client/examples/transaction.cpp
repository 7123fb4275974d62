// Books a seat in a transaction if the seat is free, and otherwise prints its holder.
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

    Transaction txn;
    txn.if_absent("seat/12");
    txn.then.put("seat/12", "alice");
    txn.then.erase("waiting/alice");
    const auto holder = txn.otherwise.get("seat/12");

    const auto done = txn.commit(client);
    if (!done) {
        std::cerr << done.error().why << '\n';
        return 1;
    }
    if (done->succeeded()) {
        std::cout << "booked at revision " << done->revision() << '\n';
    } else {
        std::cout << "taken by " << (*done)[holder]->value_text() << '\n';
    }
}
