loyal_waits_more_than_it_computes()

# loyal-durability subjects real replicas to power failures, kills, full disks and corruption (script/test durability).
# It is a standalone program rather than a GoogleTest, because it reports measurements as well as a verdict.
add_library(loyal_kill_switch MODULE kill_switch_library.cpp)
target_link_libraries(loyal_kill_switch PRIVATE loyal_flags)
target_include_directories(loyal_kill_switch PRIVATE ${PROJECT_SOURCE_DIR})
set_target_properties(loyal_kill_switch PROPERTIES PREFIX "" LIBRARY_OUTPUT_DIRECTORY ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})

# Compile in only the lab's load generator and checks and the simulator's linearizability checker, instead of linking
# those libraries. The program also needs loyal and loyald at run time.
add_executable(loyal-durability bit_flips.cpp catch_up.cpp churn.cpp disks.cpp fleet.cpp flip_places.cpp full_disk.cpp http.cpp
    kill_lane.cpp kill_points.cpp load_round.cpp main.cpp power_cuts.cpp powered_fleet.cpp pump.cpp report.cpp switch_file.cpp
    ../system/history.cpp ../system/process.cpp
    ${PROJECT_SOURCE_DIR}/lab/verdict/checks.cpp ${PROJECT_SOURCE_DIR}/lab/run/cluster_service.cpp
    ${PROJECT_SOURCE_DIR}/lab/run/load.cpp ${PROJECT_SOURCE_DIR}/sim/checkers/linearizability.cpp)
target_link_libraries(loyal-durability PRIVATE loyal_client loyal_config loyal_kvstore nlohmann_json::nlohmann_json fmt::fmt
    CLI11::CLI11 loyal_flags)
target_include_directories(loyal-durability PRIVATE ${PROJECT_SOURCE_DIR})
loyal_test_code(loyal-durability)
add_dependencies(loyal-durability loyal_kill_switch)
