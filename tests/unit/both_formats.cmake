# loyal_test_on_format_2(NAME LABEL [PATTERN...]) runs tests of the program NAME a second time, on state format 2
# (tested_format.h), as the CTest test NAME.format_2. The patterns are GoogleTest's, and the default is all tests. With
# sanitizers, the second run is sharded like the first and has the same labels.
include_guard(GLOBAL)
function(loyal_test_on_format_2 name label)
    set(filter "*")
    if(ARGN)
        list(JOIN ARGN ":" filter)
    endif()
    if(LOYAL_SANITIZE)
        get_test_property(${name}.0 LABELS labels)
        loyal_test_shards(${name}.format_2 ${name} "${labels}" "GTEST_FILTER=${filter};LOYAL_TEST_STATE_FORMAT=2")
        return()
    endif()
    add_test(NAME ${name}.format_2 COMMAND ${name} --gtest_filter=${filter})
    set_tests_properties(${name}.format_2 PROPERTIES LABELS ${label} TIMEOUT 300 ENVIRONMENT LOYAL_TEST_STATE_FORMAT=2
        FAIL_REGULAR_EXPRESSION "Running 0 tests")
endfunction()
