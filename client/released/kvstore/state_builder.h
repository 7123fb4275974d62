// Forwards to the current location of this header, so that applications written for an earlier release still compile.
#pragma once

#include "kvstore/format2/state_builder.h"
