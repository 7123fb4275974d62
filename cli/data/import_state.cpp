#include "cli/data/import_state.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <vector>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "base/files.h"
#include "base/nesting.h"
#include "cli/terminal/bytes_argument.h"

namespace loyal::cli {

namespace {

constexpr int import_state_version = 2;  // Version 1 lacks the settings.
constexpr std::size_t import_state_bytes_max = 64U << 10U;

std::unexpected<Failure> refuse_state(const std::string& path, const std::string& why) {
    return refuse_input(fmt::format(
        "{} is not a usable import state file: {}; give --resume a different file, or delete this one to start over",
        path, why));
}

std::optional<std::uint64_t> number_of(const Json& document, const char* field) {
    const bool known = document.contains(field) && document[field].is_number_unsigned();
    return known ? std::optional<std::uint64_t>(document[field].get<std::uint64_t>()) : std::nullopt;
}

std::optional<std::string> string_in(const Json& document, const char* field) {
    const bool known = document.contains(field) && document[field].is_string();
    return known ? std::optional<std::string>(document[field].get<std::string>()) : std::nullopt;
}

std::optional<crypto::Digest> digest_from(const std::string& hex) {
    crypto::Digest digest;
    const Answer<Bytes> bytes = decode_text(hex, TextForm::hex, "digest");
    if (!bytes || bytes->size() != digest.bytes.size()) {
        return std::nullopt;
    }
    std::ranges::copy(*bytes, digest.bytes.begin());
    return digest;
}

}  // namespace

std::string encode(const ImportState& state) {
    const Json document = {{"loyal_import_state", import_state_version},
                           {"cluster_id", state.cluster_id},
                           {"input", state.input},
                           {"size", state.size},
                           {"modified_ns", state.modified_ns},
                           {"format", state.format == RecordFormat::tsv ? "tsv" : "jsonl"},
                           {"offset", state.offset},
                           {"line", state.line},
                           {"prefix_digest", state.prefix.hex()},
                           {"settings", state.settings}};
    return document.dump(-1, ' ', true, Json::error_handler_t::replace) + "\n";
}

Answer<ImportState> decode_import_state(std::string_view text, const std::string& path) {
    const Json document = Json::parse(bounded_json(text), nullptr, false);
    if (!document.is_object() || !document.contains("loyal_import_state")) {
        return refuse_state(path, "its format is not recognized");
    }
    if (document["loyal_import_state"] != import_state_version) {
        return refuse_state(path, "it was written by another version of loyal");
    }
    const auto cluster_id = string_in(document, "cluster_id");
    const auto input = string_in(document, "input");
    const auto format = string_in(document, "format");
    const auto prefix_hex = string_in(document, "prefix_digest");
    const auto size = number_of(document, "size");
    const auto offset = number_of(document, "offset");
    const auto line = number_of(document, "line");
    const bool has_time = document.contains("modified_ns") && document["modified_ns"].is_number_integer();
    const auto prefix = prefix_hex ? digest_from(*prefix_hex) : std::nullopt;
    const bool known_format = format && (*format == "tsv" || *format == "jsonl");
    const auto settings = transfer_settings_in(document);
    if (!settings || !cluster_id || !input || !known_format || !prefix || !size || !offset || !line || !has_time) {
        return refuse_state(path, "a field is missing or invalid");
    }
    ImportState state;
    state.cluster_id = *cluster_id;
    state.input = *input;
    state.size = *size;
    state.modified_ns = document["modified_ns"].get<std::int64_t>();
    state.format = *format == "tsv" ? RecordFormat::tsv : RecordFormat::jsonl;
    state.offset = *offset;
    state.line = *line;
    state.prefix = *prefix;
    state.settings = *settings;
    return state;
}

Answer<std::optional<ImportState>> read_import_state(const std::filesystem::path& path) {
    std::vector<std::uint8_t> buffer(import_state_bytes_max);
    const Result<std::size_t> size = read_file(path, buffer, Secrecy::open_to_all);
    if (!size && size.error().code == Errc::not_found) {
        return std::optional<ImportState>();
    }
    if (!size) {
        return std::unexpected(input_failure_of(size.error()));
    }
    ImportState state = TRY(decode_import_state(text_of(ByteView(buffer).first(*size)), path.string()));
    return std::optional<ImportState>(std::move(state));
}

Answer<void> write_import_state(const std::filesystem::path& path, const ImportState& state) {
    return replace_file(path, view_of(encode(state)), 0600).transform_error([&path](const Error& error) {
        return Failure{Exit::internal, error.code == Errc::disk_full ? "disk_full" : "io",
                       fmt::format("cannot write the state file {}: {}", path.string(), error.message)};
    });
}

InputDigest::InputDigest(int descriptor) : descriptor_(descriptor), hasher_("import-input") {}

Answer<void> InputDigest::advance_to(std::uint64_t offset) {
    std::array<std::uint8_t, 64U << 10U> buffer{};
    while (offset_ < offset) {
        const std::size_t wanted = static_cast<std::size_t>(std::min<std::uint64_t>(buffer.size(), offset - offset_));
        const ssize_t got = ::pread(descriptor_, buffer.data(), wanted, static_cast<off_t>(offset_));
        if (got < 0 && errno == EINTR) {
            continue;
        }
        if (got <= 0) {
            return refuse_input(fmt::format("cannot read the input at byte {}: {}", offset_,
                                            got == 0 ? "unexpected end of file" : std::strerror(errno)));
        }
        hasher_.update(ByteView(buffer).first(static_cast<std::size_t>(got)));
        offset_ += static_cast<std::uint64_t>(got);
    }
    return {};
}

crypto::Digest InputDigest::digest() const {
    crypto::Hasher copy = hasher_;
    return copy.finish();
}

}  // namespace loyal::cli
