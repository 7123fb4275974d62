// loyal-flood sends one kind of message to a test cluster on 127.0.0.1 as fast as the replicas take it
// (docs/internals/testing.md). It prints a line of JSON when its messages are prepared, and another when it stops.
#include <poll.h>

#include <algorithm>
#include <iostream>
#include <map>
#include <memory>
#include <set>
#include <thread>

#include "base/descriptor_limit.h"
#include "consensus/verifier.h"
#include "tests/floods/catalogue.h"

namespace loyal::floods {
namespace {

using namespace std::chrono_literals;

constexpr const char* usage = R"(usage: loyal-flood list
       loyal-flood seed CLUSTER CLIENT_KEY
       loyal-flood FLOOD CLUSTER one|many|reconnect|deaf|primary SECONDS [REPLICA_KEY] CLIENT_KEY...
A flood starts with a newline on standard input.
It stops when that is closed, and at the latest a minute after SECONDS, which may be up to 7200.)";

// How a flood uses its connections to each replica.
struct Mode {
    std::size_t connections = 1;
    Clock::duration lifetime = 24h;
    bool reads = true;
    int buffer_bytes = 256 << 10;
};

Mode mode_named(const std::string& name, bool is_from_peer, std::size_t frame_bytes) {
    const bool is_large = frame_bytes > (64U << 10U);
    if (name == "one" || name == "primary") {
        return {};
    }
    if (name == "many") {  // A peer's connections replace each other. Each large frame takes the sender's memory too.
        return {.connections = is_from_peer ? 8U : is_large ? 32U : 256U, .buffer_bytes = (is_large ? 256 : 8) << 10};
    }
    if (name == "reconnect") {
        return {.lifetime = 20ms + std::chrono::milliseconds(frame_bytes >> 15U)};
    }
    if (name == "deaf") {
        return {.connections = is_from_peer ? 1U : 16U, .reads = false, .buffer_bytes = (is_large ? 256 : 32) << 10};
    }
    throw std::runtime_error(usage);
}

// The frames of one key on their way to one replica. The key's connections continue where the last one stopped.
struct Stream {
    const config::ReplicaEntry* replica;
    const crypto::KeyFile* key;
    const Frames* frames;
    std::size_t sent = 0;
};

struct Slot {
    Stream* stream;
    std::unique_ptr<Connection> connection = {};
    Clock::time_point due = {};  // When to open the connection, or when to replace it.
};

class Flooder {
 public:
    Flooder(const config::Cluster& cluster, std::vector<Stream>& streams, Mode mode) : cluster_(cluster), mode_(mode) {
        for (std::size_t i = 0; i < streams.size() * mode.connections; ++i) {
            slots_.push_back({&streams[i % streams.size()]});
        }
    }

    // A round starts at most once a millisecond, so that one system call moves many frames.
    void run_until(Clock::time_point deadline) {
        std::vector<pollfd> polled;
        for (auto now = Clock::now(); now < deadline; now = Clock::now()) {
            polled.clear();
            for (Slot& slot : slots_) {
                polled.push_back(interest_of(slot, now));
            }
            polled.push_back({0, POLLIN, 0});
            ::poll(polled.data(), polled.size(), 5);
            if (polled.back().revents != 0) {
                return;
            }
            for (std::size_t i = 0; i < slots_.size(); ++i) {
                if (polled[i].revents != 0 && !serve(slots_[i], polled[i].revents)) {
                    slots_[i] = {slots_[i].stream, nullptr, now + 100ms};
                }
            }
            std::this_thread::sleep_until(now + 1ms);
        }
    }

    [[nodiscard]] std::size_t handshakes() const { return handshakes_; }
    [[nodiscard]] std::size_t bytes() const { return bytes_; }

