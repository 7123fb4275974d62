// The backup file format. A backup holds one consistent state of a cluster and the signatures that prove it
// (docs/operate/backup.md).
//
// The file consists of a magic string, a compressed stream of sections, and a 32-byte checksum; H(tag, data) is a
// tagged hash. The list below gives each section's kind number, name and payload.
//
//   "LKVBACK1" | zstd stream of sections | H("backup", all bytes before) 32
//   section = kind u8 | length u32 | payload (never empty), in this order:
//     1 cluster   the text of cluster.toml (public)
//     6 handovers a batch of epoch-change certificates (Membership::epoch_certificates_from), repeated until they reach
//                 the epoch of the backup; absent in epoch 0
//     2 proof     a canonical CheckpointProof; or 5 snapshot: a kvstore::SnapshotProof
//     for a state of format 2:
//       3 records       a batch of state records (kvstore::encode_records), repeated; all are in Merkle tree order
//     for a state of format 3 (tree_sections.h):
//       7 tree_records  a batch of records, repeated; all are in the order of table and key
//       8 versions      a batch of versions, repeated; all are in the order of their IDs
//     4 end       the number of records and versions, u64
//
// BackupReader is the only reader, and it treats the file as untrusted: it checks each section's length before
// allocating. The file is known to be intact only once next() has returned the end section. Compression is Zstandard
// (RFC 8878). An encrypted backup (encrypted_file.h) and a gateway's snapshot (snapshot_file.h) wrap this whole file.
//
// Each object must be used by one thread only. Errors: Errc::corrupted (the file is corrupt, truncated or not a
// backup), disk_full, io, not_found, conflict.
#pragma once

#include <cstdint>
#include <filesystem>
#include <memory>
#include <optional>
#include <stop_token>

#include "base/bytes.h"
#include "base/result.h"
#include "client/backup/encrypted_file.h"
#include "crypto/digest.h"

namespace loyal::backup {

enum class SectionKind : std::uint8_t {
    cluster = 1,
    proof = 2,
    records = 3,
    end = 4,
    snapshot = 5,
    epoch_certificates = 6,
    tree_records = 7,
    versions = 8,
};
inline constexpr std::size_t section_bytes_max = std::size_t{4} << 20;

struct Section {
    SectionKind kind = SectionKind::end;
    Bytes payload;
};

class BackupWriter {
 public:
    // Writes to a duplicate of `descriptor`, encrypted unless `encryption` is null. `path` appears only in error
    // messages. add() fails once `stop` is signalled.
    [[nodiscard]] static Result<std::unique_ptr<BackupWriter>> create(int descriptor, const std::filesystem::path& path,
                                                                      const Encryption* encryption = nullptr,
                                                                      std::stop_token stop = {});
    ~BackupWriter();
    BackupWriter(const BackupWriter&) = delete;
    BackupWriter& operator=(const BackupWriter&) = delete;

    // The section may be written in the background, so the next add() or finish() returns its error.
    [[nodiscard]] Result<void> add(SectionKind kind, ByteView payload);
    // Writes the checksum, syncs the file and closes the duplicate.
    [[nodiscard]] Result<void> finish();
    [[nodiscard]] std::uint64_t bytes() const;  // Returns the size of the file, after finish().

 private:
    struct State;
    explicit BackupWriter(std::unique_ptr<State> state);
    std::unique_ptr<State> state_;
};

class BackupReader {
 public:
    // Fails with Errc::permission if the file is encrypted and `decryption` has no key for it, and as
    // check_not_packed() does.
    [[nodiscard]] static Result<std::unique_ptr<BackupReader>> open(const std::filesystem::path& path,
                                                                    const Decryption& decryption = {});
    ~BackupReader();
    BackupReader(const BackupReader&) = delete;
    BackupReader& operator=(const BackupReader&) = delete;

    // Returns the next section. Returns the end section only after verifying the checksum of the whole file and that no
    // data follows it. After a large section, the following one is read in the background.
    [[nodiscard]] Result<Section> next();
    [[nodiscard]] std::uint64_t bytes() const;  // Returns the size of the file.
    [[nodiscard]] double fraction() const;      // Returns the fraction of the file read so far.
    // Returns the verified checksum of the file, after next() has returned the end section.
    [[nodiscard]] crypto::Digest checksum() const;
    // Returns the public keys to which the file is encrypted, or an empty list if it is not encrypted.
    [[nodiscard]] std::vector<crypto::PublicKey> recipients() const;

 private:
    struct State;
    explicit BackupReader(std::unique_ptr<State> state);
    std::unique_ptr<State> state_;
};

}  // namespace loyal::backup
