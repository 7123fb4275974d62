#include "config/cluster_directory.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "base/text/numbers.h"
#include "config/description.h"
#include "config/epochs.h"

namespace loyal::config {
namespace {

using Standing = DirectoryReplica::Standing;

struct Intended {
    std::uint32_t epoch = 0;
    std::uint16_t number = 0;
    friend auto operator<=>(const Intended&, const Intended&) = default;
};

std::string name_for(const Intended& intended) {
    return fmt::format("replica-{}.{}", intended.number, intended.epoch);
}

// The name is canonical, so rendering the parsed values again and comparing detects every error.
std::optional<Intended> intended_by(const std::string& name) {
    const Intended intended{
        .epoch = parse_number<std::uint32_t>(name.substr(name.find('.') + 1)).value_or(0),
        .number = parse_leading_number<std::uint16_t>(name.substr(name.find('-') + 1)).number.value_or(0)};
    return name_for(intended) == name ? std::optional(intended) : std::nullopt;
}

std::map<Intended, ReplicaEntry> made_here(const Cluster& cluster) {
    std::map<Intended, ReplicaEntry> made;
    std::error_code error;
    for (std::filesystem::directory_iterator at(cluster.directory / "data", error), end; !error && at != end;
         at.increment(error)) {
        const std::string name = at->path().stem().string();
        const auto intended = at->path().extension() == ".toml" ? intended_by(name) : std::nullopt;
        const auto description = intended ? load_description(at->path()) : fail(Errc::not_found, "");
        if (description && description->address) {
            made[*intended] = entry_of(cluster, {intended->number, name, description->key, *description->address});
        }
    }
    return made;
}

bool is_present(const std::filesystem::path& path) {
    std::error_code ignored;
    return std::filesystem::exists(path, ignored);
}

}  // namespace

// A replica whose operator generated its key has the key and the description next to cluster.toml.
DirectoryReplica in_directory(const Cluster& cluster, const ReplicaEntry& entry) {
    const std::filesystem::path& directory = cluster.directory;
    const std::string stem = entry.stem();
    DirectoryReplica replica{entry,
                             Standing::member,
                             directory / "keys" / (stem + ".key"),
                             directory / "data" / stem,
                             directory / "run" / (stem + ".pid"),
                             directory / "run" / (stem + ".log"),
                             {}};
    if (!is_present(replica.key) && is_present(directory / (stem + ".key"))) {
        replica.key = directory / (stem + ".key");
    }
    const ReplicaEntry* founder = cluster.founded().replica(entry.id);
    for (const auto& path : {directory / (stem + ".toml"), learner_description(cluster, stem)}) {
        if ((founder == nullptr || founder->name != entry.name) && is_present(path)) {
            replica.description = path;
        }
    }
    return replica;
}

std::vector<DirectoryReplica> replicas_of_directory(const Cluster& cluster) {
    std::vector<DirectoryReplica> all;
    const auto add = [&](const ReplicaEntry& entry, Standing standing) {
        if (std::ranges::none_of(all, [&](const auto& each) { return each.entry.stem() == entry.stem(); })) {
            all.push_back(in_directory(cluster, entry));
            all.back().standing = standing;
        }
    };
    for (const ReplicaEntry& entry : cluster.replicas) {
        add(entry, Standing::member);
    }
    const consensus::Membership membership = cluster.membership();
    const std::uint32_t now = membership.epoch().value;
    for (std::uint32_t epoch = now; epoch-- > 0;) {
        for (const consensus::Member& member : membership.configuration(consensus::Epoch(epoch)).members) {
            add(entry_of(cluster, member), epoch + 1 == now ? Standing::leaver : Standing::gone);
        }
    }
    for (const auto& [intended, entry] : made_here(cluster)) {
        add(entry, intended.epoch > now ? Standing::learner : Standing::gone);
    }
    std::ranges::stable_sort(all, [](const auto& a, const auto& b) { return a.standing < b.standing; });
    return all;
}

std::string learner_name(const Cluster& cluster, std::uint16_t number) {
    return name_for({cluster.membership().epoch().value + 1, number});
}

// Stored under data/ rather than keys/, because keys may outlive the cluster.
std::filesystem::path learner_description(const Cluster& cluster, const std::string& name) {
    return cluster.directory / "data" / (name + ".toml");
}

}  // namespace loyal::config
