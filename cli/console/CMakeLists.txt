# loyal_console_assets: the page of `loyal console`, which is built like the player's, and the manual that it shows.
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
loyal_assets(loyal_console_assets ${CMAKE_CURRENT_BINARY_DIR}/assets.cpp)
