#include "cli/members/change_arguments.h"

#include <algorithm>
#include <set>

#include <fmt/format.h>

#include "base/text/numbers.h"
#include "cli/terminal/replica_numbers.h"
#include "config/assemble.h"
#include "config/policy_settings.h"
#include "consensus/membership.h"

namespace loyal::cli {
namespace {

using client::TimerRequest;

struct WordHalves {
    std::string left;
    std::optional<std::string> right;
};

WordHalves halves_of(const std::string& word, char between) {
    const std::size_t at = word.find(between);
    return {word.substr(0, at), at == std::string::npos ? std::nullopt : std::optional(word.substr(at + 1))};
}

template <class Number>
Answer<Number> typed_number(const std::string& word, const std::string& what) {
    if (const auto number = parse_number<Number>(word)) {
        return *number;
    }
    return refuse_input(fmt::format("\"{}\" is not a valid {}", word, what));
}

Answer<MemberNumber> typed_replica(const std::string& word) {
    return MemberNumber{TRY(typed_number<std::uint16_t>(word, "replica ID; `loyal members` lists the IDs"))};
}

Answer<config::Description> typed_description(const std::string& file) {
    return config::load_description(file).transform_error(input_failure_of);
}

Answer<void> read_timer_reset(TimerRequest& request, const std::string& value) {
    if (request.reset != TimerRequest::Reset::none) {
        return refuse_input("timers is set twice");
    }
    if (value != "default" && value != "file") {
        return refuse_input(
            fmt::format("\"{}\" is not a valid value for timers; expected default (the built-in values) or file (the "
                        "values in each replica's cluster.toml)",
                        value));
    }
    request.reset = value == "file" ? TimerRequest::Reset::to_file : TimerRequest::Reset::to_defaults;
    return {};
}

Answer<void> read_one_timer(TimerRequest& request, const consensus::TimerSetting& setting, const std::string& text) {
    const std::optional<std::uint64_t> value =
        text == "default" ? setting.get(consensus::Timers()) : client::timer_value_of(setting, text);
    if (!value || *value < setting.least || *value > setting.most) {
        return refuse_input(fmt::format("\"{}\" is not a valid value for {}; expected {}, or default", text,
                                        setting.name, setting.range_text()));
    }
    if (!request.values.emplace(setting.name, *value).second) {
        return refuse_input(fmt::format("{} is set twice", setting.name));
    }
    return {};
}

Answer<void> read_timer_setting(TimerRequest& request, const std::string& name, const std::string& value) {
    const consensus::TimerSetting* setting = consensus::timer_named(name);
    TRY(setting != nullptr ? read_one_timer(request, *setting, value) : read_timer_reset(request, value));
    if (request.reset == TimerRequest::Reset::to_file && !request.values.empty()) {
        return refuse_input(fmt::format("timers=file takes all timers from cluster.toml, so {} cannot be set with it",
                                        request.values.begin()->first));
    }
    return {};
}

Answer<void> read_setting(ChangeRequest& request, const std::string& word) {
    const WordHalves setting = halves_of(word, '=');
    if (setting.right && (setting.left == "timers" || consensus::timer_named(setting.left) != nullptr)) {
        return read_timer_setting(request.timers, setting.left, *setting.right);
    }
    if (config::is_policy_setting(setting.left)) {
        request.policy_settings.push_back(word);
        return {};
    }
    if (setting.left == "governed") {
        request.governs = true;
        return setting.right == "true"
                   ? Answer<void>()
                   : refuse_input("expected governed=true; a governed cluster cannot become ungoverned");
    }
    const bool is_number = setting.left == "approvals" || setting.left == client::state_format_setting ||
                           std::ranges::contains(client::agreed_settings, setting.left, &client::AgreedSetting::name);
    if (!setting.right || (!is_number && setting.left != "approvers")) {
        std::string timers;
        for (const consensus::TimerSetting& timer : consensus::timer_settings) {
            timers += fmt::format("{}, ", timer.name);
        }
        return refuse_input(
            fmt::format("\"{}\": expected NAME=VALUE, where NAME is window, checkpoint_interval, history_revisions, "
                        "{}timers, state_format, governed, retention, quota, quota.ORG, prefixes.ORG, admin.ORG, "
                        "approvals or approvers",
                        word, timers));
    }
    if (is_number ? request.settings.contains(setting.left) : request.approvers.has_value()) {
        return refuse_input(setting.left + " is set twice");
    }
    if (is_number) {
        request.settings[setting.left] = TRY(typed_number<std::uint64_t>(*setting.right, "number for " + setting.left));
    } else {
        request.approvers.emplace();
    }
    return {};
}

Answer<std::pair<MemberNumber, consensus::Address>> read_move(const std::string& word, const config::Cluster& cluster) {
    const WordHalves move = halves_of(word, '='), to = halves_of(move.right.value_or(""), '/');
    const MemberNumber number = TRY(typed_replica(move.left));
    const config::ReplicaEntry* entry = cluster.replica(number);
    if (entry == nullptr) {
        return refuse_input(
            fmt::format("there is no replica {}; the replica IDs are {}", number, span_of(numbers_of(cluster))));
    }
    if (to.left.empty() && !to.right) {
        return refuse_input(
            fmt::format("missing new address for replica {}; specify a host, a base port, or both", number));
    }
    const std::uint16_t port = TRY(typed_number<std::uint16_t>(to.right.value_or("1"), "port"));
    if (port == 0) {
        return refuse_input("0 is not a valid base port; specify the port on which the replica will listen for peers");
    }
    const std::string host = to.left.empty() ? entry->advertise : to.left;
    const consensus::Address address = TRY(config::address_at(host, port).transform_error(failure_of));
    return std::pair(
        number, to.right ? address : consensus::Address{host, entry->peer_port, entry->client_port, entry->http_port});
}

Answer<consensus::Approver> read_approver(const std::string& word, const consensus::Configuration& configuration,
                                          const std::vector<kvstore::ClientRecord>& clients) {
    if (word.ends_with(".toml")) {
        const config::Description description = TRY(typed_description(word));
        if (description.admin_key) {
            return consensus::Approver{config::admin_name_of(description.name), *description.admin_key};
        }
        if (!description.is_client()) {
            return refuse_input(word + " describes a replica without an admin key, so it cannot be an approver");
        }
        return consensus::Approver{description.name, description.key};
    }
    const auto approver = std::ranges::find(configuration.approvers, word, &consensus::Approver::name);
    if (approver != configuration.approvers.end()) {
        return *approver;
    }
    const auto client = std::ranges::find(clients, word, &kvstore::ClientRecord::name);
    if (client == clients.end()) {
        return refuse_input(
            fmt::format("approvers: \"{}\" is neither a registered client (see `loyal auth list`) nor a description "
                        "file (FILE.toml)",
                        word));
    }
    return consensus::Approver{client->name, client->key};
}

Answer<std::string> organization_of_client(const std::string& name, const std::vector<kvstore::ClientRecord>& clients) {
    const auto client = std::ranges::find(clients, name, &kvstore::ClientRecord::name);
    if (client == clients.end()) {
        return refuse_input(
            fmt::format("`loyal auth list` shows no client {}; if it belongs to another organization, "
                        "name that with --organization",
                        name));
    }
    return client->affiliation ? client->affiliation->organization : "";
}

}  // namespace

Answer<ChangeRequest> read_change_request(const ChangeArguments& words) {
    if (words.replace.size() + words.add.size() + words.add_here + words.remove.size() + words.move.size() +
                words.set.size() ==
            0 &&
        words.actions == consensus::Actions()) {
        return refuse_input("no change specified; use --replace, --add, --remove, --move or --set");
    }
    ChangeRequest request;
    request.keep_approvers = words.keep_approvers;
    request.keep_permissions = words.keep_permissions;
    request.fewer_faults = words.fewer_faults;
    for (const std::string& word : words.replace) {
        const WordHalves replacement = halves_of(word, '=');
        const MemberNumber number = TRY(typed_replica(replacement.left));
        if (replacement.right) {
            request.replace.emplace_back(number, TRY(typed_description(*replacement.right)));
        }
    }
    for (const std::string& file : words.add) {
        request.add.push_back(TRY(typed_description(file)));
    }
    for (const std::string& word : words.remove) {
        request.remove.push_back(TRY(typed_replica(word)));
    }
    for (const std::string& word : words.set) {
        TRY(read_setting(request, word));
    }
    return request;
}

Answer<consensus::Actions> actions_with_organizations(const ChangeArguments& words,
                                                      const std::vector<kvstore::ClientRecord>& clients) {
    consensus::Actions actions = words.actions;
    std::set<std::string> added;  // These clients have no organization.
    for (std::size_t i = 0; i < actions.clients.size(); ++i) {
        consensus::ClientAction& action = actions.clients[i];
        if (action.kind == consensus::ClientAction::Kind::add) {
            added.insert(action.client);
        } else if (words.organizations[i]) {
            action.organization = *words.organizations[i];
        } else if (!added.contains(action.client)) {
            action.organization = TRY(organization_of_client(action.client, clients));
        }
    }
    return actions;
}

Answer<void> complete_change_request(ChangeRequest& request, const ChangeArguments& words,
                                     const config::Cluster& cluster, const std::vector<kvstore::ClientRecord>& clients,
                                     LocalLearners& learners) {
    const consensus::Configuration configuration = cluster.membership().configuration();
    request.actions = TRY(actions_with_organizations(words, clients));
    for (const std::string& word : words.move) {
        request.move.push_back(TRY(read_move(word, cluster)));
    }
    for (const std::string& word : words.set) {
        const WordHalves setting = halves_of(word, '=');
        for (auto rest = setting.right; setting.left == "approvers" && rest;) {
            const WordHalves list = halves_of(*rest, ',');
            request.approvers->push_back(TRY(read_approver(list.left, configuration, clients)));
            rest = list.right;
        }
    }
    for (const std::string& word : words.replace) {
        if (!halves_of(word, '=').right) {
            const MemberNumber number = TRY(typed_replica(word));
            request.replace.emplace_back(number, TRY(learners.describe(number)));
        }
    }
    const auto from_files =
        std::ranges::count_if(request.add, [&](const auto& each) { return configuration.member(each.key) == nullptr; });
    auto number = static_cast<std::uint16_t>(configuration.unused_number + from_files);
    for (std::size_t i = 0; i < words.add_here; ++i) {
        request.add.push_back(TRY(learners.describe(MemberNumber{number++})));
    }
    return {};
}

}  // namespace loyal::cli
