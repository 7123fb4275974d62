#include "base/private_file.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <cerrno>

#include "base/files.h"

namespace loyal {

Result<void> make_private_file(const std::filesystem::path& path) {
    if (std::error_code ignored; std::filesystem::is_other(path, ignored)) {
        return {};
    }
    const FileHandle file(::open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
    if (!file.valid()) {
        return fail_errno("cannot write", path, errno);
    }
    if (::fchmod(file.get(), 0600) != 0) {
        auto failure = fail_errno("cannot set mode 0600 on", path, errno);
        failure.value().message += "; choose a file that you own";
        return failure;
    }
    return {};
}

}  // namespace loyal
