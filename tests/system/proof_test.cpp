// Receipts and proofs of state, from a running cluster and checked with the cluster file alone.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/system/cluster.h"
#include "tests/unit/config/format_2.h"

namespace loyal::system_test {
namespace {

using nlohmann::json;
using ::testing::Contains;
using ::testing::HasSubstr;
using ::testing::Not;

// The cluster file alone, away from keys and replicas.
Ran verify(const ClusterOfProcesses& cluster, const std::string& file) {
    const std::string alone = cluster.path("public.toml");
    write_text(alone, read_text(cluster.directory() / "cluster.toml"));
    return run({(program_directory() / "loyal").string(), "verify", file, "--cluster", alone, "-w", "json"});
}
json proof_document(const ClusterOfProcesses& cluster, const std::string& file) {
    const Ran ran = verify(cluster, file);
    EXPECT_EQ(ran.exit, 0) << ran.error;
    return ran.exit == 0 ? json::parse(ran.out) : json();
}

TEST(CliProofEndToEnd, receipts_of_writes_and_reads_verify_despite_a_byzantine_replica) {
    ClusterOfProcesses cluster({"--experiments"});
    cluster.up();
    for (int liar = 0; liar < 4; ++liar) {  // the primary among them
        const std::string id = std::to_string(liar);
        const auto file = [&](const std::string& name) { return cluster.path(name + id); };
        ASSERT_EQ(cluster.loyal({"traitor", id, "lie-to-clients"}).exit, 0);
        const Ran put = cluster.loyal({"put", "k" + id, "v", "--proof", file("put"), "-w", "json"});
        ASSERT_EQ(put.exit, 0) << put.error;
        const json of_put = proof_document(cluster, file("put"));
        EXPECT_EQ(of_put["op"], "put");
        EXPECT_EQ(of_put["key"], "k" + id);
        EXPECT_EQ(of_put["value"], "v");
        EXPECT_EQ(of_put["status"], "ok");
        EXPECT_EQ(of_put["client"]["name"], "default");
        for (const char* field : {"revision", "timestamp", "sequence", "view"}) {
            EXPECT_EQ(of_put[field], json::parse(put.out)[field]) << field;
        }
        EXPECT_EQ(of_put["replicas"].size(), 2U);
        EXPECT_THAT(of_put["replicas"].get<std::vector<int>>(), Not(Contains(liar)));

        const Ran get = cluster.loyal({"get", "k" + id, "--proof", file("get")});
        EXPECT_EQ(get.exit, 0) << get.error;
        EXPECT_EQ(get.out, "v");
        const json of_get = proof_document(cluster, file("get"));
        EXPECT_EQ(of_get["op"], "get");
        EXPECT_EQ(of_get["value"], "v");
        EXPECT_EQ(of_get["item"]["revision"], of_put["revision"]);

        EXPECT_EQ(cluster.loyal({"get", "nobody", "--proof", file("absent")}).exit, 1);
        const json of_absence = proof_document(cluster, file("absent"));
        EXPECT_EQ(of_absence["key"], "nobody");
        EXPECT_TRUE(of_absence["value"].is_null());

        EXPECT_EQ(cluster.loyal({"cas", "k" + id, "other", "x", "--proof", file("cas")}).exit, 1);
        EXPECT_EQ(proof_document(cluster, file("cas"))["status"], "mismatch");
        EXPECT_EQ(cluster.loyal({"del", "k" + id, "--proof", file("del")}).exit, 0);
        EXPECT_EQ(proof_document(cluster, file("del"))["op"], "del");
        ASSERT_EQ(cluster.loyal({"traitor", id, "none"}).exit, 0);
    }
}

TEST(CliProofEndToEnd, verify_rejects_tampered_foreign_and_non_proof_files) {
    ClusterOfProcesses cluster;
    cluster.up();
    const std::string file = cluster.path("a.proof");
    ASSERT_EQ(cluster.loyal({"put", "k", "v", "--proof", file}).exit, 0);
    EXPECT_EQ(verify(cluster, file).exit, 0);
    const std::string good = read_text(file);
    for (std::size_t at = 11; at < good.size(); at += good.size() / 12) {
        std::string bad = good;
        bad[at] = static_cast<char>(bad[at] ^ 1);
        write_text(file, bad);
        EXPECT_EQ(verify(cluster, file).exit, 6) << at;
    }
    write_text(file, "a letter");
    EXPECT_EQ(verify(cluster, file).exit, 2);
    EXPECT_EQ(verify(cluster, cluster.path("nothing")).exit, 2);
    write_text(file, good);
    // Of another cluster it proves nothing.
    ClusterOfProcesses other;
    EXPECT_EQ(verify(other, file).exit, 6);

    // What cannot be proven later is not begun.
    const Ran again = cluster.loyal({"put", "k", "unproven", "--proof", file});
    EXPECT_EQ(again.exit, 2);
    EXPECT_EQ(cluster.get("k"), "v");
    EXPECT_EQ(cluster.loyal({"del", "--prefix", "k", "--proof", cluster.path("b")}).exit, 2);
    EXPECT_EQ(cluster.loyal({"get", "--prefix", "k", "--proof", cluster.path("b")}).exit, 2);
}

TEST(CliProofEndToEnd, with_the_older_state_format_2_single_key_proofs_verify_and_range_proofs_are_refused) {
    for (const char* model : {"byzantine", "crash"}) {
        const bool crash = std::string(model) == "crash";
        ClusterOfProcesses cluster(
            {"--fault-model", model, "--replicas", crash ? "3" : "4", "--experiments", "--checkpoint-interval", "32"});
        config::test::rewrite_as_format_2(cluster.directory());
        cluster.up();
        const Ran range = cluster.loyal({"get", "--prefix", "k", "--proof-state", cluster.path("range")});
        EXPECT_EQ(range.exit, 2);
        EXPECT_THAT(range.error, HasSubstr("loyal members set state_format=3"));
        const Ran current = cluster.loyal({"get", "k", "--proof-state", cluster.path("current")});
        EXPECT_EQ(current.exit, 2);
        EXPECT_THAT(current.error, HasSubstr("--checkpoint"));
        const Ran early = cluster.loyal({"get", "k", "--proof-state", cluster.path("early"), "--checkpoint"});
        EXPECT_EQ(early.exit, 3) << early.error;
        EXPECT_THAT(early.error, HasSubstr("checkpoint"));
        ASSERT_EQ(cluster.loyal({"put", "k", "v"}).exit, 0);
        if (!crash) {
            ASSERT_EQ(cluster.loyal({"traitor", "0", "lie-to-clients"}).exit, 0);
        }
        int next = 0;
        const auto file = [&] { return cluster.path("state" + std::to_string(next)); };
        ASSERT_TRUE(eventually(
            [&] {
                ++next;
                (void)cluster.loyal({"put", "other", std::to_string(next)});
                return cluster.loyal({"get", "k", "--proof-state", file(), "--checkpoint"}).exit == 0;
            },
            std::chrono::seconds(60)));
        const json present = proof_document(cluster, file());
        EXPECT_EQ(present["kind"], "state");
        EXPECT_EQ(present["value"], "v");
        EXPECT_EQ(present["sequence"].get<int>() % 32, 0);
        EXPECT_EQ(present["replicas"].size(), crash ? 1U : 3U);

        const std::string absent = cluster.path("absent");
        const Ran none = cluster.loyal({"get", "nobody", "--proof-state", absent, "--checkpoint", "-w", "json"});
        EXPECT_EQ(none.exit, 1) << none.error;
        EXPECT_EQ(json::parse(none.out)["path"], "checkpoint");
        EXPECT_GE(json::parse(none.out)["state"]["age_ms"].get<int>(), 0);
        EXPECT_TRUE(proof_document(cluster, absent)["value"].is_null());
        std::string bad = read_text(absent);
        bad[bad.size() / 2] = static_cast<char>(bad[bad.size() / 2] ^ 1);
        write_text(absent, bad);
        EXPECT_EQ(verify(cluster, absent).exit, 6);
    }
}

// Runs `get WORDS... --proof-state` as `client`, and returns what `loyal verify` finds in the file.
json proven_state(const ClusterOfProcesses& cluster, const std::string& client, std::vector<std::string> words,
                  int exit = 0) {
    const std::string file = cluster.path("state.proof");
    std::filesystem::remove(file);
    words.insert(words.begin(), {"--as", client, "get", "--proof-state", file, "-w", "json"});
    const Ran ran = cluster.loyal(words);
    EXPECT_EQ(ran.exit, exit) << ran.error;
    json document = proof_document(cluster, file);
    if (ran.exit == exit) {
        document["printed"] = json::parse(ran.out);
        document["names_carol"] = read_text(file).find("carol") != std::string::npos;
    }
    return document;
}

void check_proofs_of_format_3(const ClusterOfProcesses& cluster, std::size_t gap_signers) {
    json key = proven_state(cluster, "bob", {"bob/1001"});
    EXPECT_EQ(key["value"], "value 1001");
    EXPECT_EQ(key["state_format"], 3);
    EXPECT_TRUE(key["gap_replicas"].empty());
    EXPECT_TRUE(proven_state(cluster, "bob", {"bob/1002"}, 1)["value"].is_null()) << "a tombstone";
    for (const std::string client : {"default", "bob"}) {
        SCOPED_TRACE(client);
        json absent = proven_state(cluster, client, {"bob/nothing", "--checkpoint", "--boundary-keys"}, 1);
        json all = proven_state(cluster, client, {"--prefix", "bob/", "--checkpoint", "--boundary-keys"});
        EXPECT_TRUE(absent["value"].is_null());
        EXPECT_EQ(all["count"], 2'099);
        EXPECT_EQ(all["printed"]["items"].size(), 2'099U);
        EXPECT_EQ(all["items"][2'098]["value"], "value 3099");
        for (json* document : {&absent, &all}) {
            EXPECT_EQ((*document)["names_carol"], client == "default");
            EXPECT_EQ((*document)["gap_replicas"].size() >= gap_signers, client == "bob");
        }
    }
    json closed = proven_state(cluster, "default", {"--prefix", "bob/", "--checkpoint"});
    EXPECT_EQ(closed["count"], 2'099);
    EXPECT_EQ(closed["names_carol"], false);
    json last = proven_state(cluster, "bob", {"bob/", "--to", "bob/3", "--reverse", "--limit", "1500"});
    EXPECT_EQ(last["key"], "bob/1500");
    EXPECT_EQ(last["count"], 1'500);
    EXPECT_EQ(last["printed"]["items"][0]["key"], "bob/2999");
    EXPECT_EQ(last["printed"]["more"], true);
    EXPECT_EQ(cluster.loyal({"--as", "bob", "get", "--prefix", "b", "--proof-state", cluster.path("no")}).exit, 5);
}

TEST(CliProofEndToEnd, inclusion_absence_and_range_proofs_verify_with_the_default_state_format) {
    for (const bool crash : {false, true}) {
        SCOPED_TRACE(crash ? "crash" : "byzantine");
        ClusterOfProcesses cluster({"--fault-model", crash ? "crash" : "byzantine", "--replicas", crash ? "3" : "4",
                                    "--experiments", "--checkpoint-interval", "32"});
        cluster.up();
        ASSERT_EQ(cluster.loyal({"auth", "add-client", "bob", "--rights", "rw", "--prefix", "bob/"}).exit, 0);
        std::string records = "alice/1\tsecret\ncarol/1\tsecret\n", filler;
        for (int i = 1'000; i < 3'100; ++i) {  // three pages
            records += "bob/" + std::to_string(i) + "\tvalue " + std::to_string(i) + "\n";
        }
        ASSERT_EQ(cluster.loyal({"import", "-"}, records).exit, 0);
        ASSERT_EQ(cluster.loyal({"del", "bob/1002"}).exit, 0);
        for (int i = 0; i < 100; ++i) {  // The second checkpoint from now makes the first one stable.
            filler += "put other " + std::to_string(i) + "\n";
        }
        ASSERT_EQ(cluster.loyal({"shell"}, filler).exit, 0);
        if (!crash) {
            // The gaps are then signed in a later epoch than the checkpoint's certificate.
            ASSERT_EQ(cluster.loyal({"members", "set", "history_revisions=500000"}).exit, 0);
            ASSERT_EQ(cluster.loyal({"traitor", "0", "lie-to-clients"}).exit, 0);
        }
        check_proofs_of_format_3(cluster, crash ? 1 : 2);
    }
}

TEST(CliProofEndToEnd, a_receipt_has_one_signature_in_the_crash_fault_model) {
    ClusterOfProcesses cluster({"--fault-model", "crash", "--replicas", "3"});
    cluster.up();
    const std::string file = cluster.path("a.proof");
    ASSERT_EQ(cluster.loyal({"put", "k", "v", "--proof", file}).exit, 0);
    const json document = proof_document(cluster, file);
    EXPECT_EQ(document["value"], "v");
    EXPECT_EQ(document["replicas"].size(), 1U);
}

}  // namespace
}  // namespace loyal::system_test
