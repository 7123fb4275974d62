#include "health/agreement.h"

#include <algorithm>
#include <deque>
#include <map>

#include "consensus/verifier.h"

namespace loyal::health {
namespace {

using Digests = std::map<std::uint64_t, std::string, std::greater<>>;  // By height.

Digests digests_of(const ReportedStatus& status) {
    Digests digests;
    const auto add = [&digests](std::uint64_t height, const std::string& digest) {
        if (digest.find_first_not_of('0') != std::string::npos) {  // A replica without a state reports zeros.
            digests[height] = digest;
        }
    };
    const std::uint64_t executed = status.executed.value_or(0);
    for (const auto& [height, digest] : status.recent_digests) {
        if (height < executed) {
            add(height, digest);
        }
    }
    add(executed, status.state_digest);
    return digests;
}

// Returns the heights at which two replicas differ, above the last one at which they agree. Digests are chained, so an
// earlier difference belongs to a state that has since been repaired.
std::set<std::uint64_t> disputed_heights(const std::map<MemberNumber, Digests>& reports) {
    std::set<std::uint64_t> heights;
    for (auto a = reports.begin(); a != reports.end(); ++a) {
        for (auto b = std::next(a); b != reports.end(); ++b) {
            for (const auto& [height, digest] : a->second) {
                if (const auto other = b->second.find(height); other != b->second.end()) {
                    if (other->second == digest) {
                        break;
                    }
                    heights.insert(height);
                }
            }
        }
    }
    return heights;
}

template <class Digest>
std::vector<ReplicaIds> largest_first(const std::map<Digest, ReplicaIds>& reporters) {
    std::vector<ReplicaIds> groups;
    groups.reserve(reporters.size());
    for (const auto& [digest, ids] : reporters) {
        groups.push_back(ids);
    }
    std::ranges::sort(groups, [](const ReplicaIds& a, const ReplicaIds& b) {
        return a.size() != b.size() ? a.size() > b.size() : *a.begin() < *b.begin();
    });
    return groups;
}

std::optional<Disagreement> compare_digests(const consensus::Quorum& quorum, const ReportedStatuses& statuses) {
    std::map<MemberNumber, Digests> reports;
    for (const ReportedStatus& status : statuses) {
        reports[status.id] = digests_of(status);
    }
    std::optional<Disagreement> worst;
    std::size_t dissenters_max = 0;
    ReplicaIds outvoted;
    for (const std::uint64_t height : disputed_heights(reports)) {
        std::map<std::string, ReplicaIds> reporters;
        for (const auto& [id, digests] : reports) {
            if (digests.contains(height)) {
                reporters[digests.at(height)].insert(id);
            }
        }
        const std::vector<ReplicaIds> groups = largest_first(reporters);
        if (groups.at(1).size() >= quorum.w) {
            return Disagreement{height, groups, ForkProof::reports};
        }
        ReplicaIds dissenters;
        for (std::size_t i = 1; i < groups.size(); ++i) {
            dissenters.insert(groups[i].begin(), groups[i].end());
        }
        if (dissenters.size() > dissenters_max) {
            dissenters_max = dissenters.size();
            worst = Disagreement{height, groups};
        }
        if (groups.front().size() >= quorum.w) {
            outvoted.merge(dissenters);
        }
    }
    if (worst) {
        worst->outvoted = std::move(outvoted);
    }
    return worst;
}

struct ReportedCertificate {
    MemberNumber reporter = {};
    consensus::Certificate certificate;
};

// A certificate commits its block's parent too. Signatures are verified only where certificates conflict.
std::optional<Disagreement> compare_certificates(const consensus::MessageVerifier& verifier,
                                                 const ReportedStatuses& statuses) {
    std::deque<ReportedCertificate> all;
    std::map<std::uint64_t, std::multimap<crypto::Digest, const ReportedCertificate*>> blocks;
    for (const ReportedStatus& status : statuses) {
        for (const Bytes& encoded : status.commit_certificates) {
            auto certificate = consensus::decode_certificate(encoded);
            // Removed members may have kept their keys, so only the current epoch counts.
            if (!certificate || certificate->kind != consensus::CertKind::commit ||
                consensus::epoch_of(certificate->view) != verifier.membership().epoch()) {
                continue;
            }
            all.push_back({status.id, std::move(*certificate)});
            const consensus::Header& block = all.back().certificate.target;
            blocks[block.height.value].emplace(consensus::header_id(verifier.membership().context, block), &all.back());
            blocks[block.height.value - 1].emplace(block.parent, &all.back());
        }
    }
    for (const auto& [height, claims] : blocks) {
        if (claims.begin()->first == claims.rbegin()->first) {
            continue;
        }
        std::map<crypto::Digest, ReplicaIds> reporters;
        for (const auto& [block, claim] : claims) {
            if (verifier.check_certificate(claim->certificate)) {
                reporters[block].insert(claim->reporter);
            }
        }
        if (reporters.size() > 1) {
            return Disagreement{height, largest_first(reporters), ForkProof::certificates};
        }
    }
    return std::nullopt;
}

}  // namespace

std::optional<Disagreement> find_disagreement(const consensus::Membership& members,
                                              const crypto::SignatureVerifier& signatures,
                                              const ReportedStatuses& statuses) {
    const auto certified = compare_certificates(consensus::MessageVerifier(members, signatures), statuses);
    return certified ? certified : compare_digests(members.quorum(), statuses);
}

}  // namespace loyal::health
