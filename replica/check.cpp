#include "replica/check.h"

#include <fmt/format.h>
#include <unistd.h>

#include <boost/asio/io_context.hpp>
#include <cerrno>
#include <cstring>

#include "base/safe_text.h"
#include "base/text/phrases.h"
#include "config/epochs.h"
#include "config/validate.h"
#include "kvstore/store/data_lock.h"
#include "kvstore/store/lmdb_version.h"
#include "net/epoch_fetcher.h"
#include "net/ports.h"
#include "net/resolver.h"
#include "replica/disk/disk_reserve.h"
#include "replica/disk/key_erasure.h"
#include "replica/disk/start_plan.h"
#include "replica/links/descriptor_budget.h"

namespace loyal::replica {
namespace {

namespace fs = std::filesystem;

constexpr std::uint64_t peer_answer_ms = 3'000;

class StartCheck {
 public:
    StartCheck(const HostOptions& host, const LocalOptions& local, const OtherOptions& other)
        : host_(host), local_(local), other_(other) {}

    [[nodiscard]] int run(const fs::path& cluster_file) {
        check_cluster_file(cluster_file);
        find_replica();
        check_other_options();
        check_descriptors();
        check_data();
        if (!other_.init) {  // --init exits before it reads the local file or opens a port.
            check_local_file();
            const std::vector<Result<net::EpochAnswer>> answers = query_replicas();
            check_ports(answers);
            evaluate_peers(answers);
        }
        fmt::print("{}, {}\n", pluralize(errors_, "error"), pluralize(warnings_, "warning"));
        return code_;
    }

 private:
    static void ok(const std::string& text) { fmt::print("ok: {}\n", terminal_safe(text, Lines::escaped)); }
    void warning(const std::string& text) {
        ++warnings_;
        fmt::print("warning: {}\n", terminal_safe(text, Lines::escaped));
    }
    void error(const StartError& found) {
        code_ = errors_++ == 0 ? static_cast<int>(found.code) : code_;
        fmt::print("error: {}\n", terminal_safe(found.message, Lines::escaped));
    }

    void check_cluster_file(const fs::path& path) {
        config::ExaminedCluster examined = config::examine_cluster(path);
        for (const config::Problem& problem : examined.problems) {
            error({FatalCode::config, problem_text(examined.file, problem)});
        }
        file_is_sound_ = examined.problems.empty();
        cluster_ = file_is_sound_ ? config::with_cached_epochs(examined.cluster) : std::move(examined.cluster);
        cluster_.directory = examined.file.parent_path();
        if (file_is_sound_) {
            ok(fmt::format("{}: cluster {}, {} replicas in epoch {}", examined.file.string(),
                           cluster_.cluster_id.short_hex(), cluster_.replicas.size(),
                           cluster_.membership().epoch().value));
        }
    }

    // Even if the replica cannot be identified, the command line may give enough to run the remaining checks.
    void find_replica() {
        if (!host_.id && host_.key.empty() && host_.join.empty()) {
            return;
        }
        key_ = host_.key;
        data_ = host_.data;
        if (cluster_.replicas.empty()) {
            if (const auto key = crypto::read_key_file(key_); !key && !key_.empty()) {
                error({FatalCode::key, key.error().message});
            }
            return;
        }
        if (const StartResult<Host> found = Host::find(cluster_, host_)) {
            cluster_ = found->cluster();
            own_ = found->entry();
            key_ = found->key_path();
            data_ = found->data();
            birth_ = found->birth();
            mode_ = found->start_mode(other_.init);
            ok(fmt::format("{} is the key of replica {}", key_.string(), found->label()));
            const auto next = crypto::read_key_file(next_key_path(key_));
            if (!next && next.error().code != Errc::not_found) {
                warning(next.error().message);
            }
            if (const Result<void> valid =
                    file_is_sound_ && !other_.init ? other_.validate_for_host(*found) : Result<void>();
                !valid) {
                error({FatalCode::config, valid.error().message});
            }
            if (found->is_long_gone() && !other_.init) {
                error({FatalCode::retired, "this replica was removed from the cluster; a start would erase its key"});
            }
        } else {
            error(found.error());
            const auto id = static_cast<std::uint16_t>(host_.id.value_or(0));
            if (const config::ReplicaEntry* named = host_.id == id ? cluster_.replica(id) : nullptr) {
                own_ = *named;
                own_->listen = host_.listen.empty() ? own_->listen : host_.listen;
                key_ = key_.empty() ? cluster_.replica_key_path(id) : key_;
                data_ = data_.empty() ? cluster_.data_path(id) : data_;
            }
        }
    }

