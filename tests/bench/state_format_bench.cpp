// Compares the state formats under uniformly random overwrites, on one thread and with real syncs. It runs production
// code for execution, flushes, checkpoints and garbage collection, but no consensus log. The counters are per write.
#include <benchmark/benchmark.h>

#include <ctime>
#include <filesystem>
#include <fstream>
#include <random>
#include <stdexcept>

#include "base/assert.h"
#include "crypto/random.h"
#include "kvstore/state/machine/state_machine.h"
#include "kvstore/store/lmdb_store.h"
#include "tests/bench/fixture.h"

namespace loyal::bench {
namespace {

using kvstore::StateFormat;

constexpr std::uint64_t writes_per_block = 32, checkpoints_measured = 3;

template <class T>
T checked(Result<T> result) {
    if (!result) {
        throw std::runtime_error(result.error().message);
    }
    return value_of(std::move(result));
}

double process_cpu_us() {
    return static_cast<double>(std::clock()) * 1e6 / CLOCKS_PER_SEC;
}

// Returns the bytes that this process has passed to write calls. The kernel's count of block output is not used,
// because it charges a whole large folio of the page cache for each dirtied page.
double bytes_written() {
    std::ifstream io("/proc/self/io");
    double bytes = 0;
    for (std::string name; io >> name >> bytes && name != "wchar:";) {
    }
    return bytes;
}

class LoadedState {
 public:
    LoadedState(StateFormat format, std::size_t flush_bytes, std::uint64_t interval)
        : flush_bytes_(flush_bytes), interval_(interval) {
        std::filesystem::create_directories(directory_);
        store_ =
            checked(kvstore::LmdbStore::open({directory_ / "kv", kvstore::StateMachine::state_tables(format), true}));
        kvstore::StateMachineOptions options;
        options.clients[fixture_.client_id] = kvstore::client_with("bench", {}, kvstore::right_write);
        options.checkpoints = interval;
        options.formats = kvstore::StateFormats::always(format);
        machine_ = checked(kvstore::StateMachine::open(*store_, options));
        checkpoints_ = checked(kvstore::Checkpoints::open(
            *store_, {.salt = options.salt, .grid = options.checkpoints, .formats = options.formats}));
    }
    ~LoadedState() {
        checkpoints_.reset();
        machine_.reset();
        store_.reset();
        std::error_code ignored;
        std::filesystem::remove_all(directory_, ignored);
    }
    LoadedState(const LoadedState&) = delete;
    LoadedState& operator=(const LoadedState&) = delete;

    // Executes one block of puts. Keys are zero-padded numbers, as in `loyal bench`.
    template <class NextKey>
    void write(std::size_t count, std::size_t size, const NextKey& next_key) {
        std::vector<kvstore::Operation> puts;
        for (std::size_t i = 0; i < count; ++i) {
            const std::string digits = std::to_string(next_key());
            puts.emplace_back(
                kvstore::Put{bytes_of(std::string(key_bytes - digits.size(), '0') + digits), Bytes(size)});
        }
        const consensus::BlockPtr block = fixture_.next_block(puts);
        const kvstore::Revision before = machine_->revision();
        const double begin = process_cpu_us();
        (void)checked(machine_->execute(*block, kvstore::Changes::left_out));
        const double executed = process_cpu_us();
        if (machine_->freeze_due() || machine_->overlay_bytes() >= flush_bytes_) {
            flush();
        }
        execute_us += executed - begin;
        store_us += process_cpu_us() - executed;
        LOYAL_ASSERT(machine_->revision() == before.plus(count), "every put of the benchmark must succeed");
    }

    [[nodiscard]] std::uint64_t height() const { return machine_->executed().value; }
    [[nodiscard]] double file_mib() const { return static_cast<double>(store_->written_bytes() >> 20U); }

    double execute_us = 0, store_us = 0;

 private:
    // Keeps the newest two checkpoints, as a replica does.
    void flush() {
        LOYAL_ASSERT(machine_->freeze(), "there are changes to flush");
        checked(machine_->write_frozen(kvstore::Durability::lazy));
        machine_->drop_frozen();
        const consensus::Height stable = consensus::Height(height() / interval_ * interval_).minus(interval_);
        checkpoints_->release_below(stable);
        while (checked(checkpoints_->work(512))) {
        }
    }

    std::size_t flush_bytes_;
    std::uint64_t interval_;
    Fixture fixture_;
    std::filesystem::path directory_ =
        std::filesystem::temp_directory_path() / ("loyal-bench-" + std::to_string(crypto::random_u64()));
    std::unique_ptr<kvstore::LmdbStore> store_;
    std::unique_ptr<kvstore::StateMachine> machine_;
    std::unique_ptr<kvstore::Checkpoints> checkpoints_;
};

void state_format(benchmark::State& state) {
    const auto keys = static_cast<std::uint64_t>(state.range(1));
    const auto size = static_cast<std::size_t>(state.range(2));
    const auto interval = static_cast<std::uint64_t>(state.range(4));
    LoadedState loaded(static_cast<StateFormat>(state.range(0)), static_cast<std::size_t>(state.range(3)) << 20U,
                       interval);
    for (std::uint64_t next = 0; next < keys;) {
        loaded.write(std::min<std::uint64_t>(250, keys - next), size, [&] { return next++; });
    }
    std::mt19937_64 random(1);
    const auto overwrite_until = [&](std::uint64_t height) {
        while (loaded.height() < height) {
            loaded.write(writes_per_block, size, [&] { return random() % keys; });
        }
    };
    const std::uint64_t warm = (loaded.height() / interval + 2) * interval;
    overwrite_until(warm);
    loaded.execute_us = loaded.store_us = 0;
    const double bytes_before = bytes_written();
    for (auto _ : state) {
        overwrite_until(warm + checkpoints_measured * interval);
    }
    const auto writes = static_cast<double>(checkpoints_measured * interval * writes_per_block);
    state.counters["execute_us"] = loaded.execute_us / writes;
    state.counters["store_us"] = loaded.store_us / writes;
    state.counters["bytes"] = (bytes_written() - bytes_before) / writes;
    state.counters["file_mib"] = loaded.file_mib();
}
BENCHMARK(state_format)
    ->ArgNames({"format", "keys", "value", "flush_mib", "interval"})
    ->Args({2, 1'000'000, 256, 16, 8'192})
    ->Args({2, 1'000'000, 256, 64, 8'192})
    ->Args({3, 1'000'000, 256, 16, 8'192})
    ->Args({3, 1'000'000, 256, 64, 8'192})
    ->Args({2, 100'000, 4'096, 16, 2'048})
    ->Args({3, 100'000, 4'096, 64, 2'048})
    ->Args({3, 10'000'000, 256, 64, 8'192})
    ->Iterations(1)
    ->Unit(benchmark::kSecond);

}  // namespace
}  // namespace loyal::bench
