// Reports the values of a range that the client could not decrypt (docs/develop/encryption.md#errors).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "base/safe_text.h"
#include "cli/command.h"
#include "crypto/encrypted_value.h"

namespace loyal::cli {

class UndecryptableValues {
 public:
    explicit UndecryptableValues(const Globals& globals)
        : is_raw_(globals.raw_values), has_keyring_(!globals.keyring.empty()) {}

    // Returns true, and prints a warning, if `value` stands for a value that cannot be decrypted.
    bool note(ByteView key, ByteView value) {
        if (is_raw_ || !crypto::is_undecryptable_placeholder(value)) {
            return false;
        }
        ++count_;
        print_error(fmt::format("warning: the value of {} cannot be decrypted{}\n", quoted_key(text_of(key)),
                                has_keyring_ ? "" : ", because no keyring was given"));
        return true;
    }

    void remove_from(std::vector<kvstore::Item>& items) {
        std::erase_if(items, [this](const kvstore::Item& item) { return note(item.key, item.value); });
    }

    // Fails if a value was noted. Call it after all other keys have been written.
    [[nodiscard]] Answer<void> check() const {
        if (count_ == 0) {
            return {};
        }
        return refuse(Exit::integrity, "cannot_decrypt",
                      fmt::format("the output lacks the keys whose values cannot be decrypted ({}); {}, or read the "
                                  "stored bytes (--raw-values)",
                                  count_,
                                  has_keyring_ ? "run `loyal get KEY` to see the cause"
                                               : "no keyring was given, so use their keyring (--keyring)"));
    }

 private:
    bool is_raw_;
    bool has_keyring_;
    std::uint64_t count_ = 0;
};

}  // namespace loyal::cli
