#include "cli/cluster/known_clients.h"

namespace loyal::cli {

Answer<std::vector<kvstore::ClientRecord>> known_clients(client::Client& client, bool with_suspended) {
    std::vector<kvstore::ClientRecord> clients;
    kvstore::ClientQuery query{.suspended = with_suspended};
    for (bool more = true; more;) {
        const client::ReadResult page = client.read_sync(query);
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

}  // namespace loyal::cli
