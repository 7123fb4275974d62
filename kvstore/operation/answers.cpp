#include "kvstore/operation/answers.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "base/limits.h"
#include "kvstore/operation/item_codec.h"
#include "kvstore/operation/operation_codec.h"
#include "kvstore/operation/trailing_flag.h"

namespace loyal::kvstore {

namespace {

using crypto::CanonicalReader;
using crypto::CanonicalWriter;

// Minimum encoded sizes, used to keep a short response from making the decoder reserve memory for many entries.
constexpr std::size_t item_bytes_min = 2 + 1 + 4 + 5 * 8;
constexpr std::size_t lease_bytes = 8 + 16 + 3 * 8;

std::unexpected<Error> malformed_answer(const char* what) {
    return fail(Errc::invalid_argument, std::string("malformed ") + what);
}

Item read_item(CanonicalReader& in) {
    Item item;
    item.key = read_key(in, false);
    item.value = read_value(in);
    item.revision = Revision(in.number<std::uint64_t>());
    item.created = Revision(in.number<std::uint64_t>());
    item.version = in.number<std::uint64_t>();
    item.timestamp = consensus::Hlc(in.number<std::uint64_t>());
    item.lease = LeaseId(in.number<std::uint64_t>());
    return item;
}

void write_client(CanonicalWriter& out, const consensus::ClientId& client) {
    out.raw(client.bytes);
}
consensus::ClientId read_client(CanonicalReader& in) {
    consensus::ClientId client;
    const ByteView bytes = in.raw(client.bytes.size());
    if (!bytes.empty()) {
        std::memcpy(client.bytes.data(), bytes.data(), bytes.size());
    }
    return client;
}

bool read_flag(CanonicalReader& in) {
    const auto flag = in.number<std::uint8_t>();
    if (flag > 1) {
        in.reject();
    }
    return flag == 1;
}

constexpr unsigned page_has_more = 1, page_has_total = 2, page_has_authors = 4, page_has_seals = 8;

// A page encodes a seal in the same way as a version's author field, but without the name.
Bytes page_field_of(const Seal& seal) {
    Bytes field;
    append_author(field, "", seal);
    return field;
}

std::uint8_t page_flags(const RangeResult& result) {
    const bool authors = std::ranges::any_of(result.items, [](const Item& item) { return !item.author.empty(); });
    const bool seals = std::ranges::any_of(
        result.items, [](const Item& item) { return item.seal.flags != 0 || !item.seal.organization.empty(); });
    return static_cast<std::uint8_t>((result.more ? page_has_more : 0) | (result.total ? page_has_total : 0) |
                                     (authors ? page_has_authors : 0) | (seals ? page_has_seals : 0));
}

void write_range_result(CanonicalWriter& out, const RangeResult& result) {
    const std::uint8_t flags = page_flags(result);
    write_page_head(out, result, result.items.size());
    for (const Item& item : result.items) {
        write_item(out, item.key,
                   {{{item.revision, 0}, item.created, item.version, item.timestamp, item.lease}, item.value});
        if ((flags & page_has_authors) != 0) {
            out.sized(view_of(item.author));
        }
        if ((flags & page_has_seals) != 0) {
            write_short(out, page_field_of(item.seal));
        }
    }
}

RangeResult read_range_result(CanonicalReader& in) {
    RangeResult result;
    const auto flags = in.number<std::uint8_t>();
    result.more = (flags & page_has_more) != 0;
    result.count = in.number<std::uint64_t>();
    if ((flags & page_has_total) != 0) {
        result.total = in.number<std::uint64_t>();
    }
    const auto size = in.number<std::uint32_t>();
    if (!in.ok() || size > limits::range_items_max || size > in.left() / item_bytes_min) {
        in.reject();
        return result;
    }
    result.items.reserve(size);
    for (std::uint32_t i = 0; i < size && in.ok(); ++i) {
        result.items.push_back(read_item(in));
        if ((flags & page_has_authors) != 0) {
            result.items.back().author = text_of(in.sized(limits::client_name_bytes_max));
        }
        if ((flags & page_has_seals) != 0) {
            const ByteView field = read_short(in);
            result.items.back().seal = seal_in(field);
            if (!std::ranges::equal(field, page_field_of(result.items.back().seal))) {
                in.reject();
            }
        }
    }
    if (flags != page_flags(result)) {
        in.reject();
    }
    return result;
}

// Tags of the per-operation results in a TxnResult.
constexpr std::uint8_t part_put = 1;
constexpr std::uint8_t part_delete = 2;
constexpr std::uint8_t part_range = 4;
constexpr std::uint8_t part_put_with_previous = 5;
constexpr std::uint8_t part_delete_with_previous = 6;
// Flags in the first byte of a TxnResult. With txn_has_path, they are followed by the number of nested transactions
// (u8) and one bit for each.
constexpr unsigned txn_succeeded = 1, txn_has_path = 2, txn_changed = 4;

struct PartWriter {
    CanonicalWriter& out;
    void operator()(const PutDone& done) const {
        out.number(done.previous ? part_put_with_previous : part_put);
        if (done.previous) {
            write_range_result(out, *done.previous);
        }
    }
    void operator()(const DeleteDone& done) const {
        out.number(done.previous ? part_delete_with_previous : part_delete).number(done.keys);
        if (done.previous) {
            write_range_result(out, *done.previous);
        }
    }
    void operator()(const RangeResult& result) const {
        out.number(part_range);
        write_range_result(out, result);
    }
};

TxnPart read_part(CanonicalReader& in) {
    switch (in.number<std::uint8_t>()) {
        case part_put: return PutDone{};
        case part_delete: return DeleteDone{in.number<std::uint64_t>()};
        case part_put_with_previous: return PutDone{read_range_result(in)};
        case part_delete_with_previous: return DeleteDone{in.number<std::uint64_t>(), read_range_result(in)};
        case part_range: return read_range_result(in);
        default: in.reject(); return PutDone{};
    }
}

void write_bits(CanonicalWriter& out, const std::vector<bool>& bits) {
    Bytes packed((bits.size() + 7) / 8);
    for (std::size_t i = 0; i < bits.size(); ++i) {
        packed[i / 8] |= static_cast<std::uint8_t>(bits[i] ? 1U << i % 8 : 0);
    }
    out.number(static_cast<std::uint8_t>(bits.size())).raw(packed);
}

std::vector<bool> read_bits(CanonicalReader& in) {
    std::vector<bool> bits(in.number<std::uint8_t>());
    unsigned byte = 0;
    for (std::size_t i = 0; i < bits.size(); ++i, byte >>= 1U) {
        byte = i % 8 == 0 ? in.number<std::uint8_t>() : byte;
        bits[i] = (byte & 1U) != 0;
    }
    if (byte != 0) {
        in.reject();
    }
    return bits;
}

std::uint8_t txn_flags(const TxnResult& result) {
    const unsigned of_path = result.path ? txn_has_path | (result.path->changed ? txn_changed : 0) : 0;
    return static_cast<std::uint8_t>((result.succeeded ? txn_succeeded : 0) | of_path);
}

// Returns a writer with enough capacity for the encoded result and a status.
CanonicalWriter writer_for(const RangeResult& result) {
    std::size_t bytes = 32;
    for (const Item& item : result.items) {
        bytes += item.key.size() + item.value.size() + item.author.size() + 64;
    }
    return CanonicalWriter(bytes);
}

}  // namespace

void write_page_head(CanonicalWriter& out, const RangeResult& result, std::size_t item_count) {
    out.number(page_flags(result)).number(result.count);
    if (result.total) {
        out.number(*result.total);
    }
    out.number(static_cast<std::uint32_t>(item_count));
}

void write_item(CanonicalWriter& out, ByteView key, const KeyView& version) {
    write_key(out, key);
    out.sized(version.value);
    out.numbers(version.id.revision.value, version.created.value, version.version, version.timestamp.packed,
                version.lease.value);
}

Bytes encode_range_result(const RangeResult& result) {
    CanonicalWriter out = writer_for(result);
    write_range_result(out, result);
    return out.take();
}

Bytes encode_range_answer(const RangeResult& result) {
    CanonicalWriter out = writer_for(result);
    write_range_result(out.number(std::to_underlying(Status::ok)), result);
    return out.take();
}

Result<RangeResult> decode_range_result(ByteView bytes) {
    CanonicalReader in(bytes);
    RangeResult result = read_range_result(in);
    if (!in.finish()) {
        return malformed_answer("range result");
    }
    return result;
}

Bytes encode_count(std::uint64_t count) {
    return CanonicalWriter(8).number(count).take();
}

Result<std::uint64_t> decode_count(ByteView bytes) {
    CanonicalReader in(bytes);
    const auto count = in.number<std::uint64_t>();
    if (!in.finish()) {
        return malformed_answer("count");
    }
    return count;
}

Bytes encode_lock_place(const LockPlace& place) {
    return CanonicalWriter(12).number(place.token).number(place.ahead).take();
}

Result<LockPlace> decode_lock_place(ByteView bytes) {
    CanonicalReader in(bytes);
    LockPlace place;
    place.token = in.number<std::uint64_t>();
    place.ahead = in.number<std::uint32_t>();
    if (!in.finish() || (place.token == 0) != (place.ahead > 0)) {
        return malformed_answer("lock queue position");
    }
    return place;
}

Bytes encode_lease_report(const LeaseReport& report) {
    CanonicalWriter out;
    out.number(static_cast<std::uint8_t>(report.more ? 1 : 0));
    out.number(static_cast<std::uint32_t>(report.leases.size()));
    for (const LeaseState& lease : report.leases) {
        out.number(lease.id.value);
        write_client(out, lease.owner);
        out.number(lease.ttl_ms).number(lease.left_ms).number(lease.keys);
    }
    out.number(static_cast<std::uint32_t>(report.keys.size()));
    for (const Bytes& key : report.keys) {
        write_key(out, key);
    }
    return out.take();
}

Result<LeaseReport> decode_lease_report(ByteView bytes) {
    CanonicalReader in(bytes);
    LeaseReport report;
    report.more = read_flag(in);
    const auto leases = in.number<std::uint32_t>();
    if (!in.ok() || leases > limits::range_items_max || leases > in.left() / lease_bytes) {
        return malformed_answer("lease query result");
    }
    for (std::uint32_t i = 0; i < leases; ++i) {
        LeaseState lease;
        lease.id = LeaseId(in.number<std::uint64_t>());
        lease.owner = read_client(in);
        lease.ttl_ms = in.number<std::uint64_t>();
        lease.left_ms = in.number<std::uint64_t>();
        lease.keys = in.number<std::uint64_t>();
        report.leases.push_back(lease);
    }
    const auto keys = in.number<std::uint32_t>();
    if (!in.ok() || keys > limits::range_items_max) {
        return malformed_answer("lease query result");
    }
    for (std::uint32_t i = 0; i < keys && in.ok(); ++i) {
        report.keys.push_back(read_key(in, false));
    }
    if (!in.finish()) {
        return malformed_answer("lease query result");
    }
    return report;
}

Bytes encode_lock_report(const LockReport& report) {
    CanonicalWriter out;
    out.number(report.token).number(static_cast<std::uint32_t>(report.queue.size()));
    for (const LockWaiter& waiter : report.queue) {
        out.number(waiter.lease.value);
        write_client(out, waiter.client);
        out.sized(waiter.value);
    }
    return out.take();
}

Result<LockReport> decode_lock_report(ByteView bytes) {
    CanonicalReader in(bytes);
    LockReport report;
    report.token = in.number<std::uint64_t>();
    const auto size = in.number<std::uint32_t>();
    if (!in.ok() || size > limits::lock_queue_max) {
        return malformed_answer("lock query result");
    }
    for (std::uint32_t i = 0; i < size && in.ok(); ++i) {
        LockWaiter waiter;
        waiter.lease = LeaseId(in.number<std::uint64_t>());
        waiter.client = read_client(in);
        const ByteView value = in.sized(limits::lock_value_bytes_max);
        waiter.value.assign(value.begin(), value.end());
        report.queue.push_back(std::move(waiter));
    }
    if (!in.finish()) {
        return malformed_answer("lock query result");
    }
    return report;
}

Bytes encode_client_report(const ClientReport& report) {
    CanonicalWriter out;
    out.number(static_cast<std::uint8_t>(report.more ? 1 : 0));
    out.number(static_cast<std::uint32_t>(report.clients.size()));
    for (const ClientRecord& client : report.clients) {
        out.sized(encode_client(client));
    }
    return out.take();
}

Result<ClientReport> decode_client_report(ByteView bytes) {
    CanonicalReader in(bytes);
    ClientReport report;
    report.more = read_flag(in);
    const auto size = in.number<std::uint32_t>();
    if (!in.ok() || size > limits::range_items_max) {
        return malformed_answer("client list");
    }
    for (std::uint32_t i = 0; i < size && in.ok(); ++i) {
        auto client = decode_client(in.sized(limits::range_bytes_max));
        if (!client || !client->present) {
            return malformed_answer("client list");
        }
        report.clients.push_back(std::move(client->client));
    }
    if (!in.finish()) {
        return malformed_answer("client list");
    }
    return report;
}

Bytes encode_usage_report(const UsageReport& report) {
    CanonicalWriter out;
    out.number(static_cast<std::uint8_t>(report.organizations.size()));
    for (const StorageUsage& each : report.organizations) {
        out.sized(view_of(each.organization));
        out.numbers(each.quota_bytes, each.data_bytes, each.history_bytes, static_cast<std::uint8_t>(each.is_counting));
    }
    for (const GuestUsage& each : report.guests) {
        out.sized(view_of(each.organization)).sized(view_of(each.guest));
        out.numbers(each.used_bytes, each.limit_bytes, static_cast<std::uint8_t>(each.is_default));
    }
    return out.take();
}

Result<UsageReport> decode_usage_report(ByteView bytes) {
    CanonicalReader in(bytes);
    UsageReport report;
    for (auto left = in.number<std::uint8_t>(); left > 0 && in.ok(); --left) {
        report.organizations.push_back({string_of(in.sized(limits::client_name_bytes_max)), in.number<std::uint64_t>(),
                                        in.number<std::uint64_t>(), in.number<std::uint64_t>(), read_flag(in)});
    }
    while (in.ok() && in.left() > 0) {
        report.guests.push_back({string_of(in.sized(limits::client_name_bytes_max)),
                                 string_of(in.sized(limits::client_name_bytes_max)), in.number<std::uint64_t>(),
                                 in.number<std::uint64_t>(), read_flag(in)});
    }
    if (!in.finish()) {
        return malformed_answer("storage usage");
    }
    return report;
}

Bytes encode_approval_report(const ApprovalReport& report) {
    return {std::to_underlying(report.state), static_cast<std::uint8_t>(report.is_own)};
}

std::optional<ApprovalReport> decode_approval_report(ByteView bytes) {
    if (bytes.size() != 2 || bytes[0] == 0 || bytes[0] > std::to_underlying(ApprovalState::rejected) || bytes[1] > 1) {
        return std::nullopt;
    }
    return ApprovalReport{static_cast<ApprovalState>(bytes[0]), bytes[1] == 1};
}

Bytes encode_proposal_report(const ProposalReport& report) {
    CanonicalWriter out;
    out.number(static_cast<std::uint8_t>(report.more));
    for (const ProposalSummary& each : report.proposals) {
        out.raw(view_of(each.id)).numbers(each.created.value, each.value_bytes, static_cast<std::uint8_t>(each.end));
    }
    return out.take();
}

Result<ProposalReport> decode_proposal_report(ByteView bytes) {
    CanonicalReader in(bytes);
    ProposalReport report{{}, read_flag(in)};
    while (in.ok() && in.left() > 0 && report.proposals.size() < limits::range_items_max) {
        report.proposals.push_back({string_of(in.raw(ProposalSummary::id_digits)), Revision(in.number<std::uint64_t>()),
                                    in.number<std::uint32_t>(), static_cast<ProposalEnd>(in.number<std::uint8_t>())});
        if (report.proposals.back().end > ProposalEnd::rule_changed) {
            in.reject();
        }
    }
    if (!in.finish()) {
        return malformed_answer("list of proposals");
    }
    return report;
}

Bytes encode_share_report(const ShareReport& report) {
    CanonicalWriter out;
    for (const JournalShare& each : report.shares) {
        write_short(out, each.prefix);
        out.numbers(each.limit_bytes, each.used_bytes);
    }
    return out.take();
}

Result<ShareReport> decode_share_report(ByteView bytes) {
    CanonicalReader in(bytes);
    ShareReport report;
    while (in.ok() && in.left() > 0) {
        report.shares.push_back(
            {bytes_of(text_of(read_short(in))), in.number<std::uint64_t>(), in.number<std::uint64_t>()});
    }
    if (!in.finish()) {
        return malformed_answer("list of journal shares");
    }
    return report;
}

Bytes encode_exceeded_quota(const ExceededQuota& exceeded) {
    CanonicalWriter out;
    out.number(exceeded.bytes);
    write_trailing_flag(out, exceeded.is_guest_limit);
    return out.take();
}

Result<ExceededQuota> decode_exceeded_quota(ByteView bytes) {
    CanonicalReader in(bytes);
    const ExceededQuota exceeded{in.number<std::uint64_t>(), read_trailing_flag(in)};
    if (!in.finish()) {
        return malformed_answer("storage quota");
    }
    return exceeded;
}

Bytes encode_txn_result(const TxnResult& result) {
    CanonicalWriter out;
    out.number(txn_flags(result));
    if (result.path) {
        write_bits(out, result.path->inner);
    }
    if (result.parts) {
        out.number(static_cast<std::uint16_t>(result.parts->size()));
        for (const TxnPart& part : *result.parts) {
            std::visit(PartWriter{out}, part);
        }
    }
    return out.take();
}

Result<TxnResult> decode_txn_result(ByteView bytes) {
    CanonicalReader in(bytes);
    TxnResult result;
    const auto flags = in.number<std::uint8_t>();
    result.succeeded = (flags & txn_succeeded) != 0;
    if ((flags & txn_has_path) != 0) {
        result.path = TxnPath{(flags & txn_changed) != 0, read_bits(in)};
    }
    if (flags != txn_flags(result)) {
        in.reject();
    }
    if (in.ok() && in.left() > 0) {
        const auto size = in.number<std::uint16_t>();
        if (size > limits::txn_parts_max) {
            return malformed_answer("transaction result");
        }
        result.parts.emplace();
        for (std::uint16_t i = 0; i < size && in.ok(); ++i) {
            result.parts->push_back(read_part(in));
        }
    }
    if (!in.finish()) {
        return malformed_answer("transaction result");
    }
    return result;
}

std::size_t bytes_before_parts(ByteView txn_result) {
    return (txn_result[0] & txn_has_path) == 0 ? 1 : 2 + (std::size_t{txn_result[1]} + 7) / 8;
}

Bytes encode_query_answer(const QueryAnswer& answer) {
    CanonicalWriter out(1 + answer.result.size());
    return out.number(std::to_underlying(answer.status)).raw(answer.result).take();
}

Result<QueryAnswer> decode_query_answer(ByteView bytes) {
    CanonicalReader in(bytes);
    const auto status = in.number<std::uint8_t>();
    if (!in.ok() || !is_status(status)) {
        return malformed_answer("query response");
    }
    const ByteView result = in.raw(in.left());
    return QueryAnswer{static_cast<Status>(status), Bytes(result.begin(), result.end())};
}

}  // namespace loyal::kvstore
