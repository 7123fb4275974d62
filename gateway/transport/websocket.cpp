#include "gateway/transport/websocket.h"

#include <openssl/evp.h>
#include <openssl/sha.h>

#include <array>
#include <utility>

#include "base/big_endian.h"
#include "base/bytes.h"
#include "base/safe_text.h"
#include "gateway/transport/json_messages.h"
#include "gateway/transport/protocol.h"

namespace loyal::gateway {

namespace {

// The first two bytes of a frame.
constexpr std::uint8_t final_bit = 0x80, reserved_bits = 0x70, control_bit = 0x08, opcode_bits = 0x0F;
constexpr std::uint8_t masked_bit = 0x80, length_bits = 0x7F;
// A larger value of the length field says that the length follows in 2 or in 8 bytes.
constexpr std::uint8_t short_length_max = 125, length_in_2_bytes = 126, length_in_8_bytes = 127;
constexpr std::size_t mask_bytes = 4;

struct FrameHeader {
    Opcode opcode = Opcode::text;
    bool is_final = false, is_control = false;
    std::size_t bytes = 0;  // Includes the mask, which comes last.
    std::uint64_t payload_bytes = 0;
};

std::unexpected<WebSocketError> invalid_frame(const std::string& why,
                                              CloseStatus status = CloseStatus::protocol_error) {
    return std::unexpected(WebSocketError{status, {Code::invalid_argument, "invalid WebSocket frame: " + why}});
}

FrameResult<void> check_utf8(std::string_view text) {
    while (!text.empty()) {
        const std::size_t length = static_cast<unsigned char>(text.front()) < 0x80 ? 1 : character_at(text).length;
        if (length == 0) {
            return invalid_frame("its text is not UTF-8", CloseStatus::invalid_payload);
        }
        text.remove_prefix(length);
    }
    return {};
}

FrameResult<CloseStatus> close_status_in(std::string_view payload) {
    if (payload.empty()) {
        return CloseStatus::normal;
    }
    const int status = payload.size() < 2 ? 0 : read_big_endian<std::uint16_t>(view_of(payload));
    const bool is_registered = (status >= 1000 && status <= 1003) || (status >= 1007 && status <= 1014);
    const bool is_of_application = status >= 3000 && status <= 4999;
    if (!is_registered && !is_of_application) {
        return invalid_frame("its close status is truncated or reserved");
    }
    TRY(check_utf8(payload.substr(2)));
    return static_cast<CloseStatus>(status);
}

FrameResult<std::optional<FrameHeader>> frame_header_in(ByteView in) {
    if (in.size() < 2) {
        return std::nullopt;
    }
    const auto length = static_cast<std::uint8_t>(in[1] & length_bits);
    FrameHeader header{static_cast<Opcode>(in[0] & opcode_bits), (in[0] & final_bit) != 0, (in[0] & control_bit) != 0,
                       2 + mask_bytes, length};
    if ((in[0] & reserved_bits) != 0 || header.opcode > (header.is_control ? Opcode::pong : Opcode::binary)) {
        return invalid_frame("it has a reserved bit or opcode");
    }
    if ((in[1] & masked_bit) == 0) {
        return invalid_frame("a client must mask its frames");
    }
    if (header.is_control && (!header.is_final || length > short_length_max)) {
        return invalid_frame("a control frame is fragmented or too long");
    }
    header.bytes += length == length_in_8_bytes ? 8 : length == length_in_2_bytes ? 2 : 0;
    if (in.size() < header.bytes) {
        return std::nullopt;
    }
    if (length > short_length_max) {
        header.payload_bytes = length == length_in_2_bytes ? read_big_endian<std::uint16_t>(in.subspan(2))
                                                           : read_big_endian<std::uint64_t>(in.subspan(2));
    }
    if (header.payload_bytes > std::uint64_t{INT64_MAX}) {
        return invalid_frame("the highest bit of its length is set");
    }
    return header;
}

}  // namespace

CloseStatus close_status_of(Code code) {
    if (code == Code::ok) {
        return CloseStatus::normal;
    }
    return http_status_of(code) < 500 ? CloseStatus::policy_violation : CloseStatus::internal_error;
}

std::string websocket_close_frame(CloseStatus status) {
    Bytes payload;
    append_big_endian(payload, static_cast<std::uint16_t>(status));
    return websocket_frame(Opcode::close, text_of(payload));
}

std::string websocket_accept(std::string_view key) {
    const std::string text = std::string(key) + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
    std::array<std::uint8_t, SHA_DIGEST_LENGTH> hash{};
    SHA1(view_of(text).data(), text.size(), hash.data());
    std::array<std::uint8_t, 2 * hash.size()> base64{};
    const int size = EVP_EncodeBlock(base64.data(), hash.data(), SHA_DIGEST_LENGTH);
    return string_of({base64.data(), static_cast<std::size_t>(size)});
}

std::string websocket_frame(Opcode opcode, std::string_view payload) {
    Bytes header{static_cast<std::uint8_t>(final_bit | std::to_underlying(opcode))};
    if (payload.size() <= short_length_max) {
        header.push_back(static_cast<std::uint8_t>(payload.size()));
    } else if (payload.size() <= UINT16_MAX) {
        header.push_back(length_in_2_bytes);
        append_big_endian(header, static_cast<std::uint16_t>(payload.size()));
    } else {
        header.push_back(length_in_8_bytes);
        append_big_endian(header, std::uint64_t{payload.size()});
    }
    return string_of(header).append(payload);
}

FrameResult<std::optional<WebSocketReader::Received>> WebSocketReader::next(std::string_view& in) {
    while (true) {
        const std::optional<FrameHeader> header = TRY(frame_header_in(view_of(in)));
        if (!header) {
            return std::nullopt;
        }
        if (!header->is_control && (header->opcode == Opcode::continuation) != message_.has_value()) {
            return invalid_frame("the fragments of a message are out of order");
        }
        if (!header->is_control && header->payload_bytes > message_bytes_max_ - buffered_bytes()) {
            const std::uint64_t bytes = header->payload_bytes + buffered_bytes();
            return std::unexpected(WebSocketError{CloseStatus::too_big, request_too_large(bytes, message_bytes_max_)});
        }
        if (in.size() - header->bytes < header->payload_bytes) {
            return std::nullopt;
        }
        const std::string_view mask = in.substr(header->bytes - mask_bytes, mask_bytes);
        std::string payload(in.substr(header->bytes, header->payload_bytes));
        for (std::size_t i = 0; i < payload.size(); ++i) {
            payload[i] = static_cast<char>(payload[i] ^ mask[i % mask_bytes]);
        }
        in.remove_prefix(header->bytes + payload.size());
        if (header->is_control) {
            const CloseStatus status = TRY(close_status_in(header->opcode == Opcode::close ? payload : ""));
            return Received{header->opcode, std::move(payload), status};
        }
        if (message_) {
            message_->payload += payload;
        } else {
            message_ = Received{header->opcode, std::move(payload)};
        }
        if (header->is_final) {
            TRY(message_->opcode == Opcode::text ? check_utf8(message_->payload) : FrameResult<void>());
            return std::exchange(message_, std::nullopt);
        }
    }
}

}  // namespace loyal::gateway
