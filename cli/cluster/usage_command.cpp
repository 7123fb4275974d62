// `loyal usage` shows how much of its storage quota each organization of a governed cluster uses.
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "cli/command.h"
#include "cli/data/transfer_progress.h"
#include "consensus/membership.h"

namespace loyal::cli {
namespace {

void print_storage_usage(const kvstore::UsageReport& report, OutputFormat format) {
    Json organizations = Json::array();
    std::vector<std::vector<std::string>> rows{{"ORGANIZATION", "DATA", "HISTORY", "FREE", "QUOTA"}};
    const auto size = [](std::uint64_t bytes) { return bytes_text(static_cast<double>(bytes)); };
    for (const kvstore::StorageUsage& each : report.organizations) {
        organizations.push_back({{"name", json_of(view_of(each.organization))},
                                 {"data_bytes", each.data_bytes},
                                 {"history_bytes", each.history_bytes},
                                 {"quota_bytes", each.quota_bytes},
                                 {"counting", each.is_counting}});
        const std::uint64_t used = std::min(each.data_bytes + each.history_bytes, each.quota_bytes);
        rows.push_back({printable(view_of(each.organization), TextForm::plain),
                        size(each.data_bytes) + (each.is_counting ? " (still counting)" : ""), size(each.history_bytes),
                        size(each.quota_bytes - used), size(each.quota_bytes)});
    }
    Json guests = Json::array();
    std::vector<std::vector<std::string>> guest_rows{{"GUEST", "OWNER", "USED", "LIMIT"}};
    for (const kvstore::GuestUsage& each : report.guests) {
        guests.push_back({{"name", json_of(view_of(each.guest))},
                          {"owner", json_of(view_of(each.organization))},
                          {"used_bytes", each.used_bytes},
                          {"limit_bytes", each.limit_bytes},
                          {"default_limit", each.is_default}});
        guest_rows.push_back({printable(view_of(each.guest), TextForm::plain),
                              printable(view_of(each.organization), TextForm::plain), size(each.used_bytes),
                              size(each.limit_bytes) + (each.is_default ? " (default)" : "")});
    }
    if (format == OutputFormat::json) {
        print_json({{"organizations", organizations}, {"guests", guests}});
    } else {
        print(table(rows) + (report.guests.empty() ? "" : "\n" + table(guest_rows)));
    }
}

Answer<Exit> show_storage_usage(const Globals& globals) {
    const Connection connection = TRY(connect(globals, {.shared = true}));
    // Old versions stop counting toward a quota only when a block executes, so the query goes through consensus.
    const client::ReadResult read = connection.client->read_in_order_sync(kvstore::UsageQuery{.guests = true});
    TRY(check_result(read));
    const auto report = kvstore::decode_usage_report(read.result);
    if (!report) {
        return refuse_malformed_answer();
    }
    if (!connection.client->cluster().membership().configuration().policy) {
        return refuse(Exit::negative, "not_governed",
                      "this cluster is not governed, so it has no storage quotas; `loyal status` shows its disk usage");
    }
    print_storage_usage(*report, globals.format);
    return Exit::done;
}

}  // namespace

void add_usage_command(CLI::App& app, CommandContext& context) {
    CLI::App* command = add_command(app, "usage",
                                    "Show the organizations' storage quotas and usage\n"
                                    "In a governed cluster, it shows each organization on whose prefixes this client "
                                    "has a permission, and the storage limits of that organization's guests",
                                    "loyal usage --as org-a-admin");
    when_chosen(command, context, [&context] { return show_storage_usage(context.globals); });
}

}  // namespace loyal::cli
