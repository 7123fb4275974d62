// An application as it was written against an earlier release: with the include paths, namespaces and names of that
// time. It must compile and work as it is; what has moved since is found through client/released/.
#include <iostream>
#include <memory>
#include <string>
#include <utility>

#include "client/client.h"
#include "config/bytes.h"
#include "config/cluster.h"
#include "config/limits.h"
#include "config/result.h"
#include "consensus/roster.h"
#include "crypto/identity.h"
#include "crypto/passphrase.h"
#include "kvstore/answers.h"
#include "kvstore/operation.h"

// Uses the names of release 0.5.0, and passes an ID to Client as that release allowed. It only needs to compile.
[[maybe_unused]] static std::size_t use_old_names(const loyal::consensus::Membership& members,
                                                  loyal::client::Client& store) {
    using namespace loyal;
    const consensus::Roster& roster = members.roster(members.epoch());
    const consensus::Handover& handover = *members.handovers.back();
    const std::vector<consensus::Newcomer>& newcomers = handover.decision.newcomers;
    const crypto::AskPassphrase ask;
    const client::Asked asked;
    const client::Session::OnRead on_read;
    const consensus::ReplicaIndex id(members.id_of(consensus::ReplicaIndex(0)));
    return static_cast<std::size_t>(store.control_sync(id, "none").has_value()) + newcomers.size() +
           static_cast<std::size_t>(consensus::decode_roster(consensus::encode_roster(roster)).has_value()) +
           static_cast<std::size_t>(consensus::decode_handover(consensus::encode_handover(handover)).has_value()) +
           members.roster().members.size() + members.handovers_from({}).size() + members.first_newcomer() +
           limits::roster_bytes_max + limits::handover_bytes_max + limits::handovers_page_max;
}

// Puts a value, and gets it back; "" when there is none.
loyal::Result<std::string> put_and_get(loyal::client::ClientOptions options, const std::string& key,
                                       const std::string& value) {
    using namespace loyal;
    if (value.size() > limits::value_bytes_max) {
        return fail(Errc::invalid_argument, "the value is too long");
    }
    Result<std::unique_ptr<client::Client>> opened = client::Client::open(std::move(options));
    if (!opened) {
        return tl::unexpected(opened.error());
    }
    client::Client& store = **opened;

    const client::WriteResult put = store.write_sync(kvstore::Put{bytes_of(key), bytes_of(value)});
    if (put.certainty != client::Certainty::done) {
        return fail(Errc::unavailable, put.why);
    }
    std::cout << "put at revision " << put.outcome.revision.value << '\n';

    kvstore::Range range;
    range.begin = bytes_of(key);
    const client::ReadResult got = store.read_sync(range);
    if (!got.ok) {
        return fail(Errc::unavailable, got.why);
    }
    const Result<kvstore::RangeResult> decoded = kvstore::decode_range_result(got.result);
    if (!decoded || decoded->items.size() != got.range.items.size()) {
        return fail(Errc::corrupted, "the result is not the one that was decoded");
    }
    store.close();
    return got.range.items.empty() ? std::string() : string_of(got.range.items.front().value);
}
