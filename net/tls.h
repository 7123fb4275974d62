// Server-side TLS setup from PEM files, and its reloading, using OpenSSL. The gateway and a replica's HTTP port use it.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <optional>

#include "base/result.h"

struct ssl_ctx_st;
struct ssl_st;

namespace loyal::net {

// An OpenSSL server context for TLS 1.2 and later. Its methods fail with Errc::invalid_argument and name the offending
// file. Once it is set up, any thread may use it.
class TlsContext {
 public:
    enum class ClientCertificate : std::uint8_t { required, if_shown };

    TlsContext();
    // Creates a context and performs the three steps below. If `authorities` is empty, clients need no certificate.
    [[nodiscard]] static Result<std::shared_ptr<const TlsContext>> load(const std::filesystem::path& certificate,
                                                                        const std::filesystem::path& key,
                                                                        const std::filesystem::path& authorities,
                                                                        ClientCertificate wanted);

    // Loads a PEM file that holds the server's certificate, followed by its chain.
    [[nodiscard]] Result<void> use_certificate(const std::filesystem::path& file);
    // Loads the private key, which must not have a passphrase. Call it after use_certificate().
    [[nodiscard]] Result<void> use_key(const std::filesystem::path& file);
    // Enables client certificate verification. The handshake fails if the client's certificate is not signed by one of
    // the CAs in the file `authorities`. An intermediate CA is trusted without its root. Sessions cannot be resumed.
    [[nodiscard]] Result<void> verify_clients(const std::filesystem::path& authorities, ClientCertificate wanted);

    // Returns a context with the same certificate and key that trusts only the CAs in the file `authorities`. It trusts
    // no client if that path is empty, or if the file has no certificate. Returns null if the file is unreadable or
    // malformed.
    [[nodiscard]] std::shared_ptr<const TlsContext> with_authorities(const std::filesystem::path& authorities,
                                                                     ClientCertificate wanted) const;

    // Returns the earliest expiry time in the certificate chain, in seconds since 1970. A certificate must have been
    // loaded.
    [[nodiscard]] std::int64_t expiry() const;
    // Returns false if the client of an established `session` was accepted under an earlier context, with a certificate
    // that does not chain to this context's authorities.
    [[nodiscard]] bool trusts_client(const ssl_st* session) const;
    [[nodiscard]] ssl_ctx_st* get() const { return context_.get(); }

 private:
    friend class TlsReloader;
    enum File : std::uint8_t { certificate_file, key_file, authorities_file, file_count };
    using Checksums = std::array<std::size_t, file_count>;

    void demand_certificates(ClientCertificate wanted);
    void remember(File which, const std::filesystem::path& file);
    [[nodiscard]] Checksums checksums_on_disk() const;

    std::unique_ptr<ssl_ctx_st, void (*)(ssl_ctx_st*)> context_;
    std::array<std::filesystem::path, file_count> files_;
    Checksums checksums_{};  // Of the files' contents just before they were loaded.
    ClientCertificate wanted_ = ClientCertificate::required;
    bool is_partial_ = false;  // True if with_authorities() made it. Its files may then not be loadable as they are.
};

// Loads a context's files again when their contents change. It therefore does not matter whether a file is rewritten,
// renamed or reached through a new symbolic link.
class TlsReloader {
 public:
    // Returns the context that replaces `current`. Returns null if `current` is null, if its files are unchanged, or if
    // they cannot be loaded. If that failure lasts, changed authorities are loaded alone, so that a removed CA does not
    // stay trusted. Logs each reload, and logs a failure once for each state of the files.
    [[nodiscard]] std::shared_ptr<const TlsContext> poll(const TlsContext* current);
    // Returns true if the last poll() found changed files that it could not load. Callable from any thread.
    [[nodiscard]] bool has_failed() const { return has_failed_; }

 private:
    // `settled` is the checksum that the file of the authorities has had since the failure.
    [[nodiscard]] std::shared_ptr<const TlsContext> load_authorities_if_due(const TlsContext& current,
                                                                            std::size_t settled);

    std::optional<TlsContext::Checksums> refused_;
    std::optional<std::chrono::steady_clock::time_point> authorities_due_;  // Valid while `refused_` is set.
    std::atomic<bool> has_failed_{false};
};

}  // namespace loyal::net
