cmake_minimum_required(VERSION 3.25)
project(LoyalKV VERSION 0.1.0 LANGUAGES CXX)

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)

option(LOYAL_TESTS "Build the tests" ON)
option(LOYAL_BENCH "Build the micro-benchmarks" ON)
option(LOYAL_FAST_START "Link the libraries of the command loyal into it (off: shared ones, which the system keeps up to date)" ON)
option(LOYAL_FUZZ "Build the libFuzzer targets (clang only)" OFF)
set(LOYAL_SANITIZE "" CACHE STRING "Sanitizers, as -fsanitize takes them: address,undefined or thread")

find_program(CCACHE ccache)
if(CCACHE)
    set(CMAKE_CXX_COMPILER_LAUNCHER env CCACHE_BASEDIR=${PROJECT_SOURCE_DIR} CCACHE_NOHASHDIR=1 ${CCACHE})
endif()
# Programs do not say where the tree was, so a second checkout finds in the cache what the first one compiled.
add_compile_options(-fmacro-prefix-map=${PROJECT_SOURCE_DIR}/=)
find_program(LLD ld.lld)
if(LLD)
    add_link_options(-fuse-ld=lld)  # a third of the link time
endif()

find_package(PkgConfig REQUIRED)
find_package(Threads REQUIRED)
find_package(Boost 1.81 REQUIRED)
find_package(Protobuf REQUIRED)
find_package(CLI11 REQUIRED)
find_package(tomlplusplus REQUIRED)
find_package(fmt REQUIRED)
find_package(spdlog REQUIRED)
find_package(nlohmann_json REQUIRED)
find_package(tl-expected REQUIRED)
find_package(mimalloc QUIET)  # replicas allocate faster with it (replica/CMakeLists.txt)
pkg_check_modules(sodium REQUIRED IMPORTED_TARGET libsodium)
pkg_check_modules(lmdb REQUIRED IMPORTED_TARGET lmdb)
pkg_check_modules(xxhash REQUIRED IMPORTED_TARGET libxxhash)
pkg_check_modules(edit REQUIRED IMPORTED_TARGET libedit)
pkg_check_modules(zstd REQUIRED IMPORTED_TARGET libzstd)
pkg_check_modules(prometheus REQUIRED IMPORTED_TARGET prometheus-cpp-core)
find_library(CSV_LIBRARY csv REQUIRED)

# What every target of ours is compiled with.
add_library(loyal_flags INTERFACE)
target_compile_options(loyal_flags INTERFACE -Wall -Wextra -Wpedantic -Wshadow -Wconversion -Wnon-virtual-dtor
    -Woverloaded-virtual -Werror)
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    # GCC 12 reports these inside its own and Boost's headers.
    target_compile_options(loyal_flags INTERFACE -Wno-maybe-uninitialized -Wno-restrict -Wno-stringop-overflow
        -Wno-array-bounds -Wno-dangling-pointer)
endif()
if(LOYAL_SANITIZE)
    add_compile_options(-fsanitize=${LOYAL_SANITIZE} -fno-omit-frame-pointer -fno-sanitize-recover=all)
    add_link_options(-fsanitize=${LOYAL_SANITIZE})
    if(LOYAL_SANITIZE MATCHES "thread")
        add_compile_definitions(LOYAL_THREAD_SANITIZER)  # see kvstore/store/lmdb_store.cpp
    endif()
endif()

# loyal_library(NAME SOURCES ... PUBLIC ... PRIVATE ...): one target a folder, with its allowed dependencies.
function(loyal_library name)
    cmake_parse_arguments(ARG "" "" "SOURCES;PUBLIC;PRIVATE" ${ARGN})
    add_library(${name} STATIC ${ARG_SOURCES})
    target_include_directories(${name} PUBLIC ${PROJECT_SOURCE_DIR})
    target_link_libraries(${name} PUBLIC ${ARG_PUBLIC} PRIVATE ${ARG_PRIVATE} loyal_flags)
endfunction()

# Target `generated`: only the sources that other files include, for whoever reads code without building it. A target of
# its own for each keeps Ninja from building the library first that the file belongs to.
add_custom_target(generated)
function(loyal_generated name file)
    add_custom_target(generated_${name} DEPENDS ${file})
    add_dependencies(generated generated_${name})
endfunction()

# Whatever waits more than it computes: with sanitizers, optimising it takes longer than not having done so costs. To be
# called at the head of a folder, for what is below it.
macro(loyal_waits_more_than_it_computes)
    if(LOYAL_SANITIZE)
        add_compile_options(-O0)
    endif()
endmacro()

# tests_unit, tests_system ...: all programs of a label, so that a stage builds no more than it runs. "memory" is what
# takes bytes apart that come from outside, and what has threads or an event loop.
foreach(label unit memory scenario sim system)
    add_custom_target(tests_${label})
endforeach()

# loyal_test(NAME SOURCES ... LINK ... LABELS ... LONG ...): a GoogleTest program, registered test by test. Labels are
# those above. With sanitizers a process takes longer to start than most tests take: there a program runs in a few shards,
# properties are tried with fewer inputs, and the LONG tests (GoogleTest patterns) are left out: they do the same a
# thousand times over, which says no more of memory and threads than the short ones and the swarm do.
function(loyal_test name)
    cmake_parse_arguments(ARG "" "" "SOURCES;LINK;LABELS;LONG" ${ARGN})
    list(JOIN ARG_LONG ":" long_tests)
    add_executable(${name} ${ARG_SOURCES})
    target_link_libraries(${name} PRIVATE ${ARG_LINK} GTest::gtest_main GTest::gmock loyal_flags)
    if(LOYAL_SANITIZE)
        foreach(shard RANGE 3)
            add_test(NAME ${name}.${shard} COMMAND ${name})
            set_tests_properties(${name}.${shard} PROPERTIES LABELS "${ARG_LABELS}" TIMEOUT 900
                ENVIRONMENT
                "GTEST_TOTAL_SHARDS=4;GTEST_SHARD_INDEX=${shard};GTEST_FILTER=-${long_tests};RC_PARAMS=max_success=20")
        endforeach()
    else()
        list(GET ARG_LABELS 0 stage)  # a list would be taken for further properties
        gtest_discover_tests(${name} PROPERTIES LABELS ${stage} TIMEOUT 120 DISCOVERY_TIMEOUT 60)
    endif()
    foreach(label ${ARG_LABELS})
        add_dependencies(tests_${label} ${name})
    endforeach()
endfunction()

# In order of dependency: nothing knows what comes below it.
add_subdirectory(base)
add_subdirectory(crypto)
add_subdirectory(consensus)
add_subdirectory(config)
add_subdirectory(kvstore)
add_subdirectory(wire)
add_subdirectory(faults)
add_subdirectory(client)
add_subdirectory(replica)
add_subdirectory(sim)
add_subdirectory(lab)
add_subdirectory(cli)

if(LOYAL_TESTS)
    find_package(GTest REQUIRED)
    find_package(rapidcheck REQUIRED)
    include(GoogleTest)
    enable_testing()
    add_subdirectory(tests)
endif()
if(LOYAL_BENCH)
    find_package(benchmark REQUIRED)
    add_subdirectory(tests/bench)
endif()
if(LOYAL_FUZZ)
    add_subdirectory(tests/fuzz)
endif()
