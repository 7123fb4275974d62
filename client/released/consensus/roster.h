// Forwards to consensus/configuration.h, which had this name up to release 0.5.0.
#pragma once

#include "consensus/configuration.h"
