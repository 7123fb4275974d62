// The behavior `mutate` and its parts (faults/mutation/).
#include <numeric>
#include <set>

#include "fault_fixture.h"
#include "faults/mutation/editor.h"
#include "faults/mutation/repair.h"
#include "wire/codec.h"

namespace loyal::replica {
namespace {

namespace mutation = faults::mutation;
using mutation::Draft;
using FieldShape = mutation::FieldType::Shape;

bool is_container(const mutation::Field& field) {
    return field.type->shape == FieldShape::optional || field.type->shape == FieldShape::list;
}

// Gives every optional and list one element, at every depth, so that the message has every field that it can have.
void fill_containers(Draft& draft) {
    for (std::size_t index = 0; index < draft.fields().size(); ++index) {
        if (const mutation::Field field = draft.fields()[index]; is_container(field) && field.end == index + 1) {
            field.type->insert(field.address, 0, nullptr);
            draft.refresh();
        }
    }
}

// Removes from `unchanged` the fields that differ. Indices correspond up to the first container whose size differs.
void cross_off(const Draft& original, const Draft& mutant, std::set<std::size_t>& unchanged) {
    for (std::size_t index = 0; index < original.fields().size(); ++index) {
        const mutation::Field& field = original.fields()[index];
        if (is_container(field) && original.children_of(index).size() != mutant.children_of(index).size()) {
            unchanged.erase(index);
            return;
        }
        if (field.end == index + 1 && !original.equal(index, mutant, index)) {
            unchanged.erase(index);
        }
    }
}

class MessageFuzzerTest : public ByzantineFaultInjectorTest {
 protected:
    [[nodiscard]] std::unique_ptr<faults::FaultModel> mutator(std::uint64_t seed,
                                                              std::optional<ByteView> script = {}) const {
        faults::FaultContext given = context(seed);
        given.verifier = verifier_.get();
        given.script = script;
        return faults::make_fault(faults::parse_fault("mutate").value(), given).value();
    }
    // Returns the frames that leave when the replica broadcasts `message` once per tick.
    [[nodiscard]] static std::vector<std::pair<consensus::ReplicaIndex, Bytes>> frames_sent(
        faults::FaultModel& fault, const consensus::PeerMessage& message, std::uint64_t ticks) {
        std::vector<std::pair<consensus::ReplicaIndex, Bytes>> frames;
        const auto add = [&](const std::vector<faults::PeerSend>& sends) {
            for (const faults::PeerSend& send : sends) {
                frames.emplace_back(send.to, wire::encode(send.message));
            }
        };
        for (std::uint64_t tick = 1; tick <= ticks; ++tick) {
            for (std::uint16_t to = 1; to < n; ++to) {
                add(fault.to_peer({replica(to), message}));
            }
            add(fault.tick(tick * 10).sends);
        }
        return frames;
    }
    [[nodiscard]] bool is_valid(const Bytes& frame) const {
        const auto decoded = wire::decode_peer(membership_.context, frame);
        return decoded && is_accepted(*decoded);
    }

