# A `loyal` command runs for only a few milliseconds, and resolving its symbols in 15 shared libraries takes 4 ms. This
# file therefore links all libraries statically, except the C library, which is under the LGPL. If a static archive
# is missing or the linker is not LLD, `loyal` is linked dynamically like the other programs.
#
# The archives come before the shared libraries on the link line. LLD takes each symbol from the first library
# that defines it, and drops the shared libraries that are then unused.
set(archives)
foreach(name protobuf-lite sodium lmdb xxhash zstd edit tinfo bsd md)
    find_library(ARCHIVE_${name} lib${name}.a)
    list(APPEND archives ${ARCHIVE_${name}})
endforeach()

set(can_start_fast ${LOYAL_FAST_START})
if(NOT LLD OR LOYAL_SANITIZE OR NOT CMAKE_CXX_COMPILER_ID STREQUAL "GNU" OR "${archives}" MATCHES "NOTFOUND"
        OR NOT fmt_VERSION MATCHES "^9\\.")
    set(can_start_fast OFF)
endif()
if(can_start_fast)
    # fmt and toml++ have no static archive, but their headers include the implementation, so it is compiled here. The
    # first file lists the template instantiations that fmt 9 needs.
    file(CONFIGURE OUTPUT fast_start_fmt.cpp CONTENT [[
#include <fmt/format-inl.h>
FMT_BEGIN_NAMESPACE
namespace detail {
template FMT_API auto dragonbox::to_decimal(float) noexcept -> dragonbox::decimal_fp<float>;
template FMT_API auto dragonbox::to_decimal(double) noexcept -> dragonbox::decimal_fp<double>;
template FMT_API auto thousands_sep_impl(locale_ref) -> thousands_sep_result<char>;
template FMT_API auto decimal_point_impl(locale_ref) -> char;
template FMT_API void buffer<char>::append(const char*, const char*);
template FMT_API void vformat_to(buffer<char>&, string_view, basic_format_args<FMT_BUFFER_CONTEXT(char)>, locale_ref);
}
FMT_END_NAMESPACE
]])
    file(CONFIGURE OUTPUT fast_start_toml.cpp CONTENT [[
#define NDEBUG 1  // As in the shared library. Otherwise toml++ aborts on some invalid input, such as a lone "[".
#define TOML_HEADER_ONLY 0
#define TOML_IMPLEMENTATION
#include <toml++/toml.h>
]])
    add_library(loyal_fast_start STATIC ${CMAKE_CURRENT_BINARY_DIR}/fast_start_fmt.cpp
        ${CMAKE_CURRENT_BINARY_DIR}/fast_start_toml.cpp)
    set_target_properties(loyal_fast_start PROPERTIES UNITY_BUILD OFF)
    target_compile_options(loyal_fast_start PRIVATE ${loyal_hot_options})
    get_target_property(libraries loyal LINK_LIBRARIES)
    set_target_properties(loyal PROPERTIES LINK_LIBRARIES "loyal_fast_start;${archives};${libraries}")
    target_link_options(loyal PRIVATE LINKER:--as-needed -static-libstdc++ -static-libgcc)
endif()
