#include "cli/console/console.h"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "base/nesting.h"
#include "base/untrusted_json.h"
#include "cli/console/assets.h"
#include "cli/console/evidence_view.h"
#include "cli/console/key_browser.h"
#include "cli/console/untrusted.h"
#include "cli/experiment/fault_report.h"
#include "cli/members/change_text.h"
#include "cli/terminal/bytes_argument.h"
#include "cli/terminal/keyring_option.h"
#include "lab/report/page.h"

namespace loyal::cli {
namespace {

// The page drops a fact after 8 s (lab/player/console/resource.ts). A replica that delays its response must not be able
// to hide what the others report.
constexpr std::chrono::milliseconds replica_wait{3'000};

// Decodes a key or prefix from a field of the request. A missing field is an empty prefix.
Answer<Bytes> hex_field(const Json& request, const char* name) {
    const Json& field = json_field(request, name);
    if (field.is_null()) {
        return Bytes();
    }
    if (!field.is_string()) {
        return refuse_input(fmt::format("{} must be a string of hexadecimal digits", name));
    }
    Bytes bytes = TRY(decode_text(field.get<std::string>(), TextForm::hex, name));
    if (!bytes.empty()) {
        TRY(check_key(bytes));
    }
    return bytes;
}

Answer<std::optional<kvstore::Revision>> revision_field(const Json& request) {
    const Json& field = json_field(request, "revision");
    if (field.is_null()) {
        return std::optional<kvstore::Revision>();
    }
    if (!field.is_number_unsigned() || field == 0) {
        return refuse_input("revision must be a positive integer");
    }
    return std::optional(kvstore::Revision(field.get<std::uint64_t>()));
}

Answer<Json> manual_page(const Json& request) {
    for (const ManualPage& page : manual_pages()) {
        if (json_field(request, "path") == std::string(page.path)) {
            return Json{{"markdown", std::string(page.markdown)}};
        }
    }
    return refuse(Exit::negative, "not_found", "this page of the manual is not built into the console");
}

// Only an admin may read the names of clients, so this uses what is known locally.
std::string client_name_of(const config::Cluster& cluster, const crypto::PublicKey& key, const std::string& selected) {
    for (const config::ClientEntry& client : cluster.clients) {
        if (client.public_key == key) {
            return client.name;
        }
    }
    return selected.empty() ? approver_name(cluster.membership().configuration(), key) : selected;
}

// Returns the first prefix of the organization whose admin has `key`, or an empty prefix if there is none.
Bytes managed_prefix_of(const config::Cluster& cluster, const crypto::PublicKey& key) {
    const consensus::Configuration configuration = cluster.membership().configuration();
    const consensus::Approver* approver = configuration.approver(key);
    const consensus::Organization* managed =
        approver != nullptr && configuration.policy ? configuration.policy->managed_by(approver->name) : nullptr;
    return managed == nullptr || managed->prefixes.empty() ? Bytes() : bytes_of(managed->prefixes.front());
}

lab::WebAnswer web_answer(unsigned status, const Json& body) {
    return {status, body.dump(-1, ' ', false, Json::error_handler_t::replace)};
}

}  // namespace

Console::Console(ApproverClient approver, const Globals& globals, crypto::Keyring keyring, Bytes prefix)
    : approver_(std::move(approver)),
      globals_(globals),
      keyring_(std::move(keyring)),
      commands_(globals, approver_.client().cluster()),
      prefix_(std::move(prefix)),
      watches_(approver_.client()),
      monitor_(approver_.client(), commands_) {}

Answer<std::unique_ptr<Console>> Console::open(Globals globals, Bytes prefix) {
    globals.timeout = fmt::format("{}ms", globals.timeout_or(default_timeout_ms));
    crypto::Keyring keyring = TRY(keyring_of(globals));
    ApproverClient approver = TRY(open_approver(globals));
    if (!keyring.keys().empty()) {
        TRY(keyring.check_cluster(approver.client().cluster().cluster_id).transform_error(input_failure_of));
    }
    approver.client().use_raw_values();  // Otherwise one value that cannot be decrypted would end a watch.
    std::unique_ptr<Console> console(new Console(std::move(approver), globals, std::move(keyring), std::move(prefix)));
    TRY(console->monitor_.start([&watches = console->watches_] { watches.cancel_idle(); }));
    return console;
}

std::string Console::page() {
    return lab::filled(console_page, {{"STYLE", std::string(console_style)},
                                      {"SCRIPT_HASH", lab::sha256_base64(console_script)},
                                      {"SCRIPT", std::string(console_script)}});
}

lab::WebAnswer Console::post(const std::string& path, const std::string& body) {
    try {
        const Json request = Json::parse(bounded_json(body, {.depth = 1, .members = 8}), nullptr, false);
        if (!request.is_object()) {
            return web_answer(400, {{"error", "malformed request: the body must be a flat JSON object"}});
        }
        const Answer<Json> response = respond(path, request);
        if (!response) {
            return response.error().exit == Exit::usage
                       ? web_answer(400, {{"error", display_text(response.error().message)}})
                       : failed(response.error());
        }
        return response->is_null() ? web_answer(404, {{"error", "unknown request path"}}) : web_answer(200, *response);
    } catch (const std::exception& error) {
        return web_answer(500, {{"error", "internal error: " + display_text(error.what())}});
    }
}

lab::WebAnswer Console::failed(const Failure& failure) {
    return web_answer(200, {{"failure", failure_json(failure)}});
}

Answer<Json> Console::respond(const std::string& path, const Json& request) {
    client::Client& client = approver_.client();
    if (path == "/about") {
        return about();
    }
    if (path == "/status") {
        return monitor_.snapshot();
    }
    if (path == "/members") {
        const std::lock_guard lock(members_mutex_);
        if (json_field(request, "retry") == true) {
            denials_ = {};
        }
        return members_view(globals_, approver_, commands_, denials_);
    }
    if (path == "/evidence") {
        const CollectedEvidence found = TRY(collect_evidence(client, replica_wait));
        const bool is_approver = client.cluster().membership().configuration().approver(approver_.key()) != nullptr;
        return evidence_view(found, commands_, is_approver);
    }
    if (path == "/traitors") {
        Json report = TRY(collect_traitor_report(client, replica_wait));
        report["start"] = commands_.as_console("traitor primary equivocate");
        return report;
    }
    if (path == "/keys") {
        const Bytes prefix = TRY(hex_field(request, "prefix"));
        const Bytes from = TRY(hex_field(request, "from"));
        return list_keys(client, prefix, from, json_field(request, "backward") == true);
    }
    if (path == "/history") {
        HistoryRequest history;
        history.key = TRY(hex_field(request, "key"));
        history.revision = TRY(revision_field(request));
        history.keys_only = json_field(request, "keys_only") == true;
        // The keyring may have been rotated since the last request.
        return key_history(client, keyring_of(globals_).value_or(keyring_), commands_, history);
    }
    if (path == "/proof") {
        const Bytes key = TRY(hex_field(request, "key"));
        return key_proof(client, commands_, key, globals_.timeout_or(default_timeout_ms));
    }
    if (path == "/watch") {
        const Bytes prefix = TRY(hex_field(request, "prefix"));
        return watches_.poll(prefix);
    }
    return path == "/manual" ? manual_page(request) : Answer<Json>(Json());
}

Json Console::about() {
    const config::Cluster cluster = approver_.client().cluster();
    Json manual = Json::array();
    for (const ManualPage& each : manual_pages()) {
        manual.push_back(std::string(each.path));
    }
    const Bytes prefix = prefix_.empty() ? managed_prefix_of(cluster, approver_.key()) : prefix_;
    return {{"cluster_id", cluster.cluster_id.hex()},
            {"client", display_text(client_name_of(cluster, approver_.key(), globals_.as))},
            {"prefix", to_hex(prefix.empty() ? monitor_.read_prefix() : prefix)},
            {"experiments", cluster.experiments},
            {"manual", std::move(manual)}};
}

}  // namespace loyal::cli
