// The Byzantine behavior `script`, which applies the rules of a user's traitor file (script_rules.h) to every message
// that the replica sends. Each rule processes what the previous one passed on.
#include <algorithm>
#include <utility>

#include "faults/mutation/choices.h"
#include "faults/mutation/repair.h"
#include "faults/mutation/script_rules.h"
#include "faults/traitors/behaviours.h"
#include "wire/codec.h"

namespace loyal::faults::mutation {
namespace {

// The sum stays within the field's range. The calculation counts from the field's minimum, which may be negative.
std::uint64_t clamped_sum(std::uint64_t value, const FieldEdit& edit) {
    const auto min = static_cast<std::uint64_t>(edit.field->min), step = static_cast<std::uint64_t>(edit.number);
    return edit.number < 0 ? value - std::min(value - min, 0 - step) : value + std::min(edit.field->max - value, step);
}

void clear_field(const Draft& draft, std::size_t index) {
    const Field& field = draft.fields()[index];
    switch (field.type->shape) {
        case FieldType::Shape::number: return field.type->set(field.address, 0);
        case FieldType::Shape::bytes: return field.type->write(field.address, Bytes(field.type->width));
        case FieldType::Shape::optional:
        case FieldType::Shape::list: return field.type->erase(field.address, 0, draft.children_of(index).size());
        case FieldType::Shape::record: break;
    }
    for (const std::size_t child : draft.children_of(index)) {
        clear_field(draft, child);
    }
}

void edit_value(const Field& field, const FieldEdit& edit) {
    const FieldType& type = *field.type;
    if (edit.kind == EditKind::set) {
        type.set(field.address, static_cast<std::uint64_t>(edit.number));
    } else if (edit.kind == EditKind::add) {
        type.set(field.address, clamped_sum(type.get(field.address), edit));
    } else if (edit.kind == EditKind::replace) {
        std::string text = string_of(type.read(field.address));
        for (auto at = text.find(edit.from); at != std::string::npos; at = text.find(edit.from, at + edit.to.size())) {
            text.replace(at, edit.from.size(), edit.to);
        }
        type.write(field.address, bytes_of(text));
    } else if (const ByteView old = type.read(field.address); !old.empty()) {
        // Flip a bit in the first byte of a fixed-size field, because traces show the beginning of a hash. Otherwise
        // use the last byte, because an encoding begins with tags and lengths.
        Bytes bytes(old.begin(), old.end());
        (type.width != 0 ? bytes.front() : bytes.back()) ^= 1U;
        type.write(field.address, bytes);
    }
}

void apply_edit(Draft& draft, const FieldEdit& edit) {
    const auto before = edit.kind == EditKind::reverse ? std::make_unique<Draft>(draft.message()) : nullptr;
    for (const std::size_t index : fields_at(draft, edit.field->path)) {
        if (before) {
            const std::vector<std::size_t> items = draft.children_of(index);
            for (std::size_t i = 0; i < items.size(); ++i) {
                const Field& item = draft.fields()[items[i]];
                item.type->assign(item.address, before->fields()[items[items.size() - 1 - i]].address);
            }
        } else if (edit.kind == EditKind::clear) {
            clear_field(draft, index);
        } else {
            for (const std::size_t value : values_in(draft, index)) {
                edit_value(draft.fields()[value], edit);
            }
        }
    }
    draft.refresh();
}

bool is_within(const std::optional<NumberRange>& range, const Message& message, std::string_view path) {
    if (!range) {
        return true;
    }
    const Draft draft(message);
    return std::ranges::any_of(fields_at(draft, path), [&](std::size_t index) {
        const Field& field = draft.fields()[index];
        const std::uint64_t number = field.type->get(field.address);
        return range->first <= number && number <= range->last;
    });
}

class Script final : public FaultModel {
 public:
    Script(const FaultContext& context, std::vector<ScriptRule> rules)
        : context_(context), rules_(std::move(rules)), choices_(context.seed) {
        context_.accomplices.clear();  // The simulator offers the keys of other traitors, but loyald does not.
    }

    [[nodiscard]] std::vector<PeerSend> to_peer(PeerSend send) override {
        std::vector<PeerSend> now;
        for (Copy& copy : apply_rules(std::move(send.message), context_.membership.id_of(send.to))) {
            PeerSend each{send.to, std::get<consensus::PeerMessage>(std::move(copy.message))};
            if (copy.delay_ms == 0) {
                now.push_back(std::move(each));
            } else {
                hold(std::move(each), copy.delay_ms);
            }
        }
        return now;
    }

    [[nodiscard]] std::vector<wire::ReplicaMessage> to_client(const consensus::ClientId&,
                                                              wire::ReplicaMessage message) override {
        std::vector<wire::ReplicaMessage> now;
        for (Copy& copy : apply_rules(std::move(message), std::nullopt)) {
            now.push_back(std::get<wire::ReplicaMessage>(std::move(copy.message)));
        }
        return now;
    }

