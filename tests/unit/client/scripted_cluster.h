// A Session with scripted replicas: the test constructs each response, which may be correct or Byzantine.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "client/session.h"
#include "crypto/identity.h"

namespace loyal::client::test {

using consensus::FaultModel;
using consensus::Height;
using consensus::Hlc;
using consensus::ReplicaIndex;
using consensus::Seq;
using consensus::View;

inline constexpr std::uint64_t cluster_wall_ms = 1'700'000'000'000;

[[nodiscard]] consensus::Membership membership_of(std::size_t n, FaultModel model = FaultModel::byzantine);
[[nodiscard]] kvstore::Put put(std::string_view key, std::string_view value = "v");
[[nodiscard]] kvstore::Range key_range(std::string_view key);

class ScriptedCluster {
 public:
    // Probes are off by default, so that a test sees only the requests that it caused. Without `signer`, the
    // session signs with `identity`.
    explicit ScriptedCluster(std::size_t n = 4, FaultModel model = FaultModel::byzantine,
                             std::vector<std::string> rules_off = {}, std::uint64_t probe_every_ms = 0,
                             const crypto::Signer* signer = nullptr, bool screens_plaintext = false,
                             std::uint64_t resume_within_ms = 0);

    // ---- The client's side
    std::size_t write(kvstore::Operation operation);  // Returns the operation's index in `writes`.
    std::size_t read(kvstore::Query query, std::optional<ReplicaIndex> stale_from = {});
    std::vector<std::optional<WriteResult>> writes;
    std::vector<std::optional<ReadResult>> reads;

    // ---- Links and time
    void connect(std::size_t replica, std::uint64_t view = 0, std::uint64_t wall_ms = cluster_wall_ms);
    void connect_all(std::uint64_t view = 0);
    void disconnect(std::size_t replica);
    void advance(std::uint64_t ms);  // in ticks of 10 ms

    // ---- What was sent
    struct Sent {
        std::size_t to = 0;
        wire::ClientMessage message;
    };
    [[nodiscard]] std::vector<Sent> take();
    [[nodiscard]] std::vector<std::pair<std::size_t, consensus::Envelope>> take_envelopes();
    [[nodiscard]] std::vector<std::pair<std::size_t, wire::Read>> take_reads();

    // ---- Answers
    [[nodiscard]] static kvstore::Outcome outcome(Seq seq, kvstore::Status status = kvstore::Status::ok,
                                                  std::uint64_t height = 10,
                                                  std::uint64_t wall_ms = cluster_wall_ms + 1);
    void deliver(std::size_t from, const wire::ReplicaMessage& message);
    void reply(std::size_t from, const consensus::Envelope& envelope, const kvstore::Outcome& outcome, bool full = true,
               std::uint64_t view = 0);
    // Sends the same outcome for every operation in the envelope.
    void reply_all_operations(std::size_t from, const consensus::Envelope& envelope,
                              kvstore::Status status = kvstore::Status::ok, std::uint64_t height = 10,
                              std::uint64_t wall_ms = cluster_wall_ms + 1);
    void refuse(std::size_t from, const consensus::Envelope& envelope, wire::RefusalCode code);
    void refuse_read(std::size_t from, const wire::Read& read, wire::RefusalCode code);
    [[nodiscard]] static Bytes value_result(std::string_view key, std::string_view value);
    // answer_read() responds with Status::ok; answer_query() can respond with any status.
    void answer_read(std::size_t from, const wire::Read& read, const Bytes& result, std::uint64_t executed,
                     std::uint64_t lock, bool full = true);
    void answer_query(std::size_t from, const wire::Read& read, const kvstore::QueryAnswer& answer,
                      std::uint64_t executed, std::uint64_t lock, bool full = true);

    consensus::Membership membership;
    crypto::Identity identity;
    std::uint64_t now_ms = 5'000;
    Session session;
};

}  // namespace loyal::client::test