    void check_other_options() {
        if (const Result<void> valid = file_is_sound_ ? other_.validate(cluster_) : Result<void>(); !valid) {
            error({FatalCode::config, valid.error().message});
        }
    }

    void check_data() {
        const StartResult<void> usable = birth_ ? predict_start() : check_unidentified_data();
        if (!usable) {
            error(usable.error());
        }
    }

    [[nodiscard]] StartResult<void> predict_start() {
        const StartPlan plan = TRY(plan_start(cluster_, *birth_, data_, mode_));
        const std::string none = data_.string() + " is not an initialized data directory";
        if (plan.step == StartPlan::Step::keep) {
            ok(data_.string() + " is the data directory of this replica");
            return predict_opening();
        }
        if (plan.step == StartPlan::Step::initialize) {
            ok(none + "; starting with " + (other_.init ? "--init" : "--join") + " will create it");
        } else if (kvstore::DataLock::is_held(data_)) {
            return refuse(FatalCode::data_in_use, none + ", but another process is using it; stop that process");
        } else if (plan.step == StartPlan::Step::rejoin) {
            warning(none + "; starting with --join will set its old files aside and initialize it again");
        } else {
            warning(none +
                    "; if this replica has never run, create it with --init, or else loyald will assume that its data "
                    "was lost and recover from the peers");
        }
        return {};
    }

    [[nodiscard]] StartResult<void> predict_opening() {
        if (kvstore::DataLock::is_held(data_)) {
            ok(data_.string() + " is in use, probably by this replica, which must stop before it can start again");
            return {};
        }
        TRY(find_crash(cluster_, data_));
        TRY(check_conversion_space(cluster_, data_, free_bytes(data_ / "log")));
        std::string loss = TRY(find_lost_log(cluster_, data_));
        const std::string damage = TRY(find_corrupt_log(cluster_, data_, StoreAccess::look_only));
        if (!damage.empty()) {
            loss = "the consensus log is corrupt: " + damage;
        }
        if (!loss.empty()) {
            warning(loss +
                    (mode_ == StartMode::learner
                         ? "; starting with --join will set the old files aside and initialize the directory again"
                         : "; loyald will recover from the peers before it votes"));
        }
        return check_state_settings(cluster_, data_);
    }

    // Without the replica's identity, this checks the directory against the identity that the directory itself claims.
    [[nodiscard]] StartResult<void> check_unidentified_data() const {
        if (data_.empty()) {
            return or_refuse(kvstore::check_lmdb_library());
        }
        const config::DataDirIdentity claimed = config::read_birth(data_).value_or(
            config::DataDirIdentity{cluster_.cluster_id, static_cast<std::uint16_t>(host_.id.value_or(0))});
        if (!cluster_.cluster_id.is_zero() && claimed.cluster_id != cluster_.cluster_id) {
            return refuse(FatalCode::data_foreign,
                          data_.string() + " belongs to another cluster; pass the correct data directory with --data");
        }
        const StartMode joins = host_.join.empty() ? StartMode::member : StartMode::learner;
        TRY(plan_start(cluster_, claimed, data_, other_.init ? StartMode::init : joins));
        return {};
    }

    void check_descriptors() {
        const DescriptorBudget budget = descriptor_budget(cluster_.replicas.size());
        if (!budget.is_enough) {
            error({FatalCode::system, budget.shortage});
        } else if (!budget.shortage.empty()) {
            warning(budget.shortage);
        }
    }

    void check_local_file() {
        if (key_.empty() && local_.file.empty()) {
            return;
        }
        LocalSetup setup = read_local_setup(local_, config::local_file_of(cluster_, key_), data_);
        if (own_) {
            check_http_security(setup, *own_, setup.settings.http_listen);
            http_host_ = http_host_of(*own_, setup.settings.http_listen);
        }
        check_key_expiry(setup, key_);
        overrides_ = setup.settings.connect_to;
        for (const config::AddressOverride& each : overrides_.all) {
            if (!each.applies_to(cluster_)) {
                warning(config::unused_override_text(each, cluster_));
            }
        }
        for (const StartError& each : setup.errors) {
            error(each);
        }
        for (const std::string& each : setup.warnings) {
            warning(each);
        }
        if (setup.file_is_there && setup.errors.empty()) {
            ok(setup.file.string() + " and the files that it refers to are valid");
        }
    }

