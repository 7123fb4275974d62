# loyal_base: result types, byte strings, limits, assertions and file helpers. It is the lowest layer.
loyal_library(loyal_base SOURCES assert.cpp bytes.cpp duration.cpp fast_paths.cpp fatal.cpp files.cpp rename.cpp result.cpp
    safe_text.cpp PUBLIC tl::expected)

if(LOYAL_PROGRAMS)
    loyal_library(loyal_help SOURCES help_format.cpp PRIVATE loyal_base CLI11::CLI11)
endif()
