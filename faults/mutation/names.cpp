#include "faults/mutation/names.h"

#include <algorithm>
#include <boost/preprocessor/seq/for_each.hpp>
#include <boost/preprocessor/stringize.hpp>
#include <boost/preprocessor/variadic/to_seq.hpp>
#include <cctype>
#include <limits>

#include "base/edit_distance.h"
#include "faults/mutation/fields.h"

namespace loyal::faults::mutation {
namespace {

struct MemberName {
    const char* record_tag = nullptr;
    const char* tag = nullptr;
    std::string_view name;
    void* (*address_in)(void* record) = nullptr;
};

// NOLINTBEGIN(bugprone-macro-parentheses): the arguments are the names of types and members.
#define NAMED_MEMBER(Record, member, name)                         \
    {&type_tag<Record>, &type_tag<decltype(Record::member)>, name, \
     [](void* record) -> void* { return &static_cast<Record*>(record)->member; }},
// NOLINTEND(bugprone-macro-parentheses)
#define MEMBER(unused, Record, member) NAMED_MEMBER(Record, member, BOOST_PP_STRINGIZE(member))
#define MEMBERS(Record, ...) BOOST_PP_SEQ_FOR_EACH(MEMBER, Record, BOOST_PP_VARIADIC_TO_SEQ(__VA_ARGS__))

// Users' files contain these names, so they must stay if a member is renamed. The list omits what repair() recomputes,
// and ClockProbe::padding_bytes, with which an edit could enlarge a message.
// clang-format off
constexpr MemberName member_names[] = {
    MEMBERS(consensus::BlockRef, height, id)
    MEMBERS(consensus::Lock, view, block)
    MEMBERS(consensus::Prepared, view, block)
    MEMBERS(consensus::Header, view, height, parent, hlc, executed, executed_digest, checkpoint, checkpoint_root,
            flags)
    NAMED_MEMBER(consensus::Header, feature_version, "execution_rules")
    MEMBERS(consensus::Envelope, session, seq0, count, not_after, ack_low)
    MEMBERS(consensus::Block, header, envelopes)
    MEMBERS(consensus::Certificate, kind, view, target, path, votes)
    MEMBERS(consensus::CheckpointProof, block, headers, commit)
    MEMBERS(consensus::Propose, block, committed)
    MEMBERS(consensus::Vote, view, prep, com, voter)
    MEMBERS(consensus::ViewChange, new_view, lock, last_prep, voter, certificate, headers)
    MEMBERS(consensus::NewView, view, base, view_changes, certificate, leader, headers)
    MEMBERS(consensus::Relay, envelope)
    MEMBERS(consensus::Heartbeat, entered, promised, committed, prepared, hears, part, proposed, credit_ms,
            witnessed_ms, is_stalled)
    NAMED_MEMBER(consensus::Heartbeat, version_report, "execution_rules")
    MEMBERS(consensus::Fetch, what, from, ids, blocks_max, bytes_max)
    MEMBERS(consensus::Blocks, headers, commit, blocks, prepare, checkpoint)
    MEMBERS(consensus::PreVote, new_view)
    MEMBERS(consensus::PreVoteGrant, new_view)
    MEMBERS(consensus::ClockProbe, sent_us)
    MEMBERS(consensus::ClockAnswer, probe_us, received_us, sent_us, system_us)
    MEMBERS(consensus::Echo, vote, view_change, settings)
    MEMBERS(consensus::Recover, nonce)
    MEMBERS(consensus::RecoverAck, nonce, proven, new_view, view_changes)
    MEMBERS(consensus::StateRequest, checkpoint, part, index, names, count)
    MEMBERS(consensus::StateChunk, checkpoint, part, index, available, content)
    MEMBERS(wire::Welcome, replica, view, primary, hlc, encrypted_prefixes)
    MEMBERS(wire::Reply, replica, session, view, hlc, outcomes, wants_copy)
    MEMBERS(wire::OutcomeReply, seq, outcome)
    MEMBERS(kvstore::Outcome, height, view, hlc, revision, status, result)
    MEMBERS(wire::Refusal, replica, code, is_read, session, nonce, takes_deletes)
    MEMBERS(wire::ReadReply, replica, nonce, result, revision, executed, lock, hlc)
    MEMBERS(wire::WatchEvents, id, nonce, number, after, upto, live, changes)
    MEMBERS(wire::WatchProgress, upto, sent)
    MEMBERS(wire::WatchEnd, id, nonce, number, reason, oldest)
    MEMBERS(kvstore::ChangeId, revision, part)
    MEMBERS(kvstore::Change, key, now, previous)
    MEMBERS(kvstore::KeyRecord, value)
    // fields.cpp gives this field no tag, and the address of its envelope.
    {&type_tag<consensus::Envelope>, nullptr, "operations", [](void* envelope) { return envelope; }},
};
// clang-format on
#undef MEMBERS
#undef MEMBER
#undef NAMED_MEMBER

// Returns an empty name if traitor files cannot refer to this field.
std::string_view member_name(const Draft& draft, std::size_t index) {
    const Field& field = draft.fields()[index];
    const Field& record = draft.fields()[field.parent];
    for (const MemberName& each : member_names) {
        if (each.record_tag == record.type->tag && each.tag == field.type->tag &&
            each.address_in(record.address) == field.address) {
            return each.name;
        }
    }
    return {};
}

// `value` is the element of `field` if that is a list or an optional, and otherwise `field` itself.
NamedField named_field(std::string path, const Field& field, const Field& value) {
    NamedField named{std::move(path), {}};
    if (value.type->shape == FieldType::Shape::number) {
        named.edits = {"set", "add"};
        named.is_timestamp = field_as<consensus::Hlc>(value) != nullptr;
        named.max = field_as<bool>(value) != nullptr ? 1 : ~std::uint64_t{0} >> (64 - 8 * value.type->width);
        if (field_as<consensus::LockView>(value) != nullptr) {
            named.min = -1;
            named.max = std::numeric_limits<std::int64_t>::max();
        }
    }
    if (value.type->shape == FieldType::Shape::bytes) {
        named.edits.emplace_back("flip");
        if (value.type->width == 0) {
            named.edits.emplace_back("replace");
        }
    }
    if (field.type->shape == FieldType::Shape::list) {
        named.edits.emplace_back("reverse");
    }
    named.edits.emplace_back("clear");
    return named;
}

void list_named_fields(const Draft& draft, std::size_t record, const std::string& prefix,
                       std::vector<NamedField>& out) {
    for (const std::size_t child : draft.children_of(record)) {
        if (const std::string_view name = member_name(draft, child); !name.empty()) {
            const std::string path = prefix + std::string(name);
            const std::size_t value = values_in(draft, child).front();
            out.push_back(named_field(path, draft.fields()[child], draft.fields()[value]));
            list_named_fields(draft, value, path + ".", out);
        }
    }
}

// Finds the fields in a message that has one element in each list and optional.
NamedKind with_fields(NamedKind named) {
    Draft draft(blank_message(named.kind));
    for (std::size_t index = 0; index < draft.fields().size(); ++index) {
        if (const Field field = draft.fields()[index]; field.type->insert != nullptr) {
            field.type->insert(field.address, 0, nullptr);
            draft.refresh();
        }
    }
    list_named_fields(draft, 0, "", named.fields);
    return named;
}

template <class T, class... Kinds>
constexpr std::size_t position_among(const std::variant<Kinds...>*) {
    constexpr std::array same{std::is_same_v<T, Kinds>...};
    return static_cast<std::size_t>(std::ranges::find(same, true) - same.begin());
}
template <class T>
constexpr std::size_t peer_kind = position_among<T>(static_cast<const consensus::PeerMessage*>(nullptr));
template <class T>
constexpr std::size_t client_kind = peer_kinds + position_among<T>(static_cast<const wire::ReplicaMessage*>(nullptr));

}  // namespace

bool NamedKind::goes_to_clients() const {
    return kind >= peer_kinds;
}

const std::vector<NamedKind>& named_kinds() {
    static_assert(peer_kinds == 17, "name the new message here, and its fields in member_names");
    static const std::vector<NamedKind> all = [] {
        std::vector<NamedKind> named{
            {peer_kind<consensus::Propose>, "propose", "The primary proposes a block (pre-prepare)",
             "block.header.view", "block.header.height"},
            {peer_kind<consensus::Vote>, "vote", "Votes to prepare block prep and to commit block com", "view",
             "prep.height"},
            {peer_kind<consensus::PreVote>, "pre-vote", "Complains about the primary", "new_view"},
            {peer_kind<consensus::PreVoteGrant>, "pre-vote-grant", "Agrees to a pre-vote (crash fault model)",
             "new_view"},
            {peer_kind<consensus::ViewChange>, "view-change", "Leaves a view, and reports the sender's lock",
             "new_view", "lock.block.height"},
            {peer_kind<consensus::NewView>, "new-view", "The next primary starts its view", "view",
             "base.block.height"},
            {peer_kind<consensus::Heartbeat>, "heartbeat", "Reports the sender's views and heights", "entered",
             "committed"},
            {peer_kind<consensus::Relay>, "relay", "Forwards a client's request to the primary"},
            {peer_kind<consensus::Fetch>, "fetch", "Requests missing blocks", "", "from"},
            {peer_kind<consensus::Blocks>, "blocks", "Responds to a fetch", "", "blocks.header.height"},
            {peer_kind<consensus::ClockProbe>, "clock-probe", "Requests a peer's time"},
            {peer_kind<consensus::ClockAnswer>, "clock-answer", "Responds to a clock-probe"},
            {peer_kind<consensus::Echo>, "echo", "Returns a peer's last vote when it connects"},
            {peer_kind<consensus::Recover>, "recover", "Requests the current view after a loss of data"},
            {peer_kind<consensus::RecoverAck>, "recover-ack", "Responds to a recover", "proven"},
            {peer_kind<consensus::StateRequest>, "state-request", "Requests a part of a checkpoint", "", "checkpoint"},
            {peer_kind<consensus::StateChunk>, "state-chunk", "Responds to a state-request", "", "checkpoint"},
            {client_kind<wire::Welcome>, "welcome", "Names the current view and primary", "view"},
            {client_kind<wire::Reply>, "reply", "Returns the outcomes of writes", "view"},
            {client_kind<wire::ReadReply>, "read-reply", "Returns the result of a read", "", "executed"},
            {client_kind<wire::Refusal>, "refusal", "Rejects a request"},
            {client_kind<wire::WatchEvents>, "watch-events", "Delivers changes to a watch"},
            {client_kind<wire::WatchProgress>, "watch-progress", "Reports that watches are up to date"},
            {client_kind<wire::WatchEnd>, "watch-end", "Cancels a watch"}};
        std::ranges::transform(named, named.begin(), with_fields);
        return named;
    }();
    return all;
}

Result<const NamedKind*> kind_named(std::string_view name) {
    const auto same = [](char given, char known) {
        return (given == '_' ? '-' : std::tolower(static_cast<unsigned char>(given))) == known;
    };
    std::string all;
    std::vector<std::string_view> names;
    for (const NamedKind& each : named_kinds()) {
        if (std::ranges::equal(name, each.name, same)) {
            return &each;
        }
        all += (all.empty() ? "" : ", ") + std::string(each.name);
        names.push_back(each.name);
    }
    const std::string meant(closest_name(name, names));
    return fail(Errc::invalid_argument,
                "unknown kind of message \"" + std::string(name) + "\"" +
                    (meant.empty() ? "; use one of: " + all : " (did you mean \"" + meant + "\"?)"));
}

std::vector<std::size_t> values_in(const Draft& draft, std::size_t index) {
    const Field& field = draft.fields()[index];
    if (field.type->element == nullptr && field_as<consensus::BlockPtr>(field) == nullptr) {
        return {index};
    }
    std::vector<std::size_t> values;
    for (const std::size_t child : draft.children_of(index)) {
        std::ranges::copy(values_in(draft, child), std::back_inserter(values));
    }
    return values;
}

std::vector<std::size_t> fields_at(const Draft& draft, std::string_view path) {
    const std::size_t dot = path.rfind('.');
    const bool is_nested = dot != std::string_view::npos;
    const std::string_view name = is_nested ? path.substr(dot + 1) : path;
    std::vector<std::size_t> found;
    for (const std::size_t outer : is_nested ? fields_at(draft, path.substr(0, dot)) : std::vector<std::size_t>{0}) {
        for (const std::size_t record : values_in(draft, outer)) {
            std::ranges::copy_if(draft.children_of(record), std::back_inserter(found),
                                 [&](std::size_t child) { return member_name(draft, child) == name; });
        }
    }
    return found;
}

}  // namespace loyal::faults::mutation
