#include "sim/devices/sim_file_system.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>

#include "base/assert.h"
#include "base/files.h"
#include "kvstore/log/frame_format.h"

namespace loyal::sim {

namespace {

constexpr std::size_t cache_page_bytes = kvstore::page_sectors * kvstore::sector_bytes;
constexpr std::array<std::uint8_t, cache_page_bytes> page_of_zeros{};

std::size_t whole_pages(std::uint64_t bytes) {
    LOYAL_ASSERT(bytes % cache_page_bytes == 0, "the log writes whole pages");
    return bytes / cache_page_bytes;
}

// The share of the unsynced changes that reaches the disk. A frame that lacks a single sector needs a high one.
std::uint32_t surviving_ppm(Random& random) {
    return random.pick(std::array<std::uint32_t, 6>{0, 100'000, 500'000, 900'000, 950'000, 1'000'000});
}

}  // namespace

struct SimFileSystem::Page {
    Page(const std::uint8_t* content, std::uint64_t number) : write(number) {
        std::memcpy(bytes.data(), content, bytes.size());
    }
    // Returns the page that stands for allocated space without content.
    static const PagePtr& zeros() {
        static const PagePtr page = std::make_shared<const Page>(page_of_zeros.data(), 0);
        return page;
    }
    static bool has_content(const PagePtr& page) { return page && page != zeros(); }

    std::uint64_t write;  // The number of the write that stored it.
    bool is_readable = true;
    std::array<std::uint8_t, cache_page_bytes> bytes{};
};

struct SimFileSystem::Inode {
    void put(std::size_t at, PagePtr page) {
        cached.resize(std::max(cached.size(), at + 1));
        allocated += page ? 1U : 0U;
        allocated -= cached[at] ? 1U : 0U;
        cached[at] = page;
        unsynced.emplace_back(at, std::move(page));
    }
    void load(std::vector<PagePtr> pages) {
        cached = durable = std::move(pages);
        unsynced.clear();
        allocated = cached.size() - static_cast<std::size_t>(std::ranges::count(cached, nullptr));
    }
    [[nodiscard]] bool is_hole(std::size_t at) const { return at >= cached.size() || !cached[at]; }

    std::vector<PagePtr> cached, durable;
    std::vector<std::pair<std::size_t, PagePtr>> unsynced;  // In the order of writing.
    std::size_t allocated = 0;                              // The cached pages that are not holes.
    std::uint64_t last_frame = 0;                           // The number of the write that stored the latest frame.
};

// ---- Files

class SimFileSystem::OpenFile final : public File {
 public:
    OpenFile(SimFileSystem& system, std::shared_ptr<Inode> inode) : system_(system), inode_(std::move(inode)) {}

    std::int64_t read(std::uint64_t at, std::span<std::uint8_t> out) override {
        if (system_.random_.chance(system_.faults_.error_ppm)) {
            return -EIO;
        }
        std::size_t done = 0;
        while (done < out.size() && (at + done) / cache_page_bytes < inode_->cached.size()) {
            const PagePtr& page = inode_->cached[(at + done) / cache_page_bytes];
            if (page && !page->is_readable) {
                return done == 0 ? -EIO : static_cast<std::int64_t>(done);
            }
            const std::size_t within = (at + done) % cache_page_bytes;
            const std::size_t part = std::min(out.size() - done, cache_page_bytes - within);
            std::memcpy(out.data() + done, (page ? page->bytes : page_of_zeros).data() + within, part);
            done += part;
        }
        return static_cast<std::int64_t>(done);
    }

    std::int64_t write(std::uint64_t at, ByteView content) override { return system_.write(inode_, at, content); }

    int allocate(std::uint64_t at, std::uint64_t bytes) override {
        if (const int error = system_.refusal(); error != 0) {
            return error;
        }
        if (whole_pages(bytes) > system_.free_pages()) {
            return ENOSPC;
        }
        for (std::size_t page = whole_pages(at); page < whole_pages(at + bytes); ++page) {
            if (inode_->is_hole(page)) {
                inode_->put(page, Page::zeros());
            }
        }
        return 0;
    }

    int clear(std::uint64_t at, std::uint64_t bytes) override {
        if (const int error = system_.refusal(); error != 0) {
            return error;
        }
        const std::size_t end = std::min(whole_pages(at + bytes), inode_->cached.size());
        for (std::size_t page = whole_pages(at); page < end; ++page) {
            inode_->put(page, nullptr);
        }
        return 0;
    }

    int sync_data() override { return system_.sync(*inode_); }
    int sync_all() override { return system_.sync(*inode_); }

