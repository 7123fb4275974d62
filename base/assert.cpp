#include "base/assert.h"

#include <cstdlib>
#include <string>

#include "base/last_line.h"

namespace loyal {

void assertion_failed(const char* expression, const char* file, int line, const char* why) noexcept {
    write_last_line(std::string("assertion failed: ") + expression + "\n  at " + file + ":" + std::to_string(line) +
                    "\n  " + why);
    std::abort();
}

}  // namespace loyal
