// Which requests show that their client's release is no longer supported (protocol rule C7).
#include "replica/old_clients.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "wire/codec.h"
#include "wire/keepalive.h"
#include "wire/probe.h"

namespace loyal::replica {
namespace {

constexpr consensus::ReplicaIndex refusing_replica(2);

wire::Read read_with_flag(bool takes_versions) {
    wire::Read read;
    read.nonce = 7;
    read.query = kvstore::Range{bytes_of("k")};
    read.epochs = 1;
    read.takes_versions = takes_versions;
    return read;
}

TEST(OldClients, a_request_without_a_required_flag_is_refused_with_the_remedy) {
    const std::vector<std::pair<wire::ClientMessage, wire::RefusalCode>> cases{
        {read_with_flag(false), wire::RefusalCode::busy},
        {wire::CheckpointAsk{7, {}, false, false}, wire::RefusalCode::not_allowed},
        {wire::CheckpointAsk{7, {}, true, false}, wire::RefusalCode::not_allowed},
        {wire::StateProofAsk{7, bytes_of("k"), false}, wire::RefusalCode::invalid}};
    for (const auto& [request, code] : cases) {
        const auto refusal = refusal_of_old_client(request, refusing_replica);
        ASSERT_TRUE(refusal);
        EXPECT_EQ(refusal->replica, refusing_replica);
        EXPECT_EQ(refusal->code, code);
        EXPECT_TRUE(refusal->is_read);
        EXPECT_EQ(refusal->nonce, 7U);
        EXPECT_THAT(refusal->why, testing::HasSubstr("upgrade the client"));
    }
}

TEST(OldClients, the_requests_of_a_supported_client_are_not_refused) {
    wire::Read probe = read_with_flag(false);
    probe.nonce = wire::first_probe_nonce;
    probe.epochs = UINT32_MAX;
    const std::vector<wire::ClientMessage> requests{read_with_flag(true),
                                                    probe,
                                                    wire::decode_client(wire::client_keepalive()).value(),
                                                    wire::CheckpointAsk{7, {}, true, true},
                                                    wire::StateProofAsk{7, bytes_of("k"), true},
                                                    wire::StateAsk{},
                                                    wire::ReceiptAsk{},
                                                    wire::StatusRequest{},
                                                    wire::Control{},
                                                    wire::Watch{},
                                                    wire::Unwatch{}};
    for (const wire::ClientMessage& request : requests) {
        EXPECT_FALSE(refusal_of_old_client(request, refusing_replica)) << request.index();
    }
}

}  // namespace
}  // namespace loyal::replica
