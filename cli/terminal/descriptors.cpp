#include "cli/terminal/descriptors.h"

#include <dirent.h>

#include <charconv>
#include <string_view>

namespace loyal::cli {

std::set<int> open_descriptors() {
    std::set<int> descriptors;
    DIR* directory = ::opendir("/proc/self/fd");
    if (directory == nullptr) {
        return descriptors;
    }
    while (const dirent* entry = ::readdir(directory)) {
        const std::string_view name = entry->d_name;
        if (int number = 0; std::from_chars(name.begin(), name.end(), number).ec == std::errc()) {
            descriptors.insert(number);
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
