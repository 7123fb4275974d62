// Live: handles the requests of the web page that `loyal lab live` serves (docs/experiments/lessons.md). A simulated
// run depends only on its scenario and seed, so no state is kept between simulated runs. At most one cluster of real
// processes runs at a time, and all open pages show it.
#pragma once

#include <memory>
#include <optional>
#include <set>
#include <string>

#include <nlohmann/json_fwd.hpp>

#include "lab/live/real_cluster.h"
#include "lab/live/web_server.h"
#include "lab/plan/edit.h"

namespace loyal::lab {

struct LiveOptions {
    // The name and TOML text of the scenario that the web page shows first. If the name is empty, the page opens with
    // the list of lessons, or with the playground if `real` is set.
    std::string name, text;
    std::optional<std::uint64_t> seed;
    bool real = false;
    bool limits_time = true;  // If true, a simulation is stopped after a few seconds of CPU time.
};

class Live {
 public:
    using Json = nlohmann::ordered_json;
    static constexpr const char* playground = "playground";  // The name of the default scenario.

    // Creates the request handler. Fails with Errc::invalid_argument if the page cannot run the scenario.
    [[nodiscard]] static Result<std::unique_ptr<Live>> open(LiveOptions options);
    [[nodiscard]] static std::string page();

    [[nodiscard]] WebAnswer post(const std::string& path, const std::string& body);
    // Handles a parsed request. Throws Json::exception if the request is malformed.
    [[nodiscard]] Result<Json> answer(const std::string& path, const Json& request);

 private:
    struct RunRequest {
        std::string name, text;
        Edit edit;
    };
    explicit Live(LiveOptions options) : options_(std::move(options)) {}

    [[nodiscard]] Result<Json> catalogue() const;
    [[nodiscard]] Result<RunRequest> run_request_of(const Json& request) const;
    [[nodiscard]] Result<Json> join_real(const Json& request);
    [[nodiscard]] Result<void> start_real(RunRequest run_request);
    void leave_real(const Json& request);
    [[nodiscard]] Result<Json> step_real(AddedStep step);
    [[nodiscard]] Result<Json> look_at_real();

    LiveOptions options_;
    bool opens_start_page_ = false;
    std::unique_ptr<RealCluster> real_;
    RunRequest real_run_;
    std::uint64_t real_number_ = 0;    // Counts the clusters that were started, so that a page notices a new one.
    std::set<std::uint64_t> viewers_;  // The IDs of the pages that show the real cluster.
};

}  // namespace loyal::lab
