#include "kvstore/log/record_reader.h"

#include <utility>

namespace loyal::kvstore {

using consensus::BlockPtr;
using consensus::Header;

namespace {

Error another_block() {
    return {Errc::corrupted, "the record holds a different block than expected"};
}

}  // namespace

Error damage_of(LogSequence number, Error error) {
    if (error.code == Errc::invalid_argument || error.code == Errc::conflict) {
        error.code = Errc::corrupted;
    }
    error.message = name_of_record(number) + ": " + error.message;
    return error;
}

std::string missing_between(LogSequence first, LogSequence last) {
    return first == last ? name_of_record(first) + " is missing"
                         : "log records " + std::to_string(first) + " to " + std::to_string(last) + " are missing";
}

Result<std::optional<LogRecords::Record>> next_without_body(const LogRecords::View& view, LogSequence number) {
    const auto record = TRY(view.next(number, block_head_bytes));
    const bool is_whole = !record || record->bytes.size() < block_head_bytes;
    if (is_whole || record->bytes.front() == std::to_underlying(RecordKind::block)) {
        return record;
    }
    return view.next(record->number);
}

Result<ByteView> RecordReader::bytes(LogSequence number, std::size_t bytes_max) const {
    const auto found = view_.read(number, bytes_max);
    if (!found) {
        return std::unexpected(damage_of(number, found.error()));
    }
    if (!*found) {
        return fail(Errc::corrupted, name_of_record(number) + " is missing");
    }
    return **found;
}

Result<std::optional<consensus::LogRecord>> RecordReader::any(LogSequence number) const {
    const auto stored = TRY(bytes(number));
    return open_any_record(number, stored).transform_error([&](Error&& error) {
        return damage_of(number, std::move(error));
    });
}

Result<BlockPtr> RecordReader::block(const crypto::Digest& id, LogSequence number, Suspect& suspect) const {
    const auto stored = bytes(number);
    if (!stored) {
        suspect = {number, id, true, {}};
        return std::unexpected(stored.error());
    }
    auto block = open_block(context_, number, *stored);
    if (block && (*block)->id == id) {
        return block;
    }
    const auto head = open_block_head(context_, *stored);
    suspect = {number, id, !head || head->ref.id != id, {}};
    return std::unexpected(damage_of(number, block ? another_block() : block.error()));
}

Result<Header> RecordReader::header(const crypto::Digest& id, LogSequence number, Suspect& suspect) const {
    const auto head = bytes(number, block_head_bytes).and_then([&](ByteView stored) {
        return open_block_head(context_, stored).transform_error([&](Error&& error) {
            return damage_of(number, std::move(error));
        });
    });
    if (head && head->ref.id == id) {
        return head->header;
    }
    suspect = {number, id, true, {}};
    return std::unexpected(head ? damage_of(number, another_block()) : head.error());
}

Result<std::optional<consensus::Certificate>> RecordReader::certificate(consensus::Height height, LogSequence number,
                                                                        Suspect& suspect) const {
    auto commit = record<consensus::CommitRecord>(number);
    if (!commit) {
        suspect.record = number;
        suspect.certificate = height;
        return std::unexpected(commit.error());
    }
    return std::move(commit->certificate);
}

}  // namespace loyal::kvstore
