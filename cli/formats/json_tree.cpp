#include "cli/formats/json_tree.h"

#include <algorithm>
#include <istream>
#include <set>
#include <utility>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "cli/formats/line_reader.h"
#include "cli/terminal/output.h"

namespace loyal::cli {

namespace {

constexpr std::size_t json_depth_max = 100;

std::string json_value_too_large() {
    return fmt::format("the value or record is too large; the limit for a value is {} bytes", limits::value_bytes_max);
}

// Feeds the parser one line at a time and counts the lines. The parser buffers each token with the white space before
// it, so this class limits the length of a token and shortens each run of white space to one character.
class CountedLines : public std::streambuf {
 public:
    CountedLines(const JsonSource& source, std::uint64_t& line) : source_(source), line_(line) {}
    [[nodiscard]] const Answer<std::string_view>& rest() const { return rest_; }

 private:
    int_type underflow() override {
        for (piece_.clear(); piece_.empty();) {
            if (rest_ && token_bytes_ > line_bytes_max) {
                rest_ = refuse_input(json_value_too_large());
            }
            if (rest_ && rest_->empty()) {
                rest_ = source_();
            }
            if (!rest_ || rest_->empty()) {
                return traits_type::eof();
            }
            const std::string_view raw = rest_->substr(0, std::min(rest_->find('\n'), rest_->size() - 1) + 1);
            rest_->remove_prefix(raw.size());
            line_ += std::exchange(line_ended_, raw.ends_with('\n')) ? 1 : 0;
            for (const char c : raw) {
                take(c);
            }
        }
        setg(piece_.data(), piece_.data(), piece_.data() + piece_.size());
        return traits_type::to_int_type(piece_.front());
    }

    void take(char c) {
        const bool space = !in_string_ && (c == ' ' || c == '\t' || c == '\r' || c == '\n');
        if (std::exchange(after_space_, space) && space) {
            return;
        }
        token_bytes_ = space || (!in_string_ && (c == ',' || c == '{' || c == '[')) ? 0 : token_bytes_ + 1;
        in_string_ = in_string_ != (c == '"' && !escaped_);
        escaped_ = in_string_ && c == '\\' && !escaped_;
        piece_.push_back(c);
    }

    const JsonSource& source_;
    std::uint64_t& line_;
    Answer<std::string_view> rest_;
    std::string piece_;
    std::size_t token_bytes_ = 0;
    bool line_ended_ = false, in_string_ = false, escaped_ = false, after_space_ = false;
};

// Returns the parser's error message without its line number and without the quoted input, which may be long.
std::string syntax_error_text(std::string_view what) {
    const std::size_t dash = what.find(" - ");
    what.remove_prefix(dash != std::string_view::npos ? dash + 3 : what.find("] ") + 2);
    what = what.substr(0, std::min<std::size_t>(what.find("; last read"), 200));
    return what == "invalid literal" ? "invalid literal (JSON does not allow comments, and strings need double quotes)"
                                     : std::string(what);
}

class TreeBuilder final : public Json::json_sax_t {
 public:
    using Kind = JsonNode::Kind;
    TreeBuilder(const std::uint64_t& line, const OnJsonNode& on_node) : line_(line), on_node_(on_node) {}
    [[nodiscard]] const Failure& failure() const { return failure_; }

    bool null() override { return add(begun(Kind::null, "null")); }
    bool boolean(bool value) override { return add(begun(Kind::literal, value ? "true" : "false")); }
    // The parser calls this only for numbers with a minus sign.
    bool number_integer(number_integer_t value) override {
        return add(begun(Kind::literal, value == 0 ? "-0" : std::to_string(value)));
    }
    bool number_unsigned(number_unsigned_t value) override { return add(begun(Kind::literal, std::to_string(value))); }
    bool number_float(number_float_t /*value*/, const string_t& text) override {
        return add(begun(Kind::literal, text));
    }
    bool string(string_t& text) override { return add(begun(Kind::string, text)); }
    bool binary(binary_t& /*bytes*/) override { return false; }
    bool start_object(std::size_t /*size*/) override { return enter(Kind::object); }
    bool start_array(std::size_t /*size*/) override { return enter(Kind::array); }
    bool end_object() override { return leave(); }
    bool end_array() override { return leave(); }
    bool key(string_t& name) override {
        if (name.size() > limits::value_bytes_max) {
            return stop(json_value_too_large());
        }
        name_ = name;
        return names_.back().insert(name).second ||
               stop(fmt::format("the field {} appears twice in one object; remove one of them", quoted_name(name)));
    }
    bool parse_error(std::size_t /*position*/, const std::string& /*token*/, const Json::exception& error) override {
        return stop("not a JSON object or array: " + syntax_error_text(error.what()));
    }

