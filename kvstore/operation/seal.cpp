#include "kvstore/operation/seal.h"

#include <algorithm>
#include <utility>

#include "crypto/canonical.h"
#include "kvstore/operation/operation_codec.h"

namespace loyal::kvstore {
namespace {

constexpr std::uint8_t seal_separator = 0;  // Ends the client's name, which cannot contain this byte.

}  // namespace

void append_author(Bytes& out, std::string_view name, const Seal& seal) {
    crypto::CanonicalWriter writer(std::move(out));
    writer.raw(view_of(name));
    if (seal.flags != 0 || !seal.organization.empty()) {
        write_short(writer.numbers(seal_separator, seal.flags), view_of(seal.organization));
    }
    if (seal.has(seal_creator_only | seal_system)) {
        writer.raw(seal.client.bytes);
    }
    if (seal.has(seal_approved)) {
        writer.number(static_cast<std::uint8_t>(seal.approvers.size()));
        for (const std::string& approver : seal.approvers) {
            write_short(writer, view_of(approver));
        }
    }
    out = writer.take();
}

std::string_view author_name(ByteView author) {
    const std::string_view text = text_of(author);
    return text.substr(0, text.find(static_cast<char>(seal_separator)));
}

Seal seal_in(ByteView author) {
    crypto::CanonicalReader in(author);
    (void)in.raw(author_name(author).size() + 1);
    Seal seal{in.number<std::uint8_t>(), string_of(read_short(in))};
    if (seal.has(seal_creator_only | seal_system)) {
        std::ranges::copy(in.raw(seal.client.bytes.size()), seal.client.bytes.begin());
    }
    for (auto left = seal.has(seal_approved) ? in.number<std::uint8_t>() : 0; left > 0 && in.ok(); --left) {
        seal.approvers.push_back(string_of(read_short(in)));
    }
    return in.finish() && seal.flags < 2 * seal_system ? seal : Seal();
}

std::string rule_names(std::uint8_t flags) {
    std::string names;
    for (const auto& [flag, name] :
         {std::pair(seal_write_once, "write-once"), std::pair(seal_creator_only, "creator-only"),
          std::pair(seal_approved, "approved")}) {
        if ((flags & flag) != 0) {
            names.append(names.empty() ? "" : ", ").append(name);
        }
    }
    return names;
}

}  // namespace loyal::kvstore
