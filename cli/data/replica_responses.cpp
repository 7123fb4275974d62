#include "cli/data/replica_responses.h"

#include <algorithm>
#include <chrono>
#include <future>
#include <thread>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "cli/data/item_text.h"
#include "cli/terminal/replica_numbers.h"

namespace loyal::cli {

namespace {

constexpr std::uint64_t response_timeout_ms = 2'000;
constexpr int comparison_attempts = 3;
constexpr std::chrono::milliseconds catch_up_pause{50};

enum class ResponseVerdict : std::uint8_t {
    agrees,
    outvoted,     // The result differs from the accepted one, although the replica claims to be up to date.
    behind,       // The result differs, and the replica reports that it has not executed the key's last write.
    no_result,    // The replica is reachable, but sent no valid result in time.
    unreachable,  // The replica does not respond to status requests either.
};

const char* verdict_name(ResponseVerdict verdict) {
    switch (verdict) {
        case ResponseVerdict::agrees: return "agrees";
        case ResponseVerdict::outvoted: return "outvoted";
        case ResponseVerdict::behind: return "behind";
        case ResponseVerdict::no_result: return "no-result";
        case ResponseVerdict::unreachable: break;
    }
    return "unreachable";
}

struct ReplicaResponse {
    MemberNumber replica = {};
    client::ReadResult read;
    ResponseVerdict verdict = ResponseVerdict::agrees;
};

struct ResponseComparison {
    client::ReadResult accepted;
    std::vector<ReplicaResponse> responses;

