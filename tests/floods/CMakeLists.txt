# loyal-flood: floods a test cluster on 127.0.0.1 with one kind of message. The Python tests in this directory and
# script/bench run it. It is not installed.
add_executable(loyal-flood catalogue.cpp connection.cpp main.cpp sender.cpp)
target_link_libraries(loyal-flood PRIVATE loyal_config loyal_wire loyal_kvstore loyal_flags)
target_compile_options(loyal-flood PRIVATE -Og -g0)  # Its CPU time is spent in the libraries and the kernel.
