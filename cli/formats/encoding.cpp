#include "cli/formats/encoding.h"

#include <iconv.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <cerrno>
#include <memory>

#include <fmt/format.h>

#include "base/text/utf8.h"
#include "client/backup/file_magic.h"

namespace loyal::cli {

namespace {

struct Signature {
    std::string_view bytes;
    const char* meaning;
};

// The order matters: the UTF-32LE mark starts with the UTF-16LE mark.
constexpr std::array<Signature, 5> byte_order_marks{{{utf8_mark, "UTF-8"},
                                                     {{"\xFF\xFE\0\0", 4}, "UTF-32LE"},
                                                     {{"\0\0\xFE\xFF", 4}, "UTF-32BE"},
                                                     {"\xFF\xFE", "UTF-16LE"},
                                                     {"\xFE\xFF", "UTF-16BE"}}};

constexpr std::array<Signature, 4> containers{
    {{"PK\x03\x04",
      "the input is a spreadsheet workbook or a ZIP archive; save the sheet as CSV, or unpack the archive"},
     {"\xD0\xCF\x11\xE0", "the input is a spreadsheet workbook; save the sheet as CSV"},
     {"\x1F\x8B\x08", "the input is compressed with gzip; use `zcat FILE | loyal import -`"},
     {"\x28\xB5\x2F\xFD",
      "the input is compressed with zstd; use `zstdcat FILE | loyal import -`, or `loyal restore` for a backup"}}};

// Programs save a Windows code page under the name of the standard that it extends, and browsers read these names the
// same way. glibc's tables follow the standards, and silently produce other characters: its shift_jis turns the
// backslash into a yen sign, and its latin1 turns the euro sign into a control character.
struct CodePage {
    const char* name;
    std::string_view labels;  // in lowercase, without - and _, each between spaces
};
constexpr std::array<CodePage, 6> code_pages{
    {{"cp932", " shiftjis sjis mskanji csshiftjis xsjis "},
     {"windows-1252", " latin1 l1 iso88591 iso88591:1987 88591 isoir100 csisolatin1 cp819 ibm819 "},
     {"gb18030", " gb2312 csgb2312 euccn cngb "},
     {"cp949", " euckr cseuckr ksc56011987 "},
     {"windows-1254", " latin5 l5 iso88599 iso88599:1989 88599 isoir148 csisolatin5 "},
     {"cp874", " tis620 iso885911 "}}};

std::string code_page_for(const std::string& encoding) {
    std::string label = " ";
    for (const char c : encoding) {
        if (c != '-' && c != '_') {
            label += static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
        }
    }
    label += ' ';
    const auto* found =
        std::ranges::find_if(code_pages, [&](const CodePage& page) { return page.labels.contains(label); });
    return found == code_pages.end() ? encoding : found->name;
}

class Decoder {
 public:
    [[nodiscard]] static Answer<Decoder> open(const std::string& encoding) {
        // Unlike glibc, GNU libiconv accepts neither a trailing // nor the name utf8.
        const std::string name = encoding.substr(0, encoding.size() - (encoding.ends_with("//") ? 2 : 0));
        iconv_t opened = ::iconv_open("UTF-8", name == "utf8" || name == "UTF8" ? "UTF-8" : name.c_str());
        if (reinterpret_cast<std::intptr_t>(opened) == -1) {
            return refuse_input(fmt::format("unknown encoding {}; `iconv --list` shows the supported names", encoding));
        }
        return Decoder(opened);
    }

    // Decodes `chunk` and appends the result to `out`. Stops and returns false at an invalid sequence. An empty chunk
    // marks the end of the input.
    [[nodiscard]] bool decode(std::string_view chunk, std::string& out) {
        rest_ += chunk;
        char* from = chunk.empty() ? nullptr : rest_.data();
        std::size_t left = rest_.size();
        int error = E2BIG;
        while (error == E2BIG) {
            std::array<char, 16U << 10U> buffer{};
            char* to = buffer.data();
            std::size_t out_left = buffer.size();
            error = ::iconv(state_.get(), &from, &left, &to, &out_left) == SIZE_MAX ? errno : 0;
            out.append(buffer.data(), to);
        }
        rest_.erase(0, rest_.size() - left);
        return rest_.empty() || error == EINVAL;
    }

 private:
    explicit Decoder(iconv_t opened) : state_(opened, ::iconv_close) {}

