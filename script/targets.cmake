# The functions that define LoyalKV's libraries and programs, and that decide how each is compiled.
#
# Most presets compile each library as one unity unit. A unit spends 5 to 20 seconds on the headers and templates that it
# shares with the others, so prefer adding a file to an existing library over adding a library.

# Code is compiled in one of these modes:
# - hot: it takes a measurable share of a benchmark's profile. GCC's -O2 is told to spend its budget for inlining on
#   small functions, and to skip passes that gain little in code without numerical loops.
# - cold: all other code.
# - edited: the directory LOYAL_EDITED, in small units and with line numbers.
set(loyal_hot_options)
set(loyal_cold_options)
set(loyal_edited_options -Og -g1)
if(NOT LOYAL_SANITIZE)
    set(loyal_cold_options $<$<CONFIG:RelWithDebInfo>:-Og>)
endif()
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    set(loyal_hot_options --param=max-inline-insns-single=30 -fno-tree-vectorize -fno-schedule-insns2 -fno-gcse
        -fno-rerun-cse-after-loop)
endif()

# Clang builds use no precompiled headers: their flags differ from target to target, and clang-tidy needs each file's
# own includes. If a system library's flags do not match a precompiled header, GCC parses the headers instead.
set(loyal_precompiles OFF)
if(PROJECT_IS_TOP_LEVEL AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND NOT LOYAL_SANITIZE)
    set(loyal_precompiles ON)
    set(CMAKE_PCH_WARN_INVALID OFF)
    file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/empty.cpp CONTENT "")
endif()
# Every unit instantiates the templates that the inline functions of a precompiled header use, so a header that only
# some units need, such as JSON's or CLI11's, would cost more than it saves.
set(loyal_common_headers <algorithm> <array> <atomic> <chrono> <deque> <expected> <filesystem> <functional> <map> <memory>
    <mutex> <optional> <set> <span> <string> <thread> <unordered_map> <variant> <vector>)

# The objects of the client library also go into a shared library. All targets get its options, because a precompiled
# header serves only files with the same ones.
function(loyal_set_options target mode)
    set_target_properties(${target} PROPERTIES POSITION_INDEPENDENT_CODE ON VISIBILITY_INLINES_HIDDEN ON)
    target_compile_options(${target} PRIVATE -fno-semantic-interposition ${loyal_${mode}_options})
    target_link_libraries(${target} PRIVATE fmt::fmt loyal_flags)
endfunction()

# Compiles the target in small units if the current source directory belongs to LOYAL_EDITED or to its unit tests.
function(loyal_split_if_edited target)
    file(RELATIVE_PATH directory ${PROJECT_SOURCE_DIR} ${CMAKE_CURRENT_SOURCE_DIR})
    if(LOYAL_EDITED AND "${directory}/" MATCHES "^(tests/unit/)?${LOYAL_EDITED}/")
        set_target_properties(${target} PROPERTIES UNITY_BUILD_BATCH_SIZE 3 LOYAL_IS_EDITED ON)
    endif()
endfunction()

function(loyal_compile_as mode target)
    if(mode STREQUAL hot)
        set_target_properties(${target} PROPERTIES LOYAL_HOT ON)
    endif()
    loyal_split_if_edited(${target})
    get_target_property(is_edited ${target} LOYAL_IS_EDITED)
    if(is_edited)
        set(mode edited)
    endif()
    loyal_set_options(${target} ${mode})
    target_include_directories(${target} PUBLIC ${PROJECT_SOURCE_DIR})
    if(NOT loyal_precompiles)
        return()
    endif()
    if(NOT TARGET ${mode}_headers)
        add_library(${mode}_headers OBJECT ${PROJECT_BINARY_DIR}/empty.cpp)
        loyal_set_options(${mode}_headers ${mode})
        target_precompile_headers(${mode}_headers PRIVATE ${loyal_common_headers} <fmt/format.h> <fmt/ranges.h>)
    endif()
    target_precompile_headers(${target} REUSE_FROM ${mode}_headers)
endfunction()

