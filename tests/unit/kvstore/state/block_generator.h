// Generates a chain of blocks from a seed. It covers every kind of operation, valid and invalid senders, arbitrary
// envelope headers, and occasionally the size and count limits. The cluster feature version rises at random heights.
#pragma once

#include <map>
#include <random>
#include <vector>

#include "kvstore/operation/proposal.h"
#include "tests/unit/kvstore/plain_signatures.h"
#include "tests/unit/kvstore/support.h"

namespace loyal::kvstore::test {

class Dice {
 public:
    explicit Dice(std::uint64_t seed) : engine_(seed) {}

    std::uint64_t next() { return engine_(); }
    std::uint64_t below(std::uint64_t count) { return next() % count; }
    bool one_in(std::uint64_t count) { return below(count) == 0; }
    template <class T>
    T any_of(const std::vector<T>& values) {
        return values[below(values.size())];
    }

 private:
    std::mt19937_64 engine_;
};

class BlockGenerator {
 public:
    // With `long_keys`, some keys and lock names are longer than state format 2 allows. With `proposals`, the chain
    // also has prefix rules and proposals, which only format 3 executes.
    explicit BlockGenerator(std::uint64_t seed, bool long_keys = false, bool proposals = false);

    // The cluster that the chain belongs to. Its limits are often small, so that short chains reach them.
    [[nodiscard]] const StateMachineOptions& options() const { return options_; }
    // `state` has executed all earlier blocks. It is consulted so that most operations are valid.
    [[nodiscard]] consensus::BlockPtr next_block(const StateMachine& state);
    [[nodiscard]] Query query(const StateMachine& state);
    [[nodiscard]] crypto::PublicKey sender(const StateMachine& state, bool wants_operator = false);

 private:
    [[nodiscard]] bool affords_heavy_operations() const;
    [[nodiscard]] consensus::Envelope envelope(const StateMachine& state);
    [[nodiscard]] consensus::Envelope wrap(const crypto::PublicKey& key, std::vector<Operation> operations);
    [[nodiscard]] Operation data_operation(const StateMachine& state);
    [[nodiscard]] Operation at_limits(Operation operation);
    [[nodiscard]] Operation admin_operation();
    [[nodiscard]] Operation guest_operation(const StateMachine& state);
    [[nodiscard]] consensus::Envelope membership_envelope(const StateMachine& state);
    [[nodiscard]] consensus::Envelope proposal_envelope(const StateMachine& state);
    [[nodiscard]] std::vector<Action> proposed_actions(const StateMachine& state, const RuleBook& book);
    [[nodiscard]] consensus::Configuration next_configuration(const consensus::Configuration& current);
    void draw_policy(const consensus::Configuration& current, consensus::Configuration& next);
    [[nodiscard]] crypto::PublicKey client_key();
    [[nodiscard]] std::string client_name();

    Dice dice_;
    bool long_keys_;
    bool proposals_;
    bool governs_;  // True if membership changes make the cluster governed.
    PlainSignatures signatures_;
    StateMachineOptions options_;
    std::uint8_t feature_version_ = 0;
    std::uint64_t now_ms_ = start_ms;
    consensus::BlockPtr last_;
    std::map<std::pair<crypto::PublicKey, std::uint64_t>, std::uint64_t> next_seq_;  // by client and session
    std::vector<consensus::Envelope> sent_;
    std::optional<ProposalStep> last_proposal_;
};

}  // namespace loyal::kvstore::test
