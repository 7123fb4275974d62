// loyal-instructions: writes with one client, in full batches and with large values, for callgrind to count what a
// committed one costs in the whole cluster. `compare` beside this file runs it and compares.
#include <cstdio>
#include <cstdlib>
#include <exception>
#include <filesystem>
#include <string>

#include <valgrind/callgrind.h>

#include "tests/bench/instructions/still_cluster.h"

namespace {

// Of a temporary folder, in which the cluster is; removed at the end.
class Directory {
 public:
    Directory() {
        std::string name = (std::filesystem::temp_directory_path() / "loyal-instructions.XXXXXX").string();
        if (::mkdtemp(name.data()) == nullptr) {
            throw std::runtime_error("cannot make a folder in " + name);
        }
        path_ = name;
    }
    ~Directory() {
        std::error_code ignored;
        std::filesystem::remove_all(path_, ignored);
    }
    Directory(const Directory&) = delete;
    Directory& operator=(const Directory&) = delete;
    [[nodiscard]] const std::filesystem::path& path() const { return path_; }

 private:
    std::filesystem::path path_;
};

// What is counted goes into a file of its own, whose first lines have the name.
template <class Work>
void count(const char* name, std::size_t writes, const Work& work) {
    CALLGRIND_START_INSTRUMENTATION;
    CALLGRIND_ZERO_STATS;
    work();
    CALLGRIND_DUMP_STATS_AT(name);
    CALLGRIND_STOP_INSTRUMENTATION;
    std::printf("%s: %zu writes\n", name, writes);
}

}  // namespace

int main() {
    using namespace loyal;
    try {
        crypto::initialize();
        const Directory directory;
        instructions::StillCluster cluster(directory.path() / "cluster", 4, consensus::FaultModel::byzantine);
        cluster.write(256, 8);  // every key is there, and in the state's file
        count("one-client", 40, [&] { cluster.write(1, 40); });
        count("full-batch", 2048, [&] { cluster.write(256, 8); });
        count("large-value", 512, [&] { cluster.write(16, 32, std::size_t{16} << 10U); });
    } catch (const std::exception& error) {
        std::fprintf(stderr, "loyal-instructions: %s\n", error.what());
        return 1;
    }
    return 0;
}
