// Reads and writes the identity file of a data directory, DATA/birth. Its format is:
//
//   loyal-birth 1
//   cluster: <cluster id, hex>
//   replica: 0
//   rules: 5                  (cluster feature version, see directory_feature_version.h; absent if 0)
//   checksum: <hex of H("birthfile", all lines above)>
//
// A replica that joined as a learner has version 2, with `key: <its public key, base64>` instead of `replica:`.
#include <algorithm>
#include <array>

#include "base/files.h"
#include "base/text/numbers.h"
#include "config/cluster.h"
#include "config/data_directory.h"
#include "config/directory_feature_version.h"
#include "consensus/messages.h"
#include "crypto/identity.h"

namespace loyal::config {
namespace {

constexpr std::string_view birth_name = "birth";
constexpr std::string_view checksum_tag = "birthfile";
constexpr std::size_t birth_bytes_max = 512;

struct BirthRecord {
    DataDirIdentity birth;
    std::uint8_t feature_version = 0;
};

std::string render_birth(const DataDirIdentity& birth, std::uint8_t feature_version = 0) {
    const bool joined = birth.joined_with != crypto::PublicKey();
    std::string text = std::string("loyal-birth ") + (joined ? "2" : "1") + "\ncluster: " + birth.cluster_id.hex() +
                       (joined ? "\nkey: " + crypto::to_base64(birth.joined_with.bytes)
                               : "\nreplica: " + std::to_string(birth.replica)) +
                       (feature_version > 0 ? "\nrules: " + std::to_string(feature_version) : "") + "\n";
    const auto checksum = crypto::digest_of(checksum_tag, view_of(text)).hex();
    return text.append("checksum: ").append(checksum).append("\n");
}

std::string_view field_of(std::string_view text, const std::string& name) {
    const auto label = text.find("\n" + name + ": ");
    const std::string_view rest = label == std::string_view::npos ? "" : text.substr(label + name.size() + 3);
    return rest.substr(0, rest.find('\n'));
}

// The format is canonical, so rendering the parsed values again and comparing the text detects every error.
std::optional<BirthRecord> parse_birth(std::string_view text) {
    DataDirIdentity birth;
    (void)parse_hex(field_of(text, "cluster"), birth.cluster_id.bytes);
    birth.replica = parse_number<std::uint16_t>(field_of(text, "replica")).value_or(0);
    if (const auto key = crypto::from_base64(field_of(text, "key"));
        key && key->size() == birth.joined_with.bytes.size()) {
        std::ranges::copy(*key, birth.joined_with.bytes.begin());
    }
    const std::uint8_t feature_version = parse_number<std::uint8_t>(field_of(text, "rules")).value_or(0);
    return render_birth(birth, feature_version) == text ? std::optional(BirthRecord{birth, feature_version})
                                                        : std::nullopt;
}

Result<BirthRecord> read_birth_record(const std::filesystem::path& data) {
    std::array<std::uint8_t, birth_bytes_max> buffer{};
    const auto path = data / birth_name;
    const std::size_t size = TRY(read_file(path, buffer, Secrecy::open_to_all));
    const auto record = parse_birth(text_of(ByteView(buffer).first(size)));
    return record ? Result<BirthRecord>(*record)
                  : fail(Errc::corrupted, path.string() + " is corrupt: its checksum does not match");
}

std::string owner_in(const DataDirIdentity& birth) {
    return birth.joined_with == crypto::PublicKey()
               ? "replica " + std::to_string(birth.replica)
               : "the replica with key " + to_hex(ByteView(birth.joined_with.bytes).first(8));
}

}  // namespace

Result<void> write_birth_file(const std::filesystem::path& data, const DataDirIdentity& birth,
                              std::uint8_t feature_version) {
    remove_temporary_files_of(data / birth_name);
    return write_new_file(data / birth_name, view_of(render_birth(birth, feature_version)), 0600);
}

std::uint8_t initial_directory_feature_version(const Cluster& cluster) {
    const bool is_tree = cluster.first_state_format() == consensus::StateFormat::tree;
    return is_tree ? consensus::feature_version_newest : std::uint8_t{0};
}

Result<void> write_birth(const std::filesystem::path& data, const DataDirIdentity& birth,
                         std::uint8_t feature_version) {
    std::error_code error;
    if (!std::filesystem::exists(std::filesystem::symlink_status(data, error))) {
        TRY(make_directory(data, 0700));
        TRY(sync_directory_of(data));
    } else if (!is_unused_directory(data)) {
        return fail(Errc::conflict, "cannot initialize " + data.string() + ": it is not an empty directory");
    }
    return write_birth_file(data, birth, feature_version);
}

Result<DataDirIdentity> read_birth(const std::filesystem::path& data) {
    const BirthRecord record = TRY(read_birth_record(data));
    return record.birth;
}

Result<std::uint8_t> read_directory_feature_version(const std::filesystem::path& data) {
    const BirthRecord record = TRY(read_birth_record(data));
    return record.feature_version;
}

Result<void> raise_directory_feature_version(const std::filesystem::path& data, std::uint8_t feature_version) {
    const BirthRecord record = TRY(read_birth_record(data));
    return feature_version <= record.feature_version
               ? Result<void>()
               : replace_file(data / birth_name, view_of(render_birth(record.birth, feature_version)), 0600);
}

Result<void> check_birth(const std::filesystem::path& data, const DataDirIdentity& expected) {
    const auto birth = read_birth(data);
    if (!birth && birth.error().code == Errc::not_found) {
        return fail(Errc::not_found, data.string() + " has no identity file (birth): the data directory of " +
                                         owner_in(expected) + " was never initialized here, or its disk was lost");
    }
    if (render_birth(TRY(birth)) != render_birth(expected)) {
        return fail(Errc::conflict, data.string() + " belongs to another cluster or replica, not to " +
                                        owner_in(expected) + " of cluster " + expected.cluster_id.short_hex() +
                                        "; check the path of the data directory");
    }
    return {};
}

}  // namespace loyal::config
