// Implements BackupReader (backup_file.h), which decompresses a backup file section by section.
#include <fcntl.h>
#include <sys/stat.h>
#include <zstd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <future>
#include <string>
#include <utility>

#include "base/files.h"
#include "client/backup/backup_file.h"
#include "client/backup/file_io.h"
#include "client/backup/packed_file.h"
#include "client/backup/snapshot_file.h"
#include "crypto/canonical.h"
#include "crypto/digest.h"

namespace loyal::backup {

namespace {

// Limits the decompression window that a file may demand to 8 MiB. No release's writer needs more than 2 MiB.
constexpr int window_log_max = 23;

}  // namespace

struct BackupReader::State {
    std::filesystem::path path;
    FileHandle file;
    std::unique_ptr<DecryptingReader> decrypting;  // Null if the backup is not encrypted.
    std::uint64_t size = 0;
    std::atomic<std::uint64_t> left = 0;  // compressed bytes that were not read yet
    crypto::Hasher hasher{digest_tag};
    crypto::Digest checksum;
    std::unique_ptr<ZSTD_DCtx, decltype(&ZSTD_freeDCtx)> context{ZSTD_createDCtx(), ZSTD_freeDCtx};
    Bytes in;
    std::size_t in_begin = 0, in_end = 0;
    bool frame_ended = false;
    // The next section, unless the last one was the end or an error. Reading it uses the other members, so it must be
    // destroyed first.
    std::future<Result<Section>> ahead;