    [[nodiscard]] ReplicaNumbers replicas_with(ResponseVerdict verdict) const {
        ReplicaNumbers ids;
        for (const ReplicaResponse& response : responses) {
            if (response.verdict == verdict) {
                ids.push_back(response.replica);
            }
        }
        return ids;
    }
};

const kvstore::Item* item_in(const client::ReadResult& read) {
    return read.ok && !read.range.items.empty() ? &read.range.items.front() : nullptr;
}

ResponseVerdict verdict_on(const client::ReadResult& read, const client::ReadResult& accepted) {
    if (read.replicas.empty()) {
        return ResponseVerdict::no_result;
    }
    if (read.ok && read.result == accepted.result) {
        return ResponseVerdict::agrees;
    }
    // A replica on the other side of a fork may have a lower revision, although it has executed just as many blocks.
    const kvstore::Item* item = item_in(accepted);
    const bool is_behind = item != nullptr ? read.revision < item->revision && read.hlc < item->timestamp
                                           : read.revision < accepted.revision;
    return is_behind ? ResponseVerdict::behind : ResponseVerdict::outvoted;
}

std::vector<ReplicaResponse> read_from_each(client::Client& client, const kvstore::Range& range,
                                            const client::ReadResult& accepted, std::uint64_t timeout_ms) {
    std::vector<std::pair<MemberNumber, std::future<client::ReadResult>>> pending;
    for (const MemberNumber id : numbers_of(client.cluster())) {
        auto promise = std::make_shared<std::promise<client::ReadResult>>();
        pending.emplace_back(id, promise->get_future());
        client.read_stale(range, [promise](const client::ReadResult& read) { promise->set_value(read); },
                          to_public_id(id), {.timeout_ms = timeout_ms});
    }
    std::vector<ReplicaResponse> responses;
    for (auto& [id, future] : pending) {
        client::ReadResult read = future.get();
        const ResponseVerdict verdict = verdict_on(read, accepted);
        responses.push_back({id, std::move(read), verdict});
    }
    return responses;
}

void mark_unreachable(client::Client& client, ResponseComparison& comparison, std::uint64_t timeout_ms) {
    if (comparison.replicas_with(ResponseVerdict::no_result).empty()) {
        return;
    }
    for (const client::ReplicaStatus& status : client.status_sync(timeout_ms)) {
        const auto response = std::ranges::find(comparison.responses, status.replica.value, &ReplicaResponse::replica);
        if (!status.reachable && response != comparison.responses.end() &&
            response->verdict == ResponseVerdict::no_result) {
            response->verdict = ResponseVerdict::unreachable;
        }
    }
}

// A concurrent write makes correct replicas differ from the accepted result, so a difference counts only if a second
// linearizable read shows that the key has not changed. A replica that is behind gets a moment to catch up.
Answer<ResponseComparison> compare_responses(client::Client& client, const kvstore::Range& range,
                                             std::uint64_t timeout_ms) {
    for (int attempt = 1; attempt <= comparison_attempts; ++attempt) {
        ResponseComparison comparison{client.read_sync(range), {}};
        TRY(check_result(comparison.accepted));
        comparison.responses = read_from_each(client, range, comparison.accepted, timeout_ms);
        if (!comparison.replicas_with(ResponseVerdict::behind).empty() && attempt < comparison_attempts) {
            std::this_thread::sleep_for(catch_up_pause);
            continue;
        }
        if (!comparison.replicas_with(ResponseVerdict::outvoted).empty()) {
            const client::ReadResult again = client.read_sync(range);
            TRY(check_result(again));
            if (again.result != comparison.accepted.result) {
                continue;
            }
        }
        mark_unreachable(client, comparison, timeout_ms);
        return comparison;
    }
    return refuse(Exit::negative, "conflict",
                  "the key kept changing while the replicas' responses were compared; add --rev to compare them at a "
                  "fixed revision");
}

// Describes a response that has no value.
std::string missing_value_text(const ReplicaResponse& response) {
    if (response.read.replicas.empty()) {
        return response.verdict == ResponseVerdict::unreachable ? "no response" : "reachable, but sent no valid result";
    }
    return response.read.ok ? "key not found" : response.read.why;
}

Json responses_json(const ResponseComparison& comparison) {
    const kvstore::Item* accepted = item_in(comparison.accepted);
    Json document = accepted != nullptr ? item_json(*accepted, false) : Json::object();
    document["replicas"] = json_of(comparison.accepted.replicas);
    document["path"] = name_of(comparison.accepted.path);
    document["outvoted"] = comparison.replicas_with(ResponseVerdict::outvoted);
    Json& list = document["responses"] = Json::array();
    for (const ReplicaResponse& response : comparison.responses) {
        const kvstore::Item* item = item_in(response.read);
        list.push_back(Json{{"id", response.replica},
                            {"verdict", verdict_name(response.verdict)},
                            {"item", item != nullptr ? item_json(*item, false) : Json()},
                            {"why", item != nullptr ? Json() : Json(missing_value_text(response))}});
    }
    return document;
}

std::string responses_table(const ResponseComparison& comparison, TextForm form) {
    std::vector<std::vector<std::string>> rows = {{"REPLICA", "VERDICT", "REVISION", "VALUE"}};
    for (const ReplicaResponse& response : comparison.responses) {
        const kvstore::Item* item = item_in(response.read);
        const std::string missing = printable(view_of(missing_value_text(response)), TextForm::plain);
        rows.push_back({std::to_string(response.replica), verdict_name(response.verdict),
                        item != nullptr ? std::to_string(item->revision.value) : "-",
                        item != nullptr ? listed_value(item->value, form) : "(" + missing + ")"});
    }
    const kvstore::Item* accepted = item_in(comparison.accepted);
    return table(rows) + (accepted != nullptr ? "accepted: " + listed_value(accepted->value, form) + "\n" : "");
}

}  // namespace

Answer<Exit> get_with_responses(const Globals& globals, const kvstore::Range& range, TextForm form) {
    const Connection connection = TRY(connect(globals, {.shared = true}));
    const ResponseComparison comparison =
        TRY(compare_responses(*connection.client, range, globals.timeout_or(response_timeout_ms)));
    if (globals.format == OutputFormat::json) {
        print_json(responses_json(comparison));
    } else {
        print(responses_table(comparison, form));
    }
    if (item_in(comparison.accepted) == nullptr) {
        return refuse(Exit::negative, "not_found", "key not found");
    }
    return Exit::done;
}

}  // namespace loyal::cli
