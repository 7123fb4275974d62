#include "base/descriptor_limit.h"

#include <fcntl.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>

namespace loyal {
namespace {

// The default of fs.nr_open, above which the kernel refuses a soft limit.
constexpr rlim_t descriptors_of_kernel = rlim_t{1} << 20U;
// Descriptors are allocated from the bottom, and above this number a few inherited ones make no difference.
constexpr std::size_t descriptors_counted_max = 4096;

void set_soft_descriptor_limit(rlim_t wanted) {
    rlimit limit{};
    if (::getrlimit(RLIMIT_NOFILE, &limit) == 0) {
        limit.rlim_cur = std::min(wanted, limit.rlim_max);
        (void)::setrlimit(RLIMIT_NOFILE, &limit);
    }
}

std::size_t count_inherited_descriptors() {
    std::size_t count = 0;
    const int end = static_cast<int>(std::min(descriptor_limit(), descriptors_counted_max));
    for (int descriptor = STDERR_FILENO + 1; descriptor < end; ++descriptor) {
        count += ::fcntl(descriptor, F_GETFD) >= 0 ? 1U : 0U;
    }
    return count;
}

}  // namespace

std::size_t descriptor_limit() {
    rlimit limit{};
    return ::getrlimit(RLIMIT_NOFILE, &limit) == 0 ? limit.rlim_cur : 1024;
}

void raise_descriptor_limit() {
    set_soft_descriptor_limit(std::max<rlim_t>(descriptor_limit(), descriptors_of_kernel));
}

RaisedDescriptorLimit::~RaisedDescriptorLimit() {
    set_soft_descriptor_limit(before_);
}

std::string Descriptors::advice(std::size_t wanted) const {
    return (inherited == 0 ? "" : std::to_string(inherited) + " descriptors were inherited from the parent process; ") +
           "raise the hard limit to " + std::to_string(wanted + inherited) +
           " or more (`ulimit -n`, LimitNOFILE= in a systemd unit, or --ulimit nofile= for a container)";
}

Descriptors process_descriptors() {
    static const std::size_t inherited = count_inherited_descriptors();
    return {descriptor_limit(), inherited};
}

}  // namespace loyal
