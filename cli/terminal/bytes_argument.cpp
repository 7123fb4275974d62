#include "cli/terminal/bytes_argument.h"

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <memory>

#include <fmt/format.h>

#include "base/limits.h"
#include "cli/terminal/connection.h"
#include "crypto/identity.h"

namespace loyal::cli {

namespace {

bool standard_input_taken = false;

Answer<Bytes> from_hex(const std::string& text, std::string_view what) {
    if (text.size() % 2 != 0) {
        return refuse_input(fmt::format("{}: odd number of hexadecimal digits; each byte needs two", what));
    }
    Bytes bytes;
    bytes.reserve(text.size() / 2);
    for (std::size_t i = 0; i < text.size(); i += 2) {
        const int high = hex_digit(text[i]);
        const int low = hex_digit(text[i + 1]);
        if (high < 0 || low < 0) {
            return refuse_input(
                fmt::format("{}: character {} is not a hexadecimal digit", what, high < 0 ? i + 1 : i + 2));
        }
        bytes.push_back(static_cast<std::uint8_t>(high * 16 + low));
    }
    return bytes;
}

Answer<Bytes> read_all(std::FILE* file, const std::string& name) {
    Bytes bytes;
    std::uint8_t buffer[16384];
    while (bytes.size() <= limits::value_bytes_max) {
        const std::size_t got = std::fread(buffer, 1, sizeof buffer, file);
        bytes.insert(bytes.end(), buffer, buffer + got);
        if (got < sizeof buffer) {  // stop at the first EOF; on a terminal, another read would wait for a second Ctrl-D
            break;
        }
    }
    if (std::ferror(file) != 0) {
        return refuse_input(fmt::format("cannot read {}: {}", name, std::strerror(errno)));
    }
    if (bytes.size() > limits::value_bytes_max) {
        return refuse_input(fmt::format("{} is larger than the maximum value size of {} bytes (1.5 MiB)", name,
                                        limits::value_bytes_max));
    }
    return bytes;
}

}  // namespace

Answer<Bytes> decode_text(const std::string& text, TextForm form, std::string_view what) {
    if (form == TextForm::hex) {
        return from_hex(text, what);
    }
    if (form == TextForm::base64) {
        Result<Bytes> decoded = crypto::from_base64(text);
        if (!decoded) {
            return refuse_input(fmt::format("{}: {}", what, decoded.error().message));
        }
        return std::move(*decoded);
    }
    return bytes_of(text);
}

Answer<Bytes> key_argument(const std::string& text, TextForm form) {
    Bytes key = TRY(decode_text(text, form, "key"));
    TRY(check_key(key));
    return key;
}

Answer<Bytes> value_text(const std::string& text, TextForm form) {
    Bytes value = TRY(decode_text(text, form, "value"));
    TRY(check_value(value));
    return value;
}

Answer<Bytes> value_file(const std::string& path) {
    if (path == "-") {
        return refuse_input("cannot read standard input (-) here; give a path, or ./- if that is the name");
    }
    const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file(std::fopen(path.c_str(), "rbe"), std::fclose);
    if (file == nullptr) {
        return refuse_input(fmt::format("cannot open {}: {}", path, std::strerror(errno)));
    }
    return read_all(file.get(), path);
}

Answer<Bytes> text_or_file(const std::string& text, TextForm form, std::string_view literally) {
    if (!text.starts_with('@')) {
        return value_text(text, form);
    }
    return value_file(text.substr(1)).map_error([&](Failure failure) {
        failure.message += fmt::format(
            "; a value that starts with @ is read from a file. To pass the text {} itself, {}", text, literally);
        return failure;
    });
}

Answer<Bytes> value_argument(const std::string& text, TextForm form) {
    if (text == "-") {
        TRY(check_standard_input());
        return read_all(stdin, "standard input");
    }
    return text_or_file(text, form, "use --literal");
}

Answer<void> check_standard_input() {
    if (standard_input_taken) {
        return refuse_input(
            "cannot read from standard input because the shell is reading its script from it; use a file instead of -");
    }
    return {};
}

void take_standard_input() {
    standard_input_taken = true;
}

int hex_digit(char c) {
    if (c >= '0' && c <= '9') {
        return c - '0';
    }
    if (c >= 'a' && c <= 'f') {
        return c - 'a' + 10;
    }
    return c >= 'A' && c <= 'F' ? c - 'A' + 10 : -1;
}

}  // namespace loyal::cli
