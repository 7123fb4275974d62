// Parses and loads cluster.toml (cluster.h), and lists all of its errors for `loyald --check` (problem.h).
#include <algorithm>
#include <memory>
#include <numeric>

#include "base/files.h"
#include "base/limits.h"
#include "base/text/numbers.h"
#include "config/epochs.h"
#include "config/fault_model_names.h"
#include "config/fields.h"
#include "config/settings.h"
#include "config/validate.h"

namespace loyal::config {
namespace {

constexpr std::size_t file_bytes_max = 1U << 20;
constexpr std::string_view file_name = "cluster.toml";

class ClusterParser {
 public:
    ClusterParser(std::string_view text, const std::filesystem::path& file) {
        cluster_.directory = file.parent_path();
        if (text.size() > file_bytes_max) {
            problems_.add({0, fmt::format("larger than {} bytes", file_bytes_max)});
        } else if (root_ = problems_.parse(text); root_) {
            parse(*root_);
        }
    }

    [[nodiscard]] const Problems& problems() const { return problems_; }
    [[nodiscard]] bool id_mismatch() const { return id_mismatch_; }
    [[nodiscard]] Cluster take() { return std::move(cluster_); }

    // Requires that there is at least one problem.
    [[nodiscard]] std::string first_problem() const {
        const Problem& first = problems_.all().front();
        return first.line == 0 ? first.text : fmt::format("line {}{} {}", first.line, root_ ? ':' : ',', first.text);
    }

 private:
    using Tables = std::vector<const toml::table*>;

    void parse(const toml::table& root) {
        const Fields known(
            root, "the file", problems_,
            {"cluster", "limits", "timers", "replica", "client", "members", "governance", "organization"});
        if (root.get("cluster") == nullptr) {
            problems_.add({0, "[cluster]: the table is missing; is this a cluster.toml?"});
            return;
        }
        const toml::table& head = problems_.section(root, "cluster");
        read_cluster(head);
        read_settings(root, "limits");
        read_settings(root, "timers");
        Fields members(problems_.section(root, "members"), "[members]", problems_, {"handovers"});
        const std::string epoch_certificates = members.text("handovers", "");
        replicas_ = tables(root, "replica", limits::replicas_max);
        for (const toml::table* table : replicas_) {
            read_replica(*table);
        }
        clients_ = tables(root, "client", limits::clients_max);
        for (const toml::table* table : clients_) {
            read_client(*table);
        }
        read_policy(root);
        if (declared_replicas_ != replicas_.size() && !problems_.has(root, "replica")) {
            problems_.add(
                head, "replicas", head.get("replicas"),
                fmt::format(
                    "[cluster] replicas: is {}, but there are {} [[replica]] tables; the two numbers must match",
                    declared_replicas_, replicas_.size()));
        }
        sort_replicas();
        for (Finding& finding : findings_about(cluster_)) {
            place(root, std::move(finding));
        }
        check_id(root, head);
        if (!epoch_certificates.empty() && problems_.all().empty()) {
            follow(members, epoch_certificates);
        }
    }

    void follow(Fields& members, std::string epoch_certificates) {
        std::erase_if(epoch_certificates, [](char c) { return c == '\n' || c == '\r'; });
        auto changed = crypto::from_base64(epoch_certificates).and_then([this](const Bytes& encoded) {
            return with_epoch_certificates(cluster_, encoded, {.all = true});
        });
        if (changed) {
            cluster_ = std::move(*changed);
        } else {
            members.refuse("handovers",
                           changed.error().message + "; use the file exactly as `loyal members export` wrote it");
        }
    }

