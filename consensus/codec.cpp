// Canonical encodings of the types in messages.h, configuration.h and governance.h. Each layout is defined once, and is
// used for both encoding and decoding.
#include <algorithm>
#include <type_traits>

#include "base/limits.h"
#include "consensus/governance.h"
#include "consensus/messages.h"
#include "crypto/canonical.h"

namespace loyal::consensus {
namespace {

// Releases up to 0.2.0 know only the first format. The second one adds the policy and the actions.
constexpr std::uint16_t configuration_format = 1, governed_configuration_format = 2;
constexpr std::size_t entries_max = 32;  // Maximum number of entries in a list without a limit of its own.
static_assert(limits::replicas_max <= entries_max && limits::approvers_max <= entries_max);
static_assert(organizations_max <= entries_max && client_actions_max <= entries_max);
static_assert(action_prefix_bytes_max <= limits::host_bytes_max);

// ---- Timers and the conversion of the state (protocol rules G18 and G19)
//
// Clients of release 0.2.0 must be able to verify a change that sets either, so both use the existing fields:
// - The first approver has the key zero, which verifies no signature, and its name holds the values.
// - The highest bit of `expires` is set. Replicas of that release reject such a distant deadline, so no configuration
//   that they accepted has the bit. Clients do not check the deadline.
constexpr std::uint64_t packed_setting_bit = std::uint64_t{1} << 63U;
constexpr std::string_view timers_of_file = "timers.file";
constexpr std::string_view timer_digits = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
constexpr std::size_t digits_per_timer = 5, bits_per_digit = 6;
constexpr std::size_t timers_name_bytes = timers_prefix.size() + timer_settings.size() * digits_per_timer;
static_assert(timers_name_bytes <= limits::client_name_bytes_max);
static_assert(std::ranges::all_of(timer_settings, [](const TimerSetting& each) {
    return each.most >> (digits_per_timer * bits_per_digit) == 0;
}));

std::string name_for_timers(const TimerChange& change) {
    if (!change.agreed) {
        return std::string(timers_of_file);
    }
    std::string name(timers_prefix);
    for (const TimerSetting& setting : timer_settings) {
        for (std::size_t left = digits_per_timer; left > 0; --left) {
            name += timer_digits[(setting.get(*change.agreed) >> ((left - 1) * bits_per_digit)) % timer_digits.size()];
        }
    }
    return name;
}

// Returns nullopt unless name_for_timers produces exactly this name.
std::optional<TimerChange> timers_in_name(const std::string& name) {
    TimerChange change;
    if (name.size() == timers_name_bytes) {
        Timers timers;
        std::size_t at = timers_prefix.size();
        for (const TimerSetting& setting : timer_settings) {
            std::uint64_t value = 0;
            for (std::size_t i = 0; i < digits_per_timer; ++i) {
                value = (value << bits_per_digit) | (timer_digits.find(name[at++]) % timer_digits.size());
            }
            setting.set(timers, value);
        }
        change.agreed = timers;
    }
    return name_for_timers(change) == name ? std::optional(change) : std::nullopt;
}

Configuration with_setting_packed(Configuration configuration) {
    if (configuration.timers || configuration.starts_tree) {
        configuration.expires.packed |= packed_setting_bit;
        const std::string name =
            configuration.timers ? name_for_timers(*configuration.timers) : std::string(conversion_name);
        configuration.approvers.insert(configuration.approvers.begin(), Approver{name, {}});
    }
    return configuration;
}

// A configuration with the bit but without a well-formed setting stays as it is, and its deadline makes it invalid.
void unpack_setting(Configuration& configuration) {
    if ((configuration.expires.packed & packed_setting_bit) == 0 || configuration.approvers.empty() ||
        configuration.approvers.front().key != crypto::PublicKey()) {
        return;
    }
    configuration.timers = timers_in_name(configuration.approvers.front().name);
    configuration.starts_tree = configuration.approvers.front().name == conversion_name;
    if (configuration.timers || configuration.starts_tree) {
        configuration.expires.packed &= ~packed_setting_bit;
        configuration.approvers.erase(configuration.approvers.begin());
    }
}

// ---- Layouts
//
// `bytes` is a LayoutWriter or a LayoutReader. Only the reader acts on expect(), set() and the limit of a list.

template <class Value, class Type>
concept Is = std::is_same_v<std::remove_const_t<Value>, Type>;

// The cluster feature version is stored in the top byte of the header's executed height. This keeps the layout
// compatible with 0.1.0 clients, which only check that this field is below height_max.
constexpr unsigned feature_version_shift = 56;
constexpr std::uint64_t height_mask = (std::uint64_t{1} << feature_version_shift) - 1;

void lay_out(auto& bytes, Is<View> auto& of) {
    bytes(of.value);
    bytes.expect(of.value <= limits::view_max);
}
void lay_out(auto& bytes, Is<Height> auto& of) {
    bytes(of.value);
    bytes.expect(of.value <= limits::height_max);
}
void lay_out(auto& bytes, Is<ReplicaIndex> auto& of) {
    bytes(of.value);
    bytes.expect(of.value < limits::replicas_max);
}
void lay_out(auto& bytes, Is<BlockRef> auto& of) {
    bytes(of.height, of.id);
}
void lay_out(auto& bytes, Is<Lock> auto& of) {
    auto view = static_cast<std::uint64_t>(of.view.value);
    bytes(view, of.block);
    bytes.set(of.view.value, static_cast<std::int64_t>(view));
    bytes.expect(of.view.value == -1 || view <= limits::view_max);
}
void lay_out(auto& bytes, Is<Header> auto& of) {
    std::uint64_t executed = (of.executed.value & height_mask) | std::uint64_t{of.feature_version}
                                                                     << feature_version_shift;
    bytes(of.view, of.height, of.parent, of.body_root, of.body_bytes, of.envelopes, of.hlc.packed, executed,
          of.executed_digest, of.checkpoint, of.checkpoint_root, of.flags);
    bytes.set(of.executed.value, executed & height_mask);
    bytes.set(of.feature_version, static_cast<std::uint8_t>(executed >> feature_version_shift));
    bytes.expect(of.flags <= (flag_end | flag_empty) || of.flags == (flag_last | flag_empty));
    bytes.expect(of.body_bytes <= limits::body_bytes_max && of.envelopes <= limits::block_envelopes_max);
}
// A message's content is the part that its signature covers.
void lay_out_content(auto& bytes, Is<Vote> auto& of) {
    bytes(of.view, of.prep, of.com, of.voter);
}
void lay_out_content(auto& bytes, Is<ViewChange> auto& of) {
    bytes(of.new_view, of.lock, of.last_prep.view, of.last_prep.block, of.voter);
}
void lay_out_content(auto& bytes, Is<NewView> auto& of, bool with_signatures = false) {
    bytes(of.view, of.base, of.leader);
    bytes.list(of.view_changes, limits::replicas_max, [&](auto& change) {
        lay_out_content(bytes, change);
        if (with_signatures) {
            bytes(change.signature);
        }
    });
}
void lay_out(auto& bytes, Is<Vote> auto& of) {
    lay_out_content(bytes, of);
    bytes(of.signature);
    // A vote without a commit head must have all zeros there, so that it has only one encoding.
    bytes.expect(of.has_commit() || of.com.id.is_zero());
}
void lay_out(auto& bytes, Is<Certificate> auto& of) {
    bytes(of.kind, of.view, of.target);
    bytes.expect(of.kind == CertKind::prepare || of.kind == CertKind::commit);
    bytes.list(of.path, limits::window_max, bytes);
    bytes.list(of.votes, limits::replicas_max, bytes);
}
void lay_out(auto& bytes, Is<CheckpointProof> auto& of) {
    bytes(of.block);
    bytes.list(of.headers, limits::fetch_blocks_max, bytes);
    bytes(of.commit);
}
void lay_out(auto& bytes, Is<ViewChange> auto& of) {
    lay_out_content(bytes, of);
    bytes(of.signature, of.certificate);
    bytes.unless_empty(of.headers, 2 * limits::window_max);  // Release 0.1.0 cannot parse the headers.
}
void lay_out(auto& bytes, Is<NewView> auto& of) {
    lay_out_content(bytes, of, true);
    bytes(of.certificate, of.signature);
    bytes.unless_empty(of.headers, 2 * limits::window_max * limits::replicas_max);
}

void lay_out(auto& bytes, Is<Member> auto& of) {
    bytes(of.number, of.name, of.key, of.address.host, of.address.peer_port, of.address.client_port,
          of.address.http_port);
}
void lay_out(auto& bytes, Is<Approver> auto& of) {
    bytes(of.name, of.key);
}
void lay_out(auto& bytes, Is<Approval> auto& of) {
    bytes(of.key, of.signature);
}
void lay_out(auto& bytes, Is<Learner> auto& of) {
    bytes(of.key, of.folder);
}
void lay_out(auto& bytes, Is<Readiness> auto& of) {
    bytes(of.key, of.directory, of.until.packed);
}
void lay_out(auto& bytes, Is<Organization> auto& of) {
    bytes(of.name, of.admin, of.prefixes, of.quota_bytes);
}
void lay_out(auto& bytes, Is<Policy> auto& of) {
    bytes(of.retention_ms, of.organizations);
}
void lay_out(auto& bytes, Is<ClientAction> auto& of) {
    bytes(of.kind, of.client, of.organization, of.key, of.prefix, of.rights);
    bytes.expect(of.kind <= ClientAction::Kind::revoke);
}
void lay_out(auto& bytes, Is<Actions> auto& of) {
    bytes(of.clients, of.compact_revision, of.erase);
}
void lay_out(auto& bytes, Is<Configuration> auto& of) {
    bytes.format(of.policy);
    bytes(of.epoch.value, of.previous, of.expires.packed, of.window, of.checkpoint_interval, of.history_revisions,
          of.unused_number, of.approvals, of.approvers, of.members);
    if (of.policy) {
        bytes(*of.policy, of.actions);
    }
}
void lay_out(auto& bytes, Is<Decision> auto& of) {
    bytes(of.roster, of.approvals, of.newcomers);
}
void lay_out(auto& bytes, Is<EpochCertificate> auto& of) {
    bytes(of.last, of.decision);
    bytes.sized(of.commit);
}
void lay_out(auto& bytes, Is<Proposal> auto& of) {
    bytes(of.roster, of.author, of.since.packed, of.approved, of.approvals, of.withdrawals, of.ready);
}
void lay_out(auto& bytes, Is<Retraction> auto& of) {
    bytes(of.author, of.until.packed);
}
void lay_out(auto& bytes, Is<Governance> auto& of) {
    bytes(of.roster, of.proposals, of.decision, of.last.value);
    bytes.unless_empty(of.retractions, entries_max);
}

struct LayoutWriter {
    crypto::CanonicalWriter out;

