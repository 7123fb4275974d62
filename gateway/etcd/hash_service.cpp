// Implements etcd's Hash and HashKV methods, which operators use to check that endpoints serve the same data. The hash
// covers the keys, values and metadata at one revision. It can be compared between gateways, but not with etcd's.
#include "base/big_endian.h"
#include "client/recipes/range_reader.h"
#include "crypto/canonical.h"
#include "gateway/etcd/services.h"

namespace loyal::gateway {

namespace {

// Reads the store one page at a time.
struct StoreHash {
    Backend& backend;
    CallPtr call;
    std::shared_ptr<client::RangeReader> reader;
    etcd::HashResponse response;
    crypto::Digest digest{};

    void read() && {
        const auto pages = reader;
        pages->next(backend.back<client::ReadResult>(std::move(*this)));
    }
    void operator()(const client::ReadResult& page) {
        if (!backend.goes_on(*call, client::answer_to(page))) {
            return;
        }
        for (const kvstore::Item& item : page.range.items) {
            crypto::CanonicalWriter entry(item.key.size() + item.value.size() + 128);
            entry.digest(digest).sized(item.key).sized(item.value).number(item.created.value);
            entry.number(item.revision.value).number(item.version).number(item.lease.value);
            digest = crypto::digest_of("etcd-hash", entry.take());
        }
        if (!reader->is_done()) {
            return std::move(*this).read();
        }
        response.set_hash(read_big_endian<std::uint32_t>(crypto::digest_of("etcd-hash", digest.view()).view()));
        backend.finish(*call, response);
    }
};

}  // namespace

// A read from before the first change yields the current revision and, if it fails, the compaction revision.
Reply<void> serve_hash(Backend& backend, const CallPtr& call, const etcd::HashRequest& request) {
    auto done = [&backend, call, wanted = request.revision()](const client::ReadResult& read) {
        const auto answer = client::answer_to(read);
        if (read.status != kvstore::Status::compacted && !backend.goes_on(*call, answer)) {
            return;
        }
        auto response = backend.response_at<etcd::HashResponse>(read.revision);
        response.set_compact_revision(answer ? -1 : outer(answer.error().revision));
        response.set_hash_revision(wanted > 0 ? wanted : outer(read.revision));
        etcd::RangeRequest everything;
        everything.set_key(std::string(1, 0));
        everything.set_range_end(everything.key());
        everything.set_revision(response.hash_revision());
        client::CallOptions options = Backend::options_of(*call);
        options.raw_values = true;  // The hash must not depend on the gateway's keyring.
        auto reader = std::make_shared<client::RangeReader>(backend.client(), *translate(everything), options);
        StoreHash{backend, call, std::move(reader), std::move(response)}.read();
    };
    backend.start(Backend::Access::read, call, {0, limits::range_bytes_max / 2}, [&backend, call, done] {
        backend.client().read(kvstore::Range{.begin = {0}, .count_only = true, .at = consensus::Hlc()},
                              backend.back<client::ReadResult>(done), Backend::options_of(*call));
    });
    return {};
}

}  // namespace loyal::gateway
