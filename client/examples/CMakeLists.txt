# The examples are a standalone project that builds against an installed LoyalKV.
cmake_minimum_required(VERSION 4.4)
project(examples LANGUAGES CXX)

find_package(LoyalKV REQUIRED)
foreach(name put_get lock watch transaction propose)
    add_executable(${name} ${name}.cpp)
    target_link_libraries(${name} PRIVATE LoyalKV::client)
endforeach()
