// Parses and validates a scenario's TOML text (see scenario.h).
#include "lab/plan/scenario.h"

#include <algorithm>
#include <cmath>
#include <filesystem>
#include <map>
#include <set>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <boost/algorithm/string/split.hpp>

#include "base/limits.h"
#include "base/nesting.h"
#include "config/fault_model_names.h"
#include "config/timers.h"
#include "lab/plan/cues.h"
#include "lab/plan/exercise_table.h"
#include "lab/plan/expect_table.h"
#include "lab/plan/lesson_table.h"
#include "lab/plan/steps.h"
#include "lab/plan/toml_fields.h"

namespace loyal::lab {

namespace {

constexpr std::size_t file_bytes_max = 256 * 1024;
constexpr std::size_t steps_max = 200, people_max = 4, name_bytes_max = 10;
constexpr std::uint16_t replicas_max = 31;  // All replicas run on one machine.
constexpr std::uint64_t timer_ms_max = 600'000;
constexpr std::uint64_t cpu_cost_max = 100'000;
// docs/experiments/measurements.md says how these were measured.
constexpr sim::CpuCosts measured_cpu{.sign_us = 43, .verify_us = 112, .message_us = 65, .byte_ns = 14, .block_us = 360};

// One table, or the base table with a variant's changes laid over it.
class ScenarioParser {
 public:
    [[nodiscard]] Result<Scenario> parse(const toml::table& root, const std::string& name) {
        Scenario scenario = read(root, name);
        TomlFields fields(root, "top-level key", error_, root_names_);
        if (fields.has("exercise")) {
            scenario.exercise = read_exercise(fields, scenario, error_);
            for (const toml::node& changes : error_ ? toml::array() : exercise_variants(root)) {
                scenario.variants.push_back(read_variant(root, *changes.as_table(), name));
            }
        }
        for (const toml::table* changes : fields.tables("variant", variants_max)) {
            if (!error_) {
                scenario.variants.push_back(read_variant(root, *changes, name));
            }
        }
        if (!error_ && scenario.variants.size() == 1) {
            fields.refuse("variant", "a single variant has nothing to be compared with; define at least two, or none");
        }
        if (error_) {
            return std::unexpected(*error_);
        }
        return scenario;
    }

 private:
    const TomlFields::Names root_names_ = {"title",   "paragraph", "runners", "waits_for", "cluster",
                                           "timers",  "workload",  "times",   "step",      "expect",
                                           "variant", "seed",      "lesson",  "exercise"};

    Scenario read(const toml::table& root, const std::string& name) {
        Scenario scenario;
        scenario.name = name;
        TomlFields fields(root, "top-level key", error_, root_names_);
        scenario.title = fields.needed_text("title");
        scenario.paragraph = fields.needed_text("paragraph");
        scenario.waits_for = fields.text("waits_for", "");
        if (fields.has("seed")) {
            scenario.seed = fields.number("seed", 0, INT64_MAX, 0);
        }
        read_runners(fields, scenario);
        read_cluster(fields.table("cluster"), scenario.cluster);
        read_timers(fields.table("timers"), scenario.cluster.timers);
        read_workload(fields.table("workload"), scenario.workload);
        read_times(fields.table("times"), scenario.times);
        std::size_t number = 0;
        for (const toml::table* step : fields.tables("step", steps_max)) {
            read_step(*step, ++number, scenario);
        }
        std::ranges::stable_sort(scenario.steps, {}, &Step::at_s);
        read_expectation(fields.table("expect"), scenario, error_);
        if (const auto alive = check_life(scenario.steps, scenario.cluster); !alive) {
            fields.refuse("step", alive.error().message);
        }
        check_traitors(fields, scenario);
        check_naive(fields, scenario);
        check_locks(fields, scenario);
        check_simulator_only(fields, scenario);
        if (fields.has("lesson")) {
            scenario.lesson = read_lesson(fields.table("lesson"), error_);
        }
        return scenario;
    }