    [[nodiscard]] TraitorActions tick(std::uint64_t now_ms) override {
        first_tick_ms_ = first_tick_ms_.value_or(now_ms);
        age_ms_ = now_ms - *first_tick_ms_;
        return {context_.start_timer ? std::vector<PeerSend>() : timer_expired(age_ms_), {}};
    }

    [[nodiscard]] std::vector<PeerSend> timer_expired(std::uint64_t deadline) override {
        std::vector<PeerSend> sends;
        while (!waiting_.empty() && waiting_.begin()->first <= deadline) {
            Waiting due = std::move(waiting_.extract(waiting_.begin()).mapped());
            waiting_bytes_ -= due.bytes;
            sends.push_back(std::move(due.send));
        }
        return sends;
    }

 private:
    struct Copy {
        Message message;
        std::uint64_t delay_ms = 0;
    };
    struct Waiting {
        PeerSend send;
        std::size_t bytes = 0;
    };

    // `to` is the ID of the receiving replica, or nullopt for a client.
    [[nodiscard]] std::vector<Copy> apply_rules(Message message, std::optional<std::uint16_t> to) {
        const std::size_t kind = kind_of(message);
        std::vector<Copy> copies = one(Copy{std::move(message)});
        for (const ScriptRule& rule : rules_) {
            const auto target =
                std::ranges::find_if(rule.targets, [&](const RuleTarget& each) { return each.kind->kind == kind; });
            if (target == rule.targets.end() || (to && !rule.to.empty() && !std::ranges::contains(rule.to, *to))) {
                continue;
            }
            for (Copy& copy : std::exchange(copies, {})) {
                if (copies.size() < script_copies_max) {
                    apply_rule(rule, *target, std::move(copy), copies);
                }
            }
        }
        return copies;
    }

    void apply_rule(const ScriptRule& rule, const RuleTarget& target, Copy copy, std::vector<Copy>& out) {
        constexpr std::uint64_t draws = 1'000'000;
        const bool matches = is_within(rule.view, copy.message, target.kind->view) &&
                             is_within(rule.height, copy.message, target.kind->height) &&
                             static_cast<double>(choices_.below(draws)) < rule.probability * draws;
        if (!matches || rule.keep_original) {
            out.push_back(copy);
        }
        if (!matches || rule.drop) {
            return;
        }
        if (!target.edits.empty()) {
            Draft draft(std::move(copy.message));
            for (const FieldEdit& edit : target.edits) {
                apply_edit(draft, edit);
            }
            repair(context_, draft, Repair::everything);
            copy.message = draft.message();
            // A client would ignore a malformed response, and the simulator would report it as a defect.
            const auto* response = std::get_if<wire::ReplicaMessage>(&copy.message);
            if (response != nullptr && !wire::decode_replica(wire::encode(*response))) {
                return;
            }
        }
        copy.delay_ms = std::min(copy.delay_ms + rule.delay_ms, script_delay_ms_max);
        for (std::size_t i = 0; i <= rule.duplicates && out.size() < script_copies_max; ++i) {
            out.push_back(copy);
        }
    }

    // Drops the message if too much is already waiting.
    void hold(PeerSend send, std::uint64_t delay_ms) {
        const std::size_t bytes = wire::encode(send.message).size();
        if (waiting_.size() < script_waiting_max && waiting_bytes_ + bytes <= script_waiting_bytes_max) {
            waiting_bytes_ += bytes;
            waiting_.emplace(context_.start_timer ? context_.start_timer(delay_ms) : age_ms_ + delay_ms,
                             Waiting{std::move(send), bytes});
        }
    }

    FaultContext context_;
    std::vector<ScriptRule> rules_;
    Choices choices_;
    // Time counts from the first tick, because a message may be delayed before that tick reveals the clock.
    std::optional<std::uint64_t> first_tick_ms_;
    std::uint64_t age_ms_ = 0;
    std::multimap<std::uint64_t, Waiting> waiting_;  // By deadline, which without a timer is an age.
    std::size_t waiting_bytes_ = 0;
};

// The IDs of removed replicas stay valid, so that the fault survives the removal of a recipient.
Result<std::unique_ptr<FaultModel>> make_script(const FaultContext& context, const std::string& argument) {
    const TraitorFile file = TRY(unpack_traitor_file(argument));
    const consensus::Membership& members = context.membership;
    auto rules = TRY(parse_script(
        file, members.handovers.empty() ? members.replicas.size() : members.configuration().unused_number));
    return std::make_unique<Script>(context, std::move(rules));
}

// Does not parse the TOML (make_script() does), because a replica calls this before it checks the sender's permission.
Result<void> check_script(const std::string& argument) {
    return unpack_traitor_file(argument).transform([](const TraitorFile&) {});
}

}  // namespace
}  // namespace loyal::faults::mutation

const loyal::faults::BehaviourKind loyal::faults::traitors::script{
    {script_name, "FILE.toml", "follows the rules in a traitor file"}, mutation::make_script, mutation::check_script};
