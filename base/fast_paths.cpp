#include "base/fast_paths.h"

#include <algorithm>
#include <array>
#include <bitset>
#include <cstdlib>
#include <string>

namespace loyal {
namespace {

constexpr std::array path_names{"fast-commit", "waiting-locks", "late-signatures", "paced-state", "work-on-loop"};
static_assert(path_names.size() == static_cast<std::size_t>(FastPath::work_on_loop) + 1);

using Paths = std::bitset<path_names.size()>;
Paths left_out;

std::unexpected<Error> no_such_path(std::string_view name) {
    std::string text =
        "LOYAL_WITHOUT: '" + std::string(name) + "' is not a known fast path; unset the variable, or choose from:";
    for (const char* known : path_names) {
        text += std::string(" ") + known;
    }
    return fail(Errc::invalid_argument, text);
}

}  // namespace

bool takes(FastPath path) noexcept {
    return !left_out[static_cast<std::size_t>(path)];
}

Result<void> leave_out_fast_paths(std::string_view names) {
    Paths named;
    while (!names.empty()) {
        const std::string_view name = names.substr(0, names.find(','));
        names.remove_prefix(std::min(name.size() + 1, names.size()));
        const auto* found = std::ranges::find(path_names, name);
        if (found == path_names.end()) {
            return no_such_path(name);
        }
        named.set(static_cast<std::size_t>(found - path_names.begin()));
    }
    left_out = named;
    return {};
}

Result<void> leave_out_fast_paths() {
    const char* names = std::getenv("LOYAL_WITHOUT");
    return leave_out_fast_paths(names != nullptr ? names : "");
}

}  // namespace loyal
