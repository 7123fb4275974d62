// Inside config/ only: reads the tables of a TOML file, and collects everything that is wrong with them.
#pragma once

#include <fmt/format.h>

#include <toml++/toml.h>
#include <algorithm>
#include <charconv>
#include <initializer_list>
#include <optional>
#include <set>
#include <utility>

#include "config/problem.h"
#include "crypto/identity.h"

namespace loyal::config {

// In the order in which they are found, and one a field: what else is wrong with it follows from that.
class Problems {
 public:
    // Without `node` it is put at the table's line.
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
        std::stable_sort(sorted.begin(), sorted.end(), [](const auto& a, const auto& b) { return a.line < b.line; });
        return sorted;
    }

    // Nothing behind a mistake of syntax can be read.
    [[nodiscard]] std::optional<toml::table> parse(std::string_view text) {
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

    // An absent table reads as an empty one.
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

// The fields of one table. One that is wrong reads as its default, so that a caller takes all fields and looks at the
// problems once.
class Fields {
 public:
    using Names = std::initializer_list<std::string_view>;

    // `where` is "[cluster]". Whatever is not among `known` is an error.
    Fields(const toml::table& table, std::string where, Problems& problems, Names known)
        : table_(table), where_(std::move(where)), problems_(problems) {
        for (const auto& [key, node] : table_) {
            if (std::find(known.begin(), known.end(), key.str()) == known.end()) {
                refuse(&node, key.str(), "no such field; " + where_ + " has " + listed(known));
            }
        }
    }

    [[nodiscard]] std::string text(std::string_view key, const std::optional<std::string>& absent = {}) {
        const auto* node = find(key, absent.has_value());
        if (node == nullptr) {
            return absent.value_or("");
        }
        const auto value = node->value_exact<std::string>();
        if (!value) {
            refuse(node, key, "expected a text in quotation marks");
        }
        return value.value_or(absent.value_or(""));
    }

    template <class T>
    [[nodiscard]] T number(std::string_view key, std::uint64_t min, std::uint64_t max, std::optional<T> absent = {}) {
        const toml::node* node = find(key, absent.has_value());
        if (node == nullptr) {
            return absent.value_or(T{});
        }
        const auto value = node->value_exact<std::int64_t>();
        if (!value) {
            refuse(node, key, "expected a whole number");
            return absent.value_or(T{});
        }
        if (*value < 0 || static_cast<std::uint64_t>(*value) < min || static_cast<std::uint64_t>(*value) > max) {
            refuse(node, key, fmt::format("{} is out of range; give {} to {}", *value, min, max));
            return absent.value_or(T{});
        }
        return static_cast<T>(*value);
    }

    // A number with or without a fraction.
    [[nodiscard]] double real(std::string_view key, double min, double max, double absent) {
        const toml::node* node = find(key, true);
        if (node == nullptr) {
            return absent;
        }
        const auto value = node->is_number() ? node->value<double>() : std::nullopt;
        if (!value) {
            refuse(node, key, "expected a number");
            return absent;
        }
        if (!(*value >= min && *value <= max)) {
            refuse(node, key, fmt::format("{} is out of range; give {} to {}", *value, min, max));
            return absent;
        }
        return *value;
    }

    [[nodiscard]] bool flag(std::string_view key, bool absent) {
        const auto* node = find(key, true);
        if (node == nullptr) {
            return absent;
        }
        const auto value = node->value_exact<bool>();
        if (!value) {
            refuse(node, key, "expected true or false");
        }
        return value.value_or(absent);
    }

    // One of a few words; its index.
    [[nodiscard]] std::size_t choice(std::string_view key, Names words, const std::optional<std::string>& absent = {}) {
        const auto word = text(key, absent);
        const auto* found = std::find(words.begin(), words.end(), word);
        if (found == words.end()) {
            refuse(key, fmt::format("\"{}\" is none of {}", word, listed(words)));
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
        std::copy(bytes->begin(), bytes->end(), out.begin());
    }

    [[nodiscard]] static crypto::Digest digest_of_hex(std::string_view hex) {
        crypto::Digest out;
        for (std::size_t i = 0; i < out.bytes.size() && 2 * i + 1 < hex.size(); ++i) {
            (void)std::from_chars(hex.data() + 2 * i, hex.data() + 2 * i + 2, out.bytes[i], 16);
        }
        return out;
    }

    // 64 hexadecimal digits; zero when it is absent.
    void digest(std::string_view key, crypto::Digest& out) {
        const std::string hex = text(key, "");
        if (hex.empty()) {
            return;
        }
        out = digest_of_hex(hex);
        if (out.hex() != hex) {
            refuse(key, "expected the 64 hexadecimal digits that restore wrote");
        }
    }

    // Empty when it is absent.
    [[nodiscard]] std::vector<std::string> texts(std::string_view key, std::size_t count_max) {
        const auto* node = find(key, true);
        const auto* list = node == nullptr ? nullptr : node->as_array();
        std::vector<std::string> all;
        if (list != nullptr && list->size() <= count_max && (list->empty() || list->is_homogeneous<std::string>())) {
            for (const auto& item : *list) {
                all.push_back(item.as_string()->get());
            }
        } else if (node != nullptr) {
            refuse(key, fmt::format("expected a list of up to {} texts in quotation marks", count_max));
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
                refuse(&item, key, "a right is \"read\", \"write\" or \"admin\"");
                return 0;
            }
            all = static_cast<std::uint8_t>(all | *right);
        }
        return all;
    }

    void refuse(const toml::node* node, std::string_view key, const std::string& why) {
        problems_.add(table_, key, node, fmt::format("{} {}: {}", where_, key, why));
    }
    void refuse(std::string_view key, const std::string& why) { refuse(table_.get(key), key, why); }

 private:
    [[nodiscard]] static std::string listed(Names names) { return fmt::format("{}", fmt::join(names, ", ")); }

    [[nodiscard]] const toml::node* find(std::string_view key, bool optional) {
        const auto* node = table_.get(key);
        if (node == nullptr && !optional) {
            refuse(&table_, key, "the field is missing");
        }
        return node;
    }

    const toml::table& table_;
    std::string where_;
    Problems& problems_;
};

}  // namespace loyal::config
