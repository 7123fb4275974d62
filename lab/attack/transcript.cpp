#include "lab/attack/transcript.h"

#include <algorithm>
#include <ranges>
#include <set>

#include "kvstore/tree/read_result.h"

namespace loyal::lab {
namespace {

using consensus::ReplicaIndex;
using sim::TimeUs;

class Transcriber final : public sim::Observer {
 public:
    explicit Transcriber(Transcript& transcript) : run_(transcript) {}

    [[nodiscard]] bool wants_messages(TimeUs) override { return true; }
    // The simulator numbers its messages from 1.
    void sent(TimeUs now, const sim::MessageSeen& seen) override {
        run_.events.push_back({Kind::sent, now, seen.from, run_.messages.size()});
        Transcript::Message& message =
            run_.messages.emplace_back(Transcript::Message{seen.from, seen.to, seen.summary, {}, {}});
        if (const auto* reply = std::get_if<wire::ReadReply>(seen.response)) {
            message.read_reply = *reply;
            if (lacks("R6") && reply->result && kvstore::read_digest(*reply->result) != reply->digest) {
                message.objection = "its result does not match its hash";
            }
        }
        if (seen.peer != nullptr) {
            message.peer = *seen.peer;
        }
        if (const auto* proposal = message.as<consensus::Propose>()) {
            run_.blocks.emplace(proposal->block->id, proposal->block);
            run_.proposed_at.emplace(proposal->block->id, now);
        }
    }
    void received(TimeUs now, std::uint64_t id) override {
        Transcript::Message& message = run_.messages.at(id - 1);
        message.is_delivered = true;
        run_.events.push_back({Kind::received, now, message.to, id - 1});
    }
    void refused(std::uint64_t id) override {
        run_.messages.at(id - 1).is_delivered = false;
        run_.events.pop_back();  // The simulator reports a refusal directly after the arrival.
    }
    void admitted(std::uint64_t id, ReplicaIndex from, const consensus::Membership& membership,
                  const crypto::SignatureVerifier& signatures) override {
        Transcript::Message& message = run_.messages.at(id - 1);
        const consensus::MessageVerifier verifier(membership, signatures);
        const auto* vote = message.as<consensus::Vote>();  // A replica verifies its signature only when it needs it.
        if (const auto verified = verifier.verify(message.peer.value(), from); !verified) {
            message.objection = verified.error().message;
        } else if (vote != nullptr && run_.scenario.fault_model == consensus::FaultModel::byzantine && lacks("N9") &&
                   !verifier.signature_ok(vote->voter, consensus::SignDomain::vote, vote_content(*vote),
                                          vote->signature)) {
            message.objection = "its signature is invalid";
        }
    }

    void stepped(TimeUs now, std::uint16_t who, const consensus::CoreState& state) override {
        const consensus::CoreState& before = states_.try_emplace(who, state).first->second;
        const auto add = [&](bool has_changed, Kind kind, const consensus::BlockRef& block) {
            if (has_changed) {
                run_.events.push_back({kind, now, who, 0, state.entered, block});
            }
        };
        add(state.entered > before.entered, Kind::entered, {});
        add(state.prep != before.prep, Kind::accepted, state.prep);
        add(state.lock.rank() > before.lock.rank(), Kind::locked, state.lock.block);
        if (state.committed.height > before.committed.height) {  // It precedes the messages of its step.
            const auto is_earlier = [&](const Transcript::Event& event) {
                return event.at != now || event.who != who || event.kind == Kind::received ||
                       event.kind == Kind::synced;
            };
            run_.events.insert(std::find_if(run_.events.rbegin(), run_.events.rend(), is_earlier).base(),
                               {Kind::committed, now, who, 0, state.entered, state.committed});
        }
        states_[who] = state;
    }
    // The simulator reports the fact "wrote" just before each execution.
    void noted(TimeUs now, const sim::Fact&) override { noted_at_ = now; }
    void executed(ReplicaIndex replica, consensus::Height height, const crypto::Digest& digest) override {
        const auto state = states_.find(replica.value);
        if (const auto block =
                state == states_.end() ? std::nullopt : run_.ancestor_of(state->second.committed, height)) {
            run_.events.push_back({Kind::executed, noted_at_, replica.value, sim::brief(digest), {}, *block});
        }
    }
    void synced(TimeUs now, std::uint16_t who) override { run_.events.push_back({Kind::synced, now, who}); }
    void injected(TimeUs now, std::size_t index, std::optional<ReplicaIndex> replica) override {
        run_.events.push_back({Kind::injected, now, replica.value_or(ReplicaIndex()).value, index});
    }
    void answered(const sim::OperationSeen& seen) override {
        const auto who = static_cast<std::uint16_t>(sim::first_client + seen.client);
        run_.events.push_back({Kind::completed, seen.ret_us, who, run_.operations.size()});
        run_.operations.push_back(seen);
    }
    void happened(TimeUs now, Happening what, std::optional<ReplicaIndex> replica, const std::string& text) override {
        const std::uint16_t who = replica.value_or(ReplicaIndex()).value;
        if (what == Happening::crash) {
            run_.events.push_back({Kind::crashed, now, who});
        } else if (what == Happening::restart && !started_.insert(who).second) {
            run_.events.push_back({Kind::restarted, now, who});
        } else if (what == Happening::note && replica) {
            run_.events.push_back({Kind::noted, now, who, run_.notes.size()});
            run_.notes.push_back(text);
        } else if (what == Happening::violation || what == Happening::not_linearizable) {
            violations_.emplace_back(now, text, run_.events.size());
        }
    }

