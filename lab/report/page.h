// Pages that need no network: a template, filled with style, data and the one script that may run in it. Pure.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <nlohmann/json_fwd.hpp>

namespace loyal::lab {

using PageParts = std::vector<std::pair<std::string_view, std::string>>;

// Each @NAME@ of `page`; in one pass, so that what is filled in is never looked at for places.
[[nodiscard]] std::string filled(std::string_view page, const PageParts& parts);
// Inside <script>: no byte of it may end the element or begin a comment in it.
[[nodiscard]] std::string for_script(const nlohmann::ordered_json& data);
// Names a script to a Content Security Policy ("script-src"): no other runs, whatever might get into the page.
[[nodiscard]] std::string sha256_base64(std::string_view text);

// `data` is a PageData of lab/player/data.ts.
[[nodiscard]] std::string render_player(const std::string& title, const nlohmann::ordered_json& data);

}  // namespace loyal::lab
