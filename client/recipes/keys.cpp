#include "client/recipes/keys.h"

#include "client/recipes/pause.h"
#include "client/recipes/range_delete.h"

namespace loyal::client {

Answer<kvstore::Revision> put_key(Client& client, std::string_view key, std::string_view value,
                                  const CallOptions& call) {
    const WriteResult result = client.write_sync(kvstore::Put{bytes_of(key), bytes_of(value)}, call);
    TRY(answer_to(result));
    return result.outcome.revision;
}

Answer<std::optional<kvstore::Item>> get_key(Client& client, std::string_view key, const CallOptions& call) {
    ReadResult result = client.read_sync(kvstore::Range{bytes_of(key)}, call);
    TRY(answer_to(result));
    return result.range.items.empty() ? std::nullopt : std::optional(std::move(result.range.items.front()));
}

Answer<bool> delete_key(Client& client, std::string_view key, const CallOptions& call) {
    const WriteResult result = client.write_sync(kvstore::Delete{bytes_of(key)}, call);
    if (result.outcome.status == kvstore::Status::not_found) {
        return false;
    }
    return answer_to(result).transform([] { return true; });
}

Answer<std::uint64_t> delete_prefix(Client& client, std::string_view prefix, const CallOptions& call) {
    if (prefix.empty()) {
        return empty_prefix_refused();
    }
    const auto start = [&](OnDeletedRange done) {
        delete_range(client, {bytes_of(prefix), kvstore::end_of_prefix(view_of(prefix))}, std::move(done),
                     {.call = call, .stops_between_parts = true});
    };
    return wait_for_callback<Answer<DeletedRange>>(client, start).transform([](const DeletedRange& deleted) {
        return deleted.done.keys;
    });
}

kvstore::Range with_prefix(std::string_view prefix) {
    return {bytes_of(prefix), kvstore::end_of_prefix(view_of(prefix))};
}

}  // namespace loyal::client