 private:
    pollfd interest_of(Slot& slot, Clock::time_point now) {
        if (now >= slot.due) {
            const Stream& stream = *slot.stream;
            slot.connection = std::make_unique<Connection>(cluster_, *stream.replica, *stream.key, mode_.buffer_bytes);
            slot.due = Clock::time_point::max();
        }
        const Connection* connection = slot.connection.get();
        if (connection == nullptr) {
            return {-1, 0, 0};
        }
        const bool reads = mode_.reads || !connection->established();
        const bool writes = (connection->established() && may_send(*slot.stream)) || connection->unsent_bytes() > 0;
        return {connection->descriptor(), static_cast<short>((reads ? POLLIN : 0) | (writes ? POLLOUT : 0)), 0};
    }

    // Returns false if the connection has ended.
    bool serve(Slot& slot, short events) {
        Connection& connection = *slot.connection;
        const bool was_established = connection.established();
        if ((events & (POLLERR | POLLHUP)) != 0 || ((events & POLLIN) != 0 && !receive(slot))) {
            return false;
        }
        if (connection.established() && !was_established) {
            ++handshakes_;
            slot.due = Clock::now() + mode_.lifetime;
        }
        if (connection.established() && (events & POLLOUT) != 0 && connection.unsent_bytes() == 0) {
            Stream& stream = *slot.stream;
            for (; connection.unsent_bytes() < static_cast<std::size_t>(mode_.buffer_bytes) && may_send(stream);
                 ++stream.sent) {
                if (!skips_next(stream)) {
                    connection.queue(next_frame(stream));
                }
            }
            bytes_ += connection.unsent_bytes();
        }
        return connection.flush();
    }

    bool receive(Slot& slot) {
        const Stream& stream = *slot.stream;
        std::vector<Bytes> frames;
        const bool is_open = slot.connection->receive(stream.frames->window > 0 ? &frames : nullptr);
        for (const Bytes& frame : frames) {
            const wire::ReplicaMessage message = must(wire::decode_replica(frame));
            if (const auto* reply = std::get_if<wire::Reply>(&message)) {
                answered_[stream.key].insert(reply->session);
            } else if (const auto* refusal = std::get_if<wire::Refusal>(&message)) {
                answered_[stream.key].insert(refusal->session);
            }
        }
        return is_open;
    }

    // A sender that does not read its responses cannot keep a window.
    bool may_send(const Stream& stream) {
        const std::size_t window = stream.frames->window;
        return window == 0 || !mode_.reads || stream.sent < answered_[stream.key].size() + window;
    }

    [[nodiscard]] std::size_t index_of(const Stream& stream) const {
        return static_cast<std::size_t>(stream.replica - cluster_.replicas.data());
    }

    [[nodiscard]] const Bytes& next_frame(const Stream& stream) const {
        const Frames& frames = *stream.frames;
        return (frames.rivals.empty() ? frames.all : frames.rivals[index_of(stream)])[stream.sent % frames.all.size()];
    }

    [[nodiscard]] bool skips_next(const Stream& stream) const {
        return stream.frames->window > 0 && stream.sent % 8 == 0 &&
               index_of(stream) == stream.sent / 8 % cluster_.replicas.size();
    }

