// Executes generated proposals and writes on one state machine. The simulator's model checks every result until the
// first restore. Throughout, each journal must list exactly the changes that watches saw, and replay to the records.
#include <gtest/gtest.h>

#include "client/backup/restore.h"
#include "client/backup/tree_stream.h"
#include "client/proof/proven_journal.h"
#include "crypto/identity.h"
#include "kvstore/journal/journal.h"
#include "kvstore/operation/governed_clients.h"
#include "kvstore/tables/upkeep_records.h"
#include "sim/checkers/chain_checker.h"
#include "sim/checkers/change_ledger.h"
#include "sim/clients/proposal_source.h"
#include "tests/unit/kvstore/support.h"

namespace loyal::kvstore {
namespace {

using test::must;
using Reached = std::map<std::string, int>;
using EntryKind = JournalEntry::Kind;

class JournalRun {
 public:
    // The cluster is governed if the seed is odd.
    JournalRun(std::uint64_t seed, Reached& reached, consensus::FaultModel model = consensus::FaultModel::byzantine)
        : random_(seed), reached_(reached) {
        crypto::initialize();
        founders_->previous = test::test_context().cluster_id;
        founders_->approvals = 2;
        for (std::size_t i = 0; i < 2; ++i) {
            const crypto::PublicKey key = sim::guest_key(i).public_key();
            options_.clients[consensus::client_id_of(key)] = client_with(sim::guest_names.at(i), key, right_write);
        }
        if (seed % 2 == 1) {
            founders_->approvers.push_back({sim::guest_names.front(), sim::guest_key(0).public_key()});
            founders_->policy = {consensus::retention_ms_min, {{"guests", sim::guest_names.front(), {"h"}}}};
        }
        sim::add_approvers(*founders_, options_.clients);
        for (std::uint16_t& number = founders_->unused_number; number < 4; ++number) {
            founders_->members.push_back({number, "", replica_key(number).public_key(), {}});
        }
        options_.charter = {model, founders_, &signatures_};
        options_.formats = StateFormats::always(StateFormat::tree);
        const ClientDirectory listed(options_.clients);
        const ClientDirectory clients = founders_->policy ? founding_clients(listed, *founders_) : listed;
        for (const auto& [id, client] : clients.all()) {
            checker_.add_genesis_client(client);
        }
        checker_.set_founders(founders_);
        checker_.set_formats(options_.formats);
        machine_ = must(StateMachine::open(*store_, options_));
    }

    void run(int blocks, bool withdraws_often = false) {
        for (int block = 0; block < blocks && !testing::Test::HasFailure(); ++block) {
            const consensus::Configuration current = configuration();
            const auto reader = [this](const Range& range) { return read(range); };
            sim::ProposalSource source(
                random_, sim::records_prefix,
                {founders_->previous, current, {machine_->revision(), now_ms_}, reader, false, withdraws_often});
            std::vector<sim::ProposalSource::Request> requests{source.next()};
            while (random_.one_in(4)) {
                requests.push_back(source.next());
            }
            execute(requests);
            if (random_.one_in(40)) {
                restart();
                replay_journals();
            }
        }
    }

    [[nodiscard]] const sim::StoreModel& model() const { return checker_.store_model(); }

    void execute(const std::vector<sim::ProposalSource::Request>& requests) {
        now_ms_ += 50;
        const bool is_signed = options_.charter.fault_model == consensus::FaultModel::byzantine;
        std::vector<consensus::Envelope> envelopes;
        for (const auto& [sender, operations] : requests) {
            const bool is_replica = founders_->member(sender.public_key()) != nullptr;
            const consensus::Seq seq = is_replica ? consensus::Seq(1) : next_seq_;
            const consensus::EnvelopeContent content{sender.public_key(),
                                                     consensus::SessionId(1),
                                                     seq,
                                                     static_cast<std::uint16_t>(operations.size()),
                                                     consensus::Hlc(now_ms_, 0),
                                                     seq,
                                                     encode_operations(operations)};
            next_seq_ = next_seq_.plus(operations.size());
            envelopes.push_back(
                must(make_parsed_envelope(content, founders_->previous, {}, is_signed ? &sender : nullptr)));
        }
        last_ = test::block_on(last_, envelopes, now_ms_);
        const ExecutedBlock block = must(machine_->execute(*last_));
        if (restores_ == 0) {
            ASSERT_EQ(checker_.executed({}, *last_, block), std::nullopt);
            ASSERT_EQ(ledger_.committed(block, checker_.model()), std::nullopt);
        }
        for (const Change& change : *block.changes) {
            if (!is_system_key(change.key)) {
                watched_.push_back(change);
            } else if (text_of(change.key).starts_with(journal_prefix) && change.previous) {
                EXPECT_FALSE(decode_journal_entry(change.previous->value).has_value()) << "an entry was replaced";
            }
        }
        for (const Replies& replies : block.replies) {
            std::ranges::for_each(replies.outcomes, [this](const Outcome& each) { count(each); });
        }
        if (machine_->freeze_due()) {
            restart();
        }
    }

