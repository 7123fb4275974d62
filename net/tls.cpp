#include "net/tls.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <ctime>
#include <new>
#include <system_error>
#include <utility>

#include "base/files.h"

namespace loyal::net {
namespace {

constexpr long client_chain_bytes_max = 32L << 10U;
constexpr std::uintmax_t pem_file_bytes_max = 16U << 20U;
// A file that is rewritten in place is empty for a moment, which must not close the connections of all clients.
constexpr std::chrono::seconds authorities_settle_time(1);

std::unexpected<Error> unfit_file(const std::filesystem::path& file, const std::string& what) {
    const unsigned long error = ERR_get_error();
    const char* reason = ERR_reason_error_string(error);
    ERR_clear_error();
    const std::string why = ERR_SYSTEM_ERROR(error) ? std::generic_category().message(ERR_GET_REASON(error))
                            : reason != nullptr     ? reason
                                                    : "unrecognized content";
    return fail(Errc::invalid_argument, file.string() + " cannot be read as " + what + " in PEM format: " + why);
}

std::int64_t end_of(const X509* certificate) {
    std::tm end{};
    return ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &end) == 1 ? ::timegm(&end) : 0;
}

STACK_OF(X509) * chain_of(SSL_CTX* context) {
    STACK_OF(X509)* chain = nullptr;
    SSL_CTX_get0_chain_certs(context, &chain);  // NOLINT(bugprone-multi-level-*): OpenSSL's macro
    return chain;
}

// Returns 0 if `file` is not a readable regular file.
std::size_t checksum_of(const std::filesystem::path& file) {
    std::error_code error;
    const std::uintmax_t size = std::filesystem::file_size(file, error);
    if (error || size > pem_file_bytes_max) {
        return 0;
    }
    Bytes content(size);
    const bool is_read = read_file(file, content, Secrecy::open_to_all).has_value();
    const std::size_t checksum = is_read ? std::hash<std::string_view>()(text_of(content)) | 1U : 0;
    OPENSSL_cleanse(content.data(), content.size());
    return checksum;
}

}  // namespace

TlsContext::TlsContext() : context_(SSL_CTX_new(TLS_server_method()), SSL_CTX_free) {
    if (!context_) {
        throw std::bad_alloc();
    }
    SSL_CTX_set_min_proto_version(get(), TLS1_2_VERSION);
    SSL_CTX_set_options(get(), SSL_OP_NO_RENEGOTIATION);
    SSL_CTX_set_max_cert_list(get(), client_chain_bytes_max);
    SSL_CTX_set_default_passwd_cb(get(), [](char*, int, int, void*) { return -1; });  // Never prompt for a passphrase.
}

Result<std::shared_ptr<const TlsContext>> TlsContext::load(const std::filesystem::path& certificate,
                                                           const std::filesystem::path& key,
                                                           const std::filesystem::path& authorities,
                                                           ClientCertificate wanted) {
    TlsContext tls;
    TRY(tls.use_certificate(certificate));
    TRY(tls.use_key(key));
    if (!authorities.empty()) {
        TRY(tls.verify_clients(authorities, wanted));
    }
    return std::make_shared<const TlsContext>(std::move(tls));
}

void TlsContext::remember(File which, const std::filesystem::path& file) {
    files_[which] = file;
    checksums_[which] = checksum_of(file);
}

TlsContext::Checksums TlsContext::checksums_on_disk() const {
    Checksums checksums{};
    std::ranges::transform(files_, checksums.begin(), checksum_of);
    return checksums;
}

Result<void> TlsContext::use_certificate(const std::filesystem::path& file) {
    remember(certificate_file, file);
    ERR_clear_error();  // OpenSSL would mistake an earlier error on this thread for a problem with the file.
    if (SSL_CTX_use_certificate_chain_file(get(), file.c_str()) != 1) {
        return unfit_file(file, "a certificate");
    }
    return {};
}

Result<void> TlsContext::use_key(const std::filesystem::path& file) {
    remember(key_file, file);
    const bool has_certificate = SSL_CTX_get0_certificate(get()) != nullptr;
    if (SSL_CTX_use_PrivateKey_file(get(), file.c_str(), SSL_FILETYPE_PEM) != 1 ||
        (has_certificate && SSL_CTX_check_private_key(get()) != 1)) {
        return unfit_file(file, "the certificate's private key");
    }
    return {};
}

Result<void> TlsContext::verify_clients(const std::filesystem::path& authorities, ClientCertificate wanted) {
    remember(authorities_file, authorities);
    demand_certificates(wanted);
    if (SSL_CTX_load_verify_locations(get(), authorities.c_str(), nullptr) != 1) {
        return unfit_file(authorities, "a CA certificate");
    }
    return {};
}

void TlsContext::demand_certificates(ClientCertificate wanted) {
    wanted_ = wanted;
    X509_STORE_set_flags(SSL_CTX_get_cert_store(get()), X509_V_FLAG_PARTIAL_CHAIN);
    // A resumed session lacks the client's chain, which trusts_client() needs after a reload.
    SSL_CTX_set_options(get(), SSL_OP_NO_TICKET);
    SSL_CTX_set_num_tickets(get(), 0);
    SSL_CTX_set_session_cache_mode(get(), SSL_SESS_CACHE_OFF);
    const int strictly = wanted == ClientCertificate::required ? SSL_VERIFY_FAIL_IF_NO_PEER_CERT : 0;
    SSL_CTX_set_verify(get(), SSL_VERIFY_PEER | strictly, nullptr);
}

