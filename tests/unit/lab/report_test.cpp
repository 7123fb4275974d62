// The page: everything that the record has is in it, nothing that the record has can break it, and it stays small.
#include "lab/report/report.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>
#include <boost/algorithm/string/replace.hpp>
#include <nlohmann/json.hpp>

#include "lab/report/fault_strips.h"
#include "lab/report/model.h"
#include "lab/report/play.h"
#include "lab/report/text.h"
#include "lab/verdict/evidence_words.h"
#include "lab/verdict/moments.h"
#include "tests/unit/lab/sample_runs.h"

namespace loyal::lab {
namespace {

using Json = nlohmann::ordered_json;
using testing::HasSubstr;
using testing::Not;

std::vector<std::string> statements_in(const consensus::Evidence& evidence) {
    return describe_evidence(evidence, 0, 0).statements;
}

std::string page_of(const Run& run) {
    return render_report({run});
}

std::size_t count_of(const std::string& text, const std::string& part) {
    std::size_t count = 0;
    for (std::size_t at = text.find(part); at != std::string::npos; at = text.find(part, at + part.size())) {
        ++count;
    }
    return count;
}

std::string between(const std::string& text, const std::string& from, const std::string& to) {
    const std::size_t begin = text.find(from);
    EXPECT_NE(begin, std::string::npos) << from;
    const std::size_t end = text.find(to, begin + from.size());
    EXPECT_NE(end, std::string::npos) << to;
    return text.substr(begin + from.size(), end - begin - from.size());
}

// What the page's script will read.
Json data_of(const std::string& page) {
    return Json::parse(between(page, R"(<script type="application/json" id="data">)", "</script>"));
}

Json timeline_of(const Run& run) {
    return timeline_model(run.record, run.scenario, run.verdict);
}

// ---- What has to be there

TEST(LabHtmlReport, the_run_timeline_has_one_row_per_replica_with_its_roles_views_and_faults) {
    const Json lanes = data_of(page_of(equivocating_primary()))[0]["timeline"]["lanes"];
    ASSERT_EQ(lanes.size(), 4U);
    for (std::size_t id = 0; id < 4; ++id) {
        EXPECT_EQ(lanes[id]["id"], id);
        EXPECT_EQ(lanes[id]["traitor"], id == 0);
        ASSERT_EQ(lanes[id]["segments"].size(), 2U) << "one before and one after the view change";
        EXPECT_EQ(lanes[id]["segments"][0]["from"], 0.0);
        EXPECT_EQ(lanes[id]["segments"][1]["from"], 2.312) << "when the runner noted the view, not the next sample";
        EXPECT_EQ(lanes[id]["segments"][0]["state"], id == 0 ? "primary" : "backup");
        EXPECT_EQ(lanes[id]["segments"][1]["state"], id == 1 ? "primary" : "backup");
        EXPECT_EQ(lanes[id]["segments"][1]["view"], 1);
    }
    ASSERT_EQ(lanes[0]["faults"].size(), 1U);
    EXPECT_EQ(lanes[0]["faults"][0]["text"], "byzantine equivocate");
    EXPECT_EQ(lanes[0]["faults"][0]["from"], 1.503) << "when it was injected, not when the next sample told";
    EXPECT_EQ(lanes[0]["faults"][0]["to"], 5.501);
    EXPECT_EQ(lanes[0]["faults"][0]["lie"], true);
    EXPECT_TRUE(lanes[1]["faults"].empty());
}

TEST(LabHtmlReport, shows_a_dead_replica_as_down_from_its_crash_to_its_restart) {
    const Json segments = timeline_of(crash_and_flapping())["lanes"][0]["segments"];
    const auto down =
        std::find_if(segments.begin(), segments.end(), [](const Json& s) { return s["state"] == "down"; });
    ASSERT_NE(down, segments.end());
    EXPECT_EQ((*down)["from"], 2.0);
    EXPECT_DOUBLE_EQ((*down)["to"], 4.1);
}

TEST(LabHtmlReport, every_event_of_a_scenario_run_is_numbered_in_both_the_event_list_and_the_timeline_chart) {
    for (const lab::Run& run : {equivocating_primary(), lie_among_crash_tolerant(), crash_and_flapping()}) {
        const std::string page = page_of(run);
        const Json marks = data_of(page)[0]["timeline"]["marks"];
        std::size_t expected = 0;
        for (const Event& event : run.record.events) {
            expected += event.kind == Event::Kind::phase ? 0 : 1;
        }
        EXPECT_EQ(marks.size(), expected);
        for (std::size_t i = 0; i < marks.size(); ++i) {
            const std::string row =
                fmt::format("<tr class=\"{}\"><td>{}</td>", marks[i]["kind"].get<std::string>(), i + 1);
            EXPECT_THAT(page, HasSubstr(row));
            EXPECT_THAT(page, HasSubstr(html(marks[i]["text"].get<std::string>())));
        }
    }
}

TEST(LabHtmlReport, the_run_timeline_shows_each_network_cut_on_the_row_of_the_sending_replica_for_its_duration) {
    const Json lanes = timeline_of(crash_and_flapping())["lanes"];
    ASSERT_EQ(lanes[1]["faults"].size(), 6U);
    EXPECT_EQ(lanes[1]["faults"][0]["text"], "cut to 3");
    EXPECT_EQ(lanes[1]["faults"][0]["from"], 2.4);
    EXPECT_EQ(lanes[1]["faults"][0]["to"], 2.5);
    EXPECT_EQ(lanes[2]["faults"].size(), 6U);
    EXPECT_TRUE(lanes[3]["faults"].empty());
}

TEST(LabHtmlReport, shows_evidence_with_both_conflicting_messages_its_id_and_its_verification_status) {
    lab::Run run = equivocating_primary();
    const std::string page = page_of(run);
    EXPECT_THAT(page, HasSubstr("E1 against replica 0"));
    EXPECT_THAT(page, HasSubstr("Statement A"));
    EXPECT_THAT(page, HasSubstr("block 9f3a12cd"));
    EXPECT_THAT(page, HasSubstr("Statement B"));
    EXPECT_THAT(page, HasSubstr("block 77bc90ef"));
    EXPECT_THAT(page, HasSubstr(run.record.evidence[0].id));
    EXPECT_THAT(page, HasSubstr("✓ verified offline"));
    run.record.evidence[0].verified = false;
    EXPECT_THAT(page_of(run), HasSubstr("✗ not verified"));
}

TEST(LabHtmlReport, shows_conflicting_messages_from_the_trace_if_the_evidence_includes_none) {
    lab::Run run = equivocating_primary();
    run.record.evidence[0].statements.clear();
    const std::string page = page_of(run);
    EXPECT_THAT(page, HasSubstr("to replica 1: PROPOSE in view 0, height 57, 9f3a12cd"));
    EXPECT_THAT(page, HasSubstr("to replica 3: PROPOSE in view 0, height 57, 77bc90ef"));
}

TEST(LabHtmlReport, misbehavior_evidence_with_only_one_message_is_shown_without_the_labels_used_for_conflicting_pairs) {
    lab::Run run = equivocating_primary();
    run.record.messages.clear();
    run.record.evidence[0].statements = {"a new view without votes"};
    const std::string page = page_of(run);
    EXPECT_THAT(page, HasSubstr("<b>Statement</b><code>a new view without votes</code>"));
    EXPECT_THAT(page, Not(HasSubstr("Statement A")));
}

TEST(LabEvidenceDescription, the_description_shows_how_two_conflicting_proposals_or_votes_differ) {
    consensus::Block one, other;
    one.header.view = other.header.view = consensus::View(3);
    one.header.height = other.header.height = consensus::Height(57);
    one.header.envelopes = 2;
    other.header.envelopes = 1;
    const auto proposals = statements_in(consensus::evidence_of_proposals(consensus::ReplicaIndex(3), one, other));
    ASSERT_EQ(proposals.size(), 2U);
    for (const std::string& words : proposals) {
        EXPECT_THAT(words, HasSubstr("proposal: view 3, height 57, parent block 00000000…"));
    }
    EXPECT_NE(proposals[0], proposals[1]);

    consensus::Vote vote;
    vote.view = consensus::View(3);
    vote.prep.height = consensus::Height(57);
    consensus::Vote further = vote;
    further.prep.height = consensus::Height(58);
    const auto votes = statements_in(consensus::evidence_of_votes(vote, further, {}));
    ASSERT_EQ(votes.size(), 2U);
    EXPECT_THAT(votes[0] + votes[1], HasSubstr("vote in view 3: prepare height 57"));
    EXPECT_THAT(votes[0] + votes[1], HasSubstr("vote in view 3: prepare height 58"));
}

TEST(LabEvidenceDescription, undecodable_evidence_has_no_description) {
    consensus::Evidence evidence;
    EXPECT_TRUE(statements_in(evidence).empty());
    evidence.kind = consensus::EvidenceKind::two_votes;
    evidence.first = evidence.second = bytes_of("no vote at all");
    EXPECT_TRUE(statements_in(evidence).empty());
}

TEST(LabHtmlReport, explains_why_a_byzantine_replica_left_no_evidence) {
    lab::Run run = equivocating_primary();
    run.record.evidence.clear();
    run.verdict.evidence.clear();
    EXPECT_THAT(page_of(run), HasSubstr("Silence, slowness and wrong clocks prove nothing"));
}

TEST(LabHtmlReport, shows_the_height_and_replicas_of_an_agreement_violation) {
    const std::string page = page_of(lie_among_crash_tolerant());
    EXPECT_THAT(page, HasSubstr("Where: height 57, replicas 1 and 2"));
    EXPECT_THAT(page, HasSubstr("57 ◀ here"));
    const std::string row = between(page, "57 ◀ here", "</tr>");
    EXPECT_EQ(count_of(row, "<b>A</b>"), 2U);
    EXPECT_EQ(count_of(row, "<b>B</b>"), 1U) << "replica 2 has another state";
    EXPECT_EQ(count_of(between(page, ">56</th>", "</tr>"), "<b>A</b>"), 3U) << "equal one height before";
}

TEST(LabHtmlReport, draws_the_operations_that_violate_linearizability) {
    const Json histories = data_of(page_of(lie_among_crash_tolerant()))[0]["histories"];
    ASSERT_EQ(histories.size(), 2U);
    EXPECT_TRUE(histories[0].is_null()) << "the first violation names no operations";
    const Json& operations = histories[1]["operations"];
    ASSERT_EQ(operations.size(), 5U);
    EXPECT_EQ(operations[3]["op"], "get");
    EXPECT_EQ(operations[3]["out"], "blue");
    EXPECT_EQ(operations[3]["call"], 1.62);
    EXPECT_TRUE(operations[4]["ret"].is_null()) << "never answered";
}

TEST(LabHtmlReport, the_run_timeline_marks_the_longest_outage_and_the_recovery_period) {
    const lab::Run run = equivocating_primary();
    const Json timeline = timeline_of(run);
    EXPECT_NEAR(timeline["gap"]["from"].get<double>(), run.verdict.gap_from_s, 1e-3);
    EXPECT_NEAR(timeline["gap"]["to"].get<double>(), run.verdict.gap_from_s + run.verdict.longest_gap_s, 1e-3);
    EXPECT_EQ(timeline["recovery"]["from"], 5.5);
    EXPECT_NEAR(timeline["recovery"]["to"].get<double>(), 5.511, 1e-9);
}

TEST(LabHtmlReport, the_throughput_chart_accounts_for_every_completed_failed_or_indeterminate_operation) {
    const lab::Run run = equivocating_primary();
    const Json series = timeline_of(run)["series"];
    double answered = 0;
    std::uint64_t missed = 0;
    const double width = series["bucket"].get<double>();
    for (std::size_t i = 0; i < series["rate"].size(); ++i) {
        answered += series["rate"][i].get<double>() * width;
        missed += series["unknown"][i].get<std::uint64_t>() + series["failed"][i].get<std::uint64_t>();
    }
    EXPECT_NEAR(answered, static_cast<double>(run.verdict.ops), 1.0);
    EXPECT_EQ(answered + static_cast<double>(missed), static_cast<double>(run.record.operations.size()));
}

TEST(LabHtmlReport, the_html_report_shows_the_variants_of_a_fault_scenario_side_by_side) {
    lab::Run byzantine = equivocating_primary();
    byzantine.scenario.variant = "byzantine";
    const std::string page = render_report({lie_among_crash_tolerant(), byzantine});
    EXPECT_THAT(page, HasSubstr("<a href=\"#run-0\">crash</a>"));
    EXPECT_THAT(page, HasSubstr("<a href=\"#run-1\">byzantine</a>"));
    EXPECT_EQ(data_of(page).size(), 2U);
    EXPECT_EQ(count_of(page, "class=\"chart timeline\""), 2U);
}

TEST(LabHtmlReport, the_heading_shows_the_worst_verdict_of_all_runs) {
    lab::Run good = equivocating_primary();
    lab::Run open = good;
    open.verdict.outcome = Outcome::inconclusive;
    lab::Run bad = good;
    bad.verdict.outcome = Outcome::violated;
    const auto badge = [](const std::vector<lab::Run>& runs) { return between(render_report(runs), "<h1>", "</h1>"); };
    EXPECT_THAT(badge({good, good}), HasSubstr("as expected"));
    EXPECT_THAT(badge({good, open, good}), HasSubstr("inconclusive"));
    EXPECT_THAT(badge({open, bad, good}), HasSubstr("not as expected"));
    EXPECT_THAT(badge({bad, open}), HasSubstr("not as expected"));
}

// ---- The player

// What the script of the page within the page will read.
Json chapter_in(const std::string& page) {
    std::string inner = between(page, "srcdoc='", "'></iframe>");
    for (const auto& [entity, text] : {std::pair("&lt;", "<"), {"&#39;", "'"}, {"&amp;", "&"}}) {
        boost::replace_all(inner, entity, text);
    }
    return data_of(inner)["chapters"][0];
}

TEST(LabHtmlReport, begins_with_a_replay_viewer_that_includes_every_scenario_variant) {
    const std::string page = render_report({equivocating_primary(), lie_among_crash_tolerant()});
    EXPECT_LT(page.find("<iframe"), page.find("<p class=\"story\">"));
    const Json runs = chapter_in(page)["runs"];
    ASSERT_EQ(runs.size(), 2U);
    EXPECT_TRUE(runs[0]["breach"].is_null());
    EXPECT_EQ(runs[1]["breach"]["property"], "agreement") << "before one whose time is not known";
}

TEST(LabReplayViewer, the_replay_viewer_shows_dropped_messages_and_client_messages_but_no_heartbeats) {
    const Json play = play_of(equivocating_primary());
    std::size_t lost = 0, of_clients = 0;
    for (const Json& message : play["messages"]) {
        EXPECT_NE(message["kind"], "HEARTBEAT");
        lost += message["r"].is_null() ? 1 : 0;
        of_clients += message["from"] == 1000 ? 1 : 0;
    }
    EXPECT_EQ(lost, 3U);
    EXPECT_GT(of_clients, 0U);
}

TEST(LabTracedVoteParser, block_hashes_are_parsed_from_a_traced_vote_with_or_without_the_block_keyword) {
    for (const char* detail :
         {"prepare 12 4fd0a81c, commit 11 07ab33e0", "prepare 12 block 4fd0a81c, commit 11 block 07ab33e0"}) {
        const Claim claim = claim_of({0, 0, 0, 1, "VOTE", 0, 12, detail});
        EXPECT_EQ(std::tuple(claim.block, claim.commit_height, claim.commit_block),
                  std::tuple("4fd0a81c", 11U, "07ab33e0"));
    }
    EXPECT_EQ(claim_of({0, 0, 1000, 1, "READ", 0, 0, "deadbeef"}).block, "") << "a key is no block";
}

// A proposal a millisecond, for five seconds.
Record busy() {
    Record record;
    record.n = 4;
    for (int i = 0; i < 5000; ++i) {
        record.messages.push_back({i * 0.001, i * 0.001 + 0.0002, 0, static_cast<std::uint16_t>(1 + i % 3), "PROPOSE",
                                   0, static_cast<std::uint64_t>(i / 3), fmt::format("{:08x}", i / 3)});
    }
    return record;
}

bool has_message_at(const Record& record, double at_s) {
    return std::ranges::any_of(record.messages,
                               [at_s](const Message& each) { return std::abs(each.sent_s - at_s) < 1e-6; });
}

TEST(LabTraceTrimming, a_long_message_trace_is_trimmed_to_the_messages_around_faults_and_violations) {
    Record record = busy();
    record.events = {{0.5, Event::Kind::inject, {}, "harmless"}, {1.5, Event::Kind::inject, {}, "lossy"}};
    record.messages[2200].received_s.reset();
    record.messages[3001].detail = "00000007";
    Verdict verdict;
    verdict.violations = {{Property::linearizable, "stale", {}, {}, {}, {}, 4.0005}};
    keep_notable_moments(record, verdict);
    for (const double at_s : {0.499, 0.51, 1.51, 2.2, 3.0, 3.001, 3.99}) {
        EXPECT_TRUE(has_message_at(record, at_s)) << at_s;
    }
    EXPECT_LT(record.messages.size(), 500U);
    double skipped = 0;
    for (const Fact& fact : record.facts) {
        skipped += fact.what == "skip" ? number_in(fact, "messages") : 0;
    }
    EXPECT_EQ(skipped, static_cast<double>(5000 - record.messages.size()));
    EXPECT_EQ(record.messages_left_out, 5000 - record.messages.size());
}

TEST(LabTraceTrimming, a_short_message_trace_keeps_all_messages_except_duplicates) {
    Record record = busy();
    record.messages.resize(30);
    record.messages.push_back(record.messages.back());
    keep_notable_moments(record, {});
    EXPECT_EQ(record.messages.size(), 30U);
    EXPECT_TRUE(record.facts.empty());
}

// ---- Hostile bytes

// Every text of a record, scenario and verdict.
Run filled_with(const std::string& bytes) {
    lab::Run run = lie_among_crash_tolerant();
    run.scenario.name = run.scenario.title = run.scenario.paragraph = run.scenario.variant = bytes;
    run.scenario.steps[0].text = bytes;
    Record& record = run.record;
    record.fault_model = bytes;
    for (Sample& sample : record.samples) {
        sample.role = sample.digest = sample.fault = bytes;
    }
    for (Event& event : record.events) {
        event.text = bytes;
    }
    for (Operation& operation : record.operations) {
        operation.op = operation.key = bytes;
        operation.value = operation.expect = operation.out = bytes;
    }
    for (auto& [height, said] : record.digests) {
        said[1] = bytes;
    }
    record.messages = {{0.1, 0.2, 0, 1, bytes, 0, 1, bytes, bytes}};
    record.facts = {{{"told", 1000, {{"value", bytes}}}, 0.1}};
    record.evidence = {{0.1, 1, 0, bytes, bytes, bytes, {bytes, bytes}, true}};
    record.failures = {bytes};
    run.verdict.expected = run.verdict.waits_for = bytes;
    run.verdict.reasons = {bytes};
    run.verdict.evidence = record.evidence;
    for (Violation& violation : run.verdict.violations) {
        violation.text = bytes;
        violation.key = bytes;
    }
    return run;
}

// Elements, whatever their content.
std::size_t tags_of(const std::string& page) {
    return count_of(page, "<");
}

TEST(LabHtmlReportEscaping, html_markup_in_any_text_field_is_escaped) {
    const std::string hostile = "</script><script>alert(1)</script><img src=x onerror=alert(2)>&amp;\"'--><!--";
    const std::string harmless = "plain";
    const std::string page = render_report({filled_with(hostile), filled_with(hostile)});
    const std::string plain = render_report({filled_with(harmless), filled_with(harmless)});
    EXPECT_THAT(page, Not(HasSubstr("<script>alert")));
    EXPECT_THAT(page, Not(HasSubstr("<img")));
    EXPECT_THAT(page, HasSubstr("&lt;/script&gt;"));
    EXPECT_EQ(count_of(page, "</script>"), 2U) << "the data's and the script's own";
    EXPECT_EQ(tags_of(page), tags_of(plain)) << "no text made an element";
    const Json data = data_of(page);
    EXPECT_EQ(data[0]["timeline"]["marks"][1]["text"], hostile) << "and the script still reads what was there";
    EXPECT_EQ(chapter_in(page)["title"], hostile) << "so does the player's";
}

TEST(LabHtmlReportEscaping, non_printable_bytes_are_shown_as_hex_escapes) {
    const std::string bytes("\xff\xfe\x00\x01\x80key", 8);
    const std::string page = page_of(filled_with(bytes));
    EXPECT_THAT(page, HasSubstr("\\xff\\xfe\\x00\\x01\\x80key"));
    EXPECT_EQ(page.find('\0'), std::string::npos);
    EXPECT_FALSE(data_of(page).is_discarded());
}

TEST(LabHtmlReportEscaping, template_placeholders_in_user_text_are_not_expanded) {
    const std::string page = page_of(filled_with("@SCRIPT@ @DATA@ @BODY@"));
    EXPECT_THAT(page, HasSubstr("<code>@SCRIPT@ @DATA@ @BODY@</code>"));
    EXPECT_EQ(count_of(page, "class Timeline {"), 1U);
}

RC_GTEST_PROP(LabHtmlReportEscaping, arbitrary_bytes_cannot_inject_scripts_or_invalid_utf8,
              (const std::string& bytes)) {
    const std::string page = page_of(filled_with(bytes));
    RC_ASSERT(tags_of(page) >= 100U);
    RC_ASSERT(count_of(page, "</script>") == 2U);
    RC_ASSERT(count_of(page, "<script") == 2U);
    RC_ASSERT(page.find('\0') == std::string::npos);
    RC_ASSERT(data_of(page).size() == 1U);  // throws for what is no JSON
    (void)Json(page).dump();                // throws for what is no UTF-8
}

// ---- The page as a whole

TEST(LabHtmlReport, rendering_the_same_scenario_runs_twice_gives_identical_html) {
    EXPECT_EQ(page_of(equivocating_primary()), page_of(equivocating_primary()));
    EXPECT_NE(page_of(equivocating_primary()), page_of(crash_and_flapping()));
}

TEST(LabHtmlReport, the_html_report_loads_no_external_resources) {
    const std::string page = page_of(equivocating_primary());
    EXPECT_THAT(page, HasSubstr("default-src 'none'"));
    EXPECT_THAT(page, Not(HasSubstr("https://")));
    EXPECT_EQ(count_of(page, "http://"), 2U) << "in each script the name of SVG's name space, which nobody fetches";
    for (const char* reference : {" src=", "<link", "@import", "url(\""}) {
        EXPECT_THAT(page, Not(HasSubstr(reference)));
    }
}

TEST(LabHtmlReport, an_empty_run_still_renders_a_page) {
    const std::string page = page_of(empty_run());
    EXPECT_THAT(page, HasSubstr("</html>"));
    EXPECT_THAT(page, HasSubstr("No operation completed"));
    const Json timeline = data_of(page)[0]["timeline"];
    EXPECT_TRUE(timeline["lanes"].empty());
    EXPECT_EQ(timeline["series"]["rate"].size(), timeline["series"]["p50"].size());
    EXPECT_GT(timeline["end"].get<double>(), 0.0);
}

TEST(LabHtmlReport, the_html_report_of_a_huge_run_has_a_bounded_size_and_still_shows_latency_spikes) {
    lab::Run run = equivocating_primary();
    Record& record = run.record;
    record.end_s = record.load_until_s = 3600;
    for (int i = 0; i < 200'000; ++i) {
        const std::uint64_t at = record.start_ns + static_cast<std::uint64_t>(i) * 18'000'000;
        record.operations.push_back({1,
                                     "put",
                                     "k",
                                     "v",
                                     {},
                                     {},
                                     {},
                                     Operation::Status::ok,
                                     at,
                                     at + (i == 123'456 ? 777'000'000U : 1'000'000U)});
    }
    for (int i = 0; i < 40'000; ++i) {
        const double at_s = 8.5 + i * 0.08;
        record.samples.push_back({at_s,
                                  static_cast<std::uint16_t>(i % 4),
                                  i % 20 != 4,
                                  i % 8 < 4 ? "backup" : "primary",
                                  static_cast<std::uint64_t>(i),
                                  0,
                                  "d",
                                  i % 3 == 0 ? "none" : "slow",
                                  {{1, i == 20'000 ? 99.0 : 0.5}}});
        record.events.push_back({at_s, Event::Kind::note, {}, "note"});
        record.messages.push_back({at_s, {}, 0, 1, "VOTE", 1, 1, ""});
    }
    record.events.push_back({3300, Event::Kind::violation, 2, "the one that counts"});
    for (int i = 0; i < 5'000; ++i) {
        record.evidence.push_back(record.evidence.front());
        run.verdict.violations.push_back(
            {Property::durable, "lost", {}, "k", {}, std::vector<std::size_t>(5'000, 1), {}});
    }
    const std::string page = page_of(run);
    const Json played = play_of(run)["messages"];
    EXPECT_EQ(played.size(), 9'000U);
    EXPECT_LT(page.size() - played.dump().size(), 1'500'000U);
    const Json timeline = data_of(page)[0]["timeline"];
    EXPECT_LE(timeline["series"]["rate"].size(), buckets_max);
    double slowest = 0;
    for (const Json& value : timeline["series"]["max"]) {
        slowest = std::max(slowest, value.is_null() ? 0.0 : value.get<double>());
    }
    EXPECT_GE(slowest, 777.0) << "one slow operation of 200,000 is still seen";
    double phi = 0;
    for (const Json& value : timeline["suspicion"]["peers"][1]["phi"]) {
        phi = std::max(phi, value.is_null() ? 0.0 : value.get<double>());
    }
    EXPECT_EQ(phi, 99.0);
    for (const Json& lane : timeline["lanes"]) {
        EXPECT_LE(lane["segments"].size(), segments_max);
        EXPECT_LE(lane["faults"].size(), strips_max);
    }
    bool down = false;
    for (const Json& segment : timeline["lanes"][0]["segments"]) {
        down = down || segment["state"] == "down";
    }
    EXPECT_TRUE(down) << "being down is kept when states are joined";
    EXPECT_EQ(timeline["marks"].size(), marks_max);
    EXPECT_THAT(page, HasSubstr("the one that counts"));
    EXPECT_THAT(page, HasSubstr("of lower importance omitted"));
}

// ---- Text

TEST(LabReportFormatting, numbers_durations_and_lists_are_formatted_readably) {
    EXPECT_EQ(number_text(0), "0");
    EXPECT_EQ(number_text(1204), "1,204");
    EXPECT_EQ(number_text(12.345), "12.3");
    EXPECT_EQ(number_text(0.8249), "0.82");
    EXPECT_EQ(number_text(0.0123), "0.012");
    EXPECT_EQ(seconds_text(0.34), "340 ms");
    EXPECT_EQ(seconds_text(1.523), "1.52 s");
    EXPECT_EQ(count_text(1234567), "1,234,567");
    EXPECT_EQ(counted(1, "fault"), "1 fault");
    EXPECT_EQ(counted(2, "piece of evidence", "pieces of evidence"), "2 pieces of evidence");
    EXPECT_EQ(replicas_text({0}), "replica 0");
    EXPECT_EQ(replicas_text({0, 2, 3}), "replicas 0, 2 and 3");
}

TEST(LabReportFormatting, long_text_is_truncated_at_a_utf8_character_boundary) {
    std::string text;
    for (int i = 0; i < 100; ++i) {
        text += "ä";
    }
    EXPECT_EQ(readable(text, 7), "äää…");
    EXPECT_EQ(readable(text, 8), "ääää…");
    EXPECT_EQ(readable(text, 400), text);
}

}  // namespace
}  // namespace loyal::lab
