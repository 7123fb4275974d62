// A file in memory that holds a text.
#pragma once

#include <sys/mman.h>
#include <unistd.h>

#include <string_view>

#include <gtest/gtest.h>

namespace loyal::cli {

class MemoryFile {
 public:
    explicit MemoryFile(std::string_view text) : descriptor_(::memfd_create("input", MFD_CLOEXEC)) {
        EXPECT_EQ(::write(descriptor_, text.data(), text.size()), static_cast<ssize_t>(text.size()));
        ::lseek(descriptor_, 0, SEEK_SET);
    }
    ~MemoryFile() { ::close(descriptor_); }
    MemoryFile(const MemoryFile&) = delete;
    MemoryFile& operator=(const MemoryFile&) = delete;
    [[nodiscard]] int descriptor() const { return descriptor_; }

 private:
    int descriptor_;
};

}  // namespace loyal::cli
