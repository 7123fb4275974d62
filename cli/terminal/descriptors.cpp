#include "cli/terminal/descriptors.h"

#include <dirent.h>

#include <string_view>

#include "base/text/numbers.h"

namespace loyal::cli {

std::set<int> open_descriptors() {
    std::set<int> descriptors;
    DIR* directory = ::opendir("/proc/self/fd");
    if (directory == nullptr) {
        return descriptors;
    }
    while (const dirent* entry = ::readdir(directory)) {
        if (const auto number = parse_number<int>(entry->d_name)) {
            descriptors.insert(*number);
        }
    }
    descriptors.erase(::dirfd(directory));
    ::closedir(directory);
    return descriptors;
}

const std::set<int>& inherited_descriptors() {
    static const std::set<int> inherited = open_descriptors();
    return inherited;
}

}  // namespace loyal::cli
