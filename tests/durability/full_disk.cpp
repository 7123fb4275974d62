// Full disks: each replica's data folder is on a tmpfs of its own, which a file of ballast fills. One full replica is
// one that fails; when all are full, writes are refused at once and surely, reads go on, and room alone mends
// everything. Deletes make that room, too.
#include <fcntl.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <fstream>
#include <future>
#include <thread>

#include <fmt/format.h>

#include "tests/durability/disks.h"
#include "tests/durability/http.h"
#include "tests/durability/kill_switch.h"
#include "tests/durability/load_round.h"
#include "tests/durability/parts.h"
#include "tests/durability/switch_file.h"

namespace loyal::durability {

namespace fs = std::filesystem;
using namespace std::chrono_literals;
using nlohmann::json;

namespace {

constexpr std::uint64_t disk_bytes = 96U << 20U;
constexpr std::uint64_t nearly_full_bytes = 1U << 20U;
constexpr std::uint64_t answers_min = 50;
constexpr int exit_not_applied = 3;

class Ballast {
 public:
    explicit Ballast(const fs::path& disk) : path_(disk / "ballast") {}
    // Until no more than so much is free.
    void fill(std::uint64_t leave_bytes) const {
        struct statvfs info{};
        const int file = ::open(path_.c_str(), O_CREAT | O_RDWR | O_CLOEXEC, 0600);
        // It gets all or nothing, and the replica may have taken some meanwhile.
        for (int error = ENOSPC; (error == ENOSPC || error == EINTR) && ::fstatvfs(file, &info) == 0;) {
            const std::uint64_t room = static_cast<std::uint64_t>(info.f_bavail) * info.f_frsize;
            const off_t size = ::lseek(file, 0, SEEK_END);
            error = room > leave_bytes ? ::posix_fallocate(file, size, static_cast<off_t>(room - leave_bytes)) : 0;
        }
        ::close(file);
    }
    // Until drop(): a replica whose log is cut meanwhile gives back files.
    void keep_nearly_full(std::uint64_t leave_bytes = nearly_full_bytes) {
        fill(leave_bytes);
        keeper_ = std::jthread([this, leave_bytes](const std::stop_token& stop) {
            for (; !stop.stop_requested(); std::this_thread::sleep_for(2ms)) {
                fill(leave_bytes);
            }
        });
    }
    void drop() {
        keeper_ = {};
        fs::remove(path_);
    }

 private:
    fs::path path_;
    std::jthread keeper_;
};

class FullDisks {
 public:
    FullDisks(const Settings& settings, Report& report) : settings_(settings), report_(report) {}

    void run() {
        if (const auto entered = enter_private_mounts(); !entered) {
            report_.skip(entered.error().message);
            return;
        }
        FleetOptions options;
        const fs::path directory = settings_.directory;
        for (std::uint16_t id = 0; id < options.replicas; ++id) {
            const fs::path disk = directory / fmt::format("disk-{}", id);
            if (const auto mounted = mount_tmpfs(disk, disk_bytes); !mounted) {
                report_.skip(mounted.error().message);
                return;
            }
            ballast_.emplace_back(disk);
            switches_.push_back(std::make_unique<SwitchFile>(directory / fmt::format("switch-{}", id)));
        }
        options.data = [directory](std::uint16_t id) { return directory / fmt::format("disk-{}", id) / "data"; };
        fleet_ = std::make_unique<Fleet>(directory / "cluster", options);
        for (std::uint16_t id = 0; id < fleet_->size(); ++id) {
            fleet_->start(id, switches_[id]->environment());
        }
        const std::string settled = fleet_->settle();
        report_.check(settled.empty(), "four replicas on disks of 96 MiB " + settled);
        one_full("a backup's disk is full", false);
        one_full("the primary's disk is full", true);
        refused_writes();
        all_full();
        way_out();
        no_space_for_a_copy();
        fleet_.reset();
        for (std::uint16_t id = 0; id < options.replicas; ++id) {
            (void)unmount(directory / fmt::format("disk-{}", id));
        }
    }

