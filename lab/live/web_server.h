// WebServer: HTTP on 127.0.0.1 for one page in one browser (Boost.Beast). Requests are bounded in size, time and
// number. Only that page may ask: Host and Origin must be the server's own, and every POST carries the key that the
// page got in its address. One request is answered at a time, on the thread that runs it.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "base/result.h"

namespace loyal::lab {

struct WebAnswer {
    unsigned status = 200;
    std::string json;
};

class WebServer {
 public:
    using Post = std::function<WebAnswer(const std::string& path, const std::string& body)>;

    // `page` is the answer to GET /. Port 0: any that is free.
    [[nodiscard]] static Result<std::unique_ptr<WebServer>> listen(std::uint16_t port, std::string page, Post post);
    virtual ~WebServer() = default;

    [[nodiscard]] virtual std::string url() const = 0;  // with the key
    virtual void run_until(const std::atomic<bool>& stop) = 0;
};

}  // namespace loyal::lab
