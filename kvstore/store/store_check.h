// Functions for examining an LMDB environment that may be corrupt. LMDB trusts its pages, so a bad page pointer causes
// a SIGSEGV, a SIGBUS or an assertion failure rather than an error. An unverified environment is therefore checked in a
// child process, which can crash without harming the caller.
//
// The functions that fork must be called before the process starts other threads or opens the environment itself. The
// child opens the environment read-only and without LMDB's lock file, so the caller must hold the data directory's
// lock. There is no timeout, because checking a large store on a slow disk takes a long time; progress is reported
// instead.
#pragma once

#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "kvstore/store/store.h"

namespace loyal::kvstore {

// ---- Types and functions for running code in a child process, so that a crash cannot harm the caller
using SendLine = std::function<void(std::string_view line)>;  // Sends one line of text from the child to the parent.
struct ChildEnd {
    bool finished = false;  // True if the child's `work` function returned normally.
    std::string how;        // The signal or exit code that terminated the child process, if it did not finish normally.
};
// Runs the function `work` in a child process. Each line of text that the child sends is passed to the callback
// `on_line` in the parent. Fails with Errc::io if the child cannot be started.
[[nodiscard]] Result<ChildEnd> run_in_child(const std::function<void(const SendLine&)>& work,
                                            const std::function<void(std::string_view)>& on_line);

// ---- Types and functions for checking the page structure of an LMDB environment
struct StoreCheck {
    std::filesystem::path directory;  // The directory of the LMDB environment.
    std::vector<std::string> tables;  // Tables that must all exist, unless the environment has no tables at all.
    // Optional callback, called periodically in the parent with the number of records checked.
    std::function<void(std::uint64_t records)> progress;
    bool look_only = false;  // If true, never modify the data file (see walk_pages).
};
// Checks the page structure in a child process (kvstore/store/page_walk.h); record checksums are not verified. Returns
// a description of the corruption or of the child's crash, or nullopt if the store is intact or empty. Fails with
// Errc::not_found, io or permission if the store cannot be read at all.
[[nodiscard]] Result<std::optional<std::string>> check_store(const StoreCheck& check);
// Like check_store(), but runs in the calling process, for callers that cannot or need not fork.
[[nodiscard]] Result<std::optional<std::string>> check_store_here(const StoreCheck& check);

// Opens an LMDB environment read-only. A missing table appears empty, and every write fails with Errc::permission.
[[nodiscard]] Result<std::unique_ptr<Store>> open_read_only(const std::filesystem::path& directory,
                                                            const std::vector<std::string>& tables);

}  // namespace loyal::kvstore
