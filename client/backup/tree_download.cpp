// Implements Download for state format 3. It assembles the state in a ScratchStore, as a replica does in a transfer.
#include "client/backup/download.h"
#include "client/backup/scratch_store.h"
#include "client/backup/tree_sections.h"
#include "kvstore/transfer/tree_fetch.h"

namespace loyal::backup {
namespace {

class TreeDownload final : public Download {
 public:
    explicit TreeDownload(std::unique_ptr<ScratchStore> scratch) : scratch_(std::move(scratch)) {}

    Result<std::unique_ptr<kvstore::StateFetcher>> fetch(const kvstore::FetchOptions& options,
                                                         const kvstore::StateRoot& target) override {
        auto builder = TRY(kvstore::TreeBuilder::begin(scratch_->store(), nullptr, target));
        return std::make_unique<kvstore::TreeFetch>(options, target, std::move(builder));
    }

    // visit_tree() checks the versions against the records, so only the records are hashed again here.
    Result<std::uint64_t> write(BackupWriter& writer, const crypto::Digest& root) override {
        kvstore::DiscardingNodeSink nodes;
        kvstore::SortedRecordFeed feed(nodes);
        const auto hashed = [&](const TreeVisitor& visitor) {
            const auto add_record = [&](const kvstore::StateRecord& record) {
                return feed.add(record.table, record.key, record.content).and_then([&] {
                    return visitor.record(record);
                });
            };
            return stream_of(scratch_->store())({add_record, visitor.version});
        };
        const std::uint64_t items = TRY(write_tree_sections(writer, hashed));
        const kvstore::NodeRef written = TRY(feed.finish());
        if (written.digest != root) {
            return fail(Errc::corrupted, "the fetched state does not match the certified root");
        }
        return items;
    }

 private:
    std::unique_ptr<ScratchStore> scratch_;
};

}  // namespace

Result<std::unique_ptr<Download>> tree_download(const std::filesystem::path& path) {
    auto scratch = TRY(ScratchStore::open(path.has_parent_path() ? path.parent_path() : "."));
    return std::make_unique<TreeDownload>(std::move(scratch));
}

}  // namespace loyal::backup
