#include "client/recipes/range_delete.h"

#include <fmt/format.h>

#include "base/safe_text.h"
#include "client/recipes/delete_parts.h"
#include "client/recipes/page_read.h"
#include "kvstore/operation/system_keys.h"

namespace loyal::client {

namespace {

class RangeDelete : public std::enable_shared_from_this<RangeDelete> {
 public:
    RangeDelete(Client& client, kvstore::Delete keys, OnDeletedRange done, RangeDeleteOptions options)
        : client_(client),
          keys_(std::move(keys)),
          done_(std::move(done)),
          options_(std::move(options)),
          call_(options_.call) {}

    void delete_at_once() {
        if (keys_.want_previous) {
            return write_whole(client_, {{}, {keys_}, {}}, then(&RangeDelete::take_txn), call_, options_.gate);
        }
        client_.write(keys_, then(&RangeDelete::take_write), call_);
    }

 private:
    template <class Value>
    [[nodiscard]] std::function<void(Value)> then(void (RangeDelete::*take)(Value)) {
        return std::bind_front(take, shared_from_this());
    }

    void take_write(const WriteResult& written) {
        result_.revision = written.outcome.revision;
        const Answer<std::uint64_t> keys = answer_to(written).and_then(
            [&] { return kvstore::decode_count(written.outcome.result).transform_error(undecodable); });
        if (!keys) {
            return keys.error().status == kvstore::Status::too_large ? read_rules() : give_up(keys.error());
        }
        done_(DeletedRange{{*keys}, result_.revision, written});
    }

    void take_txn(Answer<WholeTxn> whole) {
        if (whole) {
            return done_(
                DeletedRange{std::get<kvstore::DeleteDone>(std::move(whole->result.parts->front())), whole->revision});
        }
        if (whole.error().status != kvstore::Status::too_large) {
            return done_(std::unexpected(std::move(whole.error())));
        }
        read_whole_paced(client_, {keys_.key, keys_.end}, then(&RangeDelete::take_previous), call_, options_.gate);
    }

    void take_previous(Answer<WholeRange> previous) {
        if (!previous) {
            return give_up(std::move(previous.error()));
        }
        result_ = {{previous->range.items.size(), std::move(previous->range)}, previous->revision};
        read_rules();
    }

    void read_rules() {
        call_.exact_revision = false;
        call_.raw_values = true;  // Only keys are read from here on, except for the rules.
        client_.read(kvstore::Range{bytes_of(kvstore::rules_key)}, then(&RangeDelete::take_rules), call_);
    }

    void take_rules(const ReadResult& rules) { start_parts(needs_dry_run(rules, keys_)); }

    void start_parts(bool is_dry_run) {
        is_dry_run_ = is_dry_run;
        parts_.emplace(keys_, result_.revision);
        go_on();
    }

    void go_on() {
        if (std::optional<kvstore::Range> page = parts_->next_page()) {
            return read_page(client_, std::move(*page), then(&RangeDelete::take_page), call_);
        }
        if (parts_->size() == 0) {
            result_.done.keys = keys_.want_previous ? result_.done.keys : deleted_;
            return is_dry_run_ ? start_parts(false) : done_(std::move(result_));
        }
        if ((options_.stops_between_parts ? options_.call : call_).stop.stop_requested()) {
            const std::string first = shown_key(text_of(parts_->first_key()));
            return give_up({.why = deleted_ == 0 ? "no key was deleted" : "the keys from " + first + " on remain"});
        }
        if (!is_dry_run_) {
            call_ = {.raw_values = true};
        }
        write_whole(client_, is_dry_run_ ? parts_->dry_run() : parts_->txn(), then(&RangeDelete::take_part), call_);
    }

    void take_page(const ReadResult& page) {
        if (Answer<void> answer = answer_to(page); !answer) {
            return give_up(std::move(answer.error()));
        }
        parts_->add(page.range);
        go_on();
    }

    void take_part(Answer<WholeTxn> part) {
        if (part ? !part->result.succeeded : part.error().status == kvstore::Status::too_large && parts_->size() > 1) {
            parts_->shrink();
            return go_on();
        }
        if (part) {
            for (const kvstore::TxnPart& run : *part->result.parts) {
                deleted_ += std::get<kvstore::DeleteDone>(run).keys;
            }
            result_.revision = part->revision;
        } else if (part.error().applied) {  // Only its count is lost, which is no reason to leave the other keys.
            deleted_ += parts_->size();
            result_.revision = part.error().revision;
        } else if (!is_dry_run_ || part.error().status != DeleteParts::dry_run_passed) {
            return give_up(std::move(part.error()));
        }
        parts_->advance();
        go_on();
    }

    // After a change, the status of the cause is dropped, because every status promises that nothing changed.
    void give_up(Failure cause) {
        if (deleted_ > 0) {
            std::string_view why = cause.why;
            why.remove_prefix(why.starts_with(not_applied_prefix) ? std::string_view(not_applied_prefix).size() : 0);
            cause = {.verdict = Verdict::maybe_applied,
                     .why = fmt::format("the delete stopped after {} keys were deleted; {}", deleted_, why),
                     .revision = result_.revision,
                     .integrity = cause.integrity,
                     .timed_out = cause.verdict != Verdict::refused,
                     .violates_rule = cause.violates_rule,
                     .applied = true};
        }
        if (parts_) {
            cause.pending = nullptr;  // The result of one part would not be that of the delete.
        }
        done_(std::unexpected(std::move(cause)));
    }

    Client& client_;
    const kvstore::Delete keys_;
    const OnDeletedRange done_;
    const RangeDeleteOptions options_;
    CallOptions call_;  // For the next request.
    std::optional<DeleteParts> parts_;
    bool is_dry_run_ = false;
    std::uint64_t deleted_ = 0;
    DeletedRange result_;  // Until a part has been applied, its revision is the one at which the delete began.
};

}  // namespace

void delete_range(Client& client, kvstore::Delete keys, OnDeletedRange done, RangeDeleteOptions options) {
    std::make_shared<RangeDelete>(client, std::move(keys), std::move(done), std::move(options))->delete_at_once();
}

}  // namespace loyal::client
