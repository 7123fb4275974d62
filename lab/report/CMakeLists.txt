# loyal_lab_assets: the pages, styles and scripts of report.html and of the player.
find_program(ESBUILD esbuild REQUIRED)
file(GLOB player_sources CONFIGURE_DEPENDS ../player/*.ts ../player/*/*.ts ../player/*.css)
set(player ${CMAKE_CURRENT_BINARY_DIR}/player)
add_custom_command(
    OUTPUT ${player}/main.js ${player}/player.css
    COMMAND ${ESBUILD} main.ts player.css --bundle --minify --target=es2020 --log-level=warning --outdir=${player}
    WORKING_DIRECTORY ${PROJECT_SOURCE_DIR}/lab/player
    DEPENDS ${player_sources}
    COMMENT "Bundling the player")
set(report_assets page.html report.css common.js timeline.js history.js main.js ../player/page.html ${player}/main.js
    ${player}/player.css)
add_custom_command(
    OUTPUT ${CMAKE_CURRENT_BINARY_DIR}/assets.cpp
    COMMAND ${CMAKE_COMMAND} -DFOLDER=${CMAKE_CURRENT_SOURCE_DIR} -DPLAYER=${player} -DOUTPUT=${CMAKE_CURRENT_BINARY_DIR}/assets.cpp
        -P ${CMAKE_CURRENT_SOURCE_DIR}/embed.cmake
    DEPENDS embed.cmake ${report_assets}
    COMMENT "Embedding the report's page")
loyal_assets(loyal_lab_assets ${CMAKE_CURRENT_BINARY_DIR}/assets.cpp)
