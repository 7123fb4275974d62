#include "replica/operations/local_setup.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <ctime>

#include "base/files.h"
#include "base/whitespace.h"
#include "net/ports.h"

namespace loyal::replica {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t token_bytes_min = 16, token_bytes_max = 1024;
constexpr std::int64_t day_s = 86'400, warned_days = 14;

Result<std::string> read_token_text(const fs::path& file, Secrecy secrecy) {
    std::array<std::uint8_t, 2 * token_bytes_max> buffer{};
    const std::size_t size = TRY(read_file(file, buffer, secrecy));
    return std::string(without_outer_whitespace(text_of(ByteView(buffer).first(size))));
}

Result<crypto::Digest> read_token(const fs::path& file) {
    const std::string token = TRY(read_token_text(file, Secrecy::owner_only));
    const auto invalid = [&file](const std::string& problem) {
        return fail(Errc::invalid_argument, fmt::format("the token in {} {}; generate one with `openssl rand -hex 32`",
                                                        file.string(), problem));
    };
    if (token.size() < token_bytes_min || token.size() > token_bytes_max) {
        return invalid(
            fmt::format("has {} characters, but must have {} to {}", token.size(), token_bytes_min, token_bytes_max));
    }
    if (!std::ranges::all_of(token, [](char c) { return c > ' ' && c <= '~'; })) {
        return invalid("must be a single word of printable ASCII characters");
    }
    return HttpAccess::digest_of_token(token);
}

// Returns the token that follows `previous`. A file that is invalid or not private grants nothing, but it ends the
// previous token if it no longer holds it.
std::optional<crypto::Digest> next_token(const config::NamedFile& file, const std::optional<crypto::Digest>& previous) {
    if (!file.is_given()) {
        return std::nullopt;
    }
    if (const Result<crypto::Digest> token = read_token(file.path)) {
        return *token;
    }
    const Result<std::string> text = read_token_text(file.path, Secrecy::open_to_all);
    return text && HttpAccess::digest_of_token(*text) != previous ? std::nullopt : previous;
}

// True if `path` is missing, and is `future_directory` or one of its parents.
bool will_be_created(const fs::path& path, const fs::path& future_directory) {
    std::error_code error;
    if (future_directory.empty() || fs::exists(path, error)) {
        return false;
    }
    const auto resolve = [&error](const fs::path& given) {
        return fs::weakly_canonical(fs::absolute(given, error), error);
    };
    const fs::path below = resolve(future_directory).lexically_relative(resolve(path));
    return !below.empty() && *below.begin() != "..";
}

Result<void> check_appendable(const fs::path& file, const fs::path& future_directory) {
    std::error_code ignored;
    const fs::path directory = file.has_parent_path() ? file.parent_path() : ".";
    if (fs::is_directory(file, ignored) || will_be_created(file, future_directory)) {
        return fail_errno("cannot write to", file, EISDIR);
    }
    if (will_be_created(directory, future_directory)) {
        return {};
    }
    if (::access((fs::exists(file, ignored) ? file : directory).c_str(), W_OK) != 0) {
        return fail_errno("cannot write to", file, errno);
    }
    return {};
}

void warn_of_end(LocalSetup& setup, const std::string& what, std::int64_t end_s, const std::string& remedy) {
    const std::int64_t left_s = end_s - std::time(nullptr);
    if (left_s < warned_days * day_s) {
        setup.warnings.push_back(
            fmt::format("{} {}; {}", what,
                        left_s <= 0 ? "has expired" : fmt::format("expires in {} hours", left_s / 3'600), remedy));
    }
}

// Checks each file that the settings refer to, and continues after errors so that all of them are reported.
class NamedFiles {
 public:
    explicit NamedFiles(LocalSetup& setup) : setup_(setup) {}

    template <class Use>
    bool use(const char* field, const config::NamedFile& file, FatalCode code, const Use& use_it) {
        const Result<void> used = file.is_given() ? use_it(file.path) : Result<void>();
        if (!used) {
            const std::string text = std::string(field) + ": " + used.error().message;
            setup_.errors.push_back({code, file.line == 0 ? text : problem_text(setup_.file, {file.line, text})});
        }
        return file.is_given() && used;
    }

    template <class Use>
    void use_secret(const char* field, const config::NamedFile& file, const Use& use_it) {
        struct stat status{};
        if (use(field, file, FatalCode::key, use_it) && ::stat(file.path.c_str(), &status) == 0 &&
            (status.st_mode & S_IROTH) != 0) {
            setup_.warnings.push_back(fmt::format("{0} is world-readable; run chmod o-r {0}", file.path.string()));
        }
    }

 private:
    LocalSetup& setup_;
};

std::shared_ptr<const HttpAccess> read_http_access(LocalSetup& setup) {
    const config::LocalSettings& settings = setup.settings;
    NamedFiles files(setup);
    auto access = std::make_shared<HttpAccess>();
    if (settings.certificate_file.is_given()) {
        const auto context = std::make_shared<net::TlsContext>();
        access->tls = context;
        net::TlsContext& tls = *context;
        if (files.use("[http] certificate_file", settings.certificate_file, FatalCode::key,
                      [&](const fs::path& file) { return tls.use_certificate(file); })) {
            warn_of_end(setup, "the certificate in " + settings.certificate_file.path.string(), tls.expiry(),
                        "replace the file");
        }
        files.use_secret("[http] key_file", settings.key_file, [&](const fs::path& file) { return tls.use_key(file); });
        access->takes_certificates =
            files.use("[http] client_ca_file", settings.client_ca_file, FatalCode::key, [&](const fs::path& file) {
                return tls.verify_clients(file, net::TlsContext::ClientCertificate::if_shown);
            });
    }
    files.use("[http] token_file", settings.token_file, FatalCode::key, [&](const fs::path& file) {
        return read_token(file).transform([&](const crypto::Digest& token) { access->token = token; });
    });
    return access;
}

}  // namespace

LocalSetup read_local_setup(const LocalOptions& options, const fs::path& default_file,
                            const fs::path& future_directory) {
    LocalSetup setup;
    setup.file = options.file.empty() ? default_file : options.file;
    std::error_code ignored;
    setup.file_is_there = fs::symlink_status(setup.file, ignored).type() != fs::file_type::not_found;
    if (setup.file_is_there || !options.file.empty()) {
        config::ExaminedLocal examined = config::examine_local(setup.file);
        setup.settings = std::move(examined.settings);
        setup.file_is_toml = examined.is_toml;
        for (const config::Problem& problem : examined.problems) {
            setup.errors.push_back({FatalCode::config, problem_text(setup.file, problem)});
        }
    }
    config::LocalSettings& settings = setup.settings;
    if (!options.log_level.empty() && !settings.log_level.empty() && options.log_level != settings.log_level) {
        setup.warnings.push_back("[log] level in " + setup.file.string() + " is overridden by --log-level");
    }
    settings.log_level = !options.log_level.empty()   ? options.log_level
                         : settings.log_level.empty() ? "info"
                                                      : settings.log_level;
    if (!options.log_file.empty()) {
        settings.log_file = {options.log_file, 0};
    }
    NamedFiles files(setup);
    const auto appendable = [&](const fs::path& file) { return check_appendable(file, future_directory); };
    files.use(options.log_file.empty() ? "[log] file" : "--log-file", settings.log_file, FatalCode::config, appendable);
    files.use("[audit] file", settings.audit_file, FatalCode::config, appendable);
    setup.http = read_http_access(setup);
    return setup;
}

LocalSetup with_current_credentials(LocalSetup kept, const LocalSetup& refused) {
    if (!kept.http->has_login()) {
        return kept;
    }
    const config::LocalSettings named = refused.file_is_toml ? refused.settings : kept.settings;
    auto access = std::make_shared<HttpAccess>(*kept.http);
    access->keeps_login = true;
    access->token = next_token(named.token_file, access->token);
    kept.settings.token_file = named.token_file;
    // net::TlsReloader follows the content of a file whose path stays the same.
    if (access->tls && named.client_ca_file.path != kept.settings.client_ca_file.path) {
        constexpr auto if_shown = net::TlsContext::ClientCertificate::if_shown;
        if (auto tls = access->tls->with_authorities(named.client_ca_file.path, if_shown)) {
            access->tls = std::move(tls);
            access->takes_certificates = named.client_ca_file.is_given();
            kept.settings.client_ca_file = named.client_ca_file;
        }
    }
    kept.http = std::move(access);
    return kept;
}

std::string http_host_of(const config::ReplicaEntry& own, const std::string& chosen) {
    return !chosen.empty() ? chosen : own.http_listen.empty() ? own.listen : own.http_listen;
}

void check_http_security(LocalSetup& setup, const config::ReplicaEntry& own, const std::string& chosen) {
    const config::LocalSettings& settings = setup.settings;
    const std::string host = http_host_of(own, chosen);
    const bool has_tls = settings.certificate_file.is_given();
    const bool has_login = settings.token_file.is_given() || settings.client_ca_file.is_given();
    if (net::is_loopback(host) || (has_tls && has_login)) {
        return;
    }
    const std::string text = fmt::format(
        "HTTP listens on the non-loopback address {} without {}; in [http], either set listen = \"127.0.0.1\", or set "
        "certificate_file and key_file together with token_file or client_ca_file",
        host,
        has_tls     ? "authentication"
        : has_login ? "TLS"
                    : "TLS or authentication");
    setup.errors.push_back({FatalCode::config, problem_text(setup.file, {settings.http_listen_line, text})});
}

std::optional<std::int64_t> key_expiry(const config::LocalSettings& settings, const fs::path& key) {
    struct stat status{};
    if (!settings.key_max_age_ms || ::stat(key.c_str(), &status) != 0) {
        return std::nullopt;
    }
    return status.st_mtim.tv_sec + static_cast<std::int64_t>(*settings.key_max_age_ms / 1'000);
}

void check_key_expiry(LocalSetup& setup, const fs::path& key) {
    if (const auto end_s = key_expiry(setup.settings, key)) {
        warn_of_end(setup, "according to [key] max_age, the key " + key.string(), *end_s,
                    "rotate it with `loyal key next`");
    }
}

std::string problem_text(const fs::path& file, const config::Problem& problem) {
    if (problem.line != 0) {
        return fmt::format("{}: line {}: {}", file.string(), problem.line, problem.text);
    }
    const bool names_it = problem.text.contains(file.string());
    return names_it ? problem.text : file.string() + ": " + problem.text;
}

}  // namespace loyal::replica
