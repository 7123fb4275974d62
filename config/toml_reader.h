// TomlReader is the strict reader of one TOML table: every field has a known name, type and range. An invalid field is
// reported and reads as its default, so the caller can read all fields first and check for errors once. A field without
// a default is required. config::Fields and lab::TomlFields add the field types of their files, and keep the errors.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include <fmt/format.h>
#include <toml++/toml.h>

namespace loyal::config {

class TomlReader {
 public:
    [[nodiscard]] bool has(std::string_view key) const { return table_.get(key) != nullptr; }

    [[nodiscard]] std::string text(std::string_view key, const std::optional<std::string>& absent = {}) {
        const auto* node = find(key, absent.has_value());
        if (node == nullptr) {
            return absent.value_or("");
        }
        const auto value = node->value_exact<std::string>();
        if (!value) {
            refuse(node, key, wording_.not_text);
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
            refuse(node, key, wording_.not_integer);
            return absent.value_or(T{});
        }
        if (*value < 0 || static_cast<std::uint64_t>(*value) < min || static_cast<std::uint64_t>(*value) > max) {
            refuse(node, key, fmt::format("{} is out of range; {} {} to {}", *value, wording_.before_range, min, max));
            return absent.value_or(T{});
        }
        return static_cast<T>(*value);
    }

    // Reads an integer or floating-point field.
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
            refuse(node, key, fmt::format("{} is out of range; {} {} to {}", *value, wording_.before_range, min, max));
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

    // Reports an error in the field `key`. Its line is that of `node`, or that of the table if `node` is null.
    void refuse(const toml::node* node, std::string_view key, const std::string& why) {
        report_(node, key, fmt::format("{} {}: {}", where_, key, why));
    }
    void refuse(std::string_view key, const std::string& why) { refuse(table_.get(key), key, why); }

 protected:
    // The parts of error messages that differ between configuration files and scenarios.
    struct Wording {
        const char* not_text;
        const char* not_integer;
        const char* before_range;  // The word before "1 to 9".
    };
    using Report = std::function<void(const toml::node* node, std::string_view key, std::string message)>;

    // `where` names the table in error messages, for example "[cluster]".
    TomlReader(const toml::table& table, std::string where, const Wording& phrases, Report report)
        : table_(table), where_(std::move(where)), wording_(phrases), report_(std::move(report)) {}

    // Reports each field that `known` does not list.
    template <class Keys>
    void refuse_unknown(const Keys& known, const std::string& why) {
        for (const auto& [key, node] : table_) {
            if (!std::ranges::contains(known, key.str())) {
                refuse(&node, key.str(), why);
            }
        }
    }

    // Returns null if the field is absent, which is an error unless it is `optional`.
    [[nodiscard]] const toml::node* find(std::string_view key, bool optional) {
        const auto* node = table_.get(key);
        if (node == nullptr && !optional) {
            refuse(&table_, key, "the field is missing");
        }
        return node;
    }

    [[nodiscard]] const toml::table& own_table() const { return table_; }

 private:
    const toml::table& table_;
    std::string where_;
    Wording wording_;
    Report report_;
};

}  // namespace loyal::config
