// The Byzantine behavior `mutate`, which generates attacks instead of following a script. It records the messages that
// the replica sends and receives, edits arbitrary fields (editor.h), and sends the resulting mutants to clients and to
// any subset of the replicas. A mutant may replace the original message, precede or follow it, or be sent later.
//
// A mutant that the receiver's verifier rejects exercises little code, and three such messages get the sender banned.
// Each candidate is therefore checked with this replica's decoder and verifier first, and further edits build on the
// candidates that pass.
#include <algorithm>
#include <utility>

#include "base/limits.h"
#include "crypto/canonical.h"
#include "faults/mutation/editor.h"
#include "faults/traitors/behaviours.h"
#include "wire/codec.h"

namespace loyal::faults {
namespace {

using consensus::PeerMessage;
using consensus::ReplicaIndex;
using mutation::Draft;
using mutation::Message;
using Direction = mutation::Recording::Direction;

constexpr std::uint64_t episode_ms = 2'000;
constexpr std::size_t candidates_per_edit = 4;
constexpr std::size_t mutants_per_tick_max = 4;  // bounds the CPU time under load
constexpr std::size_t delayed_sends_max = 64;
// Peers forgive one rejected message in this time (replica/links/peer_bans.h), and tolerate two.
constexpr std::uint64_t rejected_message_cost_ms = 11'000;

// Returns the kind of message that replies to a request, or nullopt if `message` is not a request.
std::optional<std::size_t> reply_kind(const PeerMessage& message) {
    if (std::holds_alternative<consensus::Fetch>(message)) {
        return PeerMessage(consensus::Blocks()).index();
    }
    if (std::holds_alternative<consensus::Recover>(message)) {
        return PeerMessage(consensus::RecoverAck()).index();
    }
    if (std::holds_alternative<consensus::StateRequest>(message)) {
        return PeerMessage(consensus::StateChunk()).index();
    }
    return std::nullopt;
}

bool shapes_a_view(const PeerMessage& message) {
    return std::holds_alternative<consensus::Propose>(message) || std::holds_alternative<consensus::NewView>(message) ||
           std::holds_alternative<consensus::ViewChange>(message);
}

class Mutate final : public FaultModel {
 public:
    explicit Mutate(const FaultContext& context)
        : context_(context),
          others_(others_of(context)),
          choices_(context.seed, context.script),
          editor_(context_, recording_, choices_) {
        begin_episode();
    }

    [[nodiscard]] std::vector<PeerSend> to_peer(PeerSend send) override {
        // A broadcast arrives here once per receiver, in ascending order. All receivers share one plan.
        if (!plan_ || plan_->kind != send.message.index() || send.to <= plan_->last_receiver) {
            plan_ = make_plan(send.message);
            recording_.add(send.message, Direction::sent);
        }
        plan_->last_receiver = send.to;
        if (!plan_->mutant || !includes(plan_->receivers, send.to)) {
            if (withheld_[plan_->kind] || is_quiet()) {
                return {};
            }
            return one(std::move(send));
        }
        PeerSend mutant{send.to, *plan_->mutant};
        switch (plan_->placement) {
            case Placement::instead: return one(std::move(mutant));
            case Placement::before: return {std::move(mutant), std::move(send)};
            case Placement::after: return {std::move(send), std::move(mutant)};
            case Placement::original_later: delay(std::move(send)); return one(std::move(mutant));
            case Placement::mutant_later: break;
        }
        delay(std::move(mutant));
        return one(std::move(send));
    }

    [[nodiscard]] bool from_peer(ReplicaIndex from, const PeerMessage& message) override {
        plan_.reset();
        recording_.add(message, Direction::received);
        if (const auto* fetch = std::get_if<consensus::Fetch>(&message)) {
            serve_invented_blocks(from, *fetch);
        }
        // Peers discard unsolicited replies, and the honest core may not reply at all, so a request can trigger a
        // mutant.
        if (const auto kind = reply_kind(message); kind && takes_turn(*kind)) {
            if (auto mutant = mutant_of(some_message(*kind))) {
                send_soon({from, std::move(*mutant)});
            }
        }
        return !ignored_[message.index()];
    }