    Scenario read_variant(const toml::table& root, const toml::table& changes, const std::string& name) {
        TomlFields fields(
            changes, "[[variant]]", error_,
            {"name", "paragraph", "runners", "cluster", "timers", "workload", "times", "step", "expect", "lesson"});
        const std::string variant = fields.needed_text("name");
        if (!variants_.insert(variant).second) {
            fields.refuse("name", fmt::format("two variants are named \"{}\"; rename one", variant));
        }
        if (error_) {
            return {};
        }
        Scenario scenario = read(with_variant(root, changes), name);
        scenario.variant = variant;
        if (error_) {
            error_->message = fmt::format("variant \"{}\": {}", variant, error_->message);
        }
        return scenario;
    }

    void read_runners(TomlFields& fields, Scenario& scenario) {
        if (!fields.has("runners")) {
            return;
        }
        scenario.runs_real = scenario.runs_simulated = false;
        for (const std::string& runner : fields.texts("runners")) {
            scenario.runs_real = scenario.runs_real || runner == "real";
            scenario.runs_simulated = scenario.runs_simulated || runner == "sim";
            if (runner != "real" && runner != "sim") {
                fields.refuse("runners", fmt::format("unknown runner \"{}\"; expected real or sim", runner));
            }
        }
        if (!scenario.runs_real && !scenario.runs_simulated) {
            fields.refuse("runners", "the list is empty; specify real, sim or both");
        }
    }

