#include "config/description.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "config/assemble.h"
#include "crypto/identity.h"

namespace loyal::config {
namespace {

class MemberDescriptionFile : public testing::Test {
 protected:
    [[nodiscard]] static crypto::Identity key_of(std::uint8_t seed) {
        crypto::initialize();
        return crypto::Identity::from_seed({seed});
    }
    [[nodiscard]] static Description party(std::uint8_t number) {
        const std::string name = "org-" + std::to_string(number);
        return {name,
                key_of(number).public_key(),
                address_at(name + ".example", 7400).value(),
                key_of(static_cast<std::uint8_t>(number + 100)).public_key(),
                {number}};
    }
    [[nodiscard]] Result<std::string> sign(const Description& description) const {
        return sign_description(description, std::array<const crypto::Signer*, 2>{&admin_, &own_});
    }

    const crypto::Identity own_ = key_of(1), admin_ = key_of(101);
};

TEST_F(MemberDescriptionFile, a_signed_member_description_file_is_parsed_back_unchanged) {
    const Description written = party(1), read = parse_description(sign(written).value()).value();
    EXPECT_EQ(std::tie(read.name, read.key, read.address, read.admin_key, read.nonce),
              std::tie(written.name, written.key, written.address, written.admin_key, written.nonce));
    EXPECT_TRUE(parse_description(sign({"alice", own_.public_key(), {}, {}}).value())->is_client());
    const auto next = parse_description(sign({"1", own_.public_key(), {}, {}, {}, admin_.public_key()}).value());
    EXPECT_EQ(next->previous_key, admin_.public_key());
    EXPECT_FALSE(next->is_client());
}

TEST_F(MemberDescriptionFile, a_signed_member_description_file_with_a_missing_line_or_flipped_bit_is_rejected) {
    const std::string text = sign(party(1)).value();
    for (std::size_t at = text.find('\n') + 1; at < text.size(); ++at) {
        std::string changed = text;
        changed[at] = static_cast<char>(changed[at] ^ 1);
        EXPECT_FALSE(parse_description(changed)) << changed;
        EXPECT_FALSE(text[at - 1] == '\n' && parse_description(text.substr(0, at) + "#" + text.substr(at)));
    }
    EXPECT_FALSE(parse_description(text.substr(0, text.find("admin_key"))));
    EXPECT_FALSE(parse_description(text + "rights = 7\n"));
    EXPECT_TRUE(parse_description(text + "# sent by mail\r\n"));
    EXPECT_FALSE(parse_description(text + std::string(description_bytes_max, '\n')));
}

TEST_F(MemberDescriptionFile, a_member_description_file_cannot_be_created_with_a_mismatched_key_or_an_invalid_address) {
    EXPECT_FALSE(sign(party(2)));
    EXPECT_FALSE(sign({"a\"b", own_.public_key(), {}, {}}));
    EXPECT_FALSE(sign({"a", own_.public_key(), consensus::Address{"h", 1, 1, 2}, {}}));
    EXPECT_FALSE(sign({"a", own_.public_key(), consensus::Address{"h", 1, 2, 3}, own_.public_key()}));
    for (const char* host : {"", "::", "0.0.0.0", "h:7400", "[::1]", "fe80::1%eth0", "a b"}) {
        EXPECT_FALSE(address_at(host, 7400)) << host;
    }
    EXPECT_EQ(address_at("::1", 65335)->http_port, 65535);
    EXPECT_FALSE(address_at("::1", 65336));
}

TEST_F(MemberDescriptionFile, the_id_of_a_cluster_built_from_member_description_files_depends_on_their_nonces) {
    Parties parties{{party(1), party(2), party(3), party(4)}, {}, {}};
    const Cluster cluster = assemble_cluster(parties, {}).value();
    EXPECT_EQ(cluster.approvals, 3);
    EXPECT_EQ(parse_cluster(render_cluster(cluster), "cluster.toml")->replica(2)->name, "org-3");
    parties.replicas[3].nonce[15] = 1;
    EXPECT_NE(assemble_cluster(parties, {})->cluster_id, cluster.cluster_id);
    for (Description& each : parties.replicas) {
        each.admin_key.reset();
    }
    EXPECT_THAT(assemble_cluster(parties, {}).error().message, testing::HasSubstr("0 admin keys"));
}

}  // namespace
}  // namespace loyal::config
