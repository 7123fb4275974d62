// While an instance exists, every rename with flags in this process fails, as it does on NFS.
#pragma once

namespace loyal::test {

class NoRenameFlags {
 public:
    NoRenameFlags();
    ~NoRenameFlags();
    NoRenameFlags(const NoRenameFlags&) = delete;
    NoRenameFlags& operator=(const NoRenameFlags&) = delete;
};

}  // namespace loyal::test
