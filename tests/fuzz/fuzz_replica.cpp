// A simulated cluster of four replicas, one of which has the behavior `mutate`. The first two input bytes choose the
// schedule (a seed of `loyal-sim --mix mutate`), and the rest are the mutator's decisions. Its messages carry valid
// signatures, so they pass through the verifier, the node and the core of the correct replicas. All safety checks of
// the simulator apply.
//
// LOYAL_FUZZ_TRACE=1 prints the scenario and every event.
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <vector>

#include "crypto/identity.h"
#include "sim/generator.h"
#include "sim/world.h"

namespace {

using namespace loyal;

// Returns the first scenario with four replicas from this seed on.
sim::Scenario small_scenario(std::uint64_t seed) {
    sim::Mix mix;
    mix.kind = sim::MixKind::mutate;
    mix.members_every = 0;
    sim::Scenario scenario = sim::make_scenario(seed, mix);
    while (scenario.n != 4) {
        scenario = sim::make_scenario(++seed, mix);
    }
    return scenario;
}

}  // namespace

// A run reaches over 100,000 features, and libFuzzer's entropic schedule would spend four fifths of the time on them.
extern "C" int LLVMFuzzerInitialize(int* argc, char*** argv) {
    static std::string option = "-entropic=0";
    static std::vector<char*> arguments(*argv, *argv + *argc + 1);  // with the null pointer at the end
    arguments.insert(arguments.begin() + 1, option.data());
    *argv = arguments.data();
    ++*argc;
    return 0;
}

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    if (size < 2) {
        return 0;
    }
    crypto::initialize();
    sim::Scenario scenario = small_scenario(data[0] + 256U * data[1]);
    scenario.mutation_script.emplace(data + 2, data + size);
    scenario.ending = sim::Ending::stop;  // no wait for recovery, so every run is short

    sim::RunOptions options;
    if (std::getenv("LOYAL_FUZZ_TRACE") != nullptr) {
        std::fputs(sim::describe(scenario).c_str(), stderr);
        options.trace = [](const std::string& line) { std::fprintf(stderr, "%s\n", line.c_str()); };
    }
    const sim::RunResult result = sim::run_scenario(scenario, options);
    if (!result.passed) {
        std::fprintf(stderr, "%s\n", result.failure.c_str());
        std::abort();
    }
    return 0;
}
