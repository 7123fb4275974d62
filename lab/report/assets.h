// The files of the report's page and of the player (lab/player/), embedded when the program is built (embed.cmake).
#pragma once

#include <string_view>

namespace loyal::lab {

extern const std::string_view report_page, report_style, report_script;
extern const std::string_view player_page, player_style, player_script;

}  // namespace loyal::lab
