#include "crypto/passphrase.h"

#include <algorithm>
#include <cstdlib>

#include "base/files.h"
#include "crypto/identity_secret.h"

namespace loyal::crypto {

Passphrase::Passphrase(std::string_view text) : bytes_(std::make_unique<SecretBytes>(text.size())) {
    std::ranges::copy(text, bytes_->data());
}
Passphrase::~Passphrase() = default;
Passphrase::Passphrase(Passphrase&&) noexcept = default;
Passphrase& Passphrase::operator=(Passphrase&&) noexcept = default;

std::string_view Passphrase::text() const {
    return text_of(bytes_->span());
}

Result<Passphrase> read_passphrase(const std::filesystem::path& file) {
    SecretBytes buffer(Passphrase::bytes_max);
    const auto size = read_file(file, buffer.span(), Secrecy::owner_only);
    if (!size) {
        return fail(size.error().code == Errc::permission ? Errc::permission : Errc::invalid_argument,
                    "passphrase or PIN file: " + size.error().message);
    }
    std::string_view line = text_of(buffer.span().first(*size));
    while (line.starts_with('\n') || line.starts_with("\r\n")) {
        line.remove_prefix(1);
    }
    line = line.substr(0, line.find('\n'));
    line.remove_suffix(line.ends_with('\r') ? 1 : 0);
    if (line.empty()) {
        return fail(Errc::invalid_argument,
                    "the first line of " + file.string() + " is empty; it must hold the passphrase or PIN");
    }
    return Passphrase(line);
}

Result<Passphrase> obtain_passphrase(const char* variable, const std::string& what, const PassphrasePrompt& prompt) {
    if (const char* file = ::secure_getenv(variable); file != nullptr && *file != '\0') {
        return read_passphrase(file);
    }
    if (prompt) {
        Result<Passphrase> typed = prompt(what);
        if (typed || typed.error().code != Errc::not_found) {
            return typed;
        }
    }
    return fail(Errc::permission, "the " + what + " is required; write it to a file with mode 0600, and set " +
                                      variable + " to the path of that file");
}

}  // namespace loyal::crypto
