#include "lab/report/page.h"

#include <sodium.h>

#include <algorithm>
#include <array>

#include <nlohmann/json.hpp>

#include "lab/report/assets.h"
#include "lab/report/text.h"

namespace loyal::lab {

using Json = nlohmann::ordered_json;

std::string for_script(const Json& data) {
    std::string text;
    for (const char c : data.dump(-1, ' ', false, Json::error_handler_t::replace)) {
        switch (c) {
            case '<': text += "\\u003c"; break;
            case '>': text += "\\u003e"; break;
            case '&': text += "\\u0026"; break;
            default: text.push_back(c);
        }
    }
    return text;
}

std::string sha256_base64(std::string_view text) {
    std::array<unsigned char, crypto_hash_sha256_BYTES> hash{};
    crypto_hash_sha256(hash.data(), reinterpret_cast<const unsigned char*>(text.data()), text.size());
    std::array<char, sodium_base64_ENCODED_LEN(crypto_hash_sha256_BYTES, sodium_base64_VARIANT_ORIGINAL)> coded{};
    return sodium_bin2base64(coded.data(), coded.size(), hash.data(), hash.size(), sodium_base64_VARIANT_ORIGINAL);
}

std::string filled(std::string_view page, const PageParts& parts) {
    std::string text;
    for (std::size_t at = page.find('@'); at != std::string_view::npos; at = page.find('@')) {
        text += page.substr(0, at);
        page.remove_prefix(at + 1);
        const auto part = std::ranges::find_if(parts, [page](const auto& each) {
            return page.starts_with(each.first) && page.substr(each.first.size()).starts_with('@');
        });
        if (part == parts.end()) {
            text.push_back('@');
        } else {
            text += part->second;
            page.remove_prefix(part->first.size() + 1);
        }
    }
    return text.append(page);
}

std::string render_player(const std::string& title, const Json& data) {
    return filled(player_page, {{"TITLE", html(title)},
                                {"STYLE", std::string(player_style)},
                                {"SCRIPT_HASH", sha256_base64(player_script)},
                                {"DATA", for_script(data)},
                                {"SCRIPT", std::string(player_script)}});
}

}  // namespace loyal::lab
