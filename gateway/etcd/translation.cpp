#include "gateway/etcd/translation.h"

#include <array>

#include <fmt/format.h>
#include <google/protobuf/io/coded_stream.h>

#include "base/limits.h"
#include "kvstore/operation/branches.h"
#include "kvstore/operation/long_keys.h"

namespace loyal::gateway {

namespace {

using kvstore::CompareTarget;
using kvstore::Relation;

kvstore::Revisions between(std::int64_t least, std::int64_t most) {
    return {inner(least), most == 0 ? kvstore::Revisions().last : inner(most)};
}

// Rewrites a comparison with a number that no key can have: a negative one, or etcd revision 1, which lies between an
// absent key's 0 and the first change.
void compare_with_gap(kvstore::Compare& compare, std::uint64_t next_above) {
    const bool always =
        compare.relation == Relation::not_equal || (compare.relation == Relation::greater && next_above == 0);
    compare.number = always ? UINT64_MAX : compare.relation == Relation::less ? next_above : 0;
    compare.relation = !always && compare.relation == Relation::greater ? Relation::greater : Relation::less;
}

Reply<kvstore::Compare> compare_of(const etcd::Compare& given) {
    if (!etcd::Compare::CompareResult_IsValid(given.result()) ||
        !etcd::Compare::CompareTarget_IsValid(given.target())) {
        return refuse(Code::invalid_argument, "a comparison has an unknown result or target");
    }
    constexpr std::array relations{Relation::equal, Relation::greater, Relation::less, Relation::not_equal};
    constexpr std::array targets{CompareTarget::version, CompareTarget::created, CompareTarget::modified,
                                 CompareTarget::value, CompareTarget::lease};
    const std::array<std::int64_t, 5> numbers{given.version(), given.create_revision(), given.mod_revision(), 0,
                                              given.lease()};
    const auto target = static_cast<std::size_t>(given.target());
    const std::int64_t number = numbers[target];
    const bool of_revisions = targets[target] == CompareTarget::created || targets[target] == CompareTarget::modified;
    kvstore::Range keys = TRY(keys_of(given.key(), given.range_end()));
    kvstore::Compare compare{std::move(keys.begin),
                             targets[target],
                             relations[static_cast<std::size_t>(given.result())],
                             of_revisions ? inner(number).value : static_cast<std::uint64_t>(number),
                             bytes_of(given.value()),
                             std::move(keys.end)};
    if (compare.value.size() > limits::value_bytes_max) {
        return errors::too_large;
    }
    const bool matches_lease = targets[target] == CompareTarget::lease &&
                               (compare.relation == Relation::equal || compare.relation == Relation::not_equal);
    if ((number < 0 && !matches_lease) || (number == 1 && of_revisions)) {  // A chosen lease ID may be negative.
        compare_with_gap(compare, number < 0 ? 0 : 1);
    }
    return compare;
}

Reply<kvstore::Txn> txn_of(const etcd::TxnRequest& request, std::size_t depth);

Reply<kvstore::TxnOperation> step_of(const etcd::RequestOp& request, std::size_t depth) {
    switch (request.request_case()) {
        case etcd::RequestOp::kRequestRange: return translate(request.request_range());
        case etcd::RequestOp::kRequestPut: return translate(request.request_put());
        case etcd::RequestOp::kRequestDeleteRange: return translate(request.request_delete_range());
        case etcd::RequestOp::kRequestTxn: break;
        default: return errors::no_key;
    }
    if (depth == limits::txn_depth_max) {
        return refuse(Code::invalid_argument,
                      fmt::format("transactions can be nested at most {} levels deep", limits::txn_depth_max));
    }
    return txn_of(request.request_txn(), depth + 1);
}

Reply<kvstore::Txn> txn_of(const etcd::TxnRequest& request, std::size_t depth) {
    if (std::max({request.compare_size(), request.success_size(), request.failure_size()}) >
        int{limits::txn_parts_max}) {
        return errors::too_many_operations;
    }
    kvstore::Txn txn;
    for (const etcd::Compare& each : request.compare()) {
        kvstore::Compare compare = TRY(compare_of(each));
        txn.compares.push_back(std::move(compare));
    }
    for (const bool success : {true, false}) {
        for (const etcd::RequestOp& each : success ? request.success() : request.failure()) {
            kvstore::TxnOperation step = TRY(step_of(each, depth));
            (success ? txn.then : txn.otherwise).push_back(std::move(step));
        }
    }
    return txn;
}

// `version` is an Item or a KeyRecord. For a deletion, only the key and the revision are set.
template <class Version>
void fill_metadata(etcd::KeyValue& kv, const Bytes& key, kvstore::Revision revision, const Version& version) {
    kv.set_key(string_of(key));
    kv.set_mod_revision(outer(revision));
    if (version.version != 0) {
        kv.set_create_revision(outer(version.created));
        kv.set_version(static_cast<std::int64_t>(version.version));
        kv.set_lease(static_cast<std::int64_t>(version.lease.value));
    }
}

template <class Version>
void fill_version(etcd::KeyValue& kv, const Bytes& key, kvstore::Revision revision, const Version& version) {
    fill_metadata(kv, key, revision, version);
    if (version.version != 0) {
        kv.set_value(string_of(version.value));
    }
}

// Returns the tag and the length that precede the content of a length-delimited field.
std::string field_head(std::uint32_t number, std::size_t bytes) {
    using google::protobuf::io::CodedOutputStream;
    constexpr std::uint32_t length_delimited = 2;
    std::array<std::uint8_t, 16> head{};
    std::uint8_t* end = CodedOutputStream::WriteTagToArray(number << 3U | length_delimited, head.data());
    end = CodedOutputStream::WriteVarint64ToArray(bytes, end);
    return string_of({head.data(), end});
}

// Appends the value to the encoded metadata, so that it is copied only once.
template <class Version>
EncodedField encode_version(const Bytes& key, kvstore::Revision revision, const Version& version) {
    etcd::KeyValue kv;
    fill_metadata(kv, key, revision, version);
    const std::string_view value = text_of(version.value);
    const std::string value_head = value.empty() ? "" : field_head(etcd::KeyValue::kValueFieldNumber, value.size());
    const std::size_t bytes = kv.ByteSizeLong() + value_head.size() + value.size();
    std::string field = field_head(etcd::RangeResponse::kKvsFieldNumber, bytes);
    field.reserve(field.size() + bytes);
    (void)kv.AppendToString(&field);
    field.append(value_head).append(value);
    return std::make_shared<const std::string>(std::move(field));
}

// Distributes the flat list of step results over the nested branches that were taken.
struct Responses {
    std::vector<kvstore::TxnPart>::const_iterator part;
    std::vector<bool>::const_iterator decision;
    std::int64_t revision = 0;  // Becomes `revision_after` at the first step that changes something.
    std::int64_t revision_after = 0;