    [[nodiscard]] std::vector<wire::ReplicaMessage> to_client(const consensus::ClientId&,
                                                              wire::ReplicaMessage message) override {
        recording_.add(message, Direction::sent);
        const std::size_t kind = mutation::peer_kinds + message.index();
        std::vector<wire::ReplicaMessage> out = one(std::move(message));
        if (!takes_turn(kind)) {
            return out;
        }
        const Message original = choices_.one_in(4)
                                     ? some_message(mutation::peer_kinds + choices_.below(mutation::reply_kinds))
                                     : Message(out.front());
        if (auto mutant = search(original).accepted) {
            out.insert(out.begin(), std::get<wire::ReplicaMessage>(std::move(*mutant)));
            if (choices_.one_in(2)) {
                out.pop_back();
            } else if (choices_.one_in(2)) {
                std::swap(out.front(), out.back());
            }
        }
        return out;
    }

    void outgoing_epoch_certificates(Bytes& page) override {
        mutation::EpochCertificatePage original;
        for (crypto::CanonicalReader in(page); in.ok() && in.left() > 0;) {
            if (auto epoch_certificate =
                    consensus::decode_epoch_certificate(in.sized(limits::epoch_certificate_bytes_max))) {
                original.epoch_certificates.push_back(std::move(*epoch_certificate));
            }
        }
        if (!original.epoch_certificates.empty()) {
            recording_.add(original, Direction::sent);
        }
        if (!takes_turn(mutation::message_kinds - 1)) {
            return;
        }
        if (const auto mutant = search(std::move(original)).accepted) {
            page = encoding_of(*mutant);
        }
    }

    [[nodiscard]] TraitorActions tick(std::uint64_t now_ms) override {
        plan_.reset();
        mutants_this_tick_ = 0;
        rejection_credit_ms_ =
            std::min(rejection_credit_ms_ + (now_ms - now_ms_.value_or(now_ms)), 2 * rejected_message_cost_ms);
        if (now_ms_ && now_ms / episode_ms != *now_ms_ / episode_ms) {
            begin_episode();
        }
        now_ms_ = now_ms;
        TraitorActions actions;
        while (!delayed_.empty() && delayed_.begin()->first <= now_ms) {
            actions.sends.push_back(std::move(delayed_.extract(delayed_.begin()).mapped()));
        }
        if (!choices_.exhausted() && choices_.one_in(unprompted_one_in_)) {
            send_unprompted(actions.sends);
        }
        return actions;
    }

 private:
    enum class Placement : std::uint8_t { instead, before, after, original_later, mutant_later };
    struct Plan {
        std::size_t kind = 0;
        ReplicaIndex last_receiver;
        std::optional<PeerMessage> mutant;
        std::uint64_t receivers = 0;  // one bit per replica
        Placement placement = Placement::instead;
    };
    struct Candidates {
        std::optional<Message> accepted, rejected;
    };

    [[nodiscard]] static bool includes(std::uint64_t receivers, ReplicaIndex replica) {
        return replica.value < limits::replicas_max && (receivers >> replica.value & 1U) != 0;
    }
    [[nodiscard]] std::uint64_t some_receivers() {
        const std::uint64_t all = (std::uint64_t{1} << context_.membership.replicas.size()) - 1;
        return choices_.one_in(2) ? all : 1 + choices_.below(all);
    }

    // Swarm testing (Groce et al., ISSTA 2012): each episode leaves some kinds of message alone. A replica that
    // corrupts everything is ignored before it reaches an interesting state.
    void begin_episode() {
        const std::uint64_t spared_of_four = choices_.below(4);
        for (std::optional<std::uint64_t>& mutants : mutants_of_kind_) {
            mutants = choices_.below(4) < spared_of_four ? std::nullopt : std::optional<std::uint64_t>(0);
        }
        const bool drops = choices_.one_in(3);
        for (std::size_t kind = 0; kind < mutation::peer_kinds; ++kind) {
            withheld_[kind] = drops && choices_.one_in(6) && !choices_.exhausted();
            ignored_[kind] = drops && choices_.one_in(6) && !choices_.exhausted();
        }
        unprompted_one_in_ = std::uint64_t{2} << choices_.below(4);
    }

