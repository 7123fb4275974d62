#include "client/backup/scratch_store.h"

#include <cerrno>
#include <cstdlib>

#include "base/files.h"
#include "kvstore/state/state_machine.h"
#include "kvstore/store/lmdb_store.h"

namespace loyal::backup {

Result<std::unique_ptr<ScratchStore>> ScratchStore::open(const std::filesystem::path& beside,
                                                         const std::filesystem::path& copy_of) {
    std::string name = (beside / ".loyal-scratch-XXXXXX").string();
    if (::mkdtemp(name.data()) == nullptr) {
        return fail(Errc::io, fail_errno("cannot create a directory in", beside, errno).value().message);
    }
    std::unique_ptr<ScratchStore> scratch(new ScratchStore(name));
    const std::filesystem::path file = scratch->folder_ / "data.mdb";
    std::error_code error;
    if (!copy_of.empty() && !std::filesystem::copy_file(copy_of, file, error)) {
        return fail_errno("cannot copy", copy_of, error.value());
    }
    std::filesystem::permissions(file, std::filesystem::perms(0600), error);
    kvstore::LmdbOptions lmdb;
    lmdb.path = scratch->folder_;
    lmdb.tables = kvstore::StateMachine::state_tables(kvstore::StateFormat::tree);
    lmdb.lazy = true;
    scratch->store_ = TRY(kvstore::LmdbStore::open(lmdb));
    scratch->remove_folder();
    return scratch;
}

// NFS only renames a file that is unlinked while it is open, so the directory can remain until the store is closed.
ScratchStore::~ScratchStore() {
    store_.reset();
    remove_folder();
}

void ScratchStore::remove_folder() {
    std::error_code error;
    if (!folder_.empty()) {
        std::filesystem::remove_all(folder_, error);
    }
    if (!error) {
        folder_.clear();
    }
}

std::filesystem::path scratch_folder_for(const std::filesystem::path& target) {
    std::error_code error;
    std::filesystem::path whole = std::filesystem::absolute(target, error).lexically_normal();
    whole = whole.has_filename() ? whole : whole.parent_path();
    return std::filesystem::is_directory(whole, error) ? whole : whole.parent_path();
}

}  // namespace loyal::backup
