#include "sim/checkers/validity_checker.h"

#include <gmock/gmock.h>

#include "crypto/identity.h"
#include "sim/devices/sim_signer.h"

namespace loyal::sim {
namespace {

class SimBlockValidityCheckerTest : public ::testing::Test {
 protected:
    using Edit = std::function<void(consensus::Header&)>;

    SimBlockValidityCheckerTest() {
        crypto::initialize();
        signatures_.learn(client_);
        signatures_.learn(primary_);
        membership_.replicas = {primary_.public_key(), primary_.public_key(), client_.public_key()};
        membership_.window = 1;
        checker_.clock_read(1'000);
    }
    [[nodiscard]] consensus::Envelope envelope(const crypto::Signer* signer) const {
        const consensus::EnvelopeContent content{client_.public_key(), {}, consensus::Seq(1), 1, {}, {}, {}};
        return consensus::parse_envelope(std::make_shared<const Bytes>(make_envelope(content, {}, {}, signer))).value();
    }
    // A valid successor of the last committed block, before `edit`.
    [[nodiscard]] consensus::BlockPtr block(const std::vector<consensus::Envelope>& envelopes, const Edit& edit = {}) {
        auto made = std::make_shared<consensus::Block>();
        made->body = std::make_shared<const Bytes>(consensus::make_body(envelopes));
        made->envelopes = envelopes;
        consensus::Header& header = made->header;
        header.view = view_;
        header.height = head_.height.next();
        header.parent = head_.id;
        header.body_root = consensus::body_root_of(*made->body);
        header.body_bytes = static_cast<std::uint32_t>(made->body->size());
        header.envelopes = static_cast<std::uint32_t>(envelopes.size());
        header.hlc = consensus::Hlc(1'000 + head_.height.value, 0);
        header.executed = head_.height;
        header.executed_digest = head_.id;  // commit() passes a block's id as the digest of its state
        header.feature_version = consensus::feature_version_newest;
        if (edit) {
            edit(header);
        }
        made->id = consensus::header_id({}, header);
        made->signature = primary_.sign(signed_bytes({}, consensus::SignDomain::propose, made->id.view()));
        return made;
    }
    void enter(std::uint64_t view, const consensus::BlockRef& base) {
        consensus::NewView message;
        message.view = view_ = consensus::View(view);
        message.base.block = base;
        checker_.durable(0, {consensus::NewViewRecord{message}});
    }
    void vote_for(const consensus::BlockPtr& voted) {
        consensus::VotingState voting;
        voting.prep = {view_, voted->ref()};
        checker_.durable(0, {consensus::BlockRecord{voted}, voting});
    }
    [[nodiscard]] std::string accept(const consensus::BlockPtr& accepted) {
        consensus::VotingState voting;
        voting.prep = {view_, accepted->ref()};
        return checker_.durable(0, {consensus::BlockRecord{accepted}, voting}, true).value_or("");
    }
    [[nodiscard]] std::string commit(const consensus::BlockPtr& committed) {
        head_ = committed->ref();
        return checker_.committed(membership_, *committed, committed->id).value_or("");
    }
    [[nodiscard]] std::string vote_and_commit(const consensus::BlockPtr& proposed) {
        vote_for(proposed);
        return commit(proposed);
    }

    SimSigner client_{1}, primary_{2};  // the latter leads views 0 and 1
    SimVerifier signatures_;
    consensus::Membership membership_;
    ValidityChecker checker_{signatures_, 250};
    consensus::View view_;
    consensus::BlockRef head_;
};

TEST_F(SimBlockValidityCheckerTest, committing_a_block_that_was_validated_in_an_earlier_view_is_not_a_violation) {
    const auto first = block({envelope(&client_)});
    vote_for(first);
    enter(1, first->ref());
    EXPECT_EQ(vote_and_commit(first), "");
    EXPECT_EQ(vote_and_commit(block({envelope(&client_)})), "");
}

TEST_F(SimBlockValidityCheckerTest,
       detects_a_committed_block_that_a_new_view_introduced_but_no_correct_replica_validated) {
    const auto planted = block({envelope(&client_)}, [](auto& header) { header.view = consensus::View(1); });
    enter(1, planted->ref());
    EXPECT_THAT(vote_and_commit(planted), testing::HasSubstr("no correct replica accepted it"));
}

TEST_F(SimBlockValidityCheckerTest, detects_a_committed_block_that_correct_replicas_only_fetched_and_never_validated) {
    const auto fetched = block({envelope(&client_)});
    checker_.durable(0, {consensus::CommitRecord{fetched->ref(), {}}});
    EXPECT_THAT(vote_and_commit(fetched), testing::HasSubstr("no correct replica accepted it"));
}

TEST_F(SimBlockValidityCheckerTest, detects_an_unsigned_or_duplicate_envelope_in_a_committed_block) {
    EXPECT_THAT(vote_and_commit(block({envelope(nullptr)})), testing::HasSubstr("did not sign"));
    EXPECT_THAT(vote_and_commit(block({envelope(&client_), envelope(&client_)})), testing::HasSubstr("twice"));
}

TEST_F(SimBlockValidityCheckerTest, detects_a_replica_that_accepts_an_invalid_block_even_if_the_block_never_commits) {
    EXPECT_EQ(vote_and_commit(block({envelope(&client_)})), "");
    EXPECT_EQ(accept(block({envelope(&client_)})), "");
    EXPECT_THAT(accept(block({envelope(&client_), envelope(&client_)})), testing::HasSubstr("twice"));
    EXPECT_FALSE(checker_.root_computed({consensus::Height(1), head_.id}));
    const std::vector<std::pair<const char*, Edit>> defects{
        {"digest", [](auto& header) { header.executed_digest = {}; }},
        {"root", [](auto& header) { header.checkpoint = consensus::Height(1); }},
        {"timestamp", [](auto& header) { header.hlc = consensus::Hlc(1'251, 0); }}};
    for (const auto& [expected, edit] : defects) {
        EXPECT_THAT(accept(block({envelope(&client_)}, edit)), testing::HasSubstr(expected));
    }
}

TEST_F(SimBlockValidityCheckerTest, detects_an_accepted_block_with_a_wrong_state_root_once_the_true_root_is_computed) {
    EXPECT_EQ(accept(block({envelope(&client_)}, [](auto& header) { header.checkpoint = consensus::Height(4); })), "");
    EXPECT_TRUE(checker_.root_computed({consensus::Height(4), crypto::digest_of("test", view_of("root"))}));
}

TEST_F(SimBlockValidityCheckerTest, detects_invalid_header_fields_in_a_committed_block) {
    EXPECT_EQ(vote_and_commit(block({envelope(&client_)})), "");
    const std::vector<std::pair<const char*, Edit>> defects{
        {"body", [](auto& header) { ++header.body_bytes; }},
        {"feature version", [](auto& header) { header.feature_version = 1; }},
        {"the state", [](auto& header) { header.executed_digest = {}; }},
        {"checkpoint", [](auto& header) { header.checkpoint = consensus::Height(1); }},
        {"timestamp", [](auto& header) { header.hlc = consensus::Hlc(1'251, 0); }}};
    for (const auto& [expected, edit] : defects) {
        EXPECT_THAT(vote_and_commit(block({envelope(&client_)}, edit)), testing::HasSubstr(expected));
    }
    enter(2, head_);
    EXPECT_THAT(vote_and_commit(block({envelope(&client_)})), testing::HasSubstr("primary of its view did not sign"));
}

}  // namespace
}  // namespace loyal::sim
