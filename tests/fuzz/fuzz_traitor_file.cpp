// Any text given as a traitor file is refused with a reason, or yields a traitor whose output is bounded.
#include <cstdlib>

#include "crypto/identity.h"
#include "faults/control.h"
#include "faults/fault_model.h"
#include "faults/mutation/repair.h"
#include "faults/mutation/script_rules.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace loyal;
    using namespace faults::mutation;
    crypto::initialize();
    static const auto key = crypto::Identity::from_seed({1});
    consensus::Membership membership;
    membership.replicas.assign(4, key.public_key());

    (void)faults::parse_control("fault script=" + string_of({data, size}), 4);
    const auto fault = faults::parse_fault("script=fuzz:base64:" + crypto::to_base64({data, size})).value();
    const auto model = faults::make_fault(fault, {membership, consensus::ReplicaIndex(0), key, 1, {}});
    if (!model) {
        if (model.error().message.find("fuzz, line ") == std::string::npos) {
            std::abort();
        }
        return 0;
    }
    for (const NamedKind& kind : named_kinds()) {
        Draft draft(blank_message(kind.kind));
        repair({membership, consensus::ReplicaIndex(0), key, 1, {}}, draft, Repair::encodings);
        const Message& message = draft.message();
        const std::size_t sent =
            kind.goes_to_clients()
                ? (*model)->to_client({}, std::get<wire::ReplicaMessage>(message)).size()
                : (*model)->to_peer({consensus::ReplicaIndex(1), std::get<consensus::PeerMessage>(message)}).size();
        if (sent > script_copies_max) {
            std::abort();
        }
    }
    return 0;
}
