#include "base/safe_text.h"

#include <locale.h>
#include <wchar.h>

#include <boost/locale/utf.hpp>

namespace loyal {
namespace {

// Maximum number of combining marks on one character; no language needs more.
constexpr std::size_t marks_max = 8;
constexpr std::string_view escape_digits = "0123456789abcdef";

bool turns_the_reading_order(char32_t point) {
    return point == 0x061C || point == 0x200E || point == 0x200F || (point >= 0x2028 && point <= 0x202E) ||
           (point >= 0x2066 && point <= 0x2069);
}

}  // namespace

// Boost rejects overlong forms, surrogates and code points beyond U+10FFFF.
Utf8Character character_at(std::string_view text) {
    namespace utf = boost::locale::utf;
    auto end = text.begin();
    const char32_t point = utf::utf_traits<char>::decode(end, text.end());
    const bool is_valid = point != utf::illegal && point != utf::incomplete;
    return is_valid ? Utf8Character{point, static_cast<std::size_t>(end - text.begin())} : Utf8Character{};
}

int display_width_of(char32_t point) {
    if (point < 0x20 || (point >= 0x7F && point < 0xA0) || turns_the_reading_order(point)) {
        return -1;
    }
    if (point < 0x7F) {
        return 1;
    }
    static const locale_t unicode = ::newlocale(LC_CTYPE_MASK, "C.UTF-8", nullptr);
    if (unicode == nullptr) {
        return 1;
    }
    const locale_t before = ::uselocale(unicode);
    const int width = ::wcwidth(static_cast<wchar_t>(point));
    ::uselocale(before);
    return width;
}

std::string terminal_safe(std::string_view text, Lines lines) {
    std::string safe;
    safe.reserve(text.size());
    std::size_t marks = 0;
    while (!text.empty()) {
        const Utf8Character character = character_at(text);
        const std::string_view bytes = text.substr(0, character.length == 0 ? 1 : character.length);
        text.remove_prefix(bytes.size());
        const bool passes = lines == Lines::kept && (character.point == '\n' || character.point == '\t');
        const int width = character.length == 0 ? -1 : display_width_of(character.point);
        marks = width == 0 ? marks + 1 : 0;
        if (character.length > 0 && (passes || (width >= 0 && marks <= marks_max))) {
            safe += bytes;
            continue;
        }
        for (const char byte : bytes) {
            const std::size_t value = static_cast<unsigned char>(byte);
            safe.append({'\\', 'x', escape_digits[value >> 4U], escape_digits[value & 0xFU]});
        }
    }
    return safe;
}

}  // namespace loyal
