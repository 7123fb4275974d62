#pragma once

#include <unistd.h>

#include <filesystem>

namespace loyal::test {

// Makes file permissions apply to a test that runs as root: the process acts as the user `nobody`, who becomes the
// owner of `directory`, until the object is destroyed.
class Unprivileged {
 public:
    explicit Unprivileged(const std::filesystem::path& directory)
        : was_root_(::geteuid() == 0 && ::chown(directory.c_str(), nobody, 0) == 0 && ::seteuid(nobody) == 0) {}
    ~Unprivileged() {
        if (was_root_) {
            (void)!::seteuid(0);
        }
    }
    Unprivileged(const Unprivileged&) = delete;
    Unprivileged& operator=(const Unprivileged&) = delete;

    [[nodiscard]] bool is_unprivileged() const { return was_root_ || ::geteuid() != 0; }

 private:
    static constexpr uid_t nobody = 65534;
    bool was_root_;
};

}  // namespace loyal::test
