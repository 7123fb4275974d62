#include "client/value_encryption.h"

#include <algorithm>
#include <utility>

#include "base/safe_text.h"
#include "client/encryption/comparisons.h"
#include "client/encryption/system_values.h"
#include "crypto/keyring_file.h"

namespace loyal::client {

namespace {

WriteResult invalid_write(const Error& error) {
    WriteResult result{Certainty::not_applied, {}, {}, invalid_prefix + error.message};
    result.outcome.status = kvstore::Status::invalid;
    return result;
}

// Returns the result of an operation that changed nothing and needs a value that cannot be decrypted.
WriteResult undecryptable_write(const Error& error) {
    WriteResult result = invalid_write(error);
    result.why = error.message;
    result.undecryptable = true;
    return result;
}

bool contains_marker(ByteView encoded) {
    return text_of(encoded).contains(text_of(crypto::encrypted_value_marker));
}

bool lock_report_holds_placeholder(ByteView encoded) {
    const Result<kvstore::LockReport> report = kvstore::decode_lock_report(encoded);
    return report && std::ranges::any_of(report->queue, [](const kvstore::LockWaiter& waiter) {
               return crypto::is_undecryptable_placeholder(waiter.value);
           });
}

bool changes_keys(const kvstore::TxnPart& part) {
    const auto* erase = std::get_if<kvstore::DeleteDone>(&part);
    return erase != nullptr ? erase->keys > 0 : std::holds_alternative<kvstore::PutDone>(part);
}

// Puts the decrypted `answer` into `result`. A transaction that changed keys is never reported as refused, because the
// caller might repeat it.
WriteResult with_decrypted_parts(const DecryptValue& decrypt, const kvstore::Txn* txn, kvstore::TxnResult answer,
                                 WriteResult result) {
    const Result<void> decrypted = decrypt_parts(decrypt, txn, answer);
    if (decrypted) {
        result.outcome.result = kvstore::encode_txn_result(answer);
        result.undecryptable = holds_placeholder(answer);
        return result;
    }
    if (std::ranges::none_of(*answer.parts, changes_keys)) {
        return undecryptable_write(decrypted.error());
    }
    result.certainty = Certainty::maybe_applied;
    result.outcome.result.clear();
    result.undecryptable = true;
    result.why = "the transaction was applied at revision " + std::to_string(result.outcome.revision.value) +
                 ", but its result cannot be read: " + decrypted.error().message;
    return result;
}

// Decrypts the result of a transaction or an ordered read. An undecodable result is left for the caller to report.
WriteResult with_decrypted_values(const DecryptValue& decrypt, bool is_txn, const kvstore::Txn* txn,
                                  WriteResult result) {
    if (result.verdict() != Verdict::success) {
        return result;
    }
    if (is_txn) {
        Result<kvstore::TxnResult> answer = kvstore::decode_txn_result(result.outcome.result);
        return answer ? with_decrypted_parts(decrypt, txn, std::move(*answer), std::move(result)) : result;
    }
    if (Result<kvstore::RangeResult> range = kvstore::decode_range_result(result.outcome.result)) {
        if (const Result<void> decrypted = decrypt_items(decrypt, *range); !decrypted) {
            return undecryptable_write(decrypted.error());
        }
        result.outcome.result = kvstore::encode_range_result(*range);
        result.undecryptable = holds_placeholder(*range);
    }
    return result;
}

// Takes `sent` only if the write has completed, which happens at most once.
WriteResult with_stored_form(WriteResult result, kvstore::Operation& sent) {
    if (result.certainty == Certainty::done) {
        result.stored = std::make_shared<const StoredWrite>(StoredWrite{std::move(sent), result.outcome});
    }
    return result;
}

using Interpret = decltype(PendingWrite::interpret);

// Returns a callback that passes the converted result to `done`. A resumed write gets the same conversion.
OnWrite interpreting(Interpret interpret, OnWrite done) {
    return [interpret = std::move(interpret), done = std::move(done)](const WriteResult& written) {
        if (written.pending) {
            written.pending->interpret = interpret;
        }
        done(interpret(written));
    };
}

bool needs_decryption(const crypto::Keyring& keyring, ByteView key, ByteView value) {
    return crypto::has_encrypted_value_marker(value) || keyring.covers(key);
}

// Decrypts the changes in `news`. If one cannot be decrypted, removes its revision and all later ones, and returns the
// notification that ends the watch.
std::optional<WatchNews> decrypt_news(const DecryptValue& decrypt, WatchNews& news) {
    for (kvstore::Change& change : news.changes) {
        const Result<void> decrypted = decrypt_change(decrypt, change);
        if (decrypted) {
            continue;
        }
        WatchNews end;
        end.kind = WatchNews::Kind::ended;
        end.ending = WatchNews::Ending::invalid;
        end.undecryptable = true;
        end.revision = change.now.id.revision;
        end.why =
            "the watch stopped at revision " + std::to_string(end.revision.value) + ": " + decrypted.error().message;
        std::erase_if(news.changes, [&](const kvstore::Change& each) { return each.now.id.revision >= end.revision; });
        news.revision = end.revision.minus(1);
        return end;
    }
    return std::nullopt;
}

}  // namespace

// One write that compares encrypted values (client/encryption/comparisons.h). It makes another attempt only after the
// replicas have agreed that the previous one changed nothing, so at most one attempt takes effect.
class ValueEncryption::ComparingWrite : public std::enable_shared_from_this<ComparingWrite> {
 public:
    ComparingWrite(ValueEncryption& layer, kvstore::Operation operation, std::vector<Bytes> keys, OnWrite done,
                   CallOptions call)
        : layer_(layer),
          operation_(std::make_shared<const kvstore::Operation>(std::move(operation))),
          keys_(std::move(keys)),
          done_(std::move(done)),
          call_(std::move(call)),
          deadline_(layer.store_.now_ms(), {.key = {}, .session = {}, .timeout_ms = layer.store_.timeout_ms}, call_),
          reads_(keys_.size()) {
        ++layer_.comparing_;
    }