 private:
    [[nodiscard]] bool says_full(std::uint16_t id) { return has_alarm(id, "nearly full") || waits_for_room(id); }
    [[nodiscard]] bool waits_for_room(std::uint16_t id) { return has_alarm(id, "disk writes are blocked"); }
    [[nodiscard]] bool has_stored_all(std::uint16_t id) const {
        return metric(fleet_->cluster().replicas[id].http_port, "loyal_overlay_bytes") == 0.0;
    }
    [[nodiscard]] bool has_alarm(std::uint16_t id, const std::string& words) {
        const json row = fleet_->status()[id];
        return row.is_object() && row["alarms"].dump().find(words) != std::string::npos;
    }
    template <class Holds>
    [[nodiscard]] bool of_all(const Holds& holds) const {
        bool all = true;
        for (std::uint16_t id = 0; id < fleet_->size(); ++id) {
            all = holds(id) && all;
        }
        return all;
    }
    [[nodiscard]] bool await_alarm(std::uint16_t id, bool on) {
        return system_test::eventually([&] { return says_full(id) == on; });
    }
    // Lets `load` run for `at_least`, and then until more than `answers_min` operations have completed. Returns their
    // number.
    [[nodiscard]] static std::uint64_t answered_in(const LoadRound& load, std::chrono::milliseconds at_least) {
        const std::uint64_t before = load.answered();
        std::this_thread::sleep_for(at_least);
        (void)system_test::eventually([&] { return load.answered() - before > answers_min; });
        return load.answered() - before;
    }
    [[nodiscard]] bool all_run() const {
        return of_all([this](std::uint16_t id) { return fleet_->running(id); });
    }
    void judge(const std::string& what, const RoundCounts& counts) {
        report_.check(
            counts.lost + counts.violations + counts.undecided == 0,
            fmt::format("{}: {} writes acknowledged, {} refused, {} unknown; {} lost, {} histories wrong", what,
                        counts.acknowledged, counts.refused, counts.unknown, counts.lost, counts.violations));
        for (const std::string& text : counts.texts) {
            report_.line(text);
        }
    }

    // It is one of the f that may fail: the others go on, and with room it follows again by itself.
    void one_full(const std::string& what, bool primary) {
        const auto leads = fleet_->primary();
        const auto id =
            static_cast<std::uint16_t>(primary ? leads.value_or(0) : (leads.value_or(0) + 1) % fleet_->size());
        LoadRound load(*fleet_, fmt::format("one-{}/", primary), settings_.seed + 1);
        std::this_thread::sleep_for(300ms);
        ballast_[id].keep_nearly_full();
        const bool alarm = await_alarm(id, true);
        const std::uint16_t port = fleet_->cluster().replicas[id].http_port;
        const bool health = http_get(port, "/health").find("disk_full") != std::string::npos;
        const bool metrics =
            http_get(port, "/metrics").find("\nloyal_reason{reason=\"disk_full\"") != std::string::npos;
        (void)answered_in(load, primary ? 3s : 500ms);  // a view change
        const std::uint64_t nearly = answered_in(load, 1500ms);
        ballast_[id].fill(0);
        const std::uint64_t entirely = answered_in(load, 2500ms);
        const bool alive = fleet_->running(id);
        ballast_[id].drop();
        const bool over = await_alarm(id, false);
        const auto freed = std::chrono::steady_clock::now();
        judge(what, load.finish(kept_));
        const std::string settled = fleet_->settle();
        report_.check(alarm && health && metrics, what + ": alarm in status, /health and metrics");
        report_.check(nearly > answers_min && entirely > answers_min,
                      fmt::format("{}: the others go on, {} operations with {} MiB left, {} with none", what, nearly,
                                  nearly_full_bytes >> 20U, entirely));
        report_.check(alive && over && settled.empty() && all_run(),
                      fmt::format("{}: it follows again without a restart, {:.1f} s after there is room {}", what,
                                  seconds_since(freed), settled));
    }

