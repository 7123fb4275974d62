// Opens a client the long way, as applications of release 2c1d6a4 do.
#include <loyalkv/loyalkv.h>

#include <iostream>

#ifdef TRY
#error a macro of LoyalKV reaches the application
#endif

int main() {
    using namespace loyal;
    crypto::initialize();
    client::ClientOptions options;
    options.cluster = config::load_cluster("loyal-cluster").value();
    options.identity = std::make_shared<crypto::Identity>(
        crypto::read_key_file(options.cluster.client_key_path("default")).value().identity);
    const auto store = client::Client::open(options).value();
    const client::WriteResult granted = store->write_sync(kvstore::LeaseGrant{1'000});
    std::cout << to_string(granted.outcome.status) << ", lease "
              << kvstore::decode_count(granted.outcome.result).value() << '\n';
}