    // The more mutants of a kind the episode has had, the less likely another is: heartbeats do not crowd out NEWVIEWs.
    [[nodiscard]] bool takes_turn(std::size_t kind) {
        std::optional<std::uint64_t>& mutants = mutants_of_kind_[kind];
        if (!mutants || mutants_this_tick_ >= mutants_per_tick_max || choices_.exhausted() ||
            choices_.below(3 + *mutants * *mutants) >= 2) {
            return false;
        }
        ++*mutants;
        ++mutants_this_tick_;
        return true;
    }

    [[nodiscard]] bool is_quiet() const { return now_ms_.value_or(0) < quiet_until_ms_; }

    [[nodiscard]] Plan make_plan(const PeerMessage& original) {
        Plan plan;
        plan.kind = original.index();
        if (!is_quiet() && takes_turn(plan.kind)) {
            plan.mutant = mutant_of(original);
            plan.receivers = some_receivers();
            plan.placement = choices_.one_in(2) ? Placement::instead : static_cast<Placement>(1 + choices_.below(4));
            // The honest core would soon contradict the mutant, and the evidence would end the view.
            if (plan.mutant && plan.placement == Placement::instead && shapes_a_view(original) && choices_.one_in(2)) {
                quiet_until_ms_ = now_ms_.value_or(0) + choices_.below(2 * context_.progress_min_ms);
            }
        }
        return plan;
    }

    // A blank message stands in for a kind that was never seen. Edits fill it with recorded values.
    [[nodiscard]] Message some_message(std::size_t kind) {
        const Message* recorded = recording_.some_message(kind, choices_);
        return recorded != nullptr ? *recorded : mutation::blank_message(kind);
    }

    void send_unprompted(std::vector<PeerSend>& out) {
        const std::size_t kind = choices_.below(mutation::peer_kinds);
        const auto mutant = mutants_of_kind_[kind] ? mutant_of(some_message(kind)) : std::nullopt;
        const std::uint64_t receivers = mutant ? some_receivers() : 0;
        for (const ReplicaIndex to : others_) {
            if (includes(receivers, to)) {
                out.push_back({to, *mutant});
            }
        }
    }

    void send_at(std::uint64_t time_ms, PeerSend send) {
        if (delayed_.size() < delayed_sends_max) {
            delayed_.emplace(time_ms, std::move(send));
        }
    }
    void send_soon(PeerSend send) { send_at(0, std::move(send)); }
    void delay(PeerSend send) {
        const std::uint64_t longest_ms = choices_.one_in(2) ? context_.heartbeat_ms : 2 * context_.progress_min_ms;
        send_at(now_ms_.value_or(0) + choices_.below(longest_ms), std::move(send));
    }

    // Responds to a fetch of blocks that the editor invented, which the honest core does not have.
    void serve_invented_blocks(ReplicaIndex to, const consensus::Fetch& fetch) {
        consensus::Blocks reply;
        for (const crypto::Digest& id : fetch.ids) {
            if (consensus::BlockPtr block = recording_.invented_block(id)) {
                reply.blocks.push_back(std::move(block));
            }
        }
        if (!reply.blocks.empty() && is_verified(reply)) {
            send_soon({to, std::move(reply)});
        }
    }

    [[nodiscard]] std::optional<PeerMessage> mutant_of(Message original) {
        Candidates found = search(std::move(original));
        if (found.rejected && rejection_credit_ms_ >= rejected_message_cost_ms && choices_.one_in(8)) {
            rejection_credit_ms_ -= rejected_message_cost_ms;
            return std::get<PeerMessage>(std::move(*found.rejected));
        }
        if (!found.accepted) {
            return std::nullopt;
        }
        PeerMessage mutant = std::get<PeerMessage>(std::move(*found.accepted));
        if (const auto* propose = std::get_if<consensus::Propose>(&mutant)) {
            recording_.add_invented(propose->block);
        }
        return mutant;
    }

