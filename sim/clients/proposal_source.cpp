// As in operation_source.cpp, random values are drawn in separate statements or in a braced list.
#include "sim/clients/proposal_source.h"

#include <algorithm>
#include <utility>

#include "consensus/envelope.h"
#include "kvstore/journal/journal.h"

namespace loyal::sim {

SimSigner approver_key(std::size_t number) {
    constexpr std::uint64_t approver_key_base = 3'200;
    return SimSigner(approver_key_base + number);
}

void add_approvers(consensus::Configuration& founders, kvstore::ClientDirectory::Clients& clients) {
    for (std::size_t i = 0; i < record_approvers; ++i) {
        const consensus::Approver approver{"approver" + std::to_string(i), approver_key(i).public_key()};
        founders.approvers.push_back(approver);
        clients[consensus::client_id_of(approver.key)] =
            kvstore::client_with(approver.name, approver.key, kvstore::rights_all);
        if (const std::string name = "org" + std::to_string(i); founders.policy) {
            founders.policy->organizations.push_back({name, approver.name, {name}});
        }
    }
    std::ranges::sort(founders.approvers, {}, &consensus::Approver::key);
    if (founders.policy) {
        founders.policy->organizations.push_back({"records", "", {records_prefix}});
        std::ranges::sort(founders.policy->organizations, {}, &consensus::Organization::name);
    }
}

ProposalSource::ProposalSource(Random& random, std::string prefix, Cluster cluster)
    : random_(random), prefix_(std::move(prefix)), cluster_(std::move(cluster)) {
    for (const kvstore::Item& item : below(kvstore::rules_key)) {
        book_ = kvstore::decode_rule_book(item.value).value_or(kvstore::RuleBook());
    }
}

std::vector<kvstore::Item> ProposalSource::below(std::string_view prefix) const {
    return cluster_.read({bytes_of(prefix), kvstore::end_of_prefix(view_of(prefix))});
}

Bytes ProposalSource::key() {
    const std::string directory = prefix_ + std::to_string(random_.between(1, 3));
    Bytes made = bytes_of(directory + random_.pick(std::array{"", "", "a", "b"}));
    if (random_.one_in(24)) {  // These bytes end a key or a prefix in the keys of a journal.
        made.push_back(random_.one_in(2) ? '\0' : '!');
    }
    return made;
}

kvstore::Revision ProposalSource::revision_for(const Bytes& target) {
    if (random_.one_in(10)) {
        return kvstore::Revision(random_.below(cluster_.present.revision.value + 2));
    }
    const std::vector<kvstore::Item> found = cluster_.read({target});
    return found.empty() ? kvstore::Revision() : found.front().revision;
}

kvstore::PrefixRule ProposalSource::rule() {
    using kvstore::KeysToDelete, kvstore::seal_approved, kvstore::seal_creator_only, kvstore::seal_write_once;
    kvstore::PrefixRule made{key()};
    if (!random_.one_in(8)) {
        made.prefix.resize(prefix_.size() + (random_.one_in(24) ? 0 : 1));
    }
    const kvstore::PrefixRule* old = book_.covering(made.prefix);
    const bool replaces = old != nullptr && old->kinds != 0;
    if (random_.one_in(replaces ? 2 : 24)) {
        return {replaces ? old->prefix : made.prefix};
    }
    constexpr std::array<std::uint8_t, 6> kinds{seal_write_once, seal_creator_only, seal_creator_only,
                                                seal_approved,   seal_approved,     seal_write_once | seal_approved};
    made.kinds = replaces && !random_.one_in(6) ? old->kinds : random_.pick(kinds);
    if (made.has(seal_approved)) {
        using Names = std::vector<std::string>;
        made.parties = cluster_.configuration.policy ? Names{"guests", "org0", "org1", "org2"}
                                                     : Names{"approver0", "approver1", "approver2", "guest1"};
        if (random_.one_in(3)) {
            made.parties.erase(made.parties.begin() + static_cast<std::ptrdiff_t>(random_.below(4)));
        }
        made.approvals = random_.pick(std::array<std::uint8_t, 4>{1, 2, 2, 3});
        if (cluster_.withdraws_often && random_.one_in(2)) {
            made.approvals = static_cast<std::uint8_t>(made.parties.size());
        }
    }
    made.journal = random_.one_in(2);
    if (made.journal && random_.one_in(4)) {
        made.journal_share = random_.pick(std::array<std::uint64_t, 4>{0, 4'000, 10'000, 1'000'000});
    }
    made.deletes =
        random_.pick(std::array{KeysToDelete::none, KeysToDelete::newer, KeysToDelete::all, KeysToDelete::all});
    return made;
}

kvstore::RecordErasure ProposalSource::erasure() {
    kvstore::RecordErasure made{key(), {}, !random_.one_in(4)};
    made.any_revision = made.any_rule && random_.one_in(3);
    made.revision = made.any_revision && !random_.one_in(16) ? kvstore::Revision() : revision_for(made.key);
    return made;
}

std::vector<kvstore::Action> ProposalSource::actions() {
    const std::vector<kvstore::Item> pending = below(kvstore::changes_prefix);
    Bytes target = key();
    for (const kvstore::Item& item : pending) {  // Rivals compete for the keys of pending changes.
        const auto rival = kvstore::decode_proposal(item.value);
        target = rival && rival->key_change() != nullptr && random_.one_in(2) ? rival->key_change()->key : target;
    }
    const kvstore::PrefixRule* covering = book_.covering(target);
    if (covering != nullptr && covering->has(kvstore::seal_approved) ? !random_.one_in(3) : random_.one_in(24)) {
        const Bytes value = bytes_of(std::to_string(random_.next()));
        const kvstore::Revision revision = revision_for(target);
        const bool deletes = random_.one_in(revision.value != 0 ? 2 : 16);
        return {kvstore::KeyChange{target, revision, deletes ? std::nullopt : std::optional(value)}};
    }
    std::vector<kvstore::Action> made;
    do {
        const std::uint64_t choice = random_.below(12);
        if (choice == 0) {
            const consensus::Actions drawn = random_actions(random_, cluster_.present.revision);
            made.insert(made.end(), drawn.clients.begin(), drawn.clients.end());
            if (drawn.compact_revision != 0) {
                made.emplace_back(kvstore::Compact{kvstore::Revision(drawn.compact_revision)});
            }
        } else if (choice == 1) {  // An idle time of 500 ms is invalid.
            made.emplace_back(
                kvstore::LockIdleTime{random_.pick(std::array<std::uint64_t, 5>{1'000, 1'000, 2'500, 0, 500})});
        } else if (cluster_.records_encryption && choice == 2 && random_.one_in(3)) {
            made.emplace_back(kvstore::PrefixEncryption{key(), random_.one_in(2)});
        } else if (choice < 5 || covering == nullptr) {
            made.emplace_back(rule());
        } else {
            made.emplace_back(erasure());
        }
    } while (random_.one_in(4));
    return made;
}

kvstore::ProposalStep ProposalSource::propose(std::vector<kvstore::Action> proposed) {
    kvstore::Proposal proposal{
        cluster_.id,
        {static_cast<std::uint8_t>(random_.next())},
        cluster_.present.wall_ms + random_.pick(std::array<std::uint64_t, 3>{1'000, 5'000, 60'000}),
        kvstore::approvers_digest(cluster_.configuration),
        std::move(proposed)};
    const kvstore::KeyChange* change = proposal.key_change();
    const kvstore::PrefixRule* covering = change != nullptr ? book_.covering(change->key) : nullptr;
    proposal.approvers = covering != nullptr ? kvstore::approvers_digest(*covering) : proposal.approvers;
    const std::uint64_t flaw = random_.below(40);
    switch (flaw) {
        case 0: proposal.cluster = {}; break;
        case 1: proposal.approvers = {}; break;
        case 2: proposal.expires_ms = random_.one_in(2) ? 0 : UINT64_MAX; break;
        default: break;
    }
    Bytes encoded = kvstore::encode_proposal(proposal);
    encoded.back() ^= flaw == 5 && change == nullptr ? 3U : 0U;  // The options of an action are its last bytes.
    encoded.resize(flaw == 3 ? random_.below(encoded.size()) : encoded.size());
    const kvstore::PrefixRule other{bytes_of("other")};
    return {kvstore::ProposalStep::Kind::propose,
            kvstore::proposal_key(kvstore::proposal_id(encoded), flaw == 4 ? &other : covering), encoded};
}

// Most steps continue the newest proposal while it is recent. Any other key may also be that of an approval.
kvstore::Operation ProposalSource::step() {
    constexpr std::uint64_t recent_revisions = 8;
    std::vector<kvstore::Item> pending = below(kvstore::changes_prefix);
    std::ranges::copy(below(kvstore::proposals_prefix), std::back_inserter(pending));
    const kvstore::Item* chosen = nullptr;
    for (const kvstore::Item& item : pending) {
        const kvstore::Revision newest =
            chosen != nullptr ? chosen->revision : cluster_.present.revision.minus(recent_revisions);
        chosen = item.revision > newest && kvstore::decode_proposal(item.value) ? &item : chosen;
    }
    if (!pending.empty() && random_.one_in(8)) {
        chosen = &pending[random_.below(pending.size())];
    }
    // An older change whose revision matches its key may have ended, because the key was created and deleted since.
    for (const kvstore::Item& item : pending) {
        const auto proposal = kvstore::decode_proposal(item.value);
        const kvstore::KeyChange* change = proposal ? proposal->key_change() : nullptr;
        if (change != nullptr && change->revision.value == 0 && proposal->expires_ms > cluster_.present.wall_ms &&
            random_.one_in(12) && cluster_.read({change->key}).empty()) {
            chosen = &item;
        }
    }
    if (chosen == nullptr || random_.one_in(4)) {
        return propose(actions());
    }
    using Kind = kvstore::ProposalStep::Kind;
    const Kind kind = random_.one_in(cluster_.withdraws_often ? 3 : 8) ? Kind::withdraw
                      : random_.one_in(8)                              ? Kind::reject
                      : random_.one_in(4)                              ? Kind::propose
                                                                       : Kind::approve;
    return kvstore::ProposalStep{kind, chosen->key, kind == Kind::propose ? chosen->value : Bytes()};
}

// Writes or deletes keys that the replicas maintain, or will maintain.
kvstore::Operation ProposalSource::imitation() {
    const Bytes record = key();
    const std::uint64_t number = random_.between(1, 4);
    const std::array targets{bytes_of(kvstore::rules_key), bytes_of(kvstore::journals_key),
                             bytes_of(kvstore::closed_key), kvstore::journal_entry_key(record, number),
                             kvstore::journal_copy_key(record, number)};
    const Bytes& target = random_.pick(targets);
    if (random_.one_in(3)) {
        const Bytes copies = kvstore::journal_copies_prefix(record);
        const kvstore::Delete erase =
            random_.one_in(2) ? kvstore::Delete{target} : kvstore::Delete{copies, kvstore::end_of_prefix(copies)};
        return kvstore::Txn{{}, {kvstore::Put{record, {}}, erase}, {}};
    }
    return kvstore::Put{target, bytes_of("imitation"), {}, random_.one_in(3) ? 1'000U : 0U};
}

kvstore::Operation ProposalSource::write() {
    const Bytes target = key();
    switch (random_.below(12)) {
        case 0: return imitation();
        case 1: return kvstore::Delete{target};
        case 2:
        case 3:
        case 4: return OperationSource(random_, prefix_, cluster_.present, false, true).write();
        default: return kvstore::Put{target, bytes_of(std::to_string(random_.next()))};
    }
}

// Returns more keys, or half as many versions of one key, than one step of a proposal can remove.
std::vector<kvstore::Operation> ProposalSource::bulk_write() {
    const Bytes target = key();
    std::vector<kvstore::Operation> made;
    if (book_.covering(target) != nullptr) {
        made.assign(kvstore::journal_erasure_copies_max / 2, kvstore::Put{target, {}});
        return made;
    }
    for (std::size_t keys = 0; keys <= kvstore::step_deleted_keys_max;) {
        kvstore::Txn txn;
        while (txn.then.size() < 90) {
            txn.then.emplace_back(kvstore::Put{bytes_of(string_of(target) + "/" + std::to_string(keys++)), {}});
        }
        made.emplace_back(std::move(txn));
    }
    return made;
}

kvstore::Operation ProposalSource::query() {
    if (random_.one_in(8)) {
        return kvstore::ShareQuery{};
    }
    const kvstore::Revision revision(random_.one_in(4) ? random_.below(cluster_.present.revision.value + 5) : 0);
    if (random_.one_in(2)) {
        const std::vector<kvstore::Item> pending = below(kvstore::changes_prefix);
        return kvstore::ApprovalQuery{pending.empty() ? key() : pending[random_.below(pending.size())].key, revision,
                                      random_.one_in(2)};
    }
    const Bytes target = key();
    const kvstore::PrefixRule* covering = random_.one_in(8) ? nullptr : book_.covering(target);
    return kvstore::ProposalQuery{
        covering != nullptr ? covering->prefix : key(),
        target,
        random_.one_in(2),
        revision,
        static_cast<std::uint32_t>(random_.below(3)),
        random_.one_in(4) ? std::optional(random_.pick(std::array<std::uint32_t, 3>{0, 19, 20})) : std::nullopt};
}

ProposalSource::Request ProposalSource::next() {
    const SimSigner sender =
        random_.one_in(5) ? guest_key(random_.below(2)) : approver_key(random_.below(record_approvers));
    if (random_.one_in(100)) {
        return {sender, bulk_write()};
    }
    // A guest that leaves or gets another key loses its approvals, and its records become orphans.
    if (const std::string guest = guest_names.at(1); !cluster_.configuration.policy && random_.one_in(16)) {
        return {approver_key(0),
                {kvstore::ClientRemove{guest},
                 kvstore::ClientAdd{guest, guest_key(random_.one_in(2) ? 1 : guest_keys - 1).public_key()},
                 kvstore::RightGrant{guest, {}, kvstore::right_read | kvstore::right_write}}};
    }
    return {sender, {step(), write(), query()}};  // The step may end the proposal that the query is about.
}

}  // namespace loyal::sim
