#include "gateway/etcd/record_reads.h"

#include <deque>

#include <fmt/format.h>

#include "base/safe_text.h"
#include "client/encryption/system_values.h"
#include "client/proof/saved_position.h"

namespace loyal::gateway {

namespace {

constexpr std::int64_t record_page_default = 100, record_page_max = 1'000;
constexpr std::size_t journal_page_bytes = 4U << 20U;  // A page ends with the value that reaches this size.
constexpr std::size_t author_reads_max = 64;           // How many are in flight.

Reply<std::uint32_t> record_page_size(std::int64_t limit) {
    if (limit < 0 || limit > record_page_max) {
        return refuse(Code::invalid_argument, fmt::format("limit must be 1 to {}", record_page_max));
    }
    return static_cast<std::uint32_t>(limit != 0 ? limit : record_page_default);
}

template <class Message>
void set_plain_value(Message& message, const crypto::Keyring* keyring, ByteView key, Bytes stored) {
    const auto value = plain_value(keyring, key, std::move(stored));
    value ? message.set_value(*value) : message.set_value_error(value.error());
}

// JSON strings must be UTF-8, but a dishonest restore can put any bytes into a name.
std::string name_as_text(const std::string& name) {
    return terminal_safe(name, Lines::escaped);
}

// Sets the fields that a record and a journal's entry have in common.
template <class Message>
void set_provenance(Message& message, const std::string& author, const kvstore::Seal& seal) {
    message.set_author(name_as_text(author));
    message.set_organization(name_as_text(seal.organization));
    for (const std::string& party : seal.approvers) {
        message.add_approvers(name_as_text(party));
    }
    for (const std::uint8_t rule : {kvstore::seal_write_once, kvstore::seal_creator_only, kvstore::seal_approved}) {
        if (seal.has(rule)) {
            message.add_rules(kvstore::rule_names(rule));
        }
    }
}

ProposalError error_of_journal(const proof::JournalFailure& failure) {
    switch (failure.kind) {
        case proof::JournalFailure::Kind::diverged:
            return Ending{Code::data_loss,
                          failure.cause.why +
                              "; a restore or rollback has lost or changed entries, so keep your copy as evidence"};
        case proof::JournalFailure::Kind::inconsistent:
            return Ending{Code::data_loss,
                          "the journal is inconsistent: " + failure.cause.why +
                              "; if the cluster was restored, have its members run `loyal cluster check-restore`"};
        case proof::JournalFailure::Kind::read: break;
    }
    if (failure.cause.status == kvstore::Status::denied) {
        return Ending{Code::permission_denied,
                      "reading a journal needs the read permission on its whole prefix, or the auditor role; grant one "
                      "to the user's client"};
    }
    return failure.cause;
}

ProposalReply<proof::JournalReader> open_journal(client::Client& client, const etcd::JournalRequest& request,
                                                 bool has_position) {
    const Bytes prefix = bytes_of(request.prefix());
    const std::optional<Bytes> covering =
        TRY(proof::journal_covering(client, prefix).transform_error(error_of_journal));
    if (covering != prefix && has_position) {
        return std::unexpected(error_of_journal(
            {proof::JournalFailure::Kind::diverged, {.why = "the cluster no longer contains this journal"}}));
    }
    if (covering != prefix) {
        return refuse(Code::not_found, covering
                                           ? fmt::format("the prefix is part of the journal of {}; pass that prefix",
                                                         shown_key(text_of(*covering)))
                                           : "the prefix has no journal; `loyal rule list` shows the journals");
    }
    const bool omits_values =
        request.keys_only() || client.read_sync(kvstore::Range{kvstore::journal_copies_prefix(prefix)}).denied;
    return proof::JournalReader::open(client, prefix,
                                      omits_values ? proof::JournalValues::omitted : proof::JournalValues::included)
        .transform_error(error_of_journal);
}

void describe_entry(etcd::JournalEntry& described, const proof::JournalChange& change, const crypto::Keyring* keyring) {
    const kvstore::JournalEntry& entry = change.entry;
    described.set_number(static_cast<std::int64_t>(entry.number));
    described.set_change(kvstore::journal_change_name(entry));
    described.set_key(string_of(entry.key));
    if (change.value) {
        set_plain_value(described, keyring, entry.key, *change.value);
    }
    described.set_erased(change.is_erased);
    described.set_revision(outer(entry.revision));
    described.set_time_ms(static_cast<std::int64_t>(entry.time.wall_ms()));
    set_provenance(described, entry.author, {entry.rules, entry.organization, entry.client, entry.approvers});
    described.set_proposer(name_as_text(entry.proposer));
    described.set_proposer_organization(name_as_text(entry.proposer_organization));
    described.set_version(static_cast<std::int64_t>(entry.version));
    described.set_erased_through(static_cast<std::int64_t>(entry.erased_through));
    described.set_approvals(entry.approvals);
    for (const std::string& party : entry.parties) {
        described.add_parties(name_as_text(party));
    }
    described.set_hash(change.hash.hex());
}

}  // namespace

// Only a read of a key's history returns its author, so each record takes one more read, at the page's revision.
ProposalReply<etcd::RecordRangeResponse> read_records(client::Client& client, const crypto::Keyring* keyring,
                                                      const etcd::RecordRangeRequest& request) {
    if (request.revision() < 0) {
        return refuse(Code::invalid_argument, "revision must not be negative");
    }
    kvstore::Range range = TRY(keys_of(request.key(), request.range_end()));
    range.limit = TRY(record_page_size(request.limit()));
    range.keys_only = request.keys_only();
    range.revision = request.revision() != 0 ? std::optional(inner(request.revision())) : std::nullopt;
    client::ReadResult page = client.read_sync(range, {.exact_revision = !range.revision, .raw_values = true});
    TRY(client::answer_to(page));
    const kvstore::Revision revision = range.revision.value_or(page.revision);

    etcd::RecordRangeResponse response;
    response.set_revision(outer(revision));
    std::vector<kvstore::Item>& items = page.range.items;
    std::deque<std::future<client::ReadResult>> reads;
    auto ahead = items.begin();
    for (kvstore::Item& item : items) {
        for (; ahead != items.end() && reads.size() < author_reads_max; ++ahead) {
            reads.push_back(client.read(kvstore::Range{.begin = ahead->key,
                                                       .limit = 1,
                                                       .keys_only = true,
                                                       .revision = revision,
                                                       .history = true,
                                                       .authors = true,
                                                       .seals = true}));
        }
        const client::ReadResult history = reads.front().get();
        reads.pop_front();
        TRY(client::answer_to(history));
        if (history.range.items.empty() || history.range.items.front().revision != item.revision) {
            return errors::compacted;
        }
        etcd::Record& record = *response.add_records();
        record.set_key(string_of(item.key));
        if (!range.keys_only) {
            set_plain_value(record, client::is_system_value(item.key, item.value) ? nullptr : keyring, item.key,
                            item.value);
        }
        record.set_create_revision(outer(item.created));
        record.set_mod_revision(outer(item.revision));
        record.set_version(static_cast<std::int64_t>(item.version));
        set_provenance(record, history.range.items.front().author, history.range.items.front().seal);
    }
    if (page.range.more && !items.empty()) {
        response.set_next_key(string_of(kvstore::key_after(items.back().key)));
    }
    return response;
}

ProposalReply<etcd::JournalResponse> read_journal(client::Client& client, const crypto::Keyring* keyring,
                                                  const etcd::JournalRequest& request) {
    const std::uint32_t limit = TRY(record_page_size(request.limit()));
    const ByteView prefix = view_of(request.prefix());
    const auto malformed = [](const Error& error) {
        return Ending{Code::invalid_argument,
                      error.message + R"(; "after" takes the "position" of an earlier response)"};
    };
    proof::SavedPosition at =
        TRY(request.after().empty() ? proof::SavedPosition()
                                    : proof::SavedPosition::parse(request.after(), prefix).transform_error(malformed));
    const config::Cluster cluster = client.cluster();
    if (at.is_from_other_cluster(cluster.cluster_id) && cluster.genesis_cluster.is_zero()) {
        return refuse(
            Code::data_loss,
            "the position is from another cluster, and this one was not restored from it; check the gateway's address");
    }
    const proof::JournalReader reader = TRY(open_journal(client, request, at.entry.number != 0));
    TRY(reader.read_page(at.entry, at.entry.number, {})
            .transform_error(error_of_journal));  // This only checks the position.
    if (const std::string tag = proof::SavedPosition::cluster_tag(cluster.cluster_id);
        !request.no_compare() && at.compared != tag) {
        TRY(reader.compare_with_state().transform_error(error_of_journal));
        at.compared = tag;
    }
    const proof::JournalPosition head = TRY(reader.head().transform_error(error_of_journal));
    const std::uint64_t last = std::min(head.number, at.entry.number + limit);

    etcd::JournalResponse response;
    std::size_t bytes = 0;
    const auto add = [&](proof::JournalChange& change) {
        bytes += change.entry.key.size() + (change.value ? change.value->size() : 0);
        describe_entry(*response.add_entries(), change, keyring);
        response.mutable_entries()->rbegin()->set_position(at.text(prefix));
        return bytes < journal_page_bytes;
    };
    while (at.entry.number < last && bytes < journal_page_bytes) {
        TRY(reader.read_while(at.entry, last, add).transform_error(error_of_journal));
    }
    response.set_position(at.text(prefix));
    response.set_more(at.entry.number < head.number);
    return response;
}

}  // namespace loyal::gateway
