// loyal-wan-relay emulates a wide-area network on one machine, for `script/bench wan`. Each site is a network namespace
// with one address. This process carries IP packets between the sites, and delays, paces and drops them, so the
// programs at the sites use the kernel's TCP with its handshake, slow start and retransmissions. The namespaces have no
// name and no route to any other network, and the kernel removes each one when its last process exits.
//
//     loyal-wan-relay SITES    prints "ADDRESS NAMESPACE" for each site, then "ready"; exits when standard input closes
//
// `nsenter --net=NAMESPACE PROGRAM` runs a program at a site. The relay reads one command per line, and replies to each
// with one line:
//
//     rtt A B MS     sets the round trip between two sites
//     rate MBIT      sets the rate of each site's uplink and downlink; 0 removes the limit
//     jitter MS      adds a random delay of up to MS in each direction, without reordering packets
//     stats          prints JSON: the bytes sent from each site to each other site, and the relay's mean lateness
#include <arpa/inet.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <poll.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <map>
#include <optional>
#include <random>
#include <sstream>
#include <string>
#include <vector>

namespace {

using Ns = std::int64_t;
constexpr Ns ms = 1'000'000;
constexpr Ns queue_max = 100 * ms;  // like a router, a line drops a packet that would wait longer than this
constexpr Ns sleep_min = ms / 4;    // packets that are due within this interval are delivered together
constexpr Ns sleep_max = 999 * ms;
constexpr std::size_t sites_max = 32;
constexpr std::size_t packet_bytes_max = 1500;
constexpr std::size_t reads_per_turn = 64;
constexpr ssize_t ip_header_bytes = 20;
constexpr std::size_t ip_destination_offset = 16;
constexpr std::uint32_t first_address = 0x0A4D0001;  // 10.77.0.1

Ns now() {
    return std::chrono::nanoseconds(std::chrono::steady_clock::now().time_since_epoch()).count();
}

// Returns the result of a system call, or exits if the call failed.
int checked(int result, const char* action) {
    if (result < 0) {
        std::fprintf(stderr, "loyal-wan-relay: cannot %s: %s\n", action, std::strerror(errno));
        std::exit(1);
    }
    return result;
}

// A site's uplink or downlink.
struct Line {
    Ns free_at = 0;

    // Returns the time at which a packet that arrives at `at` has passed the line, or nullopt if the queue is full.
    std::optional<Ns> pass(Ns at, std::size_t bytes, double mbit) {
        if (mbit <= 0) {
            return at;
        }
        if (free_at - at > queue_max) {
            return std::nullopt;
        }
        free_at = std::max(free_at, at) + static_cast<Ns>(static_cast<double>(bytes) * 8'000 / mbit);
        return free_at;
    }
};

// One direction between two sites.
struct Path {
    Ns delay = 0;
    Ns last_arrival = 0;
    std::uint64_t bytes = 0;
};

struct Site {
    int tun = -1;
    int name_space = -1;
    Line up, down;
    std::vector<Path> to;
};

struct Packet {
    std::size_t to = 0;
    bool passed_downlink = false;
    std::string bytes;
};

ifreq request_for(const char* interface) {
    ifreq request{};
    std::strncpy(request.ifr_name, interface, IFNAMSIZ - 1);
    return request;
}

void set_address(int control, unsigned long kind, std::uint32_t value) {
    ifreq request = request_for("wan");
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(value);
    std::memcpy(&request.ifr_addr, &address, sizeof address);
    checked(::ioctl(control, kind, &request), "set an address");
}

void bring_up(int control, const char* interface) {
    ifreq request = request_for(interface);
    checked(::ioctl(control, SIOCGIFFLAGS, &request), "read the flags of an interface");
    request.ifr_flags |= IFF_UP;
    checked(::ioctl(control, SIOCSIFFLAGS, &request), "bring up an interface");
}

// Moves this process into a new namespace, and creates the site's interfaces there.
Site make_site(std::uint32_t address, std::size_t sites) {
    checked(::unshare(CLONE_NEWNET), "create a network namespace (this needs root)");
    Site site;
    site.to.resize(sites);
    site.name_space = checked(::open("/proc/self/ns/net", O_RDONLY), "open the new namespace");
    site.tun = checked(::open("/dev/net/tun", O_RDWR | O_NONBLOCK), "open /dev/net/tun");
    ifreq request = request_for("wan");
    request.ifr_flags = IFF_TUN | IFF_NO_PI;
    checked(::ioctl(site.tun, TUNSETIFF, &request), "create a tun device");
    const int control = checked(::socket(AF_INET, SOCK_DGRAM, 0), "create a socket");
    set_address(control, SIOCSIFADDR, address);
    set_address(control, SIOCSIFNETMASK, 0xFFFFFF00);
    request.ifr_qlen = 10'000;
    checked(::ioctl(control, SIOCSIFTXQLEN, &request), "set the length of a queue");
    bring_up(control, "lo");
    bring_up(control, "wan");
    ::close(control);
    return site;
}

class Relay {
 public:
    explicit Relay(std::size_t sites) {
        for (std::uint32_t i = 0; i < sites; ++i) {
            sites_.push_back(make_site(first_address + i, sites));
            const in_addr address{htonl(first_address + i)};
            std::printf("%s /proc/%d/fd/%d\n", ::inet_ntoa(address), ::getpid(), sites_.back().name_space);
        }
        std::puts("ready");
    }

