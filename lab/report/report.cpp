#include "lab/report/report.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "base/assert.h"
#include "lab/report/assets.h"
#include "lab/report/model.h"
#include "lab/report/page.h"
#include "lab/report/play.h"
#include "lab/report/sections.h"
#include "lab/report/story.h"
#include "lab/report/text.h"

namespace loyal::lab {

using Json = nlohmann::ordered_json;

namespace {

std::string section(const char* name, const std::string& content) {
    return fmt::format("<section>\n<h3>{}</h3>\n{}</section>\n", name, content);
}

std::string folded(const char* name, const std::string& content) {
    return fmt::format("<details>\n<summary>{}</summary>\n{}</details>\n", name, content);
}

std::string chart(const char* kind, std::size_t run) {
    return fmt::format("<div class=\"chart {}\" data-run=\"{}\"></div>\n", kind, run);
}

bool one_paragraph(const std::vector<Run>& runs) {
    return std::ranges::all_of(
        runs, [&](const Run& run) { return run.scenario.paragraph == runs.front().scenario.paragraph; });
}

std::string run_html(const Run& run, std::size_t number, bool alone, bool with_paragraph) {
    const Story story = story_of(run.record, run.scenario, run.verdict);
    std::string text;
    if (with_paragraph && !run.scenario.paragraph.empty()) {
        text += fmt::format("<p>{}</p>\n", html(run.scenario.paragraph, 4000));
    }
    text += figures_html(run);
    text += section("The run", chart("timeline", number) +
                                   "<noscript><p class=\"note\">The charts need JavaScript, which is disabled. The "
                                   "tables list the same events.</p></noscript>\n");
    text += section("Findings", findings_html(run, number));
    text += folded("What happened", fmt::format("<p class=\"story\">{}</p>\n<p class=\"story\">{}</p>\n",
                                                html(story.seen, 8000), html(story.because, 8000)));
    text += folded("Events", "<div class=\"rows\">" + events_html(marks_of(run.record)) + "</div>\n");
    text += folded("Evidence", evidence_html(run.record, run.verdict));
    text += folded("Environment", environment_html(run));
    if (alone) {
        return fmt::format("<article class=\"run\" id=\"run-0\">\n{}</article>\n", text);
    }
    return fmt::format(
        "<details class=\"run\"{}>\n<summary><h2>{} {}</h2></summary>\n<article "
        "id=\"run-{}\">{}</article>\n</details>\n",
        number == 0 ? " open" : "", html(run.scenario.variant), badge_html(run.verdict.outcome), number, text);
}

// Embeds the player as a separate page within the report, so that it has its own styles, keyboard shortcuts and width.
std::string player_html(const std::vector<Run>& runs) {
    Scenario all = runs.front().scenario;
    Json plays = Json::array();
    for (const Run& run : runs) {
        all.variants.push_back(run.scenario);
        plays.push_back(play_of(run));
    }
    Json chapter = chapter_of(all);
    chapter["runs"] = std::move(plays);
    std::string text = "<iframe class=\"player\" title=\"The run, message by message\" srcdoc='";
    for (const char c : render_player(all.title, {{"mode", "report"}, {"chapters", Json::array({chapter})}})) {
        text += c == '&' ? "&amp;" : c == '\'' ? "&#39;" : c == '<' ? "&lt;" : std::string(1, c);
    }
    return text + "'></iframe>\n";
}

std::string title_of(const Scenario& scenario) {
    return !scenario.title.empty() ? scenario.title : !scenario.name.empty() ? scenario.name : "Lab run";
}

std::string body_html(const std::vector<Run>& runs) {
    const Run& first = runs.front();
    const bool alone = runs.size() == 1;
    std::string text = fmt::format("<header>\n<p class=\"kicker\">LoyalKV lab</p>\n<h1>{} {}</h1>\n",
                                   html(title_of(first.scenario)), badge_html(outcome_of(runs)));
    text += "</header>\n" + player_html(runs);
    const bool once = one_paragraph(runs);
    if (once && !first.scenario.paragraph.empty()) {
        text += fmt::format("<p class=\"lead\">{}</p>\n", html(first.scenario.paragraph, 4000));
    }
    if (!alone) {
        text += comparison_html(runs);
    }
    for (std::size_t i = 0; i < runs.size(); ++i) {
        text += run_html(runs[i], i, alone, !once);
    }
    return text;
}

}  // namespace

std::string render_report(const std::vector<Run>& runs) {
    LOYAL_ASSERT(!runs.empty(), "a report needs at least one run");
    Json data = Json::array();
    for (const Run& run : runs) {
        data.push_back({{"timeline", timeline_model(run.record, run.scenario, run.verdict)},
                        {"histories", histories_model(run.record, run.verdict)}});
    }
    const std::string script(report_script);
    return filled(report_page, {{"TITLE", html(title_of(runs.front().scenario)) + " – LoyalKV lab"},
                                {"STYLE", std::string(report_style)},
                                {"SCRIPT_HASH", sha256_base64(script)},
                                {"PLAYER_HASH", sha256_base64(player_script)},
                                {"BODY", body_html(runs)},
                                {"DATA", for_script(data)},
                                {"SCRIPT", script}});
}

}  // namespace loyal::lab
