#include "kvstore/log/record_format.h"

#include <initializer_list>
#include <utility>

#include "base/assert.h"
#include "base/big_endian.h"
#include "crypto/canonical.h"
#include "crypto/checksum.h"

namespace loyal::kvstore {

namespace {

using consensus::BlockRef;
using consensus::Height;
using consensus::View;
using crypto::CanonicalReader;
using crypto::CanonicalWriter;

std::unexpected<Error> malformed(const std::string& what) {
    return fail(Errc::corrupted, "malformed " + what);
}

Bytes checksummed_payload(LogSequence number, RecordKind kind, std::initializer_list<ByteView> payload) {
    std::size_t size = 1 + crypto::checksum_bytes;
    for (const ByteView part : payload) {
        size += part.size();
    }
    CanonicalWriter out(size);
    out.number(std::to_underlying(kind));
    for (const ByteView part : payload) {
        out.raw(part);
    }
    Bytes record = out.take();
    crypto::append_checksum(records_table_name, sequence_key(number), record);
    return record;
}
Bytes checksummed_payload(LogSequence number, RecordKind kind, ByteView payload) {
    return checksummed_payload(number, kind, {payload});
}

void write_ref(CanonicalWriter& out, const BlockRef& ref) {
    out.number(ref.height.value).digest(ref.id);
}

BlockRef read_ref(CanonicalReader& in) {
    BlockRef ref;
    ref.height = Height(in.number<std::uint64_t>());
    ref.id = in.digest();
    return ref;
}

void write_voting(CanonicalWriter& out, const consensus::VotingState& voting) {
    out.number(voting.promised.value).number(voting.entered.value);
    out.number(static_cast<std::uint64_t>(voting.leading));
    out.number(voting.prep.view.value);
    write_ref(out, voting.prep.block);
    out.number(static_cast<std::uint64_t>(voting.lock.view.value));
    write_ref(out, voting.lock.block);
    out.number(static_cast<std::uint8_t>(voting.amnesiac ? 1 : 0));
}

std::optional<consensus::VotingState> read_voting(CanonicalReader& in) {
    consensus::VotingState voting;
    voting.promised = View(in.number<std::uint64_t>());
    voting.entered = View(in.number<std::uint64_t>());
    voting.leading = static_cast<std::int64_t>(in.number<std::uint64_t>());
    voting.prep.view = View(in.number<std::uint64_t>());
    voting.prep.block = read_ref(in);
    voting.lock.view.value = static_cast<std::int64_t>(in.number<std::uint64_t>());
    voting.lock.block = read_ref(in);
    const auto amnesiac = in.number<std::uint8_t>();
    voting.amnesiac = amnesiac == 1;
    return amnesiac > 1 ? std::nullopt : std::optional(voting);
}

}  // namespace

Bytes sequence_key(LogSequence sequence) {
    Bytes key;
    append_big_endian(key, sequence);
    return key;
}

Result<LogSequence> decode_sequence_key(ByteView key) {
    return key.size() == sizeof(LogSequence) ? read_big_endian<LogSequence>(key)
                                             : Result<LogSequence>(malformed("key in the table of log records"));
}

std::string name_of_record(LogSequence sequence) {
    return "log record " + std::to_string(sequence);
}

Bytes checksummed_mark(LogSequence number) {
    return checksummed_payload(number, RecordKind::mark, {});
}

Bytes checksummed_lost(LogSequence number, LogSequence first) {
    CanonicalWriter out(sizeof first);
    out.number(first);
    return checksummed_payload(number, RecordKind::lost, out.view());
}

Bytes checksummed_record(LogSequence number, const consensus::LogRecord& record) {
    struct Encoder {
        LogSequence number;
        Bytes operator()(const consensus::VotingState&) const {
            LOYAL_ASSERT(false, "a voting state must be stored in LogState, not as a log record");
            return {};
        }
        Bytes operator()(const consensus::BlockRecord& record) const {
            return checksummed_payload(number, RecordKind::block,
                                       {record.block->id.view(), consensus::encode_block(*record.block)});
        }
        Bytes operator()(const consensus::LockRecord& record) const {
            return checksummed_payload(number, RecordKind::lock, consensus::encode_certificate(record.certificate));
        }
        Bytes operator()(const consensus::NewViewRecord& record) const {
            return checksummed_payload(number, RecordKind::new_view, consensus::encode_new_view(record.message));
        }
        Bytes operator()(const consensus::ViewChangeRecord& record) const {
            return checksummed_payload(number, RecordKind::view_change, consensus::encode_view_change(record.message));
        }
        Bytes operator()(const consensus::CommitRecord& record) const {
            CanonicalWriter out;
            write_ref(out, record.block);
            out.number(static_cast<std::uint8_t>(record.certificate ? 1 : 0));
            if (record.certificate) {
                out.raw(consensus::encode_certificate(*record.certificate));
            }
            return checksummed_payload(number, RecordKind::commit, out.view());
        }
        Bytes operator()(const consensus::EvidenceRecord& record) const {
            return checksummed_payload(number, RecordKind::evidence, consensus::encode_evidence(record.evidence));
        }
        Bytes operator()(const consensus::InstalledRecord& record) const {
            return checksummed_payload(number, RecordKind::installed, consensus::encode_header(record.block));
        }
    };
    return std::visit(Encoder{number}, record);
}

Result<RecordKind> kind_of(ByteView stored) {
    if (stored.size() <= crypto::checksum_bytes || stored[0] > std::to_underlying(RecordKind::lost)) {
        return malformed("record: it is too short or its kind is unknown");
    }
    return static_cast<RecordKind>(stored[0]);
}

Result<ByteView> open_record(LogSequence number, ByteView stored, RecordKind kind) {
    const auto content = crypto::verify_checksum(records_table_name, sequence_key(number), stored);
    if (!content) {
        return content;
    }
    if (content->empty() || (*content)[0] != std::to_underlying(kind)) {
        return malformed("record: it is not of the expected kind");
    }
    return content->subspan(1);
}

Result<LogSequence> open_lost(LogSequence number, ByteView stored) {
    const auto kind = kind_of(stored);
    if (!kind || *kind != RecordKind::lost) {  // avoids computing the checksum of other kinds of record
        return malformed("placeholder for lost records");
    }
    const auto payload = TRY(open_record(number, stored, RecordKind::lost));
    CanonicalReader in(payload);
    const auto first = in.number<LogSequence>();
    return in.finish() ? Result<LogSequence>(first) : malformed("placeholder for lost records");
}

Result<std::optional<consensus::LogRecord>> open_any_record(LogSequence number, ByteView stored) {
    using Opened = std::optional<consensus::LogRecord>;
    const auto kind = TRY(kind_of(stored));
    const auto content = TRY(open_record(number, stored, kind));
    switch (kind) {
        case RecordKind::mark:
        case RecordKind::lost: return Opened();
        case RecordKind::lock:
            return consensus::decode_certificate(content).transform([](consensus::Certificate&& certificate) {
                return Opened(consensus::LockRecord{std::move(certificate)});
            });
        case RecordKind::new_view:
            return consensus::decode_new_view(content).transform(
                [](consensus::NewView&& message) { return Opened(consensus::NewViewRecord{std::move(message)}); });
        case RecordKind::view_change:
            return consensus::decode_view_change(content).transform([](consensus::ViewChange&& message) {
                return Opened(consensus::ViewChangeRecord{std::move(message)});
            });
        case RecordKind::commit:
            return decode_commit(content).transform(
                [](consensus::CommitRecord&& commit) { return Opened(std::move(commit)); });
        case RecordKind::evidence:
            return consensus::decode_evidence(content).transform(
                [](consensus::Evidence&& evidence) { return Opened(consensus::EvidenceRecord{std::move(evidence)}); });
        case RecordKind::installed:
            return consensus::decode_header(content).transform(
                [](const consensus::Header& header) { return Opened(consensus::InstalledRecord{header}); });
        case RecordKind::block: break;
    }
    return malformed("record: a block was not expected here");
}

Result<consensus::CommitRecord> decode_commit(ByteView payload) {
    CanonicalReader in(payload);
    consensus::CommitRecord record;
    record.block = read_ref(in);
    const auto has_certificate = in.number<std::uint8_t>();
    const ByteView rest = in.raw(in.left());
    if (!in.ok() || has_certificate > 1 || (has_certificate == 0 && !rest.empty())) {
        return malformed("commit record");
    }
    if (has_certificate == 1) {
        record.certificate = TRY(consensus::decode_certificate(rest));
    }
    return record;
}

Result<consensus::BlockPtr> open_block(const consensus::ClusterContext& context, LogSequence number, ByteView stored) {
    const auto payload = TRY(open_record(number, stored, RecordKind::block));
    CanonicalReader in(payload);
    const crypto::Digest id = in.digest();
    auto block = consensus::decode_block(context, in.raw(in.left()));
    if (block && (*block)->id != id) {
        return malformed("block: its content does not match its ID");
    }
    return block;
}

Result<BlockHead> open_block_head(const consensus::ClusterContext& context, ByteView stored) {
    CanonicalReader in(stored);
    const auto kind = in.number<std::uint8_t>();
    BlockHead head;
    head.ref.id = in.digest();
    const ByteView header = in.raw(consensus::header_bytes);
    if (!in.ok() || kind != std::to_underlying(RecordKind::block)) {
        return malformed("block record");
    }
    head.header = TRY(consensus::decode_header(header));
    head.ref.height = head.header.height;
    if (consensus::header_id(context, head.header) != head.ref.id) {
        return malformed("block: its header does not match its ID, or it belongs to another cluster");
    }
    return head;
}

Bytes checksummed_log_state(std::string_view table, const LogState& state) {
    CanonicalWriter out(256);
    out.number(log_format).number(state.sequence).number(state.first);
    write_ref(out, state.base);
    out.number(static_cast<std::uint8_t>(state.voting ? 1 : 0));
    if (state.voting) {
        write_voting(out, *state.voting);
    }
    return crypto::with_checksum(table, view_of(vote_key), out.view());
}

Result<LogState> open_log_state(std::string_view table, ByteView stored) {
    const auto content = TRY(crypto::verify_checksum(table, view_of(vote_key), stored));
    CanonicalReader in(content);
    if (const auto format = in.number<std::uint16_t>(); format != log_format) {
        return fail(Errc::corrupted, "the log is stored in format " + std::to_string(format) +
                                         ", but this release supports only format " + std::to_string(log_format));
    }
    LogState state;
    state.sequence = in.number<std::uint64_t>();
    state.first = in.number<std::uint64_t>();
    state.base = read_ref(in);
    const auto has_voting = in.number<std::uint8_t>();
    if (has_voting == 1) {
        state.voting = read_voting(in);
    }
    if (!in.finish() || has_voting > 1 || (has_voting == 1 && !state.voting)) {
        return malformed("voting state");
    }
    return state;
}

}  // namespace loyal::kvstore
