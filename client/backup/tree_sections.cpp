#include "client/backup/tree_sections.h"

#include <utility>

#include "base/limits.h"
#include "crypto/canonical.h"

namespace loyal::backup {
namespace {

// A section ends with the item that makes it reach this size.
constexpr std::size_t tree_section_bytes = std::size_t{1} << 20U;
static_assert(tree_section_bytes + 9 + limits::tree_table_key_bytes_max + limits::state_record_bytes_max <=
              section_bytes_max);

}  // namespace

Result<std::uint64_t> write_tree_sections(BackupWriter& writer, const TreeStream& stream) {
    SectionKind kind = SectionKind::tree_records;
    crypto::CanonicalWriter out(section_bytes_max);
    std::uint64_t items = 0;
    const auto end_section = [&] { return out.view().empty() ? Result<void>() : writer.add(kind, out.view()); };
    const auto begin_item = [&](SectionKind wanted) -> Result<void> {
        if (wanted != kind || out.view().size() >= tree_section_bytes) {
            TRY(end_section());
            Bytes buffer = out.take();
            buffer.clear();
            out = crypto::CanonicalWriter(std::move(buffer));
            kind = wanted;
        }
        ++items;
        return {};
    };
    const auto add_record = [&](const kvstore::StateRecord& record) {
        return begin_item(SectionKind::tree_records).transform([&] {
            out.number(std::to_underlying(record.table)).sized(record.key).sized(record.content);
        });
    };
    const auto add_version = [&](ByteView encoded) {
        return begin_item(SectionKind::versions).transform([&] { out.sized(encoded); });
    };
    TRY(stream({add_record, add_version}));
    TRY(end_section());
    return items;
}

Result<void> read_tree_section(const Section& section, const TreeVisitor& visitor) {
    if (section.kind != SectionKind::tree_records && section.kind != SectionKind::versions) {
        return fail(Errc::corrupted, "its sections are not in order");
    }
    crypto::CanonicalReader in(section.payload);
    kvstore::StateRecord record;
    do {
        if (section.kind == SectionKind::tree_records) {
            record.table = static_cast<kvstore::StateTable>(in.number<std::uint8_t>());
            const ByteView key = in.sized(limits::tree_table_key_bytes_max);
            record.key.assign(key.begin(), key.end());
        }
        const ByteView content = in.sized(limits::state_record_bytes_max);
        if (!in.ok()) {
            return fail(Errc::corrupted, "a section of its state is malformed");
        }
        if (section.kind == SectionKind::versions) {
            TRY(visitor.version(content));
        } else {
            record.content.assign(content.begin(), content.end());
            TRY(visitor.record(record));
        }
    } while (in.left() > 0);
    return {};
}

}  // namespace loyal::backup
