#include "kvstore/tables/kv_tables.h"

#include "base/limits.h"
#include "crypto/canonical.h"

namespace loyal::kvstore {

namespace {

// The most digests that the meta record keeps: more than twice the number of heights by which a header's digest may
// lag.
constexpr std::size_t digests_max = 2 * limits::window_max + 2;
// The flags near the end of the meta record. Their byte is omitted if none is set.
constexpr unsigned meta_keeps_changes = 1, meta_has_erasure = 2, meta_forces_erasure = 4;

unsigned meta_flags(const StateMeta& meta) {
    return (meta.keeps_compacted_changes ? meta_keeps_changes : 0) |
           (meta.erasure != ErasureSchedule() ? meta_has_erasure : 0) |
           (meta.erasure.is_forced ? meta_forces_erasure : 0);
}

void read_meta_flags(crypto::CanonicalReader& in, StateMeta& meta) {
    const unsigned flags = in.number<std::uint8_t>();
    meta.keeps_compacted_changes = (flags & meta_keeps_changes) != 0;
    if ((flags & meta_has_erasure) != 0) {
        meta.erasure.height = consensus::Height(in.number<std::uint64_t>());
        meta.erasure.revision = Revision(in.number<std::uint64_t>());
        meta.erasure.fill_at = consensus::Hlc(in.number<std::uint64_t>());
        meta.erasure.next_at = consensus::Hlc(in.number<std::uint64_t>());
        meta.erasure.is_forced = (flags & meta_forces_erasure) != 0;
    }
    if (flags == 0 || flags != meta_flags(meta)) {
        in.reject();
    }
}

// Released clients verify the meta record in state proofs and backups, and reject unknown fields and records. They
// ignore all digests but the last, so LogGrowth takes the first two places of that list, under impossible heights.
constexpr std::uint64_t growth_tag = std::uint64_t{1} << 63U, regular_root_tag = UINT64_MAX - 1;

void write_meta_digests(crypto::CanonicalWriter& out, const StateMeta& meta) {
    const std::optional<LogGrowth>& growth = meta.growth;
    const bool has_root = growth && growth->regular_root;
    out.number(static_cast<std::uint16_t>(meta.digests.size() + (growth ? 1U : 0U) + (has_root ? 1U : 0U)));
    if (growth) {
        out.numbers(growth_tag | growth->counted_from.value, growth->log_bytes, growth->data_bytes,
                    growth->busy_at.packed, growth->checkpoint.value);
    }
    if (has_root) {
        out.number(regular_root_tag).digest(*growth->regular_root);
    }
    for (const auto& [height, digest] : meta.digests) {
        out.number(height.value).digest(digest);
    }
}

void read_meta_digests(crypto::CanonicalReader& in, std::size_t count, StateMeta& meta) {
    for (std::size_t i = 0; i < count; ++i) {
        const auto height = in.number<std::uint64_t>();
        const bool is_last = i + 1 == count;
        if (!is_last && i == 0 && height >= growth_tag) {
            LogGrowth& growth = meta.growth.emplace();
            growth.counted_from = Revision(height - growth_tag);
            growth.log_bytes = in.number<std::uint64_t>();
            growth.data_bytes = in.number<std::uint64_t>();
            growth.busy_at = consensus::Hlc(in.number<std::uint64_t>());
            growth.checkpoint = consensus::Height(in.number<std::uint64_t>());
        } else if (!is_last && i == 1 && meta.growth && height == regular_root_tag) {
            meta.growth->regular_root = in.digest();
        } else {
            meta.digests.emplace_back(consensus::Height(height), in.digest());
        }
    }
}

}  // namespace

std::size_t StateMeta::digests_kept() const {
    return digests_max - (growth ? 2 : 0);
}

Bytes encode_key_record(const KeyView& view) {
    crypto::CanonicalWriter out(44 + view.value.size());
    write_version(out, view);
    return out.raw(view.value).take();
}

Result<KeyView> decode_key_record(ByteView content) {
    crypto::CanonicalReader in(content);
    KeyView view{read_version(in), {}};
    view.value = in.raw(in.left());
    if (!in.finish()) {
        return fail(Errc::corrupted, "a record in the keys table is too short");
    }
    return view;
}

Revision StateMeta::before(std::uint64_t changes) const {
    const std::uint64_t own = revision.value - restored.first.value;
    return changes <= own ? revision.minus(changes) : restored.last.minus(changes - own);
}

Bytes encode_meta(const StateMeta& meta) {
    crypto::CanonicalWriter out(64 + meta.digests.size() * 40);
    out.number(state_format)
        .number(meta.height.value)
        .digest(meta.block)
        .number(meta.hlc.packed)
        .number(meta.revision.value)
        .number(meta.compacted.value)
        .number(meta.compacted_at.packed)
        .number(meta.history_bytes)
        .number(meta.history_first.revision.value)
        .number(meta.history_first.part)
        .number(meta.lease_clock_ms)
        .number(meta.leases_granted);
    write_meta_digests(out, meta);
    const ErasureSchedule& erasure = meta.erasure;
    const unsigned flags = meta_flags(meta);
    if (meta.restored != RestoredFrom{} || meta.snapshot != consensus::Hlc() || flags != 0) {
        out.number(meta.restored.last.value)
            .number(meta.restored.first.value)
            .number(meta.restored.at.packed)
            .number(meta.restored.tokens)
            .number(meta.snapshot.packed);
    }
    if (flags != 0) {
        out.number(static_cast<std::uint8_t>(flags));
    }
    if ((flags & meta_has_erasure) != 0) {
        out.numbers(erasure.height.value, erasure.revision.value, erasure.fill_at.packed, erasure.next_at.packed);
    }
    return out.take();
}

Result<StateMeta> decode_meta(ByteView content) {
    crypto::CanonicalReader in(content);
    if (const auto format = in.number<std::uint16_t>(); format != state_format) {
        return fail(Errc::corrupted, "the state is stored in format " + std::to_string(format) +
                                         ", but this release supports only format " + std::to_string(state_format));
    }
    StateMeta meta;
    meta.height = consensus::Height(in.number<std::uint64_t>());
    meta.block = in.digest();
    meta.hlc = consensus::Hlc(in.number<std::uint64_t>());
    meta.revision = Revision(in.number<std::uint64_t>());
    meta.compacted = Revision(in.number<std::uint64_t>());
    meta.compacted_at = consensus::Hlc(in.number<std::uint64_t>());
    meta.history_bytes = in.number<std::uint64_t>();
    meta.history_first.revision = Revision(in.number<std::uint64_t>());
    meta.history_first.part = in.number<std::uint32_t>();
    meta.lease_clock_ms = in.number<std::uint64_t>();
    meta.leases_granted = in.number<std::uint64_t>();
    const auto count = in.number<std::uint16_t>();
    if (count == 0 || count > digests_max) {
        return fail(Errc::corrupted, "the state's meta record is malformed");
    }
    read_meta_digests(in, count, meta);
    if (in.ok() && in.left() > 0) {
        meta.restored.last = Revision(in.number<std::uint64_t>());
        meta.restored.first = Revision(in.number<std::uint64_t>());
        meta.restored.at = consensus::Hlc(in.number<std::uint64_t>());
        meta.restored.tokens = in.number<std::uint64_t>();
        meta.snapshot = consensus::Hlc(in.number<std::uint64_t>());
    }
    if (in.ok() && in.left() > 0) {
        read_meta_flags(in, meta);
    }
    if (!in.finish() || meta.digests.back().first != meta.height) {
        return fail(Errc::corrupted, "the state's meta record is malformed");
    }
    return meta;
}

}  // namespace loyal::kvstore
