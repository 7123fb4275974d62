# Defines the client library for applications: LoyalKV::client (shared) and LoyalKV::client_static. Both are built from
# the same object files as the programs. The cold objects come last (see loyal_program).
set(objects)
foreach(part loyal_base loyal_crypto loyal_consensus loyal_data loyal_wire_proto loyal_wire loyal_client
        loyal_data_cold loyal_client_cold loyal_config)
    list(APPEND objects $<TARGET_OBJECTS:${part}>)
endforeach()

include(headers.cmake)
add_library(loyalkv SHARED ${objects})
add_library(loyalkv_static STATIC ${objects})
foreach(suffix "" _static)
    set_target_properties(loyalkv${suffix} PROPERTIES OUTPUT_NAME loyalkv EXPORT_NAME client${suffix} LINKER_LANGUAGE CXX)
    target_compile_features(loyalkv${suffix} INTERFACE cxx_std_23)
    target_include_directories(loyalkv${suffix} SYSTEM INTERFACE $<BUILD_INTERFACE:${CMAKE_CURRENT_BINARY_DIR}/include>)
    target_link_libraries(loyalkv${suffix} PUBLIC Threads::Threads PRIVATE
        "$<BUILD_INTERFACE:PkgConfig::sodium;PkgConfig::xxhash;protobuf::libprotobuf-lite;fmt::fmt;tomlplusplus::tomlplusplus>")
    add_library(LoyalKV::client${suffix} ALIAS loyalkv${suffix})
endforeach()
# The libraries that a program must link beside the static library. Protobuf's pkg-config file lists those of Abseil.
pkg_check_modules(protobuf_lite QUIET protobuf-lite)
set(needed sodium xxhash protobuf-lite ${protobuf_lite_LIBRARIES} fmt)
list(TRANSFORM needed PREPEND -l)
list(REMOVE_DUPLICATES needed)
if(NOT toml_type STREQUAL "INTERFACE_LIBRARY")
    list(APPEND needed -ltomlplusplus)
endif()
target_link_libraries(loyalkv_static INTERFACE "$<INSTALL_INTERFACE:${needed}>")
# The SOVERSION includes the minor version, because public types may change size between minor versions.
set_target_properties(loyalkv PROPERTIES VERSION ${PROJECT_VERSION} SOVERSION ${PROJECT_VERSION_MAJOR}.${PROJECT_VERSION_MINOR}
    LINK_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/interface.map)
# A name lookup can outlive the client that started it (net/resolver.h), so dlclose() must not unload its code.
target_link_options(loyalkv PRIVATE LINKER:-z,nodelete)
target_link_options(loyalkv PRIVATE LINKER:--version-script=${CMAKE_CURRENT_SOURCE_DIR}/interface.map LINKER:--gc-sections)

if(NOT PROJECT_IS_TOP_LEVEL)
    return()
endif()
if(NOT LOYAL_SANITIZE)  # Clang leaves a sanitizer's symbols to the program.
    target_link_options(loyalkv PRIVATE LINKER:--no-undefined)
    target_link_libraries(loyalkv PRIVATE ${CMAKE_DL_LIBS})
endif()
include(GNUInstallDirs)
include(CMakePackageConfigHelpers)
set(package ${CMAKE_INSTALL_LIBDIR}/cmake/LoyalKV)
# Source written against an earlier release still compiles; only the binary interface changes with the minor version.
write_basic_package_version_file(LoyalKVConfigVersion.cmake COMPATIBILITY SameMajorVersion)
list(JOIN needed " " needed)
file(RELATIVE_PATH to_headers ${CMAKE_INSTALL_FULL_LIBDIR} ${CMAKE_INSTALL_FULL_INCLUDEDIR})
configure_file(loyalkv.pc.in loyalkv.pc @ONLY)
install(TARGETS loyalkv loyalkv_static EXPORT LoyalKVTargets INCLUDES DESTINATION ${CMAKE_INSTALL_INCLUDEDIR})
install(EXPORT LoyalKVTargets NAMESPACE LoyalKV:: DESTINATION ${package})
install(FILES LoyalKVConfig.cmake ${CMAKE_CURRENT_BINARY_DIR}/LoyalKVConfigVersion.cmake DESTINATION ${package})
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/loyalkv.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig)
install(DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/include/loyalkv TYPE INCLUDE)