# loyal_library(NAME HOT ... COLD ... PUBLIC ... PRIVATE ...) defines a static library from its hot and cold source files,
# with the dependencies that it may use. If it has both kinds, the cold ones are compiled by the target NAME_cold.
function(loyal_library name)
    cmake_parse_arguments(ARG "" "" "HOT;COLD;PUBLIC;PRIVATE" ${ARGN})
    if(NOT ARG_HOT)
        add_library(${name} STATIC ${ARG_COLD})
        loyal_compile_as(cold ${name})
    else()
        add_library(${name} STATIC ${ARG_HOT})
        loyal_compile_as(hot ${name})
    endif()
    target_link_libraries(${name} PUBLIC ${ARG_PUBLIC} PRIVATE ${ARG_PRIVATE})
    if(ARG_HOT AND ARG_COLD)
        add_library(${name}_cold OBJECT ${ARG_COLD})
        loyal_compile_as(cold ${name}_cold)
        target_link_libraries(${name}_cold PRIVATE ${ARG_PUBLIC} ${ARG_PRIVATE})
        target_sources(${name} PRIVATE $<TARGET_OBJECTS:${name}_cold>)
    endif()
endfunction()

# loyal_program(NAME LIBRARY...) links a program from libraries, one of which defines main(). The linker keeps the first
# copy of an inline function or template, so the hot objects come ahead of all archives. Otherwise a cold copy could
# end up serving reads and writes.
function(loyal_program name)
    add_executable(${name})
    target_link_libraries(${name} PRIVATE ${ARGN})
    set(pending ${ARGN})
    set(visited)
    while(pending)
        list(POP_FRONT pending library)
        if(TARGET ${library} AND NOT library IN_LIST visited)
            list(APPEND visited ${library})
            get_property(dependencies TARGET ${library} PROPERTY LINK_LIBRARIES)
            list(APPEND pending ${dependencies})
            get_property(hot TARGET ${library} PROPERTY LOYAL_HOT)
            if(hot)
                target_sources(${name} PRIVATE $<TARGET_OBJECTS:${library}>)
            endif()
        endif()
    endwhile()
    set_target_properties(${name} PROPERTIES LINKER_LANGUAGE CXX)
endfunction()

# The target `loyal_generated` builds only the generated sources, for tools such as clang-tidy that read the code
# without compiling it. Each file gets its own target, so that Ninja does not first build the library that contains the
# file.
add_custom_target(loyal_generated)
function(loyal_generated name file)
    add_custom_target(loyal_generated_${name} DEPENDS ${file})
    add_dependencies(loyal_generated loyal_generated_${name})
endfunction()

# Defines a library from a generated file that holds pages as string literals.
function(loyal_assets name file)
    loyal_generated(${name} ${file})
    add_library(${name} STATIC ${file})
    target_include_directories(${name} PRIVATE ${PROJECT_SOURCE_DIR})
endfunction()

# Defines the library loyal_NAME from a .proto file. The generated code is compiled without our warning flags.
function(loyal_proto name file runtime)
    string(REGEX REPLACE "proto$" "pb" made ${PROJECT_BINARY_DIR}/${file})
    add_custom_command(OUTPUT ${made}.cc ${made}.h
        COMMAND protobuf::protoc --proto_path=${PROJECT_SOURCE_DIR} --cpp_out=${PROJECT_BINARY_DIR} ${file}
        WORKING_DIRECTORY ${PROJECT_SOURCE_DIR} DEPENDS ${PROJECT_SOURCE_DIR}/${file} VERBATIM)
    loyal_generated(${name} ${made}.h)
    add_library(loyal_${name} STATIC ${made}.cc)
    set_target_properties(loyal_${name} PROPERTIES POSITION_INDEPENDENT_CODE ON VISIBILITY_INLINES_HIDDEN ON)
    target_compile_options(loyal_${name} PRIVATE -fno-semantic-interposition ${loyal_hot_options})
    target_include_directories(loyal_${name} SYSTEM PUBLIC ${PROJECT_BINARY_DIR})
    target_link_libraries(loyal_${name} PUBLIC ${runtime} Threads::Threads)
endfunction()

# Disables optimization in sanitizer builds, for code that mostly waits for I/O. Optimizing such code takes longer than
# it saves in the tests. Call this at the top of a CMakeLists.txt; it applies to that directory and its subdirectories.
macro(loyal_waits_more_than_it_computes)
    if(LOYAL_SANITIZE)
        add_compile_options(-O0)
    endif()
endmacro()