 private:
    SimFileSystem& system_;
    std::shared_ptr<Inode> inode_;
};

// Counts a modifying call, and returns true if the process does not live to complete it.
bool SimFileSystem::is_killed() {
    if (calls_left_ > 0U) {
        --*calls_left_;
    }
    return calls_left_ == 0U;
}

// Returns the errno value with which a modifying call fails, or 0.
int SimFileSystem::refusal() {
    if (is_killed() || random_.chance(faults_.error_ppm)) {
        return EIO;
    }
    return random_.chance(faults_.full_ppm) ? ENOSPC : 0;
}

std::uint64_t SimFileSystem::free_pages() const {
    const std::int64_t bytes = free_bytes_ ? std::max<std::int64_t>(free_bytes_(), 0) : INT64_MAX;
    return static_cast<std::uint64_t>(bytes) / cache_page_bytes;
}

// A write that fails may have stored its first pages.
std::int64_t SimFileSystem::write(const std::shared_ptr<Inode>& inode, std::uint64_t at, ByteView content) {
    if (calls_left_ == 0U) {
        return -EIO;
    }
    const std::size_t first = whole_pages(at), count = whole_pages(content.size());
    const int error = refusal();
    const std::size_t wanted = error == 0 ? count : random_.below(count);
    std::uint64_t space = free_pages();
    std::size_t done = 0;
    ++writes_;
    for (; done < wanted; ++done) {
        if (inode->is_hole(first + done) && space-- == 0) {
            break;
        }
        const ByteView page = content.subspan(done * cache_page_bytes, cache_page_bytes);
        inode->put(first + done,
                   kvstore::is_all_zeros(page) ? Page::zeros() : std::make_shared<const Page>(page.data(), writes_));
    }
    if (error != 0 || done == 0) {
        return error != 0 ? -error : -ENOSPC;
    }
    if (done == count && count * kvstore::page_sectors >= kvstore::frame_sectors_min &&
        Page::has_content(inode->cached[first])) {
        const auto begin = inode->cached.begin() + static_cast<std::ptrdiff_t>(first);
        frame_ = {inode, first, {begin, begin + static_cast<std::ptrdiff_t>(count)}};
        inode->last_frame = writes_;
    }
    return static_cast<std::int64_t>(done * cache_page_bytes);
}

int SimFileSystem::sync(Inode& inode) {
    if (is_killed()) {
        return EIO;
    }
    if (fails_syncs_ || random_.chance(faults_.sync_ppm)) {
        store_some(inode);
        inode.last_frame = 0;
        return EIO;
    }
    inode.durable.resize(inode.cached.size());
    for (auto& [at, page] : inode.unsynced) {
        inode.durable[at] = std::move(page);
    }
    inode.unsynced.clear();
    synced_frame_ = std::max(synced_frame_, inode.last_frame);
    if (random_.chance(faults_.flip_ppm)) {
        flip_bit();
    }
    if (random_.chance(faults_.hide_ppm)) {
        lose_page();
    }
    return 0;
}

// Stores a random subset of the unsynced sectors and of the file's growth, and forgets the rest.
void SimFileSystem::store_some(Inode& inode) {
    const std::uint32_t share = surviving_ppm(random_);
    inode.durable.resize(random_.chance(share) ? inode.cached.size()
                                               : random_.between(inode.durable.size(), inode.cached.size()));
    for (const auto& [at, page] : std::exchange(inode.unsynced, {})) {
        if (at >= inode.durable.size()) {
            continue;
        }
        PagePtr& stored = inode.durable[at];
        if (share == 1'000'000 || (!Page::has_content(stored) && !Page::has_content(page))) {
            stored = random_.chance(share) ? page : stored;
            continue;
        }
        const auto torn = std::make_shared<Page>(*(stored ? stored : Page::zeros()));
        const Page& written = *(page ? page : Page::zeros());
        for (std::size_t sector = 0; sector < cache_page_bytes; sector += kvstore::sector_bytes) {
            if (random_.chance(share)) {
                std::memcpy(&torn->bytes[sector], &written.bytes[sector], kvstore::sector_bytes);
                torn->write = std::max(torn->write, written.write);
            }
        }
        stored = torn;
    }
}

// ---- The directory

void SimFileSystem::NameChange::apply_to(Directory& directory) const {
    std::erase_if(directory, [this](const auto& entry) { return entry.second == inode; });
    if (!to.empty()) {
        directory[to] = inode;
    }
}

int SimFileSystem::change_name(NameChange change) {
    const int error = refusal();
    if (error == EIO || (error != 0 && !change.to.empty())) {  // A removal needs no space.
        return error;
    }
    change.apply_to(names_);
    unsynced_names_.push_back(std::move(change));
    return 0;
}

Result<SimFileSystem::Opened> SimFileSystem::open(const Path& path, Access access) {
    const std::string name = path.filename();
    if (const int error = access == Access::create ? change_name({name, std::make_shared<Inode>()}) : 0; error != 0) {
        return fail_errno("cannot create", path, error);
    }
    const auto found = names_.find(name);
    if (found == names_.end()) {
        return fail_errno("cannot open", path, ENOENT);
    }
    return Opened{std::make_unique<OpenFile>(*this, found->second), found->second->cached.size() * cache_page_bytes};
}

Result<bool> SimFileSystem::exists(const Path& path) {
    return names_.contains(path.filename());
}

Result<std::vector<std::string>> SimFileSystem::list(const Path& /*directory*/) {
    std::vector<std::string> names;
    for (const auto& [name, inode] : names_) {
        names.push_back(name);
    }
    return names;
}

int SimFileSystem::rename(const Path& from, const Path& to) {
    const auto found = names_.find(from.filename());
    return found == names_.end() ? ENOENT : change_name({to.filename(), found->second});
}

Result<bool> SimFileSystem::remove(const Path& path) {
    const auto found = names_.find(path.filename());
    if (found == names_.end()) {
        return false;
    }
    const int error = change_name({"", found->second});
    return error == 0 ? Result<bool>(true) : fail_errno("cannot remove", path, error);
}

Result<void> SimFileSystem::sync_directory(const Path& directory) {
    if (is_killed() || fails_syncs_ || random_.chance(faults_.sync_ppm)) {
        return fail_sync(directory, EIO);
    }
    durable_names_ = names_;
    unsynced_names_.clear();
    return {};
}

// The log never reads such a file, so its content is dropped.
Result<void> SimFileSystem::ensure_file(const Path& path, ByteView /*content*/) {
    if (names_.contains(path.filename())) {
        return {};
    }
    TRY(open(path, Access::create));
    return sync_directory(path.parent_path());
}

std::uint64_t SimFileSystem::used_bytes() const {
    std::uint64_t pages = 0;
    for (const auto& [name, inode] : names_) {
        pages += inode->allocated;
    }
    return pages * cache_page_bytes;
}

// ---- Crashes

void SimFileSystem::crash(bool loses_power) {
    calls_left_.reset();
    if (!loses_power) {
        return;
    }
    for (const NameChange& change : std::exchange(unsynced_names_, {})) {
        if (random_.one_in(2)) {
            change.apply_to(durable_names_);
        }
    }
    names_ = durable_names_;
    for (const auto& [name, inode] : names_) {
        store_some(*inode);
        inode->load(inode->durable);
        inode->last_frame = 0;
    }
}

bool SimFileSystem::holds_frame() const {
    if (!frame_ || frame_->first + frame_->pages.size() > frame_->inode->cached.size()) {
        return false;
    }
    const auto same = [](const PagePtr& written, const PagePtr& found) {
        return found && found->bytes == written->bytes;
    };
    return std::equal(frame_->pages.begin(), frame_->pages.end(),
                      frame_->inode->cached.begin() + static_cast<std::ptrdiff_t>(frame_->first), same);
}

// ---- Disk faults

// Changes a random page that has content, both on the disk and in the cache.
void SimFileSystem::corrupt(const std::function<PagePtr(const Page&)>& change) {
    std::vector<std::pair<Inode*, std::size_t>> stored;
    for (const auto& [name, inode] : names_) {
        for (std::size_t at = 0; at < inode->durable.size(); ++at) {
            if (Page::has_content(inode->durable[at]) && inode->durable[at] == inode->cached[at]) {
                stored.emplace_back(inode.get(), at);
            }
        }
    }
    if (!stored.empty()) {
        const auto [inode, at] = stored[random_.below(stored.size())];
        inode->cached[at] = inode->durable[at] = change(*inode->durable[at]);
    }
}

// Prefers bytes that are not zero, because most of a small frame is padding.
void SimFileSystem::flip_bit() {
    corrupt([this](const Page& page) {
        const auto changed = std::make_shared<Page>(page);
        std::size_t at = random_.below(cache_page_bytes);
        for (int tries = 0; tries < 100 && page.bytes[at] == 0; ++tries) {
            at = random_.below(cache_page_bytes);
        }
        changed->bytes[at] ^= static_cast<std::uint8_t>(1U << random_.below(8));
        return changed;
    });
}

// Zeros in the latest frame look like an interrupted write if its write receipt is lost too. No log can tell the two
// apart, so only older pages turn into zeros.
void SimFileSystem::lose_page() {
    corrupt([this](const Page& page) -> PagePtr {
        if (page.write < synced_frame_ && random_.one_in(2)) {
            return Page::zeros();
        }
        const auto changed = std::make_shared<Page>(page);
        changed->is_readable = false;
        return changed;
    });
}

SimFileSystem::Directory SimFileSystem::copy_of(const Directory& directory) {
    Directory copy;
    for (const auto& [name, inode] : directory) {
        copy.emplace(name, std::make_shared<Inode>()).first->second->load(inode->cached);
    }
    return copy;
}

void SimFileSystem::replace_all(Directory directory) {
    names_ = durable_names_ = std::move(directory);
    unsynced_names_.clear();
    frame_.reset();
    synced_frame_ = 0;
}

void SimFileSystem::lose() {
    replace_all({});
}

void SimFileSystem::roll_back() {
    replace_all(copy_of(image_));
}

}  // namespace loyal::sim
