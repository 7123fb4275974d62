# The target tests_LABEL builds all test programs with that label, so that a stage of script/test builds only what it
# runs. The label `memory` marks the tests of code that parses outside input, or that has threads or an event loop.
foreach(label unit memory sim system)
    add_custom_target(tests_${label})
endforeach()

# Compiles a target of test code a third faster. It runs almost as fast; -O0 would make some tests seven times slower.
function(loyal_test_code target)
    if(CMAKE_BUILD_TYPE STREQUAL "RelWithDebInfo" AND NOT LOYAL_SANITIZE)
        target_compile_options(${target} PRIVATE -Og -g0)
    endif()
endfunction()

# The test programs share one precompiled header. It lists only system headers, so no change to LoyalKV invalidates it.
if(loyal_precompiles)
    add_library(test_headers OBJECT ${PROJECT_BINARY_DIR}/empty.cpp)
    target_link_libraries(test_headers PRIVATE GTest::gmock rapidcheck loyal_flags)
    target_precompile_headers(test_headers PRIVATE ${loyal_common_headers} <fstream> <future> <random> <gmock/gmock.h>
        <gtest/gtest.h> <rapidcheck.h>)
    loyal_test_code(test_headers)
endif()

# Registers a GoogleTest program of a sanitizer build as the CTest tests NAME.0 to NAME.3.
function(loyal_test_shards name program labels environment)
    foreach(shard RANGE 3)
        add_test(NAME ${name}.${shard} COMMAND ${program})
        set_tests_properties(${name}.${shard} PROPERTIES LABELS "${labels}" TIMEOUT 900
            ENVIRONMENT "GTEST_TOTAL_SHARDS=4;GTEST_SHARD_INDEX=${shard};${environment}"
            ENVIRONMENT_MODIFICATION "RC_PARAMS=string_prepend:max_success=20 ")
    endforeach()
endfunction()

# loyal_test(NAME SOURCES ... LINK ... LABELS ... LONG ...) defines a GoogleTest program and registers each of its tests
# with CTest. LABELS are taken from the list above. LONG lists slow tests as GoogleTest patterns; they get the label
# `sim`, so that the `unit` stage stays quick.
#
# With sanitizers, starting a process takes longer than most tests, so the program runs as a few shards instead, and
# properties are tried with fewer inputs. The LONG tests are omitted there: they repeat the same code paths many times,
# and would find no more memory or threading errors than the short tests and the swarm.
function(loyal_test name)
    cmake_parse_arguments(ARG "" "" "SOURCES;LINK;LABELS;LONG" ${ARGN})
    list(JOIN ARG_LONG ":" long_tests)
    add_executable(${name} ${ARG_SOURCES})
    target_link_libraries(${name} PRIVATE ${ARG_LINK} GTest::gtest_main GTest::gmock loyal_flags)
    loyal_test_code(${name})
    loyal_split_if_edited(${name})
    if(TARGET test_headers)
        target_link_libraries(${name} PRIVATE rapidcheck)
        target_precompile_headers(${name} REUSE_FROM test_headers)
    endif()
    if(LOYAL_SANITIZE AND "memory" IN_LIST ARG_LABELS)
        # With sanitizers, unoptimized test code compiles in less than half the time.
        target_compile_options(${name} PRIVATE -O0)
    endif()
    if(LOYAL_FUZZ)
        target_compile_options(${name} PRIVATE -fno-sanitize=fuzzer-no-link)  # only the fuzzers use the coverage counters
    endif()
    if(LOYAL_SANITIZE)
        loyal_test_shards(${name} ${name} "${ARG_LABELS}" "GTEST_FILTER=-${long_tests}")
    else()
        list(GET ARG_LABELS 0 stage)  # only one label, because a list would be parsed as further properties
        gtest_discover_tests(${name} TEST_FILTER "*-${long_tests}" PROPERTIES LABELS ${stage} TIMEOUT 120 DISCOVERY_TIMEOUT 60)
        if(ARG_LONG)
            gtest_discover_tests(${name} TEST_FILTER "${long_tests}" PROPERTIES LABELS sim TIMEOUT 120 DISCOVERY_TIMEOUT 60)
            add_dependencies(tests_sim ${name})
        endif()
    endif()
    foreach(label ${ARG_LABELS})
        add_dependencies(tests_${label} ${name})
    endforeach()
    cmake_path(GET CMAKE_CURRENT_SOURCE_DIR FILENAME directory)
    if("unit" IN_LIST ARG_LABELS)
        if(NOT TARGET tests_unit_${directory})
            add_custom_target(tests_unit_${directory})  # for script/unit
        endif()
        add_dependencies(tests_unit_${directory} ${name})
    endif()
endfunction()

# The stages asan and tsan run the library's examples.
add_subdirectory(${PROJECT_SOURCE_DIR}/client/examples examples EXCLUDE_FROM_ALL)

# tests/unit mirrors the source tree, and tests/system drives real processes. tests/fuzz is built only with LOYAL_FUZZ.
foreach(folder unit/base unit/config unit/crypto unit/consensus unit/kvstore unit/wire unit/client unit/gateway unit/replica unit/faults unit/health unit/cli unit/sim unit/lab system operations floods compare durability mutations)
    if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${folder}/CMakeLists.txt)
        add_subdirectory(${folder})
    endif()
endforeach()
