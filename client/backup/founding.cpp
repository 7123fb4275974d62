#include "client/backup/founding.h"

#include <fcntl.h>

#include <algorithm>
#include <cerrno>
#include <utility>
#include <vector>

#include "base/files.h"
#include "client/backup/file_io.h"
#include "client/backup/root_calculator.h"
#include "config/assemble.h"
#include "config/data_directory.h"
#include "config/directory_feature_version.h"
#include "kvstore/format2/state_builder.h"
#include "kvstore/state/machine/state_machine.h"
#include "kvstore/store/lmdb_store.h"
#include "kvstore/tables/upkeep_records.h"

namespace loyal::backup {
namespace {

namespace fs = std::filesystem;

Result<void> copy_durably(const fs::path& from, const fs::path& to) {
    FileHandle in(::open(from.c_str(), O_RDONLY | O_CLOEXEC));
    if (!in.valid()) {
        return fail_errno("cannot open", from, errno);
    }
    FileHandle out(::open(to.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
    if (!out.valid()) {
        return fail_errno("cannot create", to, errno);
    }
    Bytes buffer(std::size_t{1} << 20);
    while (true) {
        const auto got = TRY(read_some(in.get(), buffer, from));
        if (got == 0) {
            break;
        }
        TRY(write_all(out.get(), ByteView(buffer).first(got), to));
        // The disk works while the copy continues. Without waiting, this leaves any error to the final sync.
        (void)::sync_file_range(out.get(), 0, 0, SYNC_FILE_RANGE_WRITE);
    }
    return sync_file(out.get(), to);
}

// Groups records into complete buckets for a StateBuilder, including the empty buckets.
class BucketFeed {
 public:
    BucketFeed(kvstore::StateBuilder& builder, const kvstore::Salt& salt) : builder_(builder), salt_(salt) {}

    [[nodiscard]] Result<void> add(kvstore::StateRecord record) {
        const kvstore::Leaf leaf{kvstore::leaf_name(salt_, record.table, record.key),
                                 kvstore::leaf_digest(record.table, record.key, record.content)};
        TRY(put_below(kvstore::bucket_of(leaf.name)));
        leaves_.push_back(leaf);
        records_.push_back(std::move(record));
        return {};
    }
    [[nodiscard]] Result<void> finish() {
        return put_below(kvstore::buckets).and_then([this] { return builder_.finish(); });
    }

 private:
    [[nodiscard]] Result<void> put_below(kvstore::Bucket bucket) {
        for (; next_ < bucket; ++next_) {
            TRY(builder_.put(next_, leaves_, std::exchange(records_, {})));
            leaves_.clear();
        }
        return {};
    }

    kvstore::StateBuilder& builder_;
    kvstore::Salt salt_;
    kvstore::Bucket next_ = 0;  // The bucket whose records are being collected.
    std::vector<kvstore::Leaf> leaves_;
    std::vector<kvstore::StateRecord> records_;
};

constexpr const char* first_state_name = "state.1";

Result<void> build_genesis(const config::Cluster& cluster, const fs::path& directory, const Genesis& state) {
    kvstore::LmdbOptions lmdb;
    lmdb.path = directory;
    lmdb.tables = kvstore::StateMachine::state_tables();
    lmdb.lazy = true;
    lmdb.syncs_commits = false;
    auto store = TRY(kvstore::LmdbStore::open(lmdb));
    TRY(load_tree(*store, {consensus::Height(0), cluster.genesis_state}, state.stream));
    return store->sync();
}

// Copies the state from the data directory `filled`, or builds it if that path is empty.
Result<void> fill_data_directory(const config::Cluster& cluster, const fs::path& data, const Genesis& state,
                                 const fs::path& filled) {
    const fs::path directory = data / first_state_name;
    TRY(make_directory(directory, 0700));
    TRY(filled.empty() ? build_genesis(cluster, directory, state)
                       : copy_durably(filled / first_state_name / "data.mdb", directory / "data.mdb"));
    TRY(sync_directory(directory));
    return write_new_file(data / "state", view_of("1\n"), 0600);
}

// Returns `stream`, and sets `found` when the head of a journal passes through it.
TreeStream noting_journals(TreeStream stream, bool& found) {
    return [stream = std::move(stream), &found](const TreeVisitor& visitor) {
        const Bytes heads = kvstore::upkeep_key(kvstore::Upkeep::journal_head);
        const auto note = [&](const kvstore::StateRecord& record) {
            found = found || (record.table == kvstore::StateTable::lease_items &&
                              text_of(record.key).starts_with(text_of(heads)));
            return visitor.record(record);
        };
        return stream({note, visitor.version});
    };
}

}  // namespace

Result<crypto::Digest> root_of(const kvstore::Salt& salt, const Records& records) {
    RootCalculator root(salt);
    TRY(records([&root](const kvstore::StateRecord& record) { return root.add(record); }));
    return root.finish();
}

Result<void> build_state(kvstore::Store& store, const kvstore::CheckpointOptions& options,
                         const kvstore::StateRoot& root, const Records& records) {
    auto builder = TRY(kvstore::StateBuilder::begin(store, options, root));
    BucketFeed feed(*builder, options.salt);
    TRY(records([&feed](kvstore::StateRecord record) { return feed.add(std::move(record)); }));
    return feed.finish();
}

Result<config::Founders> founders_of(const std::vector<config::Description>& members, consensus::FaultModel model,
                                     const std::optional<consensus::Policy>& policy) {
    config::Cluster described;
    TRY(config::take_parties({members, {}, {}, policy}, described));
    config::Founders founders{described.replicas, described.clients};
    founders.policy = policy;
    if (!founders.clients.empty()) {
        founders.approvals = config::usual_approvals(model, founders.clients.size());
    }
    return founders;
}

Result<config::InitReport> found_cluster(const fs::path& directory, config::InitOptions init, config::Founders founders,
                                         const config::Cluster* old, Genesis state,
                                         const RestoreParameters& parameters) {
    init.genesis_state = state.root;
    init.genesis_cluster = state.origin;
    if (old != nullptr) {
        // The checkpoint interval must be at least four times the window.
        founders.window =
            init.checkpoint_interval == 0 ? old->window : std::min(old->window, init.checkpoint_interval / 4);
    }
    founders.restore_parameters = [&parameters] { return render_restore_parameters(parameters); };
    bool has_journals = false;
    state.stream = noting_journals(std::move(state.stream), has_journals);
    fs::path filled;
    init.fill_data = [&](const config::Cluster& cluster, std::uint16_t id) {
        const fs::path data = cluster.data_path(id);
        return fill_data_directory(cluster, data, state, std::exchange(filled, data));
    };
    config::InitReport made = TRY(config::init_cluster(directory, std::move(init), founders));
    if (has_journals && made.cluster.fault_model == consensus::FaultModel::crash) {
        made.warnings.emplace_back(
            "journaled prefixes will refuse puts, because requests are not signed in the crash fault model; to write "
            "there, restore with --fault-model byzantine");
    }
    return made;
}

// The identity file comes last, so that an interrupted attempt is not mistaken for a new replica's directory.
Result<void> create_data_directory(const config::Cluster& cluster, std::uint16_t id, const fs::path& data,
                                   const Genesis& state) {
    if (!config::is_unused_directory(data)) {
        return fail(Errc::conflict, "cannot initialize " + data.string() + ": it is not an empty directory");
    }
    std::error_code ignored;
    if (!fs::exists(data, ignored)) {
        TRY(make_directory(data, 0700));
        TRY(sync_directory_of(data));
    }
    if (const Result<void> filled = fill_data_directory(cluster, data, state, {}); !filled) {
        (void)config::remove_state_directory(data / first_state_name);
        return filled;
    }
    return config::write_birth_file(data, {cluster.cluster_id, id}, config::initial_directory_feature_version(cluster));
}

}  // namespace loyal::backup