    // ENOSPC in the middle of whatever is being written.
    void refused_writes() {
        const std::uint64_t times = settings_.full ? 40 : 6;
        std::uint64_t hits = 0;
        RoundCounts sums;
        std::string trouble;
        for (std::uint64_t n = 1; n <= times && trouble.empty(); ++n) {
            const std::uint16_t id = static_cast<std::uint16_t>(n % fleet_->size());
            LoadRound load(*fleet_, fmt::format("enospc-{}/", n), settings_.seed + n, 4, 6);
            switches_[id]->arm(7 * n, KillHow::fail_space);
            std::this_thread::sleep_for(600ms);
            hits += system_test::eventually([&] { return switches_[id]->get().hit > 0; }) ? 1U : 0U;
            switches_[id]->disarm();
            sums += load.finish(kept_);
            trouble = fleet_->settle();
            if (!fleet_->running(id)) {
                trouble +=
                    fmt::format(" replica {} ended with {}", id, fleet_->wait_for_end(id, 1s)) + fleet_->last_words(id);
            }
        }
        judge(fmt::format("every write fails with ENOSPC for a while, {} times", hits), sums);
        report_.check(hits == times && trouble.empty(),
                      "a refused write ends nobody, and is made when there is room " + trouble);
    }

    void all_full() {
        LoadRound load(*fleet_, "all/", settings_.seed + 100);
        std::this_thread::sleep_for(500ms);
        for (Ballast& each : ballast_) {
            each.keep_nearly_full();
        }
        bool alarms = true;
        for (std::uint16_t id = 0; id < fleet_->size(); ++id) {
            alarms = await_alarm(id, true) && alarms;
        }
        report_.check(alarms, "all disks are full: all four say so");
        puts_are_refused();
        reads_go_on();
        std::this_thread::sleep_for(500ms);
        for (Ballast& each : ballast_) {
            each.drop();
        }
        const auto freed = std::chrono::steady_clock::now();
        const auto client = fleet_->open_client("default", 5'000);
        const bool mended = system_test::eventually(
            [&] {
                return client->write_sync(kvstore::Put{bytes_of("after"), {}}).certainty == client::Certainty::done;
            },
            20s);
        const double took_s = seconds_since(freed);
        judge("while all were full", load.finish(kept_));
        const std::string settled = fleet_->settle();
        report_.check(mended && settled.empty() && all_run(),
                      fmt::format("writes are accepted again {:.1f} s after there is room, without a restart {}",
                                  took_s, settled));
        std::uint64_t there = 0;
        for (const std::string& key : refused_) {
            kvstore::Range range;
            range.begin = bytes_of(key);
            const client::ReadResult read = fleet_->open_client("default", 10'000)->read_sync(range);
            there += !read.ok || !read.range.items.empty() ? 1U : 0U;
        }
        report_.check(there == 0,
                      fmt::format("{} of {} writes that were surely not applied are there", there, refused_.size()));
    }

    // The state at a checkpoint is stored as it is, so none must come between a delete and the end of its compaction.
    void pass_checkpoint(client::Client& client) const {
        const std::uint64_t interval = fleet_->cluster().checkpoint_interval;
        for (std::uint64_t at = 0, i = 0; (at < 1 || at > 4) && i < 2 * interval; ++i) {
            at = client.write_sync(kvstore::Put{bytes_of("after"), {}}).outcome.height.value % interval;
        }
    }

    // The ballast stays: what users delete is the room that the next writes find.
    void way_out() {
        constexpr int values = 36;  // of half a MiB
        const auto client = fleet_->open_client("default", 10'000);
        int written = 0;
        for (int i = 0; i < values; ++i) {
            const kvstore::Put put{bytes_of(fmt::format("big/{:02}", i)), Bytes(512U << 10U, 'b')};
            written += client->write_sync(put).certainty == client::Certainty::done ? 1 : 0;
        }
        pass_checkpoint(*client);
        const auto put = [&] { return client->write_sync(kvstore::Put{bytes_of("after"), {}}).certainty; };
        // What replicas find to give back is filled, too; not the reserve, which one gives up that has more to write.
        const auto is_filled = [&](std::uint16_t id) {
            if (!has_stored_all(id)) {
                return false;
            }
            ballast_[id].fill(0);
            return says_full(id);
        };
        const bool refused =
            fleet_->settle().empty() &&
            system_test::eventually([&] { return of_all(is_filled) && put() == client::Certainty::not_applied; }, 20s);
        const auto begin = std::chrono::steady_clock::now();
        // For a moment there may be no room left for it: then it was surely not applied.
        client::WriteResult last;
        const auto is_taken = [&](const kvstore::Operation& operation) {
            return system_test::eventually(
                [&] { return (last = client->write_sync(operation)).certainty == client::Certainty::done; });
        };
        // The delete moves 18 MiB into the history, and the reserve is 12: it cannot be stored without the compaction,
        // which has thousands of records of the loads above to drop first.
        const auto all_wait = [&] {
            return of_all([&](std::uint16_t id) { return waits_for_room(id) || has_stored_all(id); });
        };
        const bool taken = is_taken(kvstore::Delete{bytes_of("big/"), bytes_of("big0")}) &&
                           system_test::eventually(all_wait) && is_taken(kvstore::Compact{last.outcome.revision});
        const bool mended = system_test::eventually([&] { return put() == client::Certainty::done; }, 20s);
        report_.check(
            written == values && refused,
            fmt::format("{} of {} large values on disks that are then filled to the last byte", written, values));
        report_.check(taken && mended,
                      fmt::format("nothing else frees room: deletes are {} and writes {} {:.1f} s after the first",
                                  taken ? "taken" : "refused", mended ? "go on" : "are refused", seconds_since(begin)));
        for (Ballast& each : ballast_) {
            each.drop();
        }
    }

    [[nodiscard]] fs::path state_file(std::uint16_t id) const {
        std::string generation;
        std::ifstream(fleet_->data(id) / "state") >> generation;
        return fleet_->data(id) / ("state." + generation) / "data.mdb";
    }

    // Stale pages can hold copies of a value, so every occurrence is changed.
    static void corrupt_value(const fs::path& path, const std::string& value) {
        std::fstream file(path, std::ios::in | std::ios::out | std::ios::binary);
        const std::string content{std::istreambuf_iterator<char>(file), {}};
        for (std::size_t at = content.find(value); at != std::string::npos; at = content.find(value, at + 1)) {
            file.seekp(static_cast<std::streamoff>(at)).put(static_cast<char>(value.front() ^ 1));
        }
    }

    // Replica 3 has 6 MiB of free space, and a larger state.
    void no_space_for_a_copy() {
        constexpr std::uint16_t id = 3;
        const std::string needle = "the value that gets corrupted";
        const std::uint16_t port = fleet_->cluster().replicas[id].http_port;
        const auto client = fleet_->open_client("default", 10'000);
        (void)client->write_sync(kvstore::Put{bytes_of("needle"), bytes_of(needle)});
        // Format 2 takes more space for the same values, and its copy must fit once the ballast is gone.
        const int values = Fleet::state_format == consensus::StateFormat::tree ? 48 : 16;
        for (int i = 0; i < values; ++i) {
            (void)client->write_sync(kvstore::Put{bytes_of(fmt::format("hay/{:02}", i)), Bytes(256U << 10U, 'h')});
        }
        const auto tick = [&] { (void)client->write_sync(kvstore::Put{bytes_of("after"), {}}); };
        for (std::uint64_t i = 0; i < 3 * fleet_->cluster().checkpoint_interval; ++i) {
            tick();
        }
        const auto is_repaired = [&] { return metric(port, "loyal_state_repairs_total") >= 1.0; };
        const auto restart = [&](const std::function<void(const fs::path&)>& damage) {
            report_.check(fleet_->settle().empty() && fleet_->stop(id), "a replica stops, to have its state corrupted");
            damage(state_file(id));
            ballast_[id].keep_nearly_full(6U << 20U);
            fleet_->start(id, switches_[id]->environment());
        };
        if (Fleet::state_format == consensus::StateFormat::tree) {
            const fs::path before = state_file(id);
            restart([&](const fs::path& path) { corrupt_value(path, needle); });
            kvstore::CompareAndSet compare;  // Every replica reads the value to execute it.
            compare.key = bytes_of("needle");
            compare.expect = bytes_of("another value");
            compare.value = Bytes();
            (void)client->write_sync(compare);
            const bool repaired = system_test::eventually(is_repaired, 60s);
            report_.check(repaired && fleet_->settle().empty() && state_file(id) == before,
                          "a flipped bit is repaired in place if the disk has no space for a copy " +
                              (repaired ? "" : fleet_->describe()));
            ballast_[id].drop();
        }
        restart([](const fs::path& path) {
            std::fstream(path, std::ios::in | std::ios::out | std::ios::binary) << std::string(64U << 10U, 'x');
        });
        const bool alarm = system_test::eventually([&] {
            return has_alarm(id, "MiB more disk space") && metric(port, "loyal_transfer_missing_bytes") > 0.0 &&
                   !has_alarm(id, "rejoins automatically");
        });
        report_.check(alarm && !is_repaired(), "corrupt pages need a copy, and the alarm names the missing space");
        ballast_[id].drop();
        const bool resumed = system_test::eventually(is_repaired, 60s);
        report_.check(resumed && fleet_->settle().empty(),
                      "the copy continues when there is space " + (resumed ? "" : fleet_->describe()));
    }

    void puts_are_refused() {
        // With a timeout of an hour, a put completes only because the replicas refuse it.
        const auto client = fleet_->open_client("default", 3'600'000);
        const int count = 20;
        int refused = 0;
        double slowest_s = 0;
        for (int i = 0; i < count; ++i) {
            const std::string key = fmt::format("refused-{}", i);
            const auto begin = std::chrono::steady_clock::now();
            auto pending = client->write(kvstore::Put{bytes_of(key), bytes_of("no")});
            if (pending.wait_for(60s) != std::future_status::ready) {
                break;
            }
            const client::WriteResult result = pending.get();
            slowest_s = std::max(slowest_s, seconds_since(begin));
            if (result.certainty == client::Certainty::not_applied) {
                ++refused;
                refused_.push_back(key);
            }
        }
        report_.check(refused == count,
                      fmt::format("{} of {} puts are surely not applied, the slowest answer after {:.0f} ms", refused,
                                  count, slowest_s * 1e3));
        const auto begin = std::chrono::steady_clock::now();
        const system_test::Ran ran =
            system_test::run({(system_test::program_directory() / "loyal").string(), "--cluster",
                              fleet_->cluster().directory.string(), "put", "refused-by-tool", "no"});
        if (ran.exit == exit_not_applied) {
            refused_.emplace_back("refused-by-tool");
        }
        report_.check(ran.exit == exit_not_applied && ran.error.find("disk_full") != std::string::npos,
                      fmt::format("loyal put ends with {} after {:.0f} ms: {}", ran.exit, seconds_since(begin) * 1e3,
                                  ran.error.substr(0, ran.error.find('\n'))));
    }

    void reads_go_on() {
        const auto client = fleet_->open_client("default", 5'000);
        std::uint64_t right = 0;
        for (const auto& [key, value] : kept_) {
            kvstore::Range range;
            range.begin = bytes_of(key);
            const client::ReadResult read = client->read_sync(range);
            right += read.ok && (read.range.items.empty() ? "" : string_of(read.range.items.front().value)) == value
                         ? 1U
                         : 0U;
        }
        report_.check(!kept_.empty() && right == kept_.size(),
                      fmt::format("{} of {} keys are read while all are full", right, kept_.size()));
    }

    const Settings& settings_;
    Report& report_;
    std::vector<Ballast> ballast_;
    std::vector<std::unique_ptr<SwitchFile>> switches_;
    std::unique_ptr<Fleet> fleet_;
    Kept kept_;
    std::vector<std::string> refused_;
};

}  // namespace

void full_disks(const Settings& settings, Report& report) {
    FullDisks(settings, report).run();
}

}  // namespace loyal::durability
