#include "config/local.h"

#include "base/duration.h"
#include "base/files.h"
#include "base/limits.h"
#include "config/fields.h"
#include "config/validate.h"

namespace loyal::config {
namespace {

constexpr std::size_t local_bytes_max = 64U << 10U;
constexpr std::size_t audit_prefixes_max = 64;
constexpr std::size_t map_bytes_min = 512U << 20U;
constexpr std::size_t verifier_threads_max = 64;
constexpr std::uint64_t key_age_ms_max = std::uint64_t{36'500} * 86'400'000;

class LocalParser {
 public:
    explicit LocalParser(std::filesystem::path directory) : directory_(std::move(directory)) {}

    [[nodiscard]] ExaminedLocal parse(std::string_view text) {
        const std::optional<toml::table> root = problems_.parse(text);
        if (root) {
            const Fields known(*root, "the file", problems_,
                               {"log", "audit", "http", "key", "peers", "storage", "cpu"});
            read_log(problems_.section(*root, "log"));
            read_audit(problems_.section(*root, "audit"));
            read_http(problems_.section(*root, "http"));
            read_key(problems_.section(*root, "key"));
            read_peers(problems_.section(*root, "peers"));
            read_storage(problems_.section(*root, "storage"));
            read_cpu(problems_.section(*root, "cpu"));
        }
        return {problems_.by_line(), std::move(settings_), root.has_value()};
    }

 private:
    [[nodiscard]] NamedFile file(Fields& fields, const toml::table& table, std::string_view key) {
        const std::string name = fields.text(key, "");
        if (table.contains(key) && (name.empty() || name.contains('\0'))) {
            fields.refuse(key, "expected a file name");
            return {};
        }
        return name.empty() ? NamedFile() : NamedFile{directory_ / name, table.get(key)->source().begin.line};
    }

    void read_log(const toml::table& table) {
        Fields fields(table, "[log]", problems_, {"level", "file"});
        (void)fields.choice("level", {"trace", "debug", "info", "warn", "error"}, "info");
        settings_.log_level = problems_.has(table, "level") ? "" : fields.text("level", "");
        settings_.log_file = file(fields, table, "file");
    }

    void read_audit(const toml::table& table) {
        Fields fields(table, "[audit]", problems_, {"file", "prefixes"});
        settings_.audit_file = file(fields, table, "file");
        settings_.audit_prefixes = fields.texts("prefixes", audit_prefixes_max);
    }

    void read_http(const toml::table& table) {
        Fields fields(table, "[http]", problems_,
                      {"listen", "certificate_file", "key_file", "client_ca_file", "token_file"});
        if (const std::string listen = fields.text("listen", ""); is_valid_host(listen)) {
            settings_.http_listen = listen;
            settings_.http_listen_line = table.get("listen")->source().begin.line;
        } else if (table.contains("listen")) {
            fields.refuse("listen", no_host(listen));
        }
        settings_.certificate_file = file(fields, table, "certificate_file");
        settings_.key_file = file(fields, table, "key_file");
        settings_.client_ca_file = file(fields, table, "client_ca_file");
        settings_.token_file = file(fields, table, "token_file");
        for (const auto& [key, needed] :
             {std::pair("certificate_file", "key_file"), std::pair("key_file", "certificate_file"),
              std::pair("client_ca_file", "certificate_file")}) {
            if (table.contains(key) && !table.contains(needed)) {
                fields.refuse(key, fmt::format("needs {} to be set as well", needed));
            }
        }
    }

    void read_key(const toml::table& table) {
        Fields fields(table, "[key]", problems_, {"max_age"});
        if (!table.contains("max_age")) {
            return;
        }
        if (const auto ms = parse_duration_ms(fields.text("max_age"), key_age_ms_max); ms && *ms > 0) {
            settings_.key_max_age_ms = *ms;
        } else {
            fields.refuse("max_age", "expected a duration such as \"365d\"");
        }
    }

    void read_peers(const toml::table& table) {
        Fields fields(table, "[peers]", problems_, {"connect_to"});
        if (auto parsed = AddressOverrides::parse(fields.texts("connect_to", AddressOverrides::count_max))) {
            settings_.connect_to = std::move(*parsed);
        } else {
            fields.refuse("connect_to", parsed.error().message);
        }
    }

    void read_storage(const toml::table& table) {
        Fields fields(table, "[storage]", problems_, {"map_bytes"});
        if (table.contains("map_bytes")) {
            settings_.map_bytes = fields.number<std::size_t>("map_bytes", map_bytes_min, limits::lmdb_map_bytes);
        }
    }

    void read_cpu(const toml::table& table) {
        Fields fields(table, "[cpu]", problems_, {"verifier_threads"});
        if (table.contains("verifier_threads")) {
            settings_.verifier_threads = fields.number<std::size_t>("verifier_threads", 1, verifier_threads_max);
        }
    }

    std::filesystem::path directory_;
    Problems problems_;
    LocalSettings settings_;
};

}  // namespace

ExaminedLocal examine_local(std::string_view text, const std::filesystem::path& file) {
    return LocalParser(file.parent_path()).parse(text);
}

ExaminedLocal examine_local(const std::filesystem::path& file) {
    Bytes buffer(local_bytes_max);
    const auto size = read_file(file, buffer, Secrecy::open_to_all);
    return size ? examine_local(text_of(ByteView(buffer).first(*size)), file)
                : ExaminedLocal{{{0, size.error().message}}, {}};
}

std::filesystem::path local_file_of(const Cluster& cluster, const std::filesystem::path& key) {
    return cluster.directory / (key.stem().string() + ".local.toml");
}

}  // namespace loyal::config