    void of(etcd::TxnResponse& response, const kvstore::Txn& txn, bool succeeded) {
        response.set_succeeded(succeeded);
        for (const kvstore::TxnOperation& step : succeeded ? txn.then : txn.otherwise) {
            etcd::ResponseOp& each = *response.add_responses();
            if (const auto* nested = std::get_if<kvstore::Txn>(&step)) {
                each.mutable_response_txn()->mutable_header();
                of(*each.mutable_response_txn(), *nested, *decision++);
            } else if (const auto* put = std::get_if<kvstore::PutDone>(&*part)) {
                deal(*each.mutable_response_put(), *put, true);
            } else if (const auto* erased = std::get_if<kvstore::DeleteDone>(&*part)) {
                deal(*each.mutable_response_delete_range(), *erased, erased->keys > 0);
            } else {
                deal(*each.mutable_response_range(), std::get<kvstore::RangeResult>(*part), false);
            }
        }
    }
    void deal(auto& response, const auto& done, bool changes) {
        revision = changes ? revision_after : revision;
        response.mutable_header()->set_revision(revision);
        fill(response, done);
        ++part;
    }
};

}  // namespace

Reply<kvstore::Range> keys_of(const std::string& key, const std::string& range_end) {
    if (key.empty()) {
        return errors::empty_key;
    }
    kvstore::Range keys{bytes_of(key)};
    if (!range_end.empty()) {
        keys.end = range_end == std::string_view("\0", 1) ? Bytes() : bytes_of(range_end);
    } else if (key.size() > limits::key_bytes_max) {
        // A key that the cluster cannot store must be absent instead of invalid. A range has that effect in both state
        // formats, because the client shortens its bounds for format 2.
        keys.end = bytes_of(key + '\0');
    }
    if (keys.end) {
        kvstore::shorten_bounds(keys.begin, *keys.end, limits::tree_key_bytes_max);
    }
    return keys;
}

Reply<kvstore::Range> translate(const etcd::RangeRequest& request) {
    kvstore::Range range = TRY(keys_of(request.key(), request.range_end()));
    if (!etcd::RangeRequest::SortOrder_IsValid(request.sort_order()) ||
        !etcd::RangeRequest::SortTarget_IsValid(request.sort_target())) {
        return errors::bad_order;
    }
    range.limit = static_cast<std::uint32_t>(std::clamp<std::int64_t>(request.limit(), 0, UINT32_MAX));
    range.reverse = request.sort_order() == etcd::RangeRequest::DESCEND;
    range.keys_only = request.keys_only();
    range.count_only = request.count_only();
    if (request.revision() == 1) {
        range.at = consensus::Hlc();  // before the first change
    } else if (request.revision() > 1) {
        range.revision = inner(request.revision());
    }
    const bool has_bounds = (request.min_create_revision() | request.max_create_revision() |
                             request.min_mod_revision() | request.max_mod_revision()) != 0;
    if (has_bounds || (range.end && (range.limit != 0 || request.sort_target() != etcd::RangeRequest::KEY))) {
        range.selection = {static_cast<kvstore::SortBy>(request.sort_target()),
                           between(request.min_create_revision(), request.max_create_revision()),
                           between(request.min_mod_revision(), request.max_mod_revision())};
    }
    return range;
}

Reply<kvstore::Put> translate(const etcd::PutRequest& request) {
    if (request.key().empty()) {
        return errors::empty_key;
    }
    if (request.ignore_value() && !request.value().empty()) {
        return errors::value_given;
    }
    if (request.ignore_lease() && request.lease() != 0) {
        return errors::lease_given;
    }
    if (request.value().size() > limits::value_bytes_max) {
        return errors::too_large;
    }
    if (request.key().size() > limits::tree_key_bytes_max) {
        return refuse(Code::invalid_argument, kvstore::explain_oversized_key("key", request.key().size()));
    }
    return kvstore::Put{.key = bytes_of(request.key()),
                        .value = bytes_of(request.value()),
                        .lease = kvstore::LeaseId(static_cast<std::uint64_t>(request.lease())),
                        .want_previous = request.prev_kv(),
                        .keep_value = request.ignore_value(),
                        .keep_lease = request.ignore_lease()};
}

Reply<kvstore::Delete> translate(const etcd::DeleteRangeRequest& request) {
    kvstore::Range keys = TRY(keys_of(request.key(), request.range_end()));
    return kvstore::Delete{std::move(keys.begin), std::move(keys.end), {}, request.prev_kv()};
}

Reply<kvstore::Txn> translate(const etcd::TxnRequest& request) {
    kvstore::Txn txn = TRY(txn_of(request, 0));
    if (!kvstore::shape_of(txn).is_within_limits()) {
        return errors::too_many_operations;
    }
    if (!kvstore::is_consistent(txn)) {
        return errors::duplicate_key;
    }
    kvstore::Operation whole = std::move(txn);
    if (kvstore::encode_operation(whole).size() + limits::envelope_overhead_bytes_max > limits::envelope_bytes_max) {
        return errors::too_large;
    }
    return std::get<kvstore::Txn>(std::move(whole));
}

void fill(etcd::KeyValue& kv, const kvstore::Item& item) {
    fill_version(kv, item.key, item.revision, item);
}

void fill(etcd::RangeResponse& response, const kvstore::RangeResult& result) {
    for (const kvstore::Item& item : result.items) {
        fill(*response.add_kvs(), item);
    }
    response.set_more(result.more);
    response.set_count(static_cast<std::int64_t>(result.total.value_or(result.count)));
}

void fill(etcd::PutResponse& response, const kvstore::PutDone& done) {
    if (done.previous && !done.previous->items.empty()) {
        fill(*response.mutable_prev_kv(), done.previous->items.front());
    }
}

void fill(etcd::DeleteRangeResponse& response, const kvstore::DeleteDone& done) {
    response.set_deleted(response.deleted() + static_cast<std::int64_t>(done.keys));
    if (done.previous) {
        for (const kvstore::Item& item : done.previous->items) {
            fill(*response.add_prev_kvs(), item);
        }
    }
}

void fill(etcd::TxnResponse& response, const kvstore::Txn& txn, const kvstore::TxnResult& result) {
    const std::int64_t after = response.header().revision();
    Responses{result.parts->begin(), result.path->inner.begin(), result.path->changed ? after - 1 : after, after}.of(
        response, txn, result.succeeded);
}

void fill(etcd::Event& event, const kvstore::Change& change) {
    event.set_type(change.now.version == 0 ? etcd::Event::DELETE : etcd::Event::PUT);
    fill_version(*event.mutable_kv(), change.key, change.now.id.revision, change.now);
    if (change.previous) {
        fill_version(*event.mutable_prev_kv(), change.key, change.previous->id.revision, *change.previous);
    }
}

EncodedField encode_event(const kvstore::Change& change) {
    etcd::WatchResponse response;
    fill(*response.add_events(), change);
    return std::make_shared<const std::string>(response.SerializeAsString());
}

EncodedField encode_kv(const kvstore::Item& item) {
    return encode_version(item.key, item.revision, item);
}

EncodedField encode_kv(const kvstore::Change& change) {
    return encode_version(change.key, change.now.id.revision, change.now);
}

}  // namespace loyal::gateway
