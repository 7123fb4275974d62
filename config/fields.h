// Helpers that read the tables of a TOML file and collect all validation errors. For use inside config/ only.
#pragma once

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <toml++/toml.h>
#include <algorithm>
#include <initializer_list>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "base/nesting.h"
#include "base/text/numbers.h"
#include "config/problem.h"
#include "config/toml_reader.h"
#include "crypto/identity.h"

namespace loyal::config {

// Collects validation errors in the order in which they are found. Only the first error per field is kept, because
// later ones are usually consequences of it.
class Problems {
 public:
    // Records a validation error for the field `key` of `table`. The error gets the line number of the TOML value
    // `node`, or that of the table if `node` is null.
    void add(const toml::table& table, std::string_view key, const toml::node* node, std::string text) {
        if (fields_.emplace(&table, key).second) {
            all_.push_back({(node != nullptr ? *node : table).source().begin.line, std::move(text)});
        }
    }
    void add(Problem problem) { all_.push_back(std::move(problem)); }

    [[nodiscard]] bool has(const toml::table& table, std::string_view key) const {
        return fields_.contains({&table, std::string(key)});
    }
    [[nodiscard]] const std::vector<Problem>& all() const { return all_; }
    [[nodiscard]] std::vector<Problem> by_line() const {
        std::vector<Problem> sorted = all_;
        std::ranges::stable_sort(sorted, [](const auto& a, const auto& b) { return a.line < b.line; });
        return sorted;
    }

    // Parses TOML text. On a syntax error, records it and returns nullopt, because the rest of the text cannot be read.
    [[nodiscard]] std::optional<toml::table> parse(std::string_view text) {
        if (const auto line = line_of_deep_toml_key(text)) {
            add({*line, fmt::format("not TOML, or a key has more than {} dotted parts", toml_key_parts_max)});
            return std::nullopt;
        }
        try {
            return toml::parse(text);
        } catch (const toml::parse_error& error) {
            const toml::source_position at = error.source().begin;
            add({at.line, fmt::format("column {}: not TOML: {}", at.column, error.description())});
        } catch (const std::exception& error) {
            add({0, error.what()});
        }
        return std::nullopt;
    }

    // Returns the table `name`, or an empty table if it is absent.
    [[nodiscard]] const toml::table& section(const toml::table& root, std::string_view name) {
        const auto* node = root.get(name);
        if (node != nullptr && !node->is_table()) {
            add(root, name, node, fmt::format("{}: expected a table, [{}]", name, name));
        }
        return node != nullptr && node->is_table() ? *node->as_table() : absent_;
    }

 private:
    std::vector<Problem> all_;
    std::set<std::pair<const toml::table*, std::string>> fields_;
    toml::table absent_;
};

// Reads one table of a configuration file. It adds the field types of those files to TomlReader, and records all errors
// in Problems.
class Fields : public TomlReader {
 public:
    using Names = std::initializer_list<std::string_view>;

    // `where` names the table in error messages, for example "[cluster]". Any field not listed in `known` is an error.
    Fields(const toml::table& table, const std::string& where, Problems& problems,
           const std::vector<std::string_view>& known)
        : TomlReader(table, where, wording,
                     [&table, &problems](const toml::node* node, std::string_view key, std::string message) {
                         problems.add(table, key, node, std::move(message));
                     }) {
        refuse_unknown(known, "no such field; " + where + " has " + listed(known));
    }

    // Reads a string field that must be one of `words`, and returns its index in that list.
    [[nodiscard]] std::size_t choice(std::string_view key, Names words, const std::optional<std::string>& absent = {}) {
        const auto word = text(key, absent);
        const auto* found = std::ranges::find(words, word);
        if (found == words.end()) {
            refuse(key, fmt::format("\"{}\" is not one of {}", word, listed(words)));
            return 0;
        }
        return static_cast<std::size_t>(found - words.begin());
    }

    template <std::size_t size>
    void base64(std::string_view key, std::array<std::uint8_t, size>& out) {
        const auto bytes = crypto::from_base64(text(key));
        if (!bytes || bytes->size() != size) {
            refuse(key, fmt::format("expected {} bytes in base64", size));
            return;
        }
        std::ranges::copy(*bytes, out.begin());
    }

    // Reads a digest of 64 hexadecimal digits into `out`, which is left unchanged if the field is absent.
    void digest(std::string_view key, crypto::Digest& out) {
        const std::string hex = text(key, "");
        if (!hex.empty() && (!parse_hex(hex, out.bytes) || out.hex() != hex)) {
            refuse(key, "expected the 64 hexadecimal digits that `loyal restore` wrote");
        }
    }

    // Reads a list of at most `count_max` strings. Returns an empty list if the field is absent.
    [[nodiscard]] std::vector<std::string> texts(std::string_view key, std::size_t count_max) {
        const auto* node = find(key, true);
        const auto* list = node == nullptr ? nullptr : node->as_array();
        std::vector<std::string> all;
        if (list != nullptr && list->size() <= count_max && (list->empty() || list->is_homogeneous<std::string>())) {
            for (const auto& item : *list) {
                all.push_back(item.as_string()->get());
            }
        } else if (node != nullptr) {
            refuse(key, fmt::format("expected a list of up to {} strings in quotation marks", count_max));
        }
        return all;
    }

    [[nodiscard]] std::uint8_t rights(std::string_view key) {
        const auto* node = find(key, false);
        const auto* list = node == nullptr ? nullptr : node->as_array();
        if (list == nullptr) {
            refuse(node, key, "expected a list such as [\"read\", \"write\"]");
            return 0;
        }
        std::uint8_t all = 0;
        for (const auto& item : *list) {
            const auto name = item.value_exact<std::string>();
            const auto right = parse_rights(name.value_or(""));
            if (!right || name->size() == 1) {
                refuse(&item, key, "a permission must be \"read\", \"write\", \"admin\", \"auditor\" or \"backup\"");
                return 0;
            }
            all = static_cast<std::uint8_t>(all | *right);
        }
        return all;
    }

 private:
    static constexpr Wording wording{.not_text = "expected a string in quotation marks",
                                     .not_integer = "expected a whole number",
                                     .before_range = "expected"};

    [[nodiscard]] static std::string listed(const std::vector<std::string_view>& names) {
        return fmt::format("{}", fmt::join(names, ", "));
    }
};

}  // namespace loyal::config
