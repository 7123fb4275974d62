// `loyal evidence` and its subcommands list, show, save and verify. Evidence is signed proof that a replica violated
// the protocol. The replicas that supply it are not trusted: each proof is verified against the cluster file before it
// is shown.
#include <algorithm>
#include <memory>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "base/arguments/path_arguments.h"
#include "cli/command.h"
#include "cli/experiment/evidence_collection.h"
#include "crypto/identity.h"

namespace loyal::cli {

using consensus::Evidence;

namespace {

constexpr std::size_t id_digits_min = 4;
constexpr std::size_t id_digits_shown = 12;
constexpr std::uint64_t epoch_wait_ms = 1'000;

struct EvidenceOptions {
    std::string id, file;
};

std::string heading_of(const proof::Charge& charge) {
    const Evidence& evidence = charge.evidence;
    const auto subject = consensus::subject_of(evidence);
    const std::string where = !subject ? std::string()
                              : subject->height.value == 0
                                  ? fmt::format(" (view {})", subject->view.value)
                                  : fmt::format(" (view {}, height {})", subject->view.value, subject->height.value);
    const consensus::Epoch epoch = charge.members.epoch();
    return fmt::format("replica {}{}: {}{}", charge.culprit(),
                       epoch.value == 0 ? "" : fmt::format(" of epoch {}", epoch.value),
                       consensus::explanation_of(evidence.kind), where);
}

// Collects evidence from the current members, which may differ from those in the cluster file.
Answer<CollectedEvidence> inquire(const Globals& globals) {
    const Connection connection =
        TRY(connect(globals, {.fallback_key = "admin", .timeout_ms = default_timeout_ms, .fail_fast = true}));
    client::Client& client = *connection.client;
    (void)client.poll_status_sync(epoch_wait_ms);
    return collect_evidence(client);
}

// ---- list

Json replicas_json(const CollectedEvidence& found) {
    Json list = Json::array();
    for (const auto& [replica, reported] : found.reported) {
        list.push_back(Json{{"id", replica},
                            {"reachable", !reported.failure.has_value()},
                            {"held", reported.failure ? Json() : Json(reported.held)},
                            {"omitted", reported.failure ? Json() : Json(reported.omitted)},
                            {"unproven", reported.unproven},
                            {"error", reported.failure ? Json(reported.failure->message) : Json()}});
    }
    return list;
}

Answer<Exit> list_evidence(const Globals& globals) {
    const CollectedEvidence found = TRY(inquire(globals));
    Json list = Json::array();
    std::vector<std::vector<std::string>> rows = {{"ID", "CULPRIT", "KIND", "VIEW", "HEIGHT", "HELD BY", "WHAT"}};
    if (found.epoch.value > 0) {
        rows[0].insert(rows[0].begin() + 2, {"EPOCH", "MEMBER"});
    }
    for (const HeldEvidence* held : sorted_evidence(found)) {
        Json each = evidence_json(held->charge);
        rows.push_back({each["id"].get<std::string>().substr(0, id_digits_shown), each["culprit"].dump(),
                        consensus::name_of(held->charge.evidence.kind), each["view"].dump(),
                        each["height"].is_null() ? "-" : each["height"].dump(),
                        fmt::format("{}", fmt::join(held->holders, ",")), each["explanation"].get<std::string>()});
        if (found.epoch.value > 0) {
            rows.back().insert(rows.back().begin() + 2, {each["epoch"].dump(), held->is_member ? "still" : "no more"});
        }
        each["member"] = held->is_member;
        each["held_by"] = held->holders;
        list.push_back(std::move(each));
    }
    const EvidenceVerdict verdict = evidence_verdict(found);
    if (globals.format == OutputFormat::json) {
        print_json(Json{{"evidence", list}, {"replicas", replicas_json(found)}, {"verdict", verdict.name}});
    } else {
        for (const std::string& gap : evidence_gaps(found)) {
            print_error("warning: " + gap + "\n");
        }
        print(list.empty() ? verdict.text + "\n" : table(rows));
    }
    return verdict.name == "unknown" ? Exit::not_applied : Exit::done;
}

// ---- show, save

Answer<HeldEvidence> find(const Globals& globals, const std::string& id) {
    if (id.size() < id_digits_min || id.find_first_not_of("0123456789abcdef") != std::string::npos) {
        return refuse_input(
            fmt::format("\"{}\" is not a valid evidence ID; give at least the first {} lowercase hexadecimal digits of "
                        "an ID from `loyal evidence list`",
                        id, id_digits_min));
    }
    const CollectedEvidence found = TRY(inquire(globals));
    const auto& proofs = found.proofs;
    const auto first = proofs.lower_bound(id);
    if (first == proofs.end() || !first->first.starts_with(id)) {
        return refuse(Exit::negative, "not_found",
                      fmt::format("no reachable replica holds evidence {}; see `loyal evidence list`", id));
    }
    if (std::next(first) != proofs.end() && std::next(first)->first.starts_with(id)) {
        return refuse_input(fmt::format("\"{}\" matches more than one evidence ID; give more digits", id));
    }
    return first->second;
}

// Formats the statements as tables. If the first two have the same type, they are shown side by side.
std::string side_by_side(const std::vector<proof::ShownStatement>& shown) {
    std::string text;
    std::size_t next = 0;
    if (shown.size() >= 2 && shown[0].title == shown[1].title) {
        const auto& [title, fields] = shown[0];
        const auto& others = shown[1].fields;
        std::vector<std::vector<std::string>> rows = {{"FIELD", "FIRST " + title, "SECOND " + title, ""}};
        for (std::size_t i = 0; i < std::max(fields.size(), others.size()); ++i) {
            const std::string one = i < fields.size() ? fields[i].second : "-";
            const std::string other = i < others.size() ? others[i].second : "-";
            rows.push_back(
                {i < fields.size() ? fields[i].first : others[i].first, one, other, one == other ? "" : "differs"});
        }
        text += table(rows);
        next = 2;
    }
    for (; next < shown.size(); ++next) {
        std::vector<std::vector<std::string>> rows = {{"FIELD", shown[next].title}};
        for (const auto& [name, value] : shown[next].fields) {
            rows.push_back({name, value});
        }
        text += (text.empty() ? "" : "\n") + table(rows);
    }
    return text;
}

Json shown_json(const std::vector<proof::ShownStatement>& shown) {
    Json list = Json::array();
    for (const proof::ShownStatement& statement : shown) {
        Json each{{"what", statement.title}};
        for (const auto& [name, value] : statement.fields) {
            each[name] = value;
        }
        list.push_back(std::move(each));
    }
    return list;
}

Answer<Exit> show_evidence(const Globals& globals, const EvidenceOptions& options) {
    const HeldEvidence held = TRY(find(globals, options.id));
    if (!options.file.empty()) {
        TRY(proof::write_evidence_file(options.file, held.charge).transform_error(input_failure_of));
    }
    const std::vector<proof::ShownStatement> shown = proof::statements_of(held.charge);
    if (globals.format == OutputFormat::json) {
        Json document = evidence_json(held.charge);
        document["member"] = held.is_member;
        document["held_by"] = held.holders;
        document["statements"] = shown_json(shown);
        document["proof"] = proof::evidence_document(held.charge);
        print_json(document);
        return Exit::done;
    }
    const Evidence& evidence = held.charge.evidence;
    print(fmt::format("{}\nevidence {} {}, held by replica {}\n\n{}", heading_of(held.charge),
                      consensus::name_of(evidence.kind), consensus::evidence_id(evidence).hex(),
                      fmt::join(held.holders, ", "), side_by_side(shown)));
    return Exit::done;
}

Answer<Exit> save_evidence(const Globals& globals, const EvidenceOptions& options) {
    const HeldEvidence held = TRY(find(globals, options.id));
    TRY(proof::write_evidence_file(options.file, held.charge).transform_error(input_failure_of));
    if (globals.format == OutputFormat::json) {
        Json document = evidence_json(held.charge);
        document["file"] = options.file;
        print_json(document);
    } else {
        print(fmt::format("{}: {}\n", options.file, heading_of(held.charge)));
    }
    return Exit::done;
}

// ---- verify

Answer<Exit> verify_evidence(const Globals& globals, const EvidenceOptions& options) {
    const config::Cluster cluster = TRY(load_cluster_of(globals.cluster));
    const auto failure_of_file = [](const Error& error) {
        return error.code == Errc::unauthentic ? Failure{Exit::integrity, "unproven", error.message}
                                               : input_failure_of(error);
    };
    const proof::Charge charge =
        TRY(proof::verify_evidence_file(options.file, cluster.membership()).transform_error(failure_of_file));
    if (globals.format == OutputFormat::json) {
        Json document = evidence_json(charge);
        document["proven"] = true;
        print_json(document);
    } else {
        print(fmt::format("proven: {}\n", heading_of(charge)));
    }
    return Exit::done;
}

}  // namespace

void add_evidence_commands(CLI::App& app, CommandContext& context) {
    CLI::App* group = add_command(app, "evidence",
                                  "List, export and verify evidence against a replica\n"
                                  "Evidence consists of signed messages that prove a violation of the protocol",
                                  "loyal evidence list\n  loyal evidence save 3fa9 proof.json\n  loyal evidence verify "
                                  "proof.json --cluster cluster.toml");
    group->require_subcommand(1);
    CLI::App* list = add_command(*group, "list",
                                 "List the evidence that the replicas hold\n"
                                 "It connects as client \"admin\" by default",
                                 "loyal evidence list -w json");
    when_chosen(list, context, [&context] { return list_evidence(context.globals); });

    auto show_options = std::make_shared<EvidenceOptions>();
    CLI::App* show = add_command(*group, "show", "Show the signed statements in one piece of evidence",
                                 "loyal evidence show 3fa9\n  loyal evidence show 3fa9 --out proof.json");
    show->add_option("id", show_options->id, "Evidence ID from `loyal evidence list`, or at least its first 4 digits")
        ->required();
    add_path_option(show, "--out", show_options->file, "Also save the evidence to this new file");
    when_chosen(show, context, [&context, show_options] { return show_evidence(context.globals, *show_options); });

    auto save_options = std::make_shared<EvidenceOptions>();
    CLI::App* save = add_command(*group, "save",
                                 "Save one piece of evidence to a file\n"
                                 "A third party can verify the file",
                                 "loyal evidence save 3fa9 proof.json");
    save->add_option("id", save_options->id, "Evidence ID from `loyal evidence list`, or at least its first 4 digits")
        ->required();
    add_path_option(save, "file", save_options->file, "Output file, which must not exist")->required();
    when_chosen(save, context, [&context, save_options] { return save_evidence(context.globals, *save_options); });

    auto verify_options = std::make_shared<EvidenceOptions>();
    CLI::App* verify =
        add_command(*group, "verify",
                    "Verify an evidence file offline\n"
                    "It needs only the cluster file, and exits with code 0 if the evidence is valid and 6 if not",
                    "loyal evidence verify proof.json --cluster cluster.toml");
    add_path_option(verify, "file", verify_options->file, "Evidence file written by `loyal evidence save`")->required();
    when_chosen(verify, context,
                [&context, verify_options] { return verify_evidence(context.globals, *verify_options); });
}

}  // namespace loyal::cli
