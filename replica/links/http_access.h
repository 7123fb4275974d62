// HttpAccess holds the TLS and authentication settings of the HTTP port. It is immutable once built.
#pragma once

#include <optional>

#include "crypto/digest.h"
#include "net/tls.h"

namespace loyal::replica {

struct HttpAccess {
    std::shared_ptr<const net::TlsContext> tls;  // Null for plain HTTP.
    // True if a valid TLS client certificate authenticates an HTTP caller. The bearer token is the alternative. If
    // neither is configured, the HTTP port requires no authentication.
    bool takes_certificates = false;
    std::optional<crypto::Digest> token;
    bool keeps_login = false;  // True after a refused reload, which may end every credential but never opens the port.

    [[nodiscard]] bool has_login() const { return takes_certificates || token || keeps_login; }
    [[nodiscard]] static crypto::Digest digest_of_token(std::string_view text) {
        return crypto::digest_of("http token", view_of(text));
    }
};

}  // namespace loyal::replica
