#include "cli/experiment/replica_activity.h"

#include <algorithm>
#include <iterator>

#include "base/limits.h"
#include "base/safe_text.h"
#include "base/untrusted_json.h"

namespace loyal::cli {
namespace {

// Reads the fields of an untrusted object. A field that is missing or has another type is empty or 0.
class ActivityFields {
 public:
    static constexpr std::size_t few = 8, many = 256, history = 1024, text_bytes_max = 300;

    explicit ActivityFields(const nlohmann::ordered_json& value) : value_(&value) {}

    [[nodiscard]] std::uint64_t number(const char* name) const { return json_unsigned(*value_, name).value_or(0); }
    [[nodiscard]] bool flag(const char* name) const { return json_field(*value_, name) == true; }
    [[nodiscard]] std::string text() const {
        return value_->is_string()
                   ? terminal_safe(value_->get_ref<const std::string&>().substr(0, text_bytes_max), Lines::escaped)
                   : "";
    }
    [[nodiscard]] std::string text(const char* name) const { return ActivityFields(json_field(*value_, name)).text(); }
    [[nodiscard]] std::vector<ActivityFields> list(const char* name, std::size_t size_max) const {
        const nlohmann::ordered_json& field = json_field(*value_, name);
        std::vector<ActivityFields> items;
        for (std::size_t i = 0; field.is_array() && i < std::min(field.size(), size_max); ++i) {
            items.emplace_back(field[i]);
        }
        return items;
    }
    [[nodiscard]] ReplicaSet replicas(const char* name, const ReplicaSet& members) const {
        ReplicaSet ids;
        for (const ActivityFields& item : list(name, limits::replicas_max)) {
            std::ranges::copy_if(members, std::inserter(ids, ids.end()),
                                 [&](MemberNumber id) { return *item.value_ == id; });
        }
        return ids;
    }
    [[nodiscard]] ReturnedResult result(const char* digest, const char* excerpt) const {
        return {number("request"), number("at_ms"), text(digest), text(excerpt)};
    }

 private:
    const nlohmann::ordered_json* value_;
};

TraitorActivity parse_traitor_activity(const ActivityFields& fields, const ReplicaSet& members) {
    TraitorActivity traitor;
    traitor.fault = fields.text("fault");
    traitor.set_ms = fields.number("set_ms");
    traitor.first_action_ms = fields.number("first_action_ms");
    for (const ActivityFields& each : fields.list("behaviours", ActivityFields::many)) {
        traitor.behaviours.push_back(each.text());
    }
    for (const ActivityFields& each : fields.list("actions", ActivityFields::many)) {
        traitor.actions.push_back({each.text("verb"), each.text("subject"), each.text("example"), each.number("count"),
                                   each.number("delay_ms"), each.replicas("peers", members)});
    }
    for (const ActivityFields& each : fields.list("false_proposals", ActivityFields::few)) {
        TraitorActivity::FalseProposal proposal{each.number("view"), each.number("height"), each.text("original"), {}};
        for (const ActivityFields& version : each.list("versions", ActivityFields::few)) {
            proposal.versions.push_back({version.text("id"), version.text("says"), version.replicas("to", members)});
        }
        std::ranges::sort(proposal.versions, {}, &TraitorActivity::Version::to);
        traitor.false_proposals.push_back(std::move(proposal));
    }
    for (const ActivityFields& each : fields.list("false_results", ActivityFields::few)) {
        traitor.false_results.push_back(
            {each.flag("read"), each.result("digest", "says"), each.result("original_digest", "original_says")});
    }
    return traitor;
}

}  // namespace

std::optional<ReplicaActivity> parse_activity(std::string_view text, const ReplicaSet& members) {
    const auto document = parse_untrusted_json(text);
    if (!json_unsigned(document, "now_ms")) {
        return std::nullopt;
    }
    const ActivityFields fields(document);
    ReplicaActivity activity;
    activity.now_ms = fields.number("now_ms");
    activity.primary = fields.number("primary");
    activity.pending_writes = fields.number("pending_writes");
    activity.halted = fields.text("halted");
    for (const ActivityFields& each : fields.list("heights", ActivityFields::history)) {
        ReplicaActivity::Slot slot{{}, each.text("committed"), each.number("at_ms")};
        for (const ActivityFields& block : each.list("voted", ActivityFields::few)) {
            slot.voted.insert(block.text());
        }
        activity.heights[each.number("height")] = std::move(slot);
    }
    for (const ActivityFields& each : fields.list("results", ActivityFields::history)) {
        activity.results.push_back(each.result("digest", "says"));
    }
    for (const ActivityFields& each : fields.list("reactions", ActivityFields::many)) {
        activity.reactions[{each.number("peer"), each.text("kind")}] = {each.number("count"), each.number("first_ms"),
                                                                        each.number("last_ms"), each.text("reason")};
    }
    if (const auto& traitor = json_field(document, "traitor"); traitor.is_object()) {
        activity.traitor = parse_traitor_activity(ActivityFields(traitor), members);
    }
    if (const auto& object = json_field(document, "rot"); object.is_object()) {
        const ActivityFields rot(object);
        activity.rot = {rot.number("state_bits"),    rot.number("log_bits"),    rot.number("state_corruptions"),
                        rot.number("state_repairs"), rot.number("log_repairs"), rot.text("finding")};
    }
    return activity;
}

}  // namespace loyal::cli
