// Types that keep a replica index from a message from causing an out-of-range access. A ReplicaIndex holds a replica
// index that is unchecked: it can come from a message and have any value. MemberSet::find() checks it and returns a
// MemberIndex, which is always in range. PerMember is a table with one entry per member, and it can be indexed only
// with a MemberIndex.
#pragma once

#include <cstddef>
#include <optional>
#include <vector>

#include "consensus/types.h"

namespace loyal::consensus {

// The index of a voting member of the current epoch.
class MemberIndex {
 public:
    operator ReplicaIndex() const { return id_; }  // NOLINT(*-explicit-*): the safe direction

 private:
    friend class MemberSet;
    explicit MemberIndex(std::size_t index) : id_(static_cast<std::uint16_t>(index)) {}

    ReplicaIndex id_;
};

class MemberSet {
 public:
    explicit MemberSet(std::size_t n) {
        for (std::size_t i = 0; i < n; ++i) {
            all_.push_back(MemberIndex(i));  // NOLINT(modernize-use-emplace): the constructor is private
        }
    }

    // Returns nullopt if `replica` is not a voting member.
    [[nodiscard]] std::optional<MemberIndex> find(ReplicaIndex replica) const {
        return replica.value < all_.size() ? std::optional(all_[replica.value]) : std::nullopt;
    }
    [[nodiscard]] std::size_t size() const { return all_.size(); }
    [[nodiscard]] auto begin() const { return all_.begin(); }
    [[nodiscard]] auto end() const { return all_.end(); }

 private:
    std::vector<MemberIndex> all_;
};

// A table with one T for each voting member.
template <class T>
class PerMember {
 public:
    explicit PerMember(const MemberSet& members) : values_(members.size()) {}

    [[nodiscard]] decltype(auto) operator[](MemberIndex member) { return values_[ReplicaIndex(member).value]; }
    [[nodiscard]] decltype(auto) operator[](MemberIndex member) const { return values_[ReplicaIndex(member).value]; }
    [[nodiscard]] std::size_t size() const { return values_.size(); }
    [[nodiscard]] auto begin() { return values_.begin(); }
    [[nodiscard]] auto end() { return values_.end(); }
    [[nodiscard]] auto begin() const { return values_.begin(); }
    [[nodiscard]] auto end() const { return values_.end(); }

 private:
    std::vector<T> values_;
};

}  // namespace loyal::consensus
