#include "client/encryption/prefix_reports.h"

#include <algorithm>
#include <map>
#include <utility>

namespace loyal::client {

void PrefixReports::report(consensus::ReplicaIndex from, ByteView encoded) {
    Result<kvstore::EncryptedPrefixes> list = kvstore::decode_encrypted_prefixes(encoded);
    if (!list) {
        return;
    }
    nonempty_.set(from.value, !list->empty());
    lists_[from.value] = std::move(*list);
    reporting_.set(from.value);
    is_current_ = is_current_ || reporting_.count() >= quorum_.q;
}

void PrefixReports::disconnected(consensus::ReplicaIndex replica) {
    reporting_.reset(replica.value);
    is_current_ = is_current_ && reporting_.count() >= quorum_.w;
}

PrefixReports::Screening PrefixReports::screen(const kvstore::Operation& operation) const {
    // The empty prefix covers every key, so this finds any plaintext value.
    if (kvstore::exposed_by({kvstore::EncryptedPrefix()}, operation) == nullptr) {
        return {.may_send = true};
    }
    Replicas objecting;
    for (std::size_t replica = 0; replica < lists_.size(); ++replica) {
        if (const kvstore::EncryptedPrefix* exposed = kvstore::exposed_by(lists_[replica], operation)) {
            objecting.set(replica);
            if ((objecting & reporting_).count() >= quorum_.w) {
                return {.refused_for = exposed->prefix};
            }
        }
    }
    return {.may_send = objecting.none() ? is_current_ : (reporting_ & ~objecting).count() >= quorum_.q};
}

// A read from a single replica can finish before f+1 have reported. Its caller trusts that replica anyway.
std::optional<kvstore::EncryptedPrefix> PrefixReports::prefix_of(ByteView key) const {
    const std::size_t needed = std::clamp<std::size_t>(reporting_.count(), 1, quorum_.w);
    std::vector<const kvstore::EncryptedPrefix*> found;
    for (std::size_t replica = 0; replica < lists_.size(); ++replica) {
        const kvstore::EncryptedPrefix* each = kvstore::encrypted_prefix_of(lists_[replica], key);
        if (each != nullptr && reporting_.test(replica)) {
            found.push_back(each);
        }
    }
    if (found.size() < needed) {
        return std::nullopt;
    }
    const auto several = std::ranges::count(found, true, &kvstore::EncryptedPrefix::has_several_writers);
    return kvstore::EncryptedPrefix{found.front()->prefix, static_cast<std::size_t>(several) >= needed};
}

std::vector<AnnouncedPrefix> PrefixReports::announced() const {
    struct Count {
        std::size_t reports = 0, with_several_writers = 0;
    };
    std::map<std::string_view, Count> counts;
    for (std::size_t replica = 0; replica < lists_.size(); ++replica) {
        if (!reporting_.test(replica)) {
            continue;
        }
        for (const kvstore::EncryptedPrefix& each : lists_[replica]) {
            Count& count = counts[text_of(each.prefix)];
            ++count.reports;
            count.with_several_writers += each.has_several_writers ? 1 : 0;
        }
    }
    std::vector<AnnouncedPrefix> prefixes;
    for (const auto& [prefix, count] : counts) {
        if (count.reports >= quorum_.w) {
            prefixes.push_back({bytes_of(prefix), count.with_several_writers >= quorum_.w, count.reports >= quorum_.q});
        }
    }
    return prefixes;
}

}  // namespace loyal::client
