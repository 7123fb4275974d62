// `loyal inspect`: checks a stopped replica's data directory for corruption without modifying it. The log and the state
// are each read in a separate child process, because corrupt data can crash the reader (kvstore/store/store_check.h).
#include <algorithm>
#include <filesystem>
#include <fstream>
#include <memory>
#include <utility>

#include <fmt/format.h>
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "base/arguments/path_arguments.h"
#include "cli/cluster/backup_origin.h"
#include "cli/command.h"
#include "client/backup/stopped_replica.h"
#include "config/epochs.h"
#include "crypto/checksum.h"
#include "kvstore/checkpoint/checkpoints.h"
#include "kvstore/log/file_log_records.h"
#include "kvstore/log/log_inspection.h"
#include "kvstore/log/log_takeover.h"
#include "kvstore/log/store_log_records.h"
#include "kvstore/state/conversion.h"
#include "kvstore/state/machine/state_machine.h"
#include "kvstore/store/data_lock.h"
#include "kvstore/store/lmdb_version.h"
#include "kvstore/store/store_check.h"
#include "kvstore/tables/state_digest.h"
#include "kvstore/tree/tree_tables.h"

namespace loyal::cli {

namespace fs = std::filesystem;
namespace {

constexpr std::size_t damage_shown_max = 200;  // Maximum number of corruption findings reported for the state.
constexpr std::size_t scrubbed_at_once = 4096;

// ---- Checks that run in a child process and return their findings as one JSON document

void report_structure_damage(const kvstore::StoreCheck& check, Json& found) {
    kvstore::StoreCheck looking = check;
    looking.look_only = true;
    const auto wrong = kvstore::check_store_here(looking);
    if (!wrong) {
        found["damage"].push_back(wrong.error().message);
    } else if (*wrong) {
        found["damage"].push_back(**wrong);
    }
}

Json json_of_block(const consensus::BlockRef& block) {
    return Json{{"height", block.height.value}, {"sequence", block.height.value}, {"id", block.id.hex()}};
}

Json json_of_voting(const consensus::VotingState& voting) {
    return Json{{"promised", voting.promised.value},
                {"entered", voting.entered.value},
                {"leading", voting.leading},
                {"prepared", {{"view", voting.prep.view.value}, {"block", json_of_block(voting.prep.block)}}},
                {"lock", {{"view", voting.lock.view.value}, {"block", json_of_block(voting.lock.block)}}},
                {"amnesiac", voting.amnesiac}};
}

Json json_of_log(const kvstore::LogInspection& log) {
    const auto of = [&](kvstore::RecordKind kind) { return log.of_kind.at(std::to_underlying(kind)); };
    Json found{{"records", log.records},
               {"blocks", of(kvstore::RecordKind::block)},
               {"commits", of(kvstore::RecordKind::commit)},
               {"locks", of(kvstore::RecordKind::lock)},
               {"new_views", of(kvstore::RecordKind::new_view)},
               {"view_changes", of(kvstore::RecordKind::view_change)},
               {"installed_states", of(kvstore::RecordKind::installed)},
               {"evidence", log.evidence},
               {"first_height", log.first_height.value},
               {"committed", log.committed.value},
               {"checkpoint", log.checkpoint.value},
               {"fresh", log.fresh},
               {"voting", json_of_voting(log.voting)},
               {"votes_lost", log.votes_lost},
               {"damage", log.damage}};
    if (!log.votes_lost.empty()) {
        found["damage"].push_back("the voting state cannot be trusted: " + log.votes_lost);
    }
    return found;
}

Json inspect_records(std::unique_ptr<kvstore::LogRecords> records, const config::Cluster& cluster, Json found) {
    const auto log =
        kvstore::inspect_log(std::move(records), cluster.membership().context, cluster.membership().grid());
    if (!log) {
        found["damage"].push_back(log.error().message);
        return found;
    }
    Json all = json_of_log(*log);
    for (const Json& line : found["damage"]) {
        all["damage"].push_back(line);
    }
    return all;
}

Json inspect_log_directory(const fs::path& directory, const config::Cluster& cluster) {
    Json found{{"damage", Json::array()}};
    if (kvstore::has_released_log(directory)) {
        const auto tables = kvstore::StoreLogRecords::tables();
        report_structure_damage({directory, tables, {}}, found);
        const auto store = kvstore::open_read_only(directory, tables);
        return store ? inspect_records(std::make_unique<kvstore::StoreLogRecords>(**store), cluster, std::move(found))
                     : found;
    }
    kvstore::FileLogRecords::Options options;
    options.read_only = true;
    auto files = kvstore::FileLogRecords::open(directory, options);
    if (!files) {
        found["damage"].push_back(files.error().message);
        return found;
    }
    return inspect_records(std::move(*files), cluster, std::move(found));
}

void add_damage(Json& found, std::string line) {
    Json& damage = found["damage"];
    if (damage.size() < damage_shown_max && !std::ranges::contains(damage, Json(line))) {
        damage.push_back(std::move(line));
    }
}

// Counts the records, and verifies the checksums of format 2, which cover the table name, the key and the value. Format
// 3 has other checksums, which scrub() verifies.
void verify_checksums(kvstore::Store& store, const std::vector<std::string>& tables, Json& found) {
    std::uint64_t records = 0;
    const auto txn = store.begin_read();
    for (std::size_t i = 0; txn && i < tables.size(); ++i) {
        auto entry = (*txn)->seek(i, {});
        for (; entry && *entry; entry = (*txn)->seek(i, (*entry)->key, true), ++records) {
            if (i < kvstore::tree_tables.front().index &&
                !crypto::verify_checksum(tables[i], (*entry)->key, (*entry)->value)) {
                add_damage(found, fmt::format("table {}: the record with key \"{}\" is corrupt", tables[i],
                                              printable((*entry)->key, TextForm::plain)));
            }
        }
        if (!entry) {
            add_damage(found, fmt::format("table {}: {}", tables[i], entry.error().message));
        }
    }
    found["records"] = records;
}

// Verifies what checksums cannot: that no record is missing, and that the records match the Merkle tree.
void scrub(kvstore::Store& store, const config::Cluster& cluster, Json& found) {
    const consensus::Membership membership = cluster.membership();
    auto checkpoints = kvstore::Checkpoints::open(store, {.salt = kvstore::salt_of(cluster.salt_id()),
                                                          .grid = membership.grid(),
                                                          .formats = membership.state_formats()});
    if (!checkpoints) {
        return add_damage(found, checkpoints.error().message);
    }
    found["checkpoints"] = Json::array();
    for (const kvstore::StateRoot& root : (*checkpoints)->roots()) {
        found["checkpoints"].push_back({{"height", root.height.value},
                                        {"sequence", root.height.value},
                                        {"root", root.root.hex()},
                                        {"state_root", root.root.hex()}});
    }
    bool wrapped = false;
    for (std::size_t findings = 0; !wrapped && findings < damage_shown_max;) {
        const auto step = (*checkpoints)->scrub(scrubbed_at_once);
        if (!step) {
            return add_damage(found, step.error().message);
        }
        wrapped = step->wrapped;
        if (step->damage) {
            ++findings;
            add_damage(found, *step->damage);
        }
    }
}

Json inspect_state(const fs::path& directory, const config::Cluster& cluster) {
    Json found{{"folder", directory.filename().string()}, {"damage", Json::array()}};
    const consensus::StateFormats formats = cluster.membership().state_formats();
    const auto tables = kvstore::StateMachine::state_tables(formats.newest());
    // A replica may have stopped before it learned of a conversion, and then has no tables for format 3.
    report_structure_damage({directory, kvstore::StateMachine::state_tables(formats.at(consensus::Height(0))), {}},
                            found);
    auto store = kvstore::open_read_only(directory, tables);
    if (store) {
        if (const auto format = kvstore::stored_format(**store, formats)) {
            found["state_format"] = static_cast<unsigned>(*format);
        } else {
            add_damage(found, format.error().message);
        }
        verify_checksums(**store, tables, found);
        scrub(**store, cluster, found);
    }
    return found;
}

// Runs `look` in a child process and returns its findings. If the child crashes, the crash is reported as corruption.
Answer<Json> inspect_in_child(const std::function<Json()>& look) {
    std::string child_output;
    const auto end = TRY(kvstore::run_in_child([&](const kvstore::SendLine& send_line) { send_line(look().dump()); },
                                               [&](std::string_view line) { child_output = line; })
                             .transform_error(failure_of));
    Json found = Json::parse(child_output, nullptr, false);
    if (found.is_discarded() || !found.is_object()) {
        found = Json{{"damage", {"the inspection subprocess " + end.how}}};
    }
    return found;
}

// ---- The data directory

Answer<config::DataDirIdentity> identity_in(const config::Cluster& cluster, const fs::path& data) {
    const auto birth = config::read_birth(data);
    if (!birth) {
        return refuse(Exit::integrity, "damaged", birth.error().message);
    }
    if (birth->cluster_id != cluster.cluster_id) {
        return refuse_input(fmt::format("{} does not belong to the cluster in {}; select its cluster with --cluster",
                                        data.string(), cluster.directory.string()));
    }
    return *birth;
}

// Checks the directory's epoch-change certificates, and advances `cluster` to the directory's epoch if that is newer.
Json inspect_epochs(config::Cluster& cluster, const fs::path& data) {
    Json found{{"epoch", 0}, {"damage", Json::array()}};
    if (const auto own = config::with_epochs_of(cluster.founded(), config::epochs_file(data))) {
        found["epoch"] = own->membership().epoch().value;
        cluster = own->membership().epoch() > cluster.membership().epoch() ? *own : cluster;
    } else if (own.error().code != Errc::not_found) {
        found["epoch"] = nullptr;
        found["damage"].push_back(own.error().message);
    }
    return found;
}

// Returns the directory of the active state generation, whose number is stored in the file DATA/state.
std::optional<fs::path> state_in_force(const fs::path& data) {
    std::ifstream file(data / "state");
    std::uint64_t generation = 0;
    if (!(file >> generation)) {
        return std::nullopt;
    }
    return data / fmt::format("state.{}", generation);
}

Json missing(const std::string& what) {
    return Json{{"damage", {what}}};
}

Answer<Json> inspect_directory(const config::Cluster& cluster, const fs::path& data) {
    std::error_code error;
    const bool opened = fs::exists(data / "opened", error);
    const auto state = state_in_force(data);
    const bool has_log =
        kvstore::has_released_log(data / "log") || kvstore::FileLogRecords::is_in(data / "log").value_or(true);
    const bool has_state = state && fs::exists(*state / "data.mdb", error);
    Json document{{"log", Json{{"damage", Json::array()}}}, {"state", Json{{"damage", Json::array()}}}};
    if (has_log) {
        document["log"] = TRY(inspect_in_child([&] { return inspect_log_directory(data / "log", cluster); }));
    } else if (opened) {
        document["log"] = missing("the consensus log is missing although this replica has run before");
    }
    if (has_state) {
        document["state"] = TRY(inspect_in_child([&] { return inspect_state(*state, cluster); }));
    } else if (opened) {
        document["state"] = missing(state ? "the active state database is missing although this replica has run before"
                                          : "the file `state`, which names the active state database, is missing or "
                                            "unreadable although this replica has run before");
    }
    return document;
}

// ---- The report

std::vector<std::string> damage_in(const Json& document) {
    std::vector<std::string> lines;
    for (const char* part : {"members", "log", "state"}) {
        for (const Json& line : document[part]["damage"]) {
            lines.push_back(fmt::format("{}: {}", part, line.get<std::string>()));
        }
    }
    return lines;
}

std::string text_of_document(const Json& document) {
    std::vector<std::vector<std::string>> rows = {{"PART", "WHAT", "VALUE"}};
    for (const char* part : {"members", "log", "state"}) {
        for (const auto& [name, value] : document[part].items()) {
            if (name == "voting") {
                for (const char* field : {"promised", "entered", "amnesiac"}) {
                    rows.push_back({part, field, value[field].dump()});
                }
                rows.push_back({part, "prepared", value["prepared"]["block"]["height"].dump()});
                rows.push_back({part, "locked", value["lock"]["block"]["height"].dump()});
            } else if (name == "checkpoints") {
                for (const Json& root : value) {
                    rows.push_back({part, "root of " + root["height"].dump(), root["root"].get<std::string>()});
                }
            } else if (name != "damage" && name != "votes_lost") {
                rows.push_back({part, name, value.is_string() ? value.get<std::string>() : value.dump()});
            }
        }
    }
    return table(rows);
}

Answer<Exit> inspect(const Globals& globals, const fs::path& data) {
    std::error_code error;
    if (!fs::is_directory(data, error)) {
        return refuse_input(fmt::format("{} is not a directory; expected a replica's data directory", data.string()));
    }
    if (!fs::exists(data / "birth", error)) {
        return refuse_input(
            fmt::format("{} is not a replica's data directory: it has no identity file (`birth`)", data.string()));
    }
    config::Cluster cluster = TRY(cluster_of_data(globals, data));
    const config::DataDirIdentity birth = TRY(identity_in(cluster, data));
    const auto lock = kvstore::DataLock::acquire(data);
    if (!lock) {
        return lock.error().code == Errc::conflict
                   ? refuse(Exit::usage, "in_use",
                            lock.error().message + "; stop the replica before inspecting its data directory")
                   : std::unexpected<Failure>(failure_of(lock.error()));
    }
    TRY(kvstore::check_lmdb_formats(data).transform_error(failure_of));
    const Json members = inspect_epochs(cluster, data);
    const auto replica = backup::id_of(birth, cluster.membership());
    Json document = TRY(inspect_directory(cluster, data));
    document["members"] = members;
    const std::vector<std::string> damage = damage_in(document);
    Json report{{"data", data.string()}, {"replica", replica ? Json(*replica) : Json()}, {"clean", damage.empty()}};
    report.update(document);
    if (globals.format == OutputFormat::json) {
        print_json(report);
    } else {
        if (globals.format == OutputFormat::table) {
            print(text_of_document(document));
        } else if (!document["log"].value("fresh", true)) {
            const unsigned format = document["state"].value("state_format", 0U);
            print(fmt::format("{}{}: committed {}, checkpoint {}, {} log records, {} state records{}\n",
                              replica ? fmt::format("replica {}", *replica) : "a learner",
                              members["epoch"] == 0 ? "" : ", epoch " + members["epoch"].dump(),
                              document["log"]["committed"].dump(), document["log"]["checkpoint"].dump(),
                              document["log"]["records"].dump(), document["state"].value("records", 0U),
                              format == 0 ? "" : fmt::format(", state format {}", format)));
        }
        for (const std::string& line : damage) {
            print("damage: " + line + "\n");
        }
        print(damage.empty() ? "clean\n" : fmt::format("{} damaged\n", damage.size()));
    }
    return damage.empty() ? Exit::done : Exit::integrity;
}

}  // namespace

void add_inspect_command(CLI::App& app, CommandContext& context) {
    auto data = std::make_shared<std::string>();
    CLI::App* command =
        add_command(app, "inspect",
                    "Check a stopped replica's data directory for corruption\n"
                    "It modifies nothing. It exits with 0 if it is clean, 6 if it is corrupt, and 2 if it is in use or "
                    "is not a data directory",
                    "loyal inspect loyal-cluster/data/replica-0\n  loyal inspect /var/lib/loyal/data --cluster "
                    "/etc/loyal -w json");
    add_path_option(command, "data", *data,
                    "The replica's data directory. Use --cluster as well if it is not inside its cluster directory")
        ->required();
    when_chosen(command, context, [&context, data] { return inspect(context.globals, *data); });
}

}  // namespace loyal::cli
