#include "config/epochs.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/read.hpp>
#include <boost/asio/write.hpp>
#include <thread>

#include "crypto/canonical.h"
#include "net/epoch_fetcher.h"
#include "tests/unit/base/temporary_directory.h"
#include "tests/unit/config/sample_cluster.h"

namespace loyal::config {
namespace {

using consensus::Epoch;

// In the crash fault model approvals are all that a handover needs.
Cluster founded_cluster() {
    crypto::initialize();
    Cluster cluster = test::sample_cluster();
    cluster.fault_model = consensus::FaultModel::crash;
    cluster.cluster_id = compute_cluster_id(cluster);
    return cluster;
}

Cluster changed(const Cluster& cluster, const std::function<void(consensus::Configuration&)>& change) {
    std::array<std::uint8_t, 32> seed{};
    seed.fill(102);
    const auto admin = crypto::Identity::from_seed(seed);
    consensus::Membership next = cluster.membership();
    consensus::EpochCertificate epoch_certificate;
    epoch_certificate.decision.roster = next.configuration().successor();
    change(epoch_certificate.decision.roster);
    epoch_certificate.decision.approvals.push_back(
        {admin.public_key(),
         admin.sign(consensus::approval_bytes(cluster.cluster_id, epoch_certificate.decision.roster.id()))});
    epoch_certificate.last.view = consensus::first_view_of(next.epoch());
    epoch_certificate.last.height = next.first_block().height.plus(10);
    epoch_certificate.last.flags = consensus::flag_last | consensus::flag_empty;
    epoch_certificate.last.body_root = epoch_certificate.decision.id();
    next.enter(std::make_shared<const consensus::EpochCertificate>(epoch_certificate));
    return with_epoch_certificates(cluster, next.epoch_certificates_from({})).value();
}

// Replica 1 has gone, and 4 has come.
Cluster later_cluster() {
    return changed(founded_cluster(), [](consensus::Configuration& configuration) {
        configuration.members.erase(configuration.members.begin() + 1);
        configuration.members.push_back(
            {configuration.unused_number++, "org-e", test::key_of(9), {"e.example", 1, 2, 3}});
        configuration.window = 16;
    });
}

TEST(MembershipEpochConfig, after_a_membership_change_replicas_are_found_by_id_and_remaining_ones_keep_their_address) {
    const Cluster now = later_cluster();
    EXPECT_EQ(now.replica(1), nullptr);
    EXPECT_EQ(now.replica(2), &now.replicas[1]);
    EXPECT_EQ(now.replica(2)->peer_port, 7402);
    EXPECT_EQ(now.replica(4)->advertise, "e.example");
    EXPECT_EQ(now.replica(4)->listen, "::");
    EXPECT_EQ(now.data_path(4).filename(), "org-e");
    EXPECT_EQ(now.window, 16U);
    EXPECT_EQ(now.founded().window, 8U);
}

TEST(MembershipEpochConfig, a_cluster_file_exported_after_a_membership_change_only_appends_epoch_change_certificates) {
    const std::string first = render_cluster(founded_cluster()), text = render_cluster(later_cluster());
    EXPECT_TRUE(text.starts_with(first));
    const auto read = parse_cluster(text, "now.toml");
    ASSERT_TRUE(read) << read.error().message;
    EXPECT_EQ(read->membership().configuration(), later_cluster().membership().configuration());
    EXPECT_EQ(render_cluster(*read), text);

    std::string forged = text;
    char& sign = forged[forged.size() - 60];  // of the approval
    sign = sign == 'A' ? 'B' : 'A';
    const auto refused = parse_cluster(forged, "now.toml");
    ASSERT_FALSE(refused);
    EXPECT_THAT(refused.error().message, testing::HasSubstr("[members] handovers"));
}

TEST(MembershipEpochConfig, any_changed_or_missing_byte_of_the_epoch_file_is_rejected) {
    const loyal::test::TemporaryDirectory directory;
    const Cluster first = founded_cluster();
    EXPECT_EQ(with_epochs_of(first, directory / "epochs").error().code, Errc::not_found);
    ASSERT_TRUE(write_epochs(directory / "epochs", later_cluster().membership()));
    EXPECT_EQ(with_epochs_of(first, directory / "epochs")->membership().epoch(), Epoch(1));
    EXPECT_EQ(with_epochs_of(test::sample_cluster(), directory / "epochs").error().code, Errc::corrupted);

    const std::string whole = loyal::test::read_text(directory / "epochs");
    for (std::size_t at = 0; at < whole.size(); at += 7) {
        std::string flipped = whole;
        flipped[at] = static_cast<char>(flipped[at] ^ 1);
        for (const std::string& damaged : {flipped, whole.substr(0, at)}) {
            loyal::test::write_text(directory / "epochs", damaged);
            EXPECT_EQ(with_epochs_of(first, directory / "epochs").error().code, Errc::corrupted) << at;
        }
    }
}

TEST(MembershipEpochConfig, the_cached_cluster_membership_is_never_replaced_by_that_of_an_older_epoch) {
    const loyal::test::TemporaryDirectory directory;
    Cluster first = founded_cluster();
    first.directory = directory.path();
    EXPECT_EQ(ms_since_epochs_cached(first), 0U);
    EXPECT_TRUE(check_epoch_cache(first));
    EXPECT_TRUE(std::filesystem::is_empty(directory.path()));
    EXPECT_TRUE(cache_epochs(in_epoch(first, later_cluster().membership())));
    EXPECT_TRUE(cache_epochs(first));
    EXPECT_EQ(with_cached_epochs(first).membership().epoch(), Epoch(1));
    EXPECT_GT(ms_since_epochs_cached(first), 0U);
}

// What a scout makes of a server that answers its question with these bytes.
Result<net::EpochAnswer> scout_with(const std::function<Bytes(const net::EpochQuery&)>& answer,
                                    const net::EpochQuery& asked) {
    namespace asio = boost::asio;
    asio::io_context loop, servers_loop;
    asio::ip::tcp::acceptor door(servers_loop, {asio::ip::address_v4::loopback(), 0});
    const std::uint16_t port = door.local_endpoint().port();
    const std::jthread server([&] {
        auto socket = door.accept();
        Bytes frame(4 + 1 + 32 + 4 + 2);
        asio::read(socket, asio::buffer(frame));
        boost::system::error_code closed;
        asio::write(socket, asio::buffer(answer(net::decode_epoch_query(ByteView(frame).subspan(5)).value())), closed);
    });
    Result<net::EpochAnswer> got = fail(Errc::internal, "it was not told");
    net::EpochFetcher scout;
    scout.fetch(loop, "127.0.0.1", port, asked, 60'000, [&got](const Result<net::EpochAnswer>& told) { got = told; });
    loop.run();
    return got;
}

Bytes honest_answer(const net::EpochQuery& question) {
    crypto::CanonicalWriter frame;
    frame.number(std::uint8_t{3}).raw(net::answer_epoch_query(question, later_cluster().membership(), test::key_of(1)));
    return crypto::CanonicalWriter().sized(frame.view()).take();
}

TEST(EpochFetcher, fetches_the_missing_epoch_change_certificates) {
    const Cluster first = founded_cluster();
    const auto answer = scout_with(honest_answer, {first.cluster_id, Epoch(0)});
    ASSERT_TRUE(answer) << answer.error().message;
    EXPECT_EQ(answer->key, test::key_of(1));
    EXPECT_EQ(answer->epoch, Epoch(1));
    EXPECT_EQ(with_epoch_certificates(first, answer->epoch_certificates)->replicas.back().id, 4);
    EXPECT_THAT(scout_with(honest_answer, {first.cluster_id, Epoch(UINT32_MAX)})->epoch_certificates,
                testing::IsEmpty());
    EXPECT_FALSE(scout_with(honest_answer, {test::sample_cluster().cluster_id, Epoch(0)}));
}

TEST(EpochFetcher, rejects_truncated_and_oversized_responses) {
    const net::EpochQuery question{founded_cluster().cluster_id, Epoch(0)};
    for (const std::size_t size : {std::size_t{0}, std::size_t{3}, std::size_t{100}, std::size_t{4} << 20U}) {
        const auto resized = [size](const net::EpochQuery& asked) {
            Bytes frame = honest_answer(asked);
            frame.resize(size);
            return frame;
        };
        EXPECT_EQ(scout_with(resized, question).error().code, Errc::conflict) << size;
    }
}

}  // namespace
}  // namespace loyal::config
