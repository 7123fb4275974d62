#include "tests/floods/catalogue.h"

#include <algorithm>
#include <type_traits>

#include "consensus/view_change_safety.h"
#include "crypto/random.h"
#include "kvstore/journal/journal.h"
#include "kvstore/operation/proposal.h"
#include "kvstore/transfer/tree_parts.h"
#include "wire/keepalive.h"

namespace loyal::floods {
namespace {

using namespace consensus;
using Prepare = Frames (*)(const Sender&);
using Operations = std::vector<kvstore::Operation>;
template <class Message>
using Of = std::type_identity<Message>;

constexpr std::size_t any_response = 1, large_response = std::size_t{1} << 20U;

struct Variants {
    const char* message;
    Prepare small;
    Prepare large;  // The largest message, or the one with the largest response.
    std::vector<std::pair<const char*, Prepare>> others = {};  // Variants that are costly in another way.
};

// ---- Building blocks

template <class Message>
Bytes frame_of(const Message& message) {
    constexpr bool is_from_peer = std::is_constructible_v<PeerMessage, Message>;
    return wire::encode(std::conditional_t<is_from_peer, PeerMessage, wire::ClientMessage>(message));
}

template <class Message>
Frames only(const Message& message, std::size_t response_bytes = 0) {
    return {{frame_of(message)}, response_bytes};
}

// The largest form of a message of fixed size fills a frame with an unknown Protobuf field, which receivers ignore.
template <class Message>
Frames padded(const Message& message) {
    Bytes frame = frame_of(message);
    frame.insert(frame.end(), {0xFA, 0x7F});  // Field 2047, length-delimited.
    const std::size_t length = limits::frame_bytes_max - frame.size() - 4;
    for (unsigned shift = 0; shift < 28; shift += 7) {
        frame.push_back(static_cast<std::uint8_t>((length >> shift & 0x7FU) | (shift < 21 ? 0x80U : 0U)));
    }
    frame.resize(limits::frame_bytes_max);
    return {{std::move(frame)}};
}

// Replicas do not count keepalives as frames, so every eighth frame is `counted`.
template <class Message>
Frames keepalives(const Message& counted, const Bytes& keepalive) {
    Frames frames = only(counted);
    frames.all.resize(8, keepalive);
    return frames;
}

// Returns an envelope whose only flaw is its signature.
Envelope forged(const Envelope& envelope) {
    Bytes bytes(envelope.bytes.begin(), envelope.bytes.end());
    bytes.at(bytes.size() - 32) ^= 1U;
    return must(parse_envelope(std::make_shared<const Bytes>(std::move(bytes))));
}

// Returns distinct envelopes of `operations`: `per_second` for each second of the flood, but at most 256 MiB.
template <class Message>
Frames envelopes(const Sender& sender, const Operations& operations, double per_second,
                 const crypto::KeyFile* key = nullptr) {
    Frames frames;
    do {
        frames.all.push_back(frame_of(Message{sender.envelope(operations, key)}));
    } while (static_cast<double>(frames.all.size()) < per_second * sender.seconds &&
             frames.all.size() * frames.all.front().size() < (256U << 20U));
    return frames;
}

Operations puts(std::size_t count, std::size_t value_bytes) {
    Operations operations;
    for (std::size_t i = 0; i < count; ++i) {
        operations.emplace_back(kvstore::Put{bytes_of("d/put/" + std::to_string(i)), Bytes(value_bytes, 'v')});
    }
    return operations;
}

kvstore::Range seeded_range() {
    return {bytes_of(seeded_prefix), kvstore::end_of_prefix(view_of(seeded_prefix))};
}

// Returns a read that scans and sorts all seeded keys, and has a small result.
kvstore::Range sorted_range() {
    kvstore::Range range = seeded_range();
    range.limit = 1;
    range.keys_only = true;
    range.selection = kvstore::Selection{kvstore::SortBy::value};
    return range;
}

// Returns a read that sorts as many keys as one read may, after writing them.
kvstore::Range long_sorted_range(const Sender& sender) {
    for (std::size_t written = 0; written < kvstore::range_count_max;) {
        std::vector<kvstore::Txn> transactions(100);
        for (kvstore::Txn& txn : transactions) {
            while (txn.then.size() < 125) {
                txn.then.emplace_back(kvstore::Put{bytes_of("d/many/" + std::to_string(written++)), {}});
            }
        }
        (void)sender.execute(sender.envelope({transactions.begin(), transactions.end()}));
    }
    kvstore::Range range = sorted_range();
    range.begin = bytes_of("d/many/");
    range.end = kvstore::end_of_prefix(range.begin);
    range.reverse = true;
    return range;
}

// Returns transactions that have nearly as many steps as fit an envelope, most of them in branches that do not run.
Operations many_steps() {
    kvstore::Txn txn;
    txn.then.assign(limits::txn_parts_max - 1, kvstore::Delete{bytes_of("x")});
    txn.otherwise = txn.then;
    for (int level = 0; level < 2; ++level) {
        txn = kvstore::Txn{{}, {txn}, {txn}};
    }
    Operations operations(limits::envelope_ops_max, txn);
    return operations;
}

// Returns a proposal that the replicas must decode and hash before they find that it has expired.
Operations expired_proposal(const Sender& sender, std::vector<kvstore::Action> actions) {
    const kvstore::PrefixRule rule{bytes_of("d/")};
    const Bytes encoded =
        kvstore::encode_proposal({sender.membership.context.cluster_id, {}, 0, {}, std::move(actions)});
    return {kvstore::ProposalStep{kvstore::ProposalStep::Kind::propose,
                                  kvstore::proposal_key(kvstore::proposal_id(encoded), &rule), encoded}};
}

Operations large_proposal(const Sender& sender) {
    return expired_proposal(
        sender, {kvstore::KeyChange{bytes_of("d/proposed"), {}, Bytes(limits::early_value_bytes_max / 2, 'v')}});
}

Operations many_actions(const Sender& sender) {
    kvstore::PrefixRule rule{bytes_of(seeded_prefix),   kvstore::seal_approved, 1, {}, {}, true,
                             kvstore::KeysToDelete::all};
    while (rule.parties.size() < kvstore::rule_parties_max) {
        rule.parties.push_back("party" + std::to_string(10 + rule.parties.size()));
    }
    std::vector<kvstore::Action> actions(kvstore::proposal_actions_max / 2, rule);
    actions.resize(kvstore::proposal_actions_max, kvstore::RecordErasure{bytes_of(large_key), {}, true, true});
    Operations operations(16, expired_proposal(sender, std::move(actions)).front());
    return operations;
}

// Returns a proposal whose rules the replicas must plan, with a whole step of deletions, before they refuse the last.
Operations refused_rules(const Sender& sender) {
    std::vector<kvstore::Action> actions;
    const auto add = [&actions](std::string_view prefix, kvstore::KeysToDelete deletes) {
        actions.emplace_back(kvstore::PrefixRule{bytes_of(prefix), kvstore::seal_write_once, 0, {}, {}, true, deletes});
    };
    add(seeded_prefix, kvstore::KeysToDelete::all);
    while (actions.size() + 1 < kvstore::proposal_actions_max) {
        add("d/rule/" + std::to_string(actions.size()) + "/", kvstore::KeysToDelete::none);
    }
    add(large_key, kvstore::KeysToDelete::none);
    const std::uint64_t now_ms = sender.execute(sender.envelope(puts(1, 0))).hlc.wall_ms();
    const Bytes encoded = kvstore::encode_proposal({sender.membership.context.cluster_id,
                                                    {},
                                                    now_ms + 600'000,
                                                    kvstore::approvers_digest(sender.membership.configuration()),
                                                    std::move(actions)});
    Operations operations{kvstore::ProposalStep{
        kvstore::ProposalStep::Kind::propose, kvstore::proposal_key(kvstore::proposal_id(encoded), nullptr), encoded}};
    const auto obstacle = kvstore::decode_obstacle(sender.execute(sender.envelope(operations)).result);
    if (!obstacle || obstacle->action != kvstore::proposal_actions_max - 1) {
        throw std::runtime_error("the replicas did not plan every rule; this flood needs the admin permission");
    }
    return operations;
}

// Returns operations that change the list of encrypted prefixes, which the replicas announce to every client.
Operations changing_encryption() {
    Operations operations;
    for (const bool remove : {false, true}) {
        for (char name = 'a'; name <= 'z'; ++name) {
            operations.emplace_back(
                kvstore::PrefixEncryption{bytes_of("d/encrypted/" + std::string(100, name)), remove});
        }
    }
    operations.pop_back();
    return operations;
}

// Returns puts of `count` keys below the journal that arena.py starts, and their deletion. Each key costs six changes.
Operations journaled_writes(const Sender& sender, std::size_t count, std::size_t key_bytes, std::size_t value_bytes) {
    const Bytes prefix = bytes_of("d/journal/");
    if (sender.execute(sender.envelope({kvstore::Put{prefix, {}, {}, 1'000}})).status != kvstore::Status::denied) {
        throw std::runtime_error("this flood needs `loyal rule set d/journal/ creator-only --journal`");
    }
    Operations operations;
    while (operations.size() < count) {
        Bytes key = bytes_of(string_of(prefix) + std::to_string(operations.size()));
        key.resize(key_bytes, 'k');
        operations.emplace_back(kvstore::Put{key, Bytes(value_bytes, 'v')});
    }
    operations.emplace_back(kvstore::Delete{prefix, kvstore::end_of_prefix(prefix)});
    return operations;
}

StateRequest root_request(const Sender& sender) {
    return {sender.snapshot(), StatePart::records, 0, {kvstore::name_of_node(kvstore::root_level, 0)}};
}

StateRequest values_request(const Sender& sender) {
    StateRequest request{sender.snapshot(), StatePart::records, 0, {}};
    for (std::uint64_t revision = 2; revision <= seeded_keys; ++revision) {
        request.names.push_back(kvstore::name_of_version({kvstore::Revision(revision), 0}));
    }
    return request;
}

// Returns a block for the next view that the sender leads. Its height is random, so that no two runs equivocate.
BlockPtr own_block(const Sender& sender, std::size_t envelope_count, std::size_t value_bytes,
                   bool forges_last = false) {
    std::vector<Envelope> content;
    while (content.size() < envelope_count) {
        content.push_back(sender.envelope(puts(1, value_bytes)));
    }
    if (forges_last) {
        content.back() = forged(content.back());
    }
    const auto body = std::make_shared<const Bytes>(make_body(content));
    Header header;
    header.view = sender.heartbeat().entered.next();
    while (primary_of(header.view, sender.cluster.replicas.size()) != sender.self()) {
        header.view = header.view.next();
    }
    header.height = Height(1 + (crypto::random_u64() >> 32U));
    header.body_root = body_root_of(*body);
    header.body_bytes = static_cast<std::uint32_t>(body->size());
    header.envelopes = static_cast<std::uint32_t>(content.size());
    header.flags = content.empty() ? flag_empty : flag_none;
    header.feature_version = feature_version_tree;
    const ClusterContext& context = sender.membership.context;
    return must(make_block(context, header, sender.sign(SignDomain::propose, header_id(context, header).view()), body));
}

// Returns full blocks with over twice as many signatures as a replica's SignatureCache holds.
std::vector<BlockPtr> uncached_blocks(const Sender& sender) {
    std::vector<BlockPtr> blocks(10);
    for (BlockPtr& block : blocks) {
        block = own_block(sender, limits::block_envelopes_max, 0);
    }
    return blocks;
}

Vote vote_for(const Sender& sender, View view, Height height) {
    const BlockRef block{height, crypto::digest_of("flood", view_of(std::to_string(height.value)))};
    Vote vote{view, block, block, sender.self(), {}};
    vote.signature = sender.sign(SignDomain::vote, vote_content(vote));
    return vote;
}

// A replica verifies a vote's signature only when it uses the vote, so it does not reject a forged one on arrival.
template <bool IsSigned>
Frames rising_votes(const Sender& sender) {
    const Heartbeat now = sender.heartbeat();
    Frames frames;
    for (std::uint64_t ahead = 1; ahead <= 4096; ++ahead) {
        Vote vote = vote_for(sender, now.entered, now.committed.plus(ahead));
        vote.signature.bytes.at(32) ^= IsSigned ? 0U : 1U;
        frames.all.push_back(frame_of(vote));
    }
    return frames;
}

Frames signed_change(const Sender& sender, ViewChange change) {
    change.voter = sender.self();
    change.signature = sender.sign(SignDomain::view_change, view_change_content(change));
    return only(change);
}

// Returns the current NEW-VIEW with as many headers as it may have. Its signature does not cover them.
NewView largest_new_view(const Sender& sender) {
    NewView message = sender.new_view();
    Header header = message.certificate.value().target;
    while (message.headers.size() < sender.cluster.replicas.size() * votes_above_lock_max(sender.cluster.window)) {
        header.height = header.height.plus(1000);
        message.headers.push_back(header);
    }
    return message;
}

// Returns a heartbeat that claims more blocks than the receiver has, so that the receiver fetches from the sender.
Heartbeat far_ahead(const Sender& sender) {
    Heartbeat beat = sender.heartbeat();
    beat.committed = beat.prepared = beat.committed.plus(1'000'000);
    return beat;
}

// A replica drops BLOCKS that it has not requested, so a heartbeat provokes the request.
Frames solicited(const Sender& sender, const Blocks& blocks) {
    return {{frame_of(far_ahead(sender)), frame_of(blocks)}};
}

wire::Read read_of(kvstore::Range range) {
    return {1, std::move(range), {}, true, false, 1, 0, true};
}

// Without its result, a page of versions costs the replica much more than the sender.
wire::Read digest_of_versions(kvstore::Range range) {
    wire::Read read = read_of(std::move(range));
    read.want_result = false;
    return read;
}

// Makes `count` proposals under the rule that arena.py sets, and returns the last one's key.
Bytes make_proposals(const Sender& sender, std::size_t count, std::size_t value_bytes) {
    const kvstore::Outcome rules = sender.execute(sender.envelope({kvstore::Range{bytes_of(kvstore::rules_key)}}));
    const kvstore::PrefixRule rule =
        must(kvstore::decode_rule_book(must(kvstore::decode_range_result(rules.result)).items.at(0).value)).rules.at(0);
    Bytes key;
    for (std::size_t number = 0; number < count; ++number) {
        const kvstore::KeyChange change{
            bytes_of(string_of(rule.prefix) + std::to_string(number)), {}, Bytes(value_bytes, 'v')};
        const Bytes encoded = kvstore::encode_proposal({sender.membership.context.cluster_id,
                                                        {},
                                                        rules.hlc.wall_ms() + 600'000,
                                                        kvstore::approvers_digest(rule),
                                                        {change}});
        key = kvstore::proposal_key(kvstore::proposal_id(encoded), &rule);
        if (sender.execute(sender.envelope({kvstore::ProposalStep{kvstore::ProposalStep::Kind::propose, key, encoded}}))
                .status != kvstore::Status::ok) {
            throw std::runtime_error("cannot make the proposals that the flood needs");
        }
    }
    return key;
}

Frames reads_of(const kvstore::Query& query) {
    wire::Read read = read_of({});
    read.query = query;
    return only(read, any_response);
}

// Returns a read of two bytes for which a replica decodes a large proposal.
Frames approval_reads(const Sender& sender) {
    const Bytes key = make_proposals(sender, 1, kvstore::journaled_value_bytes_max);
    return reads_of(kvstore::ApprovalQuery{bytes_of(string_of(key) + "/flood")});
}

// Returns a read of one summary for which a replica visits all of a party's proposals.
Frames proposal_reads(const Sender& sender) {
    (void)make_proposals(sender, kvstore::changes_per_party_max, 0);
    return reads_of(kvstore::ProposalQuery{bytes_of("d/approved/"), bytes_of("d/approved/"), true, {}, 1});
}

// Returns short steps for which a replica decodes and hashes a large proposal.
Operations repeated_rejections(const Sender& sender) {
    const Bytes key = make_proposals(sender, 1, kvstore::journaled_value_bytes_max);
    Operations operations(16, kvstore::ProposalStep{kvstore::ProposalStep::Kind::reject, key});
    return operations;
}

// A receipt contains the operation.
Frames receipt_of(const Sender& sender, const Operations& operations, std::size_t response_bytes) {
    const Envelope envelope = sender.envelope(operations);
    return only(wire::ReceiptAsk{1, envelope.session, envelope.seq0, sender.execute(envelope).height}, response_bytes);
}

Frames proof_of(const Sender& sender, const kvstore::Range& range, std::size_t response_bytes) {
    (void)sender.snapshot();
    wire::StateProofAsk ask{1, range.begin, true, range.end};
    ask.from_snapshot = true;
    return only(ask, response_bytes);
}

Frames journal_proof(const Sender& sender) {
    constexpr std::size_t keys = 200, key_bytes = 256;
    const Height written = sender.execute(sender.envelope(journaled_writes(sender, keys, key_bytes, 0))).height;
    while (sender.snapshot() < written) {
        // The replicas take no snapshot while that of an earlier flood is recent.
    }
    const Bytes entries = kvstore::journal_entries_prefix(view_of("d/journal/"));
    return proof_of(sender, {entries, kvstore::end_of_prefix(entries)}, keys * key_bytes);
}

// Returns as many watches as one connection may have.
Frames watches(const kvstore::Range& range, kvstore::Revision after, std::size_t response_bytes) {
    Frames frames{{}, response_bytes};
    for (std::uint64_t id = 1; id <= limits::watches_per_link_max; ++id) {
        frames.all.push_back(frame_of(
            wire::Watch{wire::WatchId(id), id, wire::end_of(after), range.begin, range.end, true, true, true}));
    }
    return frames;
}

kvstore::Revision newest_revision(const Sender& sender) {
    return sender.execute(sender.envelope(puts(1, 0))).revision;
}

// Returns one watch, and the reads that request its progress.
Frames progress_requests(const Sender& sender) {
    Frames frames = watches({bytes_of(small_key)}, newest_revision(sender), 0);
    kvstore::Range probe = seeded_range();
    probe.limit = 1;
    probe.revision = kvstore::Revision(INT64_MAX);
    std::fill(frames.all.begin() + 1, frames.all.end(), frame_of(read_of(probe)));
    return frames;
}

// Returns watches on distinct ranges with the longest bounds. They are several times as many as a replica accepts.
Frames long_key_watches(const Sender& sender) {
    const kvstore::ChangeId after = wire::end_of(newest_revision(sender));
    Frames frames;
    for (std::uint64_t id = 1; id <= limits::watches_per_link_max; ++id) {
        Bytes begin = bytes_of("d/watch/" + std::to_string(id) + "/");
        begin.resize(limits::tree_key_bytes_max, 'k');
        Bytes end = begin;
        end.back() = 'l';
        frames.all.push_back(frame_of(wire::Watch{wire::WatchId(id), id, after, begin, end, true, true, true}));
    }
    return frames;
}

// ---- Messages of a replica

Variants variants(Of<Propose> /*type*/) {
    constexpr std::size_t most = limits::block_envelopes_max;
    return {"propose",
            [](const Sender& s) { return only(Propose{own_block(s, 0, 0), {}}); },
            [](const Sender& s) { return only(Propose{own_block(s, most, limits::body_bytes_max / most - 200), {}}); },
            {{"signatures",
              [](const Sender& s) {
                  Frames frames;
                  for (const BlockPtr& block : uncached_blocks(s)) {
                      frames.all.push_back(frame_of(Propose{block, {}}));
                  }
                  return frames;
              }},
             {"invalid", [](const Sender& s) { return only(Propose{own_block(s, most, 0, true), {}}); }}}};
}

Variants variants(Of<Vote> /*type*/) {
    return {"vote",
            [](const Sender& s) { return only(vote_for(s, s.heartbeat().entered, Height(1))); },
            [](const Sender& s) { return padded(vote_for(s, s.heartbeat().entered, Height(1))); },
            {{"rising", rising_votes<true>}, {"forged", rising_votes<false>}}};
}

Variants variants(Of<ViewChange> /*type*/) {
    const Prepare small = [](const Sender& s) {
        const BlockRef genesis = s.membership.first_block();
        return signed_change(s, {s.heartbeat().entered.next(), {{}, genesis}, {{}, genesis}, {}, {}, {}});
    };
    const Prepare large = [](const Sender& s) {
        const NewView current = s.new_view();
        const Certificate& certificate = current.certificate.value();
        Header header = certificate.target;
        BlockRef top{header.height, header_id(s.membership.context, header)};
        ViewChange change{current.view.plus(2), {LockView(certificate.view), top}, {}, {}, {}, certificate};
        while (change.headers.size() < votes_above_lock_max(s.cluster.window)) {
            header.height = top.height.next();
            header.parent = top.id;
            top = {header.height, header_id(s.membership.context, header)};
            change.headers.insert(change.headers.begin(), header);
        }
        change.last_prep = {certificate.view, top};
        return signed_change(s, change);
    };
    return {"view_change", small, large};
}

Variants variants(Of<NewView> /*type*/) {
    return {"new_view", [](const Sender& s) { return only(s.new_view()); },
            [](const Sender& s) { return only(largest_new_view(s)); }};
}

Variants variants(Of<Relay> /*type*/) {
    const Prepare ready = [](const Sender& s) {
        return envelopes<Relay>(s, {kvstore::MembersStep{kvstore::MembersStep::Kind::ready}}, 4000, s.replica_key);
    };
    // An envelope that expires too late is ordered but never executed, so one copy can be ordered again and again.
    const Prepare replayed = [](const Sender& s) {
        Sender late = s;
        late.expiry = std::chrono::hours(1);
        return only(Relay{late.envelope(puts(limits::envelope_ops_max, 0))});
    };
    return {"relay",
            [](const Sender& s) { return envelopes<Relay>(s, puts(1, 0), 4000); },
            [](const Sender& s) { return envelopes<Relay>(s, puts(1, limits::value_bytes_max), 40); },
            {{"batch", [](const Sender& s) { return envelopes<Relay>(s, puts(limits::envelope_ops_max, 0), 500); }},
             {"ready", ready},
             {"replayed", replayed}}};
}

Variants variants(Of<Heartbeat> /*type*/) {
    return {"heartbeat",
            [](const Sender&) { return only(Heartbeat{{}, {}, {}, {}, 0, 0, consensus::feature_version_newest}); },
            [](const Sender& s) { return padded(s.heartbeat()); },
            {{"ahead", [](const Sender& s) { return only(far_ahead(s)); }}}};
}

Variants variants(Of<Fetch> /*type*/) {
    const Prepare large = [](const Sender&) {
        return only(Fetch{Fetch::What::committed, Height(1), {}, limits::fetch_blocks_max, limits::fetch_bytes_max},
                    large_response);
    };
    const Prepare by_id = [](const Sender& s) {
        const Height from = s.heartbeat().committed.minus(s.cluster.window);
        Fetch fetch{Fetch::What::by_id, {}, {}};
        for (const Header& header : s.blocks(std::max(from, Height(1))).headers) {
            fetch.ids.insert(fetch.ids.begin(), header_id(s.membership.context, header));
        }
        fetch.ids.resize(limits::fetch_ids_max, fetch.ids.at(0));
        return only(fetch);
    };
    return {"fetch", [](const Sender&) { return only(Fetch{Fetch::What::new_view, {}, {}}); }, large, {{"ids", by_id}}};
}

Variants variants(Of<Blocks> /*type*/) {
    const Prepare signatures = [](const Sender& s) {
        Blocks blocks;
        blocks.blocks = uncached_blocks(s);
        return solicited(s, blocks);
    };
    return {"blocks",
            [](const Sender& s) { return solicited(s, {}); },
            [](const Sender& s) { return solicited(s, s.blocks(Height(1))); },
            {{"signatures", signatures}}};
}

Variants variants(Of<PreVote> /*type*/) {
    return {"pre_vote", [](const Sender& s) { return only(PreVote{s.heartbeat().entered.next()}); },
            [](const Sender&) { return padded(PreVote{View(limits::view_max)}); }};
}

Variants variants(Of<PreVoteGrant> /*type*/) {
    return {"pre_vote_grant", [](const Sender& s) { return only(PreVoteGrant{s.heartbeat().entered.next()}); },
            [](const Sender&) { return padded(PreVoteGrant{View(limits::view_max)}); }};
}

Variants variants(Of<ClockProbe> /*type*/) {
    return {"clock_probe", [](const Sender&) { return only(ClockProbe{1, 0}); },
            [](const Sender&) { return only(ClockProbe{1, ClockProbe::padding_bytes_max}); }};
}

Variants variants(Of<ClockAnswer> /*type*/) {
    return {"clock_answer",
            [](const Sender&) { return only(ClockAnswer{}); },
            [](const Sender&) { return padded(ClockAnswer{1, 2, 3}); },
            {{"keepalive", [](const Sender&) { return keepalives(ClockAnswer{}, wire::peer_keepalive()); }}}};
}

Variants variants(Of<Echo> /*type*/) {
    const Prepare large = [](const Sender& s) {
        const NewView current = s.new_view();
        const Setting setting{std::string(limits::setting_name_bytes_max, 's'), 1};
        return only(Echo{current.certificate.value().votes.back(), current.view_changes.back(),
                         std::vector(limits::settings_max, setting)});
    };
    return {"echo", [](const Sender&) { return only(Echo{}); }, large};
}

// A nonce of 0 requests an ECHO. Any other nonce claims a recovery, for which the replicas rotate the primary (A4).
Variants variants(Of<Recover> /*type*/) {
    return {"recover",
            [](const Sender&) { return only(Recover{0}); },
            [](const Sender&) { return padded(Recover{0}); },
            {{"amnesiac", [](const Sender&) { return only(Recover{1}); }}}};
}

Variants variants(Of<RecoverAck> /*type*/) {
    const Prepare large = [](const Sender& s) {
        const NewView proof = largest_new_view(s);
        return only(RecoverAck{1, proof.view, proof, {}});
    };
    return {"recover_ack", [](const Sender&) { return only(RecoverAck{}); }, large};
}

Variants variants(Of<StateRequest> /*type*/) {
    return {"state_request", [](const Sender& s) { return only(root_request(s)); },
            [](const Sender& s) { return only(values_request(s), large_response); }};
}

Variants variants(Of<StateChunk> /*type*/) {
    const Prepare large = [](const Sender&) {
        const auto content = std::make_shared<Bytes>(limits::state_chunk_bytes_max + limits::state_record_bytes_max);
        return only(StateChunk{Height(1), StatePart::records, 0, true, content});
    };
    return {"state_chunk", [](const Sender&) { return only(StateChunk{}); }, large};
}

// ---- Messages of a client

// Each replica gets another envelope for the same operation, so executing one makes the relays of the others obsolete.
Frames rivals(const Sender& sender, std::size_t value_bytes, double per_second, std::size_t window) {
    Frames frames{
        .all = {}, .window = window, .rivals = std::vector<std::vector<Bytes>>(sender.cluster.replicas.size())};
    while (static_cast<double>(frames.all.size()) < per_second * sender.seconds) {
        const Envelope first = sender.envelope(puts(1, value_bytes));
        frames.all.push_back(frame_of(wire::Submit{first}));
        for (std::size_t i = 0; i < frames.rivals.size(); ++i) {
            frames.rivals[i].push_back(frame_of(wire::Submit{sender.rival_of(first, i)}));
        }
    }
    return frames;
}

Frames retries_of(const Sender& sender, const Operations& operations) {
    const Envelope executed = sender.envelope(operations);
    (void)sender.execute(executed);
    return only(wire::Submit{executed}, any_response);
}

Variants variants(Of<wire::Submit> /*type*/) {
    using wire::Submit;
    constexpr std::size_t most = limits::envelope_ops_max;
    // A backup replica that had to relay a request relays all small ones while it has few (C2). The primary then gets
    // each envelope from the client and from every backup replica.
    const Prepare copies = [](const Sender& s) {
        Frames frames = envelopes<Submit>(s, puts(1, 0), 4000);
        frames.window = 56;
        return frames;
    };
    // Each repetition of an executed envelope gets all its cached outcomes. The envelope is too large to be admitted on
    // the event loop.
    const Prepare retries = [](const Sender& s) { return retries_of(s, puts(most, 16)); };
    // Each expired envelope gets a WELCOME with the cluster's time, besides its rejection.
    const Prepare expired = [](const Sender& s) {
        (void)newest_revision(s);  // An envelope expires by the time of the last executed block.
        Sender early = s;
        early.expiry = -std::chrono::hours(1);
        return only(Submit{early.envelope(puts(1, 0))});
    };
    const Prepare journal_batch = [](const Sender& s) {
        return envelopes<Submit>(s, journaled_writes(s, most - 1, 16, 0), 500);
    };
    const Prepare journal_keys = [](const Sender& s) {
        return envelopes<Submit>(s, journaled_writes(s, most - 1, kvstore::journaled_key_bytes_max, 0), 40);
    };
    const Prepare journal_values = [](const Sender& s) {
        return envelopes<Submit>(s, journaled_writes(s, 1, 16, kvstore::journaled_value_bytes_max), 40);
    };
    return {"submit",
            [](const Sender& s) { return envelopes<Submit>(s, puts(1, 0), 4000); },
            [](const Sender& s) { return envelopes<Submit>(s, puts(1, limits::value_bytes_max), 40); },
            {{"batch", [](const Sender& s) { return envelopes<Submit>(s, puts(most, 0), 500); }},
             {"scans", [](const Sender& s) { return envelopes<Submit>(s, Operations(most, sorted_range()), 500); }},
             {"copies", copies},
             {"rivals", [](const Sender& s) { return rivals(s, 0, 2000, 56); }},
             {"large_rivals", [](const Sender& s) { return rivals(s, 30'000, 400, 56); }},
             {"invalid", [](const Sender& s) { return only(Submit{forged(s.envelope(puts(1, 0)))}); }},
             {"expired", expired},
             {"retries", retries},
             {"proposals", [](const Sender& s) { return envelopes<Submit>(s, large_proposal(s), 100); }},
             {"actions", [](const Sender& s) { return envelopes<Submit>(s, many_actions(s), 200); }},
             {"rules", [](const Sender& s) { return envelopes<Submit>(s, refused_rules(s), 1000); }},
             {"encryption", [](const Sender& s) { return envelopes<Submit>(s, changing_encryption(), 1000); }},
             {"rejections", [](const Sender& s) { return envelopes<Submit>(s, repeated_rejections(s), 200); }},
             {"journal_batch", journal_batch},
             {"journal_keys", journal_keys},
             {"journal_values", journal_values},
             {"steps", [](const Sender& s) { return envelopes<Submit>(s, many_steps(), 10); }},
             {"retried_steps", [](const Sender& s) { return retries_of(s, many_steps()); }}}};
}

Variants variants(Of<wire::Read> /*type*/) {
    return {"read",
            [](const Sender&) { return only(read_of({bytes_of(small_key)}), any_response); },
            [](const Sender&) { return only(read_of(seeded_range()), large_response); },
            {{"value", [](const Sender&) { return only(read_of({bytes_of(large_key)}), large_response); }},
             {"digests", [](const Sender&) { return only(digest_of_versions({bytes_of(large_key)}), any_response); }},
             {"keepalive",
              [](const Sender&) { return keepalives(read_of({bytes_of(small_key)}), wire::client_keepalive()); }},
             {"approvals", approval_reads},
             {"proposals", proposal_reads},
             {"shares", [](const Sender&) { return reads_of(kvstore::ShareQuery{}); }},
             {"scan", [](const Sender&) { return only(read_of(sorted_range()), any_response); }},
             {"long_scan", [](const Sender& s) { return only(read_of(long_sorted_range(s)), any_response); }}}};
}

Variants variants(Of<wire::StatusRequest> /*type*/) {
    return {"status_request", [](const Sender&) { return only(wire::StatusRequest{}, any_response); },
            [](const Sender&) { return padded(wire::StatusRequest{}); }};
}

Variants variants(Of<wire::Control> /*type*/) {
    const Prepare large = [](const Sender&) {
        std::string command = "evidence";
        command.resize(limits::control_command_bytes_max, ' ');
        return only(wire::Control{1, command}, any_response);
    };
    // The flooding client may not inject faults, so a replica decodes the file and then refuses the command.
    const Prepare script = [](const Sender&) {
        std::string rules;
        for (int i = 0; i < 15; ++i) {
            rules +=
                "[[rule]]\nkind = ['new-view', 'view-change']\nflip = ['headers.parent', 'certificate.votes.com.id']\n";
        }
        rules += "[[rule]]\nkind = 'recover-ack'\nflip = 'no.such.field'\n";
        return only(wire::Control{1, "fault script=flood:base64:" + crypto::to_base64(view_of(rules))});
    };
    return {"control",
            [](const Sender&) { return only(wire::Control{1, "evidence"}, any_response); },
            large,
            {{"script", script}}};
}

Variants variants(Of<wire::CheckpointAsk> /*type*/) {
    return {"checkpoint_ask",
            [](const Sender& s) { return only(wire::CheckpointAsk{1, s.snapshot(), true, true}, any_response); },
            [](const Sender&) { return padded(wire::CheckpointAsk{1, {}, true, true}); }};
}

Variants variants(Of<wire::StateAsk> /*type*/) {
    return {"state_ask", [](const Sender& s) { return only(wire::StateAsk{1, root_request(s)}, any_response); },
            [](const Sender& s) { return only(wire::StateAsk{1, values_request(s)}, large_response); }};
}

Variants variants(Of<wire::ReceiptAsk> /*type*/) {
    return {"receipt_ask",
            [](const Sender& s) { return receipt_of(s, puts(1, 0), any_response); },
            [](const Sender& s) { return receipt_of(s, puts(1, limits::value_bytes_max), large_response); },
            {{"steps", [](const Sender& s) { return receipt_of(s, many_steps(), any_response); }}}};
}

Variants variants(Of<wire::StateProofAsk> /*type*/) {
    return {"state_proof_ask",
            [](const Sender& s) { return proof_of(s, {bytes_of(small_key)}, any_response); },
            [](const Sender& s) { return proof_of(s, seeded_range(), large_response / 4); },
            {{"journal", journal_proof}}};
}

// Each watch replays one change that has two values of the maximum size.
Frames large_value_watches(const Sender& sender) {
    const kvstore::Put put{bytes_of(large_key), Bytes(limits::value_bytes_max, 1)};
    return watches({put.key}, sender.execute(sender.envelope({put})).revision.minus(1), large_response);
}

// The large watches replay the history of the seeded keys, and the live ones receive every write of the honest client.
Variants variants(Of<wire::Watch> /*type*/) {
    return {
        "watch",
        [](const Sender& s) { return watches({bytes_of(small_key)}, newest_revision(s), 0); },
        [](const Sender&) { return watches(seeded_range(), kvstore::Revision(1), limits::watch_read_bytes_max / 2); },
        {{"live", [](const Sender& s) { return watches({bytes_of("a"), Bytes()}, newest_revision(s), 0); }},
         {"keys", long_key_watches},
         {"values", large_value_watches},
         {"progress", progress_requests}}};
}

Variants variants(Of<wire::Unwatch> /*type*/) {
    return {"unwatch", [](const Sender&) { return only(wire::Unwatch{wire::WatchId(1), 1}); },
            [](const Sender&) { return padded(wire::Unwatch{wire::WatchId(1), 1}); }};
}

template <class... Message>
void add_floods(Of<std::variant<Message...>> /*type*/, bool is_from_peer, std::vector<Flood>& floods) {
    for (Variants each : {variants(Of<Message>())...}) {
        each.others.insert(each.others.begin(), {{"small", each.small}, {"large", each.large}});
        for (const auto& [variant, prepare] : each.others) {
            floods.push_back({std::string(each.message) + "." + variant, is_from_peer, prepare});
        }
    }
}

}  // namespace

std::vector<Flood> all_floods() {
    std::vector<Flood> floods;
    add_floods(Of<PeerMessage>(), true, floods);
    add_floods(Of<wire::ClientMessage>(), false, floods);
    return floods;
}

}  // namespace loyal::floods
