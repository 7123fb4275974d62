// The steps that are no orders to replicas: what a person does, and partitions of some views. Private to lab; pure.
#pragma once

#include "lab/plan/scenario.h"

namespace loyal::lab {

[[nodiscard]] bool begins_with_person(std::string_view value, const Workload& workload);
// ask = "ada put meeting 10:00", "ada get meeting", "ada lock balance 2s", "ada fenced-put balance 120", "ada unlock";
// pause = "ada 3s"
[[nodiscard]] Result<Step> parse_errand(std::string_view key, const std::string& value, const Workload& workload);
// split = "0,1,2 | 0',3 views=0..2 kinds=PROPOSE,VOTE"
[[nodiscard]] Result<Step> parse_split(const std::string& value, const ClusterShape& cluster);

}  // namespace loyal::lab