    consensus::BlockPtr first_ = block(1, genesis().id, {"a", "b"});
    mutation::Recording recording_;
    mutation::Choices choices_{1};
};

TEST_F(MessageFuzzerTest, every_field_of_every_kind_of_message_is_mutated) {
    self_ = replica(3);  // signs nothing in these messages, so a signature changes only if it is edited
    const faults::FaultContext given = context();
    mutation::Editor editor(given, recording_, choices_);
    for (std::size_t kind = 0; kind < mutation::message_kinds; ++kind) {
        Draft original(mutation::blank_message(kind));
        ASSERT_EQ(mutation::kind_of(original.message()), kind);
        fill_containers(original);
        mutation::repair(given, original, mutation::Repair::everything);
        std::set<std::size_t> unchanged;
        for (std::size_t index = 0; index < original.fields().size(); ++index) {
            if (original.fields()[index].type->shape != FieldShape::record) {
                unchanged.insert(index);
            }
        }
        ASSERT_FALSE(unchanged.empty()) << "kind " << kind;
        for (int edits = 0; edits < 100'000 && !unchanged.empty(); ++edits) {
            cross_off(original, *editor.edit(original), unchanged);
        }
        EXPECT_EQ(unchanged, std::set<std::size_t>()) << "kind " << kind;
    }
}

// The canonical encoder is an independent list of the fields.
TEST_F(MessageFuzzerTest, the_message_fuzzer_can_change_every_byte_of_a_certificate_except_list_lengths) {
    consensus::Blocks message;
    message.commit = {consensus::CertKind::commit, {}, first_->header, {first_->header}, {vote(0, {}, {}, 1)}};
    const auto encoding = [](const Draft& draft) {
        return encode_certificate(*std::get<consensus::Blocks>(std::get<0>(draft.message())).commit);
    };
    const Draft draft{consensus::PeerMessage(message)};
    const Bytes before = encoding(draft);
    for (const mutation::Field& field : draft.fields()) {
        if (field.type->shape == FieldShape::number) {
            field.type->set(field.address, ~field.type->get(field.address));
        } else if (field.type->shape == FieldShape::bytes) {
            Bytes inverted;
            for (const std::uint8_t byte : field.type->read(field.address)) {
                inverted.push_back(static_cast<std::uint8_t>(~byte));
            }
            field.type->write(field.address, inverted);
        }
    }
    const Bytes after = encoding(draft);
    ASSERT_EQ(after.size(), before.size());
    EXPECT_EQ(std::inner_product(before.begin(), before.end(), after.begin(), 0, std::plus(), std::equal_to()), 4)
        << "only the two 16-bit list lengths stay";
}

TEST_F(MessageFuzzerTest, the_message_fuzzer_updates_the_descendants_of_a_mutated_header_so_that_the_message_verifies) {
    const consensus::BlockPtr second = block(2, first_->id, {"c"});
    consensus::ViewChange change = view_change(1, {{}, genesis()}, 0);
    change.last_prep.block = second->ref();
    change.headers = {second->header, first_->header};
    consensus::Header edited = first_->header;
    edited.hlc = consensus::Hlc(7);

    Draft draft{consensus::PeerMessage(change)};
    mutation::relink(context(), draft, first_->header, edited);
    mutation::repair(context(), draft, mutation::Repair::everything);

    const auto& mutant = std::get<consensus::PeerMessage>(draft.message());
    EXPECT_EQ(std::get<consensus::ViewChange>(mutant).headers.back(), edited);
    EXPECT_TRUE(is_accepted(mutant));
}

TEST_F(MessageFuzzerTest, the_message_fuzzer_can_write_the_same_value_into_several_fields_in_one_mutation) {
    const faults::FaultContext given = context();
    mutation::Editor editor(given, recording_, choices_);
    const Draft original{consensus::PeerMessage(vote(0, first_->ref(), first_->ref(), 0))};
    bool found = false;
    for (int edits = 0; edits < 500 && !found; ++edits) {
        const auto mutant = std::get<consensus::Vote>(std::get<0>(editor.edit(original)->message()));
        found = mutant.prep == mutant.com && mutant.prep.height != first_->header.height && is_accepted(mutant);
    }
    EXPECT_TRUE(found);
}

TEST_F(MessageFuzzerTest, the_message_fuzzer_sends_too_few_invalid_messages_to_be_banned_by_a_peer) {
    for (const consensus::PeerMessage& message :
         std::vector<consensus::PeerMessage>{consensus::Propose{first_, {}}, view_change(1, {{}, genesis()}, 0)}) {
        std::set<Bytes> valid;
        for (std::uint64_t seed = 1; seed <= 25; ++seed) {
            int rejected = 0;
            for (const auto& [to, frame] : frames_sent(*mutator(seed), message, 10)) {
                if (!is_valid(frame)) {
                    rejected += to == replica(1) ? 1 : 0;
                } else if (wire::decode_peer(membership_.context, frame)->index() == message.index()) {
                    valid.insert(frame);
                }
            }
            EXPECT_LE(rejected, 2) << "seed " << seed;
        }
        EXPECT_GE(valid.size(), 8U) << consensus::name_of(message);
    }
}

TEST_F(MessageFuzzerTest, the_message_fuzzer_serves_a_fake_block_that_it_voted_for_when_a_peer_requests_the_block) {
    std::size_t served = 0;
    for (std::uint64_t seed = 1; seed <= 40 && served == 0; ++seed) {
        const auto fault = mutator(seed);
        ASSERT_TRUE(fault->from_peer(replica(1), consensus::Propose{first_, {}}));
        consensus::Fetch fetch{consensus::Fetch::What::by_id, {}, {}};
        for (const auto& [to, frame] : frames_sent(*fault, vote(0, first_->ref(), {}, 0), 10)) {
            const auto decoded = wire::decode_peer(membership_.context, frame);
            const auto* mutant = decoded ? std::get_if<consensus::Vote>(&*decoded) : nullptr;
            if (mutant != nullptr && mutant->prep.id != first_->id) {
                fetch.ids = {mutant->prep.id};
            }
        }
        ASSERT_TRUE(fault->from_peer(replica(2), fetch));
        for (const faults::PeerSend& send : fault->tick(110).sends) {
            const auto* reply = std::get_if<consensus::Blocks>(&send.message);
            if (reply != nullptr && reply->blocks.size() == 1 && fetch.ids == std::vector{reply->blocks[0]->id}) {
                EXPECT_TRUE(is_accepted(*reply));
                ++served;
            }
        }
    }
    EXPECT_GT(served, 0U);
}

TEST_F(MessageFuzzerTest, clients_get_decodable_mutants_of_every_kind_of_reply) {
    std::set<std::size_t> kinds;
    for (std::uint64_t seed = 1; seed <= 100; ++seed) {
        const auto fault = mutator(seed);
        for (std::size_t kind = 0; kind < mutation::reply_kinds; ++kind) {
            auto reply = std::get<wire::ReplicaMessage>(mutation::blank_message(mutation::peer_kinds + kind));
            if (auto* answer = std::get_if<wire::StateProofAnswer>(&reply)) {
                answer->proof.vouched.emplace();
                answer->proof.record.key = answer->proof.meta.key = bytes_of("k");
            } else if (auto* receipt = std::get_if<wire::ReceiptAnswer>(&reply)) {
                receipt->receipt.operation = kvstore::encode_operation(kvstore::Put{bytes_of("k"), bytes_of("v")});
                receipt->receipt.leaves = 1;
            }
            (void)fault->tick(kind);
            for (const wire::ReplicaMessage& sent : fault->to_client(client_, reply)) {
                if (wire::encode(sent) != wire::encode(reply)) {
                    EXPECT_TRUE(wire::decode_replica(wire::encode(sent)).has_value());
                    kinds.insert(sent.index());
                }
            }
        }
    }
    EXPECT_EQ(kinds.size(), mutation::reply_kinds);
}

TEST_F(MessageFuzzerTest, different_seeds_corrupt_an_outgoing_membership_change_certificate_in_different_ways) {
    consensus::Membership later = membership_;
    later.handovers = {
        std::make_shared<const consensus::EpochCertificate>(consensus::EpochCertificate{first_->header, {}, {}})};
    std::set<Bytes> pages;
    for (std::uint64_t seed = 1; seed <= 60; ++seed) {
        Bytes page = later.epoch_certificates_from({});
        mutator(seed)->outgoing_epoch_certificates(page);
        pages.insert(page);
    }
    EXPECT_GE(pages.size(), 5U);
}

TEST_F(MessageFuzzerTest, the_message_fuzzer_is_deterministic_for_a_given_seed_or_input_script) {
    const consensus::Propose message{first_, {}};
    EXPECT_EQ(frames_sent(*mutator(3), message, 10), frames_sent(*mutator(3), message, 10));
    EXPECT_NE(frames_sent(*mutator(3), message, 10), frames_sent(*mutator(4), message, 10));

    Bytes script(4096);
    std::generate(script.begin(), script.end(), [this] { return static_cast<std::uint8_t>(choices_.below(256)); });
    EXPECT_EQ(frames_sent(*mutator(3, script), message, 10), frames_sent(*mutator(4, script), message, 10));
    for (const auto& [to, frame] : frames_sent(*mutator(3, ByteView()), message, 10)) {
        EXPECT_EQ(frame, wire::encode(consensus::PeerMessage(message))) << "an exhausted script mutates nothing";
    }
}

// These fields are absent from the wire unless they are set.
TEST_F(MessageFuzzerTest, optional_fields_set_by_the_message_fuzzer_reach_the_receiver) {
    std::set<std::string> seen;
    const auto note = [&seen](const char* field, bool is_set) { seen.insert(is_set ? field : ""); };
    for (std::uint64_t seed = 1; seed <= 200 && seen.size() < 6; ++seed) {
        const auto fault = mutator(seed);
        for (const auto& [to, frame] : frames_sent(*fault, consensus::Heartbeat{}, 20)) {
            const auto message = wire::decode_peer(membership_.context, frame).value_or(consensus::Echo{});
            if (const auto* beat = std::get_if<consensus::Heartbeat>(&message)) {
                note("proposed", !beat->proposed.is_zero());
            } else if (const auto* probe = std::get_if<consensus::ClockProbe>(&message)) {
                note("padding_bytes", probe->padding_bytes > 0);
            } else if (const auto* fetch = std::get_if<consensus::Fetch>(&message)) {
                note("blocks_max", fetch->blocks_max > 0);
                note("bytes_max", fetch->bytes_max > 0);
            }
        }
        for (const wire::ReplicaMessage& message : fault->to_client(client_, wire::Reply{})) {
            const auto* reply = std::get_if<wire::Reply>(&message);
            note("wants_copy", reply != nullptr && reply->wants_copy);
        }
    }
    EXPECT_EQ(seen, (std::set<std::string>{"", "blocks_max", "bytes_max", "padding_bytes", "proposed", "wants_copy"}));
}

}  // namespace
}  // namespace loyal::replica
