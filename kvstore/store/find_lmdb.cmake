# Defines the target loyal_lmdb. LMDB itself installs no pkg-config file, so the version comes from its header.
pkg_check_modules(lmdb QUIET lmdb)
find_path(LMDB_INCLUDE_DIR lmdb.h HINTS ${lmdb_INCLUDE_DIRS} REQUIRED)
find_library(LMDB_LIBRARY lmdb HINTS ${lmdb_LIBRARY_DIRS} REQUIRED)
file(STRINGS ${LMDB_INCLUDE_DIR}/lmdb.h lmdb_version REGEX "^#define[ \t]+MDB_VERSION_(MAJOR|MINOR|PATCH)[ \t]")
string(REGEX MATCHALL "[0-9]+" lmdb_version "${lmdb_version}")
list(JOIN lmdb_version . lmdb_version)
if(lmdb_version VERSION_LESS 0.9 OR lmdb_version VERSION_GREATER 0.9.70)  # see lmdb_version.cpp
    message(FATAL_ERROR "Found LMDB ${lmdb_version}, but LoyalKV supports only the file format of LMDB 0.9. "
                        "Install a release of LMDB 0.9, or build in the conda-forge environment, which has one: "
                        "put micromamba in PATH, and run `LOYAL_PACKAGES=conda script/demo`.")
endif()
add_library(loyal_lmdb UNKNOWN IMPORTED)
set_target_properties(loyal_lmdb PROPERTIES IMPORTED_LOCATION ${LMDB_LIBRARY}
    INTERFACE_INCLUDE_DIRECTORIES ${LMDB_INCLUDE_DIR})
