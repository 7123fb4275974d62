#include "wire/codec_watch.h"

#include "kvstore/operation/seal.h"
#include "wire/codec_numbers.h"

namespace loyal::wire::detail {

namespace {

using kvstore::Change;
using kvstore::ChangeId;
using kvstore::Revision;

void fill_place(v1::ChangePlace& out, const ChangeId& place) {
    out.set_revision(place.revision.value);
    out.set_part(place.part);
}

ChangeId place_from(const v1::ChangePlace& in) {
    return {Revision(in.revision()), in.part()};
}

// Encodes a change as a history record with a single entry, so that watch events share the format and the decoder of
// the stored history.
Bytes encode_change(const Change& change) {
    Bytes content = kvstore::encode_history_head(change.now.timestamp);
    kvstore::ChangeView view;
    view.key = change.key;
    view.now = change.now.view();
    if (change.previous) {
        view.previous = change.previous->view();
    }
    view.previous_dropped = change.previous_dropped;
    Bytes author;
    // Only a Byzantine behavior produces a longer name, and encoding that must not stop the process.
    kvstore::append_author(author, change.author,
                           {.organization = change.organization.substr(0, limits::client_name_bytes_max)});
    view.author = author;
    content.reserve(content.size() + kvstore::change_bytes_max(view));  // Growing would double a large buffer.
    kvstore::append_change(content, view);
    return content;
}

}  // namespace

void fill(v1::ClientFrame& out, const Watch& message) {
    v1::Watch& watch = *out.mutable_watch();
    put_numbers(watch, message);
    fill_place(*watch.mutable_after(), message.after);
    assign(watch.mutable_begin(), message.begin);
    watch.set_has_end(message.end.has_value());
    if (message.end) {
        assign(watch.mutable_end(), *message.end);
    }
}

void fill(v1::ReplicaFrame& out, const WatchEvents& message) {
    v1::WatchEvents& events = *out.mutable_watch_events();
    put_numbers(events, message);
    fill_place(*events.mutable_after(), message.after);
    fill_place(*events.mutable_upto(), message.upto);
    for (const Change& change : message.changes) {
        assign(events.add_changes(), encode_change(change));
    }
}

void fill(v1::ReplicaFrame& out, const WatchProgress& message) {
    fill_place(*out.mutable_watch_progress()->mutable_upto(), message.upto);
    out.mutable_watch_progress()->set_sent(message.sent);
}

void fill(v1::ReplicaFrame& out, const WatchEnd& message) {
    v1::WatchEnd& end = *out.mutable_watch_end();
    put_numbers(end, message);
    end.set_reason(static_cast<std::uint32_t>(message.reason));
}

Result<ClientMessage> watch_from(const v1::Watch& in) {
    TRY(check_at_most("WATCH", "the key size in bytes", in.begin().size(), limits::tree_key_bytes_max));
    TRY(check_at_most("WATCH", "the size of the range end in bytes", in.end().size(), limits::tree_key_bytes_max));
    if ((in.begin().empty() && !in.has_end()) || (!in.has_end() && !in.end().empty())) {
        return malformed("WATCH", "specifies neither a key nor a valid range");
    }
    Watch watch = TRY(numbers_from<Watch>("WATCH", in));
    watch.after = place_from(in.after());
    watch.begin = owned(in.begin());
    if (in.has_end()) {
        watch.end = owned(in.end());
    }
    return watch;
}

bool watch_events_bounded(ByteView frame) {
    return count_elements(frame, v1::ReplicaFrame::kWatchEventsFieldNumber, v1::WatchEvents::kChangesFieldNumber,
                          limits::watch_run_changes_max) <= limits::watch_run_changes_max;
}

Result<ReplicaMessage> watch_events_from(const v1::WatchEvents& in) {
    WatchEvents events = TRY(numbers_from<WatchEvents>("WATCH-EVENTS", in));
    events.after = place_from(in.after());
    events.upto = place_from(in.upto());
    if (events.upto < events.after) {
        return malformed("WATCH-EVENTS", "end position is before the start position");
    }
    if (static_cast<std::size_t>(in.changes_size()) > limits::watch_run_changes_max) {
        return malformed("WATCH-EVENTS", std::to_string(in.changes_size()) + " changes exceed the limit");
    }
    events.changes.reserve(static_cast<std::size_t>(in.changes_size()));
    ChangeId last = events.after;
    for (const std::string& each : in.changes()) {
        const auto record = TRY(part_of("WATCH-EVENTS", kvstore::decode_history(view(each))));
        if (record.size() != 1) {
            return malformed("WATCH-EVENTS",
                             std::to_string(record.size()) + " changes in a record that must hold exactly one");
        }
        const kvstore::ChangeView& change = record.front();
        if (change.previous_apart) {
            return malformed("WATCH-EVENTS", "a change refers to a previous value that it does not include");
        }
        if (change.now.id <= last || change.now.id > events.upto) {
            return malformed("WATCH-EVENTS", "a change is out of order or outside the message's range");
        }
        last = change.now.id;
        events.changes.push_back(kvstore::to_change(change));
    }
    return events;
}

Result<ReplicaMessage> watch_progress_from(const v1::WatchProgress& in) {
    return WatchProgress{place_from(in.upto()), in.sent()};
}

Result<ReplicaMessage> watch_end_from(const v1::WatchEnd& in) {
    if (in.reason() < static_cast<std::uint32_t>(WatchEndReason::compacted) ||
        in.reason() > static_cast<std::uint32_t>(WatchEndReason::invalid)) {
        return malformed("WATCH-END", "an unknown reason");
    }
    WatchEnd end = TRY(numbers_from<WatchEnd>("WATCH-END", in));
    end.reason = static_cast<WatchEndReason>(in.reason());
    return end;
}

}  // namespace loyal::wire::detail