    void read_cluster(const toml::table& table, ClusterShape& cluster) {
        TomlFields fields(
            table, "[cluster]", error_,
            {"replicas",  "fault_model", "crash_mode",  "store",   "timing", "checkpoint_interval", "delay", "twins",
             "geography", "mbit",        "client_site", "without", "quorum", "fast_commits",        "cpu",   "sign_us",
             "verify_us", "message_us",  "byte_ns",     "block_us"});
        cluster.replicas = static_cast<std::uint16_t>(fields.number("replicas", 1, replicas_max, cluster.replicas));
        config::read_fault_model(fields, cluster, "byzantine");
        if (fields.has("crash_mode") && cluster.fault_model != consensus::FaultModel::crash) {
            fields.refuse("crash_mode", "requires fault_model = \"crash\"");
        }
        cluster.store =
            fields.choice("store", {"loyal", "last-write-wins"}, 0) == 0 ? Store::loyal : Store::last_write_wins;
        cluster.checkpoint_interval = fields.number("checkpoint_interval", 4 * limits::window_default,
                                                    limits::checkpoint_interval_max, cluster.checkpoint_interval);
        cluster.timing = static_cast<Timing>(fields.choice("timing", {"synchronous", "partial", "asynchronous"}, 1));
        cluster.delay_ms = fields.duration_ms("delay", 0, 10'000, 0);
        read_geography(fields, cluster);
        read_cpu(fields, cluster);
        read_protocol(fields, cluster);
        if (fields.has("twins")) {
            const auto twins = faults::parse_who(fields.ids("twins"), cluster.replicas);
            if (!twins || twins->role != faults::Who::Role::ids) {
                fields.refuse("twins", twins ? "expected replica IDs, not a role" : twins.error().message);
            } else {
                cluster.twins = twins->ids;
            }
        }
        if (cluster.replicas < limits::replicas_min && cluster.store == Store::loyal) {
            fields.refuse("replicas", fmt::format("{} is out of range; use {} to {}", cluster.replicas,
                                                  limits::replicas_min, replicas_max));
        }
    }

    static void read_protocol(TomlFields& fields, ClusterShape& cluster) {
        std::vector<std::string> words;
        for (const std::string& text : fields.texts("without")) {  // A sweep's value can name several rules, as A+B.
            std::vector<std::string> parts;
            boost::split(parts, text, [](char c) { return c == '+'; });
            words.insert(words.end(), parts.begin(), parts.end());
        }
        if (fields.has("quorum")) {
            const std::uint64_t size = fields.number("quorum", 2, cluster.replicas, cluster.replicas);
            words.push_back(fmt::format("{}{}", sim::quorum_size_prefix, size));
        }
        const auto change = sim::parse_protocol_change(words);
        const auto fits = change.and_then([&cluster](const sim::ProtocolChange& parsed) {
            return sim::check_protocol_change(parsed, cluster.fault_model, cluster.replicas);
        });
        const char* key = fields.has("without") ? "without" : "quorum";
        if (!fits) {
            fields.refuse(key, fits.error().message);
        } else if (!change->empty() && cluster.store != Store::loyal) {
            fields.refuse(key,
                          fmt::format("the last-write-wins store has no rules to switch off; remove {} or store", key));
        } else {
            cluster.change = *change;
        }
        if (fields.has("fast_commits")) {
            cluster.fast_commits = fields.flag("fast_commits", true);
        }
    }

    static void read_cpu(TomlFields& fields, ClusterShape& cluster) {
        sim::CpuCosts& cpu = cluster.cpu;
        cpu = fields.choice("cpu", {"free", "measured"}, 0) == 0 ? sim::CpuCosts() : measured_cpu;
        cpu.sign_us = fields.number("sign_us", 0, cpu_cost_max, cpu.sign_us);
        cpu.verify_us = fields.number("verify_us", 0, cpu_cost_max, cpu.verify_us);
        cpu.message_us = fields.number("message_us", 0, cpu_cost_max, cpu.message_us);
        cpu.byte_ns = fields.number("byte_ns", 0, cpu_cost_max, cpu.byte_ns);
        cpu.block_us = fields.number("block_us", 0, cpu_cost_max, cpu.block_us);
        if (!cpu.is_free() && cluster.store != Store::loyal) {
            fields.refuse("store", "the last-write-wins store cannot charge CPU time; remove store or the CPU costs");
        }
    }

    static void read_geography(TomlFields& fields, ClusterShape& cluster) {
        if (!fields.has("geography")) {
            for (const char* key : {"mbit", "client_site"}) {
                if (fields.has(key)) {
                    fields.refuse(key, fmt::format("requires a geography; use {}", faults::geography_names));
                }
            }
            return;
        }
        auto geography = faults::make_geography(fields.ids("geography"), cluster.replicas);
        if (!geography) {
            fields.refuse("geography", geography.error().message);
            return;
        }
        if (fields.has("delay")) {
            fields.refuse("delay", "cannot be combined with geography; remove one of the two");
        } else if (cluster.store != Store::loyal) {
            fields.refuse("geography", "the last-write-wins store does not support it; use delay instead");
        }
        const std::uint64_t mbit = fields.number("mbit", 0, faults::Geography::mbit_max, geography->mbits.front());
        geography->mbits.assign(cluster.replicas, mbit);
        cluster.geography = std::move(*geography);
        cluster.client_site = static_cast<std::uint16_t>(fields.number("client_site", 0, cluster.replicas - 1U, 0));
    }

    void read_timers(const toml::table& table, config::Timers& timers) {
        timers.tenure_ms = 0;
        TomlFields fields(table, "[timers]", error_,
                          {"detector", "heartbeat_ms", "order_latency_ms", "progress_min_ms", "progress_max_ms",
                           "precision_ms", "message_delay_ms", "tenure_ms", "phi_threshold"});
        const auto read = [&fields](std::string_view key, std::uint64_t& timer) {
            timer = fields.number(key, 1, timer_ms_max, timer);
        };
        timers.adaptive = fields.choice("detector", {"adaptive", "fixed"}, 0) == 0;
        read("heartbeat_ms", timers.heartbeat_ms);
        read("order_latency_ms", timers.order_latency_ms);
        read("progress_min_ms", timers.progress_min_ms);
        read("progress_max_ms", timers.progress_max_ms);
        read("precision_ms", timers.precision_ms);
        read("message_delay_ms", timers.message_delay_ms);
        timers.tenure_ms = fields.number("tenure_ms", 0, timer_ms_max, timers.tenure_ms);
        timers.phi_threshold = fields.real("phi_threshold", 1, 100, timers.phi_threshold);
        if (const auto sound = config::check_timers(timers); !sound) {
            fields.refuse_verbatim(sound.error().message);
        }
    }

    static void read_people(TomlFields& fields, Workload& workload) {
        std::set<std::string> taken = {"all", "primary", "backup", "dead", "clients", "default", "lab", "admin"};
        workload.people = fields.texts("people");
        for (const std::string& person : workload.people) {
            const std::string name = client_name_of(person);
            if (name.empty() || name.size() > name_bytes_max ||
                name.find_first_not_of("abcdefghijklmnopqrstuvwxyz") != std::string::npos) {
                fields.refuse("people", fmt::format("invalid name \"{}\"; use 1 to {} letters from A to Z", person,
                                                    name_bytes_max));
            } else if (!taken.insert(name).second) {
                fields.refuse("people",
                              fmt::format("the name \"{}\" is reserved or already in use; choose another", person));
            }
        }
        if (workload.people.size() > people_max) {
            fields.refuse("people",
                          fmt::format("{} names are too many; the limit is {}", workload.people.size(), people_max));
        }
        if (workload.clients == 0 && workload.people.empty()) {
            fields.refuse("clients", "the scenario has no clients; set clients to 1 to 256, or add people = [\"Ada\"]");
        }
    }

    void read_workload(const toml::table& table, Workload& workload) {
        TomlFields fields(table, "[workload]", error_,
                          {"clients", "keys", "value_bytes", "reads", "cas", "deletes", "rate", "pause", "timeout",
                           "cas_by", "lock_ttl", "people"});
        workload.clients = static_cast<std::uint16_t>(fields.number("clients", 0, 256, workload.clients));
        read_people(fields, workload);
        workload.keys = static_cast<std::uint32_t>(fields.number("keys", 1, 100'000, workload.keys));
        workload.value_bytes =
            static_cast<std::uint32_t>(fields.number("value_bytes", 16, 65'536, workload.value_bytes));
        workload.read_percent = static_cast<std::uint8_t>(fields.number("reads", 0, 100, workload.read_percent));
        workload.cas_percent = static_cast<std::uint8_t>(fields.number("cas", 0, 100, workload.cas_percent));
        workload.delete_percent = static_cast<std::uint8_t>(fields.number("deletes", 0, 100, workload.delete_percent));
        if (workload.read_percent + workload.cas_percent + workload.delete_percent > 100) {
            fields.refuse("reads", "reads, cas and deletes are percentages and must add up to at most 100");
        }
        workload.rate_per_s = fields.real("rate", 0, 100'000, workload.rate_per_s);
        workload.pause_ms = fields.duration_ms("pause", 0, 60'000, workload.pause_ms);
        workload.has_pause = fields.has("pause");
        workload.timeout_ms = fields.duration_ms("timeout", 100, 120'000, workload.timeout_ms);
        workload.cas_by = static_cast<CasBy>(fields.choice("cas_by", {"operation", "lock", "fenced-lock"}, 0));
        workload.lock_ttl_ms = fields.duration_ms("lock_ttl", limits::lease_ttl_ms_min, 60'000, workload.lock_ttl_ms);
        if (workload.cas_by != CasBy::operation && workload.read_percent + workload.cas_percent != 100) {
            fields.refuse(
                "cas_by",
                "with a lock, reads and cas must add up to 100, because puts and deletes would bypass the lock");
        }
        if (fields.has("rate") && fields.has("pause")) {
            fields.refuse("pause", "cannot be combined with rate; remove one of the two");
        }
    }

    void read_times(const toml::table& table, Times& times) {
        TomlFields fields(table, "[times]", error_, {"before", "during", "after"});
        times.before = fields.real("before", 0.2, phase_s_max, times.before);
        times.during = fields.real("during", 0.2, phase_s_max, times.during);
        times.after = fields.real("after", 0.2, phase_s_max, times.after);
    }

    void read_step(const toml::table& table, std::size_t number, Scenario& scenario) {
        TomlFields::Names known = {"at", "repeat", "every"};
        known.insert(known.begin() + 1, step_keys.begin(), step_keys.end());
        TomlFields fields(table, fmt::format("[[step]] {}", number), error_, known);
        std::string_view key;
        for (const std::string_view each : step_keys) {
            if (fields.has(each)) {
                if (!key.empty()) {
                    fields.refuse(each, fmt::format("a step can have only one action, and this one also has \"{}\"; "
                                                    "use two steps with the same time",
                                                    key));
                }
                key = each;
            }
        }
        if (key.empty()) {
            fields.refuse("", fmt::format("the step has no action; add one of: {}", fmt::join(step_keys, ", ")));
            return;
        }
        if (!fields.has("at")) {
            fields.refuse("at", "is required; set it to the step's time in seconds from the start of the run");
        }
        const double at = fields.real("at", 0, scenario.times.total(), 0);
        std::string value;
        if (key == "heal" || (key == "power-cut" && fields.is_flag(key))) {  // These apply to all replicas.
            if (!fields.flag(key, true)) {
                fields.refuse(key, "false has no effect; remove the step");
            }
        } else {
            value = fields.ids(key);
        }
        if (error_) {
            return;
        }
        Result<Step> step = parse_step(key, value, scenario);
        std::vector<std::string> clients = client_names_of(scenario.workload);
        clients.emplace_back("admin");
        if (const auto sound = step.and_then([&](const Step& one) { return check_lies(one, scenario, clients); });
            !sound) {
            fields.refuse(key, sound.error().message);
            return;
        }
        repeat(fields, at, *step, scenario);
    }

    void repeat(TomlFields& fields, double at, Step step, Scenario& scenario) {
        const std::uint64_t times = fields.number("repeat", 1, steps_max, 1);
        const double every = fields.real("every", 0.01, phase_s_max, 0);
        if (fields.has("repeat") != fields.has("every")) {
            fields.refuse("repeat", "repeat (the count) and every (the interval in seconds) must be used together");
        }
        for (std::uint64_t i = 0; i < times; ++i) {
            step.at_s = at + every * static_cast<double>(i);
            const double ends = step.at_s + lasts_s(step);
            if (ends > scenario.times.total() + 1e-9) {
                fields.refuse(
                    "at",
                    fmt::format(
                        "the step would finish at {} s, after the run ends at {} s; move the step or extend [times]",
                        ends, scenario.times.total()));
                return;
            }
            scenario.steps.push_back(step);
        }
        if (scenario.steps.size() > steps_max) {
            fields.refuse("repeat", fmt::format("the scenario has more than {} steps including repetitions; use fewer",
                                                steps_max));
        }
    }

    static void check_simulator_only(TomlFields& fields, const Scenario& scenario) {
        const bool splits = std::ranges::any_of(
            scenario.steps, [](const Step& step) { return step.cue && scripted_operation_of(step) == nullptr; });
        if (scenario.runs_real && (splits || !scenario.cluster.twins.empty())) {
            fields.refuse("runners", "twins and split steps work only in the simulator; set runners = [\"sim\"]");
        }
        if (scenario.runs_real && !scenario.cluster.change.empty()) {
            fields.refuse("runners",
                          "a real replica cannot switch a rule off or change the quorum size; set runners = [\"sim\"], "
                          "or remove without and quorum");
        }
    }

    void check_traitors(TomlFields& fields, const Scenario& scenario) {
        const std::size_t traitors = scenario.traitors().size();
        const std::size_t tolerated = scenario.cluster.quorum().fb;
        const std::string_view model = config::name_of(scenario.cluster.fault_model);
        if (traitors >= scenario.cluster.replicas) {
            fields.refuse("step", fmt::format("{} of {} replicas are Byzantine; at least one must stay correct",
                                              traitors, scenario.cluster.replicas));
        }
        const bool beyond = scenario.expect.beyond_model || !scenario.expect.violated.empty();
        if (traitors > tolerated && !beyond) {
            fields.refuse("step", fmt::format("the number of Byzantine replicas ({}) exceeds the {} that a {} cluster "
                                              "of {} tolerates; in [expect], list the properties that break in "
                                              "violated = [...], or set beyond_model = true if none should",
                                              traitors, tolerated, model, scenario.cluster.replicas));
        }
    }

    static bool naive_store_supports(const Step& step, const Workload& workload) {
        if (const sim::ScriptedOperation* scripted = scripted_operation_of(step)) {
            return scripted->kind <= sim::ScriptedOperation::Kind::get;
        }
        if (step.cue) {
            return workload.clients == 0 && is_total(std::get<sim::Split>(*step.cue));
        }
        if (const faults::Machine* machine = machine_of(step)) {
            return machine->kind == faults::Machine::Kind::heal ||
                   (machine->kind == faults::Machine::Kind::kill && workload.clients == 0);
        }
        if (const auto* disk = fault_of<faults::Disk>(step)) {
            return disk->kind == faults::Disk::Kind::rot;
        }
        const faults::Fault* fault = fault_of(step);
        return fault != nullptr &&
               (device_of(*fault) == "clock" || *fault == faults::Fault(faults::Mend{faults::Mend::Part::links}));
    }

    static void check_naive(TomlFields& fields, const Scenario& scenario) {
        for (const Step& step : scenario.steps) {
            if (scenario.cluster.store == Store::last_write_wins && !naive_store_supports(step, scenario.workload)) {
                fields.refuse("step", fmt::format("at {} s: the last-write-wins store supports only clock faults, "
                                                  "rot, heal, scripted put and get, and (with clients = 0) kill and "
                                                  "split without views= or kinds=",
                                                  step.at_s));
            }
        }
    }

    // Lock-based workloads need real processes, and `pause-holder` needs a lock-based workload.
    void check_locks(TomlFields& fields, const Scenario& scenario) {
        const bool locks = scenario.workload.cas_by != CasBy::operation;
        if (locks && scenario.cluster.store != Store::loyal) {
            fields.refuse("workload", "cas_by needs locks, which the last-write-wins store lacks; remove cas_by");
        } else if (locks && scenario.runs_simulated) {
            fields.refuse("workload", "cas_by with a lock works only on real processes; set runners = [\"real\"]");
        }
        if (!locks && std::ranges::contains(scenario.steps, Step::Kind::pause_holder, &Step::kind)) {
            fields.refuse(
                "step",
                "pause-holder needs a workload that uses locks; set [workload] cas_by = \"lock\" or \"fenced-lock\"");
        }
    }

    std::optional<Error> error_;
    std::set<std::string> variants_;
};

Result<Scenario> parse_table(std::string_view text, const std::string& name) {
    if (const auto line = line_of_deep_toml_key(text)) {
        return fail(Errc::invalid_argument, fmt::format("line {}: invalid TOML, or a key has more than {} dotted parts",
                                                        *line, toml_key_parts_max));
    }
    try {
        const toml::table root = toml::parse(text);
        Result<Scenario> scenario = ScenarioParser().parse(root, name);
        if (scenario) {
            for (Scenario& variant : scenario->variants) {
                variant.expect.text = variant.expect.text.empty() ? expectation_in_words(variant) : variant.expect.text;
            }
            scenario->expect.text =
                scenario->expect.text.empty() ? expectation_in_words(*scenario) : scenario->expect.text;
        }
        return scenario;
    } catch (const toml::parse_error& error) {
        return fail(Errc::invalid_argument,
                    fmt::format("line {}, column {}: invalid TOML: {}", error.source().begin.line,
                                error.source().begin.column, error.description()));
    } catch (const std::exception& error) {
        return fail(Errc::invalid_argument, error.what());
    }
}

}  // namespace

Result<Scenario> parse_scenario(std::string_view text, const std::string& origin) {
    if (text.size() > file_bytes_max) {
        return fail(Errc::invalid_argument,
                    fmt::format("{}: the scenario has {} bytes; the limit is {}", origin, text.size(), file_bytes_max));
    }
    Result<Scenario> scenario = parse_table(text, std::filesystem::path(origin).stem().string());
    if (!scenario) {
        return fail(scenario.error().code, origin + ": " + scenario.error().message);
    }
    return scenario;
}

}  // namespace loyal::lab
