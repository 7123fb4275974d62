#include "cli/data/restore_note.h"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "base/text/phrases.h"
#include "client/backup/restore.h"

namespace loyal::cli {

namespace {

bool is_etcd_origin(const crypto::Digest& origin) {
    return origin == crypto::digest_of("origin", view_of("etcd"));
}

}  // namespace

RestoreNote::RestoreNote(const config::Cluster& cluster, const proof::ProvenRecord* record)
    : origin_(cluster.genesis_cluster),
      restored_(record != nullptr ? record->facts.restored : kvstore::RestoredFrom()) {}

Json RestoreNote::json() const {
    if (origin_.is_zero() && !has_revisions()) {
        return nullptr;
    }
    return {{"origin_cluster", origin_.is_zero() || is_etcd_origin(origin_) ? Json() : Json(origin_.hex())},
            {"last_revision", has_revisions() ? Json(restored_.last.value) : Json()},
            {"first_revision", has_revisions() ? Json(restored_.first.value) : Json()},
            {"timestamp", has_revisions() ? json_of(restored_.at) : Json()}};
}

std::string RestoreNote::text() const {
    if (origin_.is_zero() && !has_revisions()) {
        return {};
    }
    std::string note = has_revisions()
                           ? fmt::format("the cluster was last restored from the state of {} (revision {})",
                                         rfc3339(restored_.at.wall_ms()), restored_.last.value)
                           : "the cluster was restored from a state whose time and revision this proof does not show";
    if (!origin_.is_zero()) {
        note += ", originally of " + (is_etcd_origin(origin_) ? "an etcd cluster" : "cluster " + origin_.short_hex());
    }
    return note + "; any later write to the earlier cluster was lost, even of a write-once key";
}

void RestoreNote::mark(Json& version) const {
    if (has_revisions() && version.is_object()) {
        const bool is_older = version.at("revision").get<std::uint64_t>() <= restored_.first.value;
        version["before_restore"] = is_older;
    }
}

std::string RestoreNote::age_text(kvstore::Revision revision) const {
    if (!has_revisions()) {
        return {};
    }
    if (revision > restored_.first) {
        return "; newer than the restore";
    }
    // The state records only its last restore, but every restore skips more revisions than a cluster ever writes.
    return revision.value < backup::numbers_to_skip(0)
               ? "; older than the restore"
               : "; older than the last restore, but its revision shows that it followed an earlier one";
}

}  // namespace loyal::cli
