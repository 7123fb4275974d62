#include "gateway/transport/gzip.h"

#include <zlib.h>

#include <algorithm>
#include <memory>

#include "base/assert.h"
#include "base/bytes.h"

namespace loyal::gateway {

namespace {

constexpr int gzip_window_bits = MAX_WBITS + 16;  // Adding 16 selects the gzip format instead of zlib's own.
constexpr int gzip_memory_level = 8;              // zlib's default.

z_stream stream_from(std::string_view input) {
    z_stream stream{};
    stream.next_in = const_cast<Bytef*>(view_of(input).data());
    stream.avail_in = static_cast<uInt>(input.size());
    return stream;
}

// Extends `output` to `size` bytes, and makes the new bytes the stream's output space.
void extend_output(z_stream& stream, std::string& output, std::size_t size) {
    const std::size_t old_size = output.size();
    output.resize(size);
    stream.next_out = reinterpret_cast<Bytef*>(output.data() + old_size);
    stream.avail_out = static_cast<uInt>(size - old_size);
}

}  // namespace

std::string gzip(std::string_view plain) {
    z_stream stream = stream_from(plain);
    const int begun =
        deflateInit2(&stream, Z_BEST_SPEED, Z_DEFLATED, gzip_window_bits, gzip_memory_level, Z_DEFAULT_STRATEGY);
    LOYAL_ASSERT(begun == Z_OK, "zlib can allocate memory");
    const std::unique_ptr<z_stream, int (*)(z_streamp)> cleanup(&stream, deflateEnd);
    std::string packed;
    extend_output(stream, packed, deflateBound(&stream, plain.size()));
    const int status = deflate(&stream, Z_FINISH);
    LOYAL_ASSERT(status == Z_STREAM_END, "the output of deflate fits within deflateBound");
    packed.resize(packed.size() - stream.avail_out);
    return packed;
}

std::optional<std::string> gunzip(std::string_view packed, std::size_t bytes_max) {
    z_stream stream = stream_from(packed);
    const int begun = inflateInit2(&stream, gzip_window_bits);
    LOYAL_ASSERT(begun == Z_OK, "zlib can allocate memory");
    const std::unique_ptr<z_stream, int (*)(z_streamp)> cleanup(&stream, inflateEnd);
    std::string plain;
    while (stream.avail_out != 0 || plain.size() < bytes_max) {
        if (stream.avail_out == 0) {
            extend_output(stream, plain, std::min(bytes_max, 2 * (plain.size() + packed.size() + 1)));
        }
        const int status = inflate(&stream, Z_NO_FLUSH);
        if (status == Z_STREAM_END && stream.avail_in == 0) {
            break;
        }
        // The gzip format allows several members in a row.
        if ((status == Z_STREAM_END ? inflateReset(&stream) : status) != Z_OK) {
            return std::nullopt;
        }
    }
    plain.resize(plain.size() - stream.avail_out);
    return plain;
}

}  // namespace loyal::gateway
