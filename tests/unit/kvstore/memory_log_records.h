// An in-memory LogRecords that lets tests block writes, fail writes and corrupt records.
#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <utility>

#include "kvstore/log/log_records.h"

namespace loyal::kvstore::test {

class MemoryLogRecords final : public LogRecords {
 public:
    // `before_write` runs before each write, and may block or fail it. prepare() calls `on_prepare`.
    explicit MemoryLogRecords(std::function<Result<void>()> before_write = {}, std::function<void()> on_prepare = {})
        : before_write_(std::move(before_write)), on_prepare_(std::move(on_prepare)) {}

    Result<std::unique_ptr<const View>> look() const override { return std::make_unique<const Moment>(content()); }
    Result<void> write(const Compose& compose) override {
        if (before_write_) {
            TRY(before_write_());
        }
        const auto before = content();
        Group group = TRY(compose(Moment(before)));
        auto after = std::make_shared<Content>(*before);
        for (auto& [number, bytes] : group.records) {
            after->records.insert_or_assign(number, std::move(bytes));
        }
        after->records.erase(after->records.begin(), after->records.lower_bound(group.state.first));
        after->state = group.state;
        replace(std::move(after));
        return {};
    }
    Result<void> prepare() override {
        if (on_prepare_) {
            on_prepare_();
        }
        return {};
    }
    std::uint64_t used_bytes() const override {
        std::uint64_t bytes = 0;
        for (const auto& [number, record] : content()->records) {
            bytes += record.size();
        }
        return bytes;
    }

    // Flips a bit near the end of a record.
    void rot(LogSequence number) {
        auto after = std::make_shared<Content>(*content());
        Bytes& bytes = after->records.at(number);
        bytes[bytes.size() - 40] ^= 1U;
        replace(std::move(after));
    }

 private:
    struct Content {
        std::map<LogSequence, Bytes> records;
        std::optional<LogState> state;
    };
    class Moment final : public View {
     public:
        explicit Moment(std::shared_ptr<const Content> content) : content_(std::move(content)) {}
        Result<LogSequence> last() const override {
            return content_->records.empty() ? 0 : content_->records.rbegin()->first;
        }
        Result<std::optional<ByteView>> read(LogSequence number, std::size_t) const override {
            const auto found = content_->records.find(number);
            return found == content_->records.end() ? std::optional<ByteView>() : ByteView(found->second);
        }
        Result<std::optional<Record>> next(LogSequence number, std::size_t) const override {
            const auto found = content_->records.lower_bound(number);
            return found == content_->records.end() ? std::optional<Record>() : Record{found->first, found->second};
        }
        Result<FoundState> voting_state() const override { return FoundState{content_->state, {}, {}}; }

     private:
        std::shared_ptr<const Content> content_;
    };

    [[nodiscard]] std::shared_ptr<const Content> content() const {
        const std::lock_guard lock(mutex_);
        return content_;
    }
    void replace(std::shared_ptr<const Content> content) {
        const std::lock_guard lock(mutex_);
        content_ = std::move(content);
    }

    std::function<Result<void>()> before_write_;
    std::function<void()> on_prepare_;
    mutable std::mutex mutex_;
    std::shared_ptr<const Content> content_ = std::make_shared<const Content>();
};

}  // namespace loyal::kvstore::test