    void read_keys() {
        CallOptions call = remaining();
        call.exact_revision = std::holds_alternative<kvstore::CompareAndSet>(*operation_);
        reads_pending_ = keys_.size();
        for (std::size_t i = 0; i < keys_.size(); ++i) {
            auto take_read = [self = shared_from_this(), i](const ReadResult& read) {
                self->reads_[i] = read;
                if (--self->reads_pending_ == 0) {
                    self->send();
                }
            };
            layer_.store_.read(kvstore::Range{keys_[i]}, std::move(take_read), call);
        }
    }

 private:
    // One operation that is sent on behalf of the caller's.
    struct Attempt {
        ValueEncryption* layer = nullptr;
        std::shared_ptr<const kvstore::Operation> operation = {};
        kvstore::Operation sent = {};
        // For a compare-and-set: whether a mismatch shows only that the value was read too early, and when that was.
        bool mismatch_is_stale = false;
        kvstore::Revision read_at = {};

        // Returns the caller's result, or nullopt if the attempt changed nothing and must be repeated.
        [[nodiscard]] std::optional<WriteResult> result_of(const WriteResult& written) {
            const auto* txn = std::get_if<kvstore::Txn>(operation.get());
            if (txn == nullptr && written.certainty == Certainty::done &&
                written.outcome.status == kvstore::Status::mismatch) {
                WriteResult result = with_stored_form(written, sent);
                result.outcome.revision = read_at;  // The revision at which the values differed.
                return mismatch_is_stale ? std::nullopt : std::optional(std::move(result));
            }
            if (txn == nullptr || written.verdict() != Verdict::success) {
                return with_stored_form(written, sent);
            }
            Result<kvstore::TxnResult> answer = kvstore::decode_txn_result(written.outcome.result);
            if (answer && !answer->succeeded) {
                return std::nullopt;
            }
            if (!answer || !remove_guard(*answer, txn->want_path)) {
                return WriteResult{
                    Certainty::maybe_applied, {}, {}, "a quorum of replicas agreed on a malformed result"};
            }
            return with_decrypted_parts(layer->decrypter(scope_of(*operation)), txn, std::move(*answer),
                                        with_stored_form(written, sent));
        }
    };

    // All requests share the caller's timeout.
    [[nodiscard]] CallOptions remaining() const {
        CallOptions call = call_;
        call.timeout_ms = deadline_.at_ms - std::min(layer_.store_.now_ms(), deadline_.at_ms - 1);
        return call;
    }

