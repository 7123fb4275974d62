// The revision of an unfinished export, which is kept in FILE.loyal-resume so that --resume continues the same
// snapshot. That file has one line with the cluster's ID and the revision.
#pragma once

#include <optional>
#include <string>

#include "cli/terminal/failure.h"
#include "kvstore/operation/operation.h"

namespace loyal::cli {

class ExportRevision {
 public:
    ExportRevision(const std::string& export_path, std::string cluster_id)
        : export_path_(export_path), path_(export_path + ".loyal-resume"), cluster_id_(std::move(cluster_id)) {}

    // Returns the revision at which to continue, which is `requested` if the export has written nothing. Fails with
    // exit code 2 if the revision is not known, is another cluster's, or contradicts `requested`.
    [[nodiscard]] Answer<std::optional<kvstore::Revision>> to_resume(std::optional<kvstore::Revision> requested) const;
    // Stores `revision` durably, or removes the stored one if it is nullopt.
    [[nodiscard]] Answer<void> save(std::optional<kvstore::Revision> revision) const;

 private:
    std::string export_path_, path_, cluster_id_;
};

}  // namespace loyal::cli
