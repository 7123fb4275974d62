// BlockBudget divides the work that one block may do among its operations. It applies from cluster feature version 6 on
// (docs/reference/limits.md, "Work limits"). Work is measured in the units defined in work_meter.h. There is one
// object per block, and it is deterministic.
//
// Each operation gets a small fixed allowance (WorkLimits::own), which is enough for a plain write. Any further work is
// drawn from a pool shared by the block, of which one client can take at most half. A read can be interrupted only
// between records, so an operation can exceed its allowance slightly; the excess is deducted from the client's later
// operations in the block.
//
// From cluster feature version 7 on, all clients of an organization of a governed cluster count as one client. Each
// approver also has a small account of its own for administrative operations, so that no flood keeps it from approving.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "base/limits.h"
#include "consensus/messages.h"
#include "kvstore/state/executed_block.h"
#include "kvstore/state/work_meter.h"

namespace loyal::kvstore {

// A block is full once it has overwritten or deleted limits::replaced_block_bytes of values. A full block still accepts
// small writes. This constant is the most bytes that such a write may overwrite or delete: one value of the maximum
// size, plus the same amount in smaller values.
inline constexpr std::size_t full_block_replaced_bytes_max = 2 * limits::value_bytes_max;

class BlockBudget {
 public:
    struct Account {
        // Work units that the client has used so far from the budget that all operations of the block share.
        std::uint64_t drawn = 0;
        std::uint64_t debt = 0;
        std::size_t replaced_bytes = 0;
        std::size_t result_bytes = 0;    // Total size of the responses to the client's reads in this block.
        bool is_administrative = false;  // True for an approver's account for administrative operations.
    };

    explicit BlockBudget(const WorkLimits& limits) : limits_(limits) {}

    // Returns the account that pays for the client's operation in a block of `feature_version`, creating it if needed.
    // The reference stays valid for the lifetime of the budget.
    [[nodiscard]] Account& account_of(const consensus::ClientId& id, const ClientRecord& client,
                                      const Operation& operation, std::uint8_t feature_version);
    // Returns the work allowance for the client's next operation. An operation with an allowance of 0 units must not
    // start. `writes_into_full_block` is true if the operation is a write and the block has already overwritten or
    // deleted limits::replaced_block_bytes of values.
    [[nodiscard]] Allowance allowance(const Account& account, bool writes_into_full_block) const;
    // Charges the client for the work that an operation did. Must be called once after each call to allowance().
    void charge(Account& account, std::uint64_t units, std::size_t replaced_bytes, bool writes_into_full_block);

 private:
    [[nodiscard]] std::uint64_t share_of(const Account& account) const;
    [[nodiscard]] std::uint64_t pool_left_for(const Account& account) const;

    WorkLimits limits_;
    std::uint64_t drawn_ = 0;
    std::size_t replaced_when_full_ = 0;
    std::map<consensus::ClientId, Account> accounts_, administrative_accounts_;
    std::map<std::string, Account> organization_accounts_;
};

// Returns true if the reads measured while executing `block` stayed within the work limits. Only tests and the
// simulator call this; execution does not depend on it. Always true for blocks before cluster feature version 6, which
// have no work budget.
[[nodiscard]] bool is_work_bounded(const consensus::Block& block, const BlockWork& work, const WorkLimits& limits = {});

}  // namespace loyal::kvstore