    [[nodiscard]] std::unexpected<Error> damaged(const std::string& why) const { return corrupt_backup(path, why); }
    [[nodiscard]] Result<std::size_t> read_plain(std::span<std::uint8_t> out) const {
        return decrypting ? decrypting->read(out) : read_some(file.get(), out, path);
    }
    [[nodiscard]] Result<void> refill();
    // Decompresses some bytes into `to`, after reading more of the file if necessary.
    [[nodiscard]] Result<void> decompress(ZSTD_outBuffer& to);
    // Reads exactly out.size() decompressed bytes.
    [[nodiscard]] Result<void> read(std::span<std::uint8_t> out);
    [[nodiscard]] Result<void> check_end();
    [[nodiscard]] Result<Section> read_section();
};

Result<void> BackupReader::State::refill() {
    const auto wanted = static_cast<std::size_t>(std::min<std::uint64_t>(left, in.size()));
    const auto got = TRY(read_plain(std::span(in).first(wanted)));
    if (got == 0) {
        return damaged("its compressed data is incomplete");
    }
    left -= got;
    in_begin = 0;
    in_end = got;
    hasher.update(ByteView(in).first(got));
    return {};
}

Result<void> BackupReader::State::decompress(ZSTD_outBuffer& to) {
    if (in_begin == in_end) {
        TRY(refill());
    }
    ZSTD_inBuffer from{in.data() + in_begin, in_end - in_begin, 0};
    const std::size_t hint = ZSTD_decompressStream(context.get(), &to, &from);
    if (ZSTD_isError(hint) != 0U) {
        return damaged(std::string("zstd: ") + ZSTD_getErrorName(hint));
    }
    in_begin += from.pos;
    frame_ended = hint == 0;
    return {};
}

Result<void> BackupReader::State::read(std::span<std::uint8_t> out) {
    ZSTD_outBuffer to{out.data(), out.size(), 0};
    while (to.pos < to.size) {
        if (frame_ended) {
            return damaged("a section is incomplete");
        }
        TRY(decompress(to));
    }
    return {};
}

// Checks that the zstd frame stops after the last section and is followed only by the correct checksum.
Result<void> BackupReader::State::check_end() {
    while (!frame_ended) {
        std::uint8_t extra = 0;
        ZSTD_outBuffer to{&extra, 1, 0};
        TRY(decompress(to));
        if (to.pos > 0) {
            return damaged("there is extra data after its last section");
        }
    }
    if (in_begin != in_end || left != 0) {
        return damaged("there is extra data after its last section");
    }
    const auto got = TRY(read_plain(checksum.bytes));
    if (got != checksum.bytes.size() || hasher.finish() != checksum) {
        return damaged("its checksum does not match");
    }
    return {};
}

BackupReader::BackupReader(std::unique_ptr<State> state) : state_(std::move(state)) {}
BackupReader::~BackupReader() = default;

Result<std::unique_ptr<BackupReader>> BackupReader::open(const std::filesystem::path& path,
                                                         const Decryption& decryption) {
    auto state = std::make_unique<State>();
    state->path = path;
    // O_NONBLOCK avoids waiting for a writer if the path is a pipe.
    state->file = FileHandle(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
    struct stat facts{};
    if (!state->file.valid() || ::fstat(state->file.get(), &facts) != 0) {
        return fail_errno("cannot open", path, errno);
    }
    if (!S_ISREG(facts.st_mode)) {
        return fail(Errc::invalid_argument, path.string() + " is not a regular file");
    }
    TRY(check_not_packed(path));
    state->size = static_cast<std::uint64_t>(facts.st_size);
    std::array<std::uint8_t, file_magic.size()> magic{};
    std::size_t got = TRY(state->read_plain(magic));
    std::uint64_t plain_bytes = state->size;
    if (text_of(magic) == snapshot_file_magic) {
        plain_bytes = TRY(check_snapshot_file(state->file.get(), path, state->size));
        got = TRY(state->read_plain(magic));
    } else if (text_of(magic) == encrypted_file_magic) {
        state->decrypting = TRY(DecryptingReader::open(state->file.get(), path, state->size, decryption));
        plain_bytes = state->decrypting->plain_bytes();
        got = TRY(state->read_plain(magic));
    }
    const std::size_t around = file_magic.size() + sizeof(crypto::Digest::bytes);
    if (plain_bytes <= around) {
        return state->damaged("it is only " + std::to_string(state->size) + " bytes long");
    }
    state->left = plain_bytes - around;
    if (got != magic.size() || text_of(magic) != file_magic) {
        return state->damaged("it does not start with the backup file header");
    }
    state->hasher.update(magic);
    if (state->context == nullptr ||
        ZSTD_isError(ZSTD_DCtx_setParameter(state->context.get(), ZSTD_d_windowLogMax, window_log_max)) != 0U) {
        return fail(Errc::internal, "cannot initialize zstd");
    }
    state->in.resize(ZSTD_DStreamInSize());
    state->ahead = std::async(std::launch::deferred, &State::read_section, state.get());
    return std::unique_ptr<BackupReader>(new BackupReader(std::move(state)));
}

Result<Section> BackupReader::State::read_section() {
    std::array<std::uint8_t, 5> head{};
    TRY(read(head));
    crypto::CanonicalReader fields(head);
    const auto kind = fields.number<std::uint8_t>();
    const auto length = fields.number<std::uint32_t>();
    if (kind < std::to_underlying(SectionKind::cluster) || kind > std::to_underlying(SectionKind::versions)) {
        return damaged("unknown section kind " + std::to_string(kind));
    }
    if (length == 0) {  // A few kilobytes would decompress to millions of such sections.
        return damaged("a section is empty");
    }
    if (length > section_bytes_max) {
        return damaged("a section has " + std::to_string(length) + " bytes, but the limit is " +
                       std::to_string(section_bytes_max));
    }
    Section section{static_cast<SectionKind>(kind), Bytes(length)};
    TRY(read(section.payload));
    if (section.kind == SectionKind::end) {
        TRY(check_end());
    }
    return section;
}

Result<Section> BackupReader::next() {
    if (!state_->ahead.valid()) {
        return state_->damaged("attempt to read past its last section");
    }
    Result<Section> section = state_->ahead.get();
    if (section && section->kind != SectionKind::end) {
        state_->ahead = std::async(launch_policy_for(section->payload.size()), &State::read_section, state_.get());
    }
    return section;
}

crypto::Digest BackupReader::checksum() const {
    return state_->checksum;
}

std::uint64_t BackupReader::bytes() const {
    return state_->size;
}

std::vector<crypto::PublicKey> BackupReader::recipients() const {
    return state_->decrypting ? state_->decrypting->recipients() : std::vector<crypto::PublicKey>();
}

double BackupReader::fraction() const {
    return 1.0 - static_cast<double>(state_->left) / static_cast<double>(state_->size);
}

}  // namespace loyal::backup