    void send() {
        const auto keyring = layer_.keyring();
        const DecryptValue decrypt = layer_.decrypter();
        ComparedValues values;
        for (std::size_t i = 0; i < keys_.size(); ++i) {
            ReadResult& read = reads_[i];
            if (!read.ok) {
                WriteResult result = not_applied("cannot read an encrypted value to compare it: " + read.why);
                result.outcome.status = read.status;
                result.denied = read.denied;
                return finish(result);
            }
            ComparedValue& value = values[string_of(keys_[i])];
            if (!read.range.items.empty()) {
                kvstore::Item& item = read.range.items.front();
                value = {item.revision, item.value, std::move(item.value)};
                if (const Result<void> decrypted = decrypt(keys_[i], *value.plain, crypto::ValueOf::key); !decrypted) {
                    return finish(undecryptable_write(decrypted.error()));
                }
            }
        }
        if (deadline_.is_over(layer_.store_.now_ms())) {
            return give_up();
        }
        // The first read may have overtaken the writes that this one has to follow.
        const bool read_too_early = call_.order == Order::after_earlier_puts && attempts_ == 0;
        attempt_ = {&layer_, operation_, *operation_, read_too_early, reads_.front().revision};
        if (auto* txn = std::get_if<kvstore::Txn>(&attempt_.sent)) {
            *txn = guard_comparisons(std::move(*txn), values);
        } else if (const Result<void> ready = expect_ciphertext(*keyring, values.begin()->second); !ready) {
            return finish(invalid_write(ready.error()));
        }
        ++attempts_;
        layer_.store_.write(attempt_.sent, std::bind_front(&ComparingWrite::take, shared_from_this()), remaining());
    }

    // Every encryption has a new nonce. A compare-and-set that expects the ciphertext that was read therefore succeeds
    // only if the value is unchanged, and one that expects a new ciphertext always fails.
    [[nodiscard]] Result<void> expect_ciphertext(const crypto::Keyring& keyring, const ComparedValue& value) {
        auto& cas = std::get<kvstore::CompareAndSet>(attempt_.sent);
        if (!value.plain || text_of(*value.plain) != text_of(*cas.expect)) {
            return crypto::encrypt_value(keyring, cas.key, *cas.expect);
        }
        cas.expect = value.stored;
        attempt_.mismatch_is_stale = true;
        return {};
    }

    // The attempt outlives this object if the caller resumes it. It is then the last one.
    void take(const WriteResult& written) {
        if (written.pending) {
            written.pending->interpret = [attempt = attempt_](const WriteResult& resumed) mutable {
                return attempt.result_of(resumed).value_or(
                    not_applied("the encrypted values changed before the write could compare them"));
            };
        }
        const std::optional<WriteResult> result = attempt_.result_of(written);
        result ? finish(*result) : try_again();
    }

    void try_again() { deadline_.is_over(layer_.store_.now_ms()) ? give_up() : read_keys(); }

    void give_up() {
        finish(not_applied("the encrypted values could not be compared " + deadline_.within() +
                           (attempts_ > 0 ? ", because they kept changing; compare revisions instead" : "")));
    }

    void finish(const WriteResult& result) {
        --layer_.comparing_;
        done_(result);
    }