    // Queries all replicas in parallel. The results are ordered by replica index.
    [[nodiscard]] std::vector<Result<net::EpochAnswer>> query_replicas() const {
        const std::size_t n = cluster_.replicas.size();
        std::vector<Result<net::EpochAnswer>> answers(n, fail(Errc::invalid_argument, "the replica has no address"));
        boost::asio::io_context loop;
        std::vector<net::EpochFetcher> scouts(n);
        for (std::size_t i = 0; i < n; ++i) {
            const config::ReplicaEntry& replica = cluster_.replicas[i];
            if (config::is_valid_host(replica.advertise) && replica.peer_port != 0) {
                const config::HostPort where = overrides_.peer_address(replica);
                scouts[i].fetch(loop, where.host, where.port, {cluster_.cluster_id, cluster_.membership().epoch(), 0},
                                peer_answer_ms,
                                [&answers, i](const Result<net::EpochAnswer>& answer) { answers[i] = answer; });
            }
        }
        loop.run();
        return answers;
    }

    void check_ports(const std::vector<Result<net::EpochAnswer>>& answers) {
        if (!own_) {
            return;
        }
        std::error_code ignored;
        // The marker file can be left over from a crash, but it is the only sign of a running learner or older release,
        // which do not respond to the query.
        const bool may_run =
            fs::exists(data_ / "running", ignored) ||
            std::ranges::any_of(answers, [&](const auto& each) { return each && each->key == own_->public_key; });
        for (const auto& [what, host, port] : {std::tuple("peers", own_->listen, own_->peer_port),
                                               std::tuple("clients", own_->listen, own_->client_port),
                                               std::tuple("HTTP", http_host_, own_->http_port)}) {
            if (!config::is_valid_host(host) || port == 0) {
                continue;
            }
            const std::string where = fmt::format("{} on {}", what, config::HostPort{host, port}.text());
            if (const Result<std::string> address = net::address_to_bind(host); !address) {
                error({FatalCode::port_in_use, "cannot listen for " + where + ": " + address.error().message});
            } else if (const int why = net::try_to_bind(*address, port); why == 0) {
                ok("can listen for " + where);
            } else if (why == EADDRINUSE && may_run) {
                ok("the port for " + where + " is in use, probably by this replica");
            } else {
                const char* remedy = why == EADDRINUSE      ? "stop the process that uses the port"
                                     : why == EADDRNOTAVAIL ? net::foreign_address_remedy
                                                            : "check this replica's listen address and ports";
                error(
                    {FatalCode::port_in_use, "cannot listen for " + where + ": " + std::strerror(why) + "; " + remedy});
            }
        }
    }

    void evaluate_peers(const std::vector<Result<net::EpochAnswer>>& answers) {
        const consensus::Epoch known = cluster_.membership().epoch();
        for (std::size_t i = 0; i < answers.size(); ++i) {
            const config::ReplicaEntry& replica = cluster_.replicas[i];
            const Result<net::EpochAnswer>& answer = answers[i];
            if ((own_ && own_->public_key == replica.public_key) ||
                (!answer && answer.error().code == Errc::invalid_argument)) {
                continue;
            }
            const std::string who =
                fmt::format("replica {} at {}", replica.id, overrides_.peer_address(replica).text());
            if (!answer && answer.error().code == Errc::conflict) {
                warning(who +
                        " accepts connections but sends no response; it either runs release 0.1.0 or belongs to "
                        "another cluster");
            } else if (!answer) {
                warning(who + " is unreachable: " + answer.error().message);
            } else if (answer->epoch != known) {
                warning(
                    fmt::format("{} is reachable, but is in epoch {} instead of {}; the replica that is behind will "
                                "catch up automatically",
                                who, answer->epoch.value, known.value));
            } else if (answer->key != replica.public_key) {
                warning(who + " responds with a different key; check its address in cluster.toml");
            } else {
                ok(who + " is reachable");
            }
        }
    }

    const HostOptions& host_;
    const LocalOptions& local_;
    const OtherOptions& other_;
    config::Cluster cluster_;
    bool file_is_sound_ = false;
    std::optional<config::ReplicaEntry> own_;
    std::optional<config::DataDirIdentity> birth_;
    StartMode mode_ = StartMode::member;
    fs::path key_, data_;
    std::string http_host_;
    config::AddressOverrides overrides_;
    std::size_t errors_ = 0, warnings_ = 0;
    int code_ = 0;
};

}  // namespace

int check_start(const fs::path& cluster_file, const HostOptions& host, const LocalOptions& local,
                const OtherOptions& other) {
    return StartCheck(host, local, other).run(cluster_file);
}

}  // namespace loyal::replica