    // Accumulates accepted edits, more of them in a message with lists or optionals. It sometimes continues from a
    // rejected candidate, because a second edit may make the first one acceptable.
    [[nodiscard]] Candidates search(Message original) {
        Candidates found;
        std::shared_ptr<const Draft> good = std::make_shared<const Draft>(std::move(original));
        std::shared_ptr<const Draft> base = good;
        const std::vector<mutation::Field>& fields = good->fields();
        const bool is_nested =
            std::ranges::any_of(fields, [](const mutation::Field& field) { return field.type->element != nullptr; });
        std::uint64_t wanted = 1 + choices_.below(is_nested ? 6 : 2);
        for (std::uint64_t left = candidates_per_edit * wanted; left > 0 && wanted > 0; --left) {
            const std::shared_ptr<const Draft> candidate = editor_.edit(*base);
            if (candidate->equal(0, *good, 0)) {
                continue;
            }
            if (auto accepted = as_received(candidate->message())) {
                found.accepted = std::move(accepted);
                base = good = candidate;
                --wanted;
            } else {
                found.rejected = candidate->message();
                base = choices_.one_in(3) ? candidate : good;
            }
        }
        return found;
    }

    [[nodiscard]] static Bytes encoding_of(const Message& message) {
        if (const auto* peer = std::get_if<PeerMessage>(&message)) {
            return wire::encode(*peer);
        }
        if (const auto* reply = std::get_if<wire::ReplicaMessage>(&message)) {
            return wire::encode(*reply);
        }
        crypto::CanonicalWriter out;
        for (const consensus::EpochCertificate& epoch_certificate :
             std::get<mutation::EpochCertificatePage>(message).epoch_certificates) {
            out.sized(consensus::encode_epoch_certificate(epoch_certificate));
        }
        return out.take();
    }

    [[nodiscard]] bool is_verified(const PeerMessage& message) const {
        return context_.verifier == nullptr || context_.verifier->verify(message, context_.self).has_value();
    }

    // Returns the message as its receiver decodes it, or nullopt if the receiver would reject it. Epoch-change
    // certificates are not checked: they are served on anonymous connections, where there is no ban to avoid.
    [[nodiscard]] std::optional<Message> as_received(const Message& message) const {
        if (std::holds_alternative<PeerMessage>(message)) {
            auto decoded = wire::decode_peer(context_.membership.context, encoding_of(message));
            return decoded && is_verified(*decoded) ? std::optional<Message>(std::move(*decoded)) : std::nullopt;
        }
        if (const auto* reply = std::get_if<wire::ReplicaMessage>(&message)) {
            const auto* answer = std::get_if<wire::StateProofAnswer>(reply);
            if (answer != nullptr && !answer->page && !answer->gap &&
                answer->proof.certified.has_value() == answer->proof.vouched.has_value()) {
                return std::nullopt;  // an encoded proof has either `certified` or `vouched`
            }
            auto decoded = wire::decode_replica(encoding_of(message));
            return decoded ? std::optional<Message>(std::move(*decoded)) : std::nullopt;
        }
        return message;
    }

    FaultContext context_;
    std::vector<ReplicaIndex> others_;
    mutation::Choices choices_;
    mutation::Recording recording_;
    mutation::Editor editor_;
    // Mutants so far in this episode; nullopt for the kinds that it leaves alone.
    std::array<std::optional<std::uint64_t>, mutation::message_kinds> mutants_of_kind_;
    // Kinds of which this episode drops the originals: outgoing and incoming.
    std::array<bool, mutation::peer_kinds> withheld_{}, ignored_{};
    std::uint64_t unprompted_one_in_ = 0;  // an unprompted mutant is sent about once per this many ticks
    std::optional<Plan> plan_;             // plan for the message being broadcast
    std::multimap<std::uint64_t, PeerSend> delayed_;
    std::optional<std::uint64_t> now_ms_;
    std::uint64_t rejection_credit_ms_ = 2 * rejected_message_cost_ms;
    std::uint64_t quiet_until_ms_ = 0;  // until then the honest core's messages to peers are dropped
    std::size_t mutants_this_tick_ = 0;
};

}  // namespace

const BehaviourKind traitors::mutate{
    {"mutate", "", "changes random fields of real messages, signs them again and sends them at any time",
     "garbles its messages"},
    make<Mutate>};

}  // namespace loyal::faults
