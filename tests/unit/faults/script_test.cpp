// What the rules of a traitor file do to messages, and which files are refused.
#include "fault_fixture.h"
#include "faults/control.h"
#include "faults/mutation/fields.h"
#include "faults/mutation/script_rules.h"
#include "wire/codec.h"

namespace loyal::replica {
namespace {

class FaultInjectorScriptTest : public ByzantineFaultInjectorTest {
 protected:
    // Does not strip the text, like a sender that is not `loyal`.
    static std::string word(const std::string& text) {
        return "script=my.toml:base64:" + crypto::to_base64(view_of(text));
    }
    static std::string repeated(const std::string& text, std::size_t times) {
        return times == 0 ? "" : text + repeated(text, times - 1);
    }
    [[nodiscard]] auto rule(const std::string& text) const { return make(word("[[rule]]\n" + text)); }
    [[nodiscard]] faults::PeerSend vote_to(std::uint16_t to, std::uint64_t view = 0, std::uint64_t height = 1) const {
        return {replica(to), vote(view, {consensus::Height(height), genesis().id}, {}, 0)};
    }
    template <class T>
    [[nodiscard]] T altered(const std::string& text, const T& message) const {
        return std::get<T>(rule(text)->to_peer({replica(1), message}).at(0).message);
    }
};

TEST_F(FaultInjectorScriptTest, a_fault_rule_applies_only_to_messages_that_match_all_its_conditions) {
    const auto fault = rule("kind = 'VOTE'\nto = [1, 2]\nview = 4\nheight = '5..6'\ndrop = true");
    EXPECT_TRUE(fault->to_peer(vote_to(1, 4, 5)).empty());
    EXPECT_TRUE(fault->to_peer(vote_to(2, 4, 6)).empty());
    const faults::PeerSend proposal{replica(1), consensus::Propose{block(5, {}, {"a"}, 4), {}}};
    for (const auto& other :
         {vote_to(3, 4, 5), vote_to(1, 3, 5), vote_to(1, 5, 5), vote_to(1, 4, 4), vote_to(1, 4, 7), proposal}) {
        EXPECT_EQ(fault->to_peer(other).size(), 1U);
    }
}

TEST_F(FaultInjectorScriptTest,
       a_fault_rule_without_a_message_type_affects_messages_to_peers_or_to_clients_but_not_both) {
    const auto peers = rule("drop = true"), clients = rule("to = 'clients'\ndrop = true");
    EXPECT_EQ(peers->to_peer(vote_to(1)).size(), 0U);
    EXPECT_EQ(peers->to_client(client_, wire::Reply{}).size(), 1U);
    EXPECT_EQ(clients->to_peer(vote_to(1)).size(), 1U);
    EXPECT_EQ(clients->to_client(client_, wire::Reply{}).size(), 0U);
}

TEST_F(FaultInjectorScriptTest, a_fault_rule_drops_messages_with_the_configured_probability) {
    const auto fault = rule("probability = 0.25\ndrop = true");
    double sent = 0;
    for (int i = 0; i < 1'000; ++i) {
        sent += static_cast<double>(fault->to_peer({replica(1), consensus::Heartbeat{}}).size());
    }
    EXPECT_NEAR(sent, 750, 50);
}

TEST_F(FaultInjectorScriptTest, a_fault_rule_can_send_a_valid_altered_proposal_after_the_original_one) {
    const auto real = block(1, genesis().id, {"a", "b"});
    const auto sent =
        rule("kind = 'propose'\nadd.block.header.hlc = '2s'\nreverse = 'block.envelopes'\nkeep_original = true")
            ->to_peer({replica(1), consensus::Propose{real, {}}});
    ASSERT_EQ(sent.size(), 2U);
    EXPECT_EQ(std::get<consensus::Propose>(sent[0].message).block->id, real->id);
    const auto received = wire::decode_peer(membership_.context, wire::encode(sent[1].message)).value();
    EXPECT_TRUE(is_accepted(received));
    const auto twin = std::get<consensus::Propose>(received).block;
    EXPECT_EQ(twin->header.hlc.wall_ms(), real->header.hlc.wall_ms() + 2'000);
    EXPECT_EQ(twin->envelopes.at(0).digest, real->envelopes.at(1).digest);
    EXPECT_EQ(twin->envelopes.at(1).digest, real->envelopes.at(0).digest);
}

TEST_F(FaultInjectorScriptTest, a_fault_rule_signs_an_altered_vote_only_with_the_key_of_the_faulty_replica) {
    share_key_of(2);
    const consensus::BlockRef real = block(1, {}, {"a"})->ref();
    consensus::BlockRef other = real;
    other.id.bytes[0] ^= 1U;
    const consensus::Vote own = vote(0, real, real, 0);
    EXPECT_EQ(altered("kind = 'vote'\nset.view = 7\nflip = 'prep.id'\nclear = 'com'", own), vote(7, other, {}, 0));
    EXPECT_EQ(altered("kind = 'vote'\nset.voter = 2", own).signature, own.signature);
}

TEST_F(FaultInjectorScriptTest, a_fault_rule_that_adds_to_a_numeric_message_field_saturates_instead_of_overflowing) {
    auto change = view_change(3, {consensus::LockView(consensus::View(2)), genesis()}, 0);
    change.headers.resize(2);
    change = altered("kind = 'view-change'\nadd = { new_view = -9, lock.view = -9, headers.flags = 999 }", change);
    EXPECT_EQ(change.new_view.value, 0U);
    EXPECT_EQ(change.lock.view.value, -1);
    EXPECT_EQ(change.headers[0].flags, 255);
    EXPECT_EQ(change.headers[1].flags, 255);
    EXPECT_EQ(altered("kind = 'view-change'\nadd.lock.view = 2", change).lock.view.value, 1);
}

TEST_F(FaultInjectorScriptTest, a_fault_rule_that_replaces_text_in_a_request_invalidates_the_client_signature) {
    const auto relay =
        altered("kind = 'relay'\nreplace.envelope.operations = ['ab', 'ba']", consensus::Relay{envelope("abb-ab", 1)});
    EXPECT_EQ(string_of(relay.envelope.operations), string_of(envelope("bab-ba", 1).operations));
    EXPECT_FALSE(verifier_->verify_envelope(relay.envelope, client_));
}

TEST_F(FaultInjectorScriptTest,
       the_delays_of_two_fault_rules_add_up_even_for_a_message_sent_before_the_first_timer_tick) {
    const auto fault = rule("delay = '100ms'\nduplicate = 2\n[[rule]]\ndelay = '50ms'");
    EXPECT_TRUE(fault->to_peer(vote_to(1)).empty());
    EXPECT_TRUE(fault->tick(9'000).sends.empty());
    EXPECT_TRUE(fault->tick(9'149).sends.empty());
    EXPECT_EQ(fault->tick(9'150).sends.size(), 3U);
    EXPECT_TRUE(fault->tick(99'000).sends.empty());
}

TEST_F(FaultInjectorScriptTest, chained_fault_rules_make_at_most_16_copies_of_a_message_and_delay_it_at_most_a_minute) {
    const auto fault = make(word(repeated("[[rule]]\nduplicate = 15\ndelay = '1m'\n", 16)));
    (void)fault->tick(0);
    (void)fault->to_peer(vote_to(1));
    EXPECT_EQ(fault->tick(60'000).sends.size(), 16U);
    EXPECT_EQ(
        make(word(repeated("[[rule]]\nduplicate = true\nkeep_original = true\n", 16)))->to_peer(vote_to(1)).size(),
        16U);
}

TEST_F(FaultInjectorScriptTest, the_queue_of_messages_delayed_by_fault_rules_is_bounded_in_bytes_and_in_length) {
    const auto fault = rule("delay = '1s'");
    (void)fault->tick(0);
    consensus::StateChunk large;
    large.content = std::make_shared<const Bytes>(1'000'000);
    for (const std::uint64_t now : {1'000U, 2'000U}) {
        for (int i = 0; i < 20; ++i) {
            (void)fault->to_peer({replica(1), large});
        }
        EXPECT_EQ(fault->tick(now).sends.size(), 16U);
    }
    for (int i = 0; i < 5'000; ++i) {
        (void)fault->to_peer({replica(1), consensus::Heartbeat{}});
    }
    EXPECT_EQ(fault->tick(3'000).sends.size(), 4'096U);
}

TEST_F(FaultInjectorScriptTest,
       message_types_in_fault_scripts_are_named_as_in_traces_and_have_valid_view_and_height_fields) {
    using namespace faults::mutation;
    for (const NamedKind& kind : named_kinds()) {
        if (!kind.goes_to_clients()) {
            EXPECT_EQ(kind_named(name_of(std::get<consensus::PeerMessage>(blank_message(kind.kind)))).value(), &kind);
        }
        for (const std::string_view path : {kind.view, kind.height}) {
            const auto field = std::ranges::find(kind.fields, path, &NamedField::path);
            EXPECT_TRUE(path.empty() || (field != kind.fields.end() && field->max > 0)) << kind.name;
        }
    }
}

TEST_F(FaultInjectorScriptTest, an_error_in_a_fault_script_is_reported_with_its_line_and_cause) {
    const std::vector<std::pair<std::string, std::string>> cases{
        {"", "2: the rule has no action"},
        {"drop = true\nduplicate = 1", "2: a rule that drops"},
        {"drop = 'yes'", "3: drop: expected true"},
        {"drop = yes", "3: invalid TOML"},
        {"dorp = true", "3: unknown key \"dorp\""},
        {"kind = [\n'vote',\n'prepare']", "5: unknown kind of message \"prepare\""},
        {"kind = []", "3: unknown kind"},
        {"kind = “vote”", "3: outside comments, use only plain ASCII"},
        {"to = 4", "3: to: there is no replica 4"},
        {"to = 1\nkind = 'reply'", "3: to: reply is sent only to clients"},
        {"view = '9..5'", "3: view: expected a number or a range"},
        {"view = -1", "3: view: expected"},
        {"view = 1\nkind = 'relay'", "3: relay has no view"},
        {"probability = nan", "3: probability: expected"},
        {"delay = '61s'", "3: delay: expected"},
        {"delay = '1s'\nto = 'clients'", "3: delay applies only"},
        {"duplicate = 16", "3: duplicate: expected"},
        {"kind = 'read-reply'\nreplace.result = ['a', 'aa']", "4: replace: expected two texts of equal length"},
        {"set.view = 1", "3: a rule that alters a field needs a kind"},
        {"kind = 'propose'\nadd.hlc = 1", "4: propose has no field \"hlc\" (did you mean block.header.hlc?)"},
        {"kind = 'vote'\nflip = 'view'", "4: flip does not apply to view"},
        {"kind = 'vote'\nset.voter = 65536", "4: voter: expected a number from 0 to 65535"},
        {"kind = 'vote'\nclear = [" + repeated("'com',", 9) + "]", "4: a rule can alter at most 8"},
        {"drop = true\n[[rules]]", "4: unexpected \"rules\""},
        {repeated("drop = true\n[[rule]]\n", 16), "34: a file can have at most 16 rules"},
        {"to = " + repeated("[']',", 200), "3: brackets are nested"},
        {repeated("a.", 200) + "a = 1", "3: a key has more than 8"},
        {std::string(3'000, 'x'), "3: the file exceeds 2800 bytes"},
        {std::string(1, '\0'), "1: the file is UTF-16"},
    };
    for (const auto& [text, expected] : cases) {
        const auto made = try_make(word("# comment\r\n[[rule]]\n" + text));
        ASSERT_FALSE(made) << text;
        EXPECT_NE(made.error().message.find("my.toml, line " + expected), std::string::npos) << made.error().message;
    }
    EXPECT_FALSE(try_make(word("")));
}

TEST_F(FaultInjectorScriptTest, the_fault_script_parser_ignores_a_byte_order_mark_line_ending_style_and_comments) {
    const std::string long_comment = "[[rule]] #" + std::string(9'000, '[') + "\ndrop = true\n";
    for (const char* text : {"\xEF\xBB\xBF[[rule]]\r\ndrop = true\r\n", "[[rule]] \t\rdrop = true\r",
                             "[[rule]] # Andr\xE9's\ndrop = true\n", long_comment.c_str()}) {
        EXPECT_EQ(faults::pack_traitor_file({"my.toml", text}).value(), word("[[rule]]\ndrop = true\n"));
    }
}

TEST_F(FaultInjectorScriptTest, a_fault_command_embeds_the_script_content_but_displays_only_its_file_name) {
    const faults::TraitorFile largest{"a; \x1B.toml", std::string(faults::traitor_file_bytes_max, 'x')};
    const auto fault = faults::parse_fault(faults::pack_traitor_file(largest).value() + " silent").value();
    EXPECT_EQ(to_string(fault), "byzantine script=a___.toml silent");
    EXPECT_EQ(std::get<faults::Fault>(faults::parse_control(line_of(fault), 4).value()), fault);
    for (const char* line :
         {"fault script=my.toml", "fault my.toml", "fault script=a;b:base64:", "fault script=a:base64:?"}) {
        EXPECT_FALSE(faults::parse_control(line, 4)) << line;
    }
    EXPECT_EQ(faults::load_traitor_files("censor=key:my.toml").value(), "censor=key:my.toml");
}

}  // namespace
}  // namespace loyal::replica