    std::unique_ptr<void, int (*)(iconv_t)> state_;
    std::string rest_;  // an incomplete character left over from the previous chunk
};

// Returns the length of the longest prefix of `bytes` that is valid UTF-8 and has no zero byte.
std::size_t text_bytes_in(std::string_view bytes) {
    return valid_utf8_bytes(bytes.substr(0, bytes.find('\0')));
}

std::uint64_t newlines_in(std::string_view text) {
    return static_cast<std::uint64_t>(std::ranges::count(text, '\n'));
}

}  // namespace

Answer<std::string> encoding_of(std::string_view head) {
    if (backup::is_bolt_header(view_of(head))) {
        return refuse_input("the input is an etcd snapshot; create a cluster from it with `loyal restore FILE DIR`");
    }
    if (backup::is_backup_header(view_of(head))) {
        return refuse_input("the input is a backup; create a cluster from it with `loyal restore FILE DIR`");
    }
    for (const Signature& container : containers) {
        if (head.starts_with(container.bytes)) {
            return refuse_input(container.meaning);
        }
    }
    for (const Signature& mark : byte_order_marks) {
        if (head.starts_with(mark.bytes)) {
            return mark.meaning;
        }
    }
    return "";
}

Answer<FileHandle> decoded_copy(const TextFile& text, const std::string& encoding, Reading& reading) {
    const std::string used = code_page_for(encoding);
    Decoder decoder = TRY(Decoder::open(used));
    ScratchFile copy = TRY(ScratchFile::create());
    Chunks chunks(text);
    std::uint64_t line = 1;
    for (bool first = true, more = true; more; first = false) {
        const std::string_view chunk = TRY(chunks.next());
        more = !chunk.empty();
        std::string decoded;
        const bool sound = decoder.decode(chunk, decoded);
        line += newlines_in(decoded);
        if (!sound) {
            // A code page lacks some bytes that its standard has, such as 0x81 in windows-1252.
            const std::string strict = used == encoding ? "" : fmt::format(" ({}// is the strict standard)", encoding);
            return refuse_in_line(line, fmt::format("the text is not valid {} or is truncated; give the correct "
                                                    "--encoding{}, or --exact if `loyal export` wrote the file",
                                                    used, strict));
        }
        TRY(copy.append(
            std::string_view(decoded).substr(first && decoded.starts_with(utf8_mark) ? utf8_mark.size() : 0)));
    }
    reading.as.push_back("encoded as " + used);
    return copy.finish();
}

Answer<void> check_text(std::string_view lines, std::uint64_t first_line) {
    const std::size_t end = text_bytes_in(lines);
    if (end == lines.size()) {
        return {};
    }
    return refuse_in_line(
        first_line + newlines_in(lines.substr(0, end)),
        fmt::format("{}, or --exact if `loyal export` or `loyal get` wrote it as TSV",
                    lines[end] == '\0'
                        ? "the text contains a zero byte; give --encoding utf-16le or utf-16be if it is UTF-16"
                        : "the text is not UTF-8; give --encoding with the encoding that it was saved in, such as "
                          "windows-1252, cp932 (Japanese), gb18030 (Chinese) or utf-16le"));
}

Answer<void> check_text(const TextFile& text) {
    constexpr std::size_t character_bytes_max = 4;
    Chunks chunks(text);
    std::string rest;  // A character can span two chunks.
    std::uint64_t line = text.lines_before + 1;
    for (bool more = true; more && rest.size() < character_bytes_max;) {
        const std::string_view chunk = TRY(chunks.next());
        more = !chunk.empty();
        rest += chunk;
        const std::size_t end = text_bytes_in(rest);
        line += newlines_in(std::string_view(rest).substr(0, end));
        rest.erase(0, end);
    }
    return check_text(rest, line);
}

Answer<std::string_view> script_line(std::string_view line, std::uint64_t number) {
    if (number == 1) {
        const std::string encoding = encoding_of(line).value_or("");
        if (encoding == "UTF-8") {
            line.remove_prefix(utf8_mark.size());
        } else if (!encoding.empty()) {
            return refuse_in_line(number, fmt::format("the script is encoded as {}; save it as UTF-8", encoding));
        }
    }
    line.remove_suffix(line.ends_with('\r') ? 1 : 0);
    return line;
}

}  // namespace loyal::cli
