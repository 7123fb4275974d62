// Whatever up to f traitor files say, every checker passes and every operation completes.
#include "faults/mutation/choices.h"
#include "faults/mutation/script_rules.h"
#include "traitors_world.h"

namespace loyal::sim {
namespace {

std::string generated_edit(const faults::mutation::NamedKind& kind, faults::mutation::Choices& choices) {
    const faults::mutation::NamedField& field = choices.pick(kind.fields);
    const std::string edit(choices.pick(field.edits));
    if (edit == "replace") {
        return "replace." + field.path + " = ['1', '2']";
    }
    if (edit == "set") {
        return "set." + field.path + " = " + std::to_string(choices.one_in(2) ? 1 : field.max / 2);
    }
    return edit == "add" ? "add." + field.path + (choices.one_in(2) ? " = 1" : " = -1")
                         : edit + " = '" + field.path + "'";
}

std::string generated_rule(std::size_t n, faults::mutation::Choices& choices) {
    const auto& kinds = faults::mutation::named_kinds();
    const auto& kind = kinds[choices.below(choices.one_in(3) ? 2 : kinds.size())];  // Favors proposals and votes.
    std::string rule = "[[rule]]\nkind = '" + std::string(kind.name) + "'\n";
    const auto sometimes = [&](bool applies, const std::string& line) {
        rule += applies && choices.one_in(3) ? line + "\n" : "";
    };
    sometimes(!kind.goes_to_clients(), "to = " + std::to_string(choices.below(n)));
    sometimes(!kind.view.empty(), "view = '.." + std::to_string(choices.below(3)) + "'");
    sometimes(!kind.height.empty(), "height = '" + std::to_string(choices.below(9)) + "..'");
    sometimes(true, "probability = 0.5");
    if (choices.one_in(6)) {
        return rule + "drop = true\n";
    }
    sometimes(!kind.goes_to_clients(), "delay = '" + std::to_string(1 + choices.below(500)) + "ms'");
    sometimes(true, "duplicate = 2");
    sometimes(true, "keep_original = true");
    return rule + generated_edit(kind, choices) + "\n";
}

TEST_F(SimByzantineReplicaTest, up_to_f_replicas_with_random_byzantine_scripts_violate_no_invariant) {
    std::uint64_t accusations = 0;
    for (std::uint64_t seed = 1; seed <= 24; ++seed) {
        faults::mutation::Choices choices(seed);
        const std::size_t n = seed % 4 == 0 ? 7 : 4;
        std::vector<Traitor> traitors;
        std::string files;
        for (auto id = static_cast<std::uint16_t>(choices.below(2)); traitors.size() < n / 3; ++id) {
            std::string text;
            for (std::uint64_t left = 1 + choices.below(12); left > 0; --left) {
                text += generated_rule(n, choices);
            }
            traitors.push_back({id, faults::pack_traitor_file({"generated", text}).value()});
            files += "\n# replica " + std::to_string(id) + "\n" + text;
        }
        SCOPED_TRACE(files);
        Scenario scenario = betrayed(seed, n, traitors);
        if (choices.one_in(2)) {
            leave_behind(scenario, traitors.front().replica == 0 ? 3 : 0);
        }
        accusations += contained(scenario).accusations;
    }
    EXPECT_GT(accusations, 0U) << "the generated files must have an effect";
}

}  // namespace
}  // namespace loyal::sim
