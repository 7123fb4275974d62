// GeographyLinks expresses a geography as network faults of real replica processes. A replica has only one fault per
// connection, so this class also keeps the faults of the scenario's steps, and adds them to those of the geography.
//
// A network fault limits one connection and not a shared uplink. Each connection to a peer therefore gets the share of
// the uplink that it has while the replica broadcasts.
#pragma once

#include <cstdint>
#include <vector>

#include "faults/fault.h"
#include "faults/geography.h"

namespace loyal::lab {

class GeographyLinks {
 public:
    GeographyLinks(faults::Geography geography, std::uint16_t client_site);

    // Records a network fault of `replica`, and returns the commands that put it into effect.
    [[nodiscard]] std::vector<faults::Links> inject(std::uint16_t replica, const faults::Links& links);
    // Clears the recorded faults of `replica`.
    void heal(std::uint16_t replica);
    // Returns the commands for all connections of `replica`.
    [[nodiscard]] std::vector<faults::Links> all_of(std::uint16_t replica) const;

 private:
    [[nodiscard]] faults::Links with_geography(std::uint16_t replica, faults::Links links) const;

    faults::Geography geography_;
    std::uint16_t client_site_;
    // For each replica: one entry per peer, one for responses and one for requests.
    std::vector<std::vector<faults::Links>> injected_;
};

}  // namespace loyal::lab
