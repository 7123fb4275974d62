#include "config/description.h"

#include <fmt/format.h>

#include <toml++/toml.h>
#include <algorithm>
#include <set>

#include "base/files.h"
#include "config/validate.h"
#include "crypto/canonical.h"
#include "crypto/identity.h"
#include "net/ports.h"

namespace loyal::config {
namespace {

// A key listed in a description, with the names of the fields that hold the key and its signature.
struct Signatory {
    std::string_view key_field, signature_field;
    crypto::PublicKey key;
};

std::vector<Signatory> signatories_of(const Description& description) {
    std::vector<Signatory> all{{"public_key", "signature", description.key}};
    if (description.admin_key) {
        all.push_back({"admin_key", "admin_signature", *description.admin_key});
    }
    if (description.previous_key) {
        all.push_back({"previous_key", "previous_signature", *description.previous_key});
    }
    return all;
}

// Returns the bytes to sign. The cluster does not exist yet, so they contain a zero cluster ID.
Bytes description_bytes(const Description& description) {
    const consensus::Address at = description.address.value_or(consensus::Address());
    crypto::CanonicalWriter out;
    out.sized(view_of(description.name)).raw(description.key.bytes);
    out.sized(view_of(at.host)).numbers(at.peer_port, at.client_port, at.http_port);
    for (const auto& key : {description.admin_key, description.previous_key}) {
        out.sized(key ? ByteView(key->bytes) : ByteView());
    }
    out.raw(description.nonce);
    return consensus::signed_bytes({}, consensus::SignDomain::description, out.view());
}

Result<void> check_dialled_host(const std::string& host) {
    if (!is_valid_host(host) || host.contains('%') || host == "0.0.0.0" || host == "::" ||
        (host.contains(':') && !net::is_address(host))) {
        return invalid(
            fmt::format("\"{}\" is not an address that other machines can connect to; use a host name or IP address, "
                        "without port or brackets",
                        host));
    }
    return {};
}

Result<void> check_description(const Description& description) {
    if (!crypto::is_valid_key_name(description.name)) {
        return invalid(
            "invalid name: use 1 to 64 letters, digits, dots, dashes and underscores, beginning with a letter or "
            "digit");
    }
    if (const auto& at = description.address) {
        TRY(check_dialled_host(at->host));
        if (std::set<std::uint16_t>{0, at->peer_port, at->client_port, at->http_port}.size() != 4) {
            return invalid("a replica needs three different ports");
        }
    }
    std::set<crypto::PublicKey> keys;
    for (const Signatory& signatory : signatories_of(description)) {
        if (!crypto::is_valid_public_key(signatory.key)) {
            return invalid(fmt::format("{}: not an Ed25519 public key", signatory.key_field));
        }
        if (!keys.insert(signatory.key).second) {
            return invalid(
                fmt::format("{}: the same key appears in another field; each needs its own key", signatory.key_field));
        }
    }
    return {};
}

// Removes each field from the table as it is read, so any field left at the end is unknown.
class DescriptionReader {
 public:
    explicit DescriptionReader(toml::table table) : table_(std::move(table)) {}

    [[nodiscard]] Result<Description> read() {
        Description description;
        description.name = TRY(take<std::string>("name"));
        description.key = TRY(key("public_key"));
        description.nonce = TRY(bytes<16>("nonce"));
        if (table_.contains("host")) {
            consensus::Address& at = description.address.emplace();
            at.host = TRY(take<std::string>("host"));
            at.peer_port = TRY(port("peer_port"));
            at.client_port = TRY(port("client_port"));
            at.http_port = TRY(port("http_port"));
        }
        if (table_.contains("admin_key")) {
            description.admin_key = TRY(key("admin_key"));
        }
        if (table_.contains("previous_key")) {
            description.previous_key = TRY(key("previous_key"));
        }
        for (const Signatory& signatory : signatories_of(description)) {
            const crypto::Signature signature{TRY(bytes<64>(signatory.signature_field))};
            if (!crypto::Ed25519Verifier().verify(signatory.key, description_bytes(description), signature)) {
                return invalid(
                    fmt::format("the signature does not match {}, so the file was modified", signatory.key_field));
            }
        }
        if (!table_.empty()) {
            return invalid(fmt::format("line {}: no such field", table_.cbegin()->second.source().begin.line));
        }
        TRY(check_description(description));
        return description;
    }

