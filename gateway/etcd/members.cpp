#include "gateway/etcd/members.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <utility>

#include "base/big_endian.h"
#include "gateway/transport/authority.h"

namespace loyal::gateway {

namespace {

etcd::Member member_at(const std::string& url, std::uint64_t id, const std::string& name) {
    etcd::Member member;
    member.set_id(id);
    member.set_name(name);
    member.add_peerurls(url);
    member.add_clienturls(url);
    return member;
}

// The ID depends only on the cluster and the URL, so all gateways agree on it.
Result<etcd::Member> parse_member(const crypto::Digest& cluster_id, const std::string& url) {
    const bool has_scheme = url.starts_with("http://") || url.starts_with("https://");
    const std::string address = has_scheme ? url.substr(url.find("//") + 2) : "";
    if (const auto parts = parse_authority(address); !parts || parts->port.empty()) {
        return fail(Errc::invalid_argument,
                    fmt::format("--gateway-urls: {:?} is not of the form http://HOST:PORT or https://HOST:PORT", url));
    }
    const crypto::Digest hash = crypto::Hasher("etcd-member").update(cluster_id.view()).update(view_of(url)).finish();
    return member_at(url, read_big_endian<std::uint64_t>(hash.view()), address);
}

}  // namespace

Result<Members> Members::of(const crypto::Digest& cluster_id, const std::string& own_url,
                            const std::vector<std::string>& urls) {
    Members members;
    members.own_id_ = read_big_endian<std::uint64_t>(cluster_id.view().subspan(8));
    members.own_url_ = own_url.empty() && urls.size() == 1 ? urls.front() : own_url;
    for (const std::string& url : urls) {
        etcd::Member member = TRY(parse_member(cluster_id, url));
        if (std::ranges::count(urls, url) > 1) {
            return fail(Errc::invalid_argument, "--gateway-urls: " + url + " is listed twice");
        }
        members.own_id_ = url == members.own_url_ ? member.id() : members.own_id_;
        members.group_.push_back(std::move(member));
    }
    if (!urls.empty() && !std::ranges::contains(urls, members.own_url_)) {
        return fail(Errc::invalid_argument,
                    "--gateway-urls must include this gateway; pass its entry in that list as --advertise-url");
    }
    return members;
}

void Members::list(const std::string& used_url, etcd::MemberListResponse& response) {
    response.mutable_members()->Add(group_.begin(), group_.end());
    if (!group_.empty()) {
        return;
    }
    *response.add_members() = member_at(own_url_.empty() ? used_url : own_url_, own_id_, "loyal-gateway");
    if (!std::exchange(has_warned_, true)) {
        spdlog::warn("event=single_member_listed why={:?}",
                     "a client requested the member list, which names only this gateway. If the client synchronizes "
                     "its endpoints, it will not fail over to other gateways. List all gateways with --gateway-urls, "
                     "even if there is only one");
    }
}

}  // namespace loyal::gateway
