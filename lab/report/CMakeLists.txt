# loyal_lab_report: generates report.html and record.json, and does the calculations of `lab price`. It works only on
# the recorded results of a run, and does not depend on the code that runs scenarios.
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
loyal_generated(lab_report_assets ${CMAKE_CURRENT_BINARY_DIR}/assets.cpp)

loyal_library(loyal_lab_report COLD
    SOURCES
        deposition.cpp fault_strips.cpp history_model.cpp page.cpp play.cpp report.cpp sections.cpp story.cpp text.cpp
        timeline_model.cpp ../verdict/evidence_words.cpp ../verdict/moments.cpp ../verdict/price.cpp ../verdict/record_json.cpp
        ../verdict/latency.cpp ../verdict/measures.cpp ../verdict/verdict.cpp
        ${CMAKE_CURRENT_BINARY_DIR}/assets.cpp
    PUBLIC loyal_lab_plan loyal_config loyal_faults loyal_consensus loyal_crypto nlohmann_json::nlohmann_json
    PRIVATE fmt::fmt PkgConfig::sodium)
# Compile the embedded assets separately, so that a change to a page rebuilds quickly.
set_source_files_properties(${CMAKE_CURRENT_BINARY_DIR}/assets.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON
    COMPILE_OPTIONS -Wno-overlength-strings)