    void operator()(const auto&... fields) { (put(fields), ...); }
    void format(const std::optional<Policy>& policy) {
        out.number(policy ? governed_configuration_format : configuration_format);
    }
    // Only for the last field, so that a record without entries has the layout of the releases that lack the field.
    void unless_empty(const auto& values, std::size_t /*most*/) {
        if (!values.empty()) {
            put(values);
        }
    }
    // Lays out the number of values, and calls `each` to lay out each of them.
    void list(const auto& values, std::size_t /*most*/, auto&& each) {
        out.number(static_cast<std::uint16_t>(values.size()));
        for (const auto& value : values) {
            each(value);
        }
    }
    void sized(const std::optional<Certificate>& certificate) {
        put(certificate.has_value());
        if (certificate) {
            out.sized(encode_certificate(*certificate));
        }
    }
    void expect(bool /*holds*/) {}
    void set(const auto& /*field*/, auto /*value*/) {}

    void put(const std::string& text) { out.sized(view_of(text)); }
    void put(const Configuration& configuration) {
        const Configuration packed = with_setting_packed(configuration);
        lay_out(*this, packed);
    }
    template <class Value>
    void put(const std::optional<Value>& value) {
        put(value.has_value());
        if (value) {
            put(*value);
        }
    }
    template <class Value>
    void put(const std::vector<Value>& values) {
        list(values, entries_max, *this);
    }
    template <class Value>
    void put(const Value& value) {
        if constexpr (std::is_integral_v<Value>) {
            out.number(value);
        } else if constexpr (std::is_enum_v<Value>) {
            out.number(static_cast<std::uint8_t>(value));
        } else if constexpr (requires { value.bytes; }) {
            out.raw(value.bytes);
        } else {
            lay_out(*this, value);
        }
    }
};

struct LayoutReader {
    crypto::CanonicalReader in;

