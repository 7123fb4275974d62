# loyal_base: result types, byte strings, limits, assertions and file helpers. It is the lowest layer.
loyal_library(loyal_base HOT assert.cpp bytes.cpp duration.cpp fast_paths.cpp fatal.cpp files.cpp rename.cpp result.cpp
    connection_estimate.cpp signals.cpp descriptor_limit.cpp last_line.cpp safe_text.cpp quoted_text.cpp
    files/output_file.cpp daemon/usable_cores.cpp sync/condition_variable.cpp text/numbers.cpp text/phrases.cpp
    PRIVATE Boost::headers PkgConfig::sodium)

if(LOYAL_PROGRAMS)
    loyal_library(loyal_help
        COLD arguments/empty_arguments.cpp arguments/help_format.cpp arguments/path_arguments.cpp
        PRIVATE loyal_base CLI11::CLI11)
    # loyal_daemon: the process setup, log and connection limits that loyald and loyal-gateway share. net/ adds TLS.
    loyal_library(loyal_daemon COLD connection_slots.cpp daemon.cpp log_queue.cpp
        PUBLIC loyal_base Threads::Threads PRIVATE spdlog::spdlog ${CMAKE_DL_LIBS})
    if(LOYAL_SANITIZE)
        target_compile_definitions(loyal_daemon PRIVATE LOYAL_SANITIZE)
    endif()
endif()
