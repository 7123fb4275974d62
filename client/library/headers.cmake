# Copies loyalkv.h and every header that it includes to include/loyalkv/ in the build directory. The copies include each
# other as <loyalkv/...>, so that they cannot clash with an application's headers of the same names. The macro TRY is
# removed from the copies.
set(left client/library/loyalkv.h client/released/client/watch_book.h client/released/consensus/roster.h)
set(copied)
while(left)
    list(POP_FRONT left header)
    if(header IN_LIST copied)
        continue()
    endif()
    list(APPEND copied ${header})
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/${header})
    file(READ ${PROJECT_SOURCE_DIR}/${header} text)

    set(directive "#include \"([^\"]+)\"")
    string(REGEX MATCHALL ${directive} included "${text}")
    list(TRANSFORM included REPLACE ${directive} "\\1")
    list(APPEND left ${included})

    string(REGEX REPLACE ${directive} "#include <loyalkv/\\1>" text "${text}")
    string(REGEX REPLACE "\n(//[^\n]*\n)*#define TRY.*" "" text "${text}")
    string(REGEX REPLACE "^client/(library|released)/" "" name ${header})
    file(CONFIGURE OUTPUT include/loyalkv/${name} CONTENT "@text@" @ONLY)
endwhile()
