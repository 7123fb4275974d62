#include "client/proof/evidence_file.h"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "base/files.h"
#include "base/limits.h"
#include "base/nesting.h"
#include "base/text/numbers.h"
#include "consensus/evidence_parts.h"
#include "crypto/identity.h"

namespace loyal::proof {

using Json = nlohmann::ordered_json;
using consensus::Evidence;
using consensus::EvidenceKind;

namespace {

// Large enough for evidence in hexadecimal plus thousands of epoch-change certificates.
constexpr std::uintmax_t file_bytes_max = 2 * limits::evidence_bytes_max + (std::uintmax_t{48} << 20U);
constexpr JsonBounds evidence_bounds{.depth = 8, .members = 64, .values = 256};  // The file is one flat object.
constexpr std::uint8_t evidence_kinds = 7;

std::unexpected<Error> altered(std::string message) {
    return fail(Errc::unauthentic, std::move(message));
}

Result<Bytes> hex_field(const Json& document, const char* name) {
    const auto& text = document[name].get_ref<const std::string&>();
    if (text.size() % 2 != 0) {
        return altered(fmt::format("{}: odd number of hexadecimal digits; each byte needs two", name));
    }
    Bytes bytes(text.size() / 2);
    if (!parse_hex(text, bytes)) {
        return altered(fmt::format("{}: character {} is not a hexadecimal digit", name,
                                   text.find_first_not_of("0123456789abcdefABCDEF") + 1));
    }
    return bytes;
}

std::optional<EvidenceKind> kind_of(const std::string& name) {
    for (std::uint8_t i = 1; i <= evidence_kinds; ++i) {
        if (name == consensus::name_of(static_cast<EvidenceKind>(i))) {
            return static_cast<EvidenceKind>(i);
        }
    }
    return std::nullopt;
}

// ---- Human-readable output

std::string text_of_block(const consensus::BlockRef& block) {
    return fmt::format("height {}, {}", block.height.value, block.id.hex());
}

ShownStatement show(const consensus::MessageVerifier& verifier, const consensus::Header& header, std::string title) {
    return {std::move(title),
            {{"view", std::to_string(header.view.value)},
             {"height", std::to_string(header.height.value)},
             {"block", consensus::header_id(verifier.membership().context, header).hex()},
             {"parent", header.parent.hex()},
             {"body_root", header.body_root.hex()},
             {"body_bytes", std::to_string(header.body_bytes)},
             {"envelopes", std::to_string(header.envelopes)},
             {"hlc", fmt::format("{}.{}", header.hlc.wall_ms(), header.hlc.counter())},
             {"executed_digest", fmt::format("height {}, {}", header.executed.value, header.executed_digest.hex())},
             {"flags", std::to_string(header.flags)}}};
}

ShownStatement show(const consensus::Membership& members, const consensus::Vote& vote) {
    return {"vote",
            {{"view", std::to_string(vote.view.value)},
             {"voter", std::to_string(members.id_of(vote.voter))},
             {"prepare_head", text_of_block(vote.prep)},
             {"commit_head", vote.has_commit() ? text_of_block(vote.com) : "none"}}};
}

ShownStatement show(const consensus::Membership& members, const consensus::ViewChange& change) {
    const std::string lock = change.lock.view.is_genesis()
                                 ? std::string("none (genesis)")
                                 : fmt::format("view {}, {}", change.lock.view.value, text_of_block(change.lock.block));
    return {"view change",
            {{"new_view", std::to_string(change.new_view.value)},
             {"voter", std::to_string(members.id_of(change.voter))},
             {"lock", lock},
             {"last_prepared",
              fmt::format("view {}, {}", change.last_prep.view.value, text_of_block(change.last_prep.block))}}};
}

ShownStatement show(const consensus::Membership& members, const consensus::NewView& message) {
    ShownStatement shown{
        "new view",
        {{"view", std::to_string(message.view.value)},
         {"leader", std::to_string(members.id_of(message.leader))},
         {"base", fmt::format("view {}, {}", message.base.view.value, text_of_block(message.base.block))}}};
    for (std::size_t i = 0; i < message.view_changes.size(); ++i) {
        const consensus::ViewChange& change = message.view_changes[i];
        shown.fields.emplace_back(
            fmt::format("view_change_{}", i),
            fmt::format("of replica {} for view {}: lock of view {}, {}", members.id_of(change.voter),
                        change.new_view.value, change.lock.view.value, text_of_block(change.lock.block)));
    }
    return shown;
}

std::string fault_of_body(const consensus::MessageVerifier& verifier, const consensus::SignedHeader& statement,
                          const Bytes& body) {
    const auto block = consensus::make_block(verifier.membership().context, statement.header, statement.signature,
                                             std::make_shared<const Bytes>(body));
    if (!block) {
        return block.error().message;
    }
    for (std::size_t i = 0; i < (*block)->envelopes.size(); ++i) {
        if (const auto authentic = verifier.check_authentic((*block)->envelopes[i]); !authentic) {
            return fmt::format("envelope {}: {}", i, authentic.error().message);
        }
    }
    return "none";
}

}  // namespace

Json evidence_document(const Charge& charge) {
    const auto& [evidence, members] = charge;
    Json document{{"format", members.handovers.empty() ? "loyalkv-evidence-1" : "loyalkv-evidence-2"},
                  {"cluster_id", members.context.cluster_id.hex()},
                  {"id", consensus::evidence_id(evidence).hex()},
                  {"kind", consensus::name_of(evidence.kind)},
                  {"culprit", charge.culprit()},
                  {"first", to_hex(evidence.first)},
                  {"second", to_hex(evidence.second)},
                  {"path", to_hex(evidence.path)}};
    if (!members.handovers.empty()) {
        document["epoch"] = members.epoch().value;
        document["place"] = evidence.culprit.value;
        document["handovers"] = to_hex(members.epoch_certificates_from({}));
    }
    return document;
}

Result<Evidence> evidence_of_json(const Json& document) {
    const auto is_text = [&](const char* name) {
        return document.is_object() && document.contains(name) && document[name].is_string();
    };
    for (const char* name : {"kind", "first", "second", "path"}) {
        if (!is_text(name)) {
            return fail(Errc::invalid_argument,
                        fmt::format("not valid evidence: the field \"{}\" is missing or is not a string", name));
        }
    }
    const char* index_field = document.contains("place") ? "place" : "culprit";
    if (!document.contains(index_field) || !document[index_field].is_number_unsigned()) {
        return fail(
            Errc::invalid_argument,
            fmt::format("not valid evidence: the field \"{}\" is missing or is not an unsigned integer", index_field));
    }
    const auto kind = kind_of(document["kind"].get<std::string>());
    const auto culprit = document[index_field].get<std::uint64_t>();
    if (!kind) {
        return altered(fmt::format("unknown evidence kind; expected E1 to E{}", evidence_kinds));
    }
    if (culprit >= limits::replicas_max) {
        return altered(fmt::format("\"{}\" is {}, but a replica index must be less than {}", index_field, culprit,
                                   limits::replicas_max));
    }
    Evidence evidence{*kind, consensus::ReplicaIndex(static_cast<std::uint16_t>(culprit)), {}, {}, {}};
    evidence.first = TRY(hex_field(document, "first"));
    evidence.second = TRY(hex_field(document, "second"));
    evidence.path = TRY(hex_field(document, "path"));
    if (const auto sound = consensus::decode_evidence(consensus::encode_evidence(evidence)); !sound) {
        return altered(sound.error().message);
    }
    return evidence;
}

Result<Charge> verify_evidence_file(const std::filesystem::path& path, const consensus::Membership& known) {
    std::error_code error;
    const std::uintmax_t whole = std::filesystem::file_size(path, error);
    Bytes buffer(error ? 0 : std::min(whole, file_bytes_max));
    const std::size_t size = TRY(read_file(path, buffer, Secrecy::open_to_all));
    const Json document =
        Json::parse(bounded_json(text_of(ByteView(buffer).first(size)), evidence_bounds), nullptr, false);
    if (document.is_discarded() || !document.is_object() || !document.contains("format")) {
        return fail(Errc::invalid_argument,
                    fmt::format("{}: not an evidence file; `loyal evidence save` writes one", path.string()));
    }
    Result<Evidence> evidence = evidence_of_json(document);
    if (!evidence) {
        return fail(evidence.error().code, fmt::format("{}: {}", path.string(), evidence.error().message));
    }
    if (document.contains("cluster_id") && document["cluster_id"] != known.context.cluster_id.hex()) {
        return altered(fmt::format(
            "{}: the evidence belongs to another cluster; give that cluster's file with --cluster", path.string()));
    }
    const bool carries = document.contains("handovers") && document["handovers"].is_string();
    const Bytes epoch_certificates = carries ? hex_field(document, "handovers").value_or(Bytes()) : Bytes();
    const crypto::Ed25519Verifier signatures;
    auto members = consensus::carried_epoch(known, signatures, epoch_certificates);
    if (!members) {
        return altered(fmt::format("{}: {}", path.string(), members.error().message));
    }
    Charge charge{std::move(*evidence), std::move(*members)};
    // The file must have exactly the fields that we would write, in any order.
    if (nlohmann::json(document) != nlohmann::json(evidence_document(charge))) {
        return altered(fmt::format("{}: the ID or another field was changed after `loyal evidence save` wrote the file",
                                   path.string()));
    }
    if (const auto proven = consensus::check_evidence({charge.members, signatures}, charge.evidence); !proven) {
        return altered(fmt::format("{}: invalid evidence: {}", path.string(), proven.error().message));
    }
    return charge;
}

Result<void> write_evidence_file(const std::filesystem::path& path, const Charge& charge) {
    const std::string text = evidence_document(charge).dump(2) + "\n";
    return write_new_file(path, view_of(text), 0600);
}

std::vector<ShownStatement> statements_of(const Charge& charge) {
    const auto& [evidence, members] = charge;
    const crypto::Ed25519Verifier signatures;
    const consensus::MessageVerifier verifier(members, signatures);
    std::vector<ShownStatement> shown;
    const auto header = [&](const Bytes& bytes) {
        if (const auto statement = consensus::read_signed_header(bytes)) {
            shown.push_back(show(verifier, statement->header, "signed block header"));
        }
    };
    switch (evidence.kind) {
        case EvidenceKind::two_proposals:
            header(evidence.first);
            header(evidence.second);
            break;
        case EvidenceKind::bad_proposal:
            header(evidence.first);
            if (const auto statement = consensus::read_signed_header(evidence.first)) {
                shown.push_back({"body",
                                 {{"body_root", consensus::body_root_of(evidence.second).hex()},
                                  {"body_bytes", std::to_string(evidence.second.size())},
                                  {"fault", fault_of_body(verifier, *statement, evidence.second)}}});
            }
            break;
        default:
            for (const Bytes* bytes : {&evidence.first, &evidence.second}) {
                if (const auto vote = consensus::decode_vote(*bytes)) {
                    shown.push_back(show(members, *vote));
                } else if (const auto change = consensus::decode_view_change(*bytes)) {
                    shown.push_back(show(members, *change));
                } else if (const auto message = consensus::decode_new_view(*bytes)) {
                    shown.push_back(show(members, *message));
                }
            }
    }
    if (const auto path = consensus::read_path(evidence.path)) {
        for (const consensus::Header& each : *path) {
            shown.push_back(show(verifier, each, "header between the two"));
        }
    }
    return shown;
}

}  // namespace loyal::proof
