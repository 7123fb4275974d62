#include "cli/formats/etcdctl_lines.h"

namespace loyal::cli {

Answer<Reading> read_etcdctl_lines(const TextFile& text, const Dialect& dialect, const OnRecord& on_record) {
    const std::string remedy = "; if a value has several lines, import the output of `etcdctl get -w json`";
    LineReader lines = TRY(text.lines());
    std::optional<bool> crlf;
    std::string key;
    bool wants_value = false;
    bool has_values = false;
    for (;; wants_value = !wants_value) {
        std::optional<std::string_view> line = TRY(lines.next());
        if (!line) {
            break;
        }
        crlf = crlf.value_or(line->ends_with('\r'));
        line->remove_suffix(*crlf && line->ends_with('\r') ? 1 : 0);
        if (wants_value) {
            has_values = has_values || !line->empty();
            const Answer<void> taken = checked_record(bytes_of(key), bytes_of(*line)).and_then(on_record);
            TRY(taken.transform_error([&](const Failure& failure) { return in_line(lines.number() - 1, failure); }));
        } else if (*line <= key) {
            return refuse_in_line(lines.number(), "expected a key that sorts after the previous key" + remedy);
        } else {
            key = *line;
        }
    }
    if (wants_value) {
        return refuse_in_line(lines.number() - 1, "no value follows this key" + remedy);
    }
    if (!key.empty() && !has_values && !dialect.empty_values) {
        return std::unexpected(in_line(text.lines_before + 1, refuse_keys_only().error()));
    }
    return Reading{{"the output of `etcdctl get`", "one line per value"}, {}};
}

bool looks_like_etcdctl_lines(const TextFile& text) {
    std::optional<std::uint8_t> initial;
    bool values_differ = false;
    bool has_path = false;
    std::uint64_t records = 0;
    const Answer<Reading> read = read_etcdctl_lines(text, {}, [&](const Record& record) -> Answer<void> {
        const std::string_view key = text_of(record.key);
        initial = initial.value_or(record.key.front());
        if (record.key.front() != *initial || key.find_first_of(" \t,;=|") != std::string_view::npos) {
            return refuse_input("not a key");
        }
        values_differ = values_differ || (!record.value.empty() && record.value.front() != *initial);
        has_path = has_path || key.contains('/');
        ++records;
        return {};
    });
    return read && values_differ && (records > 1 || has_path);
}

}  // namespace loyal::cli
