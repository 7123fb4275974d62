// Which roster may follow which (G1), and the bytes of rosters, handovers and the state's record of them.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/consensus/epochs.h"

namespace loyal::consensus::test {
namespace {

using testing::HasSubstr;

class NextClusterConfiguration : public testing::Test, protected Epochs {
 protected:
    // Empty: it may follow.
    std::string refusal(const std::function<void(Configuration&)>& edit, FaultModel model = FaultModel::byzantine) {
        Configuration configuration = membership.configuration().successor();
        edit(configuration);
        const Result<void> checked = check_successor(model, membership.configuration(), configuration);
        return checked ? "" : checked.error().message;
    }
    void add(Configuration& configuration) {
        configuration.members.push_back({configuration.unused_number++, "new", new_key(), {"e", 1, 2, 3}});
    }
};

TEST_F(NextClusterConfiguration, a_new_cluster_configuration_must_name_the_current_one_as_its_predecessor) {
    EXPECT_EQ(refusal([](Configuration&) {}), "");
    EXPECT_THAT(refusal([](Configuration& r) { r.epoch = Epoch(2); }), HasSubstr("not a successor of epoch 0"));
    EXPECT_THAT(refusal([](Configuration& r) { r.previous = {}; }), HasSubstr("not a successor of epoch 0"));
}

TEST_F(NextClusterConfiguration, a_new_cluster_configuration_with_too_few_or_too_many_members_is_rejected) {
    EXPECT_THAT(refusal([](Configuration& r) { r.members.pop_back(); }), HasSubstr("number of replicas would be 3"));
    EXPECT_EQ(refusal([](Configuration& r) { r.members.pop_back(); }, FaultModel::crash), "");
    for (const std::size_t n : {limits::replicas_max, limits::replicas_max + 1}) {
        const auto grow = [&](Configuration& configuration) {
            while (configuration.members.size() < n) {
                add(configuration);
            }
        };
        EXPECT_EQ(refusal(grow).empty(), n == limits::replicas_max);
    }
}

TEST_F(NextClusterConfiguration, a_new_cluster_configuration_that_reuses_a_public_key_or_a_replica_id_is_rejected) {
    EXPECT_THAT(refusal([](Configuration& r) { std::swap(r.members[0].key, r.members[1].key); }),
                HasSubstr("same key as another"));
    EXPECT_THAT(refusal([&](Configuration& r) { r.members[0].key = r.members[1].key = new_key(); }),
                HasSubstr("distinct keys"));
    EXPECT_THAT(refusal([](Configuration& r) { std::swap(r.members[0], r.members[1]); }), HasSubstr("ascending IDs"));
    EXPECT_THAT(refusal([](Configuration& r) { ++r.unused_number; }), HasSubstr("next unused replica ID"));

    Configuration without_three = membership.configuration().successor();
    without_three.members.pop_back();
    add(without_three);
    enter(without_three);
    const auto revive = [&](Configuration& r) {
        r.members.insert(r.members.begin() + 3, {3, "", new_key(), {"e", 1, 2, 3}});
    };
    EXPECT_THAT(refusal(revive), HasSubstr("used before"));
}

TEST_F(NextClusterConfiguration, a_new_cluster_configuration_with_an_invalid_member_name_or_address_is_rejected) {
    for (const char* name : {"../x", ".hidden", "-rf", "a b", "a\n"}) {
        EXPECT_THAT(refusal([&](Configuration& r) { r.members[0].name = name; }), HasSubstr("the name of replica 0"))
            << name;
    }
    const auto named = [&](const std::string& name) {
        return refusal([&](Configuration& r) { r.members[0].name = name; });
    };
    EXPECT_THAT(named(std::string(65, 'n')), HasSubstr("65 bytes long; use at most 64"));
    EXPECT_THAT(named("a b"), HasSubstr("invalid character"));
    EXPECT_THAT(named("-rf"), HasSubstr("must start with"));
    const auto at = [&](const Address& address) {
        return refusal([&](Configuration& r) { r.members[0].address = address; });
    };
    EXPECT_THAT(at({"", 1, 2, 3}), HasSubstr("has no host"));
    EXPECT_THAT(at({std::string(256, 'h'), 1, 2, 3}), HasSubstr("256 bytes long; use at most 255"));
    EXPECT_THAT(at({"a\nb", 1, 2, 3}), HasSubstr("host of replica 0 has an invalid character"));
    EXPECT_THAT(at({"a", 0, 2, 3}), HasSubstr("peer port"));
    EXPECT_THAT(at({"a", 1, 0, 3}), HasSubstr("client port"));
    EXPECT_THAT(at({"a", 1, 2, 0}), HasSubstr("HTTP port"));
    EXPECT_EQ(refusal([](Configuration& r) { r.members[0].address = {"fd00::1", 1, 2, 3}; }), "");
    const auto nowhere = [&](Configuration& configuration) {
        add(configuration);
        configuration.members.back().address = {};
    };
    EXPECT_THAT(refusal(nowhere), HasSubstr("has no host")) << "cluster.toml knows the founders only";
}

TEST_F(NextClusterConfiguration,
       a_new_cluster_configuration_with_an_invalid_approver_list_or_approval_threshold_is_rejected) {
    EXPECT_THAT(refusal([](Configuration& r) { r.approvals = 0; }), HasSubstr("approvals would be 0"));
    EXPECT_THAT(refusal([](Configuration& r) { r.approvals = 4; }), HasSubstr("approvals would be 4"));
    EXPECT_THAT(refusal([](Configuration& r) { r.approvers.clear(); }), HasSubstr("number of approvers"));
    EXPECT_THAT(refusal([](Configuration& r) { r.approvers[1].key = r.approvers[0].key; }), HasSubstr("twice"));
    EXPECT_THAT(refusal([](Configuration& r) { r.approvers[1].name.clear(); }), HasSubstr("has no name"));
    EXPECT_THAT(refusal([](Configuration& r) { std::swap(r.approvers[0], r.approvers[1]); }),
                HasSubstr("out of order"));
}

TEST_F(NextClusterConfiguration, a_new_cluster_configuration_with_out_of_range_settings_is_rejected) {
    EXPECT_THAT(refusal([](Configuration& r) { r.window = 0; }), HasSubstr("window"));
    EXPECT_THAT(refusal([](Configuration& r) { r.window = 9; }), HasSubstr("at least 4 windows"));
    EXPECT_THAT(refusal([](Configuration& r) { r.checkpoint_interval = 0; }), HasSubstr("checkpoint_interval"));
    EXPECT_THAT(refusal([](Configuration& r) { r.history_revisions = UINT64_MAX; }), HasSubstr("history_revisions"));
}

// ---- Bytes

// Whatever is accepted is the one encoding of its value.
template <class Decode, class Encode>
void expect_canonical(const Bytes& bytes, Decode decode, Encode encode) {
    EXPECT_EQ(encode(decode(bytes).value()), bytes);
    for (std::size_t i = 0; i < bytes.size(); ++i) {
        ASSERT_FALSE(decode(ByteView(bytes).first(i))) << "cut at " << i;
        Bytes changed = bytes;
        changed[i] ^= 0x42U;
        const auto decoded = decode(changed);
        ASSERT_TRUE(!decoded || encode(*decoded) == changed) << "byte " << i;
    }
    Bytes longer = bytes;
    longer.push_back(0);
    EXPECT_FALSE(decode(longer));
}

TEST_F(NextClusterConfiguration, a_configuration_with_inconsistent_or_out_of_range_timeouts_is_rejected) {
    const auto with = [this](const Timers& timers) {
        return refusal([&](Configuration& r) { r.timers = TimerChange{timers}; });
    };
    EXPECT_EQ(with({}), "");
    EXPECT_EQ(with({.precision_ms = 650}), "");
    EXPECT_THAT(with({.precision_ms = 651}), HasSubstr("at most 2300"));
    EXPECT_THAT(with({.heartbeat_ms = 401}), HasSubstr("more than progress_min_ms"));
    EXPECT_THAT(with({.tenure_ms = 399}), HasSubstr("less than progress_min_ms"));
    EXPECT_THAT(with({.progress_max_ms = 400}), HasSubstr("from 2000 to 600000"));
    for (const TimerSetting& setting : timer_settings) {
        for (const std::uint64_t value : {setting.least - 1, setting.most + 1}) {
            Timers timers;
            setting.set(timers, value);
            EXPECT_THAT(with(timers), HasSubstr(setting.kind == TimerSetting::Kind::detector ? "" : setting.name));
        }
    }
}

TEST_F(NextClusterConfiguration, a_new_cluster_configuration_that_sets_timeouts_may_list_at_most_31_approvers) {
    const auto with_approvers = [this](std::uint8_t first, std::uint8_t last) {
        return refusal([&](Configuration& r) {
            r.timers = TimerChange{};
            r.approvers.clear();
            for (std::uint8_t key = first; key <= last; ++key) {
                r.approvers.emplace_back().name = "a";
                r.approvers.back().key.bytes[0] = key;
            }
        });
    };
    EXPECT_EQ(with_approvers(1, 31), "");
    EXPECT_THAT(with_approvers(1, 32), HasSubstr("from 1 to 31"));
    EXPECT_THAT(with_approvers(0, 3), HasSubstr("key is zero"));
}

TEST_F(NextClusterConfiguration, cluster_wide_timeouts_persist_across_reconfigurations_that_do_not_set_them) {
    const Timers slow{.heartbeat_ms = 100};
    for (const std::optional<TimerChange>& change :
         {std::optional(TimerChange{slow}), std::optional<TimerChange>(), std::optional(TimerChange{})}) {
        Configuration configuration = membership.configuration().successor();
        EXPECT_FALSE(configuration.timers);
        configuration.timers = change;
        enter(configuration);
    }
    Membership learner = membership.in(Epoch());
    ASSERT_TRUE(learner.learn(membership.epoch_certificates_from({}), signatures));
    EXPECT_FALSE(learner.agreed_timers(Epoch(0)));
    EXPECT_EQ(learner.agreed_timers(Epoch(1)), slow);
    EXPECT_EQ(learner.agreed_timers(Epoch(2)), slow);
    EXPECT_FALSE(learner.agreed_timers());
}

// `plain` is the configuration as release 0.2.0 decodes it.
TEST_F(NextClusterConfiguration,
       a_cluster_configuration_with_timeout_settings_is_encoded_so_that_older_clients_accept_it) {
    Configuration configuration = membership.configuration().successor(), plain = configuration;
    configuration.timers = TimerChange{Timers{10, 11, 100, 2'000, 101, 500, false, 1.5, 0, 64, 1'000}};
    plain.expires.packed |= std::uint64_t{1} << 63U;
    plain.approvers.insert(plain.approvers.begin(),
                           Approver{"timers.AAAAKAAAALAAABkAAAfQAAABlAAAH0AAAAAAAAXcAAAAAAAABAAAAPo", {}});
    EXPECT_EQ(encode_configuration(configuration), encode_configuration(plain));
    EXPECT_TRUE(check_successor(FaultModel::byzantine, membership.configuration(), plain));
    EXPECT_EQ(decode_configuration(encode_configuration(plain)).value(), configuration);
    expect_canonical(encode_configuration(configuration), decode_configuration, encode_configuration);

    plain.expires = configuration.expires;
    EXPECT_EQ(decode_configuration(encode_configuration(plain)).value(), plain)
        << "release 0.2.0 may have accepted this approver";
}

TEST(MembershipEncoding, cluster_configurations_and_membership_change_records_have_exactly_one_valid_encoding) {
    Epochs epochs;
    Configuration configuration = epochs.next();
    configuration.members[2].address = {"e.example", 1, 2, 3};
    Decision decision = epochs.decision(configuration);
    const crypto::PublicKey key = configuration.members[2].key;
    decision.newcomers.push_back({key, configuration.id()});
    const Proposal proposal{
        configuration, key, Hlc(5), true, decision.approvals, {key}, {{key, configuration.id(), Hlc(6)}}};

    EXPECT_EQ(decode_configuration(encode_configuration(configuration)).value(), configuration);
    expect_canonical(encode_configuration(configuration), decode_configuration, encode_configuration);
    expect_canonical(encode_epoch_certificate(epochs.epoch_certificate(decision)), decode_epoch_certificate,
                     encode_epoch_certificate);
    expect_canonical(encode_governance({}), decode_governance, encode_governance);
    expect_canonical(encode_governance({configuration, {proposal}, decision, Height(7)}), decode_governance,
                     encode_governance);
    const Bytes with_retraction = encode_governance({configuration, {}, {}, Height(7), {{key, Hlc(8)}}});
    EXPECT_EQ(encode_governance(decode_governance(with_retraction).value()), with_retraction);
    Bytes with_empty_list = encode_governance({});
    with_empty_list.insert(with_empty_list.end(), {0, 0});
    EXPECT_FALSE(decode_governance(with_empty_list));
}

TEST(MembershipEncoding, a_configuration_is_encoded_as_documented) {
    const Configuration configuration{Epoch(1), {}, Hlc(2), 3,           4,
                                      5,        6,  7,      {{"a", {}}}, {{8, "b", {}, {"c", 9, 10, 11}}}};
    const std::string zeros(64, '0');
    EXPECT_EQ(to_hex(encode_configuration(configuration)),
              "010001000000" + zeros +
                  "0200000000000000030000000000000004000000000000000500000000000000"
                  "060007"
                  "01000100000061" +
                  zeros + "010008000100000062" + zeros + "010000006309000a000b00");
}

TEST(MembershipEncoding, the_largest_valid_configurations_fit_their_bounds_and_longer_lists_are_rejected) {
    Epochs epochs;
    Decision decision{epochs.next(), {limits::approvers_max, Approval()}, {limits::replicas_max, Learner()}};
    Configuration& configuration = decision.roster;
    const std::string name(limits::client_name_bytes_max, 'n');
    configuration.members.assign(limits::replicas_max, {0, name, {}, {std::string(limits::host_bytes_max, 'h')}});
    configuration.approvers.assign(limits::approvers_max, {name, {}});
    EpochCertificate epoch_certificate = epochs.epoch_certificate(decision);
    epoch_certificate.commit->votes.resize(limits::replicas_max);
    epoch_certificate.commit->path.resize(limits::window_max);
    EXPECT_LE(encode_configuration(configuration).size(), limits::configuration_bytes_max);
    EXPECT_LE(encode_epoch_certificate(epoch_certificate).size(), limits::epoch_certificate_bytes_max);

    EXPECT_TRUE(decode_configuration(encode_configuration(configuration)));
    configuration.approvers.emplace_back();
    EXPECT_FALSE(decode_configuration(encode_configuration(configuration)));
}

}  // namespace
}  // namespace loyal::consensus::test
