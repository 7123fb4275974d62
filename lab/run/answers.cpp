#include "lab/run/answers.h"

#include <algorithm>
#include <deque>
#include <map>
#include <tuple>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "base/text/numbers.h"
#include "base/untrusted_json.h"
#include "crypto/identity.h"
#include "lab/verdict/evidence_words.h"
#include "lab/verdict/moments.h"

namespace loyal::lab {

using Json = nlohmann::ordered_json;

namespace {

constexpr std::size_t text_bytes_max = 2'000;
constexpr std::size_t digests_max = 1'000, digest_digits = 64, peer_id_limit = 1'000;

std::string text_in(const Json& json, const char* key) {
    const auto found = json.find(key);
    return found != json.end() && found->is_string() ? found->get<std::string>().substr(0, text_bytes_max)
                                                     : std::string();
}

std::uint64_t number_in(const Json& json, const char* key) {
    return json_unsigned(json, key).value_or(0);
}

std::uint16_t id_in(const Json& json, const char* key) {
    return static_cast<std::uint16_t>(std::min<std::uint64_t>(number_in(json, key), UINT16_MAX));
}

Bytes bytes_in(const Json& json, const char* key) {
    const auto found = json.find(key);
    if (found == json.end() || !found->is_string()) {
        return {};
    }
    const auto& text = found->get_ref<const std::string&>();
    Bytes bytes(text.size() / 2);
    return parse_hex(text, bytes) ? bytes : Bytes{};
}

// An array, or the array that is an object's field `key`.
const Json& list_in(const Json& json, const char* key) {
    static const Json empty = Json::array();
    if (json.is_array()) {
        return json;  // NOLINT(bugprone-return-const-ref-from-parameter): the caller keeps `json` alive
    }
    const auto found = json.is_object() ? json.find(key) : json.end();
    return json.is_object() && found != json.end() && found->is_array() ? *found : empty;
}

}  // namespace

std::optional<ReplicaCounters> counters_of_status(const health::ReportedStatus& status) {
    if (!status.experiment) {
        return std::nullopt;
    }
    ReplicaCounters counters{status.executed.value_or(0), {}, status.experiment->cpu_us, status.experiment->actions};
    for (const auto& [kind, each] : status.experiment->traffic) {
        counters.traffic[kind] = {each.messages, each.bytes};
    }
    return counters;
}

Sample sample_of_status(const health::ReportedStatus& status, double at_s) {
    Sample sample;
    sample.at_s = at_s;
    sample.replica = status.id;
    if (!status.reachable) {
        return sample;
    }
    sample.up = true;
    sample.role = status.role.value_or("").substr(0, text_bytes_max);
    sample.view = status.view.value_or(0);
    sample.executed = status.executed.value_or(0);
    sample.digest = status.state_digest.substr(0, text_bytes_max);
    sample.fault = status.fault.value_or("").substr(0, text_bytes_max);
    sample.time_out = status.last_timeout.substr(0, text_bytes_max);
    for (const auto& [height, digest] : status.recent_digests) {
        if (sample.recent_digests.size() < digests_max) {
            sample.recent_digests[height] = digest.substr(0, digest_digits);
        }
    }
    for (const auto& [peer, phi] : status.suspicion) {
        if (phi && peer < peer_id_limit) {
            sample.suspicion[peer] = *phi;
        }
    }
    return sample;
}

std::vector<HeldProof> proofs_of_answer(const std::string& json) {
    std::vector<HeldProof> all;
    const Json response = Json::parse(json, nullptr, false);
    for (const Json& each : list_in(response, "evidence")) {
        HeldProof proof;
        proof.id = text_in(each, "id");
        const std::string kind = text_in(each, "kind");
        if (kind.size() != 2 || kind[0] != 'E' || kind[1] < '1' || kind[1] > '7') {
            continue;
        }
        proof.evidence.kind = static_cast<consensus::EvidenceKind>(kind[1] - '0');
        proof.evidence.culprit = consensus::ReplicaIndex(id_in(each, "culprit"));
        proof.evidence.first = bytes_in(each, "first");
        proof.evidence.second = bytes_in(each, "second");
        proof.evidence.path = bytes_in(each, "path");
        all.push_back(std::move(proof));
    }
    return all;
}

EvidenceFound examine(const HeldProof& proof, std::uint16_t by, double at_s, const consensus::Membership& membership) {
    EvidenceFound found = describe_evidence(proof.evidence, by, at_s);
    found.id = proof.id;
    const crypto::Ed25519Verifier signatures;
    const consensus::MessageVerifier verifier(membership, signatures);
    found.verified = consensus::check_evidence(verifier, proof.evidence).has_value();
    return found;
}

Trace trace_of_answer(std::uint16_t replica, const std::string& json,
                      const std::map<std::string, std::uint16_t>& parties) {
    Trace trace;
    const Json response = Json::parse(json, nullptr, false);
    if (!response.is_object()) {
        return trace;
    }
    const auto entry_of = [&trace](const Json& each, bool sent, std::uint16_t self, std::uint16_t peer) {
        trace.last_us = std::max(trace.last_us, number_in(each, "us"));
        return TraceEntry{sent,
                          number_in(each, "us"),
                          self,
                          peer,
                          text_in(each, "kind"),
                          number_in(each, "view"),
                          number_in(each, "height"),
                          text_in(each, "detail"),
                          text_in(each, "says")};
    };
    for (const Json& each : list_in(response, "messages")) {
        TraceEntry entry = entry_of(each, text_in(each, "dir") == "sent", replica, id_in(each, "peer"));
        if (each.is_object() && !is_background(entry.kind)) {
            trace.entries.push_back(std::move(entry));
        }
    }
    for (const Json& each : list_in(response, "clients")) {
        TraceEntry entry = entry_of(each, true, replica, 0);
        const auto party = parties.find(text_in(each, "client"));
        if (party == parties.end() || is_background(entry.kind)) {
            continue;
        }
        entry.peer = party->second;
        if (text_in(each, "dir") == "asked") {
            std::swap(entry.self, entry.peer);
        }
        trace.entries.push_back(entry);
        if (each.contains("delay_us") && !each["delay_us"].is_null()) {
            entry.sent = false;
            entry.at_us += number_in(each, "delay_us");
            std::swap(entry.self, entry.peer);
            trace.entries.push_back(std::move(entry));
        }
    }
    for (const Json& each : list_in(response, "executed")) {
        sim::Fact fact{each.contains("block") ? "wrote" : "reached", replica};
        fact.numbers["height"] = static_cast<double>(number_in(each, "height"));
        for (const char* name : {"block", "key", "value"}) {
            if (each.contains(name)) {
                fact.texts[name] = text_in(each, name);
            }
        }
        trace.executed.emplace_back(number_in(each, "us"), std::move(fact));
        trace.last_us = std::max(trace.last_us, trace.executed.back().first);
    }
    trace.more = response.contains("more") && response["more"] == true;
    return trace;
}

std::vector<Message> messages_of(std::vector<TraceEntry> entries, std::uint64_t start_ns) {
    std::ranges::stable_sort(entries, {}, &TraceEntry::at_us);
    const auto seconds_of = [&](std::uint64_t us) {
        return (static_cast<double>(us) * 1000.0 - static_cast<double>(start_ns)) * 1e-9;
    };
    using Identity = std::tuple<std::uint16_t, std::uint16_t, std::string, std::uint64_t, std::uint64_t, std::string>;
    std::map<Identity, std::deque<std::size_t>> under_way;
    std::vector<Message> messages;
    for (TraceEntry& entry : entries) {
        const double at_s = seconds_of(entry.at_us);
        const std::uint16_t from = entry.sent ? entry.self : entry.peer, to = entry.sent ? entry.peer : entry.self;
        const Identity identity{from, to, entry.kind, entry.view, entry.height, entry.detail};
        if (!entry.sent) {
            auto& waiting = under_way[identity];
            // Match the latest of several equal messages: the earlier ones were more likely lost than slow.
            if (!waiting.empty()) {
                messages[waiting.back()].received_s = at_s;
                waiting.pop_back();
            }
            // An unmatched message was sent before the traced interval, or its sender's trace was not fetched.
            continue;
        }
        under_way[identity].push_back(messages.size());
        messages.push_back(
            {at_s, std::nullopt, from, to, entry.kind, entry.view, entry.height, entry.detail, entry.excerpt});
    }
    return messages;
}

}  // namespace loyal::lab
