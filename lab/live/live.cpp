#include "lab/live/live.h"

#include <algorithm>
#include <ctime>
#include <iterator>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "lab/plan/steps.h"
#include "lab/report/page.h"
#include "lab/report/play.h"
#include "lab/run/experiment.h"

namespace loyal::lab {

using Json = nlohmann::ordered_json;

namespace {

constexpr std::size_t live_text_bytes_max = 64 * 1024, live_replicas_max = 7, live_changes_max = 200, viewers_max = 100;
constexpr double simulated_s_max = 30, real_lasts_s = 300;
constexpr double unwatched_max_s = 90;  // A browser lets a hidden page poll only once a minute.
constexpr double reload_max_s = 10;
// Without a background workload, simulated time is cheap. This limit covers an action at the very end of a real run.
constexpr double simulated_idle_s_max = real_lasts_s + 10;
constexpr std::clock_t work_max = 5 * CLOCKS_PER_SEC;  // CPU time, so that a busy machine does not cut runs short

std::unexpected<Error> refuse_wish(std::string why) {
    return fail(Errc::invalid_argument, std::move(why));
}

struct Prepared {
    std::string text;
    Scenario scenario;
};

Result<Prepared> prepared(const std::string& name, const std::string& original, const Edit& edit, Runner runner) {
    if (original.size() > live_text_bytes_max) {
        return refuse_wish(fmt::format(
            "{}: the scenario has {} bytes, but the live page accepts at most 64 kB; use `loyal lab run` instead", name,
            original.size()));
    }
    TRY(parse_scenario(original, name));  // Parsed before the edit, so that errors give the file's line numbers.
    std::string text = TRY(edited(original, edit));
    Scenario scenario = TRY(parse_scenario(text, name));
    if (const auto able = check_runner(scenario, runner); !able) {
        return refuse_wish(able.error().message + (runner == Runner::simulator ? "; add --real" : "; omit --real"));
    }
    constexpr const char* remedy = "use `loyal lab run` instead, whose report has the same player";
    if (scenario.cluster.replicas > live_replicas_max) {
        return refuse_wish(fmt::format("the scenario has {} replicas, but the live page runs at most {}; {}",
                                       scenario.cluster.replicas, live_replicas_max, remedy));
    }
    const double limit_s = scenario.workload.clients == 0 ? simulated_idle_s_max : simulated_s_max;
    if (runner == Runner::simulator && scenario.times.total() > limit_s) {
        return refuse_wish(fmt::format("the scenario lasts {} s, but the live page simulates at most {} s; {}",
                                       scenario.times.total(), limit_s, remedy));
    }
    if (runner == Runner::processes && scenario.cluster.store != Store::loyal) {
        return refuse_wish("the last-write-wins store can only be simulated; omit --real");
    }
    return Prepared{std::move(text), std::move(scenario)};
}

Result<Json> simulated(const Prepared& what, bool limits_time) {
    const std::clock_t deadline = std::clock() + work_max;
    std::atomic<bool> stop{false};
    RunOptions options;
    options.seed = what.scenario.seed.value_or(1);
    options.stop = &stop;
    options.progress = [&](const Progress&) { stop = limits_time && std::clock() > deadline; };
    Run run = TRY(run_experiment(what.scenario, Runner::simulator, options));
    if (stop) {
        run.verdict.reasons = {
            "the simulation was stopped after 5 s of CPU time; use `loyal lab run` for the full run"};
    }
    Json play = play_of(run);
    play["text"] = what.text;
    return play;
}

Json behaviours_json() {
    Json list = Json::array();
    for (const faults::BehaviourInfo& info : faults::behaviours()) {
        list.push_back({{"name", info.name},
                        {"plain", info.plain.empty() ? info.what : info.plain},
                        {"what", info.what},
                        {"needsReplica", info.argument == "IDS"},
                        {"hasFriend", info.special == faults::Special::needs_keys},
                        {"example", info.example}});
    }
    return list;
}

Result<AddedStep> added_step_of(const Json& click) {
    AddedStep step{click.value("at", 0.0) / 1'000, click.at("key").get<std::string>(),
                   click.at("value").get<std::string>()};
    if (!std::ranges::contains(step_keys, step.key)) {
        return refuse_wish(fmt::format("unknown step type \"{}\"", step.key.substr(0, 40)));
    }
    if (!(step.at_s >= 0 && step.at_s <= real_lasts_s)) {
        return refuse_wish(
            fmt::format("an action must be within the first {} s of a run, but this one is at {} s; "
                        "go back to an earlier moment or start a new run",
                        real_lasts_s, step.at_s));
    }
    return step;
}

// Returns the built-in scenarios named PREFIX-N-..., in the order of N.
std::vector<ShippedScenario> numbered_scenarios(std::string_view prefix) {
    std::vector<ShippedScenario> found;
    std::ranges::copy_if(shipped_scenarios(), std::back_inserter(found),
                         [prefix](const ShippedScenario& each) { return each.name.starts_with(prefix); });
    // The names are sorted as text, so it is enough to move numbers with more digits to the end.
    std::ranges::stable_sort(found, {},
                             [prefix](const ShippedScenario& each) { return each.name.find('-', prefix.size()); });
    return found;
}

}  // namespace

Result<std::unique_ptr<Live>> Live::open(LiveOptions options) {
    const bool opens_start_page = options.name.empty() && !options.real;
    if (options.name.empty()) {
        options.name = playground;
        options.text = TRY(scenario_text(playground));
    }
    const Scenario scenario = TRY(parse_scenario(options.text, options.name));
    Edit edit;
    for (; edit.variant < scenario.runs().size(); ++edit.variant) {
        TRY(prepared(options.name, options.text, edit, options.real ? Runner::processes : Runner::simulator));
    }
    options.name = scenario.name;
    std::unique_ptr<Live> live(new Live(std::move(options)));
    live->opens_start_page_ = opens_start_page;
    return live;
}

std::string Live::page() {
    return render_player("LoyalKV live", {{"mode", "live"}, {"chapters", Json::array()}});
}

WebAnswer Live::post(const std::string& path, const std::string& body) {
    const auto text_of = [](const Json& json) { return json.dump(-1, ' ', false, Json::error_handler_t::replace); };
    constexpr int depth_max = 8;
    const auto shallow = [](int depth, Json::parse_event_t, Json& so_far) {
        return depth <= depth_max ? true : throw Json::other_error::create(501, "nested too deeply", &so_far);
    };
    try {
        const Result<Json> response = answer(path, Json::parse(body, shallow));
        return response ? WebAnswer{200, text_of(*response)}
                        : WebAnswer{response.error().code == Errc::not_found ? 404U : 422U,
                                    text_of({{"error", response.error().message}})};
    } catch (const Json::exception& error) {
        return {400, text_of({{"error", std::string("malformed request: ") + error.what()}})};
    }
}

Result<Json> Live::answer(const std::string& path, const Json& request) {
    if (path == "/lessons") {
        return catalogue();
    }
    if (path == "/run") {
        RunRequest run_request = TRY(run_request_of(request));
        if (run_request.edit.open_ended) {
            run_request.edit.runners = {"sim"};
        }
        const Prepared what = TRY(prepared(run_request.name, run_request.text, run_request.edit, Runner::simulator));
        return simulated(what, options_.limits_time);
    }
    if (options_.real && path == "/real") {
        return join_real(request);
    }
    if (real_ && path == "/real/now") {
        return look_at_real();
    }
    if (real_ && path == "/real/step") {
        return added_step_of(request).and_then([this](AddedStep step) { return step_real(std::move(step)); });
    }
    if (options_.real && path == "/real/stop") {
        leave_real(request);
        return Json::object();
    }
    return fail(Errc::not_found,
                path.starts_with("/real") ? "no cluster of real processes is running" : "unknown request path");
}

// Lists the playground, the lessons and the exercises. A scenario from the command line replaces the built-in one of
// the same name, or else comes first.
Result<Json> Live::catalogue() const {
    std::vector<std::pair<std::string, std::string_view>> texts;
    for (const char* prefix : {playground, "lesson-", "exercise-"}) {
        for (const ShippedScenario& shipped : numbered_scenarios(prefix)) {
            texts.emplace_back(shipped.name,
                               shipped.name == options_.name ? std::string_view(options_.text) : shipped.text);
        }
    }
    if (std::ranges::none_of(texts, [this](const auto& each) { return each.first == options_.name; })) {
        texts.emplace(texts.begin(), options_.name, options_.text);
    }
    Json chapters = Json::array();
    for (const auto& [name, text] : texts) {
        const Scenario scenario = TRY(parse_scenario(text, name + ".toml"));
        chapters.push_back(chapter_of(scenario));
        chapters.back()["text"] = text;
    }
    return Json{{"chapters", chapters},
                {"behaviours", behaviours_json()},
                {"real", options_.real},
                {"opened", opens_start_page_ ? Json() : Json(options_.name)}};
}

Result<Live::RunRequest> Live::run_request_of(const Json& request) const {
    RunRequest run_request{
        request.at("name").get<std::string>().substr(0, 100), request.at("scenario").get<std::string>(), {}};
    const Json settings = request.value("set", Json::object()), clicks = request.value("clicks", Json::array());
    if (settings.size() + clicks.size() > live_changes_max) {
        return refuse_wish(
            fmt::format("a run can have at most {} added steps and settings; start a new run", live_changes_max));
    }
    Edit& edit = run_request.edit;
    edit.variant = request.value("variant", std::size_t{0});
    for (const auto& [path, value] : settings.items()) {
        edit.settings.push_back({path, value.get<std::string>()});
    }
    for (const Json& click : clicks) {
        AddedStep step = TRY(added_step_of(click));
        edit.steps.push_back(std::move(step));
    }
    const Scenario original = TRY(parse_scenario(run_request.text, run_request.name));
    edit.seed = (run_request.name == options_.name && options_.seed ? options_.seed : original.seed).value_or(1);
    edit.people = {"Ada", "Ben"};
    edit.open_ended = !edit.steps.empty() || !edit.settings.empty();
    return run_request;
}

// Adds a page to the viewers of the running cluster if it asks to join, and otherwise starts a new cluster.
Result<Json> Live::join_real(const Json& request) {
    const auto viewer = request.value("viewer", std::uint64_t{0});
    const bool is_running = real_ && real_->takes_steps();
    if (!is_running) {
        viewers_.clear();
    }
    if (viewers_.size() >= viewers_max && !viewers_.contains(viewer)) {
        return refuse_wish(fmt::format("{} pages already show the real cluster; close one of them", viewers_max));
    }
    if (!is_running || !request.value("join", false)) {
        RunRequest run_request = TRY(run_request_of(request));
        TRY(start_real(std::move(run_request)));
    }
    viewers_.insert(viewer);
    real_->keep_for(unwatched_max_s);
    return Json::object();
}

// The cluster stops with its last viewer. A page that unloads may be reloading, so the cluster waits for its return.
void Live::leave_real(const Json& request) {
    viewers_.erase(request.value("viewer", std::uint64_t{0}));
    if (real_ && viewers_.empty() && request.value("unloads", false)) {
        real_->keep_for(reload_max_s);
    } else if (viewers_.empty()) {
        real_.reset();
    }
}

Result<void> Live::start_real(RunRequest run_request) {
    run_request.edit.total_s = real_lasts_s;
    run_request.edit.open_ended = true;
    Prepared what = TRY(prepared(run_request.name, run_request.text, run_request.edit, Runner::processes));
    real_.reset();
    real_ = std::make_unique<RealCluster>(std::move(what.scenario), *run_request.edit.seed);
    real_run_ = std::move(run_request);
    ++real_number_;
    return {};
}

// Validates the step together with all earlier ones (for example, only a running replica can be killed), then runs it.
Result<Json> Live::step_real(AddedStep step) {
    if (!real_->takes_steps()) {
        return refuse_wish("the real run is ending and accepts no more actions; start a new run");
    }
    Edit edit = real_run_.edit;
    step.at_s = real_->now_s();
    edit.steps.push_back(step);
    const Prepared whole = TRY(prepared(real_run_.name, real_run_.text, edit, Runner::processes));
    Step parsed = TRY(parse_step(step.key, step.value, whole.scenario));
    real_->perform(std::move(parsed));
    real_run_.edit = std::move(edit);
    return Json{{"at", step.at_s * 1'000}};
}

Result<Json> Live::look_at_real() {
    if (!viewers_.empty()) {
        real_->keep_for(unwatched_max_s);
    }
    const RealCluster::Sight sight = TRY(real_->look());
    Json play = sight.run ? play_of(*sight.run) : Json();
    if (sight.run) {
        Edit so_far = real_run_.edit;
        so_far.total_s.reset();
        play["text"] = TRY(edited(real_run_.text, so_far));
    }
    Json settings = Json::object(), clicks = Json::array();
    for (const Setting& setting : real_run_.edit.settings) {
        settings[setting.path] = setting.value;
    }
    for (const AddedStep& step : real_run_.edit.steps) {
        clicks.push_back({{"key", step.key}, {"value", step.value}, {"at", step.at_s * 1'000}});
    }
    return Json{{"run", play}, {"over", sight.over}, {"cluster", real_number_}, {"set", settings}, {"clicks", clicks}};
}

}  // namespace loyal::lab