    [[nodiscard]] Tables tables(const toml::table& root, std::string_view name, std::size_t count_max) {
        const auto* node = root.get(name);
        const auto* list = node == nullptr ? nullptr : node->as_array();
        Tables all;
        if (node != nullptr && (list == nullptr || !list->is_homogeneous<toml::table>())) {
            problems_.add(root, name, node, fmt::format("{}: expected tables, [[{}]]", name, name));
        } else if (list != nullptr && list->size() > count_max) {
            problems_.add(
                root, name, node,
                fmt::format("[[{}]]: too many tables ({}); at most {} are allowed", name, list->size(), count_max));
        } else if (list != nullptr) {
            for (const auto& each : *list) {
                all.push_back(each.as_table());
            }
        }
        return all;
    }

    void sort_replicas() {
        std::vector<std::size_t> order(replicas_.size());
        std::ranges::iota(order, 0);
        const std::vector<ReplicaEntry> entries = cluster_.replicas;
        const Tables in_file = replicas_;
        std::ranges::stable_sort(order, [&](auto a, auto b) { return entries[a].id < entries[b].id; });
        for (std::size_t i = 0; i < order.size(); ++i) {
            cluster_.replicas[i] = entries[order[i]];
            replicas_[i] = in_file[order[i]];
        }
    }

    [[nodiscard]] bool is_wrong(const Tables& all, std::initializer_list<std::string_view> keys) const {
        return std::ranges::any_of(all, [&](const toml::table* table) {
            return std::ranges::any_of(keys, [&](auto key) { return problems_.has(*table, key); });
        });
    }

    void place(const toml::table& root, Finding finding) {
        const bool is_listed = finding.table == "replica" || finding.table == "client";
        const toml::table& table = finding.table.empty() ? root
                                   : is_listed ? *(finding.table == "replica" ? replicas_ : clients_)[finding.index]
                                               : problems_.section(root, finding.table);
        const bool follows = (finding.field == "id" && is_wrong(replicas_, {"id"})) ||
                             (finding.field == "replicas" && problems_.has(root, "replica"));
        if (!follows) {
            problems_.add(table, finding.field, table.get(finding.field), std::move(finding.text));
        }
    }

    void read_cluster(const toml::table& table) {
        Fields fields(table, "[cluster]", problems_,
                      {"id", "instance", "protocol_version", "hash", "signature", "fault_model", "crash_mode",
                       "replicas", "epoch", "experiments", "genesis_state", "genesis_cluster", "approvals"});
        declared_id_ = fields.text("id");
        cluster_.instance = fields.text("instance");
        const ProtocolRules rules;
        if (fields.number<std::uint16_t>("protocol_version", 0, 65535) != rules.protocol_version) {
            fields.refuse("protocol_version",
                          fmt::format("this program supports only version {}; use the release that created the cluster",
                                      rules.protocol_version));
        }
        (void)fields.choice("hash", {rules.hash});
        (void)fields.choice("signature", {rules.signature});
        read_fault_model(fields, cluster_);
        declared_replicas_ = fields.number<std::size_t>("replicas", limits::replicas_min, limits::replicas_max);
        cluster_.epoch = fields.number<std::uint32_t>("epoch", 0, UINT32_MAX, 0U);
        cluster_.experiments = fields.flag("experiments", false);
        cluster_.approvals = fields.number<std::uint8_t>("approvals", 1, limits::approvers_max, std::uint8_t{0});
        fields.digest("genesis_state", cluster_.genesis_state);
        fields.digest("genesis_cluster", cluster_.genesis_cluster);
        if (cluster_.genesis_state.is_zero() != cluster_.genesis_cluster.is_zero()) {
            fields.refuse(&table, "genesis_state",
                          "must be set together with genesis_cluster; `loyal restore` writes both");
        }
        if (!is_valid_instance(cluster_.instance)) {
            fields.refuse("instance", "expected the 32 hexadecimal digits that `loyal cluster init` wrote");
        }
    }

    void read_settings(const toml::table& root, std::string_view table) {
        std::vector<std::string_view> names;
        for (const Setting& setting : cluster_settings) {
            if (setting.table == table) {
                names.push_back(setting.name);
            }
        }
        Fields fields(problems_.section(root, table), fmt::format("[{}]", table), problems_, names);
        for (const Setting& setting : cluster_settings) {
            if (setting.table == table) {
                read_setting(fields, setting);
            }
        }
    }

