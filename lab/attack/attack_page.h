// Puts an attack into the web player, as one page that works offline.
#pragma once

#include <string>

#include "lab/attack/attack_story.h"

namespace loyal::lab {

// The page plays the broken run with the story as its narration, and then the replay with the rules on.
[[nodiscard]] std::string attack_page(const Attack& attack, const AttackStory& story, const Transcript& broken,
                                      const Transcript& sound);

}  // namespace loyal::lab
