// A state machine with three approvers, two of which must agree, for tests of governed clusters.
#pragma once

#include "tests/unit/kvstore/plain_signatures.h"
#include "tests/unit/kvstore/support.h"

namespace loyal::kvstore::test {

inline constexpr std::uint64_t retained_ms = 600'000, roomy_quota = 1U << 20;
inline constexpr std::uint8_t read_write = right_read | right_write;

// The approvers 'x', 'y' and 'z' manage the organizations a, b and c, which own the prefixes of those names.
inline consensus::Policy three_organizations() {
    return {retained_ms, {{"a", "x", {"a"}, roomy_quota}, {"b", "y", {"b"}, roomy_quota}, {"c", "z", {"c"}, 1'000}}};
}

class Consortium {
 public:
    explicit Consortium(std::optional<consensus::Policy> policy = three_organizations(),
                        StateFormat format = tested_format(), WorkLimits work = {},
                        Holding held = organization_holding_max)
        : machine(options(std::move(policy), format, work, held)) {}

    // Returns an envelope that opens a new session, and acknowledges nothing.
    consensus::Envelope in_new_session(char client, std::vector<Operation> operations) {
        return test::envelope_of({test::key_of(client), 1'000 + ++sent_, 1, std::move(operations), soon()});
    }
    // Executes the envelopes in one block, and returns the status of the last operation of each.
    std::vector<Status> in_one_block(const std::vector<consensus::Envelope>& envelopes) {
        const ExecutedBlock block = machine.execute(envelopes);
        std::vector<Status> statuses;
        for (const Replies& each : block.replies) {
            statuses.push_back(each.outcomes.back().status);
        }
        return statuses;
    }
    void restart() {
        machine.flush();
        machine.reopen();
    }
    std::vector<GuestUsage> guests(char client) {
        return test::must(decode_usage_report(ask(client, UsageQuery{true}).result)).guests;
    }

    Outcome by(char client, Operation operation, std::uint8_t feature_version = consensus::feature_version_newest) {
        const auto envelope =
            test::envelope_of({test::key_of(client), 2, ++sent_, {std::move(operation)}, soon(), sent_});
        const auto parent = machine.chain().empty() ? nullptr : machine.chain().back();
        const ExecutedBlock block =
            feature_version == consensus::feature_version_newest
                ? machine.execute({envelope})
                : machine.execute(test::block_on(parent, {envelope}, machine.now_ms(), {}, feature_version));
        return block.replies.at(0).outcomes.at(0);
    }
    Status status(char client, Operation operation) { return by(client, std::move(operation)).status; }
    void add(char admin, char client, std::string_view prefix, std::uint8_t rights = read_write) {
        EXPECT_EQ(status(admin, ClientAdd{{client}, test::key_of(client)}), Status::ok);
        EXPECT_EQ(status(admin, RightGrant{{client}, bytes_of(prefix), rights}), Status::ok);
    }
    QueryAnswer ask(char client, const Query& query) {
        return test::must(decode_query_answer(test::must(machine->read(test::client_of(client), query)).result));
    }
    std::string clients_seen_by(char client) {
        const ClientReport report = test::must(decode_client_report(ask(client, ClientQuery{}).result));
        std::string names;
        for (const ClientRecord& each : report.clients) {
            names += each.name;
        }
        return names;
    }
    StorageUsage usage(char admin) {
        return test::must(decode_usage_report(ask(admin, UsageQuery{}).result)).organizations.at(0);
    }
    // Executes one empty block `ms` after the previous one. If `ms` exceeds counted_gap_ms_max, the block reports no
    // elapsed time, as after a wall clock step.
    void jump(std::uint64_t ms) {
        if (ms <= limits::lease_step_ms_max) {
            machine.execute_at({}, machine.now_ms() + ms);
        } else {
            machine.pass(ms, ms <= counted_gap_ms_max ? ms : 0);
        }
    }
    // Advances time by `ms`, with empty blocks that are close enough together for all of it to count as elapsed.
    void wait(std::uint64_t ms) {
        for (; ms > counted_gap_ms_max; ms -= counted_gap_ms_max) {
            jump(counted_gap_ms_max);
        }
        jump(ms);
    }

    consensus::Configuration next() {
        consensus::Configuration configuration = machine->governance()->roster.value_or(*founders_).successor();
        configuration.expires = soon();
        return configuration;
    }
    consensus::Configuration with(std::vector<consensus::ClientAction> actions) {
        consensus::Configuration configuration = next();
        configuration.actions.clients = std::move(actions);
        return configuration;
    }
    MembersStep proposal(char signer, const consensus::Configuration& configuration) {
        const Bytes approved = consensus::approval_bytes(founders_->id(), configuration.id());
        return {MembersStep::Kind::propose,
                encode_configuration(configuration),
                {},
                test::PlainSignatures::of(test::key_of(signer), approved)};
    }
    void approve(const consensus::Configuration& configuration) {
        EXPECT_EQ(status('x', proposal('x', configuration)), Status::ok);
        EXPECT_EQ(status('y', proposal('y', configuration)), Status::ok);
    }
    void report_ready(const consensus::Configuration& configuration) {
        for (const char replica : {'0', '1', '2'}) {
            machine.submit(
                {test::key_of(replica), 1, 1, {MembersStep{MembersStep::Kind::ready, {}, configuration.id()}}, soon()});
        }
    }
    // Reports the replicas ready, and executes empty blocks until the epoch would have begun.
    void enter(const consensus::Configuration& configuration) {
        report_ready(configuration);
        wait(1);
        wait(1);
    }
    void change(const consensus::Configuration& configuration) {
        approve(configuration);
        enter(configuration);
        EXPECT_EQ(machine->governance()->epoch(), configuration.epoch);
    }

 private:
    [[nodiscard]] consensus::Hlc soon() const { return {machine.now_ms() + 50'000, 0}; }
    StateMachineOptions options(std::optional<consensus::Policy> policy, StateFormat format, WorkLimits work,
                                Holding held) {
        StateMachineOptions made;
        made.organization_limit = held;
        founders_->previous = test::test_context().cluster_id;
        founders_->approvals = 2;
        founders_->window = 1;
        made.history_revisions = founders_->history_revisions = limits::history_revisions_min;
        for (const char name : {'x', 'y', 'z'}) {
            made.clients[test::client_of(name)] =
                client_with({name}, test::key_of(name), policy ? right_admin : rights_all);
            founders_->approvers.push_back({{name}, test::key_of(name)});
        }
        for (std::uint16_t& number = founders_->unused_number; number < 4; ++number) {
            founders_->members.push_back({number, "", test::key_of(static_cast<char>('0' + number)), {}});
        }
        founders_->policy = std::move(policy);
        made.charter = {consensus::FaultModel::byzantine, founders_, &signatures_};
        made.formats = StateFormats::always(format);
        made.work_limits = work;
        return made;
    }

    test::PlainSignatures signatures_;
    std::shared_ptr<consensus::Configuration> founders_ = std::make_shared<consensus::Configuration>();
    std::uint64_t sent_ = 0;

 public:
    test::Machine machine;
};

inline consensus::ClientAction granting(char client, const std::string& organization, const std::string& prefix,
                                        std::uint8_t rights) {
    return {consensus::ClientAction::Kind::grant, {client}, organization, {}, prefix, rights};
}

}  // namespace loyal::kvstore::test
