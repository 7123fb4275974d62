# loyal-mutations tries to forge receipts and state proofs by mutating valid ones. It is a standalone program rather
# than a GoogleTest, because it reports statistics as well as a verdict. CTest runs a small number of mutations.
add_executable(loyal-mutations main.cpp proof_mutator.cpp proof_world.cpp tree_proofs.cpp)
target_link_libraries(loyal-mutations PRIVATE loyal_client loyal_kvstore fmt::fmt CLI11::CLI11 Threads::Threads loyal_flags)
target_include_directories(loyal-mutations PRIVATE ${PROJECT_SOURCE_DIR})
loyal_test_code(loyal-mutations)
add_test(NAME mutations COMMAND loyal-mutations --count 20000)
set_tests_properties(mutations PROPERTIES LABELS "unit;memory" TIMEOUT 300)
add_dependencies(tests_unit loyal-mutations)
add_dependencies(tests_memory loyal-mutations)
