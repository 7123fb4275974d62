// The passphrase of a key file or the PIN of a token, and the sources from which a program obtains it.
#pragma once

#include <cstddef>
#include <filesystem>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "base/result.h"

namespace loyal::crypto {

class SecretBytes;

// Holds the text in memory that is locked where the system allows it, and wiped when freed.
class Passphrase {
 public:
    static constexpr std::size_t bytes_max = 1024;  // The limit for a passphrase from a file or a terminal.

    explicit Passphrase(std::string_view text);
    ~Passphrase();
    Passphrase(Passphrase&&) noexcept;
    Passphrase& operator=(Passphrase&&) noexcept;

    [[nodiscard]] std::string_view text() const;

 private:
    std::unique_ptr<SecretBytes> bytes_;
};

// Prompts the user. `what` is, for example, "passphrase of alice.key". Fails with Errc::not_found if there is no user
// to prompt.
using PassphrasePrompt = std::function<Result<Passphrase>(const std::string& what)>;

// The environment variables that name a file with the passphrase of a key file, and with the PIN of a token. They are
// separate because a token locks itself after a few wrong PINs.
inline constexpr const char* passphrase_file_variable = "LOYAL_PASSPHRASE_FILE";
inline constexpr const char* pin_file_variable = "LOYAL_PIN_FILE";

// Returns the first line of a file that is not empty. Fails with Errc::permission if other users can access the file
// (see read_file in base/files.h), and with Errc::invalid_argument if the file is missing or has no such line.
[[nodiscard]] Result<Passphrase> read_passphrase(const std::filesystem::path& file);
// Reads the file that the environment variable `variable` names, or calls `prompt` if the variable is not set. Fails
// with Errc::permission if neither source is available.
[[nodiscard]] Result<Passphrase> obtain_passphrase(const char* variable, const std::string& what,
                                                   const PassphrasePrompt& prompt);

}  // namespace loyal::crypto
