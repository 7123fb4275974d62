#include "gateway/transport/json_messages.h"

#include <google/protobuf/message.h>
#include <google/protobuf/util/json_util.h>

#include <sstream>

#include <nlohmann/json.hpp>

#include "base/limits.h"
#include "base/nesting.h"
#include "gateway/transport/protocol.h"

namespace loyal::gateway {

namespace {

using nlohmann::json;

// Each level of nested transactions takes three levels of JSON. The spare levels let a transaction that is somewhat too
// deep reach the service, whose error names the limit.
constexpr std::size_t json_depth_max = 100;
static_assert(json_depth_max > 3 * (limits::txn_depth_max + 2));
constexpr std::size_t requests_max = 16'384, quoted_bytes_max = 300;

const google::protobuf::FieldDescriptor* field_named(const google::protobuf::Descriptor& type,
                                                     const std::string& name) {
    const auto* field = type.FindFieldByName(name);
    return field != nullptr ? field : type.FindFieldByCamelcaseName(name);
}

// Removes the fields that `type` does not define, and the line breaks that many encoders put into base64.
void keep_known(json& value, const google::protobuf::Descriptor* type) {
    if (!value.is_structured()) {
        return;
    }
    for (auto each = value.begin(); each != value.end();) {
        const google::protobuf::Descriptor* inner = type;
        if (value.is_object() && type != nullptr) {
            const auto* field = field_named(*type, each.key());
            if (field == nullptr) {
                each = value.erase(each);
                continue;
            }
            inner = field->message_type();
            if (field->type() == google::protobuf::FieldDescriptor::TYPE_BYTES && each->is_string()) {
                std::erase_if(each->get_ref<std::string&>(), [](char c) { return c == '\n' || c == '\r'; });
            }
        }
        keep_known(*each++, inner);
    }
}

std::unexpected<Ending> bad_json(const std::string& why) {
    return refuse(Code::invalid_argument, why.substr(0, quoted_bytes_max));
}

Reply<void> check_strict_fields(const json& request, const google::protobuf::Descriptor& type) {
    for (auto each = request.begin(); each != request.end(); ++each) {
        if (field_named(type, each.key()) == nullptr) {
            std::string known;
            for (int i = 0; i < type.field_count(); ++i) {
                known.append(type.field(i)->name()).append(", ");
            }
            return bad_json("this request takes " + known + "but no field " + json(each.key()).dump());
        }
        if (each->is_null()) {
            return bad_json("the field " + each.key() + " is null; give it a value, or omit it");
        }
    }
    return {};
}

}  // namespace

Reply<std::vector<std::unique_ptr<Message>>> requests_in(const std::string& body, const Method& method) {
    // Checked before parsing, to bound the memory of the parsed document and the recursion over it.
    if (bounded_json(body, {.depth = json_depth_max, .members = SIZE_MAX, .values = SIZE_MAX}).size() != body.size()) {
        return bad_json("the body is not a valid " + std::string(method.request->GetTypeName()) +
                        ": it is nested too deeply");
    }
    std::vector<std::unique_ptr<Message>> requests;
    for (std::istringstream in(body); !(in >> std::ws).eof();) {
        if (requests.size() == (method.streams ? requests_max : 1)) {
            return bad_json("the body has more requests than this method accepts");
        }
        json value;
        try {
            in >> value;
        } catch (const json::exception& error) {
            return bad_json(std::string("the body is not valid JSON: ") + error.what());
        }
        if (!value.is_object()) {
            return bad_json("the body is not a valid " + std::string(method.request->GetTypeName()));
        }
        TRY(method.is_strict ? check_strict_fields(value, *method.request->GetDescriptor()) : Reply<void>());
        keep_known(value, method.request->GetDescriptor());
        const auto status = google::protobuf::util::JsonStringToMessage(
            value.dump(), requests.emplace_back(method.request->New()).get());
        if (!status.ok()) {
            return bad_json("a field has the wrong type (keys and values must be base64): " +
                            std::string(status.message()));
        }
        if (const std::size_t bytes = requests.back()->ByteSizeLong(); bytes > request_bytes_max) {
            return std::unexpected(request_too_large(bytes, request_bytes_max));
        }
    }
    if (requests.empty() && !method.streams) {
        requests.emplace_back(method.request->New());
    }
    return requests;
}

std::string json_of(const Message& message) {
    google::protobuf::util::JsonPrintOptions options;
    options.preserve_proto_field_names = true;
    std::string text;
    (void)google::protobuf::util::MessageToJsonString(message, &text,
                                                      options);  // fails only for types that are not used
    return text;
}

std::string json_of(const Ending& ending, bool on_stream) {
    const int code = static_cast<int>(ending.code);
    json status{{"code", code}, {"message", ending.message}};  // As in etcd 3.6. The other fields are those of 3.5.
    if (on_stream) {
        status["grpc_code"] = code;
        status["http_code"] = http_status_of(ending.code);
    } else {
        status["error"] = ending.message;
    }
    const json document = on_stream ? json{{"error", status}} : status;
    return document.dump(-1, ' ', false, json::error_handler_t::replace);
}

unsigned http_status_of(Code code) {
    switch (code) {
        case Code::ok: return 200;
        case Code::invalid_argument:
        case Code::out_of_range: return 400;
        case Code::unauthenticated: return 401;
        case Code::permission_denied: return 403;
        case Code::not_found: return 404;
        case Code::failed_precondition: return 412;
        case Code::resource_exhausted: return 429;
        case Code::unknown:
        case Code::data_loss:
        case Code::internal: return 500;
        case Code::unimplemented: return 501;
        case Code::deadline_exceeded: return 504;
        case Code::unavailable: break;
    }
    return 503;
}

}  // namespace loyal::gateway
