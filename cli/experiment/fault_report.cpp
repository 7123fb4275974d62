#include "cli/experiment/fault_report.h"

#include <fmt/format.h>
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "cli/experiment/operator.h"
#include "cli/experiment/traitor_report.h"
#include "cli/terminal/terminal_text.h"
#include "consensus/membership.h"

namespace loyal::cli {
namespace {

// Breaks `text` into lines of at most 80 columns, which are indented as far as `prefix` reaches.
std::string report_item(const std::string& prefix, std::string_view text) {
    constexpr std::size_t columns_max = 80;
    std::string lines, line = prefix;
    while (!text.empty()) {
        const std::string_view word = text.substr(0, text.find(' '));
        text.remove_prefix(std::min(text.size(), word.size() + 1));
        if (line.size() > prefix.size() && columns_of(line) + 1 + columns_of(word) > columns_max) {
            lines += line + "\n";
            line.assign(prefix.size(), ' ');
        }
        line.append(line.size() > prefix.size() ? " " : "").append(word);
    }
    return lines + line + "\n";
}

std::string traitor_section_text(const Json& traitor, bool has_details) {
    std::string text = fmt::format("replica {}: {}, for {} s\n", traitor["id"].dump(),
                                   traitor["fault"].get<std::string>(), traitor["age_ms"].get<std::uint64_t>() / 1'000);
    for (const Json& line : traitor["story"]) {
        text += report_item("  ", line.get<std::string>());
    }
    if (!has_details) {
        return text;
    }
    for (const auto& [field, heading] :
         {std::pair("actions", "What it did"), std::pair("stopped_by", "What stopped it"),
          std::pair("not_stopped", "It was not stopped"), std::pair("observed", "Also observed")}) {
        text += traitor[field].empty() ? "" : fmt::format("  {}:\n", heading);
        for (const Json& item : traitor[field]) {
            text += report_item("  - ", item["text"].get<std::string>());
        }
    }
    return text;
}

Answer<Exit> report_traitors(const Globals& globals, bool has_details) {
    const Operator admin = TRY(Operator::open(globals));
    const Json report = TRY(collect_traitor_report(admin.connected_client()));
    if (globals.format == OutputFormat::json) {
        print_json(report);
        return Exit::done;
    }
    std::string text;
    for (const Json& traitor : report["traitors"]) {
        text += (text.empty() ? "" : "\n") + traitor_section_text(traitor, has_details);
    }
    for (const Json& disk : report["disks"]) {
        text += fmt::format("{}replica {}: disk rot\n", text.empty() ? "" : "\n", disk["id"].dump());
        for (const Json& line : disk["story"]) {
            text += report_item("  ", line.get<std::string>());
        }
    }
    if (text.empty()) {
        text = "No replica reports a Byzantine behaviour. To start one, run:\n  loyal traitor primary equivocate\n";
    }
    text += report["notes"].empty() ? "" : "\n";
    for (const Json& note : report["notes"]) {
        text += report_item("note: ", note.get<std::string>());
    }
    print(text);
    return Exit::done;
}

}  // namespace

Answer<Json> collect_traitor_report(client::Client& client, std::optional<std::chrono::milliseconds> wait) {
    constexpr std::size_t reason_bytes_max = 200;
    const config::Cluster cluster = client.cluster();
    const std::vector<MemberNumber> ids = numbers_of(cluster);
    const ReplicaSet members(ids.begin(), ids.end());
    ClusterActivity all{cluster.membership().quorum(), {}, {}};
    std::optional<Failure> worst;
    for (const auto& [id, response] : query_replicas(client, cluster, "activity", wait)) {
        if (auto activity = response ? parse_activity(*response, members) : std::nullopt) {
            all.replicas[id] = std::move(*activity);
            continue;
        }
        const Failure failure = response ? Failure{Exit::integrity, "bad_answer", "the response is malformed"}
                                         : failure_of(response.error());
        all.missing[id] = terminal_safe(
            (response ? failure.message : response.error().message).substr(0, reason_bytes_max), Lines::escaped);
        if (!worst || failure.exit == Exit::not_allowed) {
            worst = failure;
        }
    }
    if (worst && all.replicas.empty()) {
        return std::unexpected(*worst);
    }
    return traitor_report(all);
}

void add_fault_report(CLI::App& group, CommandContext& context) {
    CLI::App* command =
        add_command(group, "report",
                    "Show what each Byzantine replica did, and what stopped it\n"
                    "It also shows what became of the bits that `loyal disk rot` flipped",
                    "loyal traitor primary equivocate\n  loyal put greeting hello\n  loyal fault report");
    auto has_details = std::make_shared<bool>(false);
    command->add_flag("--details", *has_details, "Also list every action and reaction, with heights and hashes");
    when_chosen(command, context, [&context, has_details] { return report_traitors(context.globals, *has_details); });
}

}  // namespace loyal::cli
