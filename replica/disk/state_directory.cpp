#include "replica/disk/state_directory.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <mutex>
#include <string>
#include <system_error>
#include <utility>

#include "base/files.h"
#include "base/text/numbers.h"
#include "config/data_directory.h"
#include "consensus/membership.h"
#include "crypto/identity.h"
#include "kvstore/store/lmdb_store.h"
#include "kvstore/store/store_check.h"
#include "replica/disk/disk_reserve.h"
#include "replica/state/disk_watch.h"

namespace loyal::replica {
namespace {

namespace fs = std::filesystem;

constexpr std::string_view directory_prefix = "state.";
constexpr const char* lost_mark_name = "state.lost";
constexpr std::size_t lost_mark_bytes_max = 1024;
// Part of the format of state.lost.
constexpr const char* diverged_keyword = "diverged";
constexpr const char* damaged_keyword = "damaged";

// The event loop and the background thread can both write the mark.
std::mutex& lost_mark_mutex() {
    static std::mutex mutex;
    return mutex;
}

std::optional<std::uint64_t> number_in(std::string_view text) {
    const auto number = parse_number<std::uint64_t>(text);
    return number && *number >= first_generation ? number : std::nullopt;
}

// Returns the text before and after the first separator.
std::pair<std::string_view, std::string_view> split_once(std::string_view text, char separator) {
    const std::size_t at = text.find(separator);
    return {text.substr(0, at), at == std::string_view::npos ? std::string_view() : text.substr(at + 1)};
}

std::vector<std::uint64_t> generations_in(const fs::path& data) {
    std::vector<std::uint64_t> found;
    std::error_code error;
    for (fs::directory_iterator at(data, error), end; !error && at != end; at.increment(error)) {
        const std::string name = at->path().filename().string();
        if (name.starts_with(directory_prefix)) {
            if (const auto number = number_in(std::string_view(name).substr(directory_prefix.size()))) {
                found.push_back(*number);
            }
        }
    }
    return found;
}

}  // namespace

StateSetup state_setup(const config::Cluster& cluster, const fs::path& data, std::shared_ptr<DiskFaults> faults) {
    StateSetup setup;
    setup.data = data;
    for (const config::ClientEntry& client : cluster.clients) {
        setup.machine.clients[config::client_id_of(client.public_key)] =
            kvstore::client_with(client.name, client.public_key, client.rights);
    }
    static const crypto::Ed25519Verifier signatures;
    const consensus::Membership membership = cluster.membership();
    setup.machine.checkpoints = setup.checkpoints.grid = membership.grid();
    setup.machine.formats = setup.checkpoints.formats = membership.state_formats();
    setup.machine.history_revisions = cluster.founded().history_revisions;
    setup.machine.charter = {cluster.fault_model, membership.founders, &signatures};
    setup.machine.salt = kvstore::salt_of(cluster.salt_id());
    setup.genesis_state = cluster.genesis_state;
    setup.checkpoints.salt = setup.machine.salt;
    setup.faults = std::move(faults);
    return setup;
}

fs::path generation_path(const fs::path& data, std::uint64_t generation) {
    return data / (std::string(directory_prefix) + std::to_string(generation));
}

Result<std::optional<std::uint64_t>> generation_in_force(const fs::path& data) {
    std::array<std::uint8_t, 32> buffer{};
    const auto size = read_file(data / "state", buffer, Secrecy::open_to_all);
    if (!size && size.error().code == Errc::not_found) {
        return std::optional<std::uint64_t>();
    }
    if (!size) {
        return std::unexpected(size.error());
    }
    const std::string_view text = text_of(ByteView(buffer).first(*size));
    const auto number = text.ends_with('\n') ? number_in(text.substr(0, text.size() - 1)) : std::nullopt;
    if (!number) {
        return fail(Errc::corrupted, (data / "state").string() + " does not contain a valid state generation number");
    }
    return number;
}

std::optional<std::uint64_t> newest_generation(const fs::path& data) {
    const std::vector<std::uint64_t> found = generations_in(data);
    const auto newest = std::ranges::max_element(found);
    return newest == found.end() ? std::nullopt : std::optional(*newest);
}

Result<void> put_in_force(const fs::path& data, std::uint64_t generation) {
    return replace_file(data / "state", view_of(std::to_string(generation) + "\n"), 0600);
}

// "<generation> <why>", and the kind on a second line, which releases up to 0.2.0 ignore.
Result<void> mark_lost(const fs::path& data, std::uint64_t generation, const consensus::StateLost& loss) {
    const std::string why = loss.why.substr(0, std::min(loss.why.find('\n'), lost_mark_bytes_max / 2));
    const char* kind = loss.kind == consensus::StateLoss::diverged ? diverged_keyword : damaged_keyword;
    return replace_file(data / lost_mark_name, view_of(std::to_string(generation) + " " + why + "\n" + kind + "\n"),
                        0600);
}

// An unparsable mark still counts, because the file exists only while a state is lost, or briefly afterward.
Result<std::optional<consensus::StateLost>> lost_mark(const fs::path& data, std::uint64_t in_force) {
    std::array<std::uint8_t, lost_mark_bytes_max> buffer{};
    const auto size = read_file(data / lost_mark_name, buffer, Secrecy::open_to_all);
    if (!size && size.error().code == Errc::not_found) {
        return std::optional<consensus::StateLost>();
    }
    if (!size && size.error().code == Errc::corrupted) {
        return std::optional(consensus::StateLost{size.error().message});
    }
    if (!size) {
        return std::unexpected(size.error());
    }
    const std::string_view text = text_of(ByteView(buffer).first(*size));
    const auto [first_line, kind] = split_once(text, '\n');
    const std::string_view why = split_once(first_line, ' ').second;
    const auto generation = number_in(split_once(text, ' ').first);
    if (generation && *generation < in_force) {
        return std::optional<consensus::StateLost>();
    }
    // Releases up to 0.2.0 wrote no second line, and began the reason with the keyword.
    const bool diverged = (kind.empty() ? why : kind).starts_with(diverged_keyword);
    return std::optional(
        consensus::StateLost{why.empty() ? "the state was marked as unusable before the restart" : std::string(why),
                             diverged ? consensus::StateLoss::diverged : consensus::StateLoss::damaged});
}

void forget_lost_mark(const fs::path& data) {
    std::error_code ignored;
    if (fs::remove(data / lost_mark_name, ignored)) {
        (void)sync_directory(data);  // If the mark comes back after a power failure, the state is only repaired again.
    }
}

void remove_other_generations(const fs::path& data, std::uint64_t in_force) {
    for (const std::uint64_t generation : generations_in(data)) {
        if (generation != in_force && generation != in_force + 1) {
            (void)remove_generation(data, generation);  // tried again at the next start
        }
    }
}

Result<void> remove_generation(const fs::path& data, std::uint64_t generation) {
    return config::remove_state_directory(generation_path(data, generation));
}

Result<std::unique_ptr<kvstore::Store>> open_generation(const StateSetup& setup, std::uint64_t generation) {
    kvstore::LmdbOptions options;
    options.path = generation_path(setup.data, generation);
    options.tables = kvstore::StateMachine::state_tables(setup.machine.formats.newest());
    options.lazy = true;
    auto store = TRY(kvstore::LmdbStore::open(options));
    if (setup.faults) {
        return std::unique_ptr<kvstore::Store>(std::make_unique<FaultyStore>(std::move(store), setup.faults));
    }
    return std::unique_ptr<kvstore::Store>(std::move(store));
}

// The reserve file holds most of the disk reserve, and a state that fits on the peers must fit on a disk of their size.
std::uint64_t transfer_margin_bytes(const fs::path& data) {
    return disk_reserve_of(total_bytes(data)) / 8;
}

Result<std::shared_ptr<kvstore::Store>> StateDirectory::open(std::uint64_t generation) {
    return open_generation(setup_, generation);
}

Result<void> StateDirectory::remove(std::uint64_t generation) {
    return remove_generation(setup_.data, generation);
}

Result<void> StateDirectory::activate(std::uint64_t generation) {
    return put_in_force(setup_.data, generation);
}

Result<void> StateDirectory::mark_lost(std::uint64_t generation, const consensus::StateLost& loss) {
    const std::lock_guard lock(lost_mark_mutex());
    return replica::mark_lost(setup_.data, generation, loss);
}

void StateDirectory::remove_obsolete(std::uint64_t active) {
    forget_lost_mark(setup_.data);
    remove_other_generations(setup_.data, active);
}

std::int64_t StateDirectory::spare_bytes() {
    const std::uint64_t free = std::min<std::uint64_t>(free_bytes(setup_.data), INT64_MAX / 2);
    return static_cast<std::int64_t>(free) - static_cast<std::int64_t>(transfer_margin_bytes(setup_.data));
}

std::uint64_t StateDirectory::stored_bytes(std::uint64_t generation) {
    struct stat status{};
    const bool exists = ::stat((generation_path(setup_.data, generation) / "data.mdb").c_str(), &status) == 0;
    return exists ? static_cast<std::uint64_t>(status.st_blocks) * S_BLKSIZE : 0;
}

// LMDB trusts its pages, so writing to a store with a corrupt one could destroy intact records.
Result<void> StateDirectory::prepare_repair(std::uint64_t generation, const consensus::StateLost& loss) {
    const auto tables = kvstore::StateMachine::state_tables();
    const auto damage = TRY(kvstore::check_store_here({generation_path(setup_.data, generation), tables, {}, true}));
    if (damage) {
        return fail(Errc::corrupted, "the state store has corrupt pages: " + *damage);
    }
    const std::lock_guard lock(lost_mark_mutex());
    const auto mark = TRY(lost_mark(setup_.data, generation));
    return mark ? sync_directory(setup_.data) : replica::mark_lost(setup_.data, generation, loss);
}

}  // namespace loyal::replica
