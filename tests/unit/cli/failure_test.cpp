#include "cli/terminal/failure.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include "client/session.h"

namespace loyal::cli {
namespace {

using client::Certainty;
using client::ReadResult;
using client::WriteResult;
using ::testing::HasSubstr;

int exit_of(const Answer<void>& answer) {
    return answer ? 0 : static_cast<int>(answer.error().exit);
}

WriteResult executed(kvstore::Status status) {
    WriteResult result;
    result.outcome.status = status;
    return result;
}

WriteResult not_executed(Certainty certainty, bool denied = false) {
    WriteResult result;
    result.certainty = certainty;
    result.denied = denied;
    result.why = "why";
    return result;
}

TEST(CliExitCodes, each_result_status_of_a_committed_write_maps_to_its_cli_exit_code) {
    using kvstore::Status;
    EXPECT_EQ(exit_of(check_result(executed(Status::ok))), 0);
    EXPECT_EQ(exit_of(check_result(executed(Status::not_found))), 1);
    EXPECT_EQ(exit_of(check_result(executed(Status::mismatch))), 1);
    EXPECT_EQ(exit_of(check_result(executed(Status::invalid))), 2);
    for (const Status surely_not : {Status::expired, Status::beyond_horizon, Status::window, Status::no_session}) {
        EXPECT_EQ(exit_of(check_result(executed(surely_not))), 3);
    }
    EXPECT_EQ(exit_of(check_result(executed(Status::denied))), 5);
}

TEST(CliExitCodes, errors_such_as_a_compacted_revision_or_a_missing_lease_give_exit_code_1) {
    using kvstore::Status;
    for (const Status negative : {Status::compacted, Status::future_revision, Status::no_lease, Status::fenced,
                                  Status::no_lock, Status::exhausted, Status::too_large}) {
        EXPECT_EQ(exit_of(check_result(executed(negative))), 1) << to_string(negative);
        ReadResult read;
        read.status = negative;
        EXPECT_EQ(exit_of(check_result(read)), 1) << to_string(negative);
    }
    ReadResult read;
    read.status = Status::compacted;
    read.result = kvstore::encode_count(17);
    EXPECT_THAT(check_result(read).error().message, HasSubstr("revision 17"));
    read.status = Status::future_revision;
    read.revision = kvstore::Revision(9);
    EXPECT_THAT(check_result(read).error().message, HasSubstr("at revision 9"));
}

TEST(CliExitCodes, a_request_over_a_limit_exits_as_bad_input) {
    WriteResult write = not_executed(Certainty::not_applied);
    write.outcome.status = kvstore::Status::invalid;
    write.why = "not applied: invalid: the key is empty";
    EXPECT_EQ(exit_of(check_result(write)), 2);
    EXPECT_EQ(check_result(write).error().message, "the key is empty");
    ReadResult read;
    read.status = kvstore::Status::invalid;
    read.why = "invalid: the key is empty";
    EXPECT_EQ(exit_of(check_result(read)), 2);
}

TEST(CliExitCodes, an_unconfirmed_write_gives_exit_code_4_only_if_it_may_have_been_applied) {
    EXPECT_EQ(exit_of(check_result(not_executed(Certainty::not_applied))), 3);
    EXPECT_EQ(exit_of(check_result(not_executed(Certainty::maybe_applied))), 4);
    EXPECT_EQ(exit_of(check_result(not_executed(Certainty::not_applied, true))), 5);
    // A client that is refused now may have been heard before: what may have been applied stays so.
    EXPECT_EQ(exit_of(check_result(not_executed(Certainty::maybe_applied, true))), 4);
}

TEST(CliExitCodes, the_cli_exit_code_of_a_failed_read_depends_on_the_cause) {
    ReadResult read;
    read.ok = true;
    EXPECT_EQ(exit_of(check_result(read)), 0);
    read.ok = false;
    EXPECT_EQ(exit_of(check_result(read)), 3);  // contract: "A read that timed out exits 3"
    read.integrity = true;
    EXPECT_EQ(exit_of(check_result(read)), 6);
    read.denied = true;
    EXPECT_EQ(exit_of(check_result(read)), 5);
}

TEST(CliExitCodes, library_errors_map_to_exit_codes) {
    const auto exit_for = [](Errc code) { return static_cast<int>(failure_of(Error{code, "m"}).exit); };
    EXPECT_EQ(exit_for(Errc::invalid_argument), 2);
    EXPECT_EQ(exit_for(Errc::conflict), 2);
    EXPECT_EQ(exit_for(Errc::unavailable), 3);
    EXPECT_EQ(exit_for(Errc::timed_out), 4);
    EXPECT_EQ(exit_for(Errc::permission), 5);
    EXPECT_EQ(exit_for(Errc::corrupted), 6);
    EXPECT_EQ(exit_for(Errc::unauthentic), 6);
    EXPECT_EQ(exit_for(Errc::io), 7);
    EXPECT_EQ(exit_for(Errc::internal), 7);
    // A file that the user named and that is not there is bad input.
    EXPECT_EQ(static_cast<int>(input_failure_of(Error{Errc::not_found, "m"}).exit), 2);
    EXPECT_EQ(static_cast<int>(input_failure_of(Error{Errc::permission, "m"}).exit), 5);
}

TEST(CliErrorMessages, a_write_error_message_distinguishes_definitely_not_applied_from_possibly_applied) {
    EXPECT_THAT(check_result(not_executed(Certainty::not_applied)).error().message,
                HasSubstr("definitely not applied"));
    const WriteResult unknown = not_executed(Certainty::maybe_applied);
    EXPECT_EQ(check_result(unknown).error().message, unknown.why) << "the library's message already has the advice";
}

TEST(CliErrorMessages, are_formatted_as_text_or_as_json_with_the_exit_code) {
    const Failure failure{Exit::maybe_applied, "timed_out", "the \"primary\" is silent"};
    EXPECT_EQ(describe(failure, false), "loyal: the \"primary\" is silent\n");
    const auto document = nlohmann::json::parse(describe(failure, true));
    EXPECT_EQ(document["error"]["code"], "timed_out");
    EXPECT_EQ(document["error"]["message"], "the \"primary\" is silent");
    EXPECT_EQ(document["error"]["exit"], 4);
    EXPECT_EQ(document["error"]["applied"], "unknown");
}

TEST(CliErrorMessages, stay_valid_json_if_the_message_is_not_utf8) {
    EXPECT_TRUE(nlohmann::json::accept(describe({Exit::usage, "bad_input", "\xFF.tsv"}, true)));
}

TEST(CliErrorMessages, the_cli_passes_on_the_client_library_message_when_a_write_exceeds_a_limit) {
    for (const kvstore::Status status : {kvstore::Status::exhausted, kvstore::Status::too_large}) {
        WriteResult result = executed(status);
        result.why = "the limit and the remedy";
        EXPECT_EQ(check_result(result).error().message, result.why);
    }
}

}  // namespace
}  // namespace loyal::cli