    const config::Cluster& cluster_;
    Mode mode_;
    std::map<const crypto::KeyFile*, std::set<consensus::SessionId>> answered_;
    std::vector<Slot> slots_;
    std::size_t handshakes_ = 0, bytes_ = 0;
};

config::Cluster load_test_cluster(const std::string& path) {
    config::Cluster cluster = must(config::load_cluster(path));
    for (const config::ReplicaEntry& replica : cluster.replicas) {
        if (replica.advertise != "127.0.0.1") {
            throw std::runtime_error("only a test cluster on 127.0.0.1 may be flooded, but a replica is at " +
                                     replica.advertise);
        }
    }
    return cluster;
}

// Checks the flood's first and last message as a replica would, and that the first gets its response.
void check_frames(const Flood& flood, const Sender& sender, const Frames& frames) {
    const crypto::Ed25519Verifier signatures;
    const consensus::MessageVerifier verifier(sender.membership, signatures);
    for (const Bytes* frame : {&frames.all.front(), &frames.all.back()}) {
        if (flood.is_from_peer) {
            must(verifier.verify(must(wire::decode_peer(sender.membership.context, *frame)), sender.self()));
        } else {
            must(wire::decode_client(*frame));
        }
    }
    if (frames.response_bytes > 0) {
        sender.exchange(flood.is_from_peer ? *sender.replica_key : sender.client_key, frames.all.front(),
                        [&](const Bytes& response) { return response.size() >= frames.response_bytes; });
    }
}

void run_flood(const Flood& flood, const std::vector<std::string>& words) {
    const config::Cluster cluster = load_test_cluster(words[1]);
    const double seconds = std::stod(words[3]);
    std::optional<crypto::KeyFile> replica_key;
    std::vector<crypto::KeyFile> client_keys;
    for (std::size_t i = 4; i < words.size(); ++i) {
        crypto::KeyFile key = must(crypto::read_key_file(words[i]));
        if (key.kind == "replica") {
            replica_key = std::move(key);
        } else {
            client_keys.push_back(std::move(key));
        }
    }
    if (!(seconds > 0 && seconds <= 7200) || client_keys.empty() || (flood.is_from_peer && !replica_key)) {
        throw std::runtime_error(usage);
    }
    std::vector<Frames> prepared(flood.is_from_peer ? 1 : client_keys.size());
    std::vector<Stream> streams;
    for (std::size_t i = 0; i < prepared.size(); ++i) {
        const Sender sender{cluster, replica_key ? &*replica_key : nullptr, client_keys[i],
                            seconds / static_cast<double>(prepared.size())};
        prepared[i] = flood.prepare(sender);
        if (i == 0 && !flood.name.ends_with(".invalid")) {
            check_frames(flood, sender, prepared[i]);
        }
        for (const config::ReplicaEntry* replica : sender.targets()) {
            streams.push_back({replica, flood.is_from_peer ? sender.replica_key : &client_keys[i], &prepared[i]});
            if (words[2] == "primary") {  // The first target leads, unless the view has changed since the test's start.
                break;
            }
        }
    }
    const std::size_t frame_bytes = prepared.front().all.back().size();
    Mode mode = mode_named(words[2], flood.is_from_peer, frame_bytes);
    mode.connections = (mode.connections + prepared.size() - 1) / prepared.size();
    Flooder flooder(cluster, streams, mode);
    std::cout << R"({"frame_bytes": )" << frame_bytes << "}\n" << std::flush;
    std::cin.get();
    flooder.run_until(Clock::now() + std::chrono::seconds(static_cast<int>(seconds)) + 1min);
    std::size_t frames = 0;
    for (const Stream& stream : streams) {
        frames += stream.sent;
    }
    std::cout << R"({"frames": )" << frames << R"(, "bytes": )" << flooder.bytes() << R"(, "handshakes": )"
              << flooder.handshakes() << "}\n";
}

void run(const std::vector<std::string>& words) {
    const std::vector<Flood> floods = all_floods();
    const std::string first = words.empty() ? "" : words.front();
    const auto named = std::ranges::find(floods, first, &Flood::name);
    if (first == "list") {
        for (const Flood& flood : floods) {
            std::cout << flood.name << (flood.is_from_peer ? " replica\n" : " client\n");
        }
    } else if (first == "seed" && words.size() == 3) {
        const config::Cluster cluster = load_test_cluster(words[1]);
        const crypto::KeyFile key = must(crypto::read_key_file(words[2]));
        Sender{cluster, nullptr, key, 0}.seed();
    } else if (named != floods.end() && words.size() >= 5) {
        run_flood(*named, words);
    } else {
        throw std::runtime_error(usage);
    }
}

}  // namespace
}  // namespace loyal::floods

int main(int count, char** arguments) {
    try {
        loyal::crypto::initialize();
        loyal::raise_descriptor_limit();
        loyal::floods::run({arguments + 1, arguments + count});
        return 0;
    } catch (const std::exception& error) {
        std::cerr << "loyal-flood: " << error.what() << '\n';
        return 1;
    }
}
