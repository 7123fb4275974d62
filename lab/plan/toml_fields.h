// TomlFields reads one table of a scenario. It adds the field types of scenarios to config::TomlReader, and records
// only the first error, with its line number. This header is private to lab/.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <toml++/toml.h>

#include "base/result.h"
#include "config/toml_reader.h"

namespace loyal::lab {

class TomlFields : public config::TomlReader {
 public:
    using Names = std::vector<std::string_view>;

    // `where` is the table's name in error messages, such as "[cluster]". `known` lists the allowed keys.
    TomlFields(const toml::table& table, std::string where, std::optional<Error>& error, const Names& known);

    [[nodiscard]] std::string needed_text(std::string_view key);
    [[nodiscard]] bool is_flag(std::string_view key) const;  // Returns true if the field is a boolean.
    [[nodiscard]] std::uint64_t number(std::string_view key, std::uint64_t min, std::uint64_t max,
                                       std::uint64_t absent) {
        return TomlReader::number<std::uint64_t>(key, min, max, absent);
    }
    // Reads a duration such as "250ms" or "2s", and returns it in ms.
    [[nodiscard]] std::uint64_t duration_ms(std::string_view key, std::uint64_t min, std::uint64_t max,
                                            std::uint64_t absent);
    // Reads a string that must be one of `words`, and returns its index.
    [[nodiscard]] std::size_t choice(std::string_view key, const Names& words, std::size_t absent);
    // Reads a list of strings. A single string counts as a list of one.
    [[nodiscard]] std::vector<std::string> texts(std::string_view key);
    // Reads a string, an integer or a list of integers, and returns it as text such as "0,1".
    [[nodiscard]] std::string ids(std::string_view key);
    // Returns a nested table, or an empty table if the field is absent.
    [[nodiscard]] const toml::table& table(std::string_view key);
    // Returns the tables of the array [[key]], or none if the field is absent.
    [[nodiscard]] std::vector<const toml::table*> tables(std::string_view key, std::size_t count_max);

    // Records an error whose message already names the table and the field.
    void refuse_verbatim(const std::string& message);

 private:
    std::optional<Error>& error_;
};

// Returns the TOML table of one variant of a scenario. It is the scenario's table (`root`) with the variant's overrides
// (`changes`) applied, and without the list of variants.
[[nodiscard]] toml::table with_variant(const toml::table& root, const toml::table& changes);

}  // namespace loyal::lab
