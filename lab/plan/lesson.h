// Lesson: hand-written narration for a scenario, which the web player shows instead of its generated narration
// (docs/experiments/lessons.md). It is a plain value.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

namespace loyal::lab {

struct Lesson {
    std::string tab;           // Short title for the list of lessons.
    std::string concept_name;  // The concept that the lesson teaches, such as "Quorum". The TOML key is `concept`.
    std::vector<std::string> summary;  // The three lines that the web player shows at the end, or none.
    std::vector<std::string> show;     // Extra pictures that the web player draws, such as "log".
    bool side_by_side = false;         // If true, the web player plays all variants at the same time.
    std::string scene, ask;            // The introduction and the quiz question, shown before the run plays.
    std::vector<std::string> options;
    std::size_t right = 0;  // Which of the quiz question's options is the right answer, counted from 1.
    // The narration that the web player shows during the run, in order. Each entry has the form "CUE: sentence". The
    // sentence appears when the event named by CUE occurs.
    std::vector<std::string> narration;
    // Text that explains the lesson's result. The web player shows it when the run has finished playing.
    std::string end;
    std::string result;  // The lesson's result in two or three words, shown when variants of the scenario are compared.
    std::string notes;   // Notes for the teacher.
    std::string stage;   // The screen layout that the web player uses for this lesson: "replicas", "store" or "clocks".
    // The word that the lesson's story uses for the stored data, such as "calendar". The web player shows it.
    std::string book;
    std::string eyes;  // Name of the scripted client from whose point of view the web player initially shows the run.
    std::vector<std::string> hide;  // Message types that the player hides.
    // The times at which playback starts and ends, in seconds. If `from_s` is 0, playback starts at the scenario's
    // first step. If `until_s` is 0, it continues to the end of the run.
    double from_s = 0, until_s = 0;
    // The scenario setting that the viewer can vary with a slider, and the slider's label. The setting uses the syntax
    // of `loyal lab sweep --set`, for example "timers.heartbeat_ms=10..200/10".
    std::string slider, slider_label;
};

}  // namespace loyal::lab
