// ScratchStore is a temporary LMDB store with the tables of both state formats. Its files are unlinked as soon as they
// are open, so nothing is left behind even if the process crashes.
#pragma once

#include <filesystem>
#include <memory>

#include "kvstore/store/store.h"

namespace loyal::backup {

class ScratchStore {
 public:
    // Creates the store on the file system of the directory `beside`. If `copy_of` names a database file (data.mdb),
    // the store starts as a copy of that file; otherwise it starts empty.
    [[nodiscard]] static Result<std::unique_ptr<ScratchStore>> open(const std::filesystem::path& beside,
                                                                    const std::filesystem::path& copy_of = {});
    ~ScratchStore();
    ScratchStore(const ScratchStore&) = delete;
    ScratchStore& operator=(const ScratchStore&) = delete;

    [[nodiscard]] kvstore::Store& store() const { return *store_; }

 private:
    explicit ScratchStore(std::filesystem::path directory) : directory_(std::move(directory)) {}
    void remove_directory();

    std::filesystem::path directory_;  // Empty once the directory has been removed.
    std::unique_ptr<kvstore::Store> store_;
};

// Returns the directory for the temporary files that are needed to create `target`: `target` itself if it is an
// existing directory, and its parent otherwise.
[[nodiscard]] std::filesystem::path scratch_directory_for(const std::filesystem::path& target);

}  // namespace loyal::backup
