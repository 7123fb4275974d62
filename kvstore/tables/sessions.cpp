#include "kvstore/tables/sessions.h"

#include <algorithm>
#include <cstring>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/limits.h"
#include "crypto/canonical.h"

namespace loyal::kvstore {

namespace {

using consensus::Hlc;
using consensus::Seq;

constexpr std::uint64_t horizon_packed = limits::session_horizon_ms << 16U;

// later > earlier + E, without overflow.
bool over_horizon(Hlc earlier, Hlc later) {
    return later.packed > earlier.packed && later.packed - earlier.packed > horizon_packed;
}

// Operations of one block share its height, view and hlc, so these are stored once.
struct Origin {
    std::uint64_t height = 0;
    std::uint64_t view = 0;
    std::uint64_t hlc = 0;
    friend auto operator<=>(const Origin&, const Origin&) = default;
};
Origin origin_of(const ExecutedOperation& executed) {
    return {executed.height.value, executed.view.value, executed.hlc.packed};
}

constexpr std::uint8_t kind_stored = 0;
constexpr std::uint8_t kind_repeatable = 1;

std::unexpected<Error> malformed() {
    return fail(Errc::corrupted, "malformed session record");
}

Result<ExecutedOperation> read_executed(crypto::CanonicalReader& in, const std::vector<Origin>& origins) {
    ExecutedOperation executed;
    const auto kind = in.number<std::uint8_t>();
    if (kind == kind_repeatable) {
        executed.repeatable = true;
        return executed;
    }
    const auto origin = in.number<std::uint16_t>();
    if (kind != kind_stored || origin >= origins.size()) {
        return malformed();
    }
    executed.height = consensus::Height(origins[origin].height);
    executed.view = consensus::View(origins[origin].view);
    executed.hlc = Hlc(origins[origin].hlc);
    executed.revision = Revision(in.number<std::uint64_t>());
    const auto status = in.number<std::uint8_t>();
    if (!is_status(status)) {
        return malformed();
    }
    executed.status = static_cast<Status>(status);
    const ByteView result = in.sized(limits::result_inline_bytes_max);
    executed.result.assign(result.begin(), result.end());
    return executed;
}

// Returns the first entry at or above `seq`. Usually `seq` is new, and so above all entries.
template <class Executed>
auto first_from(Executed& executed, Seq seq) {
    const auto is_below = [seq](const auto& each) { return each.first < seq.value; };
    return executed.empty() || is_below(executed.back()) ? executed.end()
                                                         : std::ranges::partition_point(executed, is_below);
}

}  // namespace

const ExecutedOperation* ExecutedWindow::find(Seq seq) const {
    const auto found = first_from(executed_, seq);
    return found == executed_.end() || found->first != seq.value ? nullptr : &found->second;
}

Outcome ExecutedWindow::outcome_of(Seq seq, const ExecutedOperation& executed) {
    LOYAL_ASSERT(!executed.repeatable, "a repeatable operation has no cached outcome");
    return {seq, executed.height, executed.view, executed.hlc, executed.revision, executed.status, executed.result};
}

void ExecutedWindow::acknowledge(Seq ack_low) {
    if (ack_low <= low_) {
        return;
    }
    low_ = ack_low;
    executed_.erase(executed_.begin(), first_from(executed_, ack_low));
    if (executed_.size() < executed_.capacity() / 4) {
        executed_.shrink_to_fit();  // The memory of sessions is accounted by their number of operations.
    }
}

void ExecutedWindow::record(const Outcome& outcome, bool repeatable) {
    LOYAL_ASSERT(outcome.seq >= low_ && !beyond_window(low_, outcome.seq),
                 "cannot record an operation outside the session's window");
    LOYAL_ASSERT(repeatable || outcome.result.size() <= limits::result_inline_bytes_max,
                 "a cached result must not exceed result_inline_bytes_max");
    ExecutedOperation executed;
    executed.repeatable = repeatable;
    if (!repeatable) {
        executed = {false, outcome.height, outcome.view, outcome.hlc, outcome.revision, outcome.status, outcome.result};
    }
    if (const auto at = first_from(executed_, outcome.seq); at != executed_.end() && at->first == outcome.seq.value) {
        at->second = std::move(executed);
    } else {
        executed_.emplace(at, outcome.seq.value, std::move(executed));
    }
    last_executed_ = std::max(last_executed_, outcome.hlc);
}

void ExecutedWindow::outlast(Hlc not_after, Hlc now) {
    constexpr std::uint64_t half_ms = limits::session_horizon_ms / 2;
    if (not_after.wall_ms() > now.wall_ms() + half_ms) {
        last_executed_ = std::max(last_executed_, Hlc(not_after.wall_ms() - half_ms, not_after.counter()));
    }
}

Bytes encode_session(const ExecutedWindow& session) {
    std::vector<Origin> origins;
    for (const auto& [seq, executed] : session.executed_) {
        if (!executed.repeatable) {
            origins.push_back(origin_of(executed));
        }
    }
    std::ranges::sort(origins);
    origins.erase(std::ranges::unique(origins).begin(), origins.end());

    crypto::CanonicalWriter out(64 + origins.size() * 24 + session.executed_.size() * 18);
    out.number(session.low_.value).number(session.last_executed_.packed);
    out.number(static_cast<std::uint16_t>(origins.size()));
    for (const Origin& origin : origins) {
        out.number(origin.height).number(origin.view).number(origin.hlc);
    }
    out.number(static_cast<std::uint16_t>(session.executed_.size()));
    for (const auto& [seq, executed] : session.executed_) {
        out.number(static_cast<std::uint16_t>(seq - session.low_.value));
        out.number(executed.repeatable ? kind_repeatable : kind_stored);
        if (executed.repeatable) {
            continue;
        }
        const auto origin = std::ranges::lower_bound(origins, origin_of(executed));
        out.number(static_cast<std::uint16_t>(origin - origins.begin())).number(executed.revision.value);
        out.number(std::to_underlying(executed.status)).sized(executed.result);
    }
    return out.take();
}

Result<ExecutedWindow> decode_session(ByteView content) {
    crypto::CanonicalReader in(content);
    ExecutedWindow session;
    session.low_ = Seq(in.number<std::uint64_t>());
    session.last_executed_ = Hlc(in.number<std::uint64_t>());
    const auto origin_count = in.number<std::uint16_t>();
    if (origin_count > limits::session_window) {
        return malformed();
    }
    std::vector<Origin> origins(origin_count);
    for (Origin& origin : origins) {
        origin.height = in.number<std::uint64_t>();
        origin.view = in.number<std::uint64_t>();
        origin.hlc = in.number<std::uint64_t>();
    }
    const auto count = in.number<std::uint16_t>();
    if (!in.ok() || count > limits::session_window) {
        return malformed();
    }
    for (std::uint16_t i = 0; i < count; ++i) {
        const auto offset = in.number<std::uint16_t>();
        auto executed = read_executed(in, origins);
        const std::uint64_t seq = session.low_.value + offset;
        const bool ascends = session.executed_.empty() || session.executed_.rbegin()->first < seq;
        if (!executed || !in.ok() || offset >= limits::session_window || !ascends) {
            return malformed();
        }
        session.executed_.emplace_back(seq, std::move(*executed));
    }
    if (!in.finish()) {
        return malformed();
    }
    return session;
}

Bytes encode_session_key(const SessionKey& key) {
    crypto::CanonicalWriter out(24);
    out.raw(key.client.bytes).number(key.session.value);
    return out.take();
}

Result<SessionKey> decode_session_key(ByteView bytes) {
    crypto::CanonicalReader in(bytes);
    SessionKey key;
    const ByteView client = in.raw(key.client.bytes.size());
    key.session = consensus::SessionId(in.number<std::uint64_t>());
    if (!in.finish()) {
        return fail(Errc::corrupted, "malformed key in the sessions table");
    }
    std::memcpy(key.client.bytes.data(), client.data(), client.size());
    return key;
}

bool beyond_window(Seq low, Seq seq) {
    return seq.value - low.value >= limits::session_window;
}

bool beyond_horizon(Hlc not_after, Hlc now) {
    return over_horizon(now, not_after);
}

bool SessionDirectory::has_room(const consensus::ClientId& client) const {
    const auto found = clients_.find(client);
    return found == clients_.end() || found->second.sessions.size() < bounds_.sessions_per_client_max;
}

bool SessionDirectory::may_remember(const consensus::ClientId& client) const {
    const auto found = clients_.find(client);
    return found == clients_.end() || found->second.operations < bounds_.operations_per_client_max;
}

std::optional<SessionKey> SessionDirectory::evictable(const consensus::ClientId& client, Hlc now,
                                                      const std::optional<SessionKey>& in_use) const {
    const auto found = clients_.find(client);
    if (found == clients_.end()) {
        return std::nullopt;
    }
    for (const auto& [last_executed, session] : found->second.by_age) {
        if (const SessionKey key{client, session}; key != in_use) {
            return over_horizon(last_executed, now) ? std::optional(key) : std::nullopt;
        }
    }
    return std::nullopt;
}

std::optional<SessionKey> SessionDirectory::idle_since(Hlc until, Hlc now) const {
    const auto oldest = by_age_.begin();
    const bool is_idle = oldest != by_age_.end() && oldest->first <= until && over_horizon(oldest->first, now);
    return is_idle ? std::optional(oldest->second) : std::nullopt;
}

SessionDirectory::Summary SessionDirectory::summary_of(const consensus::ClientId& client) const {
    const auto found = clients_.find(client);
    if (found == clients_.end()) {
        return {};
    }
    return {found->second.sessions.size(), found->second.operations, found->second.by_age.begin()->first};
}

void SessionDirectory::touch(const SessionKey& key, Hlc last_executed, std::size_t operations) {
    Client& client = clients_[key.client];
    const auto [found, is_new] = client.sessions.try_emplace(key.session);
    Entry& entry = found->second;
    if (is_new || entry.last_executed != last_executed) {
        client.by_age.erase({entry.last_executed, key.session});
        client.by_age.emplace(last_executed, key.session);
        by_age_.erase({entry.last_executed, key});
        by_age_.emplace(last_executed, key);
    }
    client.operations += operations - entry.operations;  // unsigned: wraps back when it shrinks
    entry = {last_executed, operations};
}

void SessionDirectory::remove(const SessionKey& key) {
    const auto found = clients_.find(key.client);
    if (found == clients_.end()) {
        return;
    }
    Client& client = found->second;
    const auto session = client.sessions.find(key.session);
    if (session == client.sessions.end()) {
        return;
    }
    client.by_age.erase({session->second.last_executed, key.session});
    by_age_.erase({session->second.last_executed, key});
    client.operations -= session->second.operations;
    client.sessions.erase(session);
    if (client.sessions.empty()) {
        clients_.erase(found);
    }
}

}  // namespace loyal::kvstore