    // All approvers send the proposal, which allows for two steps. `meanwhile` runs before each approval.
    void enact(const Action& action, const std::function<void()>& meanwhile = [] {}) {
        const Bytes encoded =
            encode_proposal({founders_->previous, {}, now_ms_ + 60'000, approvers_digest(*founders_), {action}});
        const Bytes key = proposal_key(proposal_id(encoded), nullptr);
        execute({{sim::approver_key(0), {ProposalStep{ProposalStep::Kind::propose, key, encoded}}}});
        for (std::size_t i = 1; i < sim::record_approvers; ++i) {
            meanwhile();
            execute({{sim::approver_key(i), {ProposalStep{ProposalStep::Kind::approve, key}}}});
        }
    }

    // Makes a membership change that sets the number of approvals, and executes blocks until its epoch has begun.
    void set_approvals(std::uint8_t approvals) {
        consensus::Configuration next = configuration().successor();
        next.approvals = approvals;
        next.expires = consensus::Hlc(now_ms_ + 60'000, 0);
        for (std::size_t i = 0; i < sim::record_approvers; ++i) {
            const sim::SimSigner approver = sim::approver_key(i);
            signatures_.learn(approver);
            const crypto::Signature approval = approver.sign(consensus::approval_bytes(founders_->id(), next.id()));
            execute({{approver, {MembersStep{MembersStep::Kind::propose, encode_configuration(next), {}, approval}}}});
        }
        std::vector<sim::ProposalSource::Request> reports;
        for (const consensus::Member& member : next.members) {
            reports.push_back({replica_key(member.number), {MembersStep{MembersStep::Kind::ready, {}, next.id()}}});
        }
        execute(reports);
        run(static_cast<int>(next.window) + 1);
        EXPECT_EQ(machine_->governance()->epoch(), next.epoch);
    }

    // Continues with a new cluster, whose state has passed through the same conversion as in `loyal restore`.
    void restore() {
        restart();
        const backup::TreeStream restored = [this](const backup::TreeVisitor& visitor) {
            const auto convert = [&](const StateRecord& record) {
                const auto kept = must(backup::restored_record(record, backup::numbers_to_skip(0)));
                if (text_of(record.key).starts_with(text_of(upkeep_key(Upkeep::journal_head)))) {
                    EXPECT_TRUE(kept && kept->content == record.content) << "the secret of the salts must be kept";
                }
                return kept ? visitor.record(*kept) : Result<void>();
            };
            return backup::stream_of(*store_)({convert, visitor.version});
        };
        const crypto::Digest root = must(backup::tree_root_of(restored));
        auto store = test::open_kv(directories_.at(++restores_).path(), StateFormat::tree);
        must(backup::load_tree(*store, {consensus::Height(0), root}, restored));
        machine_.reset();
        store_ = std::move(store);
        founders_->previous = root;
        last_ = nullptr;
        machine_ = must(StateMachine::open(*store_, options_));
    }

    void replay_journals() {
        for (const Item& item : below(bytes_of(journals_key))) {
            for (const Bytes& prefix : must(decode_journal_list(item.value)).prefixes) {
                chains_.try_emplace(prefix);
            }
        }
        for (auto& [prefix, chain] : chains_) {
            SCOPED_TRACE("the journal of " + string_of(prefix));
            extend(prefix, chain);
            ASSERT_FALSE(chain.empty());
            replay(prefix, chain);
        }
    }

    // After a compaction, the whole state must contain exactly the salts of the puts that are not erased.
    void expect_no_erased_salt() {
        const Compact compact{machine_->revision(), false, true};
        founders_->policy ? enact(compact) : execute({{sim::approver_key(0), {compact}}});
        for (int block = 0; block < 20; ++block) {
            execute({});
        }
        restart();
        std::set<crypto::Digest> found;
        const auto search = [&](ByteView bytes) {
            for (crypto::Digest window; bytes.size() >= window.bytes.size(); bytes = bytes.subspan(1)) {
                std::copy_n(bytes.begin(), window.bytes.size(), window.bytes.begin());
                if (used_salts_.contains(window)) {
                    found.insert(window);
                }
            }
            return Result<void>();
        };
        must(backup::stream_of(*store_)({[&](const StateRecord& record) { return search(record.content); }, search}));
        for (const crypto::Digest& salt : used_salts_) {
            EXPECT_NE(found.contains(salt), erased_salts_.contains(salt));
        }
        reached_["erased salt"] += static_cast<int>(erased_salts_.size());
    }

    void restart() {
        if (machine_->freeze()) {
            must(machine_->write_frozen(Durability::synced));
        }
        machine_.reset();
        machine_ = must(StateMachine::open(*store_, options_));
    }

 private:
    static sim::SimSigner replica_key(std::uint64_t number) { return sim::SimSigner(9'000 + number); }
    consensus::Configuration configuration() const { return machine_->governance()->roster.value_or(*founders_); }

    std::vector<Item> read(Range range) const {
        std::vector<Item> items;
        for (;; range.begin = key_after(items.back().key)) {
            const RangeResult page =
                must(decode_range_result(must(decode_query_answer(must(machine_->read(range)).result)).result));
            items.insert(items.end(), page.items.begin(), page.items.end());
            if (!page.more || range.history) {
                return items;
            }
        }
    }
    // Only a read of the history shows the seal.
    Item sealed(const Bytes& key) const {
        return read({.begin = key, .limit = 1, .history = true, .authors = true, .seals = true}).at(0);
    }
    // Omits the imitations of system keys.
    std::vector<Item> below(const Bytes& prefix) const {
        std::vector<Item> items = read({prefix, end_of_prefix(prefix)});
        std::erase_if(items, [this](const Item& item) {
            return is_system_key(item.key) && !sealed(item.key).seal.has(seal_system);
        });
        return items;
    }

    void count(const Outcome& outcome) {
        const bool names_obstacle = outcome.status == Status::exists || outcome.status == Status::mismatch;
        if (!outcome.result.empty() && (outcome.status == Status::denied || names_obstacle)) {
            ++reached_[(names_obstacle ? "obstacle " : "violation ") + std::to_string(outcome.result.front())];
        }
        reached_["unfinished step"] += is_unfinished(outcome) ? 1 : 0;
    }

    // Checks that the stored entries are a hash chain that contains `chain`, and appends the new ones.
    void extend(const Bytes& prefix, std::vector<JournalEntry>& chain) {
        std::uint64_t number = 0;
        crypto::Digest previous;
        for (const Item& item : below(journal_entries_prefix(prefix))) {
            const JournalEntry entry = must(decode_journal_entry(item.value));
            ASSERT_EQ(entry.number, ++number);
            ASSERT_EQ(item.key, journal_entry_key(prefix, number));
            ASSERT_EQ(entry.previous, std::exchange(previous, journal_entry_hash(item.value)));
            if (number > chain.size()) {
                chain.push_back(entry);
                constexpr std::array names{"", "put", "deletion", "erasure", "rule"};
                ++reached_[names.at(static_cast<std::size_t>(entry.kind)) + (" after " + std::to_string(restores_))];
                reached_["removed rule"] += entry.kind == EntryKind::rule && entry.rules == 0 ? 1 : 0;
                reached_["approved put"] += entry.kind == EntryKind::put && entry.approvers.size() > 1 ? 1 : 0;
            }
            ASSERT_TRUE(entry == chain[number - 1]) << "entry " << number << " has changed";
        }
        ASSERT_EQ(number, chain.size());
    }

    // Returns the value in the entry's copy, which must have one exactly if it is a put that no erasure covers.
    std::optional<Bytes> kept_value(const JournalEntry& entry, std::uint64_t erased_through,
                                    proof::KeyHistoryCheck& history) {
        const Item item = sealed(journal_copy_key(entry.key, entry.number));
        EXPECT_TRUE(proof::is_journal_record(item));
        history.add(must(proof::decode_journal_record(item)));
        const JournalCopy copy = must(decode_journal_copy(item.value));
        EXPECT_TRUE(copy.entry == entry);
        EXPECT_EQ(copy.kept.has_value(), entry.kind == EntryKind::put && entry.number > erased_through);
        if (!copy.kept) {
            if (salts_.contains(item.key)) {
                erased_salts_.insert(salts_.at(item.key));
            }
            return std::nullopt;
        }
        if (salts_.emplace(item.key, copy.kept->salt).second) {
            EXPECT_TRUE(used_salts_.insert(copy.kept->salt).second) << "two puts have the same salt";
        }
        return Bytes(copy.kept->value.begin(), copy.kept->value.end());
    }

    void replay(const Bytes& prefix, const std::vector<JournalEntry>& chain) {
        std::map<Bytes, std::uint64_t> erased_through;
        for (const JournalEntry& entry : chain) {
            erased_through[entry.key] = std::max(erased_through[entry.key], entry.erased_through);
        }
        const auto is_journaled = [&](const Change& each) {
            return each.now.id.revision > chain.front().revision && text_of(each.key).starts_with(text_of(prefix));
        };
        std::map<Bytes, proof::KeyHistoryCheck> histories;
        auto change = std::ranges::find_if(watched_, is_journaled);
        std::map<Bytes, std::tuple<std::optional<Bytes>, Revision, std::uint64_t>> replayed, stored;
        for (const JournalEntry& entry : chain) {
            if (entry.kind == EntryKind::rule) {
                continue;
            }
            const std::optional<Bytes> value = kept_value(entry, erased_through[entry.key], histories[entry.key]);
            if (entry.kind == EntryKind::put) {
                replayed[entry.key] = {value, entry.revision, entry.version};
            } else if (replayed.erase(entry.key) == 0 && entry.kind == EntryKind::erasure) {
                continue;
            }
            ASSERT_TRUE(change != watched_.end() && change->key == entry.key && change->now.version == entry.version &&
                        change->now.id.revision == entry.revision && change->now.timestamp == entry.time &&
                        (!value || change->now.value == *value))
                << "entry " << entry.number << " is not the next change";
            change = std::find_if(change + 1, watched_.end(), is_journaled);
        }
        EXPECT_TRUE(change == watched_.end()) << "a change has no entry";
        for (const Item& item : below(prefix)) {
            stored[item.key] = {item.value, item.revision, item.version};
        }
        EXPECT_TRUE(replayed == stored);
        for (const auto& [key, history] : histories) {
            must(history.result(key));
        }
    }

    sim::Random random_;
    Reached& reached_;
    sim::SimVerifier signatures_;
    std::shared_ptr<consensus::Configuration> founders_ = std::make_shared<consensus::Configuration>();
    StateMachineOptions options_;
    std::array<test::TemporaryDirectory, 3> directories_;
    std::unique_ptr<LmdbStore> store_ = test::open_kv(directories_.front().path(), StateFormat::tree);
    std::unique_ptr<StateMachine> machine_;
    consensus::BlockPtr last_;
    consensus::Seq next_seq_{1};
    std::uint64_t now_ms_ = test::start_ms;
    std::size_t restores_ = 0;

    sim::ChainChecker checker_{consensus::genesis_block(test::test_context())};
    sim::ChangeLedger ledger_;
    std::vector<Change> watched_;
    std::map<Bytes, std::vector<JournalEntry>> chains_;  // The entries that were read so far, by prefix.
    std::map<Bytes, crypto::Digest> salts_;              // By the key of the copy.
    std::set<crypto::Digest> used_salts_, erased_salts_;
};

std::string obstacle(Obstacle::Cause cause) {
    return "obstacle " + std::to_string(static_cast<int>(cause));
}

TEST(AuditJournalProperty, replaying_the_change_journal_reproduces_the_stored_records_after_erasures_and_restores) {
    Reached reached;
    for (std::uint64_t seed = 1; seed <= 16 && !HasFailure(); ++seed) {
        SCOPED_TRACE("seed " + std::to_string(seed));
        JournalRun run(seed, reached);
        run.run(200);
        for (int restores = 0; restores < 2; ++restores) {
            run.replay_journals();
            run.restore();
            run.run(60);
        }
        run.replay_journals();
        run.expect_no_erased_salt();
        run.replay_journals();
    }
    using Cause = Obstacle::Cause;
    for (const std::string& event : std::vector<std::string>{"erasure after 0",
                                                             "erasure after 1",
                                                             "erasure after 2",
                                                             "put after 2",
                                                             "deletion after 2",
                                                             "rule after 2",
                                                             "removed rule",
                                                             "approved put",
                                                             "erased salt",
                                                             "unfinished step",
                                                             "violation 8",
                                                             "violation 16",
                                                             "violation 32",
                                                             "violation 33",
                                                             "violation 128",
                                                             obstacle(Cause::key),
                                                             obstacle(Cause::protected_key),
                                                             obstacle(Cause::other_journal),
                                                             obstacle(Cause::other_revision),
                                                             obstacle(Cause::creator_remains)}) {
        EXPECT_GT(reached[event], 0) << event;
    }
}

// The model predicts every result, so an approval that counted for an ended proposal would differ from it.
TEST(AuditJournalProperty, no_approval_counts_for_a_proposal_that_a_rival_or_a_rejection_has_ended) {
    Reached reached;
    for (std::uint64_t seed = 101; seed <= 112 && !HasFailure(); ++seed) {
        SCOPED_TRACE("seed " + std::to_string(seed));
        JournalRun run(seed, reached);
        run.run(600);
        reached["revival"] += static_cast<int>(run.model().refused_revivals());
        reached["approval after rejection"] += static_cast<int>(run.model().refused_after_rejection());
    }
    for (const char* event : {"revival", "approval after rejection", "violation 36"}) {
        EXPECT_GT(reached[event], 0) << event;
    }
}

TEST(AuditJournalProperty, no_approval_counts_for_a_proposal_that_withdrawals_have_ended) {
    Reached reached;
    std::uint64_t refused = 0;
    for (std::uint64_t seed = 201; seed <= 208 && !HasFailure(); ++seed) {
        SCOPED_TRACE("seed " + std::to_string(seed));
        JournalRun run(seed, reached);
        run.run(500, true);
        refused += run.model().refused_after_withdrawal();
    }
    EXPECT_GT(refused, 0U);
}

TEST(AuditJournalProperty, no_approval_counts_for_a_stale_proposal_after_the_approvers_have_changed_back) {
    Reached reached;
    std::uint64_t refused = 0;
    for (std::uint64_t seed = 302; seed <= 316 && !HasFailure(); seed += 2) {
        SCOPED_TRACE("seed " + std::to_string(seed));
        JournalRun run(seed, reached);
        for (const std::uint8_t approvals : std::array<std::uint8_t, 8>{3, 2, 3, 3, 2, 3, 2, 3}) {
            run.run(50);
            run.set_approvals(approvals);
        }
        refused += run.model().refused_after_new_approvers();
    }
    EXPECT_GT(refused, 0U);
}

TEST(AuditJournalProperty, erasing_a_key_with_a_long_history_removes_the_salts_of_all_its_value_hashes) {
    Reached reached;
    JournalRun run(1, reached);
    run.enact(PrefixRule{.prefix = bytes_of("d1"), .kinds = seal_creator_only, .journal = true});
    const std::vector<Operation> puts(journal_erasure_copies_max / 2, test::put("d1", "secret"));
    run.execute({3, {sim::approver_key(0), puts}});
    run.replay_journals();
    run.enact(RecordErasure{bytes_of("d1"), {}, true, true}, [&run] {
        run.execute({{sim::approver_key(0), {test::put("d1", "meanwhile")}}});
        run.restart();
        run.replay_journals();
    });
    run.replay_journals();
    run.expect_no_erased_salt();
    EXPECT_EQ(reached["unfinished step"], 1);
    EXPECT_EQ(reached["erased salt"], static_cast<int>(3 * puts.size() + 2));
}

TEST(AuditJournalProperty, a_journal_cannot_be_enabled_if_client_requests_are_unsigned) {
    Reached reached;
    JournalRun run(2, reached, consensus::FaultModel::crash);
    run.run(100);
    run.replay_journals();
    EXPECT_GT(reached[obstacle(Obstacle::Cause::unsigned_requests)], 0);
    EXPECT_EQ(reached["rule after 0"], 0);
}

}  // namespace
}  // namespace loyal::kvstore
