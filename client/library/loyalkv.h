// Includes the whole client library: #include <loyalkv/loyalkv.h>. docs/develop/library.md is the guide.
#pragma once

#include "client/client.h"
#include "client/proof/collect.h"
#include "client/proof/journal_reader.h"
#include "client/proof/proven_values.h"
#include "client/proof/verify_proof.h"
#include "client/proposals/proposal_steps.h"
#include "client/recipes/keys.h"
#include "client/recipes/lock.h"
#include "client/recipes/prefix_copy.h"
#include "client/recipes/printing.h"
#include "client/recipes/range_pages.h"
#include "client/recipes/reencrypt.h"
#include "client/recipes/stm.h"
#include "client/recipes/transaction.h"
#include "client/recipes/watcher.h"
#include "client/recipes/whole_range.h"
#include "crypto/client_key.h"
#include "crypto/encrypted_value.h"
#include "crypto/identity.h"
#include "crypto/keyring_file.h"
#include "crypto/random.h"
#include "kvstore/operation/proposal.h"
#include "kvstore/operation/system_keys.h"

namespace loyal {

// Equivalent to result.value().
template <class E>
void throw_if_failed(const std::expected<void, E>& result) {
    result.value();
}

}  // namespace loyal
