// Hashing, signing, checking and sealing: docs/internals/protocol/model.md counts how often each happens for a block.
#include <benchmark/benchmark.h>

#include "crypto/checksum.h"
#include "crypto/digest.h"
#include "tests/bench/fixture.h"

namespace loyal::bench {
namespace {

void hash(benchmark::State& state) {
    const Bytes data(static_cast<std::size_t>(state.range(0)), 0x5a);
    for (auto _ : state) {
        benchmark::DoNotOptimize(crypto::digest_of("bench", data));
    }
    state.SetBytesProcessed(state.iterations() * state.range(0));
}
BENCHMARK(hash)->Arg(64)->Arg(320)->Arg(4096)->Arg(1 << 20);

void sign_vote(benchmark::State& state) {
    const Fixture fixture;
    const Bytes message = consensus::signed_bytes(fixture.context, consensus::SignDomain::vote,
                                                  consensus::vote_content(consensus::Vote{}));
    for (auto _ : state) {
        benchmark::DoNotOptimize(fixture.primary.sign(message));
    }
}
BENCHMARK(sign_vote);

void verify_vote(benchmark::State& state) {
    const Fixture fixture;
    const Bytes message = consensus::signed_bytes(fixture.context, consensus::SignDomain::vote,
                                                  consensus::vote_content(consensus::Vote{}));
    const auto signature = fixture.primary.sign(message);
    const crypto::Ed25519Verifier verifier;
    for (auto _ : state) {
        if (!verifier.verify(fixture.primary.public_key(), message, signature)) {
            state.SkipWithError("the signature did not verify");
        }
    }
}
BENCHMARK(verify_vote);

void checksummed_record(benchmark::State& state) {
    const Bytes key(key_bytes, 'k');
    const Bytes content(static_cast<std::size_t>(state.range(0)), 'v');
    for (auto _ : state) {
        benchmark::DoNotOptimize(crypto::with_checksum("kv", key, content));
    }
}
BENCHMARK(checksummed_record)->Arg(256)->Arg(4096);

void verify_record(benchmark::State& state) {
    const Bytes key(key_bytes, 'k');
    const Bytes stored = crypto::with_checksum("kv", key, Bytes(static_cast<std::size_t>(state.range(0)), 'v'));
    for (auto _ : state) {
        if (!crypto::verify_checksum("kv", key, stored)) {
            state.SkipWithError("the checksum did not verify");
        }
    }
}
BENCHMARK(verify_record)->Arg(256)->Arg(4096);

}  // namespace
}  // namespace loyal::bench
