// Who may use the HTTP port. Immutable.
#pragma once

#include <optional>

#include "config/tls.h"
#include "crypto/digest.h"

namespace loyal::replica {

struct HttpAccess {
    std::optional<config::TlsContext> tls;
    // Either of these lets a caller in; without both, anybody is.
    bool takes_certificates = false;
    std::optional<crypto::Digest> token;

    [[nodiscard]] bool has_login() const { return takes_certificates || token; }
    [[nodiscard]] static crypto::Digest digest_of_token(std::string_view text) {
        return crypto::digest_of("http token", view_of(text));
    }
};

}  // namespace loyal::replica