    void run() {
        std::vector<pollfd> inputs;
        for (const Site& site : sites_) {
            inputs.push_back({site.tun, POLLIN, 0});
        }
        inputs.push_back({STDIN_FILENO, POLLIN, 0});
        for (;;) {
            const Ns until_due = in_flight_.empty() ? sleep_max : in_flight_.begin()->first - now();
            const timespec timeout{0, std::clamp(until_due, sleep_min, sleep_max)};
            ::ppoll(inputs.data(), inputs.size(), &timeout, nullptr);
            for (std::size_t i = 0; i < sites_.size(); ++i) {
                if (inputs[i].revents != 0) {
                    receive(sites_[i]);
                }
            }
            deliver();
            if (inputs.back().revents != 0 && !read_commands()) {
                return;
            }
        }
    }

 private:
    // Reads the packets that a site has sent, and schedules their arrival at the receivers' downlinks.
    void receive(Site& site) {
        std::array<char, packet_bytes_max> buffer{};
        for (std::size_t i = 0; i < reads_per_turn; ++i) {
            const ssize_t got = ::read(site.tun, buffer.data(), buffer.size());
            if (got < ip_header_bytes) {
                return;
            }
            const auto size = static_cast<std::size_t>(got);
            std::uint32_t address = 0;
            std::memcpy(&address, buffer.data() + ip_destination_offset, sizeof address);
            const std::size_t to = ntohl(address) - first_address;
            const bool is_ipv4 = (buffer[0] & 0xF0) == 0x40;
            if (!is_ipv4 || to >= sites_.size()) {
                continue;
            }
            if (const std::optional<Ns> sent = site.up.pass(now(), size, mbit_)) {
                Path& path = site.to[to];
                path.bytes += size;
                const auto jitter = static_cast<Ns>(std::uniform_real_distribution<>()(random_) * jitter_ms_ * ms);
                path.last_arrival = std::max(path.last_arrival, *sent + path.delay + jitter);
                in_flight_.emplace(path.last_arrival, Packet{to, false, std::string(buffer.data(), size)});
            }
        }
    }

    // Moves each packet that is due into its receiver's downlink, or from there to the receiver.
    void deliver() {
        const Ns time = now();
        while (!in_flight_.empty() && in_flight_.begin()->first <= time) {
            auto node = in_flight_.extract(in_flight_.begin());
            Packet& packet = node.mapped();
            Site& site = sites_[packet.to];
            if (packet.passed_downlink) {
                if (::write(site.tun, packet.bytes.data(), packet.bytes.size()) >= 0) {
                    ++delivered_;
                    lateness_ += time - node.key();
                }
            } else if (const std::optional<Ns> due = site.down.pass(node.key(), packet.bytes.size(), mbit_)) {
                packet.passed_downlink = true;
                node.key() = *due;
                in_flight_.insert(std::move(node));
            }
        }
    }

    // Returns false if standard input is closed.
    bool read_commands() {
        std::array<char, 4096> buffer{};
        const ssize_t got = ::read(STDIN_FILENO, buffer.data(), buffer.size());
        if (got <= 0) {
            return false;
        }
        commands_.append(buffer.data(), static_cast<std::size_t>(got));
        for (std::size_t end = commands_.find('\n'); end != std::string::npos; end = commands_.find('\n')) {
            std::puts(execute(commands_.substr(0, end)).c_str());
            commands_.erase(0, end + 1);
        }
        return true;
    }

    std::string execute(const std::string& line) {
        std::istringstream words(line);
        std::string command;
        std::size_t a = 0, b = 0;
        double value = 0;
        const auto read_site = [&](std::size_t& site) { return words >> site && site < sites_.size(); };
        words >> command;
        if (command == "rtt" && read_site(a) && read_site(b) && words >> value) {
            sites_[a].to[b].delay = sites_[b].to[a].delay = static_cast<Ns>(value * ms / 2);
        } else if (command == "rate" && words >> value) {
            mbit_ = value;
        } else if (command == "jitter" && words >> value) {
            jitter_ms_ = value;
        } else {
            return command == "stats" ? stats() : "invalid command: " + line;
        }
        return "ok";
    }

    [[nodiscard]] std::string stats() const {
        std::ostringstream json;
        json << R"({"bytes":[)";
        for (const Site& site : sites_) {
            json << (&site == sites_.data() ? "[" : ",[");
            for (const Path& path : site.to) {
                json << (&path == site.to.data() ? "" : ",") << path.bytes;
            }
            json << "]";
        }
        json << R"(],"lateness_ms":)"
             << static_cast<double>(lateness_) / ms / static_cast<double>(std::max<std::uint64_t>(delivered_, 1))
             << "}";
        return json.str();
    }

    std::vector<Site> sites_;
    std::multimap<Ns, Packet> in_flight_;  // by due time; packets with equal times keep their order
    std::string commands_;                 // input that does not end in a newline yet
    std::minstd_rand random_{1};
    double mbit_ = 0;
    double jitter_ms_ = 0;
    std::uint64_t delivered_ = 0;
    Ns lateness_ = 0;  // sum over the delivered packets
};

}  // namespace

int main(int argc, char** argv) {
    const std::size_t sites = argc == 2 ? std::strtoul(argv[1], nullptr, 10) : 0;
    if (sites < 2 || sites > sites_max) {
        std::fprintf(stderr, "usage: loyal-wan-relay SITES (2 to %zu)\n", sites_max);
        return 2;
    }
    std::setvbuf(stdout, nullptr, _IOLBF, 0);
    // A real network does not wait for the servers' CPUs. If raising the priority fails, `stats` shows the effect.
    ::setpriority(PRIO_PROCESS, 0, -10);
    Relay(sites).run();
    return 0;
}
