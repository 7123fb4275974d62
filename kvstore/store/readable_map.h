// ReadableMap makes unreadable pages of a memory-mapped file read as zeros instead of killing the process with SIGBUS.
// Zeros never pass a record's checksum (crypto/checksum.h), so an unreadable sector is detected and repaired like any
// other corrupt record.
//
// One process-wide SIGBUS handler serves all registered maps. A SIGBUS at any other address goes to the previous
// handler. The class is thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>

namespace loyal::kvstore {

class ReadableMap {
 public:
    // Registers a mapping of the whole of `file` that starts at `begin`. The file must stay open for the object's
    // lifetime.
    ReadableMap(const void* begin, std::size_t bytes, int file);
    ReadableMap(const ReadableMap&) = delete;
    ReadableMap& operator=(const ReadableMap&) = delete;
    // The object must be destroyed before the file is unmapped.
    ~ReadableMap();

    // Unreadable pages of the map are replaced by pages of zeros. This method maps them to the file again, so that the
    // next access retries the disk. Call it after writing the file.
    void look_again();
    // Returns true if any unreadable page is currently replaced by zeros.
    [[nodiscard]] bool has_zeros() const;
    // Returns true if the map ends within this range, whose remainder is then not protected.
    [[nodiscard]] bool ends_within(const void* begin, std::size_t bytes) const;

    struct Place;

 private:
    Place* place_ = nullptr;
};

}  // namespace loyal::kvstore
