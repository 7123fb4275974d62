#include "tests/bench/etcd/grpc_connection.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <stdexcept>
#include <system_error>
#include <utility>

namespace loyal::etcd_load {

namespace {

enum FrameType : std::uint8_t {
    data = 0,
    headers = 1,
    reset = 3,
    settings = 4,
    ping = 6,
    goaway = 7,
    window_update = 8
};
constexpr std::uint8_t flag_end_stream = 1, flag_ack = 1, flag_end_headers = 4;
constexpr std::size_t frame_header_bytes = 9, frame_bytes_max = 16'384;
constexpr std::size_t message_prefix_bytes = 5;  // a compression flag and the length
constexpr std::int64_t window_at_first = 65'535;
constexpr std::uint32_t own_window = 0x7FFFFFFF;  // answers are never held back
constexpr std::size_t window_part = std::size_t{1} << 30U;
constexpr std::uint16_t setting_initial_window = 4;

void add_number(std::string& out, std::uint64_t value, unsigned bytes) {
    for (unsigned i = bytes; i > 0; --i) {
        out += static_cast<char>(value >> (8 * (i - 1)));
    }
}

std::uint32_t number_in(std::string_view bytes) {
    std::uint32_t value = 0;
    for (const char byte : bytes) {
        value = value << 8U | static_cast<std::uint8_t>(byte);
    }
    return value;
}

// A header field with its name and value in full. 0x40: to be remembered by the other side; 0x00: not.
void add_field(std::string& out, char how, std::string_view name, std::string_view value) {
    out += how;
    out += static_cast<char>(name.size());
    out += name;
    out += static_cast<char>(value.size());
    out += value;
}

int connect_to(std::uint16_t port) {
    const int link = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    address.sin_port = htons(port);
    if (link < 0 || ::connect(link, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0) {
        throw std::system_error(errno, std::generic_category(), "connecting to port " + std::to_string(port));
    }
    const int on = 1;
    ::setsockopt(link, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    ::fcntl(link, F_SETFL, O_NONBLOCK);
    return link;
}

}  // namespace

GrpcConnection::GrpcConnection(std::uint16_t port, Done done)
    : link_(connect_to(port)), done_(std::move(done)), window_(window_at_first), stream_window_(window_at_first) {
    out_ = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
    std::string content;
    add_number(content, setting_initial_window, 2);
    add_number(content, own_window, 4);
    add_frame(settings, 0, 0, content);
    content.clear();
    add_number(content, own_window - window_at_first, 4);
    add_frame(window_update, 0, 0, content);
}

GrpcConnection::~GrpcConnection() {
    ::close(link_);
}

void GrpcConnection::add_frame(std::uint8_t type, std::uint8_t flags, std::uint32_t stream, std::string_view content) {
    add_number(out_, content.size(), 3);
    out_ += static_cast<char>(type);
    out_ += static_cast<char>(flags);
    add_number(out_, stream, 4);
    out_ += content;
}

// The first request names all fields, and the other side remembers them: the path is number 65 then, and the three
// others are 64 to 62. Later ones say the numbers, which is less work for both.
void GrpcConnection::add_headers(std::string_view path, std::uint32_t stream) {
    std::string block = "\x83\x86";  // :method POST, :scheme http
    if (known_path_.empty()) {
        known_path_ = path;
        add_field(block, 0x40, ":path", path);
        add_field(block, 0x40, ":authority", "127.0.0.1");
        add_field(block, 0x40, "content-type", "application/grpc");
        add_field(block, 0x40, "te", "trailers");
    } else {
        if (path == known_path_) {
            block += '\xC1';
        } else {
            add_field(block, 0x00, ":path", path);
        }
        block += "\xC0\xBF\xBE";
    }
    add_frame(headers, flag_end_headers, stream, block);
}

// As much of it as the other side takes now.
void GrpcConnection::add_body(std::uint32_t stream, Call& call) {
    std::size_t sent = 0;
    while (sent < call.body.size()) {
        const std::int64_t room = std::min({window_, call.window, static_cast<std::int64_t>(frame_bytes_max)});
        if (room <= 0) {
            held_back_.push_back(stream);
            break;
        }
        const std::size_t part = std::min(call.body.size() - sent, static_cast<std::size_t>(room));
        const bool last = sent + part == call.body.size() && !call.on_message;
        add_frame(data, last ? flag_end_stream : 0, stream, std::string_view(call.body).substr(sent, part));
        sent += part;
        window_ -= static_cast<std::int64_t>(part);
        call.window -= static_cast<std::int64_t>(part);
    }
    call.body.erase(0, sent);
}

void GrpcConnection::call(std::string_view path, const std::string& message, std::size_t caller, Response response) {
    Call unary;
    unary.caller = caller;
    unary.response = response;
    start(path, message, std::move(unary));
}

void GrpcConnection::open_stream(std::string_view path, const std::string& message, OnMessage on_message) {
    Call streaming;
    streaming.on_message = std::move(on_message);
    start(path, message, std::move(streaming));
}

void GrpcConnection::start(std::string_view path, const std::string& message, Call started) {
    const std::uint32_t stream = std::exchange(next_stream_, next_stream_ + 2);
    add_headers(path, stream);
    Call& call = calls_.emplace(stream, std::move(started)).first->second;
    call.window = stream_window_;
    call.body.reserve(message.size() + message_prefix_bytes);
    call.body += '\0';  // not compressed
    add_number(call.body, message.size(), 4);
    call.body += message;
    add_body(stream, call);
}

void GrpcConnection::on_settings(std::string_view content) {
    for (; content.size() >= 6; content.remove_prefix(6)) {
        if (number_in(content.substr(0, 2)) == setting_initial_window) {
            const std::int64_t window = number_in(content.substr(2, 4));
            for (auto& [stream, call] : calls_) {
                call.window += window - stream_window_;
            }
            stream_window_ = window;
        }
    }
    add_frame(settings, flag_ack, 0, {});
    on_window(0, 0);
}

void GrpcConnection::on_window(std::uint32_t stream, std::uint32_t more) {
    if (stream == 0) {
        window_ += more;
    } else if (const auto call = calls_.find(stream); call != calls_.end()) {
        call->second.window += more;
    }
    for (const std::uint32_t waiting : std::exchange(held_back_, {})) {
        if (const auto call = calls_.find(waiting); call != calls_.end()) {
            add_body(waiting, call->second);
        }
    }
}

// A DATA frame can hold several messages, and can end anywhere in a message or its prefix.
void GrpcConnection::split_messages(Call& call, std::string_view content) {
    while (!content.empty()) {
        if (call.prefix.size() < message_prefix_bytes) {
            call.prefix += content.front();
            content.remove_prefix(1);
            if (call.prefix.size() < message_prefix_bytes) {
                continue;
            }
            call.message_left = number_in(std::string_view(call.prefix).substr(1));
        }
        const std::size_t part = std::min(call.message_left, content.size());
        content.remove_prefix(part);
        call.message_left -= part;
        if (call.message_left == 0) {
            const std::size_t bytes = number_in(std::string_view(call.prefix).substr(1));
            call.prefix.clear();
            call.on_message(bytes);
        }
    }
}

void GrpcConnection::on_frame(const Frame& frame) {
    switch (frame.type) {
        case settings:
            if ((frame.flags & flag_ack) == 0) {
                on_settings(frame.content);
            }
            return;
        case ping:
            if ((frame.flags & flag_ack) == 0) {
                add_frame(ping, flag_ack, 0, frame.content);
            }
            return;
        case window_update: on_window(frame.stream, number_in(frame.content)); return;
        case goaway: throw std::runtime_error("etcd wants no more of a connection");
        default: break;
    }
    const auto found = calls_.find(frame.stream);
    if (found == calls_.end()) {
        return;
    }
    Call& current = found->second;  // unlike `found`, this stays valid if a callback starts a call
    CallResult& result = current.result;
    if (frame.type == data) {
        result.ok = true;
        result.body_bytes += frame.content.size();
        if (current.on_message) {
            split_messages(current, frame.content);
        } else if (current.response == Response::keep) {
            result.message += frame.content;
        }
    }
    const bool ends = frame.type != reset && (frame.flags & flag_end_stream) != 0;
    if (ends || frame.type == reset) {
        if (current.on_message) {
            throw std::runtime_error("the server closed a stream; use more connections if it limits their streams");
        }
        result.ok = result.ok && ends;
        result.message.erase(0, message_prefix_bytes);
        const Call call = std::move(current);
        calls_.erase(frame.stream);
        done_(call.caller, call.result);
    }
}

void GrpcConnection::receive() {
    static std::array<char, 256 * 1024> buffer;
    const ssize_t size = ::recv(link_, buffer.data(), buffer.size(), 0);
    if (size < 0 && (errno == EAGAIN || errno == EINTR)) {
        return;
    }
    if (size <= 0) {
        throw std::runtime_error("etcd closed a connection");
    }
    in_.append(buffer.data(), static_cast<std::size_t>(size));
    std::string_view left = in_;
    while (left.size() >= frame_header_bytes) {
        const std::size_t length = number_in(left.substr(0, 3));
        if (left.size() < frame_header_bytes + length) {
            break;
        }
        received_ += static_cast<std::uint8_t>(left[3]) == data ? length : 0;
        on_frame({static_cast<std::uint8_t>(left[3]), static_cast<std::uint8_t>(left[4]),
                  number_in(left.substr(5, 4)) & 0x7FFFFFFFU, left.substr(frame_header_bytes, length)});
        left.remove_prefix(frame_header_bytes + length);
    }
    in_.erase(0, in_.size() - left.size());
    if (received_ > window_part) {
        std::string more;
        add_number(more, window_part, 4);
        add_frame(window_update, 0, 0, more);
        received_ -= window_part;
    }
}

bool GrpcConnection::send() {
    while (out_sent_ < out_.size()) {
        const ssize_t size = ::send(link_, out_.data() + out_sent_, out_.size() - out_sent_, MSG_NOSIGNAL);
        if (size < 0 && errno == EAGAIN) {
            return false;
        }
        if (size < 0) {
            throw std::system_error(errno, std::generic_category(), "sending to etcd");
        }
        out_sent_ += static_cast<std::size_t>(size);
    }
    out_.clear();
    out_sent_ = 0;
    return true;
}

}  // namespace loyal::etcd_load