 private:
    JsonNode begun(Kind kind, std::string text) {
        const std::size_t bytes = name_.size() + text.size() + 1;
        held_bytes_ += bytes;
        return {kind, line_, std::exchange(name_, {}), std::move(text), {}, bytes};
    }
    bool within_limit() { return held_bytes_ <= json_record_bytes_max || stop(json_value_too_large()); }
    bool stop(std::string why) {
        failure_ = refuse_input(std::move(why)).error();
        return false;
    }
    bool enter(Kind kind) {
        open_.push_back(begun(kind, ""));
        names_.emplace_back();
        return open_.size() <= json_depth_max
                   ? within_limit()
                   : stop(fmt::format("the JSON is nested more than {} levels deep", json_depth_max));
    }
    bool leave() {
        JsonNode node = std::move(open_.back());
        open_.pop_back();
        names_.pop_back();
        return add(std::move(node));
    }
    bool add(JsonNode node) {
        if (!within_limit()) {
            return false;
        }
        const Answer<bool> dealt_with = on_node_(node, open_);
        if (!dealt_with) {
            failure_ = dealt_with.error();
        } else if (*dealt_with || open_.empty()) {
            held_bytes_ -= node.bytes;
        } else {
            store(std::move(node), open_.back());
        }
        return dealt_with.has_value();
    }
    static void store(JsonNode node, JsonNode& parent) {
        for (JsonNode& child : node.children) {
            child.fold();
        }
        parent.bytes += node.bytes;
        parent.children.push_back(std::move(node));
        if (!parent.text.empty() || parent.children.size() > json_record_fields_max) {
            parent.fold();
        }
    }

    const std::uint64_t& line_;
    const OnJsonNode& on_node_;
    std::vector<JsonNode> open_;
    std::vector<std::set<std::string>> names_;  // the field names seen so far in each node of open_
    std::string name_;
    std::size_t held_bytes_ = 0;  // the sum of `bytes` over open_ and the node that is being added
    Failure failure_;
};

void append_children(const JsonNode& node, std::string& text) {
    for (const JsonNode& child : node.children) {
        text += text.empty() ? "" : ",";
        text += node.kind == JsonNode::Kind::object ? Json(child.name).dump() + ":" : "";
        text += child.dump();
    }
}

}  // namespace

const JsonNode* JsonNode::find(std::string_view member) const {
    const auto found = std::ranges::find(children, member, &JsonNode::name);
    return found == children.end() ? nullptr : &*found;
}

std::string JsonNode::dump() const {
    if (kind != Kind::array && kind != Kind::object) {
        return kind == Kind::string ? Json(text).dump() : text;
    }
    std::string inside = text;
    append_children(*this, inside);
    return kind == Kind::object ? "{" + inside + "}" : "[" + inside + "]";
}

void JsonNode::fold() {
    append_children(*this, text);
    children.clear();
}

std::string quoted_name(const std::string& name) {
    constexpr std::size_t shown_max = 100;
    const Json shown = name.size() <= shown_max ? name : name.substr(0, shown_max) + "...";
    return shown.dump(-1, ' ', false, Json::error_handler_t::replace);
}

Answer<void> parse_json(const JsonSource& source, std::uint64_t& line, const OnJsonNode& on_node) {
    CountedLines lines(source, line);
    std::istream stream(&lines);
    TreeBuilder builder(line, on_node);
    bool sound = true;
    while (sound && !(stream >> std::ws).eof()) {
        sound = Json::sax_parse(stream, &builder, Json::input_format_t::json, false);
    }
    if (!lines.rest() || !sound) {
        return std::unexpected(lines.rest() ? builder.failure() : lines.rest().error());
    }
    return {};
}

}  // namespace loyal::cli
