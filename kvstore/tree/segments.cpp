#include "kvstore/tree/segments.h"

#include <algorithm>
#include <iterator>

#include "base/assert.h"
#include "crypto/canonical.h"
#include "crypto/checksum.h"
#include "kvstore/tree/tree_tables.h"

namespace loyal::kvstore {

namespace {

// With LMDB's header, a segment of this size fills 16 pages exactly.
constexpr std::size_t segment_bytes_max = (std::size_t{64} << 10U) - 16;
constexpr std::size_t segment_count_bytes = 4, segment_id_bytes = 12, segment_slot_bytes = segment_id_bytes + 4;
constexpr std::string_view version_checksum_name = "version";

auto checksum_key_of(const ChangeId& id) {
    return crypto::little_endian(id.revision.value, id.part);
}

std::unexpected<Error> missing_version(const ChangeId& id) {
    return fail(Errc::corrupted, "version " + std::to_string(id.part) + " of revision " +
                                     std::to_string(id.revision.value) + " is missing from table tree_versions");
}

// Returns the position of `wanted` among `size` ascending IDs. Most revisions have one version, so the function first
// tries the position that this implies, which saves the cache misses of a binary search.
template <class IdAt>
std::optional<std::size_t> find_id(std::size_t size, const ChangeId& wanted, const IdAt& id_at) {
    if (size == 0) {
        return std::nullopt;
    }
    if (const std::uint64_t guess = wanted.revision.value - id_at(0).revision.value;
        guess < size && id_at(guess) == wanted) {
        return guess;
    }
    std::size_t low = 0;
    for (std::size_t high = size; low < high;) {
        if (const std::size_t middle = (low + high) / 2; id_at(middle) < wanted) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low < size && id_at(low) == wanted ? std::optional(low) : std::nullopt;
}

}  // namespace

Result<SegmentView> SegmentView::parse(const RawEntry& stored) {
    SegmentView view;
    view.key_ = stored.key;
    view.size_ = crypto::CanonicalReader(stored.value).number<std::uint32_t>();
    crypto::CanonicalReader in(stored.value);
    view.index_ = in.raw(segment_count_bytes + view.size_ * segment_slot_bytes + crypto::checksum_bytes);
    view.versions_ = in.raw(in.left());
    if (!in.ok()) {
        return fail(Errc::corrupted, "segment " + to_hex(stored.key) + " of table tree_versions is too short");
    }
    return view;
}

Result<void> SegmentView::verify_index() const {
    TRY(crypto::verify_checksum(tree_versions.name, key_, index_));
    return {};
}

ChangeId SegmentView::id(std::size_t index) const {
    LOYAL_ASSERT(index < size_, "the index must be within the segment");
    crypto::CanonicalReader in(index_.subspan(segment_count_bytes + index * segment_slot_bytes));
    const Revision revision(in.number<std::uint64_t>());
    return {revision, in.number<std::uint32_t>()};
}

std::optional<std::size_t> SegmentView::find(const ChangeId& wanted) const {
    return find_id(size_, wanted, [this](std::size_t index) { return id(index); });
}

Result<std::size_t> SegmentView::position_of(const ChangeId& wanted) const {
    const auto found = find(wanted);
    return found ? Result<std::size_t>(*found) : missing_version(wanted);
}

ByteView SegmentView::stored(std::size_t index) const {
    LOYAL_ASSERT(index < size_, "the index must be within the segment");
    const auto end_of = [this](std::size_t at) -> std::size_t {
        const ByteView slot = index_.subspan(segment_count_bytes + at * segment_slot_bytes);
        return crypto::CanonicalReader(slot.subspan(segment_id_bytes)).number<std::uint32_t>();
    };
    const std::size_t begin = index == 0 ? 0 : end_of(index - 1);
    const std::size_t end = end_of(index);
    return begin <= end && end <= versions_.size() ? versions_.subspan(begin, end - begin) : ByteView();
}

Result<ByteView> SegmentView::version(std::size_t index) const {
    return crypto::verify_checksum(version_checksum_name, checksum_key_of(id(index)), stored(index));
}

Result<SegmentView> segment_of(const ReadTxn& txn, const ChangeId& id) {
    const auto found = TRY(txn.seek(tree_versions.index, history_key(id)));
    if (!found) {
        return missing_version(id);
    }
    return SegmentView::parse(*found);
}

Result<ByteView> read_encoded_version(const ReadTxn& txn, const ChangeId& id) {
    const SegmentView segment = TRY(segment_of(txn, id));
    const std::size_t position = TRY(segment.position_of(id));
    return segment.version(position);
}

Result<std::optional<ByteView>> find_encoded_version(const ReadTxn& txn, const ChangeId& id) {
    const auto found = TRY(txn.seek(tree_versions.index, history_key(id)));
    if (!found) {
        return std::optional<ByteView>();
    }
    const SegmentView segment = TRY(SegmentView::parse(*found));
    const auto position = segment.find(id);
    if (!position) {
        return std::optional<ByteView>();
    }
    return segment.version(*position).transform([](ByteView encoded) { return std::optional(encoded); });
}

// ---- SegmentBuilder

std::size_t SegmentBuilder::bytes() const {
    return segment_count_bytes + slots_.size() * segment_slot_bytes + crypto::checksum_bytes + versions_.size();
}

bool SegmentBuilder::fits(std::size_t version_bytes) const {
    return empty() || bytes() + segment_slot_bytes + version_bytes + crypto::checksum_bytes <= segment_bytes_max;
}

ByteView SegmentBuilder::add(const Version& version) {
    const std::size_t size = version_bytes(version);
    LOYAL_ASSERT(fits(size) && (empty() || last() < version.now.id), "a version must fit, and follow the last one");
    versions_.reserve(std::max(segment_bytes_max, size + crypto::checksum_bytes));  // so that views stay valid
    append_version(versions_, version);
    return end_version(version.now.id, size);
}

void SegmentBuilder::add_encoded(const ChangeId& id, ByteView encoded) {
    LOYAL_ASSERT(fits(encoded.size()) && (empty() || last() < id), "a version must fit, and follow the last one");
    versions_.reserve(std::max(segment_bytes_max, encoded.size() + crypto::checksum_bytes));
    versions_.append_range(encoded);
    (void)end_version(id, encoded.size());
}

ByteView SegmentBuilder::end_version(const ChangeId& id, std::size_t size) {
    LOYAL_ASSERT(versions_.capacity() - versions_.size() >= crypto::checksum_bytes,
                 "a segment must not move, because views of its versions are in use");
    const ByteView encoded = ByteView(versions_).last(size);
    const auto checksum = crypto::checksum_of(version_checksum_name, checksum_key_of(id), encoded, {});
    versions_.append_range(checksum);
    slots_.push_back({id, static_cast<std::uint32_t>(versions_.size())});
    return encoded;
}

void SegmentBuilder::copy(const SegmentView& from, std::size_t index) {
    const ByteView stored = from.stored(index);
    versions_.append_range(stored);
    slots_.push_back({from.id(index), static_cast<std::uint32_t>(versions_.size())});
}

std::optional<ByteView> SegmentBuilder::find(const ChangeId& id) const {
    const auto found = find_id(slots_.size(), id, [this](std::size_t index) { return slots_[index].id; });
    if (!found) {
        return std::nullopt;
    }
    const std::size_t begin = *found == 0 ? 0 : slots_[*found - 1].end;
    return ByteView(versions_).subspan(begin, slots_[*found].end - begin - crypto::checksum_bytes);
}

Result<void> SegmentBuilder::write(WriteTxn& txn, ByteView key) const {
    LOYAL_ASSERT(!empty(), "an empty segment must be erased and not written");
    crypto::CanonicalWriter out(bytes() - versions_.size());
    out.number(static_cast<std::uint32_t>(slots_.size()));
    for (const Slot& slot : slots_) {
        out.numbers(slot.id.revision.value, slot.id.part, slot.end);
    }
    Bytes index = out.take();
    crypto::append_checksum(tree_versions.name, key, index);
    return txn.put_parts(tree_versions.index, key, std::array<ByteView, 2>{index, versions_});
}

// ---- VersionBuffer

SegmentBuilder& VersionBuffer::segment_for(const ChangeId& id, std::size_t version_bytes) {
    if (segments_.empty() || !segments_.back().fits(version_bytes)) {
        segments_.emplace_back();
        first_ids_.push_back(id);
    }
    large_bytes_ += version_bytes > segment_bytes_max ? version_bytes : 0;
    return segments_.back();
}

VersionRef VersionBuffer::add(const Version& version) {
    return {version.now.id, version_digest(segment_for(version.now.id, version_bytes(version)).add(version))};
}

void VersionBuffer::add_encoded(const ChangeId& id, ByteView encoded) {
    segment_for(id, encoded.size()).add_encoded(id, encoded);
}

void VersionBuffer::append(VersionBuffer&& newer) {
    std::ranges::move(newer.segments_, std::back_inserter(segments_));
    first_ids_.append_range(newer.first_ids_);
    large_bytes_ += newer.large_bytes_;
}

std::optional<ByteView> VersionBuffer::find(const ChangeId& id) const {
    LOYAL_ASSERT(first_ids_.size() == segments_.size(), "every segment must have its first ID listed");
    if (first_ids_.empty() || id < first_ids_.front()) {
        return std::nullopt;
    }
    const auto next = std::ranges::upper_bound(first_ids_, id);
    return segments_[static_cast<std::size_t>(next - first_ids_.begin()) - 1].find(id);
}

}  // namespace loyal::kvstore
