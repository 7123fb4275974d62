// Lets a test write the permanent ID of a replica as 2_id.
#pragma once

#include "consensus/types.h"

namespace loyal {

consteval consensus::MemberNumber operator""_id(unsigned long long id) {
    return static_cast<consensus::MemberNumber>(id);
}

}  // namespace loyal
