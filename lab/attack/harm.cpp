#include "lab/attack/harm.h"

#include <algorithm>
#include <tuple>

#include <fmt/format.h>

#include "consensus/elapsed_time.h"
#include "kvstore/operation/operation.h"
#include "lab/verdict/moments.h"

namespace loyal::lab {
namespace {

using consensus::BlockRef;
using Deed = Transcript::Event;
using Index = Transcript::Index;

bool is_correct_commit(const Transcript& run, const Deed& event) {
    return event.kind == Deed::Kind::committed && run.is_correct_replica(event.who);
}

std::optional<Harm> find_fork(const Transcript& run) {
    std::map<consensus::Height, std::pair<BlockRef, Index>> chain;
    for (Index index = 0; index < run.events.size(); ++index) {
        std::optional<Harm> fork;
        std::optional<BlockRef> block;
        if (is_correct_commit(run, run.events[index])) {
            block = run.events[index].block;
        }
        for (; block && block->height.value > 0; block = run.ancestor_of(*block, block->height.minus(1))) {
            const auto [known, is_new] = chain.try_emplace(block->height, *block, index);
            if (known->second.first != *block) {
                fork = Harm{Harm::Kind::fork, known->second.first, *block, known->second.second, index};
            } else if (!is_new) {
                break;
            }
        }
        if (fork) {
            return fork;
        }
    }
    return std::nullopt;
}

// Returns the lowest block of the chain of `head` that `base` does not extend, if the run has shown both chains.
std::optional<BlockRef> first_dropped(const Transcript& run, const BlockRef& head, const BlockRef& base) {
    std::optional<BlockRef> dropped;
    for (std::optional block = head; block && run.ancestor_of(base, {});
         block = run.ancestor_of(*block, block->height.minus(1))) {
        if (run.extends(base, *block) || block->height.value == 0) {
            return dropped;
        }
        dropped = block;
    }
    return std::nullopt;
}

std::optional<Harm> find_lost_block(const Transcript& run) {
    for (Index index = 0; index < run.events.size(); ++index) {
        const Deed& entry = run.events[index];
        const bool enters = entry.kind == Deed::Kind::entered && run.is_correct_replica(entry.who);
        const auto start = enters ? new_view_of(run, index) : std::nullopt;
        if (!start) {
            continue;
        }
        const BlockRef base = run.message_of(run.events[*start])->as<consensus::NewView>()->base.block;
        // A replica in an earlier view may have fetched a commit of a later one, so no such view may exist yet.
        const auto later =
            run.first([&](const Deed& event) { return event.kind == Deed::Kind::entered && event.view >= entry.view; });
        const auto commit = run.last([&](const Deed& event) { return is_correct_commit(run, event); }, later.value());
        if (const auto lost = commit ? first_dropped(run, run.events[*commit].block, base) : std::nullopt) {
            return Harm{Harm::Kind::lost_block, *lost, {}, first_commit(run, *lost).value(), index};
        }
    }
    return std::nullopt;
}

template <class Matches>
bool has_operation(const consensus::Block& block, const Matches& matches) {
    return std::ranges::any_of(block.envelopes, [&](const consensus::Envelope& envelope) {
        const auto operations = kvstore::decode_operations(envelope.operations, envelope.count);
        return operations &&
               std::ranges::any_of(*operations, [&](const auto& each) { return matches(each.operation); });
    });
}

// Returns the highest committed block with a put of `value`. The workloads never write a value twice.
std::optional<BlockRef> block_with_put(const Transcript& run, const std::string& value) {
    const auto puts = [&value](const kvstore::Operation& operation) {
        const auto* put = std::get_if<kvstore::Put>(&operation);
        return put != nullptr && string_of(put->value) == value;
    };
    std::optional<BlockRef> highest;
    for (const auto& [id, block] : run.blocks) {
        if (has_operation(*block, puts) && first_commit(run, block->ref())) {
            highest = std::max(highest, std::optional(block->ref()));
        }
    }
    return highest;
}

std::optional<Harm> find_stale_read(const Transcript& run) {
    const auto completes = [&run](const Deed& event, sim::RegisterOp::Kind kind) {
        return event.kind == Deed::Kind::completed && run.operations[event.item].op.kind == kind &&
               run.operations[event.item].status == sim::OperationSeen::Status::ok;
    };
    const auto index = run.last(
        [&](const Deed& event) { return completes(event, sim::RegisterOp::Kind::get) && event.at == run.end; });
    if (!index) {
        return std::nullopt;
    }
    const sim::OperationSeen& read = run.operations[run.events[*index].item];
    const auto seen = read.op.out ? block_with_put(run, *read.op.out) : std::nullopt;
    if (!seen && (read.op.out || run.scenario.schedule.empty())) {
        return std::nullopt;  // A delete may explain the result. The workload of a schedule has none.
    }
    std::optional<BlockRef> missed;
    const auto write = run.first([&](const Deed& event) {
        const bool precedes = completes(event, sim::RegisterOp::Kind::put) && event.at <= read.call_us &&
                              run.operations[event.item].key == read.key;
        missed = precedes ? block_with_put(run, run.operations[event.item].op.value.value_or("")) : std::nullopt;
        return missed && (!seen || missed->height > seen->height);
    });
    return write ? std::optional(Harm{Harm::Kind::stale_read, missed.value(), {}, *write, *index}) : std::nullopt;
}

// ---- Divergence

bool is_comparable(const Transcript& run, const Deed& event) {
    switch (event.kind) {
        case Deed::Kind::sent: return !is_background(run.messages[event.item].summary.kind);
        case Deed::Kind::entered:
        case Deed::Kind::accepted:
        case Deed::Kind::locked:
        case Deed::Kind::committed:
        case Deed::Kind::noted:
        case Deed::Kind::completed: return true;
        default: return false;
    }
}

// Returns the sort of an event: its kind, its actor, and the receiver and type of its message, if it has one.
auto sort_of(const Transcript& run, const Deed& event) {
    const Transcript::Message* message = run.message_of(event);
    return std::tuple(event.kind, event.who, message != nullptr ? message->to : 0,
                      std::string_view(message != nullptr ? message->summary.kind : ""));
}

// Returns a text that is equal for events of one sort if they have the same content.
std::string content_key(const Transcript& run, const Deed& event) {
    if (const Transcript::Message* message = run.message_of(event)) {
        const replica::MessageSummary& summary = message->summary;
        return fmt::format("{} {} {} {}", summary.view, summary.height, summary.detail, summary.excerpt);
    }
    if (event.kind == Deed::Kind::completed) {
        const sim::OperationSeen& seen = run.operations[event.item];
        return fmt::format("{} {} {}", seen.op.who, static_cast<int>(seen.status), seen.op.out.value_or(""));
    }
    return event.kind == Deed::Kind::noted ? run.notes[event.item]
                                           : fmt::format("{} {}", event.view.value, event.block.id.short_hex());
}

Divergence follow_up(const Transcript& run, Index index, const Transcript& other, Index from) {
    const Deed& deed = run.events[index];
    const auto is_alike = [&](const Deed& event) { return sort_of(other, event) == sort_of(run, deed); };
    const auto is_same = [&](const Deed& event) {
        return is_alike(event) && content_key(other, event) == content_key(run, deed);
    };
    return {true, index, other.first(is_same, from), other.first(is_alike, from)};
}

}  // namespace

std::optional<Index> first_commit(const Transcript& run, const BlockRef& block) {
    return run.first(
        [&](const Deed& event) { return is_correct_commit(run, event) && run.extends(event.block, block); });
}

std::optional<Index> new_view_of(const Transcript& run, Index entered) {
    const Deed& entry = run.events[entered];
    const auto is_its_start = [&](const Deed& event) {
        const Transcript::Message* message = run.message_of(event);
        const auto* start = message != nullptr ? message->as<consensus::NewView>() : nullptr;
        return start != nullptr && event.who == entry.who && start->view == entry.view;
    };
    const auto arrival = run.last(is_its_start, entered);
    return arrival ? arrival : run.first(is_its_start, entered);
}

Harm harm_of(const Transcript& run) {
    for (const auto find : {find_fork, find_stale_read, find_lost_block}) {
        if (const std::optional<Harm> harm = find(run)) {
            return *harm;
        }
    }
    return {};
}

bool grants_lease(const consensus::Block& block) {
    return has_operation(block, [](const auto& each) { return std::holds_alternative<kvstore::LeaseGrant>(each); });
}

std::optional<ElapsedTime> elapsed_time_of(const Transcript& run, const consensus::Block& block) {
    const auto parent = run.blocks.find(block.header.parent);
    if (parent == run.blocks.end() || !run.proposed_at.contains(block.id) ||
        block.header.feature_version < consensus::feature_version_elapsed_time) {
        return std::nullopt;
    }
    const sim::TimeUs at = run.proposed_at.at(block.id);
    return ElapsedTime{in_ms(at - std::min(at, run.proposed_at.at(parent->first))),
                       static_cast<double>(consensus::stated_elapsed_ms(parent->second->header.hlc, block.header.hlc))};
}

std::optional<Index> first_other_result(const Transcript& broken, const Transcript& sound) {
    std::map<BlockRef, std::size_t> results;
    for (const Deed& event : sound.events) {
        if (event.kind == Deed::Kind::executed) {
            results.emplace(event.block, event.item);
        }
    }
    return broken.first([&results](const Deed& event) {
        const auto known = event.kind == Deed::Kind::executed ? results.find(event.block) : results.end();
        return known != results.end() && known->second != event.item;
    });
}

std::optional<Divergence> divergence_of(const Transcript& broken, const Transcript& sound) {
    for (Index from_broken = 0, from_sound = 0;;) {
        const auto a = broken.first([&](const Deed& event) { return is_comparable(broken, event); }, from_broken);
        const auto b = sound.first([&](const Deed& event) { return is_comparable(sound, event); }, from_sound);
        if (!b || (!a && sound.events[*b].at > broken.end)) {
            return a ? std::optional(follow_up(broken, *a, sound, from_sound)) : std::nullopt;
        }
        if (a && broken.events[*a].at <= sound.events[*b].at) {
            const Divergence own = follow_up(broken, *a, sound, from_sound);
            if (!own.same || sound.events[*own.same].at != broken.events[*a].at) {
                return own;
            }
            if (own.same == b) {
                std::tie(from_broken, from_sound) = std::pair(*a + 1, *b + 1);
                continue;
            }
        }
        Divergence added = follow_up(sound, *b, broken, from_broken);
        added.is_in_broken = false;
        return added;
    }
}

}  // namespace loyal::lab
