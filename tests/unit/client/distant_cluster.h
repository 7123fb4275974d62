// Simulates a Session and four remote replicas in virtual time. It models the round-trip time to each replica, the
// client's uplink, and the uplink over which the primary forwards each envelope to three peers.
#pragma once

#include <array>
#include <functional>
#include <map>
#include <set>

#include "tests/unit/client/scripted_cluster.h"

namespace loyal::client::test {

class DistantCluster {
 public:
    using RoundTrips = std::array<std::uint64_t, 4>;
    // The round-trip times that the session sees in its handshakes: none, the real ones, or those to a nearby proxy.
    enum class Handshake : std::uint8_t { unknown, real, near };

    explicit DistantCluster(const RoundTrips& round_trips_ms, Handshake handshake = Handshake::real);

    // Starts `callers` loops, each of which submits an operation as soon as its last one has completed.
    void write_loops(std::size_t callers, std::size_t value_bytes);
    void read_loops(std::size_t callers);
    void run(std::uint64_t ms);
    // Lets all replicas announce the view.
    void enter_view(std::uint64_t view);

    // ---- The model
    RoundTrips round_trips_ms;
    std::uint64_t commit_ms;                   // From the end of forwarding to execution.
    std::uint64_t bytes_per_ms = 1'000'000;    // The rate of every uplink.
    std::uint64_t primary_delay_ms = 0;        // How long the primary holds an envelope back.
    bool primary_delays_relays = true;         // If false, it orders an envelope as soon as a backup replica has it.
    std::optional<std::size_t> ignores_reads;  // A replica that responds only to probes.
    bool primary_rejects = false;              // If true, it rejects every envelope, and orders it nevertheless.
    std::uint64_t read_delay_ms = 0;           // How long a read waits for a commit.
    // Returns a replica's extra response delay for reads, on top of `read_delay_ms`. Probes are not delayed.
    std::function<std::uint64_t(std::size_t replica)> late_ms = [](std::size_t) { return 0; };
    std::size_t result_bytes = 10;
    struct Response {
        std::string value;
        std::uint64_t executed = 10, lock = 10;
        bool ignores_limit = false;  // If true, the replica sends its result whatever the request allows.
    };
    // Changes the response that a replica is about to send to a read.
    std::function<void(std::size_t replica, const wire::Read&, Response&)> alter = [](auto&&...) {};

    // ---- What happened
    struct Counts {
        std::size_t completed = 0, failed = 0;
        std::uint64_t latency_ms = 0;  // The sum over the completed operations.
        std::size_t value_bytes = 0, sent_bytes = 0, result_bytes = 0;
        std::array<std::size_t, 4> envelopes{}, reads{};  // By recipient. Probes do not count as reads.
    };
    Counts counts;
    std::set<std::uint64_t> sessions;
    ScriptedCluster scripted;

 private:
    using Id = std::pair<std::uint64_t, std::uint64_t>;  // An envelope's session and first sequence number.
    void at(std::uint64_t at_ms, std::function<void()> event);
    void write(std::size_t value_bytes);
    void read();
    void count(bool ok, std::uint64_t began_ms);
    void transmit();
    void on_envelope(std::size_t replica, const consensus::Envelope& envelope);
    void order(const consensus::Envelope& envelope);
    void reply(std::size_t replica, const consensus::Envelope& envelope);
    void on_read(std::size_t replica, const wire::Read& request);
    // Queues `bytes` on a network link that is busy until `free_us`, and returns the time when they have been sent.
    std::uint64_t occupy(std::uint64_t& free_us, std::size_t bytes) const;

    std::multimap<std::uint64_t, std::function<void()>> events_;
    std::uint64_t view_ = 0;
    std::uint64_t client_free_us_ = 0, primary_free_us_ = 0, downlink_free_us_ = 0;
    std::array<std::uint64_t, 4> next_request_ms_{};
    std::set<Id> ordered_;
};

}  // namespace loyal::client::test
