#include "client/backup/snapshot_file.h"

#include <sodium.h>

#include <algorithm>

#include "client/backup/file_io.h"
#include "crypto/canonical.h"

namespace loyal::backup {
namespace {

constexpr std::size_t snapshot_chunk_bytes = 128U << 10U, snapshot_sector_bytes = 512;
constexpr std::size_t snapshot_hash_bytes = crypto_hash_sha256_BYTES;

class SnapshotHash {
 public:
    SnapshotHash() { crypto_hash_sha256_init(&state_); }
    void add(ByteView bytes) { crypto_hash_sha256_update(&state_, bytes.data(), bytes.size()); }
    [[nodiscard]] Bytes finish() {
        Bytes hash(snapshot_hash_bytes);
        crypto_hash_sha256_final(&state_, hash.data());
        return hash;
    }

 private:
    crypto_hash_sha256_state state_{};
};

// Returns the bytes between the backup and the hash.
Bytes snapshot_trailer_for(std::uint64_t backup_bytes) {
    const std::uint64_t used =
        (snapshot_file_magic.size() + backup_bytes + sizeof(backup_bytes)) % snapshot_sector_bytes;
    crypto::CanonicalWriter trailer;
    trailer.raw(Bytes((snapshot_sector_bytes - used) % snapshot_sector_bytes)).number(backup_bytes);
    return trailer.take();
}

// Reads from `begin` to `end`, but at most one chunk.
Result<Bytes> read_snapshot_chunk(int file, const std::filesystem::path& path, std::uint64_t begin, std::uint64_t end) {
    Bytes chunk(std::min<std::uint64_t>(end - begin, snapshot_chunk_bytes));
    const std::size_t got = TRY(read_some(file, chunk, path, begin));
    if (got != chunk.size()) {
        return corrupt_backup(path, "it ends too early");
    }
    return chunk;
}

}  // namespace

Result<TakeReport> send_snapshot_file(TakeOptions options, Source& source,
                                      const std::function<Result<void>(SnapshotChunk)>& send) {
    const FileHandle file = TRY(create_unlinked_file(options.path));
    options.stream = file.get();
    TakeReport report = TRY(take_backup(options, source));
    const auto proceed = [&options](const auto&...) { return check_not_canceled(options.stop); };
    const BackupFacts facts = TRY(verify_backup("/proc/self/fd/" + std::to_string(file.get()), proceed, {}, proceed));

    const Bytes trailer = snapshot_trailer_for(facts.file_bytes);
    report.file_bytes = snapshot_file_magic.size() + facts.file_bytes + trailer.size() + snapshot_hash_bytes;
    std::uint64_t remaining = report.file_bytes;
    SnapshotHash hash;
    const auto send_hashed = [&](Bytes bytes) {
        hash.add(bytes);
        remaining -= bytes.size();
        return send({std::move(bytes), remaining, facts.meta.revision});
    };
    TRY(send_hashed(bytes_of(snapshot_file_magic)));
    for (std::uint64_t at = 0; at < facts.file_bytes; at += snapshot_chunk_bytes) {
        TRY(read_snapshot_chunk(file.get(), options.path, at, facts.file_bytes).and_then(send_hashed));
    }
    TRY(send_hashed(trailer));
    TRY(send({hash.finish(), 0, facts.meta.revision}));
    return report;
}

Result<std::uint64_t> check_snapshot_file(int file, const std::filesystem::path& path, std::uint64_t file_bytes) {
    if (file_bytes < snapshot_sector_bytes || file_bytes % snapshot_sector_bytes != snapshot_hash_bytes) {
        return corrupt_backup(path, "it does not have the size of a complete snapshot");
    }
    const std::uint64_t hashed_bytes = file_bytes - snapshot_hash_bytes;
    const Bytes tail = TRY(read_snapshot_chunk(file, path, hashed_bytes - sizeof(std::uint64_t), file_bytes));
    crypto::CanonicalReader in(tail);
    const auto backup_bytes = in.number<std::uint64_t>();
    if (backup_bytes > hashed_bytes ||
        snapshot_file_magic.size() + backup_bytes + snapshot_trailer_for(backup_bytes).size() != hashed_bytes) {
        return corrupt_backup(path, "its size differs from the size that it records");
    }
    SnapshotHash hash;
    for (std::uint64_t at = 0; at < hashed_bytes; at += snapshot_chunk_bytes) {
        const Bytes chunk = TRY(read_snapshot_chunk(file, path, at, hashed_bytes));
        hash.add(chunk);
    }
    if (!std::ranges::equal(hash.finish(), in.raw(snapshot_hash_bytes))) {
        return corrupt_backup(path, "its SHA-256 checksum does not match");
    }
    return backup_bytes;
}

}  // namespace loyal::backup
