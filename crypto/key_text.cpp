#include "crypto/key_text.h"

#include <algorithm>

#include "base/whitespace.h"
#include "crypto/identity_secret.h"

namespace loyal::crypto {

// The text grows by at most one space per label, and by the last newline.
CanonicalKeyText::CanonicalKeyText(std::string_view input)
    : bytes_(std::make_unique<SecretBytes>(2 * input.size() + 2)) {
    const auto append = [this](std::string_view part) {
        std::ranges::copy(part, bytes_->data() + size_);
        size_ += part.size();
    };
    std::string_view open_label;  // The previous word, if it was a label.
    for (std::string_view rest = without_outer_whitespace(input); !rest.empty();) {
        const std::string_view word = rest.substr(0, rest.find_first_of(whitespace_characters));
        rest.remove_prefix(std::min(rest.find_first_not_of(whitespace_characters, word.size()), rest.size()));
        const bool is_label = word.ends_with(':') && open_label != "token:";  // A URI may end with a colon.
        if (size_ > 0 && (is_label || open_label.empty())) {
            append(is_label ? "\n" : " ");
        }
        append(word);
        append(is_label ? " " : "");
        open_label = is_label ? word : std::string_view();
    }
    append("\n");
}

CanonicalKeyText::~CanonicalKeyText() = default;

std::string_view CanonicalKeyText::text() const {
    return text_of(bytes_->span().first(size_));
}

}  // namespace loyal::crypto
