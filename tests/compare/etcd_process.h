// Runs a real single-member etcd on 127.0.0.1, in a temporary directory. The destructor kills it.
#pragma once

#include <cstdint>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>

#include "tests/system/process.h"
#include "tests/unit/kvstore/support.h"

namespace loyal::compare {

class EtcdProcess {
 public:
    // Returns the path of the etcd executable in PATH, or nullopt if it is not installed.
    [[nodiscard]] static std::optional<std::filesystem::path> installed();

    // Starts etcd and waits until it responds. Throws std::runtime_error with etcd's log if it does not.
    EtcdProcess();
    [[nodiscard]] std::uint16_t port() const { return port_; }
    // Returns the version that etcd reports, such as "3.4.23".
    [[nodiscard]] std::string version() const;

 private:
    // Returns false if etcd exited because another process took its port.
    bool start(const std::filesystem::path& program, int attempt);
    [[nodiscard]] bool answers() const;

    kvstore::test::TemporaryDirectory directory_;
    std::uint16_t port_ = 0;
    // Declared last, so etcd is killed before its directory is removed.
    std::unique_ptr<system_test::Process> process_;
};

}  // namespace loyal::compare
