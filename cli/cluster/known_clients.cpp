#include "cli/cluster/known_clients.h"

#include "cli/terminal/output.h"

namespace loyal::cli {

Answer<std::vector<kvstore::ClientRecord>> known_clients(client::Client& client, bool with_suspended) {
    std::vector<kvstore::ClientRecord> clients;
    kvstore::ClientQuery query{.suspended = with_suspended};
    for (bool more = true; more;) {
        // Replicas of an earlier release do not support `suspended`, and reply with a rejection only if the query goes
        // through consensus.
        const client::ReadResult page = with_suspended ? client.read_in_order_sync(query) : client.read_sync(query);
        TRY(check_result(page));
        auto report = kvstore::decode_client_report(page.result);
        if (!report || (report->more && report->clients.empty())) {
            return refuse_malformed_answer();
        }
        more = report->more;
        if (!report->clients.empty()) {
            query.after = report->clients.back().name;
        }
        clients.insert(clients.end(), report->clients.begin(), report->clients.end());
    }
    return clients;
}

void warn_of_omission(client::Client& client, const std::string& what) {
    if (!client.write_sync(kvstore::UsageQuery{true}).malformed) {
        print_error("warning: " + what + " could not be read and are not shown; run the command again\n");
    }
}

}  // namespace loyal::cli
