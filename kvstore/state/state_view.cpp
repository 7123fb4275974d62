#include "kvstore/state/state_view.h"

#include <algorithm>
#include <array>
#include <cstdlib>

#include "base/limits.h"
#include "kvstore/operation/long_keys.h"

namespace loyal::kvstore {

namespace {

bool equal(ByteView a, ByteView b) {
    return std::ranges::equal(a, b);
}

// One of the three sources of a merged walk. It is positioned at an entry or at its end.
class Source {
 public:
    virtual ~Source() = default;
    // Empty at the end; keys are never empty.
    [[nodiscard]] virtual ByteView key() const = 0;
    // Returns nullopt if the entry marks a deleted record.
    [[nodiscard]] virtual std::optional<ByteView> content() const = 0;
    [[nodiscard]] virtual Result<void> advance() = 0;
    // Passes the entries that the walk would meet before `bound`.
    [[nodiscard]] virtual Result<void> skip_to(ByteView bound) = 0;
};

// Returns true if a walk meets `key` before `bound`, where a reverse walk continues at the last key below it.
bool precedes(ByteView key, ByteView bound, bool reverse) {
    return key_less(key, bound) != reverse;
}

class GenerationSource final : public Source {
 public:
    GenerationSource(const Generation* generation, StateTable table, ByteView begin, ByteView end, bool reverse)
        : reverse_(reverse) {
        if (generation == nullptr) {
            return;
        }
        const ChangedRecords::Ordered& records = generation->table(table).ordered();
        const auto from = [&](ByteView key) {
            return std::ranges::lower_bound(records, key, KeyLess(), &ChangedRecords::Record::key);
        };
        first_ = from(begin);
        last_ = end.empty() ? records.end() : from(end);
        at_end_ = false;
        if (reverse_) {
            std::swap(first_, last_);  // walks from last_ down to first_
        }
        settle();
    }
    ByteView key() const override { return at_end_ ? ByteView{} : ByteView(current().key); }
    std::optional<ByteView> content() const override {
        const auto& content = current().content;
        return content ? std::optional<ByteView>(*content) : std::nullopt;
    }
    Result<void> advance() override {
        reverse_ ? --first_ : ++first_;
        settle();
        return {};
    }
    // A galloping search, whose cost depends on the distance and not on the size of the generation.
    Result<void> skip_to(ByteView bound) override {
        const auto skip = [&](std::ptrdiff_t count) {
            if (std::abs(last_ - first_) < count ||
                !precedes(first_[reverse_ ? -count : count - 1]->key, bound, reverse_)) {
                return false;
            }
            first_ += reverse_ ? -count : count;
            return true;
        };
        std::ptrdiff_t count = 1;
        while (skip(count)) {
            count *= 2;
        }
        for (count /= 2; count > 0; count /= 2) {
            skip(count);
        }
        settle();
        return {};
    }

 private:
    using Iterator = ChangedRecords::Ordered::const_iterator;
    // `first_` is at the current entry, or in reverse just after it.
    [[nodiscard]] const ChangedRecords::Record& current() const { return reverse_ ? **std::prev(first_) : **first_; }
    void settle() { at_end_ = first_ == last_; }

    bool reverse_;
    bool at_end_ = true;
    Iterator first_ = {};
    Iterator last_ = {};
};

class StoreSource final : public Source {
 public:
    StoreSource(std::unique_ptr<RecordCursor> cursor, ByteView bound, bool reverse)
        : cursor_(std::move(cursor)), bound_(bound), reverse_(reverse) {
        settle();
    }

    ByteView key() const override { return key_; }
    std::optional<ByteView> content() const override { return cursor_->content(); }
    Result<void> advance() override {
        return cursor_->advance().transform([this] { settle(); });
    }
    Result<void> skip_to(ByteView bound) override {
        if (key_.empty() || !precedes(key_, bound, reverse_)) {
            return {};
        }
        return cursor_->skip_to(bound).transform([this] { settle(); });
    }

 private:
    void settle() {
        key_ = cursor_->key();
        if (reverse_ ? key_less(key_, bound_) : !bound_.empty() && !key_less(key_, bound_)) {
            key_ = {};
        }
    }

    std::unique_ptr<RecordCursor> cursor_;
    ByteView bound_;  // exclusive end, or in reverse the inclusive begin
    bool reverse_;
    ByteView key_;
};

// Returns the source with the next key, or null at the end. If keys are equal, the first source wins.
Source* next_of(const std::array<Source*, 3>& sources, bool reverse) {
    Source* best = nullptr;
    for (Source* source : sources) {
        if (source->key().empty()) {
            continue;
        }
        const bool before =
            best == nullptr || (reverse ? key_less(best->key(), source->key()) : key_less(source->key(), best->key()));
        if (before) {
            best = source;
        }
    }
    return best;
}

// The markers of erased records, and the skipped tombstones, that a walk has passed in the overlay since its last
// record. A run becomes an empty span if it has several of them, or more than one known span.
class MarkerRun {
 public:
    explicit MarkerRun(EmptySpans& spans) : spans_(spans) {}

