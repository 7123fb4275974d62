// Generates the whitespace and byte order mark changes that secret stores, templates and editors make to a text file.
#pragma once

#include <string>
#include <vector>

namespace loyal::test {

// `text` must end with a newline.
inline std::vector<std::string> whitespace_variants(const std::string& text) {
    const auto replacing = [&text](const std::string& from, const std::string& to) {
        std::string changed = text;
        for (auto at = changed.find(from); at != std::string::npos; at = changed.find(from, at + to.size())) {
            changed.replace(at, from.size(), to);
        }
        return changed;
    };
    std::vector<std::string> variants = {
        text.substr(0, text.size() - 1), text + "\n",          "\n" + text, "\xEF\xBB\xBF" + text,
        replacing(" \n", "\n"),          replacing(" ", " \t")};
    for (const char* line_end : {"\r\n", "\r", " \t\n", "\n\n", "\n    ", " "}) {
        variants.push_back(replacing("\n", line_end));
    }
    return variants;
}

}  // namespace loyal::test
