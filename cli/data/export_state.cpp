#include "cli/data/export_state.h"

#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <vector>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "base/files.h"
#include "base/nesting.h"
#include "base/safe_text.h"
#include "cli/data/dialect_options.h"
#include "cli/terminal/bytes_argument.h"

namespace loyal::cli {

namespace {

constexpr int export_state_version = 1;
constexpr std::size_t export_state_bytes_max = 64U << 10U;

std::string export_state_path(const std::string& path) {
    return path + ".loyal-resume";
}

Json export_state_json(const ExportState& state) {
    return {{"loyal_export_state", export_state_version},
            {"cluster_id", state.cluster_id},
            {"prefix_hex", to_hex(state.prefix)},
            {"format", name_of_format(state.format)},
            {"leased", leased_option(state.leased)},
            {"snapshot", state.is_snapshot},
            {"revision", state.revision ? Json(state.revision->value) : Json()},
            {"settings", state.settings},
            {"lacks_keys", state.lacks_keys}};
}

std::optional<ExportState> decode_export_state(std::string_view text) {
    const Json document = Json::parse(bounded_json(text), nullptr, false);
    if (!document.is_object()) {
        return std::nullopt;
    }
    const auto field = [&document](const char* name) { return document.value(name, Json()); };
    if (!field("cluster_id").is_string() || !field("prefix_hex").is_string()) {
        return std::nullopt;
    }
    ExportState state;
    state.cluster_id = field("cluster_id").get<std::string>();
    state.prefix = decode_text(field("prefix_hex").get<std::string>(), TextForm::hex, "prefix").value_or(Bytes());
    for (const FileFormat format : {FileFormat::csv, FileFormat::jsonl, FileFormat::json}) {
        state.format = field("format") == name_of_format(format) ? format : state.format;
    }
    for (const LeasedKeys leased : {LeasedKeys::skip, LeasedKeys::keep}) {
        state.leased = field("leased") == leased_option(leased) ? leased : state.leased;
    }
    state.is_snapshot = field("snapshot") == true;
    if (field("revision").is_number_unsigned()) {
        state.revision = kvstore::Revision(field("revision").get<std::uint64_t>());
    }
    state.settings = transfer_settings_in(document).value_or(TransferSettings());
    state.lacks_keys = field("lacks_keys") == true;
    // A field that is missing or invalid has kept its default, so it is encoded differently.
    return export_state_json(state) == document ? std::optional(state) : std::nullopt;
}

// Returns a clause that says how `wanted` contradicts `begun`, or nullopt if it does not.
std::optional<std::string> export_conflict(const ExportState& begun, const ExportState& wanted,
                                           GivenExportOptions given) {
    if (wanted.cluster_id != begun.cluster_id) {
        return "it was begun on another cluster";
    }
    if (given.prefix && wanted.prefix != begun.prefix) {
        return "it was begun with --prefix " + quoted_key(text_of(begun.prefix));
    }
    if (given.format && wanted.format != begun.format) {
        return "it was begun with --format " + name_of_format(begun.format);
    }
    // An export that fails at a leased key has written none, so it can continue with either option.
    if (begun.leased != LeasedKeys::refuse && wanted.leased != LeasedKeys::refuse && wanted.leased != begun.leased) {
        return "it was begun with " + leased_option(begun.leased);
    }
    if (wanted.revision && !begun.is_snapshot) {
        return "it was begun with --no-snapshot";
    }
    if (wanted.revision && begun.revision && wanted.revision != begun.revision) {
        return fmt::format("it was begun at revision {}", begun.revision->value);
    }
    return settings_difference(begun.settings, wanted.settings);
}

}  // namespace

bool is_interrupted_export(const std::string& path) {
    std::error_code ignored;
    return std::filesystem::exists(path, ignored) && std::filesystem::exists(export_state_path(path), ignored);
}

Answer<ExportState> resumed_export_state(const std::string& path, const ExportState& wanted, GivenExportOptions given) {
    std::error_code ignored;
    const bool is_empty = std::filesystem::file_size(path, ignored) == 0;
    const auto cannot_resume = [&path](const std::string& why) {
        return refuse_input(
            fmt::format("cannot resume the export in {}: {}; delete the export to start over", path, why));
    };
    const std::string state_path = export_state_path(path);
    std::vector<std::uint8_t> buffer(export_state_bytes_max);
    const Result<std::size_t> size = read_file(state_path, buffer, Secrecy::open_to_all);
    if (!size && size.error().code != Errc::not_found) {
        return cannot_resume(size.error().message);
    }
    if (!size && is_empty) {
        return wanted;
    }
    if (!size) {
        return cannot_resume(state_path + " is missing, so the export is complete or its options are unknown");
    }
    std::optional<ExportState> state = decode_export_state(text_of(ByteView(buffer).first(*size)));
    if (!state) {
        return cannot_resume(state_path + " is corrupt or from another version of loyal, so the options are unknown");
    }
    if (const std::optional<std::string> conflict = export_conflict(*state, wanted, given)) {
        return refuse_input(
            fmt::format("cannot resume the export in {}: {}; repeat the original command, or delete the export to "
                        "start over",
                        path, *conflict));
    }
    if (state->leased == LeasedKeys::refuse) {
        state->leased = wanted.leased;
    }
    // --no-snapshot is how an export continues after its revision has been compacted.
    state->is_snapshot = state->is_snapshot && wanted.is_snapshot;
    if (!state->is_snapshot || !state->revision) {
        state->revision = wanted.revision;
    }
    return std::move(*state);
}

Answer<void> write_export_state(const std::string& path, const ExportState& state) {
    const std::string line = export_state_json(state).dump() + "\n";
    return replace_file(export_state_path(path), view_of(line), 0600).transform_error(failure_of);
}

Answer<void> remove_export_state(const std::string& path) {
    const std::string state_path = export_state_path(path);
    if (::unlink(state_path.c_str()) == 0) {
        return sync_directory_of(state_path).transform_error(failure_of);
    }
    if (errno == ENOENT || errno == ENAMETOOLONG) {
        return {};
    }
    return std::unexpected(failure_of(fail_errno("cannot remove", state_path, errno).error()));
}

}  // namespace loyal::cli
