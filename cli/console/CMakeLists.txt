# loyal_console is all of `loyal console` except its options. It uses the lab's web server, and its page is built like
# the player's.
set(player ${PROJECT_SOURCE_DIR}/lab/player)
set(bundle ${CMAKE_CURRENT_BINARY_DIR}/bundle)
file(GLOB page_sources CONFIGURE_DEPENDS ${player}/console/*.ts ${player}/console/*.css ${player}/view/*.ts
    ${player}/*.ts ${player}/*.css)
add_custom_command(
    OUTPUT ${bundle}/main.js ${bundle}/console.css
    COMMAND ${ESBUILD} main.ts console.css --bundle --minify --target=es2020 --log-level=warning --outdir=${bundle}
    WORKING_DIRECTORY ${player}/console
    DEPENDS ${page_sources}
    COMMENT "Bundling the console")

# The alerts link to the runbooks, which link to the other pages.
set(docs ${PROJECT_SOURCE_DIR}/docs)
file(GLOB_RECURSE manual CONFIGURE_DEPENDS ${docs}/operate/*.md)
list(APPEND manual ${docs}/reference/status.md ${docs}/reference/exit-codes.md ${docs}/develop/encryption.md)
add_custom_command(
    OUTPUT ${CMAKE_CURRENT_BINARY_DIR}/assets.cpp
    COMMAND ${CMAKE_COMMAND} -DPAGE=${player}/console/page.html -DBUNDLE=${bundle} -DDOCS=${docs} "-DMANUAL=${manual}"
        -DOUTPUT=${CMAKE_CURRENT_BINARY_DIR}/assets.cpp -P ${CMAKE_CURRENT_SOURCE_DIR}/embed.cmake
    DEPENDS embed.cmake ${player}/console/page.html ${bundle}/main.js ${bundle}/console.css ${manual}
    COMMENT "Embedding the console's page"
    VERBATIM)
loyal_generated(console_assets ${CMAKE_CURRENT_BINARY_DIR}/assets.cpp)

loyal_library(loyal_console
    SOURCES
        activity.cpp alerts.cpp command_lines.cpp console.cpp evidence_view.cpp key_browser.cpp key_watches.cpp
        members_view.cpp monitor.cpp overview.cpp proposals_view.cpp untrusted.cpp ${CMAKE_CURRENT_BINARY_DIR}/assets.cpp
    PUBLIC loyal_cli
    PRIVATE loyal_lab_report loyal_proof_collect fmt::fmt)
# Compile the embedded assets separately, so that a change to the page or the manual rebuilds quickly.
set_source_files_properties(${CMAKE_CURRENT_BINARY_DIR}/assets.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON
    COMPILE_OPTIONS -Wno-overlength-strings)
