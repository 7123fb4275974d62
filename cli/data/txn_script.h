// Parser for the transaction scripts of `loyal txn`, which use the syntax of `etcdctl txn`. A script has three sections
// separated by empty lines: comparisons, the requests to run if all comparisons succeed, and the requests to run
// otherwise. Any section may be empty, and trailing sections may be omitted. For example:
//
//     version("user/1") = "0"
//
//     put user/1 "Ada Lovelace"
//     get --prefix user/
//
//     get user/1
// A comparison has the form TARGET("key") OP "operand". TARGET is value, version, create, mod or lease, and OP is =,
// !=, < or >. Double-quoted words may use the escapes of Go strings. Single-quoted words are literal.
// Values are given as on the command line (cli/terminal/value_argument.h).
#pragma once

#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "cli/terminal/failure.h"
#include "cli/terminal/output.h"
#include "kvstore/operation/operation.h"

namespace loyal::cli {

class TxnScript {
 public:
    enum class Part : std::uint8_t { compares, then, otherwise, end };

    // `form` specifies how keys and values are encoded in the script: plain text, hexadecimal or base64.
    explicit TxnScript(TextForm form) : form_(form) {}

    // Parses the next line of the script, given without its newline. Fails with exit code 2 if the line is malformed or
    // exceeds a transaction limit. The error message includes the line number `number`.
    [[nodiscard]] Answer<void> take(std::string_view line, std::uint64_t number);
    [[nodiscard]] Part part() const { return part_; }
    [[nodiscard]] kvstore::Txn& txn() { return txn_; }

 private:
    [[nodiscard]] Answer<void> add(std::string_view line);

    TextForm form_;
    Part part_ = Part::compares;
    kvstore::Txn txn_;
    std::size_t value_bytes_ = 0;  // The size of all values in `txn_`.
};

// The words of one request line in a transaction script, with their quotes removed.
struct RequestWords {
    std::vector<std::string> all;
    std::set<std::string> quoted;
};
[[nodiscard]] Answer<RequestWords> words_of_request(std::string_view line);
[[nodiscard]] Answer<kvstore::Compare> parse_compare(std::string_view line, TextForm form);
// Parses one request line of a transaction script: `put KEY VALUE`, `get KEY` or `del KEY`, with options.
[[nodiscard]] Answer<kvstore::TxnOperation> parse_request(std::string_view line, TextForm form);

}  // namespace loyal::cli