    // A run goes on after a finding about wasted effort, so the first finding need not be the one that failed it.
    void finish() {
        run_.end = run_.result.numbers.virtual_us;
        const auto position = [this](const auto& violation) {
            return run_.result.failure.find(std::get<1>(violation));
        };
        if (!violations_.empty()) {
            std::tie(run_.end, run_.violation, run_.failed_at) = std::ranges::min(violations_, {}, position);
        }
        std::erase_if(run_.events, [this](const Transcript::Event& event) { return event.at > run_.end; });
    }

 private:
    using Kind = Transcript::Event::Kind;

    [[nodiscard]] bool lacks(std::string_view rule) const {
        return std::ranges::contains(run_.scenario.core.rules_off, rule);
    }

    Transcript& run_;
    std::map<std::uint16_t, consensus::CoreState> states_;
    std::set<std::uint16_t> started_;
    TimeUs noted_at_ = 0;
    std::vector<std::tuple<TimeUs, std::string, Transcript::Index>> violations_;
};

}  // namespace

bool Transcript::is_correct_replica(std::uint16_t who) const {
    return who < sim::first_twin && !std::ranges::contains(scenario.traitors, who);
}

const Transcript::Message* Transcript::message_of(const Event& event) const {
    return event.kind == Event::Kind::sent || event.kind == Event::Kind::received ? &messages[event.item] : nullptr;
}

std::optional<consensus::BlockRef> Transcript::ancestor_of(consensus::BlockRef block, consensus::Height height) const {
    while (block.height > height) {
        const auto known = blocks.find(block.id);
        if (known == blocks.end()) {
            return std::nullopt;
        }
        block = {block.height.minus(1), known->second->header.parent};
    }
    return block.height == height ? std::optional(block) : std::nullopt;
}

std::vector<Transcript::Index> Transcript::all(const Filter& filter) const {
    return std::views::iota(Index{0}, events.size()) |
           std::views::filter([&](Index index) { return filter(events[index]); }) | std::ranges::to<std::vector>();
}

std::optional<Transcript::Index> Transcript::first(const Filter& filter, Index from) const {
    for (Index index = from; index < events.size(); ++index) {
        if (filter(events[index])) {
            return index;
        }
    }
    return std::nullopt;
}

std::optional<Transcript::Index> Transcript::last(const Filter& filter, Index before) const {
    for (Index index = std::min(before, events.size()); index > 0; --index) {
        if (filter(events[index - 1])) {
            return index - 1;
        }
    }
    return std::nullopt;
}

std::vector<Transcript::Index> Transcript::copies_of(Index index) const {
    const auto content = [this](const Event& event) {
        const replica::MessageSummary& summary = messages[event.item].summary;
        return std::tuple(event.who, std::string_view(summary.kind), summary.view, summary.height, summary.detail);
    };
    const Event& sent = events[index];
    return all([&](const Event& event) {
        return event.at == sent.at && event.kind == Event::Kind::sent && content(event) == content(sent);
    });
}

Transcript::Index Transcript::sending_of(Index index) const {
    const auto sends = [&](const Event& event) {
        return event.kind == Event::Kind::sent && event.item == events[index].item;
    };
    return last(sends, index + 1).value_or(index);
}

Transcript transcribe(const sim::Scenario& scenario) {
    Transcript transcript;
    transcript.scenario = scenario;
    Transcriber transcriber(transcript);
    sim::RunOptions options;
    options.observer = &transcriber;
    options.trace = [&transcript](const std::string& line) { transcript.trace += line + "\n"; };
    transcript.result = sim::run_scenario(scenario, options);
    transcriber.finish();
    return transcript;
}

}  // namespace loyal::lab
