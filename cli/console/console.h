// Console handles the requests of the page that `loyal console` serves (docs/operate/console.md). It is an ordinary
// client of the cluster, and no request changes any data there.
#pragma once

#include <memory>
#include <mutex>
#include <string>

#include "cli/console/command_lines.h"
#include "cli/console/key_watches.h"
#include "cli/console/members_view.h"
#include "cli/console/monitor.h"
#include "cli/members/approver.h"
#include "crypto/keyring.h"
#include "lab/live/web_server.h"

namespace loyal::cli {

class Console {
 public:
    // Connects like `loyal members`. A cluster that is down is not an error. The key browser opens at `prefix`, or, if
    // that is empty, at a prefix that the key may read.
    [[nodiscard]] static Answer<std::unique_ptr<Console>> open(Globals globals, Bytes prefix);
    // Returns the HTML page, which holds nothing about the cluster.
    [[nodiscard]] static std::string page();

    // Handles one request. Thread-safe. If the cluster denies a request or is unavailable, the response has status 200
    // and is {"failure": ...}. Other statuses mean that the request itself is wrong.
    [[nodiscard]] lab::WebAnswer post(const std::string& path, const std::string& body);
    // Returns the response that reports `failure`.
    [[nodiscard]] static lab::WebAnswer failed(const Failure& failure);
    // Makes all pending and future requests to the cluster fail immediately.
    void close() { approver_.client().close(); }

 private:
    Console(ApproverClient approver, const Globals& globals, crypto::Keyring keyring, Bytes prefix);

    // Returns null if the path is unknown.
    [[nodiscard]] Answer<Json> respond(const std::string& path, const Json& request);
    [[nodiscard]] Json about();

    ApproverClient approver_;
    std::mutex members_mutex_;  // Serializes members_view(), and guards `denials_`.
    MembersDenials denials_;
    const Globals globals_;
    const crypto::Keyring keyring_;  // As loaded at the start. It is used while the file cannot be read.
    const CommandLines commands_;
    const Bytes prefix_;
    KeyWatches watches_;
    ClusterMonitor monitor_;  // Declared last, because its thread uses the other members.
};

}  // namespace loyal::cli