 private:
    template <class T>
    [[nodiscard]] Result<T> take(std::string_view field) {
        const std::optional<T> value = table_[field].value_exact<T>();
        if (!value) {
            return invalid(
                fmt::format("{}: the field is {}", field, table_.contains(field) ? "of the wrong type" : "missing"));
        }
        table_.erase(field);
        return *value;
    }

    template <std::size_t size>
    [[nodiscard]] Result<std::array<std::uint8_t, size>> bytes(std::string_view field) {
        const auto decoded = crypto::from_base64(TRY(take<std::string>(field)));
        if (!decoded || decoded->size() != size) {
            return invalid(fmt::format("{}: expected {} bytes in base64", field, size));
        }
        std::array<std::uint8_t, size> out{};
        std::ranges::copy(*decoded, out.begin());
        return out;
    }

    [[nodiscard]] Result<crypto::PublicKey> key(std::string_view field) {
        return bytes<32>(field).transform([](const auto& read) { return crypto::PublicKey{read}; });
    }

    [[nodiscard]] Result<std::uint16_t> port(std::string_view field) {
        const std::int64_t number = TRY(take<std::int64_t>(field));
        if (number < 1 || number > UINT16_MAX) {
            return invalid(fmt::format("{}: {} is not a port; expected 1 to 65535", field, number));
        }
        return static_cast<std::uint16_t>(number);
    }

    toml::table table_;
};

}  // namespace

Result<std::string> sign_description(const Description& description, std::span<const crypto::Signer* const> signers) {
    TRY(check_description(description));
    std::string text = fmt::format(
        "# The public description of a LoyalKV {}. It holds no secret, and is signed: it cannot be edited.\n"
        "name = \"{}\"\n",
        description.is_client() ? "client" : "replica", description.name);
    if (const auto& at = description.address) {
        text += fmt::format("host = \"{}\"\npeer_port = {}\nclient_port = {}\nhttp_port = {}\n", at->host,
                            at->peer_port, at->client_port, at->http_port);
    }
    text += fmt::format("nonce = \"{}\"\n", crypto::to_base64(description.nonce));
    for (const Signatory& signatory : signatories_of(description)) {
        const auto signer =
            std::ranges::find_if(signers, [&](const auto* each) { return each->public_key() == signatory.key; });
        if (signer == signers.end()) {
            return fail(Errc::internal, fmt::format("the private key for {} is missing", signatory.key_field));
        }
        const crypto::Signature signature = TRY((*signer)->try_sign(description_bytes(description)));
        text += fmt::format("{} = \"{}\"\n{} = \"{}\"\n", signatory.key_field, crypto::to_base64(signatory.key.bytes),
                            signatory.signature_field, crypto::to_base64(signature.bytes));
    }
    return text;
}

Result<Description> parse_description(std::string_view text) {
    if (text.size() > description_bytes_max) {
        return invalid(fmt::format("larger than {} bytes", description_bytes_max));
    }
    try {
        return DescriptionReader(toml::parse(text)).read();
    } catch (const toml::parse_error& error) {  // Its text would quote the file, which may be a private key.
        return invalid(fmt::format("line {}: not TOML", error.source().begin.line));
    }
}

Result<Description> load_description(const std::filesystem::path& path) {
    Bytes text(description_bytes_max);
    text.resize(TRY(read_file(path, text, Secrecy::open_to_all)));
    auto description = parse_description(text_of(text));
    if (!description) {
        return invalid(fmt::format("{}: {}; use the public description exactly as `loyal key` wrote it", path.string(),
                                   description.error().message));
    }
    return description;
}

Result<consensus::Address> address_at(const std::string& host, std::uint16_t base_port) {
    TRY(check_dialled_host(host));
    if (base_port == 0) {
        const auto ports = TRY(net::find_free_ports(std::vector<std::string>(3, listen_of(host))));
        return consensus::Address{host, ports[0], ports[1], ports[2]};
    }
    if (base_port > UINT16_MAX - net::http_port_offset) {
        return invalid(
            fmt::format("--base-port: {} is too high for the client and HTTP ports that follow it; use at most {}",
                        base_port, UINT16_MAX - net::http_port_offset));
    }
    return consensus::Address{host, base_port, static_cast<std::uint16_t>(base_port + net::client_port_offset),
                              static_cast<std::uint16_t>(base_port + net::http_port_offset)};
}

}  // namespace loyal::config
