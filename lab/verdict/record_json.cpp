#include "lab/verdict/record_json.h"

#include <algorithm>
#include <concepts>
#include <ranges>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "base/bytes.h"
#include "base/nesting.h"
#include "crypto/identity.h"

namespace loyal::lab {

using Json = nlohmann::ordered_json;

namespace {

template <class T, class Part>
concept ConstOrNot = std::same_as<std::remove_const_t<T>, Part>;

// Marks a field that earlier releases did not write. It keeps its default value if it is missing.
constexpr bool may_be_missing = true;

// Each overload calls `field` for the fields of one part of a record, in the order of the file. Writing and reading
// both use them.
void visit_fields(ConstOrNot<Sample> auto& sample, const auto& field) {
    field("at", sample.at_s);
    field("replica", sample.replica);
    field("up", sample.up);
    field("role", sample.role);
    field("view", sample.view);
    field("executed", sample.executed);
    field("digest", sample.digest);
    field("fault", sample.fault);
    field("suspicion", sample.suspicion);
    field("time_out", sample.time_out);
}

void visit_fields(ConstOrNot<Event> auto& event, const auto& field) {
    field("at", event.at_s);
    field("kind", event.kind);
    field("replica", event.replica);
    field("text", event.text);
}

void visit_fields(ConstOrNot<Message> auto& message, const auto& field) {
    field("sent", message.sent_s);
    field("received", message.received_s);
    field("from", message.from);
    field("to", message.to);
    field("kind", message.kind);
    field("view", message.view);
    field("height", message.height);
    field("detail", message.detail);
    field("says", message.excerpt, may_be_missing);
    field("refused", message.refused, may_be_missing);
}

void visit_fields(ConstOrNot<Fact> auto& fact, const auto& field) {
    field("at", fact.at_s);
    field("what", fact.what);
    field("who", fact.who);
    field("texts", fact.texts);
    field("numbers", fact.numbers);
}

void visit_fields(ConstOrNot<Operation> auto& operation, const auto& field) {
    field("client", operation.client);
    field("op", operation.op);
    field("key", operation.key);
    field("value", operation.value);
    field("expect", operation.expect);
    field("out", operation.out);
    field("applied", operation.applied);
    field("status", operation.status);
    field("call", operation.call_ns);
    field("ret", operation.ret_ns);
    field("due", operation.due_ns, may_be_missing);
}

void visit_fields(ConstOrNot<EvidenceFound> auto& found, const auto& field) {
    field("at", found.at_s);
    field("by", found.by);
    field("culprit", found.culprit);
    field("kind", found.kind);
    field("id", found.id);
    field("explanation", found.explanation);
    field("statements", found.statements);
    field("verified", found.verified);
}

void visit_fields(ConstOrNot<Costs> auto& costs, const auto& field) {
    field("messages", costs.messages);
    field("bytes", costs.bytes);
    field("signatures", costs.signatures);
    field("verifications", costs.verifications);
    field("syncs", costs.syncs);
}

void visit_fields(ConstOrNot<Traffic> auto& traffic, const auto& field) {
    field("messages", traffic.messages);
    field("bytes", traffic.bytes);
}

void visit_fields(ConstOrNot<PhaseCosts> auto& costs, const auto& field) {
    field("seconds", costs.seconds);
    field("commits", costs.commits);
    field("traffic", costs.traffic);
    field("cpu_us", costs.cpu_us);
}

// The fields "read_back" and "actions" have forms of their own, so the caller converts them.
void visit_record_fields(auto& record, auto& read_back, auto& actions, const auto& field) {
    field("scenario", record.scenario);
    field("seed", record.seed);
    field("simulated", record.simulated);
    field("fault_model", record.fault_model);
    field("n", record.n);
    field("f", record.f);
    field("q", record.q);
    field("traitors", record.traitors);
    field("start_ns", record.start_ns);
    field("during_from", record.during_from_s);
    field("during_to", record.during_to_s);
    field("end", record.end_s);
    field("samples", record.samples);
    field("events", record.events);
    field("messages", record.messages);
    field("operations", record.operations);
    field("digests", record.digests);
    field("read_back", read_back);
    field("evidence", record.evidence);
    field("costs", record.costs);
    field("fault_phase", record.fault_phase, may_be_missing);
    field("actions", actions, may_be_missing);
    field("failures", record.failures);
    field("load_until", record.load_until_s, may_be_missing);
    field("messages_left_out", record.messages_left_out, may_be_missing);
    field("facts", record.facts, may_be_missing);
    field("unfinished", record.unfinished, may_be_missing);
    field("trace_hash", record.trace_hash, may_be_missing);
}

Json bytes_json(const std::string& bytes) {
    try {
        Json text = bytes;
        (void)text.dump();  // Throws type_error 316 for invalid UTF-8.
        return text;
    } catch (const Json::exception&) {
        return {{"base64", crypto::to_base64(view_of(bytes))}};
    }
}

template <class T>
Json json_of_value(const T& value);

auto field_writer(Json& object) {
    return [&object](const char* name, const auto& field, bool = false) { object[name] = json_of_value(field); };
}

template <class T>
Json json_of_value(const T& value) {
    Json json;
    if constexpr (std::is_same_v<T, Json> || std::is_arithmetic_v<T>) {
        json = value;
    } else if constexpr (std::is_same_v<T, std::string>) {
        json = bytes_json(value);
    } else if constexpr (std::is_enum_v<T>) {
        json = name_of(value);
    } else if constexpr (requires { value.has_value(); }) {
        json = value ? json_of_value(*value) : Json();
    } else if constexpr (requires { typename T::key_type; }) {
        json = Json::object();
        for (const auto& [key, each] : value) {
            json[fmt::to_string(key)] = json_of_value(each);
        }
    } else if constexpr (std::ranges::range<T>) {
        json = Json::array();
        for (const auto& each : value) {
            json.push_back(json_of_value(each));
        }
    } else {
        visit_fields(value, field_writer(json));
    }
    return json;
}

// The readers below throw Json::exception if a field is missing or has the wrong type. record_from_json() turns the
// exception into an error.
std::string bytes_of_json(const Json& json) {
    if (json.is_string()) {
        return json.get<std::string>();
    }
    const Result<Bytes> decoded = crypto::from_base64(json.at("base64").get<std::string>());
    return decoded ? string_of(*decoded) : throw Json::other_error::create(501, "not base64", &json);
}

// The keys of objects are ids or heights.
std::uint64_t number_of(const std::string& text) {
    const Json number = Json::parse(text, nullptr, false);
    return number.is_number_unsigned()
               ? number.get<std::uint64_t>()
               : throw Json::other_error::create(501, "\"" + text + "\" is not a number", &number);
}

std::size_t index_in(std::span<const char* const> names, const Json& json) {
    const auto name = json.get<std::string>();
    const auto found = std::ranges::find(names, name);
    return found != names.end() ? static_cast<std::size_t>(found - names.begin())
                                : throw Json::other_error::create(501, "\"" + name + "\" is not a known value", &json);
}

template <class T>
void read_value(const Json& json, T& value);

auto field_reader(const Json& object) {
    return [&object](const char* name, auto& field, bool is_optional = false) {
        if (!is_optional || object.contains(name)) {
            read_value(object.at(name), field);
        }
    };
}

template <class T>
void read_value(const Json& json, T& value) {
    if constexpr (std::is_same_v<T, Json>) {
        value = json;
    } else if constexpr (std::is_arithmetic_v<T>) {
        value = json.get<T>();
    } else if constexpr (std::is_same_v<T, std::string>) {
        value = bytes_of_json(json);
    } else if constexpr (std::is_same_v<T, Event::Kind>) {
        value = static_cast<T>(index_in(event_kind_names, json));
    } else if constexpr (std::is_same_v<T, Operation::Status>) {
        value = static_cast<T>(index_in(operation_status_names, json));
    } else if constexpr (requires { value.has_value(); }) {
        if (!json.is_null()) {
            read_value(json, value.emplace());
        }
    } else if constexpr (requires { typename T::key_type; }) {
        for (const auto& [key, each] : json.get_ref<const Json::object_t&>()) {
            if constexpr (std::is_integral_v<typename T::key_type>) {
                read_value(each, value[static_cast<T::key_type>(number_of(key))]);
            } else {
                read_value(each, value[key]);
            }
        }
    } else if constexpr (std::ranges::range<T>) {
        for (const Json& each : json.get_ref<const Json::array_t&>()) {
            read_value(each, value.emplace_back());
        }
    } else {
        visit_fields(value, field_reader(json));
    }
}

Record record_of_json(const Json& json) {
    Record record;
    Json read_back, actions = Json::array();
    visit_record_fields(record, read_back, actions, field_reader(json));
    actions.get_to(record.actions);
    for (const Json& pair : read_back) {
        const std::string key = bytes_of_json(pair.at("key"));
        read_value(pair.at("value"), record.read_back[key]);
        if (!pair.at("version").is_null()) {
            read_value(pair.at("version"), record.versions[key]);
        }
    }
    return record;
}

}  // namespace

std::string record_to_json(const Record& record) {
    Json read_back = Json::array();  // An array, because a key that is not valid UTF-8 cannot name a JSON member.
    for (const auto& [key, value] : record.read_back) {
        const auto version = record.versions.find(key);
        read_back.push_back({{"key", bytes_json(key)},
                             {"value", json_of_value(value)},
                             {"version", version == record.versions.end() ? Json() : Json(version->second)}});
    }
    Json json, actions = record.actions;
    visit_record_fields(record, read_back, actions, field_writer(json));
    return json.dump();
}

Result<Record> record_from_json(std::string_view text) {
    // The number of values grows with the length of the run, so only the depth has a limit.
    if (bounded_json(text, {.members = SIZE_MAX, .values = SIZE_MAX}).size() != text.size()) {
        return fail(Errc::invalid_argument, "not a valid record of a lab run: it is nested too deeply");
    }
    try {
        return record_of_json(Json::parse(text));
    } catch (const Json::exception& error) {
        return fail(Errc::invalid_argument, std::string("not a valid record of a lab run: ") + error.what());
    }
}

}  // namespace loyal::lab
