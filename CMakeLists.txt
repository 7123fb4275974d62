cmake_minimum_required(VERSION 4.4)
project(LoyalKV VERSION 0.8.0 LANGUAGES CXX)

# Clang serves for the sanitizers and clang-tidy, with GCC's standard library.
if((CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 16)
        OR (CMAKE_CXX_COMPILER_ID STREQUAL "Clang" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 22))
    message(FATAL_ERROR "LoyalKV needs GCC 16 or Clang 22, but ${CMAKE_CXX_COMPILER} is version "
        "${CMAKE_CXX_COMPILER_VERSION}. Set CXX to a newer compiler; see docs/operate/install.md.")
endif()

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)  # There are no modules, and scanning would turn off unity builds.
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
if(PROJECT_IS_TOP_LEVEL)
    set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
    # A large unity unit needs 1.5 to 3.5 GiB of memory, so Ninja runs at most one compiler per 2.5 GiB and per CPU.
    execute_process(COMMAND bash ${PROJECT_SOURCE_DIR}/script/capacity OUTPUT_VARIABLE capacity COMMAND_ERROR_IS_FATAL ANY)
    string(REGEX MATCH "([0-9]+) ([0-9]+)" capacity "${capacity}")
    math(EXPR compilers "${CMAKE_MATCH_2} / 2560")
    if(compilers EQUAL 0)
        set(compilers 1)
    elseif(compilers GREATER CMAKE_MATCH_1)
        set(compilers ${CMAKE_MATCH_1})
    endif()
    set_property(GLOBAL APPEND PROPERTY JOB_POOLS compilers=${compilers})
    set(CMAKE_JOB_POOL_COMPILE compilers)
else()
    # When LoyalKV is a subproject, build only the targets that the parent project links, ignore the parent's include
    # directories, and compile in unity units that are small enough for the parent's number of jobs.
    set_directory_properties(PROPERTIES EXCLUDE_FROM_ALL ON INCLUDE_DIRECTORIES "")
    set(CMAKE_UNITY_BUILD ON)
    set(CMAKE_UNITY_BUILD_BATCH_SIZE 24)
endif()

option(LOYAL_PROGRAMS "Build the programs, not only the client library" ${PROJECT_IS_TOP_LEVEL})
option(LOYAL_TESTS "Build the tests" ${PROJECT_IS_TOP_LEVEL})
option(LOYAL_BENCH "Build the micro-benchmarks" ${PROJECT_IS_TOP_LEVEL})
option(LOYAL_FAST_START "Link loyal statically for a faster start (OFF: use shared libraries, which get system updates)" ON)
option(LOYAL_FUZZ "Build the libFuzzer targets (clang only)" OFF)
set(LOYAL_EDITED "" CACHE STRING "A top-level directory whose code and unit tests are built for fast rebuilds (see script/unit)")
set(LOYAL_SANITIZE "" CACHE STRING "Value for -fsanitize, such as address,undefined or thread")

# ccache hashes the locale, so fixing it lets every way of starting a build share the cache. It identifies the compiler by
# its version, because a wrapper script gets a new modification time in every container image, and it must be told that
# a compiler named c++ is GCC. The sloppiness is for precompiled headers, and the depend mode saves a preprocessor run.
find_program(CCACHE ccache)
if(CCACHE)
    set(CMAKE_CXX_COMPILER_LAUNCHER env LC_ALL=C CCACHE_BASEDIR=${PROJECT_SOURCE_DIR} CCACHE_NOHASHDIR=1 CCACHE_DEPEND=1
        "CCACHE_COMPILERCHECK=%compiler% -v" CCACHE_SLOPPINESS=pch_defines,time_macros)
    if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
        list(APPEND CMAKE_CXX_COMPILER_LAUNCHER CCACHE_COMPILERTYPE=gcc)
    endif()
    list(APPEND CMAKE_CXX_COMPILER_LAUNCHER ${CCACHE})
