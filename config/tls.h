// A server's side of TLS, from files in PEM (OpenSSL): for the gateway, and for a replica's HTTP port.
#pragma once

#include <cstdint>
#include <filesystem>
#include <memory>

#include "base/result.h"

struct ssl_ctx_st;

namespace loyal::config {

// TLS 1.2 and later. Errors are Errc::invalid_argument, and name the file. Once it is set up, any thread may use it.
class TlsContext {
 public:
    TlsContext();

    // The server's first, then its chain.
    [[nodiscard]] Result<void> use_certificate(const std::filesystem::path& file);
    // After the certificate; without a passphrase.
    [[nodiscard]] Result<void> use_key(const std::filesystem::path& file);
    enum class ClientCertificate : std::uint8_t { required, if_shown };
    // A certificate that none of these authorities has signed ends the handshake.
    [[nodiscard]] Result<void> verify_clients(const std::filesystem::path& authorities, ClientCertificate wanted);

    // Seconds since 1970 at which the first certificate of the chain ends. Entry: there is one.
    [[nodiscard]] std::int64_t expiry() const;
    [[nodiscard]] ssl_ctx_st* get() const { return context_.get(); }
    [[nodiscard]] ssl_ctx_st* release() { return context_.release(); }

 private:
    std::unique_ptr<ssl_ctx_st, void (*)(ssl_ctx_st*)> context_;
};

}  // namespace loyal::config
