// Backend: the cluster as the services use it, from the server's thread.
#pragma once

#include <map>
#include <mutex>

#include "client/recipes/answer.h"
#include "gateway/etcd/translation.h"

namespace loyal::gateway {

using CallPtr = std::shared_ptr<Call>;

// To etcd's clients the gateway is the only member, and leads for ever. No replica's view is passed on as the term: a
// traitor could name a huge one, after which Patroni takes every honest answer for stale.
inline constexpr std::uint64_t only_term = 1;
inline constexpr std::string_view etcd_version = "3.4.23", etcd_cluster_version = "3.4.0";

class Backend {
 public:
    using Task = std::function<void()>;

    // `post` runs a task on the server's thread, and is called from the client's.
    Backend(client::Client& client, const config::Cluster& cluster, std::function<void(Task)> post);

    [[nodiscard]] client::Client& client() { return client_; }
    // A completion for the client that hands its result to `take`, on the server's thread. For one result.
    template <class T, class Take>
    [[nodiscard]] auto back(Take take) {
        return [this, take = std::move(take)](T result) mutable {
            hand_over([take = std::move(take), result = std::move(result)]() mutable { take(std::move(result)); });
        };
    }
    void hand_over(Task task);  // from any thread

    // It waits as long as its caller does: an early "timed out" makes some clients write again.
    [[nodiscard]] static client::CallOptions options_of(const Call& call) {
        return {.timeout_ms = call.timeout_ms, .stop = call.gone.get_token(), .exact_revision = true};
    }
    // What is answered with a header alone.
    void write(const CallPtr& call, kvstore::Operation operation);
    // The store's revision now, whatever the gateway's rights are.
    void read_revision(client::CallOptions options, std::function<void(client::Answer<kvstore::Revision>)> take);

    template <class Response>
    [[nodiscard]] Response response_at(kvstore::Revision revision) {
        Response response;
        fill_header(*response.mutable_header(), revision);
        return response;
    }
    void finish(Call& call, const Message& response);
    void fail(Call& call, const Ending& ending);
    void fail(Call& call, const client::Failure& failure) { fail(call, ending_of(failure)); }
    // Ends the call unless `answer` is a success.
    [[nodiscard]] bool goes_on(Call& call, const auto& answer) {
        if (!answer) {
            fail(call, answer.error());
        }
        return answer.has_value();
    }

    // Every second: finds out whether a quorum answers, and ends the streams that need one when none does.
    void tick();
    void add_stream(const CallPtr& call, const std::shared_ptr<Handler>& handler) {
        streams_.emplace_back(call, handler);
    }
    [[nodiscard]] bool has_quorum() const { return has_quorum_; }
    [[nodiscard]] kvstore::Revision newest() const { return newest_; }  // that was seen
    [[nodiscard]] std::uint64_t member_id() const { return member_id_; }
    [[nodiscard]] const std::map<Code, std::uint64_t>& failures() const { return failures_; }

    std::size_t watches = 0;
    std::uint64_t progress_ms = 0;  // between notifications to a watch that asks for them

 private:
    void fill_header(etcd::ResponseHeader& header, kvstore::Revision revision);
    [[nodiscard]] Ending ending_of(const client::Failure& failure);

    client::Client& client_;
    std::function<void(Task)> post_;
    std::uint64_t cluster_id_, member_id_;
    std::mutex mutex_;
    std::vector<Task> handed_over_;
    kvstore::Revision newest_;
    bool has_quorum_ = true, probes_ = false;
    std::vector<std::pair<CallPtr, std::weak_ptr<Handler>>> streams_;
    std::map<Code, std::uint64_t> failures_;
};

// After so long without an answer there is no quorum.
inline constexpr std::uint64_t probe_timeout_ms = 3'000;

}  // namespace loyal::gateway