    // Returns the known span that contains the marker, or null. `key` must stay valid until close().
    const EmptySpans::Span* pass(ByteView key) {
        const EmptySpans::Span* known = spans_.containing(key);
        first_ = length_ == 0 ? key : first_;
        last_ = key;
        length_ += known != nullptr ? length_min - 1 : 1;
        return known;
    }
    void close() {
        if (std::exchange(length_, 0) >= length_min) {
            const auto [low, high] = std::minmax(first_, last_, key_less);
            spans_.add(Bytes(low.begin(), low.end()), successor_of(high));
        }
    }

 private:
    static constexpr std::size_t length_min = 4;  // skipping a shorter run costs more than passing it

    EmptySpans& spans_;
    ByteView first_, last_;
    std::size_t length_ = 0;
};

}  // namespace

void StateView::count_read(std::uint64_t units, std::size_t bytes) {
    meter_.add(units + bytes / price::bytes_per_unit);
    ++reads_.rows;
    reads_.bytes += bytes;
}

Result<std::optional<ByteView>> StateView::find(StateTable table, ByteView key) {
    TRY(meter_.check());
    const auto content = TRY(look_up(table, key));
    count_read(price::seek + long_key_units(key), content ? content->size() : 0);
    return content;
}

Result<std::optional<ByteView>> StateView::look_up(StateTable table, ByteView key) {
    const HashedKey hashed(key);
    for (const Generation* generation : {&overlay_.active(), overlay_.frozen()}) {
        if (generation == nullptr) {
            continue;
        }
        if (const std::optional<Bytes>* content = generation->table(table).find(hashed); content != nullptr) {
            return *content ? std::optional<ByteView>(**content) : std::optional<ByteView>();
        }
    }
    return stored().find(table, key);
}

Result<std::shared_ptr<const ExecutedWindow>> StateView::session(const SessionKey& key) {
    using Pointer = std::shared_ptr<const ExecutedWindow>;
    for (const Generation* generation : {&overlay_.active(), overlay_.frozen()}) {
        if (generation == nullptr) {
            continue;
        }
        if (const auto found = generation->sessions.find(key); found != generation->sessions.end()) {
            // Not owned: the generation outlives the view.
            return found->second ? Pointer(Pointer(), &*found->second) : Pointer();
        }
    }
    const auto content = TRY(stored().find(StateTable::sessions, encode_session_key(key)));
    if (!content) {
        return Pointer();
    }
    return decode_session(*content).transform(
        [](ExecutedWindow&& session) -> Pointer { return std::make_shared<const ExecutedWindow>(std::move(session)); });
}

Result<void> StateView::walk(StateTable table, ByteView begin, ByteView end, bool reverse, const Visitor& visit) {
    return walk_all({table, reverse, false}, begin, end, visit);
}

Result<void> StateView::walk_keys(ByteView begin, ByteView end, bool reverse, const Visitor& visit) {
    return walk_all({StateTable::keys, reverse, true}, begin, end, visit);
}

Result<void> StateView::walk_all(const Walk& walk, ByteView begin, ByteView end, const Visitor& visit) {
    if (!end.empty() && !key_less(begin, end)) {
        return {};
    }
    TRY(meter_.check());
    count_read(price::seek, 0);
    const auto [table, reverse, skips_tombstones] = walk;
    MarkerRun markers(skips_tombstones ? overlay_.keyless_spans() : overlay_.empty_spans(table));
    GenerationSource active(&overlay_.active(), table, begin, end, reverse);
    GenerationSource frozen(overlay_.frozen(), table, begin, end, reverse);
    const ByteView from = reverse ? end : begin;
    auto cursor = TRY(skips_tombstones ? stored().scan_keys(from, reverse) : stored().scan(table, from, reverse));
    StoreSource flushed(std::move(cursor), reverse ? begin : end, reverse);
    const std::array<Source*, 3> sources{&active, &frozen, &flushed};
    while (Source* best = next_of(sources, reverse)) {
        const ByteView key = best->key();
        if (const auto content = best->content(); content && !(skips_tombstones && layout().is_skippable(*content))) {
            markers.close();
            TRY(meter_.check());
            count_read(price::row + long_key_units(key), content->size());
            ++scanned_;
            const bool goes_on = TRY(visit(key, *content));
            if (!goes_on) {
                break;
            }
        } else {
            ++reads_.markers;
            if (const EmptySpans::Span* known = markers.pass(key); known != nullptr) {
                for (Source* source : sources) {
                    TRY(source->skip_to(reverse ? known->first : known->second));
                }
                continue;
            }
        }
        for (Source* source : sources) {
            if (source != best && equal(source->key(), key)) {
                TRY(source->advance());
            }
        }
        TRY(best->advance());
    }
    markers.close();
    return {};
}

}  // namespace loyal::kvstore