endif()
if(PROJECT_IS_TOP_LEVEL AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    add_compile_options(--param=ggc-min-heapsize=786432)  # in KiB; GCC collects its garbage less often
endif()
# Keep the paths of the source and build trees out of the binaries, so that every checkout builds identical programs and
# can reuse another one's ccache entries. ccache passes relative paths to the compiler, so those are removed too.
file(RELATIVE_PATH relative_source_dir ${CMAKE_BINARY_DIR} ${PROJECT_SOURCE_DIR}/)
set(CMAKE_UNITY_BUILD_RELOCATABLE ON)
foreach(prefix ./ ${relative_source_dir} ${PROJECT_SOURCE_DIR}/ ${PROJECT_BINARY_DIR}/)
    add_compile_options(-fmacro-prefix-map=${prefix}=)
endforeach()
find_program(LLD ld.lld)
if(LLD)
    add_link_options(-fuse-ld=lld)  # LLD links in a third of the time
endif()

find_package(PkgConfig REQUIRED)
find_package(Threads REQUIRED)
find_package(Boost 1.81 CONFIG REQUIRED)
# Only Protobuf's own package file knows which Abseil libraries it needs. Older releases have neither.
find_package(Protobuf CONFIG QUIET)
if(NOT Protobuf_FOUND)
    find_package(Protobuf MODULE REQUIRED)
endif()
find_package(tomlplusplus REQUIRED)
# toml++'s assertions fail on some invalid input, such as "[[[". Its compiled library is built without them.
get_target_property(toml_type tomlplusplus::tomlplusplus TYPE)
if(toml_type STREQUAL "INTERFACE_LIBRARY")
    set_property(TARGET tomlplusplus::tomlplusplus APPEND PROPERTY INTERFACE_COMPILE_OPTIONS "-DTOML_ASSERT(condition)=")
endif()
find_package(fmt REQUIRED)
pkg_check_modules(sodium REQUIRED IMPORTED_TARGET libsodium)
pkg_check_modules(p11_kit REQUIRED p11-kit-1)
pkg_check_modules(xxhash REQUIRED IMPORTED_TARGET libxxhash)
include(kvstore/store/find_lmdb.cmake)
pkg_check_modules(zstd REQUIRED IMPORTED_TARGET libzstd)
if(LOYAL_PROGRAMS)
    find_package(CLI11 REQUIRED)
    find_package(spdlog REQUIRED)
    find_package(nlohmann_json REQUIRED)
    find_package(OpenSSL REQUIRED)
    find_package(Iconv REQUIRED)  # part of glibc, but a library of its own in conda-forge
    find_package(mimalloc QUIET)  # an optional, faster allocator (see replica/CMakeLists.txt)
    pkg_check_modules(edit REQUIRED IMPORTED_TARGET libedit)
    pkg_check_modules(nghttp2 REQUIRED IMPORTED_TARGET libnghttp2)
    pkg_check_modules(zlib REQUIRED IMPORTED_TARGET zlib)
    pkg_check_modules(prometheus REQUIRED IMPORTED_TARGET prometheus-cpp-core)
endif()

# The compiler warnings for all LoyalKV targets. Warnings do not stop a build, because a newer compiler may add some,
# but script/test fails on them.
add_library(loyal_flags INTERFACE)
target_compile_options(loyal_flags INTERFACE -Wall -Wextra -Wpedantic -Wshadow -Wconversion -Wnon-virtual-dtor
    -Woverloaded-virtual)
# Renames the namespace boost::asio. A program that links the static client library may have its own Asio, with another
# version or other options, and the linker would otherwise mix the two.
target_compile_definitions(loyal_flags INTERFACE asio=loyal_asio)
target_link_libraries(loyal_flags INTERFACE Threads::Threads)
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    # These warnings give false positives inside the standard library's and Boost's headers.
    target_compile_options(loyal_flags INTERFACE -Wno-maybe-uninitialized -Wno-restrict -Wno-stringop-overflow
        -Wno-array-bounds -Wno-dangling-pointer)
endif()
if(LOYAL_SANITIZE)
    add_compile_options(-fsanitize=${LOYAL_SANITIZE} -fno-omit-frame-pointer -fno-sanitize-recover=all)
    add_link_options(-fsanitize=${LOYAL_SANITIZE})
    if(LOYAL_SANITIZE MATCHES "thread")
        add_compile_definitions(LOYAL_THREAD_SANITIZER)  # see kvstore/store/lmdb_store.cpp
    endif()
    # UBSan's pointer checks in the templates of system libraries are slow to compile, so they are omitted.
    # Its arithmetic checks and all of ASan still apply there. The path is relative to Ninja's working directory, because
    # an absolute path would keep a second checkout from reusing ccache entries.
    if(LOYAL_SANITIZE MATCHES "undefined" AND CMAKE_CXX_COMPILER_ID MATCHES "Clang" AND CMAKE_GENERATOR STREQUAL "Ninja")
        file(CONFIGURE OUTPUT ${CMAKE_BINARY_DIR}/ubsan-ignorelist.txt CONTENT
            "[null|alignment|vptr|object-size|pointer-overflow]\nsrc:/usr/include/*\nsrc:*/include/c[+][+]/*\n")
        add_compile_options(-fsanitize-ignorelist=ubsan-ignorelist.txt)
    endif()
endif()

include(script/targets.cmake)

# Small directories add their files to another one's library, which must be defined first. script/structure.py checks
# the layers.
add_subdirectory(base)
add_subdirectory(crypto)
add_subdirectory(consensus)
add_subdirectory(config)
add_subdirectory(net)
add_subdirectory(kvstore)
add_subdirectory(wire)
add_subdirectory(client)
if(NOT LOYAL_PROGRAMS)
    return()
endif()
add_subdirectory(faults)
add_subdirectory(health)
add_subdirectory(replica)
add_subdirectory(sim)
add_subdirectory(lab)
add_subdirectory(cli)
add_subdirectory(gateway)

if(LOYAL_TESTS)
    find_package(GTest REQUIRED)
    find_package(rapidcheck REQUIRED)
    # RapidCheck uses std::aligned_storage, which C++23 deprecates, and Clang reports that even in a system header.
    target_compile_options(rapidcheck INTERFACE $<$<CXX_COMPILER_ID:Clang>:-Wno-deprecated-declarations>)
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
