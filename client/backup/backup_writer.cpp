// Implements BackupWriter (backup_file.h), which compresses sections into a backup file and appends the checksum.
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>
#include <zstd.h>

#include <cerrno>
#include <future>
#include <string>
#include <string_view>
#include <utility>

#include "base/assert.h"
#include "base/files.h"
#include "client/backup/backup_file.h"
#include "client/backup/file_io.h"
#include "crypto/canonical.h"
#include "crypto/digest.h"

namespace loyal::backup {

namespace {

// On values that compress little, zstd's default level takes four times as long and saves nothing.
constexpr int compression_level = 1;

}  // namespace

struct BackupWriter::State {
    std::filesystem::path path;
    FileHandle file;
    std::stop_token stop;
    std::unique_ptr<EncryptingWriter> encrypting;  // Null if the backup is not encrypted.
    crypto::Hasher hasher{digest_tag};
    std::unique_ptr<ZSTD_CCtx, decltype(&ZSTD_freeCCtx)> context{ZSTD_createCCtx(), ZSTD_freeCCtx};
    Bytes out;
    std::uint64_t written = 0;
    Bytes section;  // The last one that was added, with its kind and length.
    // The writing of `section`. It uses the other members, so it must be destroyed first.
    std::future<Result<void>> writing;

    [[nodiscard]] Result<void> await_section() { return writing.valid() ? writing.get() : Result<void>(); }
    [[nodiscard]] Result<void> put(ByteView bytes, bool hashed) {
        if (hashed) {
            hasher.update(bytes);
        }
        written += bytes.size();
        return encrypting ? encrypting->write(bytes) : write_all(file.get(), bytes, path);
    }
    [[nodiscard]] Result<void> compress(ByteView bytes, ZSTD_EndDirective directive);
};

Result<void> BackupWriter::State::compress(ByteView bytes, ZSTD_EndDirective directive) {
    ZSTD_inBuffer in{bytes.data(), bytes.size(), 0};
    for (bool more = true; more;) {
        ZSTD_outBuffer to{out.data(), out.size(), 0};
        const std::size_t left = ZSTD_compressStream2(context.get(), &to, &in, directive);
        if (ZSTD_isError(left) != 0U) {
            return fail(Errc::internal, std::string("zstd: ") + ZSTD_getErrorName(left));
        }
        TRY(put(ByteView(out).first(to.pos), true));
        more = directive == ZSTD_e_end ? left != 0 : in.pos < in.size;
    }
    return {};
}

BackupWriter::BackupWriter(std::unique_ptr<State> state) : state_(std::move(state)) {}
BackupWriter::~BackupWriter() = default;

Result<std::unique_ptr<BackupWriter>> BackupWriter::create(int descriptor, const std::filesystem::path& path,
                                                           const Encryption* encryption, std::stop_token stop) {
    auto state = std::make_unique<State>();
    state->path = path;
    state->stop = std::move(stop);
    state->file = FileHandle(::fcntl(descriptor, F_DUPFD_CLOEXEC, 0));
    if (!state->file.valid()) {
        return fail_errno("cannot write", path, errno);
    }
    if (encryption != nullptr) {
        state->encrypting = TRY(EncryptingWriter::begin(state->file.get(), path, *encryption));
    }
    ZSTD_CCtx* context = state->context.get();
    if (context == nullptr || ZSTD_isError(ZSTD_CCtx_setParameter(context, ZSTD_c_checksumFlag, 1)) != 0U ||
        ZSTD_isError(ZSTD_CCtx_setParameter(context, ZSTD_c_compressionLevel, compression_level)) != 0U) {
        return fail(Errc::internal, "cannot initialize zstd");
    }
    state->out.resize(ZSTD_CStreamOutSize());
    TRY(state->put(view_of(file_magic), true));
    return std::unique_ptr<BackupWriter>(new BackupWriter(std::move(state)));
}

Result<void> BackupWriter::add(SectionKind kind, ByteView payload) {
    LOYAL_ASSERT(payload.size() <= section_bytes_max, "a section is at most section_bytes_max long");
    TRY(check_not_canceled(state_->stop));
    TRY(state_->await_section());
    Bytes& section = state_->section;
    section.clear();
    section = crypto::CanonicalWriter(std::move(section)).number(std::to_underlying(kind)).sized(payload).take();
    state_->writing = std::async(launch_policy_for(payload.size()), &State::compress, state_.get(), ByteView(section),
                                 ZSTD_e_continue);
    return {};
}

Result<void> BackupWriter::finish() {
    TRY(state_->await_section());
    TRY(state_->compress({}, ZSTD_e_end));
    const crypto::Digest digest = state_->hasher.finish();
    TRY(state_->put(digest.view(), false));
    if (state_->encrypting) {
        TRY(state_->encrypting->finish());
    }
    // A pipe, socket or device cannot be synced.
    if (struct stat status{}; ::fstat(state_->file.get(), &status) != 0 || S_ISREG(status.st_mode)) {
        TRY(sync_file(state_->file.get(), state_->path));
    }
    state_->file.close();
    return {};
}

std::uint64_t BackupWriter::bytes() const {
    return state_->encrypting ? state_->encrypting->bytes() : state_->written;
}

}  // namespace loyal::backup
