// `loyal rule` (set, remove, list): manages the rules that the replicas enforce on the keys below a prefix.
#include <algorithm>
#include <sstream>

#include <fmt/format.h>
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "cli/data/transfer_progress.h"
#include "cli/members/proposal_options.h"
#include "cli/members/proposal_steps.h"
#include "cli/members/rule_arguments.h"
#include "cli/members/rule_steps.h"
#include "cli/terminal/bytes_argument.h"
#include "config/policy_settings.h"

namespace loyal::cli {
namespace {

constexpr std::array<std::uint8_t, 3> rule_kinds{kvstore::seal_write_once, kvstore::seal_creator_only,
                                                 kvstore::seal_approved};

Json prefix_rule_json(const kvstore::PrefixRule& rule) {
    std::vector<std::string> names;
    for (const std::uint8_t kind : rule_kinds) {
        if (rule.has(kind)) {
            names.push_back(kvstore::rule_names(kind));
        }
    }
    return {
        {"prefix", json_of(rule.prefix)}, {"rules", names}, {"approvals", rule.approvals}, {"parties", rule.parties}};
}

Answer<kvstore::ShareReport> read_shares(client::Client& client) {
    const client::ReadResult read = client.read_sync(kvstore::ShareQuery{});
    TRY(check_result(read));
    return kvstore::decode_share_report(read.result).transform_error(failure_of);
}

Answer<Exit> list_prefix_rules(const Globals& globals, TextForm form) {
    const Connection connection = TRY(connect(globals, {.fallback_key = "admin"}));
    TRY(require_shared_records(*connection.client));
    kvstore::RuleBook book = TRY(read_prefix_rules(*connection.client).transform_error(failure_of_read));
    std::ranges::stable_sort(book.rules, {}, &kvstore::PrefixRule::prefix);
    const kvstore::JournalList journals = TRY(read_journaled_prefixes(*connection.client));
    Json document = {{"rules", Json::array()}, {"journals", Json::array()}, {"journal_shares", Json::array()}};
    const kvstore::ShareReport report =
        TRY(journals.prefixes.empty() ? kvstore::ShareReport() : read_shares(*connection.client));
    std::map<Bytes, std::string> shares;
    for (const kvstore::JournalShare& each : report.shares) {
        document["journal_shares"].push_back(
            {{"prefix", json_of(each.prefix)}, {"limit_bytes", each.limit_bytes}, {"used_bytes", each.used_bytes}});
        shares[each.prefix] =
            fmt::format(", {} per party, of which yours has used {}", config::quota_text(each.limit_bytes),
                        bytes_text(static_cast<double>(each.used_bytes)));
    }
    std::vector<std::vector<std::string>> rows{{"PREFIX", "RULE"}};
    const auto add_row = [&](const Bytes& prefix, const std::string& text) {
        rows.push_back({listed_key(prefix, form),
                        text + (journals.covering(prefix) != nullptr ? "; journal" + shares[prefix] : "")});
    };
    for (const kvstore::PrefixRule& rule : book.rules) {
        document["rules"].push_back(prefix_rule_json(rule));
        add_row(rule.prefix, rule.kinds == 0 ? "removed; its write-once records stay protected" : rule_text(rule));
    }
    for (const Bytes& prefix : journals.prefixes) {
        document["journals"].push_back(json_of(prefix));
        if (!std::ranges::contains(book.rules, prefix, &kvstore::PrefixRule::prefix)) {
            add_row(prefix, "removed");
        }
    }
    if (globals.format == OutputFormat::json) {
        print_json(document);
    } else {
        print(rows.size() == 1 ? "no prefix has a rule\n" : table(rows, SIZE_MAX));
    }
    return Exit::done;
}

void add_rule_change(CLI::App* command, CommandContext& context, bool sets) {
    auto arguments = std::make_shared<RuleArguments>();
    auto operations = std::make_shared<ProposedOperations>();
    arguments->offer_prefix(command);
    if (sets) {
        arguments->offer_kinds(command);
    }
    add_within(command, operations->within);
    add_no_wait(command, operations->no_wait);
    when_chosen(command, context, [&context, arguments, operations]() -> Answer<Exit> {
        const kvstore::PrefixRule rule = TRY(arguments->rule());
        operations->on_records = {rule};
        return propose_operations(context.globals, *operations);
    });
}

}  // namespace

void RuleArguments::offer_prefix(CLI::App* command) {
    command->add_option("prefix", prefix, "The rule applies to the keys that start with this prefix")->required();
    add_text_form(command, form);
}

void RuleArguments::offer_kinds(CLI::App* command) {
    command
        ->add_option("rules", kinds,
                     "write-once, creator-only, approved, or write-once,approved. \"none\" removes the rule")
        ->required();
    command->add_option("--approvals", approvals, "For `approved`: how many parties must approve each put or delete")
        ->check(CLI::Range(std::size_t{1}, kvstore::rule_parties_max))
        ->type_name("K");
    command
        ->add_option("--parties", parties,
                     "For `approved`: comma-separated organizations, or clients if the cluster is not governed")
        ->delimiter(',')
        ->allow_extra_args(false)
        ->type_name("NAMES");
    auto* journals = command->add_flag(
        "--journal", journal, "Keep a provable journal of every change below the prefix. It cannot be turned off");
    command
        ->add_option("--journal-share", journal_share,
                     "How much each organization, or client without one, may add to the journal, such as 1GiB, or "
                     "`unlimited` (default: unchanged, and unlimited at first)")
        ->type_name("SIZE")
        ->needs(journals);
    command
        ->add_option("--delete-keys", deletes,
                     "Delete the keys below the prefix once the rule is approved: `new` for those created after the "
                     "proposal, or `all` (default: any key there fails the rule)")
        ->check(CLI::IsMember({"new", "all"}).description(""))
        ->type_name("new|all");
}

Answer<kvstore::PrefixRule> RuleArguments::rule() const {
    kvstore::PrefixRule result;
    result.prefix = TRY(decode_text(prefix, form, "prefix"));
    std::istringstream names(kinds + ",");
    for (std::string name; kinds != "none" && std::getline(names, name, ',');) {
        const auto kind = std::ranges::find(rule_kinds, name, kvstore::rule_names);
        if (kind == rule_kinds.end()) {
            return refuse_input(fmt::format("\"{}\" is not a rule; use write-once, creator-only or approved", name));
        }
        result.kinds |= *kind;
    }
    if (result.has(kvstore::seal_approved) && (approvals == 0 || parties.empty())) {
        return refuse_input("the rule `approved` needs --approvals and --parties");
    }
    result.approvals = static_cast<std::uint8_t>(approvals);
    result.journal = journal;
    if (journal_share) {
        result.journal_share = *journal_share == "unlimited" ? 0 : config::read_quota(*journal_share).value_or(0);
        if (result.journal_share == 0 && *journal_share != "unlimited") {
            return refuse_input(fmt::format(
                "--journal-share \"{}\": expected `unlimited`, or a positive whole number and B, KiB, MiB, GiB or TiB",
                *journal_share));
        }
    }
    if (!deletes.empty()) {
        result.deletes = deletes == "all" ? kvstore::KeysToDelete::all : kvstore::KeysToDelete::newer;
    }
    result.parties = parties;
    std::ranges::sort(result.parties);
    TRY(kvstore::check_rule(result).transform_error(failure_of));
    return result;
}

void add_rule_commands(CLI::App& app, CommandContext& context) {
    CLI::App* group = add_command(app, "rule",
                                  "Manage the rules that protect the keys below a prefix\n"
                                  "A rule binds every client. In a governed cluster, a change needs approvals. It "
                                  "authenticates as client \"admin\" by default",
                                  "loyal rule set shared/invoices/ write-once\n  loyal rule list");
    group->require_subcommand(1);
    add_rule_change(add_command(*group, "set",
                                "Set a rule on an empty prefix\n"
                                "It can also change the parties of an `approved` rule, or the share of a journal",
                                "loyal rule set shared/invoices/ write-once --journal --journal-share 1GiB\n"
                                "  loyal rule set shared/payments/ approved --approvals 2 --parties org-a,org-b,org-c"),
                    context, true);
    add_rule_change(add_command(*group, "remove",
                                "Remove the rule of exactly this prefix\n"
                                "Write-once records stay protected, and a journal continues",
                                "loyal rule remove shared/payments/"),
                    context, false);

    auto form = std::make_shared<TextForm>(TextForm::plain);
    CLI::App* list =
        add_command(*group, "list", "List the rules and journals, which every client may read", "loyal rule list");
    add_text_form(list, *form);
    when_chosen(list, context, [&context, form] { return list_prefix_rules(context.globals, *form); });
}

}  // namespace loyal::cli