    void operator()(auto&... fields) { (take(fields), ...); }
    void format(std::optional<Policy>& policy) {
        const auto number = in.number<std::uint16_t>();
        expect(number == configuration_format || number == governed_configuration_format);
        if (number == governed_configuration_format) {
            policy.emplace();
        }
    }
    void unless_empty(auto& values, std::size_t most) {
        if (in.left() > 0) {
            list(values, most, *this);
            expect(!values.empty());
        }
    }
    void list(auto& values, std::size_t most, auto&& each) {
        const auto count = in.number<std::uint16_t>();
        expect(count <= most);
        while (in.ok() && values.size() < count) {
            each(values.emplace_back());
        }
    }
    void sized(std::optional<Certificate>& certificate) {
        bool present = false;
        take(present);
        if (present) {
            auto decoded = decode_certificate(in.sized(limits::epoch_certificate_bytes_max));
            expect(decoded.has_value());
            certificate = std::move(decoded).value_or(Certificate());
        }
    }
    void expect(bool holds) {
        if (!holds) {
            in.reject();
        }
    }
    void set(auto& field, auto value) { field = value; }

    void take(bool& flag) {
        const auto number = in.number<std::uint8_t>();
        expect(number <= 1);
        flag = number == 1;
    }
    void take(std::string& text) { text = string_of(in.sized(limits::host_bytes_max)); }
    void take(Configuration& configuration) {
        lay_out(*this, configuration);
        unpack_setting(configuration);
    }
    template <class Value>
    void take(std::optional<Value>& value) {
        bool present = false;
        take(present);
        if (present) {
            take(value.emplace());
        }
    }
    template <class Value>
    void take(std::vector<Value>& values) {
        list(values, entries_max, *this);
    }
    template <class Value>
    void take(Value& value) {
        if constexpr (std::is_integral_v<Value>) {
            value = in.number<Value>();
        } else if constexpr (std::is_enum_v<Value>) {
            value = static_cast<Value>(in.number<std::uint8_t>());
        } else if constexpr (requires { value.bytes; }) {
            const ByteView bytes = in.raw(value.bytes.size());
            std::ranges::copy(bytes, value.bytes.begin());
        } else {
            lay_out(*this, value);
        }
    }
};

Bytes laid_out(const auto&... values) {
    LayoutWriter writer{crypto::CanonicalWriter(header_bytes + sizeof(crypto::Signature))};
    writer(values...);
    return writer.out.take();
}

Bytes laid_out_content(const auto& message) {
    LayoutWriter writer;
    lay_out_content(writer, message);
    return writer.out.take();
}

template <class Value>
Result<Value> read_laid_out(ByteView bytes, const char* what) {
    LayoutReader reader{crypto::CanonicalReader(bytes)};
    Value value;
    reader(value);
    return reader.in.finish() ? Result<Value>(std::move(value))
                              : fail(Errc::invalid_argument, std::string("malformed ") + what);
}

}  // namespace

crypto::Digest header_id(const ClusterContext& context, const Header& header) {
    return crypto::digest_of("hdr", laid_out(context.cluster_id, context.epoch.value, header));
}

Bytes encode_signed_header(const Block& block) {
    return laid_out(block.header, block.signature);
}

Bytes encode_block(const Block& block) {
    LayoutWriter writer{crypto::CanonicalWriter(header_bytes + 64 + 4 + block.body->size())};
    writer(block.header, block.signature);
    return writer.out.sized(*block.body).take();
}

Result<BlockPtr> decode_block(const ClusterContext& context, ByteView bytes) {
    LayoutReader reader{crypto::CanonicalReader(bytes)};
    Header header;
    crypto::Signature signature;
    reader(header, signature);
    const ByteView body = reader.in.sized(limits::body_bytes_max);
    if (!reader.in.finish()) {
        return fail(Errc::invalid_argument, "malformed block");
    }
    return make_block(context, header, signature, std::make_shared<const Bytes>(body.begin(), body.end()));
}

Bytes encode_header(const Header& header) {
    return laid_out(header);
}

Result<Header> decode_header(ByteView bytes) {
    return read_laid_out<Header>(bytes, "block header");
}

Bytes vote_content(const Vote& vote) {
    return laid_out_content(vote);
}

Bytes encode_vote(const Vote& vote) {
    return laid_out(vote);
}

Result<Vote> decode_vote(ByteView bytes) {
    return read_laid_out<Vote>(bytes, "vote");
}

Bytes encode_certificate(const Certificate& certificate) {
    return laid_out(certificate);
}

Result<Certificate> decode_certificate(ByteView bytes) {
    return read_laid_out<Certificate>(bytes, "certificate");
}

Bytes encode_checkpoint_proof(const CheckpointProof& proof) {
    return laid_out(proof);
}

Result<CheckpointProof> decode_checkpoint_proof(ByteView bytes) {
    return read_laid_out<CheckpointProof>(bytes, "checkpoint proof");
}

Bytes view_change_content(const ViewChange& message) {
    return laid_out_content(message);
}

Bytes encode_view_change(const ViewChange& message) {
    return laid_out(message);
}

Result<ViewChange> decode_view_change(ByteView bytes) {
    return read_laid_out<ViewChange>(bytes, "view change");
}

Bytes new_view_content(const NewView& message) {
    return laid_out_content(message);
}

Bytes encode_new_view(const NewView& message) {
    return laid_out(message);
}

Result<NewView> decode_new_view(ByteView bytes) {
    return read_laid_out<NewView>(bytes, "new view");
}

crypto::Digest Decision::id() const {
    return crypto::digest_of("decision", laid_out(*this));
}

Bytes encode_policy(const Policy& policy) {
    return laid_out(policy);
}

Bytes encode_configuration(const Configuration& configuration) {
    return laid_out(configuration);
}

Result<Configuration> decode_configuration(ByteView bytes) {
    return read_laid_out<Configuration>(bytes, "configuration");
}

Bytes encode_epoch_certificate(const EpochCertificate& epoch_certificate) {
    return laid_out(epoch_certificate);
}

Result<EpochCertificate> decode_epoch_certificate(ByteView bytes) {
    return read_laid_out<EpochCertificate>(bytes, "epoch-change certificate");
}

Bytes encode_governance(const Governance& governance) {
    return laid_out(governance);
}

Result<Governance> decode_governance(ByteView bytes) {
    return read_laid_out<Governance>(bytes, "membership record");
}

}  // namespace loyal::consensus
