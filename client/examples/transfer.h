// Moves an amount between two accounts exactly once, whatever conflicts and timeouts occur.
#pragma once

#include <loyalkv/loyalkv.h>

inline auto transfer(loyal::client::Client& client, const std::string& from, const std::string& to, long amount) {
    return transact(client, [&](loyal::client::Stm& stm) {
        const long balance = std::stol(stm.get(from).value_or("0"));
        if (balance < amount) {
            stm.abort(from + " has only " + std::to_string(balance));
        }
        stm.put(from, std::to_string(balance - amount));
        stm.put(to, std::to_string(std::stol(stm.get(to).value_or("0")) + amount));
    });
}
