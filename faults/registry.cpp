// The registry of Byzantine behaviors, and the chain that combines several of them into one FaultModel.
#include <algorithm>
#include <array>

#include "faults/traitors/behaviours.h"

namespace loyal::faults {
namespace {

constexpr std::array kinds{
#define BEHAVIOUR(name) &traitors::name,
#include "faults/traitors/list.inc"
#undef BEHAVIOUR
};

// Combines behaviors so that each one processes the messages that the previous one passed on.
class Chain final : public FaultModel {
 public:
    Chain(std::string name, std::vector<std::unique_ptr<FaultModel>> links)
        : name_(std::move(name)), links_(std::move(links)) {}

    [[nodiscard]] std::string name() const override { return name_; }
    [[nodiscard]] std::vector<PeerSend> to_peer(PeerSend send) override { return pass(0, one(std::move(send))); }
    [[nodiscard]] std::vector<wire::ReplicaMessage> to_client(const consensus::ClientId& client,
                                                              wire::ReplicaMessage message) override {
        std::vector<wire::ReplicaMessage> now = one(std::move(message));
        for (const auto& link : links_) {
            std::vector<wire::ReplicaMessage> next;
            for (wire::ReplicaMessage& each : now) {
                append(next, link->to_client(client, std::move(each)));
            }
            now = std::move(next);
        }
        return now;
    }
    void outgoing_frame(consensus::ReplicaIndex to, Bytes& frame) override {
        for (const auto& link : links_) {
            link->outgoing_frame(to, frame);
        }
    }
    void outgoing_epoch_certificates(Bytes& page) override {
        for (const auto& link : links_) {
            link->outgoing_epoch_certificates(page);
        }
    }
    [[nodiscard]] bool from_peer(consensus::ReplicaIndex from, const consensus::PeerMessage& message) override {
        bool delivered = true;
        for (const auto& link : links_) {  // every behavior sees the message, even if one drops it
            delivered = link->from_peer(from, message) && delivered;
        }
        return delivered;
    }
    [[nodiscard]] bool from_client(const consensus::ClientId& client, const wire::Read& request) override {
        bool delivered = true;
        for (const auto& link : links_) {
            delivered = link->from_client(client, request) && delivered;
        }
        return delivered;
    }
    [[nodiscard]] std::vector<crypto::Verified<consensus::Envelope>> submit(
        crypto::Verified<consensus::Envelope> envelope) override {
        return hand_on(0, one(std::move(envelope)));
    }
    [[nodiscard]] std::uint64_t wall_ms(std::uint64_t now) override {
        for (const auto& link : links_) {
            now = link->wall_ms(now);
        }
        return now;
    }
    void executed(kvstore::ExecutedBlock& block) override {
        for (const auto& link : links_) {
            link->executed(block);
        }
    }
    [[nodiscard]] TraitorActions tick(std::uint64_t now_ms) override {
        TraitorActions all;
        for (std::size_t i = 0; i < links_.size(); ++i) {
            TraitorActions own = links_[i]->tick(now_ms);
            append(all.sends, pass(i + 1, std::move(own.sends)));
            append(all.submissions, hand_on(i + 1, std::move(own.submissions)));
        }
        return all;
    }
    [[nodiscard]] std::vector<PeerSend> timer_expired(std::uint64_t deadline) override {
        std::vector<PeerSend> all;
        for (std::size_t i = 0; i < links_.size(); ++i) {
            append(all, pass(i + 1, links_[i]->timer_expired(deadline)));
        }
        return all;
    }
    void recovered(consensus::Recovered& recovered) override {
        for (const auto& link : links_) {
            link->recovered(recovered);
        }
    }

 private:
    template <class T>
    static void append(std::vector<T>& to, std::vector<T>&& more) {
        to.insert(to.end(), std::make_move_iterator(more.begin()), std::make_move_iterator(more.end()));
    }
    [[nodiscard]] std::vector<PeerSend> pass(std::size_t first, std::vector<PeerSend> now) {
        for (std::size_t i = first; i < links_.size(); ++i) {
            std::vector<PeerSend> next;
            for (PeerSend& each : now) {
                append(next, links_[i]->to_peer(std::move(each)));
            }
            now = std::move(next);
        }
        return now;
    }
    [[nodiscard]] std::vector<crypto::Verified<consensus::Envelope>> hand_on(
        std::size_t first, std::vector<crypto::Verified<consensus::Envelope>> now) {
        for (std::size_t i = first; i < links_.size(); ++i) {
            std::vector<crypto::Verified<consensus::Envelope>> next;
            for (auto& each : now) {
                append(next, links_[i]->submit(std::move(each)));
            }
            now = std::move(next);
        }
        return now;
    }

    std::string name_;
    std::vector<std::unique_ptr<FaultModel>> links_;
};

}  // namespace

const std::vector<BehaviourInfo>& behaviours() {
    static const std::vector<BehaviourInfo> all = [] {
        std::vector<BehaviourInfo> infos;
        for (const BehaviourKind* kind : kinds) {
            infos.push_back(kind->info);
        }
        return infos;
    }();
    return all;
}

Result<std::unique_ptr<FaultModel>> make_fault(const Fault& fault, const FaultContext& context) {
    const auto* lies = std::get_if<Lies>(&fault);
    if (lies == nullptr) {
        return std::unique_ptr<FaultModel>();
    }
    std::vector<std::unique_ptr<FaultModel>> links;
    for (const Behaviour& behaviour : lies->behaviours) {
        const BehaviourKind* found = find_behaviour(behaviour.name);
        if (found == nullptr) {
            return fail(Errc::invalid_argument, "unknown behaviour \"" + behaviour.name + "\"");
        }
        auto made = found->make(context, behaviour.argument);
        if (!made) {
            return fail(made.error().code, behaviour.name + ": " + made.error().message);
        }
        links.push_back(std::move(*made));
    }
    return std::unique_ptr<FaultModel>(std::make_unique<Chain>(to_string(fault), std::move(links)));
}

Trigger trigger_of(std::string_view behaviour) {
    const BehaviourKind* kind = find_behaviour(behaviour);
    return kind == nullptr ? Trigger{} : kind->trigger;
}

const BehaviourKind* find_behaviour(std::string_view name) {
    if (name == traitors::script.info.name) {
        return &traitors::script;
    }
    const auto* found = std::ranges::find_if(kinds, [&](const BehaviourKind* each) { return each->info.name == name; });
    return found == kinds.end() ? nullptr : *found;
}

}  // namespace loyal::faults
