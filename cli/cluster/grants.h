// Reads, describes and checks the grants of `loyal auth` and `loyal propose`.
#pragma once

#include <string>
#include <vector>

#include "cli/terminal/bytes_argument.h"
#include "consensus/policy.h"
#include "kvstore/operation/rights.h"

namespace CLI {  // NOLINT(readability-identifier-naming): the name is CLI11's
class App;
class Option;
}  // namespace CLI

namespace loyal::cli {

// The options that select the keys of a grant, or of a revocation or suspension.
struct GrantOptions {
    void add_prefix(CLI::App* command);
    // Adds --all, without which an empty --prefix is then refused.
    void add_all(CLI::App* command);
    void add_narrow(CLI::App* command);
    [[nodiscard]] Answer<Bytes> read_prefix(TextForm form) const;

    std::string prefix;
    bool all = false, narrow = false;
    bool needs_all = false;  // True if an empty --prefix would grant every key.
    const CLI::Option* given = nullptr;
};

// Describes permissions and their keys, such as "read,write on all keys".
[[nodiscard]] std::string access_text(const kvstore::Grant& grant, TextForm form);
[[nodiscard]] std::string rights_text(std::uint8_t rights);

// Executes `actions` on a copy of `clients`, and describes the grants that then still give an access which `revoked`
// takes away. Returns an empty string if there is none.
[[nodiscard]] std::string remaining_access(std::vector<kvstore::ClientRecord> clients,
                                           const std::vector<consensus::ClientAction>& actions,
                                           const std::vector<consensus::ClientAction>& revoked,
                                           TextForm form = TextForm::plain);

}  // namespace loyal::cli
