#include "lab/plan/lesson_table.h"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "lab/plan/edit.h"

namespace loyal::lab {

namespace {

std::vector<std::string> read_summary(TomlFields& fields) {
    std::vector<std::string> lines = fields.texts("summary");
    if (!lines.empty() && lines.size() != 3) {
        fields.refuse("summary", fmt::format("needs 3 lines, but there are {}", lines.size()));
    }
    return lines;
}

std::vector<std::string> read_pictures(TomlFields& fields) {
    const TomlFields::Names known = {"log",     "diagram", "timeouts", "costs", "charges",
                                     "lamport", "vector",  "hybrid",   "bits",  "stopwatch"};
    std::vector<std::string> pictures = fields.texts("show");
    for (const std::string& picture : pictures) {
        if (!std::ranges::contains(known, picture)) {
            fields.refuse("show",
                          fmt::format("has the unknown picture \"{}\"; use {}", picture, fmt::join(known, ", ")));
        }
    }
    return pictures;
}

}  // namespace

Lesson read_lesson(const toml::table& table, std::optional<Error>& error) {
    TomlFields fields(table, "[lesson]", error,
                      {"tab",    "scene",  "ask",          "options", "right",   "say",  "end",
                       "result", "notes",  "stage",        "book",    "eyes",    "hide", "from",
                       "until",  "slider", "slider_label", "concept", "summary", "show", "side_by_side"});
    Lesson lesson;
    lesson.tab = fields.needed_text("tab");
    lesson.concept_name = fields.text("concept", "");
    lesson.summary = read_summary(fields);
    lesson.show = read_pictures(fields);
    lesson.side_by_side = fields.flag("side_by_side", false);
    lesson.options = fields.texts("options");
    if (fields.has("ask")) {
        lesson.scene = fields.needed_text("scene");
        lesson.ask = fields.needed_text("ask");
        lesson.right = fields.number("right", 1, std::max<std::size_t>(lesson.options.size(), 1), 0);
        if (lesson.options.size() < 2 || lesson.options.size() > 9) {
            fields.refuse("ask",
                          fmt::format("needs 2 to 9 entries in options, but there are {}", lesson.options.size()));
        } else if (lesson.right == 0) {
            fields.refuse("ask", "needs the field right: the number of the correct option, starting at 1");
        }
    }
    lesson.narration = fields.texts("say");
    for (const std::string& line : lesson.narration) {
        if (!line.contains(": ")) {
            fields.refuse(
                "say",
                fmt::format("\"{}\" has no cue; use the form \"CUE: sentence\", such as \"vote: Now they vote.\"",
                            line));
        }
    }
    lesson.end = fields.text("end", "");
    lesson.result = fields.text("result", "");
    lesson.notes = fields.text("notes", "");
    const TomlFields::Names stages = {"replicas", "store", "clocks"};
    lesson.stage = stages.at(fields.choice("stage", stages, 0));
    lesson.book = fields.text("book", "");
    lesson.eyes = fields.text("eyes", "");
    lesson.hide = fields.texts("hide");
    lesson.from_s = fields.real("from", 0, 1'800, 0);
    lesson.until_s = fields.real("until", 0, 1'800, 0);
    if (fields.has("slider")) {
        lesson.slider = fields.text("slider", "");
        lesson.slider_label = fields.needed_text("slider_label");
        if (const auto axis = parse_axis(lesson.slider); !axis) {
            fields.refuse("slider", axis.error().message);
        }
    }
    return lesson;
}

}  // namespace loyal::lab
