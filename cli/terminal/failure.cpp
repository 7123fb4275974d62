#include "cli/terminal/failure.h"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "base/safe_text.h"
#include "cli/terminal/output.h"
#include "client/recipes/answer.h"

namespace loyal::cli {

namespace {

// The client library's reason may already start with "not applied"; that prefix is removed so that it appears once.
std::string definitely_not_applied(std::string_view why) {
    constexpr std::string_view prefix = client::not_applied_prefix;
    return fmt::format("definitely not applied: {}. It is safe to try again.",
                       why.starts_with(prefix) ? why.substr(prefix.size()) : why);
}

// Returns the failure for a request at a compacted or future revision.
Failure refusal_of_revision(kvstore::Status status, kvstore::Revision revision) {
    if (status == kvstore::Status::compacted) {
        return {Exit::negative, "compacted",
                fmt::format(
                    "compacted: the history before revision {0} has been discarded; use revision {0} or a newer one",
                    revision.value)};
    }
    return {
        Exit::negative, "future_revision",
        fmt::format("the requested revision does not exist yet: the store is at revision {0}; use {0} or an older one",
                    revision.value)};
}

// Returns the failure for a status with which the replicas definitively rejected the operation.
Failure refusal_of(const client::Failure& failure) {
    using kvstore::Status;
    const Status status = failure.status;
    const std::string name(to_string(status));
    switch (status) {
        case Status::not_found: return {Exit::negative, "not_found", "key not found"};
        case Status::mismatch:
            return {Exit::negative, "comparison_failed", "comparison failed: the key has a different value"};
        case Status::compacted:
        case Status::future_revision: return refusal_of_revision(status, failure.revision);
        case Status::no_lease:
            return {Exit::negative, "no_lease",
                    "lease not found: it has expired, was revoked, or was never granted to this client; create a new "
                    "one with `loyal lease grant`"};
        case Status::fenced:
            return {Exit::negative, "fenced",
                    "fenced: the lock has issued a newer fencing token or does not exist (free locks are deleted), so "
                    "nothing was changed; acquire the lock again"};
        case Status::no_lock:
            return {Exit::negative, "no_lock",
                    "the lock does not exist, or it never issued that fencing token; nothing was changed"};
        // The client library has derived the exceeded limit from the operation.
        case Status::exhausted: return {Exit::negative, "exhausted", failure.why};
        case Status::too_large: return {Exit::negative, "too_large", failure.why};
        case Status::no_client:
            return {Exit::negative, "no_client",
                    "no client has that name, or the client has none of these permissions on exactly that prefix; "
                    "`loyal auth list` shows all clients and their permissions"};
        case Status::exists:
            return {Exit::negative, "exists",
                    "a client with that name or public key already exists; see `loyal auth list`"};
        case Status::last_operator:
            return {Exit::negative, "last_operator",
                    "this client must keep its admin permission, because it is either the last admin of all keys or an "
                    "approver of membership changes; first grant admin on all keys to another client, or remove this "
                    "one from the approvers with `loyal members set approvers=...`"};
        case Status::denied:
        case Status::invalid:
        case Status::ok:
        case Status::expired:
        case Status::beyond_horizon:
        case Status::window:
        case Status::no_session: break;
    }
    return {Exit::not_applied, "unavailable", definitely_not_applied("the cluster did not execute it (" + name + ")")};
}

// Returns the failure for a malformed operation, whether the client library or the replicas rejected it.
Failure invalid_input(std::string_view why) {
    for (const std::string_view prefix : {client::not_applied_prefix, client::invalid_prefix}) {
        why.remove_prefix(why.starts_with(prefix) ? prefix.size() : 0);
    }
    return {Exit::usage, "bad_input", std::string(why)};
}

// Indents every line after the first, so that a newline in quoted text cannot start what looks like another message.
std::string with_indented_lines(std::string_view message) {
    std::string text;
    for (const char letter : message) {
        text += text.ends_with('\n') && letter != ' ' && letter != '\n' ? "  " : "";
        text += letter;
    }
    return text;
}

std::string_view applied_of(Exit exit) {
    switch (exit) {
        case Exit::not_applied: return "no";
        case Exit::maybe_applied: return "unknown";
        case Exit::done:
        case Exit::negative:
        case Exit::usage:
        case Exit::not_allowed:
        case Exit::integrity:
        case Exit::internal: break;
    }
    return "";
}

}  // namespace

std::unexpected<Failure> refuse(Exit exit, std::string code, std::string message) {
    return std::unexpected(Failure{exit, std::move(code), std::move(message)});
}

std::unexpected<Failure> refuse_input(std::string message) {
    return refuse(Exit::usage, "bad_input", std::move(message));
}

std::unexpected<Failure> refuse_malformed_answer() {
    return refuse(Exit::integrity, "no_agreement", "a quorum of replicas returned the same malformed response");
}

Failure failure_of(const Error& error) {
    switch (error.code) {
        case Errc::invalid_argument: return {Exit::usage, "bad_input", error.message};
        case Errc::conflict: return {Exit::usage, "conflict", error.message};
        case Errc::not_found: return {Exit::negative, "not_found", error.message};
        case Errc::corrupted: return {Exit::integrity, "corrupted", error.message};
        case Errc::unauthentic: return {Exit::integrity, "not_authentic", error.message};
        case Errc::permission: return {Exit::not_allowed, "not_allowed", error.message};
        case Errc::unavailable: return {Exit::not_applied, "unavailable", error.message};
        case Errc::timed_out: return {Exit::maybe_applied, "timed_out", error.message};
        case Errc::io: return {Exit::internal, "io", error.message};
        case Errc::disk_full: return {Exit::internal, "disk_full", error.message};
        case Errc::internal:
        case Errc::system: break;
    }
    return {Exit::internal, "internal", error.message};
}

Failure input_failure_of(const Error& error) {
    if (error.code == Errc::not_found || error.code == Errc::io) {
        return {Exit::usage, "bad_input", error.message};
    }
    return failure_of(error);
}

Failure failure_of_write(const client::Failure& failure) {
    if (failure.undecryptable) {
        return {Exit::integrity, "cannot_decrypt", failure.why};
    }
    if (failure.integrity) {
        return {Exit::integrity, "no_agreement", failure.why};
    }
    if (failure.applied) {
        return {Exit::maybe_applied, "incomplete", failure.why};
    }
    if (failure.verdict == client::Verdict::maybe_applied) {
        return {Exit::maybe_applied, "timed_out", failure.why};
    }
    if (failure.verdict == client::Verdict::not_applied) {
        return {Exit::not_applied, "unavailable", definitely_not_applied(failure.why)};
    }
    if (failure.violates_rule) {
        return {Exit::not_allowed, std::string(rule_violation_code), failure.why};
    }
    if (failure.status == kvstore::Status::denied) {
        return {Exit::not_allowed, "not_allowed", failure.why + "; use --as or --key to select another client"};
    }
    return failure.status == kvstore::Status::invalid ? invalid_input(failure.why) : refusal_of(failure);
}

Failure failure_of_read(const client::Failure& failure) {
    if (failure.verdict != client::Verdict::not_applied || failure.integrity) {
        return failure_of_write(failure);
    }
    return {Exit::not_applied, "unavailable",
            failure.why + ". It is safe to retry the read; `loyal status` shows which replicas are reachable."};
}

Answer<void> check_result(const client::WriteResult& result) {
    return client::answer_to(result).transform_error(failure_of_write);
}

Answer<void> check_result(const client::ReadResult& result) {
    return client::answer_to(result).transform_error(failure_of_read);
}

std::string describe(const Failure& failure, bool as_json) {
    if (!as_json) {
        return "loyal: " + with_indented_lines(failure.message) + "\n";
    }
    Json error = {{"code", failure.code}, {"message", failure.message}, {"exit", static_cast<int>(failure.exit)}};
    if (const std::string_view applied = applied_of(failure.exit); !applied.empty()) {
        error["applied"] = applied;
    }
    const Json document = {{"error", error}};
    const std::string text = document.dump(-1, ' ', false, Json::error_handler_t::replace);
    const bool is_safe = terminal_safe(text, Lines::escaped) == text;  // \uNNNN is JSON, \xNN is not
    return (is_safe ? text : document.dump(-1, ' ', true, Json::error_handler_t::replace)) + "\n";
}

}  // namespace loyal::cli