    void read_setting(Fields& fields, const Setting& setting) {
        using Kind = consensus::TimerSetting::Kind;
        Timers& timers = cluster_.timers;
        if (setting.timer == nullptr || setting.timer->kind == Kind::integer) {
            std::uint64_t& value = setting.timer == nullptr ? cluster_.*setting.limit : timers.*setting.timer->field;
            value = fields.number(setting.name, setting.least, setting.most, std::optional(value));
        } else if (setting.timer->kind == Kind::detector) {
            timers.adaptive = fields.choice(setting.name, {"adaptive", "fixed"}, "adaptive") == 0;
        } else {
            timers.phi_threshold = fields.real(setting.name, consensus::phi_threshold_min, consensus::phi_threshold_max,
                                               timers.phi_threshold);
        }
    }

    void read_replica(const toml::table& table) {
        Fields fields(table, fmt::format("[[replica]] (number {} in the file)", cluster_.replicas.size() + 1),
                      problems_,
                      {"id", "public_key", "advertise", "listen", "peer_port", "client_port", "http_port", "fault",
                       "name", "http_listen"});
        ReplicaEntry replica;
        replica.id =
            fields.number<std::uint16_t>("id", 0, (declared_replicas_ > 0 ? declared_replicas_ : replicas_.size()) - 1);
        if (problems_.has(table, "id")) {
            replica.id = static_cast<std::uint16_t>(cluster_.replicas.size());  // A stand-in for later error messages.
        }
        fields.base64("public_key", replica.public_key.bytes);
        replica.advertise = fields.text("advertise");
        replica.listen = fields.text("listen", replica.advertise);
        replica.peer_port = fields.number<std::uint16_t>("peer_port", 1, 65535);
        replica.client_port = fields.number<std::uint16_t>("client_port", 1, 65535);
        replica.http_port = fields.number<std::uint16_t>("http_port", 1, 65535);
        replica.http_listen = fields.text("http_listen", "");
        replica.fault = fields.text("fault", "");
        replica.name = fields.text("name", "");
        if (!replica.name.empty() && !crypto::is_valid_key_name(replica.name)) {
            fields.refuse("name", "expected up to 64 letters, digits, dots, dashes and underscores");
        }
        cluster_.replicas.push_back(std::move(replica));
    }

    void read_client(const toml::table& table) {
        Fields fields(table, fmt::format("[[client]] (number {} in the file)", cluster_.clients.size() + 1), problems_,
                      {"name", "public_key", "rights"});
        ClientEntry client;
        client.name = fields.text("name");
        fields.base64("public_key", client.public_key.bytes);
        client.rights = fields.rights("rights");
        cluster_.clients.push_back(std::move(client));
    }

    void read_policy(const toml::table& root) {
        const Tables organizations = tables(root, "organization", consensus::organizations_max);
        if (root.get("governance") == nullptr && organizations.empty()) {
            return;
        }
        const std::size_t problems_before = problems_.all().size();
        consensus::Policy& policy = cluster_.policy.emplace();
        policy.retention_ms = Fields(problems_.section(root, "governance"), "[governance]", problems_, {"retention_ms"})
                                  .number<std::uint64_t>("retention_ms", consensus::retention_ms_min,
                                                         consensus::retention_ms_max, consensus::retention_ms_default);
        for (const toml::table* table : organizations) {
            Fields fields(*table,
                          fmt::format("[[organization]] (number {} in the file)", policy.organizations.size() + 1),
                          problems_, {"name", "admin", "prefixes", "quota_bytes"});
            policy.organizations.push_back(
                {fields.text("name"), fields.text("admin", ""),
                 fields.texts("prefixes", consensus::prefixes_per_organization_max),
                 fields.number<std::uint64_t>("quota_bytes", 0, consensus::quota_bytes_max)});
        }
        has_malformed_policy_ = problems_.all().size() > problems_before;
        if (has_malformed_policy_) {
            cluster_.policy.reset();
        }
    }