    ValueEncryption& layer_;
    // Its new values are encrypted, and its compared values are not.
    const std::shared_ptr<const kvstore::Operation> operation_;
    const std::vector<Bytes> keys_;
    const OnWrite done_;
    const CallOptions call_;
    const Deadline deadline_;
    std::vector<ReadResult> reads_;
    // Atomic, because the callbacks of a client that is closing run on two threads.
    std::atomic<std::size_t> reads_pending_{0};
    Attempt attempt_;
    std::size_t attempts_ = 0;
};

std::shared_ptr<const crypto::Keyring> ValueEncryption::keyring() const {
    const std::lock_guard lock(mutex_);
    return keyring_;
}

std::shared_ptr<const crypto::Keyring> ValueEncryption::keyring_with(const crypto::EncryptionKeyId& id) {
    // The file is read under the lock, so that a key that use_keyring() has just retired cannot come back.
    const std::lock_guard lock(mutex_);
    if (keyring_->find(id) != nullptr || keyring_->file().empty()) {
        return keyring_;
    }
    const Result<crypto::Keyring> latest = crypto::read_keyring_file(keyring_->file());
    if (const crypto::Keyring::Key* key = latest ? latest->find(id) : nullptr) {
        if (crypto::Keyring extended = *keyring_; extended.add_key(key->secret)) {
            keyring_ = std::make_shared<const crypto::Keyring>(std::move(extended));
        }
    }
    return keyring_;
}

DecryptValue ValueEncryption::decrypter(const std::optional<Scope>& scope) {
    const DecryptValue decrypt = [this, in_use = keyring()](ByteView key, Bytes& value, crypto::ValueOf kind) mutable {
        if (const auto id = crypto::encryption_key_of(value);
            id && in_use->covers(key) && in_use->find(*id) == nullptr) {
            in_use = keyring_with(*id);
        }
        const bool is_plain = kind == crypto::ValueOf::key && is_system_value(key, value);
        return is_plain ? Result<void>() : crypto::decrypt_value(*in_use, key, value, kind);
    };
    return scope ? for_range(decrypt, *scope) : decrypt;
}

DecryptValue ValueEncryption::for_range(DecryptValue decrypt, const Scope& scope) const {
    const std::lock_guard lock(mutex_);
    if (undecryptable_ == Undecryptable::fail) {
        return decrypt;
    }
    return [this, scope, strict = std::move(decrypt), mode = undecryptable_, report = report_](
               ByteView key, Bytes& value, crypto::ValueOf kind) {
        if (Result<void> decrypted = strict(key, value, kind); !decrypted) {
            if (mode == Undecryptable::automatic && !may_replace_value_of(key, scope)) {
                return decrypted;
            }
            value = bytes_of(crypto::undecryptable_placeholder);
            if (report) {
                (*report)(decrypted.error());
            }
        }
        return Result<void>();
    };
}

// Any writer of a key can store something that looks encrypted. Only the admin of a prefix can record it.
bool ValueEncryption::may_replace_value_of(ByteView key, const Scope& scope) const {
    const auto recorded = store_.recorded_prefix_of ? store_.recorded_prefix_of(key, scope) : std::nullopt;
    return !recorded || (recorded->has_several_writers && keyring()->covers(key));
}

void ValueEncryption::set_undecryptable(Undecryptable mode, OnPlaceholder report) {
    const std::lock_guard lock(mutex_);
    undecryptable_ = mode;
    report_ = report ? std::make_shared<OnPlaceholder>(std::move(report)) : nullptr;
}

Result<void> ValueEncryption::use_keyring(const crypto::Keyring& keyring) {
    const std::lock_guard lock(mutex_);
    for (const Bytes& prefix : keyring_->prefixes()) {
        if (!keyring.covers(prefix)) {
            return fail(Errc::invalid_argument, "the new keyring does not encrypt the prefix " +
                                                    quoted_key(text_of(prefix)) +
                                                    "; add the prefix, or restart the client to stop encrypting it");
        }
    }
    for (const crypto::Keyring::Key& key : keyring.keys()) {
        if (keyring_->is_retired(key.id)) {
            return fail(Errc::invalid_argument, "the new keyring holds key " + key.id.hex() +
                                                    ", which is retired; use a current copy of the keyring");
        }
    }
    keyring_ = std::make_shared<const crypto::Keyring>(keyring);
    return {};
}

void ValueEncryption::reject(OnWrite done, WriteResult result) const {
    store_.post([done = std::move(done), result = std::move(result)] { done(result); });
}

void ValueEncryption::write(kvstore::Operation operation, OnWrite done, const CallOptions& call) {
    if (call.order == Order::after_earlier_puts && comparing_ > 0) {
        return reject(std::move(done), not_applied("an earlier write that compares encrypted values is still pending, "
                                                   "and this one could overtake it; wait for its result"));
    }
    if (is_raw_ || call.raw_values) {
        return store_.write(std::move(operation), std::move(done), call);
    }
    const auto in_use = keyring();
    Result<std::vector<Bytes>> keys =
        encrypt_writes(*in_use, operation).and_then([&] { return compared_keys(*in_use, operation); });
    if (!keys) {
        return reject(std::move(done), invalid_write(keys.error()));
    }
    if (!keys->empty()) {
        return std::make_shared<ComparingWrite>(*this, std::move(operation), std::move(*keys), std::move(done), call)
            ->read_keys();
    }
    if (const auto* lock = std::get_if<kvstore::LockQuery>(&operation)) {
        done = [this, name = lock->name, done = std::move(done)](WriteResult result) {
            if (result.verdict() != Verdict::success) {
                return done(result);
            }
            const Result<void> decrypted = decrypt_lock_report(
                decrypter(), decrypter(Scope{name, kvstore::end_of_prefix(name)}), name, result.outcome.result);
            result.undecryptable = lock_report_holds_placeholder(result.outcome.result);
            done(decrypted ? result : undecryptable_write(decrypted.error()));
        };
    }
    const bool is_txn = std::holds_alternative<kvstore::Txn>(operation);
    const auto* range = std::get_if<kvstore::Range>(&operation);
    const bool returns_values = is_txn || (range != nullptr && reads_values(*range));
    const std::optional<Scope> scope = scope_of(operation);
    if (!in_use->prefixes().empty()) {
        auto interpret = [this, is_txn, scope, returns_values, sent = operation](const WriteResult& written) mutable {
            WriteResult result = with_stored_form(written, sent);
            if (returns_values && result.stored) {
                const auto stored = result.stored;
                result = with_decrypted_values(decrypter(scope), is_txn, std::get_if<kvstore::Txn>(&stored->operation),
                                               std::move(result));
            }
            return result;
        };
        done = interpreting(std::move(interpret), std::move(done));
    } else if (returns_values) {
        auto interpret = [this, in_use, is_txn, scope](const WriteResult& written) {
            if (!contains_marker(written.outcome.result)) {
                return written;
            }
            // This keyring has no prefixes, even if the client has been given another one in the meantime.
            const DecryptValue decrypt = [&](ByteView key, Bytes& value, crypto::ValueOf kind) {
                return crypto::decrypt_value(*in_use, key, value, kind);
            };
            return with_decrypted_values(scope ? for_range(decrypt, *scope) : decrypt, is_txn, nullptr, written);
        };
        done = interpreting(std::move(interpret), std::move(done));
    }
    store_.write(std::move(operation), std::move(done), call);
}

bool ValueEncryption::prepare_read(const kvstore::Query& query, OnRead& done, const CallOptions& call) {
    if (is_raw_ || call.raw_values) {
        return true;
    }
    if (const auto* lock = std::get_if<kvstore::LockQuery>(&query)) {
        done = [this, name = lock->name, done = std::move(done)](ReadResult read) {
            const Result<void> decrypted =
                read.ok ? decrypt_lock_report(decrypter(), decrypter(Scope{name, kvstore::end_of_prefix(name)}), name,
                                              read.result)
                        : Result<void>();
            read.undecryptable = read.ok && lock_report_holds_placeholder(read.result);
            done(decrypted ? read : invalid_read(decrypted.error().message, true));
        };
    }
    const auto* range = std::get_if<kvstore::Range>(&query);
    if (range == nullptr) {
        return true;
    }
    if (const Result<void> checked = check_sort_order(*keyring(), *range); !checked) {
        store_.post(
            [done = std::move(done), why = invalid_prefix + checked.error().message] { done(invalid_read(why)); });
        return false;
    }
    if (!reads_values(*range)) {
        return true;
    }
    done = [this, scope = range->end ? std::optional(Scope{range->begin, *range->end}) : std::nullopt,
            done = std::move(done)](const ReadResult& read) {
        const auto in_use = keyring();
        const auto is_affected = [&](const kvstore::Item& item) {
            return needs_decryption(*in_use, item.key, item.value);
        };
        if (std::ranges::none_of(read.range.items, is_affected)) {
            return done(read);  // A page can have megabytes, so it is not copied.
        }
        ReadResult result = read;
        if (const Result<void> decrypted = decrypt_items(decrypter(scope), result.range); !decrypted) {
            return done(invalid_read(decrypted.error().message, true));
        }
        result.result = kvstore::encode_range_result(result.range);
        result.undecryptable = holds_placeholder(result.range);
        done(result);
    };
    return true;
}

OnWatch ValueEncryption::decrypting(WatchId id, OnWatch on_watch, std::optional<Scope> scope) {
    if (is_raw_) {
        return on_watch;
    }
    return [this, id, scope = std::move(scope), on_watch = std::move(on_watch),
            has_ended = std::make_shared<bool>(false)](const WatchNews& stored) {
        if (*has_ended) {
            return;
        }
        const auto in_use = keyring();
        const auto is_affected = [&](const kvstore::Change& change) {
            return needs_decryption(*in_use, change.key, change.now.value) ||
                   (change.previous && crypto::has_encrypted_value_marker(change.previous->value));
        };
        if (std::ranges::none_of(stored.changes, is_affected)) {
            return on_watch(stored);
        }
        WatchNews news = stored;
        const std::optional<WatchNews> end = decrypt_news(decrypter(scope), news);
        if (!news.changes.empty()) {
            news.undecryptable = holds_placeholder(news.changes);
            on_watch(news);
        }
        if (end) {
            *has_ended = true;
            store_.unwatch(id);
            on_watch(*end);
        }
    };
}

}  // namespace loyal::client
