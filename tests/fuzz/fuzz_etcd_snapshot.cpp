// An etcd database with pages of 512 bytes. The input is its pages from the root on, and the two meta pages are added
// here, because no mutation finds their checksum. Nothing may crash, and whatever is accepted must be a valid state.
#include <sys/mman.h>

#include <cstdlib>
#include <string>

#include "client/backup/etcd/etcd_state.h"
#include "client/backup/etcd/etcd_users.h"
#include "crypto/canonical.h"
#include "crypto/identity.h"

namespace {

using namespace loyal;
using namespace loyal::backup;

constexpr std::uint32_t page_bytes = 512;

void require(bool holds) {
    if (!holds) {
        std::abort();
    }
}

Bytes meta_page(std::uint64_t id, std::uint64_t pages) {
    constexpr std::uint64_t root = 2, unused = 0;
    crypto::CanonicalWriter out;
    out.numbers(id, std::uint64_t{4}, 0xED0C'DAEDU, 2U, page_bytes, 0U, root, unused, unused, pages, id);
    std::uint64_t checksum = 0xCBF2'9CE4'8422'2325;
    for (const std::uint8_t byte : out.view().subspan(16)) {
        checksum = (checksum ^ byte) * 0x100'0000'01B3;
    }
    Bytes page = out.number(checksum).take();
    page.resize(page_bytes);
    return page;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    crypto::initialize();
    Bytes pages(data, data + size);
    pages.resize((size / page_bytes + 1) * page_bytes);
    const std::uint64_t count = 2 + pages.size() / page_bytes;
    const FileHandle memory(::memfd_create("snapshot", MFD_CLOEXEC));
    for (const Bytes& part : {meta_page(0, count), meta_page(1, count), pages}) {
        require(write_all(memory.get(), part) == 0);
    }
    const auto file = BoltFile::open("/proc/self/fd/" + std::to_string(memory.get()));
    require(file.has_value());
    const auto users = read_etcd_users(*file);
    require(users || users.error().code == Errc::corrupted);

    EtcdConversion conversion;
    conversion.scratch = std::filesystem::temp_directory_path();
    conversion.lease_owner.emplace();
    conversion.now_ms = 1'800'000'000'000;
    conversion.sorting = {300, 2};
    auto state = convert_etcd_state(*file, conversion);
    require(state ? tree_root_of([&](const TreeVisitor& visitor) { return state->visit(visitor); }).has_value()
                  : state.error().code == Errc::corrupted || state.error().code == Errc::invalid_argument);
    return 0;
}
