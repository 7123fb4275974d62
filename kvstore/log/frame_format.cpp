#include "kvstore/log/frame_format.h"

#include <algorithm>
#include <cstring>

#include "base/assert.h"
#include "crypto/canonical.h"
#include "crypto/xxh3.h"

namespace loyal::kvstore {

namespace {

constexpr std::size_t checksum_bytes = 8;

template <class Number>
void put_number(std::uint8_t* at, Number value) {
    for (std::size_t i = 0; i < sizeof value; ++i) {
        at[i] = static_cast<std::uint8_t>(value >> (8U * i));
    }
}

template <class Number>
Number number_at(const std::uint8_t* at) {
    Number value = 0;
    for (std::size_t i = 0; i < sizeof value; ++i) {
        value = static_cast<Number>(value | static_cast<Number>(at[i]) << (8U * i));
    }
    return value;
}

// The checksum is seeded with the sector's position, so that a sector written to the wrong place fails it.
std::uint64_t checksum_of(const std::uint8_t* sector, std::uint64_t position) {
    return crypto::xxh3_64({sector + checksum_bytes, sector_bytes - checksum_bytes}, position);
}

void put_mark(std::uint8_t* sector, const SectorMark& mark, std::uint64_t position) {
    put_number(sector + 8, mark.group);
    put_number(sector + 16, mark.file);
    put_number(sector + 20, mark.index);
    put_number(sector + 24, mark.count);
    put_number(sector + 28, mark.head);
    put_number(sector, checksum_of(sector, position));
}

constexpr std::size_t whole(std::size_t size, std::size_t unit) {
    return (size + unit - 1) / unit;
}

void put_payload(Bytes& sectors, std::size_t at, ByteView bytes) {
    LOYAL_ASSERT(whole(at + bytes.size(), sector_payload_bytes) * sector_bytes <= sectors.size(),
                 "a payload must fit in its frame");
    while (!bytes.empty()) {
        const std::size_t within = at % sector_payload_bytes;
        const std::size_t part = std::min(bytes.size(), sector_payload_bytes - within);
        std::memcpy(sectors.data() + at / sector_payload_bytes * sector_bytes + sector_mark_bytes + within,
                    bytes.data(), part);
        bytes = bytes.subspan(part);
        at += part;
    }
}

Bytes encode_head(const FrameHead& head) {
    crypto::CanonicalWriter out(512);
    out.number(head.file_bytes).number(head.newest_file).sized(checksummed_log_state(vote_a_table_name, head.state));
    out.number(static_cast<std::uint32_t>(head.records.size()));
    for (const auto& [number, size] : head.records) {
        out.number(number).number(size);
    }
    return out.take();
}

}  // namespace

std::optional<SectorMark> read_mark(ByteView sector, std::uint64_t position) {
    LOYAL_ASSERT(sector.size() == sector_bytes, "a checksum covers exactly one sector");
    const std::uint8_t* at = sector.data();
    if (number_at<std::uint64_t>(at) != checksum_of(at, position)) {
        return std::nullopt;
    }
    const SectorMark mark{number_at<std::uint64_t>(at + 8), number_at<std::uint32_t>(at + 16),
                          number_at<std::uint32_t>(at + 20), number_at<std::uint32_t>(at + 24),
                          number_at<std::uint32_t>(at + 28)};
    const bool makes_sense = mark.count == 0
                                 ? mark.index == 0
                                 : mark.index < mark.count && mark.index <= position && mark.head <= mark.count / 2;
    return makes_sense ? std::optional(mark) : std::nullopt;
}

bool is_all_zeros(ByteView bytes) {
    return bytes.empty() || (bytes.front() == 0 && std::memcmp(bytes.data(), bytes.data() + 1, bytes.size() - 1) == 0);
}

Bytes encode_receipt(GroupNumber group, std::uint32_t file, std::uint64_t position, std::uint32_t newest_file) {
    Bytes page(page_sectors * sector_bytes);
    put_mark(page.data(), {group, file, 0, 0, newest_file}, position);
    return page;
}

std::optional<FrameHead> decode_head(ByteView payload) {
    crypto::CanonicalReader in(payload);
    FrameHead head;
    head.file_bytes = in.number<std::uint64_t>();
    head.newest_file = in.number<std::uint32_t>();
    auto state = open_log_state(vote_a_table_name, in.sized(payload.size()));
    const auto count = in.number<std::uint32_t>();
    if (!in.ok() || !state || count > in.left() / (sizeof(LogSequence) + sizeof(std::uint32_t))) {
        return std::nullopt;
    }
    head.state = std::move(*state);
    head.records.reserve(count);
    for (std::uint32_t i = 0; i < count; ++i) {
        const auto number = in.number<LogSequence>();
        head.records.emplace_back(number, in.number<std::uint32_t>());
    }
    return head;
}

ByteView FrameWriter::encode(FrameHead& head, const std::map<LogSequence, Bytes>& records, GroupNumber group,
                             std::uint32_t file, std::uint64_t position) {
    std::size_t bytes = 0;
    head.records.clear();
    for (const auto& [number, record] : records) {
        head.records.emplace_back(number, static_cast<std::uint32_t>(record.size()));
        bytes += record.size();
    }
    const Bytes encoded = encode_head(head);
    const std::size_t head_sectors = whole(encoded.size(), sector_payload_bytes);
    const std::size_t pages = std::max(whole(2 * head_sectors + whole(bytes, sector_payload_bytes), page_sectors),
                                       2 * whole(head_sectors, page_sectors));
    const std::size_t count = pages * page_sectors;
    sectors_.assign(count * sector_bytes, 0);
    put_payload(sectors_, 0, encoded);
    std::size_t at = head_sectors * sector_payload_bytes;
    for (const auto& [number, record] : records) {
        put_payload(sectors_, at, record);
        at += record.size();
    }
    LOYAL_ASSERT(at <= (count - head_sectors) * sector_payload_bytes, "the second head must not overwrite a record");
    LOYAL_ASSERT(whole(head_sectors, page_sectors) <= (count - head_sectors) / page_sectors,
                 "the two heads must not share a page");
    put_payload(sectors_, (count - head_sectors) * sector_payload_bytes, encoded);
    mark_ = {group, file, 0, static_cast<std::uint32_t>(count), static_cast<std::uint32_t>(head_sectors)};
    SectorMark mark = mark_;
    for (; mark.index < mark.count; ++mark.index) {
        put_mark(sectors_.data() + mark.index * sector_bytes, mark, position + mark.index);
    }
    return sectors_;
}

Bytes payload_of(ByteView sectors, std::size_t at, std::size_t size) {
    LOYAL_ASSERT(whole(at + size, sector_payload_bytes) * sector_bytes <= sectors.size(),
                 "a payload must lie in the sectors that were read");
    Bytes bytes;
    bytes.reserve(size);
    while (bytes.size() < size) {
        const std::size_t within = at % sector_payload_bytes;
        const std::size_t part = std::min(size - bytes.size(), sector_payload_bytes - within);
        const ByteView from =
            sectors.subspan(at / sector_payload_bytes * sector_bytes + sector_mark_bytes + within, part);
        bytes.insert(bytes.end(), from.begin(), from.end());
        at += part;
    }
    return bytes;
}

}  // namespace loyal::kvstore
