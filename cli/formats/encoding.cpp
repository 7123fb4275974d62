#include "cli/formats/encoding.h"

#include <iconv.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <cerrno>
#include <memory>

#include <fmt/format.h>

#include "cli/terminal/terminal_text.h"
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
    const auto* found = std::find_if(code_pages.begin(), code_pages.end(), [&](const CodePage& page) {
        return page.labels.find(label) != std::string_view::npos;
    });
    return found == code_pages.end() ? encoding : found->name;
}

// Returns true if `head`, read as UTF-16, starts with an ASCII character, is mostly ASCII and has no control
// characters. `low` is the position (0 or 1) of the low byte in each code unit.
bool looks_like_utf16(std::string_view head, std::size_t low) {
    std::size_t ascii = 0;
    for (std::size_t at = 0; at + 1 < head.size(); at += 2) {
        const auto byte = static_cast<unsigned char>(head[at + low]);
        if (head[at + 1 - low] == '\0') {
            if (byte < ' ' && byte != '\t' && byte != '\r' && byte != '\n') {
                return false;
            }
            ++ascii;
        } else if (at == 0) {
            return false;
        }
    }
    return ascii > 2 && 4 * ascii > head.size();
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

std::size_t valid_utf8_bytes(std::string_view text) {
    std::size_t at = 0;
    for (std::size_t length = 1; at < text.size() && length > 0; at += length) {
        length = utf8_length(text.substr(at));
    }
    return at;
}

// Collects signs that an input was decoded with the wrong table.
class EncodingDoubts {
 public:
    EncodingDoubts(const std::string& named, const std::string& used) : named_(named), used_(used) {
        if (Answer<Decoder> strict = Decoder::open(named); strict && named != used) {
            strict_.emplace(std::move(*strict));
        }
        std::string ascii;
        if (Answer<Decoder> probe = Decoder::open(used); probe && probe->decode("abc\\~", ascii)) {
            extends_ascii_ = ascii.starts_with("abc");
            changes_ascii_ = extends_ascii_ && ascii != "abc\\~";
        }
        std::string marked;
        Answer<Decoder> probe = Decoder::open(used);
        is_utf8_ = probe && probe->decode(utf8_mark, marked) && marked == utf8_mark;
    }

    // Examines the next chunk of the input and the text that it was decoded to.
    void take(std::string_view chunk, std::string_view decoded) {
        if (std::string other; strict_ && !differs_) {
            differs_ = !strict_->decode(chunk, other) || other != decoded;
        }
        has_changed_ascii_ =
            has_changed_ascii_ || (changes_ascii_ && chunk.find_first_of("\\~") != std::string_view::npos);
        if (!extends_ascii_ || is_utf8_) {
            return;
        }
        if (!was_utf8_ && std::any_of(chunk.begin(), chunk.end(), [](unsigned char c) { return c >= 0x80; })) {
            was_utf8_ =
                is_valid_utf8(chunk.substr(0, chunk.size() < Chunks::bytes_max ? chunk.size() : chunk.rfind('\n')));
        }
        has_controls_ = has_controls_ || std::adjacent_find(decoded.begin(), decoded.end(),
                                                            [](unsigned char first, unsigned char second) {
                                                                return first == 0xC2 && second < 0xA0;
                                                            }) != decoded.end();
    }

    // Fails if the input is probably garbled, unless the user insists with a name that ends in //.
    [[nodiscard]] Answer<void> report(std::vector<std::string>& warnings) const {
        if (named_.ends_with("//")) {
            return {};
        }
        if (was_utf8_.value_or(false)) {
            return refuse_input(
                fmt::format("the input looks like UTF-8, which {0} would garble; omit --encoding, or give --encoding "
                            "{0}// if it is {0}",
                            used_));
        }
        if (has_changed_ascii_) {
            return refuse_input(
                fmt::format(R"(the encoding {0} turns \ or ~ into another character, such as a currency sign; give )"
                            "--encoding cp932 (Japanese) or cp949 (Korean) to keep them, or {0}// to change them",
                            used_));
        }
        if (has_controls_) {
            return refuse_input(
                fmt::format("read as {0}, the text contains control characters; give --encoding with its Windows code "
                            "page, such as windows-1250 or windows-1252, or {0}// if it is {0}",
                            used_));
        }
        if (differs_) {
            warnings.push_back(
                fmt::format("{0} is read as {1}, which is what programs save under that name; give "
                            "--encoding {0}// for the strict standard",
                            named_, used_));
        }
        return {};
    }

 private:
    std::string named_, used_;
    std::optional<Decoder> strict_;  // decodes `named_`, if that is not the encoding in use
    bool extends_ascii_ = false, changes_ascii_ = false, is_utf8_ = false;
    bool differs_ = false, has_changed_ascii_ = false, has_controls_ = false;
    std::optional<bool> was_utf8_;  // decided by the first chunk that is not ASCII
};

// Decodes with the table `used`. `encoding` is the name that the user gave.
Answer<FileHandle> copy_decoded_as(const TextFile& text, const std::string& encoding, const std::string& used,
                                   Reading& reading) {
    Decoder decoder = TRY(Decoder::open(used));
    EncodingDoubts doubts(encoding, used);
    ScratchFile copy = TRY(ScratchFile::create());
    Chunks chunks(text);
    std::uint64_t line = 1;
    for (bool first = true, more = true; more; first = false) {
        const std::string_view chunk = TRY(chunks.next());
        more = !chunk.empty();
        std::string decoded;
        const bool sound = decoder.decode(chunk, decoded);
        line += static_cast<std::uint64_t>(std::count(decoded.begin(), decoded.end(), '\n'));
        if (!sound) {
            // A code page lacks some bytes that its standard has, such as 0x81 in windows-1252.
            const std::string strict = used == encoding ? "" : fmt::format(" ({}// is the strict standard)", encoding);
            return refuse_in_line(line, fmt::format("the text is not valid {} or is truncated; give the correct "
                                                    "--encoding{}, or --exact if `loyal export` wrote the file",
                                                    used, strict));
        }
        doubts.take(chunk, decoded);
        TRY(copy.append(
            std::string_view(decoded).substr(first && decoded.starts_with(utf8_mark) ? utf8_mark.size() : 0)));
    }
    TRY(doubts.report(reading.warnings));
    reading.as.push_back("encoded as " + used);
    return copy.finish();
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
    if (looks_like_utf16(head, 0)) {
        return "UTF-16LE";
    }
    return looks_like_utf16(head, 1) ? "UTF-16BE" : "";
}

Answer<FileHandle> decoded_copy(const TextFile& text, const std::string& encoding, Reading& reading) {
    return copy_decoded_as(text, encoding, code_page_for(encoding), reading);
}

bool is_valid_utf8(std::string_view text) {
    return valid_utf8_bytes(text) == text.size();
}

std::string encoding_error_text(std::string_view text) {
    constexpr std::size_t around = 20;
    const std::string_view excerpt = text.substr(std::max(valid_utf8_bytes(text), around) - around, 2 * around);
    constexpr std::string_view asian = "cp932 (Japanese), gb18030 or cp950 (Chinese), or cp949 (Korean)";
    std::string western;
    if (auto decoder = Decoder::open("WINDOWS-1252"); decoder && decoder->decode(excerpt, western)) {
        return fmt::format(
            "the text is not UTF-8; if it should read \"{}\", give --encoding windows-1252; otherwise give the "
            "encoding that the file was saved in, such as windows-1251 (Cyrillic), {}",
            terminal_safe(western, Lines::escaped), asian);
    }
    return fmt::format(
        "the text is not UTF-8; use --encoding to give the encoding that the file was saved in, such as "
        "macintosh, cp850, {}",
        asian);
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
