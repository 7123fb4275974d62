#include "lab/run/replacer.h"

#include <array>
#include <chrono>

#include <fmt/format.h>

#include "base/files.h"
#include "config/description.h"
#include "config/epochs.h"
#include "crypto/identity.h"
#include "crypto/random.h"

namespace loyal::lab {

namespace {

// Writes the key and the description that `loyald --join` needs into the cluster directory.
Result<consensus::Member> create_learner(const config::Cluster& cluster, std::uint16_t id) {
    const std::string name = config::learner_name(cluster, id);
    const crypto::KeyFile key{"replica", name, crypto::Identity::generate()};
    const consensus::Address address = TRY(config::address_at(cluster.replicas.at(id).advertise, 0));
    config::Description description{name, key.identity.public_key(), address, std::nullopt};
    crypto::fill_random(description.nonce);
    const std::array<const crypto::Signer*, 1> signers{&key.identity};
    const std::string text = TRY(config::sign_description(description, signers));
    TRY(crypto::write_key_file(cluster.directory / "keys" / (name + ".key"), key));
    TRY(write_new_file(config::learner_description(cluster, name), view_of(text), 0644));
    return consensus::Member{id, name, description.key, address};
}

}  // namespace

Result<void> Replacer::begin(std::uint16_t id) {
    using namespace std::chrono;
    const config::Cluster& cluster = cluster_.cluster();
    const crypto::KeyFile approver = TRY(crypto::read_key_file(cluster.client_key_path("admin")));
    consensus::Configuration next = cluster.membership().configuration().successor();
    const auto expires = duration_cast<milliseconds>(system_clock::now().time_since_epoch()) + hours(24);
    next.expires = consensus::Hlc(static_cast<std::uint64_t>(expires.count()), 0);
    next.members.at(id) = TRY(create_learner(cluster, id));
    TRY(cluster_.start_learner(config::entry_of(cluster, next.members.at(id))));
    proposal_ = kvstore::MembersStep{kvstore::MembersStep::Kind::propose,
                                     consensus::encode_configuration(next),
                                     {},
                                     approver.identity.sign(consensus::approval_bytes(cluster.cluster_id, next.id()))};
    response_ = admin_.write(*proposal_);
    return {};
}

// Returns true once the change has taken effect.
Result<bool> Replacer::advance(std::uint16_t id) {
    if (!proposal_) {
        TRY(begin(id));
    }
    if (config::Cluster known = admin_.cluster();
        known.membership().epoch() > cluster_.cluster().membership().epoch()) {
        cluster_.promote_learner(id, std::move(known));
        return true;
    }
    if (!response_.valid() || response_.wait_for(std::chrono::seconds(0)) != std::future_status::ready) {
        return false;
    }
    // A repeated proposal is harmless. It gets the status `mismatch` if the first one has taken effect.
    const client::WriteResult result = response_.get();
    const kvstore::Status status = result.outcome.status;
    if (result.certainty != client::Certainty::done) {
        response_ = admin_.write(*proposal_);
    } else if (status != kvstore::Status::ok && status != kvstore::Status::mismatch) {
        return fail(Errc::conflict, fmt::format("the cluster rejected the membership change ({})", to_string(status)));
    }
    return false;
}

Result<std::optional<std::uint16_t>> Replacer::poll() {
    if (pending_.empty()) {
        return std::nullopt;
    }
    const std::uint16_t id = pending_.front();
    const Result<bool> is_done = advance(id);
    if (is_done && !*is_done) {
        return std::nullopt;
    }
    pending_.pop_front();
    proposal_.reset();
    if (!is_done) {
        return fail(is_done.error().code, fmt::format("cannot replace replica {}: {}", id, is_done.error().message));
    }
    return id;
}

}  // namespace loyal::lab
