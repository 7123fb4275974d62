// Reads and writes the identity file of a data directory.
#pragma once

#include <filesystem>

#include "base/result.h"
#include "crypto/digest.h"
#include "crypto/signature.h"

namespace loyal::config {

// The content of the identity file DATA/birth, a small text file that binds a data directory to one cluster and
// replica. It lets a replica distinguish a lost disk from a newly initialized one.
struct DataDirIdentity {
    crypto::Digest cluster_id;
    std::uint16_t replica = 0;
    // The public key of a replica that joined an existing cluster as a learner. A learner has no replica ID yet when
    // its data directory is created, so this key identifies it instead.
    crypto::PublicKey joined_with = {};
};
// Writes the identity file (named `birth`) into the data directory `data`, and creates that directory with mode 0700 if
// it is missing. Fails with Errc::conflict if the directory is not empty, so it never overwrites anything.
[[nodiscard]] Result<void> write_birth(const std::filesystem::path& data, const DataDirIdentity& birth,
                                       std::uint8_t feature_version = 0);
// Checks that the identity file in `data` matches `expected`. Fails with Errc::not_found if the directory or the file
// is missing, Errc::conflict if it belongs to another cluster or replica, and Errc::corrupted if the file is corrupt.
[[nodiscard]] Result<void> check_birth(const std::filesystem::path& data, const DataDirIdentity& expected);
// Reads the identity file (named `birth`) in the data directory `data`, without checking which cluster or replica it
// belongs to.
[[nodiscard]] Result<DataDirIdentity> read_birth(const std::filesystem::path& data);

}  // namespace loyal::config
