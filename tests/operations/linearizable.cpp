// loyal-linearizable HISTORY...: decides whether puts and gets, as `loyal bench --history` records them, are
// linearizable. Keys begin absent. Exit code 0: yes; 1: no; 2: not such a history; 3: the search was too large.

#include <algorithm>
#include <fstream>
#include <iostream>
#include <map>
#include <set>
#include <stdexcept>
#include <string>
#include <vector>

#include <nlohmann/json.hpp>

#include "sim/checkers/linearizability.h"

namespace {

using loyal::sim::LinearizabilityResult;
using loyal::sim::Linearizable;
using loyal::sim::RegisterOp;
using KeyHistory = std::vector<RegisterOp>;

// What surely had no effect is left out: a read of its value is then a read of what nobody wrote.
void read_line(const std::string& line, std::map<std::string, KeyHistory>& keys) {
    const auto json = nlohmann::json::parse(line);
    const auto kind = json.at("op").get<std::string>(), status = json.at("status").get<std::string>();
    if ((kind != "put" && kind != "get") || (status != "ok" && status != "fail" && status != "unknown")) {
        throw std::runtime_error("known are put and get that are ok, fail or unknown");
    }
    if (status == "fail" || (kind == "get" && status != "ok")) {
        return;
    }
    RegisterOp op;
    op.call = json.at("call").get<std::uint64_t>();
    op.ret = status == "ok" ? json.at("ret").get<std::uint64_t>() : RegisterOp::never;
    if (op.ret < op.call) {
        throw std::runtime_error("it returns before it is called");
    }
    op.who = "at " + std::to_string(op.call) + " ns client " + json.at("client").dump() + "'s";
    if (kind == "put") {
        op.kind = RegisterOp::Kind::put;
        op.value = json.at("value").get<std::string>();
    } else if (json.contains("out")) {
        op.out = json.at("out").get<std::string>();
    }
    keys[json.at("key").get<std::string>()].push_back(std::move(op));
}

void read_file(const std::string& path, std::map<std::string, KeyHistory>& keys) {
    std::ifstream file(path);
    if (!file) {
        throw std::runtime_error(path + " cannot be read");
    }
    std::size_t number = 1;
    for (std::string line; std::getline(file, line); ++number) {
        try {
            read_line(line, keys);
        } catch (const std::exception& error) {
            throw std::runtime_error(path + ":" + std::to_string(number) + ": " + error.what());
        }
    }
}

// A put without an answer would overlap all that follows. No two puts have one value, so it took effect before the
// first read of its value returned; and if nobody read it, it may as well not have.
void close_open_puts(const std::string& key, KeyHistory& history) {
    std::set<std::string> values;
    std::map<std::string, std::uint64_t> first_read;
    for (const RegisterOp& op : history) {
        if (op.value && !values.insert(*op.value).second) {
            throw std::runtime_error(key + ": two puts have the value " + *op.value);
        }
        if (op.out) {
            std::uint64_t& first = first_read.try_emplace(*op.out, op.ret).first->second;
            first = std::min(first, op.ret);
        }
    }
    for (RegisterOp& op : history) {
        if (const auto read = first_read.find(op.value.value_or(""));
            op.ret == RegisterOp::never && read != first_read.end()) {
            op.ret = std::max(op.call, read->second);
        }
    }
    std::erase_if(history, [](const RegisterOp& op) { return op.ret == RegisterOp::never; });
}

// The search takes memory by the square of its length. After an operation that overlaps no other the value is known,
// so the history is cut there.
LinearizabilityResult check_in_pieces(KeyHistory& history) {
    std::sort(history.begin(), history.end(), [](const auto& a, const auto& b) { return a.call < b.call; });
    KeyHistory piece;
    std::uint64_t last_return = 0;
    for (std::size_t i = 0; i < history.size(); ++i) {
        const RegisterOp& op = history[i];
        const bool last = i + 1 == history.size();
        const bool alone = last_return < op.call && !last && op.ret < history[i + 1].call;
        last_return = std::max(last_return, op.ret);
        piece.push_back(op);
        if (!alone && !last) {
            continue;
        }
        if (LinearizabilityResult result = loyal::sim::check_register(piece); result.verdict != Linearizable::yes) {
            return result;
        }
        piece.assign(1, op);
        if (op.kind == RegisterOp::Kind::get) {
            piece.front().kind = RegisterOp::Kind::put;
            piece.front().value = op.out;
        }
    }
    return {};
}

int judge(std::map<std::string, KeyHistory>& keys) {
    constexpr std::size_t shown_max = 10;
    std::size_t operations = 0, wrong = 0, undecided = 0;
    for (auto& [key, history] : keys) {
        close_open_puts(key, history);
        operations += history.size();
        const LinearizabilityResult result = check_in_pieces(history);
        if (result.verdict == Linearizable::yes) {
            continue;
        }
        const bool is_wrong = result.verdict == Linearizable::no;
        if (++(is_wrong ? wrong : undecided) <= shown_max) {
            std::cout << key << ": " << (is_wrong ? result.why : "too many operations overlap") << "\n";
        }
    }
    const int code = wrong > 0 ? 1 : (undecided > 0 ? 3 : 0);
    std::cout << (code == 0 ? "linearizable" : (code == 1 ? "NOT linearizable" : "UNDECIDED")) << ": " << operations
              << " operations on " << keys.size() << " keys\n";
    return code;
}

}  // namespace

int main(int argc, char** argv) {
    try {
        std::map<std::string, KeyHistory> keys;
        for (int i = 1; i < argc; ++i) {
            read_file(argv[i], keys);
        }
        if (keys.empty()) {
            throw std::runtime_error("no operations (usage: loyal-linearizable HISTORY...)");
        }
        return judge(keys);
    } catch (const std::exception& error) {
        std::cerr << "loyal-linearizable: " << error.what() << "\n";
        return 2;
    }
}
