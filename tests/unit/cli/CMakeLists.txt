loyal_waits_more_than_it_computes()

file(GLOB sources CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *.cpp)
loyal_test(cli_test
    SOURCES ${sources}
    LINK loyal_cli CLI11::CLI11 fmt::fmt rapidcheck rapidcheck_gtest
    LABELS unit)
target_compile_definitions(cli_test PRIVATE LOYAL_QUOTED_TEXT="${PROJECT_SOURCE_DIR}/tests/verifier/quoted_text.json")

# These tests of code that both state formats share also run on format 2.
include(../both_formats.cmake)
loyal_test_on_format_2(cli_test unit CliInspectDataDirTest.*)
