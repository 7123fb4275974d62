#include "cli/records/record.h"

#include "cli/terminal/connection.h"

namespace loyal::cli {

Answer<Record> checked_record(Bytes key, Bytes value) {
    TRY(check_key(key));
    TRY(check_value(value));
    return Record{std::move(key), std::move(value)};
}

}  // namespace loyal::cli