std::shared_ptr<const TlsContext> TlsContext::with_authorities(const std::filesystem::path& authorities,
                                                               ClientCertificate wanted) const {
    TlsContext tls;
    tls.files_ = files_;
    tls.checksums_ = checksums_;
    tls.is_partial_ = true;
    tls.remember(authorities_file, authorities);
    tls.demand_certificates(wanted);
    ERR_clear_error();
    const auto load_authorities = [&] {
        return tls.checksums_[authorities_file] != 0 &&  // OpenSSL would block on a named pipe.
               (SSL_CTX_load_verify_locations(tls.get(), authorities.c_str(), nullptr) == 1 ||
                ERR_GET_REASON(ERR_peek_error()) == X509_R_NO_CERTIFICATE_OR_CRL_FOUND);
    };
    const bool is_loaded = (authorities.empty() || load_authorities()) &&
                           SSL_CTX_use_cert_and_key(tls.get(), SSL_CTX_get0_certificate(get()),
                                                    SSL_CTX_get0_privatekey(get()), chain_of(get()), 1) == 1;
    ERR_clear_error();
    return is_loaded ? std::make_shared<const TlsContext>(std::move(tls)) : nullptr;
}

std::int64_t TlsContext::expiry() const {
    std::int64_t first = end_of(SSL_CTX_get0_certificate(get()));
    const STACK_OF(X509)* const chain = chain_of(get());
    for (int i = 0; i < sk_X509_num(chain); ++i) {
        first = std::min(first, end_of(sk_X509_value(chain, i)));
    }
    return first;
}

bool TlsContext::trusts_client(const ssl_st* session) const {
    X509* const certificate = SSL_get0_peer_certificate(session);
    if (certificate == nullptr || SSL_get_SSL_CTX(session) == get()) {
        return true;
    }
    const std::unique_ptr<X509_STORE_CTX, void (*)(X509_STORE_CTX*)> check(X509_STORE_CTX_new(), X509_STORE_CTX_free);
    bool is_trusted = false;
    if (check && X509_STORE_CTX_init(check.get(), SSL_CTX_get_cert_store(get()), certificate,
                                     SSL_get_peer_cert_chain(session)) == 1) {
        // An open connection may outlive its certificate, with or without a reload.
        X509_STORE_CTX_set_flags(check.get(), X509_V_FLAG_NO_CHECK_TIME);
        is_trusted = X509_verify_cert(check.get()) == 1;
    }
    ERR_clear_error();
    return is_trusted;
}

std::shared_ptr<const TlsContext> TlsReloader::poll(const TlsContext* current) {
    const TlsContext::Checksums on_disk = current != nullptr ? current->checksums_on_disk() : TlsContext::Checksums{};
    if (current == nullptr || (on_disk == current->checksums_ && !current->is_partial_)) {
        refused_.reset();
        has_failed_ = false;
        return nullptr;
    }
    if (refused_ == on_disk) {
        return load_authorities_if_due(*current, on_disk[TlsContext::authorities_file]);
    }
    const auto& files = current->files_;
    const auto load = [&]() -> Result<std::shared_ptr<const TlsContext>> {
        for (std::size_t i = 0; i < files.size(); ++i) {
            if (!files[i].empty() && on_disk[i] == 0) {  // OpenSSL would block on a named pipe.
                return fail(Errc::invalid_argument, files[i].string() + " is missing or is not a readable file");
            }
        }
        return TlsContext::load(files[TlsContext::certificate_file], files[TlsContext::key_file],
                                files[TlsContext::authorities_file], current->wanted_);
    };
    const Result<std::shared_ptr<const TlsContext>> next = load();
    if (current->checksums_on_disk() != on_disk) {
        return nullptr;  // The files changed while they were being loaded. The next poll tries again.
    }
    has_failed_ = !next;
    if (next) {
        refused_.reset();
        spdlog::info("event=tls_reloaded certificate={:?}", files[TlsContext::certificate_file].string());
        return *next;
    }
    refused_ = on_disk;
    authorities_due_ = std::chrono::steady_clock::now() + authorities_settle_time;
    spdlog::warn("event=tls_reload_failed why={:?}",
                 next.error().message + "; the previous certificate and key stay in use");
    return nullptr;
}

std::shared_ptr<const TlsContext> TlsReloader::load_authorities_if_due(const TlsContext& current, std::size_t settled) {
    constexpr TlsContext::File file = TlsContext::authorities_file;
    if (settled == current.checksums_[file] || !authorities_due_ ||
        std::chrono::steady_clock::now() < *authorities_due_) {
        return nullptr;
    }
    authorities_due_.reset();
    auto next = current.with_authorities(current.files_[file], current.wanted_);
    if (!next || checksum_of(current.files_[file]) != settled) {
        return nullptr;
    }
    spdlog::info("event=tls_authorities_reloaded file={:?}", current.files_[file].string());
    return next;
}

}  // namespace loyal::net
