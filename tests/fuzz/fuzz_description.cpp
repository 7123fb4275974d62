// Any text given as a public description is refused with a reason, or says what the one that was signed says.
#include <array>
#include <cstdlib>

#include "config/description.h"
#include "crypto/identity.h"

// The first three bytes say which part of the genuine text the rest takes the place of.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace loyal;
    crypto::initialize();
    static const auto own = crypto::Identity::from_seed({1}), admin = crypto::Identity::from_seed({2});
    static const config::Description genuine{"org-a", own.public_key(), config::address_at("a.example", 7400).value(),
                                             admin.public_key()};
    static const std::string signed_text =
        config::sign_description(genuine, std::array<const crypto::Signer*, 2>{&own, &admin}).value();
    if (size < 3) {
        return 0;
    }
    std::string text = signed_text;
    text.replace((data[0] * std::size_t{256} + data[1]) % text.size(), data[2], text_of({data + 3, size - 3}));
    const auto read = config::parse_description(text);
    if (read ? read->name != genuine.name || read->key != genuine.key || read->address != genuine.address ||
                   read->admin_key != genuine.admin_key || read->nonce != genuine.nonce || read->previous_key
             : read.error().message.empty()) {
        std::abort();
    }
    return 0;
}
