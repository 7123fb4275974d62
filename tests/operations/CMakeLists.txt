# The tests in this directory are written in Python. They need a linearizability checker, a lock holder, a PKCS#11
# module and a clock.
add_executable(loyal-linearizable linearizable.cpp ${PROJECT_SOURCE_DIR}/sim/checkers/linearizability.cpp)
target_include_directories(loyal-linearizable PRIVATE ${PROJECT_SOURCE_DIR})
target_link_libraries(loyal-linearizable PRIVATE nlohmann_json::nlohmann_json loyal_flags)
add_executable(loyal-lock-holder lock_holder.cpp)
target_link_libraries(loyal-lock-holder PRIVATE loyal_client loyal_flags)
add_library(loyal_token_quirks MODULE token_quirks.cpp)
target_link_libraries(loyal_token_quirks PRIVATE loyal_flags)
target_include_directories(loyal_token_quirks SYSTEM PRIVATE ${p11_kit_INCLUDE_DIRS})
add_library(loyal_suspended_clock MODULE suspended_clock.cpp)
target_link_libraries(loyal_suspended_clock PRIVATE loyal_flags ${CMAKE_DL_LIBS})
set_target_properties(loyal_token_quirks loyal_suspended_clock PROPERTIES PREFIX ""
    LIBRARY_OUTPUT_DIRECTORY ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
add_dependencies(tests_system loyal-linearizable loyal-lock-holder loyal_token_quirks loyal_suspended_clock)
