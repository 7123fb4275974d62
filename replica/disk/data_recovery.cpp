#include "replica/disk/data_recovery.h"

#include <spdlog/spdlog.h>

#include <optional>
#include <system_error>
#include <utility>

#include "config/data_directory.h"
#include "config/directory_feature_version.h"
#include "consensus/membership.h"
#include "kvstore/log/file_log_records.h"
#include "kvstore/log/log_takeover.h"
#include "replica/disk/directory_formats.h"
#include "replica/faults/faulty_log_records.h"

namespace loyal::replica {
namespace {

namespace fs = std::filesystem;

// ---- The log

kvstore::LogOptions log_options(const config::Cluster& cluster, bool lost) {
    kvstore::LogOptions options;
    options.lost = lost;
    options.checkpoints = cluster.membership().grid();
    options.fault_model = cluster.fault_model;
    return options;
}

StartResult<std::uint8_t> feature_version_of_directory(const fs::path& path) {
    return or_refuse(adopt_feature_version(path), FatalCode::data_foreign);
}

StartResult<void> read_log(const config::Cluster& cluster, OpenedData& data, bool lost) {
    data.log.reset();
    kvstore::LogOptions options = log_options(cluster, lost);
    options.feature_version = TRY(feature_version_of_directory(data.path));
    options.raise_feature_version = [path = data.path](std::uint8_t feature_version) {
        return config::raise_directory_feature_version(path, feature_version);
    };
    kvstore::FileLogRecords::Options file_options;
    file_options.lost = lost;
    auto files = TRY(or_refuse(kvstore::FileLogRecords::open(data.path / "log", file_options)));
    data.log_records = files.get();
    std::unique_ptr<kvstore::LogRecords> records = std::move(files);
    if (data.disk_faults) {
        records = std::make_unique<FaultyLogRecords>(std::move(records), data.disk_faults);
    }
    auto log = kvstore::ConsensusLog::open(std::move(records), cluster.membership().context, options);
    if (!log) {
        return refuse(log.error());
    }
    data.log = std::move(*log);
    return {};
}

void warn_of_votes_lost(const std::string& why, std::vector<std::string>& warnings) {
    if (!why.empty()) {
        warnings.push_back("this replica may have lost votes, and will not vote until it has recovered: " + why);
    }
}

void warn_of_damage(const std::vector<std::string>& damage, std::vector<std::string>& warnings) {
    for (const std::string& line : damage) {
        warnings.push_back("corruption in the consensus log: " + line);
    }
}

// Converts a log of release 0.1.0, if there is one. Returns true if that log was corrupt and has been moved aside.
StartResult<bool> take_over_log(const config::Cluster& cluster, OpenedData& data) {
    const fs::path directory = data.path / "log";
    if (!kvstore::has_released_log(directory)) {
        return false;
    }
    const auto damage = TRY(find_corrupt_log(cluster, data.path, StoreAccess::repair));
    TRY(feature_version_of_directory(data.path));  // From here on, release 0.1.0 refuses the directory.
    if (damage.empty()) {
        const kvstore::TakenOverLog taken = TRY(or_refuse(
            kvstore::take_over_released_log(directory, cluster.membership().context, log_options(cluster, false))));
        warn_of_votes_lost(taken.votes_lost, data.warnings);
        warn_of_damage(taken.damage, data.warnings);
        return false;
    }
    const std::string aside = TRY(or_refuse(config::set_data_aside(data.path, "log")));
    data.warnings.push_back("the consensus log is corrupt and was moved to " + aside + ": " + damage);
    return true;
}

StartResult<void> open_log(const config::Cluster& cluster, OpenedData& data) {
    const std::string loss = TRY(find_lost_log(cluster, data.path));
    if (!loss.empty()) {
        data.warnings.push_back(
            loss + "; the log was recreated, and this replica will not vote until it has recovered from its peers");
    }
    const auto damaged = TRY(take_over_log(cluster, data));
    return read_log(cluster, data, !loss.empty() || damaged);
}

// ---- The state

// A corrupt or half-transferred state does not prevent startup, but an I/O error does.
StartResult<void> lose_state(OpenedData& data, const Error& why) {
    if (why.code == Errc::conflict) {  // The state is intact, but was made with another cluster.toml.
        return refuse(FatalCode::config, why.message);
    }
    if (why.code != Errc::corrupted && why.code != Errc::unavailable) {
        return refuse(why);
    }
    data.recovered.state_lost = why.message;
    data.recovered.state_loss = consensus::StateLoss::damaged;
    data.state.machine.reset();
    data.state.checkpoints.reset();
    return {};
}

// Determines the active state generation. A new replica gets the first generation.
StartResult<void> choose_generation(OpenedData& data) {
    const auto named = generation_in_force(data.path);
    if (!named && named.error().code != Errc::corrupted) {
        return refuse(named.error());
    }
    std::error_code error;
    const bool opened = fs::exists(data.path / "opened", error);
    if (named && *named) {
        data.state.generation = **named;
        if (opened && !fs::exists(generation_path(data.path, **named) / "data.mdb", error)) {
            data.recovered.state_lost = "the state in " + generation_path(data.path, **named).string() + " is missing";
        }
        return {};
    }
    const std::optional<std::uint64_t> newest = newest_generation(data.path);
    data.state.generation = newest.value_or(first_generation);
    if (opened) {
        data.recovered.state_lost =
            named ? "the file that names the active state generation is missing" : named.error().message;
        if (const auto marked = mark_lost(data.path, data.state.generation, {data.recovered.state_lost}); !marked) {
            return refuse(marked.error());
        }
    }
    if (const Result<void> put = put_in_force(data.path, data.state.generation); !put) {
        return refuse(put.error());
    }
    return {};
}

// Applies the mark of an earlier process that found the state unusable and exited before it was replaced.
StartResult<void> heed_lost_mark(OpenedData& data) {
    auto why = lost_mark(data.path, data.state.generation);
    if (!why) {
        return refuse(why.error());
    }
    if (*why && data.recovered.state_lost.empty()) {
        data.recovered.state_lost = std::move((*why)->why);
        data.recovered.state_loss = (*why)->kind;
    } else if (!*why) {
        forget_lost_mark(data.path);
    }
    return {};
}

// Opens as much of the state as possible, because a state transfer can reuse records from a corrupt state.
StartResult<void> open_state(const StateSetup& setup, OpenedData& data) {
    std::error_code error;
    const bool there = fs::exists(generation_path(data.path, data.state.generation) / "data.mdb", error);
    if (!data.recovered.state_lost.empty() && !there) {
        return {};
    }
    const auto required = kvstore::StateMachine::required_tables();
    const auto damage =
        TRY(find_corruption(generation_path(data.path, data.state.generation), required, StoreAccess::repair));
    if (!damage.empty()) {
        data.recovered.state_lost =
            "the state store has corrupt pages: " + damage;  // Unusable even for a state transfer.
        data.recovered.state_loss = consensus::StateLoss::damaged;
        return {};
    }
    auto store = open_generation(setup, data.state.generation);
    if (!store) {
        return lose_state(data, store.error());
    }
    data.state.store = std::move(*store);
    if (Result<void> opened = open_machine(setup, data.state); !opened) {
        return lose_state(data, opened.error());
    }
    if (!data.recovered.state_lost.empty()) {
        data.state.machine.reset();
        return {};
    }
    const bool converts = data.state.machine->awaits_conversion(setup.machine.formats);
    if (converts) {
        spdlog::info("event=state_conversion format=3 height={}", setup.machine.formats.tree_from->value);
    }
    const auto again = replay_at_startup(*data.state.machine, *data.log, data.witness);
    if (!again) {
        return lose_state(data, again.error());
    }
    if (converts && !data.state.machine->awaits_conversion(setup.machine.formats)) {
        spdlog::info("event=state_converted format=3");
    }
    data.executed_again = *again;
    return {};
}

// A state from a later epoch cannot be used without that epoch's certificates, which determine its checkpoint heights.
// It becomes usable again once they have been fetched.
void doubt_state_of_later_epoch(const config::Cluster& cluster, OpenedData& data) {
    if (data.state.machine && data.state.machine->governance()->epoch() > cluster.membership().epoch()) {
        data.recovered.state_lost =
            "fell behind: the epoch-change certificates for the state's epoch are missing, and will be fetched from "
            "peers";
        data.recovered.state_loss = consensus::StateLoss::fell_behind;
        data.state.machine.reset();
        data.state.checkpoints.reset();
    }
}

}  // namespace

StartResult<void> recover_log_and_state(const config::Cluster& cluster, OpenedData& data) {
    if (cluster.experiments) {
        data.disk_faults = std::make_shared<DiskFaults>();
    }
    if (auto opened = open_log(cluster, data); !opened) {
        return opened;
    }
    if (auto chosen = choose_generation(data); !chosen) {
        return chosen;
    }
    if (auto heeded = heed_lost_mark(data); !heeded) {
        return heeded;
    }
    remove_other_generations(data.path, data.state.generation);
    if (auto opened = open_state(state_setup(cluster, data.path, data.disk_faults), data); !opened) {
        return opened;
    }
    doubt_state_of_later_epoch(cluster, data);
    const std::string lost = data.recovered.state_lost;
    const consensus::StateLoss loss = data.recovered.state_loss;
    if (data.state.machine && data.state.machine->executed().value > 0) {
        const auto found = data.log->recover(data.state.machine->executed_block());
        if (found && found->fresh) {  // The state has executed blocks but the log is empty, so the log was lost.
            if (auto read = read_log(cluster, data, true); !read) {
                return read;
            }
        }
    }
    if (data.state.machine && lost.empty()) {
        if (auto begun = data.log->begin_above(data.state.machine->executed_block()); !begun) {
            return refuse(begun.error());
        }
    }
    auto recovered = data.state.machine ? recover_with(data.state, *data.log) : recover_without_state(*data.log);
    if (!recovered) {
        return refuse(recovered.error());
    }
    data.recovered = std::move(*recovered);
    if (!lost.empty()) {
        data.recovered.state_lost = lost;
        data.recovered.state_loss = loss;
    }
    if (!data.recovered.state_lost.empty()) {
        data.state.machine.reset();
        data.warnings.push_back("the state is unusable and will be fetched from the other replicas: " +
                                data.recovered.state_lost);
    }
    warn_of_votes_lost(data.recovered.votes_lost, data.warnings);
    warn_of_damage(data.log->damage(), data.warnings);
    return {};
}

}  // namespace loyal::replica
