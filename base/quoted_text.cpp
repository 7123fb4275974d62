// Implements the quoting functions of safe_text.h. Only listed characters are shown as they are, so the result does not
// depend on a Unicode version. The offline verifier has the same rules, and tests/verifier/quoted_text.json tests both.
#include <algorithm>
#include <array>
#include <charconv>
#include <span>
#include <vector>

#include "base/bytes.h"
#include "base/safe_text.h"

namespace loyal {
namespace {

// A word is a run of characters of the first five kinds.
enum class GlyphKind : std::uint8_t {
    latin,
    digit,
    accent,        // Shown only directly after a letter.
    other_script,  // Escaped in a word with a Latin letter.
    look_alike,    // Also escaped in a word with an ASCII digit, and in text without any `other_script` character.
    separator,     // Resembles ASCII punctuation or a digit. Escaped between two non-space ASCII characters.
    plain,
    unlisted,
};

struct PointRange {
    char32_t first = 0, last = first;
};

// clang-format off
constexpr PointRange latin_points[] = {
    {0x41, 0x5A}, {0x61, 0x7A}, {0xC0, 0xD6}, {0xD8, 0xF6}, {0xF8, 0x131}, {0x134, 0x137}, {0x139, 0x13E},
    {0x141, 0x148}, {0x14A, 0x17E}, {0x181}, {0x186}, {0x189, 0x18A}, {0x18F, 0x190}, {0x198, 0x199}, {0x19D},
    {0x1A0, 0x1A1}, {0x1AF, 0x1B0}, {0x1CD, 0x1DC}, {0x218, 0x21B}, {0x253, 0x254}, {0x256, 0x257}, {0x259}, {0x25B},
    {0x272}, {0x1E00, 0x1E99}, {0x1E9E}, {0x1EA0, 0x1EF9}};
constexpr PointRange accent_points[] = {{0x300, 0x304}, {0x306}, {0x308, 0x30C}, {0x323}, {0x327, 0x328}};
// Letters and digits of the other scripts that resemble ASCII.
constexpr PointRange look_alike_points[] = {
    {0x391, 0x392}, {0x395, 0x397}, {0x399, 0x39A}, {0x39C, 0x39D}, {0x39F}, {0x3A1}, {0x3A4, 0x3A5}, {0x3A7}, {0x3B1},
    {0x3B3}, {0x3B9, 0x3BA}, {0x3BD}, {0x3BF}, {0x3C1}, {0x3C5}, {0x3C7},  // Greek
    {0x405, 0x406}, {0x408}, {0x410}, {0x412}, {0x415}, {0x417}, {0x41A}, {0x41C, 0x41E}, {0x420, 0x423}, {0x425},
    {0x42C}, {0x430, 0x431}, {0x435}, {0x43E}, {0x440, 0x441}, {0x443}, {0x445}, {0x455, 0x456}, {0x458},
    {0x4AE, 0x4AF}, {0x4BA, 0x4BB}, {0x4C0}, {0x4CF}, {0x4E0},  // Cyrillic
    {0x53C}, {0x54D}, {0x54F}, {0x555}, {0x566}, {0x570}, {0x578}, {0x57D}, {0x581}, {0x585}, {0x589},  // Armenian
    {0x5D5}, {0x5DF}, {0x5E1}, {0x627}, {0x647}, {0x660, 0x66C}, {0x6D4, 0x6D5}, {0x6F0, 0x6F9},  // Hebrew, Arabic
    {0x966, 0x96F}, {0x9E6, 0x9EF}, {0xA66, 0xA6F}, {0xAE6, 0xAEF}, {0xB20}, {0xB66, 0xB6F}, {0xBE6}, {0xC66}, {0xCE6},
    {0xD20}, {0xD66}, {0xE50}, {0xED0}, {0x101D}, {0x1040}, {0x12D0}, {0x17E0}};
constexpr PointRange other_script_points[] = {
    {0x386}, {0x388, 0x3CE}, {0x1F00, 0x1FBC}, {0x400, 0x45F}, {0x490, 0x4FF}, {0x531, 0x556}, {0x561, 0x587},
    {0x5B0, 0x5BF}, {0x5C1, 0x5C2}, {0x5D0, 0x5EA}, {0x60C}, {0x61B}, {0x61F, 0x6D3}, {0x750, 0x7B1},  // Right to left
    {0x900, 0x109F}, {0x10D0, 0x10FA},  // The Indic scripts, Thai, Lao, Tibetan, Myanmar, Georgian
    {0x1200, 0x137C}, {0x1780, 0x17B3}, {0x17B6, 0x17E9}};  // Ethiopic, Khmer
constexpr PointRange separator_points[] = {
    {0xD7}, {0x2013, 0x2014}, {0x3001, 0x3002}, {0x3007}, {0x30CE}, {0x30FC}, {0xFF01}, {0xFF08, 0xFF09}, {0xFF0C},
    {0xFF1A, 0xFF1B}, {0xFF1F}};
constexpr PointRange plain_points[] = {
    {0x20, 0x7E}, {0xA1, 0xA5}, {0xA7}, {0xA9, 0xAC}, {0xAE}, {0xB0, 0xB3}, {0xB5, 0xB7}, {0xB9, 0xBF}, {0xF7},
    {0x2BB, 0x2BC}, {0x2018, 0x2019}, {0x201E}, {0x2022}, {0x2026}, {0x2030}, {0x20A9, 0x20BF}, {0x2116}, {0x2122},
    {0x2190, 0x2193},  // Punctuation and symbols
    {0x3005}, {0x3008, 0x3012}, {0x3041, 0x3096}, {0x30A1, 0x30FB}, {0x3400, 0x4DBF}, {0x4E00, 0x9FFF},
    {0xAC00, 0xD7A3}, {0xFFE5}, {0x20000, 0x2A6DF},  // Chinese, Japanese, Korean
    {0x2600, 0x2714}, {0x2764}, {0x1F300, 0x1F64F}, {0x1F680, 0x1F6FF}, {0x1F90C, 0x1F9FF}};  // Emoji
// clang-format on

constexpr std::size_t counted_spaces_min = 3;

GlyphKind glyph_kind_of(char32_t point) {
    const auto is_in = [point](std::span<const PointRange> ranges) {
        return std::ranges::any_of(ranges, [=](PointRange each) { return point >= each.first && point <= each.last; });
    };
    return point >= '0' && point <= '9' ? GlyphKind::digit
           : is_in(latin_points)        ? GlyphKind::latin
           : is_in(separator_points)    ? GlyphKind::separator
           : is_in(plain_points)        ? GlyphKind::plain
           : is_in(accent_points)       ? GlyphKind::accent
           : is_in(look_alike_points)   ? GlyphKind::look_alike
           : is_in(other_script_points) ? GlyphKind::other_script
                                        : GlyphKind::unlisted;
}

struct Glyph {
    char32_t point = 0;
    std::uint8_t length = 0;  // 0 for one byte that is not valid UTF-8.
    GlyphKind kind = GlyphKind::unlisted;
    bool is_escaped = false;
};

bool has_glyph(std::span<const Glyph> glyphs, GlyphKind kind) {
    return std::ranges::contains(glyphs, kind, &Glyph::kind);
}

void escape_within_word(std::span<Glyph> word, bool text_has_other_script) {
    const bool has_latin = has_glyph(word, GlyphKind::latin), has_digit = has_glyph(word, GlyphKind::digit);
    bool follows_letter = false;
    for (Glyph& each : word) {
        each.is_escaped = (each.kind == GlyphKind::accent && !follows_letter) ||
                          (each.kind == GlyphKind::other_script && has_latin) ||
                          (each.kind == GlyphKind::look_alike && (has_latin || has_digit || !text_has_other_script));
        follows_letter = !each.is_escaped && each.kind != GlyphKind::accent && each.kind != GlyphKind::digit;
    }
}

std::vector<Glyph> glyphs_of(std::string_view text) {
    std::vector<Glyph> glyphs;
    while (!text.empty()) {
        const Utf8Character next = character_at(text);
        glyphs.push_back({next.point, static_cast<std::uint8_t>(next.length), glyph_kind_of(next.point)});
        text.remove_prefix(std::max<std::size_t>(next.length, 1));
    }
    const bool has_other_script = has_glyph(glyphs, GlyphKind::other_script);
    const auto is_ascii = [&](std::size_t i) {
        return i < glyphs.size() && glyphs[i].point > ' ' && glyphs[i].point <= '~';
    };
    std::size_t word = 0;
    for (std::size_t i = 0; i < glyphs.size(); ++i) {
        if (Glyph& each = glyphs[i]; each.kind >= GlyphKind::separator) {
            each.is_escaped = each.kind == GlyphKind::unlisted ||
                              (each.kind == GlyphKind::separator && i > 0 && is_ascii(i - 1) && is_ascii(i + 1));
            escape_within_word(std::span(glyphs).subspan(word, i - word), has_other_script);
            word = i + 1;
        }
    }
    escape_within_word(std::span(glyphs).subspan(word), has_other_script);
    return glyphs;
}

enum class Spelling : std::uint8_t { quoted, quoted_ascii, block };

std::string spelled_glyphs(std::string_view text, const std::vector<Glyph>& glyphs, Spelling spelling) {
    const bool is_block = spelling == Spelling::block;
    std::string out;
    for (std::size_t i = 0; i < glyphs.size(); ++i) {
        const Glyph& glyph = glyphs[i];
        std::size_t length = std::max<std::size_t>(glyph.length, 1);
        if (glyph.length == 0) {
            out += "\\x" + to_hex(view_of(text.substr(0, 1)));
        } else if (is_block && (glyph.point == '\n' || glyph.point == '\t' || glyph.point == ' ')) {
            out += text.front();
        } else if (glyph.point == ' ') {
            length = std::min(text.find_first_not_of(' '), text.size());
            i += length - 1;
            out += length < counted_spaces_min ? std::string(length, ' ') : "\\s{" + std::to_string(length) + "}";
        } else if (glyph.point == '\n') {
            out += "\\n";
        } else if (glyph.is_escaped || (spelling == Spelling::quoted_ascii && glyph.point > '~')) {
            std::array<char, 8> digits{};
            char* end = std::to_chars(digits.data(), digits.data() + digits.size(), std::uint32_t{glyph.point}, 16).ptr;
            out.append("\\u{").append(digits.data(), end).append("}");
        } else {
            const bool needs_backslash = is_block ? text.starts_with("\\u{") || text.starts_with("\\x")
                                                  : glyph.point == '"' || glyph.point == '\\';
            out.append(needs_backslash ? "\\" : "").append(text.substr(0, length));
        }
        text.remove_prefix(length);
    }
    return out;
}

// Right-to-left letters change the order in which the numbers next to them appear.
bool may_reorder_digits(const std::vector<Glyph>& glyphs) {
    const auto is_right_to_left = [](const Glyph& each) {
        return !each.is_escaped && each.point >= 0x590 && each.point <= 0x7FF;
    };
    return has_glyph(glyphs, GlyphKind::digit) && std::ranges::any_of(glyphs, is_right_to_left);
}

std::string quoted_glyphs(std::string_view text, bool is_key) {
    const std::vector<Glyph> glyphs = glyphs_of(text);
    if (std::ranges::any_of(glyphs, [](const Glyph& each) { return each.length == 0; })) {
        return "0x" + to_hex(view_of(text)) + " (binary)";
    }
    const std::string readable = spelled_glyphs(text, glyphs, Spelling::quoted);
    const std::string exact =
        is_key || may_reorder_digits(glyphs) ? spelled_glyphs(text, glyphs, Spelling::quoted_ascii) : readable;
    return '"' + readable + (exact == readable ? "\"" : "\" (not ASCII: \"" + exact + "\")");
}

}  // namespace

std::string quoted_text(std::string_view text) {
    return quoted_glyphs(text, false);
}

std::string quoted_key(std::string_view key) {
    return quoted_glyphs(key, true);
}

bool is_plain_word(std::string_view text) {
    const auto is_plain = [](char c) { return c > ' ' && c <= '~' && !std::string_view("\"'`\\(),;").contains(c); };
    return !text.empty() && std::ranges::all_of(text, is_plain) && !text.ends_with('.');
}

std::string shown_key(std::string_view key) {
    return is_plain_word(key) ? std::string(key) : quoted_key(key);
}

std::string shown_text(std::string_view text) {
    const std::vector<Glyph> glyphs = glyphs_of(text);
    const bool is_ordinary = !text.starts_with('"') && !text.starts_with("''") && !text.starts_with(' ') &&
                             !text.ends_with(' ') && !text.ends_with(" (binary)") && !text.contains("  ") &&
                             std::ranges::none_of(glyphs, &Glyph::is_escaped) && !may_reorder_digits(glyphs);
    return is_ordinary ? std::string(text) : quoted_text(text);
}

std::string shown_block(std::string_view text) {
    return spelled_glyphs(text, glyphs_of(text), Spelling::block);
}

}  // namespace loyal
