#include "client/recipes/reencrypt.h"

#include <future>
#include <utility>
#include <vector>

#include "client/encryption/system_values.h"
#include "client/recipes/range_pages.h"
#include "crypto/encrypted_value.h"

namespace loyal::client {

namespace {

class Reencryption {
 public:
    Reencryption(Client& client, const crypto::Keyring& keyring, const ReencryptOptions& options, CallOptions call)
        : client_(client), keyring_(keyring), options_(options), call_(std::move(call)) {
        call_.raw_values = true;
    }

    // The pages are not read at one revision, because the rewrites could push that revision out of the history.
    [[nodiscard]] Answer<void> visit_prefix(const Bytes& prefix) {
        const kvstore::Range range{prefix, kvstore::end_of_prefix(prefix)};
        for (const Answer<ReadResult>& page : RangePages(client_, range, 0, {}, call_, PageRevisions::latest)) {
            TRY(page ? visit(page->range.items) : std::unexpected(page.error()));
        }
        return {};
    }
    [[nodiscard]] const ReencryptReport& report() const { return report_; }

 private:
    static constexpr int attempts_max = 10;

    // Returns the new ciphertext of `item`, or nullopt if it needs none.
    [[nodiscard]] Result<std::optional<Bytes>> replacement_for(const kvstore::Item& item) const {
        if (is_system_value(item.key, item.value)) {
            return std::optional<Bytes>();
        }
        Bytes value = item.value;
        if (!options_.plaintext || crypto::has_encrypted_value_marker(value)) {
            TRY(crypto::decrypt_value(keyring_, item.key, value));
        }
        if (crypto::encryption_key_of(item.value) == keyring_.active()) {
            return std::optional<Bytes>();
        }
        TRY(crypto::encrypt_value(keyring_, item.key, value));
        return std::optional(std::move(value));
    }

    void count_unchanged(const kvstore::Item& item) {
        if (const auto id = crypto::encryption_key_of(item.value)) {
            ++report_.values_by_key[*id];
        }
    }

    // Starts to rewrite `item` if that is needed and allowed, and otherwise counts it and returns nullopt.
    [[nodiscard]] std::optional<std::future<WriteResult>> start_rewrite(const kvstore::Item& item, bool may_write) {
        Result<std::optional<Bytes>> value = replacement_for(item);
        if (value && *value && may_write) {
            const kvstore::Compare unchanged{
                item.key, kvstore::CompareTarget::modified, kvstore::Relation::equal, item.revision.value, {}};
            kvstore::Put put{.key = item.key, .value = std::move(**value), .keep_lease = true};
            return client_.write(kvstore::Txn{{unchanged}, {std::move(put)}, {}}, call_);
        }
        count_unchanged(item);
        report_.outdated += value && *value ? 1U : 0U;
        if (!value && report_.unreadable++ == 0) {
            report_.first_unreadable = value.error().message;
        }
        return std::nullopt;
    }

    // Rewrites `items` concurrently. A key that has changed is read again, because its writer may use an old key.
    [[nodiscard]] Answer<void> visit(const std::vector<kvstore::Item>& items, int attempt = 0) {
        std::vector<std::pair<const kvstore::Item*, std::future<WriteResult>>> writes;
        for (const kvstore::Item& item : items) {
            if (auto write = start_rewrite(item, !options_.dry_run && attempt < attempts_max)) {
                writes.emplace_back(&item, std::move(*write));
            }
        }
        for (auto& [item, write] : writes) {
            const WriteResult written = write.get();
            if (written.violates_rule) {
                report_.protected_keys.push_back(item->key);
                count_unchanged(*item);
                continue;
            }
            TRY(answer_to(written));
            const auto result = TRY(kvstore::decode_txn_result(written.outcome.result).transform_error(undecodable));
            if (result.succeeded) {
                ++report_.rewritten;
                ++report_.values_by_key[keyring_.active()];
                if (options_.on_progress) {
                    options_.on_progress(report_.rewritten);
                }
                continue;
            }
            const ReadResult changed = client_.read_sync(kvstore::Range{item->key}, call_);
            TRY(answer_to(changed));
            TRY(visit(changed.range.items, attempt + 1));
        }
        return {};
    }

    Client& client_;
    const crypto::Keyring& keyring_;
    const ReencryptOptions options_;
    CallOptions call_;
    ReencryptReport report_;
};

}  // namespace

Answer<ReencryptReport> reencrypt(Client& client, const crypto::Keyring& keyring, const ReencryptOptions& options,
                                  CallOptions call) {
    // Values under a retired active key would otherwise count as up to date.
    const auto may_encrypt = [&] { return options.dry_run ? Result<void>() : keyring.check_active(); };
    if (const Result<void> fits = keyring.check_cluster(client.cluster().cluster_id).and_then(may_encrypt); !fits) {
        return std::unexpected(Failure{Verdict::refused, kvstore::Status::invalid, fits.error().message});
    }
    Reencryption run(client, keyring, options, std::move(call));
    for (const Bytes& prefix : keyring.prefixes()) {
        TRY(run.visit_prefix(prefix));
    }
    return run.report();
}

}  // namespace loyal::client
