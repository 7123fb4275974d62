#include "cli/experiment/operator.h"

#include <algorithm>
#include <chrono>
#include <future>
#include <set>
#include <thread>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>

#include "base/text/numbers.h"
#include "cli/terminal/output.h"
#include "cli/terminal/shell_quote.h"
#include "consensus/membership.h"
#include "faults/control.h"
#include "faults/traitor_file.h"
#include "health/reported_status.h"

namespace loyal::cli {

namespace {

using Clock = std::chrono::steady_clock;
constexpr std::uint64_t status_look_ms = 2'000, epoch_look_ms = 250;
constexpr std::chrono::milliseconds look_again_after{100};

std::unexpected<Failure> refuse_unreachable(const std::map<MemberNumber, std::string>& unreachable,
                                            const std::string& consequence) {
    std::string text;
    for (const auto& [id, why] : unreachable) {
        text += fmt::format("{}replica {} is unreachable ({})", text.empty() ? "" : ", ", id, why);
    }
    return refuse(Exit::not_applied, "unavailable",
                  fmt::format("{}; {}. Run `loyal status` to see which replicas are up.", text, consequence));
}

std::future<Result<std::string>> send_admin_command(client::Client& client, const Order& order) {
    auto promise = std::make_shared<std::promise<Result<std::string>>>();
    auto response = promise->get_future();
    client.control(to_public_id(order.replica), order.line,
                   [promise](const Result<std::string>& answer) { promise->set_value(answer); });
    return response;
}

bool is_unanswered(const Result<std::string>& response) {
    return !response && (response.error().code == Errc::unavailable || response.error().code == Errc::timed_out);
}

// Builds the failure for an admin command that failed despite the checks before sending.
Failure failure_of_order(const Order& order, const Error& error, const std::vector<AdminResponse>& responses) {
    Failure failure = failure_of(error);
    failure.message =
        fmt::format("replica {}, \"{}\": {}", order.replica, faults::without_file_content(order.line), error.message);
    std::set<MemberNumber> done;
    for (const AdminResponse& each : responses) {
        done.insert(each.replica);
    }
    if (!done.empty()) {
        failure.message += fmt::format("; the change did take effect at these replicas: {}", fmt::join(done, ", "));
    }
    return failure;
}

// Explains how to get a second cluster. It needs free ports, because the user's cluster may occupy the default ones.
std::string separate_cluster_advice(const std::filesystem::path& in_use) {
    const std::string directory =
        fmt::format("{}{}", experiments_directory, in_use.filename() == experiments_directory ? "-2" : "");
    return fmt::format(
        "To start a separate cluster for experiments, run the following, and repeat your command with `--cluster "
        "{0}`:\n"
        "  loyal cluster up {0} --experiments --base-port 0",
        directory);
}

std::unexpected<Failure> refuse_without_experiments(const config::Cluster& cluster, const std::filesystem::path& path) {
    std::string message = "this cluster does not allow injected faults.\n" + separate_cluster_advice(cluster.directory);
    if (!cluster.membership().configuration().policy) {
        message += fmt::format(
            "\nTo allow faults in this cluster instead (never in production), set `experiments = true` in {0} and "
            "restart its replicas:\n  loyal cluster down {1} && loyal cluster up {1}",
            (path.extension() == ".toml" ? path : path / "cluster.toml").string(), shell_quoted(path.string()));
    }
    return refuse(Exit::not_allowed, "experiments_off", message);
}

}  // namespace

std::vector<Order> orders_to(const ReplicaNumbers& ids, const std::string& line) {
    std::vector<Order> orders;
    for (const MemberNumber id : ids) {
        orders.push_back({id, line});
    }
    return orders;
}

void print_admin_responses(const Globals& globals, const std::vector<AdminResponse>& responses, const char* list,
                           const char* field) {
    Json entries = Json::array();
    std::string text;
    for (const AdminResponse& each : responses) {
        entries.push_back(Json{{"id", each.replica}, {field, each.answer}});
        text += fmt::format("replica {}: {}\n", each.replica, each.answer);
    }
    if (globals.format == OutputFormat::json) {
        print_json(Json{{list, entries}});
    } else {
        print(text);
    }
}

Answer<std::vector<MemberNumber>> parse_replicas(const std::string& text, const ReplicaNumbers& replicas) {
    if (text == "all") {
        return replicas;
    }
    std::vector<MemberNumber> ids;
    for (std::size_t begin = 0; begin <= text.size();) {
        const std::size_t end = std::min(text.find(',', begin), text.size());
        const std::string word = text.substr(begin, end - begin);
        const auto id = parse_number<std::uint16_t>(word);
        if (!id) {
            return refuse_input(fmt::format("\"{}\" is not a replica ID; give IDs such as 0 or 0,2, or all", word));
        }
        if (std::ranges::contains(ids, MemberNumber{*id})) {
            return refuse_input(fmt::format("replica {} is listed twice", *id));
        }
        ids.push_back(MemberNumber{*id});
        begin = end + 1;
    }
    if (ids.size() > replicas.size()) {
        return refuse_input(fmt::format("{} replicas were listed, but this cluster has only {} ({})", ids.size(),
                                        replicas.size(), span_of(replicas)));
    }
    for (const MemberNumber id : ids) {
        if (!std::ranges::contains(replicas, id)) {
            return refuse_input(fmt::format("there is no replica {}; this cluster has {}", id, span_of(replicas)));
        }
    }
    return ids;
}

std::map<MemberNumber, Result<std::string>> query_replicas(client::Client& client, const config::Cluster& cluster,
                                                           const std::string& line,
                                                           std::optional<std::chrono::milliseconds> wait) {
    const auto begun = std::chrono::steady_clock::now();
    std::map<MemberNumber, std::future<Result<std::string>>> pending;
    for (const MemberNumber id : numbers_of(cluster)) {
        pending[id] = send_admin_command(client, {id, line});
    }
    std::map<MemberNumber, Result<std::string>> responses;
    for (auto& [id, response] : pending) {
        const bool is_late = wait && response.wait_until(begun + *wait) != std::future_status::ready;
        responses.emplace(id, is_late ? fail(Errc::timed_out, "no response in time") : response.get());
    }
    return responses;
}

Answer<Exit> done_except(const Operator& admin) {
    if (admin.unreachable().empty()) {
        return Exit::done;
    }
    return refuse_unreachable(admin.unreachable(), "the change was applied at the other replicas");
}

Answer<Operator> Operator::open(const Globals& globals) {
    const std::filesystem::path path = cluster_path_of(globals.cluster);
    if (std::error_code ignored; !std::filesystem::exists(path, ignored)) {
        // Replace the usual error message, whose suggested command would create a cluster without --experiments.
        return refuse_input(fmt::format(
            "there is no cluster at {}; select one with --cluster DIR (or LOYAL_CLUSTER), or create one with `loyal "
            "cluster up {} --experiments --base-port 0`",
            path.string(), shell_quoted((path.extension() == ".toml" ? path.parent_path() / "." : path).string())));
    }
    Connection connection =
        TRY(connect(globals, {.fallback_key = "admin", .timeout_ms = default_timeout_ms, .fail_fast = true}));
    if (!connection.cluster.experiments) {
        return refuse_without_experiments(connection.cluster, path);
    }
    // refresh the membership, so that "all" means the current members
    (void)connection.client->poll_status_sync(epoch_look_ms);
    connection.cluster = connection.client->cluster();
    return Operator(std::move(connection), globals.timeout_or(default_timeout_ms));
}

Answer<std::vector<MemberNumber>> Operator::ids_of(const std::string& text) const {
    if (text != "primary") {
        return parse_replicas(text, replicas());
    }
    const auto deadline = Clock::now() + std::chrono::milliseconds(timeout_ms_);
    for (; Clock::now() < deadline; std::this_thread::sleep_for(look_again_after)) {
        if (const auto id = primary()) {
            return std::vector{*id};
        }
    }
    return refuse(Exit::not_applied, "unavailable",
                  "cannot determine the primary, because too few replicas report the same view; nothing was changed. "
                  "Run `loyal status` to see which replicas are up, or give a replica ID.");
}

std::vector<client::ReplicaStatus> Operator::poll_status() const {
    return connection_.client->poll_status_sync(std::min<std::uint64_t>(status_look_ms, timeout_ms_));
}

// A Byzantine or deposed replica may claim the role, so the primary is derived from the view that f+1 replicas report.
std::optional<MemberNumber> Operator::primary() const {
    std::map<std::uint64_t, std::size_t, std::greater<>> reports;
    for (const health::ReportedStatus& status : health::parse_statuses(poll_status())) {
        if (status.is_voting() && status.view) {
            ++reports[*status.view];
        }
    }
    const consensus::Quorum quorum = cluster().membership().quorum();
    for (const auto& [view, count] : reports) {
        if (count >= quorum.w) {
            return cluster().replicas[consensus::primary_of(consensus::View(view), quorum.n).value].number();
        }
    }
    return std::nullopt;
}

Answer<void> Operator::check(const std::vector<Order>& orders) const {
    for (const Order& order : orders) {
        if (const auto command = faults::parse_control(order.line, replicas().back() + std::size_t{1}); !command) {
            return refuse_input(command.error().message);
        }
    }
    return {};
}

// Finds the unreachable target replicas. Unless `reach` is Reach::all, it waits for them, because a replica with a
// `crash-recovery` fault restarts by itself.
void Operator::look_who_answers(const std::vector<Order>& orders, Reach reach) {
    const auto deadline = Clock::now() + std::chrono::milliseconds(timeout_ms_);
    for (;;) {
        unreachable_.clear();
        responding_.clear();
        for (const client::ReplicaStatus& status : poll_status()) {
            const bool meant = std::ranges::contains(orders, from_public_id(status.replica), &Order::replica);
            if (status.reachable) {
                responding_.push_back(from_public_id(status.replica));
            } else if (meant && !status.denied) {
                unreachable_[from_public_id(status.replica)] = status.why;
            }
        }
        if (unreachable_.empty() || reach == Reach::all || Clock::now() + look_again_after > deadline) {
            return;
        }
        std::this_thread::sleep_for(look_again_after);
    }
}

void Operator::lift_bans(const ReplicaNumbers& ids) {
    const std::string line = fmt::format("unban {}", fmt::join(ids, ","));
    std::vector<std::future<Result<std::string>>> responses;
    responses.reserve(responding_.size());
    for (const MemberNumber id : responding_) {
        responses.push_back(send_admin_command(*connection_.client, {id, line}));
    }
    std::ranges::for_each(responses, [](const auto& response) { response.wait(); });
}

Answer<std::vector<AdminResponse>> Operator::give(const std::vector<Order>& orders, Reach reach) {
    TRY(check(orders));
    look_who_answers(orders, reach);
    if (!unreachable_.empty() && reach != Reach::whoever) {
        const char* remedy = reach == Reach::patient ? ". To wait longer for a restart, raise --timeout" : "";
        return refuse_unreachable(unreachable_, fmt::format("nothing was changed at any replica{}", remedy));
    }
    std::vector<std::pair<Order, std::future<Result<std::string>>>> waiting;
    for (const Order& order : orders) {
        if (unreachable_.contains(order.replica)) {
            continue;
        }
        waiting.emplace_back(order, send_admin_command(*connection_.client, order));
    }
    std::vector<AdminResponse> responses;
    std::optional<std::pair<Order, Error>> failed;
    std::ranges::for_each(waiting, [](const auto& each) { each.second.wait(); });
    const auto deadline = Clock::now() + std::chrono::milliseconds(timeout_ms_);
    for (auto& [order, answer] : waiting) {
        Result<std::string> response = answer.get();
        // A replica in a crash loop can go down between its status response and the command.
        while (reach != Reach::all && is_unanswered(response) && Clock::now() < deadline) {
            std::this_thread::sleep_for(look_again_after);
            response = send_admin_command(*connection_.client, order).get();
        }
        if (response) {
            responses.push_back({order.replica, std::move(*response)});
        } else if (!failed) {
            failed.emplace(order, response.error());
        }
    }
    if (failed) {
        return std::unexpected<Failure>(failure_of_order(failed->first, failed->second, responses));
    }
    return responses;
}

}  // namespace loyal::cli