    // Skips the check if a field that the ID covers is itself invalid, because that field is the one to fix.
    void check_id(const toml::table& root, const toml::table& head) {
        const bool follows =
            has_malformed_policy_ || is_wrong({&root}, {"replica", "client", "organization"}) ||
            is_wrong(replicas_, {"id", "public_key"}) || is_wrong(clients_, {"name", "public_key", "rights"}) ||
            is_wrong({&head}, {"instance", "fault_model", "replicas", "approvals", "genesis_state", "genesis_cluster"});
        if (!follows && compute_cluster_id(cluster_).hex() != declared_id_) {
            id_mismatch_ = problems_.all().empty();
            problems_.add(head, "id", head.get("id"),
                          "[cluster] id: does not match the other fields; the instance, the fault model, the replicas' "
                          "IDs and keys, the clients' names, keys and permissions, and the organizations cannot be "
                          "edited: restore the "
                          "original file, or create a new cluster");
        }
        (void)parse_hex(declared_id_, cluster_.cluster_id.bytes);
    }

    Cluster cluster_;
    Problems problems_;
    std::optional<toml::table> root_;
    Tables replicas_, clients_;  // In the same order as cluster_.replicas and cluster_.clients.
    std::string declared_id_;
    std::size_t declared_replicas_ = 0;
    bool id_mismatch_ = false;
    bool has_malformed_policy_ = false;
};

Result<std::filesystem::path> cluster_file_at(const std::filesystem::path& path) {
    std::error_code error;
    const std::filesystem::path file = std::filesystem::absolute(path, error).lexically_normal();
    if (error) {
        return fail(Errc::io, "cannot determine the current directory: " + error.message());
    }
    return std::filesystem::is_directory(file, error) ? file / file_name : file;
}

Result<std::string> read_cluster_file(const std::filesystem::path& file) {
    const auto buffer = std::make_unique_for_overwrite<std::uint8_t[]>(file_bytes_max);  // Zeroing would be slower.
    const auto size = read_file(file, {buffer.get(), file_bytes_max}, Secrecy::open_to_all);
    if (!size && size.error().code == Errc::not_found) {
        const std::filesystem::path directory = file.extension() == ".toml" ? file.parent_path() : file;
        return fail(Errc::not_found, "there is no cluster at " + file.string() +
                                         "; check the path, or create one with: loyal cluster init " +
                                         directory.string());
    }
    return size.transform([&](std::size_t bytes) { return string_of({buffer.get(), bytes}); });
}

}  // namespace

Result<Cluster> parse_cluster(std::string_view text, const std::filesystem::path& path) {
    ClusterParser parser(text, path);
    if (!parser.problems().all().empty()) {
        return invalid(path.string() + ": " + parser.first_problem());
    }
    return parser.take();
}

Result<Cluster> load_cluster(const std::filesystem::path& path) {
    const std::filesystem::path file = TRY(cluster_file_at(path));
    const std::string text = TRY(read_cluster_file(file));
    return parse_cluster(text, file).transform(with_cached_epochs);
}

ExaminedCluster examine_cluster(std::string_view text, const std::filesystem::path& file) {
    ClusterParser parser(text, file);
    return {file, parser.problems().by_line(), parser.take(), parser.id_mismatch()};
}

ExaminedCluster examine_cluster(const std::filesystem::path& path) {
    const Result<std::filesystem::path> file = cluster_file_at(path);
    const Result<std::string> text = file.and_then(read_cluster_file);
    return text ? examine_cluster(*text, *file) : ExaminedCluster{file.value_or(path), {{0, text.error().message}}, {}};
}

}  // namespace loyal::config
