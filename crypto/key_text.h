// Restores the original whitespace of a key file or keyring, which is the form that the file's checksum covers.
#pragma once

#include <cstddef>
#include <memory>
#include <string_view>

namespace loyal::crypto {

class SecretBytes;

// Only the words of the input matter. A word that ends with a colon is a label and starts a line. Each label is
// followed by one space, as is each other word except the last of its line. The text is kept in locked memory.
class CanonicalKeyText {
 public:
    explicit CanonicalKeyText(std::string_view input);
    ~CanonicalKeyText();

    [[nodiscard]] std::string_view text() const;

 private:
    std::unique_ptr<SecretBytes> bytes_;
    std::size_t size_ = 0;
};

}  // namespace loyal::crypto
