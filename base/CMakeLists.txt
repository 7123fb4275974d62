# loyal_base: results, bytes, limits, assertions, files; below everything.
loyal_library(loyal_base SOURCES assert.cpp bytes.cpp duration.cpp fast_paths.cpp fatal.cpp files.cpp rename.cpp result.cpp PUBLIC tl::expected)
